//! When a member looks for a place in another cluster: its own no longer decides anything (*standstill*), has left the
//! cycles (*dissolution*), or does not serve it (*starvation*).
//!
//! It asks other clusters for a walk, one after the other. Meanwhile its cluster's log names no newer epochs of the
//! neighbours, and most of the streams come from these. So the member follows their epochs without the log.

use super::{Agreement, Part, command::EpochProof, state::ClusterState};
use crate::base::{
    identity::PeerId,
    time::{Duration, Time},
};
use hamlet_consensus::epoch::EpochConfig;
use std::collections::BTreeMap;

/// How long a cluster may decide nothing while this member waits for a decision.
const TIMEOUT: Duration = Duration::from_secs(15);
/// How often it asks another cluster. If it asked more often, several might offer a place.
const ASK_EVERY: Duration = Duration::from_secs(20);
/// How many members of that cluster it asks; some may not be linked.
const ASKED: usize = 8;
/// The most peers of other clusters whose epochs are remembered.
const MAX_ANNOUNCED: usize = 64;

/// A member's knowledge of its cluster's standstill, and of other clusters.
pub(super) struct Stall {
    /// Since when it has waited for a decision, and the log's height then.
    waits: Option<(Time, u64)>,
    /// Whether this member misses too much of its streams.
    starves: bool,
    /// The cluster and epoch that each peer announced.
    announced: BTreeMap<PeerId, (u64, u64)>,
    ask_at: Time,
    /// How many clusters were asked.
    asked: usize,
    /// Until when it expects the owner to end a standstill with a new term.
    owner_up_until: Time,
    /// Until when the term is so young that the next one may well come before an epoch could.
    quiet_until: Time,
    /// When members register their keys for the beacon.
    pub keys_from: Time,
}

impl Default for Stall {
    fn default() -> Stall {
        Stall {
            waits: None,
            starves: false,
            announced: BTreeMap::new(),
            ask_at: Time::ZERO,
            asked: 0,
            owner_up_until: Time::ZERO,
            quiet_until: Time::ZERO,
            keys_from: Time::ZERO,
        }
    }
}

impl Stall {
    /// A peer announces its cluster's epoch.
    pub fn heard_from(&mut self, from: PeerId, cluster: u64, epoch: u64) {
        if self.announced.len() < MAX_ANNOUNCED || self.announced.contains_key(&from) {
            self.announced.insert(from, (cluster, epoch));
        }
    }

    /// This member was asleep: meanwhile the cluster may have decided.
    pub fn wake_up(&mut self) {
        self.waits = None;
    }

    /// A peer is gone.
    pub fn forget(&mut self, peer: PeerId) {
        self.announced.remove(&peer);
    }
}

/// The state as if the log had gone on from this height with newer epochs of the neighbours.
pub(super) struct Ahead {
    height: u64,
    state: ClusterState,
}

impl Agreement {
    /// Whether this member waits for a decision: to evict a silent member, or to end the epoch.
    fn waits(&self) -> bool {
        let reason = self.state().is_some_and(|state| state.has_reason_to_end());
        self.is_member() && (reason || self.has_news_of_silence())
    }

    /// Whether this member has asked another cluster for a walk, since its own stood still.
    pub(super) fn looks_elsewhere(&self) -> bool {
        self.stall.asked > 0
    }

    /// Whether its cluster has left the cycles.
    fn has_dissolved(&self) -> bool {
        self.state().is_some_and(ClusterState::has_dissolved)
    }

    /// Notes whether this member misses too much of its streams.
    pub fn starve(&mut self, starves: bool) {
        self.stall.starves = starves && self.is_member();
    }

    /// Until `up_until` a standstill is no reason to walk: the network's owner is up, and will begin a term. Until
    /// `quiet_until` nobody is taken in or reported, and until `keys_from` no beacon is prepared.
    pub fn count_on_owner(&mut self, up_until: Time, quiet_until: Time, keys_from: Time) {
        self.stall.keys_from = keys_from;
        (self.stall.owner_up_until, self.stall.quiet_until) = (up_until, quiet_until);
    }

    /// Until when members report no free riders and submit no walk requests.
    pub fn quiet_until(&self) -> Time {
        self.stall.quiet_until
    }

