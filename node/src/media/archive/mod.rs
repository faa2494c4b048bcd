//! The stored segments of a stream, with their signed headers.
//!
//! * **retention**: the oldest chunks go when the archive is over its limits, or the disk has less than [`RESERVE`] free. This
//!   happens only when a segment is stored, so a show stays until the next one. Ages are by this node's clock, not the source's.
//! * **isolation**: it reads the stream like any player, so a slow or full disk costs only stored segments.

mod chunk;
#[cfg(test)]
mod tests;

use super::playback::Player;
use crate::{config::keep::Keep, driver::PeerHandle, os::disk};
use bytes::Bytes;
use chunk::{Chunk, Reader};
use hamlet_overlay::base::digest::{Claim, Header, SegmentNumber};
use serde::Serialize;
use std::{
    collections::VecDeque,
    fs::{self, File},
    io::{self, Write},
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{SystemTime, UNIX_EPOCH},
};
use tokio::task::spawn_blocking;
use tracing::{info, warn};

/// What is left free on the disk, in bytes: the node's other files have to grow, or the stream stops.
const RESERVE: u64 = 64 << 20;
/// A chunk ends at the first keyframe after this time, and in any case after the second one.
const CHUNK_MS: [u64; 2] = [4_000, 60_000];
/// A longer pause separates two shows.
const PAUSE_MS: u64 = 120_000;
/// The most segments that are read at once.
const READ_SEGMENTS: usize = 4;

/// The times of the newest show by its source's clock, and its mean rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Kept {
    pub from_unix_ms: u64,
    pub to_unix_ms: u64,
    pub bits_per_s: u64,
}

/// Where to read.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Position {
    /// From the keyframe before this time.
    At {
        unix_ms: u64,
    },
    After(SegmentNumber),
}

#[derive(Debug)]
pub(crate) struct Archive {
    folder: PathBuf,
    limits: Vec<Keep>,
    index: Mutex<Index>,
}

#[derive(Debug, Default)]
struct Index {
    /// The oldest first.
    chunks: VecDeque<Chunk>,
    bytes: u64,
    newest: Option<Header>,
}

impl Archive {
    /// Opens the archive in a folder, which is created if it is missing.
    pub fn open(folder: PathBuf, limits: &[Keep]) -> io::Result<Archive> {
        fs::create_dir_all(&folder)?;
        let mut chunks = Vec::new();
        for entry in fs::read_dir(&folder)? {
            let entry = entry?;
            let file = entry.metadata()?;
            let name = entry.file_name();
            chunks.extend(Chunk::named(
                &name.to_string_lossy(),
                file.len(),
                unix_ms(file.modified()?),
            ));
        }
        chunks.sort_by_key(|chunk| chunk.first);
        let last = |chunk: &Chunk| Reader::open(&chunk.path(&folder)).ok()?.segments.pop();
        let index = Index {
            newest: chunks
                .iter()
                .rev()
                .find_map(last)
                .map(|(claim, _)| claim.signed.header),
            bytes: chunks.iter().map(|chunk| chunk.bytes).sum(),
            chunks: chunks.into(),
        };
        Ok(Archive {
            folder,
            limits: limits.to_vec(),
            index: index.into(),
        })
    }

    /// Stores what a player gets, until the stream ends.
    pub async fn record(self: Arc<Self>, mut player: Player, handle: PeerHandle) {
        let (mut file, mut has_failed) = (None, false);
        while let Some(played) = player.next().await {
            let (segment, archive) = (played.piece, self.clone());
            let Ok(Some(claim)) = handle.claim(segment.stream, segment.number).await else {
                continue;
            };
            let open = file.take();
            let append = move || {
                let free = disk::space(&archive.folder)?.available_space();
                archive.append(
                    open,
                    claim,
                    &segment.payload.concat(),
                    free,
                    unix_ms(SystemTime::now()),
                )
            };
            let appended = spawn_blocking(append)
                .await
                .map_err(io::Error::other)
                .flatten();
            let folder = self.folder.display();
            match (
                std::mem::replace(&mut has_failed, appended.is_err()),
                &appended,
            ) {
                (false, Err(error)) => {
                    warn!("{folder}: {error}; the stream goes on, but is not stored")
                }
                (true, Ok(_)) => info!("{folder}: the stream is stored again"),
                _ => {}
            }
            file = appended.ok().flatten();
        }
    }

