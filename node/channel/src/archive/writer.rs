//! Stores segments, and deletes what has to go for them.

use super::{
    Archive,
    chunk::{self, Chunk},
    machine::Moment,
    report::{Report, Rule},
    retention::Retention,
};
use hamlet_base::os::{clock, disk};
use hamlet_overlay::base::digest::{Claim, Header};
use hamlet_video::show::Marks;
use std::{
    collections::BTreeSet,
    fs::File,
    io::{self, Write},
    sync::atomic::Ordering::Relaxed,
    time::Instant,
};

/// What is left free on the disk, in bytes: the node's other files have to grow.
pub(super) const RESERVE: u64 = 64 << 20;
/// A chunk ends at the first keyframe after this time, and in any case after the second one.
const CHUNK_MS: [u64; 2] = [4_000, 60_000];
/// Unless room is needed, a segment waits for the deletion of at most this many chunks.
const DELETIONS: usize = 32;

/// Why a segment is not stored.
#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("the disk has less than {} MiB free", RESERVE >> 20)]
    Disk,
    #[error("it does not fit into --keep")]
    Size,
    #[error(transparent)]
    Io(#[from] io::Error),
}

#[derive(Debug, Default)]
pub(super) struct Writer {
    /// The open chunk, and the time of its first segment.
    open: Option<(File, u64)>,
    /// What was deleted for a full disk, and not written again yet. So the archive never shrinks for other programs' files.
    rolled_bytes: u64,
    /// How much of the last show is missing and not reported yet.
    hole_ms: u64,
    /// How much of it was left out since its last stored segment. That is a hole only if another one is stored.
    skipped_ms: u64,
    /// Whether its beginning is not reported yet.
    is_new: bool,
    reported: BTreeSet<(u64, Rule)>,
}

/// What a segment has done to the list of shows.
struct Followed {
    lasts_ms: u64,
    /// Of the chunk of the show before, if another has begun.
    closed: io::Result<()>,
}

impl Archive {
    /// Stores a segment that came at this time. It blocks.
    pub(super) fn append(
        &self,
        claim: Claim,
        payload: &[u8],
        came: Instant,
    ) -> Result<(), Refusal> {
        let (header, mut writer) = (claim.signed.header, self.writer());
        let (now, marks) = (self.at(came), Marks::of(payload, header.random_access));
        let Some(Followed { lasts_ms, closed }) = self.follow(&mut writer, &header, marks, now)
        else {
            return Ok(());
        };
        if std::mem::take(&mut writer.is_new) {
            let mut index = self.index();
            let show = index.current();
            self.machine.report(Report::Began {
                show: show.number,
                is_hidden: show.public == Some(false),
            });
        }
        self.note_offering();
        let stored = self.store(&mut writer, &header, &chunk::record(&claim, payload), now);
        let skipped_ms = std::mem::take(&mut writer.skipped_ms);
        let missing_ms = skipped_ms.max(if stored.is_ok() { 0 } else { lasts_ms.max(1) });
        writer.hole_ms += missing_ms;
        self.index().current().missing_ms += missing_ms;
        match stored {
            Ok(()) => self.report_hole(&mut writer),
            Err(_) => self.note_loss(&mut writer, &header, now),
        }
        stored.and(closed.map_err(Refusal::Io))
    }

    /// A show is offered if that is wanted at its last segment, unless it is a sound check.
    fn note_offering(&self) {
        let mut index = self.index();
        let show = index.current();
        let offered = self.is_offering.load(Relaxed) && show.is_worth_offering();
        let has_changed = std::mem::replace(&mut show.offered, offered) != offered;
        index.is_saved &= !has_changed;
    }