    /// When this member starts to look for another cluster.
    fn stands_still_at(&self) -> Time {
        if (self.has_dissolved() || self.stall.starves) && self.may_visit() {
            return Time::ZERO;
        }
        match self.may_visit() {
            true => self.stalls_at().max(self.stall.owner_up_until),
            false => Time::NEVER,
        }
    }

    /// When the cluster counts as stalled, unless it decides something before.
    pub fn stalls_at(&self) -> Time {
        let since = self.stall.waits;
        let bound = self.epochs.newest().terms().model.bound();
        let timeout = TIMEOUT + bound.unwrap_or_default() * 8;
        since.map_or(Time::NEVER, |(since, _)| since + timeout)
    }

    /// Whether this peer needs other clusters to find a place: as far as it knows, it has none in a cluster that still
    /// makes progress.
    pub fn needs_others(&self) -> bool {
        self.may_visit() && (self.part() != Part::Member || self.stands_still_at() <= self.now)
    }

    /// When this member next asks another cluster, if its own still stands still.
    pub(super) fn stall_at(&self) -> Time {
        match self.is_member() {
            true => self.stands_still_at().max(self.stall.ask_at),
            false => Time::NEVER,
        }
    }

    /// Checks whether the log has moved while this member waits for a decision.
    pub(super) fn look_for_decisions(&mut self) {
        let height = self.log_height();
        self.stall.waits = match self.stall.waits {
            _ if !self.waits() => None,
            Some((since, known)) if known == height => Some((since, known)),
            _ => Some((self.now, height)),
        };
    }

    /// The next cluster to ask for a walk, if it is time: its number, and members with the epochs that they are in.
    pub(super) fn next_elsewhere(&mut self) -> Option<(u64, Vec<(PeerId, u64)>)> {
        if self.stall_at() > self.now {
            return None;
        }
        self.stall.ask_at = self.now + ASK_EVERY;
        let turn = self.stall.asked;
        self.stall.asked += 1;
        let places = self.places_elsewhere();
        let turn = turn % places.len().max(1);
        let (cluster, mut members) = places.into_iter().nth(turn)?;
        members.truncate(ASKED);
        Some((cluster, members))
    }

    /// Members of other clusters and their epochs: those that they announced, or else the last that this log knows.
    fn places_elsewhere(&self) -> BTreeMap<u64, Vec<(PeerId, u64)>> {
        let mut places: BTreeMap<u64, Vec<(PeerId, u64)>> = BTreeMap::new();
        for (&peer, &(cluster, epoch)) in &self.stall.announced {
            places.entry(cluster).or_default().push((peer, epoch));
        }
        let neighbours = self.state().into_iter().flat_map(ClusterState::neighbours);
        for neighbour in neighbours {
            let EpochConfig {
                number, members, ..
            } = neighbour.config();
            let known = || members.iter().map(|peer| (*peer, *number)).collect();
            places.entry(neighbour.cluster()).or_insert_with(known);
        }
        places.remove(&self.cluster);
        let around = self.state().filter(|state| state.has_dissolved());
        let around = around.map(ClusterState::places).unwrap_or_default();
        let lies_there = |cluster: u64| {
            let mut around = around.iter();
            around.any(|place| place.before == cluster || place.after == cluster)
        };
        // The neighbours of a dissolved cluster go on. That is most certain of the one with the smallest number.
        if !around.is_empty() {
            places.retain(|cluster, _| lies_there(*cluster));
        }
        places
    }

    /// The state to use for the clusters around: if the log stands still, it includes what this member has learnt of
    /// them since.
    pub(super) fn surroundings(&self) -> Option<&ClusterState> {
        let state = self.state()?;
        let ahead = self.ahead.as_deref();
        let ahead = ahead.filter(|ahead| ahead.height == self.log_height());
        Some(ahead.map_or(state, |ahead| &ahead.state))
    }

    /// Whether this member follows the clusters around without the log.
    pub(super) fn follows_alone(&self) -> bool {
        let ahead = self.ahead.as_deref();
        ahead.is_some_and(|ahead| ahead.height == self.log_height())
    }

    /// Follows a neighbour into its next epoch without the log.
    pub(super) fn follow_alone(&mut self, proof: &EpochProof) {
        let height = self.log_height();
        let state = self.surroundings().and_then(|known| known.after(proof));
        if let Some(state) = state {
            self.ahead = Some(Box::new(Ahead { height, state }));
            self.changed = true;
        }
    }
}
