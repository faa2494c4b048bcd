//! Stores a stream. It reads like any player, so a slow or full disk costs only stored segments.

use super::{
    Archive,
    chunk::{self, Chunk},
    retention::{Retention, deletable},
};
use crate::{
    driver::PeerHandle,
    media::{playback::Player, ts::trailer::About},
    os::{clock, disk},
};
use hamlet_overlay::base::digest::Claim;
use std::{
    fs::File,
    io::{self, Write},
    sync::Arc,
};
use tokio::task::spawn_blocking;
use tracing::{info, warn};

/// What is left free on the disk, in bytes: the node's other files have to grow, or the stream stops.
pub(super) const RESERVE: u64 = 64 << 20;
/// A chunk ends at the first keyframe after this time, and in any case after the second one.
const CHUNK_MS: [u64; 2] = [4_000, 60_000];
/// Unless room is needed, a segment waits for the deletion of at most this many chunks.
const DELETIONS: usize = 32;

impl Archive {
    /// Stores what a player gets, until the stream ends.
    pub async fn record(
        self: Arc<Self>,
        retention: Retention,
        mut player: Player,
        handle: PeerHandle,
    ) {
        let mut has_failed = false;
        while let Some(played) = player.next().await {
            let (segment, archive, retention) = (played.piece, self.clone(), retention.clone());
            let Ok(Some(claim)) = handle.claim(segment.stream, segment.number).await else {
                continue;
            };
            let append = move || {
                let free = disk::space(&archive.folder)?.available_space();
                archive.append(
                    &retention,
                    claim,
                    &segment.payload.concat(),
                    free,
                    clock::now_unix_ms(),
                )
            };
            let appended = spawn_blocking(append)
                .await
                .map_err(io::Error::other)
                .flatten();
            let folder = self.folder.display();
            match (
                std::mem::replace(&mut has_failed, appended.is_err()),
                appended,
            ) {
                (false, Err(error)) => {
                    warn!("{folder}: {error}; the stream goes on, but is not stored")
                }
                (true, Ok(())) => info!("{folder}: the stream is stored again"),
                _ => {}
            }
        }
    }

    /// Stores a segment on a disk with this many bytes free.
    pub(super) fn append(
        &self,
        retention: &Retention,
        claim: Claim,
        payload: &[u8],
        free: u64,
        now_unix_ms: u64,
    ) -> io::Result<()> {
        let (header, record) = (claim.signed.header, chunk::record(&claim, payload));
        let (mut writer, length) = (self.writer(), record.len() as u64);
        // After a restart, a node may get the last segments again.
        if Some(header.segment) <= self.index().newest {
            return Ok(());
        }
        let open = writer.take();
        let next = Chunk {
            first: header.segment,
            cut_unix_ms: header.cut_unix_ms,
            stored_unix_ms: now_unix_ms,
            bytes: 0,
        };
        let has_become_show = self.index().show_for(&next).extend(header.cut_unix_ms);
        self.make_room(retention, now_unix_ms, length, free)?;
        if has_become_show {
            self.save()?;
        }
        let last = self.index().show_for(&next).chunks.back().copied();
        let goes_on = |last: Chunk| {
            now_unix_ms.abs_diff(last.stored_unix_ms) < CHUNK_MS[usize::from(!header.random_access)]
        };
        let mut file = match open {
            Some((file, _)) if last.is_some_and(goes_on) => file,
            open => {
                if open.is_none() || last.is_none() {
                    self.save()?;
                }
                let file = File::create(next.path(&self.folder))?;
                self.index().show_for(&next).push(next);
                file
            }
        };
        let written = file.write_all(&record);
        let mut index = self.index();
        index.newest = Some(header.segment);
        let show = index.show_for(&next);
        show.title = About::of(payload).unwrap_or_default().title;
        show.bytes += length;
        if let Some(chunk) = show.chunks.back_mut() {
            chunk.bytes += length;
        }
        written.map(|()| *writer = Some((file, now_unix_ms)))
    }

    /// Deletes chunks until a segment of this length fits.
    fn make_room(
        &self,
        retention: &Retention,
        now_unix_ms: u64,
        length: u64,
        mut free: u64,
    ) -> io::Result<()> {
        for deleted in 0.. {
            let mut index = self.index();
            let (shows, is_full) = (&index.shows, free < RESERVE + length);
            let needs_room = is_full || !retention.fits(shows, length);
            let due = retention
                .surplus(shows)
                .or(retention.expired(shows, now_unix_ms));
            let place = match needs_room {
                true => due.or(deletable(shows).next().map(|(place, _)| place)),
                false => due.filter(|_| deleted < DELETIONS),
            };
            let oldest = place.and_then(|place| index.pop(place));
            drop(index);
            match oldest {
                Some(chunk) => free += self.delete(&chunk)?,
                None if is_full => return Err(io::Error::other("the disk is nearly full")),
                None if needs_room => {
                    return Err(io::Error::other("one segment is larger than --keep"));
                }
                None => break,
            }
        }
        Ok(())
    }
}
