//! The stored shows of a stream: their segments, with their signed headers.
//!
//! Video is deleted only when a segment is stored, so a show stays until the next one. Viewers read only public shows.

mod chunk;
mod index;
mod recorder;
mod retention;
mod show;
#[cfg(test)]
mod tests;

pub(crate) use {retention::Retention, show::Kept};

use crate::{
    error::{Failure, Kind, kind_of},
    os::{clock::now_unix_ms, disk},
};
use bytes::Bytes;
use chunk::{Chunk, Reader};
use hamlet_overlay::base::digest::{Claim, Header, SegmentNumber};
use index::Index;
use serde::{Deserialize, Serialize};
use show::Show;
use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
};

/// The most segments that are read at once.
const READ_SEGMENTS: usize = 4;
/// A show counts as being recorded for this long after a segment.
const RECORDING_MS: u64 = 3_000;

/// Where to read.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Position {
    /// From the keyframe before this time.
    At {
        unix_ms: u64,
    },
    After(SegmentNumber),
}

/// What can be done to a show.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Action {
    Pin,
    Unpin,
    Hide,
    Unhide,
    Remove,
}

#[derive(Debug)]
pub(crate) struct Archive {
    folder: PathBuf,
    /// Never held while the disk works.
    index: Mutex<Index>,
    /// Held during every change: the open chunk, and when it was last written.
    writer: Mutex<Option<(File, u64)>>,
}

impl Archive {
    /// Opens the archive in a folder, which is created if it is missing.
    pub fn open(folder: PathBuf) -> Result<Archive, Failure> {
        let index = fs::create_dir_all(&folder).and_then(|()| Index::read(&folder));
        Ok(Archive {
            index: index.map_err(|error| failed(&folder, &error))?.into(),
            writer: Mutex::default(),
            folder,
        })
    }

    /// All shows, the newest first.
    pub fn shows(&self) -> Vec<Kept> {
        self.index()
            .kept(now_unix_ms())
            .rev()
            .map(|(kept, _)| kept)
            .collect()
    }

    /// The newest public show, unless a hidden one may be live.
    pub fn kept(&self) -> Option<Kept> {
        let (index, now) = (self.index(), now_unix_ms());
        let (kept, _) = index
            .kept(now)
            .rfind(|(kept, show)| kept.public || show.is_recent(now))?;
        kept.public.then_some(kept)
    }

    /// The show that [`Archive::read`] would read.
    pub fn show_at(&self, position: Position) -> Option<Kept> {
        Some(public_show(&self.index(), position)?.0)
    }

    /// The next few segments of a public show; none at its end. It blocks.
    pub fn read(&self, position: Position) -> Vec<(Claim, Bytes)> {
        let begins_before = |chunk: &Chunk| match position {
            Position::At { unix_ms } => chunk.cut_unix_ms <= unix_ms,
            Position::After(number) => chunk.first <= number,
        };
        let chunks = public_show(&self.index(), position).map_or_else(Vec::new, |(_, show)| {
            let first = show
                .chunks
                .iter()
                .rposition(begins_before)
                .unwrap_or_default();
            // The later ones stand in for a chunk that has ended or is damaged.
            show.chunks.range(first..).take(8).copied().collect()
        });
        let read = |chunk: Chunk| {
            let mut reader = Reader::open(&chunk.path(&self.folder)).ok()?;
            let mut headers = reader.segments.iter().map(|(claim, _)| claim.signed.header);
            let first = match position {
                Position::After(number) => headers.position(|it| it.segment > number)?,
                Position::At { unix_ms } => {
                    let is_start = |it: Header| it.random_access && it.cut_unix_ms <= unix_ms;
                    headers.rposition(is_start).unwrap_or_default()
                }
            };
            let whole = (first..reader.segments.len()).filter_map(|place| reader.read(place));
            Some(whole.take(READ_SEGMENTS).collect::<Vec<_>>()).filter(|it| !it.is_empty())
        };
        chunks.into_iter().find_map(read).unwrap_or_default()
    }

