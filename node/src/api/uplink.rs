//! One budget for the node's uplink. The [hub](hamlet_tabs::hub) of the tabs keeps it, and this tells it of all other traffic.
//!
//! The capacity is what the paths to tabs have shown or, until they show one, what the peer has measured. Peers come first, since
//! they cannot wait. Players get seats from what peers and tabs leave, and keep them.

use super::service::Service;
use crate::driver::PeerStatus;
use std::time::{Duration, Instant};

/// The percentage of the peer's measurement that is planned.
const PLANNED_PERCENT: u64 = 85;
/// The peer's speed test cannot tell faster uplinks apart.
const FAST_BITS_PER_S: u64 = 50_000_000;
/// Rates are those of about this time.
const SMOOTHING: Duration = Duration::from_secs(3);

/// The rate of a count of bytes.
#[derive(Default)]
struct Meter {
    last: Option<(Instant, u64)>,
    bits_per_s: u64,
}

impl Meter {
    fn take(&mut self, now: Instant, bytes: u64) -> u64 {
        if let Some((at, before)) = self.last.replace((now, bytes)) {
            let bits = 8 * bytes.saturating_sub(before) + self.bits_per_s * SMOOTHING.as_secs();
            self.bits_per_s = (bits as f64 / (now - at + SMOOTHING).as_secs_f64()) as u64;
        }
        self.bits_per_s
    }
}

#[derive(Default)]
pub(super) struct Uplink {
    to_peers: Meter,
    to_viewers: Meter,
    /// The peer's estimate when it last had the uplink to itself.
    alone: Option<u64>,
}

impl Uplink {
    /// The capacity by the peer's estimate and by the rate at which its connections are congested, beside this rate for viewers.
    fn capacity(
        &mut self,
        estimate: Option<u64>,
        congested: Option<u64>,
        to_viewers: u64,
    ) -> Option<u64> {
        self.alone = estimate.filter(|it| 20 * to_viewers < *it).or(self.alone);
        let known = self.alone.filter(|it| *it < FAST_BITS_PER_S);
        known
            .into_iter()
            .chain(congested.map(|it| it + to_viewers))
            .min()
    }

    pub fn update(&mut self, service: &Service, peer: &PeerStatus) -> Option<()> {
        let (tickets, tabs, now) = (service.tickets()?, service.tabs(), Instant::now());
        let to_viewers = self.to_viewers.take(now, tickets.sent_bytes());
        let to_peers = self.to_peers.take(now, peer.transport.sent_bytes_total());
        let capacity = self.capacity(
            peer.uplink.estimated_bits_per_s,
            peer.uplink.measured_bits_per_s,
            to_viewers,
        );
        // Viewers in the node's own network do not use its uplink.
        let capacity = capacity.filter(|_| tabs.summary().capacity_bits_per_s.is_none());
        let planned = capacity.map(|it| it / 100 * PLANNED_PERCENT);
        let limits = planned
            .filter(|_| tickets.has_visitors())
            .into_iter()
            .chain(tickets.upload_limit());
        let has_peers = peer.links.iter().any(|it| it.connected);
        let to_peers = to_peers.max(if has_peers {
            tickets.owed_to_peers()
        } else {
            0
        });
        let left = tabs.share_uplink(limits.min(), to_peers + tickets.planned_for_players());
        let left = left.or(planned).map(|it| it.saturating_sub(to_peers));
        tickets.note_uplink(left, tabs.summary().load_bits_per_s);
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_viewers_take_neither_raises_nor_lowers_the_capacity() {
        let mut uplink = Uplink::default();
        let mut capacity = |estimate: u64, congested: Option<u64>, viewers: u64| {
            let mega = |it| it * 1_000_000;
            let capacity =
                uplink.capacity(Some(mega(estimate)), congested.map(mega), mega(viewers));
            capacity.map(|it| it / 1_000_000)
        };
        assert_eq!(capacity(80, None, 0), None);
        assert_eq!(capacity(20, None, 0), Some(20));
        assert_eq!(capacity(20, Some(19), 6), Some(20));
        assert_eq!(capacity(15, Some(14), 6), Some(20));
        assert_eq!(capacity(7, Some(6), 6), Some(12));
    }
}
