//! How the swarm's task takes the events of connections.

use super::Task;
use crate::{
    TransportEvent,
    counters::{OtherVersion, add},
    swarm::{
        build::{BehaviourEvent, kind},
        identity,
        neighbour::{Dialer, Neighbour},
        version,
    },
};
use hamlet_overlay::base::identity::PeerId;
use libp2p::{
    Multiaddr, StreamProtocol,
    core::{ConnectedPoint, Endpoint},
    identify,
    metrics::Recorder,
    swarm::{ConnectionId, DialError, ListenError, SwarmEvent},
};

impl Task {
    pub(super) async fn swarm_event(&mut self, event: SwarmEvent<BehaviourEvent>) {
        if let Some(metrics) = &self.metrics {
            metrics.record(&event);
        }
        match event {
            SwarmEvent::ConnectionEstablished {
                peer_id,
                connection_id,
                endpoint,
                ..
            } => self.established(peer_id, connection_id, &endpoint).await,
            SwarmEvent::ConnectionClosed {
                peer_id,
                connection_id,
                cause,
                num_established,
                ..
            } => {
                add(&self.inbox.counters.connections_closed, 1);
                let Some(peer) = identity::from_libp2p(&peer_id) else {
                    return;
                };
                tracing::debug!(%peer, cause = cause.map(tracing::field::display), "a connection is closed");
                self.twin.suspect();
                if num_established == 0 {
                    self.outside.forget(peer);
                }
                self.closed(peer, connection_id).await;
            }
            SwarmEvent::OutgoingConnectionError {
                error: DialError::LocalPeerId { address },
                ..
            } => self.twin.meet(true, &address),
            SwarmEvent::IncomingConnectionError {
                error: ListenError::LocalPeerId { address },
                ..
            } => self.twin.meet(false, &address),
            SwarmEvent::OutgoingConnectionError {
                peer_id: Some(name),
                error,
                connection_id,
            } => self.dial_failed(&name, connection_id, &error),
            SwarmEvent::IncomingConnectionError { error, .. } => {
                if let ListenError::Denied { cause } = &error {
                    tracing::debug!(%cause, "refused a connection");
                    add(&self.inbox.counters.strangers_refused, 1);
                } else {
                    tracing::debug!(%error, "an incoming connection failed");
                }
            }
            SwarmEvent::Behaviour(BehaviourEvent::Identify(identify::Event::Received {
                peer_id,
                info,
                connection_id,
            })) => {
                self.identified(connection_id, &info.protocols);
                if let Some(peer) = identity::from_libp2p(&peer_id) {
                    self.compare_version(peer, &info.protocols);
                }
                // Nobody answers at the port of a protocol with which this peer only dials.
                let seen = kind(&info.observed_addr);
                let listens = self.listens.iter().any(|(kind, _)| *kind == seen);
                let seen = identity::from_libp2p(&peer_id)
                    .filter(|_| listens)
                    .and_then(|peer| self.outside.hear(peer, info.observed_addr));
                if let Some(seen) = seen {
                    self.tell(TransportEvent::Seen(seen)).await;
                }
            }
            SwarmEvent::ListenerClosed {
                addresses, reason, ..
            } => tracing::error!(?addresses, ?reason, "a listener has closed"),
            SwarmEvent::ListenerError { error, .. } => {
                tracing::warn!(%error, "a listener reports an error");
            }
            _ => {}
        }
    }

    /// Takes note of whether a connected peer that takes these protocols runs another version.
    fn compare_version(&mut self, peer: PeerId, spoken: &[StreamProtocol]) {
        let Some(is_newer) = version::is_newer(spoken, Some(&self.protocols)) else {
            return self.other_versions.forget(peer);
        };
        let neighbour = self.neighbours.get(&peer);
        let other = OtherVersion {
            peer,
            is_newer,
            is_wanted: neighbour.is_some(),
        };
        let visitor = self.visitors.get(&peer).map(|visit| &visit.remote);
        let address = neighbour.and_then(Neighbour::seen_at).or(visitor);
        self.other_versions.note(other, address);
    }

    pub(super) fn report_other_versions(&mut self) {
        let is_connected = |peer| {
            self.neighbours
                .get(&peer)
                .is_some_and(Neighbour::is_connected)
        };
        let peers = self.other_versions.list(is_connected);
        self.inbox.counters.set_other_versions(peers);
    }

    async fn established(
        &mut self,
        name: libp2p::PeerId,
        id: ConnectionId,
        endpoint: &ConnectedPoint,
    ) {
        let peer = identity::from_libp2p(&name);
        let known = peer.and_then(|peer| self.neighbours.get(&peer));
        match (peer, known) {
            (Some(peer), Some(neighbour)) if !neighbour.punished => {
                tracing::debug!(%peer, address = %endpoint.get_remote_address(), "connected");
                let remote = endpoint.get_remote_address().clone();
                self.take_up(peer, id, has_dialled(endpoint), remote);
            }
            (Some(peer), None) if self.open => self.visit(peer, id, endpoint),
            // It has another kind of key, or was released while the connection was being made.
            _ => drop(self.swarm.close_connection(id)),
        }
    }

    /// Takes note of a connection with a wanted peer.
    pub(super) fn take_up(
        &mut self,
        peer: PeerId,
        id: ConnectionId,
        dialed: bool,
        remote: Multiaddr,
    ) {
        let Some(neighbour) = self.neighbours.get_mut(&peer) else {
            return;
        };
        add(&self.inbox.counters.connections_made, 1);
        let dialer = match dialed == neighbour.leads {
            true => Dialer::Lower,
            false => Dialer::Higher,
        };
        let surplus = neighbour.connected(id, dialer, remote);
        // Streams open on any connection; where one is being closed, the session begins once it is gone.
        let ready = neighbour.link.is_none() && surplus.is_empty();
        for id in surplus {
            self.swarm.close_connection(id);
        }
        if ready {
            self.lead(peer);
        }
    }

    async fn closed(&mut self, peer: PeerId, id: ConnectionId) {
        self.visitors.retain(|_, visit| visit.connection != id);
        let Some(neighbour) = self.neighbours.get_mut(&peer) else {
            return;
        };
        let was_known = neighbour.disconnected(id);
        let left = neighbour.is_connected();
        if was_known && !left && !neighbour.punished {
            neighbour.failed(&mut self.random);
        }
        // The session's streams may have been on the connection that is gone: the side that leads begins
        // anew, and the other side hears of it.
        if !left || neighbour.leads {
            self.take_down(peer).await;
        }
        if left {
            self.lead(peer);
        }
    }
}

/// Whether this side began the handshake. Both ends of a circuit dial it, one in the role of the listener.
pub(super) fn has_dialled(endpoint: &ConnectedPoint) -> bool {
    matches!(
        endpoint,
        ConnectedPoint::Dialer {
            role_override: Endpoint::Dialer,
            ..
        }
    )
}
