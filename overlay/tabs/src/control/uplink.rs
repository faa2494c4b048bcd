//! The capacity of a node's uplink. Rates are in bytes per second.
//!
//! * **congestion**: most paths lag for a while → the capacity is what all carry together.
//! * **speed test**: the peer's is the first value. It may show slow receivers, so it is probed without a rest.
//! * **guess**: a crowd comes to an unknown uplink, or the only viewer lags → a second estimate, which limits only the bit rate.
//! * **probing**: somebody waits, or gets a lower rate → padding for tabs fills the uplink beyond its capacity, until a queue
//!   shows. Players take no padding, so without two tabs the capacity grows on trust, slowly and after longer rests.
//! * **backlog**: what is sent above the capacity adds up in a virtual queue, which shows overload before any path can.

use super::{
    Node,
    estimate::Estimate,
    path::{Path, held_back},
};
use crate::planner::PLAN_EVERY;
use hamlet_overlay::base::time::{Duration, Time};

/// With a longer backlog the uplink is overloaded, and then full.
const BACKLOG: Duration = Duration::from_millis(350);
pub(super) const FULL: Duration = Duration::from_millis(600);
/// How far ahead the backlog is predicted.
const HORIZON: Duration = Duration::from_millis(750);
/// How long a change takes to show in the paths. The lag of a single tab has to last as long, since a lost packet causes one.
const FEEDBACK: Duration = Duration::from_millis(1250);
/// Just after congestion TCP waits for its timeouts, so paths carry less than the uplink could. This share of it is kept at least.
const KEPT: f64 = 0.6;
/// A queue of this length ends a probe. Playback has room for a few times as much.
pub(super) const PROBE_QUEUE: Duration = Duration::from_millis(80);
/// A probe without padding stalls video if it fails, and so rests so many times as long.
const RESTS_WITHOUT_PADDING: u32 = 15;
/// The time in which trust doubles a capacity: several times what a failure takes to show. For a speed test that keeps viewers waiting
/// it is about the time between two requests of a refused player.
const DOUBLING: Duration = Duration::from_secs(30);
const FAST_DOUBLING: Duration = Duration::from_secs(2);
/// A capacity that nobody has lacked for this long limits nothing any more.
const EXPIRY: Duration = Duration::from_secs(900);
/// The speed test cannot tell faster uplinks apart, and counts only while viewers take less than this share of its result.
const FAST: f64 = 50e6 / 8.0;
const UNDISTURBED: f64 = 0.05;
/// The uplink of a home, and by how much any uplink is taken to exceed what it carries.
const HOME: f64 = 19e6 / 8.0;
const UNTRIED: f64 = 1.75;
/// More addresses than this show the uplink. One may show its own line.
const SEVERAL: f64 = 1.5;
/// The weight of the newest reading in what is carried.
const WEIGHT: f64 = 0.25;

#[derive(Default)]
pub(super) struct Uplink {
    known: Estimate,
    guess: Estimate,
    speed_test: Option<f64>,
    has_visitors: bool,
    /// When congestion last set the known capacity, and when it set either.
    measured_at: Option<Time>,
    congested_until: Time,
    /// Since when paths have shown it, and what they carried at the last reading.
    suspected: Option<(Time, f64)>,
    pub carried: f64,
    backlog_bytes: f64,
    needed_at: Time,
    /// Until a while after this, a queue is the padding's.
    pub padded_at: Time,
}

impl Uplink {
    /// The capacity, also if only viewers in the node's own network watch, which do not use it.
    pub fn known(&self) -> Option<f64> {
        self.known.rate()
    }

    /// The capacity that limits the present viewers.
    pub fn capacity(&self) -> Option<f64> {
        self.known()
            .filter(|_| self.has_visitors || self.is_measured())
    }

    pub fn guess(&self) -> Option<f64> {
        self.guess.rate()
    }

    pub fn is_measured(&self) -> bool {
        self.measured_at.is_some()
    }

    pub fn is_congested(&self, now: Time) -> bool {
        now < self.congested_until
    }

    /// Whether a viewer's lag may be the uplink's.
    pub fn is_in_doubt(&self, now: Time) -> bool {
        self.suspected.is_some() || now < self.congested_until + FEEDBACK
    }

    /// Whether the backlog would soon be too long at this rate.
    pub fn is_overloaded(&self, rate: f64) -> bool {
        self.capacity().is_some_and(|it| {
            self.backlog_bytes + (rate - it).max(0.0) * HORIZON.as_secs_f64()
                > it * BACKLOG.as_secs_f64()
        })
    }

    /// Whether the backlog is longer than this.
    pub fn is_behind(&self, by: Duration) -> bool {
        self.capacity()
            .is_some_and(|it| self.backlog_bytes > it * by.as_secs_f64())
    }

    pub fn count_sent(&mut self, bytes: f64) {
        self.backlog_bytes += bytes;
    }

    pub fn expect_crowd(&mut self) {
        if self.known().or(self.guess()).is_none() {
            self.guess.assume(Some(HOME.max(UNTRIED * self.carried)));
        }
    }

