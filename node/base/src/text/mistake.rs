//! A mistake in a file that people write: where it is, and what to do.

use crate::error::{Kind, kinds};
use std::{
    fmt,
    path::{Path, PathBuf},
};

/// A mistake in a file that people write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mistake {
    path: PathBuf,
    line: usize,
    column: usize,
    problem: String,
}

impl Mistake {
    /// A mistake at this byte of the text.
    pub fn at(path: &Path, text: &str, at: usize, problem: impl Into<String>) -> Mistake {
        let before = &text.as_bytes()[..at.min(text.len())];
        let line_start = before
            .iter()
            .rposition(|&byte| byte == b'\n')
            .map_or(0, |newline| newline + 1);
        Mistake {
            path: path.to_owned(),
            line: before.iter().filter(|&&byte| byte == b'\n').count() + 1,
            column: String::from_utf8_lossy(&before[line_start..])
                .chars()
                .count()
                + 1,
            problem: problem.into(),
        }
    }

    /// A mistake that the TOML parser found.
    pub fn in_toml(path: &Path, text: &str, error: &toml::de::Error) -> Mistake {
        let at = error.span().map_or(0, |span| span.start);
        let problem = error.message().replace('\n', "; ");
        let problem = typeset(text, at)
            .or_else(|| windows_path(text, at))
            .or_else(|| spelled(&problem))
            .unwrap_or(problem);
        Mistake::at(path, text, at, problem)
    }
}

/// Typographic characters, which word processors and web pages put where TOML needs plain ones.
fn typeset(text: &str, at: usize) -> Option<String> {
    let is_toml = text.parse::<toml::Table>().is_ok();
    let begins = text.get(..at)?.rfind('\n').map_or(0, |end| end + 1);
    let line = text.get(begins..)?.lines().next()?;
    let sign = line.find(['“', '”', '„', '‟', '‘', '’', '‚', '«', '»', '\u{a0}']);
    let sign = line.get(sign.filter(|_| !is_toml)?..)?.chars().next()?;
    Some(match sign {
        '\u{a0}' => "this line has a no-break space; write an ordinary space".to_owned(),
        sign => format!("{sign} is a typographic quote; write straight ones: \""),
    })
}

/// A path in double quotes, whose backslashes begin escapes.
fn windows_path(text: &str, at: usize) -> Option<String> {
    let (_, value) = text.get(..at)?.rsplit('\n').next()?.rsplit_once('"')?;
    let is_path = value.contains('\\') && text.parse::<toml::Table>().is_err();
    is_path
        .then(|| r"write a path with backslashes in single quotes: 'C:\Videos\film.mp4'".to_owned())
}

/// A key or value in which only the letter case or a dash is wrong.
fn spelled(problem: &str) -> Option<String> {
    let rest = problem.strip_prefix("unknown field `");
    let rest = rest.or_else(|| problem.strip_prefix("unknown variant `"))?;
    let (found, known) = rest.split_once('`')?;
    let meant = found.to_lowercase().replace('-', "_");
    let is_known = !found.is_empty() && known.split('`').any(|one| one == meant);
    is_known.then(|| format!("`{found}` is written `{meant}`"))
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Mistake {
            path,
            line,
            column,
            problem,
        } = self;
        write!(f, "{}:{line}:{column}: {problem}", path.display())
    }
}

impl std::error::Error for Mistake {}

kinds! {
    Mistake => |_| Kind::Configuration,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_and_columns_count_from_one() {
        let place = |at| Mistake::at(Path::new("f"), "a = 1\nü = 2\n", at, "p").to_string();
        assert_eq!(place(0), "f:1:1: p");
        assert_eq!(place(5), "f:1:6: p");
        assert_eq!(place(6), "f:2:1: p");
        assert_eq!(place(8), "f:2:2: p");
        assert_eq!(place(99), "f:3:1: p");
    }
}
