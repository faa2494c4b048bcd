//! When this member does its part for the next epoch's beacon.

use super::{Agreement, command::LogEntry, submitted::Submitted};
use crate::base::time::{Duration, Time};
use hamlet_consensus::beacon::SecretKey;

/// How long it waits before it contributes the same again.
const AGAIN: Duration = Duration::from_secs(4);
/// How long each member waits for the one before it. The first few do not wait.
pub(super) const STEP: Duration = Duration::from_millis(300);

/// A member's part in the beacon.
pub(super) struct BeaconPart {
    secret: SecretKey,
    /// The epoch and whether its dealings are fixed, which tell what is due; and since when that holds.
    stage: (u64, bool),
    since: Time,
    /// Its last contribution.
    said: Submitted,
    /// When it last registered its key.
    shown: Submitted,
    /// When it has to act.
    due: Time,
}

impl BeaconPart {
    pub fn new(secret: SecretKey) -> BeaconPart {
        BeaconPart {
            secret,
            stage: (u64::MAX, false),
            since: Time::ZERO,
            said: Submitted::default(),
            shown: Submitted::default(),
            due: Time::ZERO,
        }
    }

    /// When it has to act.
    pub fn due(&self) -> Time {
        self.due
    }

    /// Checks again at once whether there is something to do.
    pub fn look(&mut self) {
        self.due = Time::ZERO;
    }
}

impl Agreement {
    /// Does what the beacon needs of this member now: registers its key, deals, or reveals its share.
    pub(super) fn serve_beacon(&mut self) {
        let (now, height) = (self.now, self.log_height());
        if now < self.beacon.due {
            return;
        }
        self.beacon.due = Time::NEVER;
        let Some(state) = self.state() else { return };
        let (epoch, registered) = (state.epoch(), state.is_registered(self.me));
        let turn = state.beacon_turn(self.me);
        if !registered && now < self.stall.keys_from {
            self.beacon.due = self.stall.keys_from;
        } else if !registered {
            if self.beacon.shown.again_at(height) <= now {
                self.beacon.shown = Submitted::new(height, now + AGAIN);
                let key = self.beacon.secret.register(self.network, self.me);
                let command = self.say(LogEntry::Key(key));
                self.propose(now, &command);
            }
            self.beacon.due = self.beacon.shown.again_at(height);
        }
        let Some(turn) = turn else { return };
        if self.beacon.stage != (epoch, turn.is_fixed) {
            self.beacon.stage = (epoch, turn.is_fixed);
            (self.beacon.since, self.beacon.said) = (now, Submitted::default());
        }
        // Once the dealings are fixed, walks come too late for this epoch, and nobody is taken in. So members deal only
        // when it may end.
        let begins = match turn.is_fixed {
            true => self.beacon.since,
            false => self.beacon.since.max(self.may_end_at()),
        };
        let at = (begins + STEP * turn.after as u32).max(self.beacon.said.again_at(height));
        if at <= now {
            self.beacon.said = Submitted::new(height, now + AGAIN);
            let state = self.state();
            let due = state.and_then(|state| state.contribution(self.me, &self.beacon.secret));
            if let Some(contribution) = due {
                let command = self.say(LogEntry::Beacon(Box::new(contribution)));
                self.propose(now, &command);
            }
        }
        let again_at = self.beacon.said.again_at(height);
        self.beacon.due = self.beacon.due.min(at.max(again_at));
    }
}
