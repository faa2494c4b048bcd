//! Finds the rate of the uplink from queuing delay, as LEDBAT (RFC 6817) does for one connection.
//!
//! Nobody knows their upload rate, and a modem queues seconds of data before it drops any. So once the round trips of nearly
//! all connections grow, the peer sends slower than they were acknowledged, and then probes upwards while they stay short. Its
//! frames wait in its own queues, where urgent ones go first, and the household's other traffic passes.
//!
//! While the peer uses less than half of its rate, a short queue says nothing about that rate (RFC 7661). It then grows only by the
//! smallest step, which lets a peer that has shed its load take some again.

use std::{collections::VecDeque, time::Duration};

/// How often the connections are sampled.
pub(super) const SAMPLE_EVERY: Duration = Duration::from_millis(250);
/// Above this queuing delay the rate is cut, and below that one it grows.
const CONGESTED: Duration = Duration::from_millis(50);
const QUIET: Duration = Duration::from_millis(15);
/// The mean delay of a segment's shards on an uplink that they just fill.
const FULL: Duration = Duration::from_millis(125);
/// The rate after a cut, over that of the uplink.
const CUT: f64 = 0.85;
/// The rate grows by this much for each quiet sample in a row, and at most by that.
const GROWTH: f64 = 0.005;
const MOST_GROWTH: f64 = 0.1;
/// How many samples make up the measured rate. As many pass before the next cut.
const SAMPLES: usize = 4;
/// A rate of this many times what is sent limits nothing, and is forgotten.
const UNUSED: f64 = 16.0;

/// What the connections saw since the last sample.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    /// The queuing delay that they have in common.
    pub delay: Duration,
    /// The bytes that were acknowledged.
    pub bytes: u64,
}

/// The rate at which a peer sends.
#[derive(Debug, Default)]
pub(super) struct Pacer {
    /// In bits per second; `None` while no queue has grown.
    rate: Option<f64>,
    recent: VecDeque<Sample>,
    /// Samples since the last cut, and quiet ones in a row.
    since_cut: usize,
    quiet: u32,
    /// Whether the last cut ended at the floor, and no sample was quiet since. The rate does not tell: the floor follows the stream.
    is_at_floor: bool,
}

impl Pacer {
    /// Takes the next sample. Returns the rate in bits per second, which stays above `floor`.
    pub fn sample(&mut self, sample: Sample, floor: u64) -> Option<u64> {
        let floor = floor as f64;
        let before = self.recent.back().map_or(Duration::ZERO, |last| last.delay);
        if self.recent.len() == SAMPLES {
            self.recent.pop_front();
        }
        self.recent.push_back(sample);
        self.since_cut += 1;
        let bytes: u64 = self.recent.iter().map(|one| one.bytes).sum();
        let sent = 8.0 * bytes as f64 / (SAMPLE_EVERY * self.recent.len() as u32).as_secs_f64();

        let is_congested = sample.delay.min(before) > CONGESTED;
        let drains = self.rate.is_some() && sample.delay < before.mul_f64(0.9);
        if is_congested && !drains && self.since_cut >= SAMPLES {
            // Segments come in bursts, which queue on an uplink that is far from full.
            let uplink = sent * FULL.div_duration_f64(sample.delay).max(1.0);
            self.rate = Some(CUT * self.rate.map_or(uplink, |rate| rate.min(uplink)));
            self.since_cut = 0;
            self.is_at_floor = self.rate <= Some(floor);
        }
        let is_used = self.rate.is_none_or(|rate| sent >= rate / 2.0);
        self.quiet = match (sample.delay < QUIET, is_used) {
            (true, true) => self.quiet + 1,
            (true, false) => 1,
            (false, _) => 0,
        };
        // The uplink was slower than the floor and is no longer, so nothing is known of it.
        let has_recovered = self.quiet > 0 && std::mem::take(&mut self.is_at_floor);
        if has_recovered && self.recent.iter().any(|one| one.delay > FULL) {
            self.rate = None;
        }
        let growth = MOST_GROWTH.min(GROWTH * f64::from(self.quiet));
        let grown = self.rate.map(|rate| floor.max(rate * (1.0 + growth)));
        self.rate = grown.filter(|rate| *rate < UNUSED * sent.max(floor));
        self.rate.map(|rate| rate as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FLOOR: u64 = 500_000;

    /// A modem's queue, fed by a peer that wants to send so much.
    #[derive(Default)]
    struct Line {
        pacer: Pacer,
        rate: Option<u64>,
        queued_bits: u64,
    }

    impl Line {
        /// Runs for some seconds. Returns the mean delay and the mean rate.
        fn run(&mut self, seconds: u64, wanted: u64, uplink: u64) -> (Duration, u64) {
            let (mut delays, mut carried) = (Duration::ZERO, 0);
            for _ in 0..4 * seconds {
                self.queued_bits += self.rate.map_or(wanted, |rate| rate.min(wanted)) / 4;
                let bits = self.queued_bits.min(uplink / 4);
                self.queued_bits = (self.queued_bits - bits).min(uplink);
                let delay = Duration::from_micros(self.queued_bits * 1_000_000 / uplink);
                self.rate = (self.pacer).sample(
                    Sample {
                        delay,
                        bytes: bits / 8,
                    },
                    FLOOR,
                );
                (delays, carried) = (delays + delay, carried + bits);
            }
            (delays / (4 * seconds) as u32, carried / seconds)
        }
    }

    #[test]
    fn the_queue_stays_short_and_the_uplink_is_used() {
        for uplink in [1_000_000, 2_000_000, 20_000_000] {
            let mut line = Line::default();
            line.run(10, 3 * uplink, uplink);
            let (delay, rate) = line.run(120, 3 * uplink, uplink);
            assert!(delay < CONGESTED, "{uplink}: {delay:?}");
            assert!(rate > uplink / 4 * 3, "{uplink}: {rate}");
        }
    }

    #[test]
    fn a_fast_uplink_is_not_limited_and_a_recovered_one_no_longer() {
        let mut line = Line::default();
        line.run(30, 8_000_000, 10_000_000);
        assert_eq!(line.rate, None);
        line.run(20, 8_000_000, 300_000);
        assert_eq!(line.rate, Some(FLOOR));
        line.run(1, 8_000_000, 10_000_000);
        assert_eq!(line.rate, None);
        line.run(20, 8_000_000, 2_000_000);
        line.run(15, 8_000_000, 10_000_000);
        assert!(line.rate > Some(8_000_000), "{:?}", line.rate);
        line.run(120, 8_000_000, 10_000_000);
        assert_eq!(line.rate, None);
    }

    #[test]
    fn a_recovery_is_noticed_though_the_floor_has_just_sunk() {
        let mut line = Line::default();
        line.run(20, 8_000_000, 300_000);
        let quiet = Sample {
            delay: Duration::ZERO,
            bytes: 20_000,
        };
        assert_eq!(line.pacer.sample(quiet, FLOOR - 1_000), None);
    }

    #[test]
    fn a_rate_that_is_not_used_grows_slowly() {
        let mut line = Line::default();
        line.run(20, 6_000_000, 2_000_000);
        let before = line.rate.expect("the queue has grown");
        line.run(10, 600_000, 2_000_000);
        let after = line.rate.expect("the uplink is known to be slow");
        assert!(after < before * 5 / 4, "{before} to {after}");
    }
}
