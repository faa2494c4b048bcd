//! What a peer concludes about its own line from the samples of all connections.

use super::{Sample, pacer::Pacer};
use std::time::Duration;

/// The peer is told of a rate that has changed by one part in this many.
const NOTABLE: u64 = 16;
/// The own line is congested if a queue this long stood in three of the last eight samples.
const QUEUED: Duration = Duration::from_millis(30);

/// The estimate of an uplink. Rates are in bits per second, and `None` while the uplink limits nothing.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Uplink {
    /// Whether the peer publishes a stream. One that only relays gives up the floor sooner.
    pub is_source: bool,
    pacer: Pacer,
    /// One bit for each sample, the last one first: whether the connections shared a queue.
    queued: u8,
    rate: Option<u64>,
    told: Option<u64>,
}

impl Uplink {
    /// Takes the samples that some of this many connections have, and returns the rate to pace at.
    pub fn sample(
        &mut self,
        samples: &[Sample],
        connections: usize,
        floor: Option<u64>,
    ) -> Option<u64> {
        let sample = Sample::common(samples);
        // One connection of several says nothing about the own line.
        if samples.len() >= connections.min(2) {
            self.queued = self.queued << 1 | u8::from(sample.standing > QUEUED);
        }
        self.rate = floor.and_then(|floor| self.pacer.sample(sample, floor, self.is_source));
        if floor.is_none() {
            self.forget_rate();
        }
        self.rate
    }

    /// Whether the rate has changed notably since this last returned true.
    pub fn has_news(&mut self) -> bool {
        let is_news = match (self.rate, self.told) {
            (Some(rate), Some(told)) => rate.abs_diff(told) > told / NOTABLE,
            (rate, told) => rate != told,
        };
        if is_news {
            self.told = self.rate;
        }
        is_news
    }

    /// Whether most connections have shared a queue in the last seconds.
    pub fn is_congested(&self) -> bool {
        self.queued.count_ones() >= 3
    }

    /// Begins anew, as on another line.
    pub fn forget_rate(&mut self) {
        self.pacer = Pacer::default();
    }
}
