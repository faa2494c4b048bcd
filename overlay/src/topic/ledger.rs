//! All topics of a cluster, and what each member holds of them.
//!
//! Nothing that was ordered is lost while at most `f` members are faulty. A write counts only once a quorum has its batches
//! on disk, and these keep them until it is decided. Its leaves are then part of the agreed state, until a quorum has
//! stored them too. So at any time an honest member has each batch, and either the state or an honest member knows its
//! position.

use super::{
    change::{Action, Change, Outcome, Refusal, is_name},
    command::{MAX_CHANGES_BYTES, ReplicaSet, Report, Write},
    mutant::Mutant,
    state::{Groups, Leaf, Resumed, Stamp, Topic},
};
use crate::base::{
    hash::{Domain, Hash},
    identity::{PeerId, Verifier},
    wire::encode,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

const MAX_TOPICS: usize = 256;
/// With raised limits all topics together have so many cursors that never expire, groups, and remembered appends.
const MAX_CURSORS: usize = 4_096;
const MAX_GROUPS: usize = 8_192;
const MAX_APPENDS: usize = 32_768;
/// The most leaves that are not settled.
pub const MAX_RECENT: usize = 2048;

/// The agreed state of a cluster's topics.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ledger {
    /// The topics by name.
    pub topics: BTreeMap<String, Arc<Topic>>,
    /// The number of the next thing to happen: a leaf, or a topic that comes or goes.
    pub sequence: u64,
    /// The cluster's clock: the latest time that an honest member's clock has reached for certain.
    pub unix_ms: u64,
    /// What is known of each member.
    pub accounts: BTreeMap<PeerId, Account>,
    /// Whether the cluster executes [protocol version 3](crate::network::lineage::RAISED_LIMITS): records may be large, tables drop
    /// replaced values by chunks, and thousands of producers and groups are remembered.
    #[serde(skip)]
    pub has_raised_limits: bool,
}

/// What each topic has only with raised limits. Snapshots hold it behind the ledger, whose encoding stays as it was.
#[derive(Serialize, Deserialize)]
pub(crate) struct Annex(Vec<(Resumed, Groups)>);

/// What is known of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// What it said last of itself.
    pub report: Report,
    /// The number of its last write.
    pub written: u64,
    /// That write's digest.
    pub digest: Hash,
    /// What came of its changes. A member that leaps over the write finds them here.
    pub outcomes: Arc<[Outcome]>,
    /// It leaves once those that stay hold everything before this sequence number.
    pub parts_at: Option<u64>,
    /// The members that voted to let it go without that.
    pub released_by: BTreeSet<PeerId>,
}

/// What a peer knows of its cluster's topics.
#[derive(Clone, Debug)]
pub struct Standing {
    /// The agreed state.
    pub ledger: Arc<Ledger>,
    /// The replica set: the members of the cluster's epoch.
    pub replicas: ReplicaSet,
    /// The members that were heard from recently.
    pub heard: Vec<PeerId>,
}

impl Standing {
    /// Whether enough members are up to decide.
    pub fn has_quorum(&self) -> bool {
        self.heard.len() + 1 >= self.replicas.model.quorum(self.replicas.members.len())
    }
}

impl Ledger {
    /// The number of a member's last write.
    pub fn written_by(&self, member: PeerId) -> u64 {
        self.accounts
            .get(&member)
            .map_or(0, |account| account.written)
    }

    /// What a member said last of itself.
    pub fn report_of(&self, member: PeerId) -> Report {
        self.accounts
            .get(&member)
            .map(|account| account.report)
            .unwrap_or_default()
    }

    /// Whether a member waits for others to hold the records before it leaves.
    pub fn is_parting(&self, member: PeerId) -> bool {
        self.accounts
            .get(&member)
            .is_some_and(|account| account.parts_at.is_some())
    }

    /// How many leaves are not settled.
    pub fn recent(&self) -> usize {
        self.total(|topic| topic.recent.len())
    }

    pub(crate) fn annex(&self) -> Annex {
        let of = |topic: &Arc<Topic>| (topic.producers.resumed.clone(), topic.groups.clone());
        Annex(self.topics.values().map(of).collect())
    }

