//! The rate of a stream, by its source's clock.

use hamlet_overlay::base::digest::SegmentNumber;
use std::collections::VecDeque;

/// The rate is that of this many segments.
const SEGMENTS: usize = 16;
/// A longer time between two cuts is a pause.
const PAUSE_MS: u64 = 5000;

#[derive(Default)]
pub(crate) struct Rate {
    /// The newest segment, and when it was cut.
    newest: Option<(SegmentNumber, u64)>,
    /// The bytes and the milliseconds of the last ones.
    segments: VecDeque<(usize, u64)>,
}

impl Rate {
    /// Takes a segment that was cut at this time and has this length, as often as it comes.
    pub fn measure(&mut self, number: SegmentNumber, cut_unix_ms: u64, bytes: usize) {
        if self.newest.is_some_and(|(newest, _)| number <= newest) {
            return;
        }
        if let Some((before, cut_ms)) = self.newest.replace((number, cut_unix_ms))
            && before + 1 == number
            && let Some(ms @ ..PAUSE_MS) = cut_unix_ms.checked_sub(cut_ms)
        {
            self.segments.truncate(SEGMENTS - 1);
            self.segments.push_front((bytes, ms));
        }
    }

    /// The segments so far count as if they had had this rate.
    pub fn assume(&mut self, bytes_per_s: f64) {
        for (bytes, ms) in &mut self.segments {
            *bytes = (bytes_per_s * *ms as f64 / 1000.0) as usize;
        }
    }

    /// Whether one keyframe does not dominate it.
    pub fn is_settled(&self) -> bool {
        2 * self.segments.len() >= SEGMENTS
    }

    pub fn bytes_per_s(&self) -> f64 {
        let bytes: usize = self.segments.iter().map(|(bytes, _)| bytes).sum();
        let ms: u64 = self.segments.iter().map(|(_, ms)| ms).sum();
        1000.0 * bytes as f64 / ms.max(1) as f64
    }
}
