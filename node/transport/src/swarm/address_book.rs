//! The addresses of other peers.

use hamlet_overlay::base::identity::PeerId;
use libp2p::Multiaddr;
use std::collections::{BTreeMap, VecDeque};

/// How many peers that are no founders the address book holds; then the oldest is forgotten.
const MAX_LEARNED: usize = 1024;
/// How many addresses of one peer it holds: those that it learned last, and any that were named.
const MAX_EACH: usize = 6;

/// The addresses of peers. Founders stay in it for ever.
#[derive(Default)]
pub struct AddressBook {
    known: BTreeMap<PeerId, Vec<Multiaddr>>,
    /// The addresses that the operator has named: those of founders and contacts.
    named: BTreeMap<PeerId, Vec<Multiaddr>>,
    /// Those who are no founders, the oldest first.
    learned: VecDeque<PeerId>,
}

impl AddressBook {
    /// The book with the founders in it.
    pub fn new(founders: BTreeMap<PeerId, Vec<Multiaddr>>) -> AddressBook {
        AddressBook {
            known: founders.clone(),
            named: founders,
            learned: VecDeque::new(),
        }
    }

    /// The known addresses of a peer.
    pub fn of(&self, peer: PeerId) -> Vec<Multiaddr> {
        self.known.get(&peer).cloned().unwrap_or_default()
    }

    /// Whether the operator has named this address for a peer.
    pub fn is_named(&self, peer: PeerId, address: &Multiaddr) -> bool {
        self.named
            .get(&peer)
            .is_some_and(|all| all.contains(address))
    }

    /// A peer can be reached there from now on; what was known before is tried after that. Gives all.
    pub fn learn(&mut self, peer: PeerId, mut addresses: Vec<Multiaddr>) -> Vec<Multiaddr> {
        for old in self.of(peer) {
            if !addresses.contains(&old) {
                addresses.push(old);
            }
        }
        let mut places = 0..MAX_EACH;
        addresses.retain(|address| places.next().is_some() || self.is_named(peer, address));
        if self.known.insert(peer, addresses.clone()).is_some() {
            return addresses;
        }
        self.learned.push_back(peer);
        if self.learned.len() > MAX_LEARNED
            && let Some(oldest) = self.learned.pop_front()
        {
            self.known.remove(&oldest);
        }
        addresses
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_named_address_is_never_displaced() {
        let at = |port: u16| {
            format!("/ip4/192.0.2.1/tcp/{port}")
                .parse::<Multiaddr>()
                .unwrap()
        };
        let founder = PeerId([1; 32]);
        let mut book = AddressBook::new(BTreeMap::from([(founder, vec![at(1)])]));
        let known = book.learn(founder, (2..20).map(at).collect());
        assert_eq!((known.len(), known.last()), (MAX_EACH + 1, Some(&at(1))));
    }

    #[test]
    fn founders_stay_and_others_are_forgotten_in_their_turn() {
        let peer = |number: u16| {
            let mut id = [0; 32];
            id[..2].copy_from_slice(&number.to_le_bytes());
            PeerId(id)
        };
        let address: Vec<Multiaddr> = vec!["/ip4/192.0.2.1/tcp/1".parse().unwrap()];
        let mut book = AddressBook::new(BTreeMap::from([(peer(0), address.clone())]));
        for number in 0..=MAX_LEARNED as u16 + 1 {
            book.learn(peer(number), address.clone());
        }
        assert_eq!(book.of(peer(0)), address);
        assert_eq!(book.of(peer(1)), []);
        assert_eq!(book.of(peer(2)), address);
        assert_eq!(book.known.len(), MAX_LEARNED + 1);
        // The newest is tried first, and the old one still known.
        let moved: Vec<Multiaddr> = vec!["/ip4/192.0.2.2/tcp/1".parse().unwrap()];
        let both = [moved.clone(), address].concat();
        assert_eq!(book.learn(peer(0), moved.clone()), both);
        assert_eq!(book.learn(peer(0), moved), both);
    }
}
