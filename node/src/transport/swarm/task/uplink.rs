//! How the swarm's task follows the host's network: the rate of its uplink, and changes of its address.

use super::Task;
use crate::transport::{TransportEvent, cap::Bucket, swarm::nat::outside::Outside};
use hamlet_congestion::Uplink;
use std::sync::{Arc, atomic::Ordering::Relaxed};

/// Keeps the upload under the rate of the uplink.
pub(super) struct Pacing {
    cap: Arc<Bucket>,
    pub uplink: Uplink,
}

impl Pacing {
    pub fn new(cap: Arc<Bucket>) -> Pacing {
        Pacing {
            cap,
            uplink: Uplink::default(),
        }
    }
}

impl Task {
    pub(super) async fn pace(&mut self) {
        let (samples, floor) = (self.endpoints.samples(), self.endpoints.floor());
        let Pacing { cap, uplink } = &mut self.pacing;
        let rate = uplink.sample(&samples, self.connected.load(Relaxed), floor);
        // TCP is not sampled, and loss slows it down without any queue.
        let is_congested = uplink.is_congested() || !self.endpoints.has_connections();
        (self.inbox.counters.is_line_congested).store(is_congested, Relaxed);
        tracing::trace!(bits_per_s = rate, ?samples, "a sample of the uplink");
        cap.pace(rate);
        if uplink.has_news() {
            tracing::debug!(bits_per_s = rate, "the rate of the uplink");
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
        self.outside = Outside::default();
        self.pacing.uplink.forget_rate();
        self.tell(TransportEvent::Seen(Vec::new())).await;
    }
}
