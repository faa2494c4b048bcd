//! Finds the clusters that are over their fault bound or stalled. It only reads peers, so it changes no trace.

use super::{World, actor::Actor};
use crate::{figures::Census, span::Stretch};
use hamlet_consensus::epoch::Height;
use hamlet_overlay::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
    },
    cluster::{AgreementStatus, Part, state::ClusterState},
};
use std::collections::BTreeMap;

/// For how long a log may stand still while a decision is due, and for how many Δ more under synchrony: the protocol's standstill.
const TIMEOUT: Duration = Duration::from_secs(15);
const TIMEOUT_BOUNDS: u32 = 8;
/// A member is heard if a message of it came this recently: five heartbeats.
const HEARD_WITHIN: Duration = Duration::from_secs(5);

/// What a census needs to know beyond the present state of peers.
pub(super) struct Observer {
    /// Per peer, when it sends no votes at all.
    mute: Vec<Option<Stretch>>,
    /// Per term and cluster in which a decision is due: the height of its log, and since when it has waited there.
    waiting: BTreeMap<(u64, u64), (Height, Time)>,
}

impl Observer {
    pub fn new(mute: Vec<Option<Stretch>>) -> Observer {
        Observer {
            mute,
            waiting: BTreeMap::new(),
        }
    }
}

/// A peer that is there and takes itself for a member of a cluster.
struct Member<'a> {
    actor: &'a Actor,
    status: AgreementStatus,
}

impl Member<'_> {
    fn hears_quorum(&self, now: Time) -> bool {
        let (me, now) = (self.actor.peer().id(), self.actor.shows(now));
        let is_heard = |(id, heard): &&(PeerId, Option<Time>)| {
            *id == me || heard.is_some_and(|at| now.since(at) <= HEARD_WITHIN)
        };
        self.status.members.iter().filter(is_heard).count() >= self.status.quorum
    }

    fn wants_next_epoch(&self) -> bool {
        let state = self.actor.peer().state();
        state.is_some_and(ClusterState::has_reason_to_end)
    }
}

impl World {
    /// Takes every census that is due before this time.
    pub(super) fn take_census(&mut self, before: Time) {
        while let Some(at) = self.health.due(&self.settings).filter(|&at| at < before) {
            let census = match self.settings.is_dynamic() {
                true => self.census_of_agreement(at),
                false => self.census_of_fixed_clusters(at),
            };
            self.health.add(census);
        }
    }

    /// Clusters run no agreement here: only their bound can be told.
    fn census_of_fixed_clusters(&self, now: Time) -> Census {
        let truth = &self.truth;
        let later = truth.epochs[1..].iter().rfind(|epoch| epoch.at <= now);
        let clusters = later.unwrap_or(&truth.epochs[0]).membership.clusters();
        let model = self.settings.parameters.fault_model.kind();
        let is_faulty = |peer: &usize| truth.byzantine[*peer] || !truth.was_there(*peer, now, now);
        let over_bound = clusters.iter().filter(|cluster| {
            let members = cluster.members();
            let peers = members.iter().filter_map(|&id| truth.directory.index(id));
            peers.filter(is_faulty).count() > model.faults(members.len())
        });
        Census {
            clusters: clusters.len() as u64,
            over_bound: over_bound.count() as u64,
            ..Census::default()
        }
    }

    fn census_of_agreement(&mut self, now: Time) -> Census {
        let truth = &self.truth;
        let mut there = vec![false; truth.directory.len()];
        let mut clusters: BTreeMap<(u64, u64), Vec<Member>> = BTreeMap::new();
        // While a roster spreads, only the clusters of the term that most peers are in count.
        let mut terms: BTreeMap<u64, usize> = BTreeMap::new();
        for actor in self.actors().filter(|actor| !actor.is_away()) {
            *terms.entry(actor.view().founding.term_tag()).or_default() += 1;
        }
        let term = terms
            .into_iter()
            .max_by_key(|(_, peers)| *peers)
            .map(|(term, _)| term);
        for actor in self.actors().filter(|actor| !actor.is_away()) {
            there[actor.me as usize] = true;
            if Some(actor.view().founding.term_tag()) != term {
                continue;
            }
            let status = actor.peer().standing();
            if let Some(status) = status.filter(|status| status.part != Part::Outside) {
                clusters
                    .entry((actor.view().founding.term_tag(), status.cluster))
                    .or_default()
                    .push(Member { actor, status });
            }
        }
        // Whoever is furthest in a cluster's log knows its members. A peer that is not among these has no place there any more.
        let mut homes = vec![None; there.len()];
        let mut newest = BTreeMap::new();
        for (&cluster, members) in &mut clusters {
            let all = members.iter().map(|member| &member.status);
            let Some(status) = all
                .max_by_key(|status| (status.epoch, status.height))
                .cloned()
            else {
                continue;
            };
            members.retain(|member| {
                status
                    .members
                    .iter()
                    .any(|(id, _)| *id == member.actor.peer().id())
            });
            for member in members {
                homes[member.actor.me as usize] = Some(cluster);
            }
            newest.insert(cluster, status);
        }

        let honest = (0..there.len()).filter(|&peer| there[peer] && !truth.byzantine[peer]);
        let mut census = Census {
            clusters: newest.len() as u64,
            honest: honest.count() as u64,
            ..Census::default()
        };
        let mut waiting = BTreeMap::new();
        for (cluster, status) in newest {
            let listed = status
                .members
                .iter()
                .filter_map(|(id, _)| truth.directory.index(*id));
            let stays =
                |&peer: &usize| there[peer] && homes[peer].is_none_or(|home| home == cluster);
            let staying = listed.filter(stays);
            let correct = staying
                .clone()
                .filter(|&peer| !truth.byzantine[peer])
                .count();
            census.over_bound += u64::from(status.members.len() - correct > status.faults);

            let members = &clusters[&cluster];
            let wants = |member: &Member| {
                member.status.height == status.height && member.wants_next_epoch()
            };
            let is_due =
                members.iter().any(wants) || !members.iter().any(|member| member.hears_quorum(now));
            let since = match self.observer.waiting.get(&cluster) {
                Some(&(height, since)) if is_due && height == status.height => since,
                _ => now,
            };
            if is_due {
                waiting.insert(cluster, (status.height, since));
            }
            let timeout = TIMEOUT + status.model.bound().unwrap_or_default() * TIMEOUT_BOUNDS;
            let votes =
                |&peer: &usize| self.observer.mute[peer].is_none_or(|mute| !mute.contains(now));
            if staying.filter(votes).count() < status.quorum || now.since(since) >= timeout {
                census.stalled += 1;
                continue;
            }
            let has_place = |member: &&Member| {
                member.status.part == Part::Member && !truth.byzantine[member.actor.me as usize]
            };
            census.deciding += members.iter().filter(has_place).count() as u64;
        }
        self.observer.waiting = waiting;
        census
    }
}
