//! **Sealed outcomes**: seals prove to clients and newcomers what is committed.

use super::{Replica, certify::Purpose};
use crate::{
    application::Application,
    certificate::{Certificate, Claim},
    check::Item,
    epoch::{Epoch, Height},
    io::{Output, Refusal, Reply},
    log::Executed,
    member::{Member, MemberSet},
    message::Message,
    mutant::Mutant,
    outcome::{Outcome, OutcomeProof},
    storage::Record,
    time::Time,
    view::OpenView,
    vote::{SignedVote, Vote},
};
use std::collections::BTreeMap;

/// The most heights whose seals are collected at a time. The lowest are given up first.
const MAX_WANTED: usize = 64;
/// How often to ask for a seal before giving it up.
const MAX_REQUESTS: u32 = 16;
/// The most seals that are kept for clients that ask again.
const MAX_KEPT: usize = 64;

/// Seals that are collected or kept.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Seals {
    /// Members' signed seals, by height.
    shares: BTreeMap<Height, OpenView>,
    /// Heights whose seals are wanted, and how often this member asked for them.
    wanted: BTreeMap<Height, u32>,
    kept: BTreeMap<Height, Certificate>,
}

impl Seals {
    pub fn are_wanted(&self) -> bool {
        !self.wanted.is_empty()
    }

    /// The seal of the state that the epoch began with.
    pub fn of_start(&self, epoch: &Epoch) -> Option<&Certificate> {
        self.kept.get(&epoch.start().height)
    }
}

impl<A: Application> Replica<A> {
    fn share(&self, height: Height) -> Option<SignedVote> {
        let vote = Vote::Seal(self.log.seal_at(&self.epoch, height)?);
        Some(SignedVote::new(vote, &self.epoch, &*self.signer))
    }

    /// Sends this member's signed seal of a height to all.
    pub(super) fn seal(&mut self, height: Height) {
        self.want_seal(height);
        if let Some(share) = self.share(height).filter(|_| !self.recovering) {
            self.send_all(Message::Vote(share));
        }
    }

    /// Tells all that this member has begun, and collects proof that a quorum has.
    pub(super) fn share_start(&mut self) {
        self.seal(self.epoch.start().height);
        self.flush();
    }

    fn want_seal(&mut self, height: Height) {
        self.seals.wanted.insert(height, 0);
        while self.seals.wanted.len() > MAX_WANTED {
            if let Some((lowest, _)) = self.seals.wanted.pop_first() {
                self.give_up_seal(lowest);
            }
        }
        let me = self.me;
        if let Some(share) = self.share(height) {
            let shares = self.seals.shares.entry(height).or_default();
            shares.accept(me, share.vote, share.signature);
            self.certify_seal(height);
        }
    }

    pub(super) fn wants_seal(&self, height: Height) -> bool {
        self.seals.wanted.contains_key(&height)
    }

    /// Collects the seals of heights whose outcomes clients wait for.
    pub(super) fn await_outcomes(&mut self, outcomes: &[Outcome]) {
        let awaited = (outcomes.iter()).find(|outcome| self.waiters.contains(&outcome.command));
        if let Some(outcome) = awaited {
            self.await_seal(outcome.height);
        }
    }

    pub(super) fn await_seal(&mut self, height: Height) {
        if self.log.at(height).is_none() {
            return self.give_up_seal(height);
        }
        if let Some(seal) = self.seals.kept.get(&height).cloned() {
            return self.answer_clients(height, &seal);
        }
        self.want_seal(height);
        if self.seals.wanted.contains_key(&height) {
            self.send_all(Message::RequestSeal(height));
        }
    }

    /// Gives up the seal of a height. Clients that wait for an outcome there must ask another member.
    fn give_up_seal(&mut self, height: Height) {
        self.seals.wanted.remove(&height);
        self.seals.shares.remove(&height);
        self.refuse_those(Refusal::Unproved, |member, command| {
            member.log.executed_at(command) == Some(height)
        });
    }

    /// After a jump to this height by a snapshot: outcomes up to there are not known here and cannot be proved.
    pub(super) fn give_up_proofs(&mut self, height: Height) {
        self.seals.shares = self.seals.shares.split_off(&(height + 1));
        self.seals.wanted = self.seals.wanted.split_off(&(height + 1));
        self.refuse_those(Refusal::Unproved, |member, command| {
            !member.pool.contains(command)
        });
    }

    /// Whether a seal is never given up: that of an epoch's first state or last height.
    fn is_needed(&self, height: Height) -> bool {
        self.log.end() == Some(height)
            || (self.log.first_state().is_some() && height == self.epoch.start().height)
    }

    /// Asks again for the seals that are missing.
    pub(super) fn request_seals(&mut self) {
        let heights: Vec<Height> = self.seals.wanted.keys().copied().collect();
        for height in heights {
            let needed = self.is_needed(height);
            let requests = self.seals.wanted.entry(height).or_default();
            *requests += 1;
            if *requests > MAX_REQUESTS && !needed {
                self.give_up_seal(height);
                continue;
            }
            let heard = (self.share(height))
                .and_then(|share| {
                    let shares = self.seals.shares.get(&height)?;
                    shares.tally(share.vote).map(|tally| tally.heard)
                })
                .unwrap_or(MemberSet::EMPTY);
            self.send(
                self.epoch.all().without(heard),
                Message::RequestSeal(height),
            );
        }
    }

