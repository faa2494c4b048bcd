//! Whether a journal is still the file that its peer wrote last, or a copy that may lack later votes.
//!
//! A journal records the identity of its own file, which no copy shares. A copy that is written over the file keeps that identity, so a journal also
//! counts its peer's starts, and an empty file `started-NUMBER` beside it names the last one. A snapshot of the whole disk rolls back both.

use hamlet_base::os::{disk::identity, permissions::open_private};
use serde::{Deserialize, Serialize};
use std::{
    fs::{self, OpenOptions},
    io,
    path::Path,
};

const MARK: &str = "started-";

/// The file in which a journal was written, and at which start of its peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Origin {
    file: [u64; 2],
    start: u64,
}

impl Origin {
    /// That of the journal in this file, for the start after the last one.
    pub fn next(path: &Path, recorded: Option<Origin>) -> io::Result<Origin> {
        let last = starts(path)?.into_iter().chain(recorded.map(|it| it.start));
        Ok(Origin {
            file: identity(path)?,
            start: last.max().unwrap_or(0).saturating_add(1),
        })
    }

    /// Whether the peer has used no other journal since the one that has recorded this origin, or none.
    pub fn follows(self, recorded: Option<Origin>) -> bool {
        let start = recorded.map_or(0, |it| it.start);
        self.start - 1 == start && recorded.is_none_or(|it| it.file == self.file)
    }

    /// Names this start beside the journal, which has to have recorded it.
    pub fn mark(self, path: &Path) -> io::Result<()> {
        let mark = |start| path.with_file_name(format!("{MARK}{start}"));
        let mut options = OpenOptions::new();
        open_private(options.write(true).create(true), &mark(self.start))?;
        let mut earlier = starts(path)?.into_iter().filter(|it| *it < self.start);
        earlier.try_for_each(|it| fs::remove_file(mark(it)))
    }
}

/// The starts that are named beside a journal.
fn starts(path: &Path) -> io::Result<Vec<u64>> {
    let mut starts = Vec::new();
    for entry in fs::read_dir(path.with_file_name("."))? {
        let name = entry?.file_name();
        let number = name.to_str().and_then(|it| it.strip_prefix(MARK));
        starts.extend(number.and_then(|it| it.parse::<u64>().ok()));
    }
    Ok(starts)
}
