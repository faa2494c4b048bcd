//! Smoothed rates, in bits per second.

use std::time::{Duration, Instant};

/// Rates are those of about this time.
const SMOOTHING: Duration = Duration::from_secs(3);

/// The rate of a count of bytes.
#[derive(Default)]
pub(super) struct Meter {
    last: Option<(Instant, u64)>,
    bits_per_s: u64,
}

impl Meter {
    pub fn take(&mut self, now: Instant, bytes: u64) -> u64 {
        if let Some((at, before)) = self.last.replace((now, bytes)) {
            let bits = 8 * bytes.saturating_sub(before) + self.bits_per_s * SMOOTHING.as_secs();
            self.bits_per_s = (bits as f64 / (now - at + SMOOTHING).as_secs_f64()) as u64;
        }
        self.bits_per_s
    }
}
