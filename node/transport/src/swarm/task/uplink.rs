//! How the swarm's task follows the host's network: the rate of its uplink, and changes of its address.

use super::Task;
use crate::{TransportEvent, cap::Bucket, swarm::nat::outside::Outside};
use hamlet_congestion::{SAMPLE_EVERY, Uplink};
use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};
use tokio::time::Instant;

/// While video is live, a timer fires this often. How late it is shows for how long the process has lacked the processor.
const TICK: Duration = Duration::from_millis(25);

/// Keeps the upload under the rate of the uplink.
pub(super) struct Pacing {
    cap: Arc<Bucket>,
    pub uplink: Uplink,
    /// When to call [`Task::pace`], and when that takes the next sample.
    pub due: Instant,
    sample_at: Instant,
}

impl Pacing {
    pub fn new(cap: Arc<Bucket>) -> Pacing {
        Pacing {
            cap,
            uplink: Uplink::default(),
            due: Instant::now(),
            sample_at: Instant::now(),
        }
    }
}

impl Task {
    pub(super) async fn pace(&mut self) {
        let (now, floor) = (Instant::now(), self.endpoints.floor());
        let Pacing {
            cap,
            uplink,
            due,
            sample_at,
        } = &mut self.pacing;
        uplink.on_late_timer(now - *due);
        let is_sample = *sample_at <= now;
        if is_sample {
            *sample_at = now + SAMPLE_EVERY;
        }
        *due = floor.map_or(*sample_at, |_| (now + TICK).min(*sample_at));
        if !is_sample {
            return;
        }
        let samples = self.endpoints.samples();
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
