//! The rate of a stream, by its source's clock.

use crate::coded::Coded;
use hamlet_overlay::base::digest::SegmentNumber;
use std::collections::VecDeque;

/// The rate is that of this many segments.
const SEGMENTS: usize = 16;
/// A longer time between two cuts is a pause.
const PAUSE_MS: u64 = 5000;

#[derive(Default)]
pub(super) struct Rate {
    /// The newest segment, and when it was cut.
    newest: Option<(SegmentNumber, u64)>,
    /// The bytes and the milliseconds of the last ones.
    segments: VecDeque<(usize, u64)>,
}

impl Rate {
    /// Takes a segment of this length, as often as it comes.
    pub fn measure(&mut self, coded: &Coded, bytes: usize) {
        if self
            .newest
            .is_some_and(|(number, _)| coded.number <= number)
        {
            return;
        }
        if let Some((_, cut_ms)) = self.newest.replace((coded.number, coded.cut_unix_ms))
            && let Some(ms @ ..PAUSE_MS) = coded.cut_unix_ms.checked_sub(cut_ms)
        {
            self.segments.truncate(SEGMENTS - 1);
            self.segments.push_front((bytes, ms));
        }
    }

    pub fn bytes_per_s(&self) -> f64 {
        let bytes: usize = self.segments.iter().map(|(bytes, _)| bytes).sum();
        let ms: u64 = self.segments.iter().map(|(_, ms)| ms).sum();
        1000.0 * bytes as f64 / ms.max(1) as f64
    }
}
