//! When this member votes to end an epoch: there is a reason, and the epoch has lasted long enough.

use super::{Agreement, beacon_round::STEP, command::LogEntry, submitted::Submitted};
use crate::base::{
    digest::Claim,
    hash::Hash,
    time::{Duration, Time},
};

/// How long it waits before it votes again.
const AGAIN: Duration = Duration::from_secs(4);

/// How long the epoch in which this member takes part has lasted here.
#[derive(Default)]
pub(super) struct EpochAge {
    /// Its id.
    epoch: Hash,
    since: Time,
    /// Since when there is a reason to end it, and since when one to end it soon.
    reason_since: Option<Time>,
    pressed_since: Option<Time>,
}

impl Agreement {
    /// An epoch begins for this member.
    pub(super) fn begin_epoch(&mut self) {
        self.restart_epoch_age();
        self.epoch_end_voted = Submitted::default();
        self.forget_loss();
        self.changed = true;
        self.beacon.look();
        self.look_for_batches();
        self.look_for_offered();
        self.begin_calling();
        let members = self.epochs.newest().members();
        self.silence.begin(members, self.me, self.now);
        self.neighbour_sync.tell(self.now);
    }

    /// Measures the epoch's duration from now on.
    pub(super) fn restart_epoch_age(&mut self) {
        let epoch = self.taken_part_in();
        self.age = EpochAge {
            epoch: epoch.unwrap_or_default(),
            since: self.now,
            reason_since: None,
            pressed_since: None,
        };
        self.look_for_reason();
    }

    fn taken_part_in(&self) -> Option<Hash> {
        let replica = self.epochs.replica();
        replica.map(|replica| replica.epoch().id())
    }

    /// The state has changed: that may be a reason to end the epoch.
    pub(super) fn look_for_reason(&mut self) {
        let (mut has_reason, mut is_pressed) = (false, false);
        if let Some(state) = self.state() {
            (has_reason, is_pressed) = (state.has_reason_to_end(), state.is_pressed());
        }
        let now = self.now;
        let since = |before: Option<Time>| Some(before.unwrap_or(now));
        let age = &mut self.age;
        age.reason_since = since(age.reason_since).filter(|_| has_reason);
        age.pressed_since = since(age.pressed_since).filter(|_| is_pressed);
    }

    /// When the epoch will have lasted long enough; never, if this member has not begun it.
    pub(super) fn may_end_at(&self) -> Time {
        if self.taken_part_in() != Some(self.age.epoch) {
            return Time::NEVER;
        }
        let age = &self.age;
        let soon = age.pressed_since.unwrap_or(Time::NEVER);
        let soon = soon.max(age.since + self.epoch_min);
        soon.min(age.since + self.epoch_min * 2)
    }

    /// The wall clock, in milliseconds since 1970.
    pub(super) fn unix_now(&self) -> u64 {
        let since = self.now.since(Time::ZERO).as_millis() as u64;
        self.unix_ms.saturating_add(since)
    }

    /// The time at which the wall clock shows this.
    pub(super) fn time_of(&self, unix_ms: Option<u64>) -> Time {
        let after = unix_ms.map(|unix_ms| unix_ms.saturating_sub(self.unix_ms));
        after.map_or(Time::NEVER, |after| {
            Time::ZERO + Duration::from_millis(after)
        })
    }

    /// When to check [whether this member votes to end the epoch](Agreement::wants_epoch_end).
    pub(super) fn epoch_end_at(&self) -> Time {
        let state = self
            .state()
            .filter(|state| !state.has_said_epoch_end(self.me));
        // A lease is a reason too, once it has run out.
        let reason_at = state.map(|state| {
            let since = self.age.reason_since;
            since.unwrap_or_else(|| self.time_of(state.next_overdue()))
        });
        match reason_at {
            Some(at) if at != Time::NEVER => {
                // Just enough members vote at once. They are those that deal for the next beacon, so that one block
                // holds both.
                let newest = self.epochs.newest();
                let rank = || self.rank(self.cluster, newest.number()) as usize;
                let dealing = state.and_then(|state| state.beacon_turn(self.me));
                let after = dealing
                    .map_or_else(|| rank().saturating_sub(newest.faults()), |turn| turn.after);
                let after = STEP * after as u32;
                let again_at = self.epoch_end_voted.again_at(self.log_height());
                (at.max(self.may_end_at()) + after).max(again_at)
            }
            _ => Time::NEVER,
        }
    }

    /// Whether this member votes now to end the epoch.
    pub(super) fn wants_epoch_end(&self) -> bool {
        self.epoch_end_at() <= self.now && self.state().is_some()
    }

    /// Votes to end the epoch, and names the newest segments that it has heard of.
    pub(super) fn vote_epoch_end(&mut self, heads: Vec<Claim>) {
        self.epoch_end_voted = Submitted::new(self.log_height(), self.now + AGAIN);
        let unix_ms = self.unix_now();
        let command = self.say(LogEntry::EndEpoch { heads, unix_ms });
        self.propose(self.now, &command);
    }
}
