//! How the swarm's task follows the host's network: the rate of its uplink, and changes of its address.

use super::Task;
use crate::transport::{
    TransportEvent,
    cap::Bucket,
    congestion::{Sample, pacer::Pacer},
    swarm::nat::outside::Outside,
};
use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

/// The driver is told of a rate that has changed by one part in this many.
const NOTABLE: u64 = 16;
/// The own line is congested if a queue this long stood in three of the last eight samples.
const QUEUED: Duration = Duration::from_millis(30);

/// Keeps the upload under the rate of the uplink.
pub(super) struct Pacing {
    cap: Arc<Bucket>,
    pacer: Pacer,
    pub is_source: bool,
    /// One bit for each sample, the last one first: whether the connections shared a queue.
    queued: u8,
    told: Option<u64>,
}

impl Pacing {
    pub fn new(cap: Arc<Bucket>) -> Pacing {
        Pacing {
            cap,
            pacer: Pacer::default(),
            is_source: false,
            queued: 0,
            told: None,
        }
    }
}

impl Task {
    pub(super) async fn pace(&mut self) {
        let (samples, floor) = (self.endpoints.samples(), self.endpoints.floor());
        let (pacing, sample) = (&mut self.pacing, Sample::common(&samples));
        // One connection of several says nothing about the own line.
        let is_shared = samples.len() >= self.connected.load(Relaxed).min(2);
        if is_shared {
            pacing.queued = pacing.queued << 1 | u8::from(sample.standing > QUEUED);
        }
        // TCP is not sampled, and loss slows it down without any queue.
        let is_congested = pacing.queued.count_ones() >= 3 || !self.endpoints.has_connections();
        (self.inbox.counters.is_line_congested).store(is_congested, Relaxed);
        let rate = floor.and_then(|floor| pacing.pacer.sample(sample, floor, pacing.is_source));
        tracing::trace!(bits_per_s = rate, ?sample, "a sample of the uplink");
        if floor.is_none() {
            pacing.pacer = Pacer::default();
        }
        pacing.cap.pace(rate);
        let is_news = match (rate, pacing.told) {
            (Some(rate), Some(told)) => rate.abs_diff(told) > told / NOTABLE,
            (rate, told) => rate != told,
        };
        if is_news {
            tracing::debug!(bits_per_s = rate, delay = ?sample.delay, "the rate of the uplink");
            pacing.told = rate;
            self.tell(TransportEvent::Uplink(rate)).await;
        }
    }

    /// Begins anew if this host has another address. QUIC connections that it has dialled migrate; the others are dead.
    pub(super) async fn follow_address(&mut self) {
        let Some(left) = self.lan.left() else {
            return;
        };
        tracing::info!(%left, "this host has another address now; connecting again");
        for neighbour in self.neighbours.values_mut() {
            for connection in neighbour.after_move(left) {
                self.swarm.close_connection(connection);
            }
        }
        (self.outside, self.pacing.pacer) = (Outside::default(), Pacer::default());
        self.tell(TransportEvent::Seen(Vec::new())).await;
    }
}
