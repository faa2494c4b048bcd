//! The upload cap over all links, and the rate of a single link: a token bucket.
//!
//! Turns are given in the order in which they were asked for.

use crate::Lane;
use hamlet_congestion::TokenBucket;
use std::{
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// A token bucket that several tasks share.
#[derive(Debug)]
pub struct Bucket {
    /// The rate that holds now, in bits per second.
    rate: AtomicU64,
    level: Mutex<TokenBucket>,
    created: Instant,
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
            rate: bits_per_s.into(),
            level: Mutex::new(TokenBucket::new(bits_per_s)),
            created: Instant::now(),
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
        let rate = self.with(|level, now| level.pace(measured, now));
        self.rate.store(rate, Relaxed);
    }

    /// Waits until a frame of this lane may be sent.
    pub async fn turn(&self, lane: Lane) -> Turn<'_> {
        let first = self.turns[lane as usize].lock().await;
        loop {
            let wait = self.with(|level, now| level.wait(lane == Lane::Repair, now));
            if wait.is_zero() {
                return Turn {
                    bucket: self,
                    _first: first,
                };
            }
            sleep(wait).await;
        }
    }

    fn with<T>(&self, change: impl FnOnce(&mut TokenBucket, Duration) -> T) -> T {
        change(
            &mut self.level.lock().unwrap_or_else(PoisonError::into_inner),
            self.created.elapsed(),
        )
    }
}

impl Turn<'_> {
    /// Takes what is sent out of the bucket.
    pub fn spend(self, bytes: usize) {
        self.bucket.with(|level, now| level.spend(bytes, now));
    }
}
