//! Short numbers for peers, for pages and traces.

use hamlet_overlay::{base::identity::PeerId, network::genesis::Network};
use std::{
    collections::BTreeMap,
    sync::{Arc, PoisonError, RwLock},
};

/// A peer's number: founders first, in the order of the genesis, then the others in the order in which they were met.
pub type PeerNumber = usize;

/// The most numbers for peers that are not founders; pages do not show any others.
const MAX_MET: usize = 65_536;

/// The numbers of peers.
#[derive(Debug)]
pub struct PeerNumbers {
    network: Arc<Network>,
    /// The others, each with its place among them.
    met: RwLock<BTreeMap<PeerId, usize>>,
}

impl PeerNumbers {
    /// With numbers for the founders.
    pub fn new(network: Arc<Network>) -> PeerNumbers {
        PeerNumbers {
            network,
            met: RwLock::default(),
        }
    }

    pub fn network(&self) -> &Arc<Network> {
        &self.network
    }

    /// The peer's number, if it has one.
    pub fn number(&self, peer: PeerId) -> Option<PeerNumber> {
        let founders = &self.network.genesis().founders;
        let founder = founders.binary_search_by_key(&peer, |founder| founder.id);
        founder.ok().or_else(|| {
            let met = self.met.read().unwrap_or_else(PoisonError::into_inner);
            Some(founders.len() + met.get(&peer)?)
        })
    }

    /// Gives a number to each of these peers that has none.
    pub fn meet(&self, peers: impl IntoIterator<Item = PeerId>) {
        for peer in peers {
            if self.number(peer).is_none() {
                let mut met = self.met.write().unwrap_or_else(PoisonError::into_inner);
                let place = met.len();
                if place < MAX_MET {
                    met.entry(peer).or_insert(place);
                }
            }
        }
    }

    /// All peers, in the order of their numbers.
    pub fn peers(&self) -> Vec<PeerId> {
        let founders = self.network.genesis().founders.iter();
        let met = self.met.read().unwrap_or_else(PoisonError::into_inner);
        let in_order: BTreeMap<usize, PeerId> =
            met.iter().map(|(peer, place)| (*place, *peer)).collect();
        founders
            .map(|founder| founder.id)
            .chain(in_order.into_values())
            .collect()
    }
}
