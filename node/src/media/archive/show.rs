//! A stored show.

use super::chunk::{Chunk, Reader};
use hamlet_overlay::base::digest::SegmentNumber;
use serde::{Deserialize, Serialize};
use std::{collections::VecDeque, path::Path};

/// A longer pause separates two shows.
pub(super) const PAUSE_MS: u64 = 120_000;
/// A shorter show is a sound check.
const SOUND_CHECK_MS: u64 = 60_000;
/// A longer time between two segments had no video.
const GAP_MS: u64 = 4_000;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Show {
    pub number: u64,
    /// Its first segment, and how much video it has had, up to [`SOUND_CHECK_MS`]. Both stay when its beginning is deleted.
    pub first: SegmentNumber,
    lasted_ms: u64,
    pub pinned: bool,
    /// `None` until somebody decides.
    pub public: Option<bool>,
    /// That of its last segment.
    #[serde(skip)]
    pub title: String,
    /// The oldest first.
    #[serde(skip)]
    pub chunks: VecDeque<Chunk>,
    #[serde(skip)]
    pub bytes: u64,
    /// When its last segment was cut, by the source's clock.
    #[serde(skip)]
    pub to_unix_ms: u64,
}

/// What people are told of a show. Times are those of its source's clock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Kept {
    pub number: u64,
    pub title: String,
    pub from_unix_ms: u64,
    pub to_unix_ms: u64,
    pub bytes: u64,
    pub bits_per_s: u64,
    pub public: bool,
    pub pinned: bool,
    pub sound_check: bool,
}

impl Show {
    /// An empty show that is to begin with this chunk.
    pub fn new(number: u64, first: &Chunk) -> Show {
        Show {
            number,
            first: first.first,
            lasted_ms: 0,
            title: String::new(),
            pinned: false,
            public: None,
            chunks: VecDeque::new(),
            bytes: 0,
            to_unix_ms: first.cut_unix_ms,
        }
    }

    pub fn push(&mut self, chunk: Chunk) {
        self.bytes += chunk.bytes;
        self.to_unix_ms = chunk.cut_unix_ms;
        self.chunks.push_back(chunk);
    }

    /// Whether a later segment with this time is part of it.
    pub fn goes_on_at(&self, cut_unix_ms: u64) -> bool {
        let last = self
            .chunks
            .back()
            .map_or(self.to_unix_ms, |it| it.cut_unix_ms);
        cut_unix_ms
            .checked_sub(last)
            .is_some_and(|ms| ms < PAUSE_MS)
    }

    /// Whether it may still go on, by this node's clock.
    pub fn is_recent(&self, now_unix_ms: u64) -> bool {
        self.chunks
            .back()
            .is_some_and(|last| now_unix_ms.abs_diff(last.stored_unix_ms) < PAUSE_MS)
    }

    pub fn is_sound_check(&self) -> bool {
        self.lasted_ms < SOUND_CHECK_MS
    }

    /// Notes the time of its next segment. Returns whether that makes it more than a sound check.
    pub fn extend(&mut self, cut_unix_ms: u64) -> bool {
        let step_ms =
            cut_unix_ms.saturating_sub(std::mem::replace(&mut self.to_unix_ms, cut_unix_ms));
        let counts = self.is_sound_check() && step_ms <= GAP_MS;
        self.lasted_ms += if counts { step_ms } else { 0 };
        counts && !self.is_sound_check()
    }

    /// Finds out from its segments in this folder whether it is a sound check, unless it is known to be more.
    pub fn measure(&mut self, folder: &Path) {
        if self.is_sound_check() {
            self.lasted_ms = 0;
            let chunks = self
                .chunks
                .clone()
                .into_iter()
                .flat_map(|it| Reader::open(&it.path(folder)));
            chunks
                .flat_map(|it| it.segments)
                .any(|(claim, _)| self.extend(claim.signed.header.cut_unix_ms));
        }
    }

    pub fn kept(&self, public: bool) -> Option<Kept> {
        let from_unix_ms = self.chunks.front()?.cut_unix_ms;
        Some(Kept {
            number: self.number,
            title: self.title.clone(),
            from_unix_ms,
            to_unix_ms: self.to_unix_ms,
            bytes: self.bytes,
            bits_per_s: self.bytes.saturating_mul(8_000)
                / self.to_unix_ms.abs_diff(from_unix_ms).max(1_000),
            public,
            pinned: self.pinned,
            sound_check: self.is_sound_check(),
        })
    }
}
