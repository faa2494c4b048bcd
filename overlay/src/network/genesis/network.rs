//! A network as its genesis defines it.

use super::{Founder, Genesis, GenesisError, Parameters};
use crate::{
    base::{
        coding::Coder,
        hash::{Domain, Hash},
        identity::PeerId,
    },
    network::{
        admission::Admitted,
        cycle::Place,
        lineage::{Lineage, Numbers},
        roster::Roster,
        slots::Cluster,
    },
};
use std::{collections::BTreeSet, sync::Arc};

/// A checked genesis with everything that follows from it, or from the roster of a later term. Clones share it.
///
/// In a later term *founding clusters* are those with which that term began.
#[derive(Clone, Debug)]
pub struct Network {
    pub(super) id: Hash,
    pub(super) genesis: Arc<Genesis>,
    pub(super) admitted: Arc<Admitted>,
    pub(super) coder: Coder,
    pub(super) clusters: Arc<[Cluster]>,
    /// For each cycle, the clusters in order.
    pub(super) cycles: Arc<[Vec<usize>]>,
    pub(super) roster: Option<Arc<Roster>>,
}

impl Network {
    /// The network's identity.
    pub fn id(&self) -> Hash {
        self.id
    }

    /// The genesis itself.
    pub fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    /// A founder's entry in the genesis.
    pub fn founder(&self, peer: PeerId) -> Option<&Founder> {
        let founders = &self.genesis.founders;
        let place = founders.binary_search_by_key(&peer, |founder| founder.id);
        founders.get(place.ok()?)
    }

    /// The rule that says who is admitted.
    pub fn admitted(&self) -> &Arc<Admitted> {
        &self.admitted
    }

    /// The code of the network's `k` and `n`; its peers share tables and caches.
    pub fn coder(&self) -> &Coder {
        &self.coder
    }

    /// The parameters of the genesis.
    pub fn parameters(&self) -> &Parameters {
        &self.genesis.parameters
    }

    /// This network, if its identity is the one expected.
    pub fn expect(self, expected: Hash) -> Result<Network, GenesisError> {
        match self.id == expected {
            true => Ok(self),
            false => Err(GenesisError::WrongNetwork {
                expected,
                found: self.id,
            }),
        }
    }

    /// The founding clusters. A cluster's number is its place.
    pub fn clusters(&self) -> &[Cluster] {
        &self.clusters
    }

    /// The cycles: cluster numbers in order.
    pub fn cycles(&self) -> &[Vec<usize>] {
        &self.cycles
    }

    /// The numbering of its clusters.
    pub fn numbers(&self) -> Numbers {
        Numbers {
            network: self.id,
            founding: self.clusters.len(),
            rules: self.genesis.rules,
        }
    }

    /// The founding cluster of a lineage, and the clusters that lead from there to its end, each split from the one
    /// before; `None` if the lineage is impossible.
    pub(crate) fn way(&self, lineage: &Lineage) -> Option<(&Cluster, Vec<u64>)> {
        let mut way = self.numbers().way(lineage).into_iter();
        let root = self.clusters.get(usize::try_from(way.next()?).ok()?)?;
        Some((root, way.collect()))
    }

    /// The founding cluster of `peer`, if it is a founder.
    pub fn cluster_of(&self, peer: PeerId) -> Option<&Cluster> {
        self.clusters
            .iter()
            .find(|cluster| cluster.place(peer).is_some())
    }

    /// The places of cluster `number` on the cycles.
    pub fn places(&self, number: usize) -> Vec<Place> {
        let place = |cycle: &Vec<usize>| {
            let place = cycle.iter().position(|&cluster| cluster == number)?;
            let len = cycle.len();
            Some(Place {
                before: cycle[(place + len - 1) % len] as u64,
                after: cycle[(place + 1) % len] as u64,
            })
        };
        self.cycles.iter().filter_map(place).collect()
    }

    /// The clusters beside cluster `number` on any cycle, in ascending order: each once, and never itself.
    pub fn neighbours(&self, number: usize) -> Vec<&Cluster> {
        let places = self.places(number).into_iter();
        let around = places.flat_map(|place| [place.before, place.after]);
        let mut next_to: BTreeSet<usize> = around.map(|cluster| cluster as usize).collect();
        next_to.remove(&number);
        next_to
            .into_iter()
            .map(|cluster| &self.clusters[cluster])
            .collect()
    }
}

/// The name of a cluster in the consensus engine.
pub(crate) fn name_of(network: Hash, cluster: u64) -> Hash {
    Domain::Cluster.hash(&[&network.0, &cluster.to_le_bytes()])
}
