//! The capacity of a node's uplink. Rates are in bytes per second.
//!
//! * **congestion**: most paths lag, and two at least, in two readings in a row → the capacity is the more of what all carried
//!   together in these. So neither one bad line nor a
//!   minority's false reports cause it, and other traffic counts only by what it takes.
//! * **no shared bottleneck**: a third of the paths carry more than those that lag, without a queue → this is no congestion.
//! * **backlog**: what is sent above the capacity adds up in a virtual queue, which shows overload before any tab can.
//! * **probing**: tabs or downloads wait → the capacity grows, ever faster. It rests twice as long each time that this finds nothing.
//! * **ageing**: the stream's rate is lowered, so that nothing waits → after a rest the measured capacity grows slowly, until the
//!   rate follows. Congestion doubles that rest.
//! * **expiry**: nothing has waited for a quarter of an hour → the capacity is unknown again, and limits nothing.

use super::path::Reading;
use hamlet_overlay::base::time::{Duration, Time};

/// The share of the capacity that is planned. The rest is for keyframes, and for relays that leave.
pub(super) const PLANNED: f64 = 0.85;
/// With a longer backlog the uplink is overloaded, and then full.
const BACKLOG: Duration = Duration::from_millis(350);
pub(super) const FULL: Duration = Duration::from_millis(600);
/// How far ahead the backlog is predicted.
const HORIZON: Duration = Duration::from_millis(750);
/// How long a change takes to show in the paths.
const FEEDBACK: Duration = Duration::from_millis(1500);
/// How long tabs wait without congestion until probing begins, at first and at most.
const REST: Duration = Duration::from_secs(2);
const LONGEST_REST: Duration = Duration::from_secs(16);
/// After each second of probing, the capacity grows faster by this share a second.
const ACCELERATION: f64 = 0.02;
/// How long a capacity is trusted that keeps the stream's rate low, at first and at most; and its growth in a second after that.
pub(super) const TRUST: Duration = Duration::from_secs(30);
const LONGEST_TRUST: Duration = Duration::from_secs(480);
pub(super) const AGEING: f64 = 0.01;
const EXPIRY: Duration = Duration::from_secs(900);

/// What the paths show at one time.
#[derive(Clone, Default)]
pub(super) struct Load {
    /// Those that are under load.
    pub paths: Vec<Reading>,
    /// The rates of those of them that cross the uplink without a queue.
    pub fluent: Vec<f64>,
    /// What all paths carry.
    pub carried: f64,
}

impl Load {
    fn shows_congestion(&self) -> bool {
        self.has_bottleneck(|it| it.lags)
    }

    /// Whether paths that lag by this measure show that the uplink is their bottleneck.
    pub fn has_bottleneck(&self, lags: impl Fn(&Reading) -> bool) -> bool {
        let lagging = self.paths.iter().filter(|it| lags(it));
        let count = lagging.clone().count();
        if count < 2 || 2 * count <= self.paths.len() {
            return false;
        }
        // Under fair queuing, a congested uplink delays only the paths that want more than their share.
        let share = lagging.map(|it| it.bytes_per_s).sum::<f64>() / count as f64;
        let faster = self.fluent.iter().filter(|it| **it > share).count();
        3 * faster < self.paths.len()
    }
}

struct Estimate {
    capacity: f64,
    backlog_bytes: f64,
    /// When it was last congested, and what it carried then.
    congested_at: Time,
    carried: f64,
    /// What it carries over a few seconds, and the most of that since.
    smoothed: f64,
    proven: f64,
    rest: Duration,
    resting_since: Time,
    probed_s: f64,
    /// How long it is trusted, and when it last aged.
    trust: Duration,
    aged_at: Option<Time>,
    needed_at: Time,
    updated_at: Time,
}

#[derive(Default)]
pub(super) struct Uplink {
    estimate: Option<Estimate>,
    /// What was carried at the last reading, if that showed congestion.
    suspected: Option<f64>,
}

impl Uplink {
    /// The rate that may be planned; `None` without a known limit.
    pub fn budget(&self) -> Option<f64> {
        self.estimate.as_ref().map(|it| it.capacity * PLANNED)
    }

    /// The same without what probing has added.
    pub fn measured_budget(&self) -> Option<f64> {
        self.measured().map(|it| it * PLANNED)
    }

    /// The most that it has carried since it was last congested.
    pub fn measured(&self) -> Option<f64> {
        self.estimate.as_ref().map(|it| it.proven)
    }