    /// Takes the paths, what the node sends beside them, and the time since the last call.
    pub fn measure(&mut self, now: Time, took: Duration, paths: &[Path], beside: f64, node: &Node) {
        let to_viewers: f64 = paths
            .iter()
            .map(|it| it.reading.map_or(it.unread, |it| it.bytes_per_s))
            .sum();
        let tested = node.speed_test_bits_per_s.map(|it| it as f64 / 8.0);
        let is_news =
            tested.is_some_and(|it| to_viewers < UNDISTURBED * it) && tested != self.speed_test;
        // What was measured leaves with the last viewer.
        if is_news || paths.is_empty() && self.is_measured() {
            (self.speed_test, self.needed_at) = (tested, now);
            self.assume(tested.filter(|it| *it < FAST));
        } else if self.needed_at + EXPIRY <= now {
            self.needed_at = now;
            self.assume(None);
        }
        self.has_visitors = paths.iter().any(|it| it.address.is_some());
        let carried = to_viewers + beside;
        self.carried += WEIGHT * (carried - self.carried);
        // Outboxes drop what would wait much longer.
        let capacity = self.capacity().unwrap_or(0.0);
        self.backlog_bytes = (self.backlog_bytes - capacity * took.as_secs_f64())
            .clamp(0.0, capacity * FULL.as_secs_f64());
        self.detect_congestion(now, paths, carried, node.is_lowered());
        self.known.note_carried(self.carried);
        self.guess.note_carried(self.carried);
        if self.guess.is_disproved() {
            self.guess.assume(None);
        }
    }

    fn assume(&mut self, capacity: Option<f64>) {
        self.known.assume(capacity);
        self.guess.assume(None);
        self.measured_at = None;
    }

    fn detect_congestion(&mut self, now: Time, paths: &[Path], carried: f64, is_lowered: bool) {
        let read = || paths.iter().filter_map(|it| Some((it, it.reading?)));
        // Under fair queuing, a connection that carries next to nothing never lags.
        let loaded =
            read().filter(|(path, it)| !path.place.waits || it.bytes_per_s > 0.0 || it.lags);
        let lagging = read()
            .filter(|(path, it)| it.lags && path.tab.is_some())
            .count();
        // A lowered rate is even, so players that merely keep pace with it are short already.
        let is_short =
            read().any(|(path, it)| it.lags || is_lowered && path.tab.is_none() && it.is_saturated);
        let addresses = held_back(loaded.clone().map(|it| it.0), |it| {
            it.lags || it.is_saturated
        });
        let are_several = addresses.is_some_and(|it| it > SEVERAL);
        let is_alone =
            || read().all(|(path, it)| path.address.is_some() && (it.lags || it.is_saturated));
        // A long queue shrinks for a moment whenever segments are dropped.
        let is_suspected = (is_short || self.suspected.is_some()) && (are_several || is_alone());
        let before = self.suspected.take().filter(|_| is_suspected);
        self.suspected = is_suspected.then_some((before.map_or(now, |it| it.0), carried));
        let lasts = if lagging > 1 || read().all(|(path, it)| it.lags && path.tab.is_none()) {
            PLAN_EVERY
        } else {
            FEEDBACK
        };
        // A lag counts only once the queue that padding has left is gone.
        let is_settled = !self.is_congested(now) && self.padded_at + FEEDBACK + lasts <= now;
        let Some((_, before)) = before.filter(|it| it.0 + lasts <= now && is_short && is_settled)
        else {
            return;
        };
        let last = self
            .known()
            .filter(|_| now < self.congested_until + FEEDBACK);
        self.carried = carried.max(before).max(KEPT * last.unwrap_or(0.0));
        (self.congested_until, self.needed_at) = (now + FEEDBACK, now);
        if !are_several {
            return self.guess.limit(now, self.carried);
        }
        let mut queues: Vec<Duration> = loaded.map(|(_, it)| it.queue).collect();
        queues.sort_unstable();
        // The queue has grown since the tabs measured it.
        self.backlog_bytes = self.carried * 2.0 * queues[(queues.len() - 1) / 2].as_secs_f64();
        self.known.limit(now, self.carried);
        self.guess.assume(None);
        self.measured_at = Some(now);
    }

    /// More capacity is needed, perhaps by viewers that get nothing. Returns the rate up to which padding is to fill the uplink.
    pub fn probe(
        &mut self,
        now: Time,
        took: Duration,
        paths: &[Path],
        is_urgent: bool,
    ) -> Option<f64> {
        self.needed_at = now;
        // Padding would hide it if the capacity that was just measured is too high.
        if now < self.congested_until + 2 * FEEDBACK {
            return None;
        }
        let is_fast = is_urgent && !self.is_measured();
        let is_guessed = self
            .guess()
            .is_some_and(|it| self.capacity().is_none_or(|known| it < known));
        let (estimate, addresses) = match is_guessed && !is_urgent {
            true if paths.len() == 1 => (&mut self.guess, 0.0),
            true => (&mut self.guess, SEVERAL),
            false => (&mut self.known, SEVERAL),
        };
        let padded = paths.iter().filter(|it| it.takes_padding);
        let has_padding = padded.clone().count() as f64 > addresses;
        estimate.probe(
            now,
            if has_padding {
                1
            } else {
                RESTS_WITHOUT_PADDING
            },
        )?;
        let queued = held_back(padded, |it| it.queue > PROBE_QUEUE || it.is_saturated);
        if queued.is_some_and(|it| it > addresses) {
            estimate.end_probe(now);
            return None;
        }
        estimate.grow(
            took.div_duration_f64(if is_fast && !has_padding {
                FAST_DOUBLING
            } else {
                DOUBLING
            })
            .exp2(),
        );
        self.padded_at = if has_padding { now } else { self.padded_at };
        estimate.probe(now, 0).filter(|_| has_padding)
    }
}