    /// A decoded ledger of a cluster with raised limits.
    pub(crate) fn with(mut self, annex: Annex) -> Ledger {
        for (topic, its) in self.topics.values_mut().map(Arc::make_mut).zip(annex.0) {
            (topic.producers.resumed, topic.groups) = its;
        }
        self.has_raised_limits = true;
        self
    }

    /// The sequence number that `count` of these members have reached.
    pub(crate) fn held_by(&self, members: &[PeerId], count: usize) -> u64 {
        self.reached(members, count, |report| report.holds)
    }

    fn reached(&self, members: &[PeerId], count: usize, of: fn(Report) -> u64) -> u64 {
        let mut all: Vec<u64> = members
            .iter()
            .map(|member| of(self.report_of(*member)))
            .collect();
        all.sort_unstable();
        all.into_iter().nth_back(count - 1).unwrap_or(0)
    }

    /// Carries out a member's write. Returns whether it is the next one, and stored.
    pub(crate) fn write(
        &mut self,
        replicas: &ReplicaSet,
        verifier: &dyn Verifier,
        by: PeerId,
        write: &Write,
    ) -> bool {
        let manifest = write.manifest(by, replicas.epoch);
        let is_next = write.number == self.written_by(by) + 1 || Mutant::WriteTwice.is_on();
        let is_stored = write.changes.is_empty()
            || write.attestations.len() >= replicas.quorum()
            || Mutant::Unattested.is_on();
        let is_signed = |(by, attestation): (&PeerId, _)| {
            replicas.is_attested(verifier, &manifest, *by, attestation)
        };
        let fits = encode(&write.changes).len() <= MAX_CHANGES_BYTES;
        if !(is_next && is_stored && fits && write.attestations.iter().all(is_signed)) {
            return false;
        }
        for (member, attestation) in &write.attestations {
            let report = &mut self.accounts.entry(*member).or_default().report;
            if attestation.report.unix_ms >= report.unix_ms {
                *report = attestation.report;
            }
        }
        self.settle(replicas);
        let mut places = manifest.places();
        let outcomes = write.changes.iter().map(|change| {
            let batches = change.iter().flat_map(Action::batches).count();
            let places: Vec<Hash> = places.by_ref().take(batches).collect();
            self.change(replicas, by, change, &places)
        });
        let outcomes = outcomes.collect();
        self.make_room();
        let account = self.accounts.entry(by).or_default();
        (account.written, account.digest, account.outcomes) =
            (write.number, write.digest(), outcomes);
        true
    }

    /// Lets idle producers and groups expire while there are too many, in the topic that has most.
    fn make_room(&mut self) {
        while let Some(topic) = self.fullest(MAX_APPENDS, |topic| topic.producers.len()) {
            topic.producers.expire();
        }
        while let Some(topic) = self.fullest(MAX_GROUPS, Topic::room_of_groups) {
            topic.expire_groups();
        }
    }

    /// The topic that has most of something, if all together have more than the limit.
    fn fullest(&mut self, limit: usize, count: fn(&Topic) -> usize) -> Option<&mut Topic> {
        (self.total(count) > limit).then_some(())?;
        let most = self.topics.values_mut().max_by_key(|topic| count(topic));
        most.map(Arc::make_mut)
    }

    fn total(&self, count: fn(&Topic) -> usize) -> usize {
        self.topics.values().map(|topic| count(topic)).sum()
    }

    /// Takes what a member says of itself.
    pub(crate) fn report(&mut self, replicas: &ReplicaSet, by: PeerId, report: Report) {
        self.accounts.entry(by).or_default().report = report;
        self.settle(replicas);
    }

    /// Follows the members' reports: with the clock, the topics that end by it, and the leaves that a quorum holds.
    fn settle(&mut self, replicas: &ReplicaSet) {
        let clock = self.reached(&replicas.members, replicas.honest(), |report| {
            report.unix_ms
        });
        self.unix_ms = self.unix_ms.max(clock);
        let before = self.topics.len();
        self.topics
            .retain(|_, topic| topic.ends_unix_ms().is_none_or(|end| end > self.unix_ms));
        self.sequence += (before - self.topics.len()) as u64;
        let quorum = if Mutant::SettleEarly.is_on() {
            1
        } else {
            replicas.quorum()
        };
        let held = self.held_by(&replicas.staying, quorum);
        for topic in self.topics.values_mut() {
            while let Some(hash) = topic
                .recent
                .front()
                .filter(|leaf| leaf.sequence < held)
                .map(Leaf::hash)
            {
                let topic = Arc::make_mut(topic);
                topic.settled.push(hash);
                topic.recent.pop_front();
            }
        }
    }

