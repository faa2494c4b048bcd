//! A ceiling on a tab's receivers, from the queue in its uplink, as in LEDBAT (RFC 6817).
//!
//! The tab sends a probe when a segment begins, before it forwards anything of it. The probe's one-way delay above the
//! lowest of the last minutes is the standing queue, whoever in the household causes it.

use crate::{message::MAX_STREAMS, stream::MAX_STRIPES};
use hamlet_overlay::base::time::{Duration, Time};

/// The uplink is full if two probes in a row wait longer than this, in milliseconds. Within a measured rate it takes more of them,
/// since keyframes queue for a while there.
const PROBES: [u8; 2] = [2, 6];
const TARGET_MS: i64 = 80;
/// A relay that is no root forwards out of step with its probes, which may wait behind one segment.
const RELAYED_TARGET_MS: i64 = 200;
/// The lowest delay is kept for one to two of these, since clocks drift and routes change.
const BASE_WINDOW: Duration = Duration::from_secs(60);
/// How long the queue may take to drain before the tab backs off again.
const DRAIN: Duration = Duration::from_millis(1500);
/// A queue that is this much below its peak is draining.
const DRAINED_MS: i64 = 40;
/// After backing off it takes one more receiver this often.
const INCREASE_EVERY: Duration = Duration::from_secs(20);

/// The uplink counts as having a queue for this long after a probe has waited.
const QUEUE_LASTS: Duration = Duration::from_secs(2);

const NO_CEILING: u8 = MAX_STREAMS * MAX_STRIPES;

pub(super) struct Uplink {
    capacity: u8,
    changed: Option<Time>,
    /// The lowest delays of this window and the one before. They include the offset between the clocks.
    base_ms: [i64; 2],
    window_ends: Time,
    /// How many probes in a row have waited too long.
    delayed: u8,
    /// The recent peak of their wait, which fades.
    highest_ms: i64,
    queues_until: Time,
}

impl Uplink {
    pub fn new() -> Uplink {
        Uplink {
            capacity: NO_CEILING,
            changed: None,
            base_ms: [i64::MAX; 2],
            window_ends: Time::ZERO,
            delayed: 0,
            highest_ms: 0,
            queues_until: Time::ZERO,
        }
    }

    pub fn capacity(&self) -> u8 {
        self.capacity
    }

    /// Whether probes have lately waited. Otherwise what holds a pair back is its own path.
    pub fn has_queue(&self, now: Time) -> bool {
        now < self.queues_until
    }

    /// Another node has another clock.
    pub fn forget_delays(&mut self) {
        self.base_ms = [i64::MAX; 2];
    }

    /// Takes the one-way delay of a probe, while the tab has this many receivers.
    pub fn measure(
        &mut self,
        now: Time,
        delay_ms: i64,
        receivers: u8,
        is_relayed: bool,
        is_measured: bool,
    ) {
        if now >= self.window_ends {
            self.base_ms = [i64::MAX, self.base_ms[0]];
            self.window_ends = now + BASE_WINDOW;
        }
        self.base_ms[0] = self.base_ms[0].min(delay_ms);
        let queued_ms = delay_ms.saturating_sub(self.base_ms[0].min(self.base_ms[1]));
        let target_ms = if is_relayed {
            RELAYED_TARGET_MS
        } else {
            TARGET_MS
        };
        self.delayed = if queued_ms > target_ms {
            self.delayed.saturating_add(1)
        } else {
            0
        };
        if self.delayed >= PROBES[0] {
            self.queues_until = now + QUEUE_LASTS;
        }
        if self.delayed >= PROBES[usize::from(is_measured)] {
            self.highest_ms = self.highest_ms.max(queued_ms);
            if queued_ms > self.highest_ms - DRAINED_MS {
                self.back_off(now, receivers);
            }
            self.highest_ms -= DRAINED_MS / 4;
            return;
        }
        self.highest_ms = 0;
        if self.changed.is_some_and(|at| at + INCREASE_EVERY <= now) {
            self.capacity = NO_CEILING.min(self.capacity + 1);
            self.changed = Some(now);
        }
    }

    /// The uplink does not carry this many receivers.
    pub fn back_off(&mut self, now: Time, receivers: u8) {
        if receivers > 0 && self.changed.is_none_or(|at| at + DRAIN <= now) {
            self.capacity = receivers.min(self.capacity) * 2 / 3;
            self.changed = Some(now);
        }
    }
}
