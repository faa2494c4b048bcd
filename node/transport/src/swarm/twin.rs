//! Detects a twin: another process with this peer's key, because somebody copied a data folder.
//!
//! Both then take over each other's links again and again, and neither can tell that from a bad network. So a peer now and
//! then dials its own addresses. If it reaches itself, it sees both ends of that connection; if it sees only one, the twin
//! has the other.

use crate::counters::Counters;
use libp2p::Multiaddr;
use std::time::Duration;
use tokio::time::Instant;

/// How long after its start a peer looks for the first time.
const FIRST: Duration = Duration::from_secs(5);
/// How often it looks at most.
const EVERY: Duration = Duration::from_secs(30);
/// How long both ends of a connection with itself may take to show.
const SETTLES: Duration = Duration::from_secs(2);
/// One end may get lost by accident, but not this many times.
const PROVED: u32 = 2;
/// How long after its last sign a twin counts as gone.
const GONE: Duration = Duration::from_secs(120);

/// The signs of a twin.
pub struct Twin {
    /// When it looks next, if there is reason to.
    look_at: Option<Instant>,
    looked: Instant,
    /// When the ends that have shown are counted.
    count_at: Option<Instant>,
    /// Ends that this peer dialled, less those that it took.
    ends: i32,
    /// The address of the other end.
    address: Option<Multiaddr>,
    /// How often there was one end alone, and when last.
    seen: u32,
    last: Instant,
}

impl Twin {
    pub fn new() -> Twin {
        let now = Instant::now();
        Twin {
            look_at: Some(now + FIRST),
            looked: now,
            count_at: None,
            ends: 0,
            address: None,
            seen: 0,
            last: now,
        }
    }

    /// When something is to be done about it.
    pub fn due(&self) -> Option<Instant> {
        let gone = (self.seen > 0).then_some(self.last + GONE);
        self.look_at
            .into_iter()
            .chain(self.count_at)
            .chain(gone)
            .min()
    }

    /// A neighbour has closed a link, perhaps because of a twin.
    pub fn suspect(&mut self) {
        let next = (self.looked + EVERY).max(Instant::now());
        self.look_at = self.look_at.or(Some(next));
    }

    /// Takes note of one end of a connection between this key and itself, which this peer dialled or took.
    pub fn meet(&mut self, dialled: bool, address: &Multiaddr) {
        self.ends += if dialled { 1 } else { -1 };
        self.address = Some(address.clone());
        self.count_at = self.count_at.or(Some(Instant::now() + SETTLES));
    }

    /// Whether it is time to dial the own addresses.
    pub fn looks(&mut self, now: Instant) -> bool {
        let looks = self.look_at.take_if(|at| *at <= now).is_some();
        if looks {
            self.looked = now;
        }
        looks
    }

    /// Counts the ends that have shown, when it is time.
    pub fn count(&mut self, now: Instant, counters: &Counters) {
        if self.count_at.take_if(|at| *at <= now).is_some() && std::mem::take(&mut self.ends) != 0 {
            (self.seen, self.last) = (self.seen + 1, now);
            // Once more, to be sure, or to see when it has gone.
            let pause = if self.seen < PROVED {
                Duration::ZERO
            } else {
                EVERY
            };
            self.look_at = Some(now + pause);
            if self.seen >= PROVED {
                let address = self.address.as_ref().map(Multiaddr::to_string);
                if counters.set_twin(address.clone()) {
                    tracing::error!(
                        address,
                        "another process runs with this peer's key, and both lose their links to it: {REMEDY}"
                    );
                }
            }
        }
        if self.seen > 0 && self.last + GONE <= now {
            self.seen = 0;
            if counters.set_twin(None) {
                tracing::info!("no other process runs with this peer's key any more");
            }
        }
    }
}

/// The remedy for a twin.
pub const REMEDY: &str = "stop one of them; a data folder belongs to one machine at a time, and a second peer needs a key of its own (`hamlet keygen`)";
