//! One connection: its queuing delay, its loss, and the bounds on its congestion window.
//!
//! * **floor**: the window is Cubic's, but at least what the floor's rate needs for a round trip.
//! * **circuit breaker** (RFC 8084): loss or delay is too heavy to be random → the window is limited to less than was in
//!   flight, whatever the floor. The limit grows again while they are not.

use super::{SAMPLES, Sample};
use std::time::Duration;

/// With more loss or queuing delay the circuit breaker trips.
const HEAVY_LOSS: f64 = 0.15;
const HEAVY_DELAY: Duration = Duration::from_secs(1);
/// Loss is a share of at least this many bytes, so that a few lost packets are not heavy.
const LOSS_BYTES: u64 = 20_000;
/// A connection that sends less within [`SAMPLES`] does not cause its loss, and its flight says nothing of the path.
const IDLE_BYTES: u64 = 40_000;
const LEAST_WINDOW: u64 = 3_000;
/// The window covers a round trip of at most this time, and the wait for an acknowledgement.
const LONGEST_ROUND_TRIP: Duration = Duration::from_millis(800);
const ACK_WAIT: Duration = Duration::from_millis(40);
/// Up to this much of the usual delay above the least one is jitter, not a queue.
const JITTER: Duration = Duration::from_millis(20);
/// If no round trip is as short as the base delay for this many samples, the route has become longer.
const PERIOD: u32 = 240;

/// What happened within one sample.
#[derive(Clone, Copy, Debug, Default)]
struct Tally {
    acknowledged: u64,
    lost: u64,
    /// The sum of the round trips of all acknowledged bytes, in seconds.
    round_trips: f64,
    least: Option<Duration>,
    most_in_flight: u64,
}

/// The state of one connection.
#[derive(Clone, Debug, Default)]
pub struct Path {
    /// The current sample first.
    tallies: [Tally; SAMPLES],
    smoothed: Duration,
    /// The round trip without a queue, and the least one of this period.
    base: Option<Duration>,
    least: Option<Duration>,
    samples: u32,
    /// The circuit breaker's limit on the window.
    limit: Option<u64>,
}

impl Path {
    /// Bytes were acknowledged after this round trip, which leaves out the receiver's acknowledgement delay.
    pub fn on_ack(&mut self, bytes: u64, round_trip: Duration, in_flight: u64) {
        let tally = &mut self.tallies[0];
        tally.acknowledged += bytes;
        tally.round_trips += bytes as f64 * round_trip.as_secs_f64();
        tally.least = tally.least.into_iter().chain([round_trip]).min();
        tally.most_in_flight = tally.most_in_flight.max(in_flight + bytes);
        self.smoothed = match self.smoothed.is_zero() {
            true => round_trip,
            false => (self.smoothed * 7 + round_trip) / 8,
        };
    }

    /// Packets of this many bytes were declared lost.
    pub fn on_loss(&mut self, bytes: u64) {
        self.tallies[0].lost += bytes;
    }

    /// The congestion window in bytes, given Cubic's and the floor in bits per second.
    pub fn window(&self, cubic: u64, floor: u64) -> u64 {
        let round_trip = self.smoothed.min(LONGEST_ROUND_TRIP) + ACK_WAIT;
        let least = (floor / 8_000).saturating_mul(round_trip.as_millis() as u64);
        cubic.max(least).min(self.limit.unwrap_or(u64::MAX))
    }

    /// Ends a sample. Returns it if anything was acknowledged.
    pub fn sample(&mut self) -> Option<Sample> {
        let tally = self.tallies[0];
        let least = tally.least.filter(|_| tally.acknowledged > 0)?;
        let sum = |figure: fn(&Tally) -> u64| self.tallies.iter().map(figure).sum::<u64>();
        let loss = loss_of(sum(|one| one.lost), sum(|one| one.acknowledged));
        let is_idle = self.limit.is_none() && sum(|one| one.lost + one.acknowledged) < IDLE_BYTES;
        self.tallies.rotate_right(1);
        self.tallies[0] = Tally::default();

        let base = self.base(least);
        let mean = Duration::from_secs_f64(tally.round_trips / tally.acknowledged as f64);
        let sample = Sample {
            delay: mean.saturating_sub(base),
            standing: least.saturating_sub(base),
            loss,
            bytes: tally.acknowledged,
        };
        let last_loss = loss_of(tally.lost, tally.acknowledged);
        let is_heavy = loss > HEAVY_LOSS && last_loss > HEAVY_LOSS / 2.0 && !is_idle;
        self.limit = if is_heavy || sample.standing > HEAVY_DELAY {
            let used = tally.most_in_flight.min(self.limit.unwrap_or(u64::MAX));
            Some(LEAST_WINDOW.max(used / 4 * 3))
        } else {
            let is_clear = loss < HEAVY_LOSS / 4.0 && sample.delay < JITTER;
            let grown = |limit: u64| limit.checked_add(if is_clear { limit } else { limit / 8 });
            self.limit.and_then(grown)
        };
        Some(sample)
    }

    /// The round trip without a queue, after a sample whose least was this.
    fn base(&mut self, least: Duration) -> Duration {
        let usual = self.smoothed.min(least + JITTER);
        let mut base = self.base.map_or(usual, |base| base.min(usual));
        self.least = self.least.into_iter().chain([least]).min();
        self.samples += 1;
        if self.samples.is_multiple_of(PERIOD) {
            base = base.max(self.least.take().unwrap_or(base));
        }
        *self.base.insert(base)
    }
}

fn loss_of(lost: u64, acknowledged: u64) -> f64 {
    lost as f64 / LOSS_BYTES.max(lost + acknowledged) as f64
}
