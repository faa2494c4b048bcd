//! The stored shows of a stream: their segments, with their signed headers.
//!
//! Video is deleted only when a segment is stored, so a show stays until the next one. Viewers read only public shows, and a running one that
//! nobody has hidden. Pinning has no part in that.
//! Methods that say so block; all others use only memory.

#[allow(clippy::disallowed_methods)]
mod chunk;
#[allow(clippy::disallowed_methods)]
mod export;
#[allow(clippy::disallowed_methods)]
mod index;
mod machine;
#[allow(clippy::disallowed_methods)]
mod outline;
mod recorder;
mod report;
mod retention;
mod show;
#[cfg(test)]
pub(crate) mod tests;
#[allow(clippy::disallowed_methods)]
mod writer;

pub use {
    outline::{LONGEST_PART, Part},
    retention::Retention,
    show::{Kept, SOUND_CHECK_MS},
};

use bytes::Bytes;
use chunk::{Chunk, Reader};
use hamlet_base::{
    error::{Failure, Kind, kind_of},
    os::{disk, permissions::create_private_folder},
};
use hamlet_overlay::base::digest::{Claim, Header, SegmentNumber};
use hamlet_video::show::Phase;
use index::Index;
use machine::Machine;
use report::Rule;
use serde::{Deserialize, Serialize};
use show::Show;
use std::{
    io,
    path::{Path, PathBuf},
    sync::{
        Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Instant,
};
use tokio::sync::Notify;
use tracing::warn;
use writer::Writer;

/// The most segments that are read at once.
const READ_SEGMENTS: usize = 4;

/// Where to read.
#[derive(Clone, Copy, Debug)]
pub enum Position {
    /// From the keyframe before this time.
    At {
        unix_ms: u64,
    },
    After(SegmentNumber),
}

/// What can be done to a show.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    Pin,
    Unpin,
    Hide,
    #[serde(alias = "unhide")]
    Offer,
    Remove,
}

#[derive(Debug)]
pub struct Archive {
    folder: PathBuf,
    /// Never held while the disk works.
    index: Mutex<Index>,
    /// Held during every change.
    writer: Mutex<Writer>,
    retention: Retention,
    /// Since when it records, if it does.
    recording_since: Mutex<Option<Instant>>,
    /// Whether what it records becomes public by itself.
    is_offering: AtomicBool,
    /// Whether the list on the disk lacks a change that somebody has made.
    lacks_decision: AtomicBool,
    machine: Box<dyn Machine>,
    changed: Notify,
}

/// What an export lacks.
#[derive(Debug, PartialEq, Eq)]
pub enum Hole {
    Beginning,
    /// Segments that were never stored or are damaged, so long after the first one.
    Within {
        at_ms: u64,
        ms: u64,
    },
    End,
}

impl Hole {
    /// Logs that the export of this show lacks it.
    pub fn warn(&self, show: u64) {
        match *self {
            Hole::Beginning => warn!(
                "the beginning of show {show} is missing: it was deleted, damaged or not recorded"
            ),
            Hole::Within { at_ms, ms } => warn!(
                "{:.1} s of show {show} are missing at {}: they were damaged or not recorded",
                ms as f64 / 1e3,
                hours(at_ms)
            ),
            Hole::End => warn!("the end of show {show} is missing: it was damaged or not recorded"),
        }
    }
}

/// A time within a show, as H:MM:SS.
pub fn hours(ms: u64) -> String {
    let s = ms / 1000;
    format!("{}:{:02}:{:02}", s / 3600, s / 60 % 60, s % 60)
}

impl Archive {
    /// Opens the archive in a folder, which is created if it is missing. It blocks.
    pub fn open(folder: PathBuf, retention: Retention) -> Result<Archive, Failure> {
        Archive::open_on(Box::new(machine::This), folder, retention)
    }

