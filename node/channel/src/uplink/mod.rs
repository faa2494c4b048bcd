//! One budget for the node's uplink. The [hub](hamlet_tabs::hub) of the tabs keeps it, and this tells it of all other traffic.
//!
//! The capacity is what the paths to tabs have shown or, until they show one, what is [`assumed`]. Peers come first, since
//! they cannot wait. Players get sessions from what peers and tabs leave, and keep them unless they got them in a probe that fails.

mod adapting;
mod assumed;
mod meter;

use crate::streaming::Streaming;
use adapting::Adapting;
use assumed::{Assumed, Signs};
use hamlet_peer::driver::PeerStatus;
use meter::{Expected, Meter};
use std::time::Instant;

/// The percentage of the peer's measurement that is planned.
const PLANNED_PERCENT: u64 = 85;

#[derive(Default)]
pub(super) struct Uplink {
    to_peers: Meter,
    to_viewers: Meter,
    expected: Expected,
    assumed: Assumed,
    adapting: Adapting,
}

impl Uplink {
    pub fn update(&mut self, streaming: &Streaming, peer: &PeerStatus) -> Option<()> {
        let (tickets, tabs, now) = (streaming.tickets(), streaming.tabs(), Instant::now());
        let (summary, for_players) = (tabs.summary(), tickets.planned_for_players());
        let to_viewers = self.to_viewers.take(now, tickets.sent_bytes());
        let to_players = to_viewers.saturating_sub(summary.load_bits_per_s);
        let is_measured = summary.capacity_bits_per_s.is_some();
        let waits = summary.waiting > 0 || tickets.players_wait();
        let mut signs = Signs {
            estimate: peer.uplink.estimated_bits_per_s,
            congested: peer.uplink.measured_bits_per_s,
            has_peers: peer.links.iter().any(|it| it.connected),
            to_peers: self.to_peers.take(now, peer.transport.sent_bytes_total()),
            to_viewers,
            is_needed: !is_measured && (waits || self.adapting.is_lowered()),
            may_wait: !waits,
            players_lag: self.expected.players_lag(now, for_players, to_players),
        };
        tickets.note_peers(signs.has_peers);
        // A probe beyond the upload limit would admit nobody, and so prove nothing.
        let limit = tickets.upload_limit().unwrap_or(u64::MAX);
        signs.is_needed &= self.planned(&signs).is_some_and(|it| it < limit);
        let failed_probe = self.assumed.update(now, &signs);
        let planned = self.planned(&signs).filter(|_| !is_measured);
        // Viewers in the node's own network do not use its uplink.
        let limits = planned
            .filter(|_| tickets.has_visitors())
            .into_iter()
            .chain(tickets.upload_limit());
        let to_peers = match signs.has_peers {
            true => signs.to_peers.max(tickets.owed_to_peers()),
            false => signs.to_peers,
        };
        let left = tabs.share_uplink(limits.min(), to_peers + for_players);
        let left = left.or(planned).map(|it| it.saturating_sub(to_peers));
        let for_tabs = tabs.summary().load_bits_per_s;
        tickets.note_uplink(left, for_tabs);
        tickets.note_beside_players(for_tabs + signs.to_peers);
        tickets
            .note_assumed_uplink((summary.capacity_bits_per_s).or(self.assumed.capacity(&signs)));
        if let Some(begun) = failed_probe {
            tickets.end_probe(begun);
        }
        self.adapting.update_for_nodes(streaming, peer);
        self.adapting.update(streaming, for_players)
    }

    fn planned(&self, signs: &Signs) -> Option<u64> {
        Some(self.assumed.capacity(signs)? / 100 * PLANNED_PERCENT)
    }
}