    /// Passes on all segments of any show, and returns how many were left out as damaged. It blocks.
    pub fn read_show(
        &self,
        number: u64,
        mut take: impl FnMut(Header, Bytes) -> Result<(), Failure>,
    ) -> Result<usize, Failure> {
        let chunks = {
            let index = self.index();
            index.shows[place(&index, number)?].chunks.clone()
        };
        let mut damaged = 0;
        for path in chunks.iter().map(|it| it.path(&self.folder)) {
            let mut reader = Reader::open(&path).map_err(|error| match error.kind() {
                io::ErrorKind::NotFound => Failure::new(
                    Kind::Failed,
                    format!("a part of show {number} was just deleted; pin it, and try again"),
                ),
                _ => failed(&path, &error),
            })?;
            for place in 0..reader.segments.len() {
                match reader.read(place) {
                    Some((claim, payload)) => take(claim.signed.header, payload)?,
                    None => damaged += 1,
                }
            }
        }
        Ok(damaged)
    }

    /// Changes the show with this number. It blocks.
    pub fn change(&self, number: u64, action: Action) -> Result<(), Failure> {
        let (mut writer, mut index) = (self.writer(), self.index());
        let place = place(&index, number)?;
        let is_recorded = place + 1 == index.shows.len()
            && writer
                .as_ref()
                .is_some_and(|(_, at)| at.abs_diff(now_unix_ms()) < RECORDING_MS);
        // A sound check that is hidden must not become the only public show.
        let is_hidden = index
            .kept(now_unix_ms())
            .next_back()
            .is_some_and(|(it, _)| !it.public);
        if let Some(last) = index.shows.last_mut().filter(|_| is_hidden) {
            last.public = Some(false);
        }
        let show = &mut index.shows[place];
        let refuse = |why| Err(Failure::new(Kind::Input, format!("show {number} {why}")));
        match action {
            Action::Remove if show.pinned => return refuse("is pinned; unpin it first"),
            Action::Remove if is_recorded => {
                return refuse("is being recorded; hide it, and remove it after its end");
            }
            Action::Pin | Action::Unpin => show.pinned = action == Action::Pin,
            // What a crash leaves of a removed show stays hidden.
            Action::Hide | Action::Unhide | Action::Remove => {
                show.public = Some(action == Action::Unhide)
            }
        }
        drop(index);
        self.save().map_err(|error| failed(&self.folder, &error))?;
        if action == Action::Remove {
            let removed = self.index().shows.remove(place);
            *writer = None;
            drop(writer);
            for chunk in &removed.chunks {
                self.delete(chunk)
                    .map_err(|error| failed(&self.folder, &error))?;
            }
        }
        Ok(())
    }

    /// Returns the bytes that are free now.
    fn delete(&self, chunk: &Chunk) -> io::Result<u64> {
        match fs::remove_file(chunk.path(&self.folder)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(0),
            removed => removed.map(|()| chunk.bytes),
        }
    }

    fn save(&self) -> io::Result<()> {
        let text = serde_json::to_vec_pretty(&*self.index())?;
        disk::replace(&self.folder.join(index::FILE), &text)
    }

    fn index(&self) -> MutexGuard<'_, Index> {
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn writer(&self) -> MutexGuard<'_, Option<(File, u64)>> {
        self.writer.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The public show with this segment, or the one that is nearest to this time.
fn public_show(index: &Index, position: Position) -> Option<(Kept, &Show)> {
    let mut public = index
        .kept(now_unix_ms())
        .rev()
        .filter(|(kept, _)| kept.public);
    match position {
        Position::After(number) => public.find(|(_, show)| show.first <= number),
        Position::At { unix_ms } => public.min_by_key(|(it, _)| {
            it.from_unix_ms
                .saturating_sub(unix_ms)
                .max(unix_ms.saturating_sub(it.to_unix_ms))
        }),
    }
}

fn place(index: &Index, number: u64) -> Result<usize, Failure> {
    let place = index.shows.iter().position(|it| it.number == number);
    place.ok_or_else(|| {
        Failure::new(
            Kind::Input,
            format!("there is no show {number}; `hamlet shows` lists them"),
        )
    })
}

fn failed(path: &Path, error: &io::Error) -> Failure {
    Failure::new(
        kind_of(error, Kind::Configuration),
        format!("{}: {error}", path.display()),
    )
}
