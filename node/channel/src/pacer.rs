//! Paces the page's files and replays at the rate that the [budget](super::uplink) leaves them.
//!
//! Addresses take turns, and a turn is long enough for a whole page: in a crowd, the first can watch while the last still wait.

use std::{
    collections::BTreeSet,
    hash::{BuildHasher, RandomState},
    net::IpAddr,
    pin::pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::{
    sync::{Notify, OwnedSemaphorePermit, Semaphore},
    time::{Instant, sleep_until},
};

/// An address's turn ends after this many bytes, or this time.
const TURN_BYTES: usize = 320 << 10;
const TURN: Duration = Duration::from_secs(60);
/// What may be sent at once, in time at the rate.
const BURST: Duration = Duration::from_millis(250);
/// Addresses are hashed to this many queues, as in stochastic fair queuing.
const QUEUES: usize = 256;
/// The most downloads that wait in one queue.
const PLACES: usize = 256;

pub struct Pacer {
    hasher: RandomState,
    queues: Vec<Queue>,
    line: Mutex<Line>,
    moved: Notify,
}

struct Queue {
    places: Arc<Semaphore>,
    /// When its turn began, and the bytes of that turn.
    turn: tokio::sync::Mutex<(Instant, usize)>,
}

struct Line {
    /// The queues that wait, by the beginning of their turns.
    waiting: BTreeSet<(Instant, usize)>,
    free_at: Instant,
}

/// A place in the line, until it is dropped.
struct Waiter<'a>(&'a Pacer, (Instant, usize));

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.0.line().waiting.remove(&self.1);
        self.0.moved.notify_waiters();
    }
}

impl Pacer {
    pub fn new() -> Pacer {
        let queue = |_| Queue {
            places: Semaphore::new(PLACES).into(),
            turn: (Instant::now(), TURN_BYTES).into(),
        };
        Pacer {
            hasher: RandomState::new(),
            queues: (0..QUEUES).map(queue).collect(),
            line: Mutex::new(Line {
                waiting: BTreeSet::new(),
                free_at: Instant::now(),
            }),
            moved: Notify::new(),
        }
    }

    /// Takes this many places in an address's queue, unless it is full.
    pub fn enter(&self, to: IpAddr, places: u32) -> Option<OwnedSemaphorePermit> {
        let queue = &self.queues[self.queue_of(to)];
        queue.places.clone().try_acquire_many_owned(places).ok()
    }

    /// Waits until these bytes may be sent to an address. `rate` names the bits per second that all may have together.
    pub async fn wait(&self, to: IpAddr, bytes: usize, rate: impl Fn() -> Option<u64>) {
        let queue = self.queue_of(to);
        let mut turn = self.queues[queue].turn.lock().await;
        if turn.1 >= TURN_BYTES || turn.0 + TURN <= Instant::now() {
            *turn = (Instant::now(), 0);
        }
        turn.1 += bytes;
        let waiter = Waiter(self, (turn.0, queue));
        self.line().waiting.insert(waiter.1);
        while let Some(bits_per_s) = rate() {
            let (moved, now) = (pin!(self.moved.notified()), Instant::now());
            let (is_first, free_at) = {
                let mut line = self.line();
                let is_first = line.waiting.first() == Some(&waiter.1);
                if is_first && line.free_at <= now {
                    let takes =
                        Duration::from_secs_f64(8.0 * bytes as f64 / bits_per_s.max(1_000) as f64);
                    line.free_at = now - now.duration_since(line.free_at).min(BURST) + takes;
                    return;
                }
                (is_first, line.free_at)
            };
            if is_first {
                sleep_until(free_at).await
            } else {
                moved.await
            }
        }
    }

    fn queue_of(&self, to: IpAddr) -> usize {
        self.hasher.hash_one(to) as usize % QUEUES
    }

    fn line(&self) -> MutexGuard<'_, Line> {
        self.line.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::join_all;
    use tokio::time::sleep;

    /// The seconds after which each of these hosts has so many pieces of 10 kB, at 100 kB a second in all. They ask in this order.
    async fn done(hosts: &[u8], pieces: usize) -> Vec<u64> {
        let (pacer, begun) = (Pacer::new(), Instant::now());
        // Each host has a queue of its own.
        let mut queues = BTreeSet::new();
        let addresses = (0..=255).map(|it| IpAddr::from([192, 0, 2, it]));
        let addresses: Vec<IpAddr> = addresses
            .filter(|it| queues.insert(pacer.queue_of(*it)))
            .collect();
        let download = async |(place, host): (u64, &u8)| {
            sleep(Duration::from_millis(place)).await;
            for _ in 0..pieces {
                pacer
                    .wait(addresses[usize::from(*host)], 10_000, || Some(800_000))
                    .await;
            }
            begun.elapsed().as_secs_f64().round() as u64
        };
        join_all((0..).zip(hosts).map(download)).await
    }

    #[tokio::test(start_paused = true)]
    async fn pages_go_out_one_after_the_other_and_long_downloads_share_the_rate() {
        assert_eq!(done(&[0, 1, 2], 30).await, [3, 6, 9]);
        let long = done(&[0, 1], 1000).await;
        assert!(long.iter().all(|it| (195..=200).contains(it)), "{long:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn many_connections_gain_an_address_nothing() {
        let seconds = done(&[&[0; 20][..], &[1]].concat(), 30).await;
        assert!(seconds[20] <= 7, "{seconds:?}");
    }
}
