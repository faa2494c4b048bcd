//! When this member asks for a walk, and how it fetches walks from neighbouring clusters.

use super::{
    Agreement, Outcome, Papers, Part,
    command::{self, Ask, Claim, ClusterCommand},
    neighbour_sync::Recently,
    state::ClusterState,
    submitted::Submitted,
};
use crate::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
        wire::encode,
    },
    io::Refusal,
    message::Message,
    network::walk::Batch,
};
use bytes::Bytes;
use hamlet_consensus::Replica;
use std::collections::BTreeMap;

/// How long each member waits for the one before it to fetch a batch.
const STEP: Duration = Duration::from_millis(150);
/// How long it waits before it repeats a request.
const AGAIN: Duration = Duration::from_secs(3);
/// A member asks for a walk when less than this much of its lease is left, in percent.
const ASK_WITH_LEFT: u64 = 40;

/// This member's own walk, and the batches that it fetches.
pub(super) struct Walking {
    papers: Option<Papers>,
    /// When it last asked for a walk.
    asked: Submitted,
    /// When to fetch each batch, by neighbouring cluster and epoch.
    due: BTreeMap<(u64, u64), Time>,
    answered: Recently,
}

impl Walking {
    pub fn new(papers: Option<Papers>) -> Walking {
        Walking {
            papers,
            asked: Submitted::default(),
            due: BTreeMap::new(),
            answered: Recently::default(),
        }
    }
}

impl Agreement {
    /// When it has to ask for a walk or a batch.
    pub(super) fn walks_at(&self) -> Time {
        let due = self.walking.due.values().min();
        self.walk_at().min(due.copied().unwrap_or(Time::NEVER))
    }

    /// This peer's claim to an offered place, if it wants one.
    pub fn claim(&self, cluster: u64, epoch: u64) -> Option<ClusterCommand> {
        let claim = || Claim::sign(self.scope, &*self.signer, cluster, epoch);
        (self.wants_walk()).then(|| ClusterCommand::Claim(Box::new(claim())))
    }

    /// Whether this peer takes the place to which a walk leads: it has none, or asked for another.
    pub fn wants_walk(&self) -> bool {
        let asked = self.state().is_some_and(|state| state.has_asked(self.me));
        self.may_visit()
            && !self.watches()
            && (!self.is_member() || asked || self.looks_elsewhere())
    }

    /// When this member has to ask for a walk because its lease runs out.
    fn walk_at(&self) -> Time {
        let Some(lease) = self.lease_ms.filter(|_| self.walking.papers.is_some()) else {
            return Time::NEVER;
        };
        let may = |state: &&ClusterState| !state.has_asked(self.me) && state.may_leave(self.me);
        let state = self.state().filter(|_| self.is_member()).filter(may);
        let until = state.and_then(|state| state.lease_of(self.me));
        let at = until.map(|until| {
            let left = u64::from(lease) * ASK_WITH_LEFT / 100;
            until.saturating_sub(left)
        });
        let again_at = self.walking.asked.again_at(self.log_height());
        self.time_of(at).max(again_at)
    }

    /// Asks for a walk as a member, if there is a reason: in its cluster's log before its lease expires, or in other
    /// clusters if its own is stalled.
    pub fn ask_as_member(&mut self) {
        self.look_for_decisions();
        let elsewhere = self.next_elsewhere();
        for (cluster, (peer, epoch)) in elsewhere.into_iter().flat_map(|(cluster, members)| {
            let members = members.into_iter();
            members.map(move |member| (cluster, member))
        }) {
            if let Some(command) = self.ask_of(cluster, epoch) {
                self.tell(vec![peer], Message::SubmitForMe, encode(&command).into());
            }
        }
        if self.walk_at() <= self.now
            && let Some(command) = self.ask()
        {
            self.walking.asked = Submitted::new(self.log_height(), self.now + AGAIN);
            self.propose(self.now, &command);
        }
    }

    /// A signed request for a walk from this peer's cluster; `None` if the peer has not arrived or has no credential.
    pub fn ask(&self) -> Option<ClusterCommand> {
        if !self.has_arrived {
            return None;
        }
        self.ask_of(self.cluster, self.epochs.newest().number())
    }

