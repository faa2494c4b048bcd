//! The genesis: everything that defines a network before it starts.
//!
//! It lists parameters, founders and publishers, and one seed. Clusters, slots and cycles are not in it: every peer
//! derives them, so nobody can tell it different ones. The network's identity is the hash of the genesis.

mod anew;
mod network;
mod parameters;
mod term;

pub use super::publisher::{MAX_PUBLISHERS, Publisher};
pub use hamlet_consensus::Model;
pub use network::Network;
pub(crate) use network::name_of;
pub use parameters::Parameters;

use crate::{
    base::{
        coding::Coder,
        hash::{Domain, Hash},
        identity::PeerId,
        random::{generator, shuffle},
    },
    network::{
        admission::{Admission, Admitted},
        lineage::{NEWEST_PROTOCOL, ProtocolVersion},
        slots::Cluster,
    },
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, sync::Arc};

/// The most founders that a genesis may list.
pub const MAX_FOUNDERS: usize = 100_000;
/// The most networks that a genesis may follow.
pub const MAX_FOLLOWED: usize = 4;
/// The longest name of a network, in bytes.
pub const MAX_NAME_BYTES: usize = 64;
/// The longest address of a founder, in bytes.
pub const MAX_ADDRESS_BYTES: usize = 256;
/// The most addresses of one founder.
pub const MAX_ADDRESSES: usize = 8;

/// A peer that is part of the network from the start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Founder {
    /// Its public key.
    pub id: PeerId,
    /// Its addresses. Their notation is up to the driver.
    pub addresses: Vec<String>,
}

/// The definition of a network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Genesis {
    /// The network's name, for people.
    pub name: String,
    /// Its parameters.
    pub parameters: Parameters,
    /// The seed from which clusters, slots and cycles are derived.
    pub seed: Hash,
    /// The founding peers, in the order of their keys.
    pub founders: Vec<Founder>,
    /// The publishers. A stream's number is its place in this list.
    pub publishers: Vec<Publisher>,
    /// The admission rule.
    pub admission: Admission,
    /// The networks that this one follows, newest first, if it is a successor. Their invitations are valid here. This
    /// is the last field, and not part of the hash if it is empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub follows: Vec<Hash>,
    /// The protocol version that clusters execute at first. A genesis that names none has 0.
    #[serde(skip)]
    pub rules: ProtocolVersion,
}

/// The reason why a genesis cannot define a network.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GenesisError {
    /// The parameters contradict each other.
    #[error("parameters: {0}")]
    Parameters(&'static str),
    /// A list or text is too long.
    #[error("{what}: at most {limit} are allowed")]
    TooMany {
        /// The thing that is too long or too many.
        what: &'static str,
        /// The limit.
        limit: usize,
    },
    /// There are no founders.
    #[error("founders: the list is empty; name at least one peer")]
    NoFounders,
    /// The founders are not in ascending order of their keys, or one is listed twice.
    #[error(
        "founders: {0} is out of order or listed twice; list each key once, in ascending order"
    )]
    FounderOrder(PeerId),
    /// The founders cannot be dealt to clusters of the allowed sizes.
    #[error(
        "founders: {founders} cannot be dealt to clusters of {g_min} to {g_max}; change g_min or g_max"
    )]
    Sizes {
        /// How many founders there are.
        founders: usize,
        /// The smallest cluster allowed.
        g_min: u8,
        /// The largest cluster allowed.
        g_max: u8,
    },
    /// A publisher is not a founder, or is listed twice.
    #[error("publishers: {0} is not a founder, or is listed twice")]
    Publisher(PeerId),
    /// The streams together exceed the cap.
    #[error("publishers: their rates sum to {sum} bits/s, over total_bits_per_s = {cap}")]
    Rates {
        /// The sum of the highest rates, in bits per second.
        sum: u64,
        /// The cap, in bits per second.
        cap: u64,
    },
    /// The admission rule is invalid.
    #[error("admission: {0}")]
    Admission(&'static str),
    /// The program is too old for the network's protocol version.
    #[error(
        "rules: this network has protocol version {asked}, and this program knows versions up to {NEWEST_PROTOCOL}; install a newer Hamlet"
    )]
    ProtocolVersion {
        /// The protocol version of the genesis.
        asked: ProtocolVersion,
    },
    /// The genesis belongs to another network than expected.
    #[error(
        "this genesis is that of network {found}, not {expected}: the file was changed or belongs to another network"
    )]
    WrongNetwork {
        /// The expected identity.
        expected: Hash,
        /// The identity of this genesis.
        found: Hash,
    },
}

/// Deals peers to `count` clusters, and these to the cycles, by a network's identity and a seed.
fn deal(
    (id, seed): (Hash, Hash),
    parameters: &Parameters,
    mut peers: Vec<PeerId>,
    count: usize,
) -> (Vec<Cluster>, Vec<Vec<usize>>) {
    let mut random = generator(Domain::Founding, &[&id.0, &seed.0]);
    let mut dealt: Vec<Vec<PeerId>> = vec![Vec::new(); count];
    shuffle(&mut peers, &mut random);
    for (place, peer) in peers.into_iter().enumerate() {
        dealt[place % count].push(peer);
    }
    let clusters = (0u64..)
        .zip(dealt)
        .map(|(number, members)| {
            let beacon = Domain::Beacon.hash(&[&id.0, &seed.0, &number.to_le_bytes()]);
            Cluster::deal(number, 0, members, beacon, parameters.n)
        })
        .collect();
    let cycles = (0..parameters.h)
        .map(|_| {
            let mut cycle: Vec<usize> = (0..count).collect();
            shuffle(&mut cycle, &mut random);
            cycle
        })
        .collect();
    (clusters, cycles)
}

