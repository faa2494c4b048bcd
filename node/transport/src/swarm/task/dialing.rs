//! When and at which addresses the swarm's task dials.

use super::{ASK_EVERY, ASKED, Found, LOST, Task};
use crate::{
    TransportKind,
    counters::add,
    swarm::{
        build::{self, kind},
        identity, names,
        neighbour::{Dial, Neighbour},
    },
};
use hamlet_overlay::base::identity::PeerId;
use libp2p::{
    Multiaddr,
    swarm::{
        ConnectionId, DialError,
        dial_opts::{DialOpts, PeerCondition},
    },
};
use std::{collections::BTreeSet, num::NonZeroU8};
use tokio::time::Instant;

impl Task {
    /// Does what is due.
    pub(super) fn attempt(&mut self) {
        let now = Instant::now();
        if self.twin.looks(now) {
            let options = DialOpts::peer_id(*self.swarm.local_peer_id())
                .addresses(self.addresses.of(self.me))
                .override_dial_concurrency_factor(NonZeroU8::MIN)
                .build();
            if let Err(error) = self.swarm.dial(options) {
                tracing::debug!(%error, "cannot dial the own addresses");
            }
        }
        self.twin.count(now, &self.inbox.counters);
        let over = self.visitors.extract_if(.., |_, visit| visit.until <= now);
        for (_, visit) in over {
            self.swarm.close_connection(visit.connection);
        }
        let due: Vec<PeerId> = self
            .neighbours
            .iter()
            .filter(|(_, neighbour)| neighbour.due().is_some_and(|due| due <= now))
            .map(|(&peer, _)| peer)
            .collect();
        for peer in due {
            let Some(neighbour) = self.neighbours.get_mut(&peer) else {
                continue;
            };
            if neighbour.seeks_way(now) {
                match neighbour.is_dialled_by_tcp() {
                    true => self.try_quic(peer),
                    false => self.ask_for_relay(peer),
                }
            } else if neighbour.next_attempt().is_none_or(|at| at > now) {
                continue;
            } else if neighbour.punished {
                neighbour.punished = false;
                self.swarm.behaviour_mut().allow(neighbour.name);
            } else if neighbour.is_connected() {
                self.lead(peer);
            } else {
                self.dial(peer);
            }
        }
    }

    fn dial(&mut self, peer: PeerId) {
        let Some(neighbour) = self.neighbours.get_mut(&peer) else {
            return;
        };
        let addresses = neighbour.addresses.clone();
        if !names::are_there(&addresses) {
            return self.dial_at(peer, addresses);
        }
        neighbour.dials(Dial::Resolving);
        let (named, others) =
            (addresses.into_iter()).partition(|one| self.addresses.is_named(peer, one));
        let found = self.found_sender.clone();
        tokio::spawn(async move {
            let (named, others) = tokio::join!(names::look_up(named), names::look_up(others));
            // The swarm's task may have ended meanwhile.
            let _ = found.send((peer, [named, others])).await;
        });
    }

    /// The names in a peer's addresses are looked up.
    pub(super) fn found(&mut self, (peer, [named, others]): Found) {
        self.lan.trust(&named);
        let neighbour = self.neighbours.get_mut(&peer);
        if neighbour.is_some_and(|one| one.dial_ended(Dial::Resolving)) {
            self.dial_at(peer, [others, named].concat());
        }
    }

    fn dial_at(&mut self, peer: PeerId, addresses: Vec<Multiaddr>) {
        let Some(name) = self.neighbours.get(&peer).map(|one| one.name) else {
            return;
        };
        let (addresses, is_alone) = (self.dialable(addresses), self.is_alone());
        let has_none = addresses.is_empty();
        let dial = self.dial_all(name, addresses, PeerCondition::Disconnected);
        match (self.neighbours.get_mut(&peer), dial) {
            (Some(neighbour), Some(id)) => neighbour.dials(Dial::UnderWay(id)),
            (Some(neighbour), None) if has_none => {
                neighbour.needs_relay(is_alone, &mut self.random)
            }
            (Some(neighbour), None) => neighbour.unreached(is_alone, &mut self.random),
            (None, _) => {}
        }
    }

