//! The upload cap over all links, and the rate of a single link: a token bucket.
//!
//! A sender waits for a turn, which comes when the bucket is not in debt, and then takes what it sends, even into debt. So
//! a frame larger than the bucket passes, and the long-run rate holds. Turns are given in the order in which they were
//! asked for. Repairs wait until the bucket is half full, so they get nothing while live data needs everything.

use super::Lane;
use std::{
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// How much may be sent at once after a pause, as time at the full rate.
const BURST: Duration = Duration::from_millis(100);

/// The same at the measured rate of the uplink, where a burst waits in the modem.
const PACED_BURST: Duration = Duration::from_millis(10);

/// How much may be sent.
#[derive(Debug)]
struct Level {
    bytes_per_s: f64,
    burst: f64,
    /// Negative when in debt.
    bytes: f64,
    at: Instant,
}

impl Level {
    fn new(bits_per_s: u64, now: Instant) -> Level {
        let bytes_per_s = (bits_per_s as f64 / 8.0).max(1.0);
        let burst = bytes_per_s * BURST.as_secs_f64();
        Level {
            bytes_per_s,
            burst,
            bytes: burst,
            at: now,
        }
    }

    /// How long a lane has still to wait.
    fn wait(&mut self, lane: Lane, now: Instant) -> Duration {
        self.spend(0, now);
        let wanted = match lane {
            Lane::Live => 0.0,
            Lane::Repair => self.burst / 2.0,
        };
        match wanted - self.bytes {
            missing if missing > 0.0 => {
                // A little longer, so that rounding does not make anybody come back for nothing.
                Duration::from_secs_f64(missing / self.bytes_per_s) + Duration::from_micros(100)
            }
            _ => Duration::ZERO,
        }
    }

    fn spend(&mut self, bytes: usize, now: Instant) {
        let grown = now.duration_since(self.at).as_secs_f64() * self.bytes_per_s;
        self.bytes = (self.bytes + grown).min(self.burst) - bytes as f64;
        self.at = now;
    }
}

/// A token bucket that several tasks share.
#[derive(Debug)]
pub struct Bucket {
    /// The rate that was set, and the one that holds now, in bits per second.
    limit: u64,
    rate: AtomicU64,
    level: Mutex<Level>,
    turns: [tokio::sync::Mutex<()>; Lane::ALL.len()],
}

/// The right to send now.
#[must_use]
pub struct Turn<'a> {
    bucket: &'a Bucket,
    _first: tokio::sync::MutexGuard<'a, ()>,
}

impl Bucket {
    /// A bucket that lets this much through.
    pub fn new(bits_per_s: u64) -> Bucket {
        Bucket {
            limit: bits_per_s,
            rate: bits_per_s.into(),
            level: Mutex::new(Level::new(bits_per_s, Instant::now())),
            turns: Default::default(),
        }
    }

    /// A bucket that lets this much through, or everything until it is [paced](Bucket::pace).
    pub(super) fn up_to(bits_per_s: Option<u64>) -> Bucket {
        Bucket::new(bits_per_s.unwrap_or(u64::MAX))
    }

    /// The rate that holds now, if any does.
    pub(super) fn rate(&self) -> Option<u64> {
        Some(self.rate.load(Relaxed)).filter(|rate| *rate < u64::MAX)
    }

    /// Keeps under the measured rate of the uplink as well.
    pub(super) fn pace(&self, measured: Option<u64>) {
        let (rate, burst) = match measured {
            Some(rate) if rate < self.limit => (rate, PACED_BURST),
            _ => (self.limit, BURST),
        };
        self.rate.store(rate, Relaxed);
        self.with(|level| {
            level.spend(0, Instant::now());
            level.bytes_per_s = (rate as f64 / 8.0).max(1.0);
            level.burst = level.bytes_per_s * burst.as_secs_f64();
        });
    }

    /// Waits until a frame of this lane may be sent.
    pub async fn turn(&self, lane: Lane) -> Turn<'_> {
        let first = self.turns[lane as usize].lock().await;
        loop {
            let wait = self.with(|level| level.wait(lane, Instant::now()));
            if wait.is_zero() {
                return Turn {
                    bucket: self,
                    _first: first,
                };
            }
            sleep(wait).await;
        }
    }

    /// Whether something may be sent right now.
    pub fn is_free(&self) -> bool {
        self.with(|level| level.wait(Lane::Live, Instant::now()).is_zero())
    }

    /// Takes what is sent without a turn out of the bucket.
    pub fn spend(&self, bytes: usize) {
        self.with(|level| level.spend(bytes, Instant::now()));
    }

    fn with<T>(&self, change: impl FnOnce(&mut Level) -> T) -> T {
        change(&mut self.level.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Turn<'_> {
    /// Takes what is sent out of the bucket.
    pub fn spend(self, bytes: usize) {
        self.bucket.spend(bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_long_run_rate_holds() {
        let start = Instant::now();
        let mut now = start;
        let mut level = Level::new(800_000, start);
        for _ in 0..100 {
            now += level.wait(Lane::Live, now);
            level.spend(10_000, now);
        }
        // A million bytes at 100,000 a second, less the burst and the last one's debt.
        let took = now.duration_since(start).as_secs_f64();
        assert!((9.75..10.0).contains(&took), "{took}");
    }

    #[test]
    fn repairs_wait_while_live_data_takes_all() {
        let start = Instant::now();
        let mut now = start;
        let mut level = Level::new(800_000, start);
        level.spend(10_000, now);
        for _ in 0..50 {
            assert!(!level.wait(Lane::Repair, now).is_zero());
            now += level.wait(Lane::Live, now);
            level.spend(1_000, now);
        }
        now += Duration::from_millis(60);
        assert!(level.wait(Lane::Repair, now).is_zero());
    }

    #[test]
    fn a_long_pause_saves_up_no_more_than_a_burst() {
        let start = Instant::now();
        let mut level = Level::new(800_000, start);
        let later = start + Duration::from_secs(60);
        level.spend(10_001, later);
        assert!(!level.wait(Lane::Live, later).is_zero());
    }
}