    /// Stores a segment in the chunk that is `open`, or in a new one, on a disk with this many bytes free. Returns the open chunk.
    fn append(
        &self,
        open: Option<File>,
        claim: Claim,
        payload: &[u8],
        free: u64,
        now_unix_ms: u64,
    ) -> io::Result<Option<File>> {
        let (header, record) = (claim.signed.header, chunk::record(&claim, payload));
        let last = {
            let index = self.index();
            // After a restart, a node may get the last segments again.
            if index
                .newest
                .is_some_and(|newest| header.segment <= newest.segment)
            {
                return Ok(open);
            }
            index.chunks.back().copied()
        };
        let lasts_ms = last.map_or(0, |last| now_unix_ms.abs_diff(last.stored_unix_ms));
        let mut open = open.filter(|_| lasts_ms < CHUNK_MS[usize::from(!header.random_access)]);
        self.make_room(now_unix_ms, record.len() as u64, free)?;
        open.take_if(|_| self.index().chunks.is_empty());
        let mut file = match open {
            Some(file) => file,
            None => {
                let chunk = Chunk {
                    first: header.segment,
                    cut_unix_ms: header.cut_unix_ms,
                    stored_unix_ms: now_unix_ms,
                    bytes: 0,
                };
                let file = File::create(chunk.path(&self.folder))?;
                self.index().chunks.push_back(chunk);
                file
            }
        };
        let written = file.write_all(&record);
        let mut index = self.index();
        index.bytes += record.len() as u64;
        index.newest = Some(header);
        if let Some(chunk) = index.chunks.back_mut() {
            chunk.bytes += record.len() as u64;
        }
        written.map(|()| Some(file))
    }

    /// Drops the oldest chunks until a segment of this length fits.
    fn make_room(&self, now_unix_ms: u64, length: u64, mut free: u64) -> io::Result<()> {
        loop {
            let mut index = self.index();
            // A chunk ends where the next begins, unless its show has ended.
            let first_two = index
                .chunks
                .iter()
                .take(2)
                .map(|chunk| chunk.stored_unix_ms);
            let ends = first_two.reduce(|first, next| next.min(first.saturating_add(PAUSE_MS)));
            let age_ms = ends
                .filter(|_| index.chunks.len() > 1)
                .map_or(0, |it| now_unix_ms.saturating_sub(it));
            let is_over = |limit: &Keep| match *limit {
                Keep::Time(time) => u128::from(age_ms) > time.as_millis(),
                Keep::Bytes(most) => index.bytes + length > most,
            };
            let is_full = free < RESERVE + length;
            if !is_full && !self.limits.iter().any(is_over) {
                return Ok(());
            }
            let Some(oldest) = index.chunks.pop_front() else {
                return Err(io::Error::other(match is_full {
                    true => "the disk is nearly full",
                    false => "one segment is larger than --keep",
                }));
            };
            index.bytes -= oldest.bytes;
            drop(index);
            match fs::remove_file(oldest.path(&self.folder)) {
                Ok(()) => free += oldest.bytes,
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// What is stored of the newest show.
    pub fn kept(&self) -> Option<Kept> {
        let index = self.index();
        let (mut from_unix_ms, mut bytes) = (index.chunks.back()?.cut_unix_ms, 0);
        for chunk in index.chunks.iter().rev() {
            let cut = chunk.cut_unix_ms;
            if !(cut..cut.saturating_add(PAUSE_MS)).contains(&from_unix_ms) {
                break;
            }
            (from_unix_ms, bytes) = (cut, bytes + chunk.bytes);
        }
        let to_unix_ms = index.newest?.cut_unix_ms;
        let bits_per_s = bytes.saturating_mul(8_000) / to_unix_ms.abs_diff(from_unix_ms).max(1_000);
        Some(Kept {
            from_unix_ms,
            to_unix_ms,
            bits_per_s,
        })
    }

    /// The next few segments; none at the end. It blocks.
    pub fn read(&self, position: Position) -> Vec<(Claim, Bytes)> {
        let chunks: Vec<Chunk> = {
            let chunks = &self.index().chunks;
            let begins_before = |chunk: &Chunk| match position {
                Position::At { unix_ms } => chunk.cut_unix_ms <= unix_ms,
                Position::After(number) => chunk.first <= number,
            };
            let first = chunks.iter().rposition(begins_before).unwrap_or_default();
            // The later ones stand in for a chunk that has ended or is damaged.
            chunks.range(first..).take(8).copied().collect()
        };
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

    fn index(&self) -> MutexGuard<'_, Index> {
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn unix_ms(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_millis() as u64)
}
