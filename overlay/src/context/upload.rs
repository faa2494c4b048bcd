//! A peer's upload: its limit, and how much of it is taken before subscriptions get any.

use crate::{
    base::time::{Duration, Time},
    message::Class,
};

/// The load is sampled this often, and smoothed over about [`SAMPLES`] of these.
const SAMPLE: Duration = Duration::from_millis(500);
const SAMPLES: u64 = 4;

/// All rates are in bits per second.
#[derive(Default)]
pub(crate) struct Upload {
    /// The most that the peer may send.
    pub limit: Option<u64>,
    /// The measured rate of all streams together.
    pub streams: u64,
    /// Duties and control traffic: everything that does not queue behind subscribed shards.
    pub urgent: Load,
    /// Answers to requests, and everything else that does.
    pub deferred: Load,
    sampled: Time,
}

/// The rate of some traffic.
#[derive(Default)]
pub(crate) struct Load {
    pub rate: u64,
    /// Its bytes since the last sample.
    bytes: u64,
}

impl Upload {
    /// Counts bytes that are sent.
    pub fn sent(&mut self, class: Class, bytes: u64) {
        match class <= Class::Live {
            true => self.urgent.bytes += bytes,
            false => self.deferred.bytes += bytes,
        }
    }

    /// This many of the bytes that were just sent are subscribed shards.
    pub fn provided(&mut self, bytes: u64) {
        self.urgent.bytes = self.urgent.bytes.saturating_sub(bytes);
    }

    /// Takes a sample of the load, if it is time.
    pub fn sample(&mut self, now: Time) {
        let passed = now.since(self.sampled);
        if passed >= SAMPLE {
            for load in [&mut self.urgent, &mut self.deferred] {
                let rate = std::mem::take(&mut load.bytes) * 8_000 / passed.as_millis() as u64;
                load.rate = (load.rate * (SAMPLES - 1) + rate) / SAMPLES;
            }
            self.sampled = now;
        }
    }

    /// How many shards of each segment fit into a rate, if `k` make a segment.
    pub fn shards_in(&self, rate: u64, k: u8) -> usize {
        let shards = (u128::from(rate) * u128::from(k)).checked_div(self.streams.into());
        shards.map_or(usize::MAX, |shards| shards.try_into().unwrap_or(usize::MAX))
    }
}
