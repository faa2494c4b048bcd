//! What an archive tells its user.

use std::fmt;

/// Why video is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rule {
    Count,
    Age,
    Size,
    Disk,
    Removed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Report {
    Began {
        show: u64,
        is_hidden: bool,
    },
    /// Comes before the first video of a show that this rule deletes.
    Deleting {
        show: u64,
        rule: Rule,
    },
    Deleted {
        show: u64,
    },
    Hole {
        show: u64,
        ms: u64,
    },
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Report::Began {
                show,
                is_hidden: false,
            } => write!(f, "show {show} begins"),
            Report::Began { show, .. } => write!(
                f,
                "show {show} begins, and is hidden like the one before it; `hamlet shows offer {show}` makes it public"
            ),
            Report::Deleting { show, rule } => {
                let why = match rule {
                    Rule::Count => {
                        return write!(
                            f,
                            "deleting show {show}, since --keep-shows allows no more"
                        );
                    }
                    Rule::Age => "it is older than --keep allows",
                    Rule::Size => "--keep allows no more bytes",
                    Rule::Disk => "the disk is nearly full",
                    Rule::Removed => return write!(f, "removing show {show}"),
                };
                write!(
                    f,
                    "deleting show {show} from its beginning on, since {why}; `hamlet shows pin {show}` keeps the rest"
                )
            }
            Report::Deleted { show } => write!(f, "show {show} is deleted"),
            Report::Hole { show, ms } => write!(
                f,
                "{:.1} s of show {show} were not recorded",
                ms as f64 / 1e3
            ),
        }
    }
}
