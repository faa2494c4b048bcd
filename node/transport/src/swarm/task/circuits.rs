//! How the swarm's task takes part in hole punching and relaying, by [circuits](circuit).

use super::Task;
use crate::{
    TransportKind,
    swarm::{
        build::{address, ip_socket, kind},
        identity,
        nat::{
            circuit::{self, End, Event, Pair, Punch},
            lan::is_local,
        },
        neighbour::Introduction,
    },
};
use hamlet_overlay::base::identity::PeerId;
use libp2p::{
    Multiaddr,
    swarm::dial_opts::{DialOpts, PeerCondition},
};
use rand_core::Rng;
use std::net::SocketAddr;

/// How many connected peers are asked, one after the other.
const ASKED: usize = 8;

impl Task {
    /// Asks some connected peers to be the relay to one that does not answer, or is not connected directly.
    pub(super) fn ask_for_relay(&mut self, wanted: PeerId) {
        let Some(neighbour) = self.neighbours.get(&wanted) else {
            return;
        };
        let relays = self.neighbours.iter().filter_map(|(&peer, one)| {
            let seen = one.seen_at()?;
            // Over TCP, or from within the LAN, a relay does not see which port the NAT gives to datagrams.
            let is_blind = kind(seen) == TransportKind::Tcp || is_local(ip_socket(seen)?.ip());
            // One that did not help comes last, so that none can keep two peers apart.
            Some((
                neighbour.asked_at(peer),
                is_blind,
                self.random.next_u32(),
                peer,
            ))
        });
        let mut relays: Vec<_> = relays.collect();
        relays.sort_unstable();
        let relays = relays
            .into_iter()
            .take(ASKED)
            .map(|(.., peer)| peer)
            .collect();
        let wanted = (wanted, !neighbour.is_connected());
        tokio::spawn(circuit::ask(
            self.control.clone(),
            relays,
            wanted,
            self.circuit_sender.clone(),
        ));
    }

    pub(super) fn circuit_event(&mut self, event: Event) {
        // Whoever waits for an answer may have timed out.
        match event {
            Event::Asked {
                by,
                peer,
                circuit,
                answer,
            } => {
                if let Some(pair) = self.pair(by, peer, circuit) {
                    let _ = answer.send(pair);
                }
            }
            Event::Called(punch, answer) => {
                if self.punch(punch, false) {
                    let _ = answer.send(());
                }
            }
            Event::Accepted(punch) => drop(self.punch(punch, true)),
            Event::Ready {
                punch,
                end,
                has_asked,
            } => self.use_circuit(punch, end, has_asked),
        }
    }

    /// Where the datagrams of a directly connected peer come from now; `Some(None)` if it is connected by TCP.
    fn locate(&self, peer: PeerId) -> Option<Option<SocketAddr>> {
        let neighbour = self.neighbours.get(&peer)?;
        let seen = neighbour.seen_at()?;
        let first = ip_socket(seen)?;
        let now = || {
            self.endpoints
                .migrated(neighbour.name, first)
                .unwrap_or(first)
        };
        Some((kind(seen) == TransportKind::Quic).then(now))
    }

    /// Relays between two peers, if both are connected directly and there is room.
    fn pair(&mut self, asker: PeerId, wanted: PeerId, circuit: bool) -> Option<Pair> {
        let gate = self.gate.clone().filter(|_| asker != wanted)?;
        Some(Pair {
            name: identity::to_libp2p(wanted)?,
            seen: [self.locate(asker)?, self.locate(wanted)?],
            place: self.places.take((asker, wanted, circuit))?,
            gate,
        })
    }

    /// Dials a peer that dials this one at the same moment. Returns whether a connection is wanted.
    fn punch(&mut self, punch: Punch, has_asked: bool) -> bool {
        let Punch { relay, peer, seen } = punch;
        let is_known = self.neighbours.contains_key(&relay);
        let Some(neighbour) = self.neighbours.get_mut(&peer).filter(|_| is_known) else {
            return false;
        };
        // Both sides may have asked at once.
        let is_under_way = neighbour.is_punching(seen);
        if !neighbour.introduce(Introduction {
            by: relay,
            seen,
            has_asked,
        }) {
            return false;
        }
        tracing::debug!(%peer, %relay, ?seen, "hole punching");
        let quic = |at| address(TransportKind::Quic, at);
        let mut addresses: Vec<Multiaddr> = neighbour.addresses.clone();
        addresses.extend(
            seen.map(quic)
                .filter(|seen| !neighbour.addresses.contains(seen)),
        );
        let name = neighbour.name;
        let addresses = self.dialable(addresses);
        if !is_under_way {
            self.dial_all(name, addresses, PeerCondition::Always);
        }
        true
    }

    /// Connects over a circuit, unless hole punching has succeeded.
    fn use_circuit(&mut self, punch: Punch, end: End, has_asked: bool) {
        let neighbour = self
            .neighbours
            .get(&punch.peer)
            .filter(|one| match has_asked {
                true => !one.is_connected(),
                false => one.seen_at().is_none(),
            });
        let (Some(neighbour), Some(relay)) = (neighbour, identity::to_libp2p(punch.relay)) else {
            return;
        };
        let options = DialOpts::peer_id(neighbour.name).condition(PeerCondition::Always);
        let options = if has_asked {
            options
        } else {
            options.override_role()
        };
        let dial = |address| self.swarm.dial(options.addresses(vec![address]).build());
        if let Err(error) = self.circuits.with(relay, end, dial) {
            tracing::debug!(peer = %punch.peer, %error, "cannot use a circuit");
        }
    }
}
