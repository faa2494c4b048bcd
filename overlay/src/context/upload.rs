//! A peer's upload: its limit, and what its uplink carries.

use crate::base::time::{Duration, Time};

/// The estimate grows at most this often.
const SAMPLE: Duration = Duration::from_millis(500);

/// The estimate of an uplink that could not be measured.
const UNMEASURED: u64 = 10_000_000;

/// All rates are in bits per second.
#[derive(Default)]
pub(crate) struct Upload {
    /// The most that the peer may send.
    pub limit: Option<u64>,
    /// The rate of its uplink, once a growing queue has shown it.
    measured: Option<u64>,
    /// What its uplink carries. A [speed test](super::speed_test) finds that, and it outlasts pauses.
    pub estimate: Option<u64>,
    /// The last rate that a queue or a speed test has shown. It outlasts pauses too.
    pub remembered: Option<u64>,
    /// When the estimate last grew.
    raised: Time,
    /// The measured rate of all streams together.
    pub streams: u64,
}

impl Upload {
    /// The most that the peer may and can send, if that is known.
    pub fn ceiling(&self) -> Option<u64> {
        self.limit.into_iter().chain(self.measured).min()
    }

    /// The driver has seen a queue grow at this rate. That varies all the time, so the estimate follows only a clear fall.
    pub fn measure(&mut self, rate: Option<u64>) {
        (self.measured, self.remembered) = (rate, rate.or(self.remembered));
        self.estimate = self.estimate.map(|_| self.carries());
    }

    fn carries(&self) -> u64 {
        let most = self
            .measured
            .map_or(u64::MAX, |it| it.saturating_add(it / 8));
        self.estimate.unwrap_or(UNMEASURED).min(most)
    }

    /// The most that the peer may send, and expects its uplink to carry.
    pub fn usable(&self) -> u64 {
        self.carries().min(self.limit.unwrap_or(u64::MAX))
    }

    /// The peer uses all that the estimate allows. That grows by a sixteenth in each sample, until a queue does.
    pub fn raise_estimate(&mut self, now: Time) {
        let estimate = self.carries();
        let raised = estimate
            .saturating_add(estimate / 16)
            .min(self.ceiling().unwrap_or(u64::MAX));
        if self.raised + SAMPLE <= now && raised > estimate {
            (self.estimate, self.raised) = (Some(raised), now);
        }
    }

    /// How many shards of each segment fit into a rate, if `k` make a segment.
    pub fn shards_in(&self, rate: u64, k: u8) -> usize {
        let shards = (u128::from(rate) * u128::from(k)).checked_div(self.streams.into());
        shards.map_or(usize::MAX, |shards| shards.try_into().unwrap_or(usize::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_estimate_falls_with_a_queue_outlasts_a_pause_and_grows_slowly() {
        let mut upload = Upload {
            estimate: Some(20_000_000),
            ..Upload::default()
        };
        for (measured, usable) in [
            (Some(19_000_000), 20_000_000),
            (Some(8_000_000), 9_000_000),
            (None, 9_000_000),
        ] {
            upload.measure(measured);
            assert_eq!(upload.usable(), usable);
        }
        upload.measure(Some(10_000_000));
        for (samples, usable) in [
            (1, 9_562_500),
            (1, 9_562_500),
            (2, 10_000_000),
            (3, 10_000_000),
        ] {
            upload.raise_estimate(Time::ZERO + SAMPLE * samples);
            assert_eq!(upload.usable(), usable);
        }
    }
}
