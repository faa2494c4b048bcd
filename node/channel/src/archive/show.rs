//! A stored show.

use super::{
    chunk::{Chunk, Reader},
    machine::Moment,
    outline::{Outline, Part},
};
use hamlet_overlay::base::digest::{Header, SegmentNumber};
use hamlet_video::show::{Marks, Phase};
use serde::{Deserialize, Serialize};
use std::{
    collections::VecDeque,
    path::Path,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

/// A show that begins within this time after another was split from it. Earlier releases took the two for one.
pub(super) const SPLIT_MS: u64 = 120_000;
/// A shorter show is a sound check.
pub const SOUND_CHECK_MS: u64 = 60_000;
/// A longer time between two segments had no video.
const GAP_MS: u64 = 4_000;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Show {
    pub number: u64,
    /// Its first segment, and how much video it has had with its earlier parts, up to [`SOUND_CHECK_MS`]. Both stay when its beginning is deleted.
    pub first: SegmentNumber,
    lasted_ms: u64,
    pub pinned: bool,
    /// `None` until somebody decides.
    pub public: Option<bool>,
    /// Whether viewers get it until somebody decides: shows were being offered when its last segment was stored.
    #[serde(default)]
    pub offered: bool,
    /// The number of its first part, if it was split from another show.
    #[serde(default)]
    part_of: Option<u64>,
    /// Chunks up to this segment are its own whatever their times say.
    #[serde(default)]
    pub through: SegmentNumber,
    /// How much of it could not be stored, and the last such segment.
    #[serde(default)]
    pub missing_ms: u64,
    #[serde(default)]
    pub last_missing: Option<SegmentNumber>,
    #[serde(skip)]
    pub marks: Marks,
    /// The oldest first.
    #[serde(skip)]
    pub chunks: VecDeque<Chunk>,
    #[serde(skip)]
    pub bytes: u64,
    /// When its last stored segment was cut, by the source's clock.
    #[serde(skip)]
    pub to_unix_ms: u64,
    /// The same for its last segment, stored or not; and when that came, unless it was before the archive was opened.
    #[serde(skip)]
    pub cut_unix_ms: u64,
    #[serde(skip)]
    pub came: Option<Instant>,
    #[serde(skip)]
    pub outline: Arc<Mutex<Outline>>,
}

/// What people are told of a show. Times are those of its source's clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Kept {
    pub number: u64,
    pub title: String,
    pub from_unix_ms: u64,
    pub to_unix_ms: u64,
    pub bytes: u64,
    pub bits_per_s: u64,
    /// Whether viewers get it after its end.
    pub public: bool,
    /// Whether viewers get it, and will do so only until it is over.
    pub until_over: bool,
    pub pinned: bool,
    pub sound_check: bool,
    pub looped: bool,
    /// How much of it could not be stored.
    pub missing_ms: u64,
    /// Whether its beginning is missing, deleted or not stored.
    pub trimmed: bool,
}

impl Show {
    /// An empty show that is to begin with this segment.
    pub fn new(number: u64, first: SegmentNumber, cut_unix_ms: u64) -> Show {
        Show {
            number,
            first,
            cut_unix_ms,
            ..Show::default()
        }
    }

    /// Makes it the next part of a show.
    pub fn split_from(&mut self, earlier: &Show) {
        (self.part_of, self.lasted_ms) = (Some(earlier.whole()), earlier.lasted_ms);
    }

    /// The number that all its parts share.
    pub fn whole(&self) -> u64 {
        self.part_of.unwrap_or(self.number)
    }

    pub fn push(&mut self, chunk: Chunk) {
        self.bytes += chunk.bytes;
        self.to_unix_ms = chunk.cut_unix_ms;
        self.chunks.push_back(chunk);
    }

    /// Whether a reader of the folder takes a later chunk for one of its own.
    pub fn owns(&self, chunk: &Chunk) -> bool {
        let is_soon = |last: &Chunk| {
            chunk
                .cut_unix_ms
                .checked_sub(last.cut_unix_ms)
                .is_some_and(|ms| ms < SPLIT_MS)
        };
        chunk.first <= self.through || self.chunks.back().is_none_or(is_soon)
    }

    /// The time from its last segment to one that was cut and came then, by the monotonic clock and by the source's. Across a restart
    /// both are the source's, and `None` if that has gone back.
    pub fn pauses(&self, cut_unix_ms: u64, came: Instant) -> Option<[Duration; 2]> {
        let wall = cut_unix_ms
            .checked_sub(self.cut_unix_ms)
            .map(Duration::from_millis);
        let steady = self.came.map(|last| came.saturating_duration_since(last));
        Some([steady.or(wall)?, wall.unwrap_or_default()])
    }

