//! Members' location claims.
//!
//! - **one place per key**: a peer arrives by a walk → it logs a location claim within a minute. The cluster learns of
//!   a member's newer claim elsewhere, or hears none in time → the member leaves with the next epoch.

use super::ClusterState;
use crate::{
    base::identity::PeerId,
    cluster::entry::{Answer, Reason, Void},
    network::{admission::Admission, location::LocationClaim},
};
use hamlet_consensus::epoch::Height;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// How long a new member may take to claim its location, in milliseconds.
const SAY_WITHIN_MS: u64 = 60_000;

/// Members' location claims.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Locations {
    /// New members that have not claimed their location yet.
    unclaimed: BTreeMap<PeerId, Unclaimed>,
    /// Members' newest claims. Founders need none.
    said: BTreeMap<PeerId, LocationClaim>,
    /// Members whose newest claim is for another cluster.
    elsewhere: BTreeSet<PeerId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Unclaimed {
    /// The epoch in which it came. An earlier claim is about another stay.
    since: u64,
    /// When its claim has to be there by the cluster's clock, in milliseconds since 1970; set as soon as that runs.
    until: Option<u64>,
}

impl ClusterState {
    /// Whether a member still has to claim its location here.
    pub fn awaits_location(&self, member: PeerId) -> bool {
        self.shared.locations.unclaimed.contains_key(&member)
    }

    /// Members' newest location claims.
    pub fn locations(&self) -> impl Iterator<Item = &LocationClaim> {
        self.shared.locations.said.values()
    }

    /// The number of a member's newest claim; 0 if it made none.
    pub fn location_number_of(&self, member: PeerId) -> u64 {
        let said = self.shared.locations.said.get(&member);
        said.map_or(0, |said| said.number)
    }

    /// Whether this claim shows that a member has moved elsewhere, and the member is not leaving anyway.
    pub fn is_news(&self, claim: &LocationClaim) -> bool {
        let peer = claim.peer;
        self.is_member(peer) && !self.shared.leaving.contains(&peer) && self.moves(claim).is_ok()
    }

    /// Whether a member that claimed its location here, or founded the cluster, has moved elsewhere since.
    fn moves(&self, claim: &LocationClaim) -> Result<(), Void> {
        if self.awaits_location(claim.peer) {
            // The claim may be for the place that it has just left.
            return Err(Void::Stale);
        }
        let said = self.shared.locations.said.get(&claim.peer);
        let is_new = said.is_none_or(|said| said.rank() < claim.rank());
        match is_new && claim.cluster != self.shared.cluster {
            true => Ok(()),
            false => Err(Void::Already),
        }
    }

    /// A member's location claim arrives in the log.
    pub(super) fn take_location(
        &mut self,
        height: Height,
        said: LocationClaim,
    ) -> Result<Answer, Void> {
        let peer = said.peer;
        if !self.is_member(peer) {
            return Err(Void::Stranger);
        }
        let unclaimed = self.shared.locations.unclaimed.get(&peer);
        let stays = unclaimed.is_some_and(|unclaimed| {
            said.cluster == self.shared.cluster
                && (unclaimed.since..=self.shared.epoch).contains(&said.epoch)
        });
        if !stays {
            self.moves(&said)?;
        }
        if !said.is_signed(self.constants.scope, &*self.constants.verifier) {
            return Err(Void::Stranger);
        }
        let locations = &mut self.shared.locations;
        locations.unclaimed.remove(&peer);
        locations.said.insert(peer, said);
        if !stays {
            locations.elsewhere.insert(peer);
            self.evict_moved(height);
        }
        Ok(Answer::Noted)
    }

    /// An epoch of these members begins: new ones have to claim their location, in networks where peers come by walks.
    /// The state is still that of the last epoch.
    pub(super) fn forget_locations(&mut self, epoch: u64, members: &[PeerId]) {
        let stays = |peer: &PeerId| members.binary_search(peer).is_ok();
        let locations = &mut self.shared.locations;
        locations.unclaimed.retain(|peer, _| stays(peer));
        locations.said.retain(|peer, _| stays(peer));
        locations.elsewhere.retain(stays);
        if self.constants.admitted.policy == Admission::Closed {
            return;
        }
        let known = &self.shared.members;
        let is_new = |peer: &&PeerId| known.binary_search(peer).is_err();
        for &peer in members.iter().filter(is_new) {
            let unclaimed = Unclaimed {
                since: epoch,
                until: None,
            };
            locations.unclaimed.insert(peer, unclaimed);
        }
        for unclaimed in locations.unclaimed.values_mut() {
            // A cluster that has just split off counts its epochs from 0.
            unclaimed.since = unclaimed.since.min(epoch);
        }
    }

    /// When the next new member's claim is due.
    pub(super) fn next_unclaimed(&self) -> Option<u64> {
        let unclaimed = self.shared.locations.unclaimed.iter();
        let unclaimed = unclaimed.filter(|(peer, _)| !self.shared.leaving.contains(peer));
        // The last member stays in any case.
        let unclaimed = unclaimed.filter(|_| self.next_size() > 1);
        unclaimed.filter_map(|(_, unclaimed)| unclaimed.until).min()
    }

    /// Evicts members with the next epoch that moved elsewhere or did not claim their location in time, except the last
    /// member.
    pub(super) fn evict_moved(&mut self, height: Height) {
        // Otherwise whoever orders the log could choose the members by their next slots.
        if self.is_fixed() {
            return;
        }
        let now = self.clock();
        let locations = &mut self.shared.locations;
        for unclaimed in locations.unclaimed.values_mut().filter(|_| now > 0) {
            unclaimed
                .until
                .get_or_insert(now.saturating_add(SAY_WITHIN_MS));
        }
        let is_over = |unclaimed: &Unclaimed| unclaimed.until.is_some_and(|until| until <= now);
        let silent = locations
            .unclaimed
            .iter()
            .filter(|(_, unclaimed)| is_over(unclaimed));
        let silent = silent.map(|(peer, _)| (*peer, Reason::Silent));
        let elsewhere = locations.elsewhere.iter();
        let elsewhere = elsewhere.map(|peer| (*peer, Reason::Elsewhere));
        for (peer, why) in silent.chain(elsewhere).collect::<Vec<(PeerId, Reason)>>() {
            self.evict(height, [peer], why, 1);
        }
    }
}
