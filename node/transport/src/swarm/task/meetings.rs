//! How the swarm's task takes part in hole punching and relaying: by [circuits](circuit), and with earlier versions by
//! [meetings](meeting).

use super::Task;
use crate::{
    TransportKind,
    swarm::{
        build::{address, ip_socket, kind},
        identity,
        nat::{
            circuit::{self, End, Event, Pair, Punch},
            lan::is_local,
            meeting::{self, Heard, Meeting},
        },
        neighbour::Introduction,
    },
};
use hamlet_overlay::base::identity::PeerId;
use libp2p::{
    Multiaddr,
    multiaddr::Protocol,
    swarm::dial_opts::{DialOpts, PeerCondition},
};
use rand_core::Rng;
use std::net::SocketAddr;
use tokio::sync::oneshot;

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
                if self.punch(punch, None, false) {
                    let _ = answer.send(());
                }
            }
            Event::Accepted(punch) => drop(self.punch(punch, None, true)),
            Event::Met(by, meeting) => self.meet(by, &meeting, true),
            Event::Ready {
                punch,
                end,
                has_asked,
            } => self.use_circuit(punch, end, has_asked),
        }
    }

    pub(super) fn hear(&mut self, heard: Heard) {
        match heard {
            Heard::Wanted { by, peer, answer } => self.bring_together(by, peer, answer),
            Heard::Invited(by, meeting) => self.meet(by, &meeting, false),
        }
    }

    /// Where a directly connected peer is now, and the same if its datagrams come from there.
    fn locate(&self, peer: PeerId) -> Option<(SocketAddr, Option<SocketAddr>)> {
        let neighbour = self.neighbours.get(&peer)?;
        let seen = neighbour.seen_at()?;
        let first = ip_socket(seen)?;
        Some(match kind(seen) {
            TransportKind::Tcp => (first, None),
            TransportKind::Quic => {
                let now = self
                    .endpoints
                    .migrated(neighbour.name, first)
                    .unwrap_or(first);
                (now, Some(now))
            }
        })
    }

    /// Relays between two peers, if both are connected directly and there is room.
    fn pair(&mut self, asker: PeerId, wanted: PeerId, circuit: bool) -> Option<Pair> {
        let gate = self.relays.as_ref().filter(|_| asker != wanted)?.gate();
        Some(Pair {
            name: identity::to_libp2p(wanted)?,
            seen: [self.locate(asker)?.1, self.locate(wanted)?.1],
            place: self.places.take((asker, wanted, circuit))?,
            gate,
        })
    }

    /// Dials a peer that dials this one at the same moment. A relay of the first version has a `port` that leads to it. Returns
    /// whether a connection is wanted.
    fn punch(&mut self, punch: Punch, port: Option<SocketAddr>, has_asked: bool) -> bool {
        let Punch { relay, peer, seen } = punch;
        let relay_name = self.neighbours.get(&relay).map(|one| one.name);
        let (Some(relay_name), Some(neighbour)) = (relay_name, self.neighbours.get_mut(&peer))
        else {
            return false;
        };
        // Both sides may have asked at once.
        let is_under_way = port.is_none() && neighbour.is_punching(seen);
        if !neighbour.meet(Introduction {
            by: relay,
            seen,
            port,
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
        let mut addresses = self.dialable(addresses);
        addresses.extend(port.map(|at| {
            quic(at)
                .with(Protocol::P2p(relay_name))
                .with(Protocol::P2pCircuit)
        }));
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

    /// Brings two peers together of which one knows only the first version. For that they have to reach any port of this host.
    fn bring_together(&mut self, asker: PeerId, wanted: PeerId, answer: oneshot::Sender<Meeting>) {
        let (Some((one, one_seen)), Some((other, other_seen)), Some(name)) = (
            self.locate(asker),
            self.locate(wanted),
            identity::to_libp2p(wanted),
        ) else {
            return;
        };
        let Some(relays) = self.relays.as_mut().filter(|_| self.outside.is_open()) else {
            return;
        };
        let Some([to_asker, to_wanted]) = relays.open([asker, wanted], [one.ip(), other.ip()])
        else {
            return;
        };
        tracing::debug!(%asker, %wanted, "bringing two peers together");
        let control = self.control.clone();
        tokio::spawn(async move {
            let meeting = Meeting {
                peer: asker,
                seen: one_seen,
                relay: to_wanted,
            };
            // Peers from before hole punching do not come.
            if meeting::invite(control, name, meeting).await.is_ok() {
                // The asker may have gone.
                let _ = answer.send(Meeting {
                    peer: wanted,
                    seen: other_seen,
                    relay: to_asker,
                });
            }
        });
    }

    fn meet(&mut self, by: PeerId, meeting: &Meeting, has_asked: bool) {
        if let Some((host, _)) = self.locate(by) {
            let punch = Punch {
                relay: by,
                peer: meeting.peer,
                seen: meeting.seen,
            };
            self.punch(
                punch,
                Some(SocketAddr::new(host.ip(), meeting.relay)),
                has_asked,
            );
        }
    }
}
