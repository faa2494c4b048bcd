//! The capacity of a line, in bytes per second: the node's uplink, or a tab's downlink.
//!
//! A queue shows it. After a rest it is probed, and rises to whatever the line then carries. The rest doubles whenever a probe finds
//! the same capacity again.

use super::backoff::Backoff;
use hamlet_overlay::base::time::Time;

/// A probe sends this multiple of the capacity. So a queue grows by a third of the time until the probe is stopped.
const GAIN: f64 = 4.0 / 3.0;
/// The longest rest of the uplink lets the rate return within half a minute.
const UPLINK_RESTS: Backoff = Backoff::new(2, 16);
/// Capacities within this factor of each other count as the same.
const SAME: f64 = 1.25;

#[derive(Clone, Copy, PartialEq)]
enum State {
    Unknown,
    Limited { since: Time },
    Probing,
}

#[derive(Clone, Copy)]
pub(super) struct Estimate {
    state: State,
    /// What the last queue has shown, the most that was carried since, and the same with what is taken on trust.
    found: f64,
    proven: f64,
    rate: f64,
    backoff: Backoff,
}

impl Default for Estimate {
    fn default() -> Estimate {
        Estimate::unknown(UPLINK_RESTS)
    }
}

impl Estimate {
    pub const fn unknown(backoff: Backoff) -> Estimate {
        Estimate {
            state: State::Unknown,
            found: 0.0,
            proven: 0.0,
            rate: 0.0,
            backoff,
        }
    }

    pub fn rate(&self) -> Option<f64> {
        (self.state != State::Unknown).then_some(self.rate)
    }

    /// Takes a capacity that no queue has shown, and that is probed without a rest; or forgets it.
    pub fn assume(&mut self, rate: Option<f64>) {
        self.state = rate.map_or(State::Unknown, |_| State::Probing);
        (self.found, self.proven, self.rate) = (0.0, 0.0, rate.unwrap_or(0.0));
    }

    /// The line had a queue while it carried this much.
    pub fn limit(&mut self, now: Time, rate: f64) {
        match rate.max(self.found) < SAME * rate.min(self.found) {
            true if self.state == State::Probing => self.backoff.double(),
            true => {}
            false => self.backoff.reset(),
        }
        (self.found, self.proven, self.rate) = (rate, rate, rate);
        self.state = State::Limited { since: now };
    }

    /// A probe has made a queue.
    pub fn end_probe(&mut self, now: Time) {
        if self.state == State::Probing {
            self.limit(now, self.proven);
        }
    }

    /// Whether the line has carried clearly more than its last queue has shown, without being probed.
    pub fn is_disproved(&self) -> bool {
        matches!(self.state, State::Limited { .. }) && self.proven > SAME * self.found
    }

    pub fn note_carried(&mut self, rate: f64) {
        (self.proven, self.rate) = (self.proven.max(rate), self.rate.max(rate));
    }

    /// The rate to probe with, once it has rested for so many times the usual time.
    pub fn probe(&mut self, now: Time, rests: u32) -> Option<f64> {
        if matches!(self.state, State::Limited { since } if since + self.backoff.rest * rests <= now)
        {
            self.state = State::Probing;
        }
        (self.state == State::Probing).then_some(GAIN * self.proven)
    }

    /// Takes so many times the capacity on trust, for a probe that has no padding.
    pub fn grow(&mut self, factor: f64) {
        self.rate *= factor;
    }
}