    /// Follows the show through a segment that is not to be stored, so that it stays one show. It blocks.
    pub(super) fn pass(&self, header: &Header, marks: Marks, came: Instant) -> io::Result<()> {
        let (mut writer, now) = (self.writer(), self.at(came));
        let Some(Followed { lasts_ms, closed }) = self.follow(&mut writer, header, marks, now)
        else {
            return Ok(());
        };
        let mut index = self.index();
        let show = index.current();
        // What follows a hidden show is hidden too, and one that has video can still be hidden after a restart.
        let is_needed = show.public == Some(false) || !show.chunks.is_empty();
        writer.skipped_ms += if show.chunks.is_empty() { 0 } else { lasts_ms };
        drop(index);
        let closed = closed.and(self.close_chunk(&mut writer));
        if is_needed {
            self.touch(now);
        }
        closed
    }

    fn at(&self, came: Instant) -> Moment {
        Moment {
            steady: came,
            ..self.machine.now()
        }
    }

    /// Gives a segment to its show, which may begin with it. Returns `None` for one that has come before, as it may after a restart.
    fn follow(
        &self,
        writer: &mut Writer,
        header: &Header,
        marks: Marks,
        now: Moment,
    ) -> Option<Followed> {
        let last = self.index().newest;
        if Some(header.segment) <= last {
            return None;
        }
        let goes_on = self.index().goes_on(header, &marks, now.steady);
        let mut closed = Ok(());
        if !goes_on {
            closed = self.close_chunk(writer);
            self.index().begin(header, &marks, now);
            (writer.is_new, writer.skipped_ms) = (true, 0);
        }
        let mut index = self.index();
        let show = index.current();
        let (was_sound_check, before_ms) = (show.is_sound_check(), show.cut_unix_ms);
        let lasts_ms = show.extend(header.cut_unix_ms);
        if goes_on && show.came.is_some() && last.is_some_and(|it| it + 1 < header.segment) {
            writer.skipped_ms += header.cut_unix_ms.saturating_sub(before_ms);
        }
        show.came = Some(now.steady);
        show.marks.update(marks);
        let has_changed = was_sound_check != show.is_sound_check();
        (index.newest, index.is_saved) = (Some(header.segment), index.is_saved && !has_changed);
        Some(Followed { lasts_ms, closed })
    }

    /// Puts all that has come on the disk, when a show pauses. It blocks.
    pub(super) fn flush(&self) -> io::Result<()> {
        let mut writer = self.writer();
        self.close_chunk(&mut writer)?;
        self.save()
    }

    fn store(
        &self,
        writer: &mut Writer,
        header: &Header,
        record: &[u8],
        now: Moment,
    ) -> Result<(), Refusal> {
        let length = record.len() as u64;
        self.make_room(writer, length, now)?;
        let lasts_ms = CHUNK_MS[usize::from(!header.random_access)];
        let has_chunk = !self.index().current().chunks.is_empty();
        let (mut file, begun) = match writer.open.take() {
            Some((file, begun)) if has_chunk && header.cut_unix_ms.abs_diff(begun) < lasts_ms => {
                self.save_changes()?;
                (file, begun)
            }
            open => {
                open.map_or(Ok(()), |(file, _)| file.sync_data())?;
                (self.create_chunk(header, now)?, header.cut_unix_ms)
            }
        };
        if let Err(error) = file.write_all(record) {
            drop(file);
            let empty = self
                .index()
                .current()
                .chunks
                .pop_back_if(|it| it.bytes == 0);
            empty.map_or(Ok(()), |it| disk::remove(&it.path(&self.folder)))?;
            return Err(error.into());
        }
        writer.open = Some((file, begun));
        let mut index = self.index();
        let show = index.current();
        (show.to_unix_ms, show.bytes) = (header.cut_unix_ms, show.bytes + length);
        show.chunks
            .back_mut()
            .into_iter()
            .for_each(|chunk| chunk.bytes += length);
        Ok(())
    }

    fn create_chunk(&self, first: &Header, now: Moment) -> io::Result<File> {
        let chunk = Chunk {
            first: first.segment,
            cut_unix_ms: first.cut_unix_ms,
            stored_unix_ms: now.unix_ms,
            bytes: 0,
        };
        {
            let mut index = self.index();
            if !index.current().owns(&chunk) {
                (index.current().through, index.is_saved) = (chunk.first, false);
            }
        }
        self.save_changes()?;
        let path = chunk.path(&self.folder);
        let file = disk::create(&path)?;
        self.index().current().push(chunk);
        disk::sync_folder(&path).map(|()| file)
    }

