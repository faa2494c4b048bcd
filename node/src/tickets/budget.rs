//! What the upload limit leaves to viewers: one token bucket for live video, replays and the page's files.
//!
//! * **live video** never waits, and may run into debt.
//! * **the rest** waits until the debt is paid, but gets a [tenth](LEAST_PART) of the limit in any case, so that the page of a
//!   full channel still opens. Addresses take turns.

use std::{
    hash::{BuildHasher, RandomState},
    net::IpAddr,
    panic::RefUnwindSafe,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Instant, sleep},
};

const LEAST_PART: f64 = 0.1;
/// The most credit and the most debt, in seconds at the limit.
const CREDIT_S: f64 = 1.0;
const DEBT_S: f64 = 2.0;
/// Addresses are hashed to this many queues, as in stochastic fair queuing.
const QUEUES: usize = 256;
/// A queue holds the files of about ten pages.
const PLACES: usize = 256;

/// Rates are in bytes per second.
pub(crate) struct Budget {
    limit: f64,
    level: Mutex<Level>,
    hasher: RandomState,
    queues: Vec<Queue>,
    turn: tokio::sync::Mutex<()>,
}

// `Tickets` is public and unwind safe. Tokio's locks are not, but here they guard no data.
impl RefUnwindSafe for Budget {}

struct Queue {
    places: Arc<Semaphore>,
    first: tokio::sync::Mutex<()>,
}

#[derive(Clone, Copy)]
struct Level {
    rate: f64,
    /// Negative when in debt.
    bytes: f64,
    at: Instant,
}

impl Budget {
    pub(super) fn new(bits_per_s: u64) -> Budget {
        let limit = bits_per_s.max(8) as f64 / 8.0;
        Budget {
            limit,
            level: Mutex::new(Level {
                rate: limit,
                bytes: limit * CREDIT_S,
                at: Instant::now(),
            }),
            hasher: RandomState::new(),
            queues: (0..QUEUES)
                .map(|_| Queue {
                    places: Semaphore::new(PLACES).into(),
                    first: Default::default(),
                })
                .collect(),
            turn: Default::default(),
        }
    }

    /// Leaves this much of the limit to other peers.
    pub(super) fn reserve(&self, bits_per_s: u64) {
        let rate = (self.limit - bits_per_s as f64 / 8.0).max(self.limit * LEAST_PART);
        self.change(|level| level.rate = rate);
    }

    /// Counts live video. Returns whether the debt is more than a burst.
    pub(super) fn spend(&self, bytes: usize) -> bool {
        self.change(|level| level.bytes -= bytes as f64).bytes < -self.limit * DEBT_S / 2.0
    }

    /// Takes this many places in an address's queue, unless it is full.
    pub fn enter(&self, to: IpAddr, places: u32) -> Option<OwnedSemaphorePermit> {
        self.queue(to)
            .places
            .clone()
            .try_acquire_many_owned(places)
            .ok()
    }

    /// Waits until these bytes, which are not live video, may be sent to an address.
    pub async fn wait(&self, to: IpAddr, bytes: usize) {
        let _first = self.queue(to).first.lock().await;
        let _turn = self.turn.lock().await;
        let longest = Duration::from_secs_f64(bytes as f64 / (self.limit * LEAST_PART));
        let deadline = Instant::now() + longest;
        loop {
            let level = self.change(|_| ());
            if level.bytes > -1.0 || level.at >= deadline {
                break;
            }
            sleep(Duration::from_secs_f64(-level.bytes / level.rate).min(deadline - level.at))
                .await;
        }
        self.spend(bytes);
    }

    fn queue(&self, to: IpAddr) -> &Queue {
        &self.queues[self.hasher.hash_one(to) as usize % QUEUES]
    }

    fn change(&self, change: impl FnOnce(&mut Level)) -> Level {
        let mut level = self.level.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        let bytes = level.bytes + (now - level.at).as_secs_f64() * level.rate;
        (level.bytes, level.at) = (
            bytes.clamp(-self.limit * DEBT_S, self.limit * CREDIT_S),
            now,
        );
        change(&mut level);
        *level
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::join_all;

    /// The percentage of the limit that each of these hosts downloads, beside this percentage of live video.
    async fn downloads(hosts: &[u8], live: usize) -> Vec<usize> {
        let (budget, end) = (
            Budget::new(800_000),
            Instant::now() + Duration::from_secs(200),
        );
        let download = async |host: &u8| {
            let mut pieces = 0;
            while Instant::now() < end {
                budget.wait([192, 0, 2, *host].into(), 10_000).await;
                pieces += 1;
            }
            pieces / 20
        };
        let video = async {
            while Instant::now() < end {
                budget.spend(250 * live);
                sleep(Duration::from_millis(250)).await;
            }
        };
        tokio::join!(join_all(hosts.iter().map(download)), video).0
    }

    #[tokio::test(start_paused = true)]
    async fn downloads_get_what_live_video_leaves_and_at_least_a_tenth() {
        for (live, left) in [(0, 100), (60, 40), (100, 10)] {
            assert_eq!(downloads(&[1], live).await, [left]);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn many_connections_gain_an_address_nothing() {
        let got = downloads(&[&[1; 20][..], &[2, 3, 4]].concat(), 0).await;
        // One of the others may share the first one's queue.
        assert!(got[20..].iter().sum::<usize>() >= 48, "{got:?}");
    }
}
