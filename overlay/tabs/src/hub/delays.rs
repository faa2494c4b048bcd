//! What a node knows of the path to one tab.
//!
//! A tab answers each header with its clock. That acknowledges everything before the header, and gives its one-way delay.

use crate::control::{FLUENT, Reading};
use hamlet_overlay::base::time::{Duration, Time};
use std::collections::VecDeque;

/// Queuing delay is what exceeds the least delay of this time, so a standing queue of other traffic soon counts no more.
const BASE_WINDOW: Duration = Duration::from_secs(10);
/// Rate and trend are those of at least this time.
const RECENT: Duration = Duration::from_millis(700);
/// The most headers that are remembered, with and without an answer.
const HEADERS: usize = 256;
/// A path lags if its queue is this long and has recently grown by this much, or if it is far longer.
const QUEUE_MS: i64 = 100;
const GROWTH_MS: i64 = 40;
const LONG_QUEUE_MS: i64 = 600;
/// How much of the stream may be in flight beyond a round trip.
const FLIGHT: Duration = Duration::from_millis(500);
/// A tab with no longer a round trip may be in the node's LAN, and so not behind its uplink.
const LAN_ROUND_TRIP: Duration = Duration::from_millis(10);

#[derive(Clone, Copy)]
struct Header {
    offered: Time,
    sent: Time,
    bytes_before: u64,
}

struct Sample {
    header: Header,
    /// From the offer until it arrived, plus the offset between the clocks.
    delay_ms: i64,
}

#[derive(Default)]
pub(super) struct Delays {
    sent_bytes: u64,
    in_flight: VecDeque<Header>,
    samples: VecDeque<Sample>,
    /// That of the last header, without the queue towards the tab.
    round_trip: Option<Duration>,
    /// The least delay and the shortest round trip so far.
    empty: Option<(i64, Duration)>,
}

impl Delays {
    pub fn count_sent(&mut self, bytes: usize) {
        self.sent_bytes += bytes as u64;
    }

    /// The header of a segment that was offered at this time is sent.
    pub fn begin(&mut self, now: Time, offered: Time) {
        if self.in_flight.len() < HEADERS {
            self.in_flight.push_back(Header {
                offered,
                sent: now,
                bytes_before: self.sent_bytes,
            });
        }
    }

    /// The oldest header in flight has arrived, at this time of the tab's clock.
    pub fn acknowledge(&mut self, now: Time, clock_ms: u64) {
        let Some(header) = self.in_flight.pop_front() else {
            return;
        };
        let delay_ms = clock_ms.min(1 << 48) as i64 - (header.offered.as_micros() / 1000) as i64;
        self.samples
            .retain(|it| header.offered < it.header.offered + BASE_WINDOW);
        self.samples.push_back(Sample { header, delay_ms });
        if self.samples.len() > HEADERS {
            self.samples.pop_front();
        }
        let took = now.since(header.sent);
        let (least_ms, shortest) = self.empty.get_or_insert((delay_ms, took));
        (*least_ms, *shortest) = (delay_ms.min(*least_ms), took.min(*shortest));
        let queue = Duration::from_millis(delay_ms.abs_diff(*least_ms));
        // Clocks that drift apart look like a queue.
        self.round_trip = Some(
            now.since(header.offered)
                .saturating_sub(queue)
                .max(*shortest),
        );
    }

    /// Whether another segment would only wait in buffers, from which it cannot be dropped.
    pub fn is_full(&self) -> bool {
        let ends = self.in_flight.front().zip(self.in_flight.back());
        ends.zip(self.round_trip)
            .is_some_and(|((oldest, newest), round_trip)| {
                oldest.offered + round_trip + FLIGHT <= newest.offered
            })
    }

    /// Whether it is too long for a LAN.
    pub fn is_remote(&self) -> bool {
        self.empty
            .is_some_and(|(_, shortest)| shortest > LAN_ROUND_TRIP)
    }

    /// What a path carries that is too new to be [read](Delays::read). It fills a player's buffer, and so takes the most.
    pub fn first_bytes_per_s(&self, now: Time) -> Option<f64> {
        let (first, last) = self.samples.front().zip(self.samples.back())?;
        let age = now.since(first.header.sent).max(RECENT);
        (first.header.bytes_before == 0)
            .then(|| last.header.bytes_before as f64 / age.as_secs_f64())
    }

    /// Its state, if it has carried live video lately. A queue that is longer than `standing` counts as a lag, unless it drains.
    pub fn read(&self, now: Time, standing: Duration) -> Option<Reading> {
        let mut samples = self.samples.iter().rev().peekable();
        let last = samples
            .next()
            .filter(|it| now < it.header.sent + BASE_WINDOW / 2)?;
        let before = *samples.peek()?;
        let first = samples.find(|it| it.header.offered + RECENT <= last.header.offered)?;

        let base_ms = self.samples.iter().map(|it| it.delay_ms).min()?;
        // One late header follows a keyframe, or a lost packet.
        let queue_ms = last.delay_ms.min(before.delay_ms) - base_ms;
        let growth_ms = last.delay_ms - first.delay_ms;
        let has_fallen = last.delay_ms + GROWTH_MS < before.delay_ms;
        // A single step is the queue of other traffic.
        let steps_ms = [
            before.delay_ms - first.delay_ms,
            last.delay_ms - before.delay_ms,
        ];
        let grows = queue_ms > QUEUE_MS && steps_ms.iter().all(|it| *it > GROWTH_MS / 2);
        // A header that is overdue shows a queue before it is answered.
        let waiting = self.in_flight.front().zip(self.round_trip);
        let overdue = waiting.map(|(it, round_trip)| now.since(it.offered + round_trip));
        let overdue_ms = overdue
            .filter(|it| *it > FLIGHT)
            .unwrap_or_default()
            .as_millis() as i64;
        let slower_ms = growth_ms.max(overdue_ms - (first.delay_ms - base_ms));
        let offered = last.header.offered.since(first.header.offered);
        let seconds = offered.as_secs_f64() + slower_ms.max(0) as f64 / 1000.0;
        let queue = Duration::from_millis(queue_ms as u64).min(FLIGHT);
        // What is sent while a queue drains is less than the path carries.
        let stands = queue > standing && growth_ms >= -GROWTH_MS;
        Some(Reading {
            fetches: None,
            queue,
            lags: stands || !has_fallen && (grows || queue_ms > LONG_QUEUE_MS),
            is_saturated: queue_ms.max(overdue_ms) > 2 * QUEUE_MS,
            // The reading of a full path is out of date.
            is_fluent: queue < FLUENT && self.is_remote() && !self.is_full(),
            bytes_per_s: (last.header.bytes_before - first.header.bytes_before) as f64 / seconds,
        })
    }
}
