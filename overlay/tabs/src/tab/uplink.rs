//! How many receivers a tab's uplink carries. Nobody knows its rate, so the tab watches its queue, as LEDBAT does (RFC 6817).
//!
//! The tab sends a probe when a segment begins, before it forwards anything of it. The probe's one-way delay above the
//! lowest of the last minutes is the standing queue, whoever in the household causes it.

use crate::message::MAX_RECEIVERS;
use hamlet_overlay::base::time::{Duration, Time};

/// The uplink is full if two probes in a row wait longer than this, in milliseconds.
const TARGET_MS: i64 = 80;
/// A relay on the second hop forwards out of step with its probes, which may wait behind one segment.
const SECOND_HOP_TARGET_MS: i64 = 200;
/// The lowest delay is kept for one to two of these, since clocks drift and routes change.
const BASE_WINDOW: Duration = Duration::from_secs(60);
/// How long the queue may take to drain before the tab backs off again.
const DRAIN: Duration = Duration::from_millis(1500);
/// A queue that is this much below its peak is draining.
const DRAINED_MS: i64 = 40;
/// After backing off it takes one more receiver this often.
const INCREASE_EVERY: Duration = Duration::from_secs(20);

pub(super) struct Uplink {
    capacity: u8,
    changed: Option<Time>,
    /// The lowest delays of this window and the one before. They include the offset between the clocks.
    base_ms: [i64; 2],
    window_ends: Time,
    /// How long the last probe has waited.
    queued_ms: i64,
    /// The recent peak of that, which fades.
    highest_ms: i64,
}

impl Uplink {
    pub fn new() -> Uplink {
        Uplink {
            capacity: MAX_RECEIVERS,
            changed: None,
            base_ms: [i64::MAX; 2],
            window_ends: Time::ZERO,
            queued_ms: 0,
            highest_ms: 0,
        }
    }

    pub fn capacity(&self) -> u8 {
        self.capacity
    }

    /// Another node has another clock.
    pub fn forget_delays(&mut self) {
        self.base_ms = [i64::MAX; 2];
    }

    /// Takes the one-way delay of a probe, while the tab has this many receivers.
    pub fn measure(&mut self, now: Time, delay_ms: i64, receivers: u8, is_second_hop: bool) {
        if now >= self.window_ends {
            self.base_ms = [i64::MAX, self.base_ms[0]];
            self.window_ends = now + BASE_WINDOW;
        }
        self.base_ms[0] = self.base_ms[0].min(delay_ms);
        let queued_ms = delay_ms.saturating_sub(self.base_ms[0].min(self.base_ms[1]));
        let before_ms = std::mem::replace(&mut self.queued_ms, queued_ms);
        let target_ms = if is_second_hop {
            SECOND_HOP_TARGET_MS
        } else {
            TARGET_MS
        };
        if queued_ms.min(before_ms) > target_ms {
            self.highest_ms = self.highest_ms.max(queued_ms);
            if queued_ms > self.highest_ms - DRAINED_MS {
                self.back_off(now, receivers);
            }
            self.highest_ms -= DRAINED_MS / 4;
            return;
        }
        self.highest_ms = 0;
        if self.changed.is_some_and(|at| at + INCREASE_EVERY <= now) {
            self.capacity = MAX_RECEIVERS.min(self.capacity + 1);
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