    fn open_on(
        machine: Box<dyn Machine>,
        folder: PathBuf,
        retention: Retention,
    ) -> Result<Archive, Failure> {
        let index = create_private_folder(&folder).and_then(|()| Index::read(&folder));
        Ok(Archive {
            index: index.map_err(|error| failed(&folder, &error))?.into(),
            writer: Mutex::default(),
            folder,
            recording_since: retention.is_set().then(|| machine.now().steady).into(),
            is_offering: false.into(),
            lacks_decision: false.into(),
            retention: retention.or_unlimited(),
            machine,
            changed: Notify::new(),
        })
    }

    pub fn is_recording(&self) -> bool {
        self.recording_since().is_some()
    }

    pub fn set_recording(&self, is_on: bool) {
        let (mut since, now) = (self.recording_since(), self.machine.now().steady);
        *since = since.or(Some(now)).filter(|_| is_on);
    }

    /// Has the shows that are recorded from now on become public, or not. Finished ones stay as they are. It blocks.
    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    pub fn set_offering(&self, is_on: bool) -> Result<(), Failure> {
        {
            let (_writer, mut index) = (self.writer(), self.index());
            self.is_offering.store(is_on, Relaxed);
            // It may get no further segment.
            let is_taken_back = !is_on
                && index.running(self.machine.now()).is_some()
                && std::mem::take(&mut index.current().offered);
            self.lacks_decision.fetch_or(is_taken_back, Relaxed);
        }
        self.save_decisions()
    }

    /// Tells it that a node has opened it, which records or does not. What an earlier release offered depends on that. It blocks.
    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    pub fn settle(&self, is_recording: bool) {
        let has_changed = self.index().settle(is_recording);
        self.lacks_decision.fetch_or(has_changed, Relaxed);
        if let Err(failure) = self.save_decisions() {
            warn!("{failure}");
        }
    }

    /// All shows, the newest first.
    pub fn shows(&self) -> Vec<Kept> {
        self.shows_in(&self.index()).map(|(kept, _)| kept).collect()
    }

    /// Those that viewers get.
    pub fn offered(&self) -> Vec<Kept> {
        self.offered_in(&self.index())
            .map(|(kept, _)| kept)
            .collect()
    }

