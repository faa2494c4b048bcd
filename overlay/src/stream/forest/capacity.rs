//! How many shards of each segment a peer gives.
//!
//! A viewer gives at most [`MOST_STREAMS`], and 70 % of its uplink. An uplink shows only when it is loaded, so the capacity
//! begins at [`FIRST_BITS_PER_S`], and grows while it is used.

use super::Shared;
use crate::base::{
    bucket::Bucket,
    time::{Duration, Time},
};

const MOST_STREAMS: usize = 8;
const FIRST_BITS_PER_S: u64 = 8_000_000;
/// The source has its roots to feed, and serves others only as a last resort.
const FIRST_AT_SOURCE: u64 = 1_000_000;
/// When a show begins everybody lacks shards, and serving them would delay those for the roots.
const SOURCE_WAITS: Duration = Duration::from_secs(5);
const MOST_STREAMS_AT_SOURCE: usize = 2;
const GROW_EVERY: Duration = Duration::from_millis(250);
/// A transport drops what waits for longer.
const QUEUE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Capacity {
    /// The rate that it dares to give.
    bits_per_s: u64,
    grow_at: Time,
    pub shards: usize,
    /// The rate at which it expects its uplink to send, and when all shards so far will have left then.
    line: u64,
    busy_until: Time,
    backlog: Option<Bucket>,
}

impl Capacity {
    /// Follows the uplink, while this many shards are granted and that many go to roots.
    pub fn update(&mut self, shared: &Shared, granted: usize, roots: usize) {
        let (now, k, upload) = (shared.now(), usize::from(shared.k), &shared.context.upload);
        // All streams get the same number of shards.
        let streams = upload.streams.max(shared.rate.bits_per_s(now));
        let (slot, roots) = (streams / k as u64, roots as u64);
        // Proofs and the transport's headers add an eighth.
        let most = upload
            .ceiling()
            .map_or(u64::MAX, |it| it / 100 * 62)
            .saturating_sub(roots * slot);
        if self.grow_at == Time::ZERO || slot == 0 {
            self.bits_per_s = most.min(if shared.is_source() {
                FIRST_AT_SOURCE
            } else {
                upload.urgent.rate.max(FIRST_BITS_PER_S)
            });
            if shared.is_source() {
                self.grow_at = now + SOURCE_WAITS;
            }
        }
        if self.grow_at <= now {
            self.grow_at = now + GROW_EVERY;
            let used = slot * (granted as u64 + 2);
            let step = if most > 2 * used { used / 2 } else { 0 };
            self.bits_per_s = self.bits_per_s.max(most.min(used + step));
        }
        // The measured uplink varies all the time, and is no reason to take slots away.
        self.bits_per_s = self.bits_per_s.min(most.saturating_add(most / 8));
        let line = upload
            .ceiling()
            .map_or(u64::MAX, |it| (it / 8 * 7).saturating_sub(roots * slot));
        self.line = line.min(self.bits_per_s.max(slot * 2) / 2 * 3).max(1);
        self.shards = match self.bits_per_s.checked_div(slot) {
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
