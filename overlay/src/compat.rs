//! Names from earlier releases, kept for backward compatibility. Nothing in this crate uses them.

#![allow(deprecated)]

use crate::{
    base::{digest::SegmentNumber, identity::PeerId, set::SlotSet},
    cluster::state::{ClusterState, Neighbour},
    message::ShardWants,
    network::location::LocationClaim,
    stream::duty::Rotation,
    topic::ReplicaSet,
};
use hamlet_consensus::epoch::EpochConfig;

/// The module `network::location` under its earlier name.
pub mod tenure {
    pub use crate::network::location::keepers;

    #[deprecated(note = "use `network::location::LocationClaim`")]
    #[doc(hidden)]
    pub type Tenure = crate::network::location::LocationClaim;
}

impl ClusterState {
    #[doc(hidden)]
    #[deprecated(note = "use `awaits_location`")]
    pub fn awaits_tenure(&self, member: PeerId) -> bool {
        self.awaits_location(member)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `has_said_epoch_end`")]
    pub fn has_turned(&self, member: PeerId) -> bool {
        self.has_said_epoch_end(member)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `location_number_of`")]
    pub fn tenure_of(&self, member: PeerId) -> u64 {
        self.location_number_of(member)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `locations`")]
    pub fn tenures(&self) -> impl Iterator<Item = &LocationClaim> {
        self.locations()
    }

    #[doc(hidden)]
    #[deprecated(note = "use `replicas`")]
    pub fn keepers(&self) -> ReplicaSet {
        self.replicas()
    }
}

impl Rotation {
    #[doc(hidden)]
    #[deprecated(note = "use `owes_cluster_member`")]
    pub fn owes_fellow(
        self,
        shard: (SegmentNumber, u8),
        parity: u8,
        member: (SlotSet, &ShardWants),
        refused: bool,
    ) -> bool {
        self.owes_cluster_member(shard, parity, member, refused)
    }
}

impl Neighbour {
    #[doc(hidden)]
    #[deprecated(note = "use `config`")]
    pub fn charter(&self) -> &EpochConfig {
        self.config()
    }
}

/// The highest generation: numbers stay far below those that a `u64` holds.
const MAX_GENERATION: u8 = 32;

/// The number of the cluster that splits from this one, if that may split once more.
#[deprecated(note = "numbers as in protocol version 0; use `network::lineage::Numbers`")]
pub fn child(founding: usize, number: u64, generation: u8) -> Option<u64> {
    let clusters = count(founding, generation);
    (generation < MAX_GENERATION && number < clusters).then(|| number + clusters)
}

/// How many clusters there are if all have come to this generation.
fn count(founding: usize, generation: u8) -> u64 {
    (founding as u64) << generation.min(MAX_GENERATION)
}

/// The generation that a cluster of this number begins in: how often those that it comes from had split, that time included. `None` for numbers that no
/// cluster has.
#[deprecated(note = "numbers as in protocol version 0; use `network::lineage::Numbers`")]
pub fn generation(founding: usize, number: u64) -> Option<u8> {
    (0..=MAX_GENERATION).find(|generation| number < count(founding, *generation))
}

/// The cluster from which this one split; `None` for those of the founding, and for numbers that no cluster has.
#[deprecated(note = "numbers as in protocol version 0; use `network::lineage::Numbers`")]
pub fn parent(founding: usize, number: u64) -> Option<u64> {
    let generation = generation(founding, number)?.checked_sub(1)?;
    Some(number - count(founding, generation))
}

/// The clusters that lead to this one, each split from the one before: one of the founding first, itself last. Empty for a number
/// that no cluster has.
#[deprecated(note = "numbers as in protocol version 0; use `network::lineage::Numbers`")]
pub fn lineage(founding: usize, number: u64) -> Vec<u64> {
    let mut lineage: Vec<u64> =
        std::iter::successors(Some(number), |&number| parent(founding, number)).collect();
    lineage.reverse();
    let is_founding = |first: &u64| *first < founding as u64;
    if !lineage.first().is_some_and(is_founding) {
        lineage.clear();
    }
    lineage
}
