//! Notices when viewers together take more than the upload limit, as they can if several share a session.

use std::{
    sync::{Mutex, PoisonError},
    time::Instant,
};

/// The most credit and the most debt, in seconds at the limit.
const CREDIT_S: f64 = 1.0;
const DEBT_S: f64 = 2.0;

/// A token bucket that may run into debt.
pub(super) struct Budget {
    bytes_per_s: f64,
    level: Mutex<(f64, Instant)>,
}

impl Budget {
    pub fn new(bits_per_s: u64) -> Budget {
        let bytes_per_s = bits_per_s.max(8) as f64 / 8.0;
        Budget {
            bytes_per_s,
            level: Mutex::new((bytes_per_s * CREDIT_S, Instant::now())),
        }
    }

    /// Counts video. Returns whether the debt is more than a burst.
    pub fn spend(&self, bytes: usize) -> bool {
        let (level, at) = &mut *self.level.lock().unwrap_or_else(PoisonError::into_inner);
        let earned = std::mem::replace(at, Instant::now())
            .elapsed()
            .as_secs_f64()
            * self.bytes_per_s;
        *level = (*level + earned).clamp(-self.bytes_per_s * DEBT_S, self.bytes_per_s * CREDIT_S)
            - bytes as f64;
        *level < -self.bytes_per_s * DEBT_S / 2.0
    }
}
