//! Cluster numbers, and the splits that lead from one cluster to another.
//!
//! The founding clusters are numbered from 0. With every split both halves enter the next **generation**. The new one
//! gets a number that nobody assigns and that never comes again, since a cluster never returns to an earlier
//! generation:
//!
//! * Under protocol version 0 it is the old number plus the number of clusters that there would be had all split equally often. So
//!   a number tells its whole lineage (as in linear hashing: Litwin, VLDB 1980), but there are only 32 generations.
//! * From protocol version 1 on it is the generation, followed by a hash of the old number and the generation. A [`Lineage`] tells
//!   the cluster's origin, and can be checked.
//!
//! Either way an older cluster has a smaller number, and JavaScript can hold all numbers exactly.

use crate::base::hash::{Domain, Hash};
use serde::{Deserialize, Serialize};

/// A version of the rules that members of clusters execute. The genesis sets the first, and clusters raise it together.
pub type ProtocolVersion = u16;
/// The newest protocol version that this program can execute.
pub const NEWEST_PROTOCOL: ProtocolVersion = 3;
/// The first protocol version under which a genesis has an [owner](super::genesis::Network::owner). Clusters execute it as they do
/// protocol version 1, so no cluster moves up to it.
pub const TERMS: ProtocolVersion = 2;
/// The first protocol version with the [raised limits](crate::topic::Ledger::has_raised_limits) of topics. Only clusters that can have
/// topics move up to them.
pub const RAISED_LIMITS: ProtocolVersion = 3;

/// The last generation under protocol version 0. It keeps numbers far below the limit of a `u64`.
const MAX_GENERATION: u32 = 32;
/// From protocol version 1 on: the bits of a number, of 53, that are a hash, and the highest generation that the others can hold;
/// later ones look the same.
const HASHED_BITS: u32 = 40;
const LAST_TOLD: u32 = (1 << (53 - HASHED_BITS)) - 1;
/// The most splits of a [`Lineage`].
pub const MAX_SPLITS: usize = 4096;

/// How a network numbers its clusters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Numbers {
    /// The network.
    pub network: Hash,
    /// How many clusters it was founded with.
    pub founding: usize,
    /// The protocol version of its genesis.
    pub rules: ProtocolVersion,
}

/// The origin of a cluster: a founding cluster, and the generations of the splits that lead from there to this one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    root: u64,
    splits: Vec<u32>,
}

impl Numbers {
    /// The number of the cluster that splits off as this one enters a generation, if it may split again.
    pub fn child(&self, number: u64, generation: u32) -> Option<u64> {
        let before = generation.checked_sub(1)?;
        if self.rules == 0 {
            let clusters = self.count(before);
            return (before < MAX_GENERATION && number < clusters).then(|| number + clusters);
        }
        let hash = Domain::Cluster.hash(&[
            b"split",
            &self.network.0,
            &number.to_le_bytes(),
            &generation.to_le_bytes(),
        ]);
        let mut bytes = [0; 8];
        bytes.copy_from_slice(&hash.0[..8]);
        let hashed = u64::from_le_bytes(bytes) >> (64 - HASHED_BITS);
        Some(u64::from(generation.min(LAST_TOLD)) << HASHED_BITS | hashed)
    }

    /// The number of clusters if all are in this generation.
    fn count(&self, generation: u32) -> u64 {
        (self.founding as u64) << generation.min(MAX_GENERATION)
    }

    /// The generation in which the cluster of this number began; `None` if no cluster has it.
    pub fn generation(&self, number: u64) -> Option<u32> {
        if number < self.founding as u64 {
            return Some(0);
        }
        match self.rules {
            0 => (1..=MAX_GENERATION).find(|generation| number < self.count(*generation)),
            _ => u32::try_from(number >> HASHED_BITS)
                .ok()
                .filter(|told| (1..=LAST_TOLD).contains(told)),
        }
    }

    /// Under protocol version 0, the cluster from which this one split; `None` for founding clusters and for numbers that no
    /// cluster has.
    fn parent(&self, number: u64) -> Option<u64> {
        let before = self.generation(number)?.checked_sub(1)?;
        Some(number - self.count(before))
    }

    /// Whether a cluster can have split from another one as that entered a generation. Only protocol versions from 1 on look at the
    /// generation.
    pub fn is_child(&self, number: u64, parent: u64, generation: u32) -> bool {
        match self.rules {
            0 => self.parent(number) == Some(parent),
            _ => self.child(parent, generation) == Some(number),
        }
    }

