//! Visitors: peers that connect without being asked for, and wait until the driver does.

use super::Task;
use crate::{
    Lane, TransportEvent,
    swarm::{build::ip_socket, handshakes::host, session::Opened},
};
use hamlet_overlay::base::identity::PeerId;
use libp2p::{Multiaddr, StreamProtocol, core::ConnectedPoint, swarm::ConnectionId};
use std::{collections::BTreeMap, net::IpAddr, time::Duration};
use tokio::time::Instant;

/// The most visitors that wait to be asked for, and how long they may.
const MAX_VISITORS: usize = 128;
const VISIT: Duration = Duration::from_secs(5);
/// The driver is told of a visitor once that shows that it runs a peer of this network, and does not just ask for the genesis;
/// after this time if it shows nothing.
const UNIDENTIFIED: Duration = Duration::from_secs(1);
/// How often the driver is told of a waiting visitor: it may have room by then.
const KNOCK_EVERY: Duration = Duration::from_millis(250);
/// The most visitors from one host that wait, and the most together with those that the driver has taken up.
const WAITING_PER_HOST: usize = 16;
const PER_HOST: usize = 48;

/// A peer that connected without being asked for.
pub(super) struct Visit {
    pub connection: ConnectionId,
    /// Whether we dialled it, before it was released.
    pub dialed: bool,
    pub remote: Multiaddr,
    pub until: Instant,
    /// When the driver is next told of it.
    pub knock_at: Instant,
    /// The newest stream of each lane that it has opened meanwhile.
    pub streams: BTreeMap<Lane, Opened>,
}

impl Visit {
    fn host(&self) -> Option<IpAddr> {
        host(ip_socket(&self.remote)?.ip())
    }
}

impl Task {
    /// Lets a peer wait, if there is room.
    pub(super) fn visit(&mut self, peer: PeerId, id: ConnectionId, endpoint: &ConnectedPoint) {
        let visit = Visit {
            connection: id,
            dialed: super::connections::has_dialled(endpoint),
            remote: endpoint.get_remote_address().clone(),
            until: Instant::now() + VISIT,
            knock_at: Instant::now() + UNIDENTIFIED,
            streams: BTreeMap::new(),
        };
        // A peer that connects again has given up the connection before.
        if let Some(before) = self.visitors.remove(&peer) {
            self.swarm.close_connection(before.connection);
        }
        match self.make_room(visit.host()) {
            true => drop(self.visitors.insert(peer, visit)),
            false => drop(self.swarm.close_connection(id)),
        }
    }

    /// Whether another visitor from this host may wait. If too many do, the host with the most gives up its oldest.
    fn make_room(&mut self, from: Option<IpAddr>) -> bool {
        let mut waiting = BTreeMap::<Option<IpAddr>, usize>::new();
        for visit in self.visitors.values() {
            *waiting.entry(visit.host()).or_default() += 1;
        }
        let own = waiting.get(&from).copied().unwrap_or(0);
        let taken = self.neighbours.values().filter_map(|one| one.visits_from());
        let taken = taken.filter(|at| host(at.ip()) == from).count();
        if from.is_some() && (own >= WAITING_PER_HOST || own + taken >= PER_HOST) {
            return false;
        }
        if self.visitors.len() < MAX_VISITORS {
            return true;
        }
        let most = waiting.into_iter().max_by_key(|(_, count)| *count);
        let most = most
            .filter(|(_, count)| *count > own + 1)
            .map(|(host, _)| host);
        let theirs = self
            .visitors
            .iter()
            .filter(|(_, one)| Some(one.host()) == most);
        let oldest = theirs
            .min_by_key(|(_, one)| one.until)
            .map(|(peer, _)| *peer);
        let gone = oldest.and_then(|peer| self.visitors.remove(&peer));
        gone.map(|visit| self.swarm.close_connection(visit.connection))
            .is_some()
    }

    /// Tells the driver of the visitors whose turn it is.
    pub(super) async fn knock(&mut self) {
        let now = Instant::now();
        let mut due = Vec::new();
        for (&peer, visit) in &mut self.visitors {
            if visit.knock_at <= now {
                visit.knock_at = now + KNOCK_EVERY;
                due.push(peer);
            }
        }
        for peer in due {
            self.tell(TransportEvent::Visitor(peer)).await;
        }
    }

    /// A connected peer says which protocols it speaks. If it is a visitor, they decide whether the driver hears of it.
    pub(super) fn identified(&mut self, id: ConnectionId, spoken: &[StreamProtocol]) {
        let visit = self
            .visitors
            .values_mut()
            .find(|visit| visit.connection == id);
        let Some(visit) = visit.filter(|visit| visit.streams.is_empty()) else {
            return;
        };
        visit.knock_at = match self.protocols.iter().any(|name| spoken.contains(name)) {
            true => Instant::now(),
            false => visit.until,
        };
    }
}
