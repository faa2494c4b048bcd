//! This peer's public address, as observed by the peers it is connected to. Behind NAT it cannot know that itself.
//!
//! An address counts once at least two peers, and a third of all that report one, observe it: some may be Byzantine, and a
//! symmetric NAT has no address that others could use.

use crate::swarm::multiaddress::{ip_socket, ip_towards};
use hamlet_overlay::base::identity::PeerId;
use libp2p::Multiaddr;
use std::{collections::BTreeMap, net::IpAddr};

/// The fewest peers that have to see an address.
const WITNESSES: usize = 2;
/// The most peers that are listened to, and the most addresses that count.
const MAX_WITNESSES: usize = 256;
const MAX_ADDRESSES: usize = 2;

/// What other peers say.
#[derive(Default)]
pub struct Outside {
    said: BTreeMap<PeerId, Multiaddr>,
    /// The addresses that counted last.
    known: Vec<Multiaddr>,
}

impl Outside {
    /// A connected peer says how it sees this one. Gives the addresses that count from now on, if they are others than before.
    pub fn hear(&mut self, from: PeerId, address: Multiaddr) -> Option<Vec<String>> {
        // Connections have no names: whoever says one wants it looked up.
        ip_socket(&address)?;
        if self.said.len() < MAX_WITNESSES || self.said.contains_key(&from) {
            self.said.insert(from, address);
        }
        let mut votes: BTreeMap<&Multiaddr, usize> = BTreeMap::new();
        for address in self.said.values() {
            *votes.entry(address).or_default() += 1;
        }
        let enough = WITNESSES.max(self.said.len().div_ceil(3));
        let mut seen: Vec<(usize, &Multiaddr)> = votes
            .into_iter()
            .filter(|(_, votes)| *votes >= enough)
            .map(|(address, votes)| (votes, address))
            .collect();
        seen.sort_by(|a, b| b.cmp(a));
        let mut seen: Vec<Multiaddr> = (seen.into_iter().take(MAX_ADDRESSES))
            .map(|(_, address)| address.clone())
            .collect();
        // Which of two is seen by more may change all the time.
        seen.sort();
        if seen.is_empty() || seen == self.known {
            return None;
        }
        self.known = seen;
        Some(self.known.iter().map(Multiaddr::to_string).collect())
    }

    /// Whether a NAT stands between this host and others.
    pub fn is_behind_nat(&self) -> bool {
        let there = self.known.first().and_then(ip_socket);
        // Of a host without any way out nothing is known.
        there.is_some_and(|there| ip_towards(there).is_ok_and(|own| own != there.ip()))
    }

    /// Whether any peer sees this one at this address.
    pub fn is_seen_at(&self, ip: IpAddr) -> bool {
        self.said
            .values()
            .filter_map(ip_socket)
            .any(|at| at.ip() == ip)
    }

    /// A peer is gone.
    pub fn forget(&mut self, peer: PeerId) {
        self.said.remove(&peer);
    }
}

/// Whether a peer at these addresses cannot dial this host: it would write to them from a private address, and a NAT in
/// between turns that into another one.
pub(crate) fn is_hidden_from(addresses: &[Multiaddr]) -> bool {
    let mut there = addresses.iter().filter_map(ip_socket);
    there.any(|there| !is_private(there.ip()) && ip_towards(there).is_ok_and(is_private))
}

/// Whether an address is one that every network may use for itself.
pub fn is_private(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(v4) => v4.is_loopback() || v4.is_private() || is_carrier_grade(ip),
        IpAddr::V6(ip) => ip.is_loopback() || ip.is_unique_local(),
    }
}

/// Whether it is in the shared address space of carrier-grade NAT (RFC 6598).
pub fn is_carrier_grade(ip: IpAddr) -> bool {
    matches!(ip, IpAddr::V4(ip) if matches!(ip.octets(), [100, 64..128, ..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(port: u16) -> Multiaddr {
        format!("/ip4/203.0.113.7/udp/{port}/quic-v1")
            .parse()
            .unwrap()
    }

    #[test]
    fn an_address_counts_once_enough_peers_see_it() {
        let mut outside = Outside::default();
        let peer = |number| PeerId([number; 32]);
        assert_eq!(outside.hear(peer(1), at(4)), None);
        assert_eq!(outside.hear(peer(1), at(4)), None);
        assert_eq!(outside.hear(peer(2), at(4)), Some(vec![at(4).to_string()]));
        // One report is not enough: it may be Byzantine.
        assert_eq!(outside.hear(peer(3), at(9)), None);
        // The NAT gives another port: the address is new once enough say so.
        assert_eq!(outside.hear(peer(1), at(5)), None);
        assert_eq!(outside.hear(peer(2), at(5)), Some(vec![at(5).to_string()]));
        outside.forget(peer(2));
        assert_eq!(outside.hear(peer(1), at(5)), None);
    }

    #[test]
    fn a_name_is_no_address_however_many_say_it() {
        let mut outside = Outside::default();
        let name: Multiaddr = "/dns4/slow.example/udp/1/quic-v1".parse().unwrap();
        for adversary in 1..9 {
            assert_eq!(outside.hear(PeerId([adversary; 32]), name.clone()), None);
        }
    }

    #[test]
    fn a_port_for_every_connection_is_no_address() {
        let mut outside = Outside::default();
        for port in 1..200 {
            assert_eq!(outside.hear(PeerId([port as u8; 32]), at(port)), None);
        }
    }
}