    /// Whether the backlog would soon be too long at this rate.
    pub fn is_overloaded(&self, rate: f64) -> bool {
        self.estimate.as_ref().is_some_and(|it| {
            it.backlog_bytes + (rate - it.capacity).max(0.0) * HORIZON.as_secs_f64()
                > it.capacity * BACKLOG.as_secs_f64()
        })
    }

    /// Whether the backlog is longer than this.
    pub fn is_behind(&self, by: Duration) -> bool {
        self.estimate
            .as_ref()
            .is_some_and(|it| it.backlog_bytes > it.capacity * by.as_secs_f64())
    }

    pub fn is_congested(&self, now: Time) -> bool {
        self.estimate
            .as_ref()
            .is_some_and(|it| now < it.congested_at + FEEDBACK)
    }

    pub fn count_sent(&mut self, bytes: usize) {
        if let Some(estimate) = &mut self.estimate {
            estimate.backlog_bytes += bytes as f64;
        }
    }

    /// Takes a measurement, and whether anything waits.
    pub fn update(&mut self, now: Time, load: &Load, is_needed: bool) {
        let suspected = load.shows_congestion().then_some(load.carried);
        let before = std::mem::replace(&mut self.suspected, suspected);
        if let Some((before, carried)) = before.zip(suspected)
            && !self.is_congested(now)
        {
            let mut queues: Vec<Duration> = load.paths.iter().map(|it| it.queue).collect();
            queues.sort_unstable();
            self.on_congestion(now, carried.max(before), queues[(queues.len() - 1) / 2]);
        }
        if let Some(estimate) = &mut self.estimate {
            estimate.advance(now, load.carried, is_needed);
        }
        self.estimate.take_if(|it| it.needed_at + EXPIRY <= now);
    }

    /// Doubts a capacity that keeps the stream's rate low.
    pub fn age(&mut self, now: Time, is_lowered: bool) {
        let Some(estimate) = self.estimate.as_mut().filter(|_| is_lowered) else {
            return;
        };
        if estimate.congested_at + estimate.trust <= now {
            let passed = now.since(estimate.aged_at.replace(now).unwrap_or(now));
            estimate.proven *= 1.0 + AGEING * passed.min(FEEDBACK).as_secs_f64();
        }
    }

    /// Keeps what probing adds within this rate. More would be no test of the uplink, but of all tabs.
    pub fn limit_probing(&mut self, step: f64) {
        if let Some(estimate) = &mut self.estimate {
            estimate.capacity = estimate.capacity.min((estimate.proven + step) / PLANNED);
        }
    }

    fn on_congestion(&mut self, now: Time, carried: f64, queue: Duration) {
        let rest = match self
            .estimate
            .as_ref()
            .filter(|it| carried < 1.25 * it.carried)
        {
            Some(last) if last.probed_s > 0.0 => LONGEST_REST.min(last.rest * 2),
            Some(last) => last.rest,
            None => REST,
        };
        let trust = match &self.estimate {
            Some(last) if last.aged_at.is_some() => LONGEST_TRUST.min(last.trust * 2),
            Some(last) => last.trust,
            None => TRUST,
        };
        self.estimate = Some(Estimate {
            capacity: carried,
            // The queue has grown since the tabs measured it.
            backlog_bytes: carried * 2.0 * queue.as_secs_f64(),
            congested_at: now,
            carried,
            smoothed: carried,
            proven: carried,
            rest,
            resting_since: now,
            probed_s: 0.0,
            trust,
            aged_at: None,
            needed_at: now,
            updated_at: now,
        });
    }
}

impl Estimate {
    fn advance(&mut self, now: Time, carried: f64, is_needed: bool) {
        let seconds = now.since(self.updated_at).min(FEEDBACK).as_secs_f64();
        self.updated_at = now;
        self.smoothed += (carried - self.smoothed) * seconds / FEEDBACK.as_secs_f64() / 2.0;
        self.proven = self.proven.max(self.smoothed);
        self.capacity = self.capacity.max(self.proven);
        // Outboxes drop what would wait much longer.
        let most = self.capacity * FULL.as_secs_f64();
        self.backlog_bytes = (self.backlog_bytes - self.capacity * seconds).clamp(0.0, most);
        if is_needed {
            self.needed_at = now;
            if self.resting_since + self.rest <= now {
                self.probed_s += seconds;
                self.capacity *= 1.0 + ACCELERATION * self.probed_s * seconds;
            }
        } else if self.needed_at + REST <= now {
            (self.resting_since, self.probed_s) = (now, 0.0);
            // What probing has added counts only as far as it was used.
            self.capacity = self.capacity.min(self.proven.max(carried) / PLANNED);
        }
    }
}