impl Genesis {
    /// The identity of the network that this genesis defines.
    pub fn network_id(&self) -> Hash {
        let bytes = crate::base::wire::encode(self);
        match self.rules {
            0 => Domain::Network.hash(&[&bytes]),
            rules => Domain::Network.hash(&[&bytes, b"rules", &rules.to_le_bytes()]),
        }
    }

    /// Checks the genesis and derives clusters, slots and cycles from it.
    pub fn found(self) -> Result<Network, GenesisError> {
        self.check()?;
        let id = self.network_id();
        let Parameters { k, n, .. } = self.parameters;
        let coder = Coder::new(k, n)
            .map_err(|_| GenesisError::Parameters("k must be at least 1 and less than n"))?;
        let order = self.founders.iter().map(|founder| founder.id).collect();
        let (clusters, cycles) = deal(
            (id, self.seed),
            &self.parameters,
            order,
            self.cluster_count(),
        );
        let founders = self.founders.iter().map(|founder| founder.id);
        let admitted = Admitted {
            network: id,
            follows: self.follows.clone(),
            founders: founders.collect(),
            policy: self.admission.clone(),
        };
        Ok(Network {
            id,
            admitted: Arc::new(admitted),
            genesis: Arc::new(self),
            coder,
            clusters: clusters.into(),
            cycles: cycles.into(),
            roster: None,
        })
    }

    fn cluster_count(&self) -> usize {
        self.founders.len().div_ceil(self.parameters.g_max.into())
    }

    fn check(&self) -> Result<(), GenesisError> {
        if self.rules > NEWEST_PROTOCOL {
            return Err(GenesisError::ProtocolVersion { asked: self.rules });
        }
        self.parameters.check()?;
        let bound = |what, len, limit| {
            if len > limit {
                Err(GenesisError::TooMany { what, limit })
            } else {
                Ok(())
            }
        };
        bound("bytes of the name", self.name.len(), MAX_NAME_BYTES)?;
        bound("founders", self.founders.len(), MAX_FOUNDERS)?;
        bound("publishers", self.publishers.len(), MAX_PUBLISHERS)?;
        bound("networks followed", self.follows.len(), MAX_FOLLOWED)?;
        for founder in &self.founders {
            bound(
                "addresses of a founder",
                founder.addresses.len(),
                MAX_ADDRESSES,
            )?;
            for address in &founder.addresses {
                bound("bytes of an address", address.len(), MAX_ADDRESS_BYTES)?;
            }
        }
        if self.founders.is_empty() {
            return Err(GenesisError::NoFounders);
        }
        if let Some(pair) = self
            .founders
            .windows(2)
            .find(|pair| pair[0].id >= pair[1].id)
        {
            return Err(GenesisError::FounderOrder(pair[1].id));
        }
        let Parameters {
            g_min,
            g_max,
            total_bits_per_s: cap,
            ..
        } = self.parameters;
        // A single cluster may be smaller: it is meant to grow, and there is no other to join.
        let clusters = self.cluster_count();
        if clusters > 1 && self.founders.len() / clusters < g_min.into() {
            return Err(GenesisError::Sizes {
                founders: self.founders.len(),
                g_min,
                g_max,
            });
        }
        if let Some(problem) = self.admission.problem() {
            return Err(GenesisError::Admission(problem));
        }
        let mut seen = BTreeSet::new();
        for Publisher { stream, .. } in &self.publishers {
            let known = self
                .founders
                .binary_search_by_key(stream, |founder| founder.id)
                .is_ok();
            if !known || !seen.insert(*stream) {
                return Err(GenesisError::Publisher(*stream));
            }
        }
        let sum = self
            .publishers
            .iter()
            .fold(0u64, |sum, p| sum.saturating_add(p.max_bits_per_s));
        if sum > cap {
            return Err(GenesisError::Rates { sum, cap });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_cluster_that_is_alone_may_be_smaller_than_g_min() {
        let founded = |founders: u8| {
            let founder = |key: u8| Founder {
                id: PeerId([key; 32]),
                addresses: Vec::new(),
            };
            let genesis = Genesis {
                follows: Vec::new(),
                rules: 0,
                name: "growing".to_owned(),
                parameters: Parameters {
                    g_min: 5,
                    ..Parameters::for_peers(32)
                },
                seed: Hash::default(),
                founders: (0..founders).map(founder).collect(),
                publishers: Vec::new(),
                admission: Admission::Open,
            };
            genesis.found()
        };
        // At most eight to a cluster.
        assert!(founded(1).is_ok() && founded(10).is_ok());
        let few = GenesisError::Sizes {
            founders: 9,
            g_min: 5,
            g_max: 8,
        };
        assert_eq!(founded(9).err(), Some(few));
    }
}
