//! What results say of their making. They name their input files so that a copy of their folder runs again and notices changes.

use crate::interrupt;
use serde::{Deserialize, Serialize};
use std::{
    fs::File,
    io,
    path::{Component, Path, PathBuf},
};

/// Figures with what they were made from, as JSON has them.
#[derive(Debug, Serialize)]
pub struct Record<T> {
    #[serde(flatten)]
    figures: T,
    finished: bool,
    version: &'static str,
    files: Vec<Input>,
}

impl<T> Record<T> {
    /// Figures that this `version` made from these `files`. They have not `finished` if Ctrl-C cut their runs short.
    pub fn new(figures: T, finished: bool, version: &'static str, files: Vec<Input>) -> Record<T> {
        Record {
            figures,
            finished,
            version,
            files,
        }
    }
}

/// A record of each line of a command's results. After Ctrl-C none of them counts as finished.
pub fn each<'a, T>(lines: &'a [T], version: &'static str, files: &[Input]) -> Vec<Record<&'a T>> {
    let finished = !interrupt::asked();
    let record = |line| Record::new(line, finished, version, files.to_vec());
    lines.iter().map(record).collect()
}

/// A file that a run has read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Input {
    /// Its path from the folder of the results.
    pub path: PathBuf,
    /// The hash of its bytes.
    pub blake3: String,
}

impl Input {
    /// The file at `path`, as results in `folder` name it.
    ///
    /// # Errors
    /// It cannot be read.
    pub fn of(path: &Path, folder: &Path) -> io::Result<Input> {
        Ok(Input {
            path: relative(path, folder),
            blake3: hash(path)?,
        })
    }

    /// Whether the file that results in `folder` mean by it has other bytes now.
    pub fn has_changed(&self, folder: &Path) -> bool {
        hash(&find(&self.path, folder)).is_ok_and(|now| now != self.blake3)
    }
}

fn hash(path: &Path) -> io::Result<String> {
    // A pipe can be read only once.
    if !path.metadata()?.is_file() {
        return Err(io::Error::other("it is no regular file"));
    }
    let mut hasher = blake3::Hasher::new();
    Ok(hasher
        .update_reader(File::open(path)?)?
        .finalize()
        .to_string())
}

/// The folder of results that go to this file, or the working directory if they go to none.
pub fn folder(results: Option<&Path>) -> &Path {
    let parent = results.and_then(Path::parent);
    parent
        .filter(|it| *it != Path::new(""))
        .unwrap_or(Path::new("."))
}

/// The way from `folder` to the file at `path`, with slashes on every system; `path` itself if there is none.
pub fn relative(path: &Path, from: &Path) -> PathBuf {
    let way = || {
        // The file itself may be a symbolic link, which is copied with its folder.
        let to = folder(Some(path))
            .canonicalize()
            .ok()?
            .join(path.file_name()?);
        let from = from.canonicalize().ok()?;
        let pairs = from.components().zip(to.components());
        let common = pairs.take_while(|(a, b)| a == b).count();
        let up = from.components().skip(common).map(|_| Component::ParentDir);
        let parts = up.chain(to.components().skip(common));
        let parts: Option<Vec<&str>> = parts.map(|it| it.as_os_str().to_str()).collect();
        Some(parts.filter(|_| common > 0)?.join("/").into())
    };
    way().unwrap_or_else(|| path.to_owned())
}

/// The file that results in `folder` mean by `path`: the one beside them, or else that in the working directory.
pub fn find(path: &Path, folder: &Path) -> PathBuf {
    let beside = folder.join(path);
    match folder == Path::new(".") || (!beside.exists() && path.exists()) {
        true => path.to_owned(),
        false => beside,
    }
}