    /// Carries out all actions of a change, or none.
    fn change(
        &mut self,
        replicas: &ReplicaSet,
        by: PeerId,
        change: &Change,
        places: &[Hash],
    ) -> Outcome {
        if self.recent() + places.len() > MAX_RECENT {
            return Err(Refusal::Busy);
        }
        // An action that is refused has changed nothing itself.
        let before = (change.len() > 1).then(|| (self.topics.clone(), self.sequence));
        let outcome = self.act(replicas, by, change, places);
        if let Some(before) = before.filter(|_| outcome.is_err() && !Mutant::Partial.is_on()) {
            (self.topics, self.sequence) = before;
        }
        outcome
    }

    fn act(
        &mut self,
        replicas: &ReplicaSet,
        by: PeerId,
        change: &Change,
        mut places: &[Hash],
    ) -> Outcome {
        let (digest, mut appended, mut source) = (digest(change), Vec::new(), None);
        for action in change {
            let (sequence, unix_ms, is_full) =
                (self.sequence, self.unix_ms, self.topics.len() >= MAX_TOPICS);
            let stamp = &Stamp {
                by,
                digest,
                sequence,
                unix_ms,
                places,
                source,
                has_raised_limits: self.has_raised_limits,
                has_room_for_cursor: self.total(Topic::lasting_cursors) < MAX_CURSORS,
            };
            match (
                action,
                self.topics.get_mut(action.topic()).map(Arc::make_mut),
            ) {
                (Action::Create(..), Some(_)) => return Err(Refusal::Exists),
                (Action::Create(name, _), None) if !is_name(name) => return Err(Refusal::Name),
                (Action::Create(..), None) if is_full => return Err(Refusal::Full),
                (Action::Create(name, policy), None) => {
                    let topic = Topic::new(sequence, (**policy).clone(), unix_ms)?;
                    self.topics.insert(name.clone(), Arc::new(topic));
                    self.sequence += 1;
                }
                (_, None) => return Err(Refusal::Unknown),
                (Action::Delete(name), Some(topic)) => {
                    topic.delete_votes.insert(by);
                    topic
                        .delete_votes
                        .retain(|voter| replicas.members.contains(voter));
                    if topic.policy.owner == Some(by)
                        || topic.delete_votes.len() >= replicas.honest()
                    {
                        self.topics.remove(name);
                        self.sequence += 1;
                    }
                }
                (Action::Append(append), Some(topic)) => {
                    appended.push(topic.append(append, stamp)?);
                    places = &places[append.items.len()..];
                    self.sequence += append.items.len() as u64;
                }
                (Action::Move(wish) | Action::Commit(wish, _), Some(topic))
                    if topic.is_moved_by(&wish.name, digest) =>
                {
                    let offsets = change.iter().find_map(|action| {
                        self.topics
                            .get(action.topic())?
                            .producers
                            .produced_by(digest)
                    });
                    return Err(Refusal::Repeated {
                        last: 0,
                        offsets: offsets.unwrap_or_default(),
                        is_same: true,
                    });
                }
                (Action::Move(wish), Some(topic)) => {
                    source = Some(topic.move_cursor(wish, None, stamp)?)
                }
                (Action::Commit(wish, metadata), Some(topic)) => {
                    source = Some(topic.move_cursor(wish, Some(metadata), stamp)?)
                }
            }
        }
        Ok(appended)
    }
}

/// Tells a change that is repeated from any other. Conditions that may differ between tries are left out.
fn digest(change: &Change) -> Hash {
    let actions = change.iter().map(|action| match action {
        Action::Append(it) => encode(&(&it.topic, &it.items, it.conditions.producer, it.closes)),
        other => encode(other),
    });
    let kinds = change
        .iter()
        .map(|action| matches!(action, Action::Append(_)));
    Domain::TopicWrite.hash_one(&encode(&kinds.zip(actions).collect::<Vec<_>>()))
}

#[cfg(test)]
mod tests;
