//! Reports of cluster members that deliver too little of what they owe.
//!
//! - **eviction for free-riding**: members log how many of the last 16 shards that each cluster member owed them it delivered.
//!   Where the median over a member's cluster members is under 4, it leaves with the next epoch, the worst first, down to
//!   `g_min`.

use super::ClusterState;
use crate::{
    base::identity::PeerId,
    cluster::{
        command::REMEMBERED,
        entry::{Answer, Reason, Void},
    },
};
use hamlet_consensus::epoch::Height;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A member that delivers fewer of the shards remembered is short: a quarter.
const ENOUGH: u8 = REMEMBERED / 4;

/// For each member, its last report of how many shards cluster members gave it. Cluster members that gave all are left out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Giving(BTreeMap<PeerId, BTreeMap<PeerId, u8>>);

/// Whether this number of the last [`REMEMBERED`] shards is too small.
pub(crate) fn gives_too_little(given: u8) -> bool {
    given < ENOUGH
}

impl ClusterState {
    /// How many of the last [`REMEMBERED`] shards that a cluster member owed this member it delivered, by the member's last
    /// report.
    pub fn given_to(&self, member: PeerId, cluster_member: PeerId) -> u8 {
        let stated = self.shared.giving.0.get(&member);
        let given = stated.and_then(|stated| stated.get(&cluster_member));
        given.copied().unwrap_or(REMEMBERED)
    }

    /// The median of the cluster members' reports on a member. Of two values in the middle it takes the larger one, so that
    /// more than half of the cluster members have to report too little. If more than half of the cluster are honest, honest
    /// cluster members decide.
    pub fn median_given_by(&self, member: PeerId) -> u8 {
        let cluster_members = self.members().iter().filter(|peer| **peer != member);
        let mut given: Vec<u8> = cluster_members
            .map(|peer| self.given_to(*peer, member))
            .collect();
        given.sort_unstable();
        given.get(given.len() / 2).copied().unwrap_or(REMEMBERED)
    }

    /// A member reports what its cluster members gave it. This replaces its earlier report.
    pub(super) fn take_giving_report(
        &mut self,
        height: Height,
        by: PeerId,
        given: &[u8],
    ) -> Result<Answer, Void> {
        let members = self.shared.members.iter().copied();
        if given.len() != members.len() {
            return Err(Void::TooLong);
        }
        let given = members.zip(given.iter().copied());
        let some = given.filter(|(peer, given)| *peer != by && *given < REMEMBERED);
        let some: BTreeMap<PeerId, u8> = some.collect();
        let stated = &mut self.shared.giving.0;
        let before = match some.is_empty() {
            true => stated.remove(&by).unwrap_or_default(),
            false => stated.insert(by, some.clone()).unwrap_or_default(),
        };
        if before == some {
            return Err(Void::Already);
        }
        self.evict_free_riders(height);
        Ok(Answer::Noted)
    }

    /// Evicts members with the next epoch that give most cluster members too little, the worst first, but leaves enough for the
    /// cluster to go on.
    pub(super) fn evict_free_riders(&mut self, height: Height) {
        // Otherwise whoever orders the log could choose the members by their next slots.
        if self.is_fixed() {
            return;
        }
        let members = self.shared.members.iter();
        let given = members.map(|peer| (self.median_given_by(*peer), *peer));
        let mut too_little: Vec<(u8, PeerId)> = given
            .filter(|(given, _)| gives_too_little(*given))
            .collect();
        too_little.sort_unstable();
        let too_little = too_little.into_iter().map(|(_, peer)| peer);
        self.evict(height, too_little, Reason::Withheld, self.least());
    }

    /// An epoch begins: forget reports by former members and about them.
    pub(super) fn forget_giving(&mut self) {
        let members = &self.shared.members;
        let is_member = |peer: &PeerId| members.binary_search(peer).is_ok();
        self.shared.giving.0.retain(|by, stated| {
            stated.retain(|peer, _| is_member(peer));
            is_member(by) && !stated.is_empty()
        });
    }
}