    pub(super) fn on_request_seal(&mut self, from: Member, height: Height) {
        let known = (self.seals.kept.get(&height))
            .or(self.log.base().map(|base| &base.seal))
            .filter(|seal| matches!(seal.claim, Claim::Sealed(seal) if seal.height() == height));
        let known = known.map(|seal| Message::Certificates(vec![seal.clone()]));
        if known.is_none() && self.log.seal_at(&self.epoch, height).is_none() {
            return;
        }
        // A signature costs time, so it counts against the asker first.
        let interval = self.settings.delay / 8;
        if self.peers.take_token(from, self.now, interval)
            && let Some(answer) = known.or_else(|| self.share(height).map(Message::Vote))
        {
            self.send(MemberSet::one(from), answer);
        }
    }

    pub(super) fn on_share(&mut self, from: Member, signed: SignedVote) {
        let Vote::Seal(seal) = signed.vote else {
            return;
        };
        let height = seal.height();
        let tip = self.log.height();
        // Nobody knows in advance at which height the epoch ends. A Byzantine member can claim any height, so such claims
        // are limited.
        let ends = seal.successors.is_some()
            && (self.seals.shares.contains_key(&height) || self.seals.shares.len() < MAX_WANTED);
        let ahead = height > tip
            && (self.epoch.has_snapshot(height) || ends)
            && height <= tip.saturating_add(self.epoch.terms().snapshot_every.saturating_mul(2));
        if !ahead && !self.seals.wanted.contains_key(&height) {
            return;
        }
        let shares = self.seals.shares.entry(height).or_default();
        let (new, contradiction) = shares.hear(from, signed);
        if let Some(contradiction) = contradiction {
            self.check_contradiction(from, contradiction);
        }
        if new {
            self.certify_seal(height);
        }
    }

    pub(super) fn on_checked_shares(&mut self, items: &[Item], valid: &[bool]) {
        for (item, valid) in items.iter().zip(valid) {
            let Vote::Seal(seal) = item.vote else {
                continue;
            };
            let Some(shares) = self.seals.shares.get_mut(&seal.height()) else {
                continue;
            };
            if *valid {
                shares.accept(item.member, item.vote, item.signature);
            } else {
                shares.refuse(item.member, item.vote);
                self.peers.catch_lying(item.member);
            }
            self.certify_seal(seal.height());
        }
    }

    /// Makes the seal of a height that this member executed, if enough members signed the same.
    fn certify_seal(&mut self, height: Height) {
        let Some(seal) = self.log.seal_at(&self.epoch, height) else {
            return;
        };
        let vote = Vote::Seal(seal);
        let claim = Claim::Sealed(seal);
        let Some(shares) = self.seals.shares.get_mut(&height) else {
            return;
        };
        if let Some(certificate) = shares.certify(claim, &self.epoch) {
            self.on_seal(height, certificate);
        } else if shares.suffices(claim, &self.epoch, false) {
            let items = shares.take_waiting(|waiting| waiting == vote);
            self.check(items, Purpose::Shares);
        }
    }

    /// Takes in a valid seal of a height that this member executed.
    pub(super) fn on_seal(&mut self, height: Height, seal: Certificate) {
        let own = self.log.seal_at(&self.epoch, height);
        if own.map(Claim::Sealed) != Some(seal.claim) {
            return;
        }
        self.seals.wanted.remove(&height);
        self.seals.shares.remove(&height);
        self.answer_clients(height, &seal);
        if self.log.seal_candidate(&seal) {
            self.must_rewrite = true;
        }
        self.seals.kept.insert(height, seal);
        while self.seals.kept.len() > MAX_KEPT {
            self.seals.kept.pop_first();
        }
    }

    /// Under synchrony: this member heard that the epoch ended, and tells those that may not know. None of them builds
    /// past that.
    pub(crate) fn bind_to_end(&mut self, now: Time, seal: &Certificate) {
        if self.synchrony.is_none() || self.epoch.mutants.has(Mutant::KeepEnd) {
            return;
        }
        self.now = self.now.max(now);
        self.on_certificate(seal.clone());
        // Honest signers know it already.
        let behind = self.epoch.all().without(seal.first.union(seal.second));
        self.send(behind, Message::Certificates(vec![seal.clone()]));
        self.settle();
        self.flush();
    }

    fn answer_clients(&mut self, height: Height, seal: &Certificate) {
        let outcomes =
            (self.log.at(height)).map_or(&[][..], |executed: &Executed| &executed.outcomes);
        for (index, outcome) in outcomes.iter().enumerate() {
            for client in self.waiters.take(&outcome.command) {
                let Some(proof) = OutcomeProof::new(outcomes, index, seal.clone()) else {
                    continue;
                };
                self.outbox.push(Output::Reply {
                    client,
                    reply: Reply::Outcome(Box::new(proof)),
                });
            }
        }
    }

    /// Replaces the records by the last sealed snapshot and those after it.
    pub(super) fn rewrite(&mut self) {
        let Some(base) = self.log.base() else {
            return;
        };
        let first_state = self.log.first_state().cloned();
        let mut records: Vec<Record> = (first_state.into_iter())
            .map(|snapshot| Record::FirstState { snapshot })
            .collect();
        records.push(Record::Base {
            seal: base.seal.clone(),
            snapshot: base.snapshot.bytes.clone(),
        });
        for executed in self.log.after(base.snapshot.height).into_iter().flatten() {
            records.push(Record::Block(executed.block.block().clone()));
            records.extend(executed.certificate.clone().map(Record::Certificate));
        }
        records.extend(
            self.blocks
                .values()
                .map(|block| Record::Block(block.block().clone())),
        );
        for open in self.views.values() {
            records.extend(open.own.votes.iter().copied().map(Record::Vote));
            let certificates = open.notarized.iter().chain(&open.nullified);
            records.extend(certificates.cloned().map(Record::Certificate));
        }
        records.extend(self.target.clone().map(Record::Certificate));
        self.framing.restart();
        let bytes = records
            .iter()
            .map(|record| self.framing.frame(record))
            .collect();
        self.outputs.push_back(Output::Rewrite(bytes));
    }
}
