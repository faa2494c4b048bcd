//! Measures a stream as it is played.

use bytes::Bytes;
use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

/// The rate is the mean over this much of the stream, so that keyframes hardly matter.
const WINDOW_MS: u64 = 8_000;
/// The keyframe interval is the mean over this many keyframes.
const KEYFRAMES: usize = 5;
/// After a longer pause, measuring begins anew.
const PAUSE_MS: u64 = 3_000;

/// Measures by the source's clock, so that a backlog does not count as a high rate.
#[derive(Debug)]
pub(super) struct Meter {
    begun: Instant,
    /// When the window began, in milliseconds since 1970, and the bytes that were cut since.
    window: Option<(u64, u64)>,
    bits_per_s: u64,
    /// When the last segments with keyframes were cut.
    keyframes: VecDeque<u64>,
    newest_unix_ms: u64,
}

/// The state of a [`Meter`].
#[derive(Clone, Copy, Debug)]
pub struct Reading {
    /// How long the stream has been received.
    pub received_for: Duration,
    /// Its rate in the last whole window; 0 before that.
    pub bits_per_s: u64,
    /// Keyframes that follow within a second may not be counted.
    pub keyframe_interval_ms: Option<u64>,
}

impl Meter {
    pub fn start() -> Meter {
        Meter {
            begun: Instant::now(),
            window: None,
            bits_per_s: 0,
            keyframes: VecDeque::new(),
            newest_unix_ms: 0,
        }
    }

    /// Counts the next segment.
    pub fn note(&mut self, cut_unix_ms: u64, is_keyframe: bool, payload: &[Bytes]) {
        if cut_unix_ms.abs_diff(std::mem::replace(&mut self.newest_unix_ms, cut_unix_ms)) > PAUSE_MS
        {
            (self.keyframes, self.window) = Default::default();
        }
        self.keyframes.extend(is_keyframe.then_some(cut_unix_ms));
        self.keyframes
            .drain(..self.keyframes.len().saturating_sub(KEYFRAMES));
        let bytes: usize = payload.iter().map(Bytes::len).sum();
        let window = self.window.filter(|(from, _)| *from <= cut_unix_ms);
        let window = window.map(|(from, before)| (from, before + bytes as u64));
        self.window = Some(match window {
            Some((from, bytes)) if cut_unix_ms - from >= WINDOW_MS => {
                self.bits_per_s = bytes.saturating_mul(8_000) / (cut_unix_ms - from);
                (cut_unix_ms, 0)
            }
            window => window.unwrap_or((cut_unix_ms, 0)),
        });
    }

    fn keyframe_interval_ms(&self) -> Option<u64> {
        let (first, last) = (self.keyframes.front()?, self.keyframes.back()?);
        let mean = last
            .abs_diff(*first)
            .checked_div(self.keyframes.len() as u64 - 1);
        let overdue = Some(self.newest_unix_ms.saturating_sub(*last)).filter(|it| *it > PAUSE_MS);
        mean.max(overdue)
    }

    pub fn read(&self) -> Reading {
        Reading {
            received_for: self.begun.elapsed(),
            bits_per_s: self.bits_per_s,
            keyframe_interval_ms: self.keyframe_interval_ms(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_does_not_depend_on_the_length_of_segments() {
        for ms in [100, 250, 1_000] {
            let mut meter = Meter::start();
            let payload = [25, 100].map(|bytes| Bytes::from(vec![0; ms as usize * bytes]));
            (0..100).for_each(|number| meter.note(number * ms, number * ms % 2000 == 0, &payload));
            assert_eq!(meter.read().bits_per_s, 1_000_000);
            assert_eq!(meter.read().keyframe_interval_ms, Some(2000));
        }
    }
}