    fn close_chunk(&self, writer: &mut Writer) -> io::Result<()> {
        self.report_hole(writer);
        writer
            .open
            .take()
            .map_or(Ok(()), |(file, _)| file.sync_data())
    }

    fn report_hole(&self, writer: &mut Writer) {
        let (ms, mut index) = (std::mem::take(&mut writer.hole_ms), self.index());
        if let Some(show) = index.shows.last().map(|it| it.number).filter(|_| ms > 0) {
            index.is_saved = false;
            self.machine.report(Report::Hole { show, ms });
        }
    }

    /// Leaves what traces it can of a segment that was not stored, for exports and for the next start.
    fn note_loss(&self, writer: &mut Writer, header: &Header, now: Moment) {
        writer.open = None;
        let before = self.index().current().last_missing.replace(header.segment);
        if before != header.segment.checked_sub(1) {
            let _ = self.save();
        }
        self.touch(now);
    }

    /// Sets the time of the last chunk, which tells the next start that the show went on until now. A file's time takes no room.
    fn touch(&self, now: Moment) {
        let index = self.index();
        let mut shows = index.shows.iter().rev();
        let chunk = shows.find_map(|it| it.chunks.back().copied());
        drop(index);
        let file = chunk.map(|it| File::options().write(true).open(it.path(&self.folder)));
        let _ = file.map(|it| it?.set_modified(clock::system_time(now.unix_ms)));
    }

    /// Deletes chunks until a segment of this length fits.
    fn make_room(&self, writer: &mut Writer, length: u64, now: Moment) -> Result<(), Refusal> {
        for deleted in 0.. {
            let free = self
                .machine
                .free_bytes(&self.folder)?
                .saturating_sub(length);
            let (index, retention) = (self.index(), &self.retention);
            let (shows, excess) = (&index.shows[..], retention.excess(&index.shows, length));
            let by = |rule, place: Option<usize>| Some((place?, rule));
            let due = by(Rule::Count, retention.surplus(shows))
                .or(by(Rule::Age, retention.expired(shows, now.unix_ms)));
            let may_roll = free >= RESERVE / 2;
            let next = if excess > 0 {
                due.or(by(Rule::Size, Retention::oversized(shows, excess)))
                    .ok_or(Refusal::Size)?
            } else if free < RESERVE && !(may_roll && writer.rolled_bytes >= length) {
                due.or(by(
                    Rule::Disk,
                    retention.rolling(shows).filter(|_| may_roll),
                ))
                .ok_or(Refusal::Disk)?
            } else {
                let Some(due) = due.filter(|_| deleted < DELETIONS) else {
                    break;
                };
                due
            };
            drop(index);
            let bytes = self.delete_oldest(writer, next.0, next.1)?;
            writer.rolled_bytes += if free < RESERVE { bytes } else { 0 };
        }
        writer.rolled_bytes = writer.rolled_bytes.saturating_sub(length);
        Ok(())
    }

    /// Deletes the first chunk of the show at this place, and returns its bytes. A show without any stays listed until the next one begins.
    pub(super) fn delete_oldest(
        &self,
        writer: &mut Writer,
        place: usize,
        rule: Rule,
    ) -> io::Result<u64> {
        let index = self.index();
        let (show, chunks) = (index.shows[place].number, &index.shows[place].chunks);
        let (chunk, is_last) = (chunks[0], chunks.len() == 1);
        if is_last && place + 1 == index.shows.len() {
            writer.open = None;
        }
        drop(index);
        if writer.reported.insert((show, rule)) {
            self.machine.report(Report::Deleting { show, rule });
        }
        disk::remove(&chunk.path(&self.folder))?;
        let shortened = &mut self.index().shows[place];
        shortened.chunks.pop_front();
        shortened.bytes -= chunk.bytes;
        if is_last {
            writer.reported.retain(|it| it.0 != show);
            self.machine.report(Report::Deleted { show });
        }
        Ok(chunk.bytes)
    }
}
