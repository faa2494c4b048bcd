//! Topics in the log of a closed network, from protocol version 1 on.
//!
//! - **handover**: a member is to leave a cluster with topics → it stays until a quorum of the next members has said that
//!   it holds all that is retained, or `f + 1` operators release it.

use super::ClusterState;
use crate::{
    base::identity::PeerId,
    cluster::entry::{Answer, Void},
    network::{admission::Admission, lineage::RAISED_LIMITS},
    topic::{Ledger, Mutant, ReplicaSet, TopicCommand},
};
use std::sync::Arc;

impl ClusterState {
    /// The state of its topics, if it can have any.
    pub fn ledger(&self) -> Option<&Arc<Ledger>> {
        let is_closed = self.constants.admitted.policy == Admission::Closed;
        (is_closed && self.constants.numbers.rules > 0).then_some(&self.ledger)
    }

    /// The members that keep them.
    pub fn replicas(&self) -> ReplicaSet {
        let shared = &self.shared;
        let stays =
            |member: &PeerId| !shared.leaving.contains(member) && !self.ledger.is_parting(*member);
        ReplicaSet {
            network: self.constants.network,
            cluster: shared.cluster,
            epoch: shared.epoch,
            model: self.constants.parameters.fault_model.kind(),
            members: shared.members.clone(),
            staying: shared.members.iter().copied().filter(stays).collect(),
        }
    }

    pub(super) fn take_topic_command(
        &mut self,
        by: PeerId,
        command: &TopicCommand,
    ) -> Result<Answer, Void> {
        self.ledger().ok_or(Void::Nonsense)?;
        let replicas = self.replicas();
        let ledger = Arc::make_mut(&mut self.ledger);
        match command {
            TopicCommand::Write(write) => {
                if !ledger.write(&replicas, &*self.constants.verifier, by, write) {
                    return Err(Void::Unproved);
                }
            }
            TopicCommand::Report(report) => ledger.report(&replicas, by, *report),
            TopicCommand::Release(member) if replicas.members.contains(member) => {
                ledger
                    .accounts
                    .entry(*member)
                    .or_default()
                    .released_by
                    .insert(by);
            }
            TopicCommand::Release(_) => return Err(Void::Already),
        }
        self.hand_over();
        Ok(Answer::Noted)
    }

    /// Lets a member leave: with the next epoch, or after the handover.
    pub(super) fn let_go(&mut self, member: PeerId) {
        if self.ledger.topics.is_empty() || Mutant::LeaveEarly.is_on() {
            self.shared.leaving.insert(member);
        } else {
            let ledger = Arc::make_mut(&mut self.ledger);
            ledger.accounts.entry(member).or_default().parts_at = Some(ledger.sequence);
            self.hand_over();
        }
    }

    /// The same for one that is evicted, as long as more than `least` stay. Returns whether it goes.
    pub(super) fn evict_replica(&mut self, member: PeerId, least: usize) -> bool {
        let staying = self.replicas().staying;
        let goes = staying.len() > least.max(1) && staying.contains(&member);
        if goes {
            self.let_go(member);
        }
        goes
    }

    /// Whether nobody would be left to hand the records over to.
    pub(super) fn has_one_replica(&self) -> bool {
        !self.ledger.topics.is_empty() && self.replicas().staying.len() <= 1
    }

    fn hand_over(&mut self) {
        let replicas = self.replicas();
        let next = replicas.staying.len() + self.shared.joining.len();
        let held = self
            .ledger
            .held_by(&replicas.staying, replicas.model.quorum(next));
        for (member, account) in &self.ledger.accounts {
            let is_free =
                self.ledger.topics.is_empty() || account.released_by.len() >= replicas.honest();
            if account.parts_at.is_some_and(|at| at <= held || is_free)
                && !self.is_fixed()
                && self.next_size() > 1
            {
                self.shared.leaving.insert(*member);
            }
        }
    }

    /// A member lost its disk, and holds nothing.
    pub(super) fn forget_holdings(&mut self, member: PeerId) {
        if let Some(account) = Arc::make_mut(&mut self.ledger).accounts.get_mut(&member) {
            account.report.holds = 0;
        }
    }

    /// An epoch has begun.
    pub(super) fn renew_replicas(&mut self) {
        let (members, rules) = (&self.shared.members, self.rules());
        let ledger = Arc::make_mut(&mut self.ledger);
        ledger.has_raised_limits = rules >= RAISED_LIMITS;
        ledger.accounts.retain(|member, account| {
            account.released_by.retain(|voter| members.contains(voter));
            members.contains(member)
        });
        self.hand_over();
    }
}