    /// Dials a peer by QUIC beside its connection by TCP.
    fn try_quic(&mut self, peer: PeerId) {
        let Some(neighbour) = self
            .neighbours
            .get(&peer)
            .filter(|_| self.prefer == TransportKind::Quic)
        else {
            return;
        };
        // The address that TCP reached stands for names, which would have to be looked up.
        let host = neighbour
            .seen_at()
            .and_then(build::ip_socket)
            .map(|at| at.ip());
        let quic = neighbour
            .addresses
            .iter()
            .filter(|one| kind(one) == TransportKind::Quic);
        let quic = quic.filter_map(|one| one.replace(0, |_| host.map(Into::into)));
        let (name, quic) = (neighbour.name, quic.collect::<BTreeSet<_>>());
        if !quic.is_empty() {
            self.dial_all(name, quic.into_iter().collect(), PeerCondition::Always);
        }
    }

    /// Those of a peer's addresses that may lead to it from here.
    pub(super) fn dialable(&mut self, addresses: Vec<Multiaddr>) -> Vec<Multiaddr> {
        let mut addresses = (self.lan).dialable(addresses, |ip| self.outside.is_seen_at(ip));
        addresses.retain(|address| !leads_back(address, &self.listens));
        addresses
    }

    pub(super) fn dial_all(
        &mut self,
        name: libp2p::PeerId,
        addresses: Vec<Multiaddr>,
        condition: PeerCondition,
    ) -> Option<ConnectionId> {
        let options = DialOpts::peer_id(name)
            .condition(condition)
            .addresses(addresses)
            // At once, and each in its time: some may be out of date.
            .override_dial_concurrency_factor(NonZeroU8::MAX);
        let neighbour = identity::from_libp2p(&name).and_then(|peer| self.neighbours.get(&peer));
        let options = match neighbour.is_some_and(Neighbour::tries_new_port) {
            true => options.allocate_new_port().build(),
            false => options.build(),
        };
        let id = options.connection_id();
        let dialled = self.swarm.dial(options);
        dialled
            .inspect_err(|error| tracing::debug!(%name, %error, "cannot dial"))
            .ok()
            .map(|()| id)
    }

    pub(super) fn dial_failed(
        &mut self,
        name: &libp2p::PeerId,
        id: ConnectionId,
        error: &DialError,
    ) {
        let Some(peer) = identity::from_libp2p(name) else {
            return;
        };
        let is_alone = self.is_alone();
        let Some(neighbour) = self.neighbours.get_mut(&peer) else {
            return;
        };
        let is_own = neighbour.dial_ended(Dial::UnderWay(id));
        tracing::debug!(%peer, %error, "a dial failed");
        add(&self.inbox.counters.dials_failed, 1);
        if is_own && !neighbour.is_connected() {
            neighbour.unreached(is_alone, &mut self.random);
            self.ask_for_address();
        }
    }

    /// Several peers can neither be reached nor reach this one any more: the NAT in between may have another address, at
    /// which connections live on that this side has dialled. Only a new connection tells which one, so some are made anew.
    fn ask_for_address(&mut self) {
        let lost = self.neighbours.values().filter(|one| one.is_lost()).count();
        let is_soon = (self.asked_at).is_some_and(|at| at.elapsed() < ASK_EVERY);
        if lost < LOST || is_soon || !self.outside.is_behind_nat() {
            return;
        }
        self.asked_at = Some(Instant::now());
        let dialled = self.neighbours.values().filter_map(Neighbour::dialled);
        let some: Vec<ConnectionId> = dialled.take(ASKED).collect();
        for connection in some {
            self.swarm.close_connection(connection);
        }
    }
}

/// Whether an address leads to one of these listeners of this host. Hosts on other networks often have the same
/// private address as this one.
fn leads_back(address: &Multiaddr, listens: &[(TransportKind, u16)]) -> bool {
    build::ip_socket(address).is_some_and(|there| {
        listens.contains(&(kind(address), there.port()))
            && build::ip_towards(there).is_ok_and(|here| here == there.ip())
    })
}
