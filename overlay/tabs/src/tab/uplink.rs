//! How many receivers a tab's uplink carries. Nobody knows its rate, so the tab watches its queue, as LEDBAT does (RFC 6817).
//!
//! The tab sends a probe when a segment begins, before it forwards anything of it. The probe's one-way delay above the
//! lowest of the last minutes is the standing queue, whoever in the household causes it.

use crate::message::MAX_RECEIVERS;
use hamlet_overlay::base::time::{Duration, Time};

/// The uplink is full if two probes in a row wait longer than this, in milliseconds.
const TARGET_MS: i64 = 80;
/// The lowest delay is kept for one to two of these, since clocks drift and routes change.
const BASE_WINDOW: Duration = Duration::from_secs(60);
/// How long the queue may take to drain before the tab backs off again.
const DRAIN: Duration = Duration::from_millis(1500);
/// After backing off it takes one more receiver this often.
const INCREASE_EVERY: Duration = Duration::from_secs(20);

pub(super) struct Uplink {
    capacity: u8,
    changed: Option<Time>,
    /// The lowest delays of this window and the one before. They include the offset between the clocks.
    base_ms: [i64; 2],
    window_ends: Time,
    was_delayed: bool,
}

impl Uplink {
    pub fn new() -> Uplink {
        Uplink {
            capacity: MAX_RECEIVERS,
            changed: None,
            base_ms: [i64::MAX; 2],
            window_ends: Time::ZERO,
            was_delayed: false,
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
    pub fn measure(&mut self, now: Time, delay_ms: i64, receivers: u8) {
        if now >= self.window_ends {
            self.base_ms = [i64::MAX, self.base_ms[0]];
            self.window_ends = now + BASE_WINDOW;
        }
        self.base_ms[0] = self.base_ms[0].min(delay_ms);
        let queued_ms = delay_ms.saturating_sub(self.base_ms[0].min(self.base_ms[1]));
        let is_delayed = queued_ms > TARGET_MS;
        if std::mem::replace(&mut self.was_delayed, is_delayed) && is_delayed {
            self.back_off(now, receivers);
        } else if self.changed.is_some_and(|at| at + INCREASE_EVERY <= now) {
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