    fn shows_in<'a>(&self, index: &'a Index) -> impl Iterator<Item = (Kept, &'a Show)> + use<'a> {
        let running = index.running(self.machine.now());
        let recorded = running.filter(|_| self.is_recording());
        index.shows.iter().rev().filter_map(move |show| {
            let is_undecided = show.public.is_none() && !show.offered;
            let until_over = is_undecided && recorded == Some(show.number);
            Some((show.kept(until_over)?, show))
        })
    }

    fn offered_in<'a>(&self, index: &'a Index) -> impl Iterator<Item = (Kept, &'a Show)> + use<'a> {
        let shows = self.shows_in(index);
        shows.filter(|(kept, _)| kept.public || kept.until_over)
    }

    fn show(&self, number: u64) -> Result<Show, Failure> {
        let index = self.index();
        Ok(index.shows[place(&index, number)?].clone())
    }

    fn offered_show(&self, number: u64) -> Option<Show> {
        let index = self.index();
        let (_, show) = self.offered_in(&index).find(|it| it.1.number == number)?;
        Some(show.clone())
    }

    /// The parts of a show that viewers get, and whether more may follow. It blocks.
    pub fn parts(&self, number: u64) -> Option<(Vec<Part>, Phase)> {
        let (show, now) = (self.offered_show(number)?, self.machine.now());
        let phase = match self.index().running(now) == Some(number) {
            true if show.is_live(now) && self.is_recording() => Phase::Live,
            true => Phase::Interrupted,
            false => Phase::Over,
        };
        Some((show.parts(&self.folder), phase))
    }

    /// The part that begins with this segment, and its undamaged segments, if viewers get it. It blocks.
    pub fn read_part(
        &self,
        number: u64,
        first: SegmentNumber,
    ) -> Option<(Part, Vec<(Claim, Bytes)>)> {
        let show = self.offered_show(number)?;
        let part = show
            .parts(&self.folder)
            .into_iter()
            .find(|it| it.first == first)?;
        let chunk = show.chunks.iter().rfind(|it| it.first <= first)?;
        let mut reader = Reader::open(&chunk.path(&self.folder)).ok()?;
        let segments = (0..reader.segments.len()).filter_map(|place| {
            let segment = reader.segments[place].0.signed.header.segment;
            (first..=part.last)
                .contains(&segment)
                .then(|| reader.read(place))?
        });
        Some((part, segments.collect()))
    }

    /// The newest show that viewers get, unless another one may be live.
    pub fn kept(&self) -> Option<Kept> {
        let index = self.index();
        let running = index
            .shows
            .last()
            .filter(|it| Phase::after(it.idle(self.machine.now())) != Phase::Over);
        let (kept, _) = self.offered_in(&index).next()?;
        running
            .is_none_or(|it| it.number == kept.number)
            .then_some(kept)
    }

    /// Up to when segments are to be served no more: the end of the last show that somebody has hidden or removed, and that has stopped.
    fn withheld(&self) -> Option<Instant> {
        let (index, now) = (self.index(), self.machine.now());
        let hidden = (index.shows.iter()).filter(|it| it.public == Some(false) && !it.is_live(now));
        hidden.filter_map(|it| it.came).max().max(index.withdrawn)
    }

    /// The show that [`Archive::read`] would read.
    pub fn show_at(&self, position: Position) -> Option<Kept> {
        Some(self.offered_at(&self.index(), position)?.0)
    }

    /// The next few segments of an offered show; none at its end. It blocks.
    pub fn read(&self, position: Position) -> Vec<(Claim, Bytes)> {
        let begins_before = |chunk: &Chunk| match position {
            Position::At { unix_ms } => chunk.cut_unix_ms <= unix_ms,
            Position::After(number) => chunk.first <= number,
        };
        let chunks = self
            .offered_at(&self.index(), position)
            .map_or_else(Vec::new, |(_, show)| {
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

    /// Passes on all segments of any show, and returns what is missing. It blocks.
    fn read_show(
        &self,
        number: u64,
        mut take: impl FnMut(Header, Bytes) -> Result<(), Failure>,
    ) -> Result<Vec<Hole>, Failure> {
        let Show {
            chunks,
            first,
            last_missing,
            ..
        } = self.show(number)?;
        let (mut holes, mut last, mut last_stored) = (Vec::new(), None::<Header>, None);
        for path in chunks.iter().map(|it| it.path(&self.folder)) {
            let mut reader = Reader::open(&path).map_err(|error| match error.kind() {
                io::ErrorKind::NotFound => Failure::new(
                    Kind::Failed,
                    format!("a part of show {number} was just deleted; pin it, and try again"),
                ),
                _ => failed(&path, &error),
            })?;
            for place in 0..reader.segments.len() {
                last_stored = Some(reader.segments[place].0.signed.header.segment);
                let Some((claim, payload)) = reader.read(place) else {
                    continue;
                };
                let next = claim.signed.header;
                holes.extend(match last.replace(next) {
                    None => (next.segment > first).then_some(Hole::Beginning),
                    Some(last) => (next.segment > last.segment + 1).then(|| Hole::Within {
                        at_ms: last.cut_unix_ms.saturating_sub(chunks[0].cut_unix_ms),
                        ms: next.cut_unix_ms.saturating_sub(last.cut_unix_ms),
                    }),
                });
                take(next, payload)?;
            }
        }
        holes.extend(
            (last_missing.max(last_stored) > last.map(|it| it.segment)).then_some(Hole::End),
        );
        Ok(holes)
    }

    /// Changes the show with this number. It blocks.
    pub fn change(&self, number: u64, action: Action) -> Result<(), Failure> {
        let (mut writer, mut index) = (self.writer(), self.index());
        let place = place(&index, number)?;
        let now = self.machine.now();
        let is_recorded = place + 1 == index.shows.len() && index.shows[place].is_live(now);
        let show = &mut index.shows[place];
        let refuse = |why| Err(Failure::new(Kind::Input, format!("show {number} {why}")));
        match action {
            Action::Remove if show.pinned => return refuse("is pinned; unpin it first"),
            Action::Remove if is_recorded && self.is_recording() => {
                return refuse("is being recorded; hide it, and remove it after its end");
            }
            Action::Pin | Action::Unpin => show.pinned = action == Action::Pin,
            // What a crash leaves of a removed show stays hidden.
            Action::Hide | Action::Offer | Action::Remove => {
                show.public = Some(action == Action::Offer)
            }
        }
        if action == Action::Remove {
            index.withdrawn = index.shows[place].came.max(index.withdrawn);
        }
        drop(index);
        self.changed.notify_one();
        self.lacks_decision.store(true, Relaxed);
        let saved = self.save();
        if action != Action::Remove {
            return saved.map_err(|error| {
                let Failure { kind, error } = failed(&self.folder, &error);
                Failure::new(
                    kind,
                    format!("{error}; the change is not stored, so make room. A running node keeps trying; otherwise repeat it"),
                )
            });
        }
        // On a full disk the list can be written only afterwards.
        let mut remove = || {
            while !self.index().shows[place].chunks.is_empty() {
                self.delete_oldest(&mut writer, place, Rule::Removed)?;
            }
            self.index().shows.remove(place);
            io::Result::Ok(())
        };
        remove().map_err(|error| failed(&self.folder, &error))?;
        if let Err(error) = saved.or_else(|_| self.save()) {
            tracing::warn!("{}: {error}", self.folder.join(index::FILE).display());
        }
        Ok(())
    }

    /// The offered show with this segment, or the one that is nearest to this time.
    fn offered_at<'a>(&'a self, index: &'a Index, position: Position) -> Option<(Kept, &'a Show)> {
        let mut offered = self.offered_in(index);
        match position {
            Position::After(number) => offered.find(|(_, show)| show.first <= number),
            Position::At { unix_ms } => offered.min_by_key(|(it, _)| {
                it.from_unix_ms
                    .saturating_sub(unix_ms)
                    .max(unix_ms.saturating_sub(it.to_unix_ms))
            }),
        }
    }

    /// Writes the list if it lacks a [change](Archive::change). It blocks.
    pub fn save_decisions(&self) -> Result<(), Failure> {
        if !self.lacks_decision.load(Relaxed) {
            return Ok(());
        }
        let _writer = self.writer();
        self.save().map_err(|error| failed(&self.folder, &error))
    }

    fn save_changes(&self) -> io::Result<()> {
        let is_saved = self.index().is_saved;
        if is_saved { Ok(()) } else { self.save() }
    }

    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    fn save(&self) -> io::Result<()> {
        let text = serde_json::to_vec_pretty(&*self.index())?;
        let saved = disk::replace(&self.folder.join(index::FILE), &text);
        self.index().is_saved = saved.is_ok();
        self.lacks_decision.fetch_and(saved.is_err(), Relaxed);
        saved
    }

    fn index(&self) -> MutexGuard<'_, Index> {
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn recording_since(&self) -> MutexGuard<'_, Option<Instant>> {
        (self.recording_since.lock()).unwrap_or_else(PoisonError::into_inner)
    }

    fn writer(&self) -> MutexGuard<'_, Writer> {
        self.writer.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn place(index: &Index, number: u64) -> Result<usize, Failure> {
    let place = index
        .shows
        .iter()
        .position(|it| it.number == number && !it.chunks.is_empty());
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