    /// The lineage of a cluster, if its number tells it.
    pub fn lineage(&self, number: u64) -> Option<Lineage> {
        if number < self.founding as u64 {
            return Some(Lineage {
                root: number,
                splits: Vec::new(),
            });
        }
        let parent = self.parent(number).filter(|_| self.rules == 0)?;
        Some(self.lineage(parent)?.then(self.generation(number)?))
    }

    /// The clusters along a lineage, a founding cluster first, each split from the one before. Empty if the lineage is
    /// impossible.
    pub fn way(&self, lineage: &Lineage) -> Vec<u64> {
        let Lineage { root, splits } = lineage;
        let rises = splits.windows(2).all(|pair| pair[0] < pair[1]);
        if *root >= self.founding as u64 || splits.len() > MAX_SPLITS || !rises {
            return Vec::new();
        }
        let mut way = vec![*root];
        for generation in splits {
            let Some(next) = way.last().and_then(|last| self.child(*last, *generation)) else {
                return Vec::new();
            };
            way.push(next);
        }
        way
    }
}

impl Lineage {
    /// The lineage of the cluster that splits off as this one enters a generation.
    #[must_use]
    pub fn then(mut self, generation: u32) -> Lineage {
        self.splits.push(generation);
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn numbers(founding: usize, rules: ProtocolVersion) -> Numbers {
        Numbers {
            network: Hash([7; 32]),
            founding,
            rules,
        }
    }

    #[test]
    fn numbers_are_unique_whichever_cluster_splits_and_lineages_lead_to_them() {
        for (founding, rules) in [(1, 0), (3, 0), (8, 0), (1, 1), (8, 1)] {
            let numbers = numbers(founding, rules);
            let begun = |root| (0, numbers.lineage(root).unwrap(), vec![root]);
            let mut clusters: BTreeMap<u64, (u32, Lineage, Vec<u64>)> = (0..founding as u64)
                .map(|number| (number, begun(number)))
                .collect();
            let mut draw = 7u64;
            for _ in 0..500 {
                draw = draw.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                let place = (draw >> 33) as usize % clusters.len();
                let (&old, (generation, lineage, way)) = clusters.iter_mut().nth(place).unwrap();
                let Some(new) = numbers.child(old, *generation + 1) else {
                    continue;
                };
                *generation += 1;
                let lineage = lineage.clone().then(*generation);
                let begun = (*generation, lineage, [&way[..], &[new]].concat());
                assert!(numbers.is_child(new, old, *generation) && new > old);
                assert!(!numbers.is_child(new, old + 1, *generation));
                assert_eq!(numbers.generation(new), Some(*generation));
                assert!(
                    clusters.insert(new, begun).is_none(),
                    "{new} is there twice"
                );
            }
            for (number, (_, lineage, way)) in &clusters {
                assert_eq!(numbers.way(lineage), *way);
                let told = numbers.lineage(*number);
                let tells = rules == 0 || way.len() == 1;
                assert_eq!(told.as_ref(), tells.then_some(lineage));
            }
        }
    }

    #[test]
    fn impossible_numbers_have_no_lineage() {
        let way = |founding, number| {
            let numbers = numbers(founding, 0);
            numbers.lineage(number).map(|lineage| numbers.way(&lineage))
        };
        assert_eq!(way(1, 6), Some(vec![0, 2, 6]));
        assert_eq!(way(3, 2), Some(vec![2]));
        assert_eq!((way(3, u64::MAX), way(3, 3 << 40)), (None, None));
        assert_eq!(numbers(1, 0).child(0, MAX_GENERATION + 1), None);
        let numbers = numbers(2, 1);
        let root = |root| Lineage {
            root,
            splits: Vec::new(),
        };
        assert_eq!(numbers.way(&root(2)), []);
        // A cluster splits once in a generation, and never goes back.
        assert_eq!(numbers.way(&root(1).then(3).then(3)), []);
        assert_eq!(numbers.generation(5), None);
        let long = (1..=MAX_SPLITS as u32 + 1).fold(root(0), Lineage::then);
        assert_eq!(numbers.way(&long), []);
    }

    #[test]
    fn from_version_1_on_clusters_split_for_ever_and_javascript_reads_their_numbers() {
        let numbers = numbers(1, 1);
        let mut number = 0;
        for generation in 1..20_000 {
            let next = numbers.child(number, generation).unwrap();
            assert!(next < 1 << 53);
            assert!(next > number || generation > LAST_TOLD);
            number = next;
        }
    }
}