    /// How long ago its last segment came.
    pub fn idle(&self, now: Moment) -> Duration {
        let since_cut = Duration::from_millis(now.unix_ms.abs_diff(self.cut_unix_ms));
        self.untouched(now)
            .max(self.came.map_or(since_cut, |_| Duration::ZERO))
    }

    /// The same, but after a restart by the time of its last file, which segments that were not stored have set too.
    pub fn untouched(&self, now: Moment) -> Duration {
        let stored = self.chunks.back().map_or(0, |it| it.stored_unix_ms);
        let wall = Duration::from_millis(now.unix_ms.abs_diff(stored));
        self.came
            .map_or(wall, |came| now.steady.saturating_duration_since(came))
    }

    pub fn is_live(&self, now: Moment) -> bool {
        self.came.is_some() && Phase::after(self.idle(now)) == Phase::Live
    }

    pub fn is_public(&self) -> bool {
        self.public.unwrap_or(self.offered)
    }

    pub fn is_sound_check(&self) -> bool {
        self.lasted_ms < SOUND_CHECK_MS
    }

    /// Whether it is no sound check, also by its own length: what follows a show closely may be a test of the microphone.
    pub fn is_worth_offering(&self) -> bool {
        let is_long = |first: &Chunk| self.cut_unix_ms >= first.cut_unix_ms + SOUND_CHECK_MS;
        !self.is_sound_check()
            && (self.part_of.is_none() || self.offered || self.chunks.front().is_some_and(is_long))
    }

    /// Notes the time of its next segment. Returns how long that lasts.
    pub fn extend(&mut self, cut_unix_ms: u64) -> u64 {
        let step_ms =
            cut_unix_ms.saturating_sub(std::mem::replace(&mut self.cut_unix_ms, cut_unix_ms));
        let step_ms = if step_ms <= GAP_MS { step_ms } else { 0 };
        self.lasted_ms += if self.is_sound_check() { step_ms } else { 0 };
        step_ms
    }

    /// Reads from its segments in this folder what the list of shows does not say. Returns the header of the last.
    pub fn inspect(&mut self, folder: &Path) -> Option<Header> {
        let chunks = std::mem::take(&mut self.chunks);
        let readers = || chunks.iter().flat_map(|it| Reader::open(&it.path(folder)));
        if self.is_sound_check() {
            // After a crash the list may be behind.
            let listed_ms = std::mem::take(&mut self.lasted_ms);
            let mut segments = readers().flat_map(|it| it.segments);
            while let Some((claim, _)) = segments.next().filter(|_| self.is_sound_check()) {
                self.extend(claim.signed.header.cut_unix_ms);
            }
            self.lasted_ms = self.lasted_ms.max(listed_ms);
        }
        let last = |is_wanted: fn(&Header) -> bool| {
            readers().rev().take(8).find_map(|it| it.last(is_wanted))
        };
        let mut header = None;
        for (claim, payload) in [last(|it| it.random_access), last(|_| true)]
            .into_iter()
            .flatten()
        {
            let last = header.insert(claim.signed.header);
            self.marks.update(Marks::of(&payload, last.random_access));
            self.to_unix_ms = last.cut_unix_ms;
        }
        (self.cut_unix_ms, self.chunks) = (self.to_unix_ms, chunks);
        header
    }

    /// Its media segments for a playlist. It blocks.
    pub fn parts(&self, folder: &Path) -> Vec<Part> {
        let mut outline = self.outline.lock().unwrap_or_else(PoisonError::into_inner);
        outline.parts(folder, &self.chunks)
    }

    pub fn kept(&self, until_over: bool) -> Option<Kept> {
        let first = self.chunks.front()?;
        Some(Kept {
            number: self.number,
            title: self.marks.title.clone(),
            from_unix_ms: first.cut_unix_ms,
            to_unix_ms: self.to_unix_ms,
            bytes: self.bytes,
            bits_per_s: self.bytes.saturating_mul(8_000)
                / self.to_unix_ms.abs_diff(first.cut_unix_ms).max(1_000),
            public: self.is_public(),
            until_over,
            pinned: self.pinned,
            sound_check: self.is_sound_check(),
            looped: self.marks.is_loop(),
            missing_ms: self.missing_ms,
            trimmed: first.first > self.first,
        })
    }
}
