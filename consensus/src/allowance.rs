//! Rate limits on the work that others may cause: a burst, and a steady rate after that.

use crate::time::Time;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How many bytes a peer may make this one send or take in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Allowance {
    /// At once.
    pub at_once: u32,
    /// In a second after that: for all members together, since a peer can turn to each of them.
    pub per_second: u32,
}

impl Allowance {
    /// No limit, for clusters without Byzantine members.
    pub const ALL: Allowance = Allowance {
        at_once: u32::MAX,
        per_second: u32::MAX,
    };

    /// How long it takes until this many bytes count no more, if one of this many members caused them.
    pub(crate) fn time_for(&self, bytes: usize, members: usize) -> Duration {
        let micros = (bytes as u64).saturating_mul(members as u64 * 1_000_000);
        Duration::from_micros(micros / u64::from(self.per_second.max(1)))
    }

    /// The same for the whole amount that may be caused at once.
    pub(crate) fn most(&self, members: usize) -> Duration {
        self.time_for(self.at_once as usize, members)
    }
}

/// The work that a peer has caused, as the time until none of it counts any more.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Caused {
    forgotten_at: Time,
}

impl Caused {
    /// Whether work that costs `time` still fits into a budget of `most`.
    pub fn has_room(&self, time: Duration, most: Duration, now: Time) -> bool {
        self.forgotten_at.since(now) + time <= most
    }

    /// Adds something that counts for `time`.
    pub fn add(&mut self, time: Duration, now: Time) {
        self.forgotten_at = self.forgotten_at.max(now) + time;
    }

    /// Adds it if there is room; whether there was.
    pub fn take(&mut self, time: Duration, most: Duration, now: Time) -> bool {
        let room = self.has_room(time, most, now);
        if room {
            self.add(time, now);
        }
        room
    }

    /// Whether nothing counts any more.
    pub fn is_forgotten(&self, now: Time) -> bool {
        self.forgotten_at <= now
    }

    /// Lets it cause nothing until then.
    pub fn shut_until(&mut self, time: Time) {
        self.forgotten_at = self.forgotten_at.max(time);
    }
}