    /// The same for any cluster, in this epoch.
    pub fn ask_of(&self, cluster: u64, epoch: u64) -> Option<ClusterCommand> {
        let Papers {
            card, credential, ..
        } = self.walking.papers.clone()?;
        let (network, signer) = (self.scope, &*self.signer);
        let ask = Ask::sign(network, signer, card, credential, cluster, epoch);
        Some(ClusterCommand::Ask(Box::new(ask)))
    }

    /// Stops asking for walks.
    pub fn want_no_place(&mut self) {
        self.walking.papers = None;
    }

    /// Whether this peer has no place and may ask for one.
    pub fn wants_place(&self) -> bool {
        self.walking.papers.is_some() && self.part() == Part::Outside
    }

    /// Whether this peer may be somebody's guest.
    pub fn may_visit(&self) -> bool {
        self.walking.papers.is_some()
    }

    /// Whether it only watches.
    pub fn watches(&self) -> bool {
        let papers = self.walking.papers.as_ref();
        papers.is_some_and(|papers| papers.watches)
    }

    /// The state has changed: it may name batches that neighbours owe. Members take turns to fetch them.
    pub(super) fn look_for_batches(&mut self) {
        let owed: Vec<(u64, u64)> = self
            .state()
            .into_iter()
            .flat_map(|state| state.owed())
            .collect();
        self.walking.due.retain(|batch, _| owed.contains(batch));
        for (cluster, epoch) in owed {
            let at = self.now + STEP * self.rank(cluster, epoch);
            self.walking.due.entry((cluster, epoch)).or_insert(at);
        }
    }

    /// Requests the batches that neighbours owe, if it is time.
    pub(super) fn ask_for_batches(&mut self) {
        let (now, to) = (self.now, self.cluster);
        let Some(state) = self.epochs.replica().map(Replica::application) else {
            return self.walking.due.clear();
        };
        for (&(cluster, epoch), at) in &mut self.walking.due {
            if *at <= now {
                *at = now + AGAIN;
                let mut neighbours = state.neighbours().iter();
                let from = neighbours.find(|neighbour| neighbour.cluster() == cluster);
                let from = from.map(|neighbour| neighbour.config().members.clone());
                let (from, question) = (from.unwrap_or_default(), Message::Walks { to, epoch });
                let question = Outcome::Tell(from, question, Bytes::new());
                self.outbox.push_back(question);
            }
        }
    }

    /// Answers a neighbour that requests the walks to its cluster.
    pub fn on_walks(
        &mut self,
        now: Time,
        from: PeerId,
        to: u64,
        epoch: u64,
    ) -> Result<(), Refusal> {
        if !self.walking.answered.take(from, now) {
            return Err(Refusal::TooManyRequests);
        }
        if let Some(batch) = self.state().and_then(|state| state.batch(to, epoch)) {
            self.tell_decided(vec![from], &Message::Batch, encode(&batch).into());
        }
        Ok(())
    }

    /// The walks that left with this epoch for the cluster of a neighbouring peer. It gets them together with the end
    /// of the epoch before.
    pub(super) fn batch_for(&self, peer: PeerId) -> Option<Batch> {
        let state = self.state()?;
        let mut neighbours = state.neighbours().iter();
        let next = neighbours.find(|next| next.config().members.binary_search(&peer).is_ok())?;
        state.batch(next.cluster(), state.epoch())
    }

    /// A batch arrives: submit it if it is owed, or will be once a command that this member has submitted is executed.
    pub fn on_batch(&mut self, now: Time, body: &[u8]) -> Result<(), Refusal> {
        let batch: Batch = command::received(body)?;
        let asked = self.walking.due.contains_key(&(batch.from, batch.epoch));
        let is_owed = asked && self.state().is_some_and(|state| state.is_owed(&batch));
        if !is_owed && !self.is_named(&batch) {
            return Ok(());
        }
        self.submit_once(now, &ClusterCommand::Walks(Box::new(batch)));
        Ok(())
    }
}
