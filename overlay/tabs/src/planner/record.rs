//! What tabs say of each other. A complaint proves nothing, so it never costs anybody the stream.
//!
//! * **separation**: a pair has failed → these two are not paired again for a while. A small audience has few other pairs, so
//!   there that time is short at first, and doubles with each failure.
//! * **suspension**: at least two receivers complain of a relay, and they outnumber those that it serves → it relays nothing for a
//!   minute, and twice as long each time. A connection that fails counts as half a complaint.
//! * **budgets**: a tab's complaints count, and it gets new relays, only at a limited rate.

use super::TabId;
use crate::message::Reason;
use hamlet_overlay::base::{
    bucket::Bucket,
    time::{Duration, Time},
};
use std::collections::BTreeMap;

/// How long two tabs are kept apart after lateness, and after anything else, at most.
const APART_IF_LATE: Duration = Duration::from_secs(20);
const APART: Duration = Duration::from_secs(300);
/// The first time, they are kept apart this long for each pair that the audience could form.
const APART_PER_PAIR: Duration = Duration::from_millis(125);
/// How long a complaint counts.
const COMPLAINT: Duration = Duration::from_secs(15);
const SUSPENSION: Duration = Duration::from_secs(60);
/// A tab earns one complaint, and one new relay, in this many seconds; and it begins with this many of each.
const COMPLAINT_S: u64 = 20;
const COMPLAINTS: u64 = 8;
const PAIRING_S: u64 = 4;
const PAIRINGS: u64 = 32;

pub(super) struct Record {
    /// Until when it does not receive from these tabs, and for how long that was.
    avoids: BTreeMap<TabId, (Time, Duration)>,
    /// The complaints of it, in halves, and when each was made.
    accusers: BTreeMap<TabId, (usize, Time)>,
    suspended_until: Time,
    suspensions: u32,
    /// Until when it counts as one that rejects relays with which others are content.
    rejects_until: Time,
    complaints: Bucket,
    pairings: Bucket,
}

impl Record {
    pub fn new() -> Record {
        Record {
            avoids: BTreeMap::new(),
            accusers: BTreeMap::new(),
            suspended_until: Time::ZERO,
            suspensions: 0,
            rejects_until: Time::ZERO,
            complaints: Bucket::new(1, COMPLAINTS * COMPLAINT_S),
            pairings: Bucket::new(1, PAIRINGS * PAIRING_S),
        }
    }

    pub fn is_suspended(&self, now: Time) -> bool {
        now < self.suspended_until
    }

    pub fn was_suspended(&self) -> bool {
        self.suspensions > 0
    }

    pub fn avoids(&self, now: Time, relay: TabId) -> bool {
        self.avoids
            .get(&relay)
            .is_some_and(|(until, _)| now < *until)
    }

    /// Whether it may get another relay.
    pub fn may_pair(&self, now: Time) -> bool {
        { self.pairings }.take(PAIRING_S, now)
    }

    pub fn count_pairing(&mut self, now: Time) {
        self.pairings.take(PAIRING_S, now);
    }

    /// Keeps it from a relay, in an audience of this many tabs.
    pub fn avoid(&mut self, now: Time, relay: TabId, reason: Reason, tabs: usize) {
        self.avoids
            .retain(|_, (until, _)| now < *until + SUSPENSION);
        let (until, time) = self.avoids.entry(relay).or_default();
        // The pairs of several stripes fail together.
        let next = if now < *until { *time } else { *time * 2 };
        let next = next.max(APART_PER_PAIR * (tabs as u32).saturating_pow(2));
        *time = match reason {
            Reason::Late => next.min(APART_IF_LATE),
            Reason::Unreachable => next.min(APART),
            _ => APART,
        };
        *until = (now + *time).max(*until);
    }

    pub fn note_rejection(&mut self, now: Time) {
        self.rejects_until = now + APART_IF_LATE;
    }

    pub fn rejects(&self, now: Time) -> bool {
        now < self.rejects_until
    }

    /// It complains of a relay. Returns whether that counts.
    pub fn complain(&mut self, now: Time) -> bool {
        self.complaints.take(COMPLAINT_S, now)
    }

    /// A receiver complains of it, while it serves `content` others. Returns whether it is suspended for that.
    pub fn accuse(&mut self, now: Time, by: TabId, reason: Reason, content: usize) -> bool {
        let halves = if reason == Reason::Unreachable { 1 } else { 2 };
        self.accusers.retain(|_, (_, at)| now < *at + COMPLAINT);
        self.accusers.insert(by, (halves, now));
        let halves: usize = self.accusers.values().map(|(halves, _)| halves).sum();
        let is_suspended = halves >= 4 && halves > 2 * content;
        if is_suspended {
            self.suspended_until = now + SUSPENSION * (1 << self.suspensions.min(6));
            self.suspensions += 1;
            self.accusers.clear();
        }
        is_suspended
    }

    /// Another tab has left.
    pub fn forget(&mut self, other: TabId) {
        self.avoids.remove(&other);
    }
}
