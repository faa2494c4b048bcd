//! The measured rate of a stream.

use crate::{
    base::time::{Duration, Time},
    context::PeerContext,
};

/// Means are taken over about this many segments.
const SEGMENTS: u64 = 32;
/// A stream without a segment for this long has no rate.
const PAUSE: Duration = Duration::from_secs(10);

/// Running means over the segments of a stream.
#[derive(Default)]
pub(super) struct Rate {
    /// How many segments were measured, up to [`SEGMENTS`], and when the last one began.
    segments: u64,
    last: Option<Time>,
    segment_bytes: u64,
}

impl Rate {
    /// A newer segment of this length has begun.
    pub fn note_segment(&mut self, bytes: u32, now: Time) {
        self.segments = SEGMENTS.min(self.segments + 1);
        let before = self.segment_bytes * (self.segments - 1);
        self.segment_bytes = (before + u64::from(bytes)) / self.segments;
        self.last = Some(now);
    }

    /// When the newest segment began.
    pub fn last(&self) -> Option<Time> {
        self.last
    }

    /// Whether so many segments were measured that a key frame among them changes little.
    pub fn is_settled(&self) -> bool {
        self.segments == SEGMENTS
    }

    /// The stream's rate; 0 during a pause.
    pub fn bits_per_s(&self, context: &PeerContext) -> u64 {
        let goes_on = self.last.is_some_and(|last| context.now < last + PAUSE);
        let segment_ms = u64::from(context.view.parameters.segment_ms);
        u64::from(goes_on) * self.segment_bytes * 8_000 / segment_ms
    }
}
