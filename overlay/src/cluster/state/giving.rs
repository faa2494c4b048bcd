//! Reports of members that withhold.
//!
//! - **eviction for free-riding**: each member logs a mark for every other one: 0 if it withholds, else 16. Stored logs have marks in
//!   between. A member whose median is under 4 leaves with the next epoch, the worst first, down to `g_min`.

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

/// Each member's last report of how many shards the others delivered to it. Those that delivered all are left out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Giving(BTreeMap<PeerId, BTreeMap<PeerId, u8>>);

/// Whether this number of the last [`REMEMBERED`] shards is too small.
pub(crate) fn gives_too_little(given: u8) -> bool {
    given < ENOUGH
}

impl ClusterState {
    /// How many of the last [`REMEMBERED`] shards owed to `member` were delivered by `cluster_member`, according to the
    /// last report of `member`.
    pub fn given_to(&self, member: PeerId, cluster_member: PeerId) -> u8 {
        let stated = self.shared.giving.0.get(&member);
        let given = stated.and_then(|stated| stated.get(&cluster_member));
        given.copied().unwrap_or(REMEMBERED)
    }

    /// The median of the other members' reports on `member`. Of two middle values it takes the larger, so a low median
    /// needs more than half of the reports. If more than half of the cluster is honest, the honest members decide.
    pub fn median_given_by(&self, member: PeerId) -> u8 {
        let cluster_members = self.members().iter().filter(|peer| **peer != member);
        let mut given: Vec<u8> = cluster_members
            .map(|peer| self.given_to(*peer, member))
            .collect();
        given.sort_unstable();
        given.get(given.len() / 2).copied().unwrap_or(REMEMBERED)
    }

    /// Records a member's report of what the others delivered to it, replacing its earlier one.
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

    /// Evicts, with the next epoch, members that deliver too little to most others. The worst go first, and enough stay for
    /// the cluster to go on.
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
