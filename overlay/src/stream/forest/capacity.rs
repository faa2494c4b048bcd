//! How many shards of each segment a peer gives.
//!
//! A viewer gives at most [`MOST_STREAMS`], and 70 % of its upload limit or of the estimate of its uplink.

use super::Shared;
use crate::base::{
    bucket::Bucket,
    time::{Duration, Time},
};

const MOST_STREAMS: usize = 8;
/// When a show begins everybody lacks shards, and serving them would delay those for the roots. For that long the source gives only this rate.
const SOURCE_WAITS: Duration = Duration::from_secs(5);
const FIRST_AT_SOURCE: u64 = 1_000_000;
const MOST_STREAMS_AT_SOURCE: usize = 2;
/// A transport drops what waits for longer.
const QUEUE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Capacity {
    /// When the stream last had no rate.
    idle_at: Option<Time>,
    pub shards: usize,
    /// The rate at which it expects its uplink to send, and when all shards so far will have left then.
    line: u64,
    busy_until: Time,
    backlog: Option<Bucket>,
}

impl Capacity {
    /// Follows the uplink, while this many shards are granted and that many go to roots.
    pub fn update(&mut self, shared: &mut Shared, granted: usize, roots: usize) {
        let (now, k, upload) = (shared.now(), usize::from(shared.k), &shared.context.upload);
        // All streams get the same number of shards.
        let streams = upload.streams.max(shared.rate.bits_per_s(now));
        let (slot, roots) = (streams / k as u64, roots as u64);
        // Proofs and the transport's headers add an eighth.
        let most = (upload.usable() / 100 * 62).saturating_sub(roots * slot);
        self.idle_at = self.idle_at.filter(|_| slot > 0).or(Some(now));
        let waits = shared.is_source() && self.idle_at.is_some_and(|at| now < at + SOURCE_WAITS);
        let bits_per_s = if waits {
            most.min(FIRST_AT_SOURCE)
        } else {
            most
        };
        let line = upload
            .ceiling()
            .map_or(u64::MAX, |it| (it / 8 * 7).saturating_sub(roots * slot));
        self.line = line.min(bits_per_s.max(slot * 2) / 2 * 3).max(1);
        self.shards = match bits_per_s.checked_div(slot) {
            _ if shared.is_downlink_short || shared.context.watches => 0,
            Some(shards) => (shards as usize).min(
                k * if shared.is_source() {
                    MOST_STREAMS_AT_SOURCE
                } else {
                    MOST_STREAMS
                },
            ),
            None => 0,
        };
        if slot * (granted as u64 + 2) > most {
            shared.context.upload.raise_estimate(now);
        }
    }

    /// Takes a shard from what newcomers may request. They all ask the source first, so it gives them half a segment in a second.
    pub fn take_backlog(&mut self, shared: &Shared) -> bool {
        let k = u64::from(shared.k);
        !shared.is_source()
            || self
                .backlog
                .get_or_insert_with(|| Bucket::new(k.div_ceil(2), 8 * k))
                .take(1, shared.now())
    }

    /// How long a shard would wait now.
    pub fn wait(&self, now: Time) -> Duration {
        self.busy_until.since(now)
    }

    /// A shard of this size is sent.
    pub fn spend(&mut self, now: Time, bytes: usize) {
        let takes = Duration::from_micros(bytes as u64 * 8_000_000 / self.line.max(1));
        self.busy_until = (self.busy_until.max(now) + takes).min(now + QUEUE);
    }
}
