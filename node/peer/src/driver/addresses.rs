//! Where others can reach this peer, and when they have to be told.

use super::Origin;
use hamlet_overlay::network::card::{MAX_ADDRESS_BYTES, MAX_ADDRESSES};
use hamlet_transport::{
    Route, Way,
    swarm::{dialled, is_local, is_loopback, on_own_network, socket_of},
};
use std::{collections::BTreeSet, net::IpAddr};

/// How many hosts that reached this peer are counted.
const COUNTED: usize = 16;

/// What this peer knows of its own addresses.
pub(super) struct Reach {
    /// Where others see it, and what the NAT forwards to it on request.
    pub seen_at: Vec<String>,
    pub forwarded: Vec<String>,
    /// Hosts on the Internet that have dialled it with success: by QUIC, and by TCP.
    inbound: [BTreeSet<IpAddr>; 2],
    /// Its addresses on the host's own network when it started.
    first: Vec<String>,
    /// The same when `inbound` began to count: a port that was forwarded to those does not lead here any more.
    counted_at: Vec<String>,
    /// What others were told last.
    told: Vec<String>,
}

impl Reach {
    pub fn new(origin: &Origin) -> Reach {
        Reach {
            seen_at: Vec::new(),
            forwarded: Vec::new(),
            inbound: Default::default(),
            first: origin.local_addresses(),
            counted_at: origin.local_addresses(),
            told: Vec::new(),
        }
    }

    /// A connection was made.
    pub fn note(&mut self, route: &Route) {
        let hosts = &mut self.inbound[usize::from(is_tcp(&route.address))];
        if route.way == Way::Accepted && hosts.len() < COUNTED {
            hosts.extend(
                socket_of(&route.address)
                    .map(|at| at.ip())
                    .filter(|ip| !is_local(*ip)),
            );
        }
    }

    /// How many hosts on the Internet have reached it by QUIC, and by TCP.
    pub fn inbound_hosts(&self) -> [usize; 2] {
        self.inbound.each_ref().map(BTreeSet::len)
    }

    /// Others know nothing of what they were told.
    pub fn forget_told(&mut self) {
        self.told.clear();
    }

    /// The addresses to tell others now, if they do not know them.
    pub fn news(&mut self, origin: &Origin) -> Option<Vec<String>> {
        let near = origin.local_addresses();
        if near != self.counted_at {
            (self.counted_at, self.inbound) = (near, Default::default());
        }
        let addresses = match origin.config.addresses.is_empty() {
            true => self.found(origin)?,
            false => fitting(origin.config.addresses.clone()),
        };
        (!addresses.is_empty() && addresses != self.told).then(|| {
            self.told.clone_from(&addresses);
            addresses
        })
    }

    /// All addresses, unless the genesis or the peer's card has them.
    fn found(&self, origin: &Origin) -> Option<Vec<String>> {
        let outside = [&self.forwarded[..], &self.seen_at].concat();
        let founder = origin.config.network.founder(origin.me);
        let published = founder.map_or(&[][..], |me| &me.addresses);
        let near = origin.local_addresses();
        let known = if founder.is_some() {
            published
        } else {
            &self.first
        };
        let is_known = |address| known.contains(address) || is_loopback(address);
        if self.told.is_empty() && near == self.first && outside.iter().all(is_known) {
            return None;
        }
        // Local addresses are for others behind the same NAT, which may not lead back in.
        let mut addresses = [&outside[..], &near, published].concat();
        addresses.retain(|address| !is_loopback(address));
        addresses.sort_by_key(|address| is_tcp(address));
        Some(fitting(addresses))
    }
}

impl Origin {
    /// The addresses of the listeners on the host's own network, those for QUIC first.
    pub(super) fn local_addresses(&self) -> Vec<String> {
        // A peer that listens on all addresses names the one on the way to the founders. Names would have to be looked up.
        let founders = self.config.network.genesis().founders.iter();
        let mut there = founders
            .flat_map(|founder| &founder.addresses)
            .filter(|one| one.starts_with("/ip"));
        let there = there
            .find(|one| !is_loopback(one))
            .map_or(ELSEWHERE, String::as_str);
        let near = self
            .listening
            .iter()
            .filter_map(|one| on_own_network(one, there));
        let mut near: Vec<String> = near.collect();
        if near.is_empty() {
            near.extend(self.listening.iter().map(|one| dialled(one)));
        }
        near.sort_by_key(|address| is_tcp(address));
        near
    }
}

/// An address that takes the default route.
const ELSEWHERE: &str = "/ip4/192.0.2.1/tcp/9";

fn is_tcp(address: &str) -> bool {
    address.contains("/tcp/")
}

/// The first of these addresses that fit into a record, each once.
pub(super) fn fitting(mut addresses: Vec<String>) -> Vec<String> {
    let mut all = BTreeSet::new();
    addresses.retain(|one| one.len() <= MAX_ADDRESS_BYTES && all.insert(one.clone()));
    addresses.truncate(MAX_ADDRESSES);
    addresses
}
