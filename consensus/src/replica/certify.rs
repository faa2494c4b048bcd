//! Building, receiving and verifying certificates. **View advance**: each certificate moves the replica past its view.
//! **Commit and execute**: some certificates commit blocks.

use super::Replica;
use crate::{
    application::Application,
    block::SoundBlock,
    certificate::{Certificate, Claim},
    check::{Check, CheckId, Item, Verdict},
    epoch::View,
    evidence::Evidence,
    io::{Output, Refusal},
    member::{Member, MemberSet},
    message::{Proposal, SnapshotOffer, Tail, Welcome},
    mutant::Mutant,
    pool::Pool,
    storage::Record,
    vote::{SignedVote, Vote},
};
use std::collections::{BTreeMap, BTreeSet};

/// Signature checks that are under way.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Checks {
    next: CheckId,
    pending: BTreeMap<CheckId, (Vec<Item>, Purpose)>,
    /// The claims that are being checked, each with the member that sent it.
    claims: BTreeSet<(Member, Claim)>,
    /// Members that are proved to be Byzantine.
    pub accused: MemberSet,
}

/// The purpose of a signature check.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Purpose {
    /// Votes of a view.
    Votes,
    /// Signed seals.
    Shares,
    /// Two votes that contradict each other.
    Evidence,
    /// Certificates from a member, and the message that depends on them.
    Certificates(Member, Vec<Certificate>, Rests),
}

/// The message that depends on a member's certificates.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Rests {
    Nothing,
    Tail(Box<Tail>),
    Snapshot(Box<SnapshotOffer>),
    /// A leader's block. The leader's signature is checked too.
    Proposal(Box<Proposal>),
    /// Two signatures of a leader, which are checked too.
    Evidence(Box<Evidence>),
    /// How far a member has voted. Its proofs against leaders are checked too.
    Welcome(Box<Welcome>),
}

impl<A: Application> Replica<A> {
    /// Starts a check of signatures.
    pub(super) fn check(&mut self, items: Vec<Item>, purpose: Purpose) {
        if items.is_empty() {
            return;
        }
        let id = self.checks.next;
        self.checks.next += 1;
        // Both of two contradicting votes came from their signer.
        let by = match purpose {
            Purpose::Votes | Purpose::Shares => None,
            Purpose::Evidence => items.first().map(|item| item.member),
            Purpose::Certificates(by, ..) => Some(by),
        };
        self.outputs.push_back(Output::Check(Check {
            id,
            epoch: self.epoch.clone(),
            items: items.clone(),
            by: by.and_then(|by| self.epoch.peer(by)),
            all_or_nothing: by.is_some(),
        }));
        self.checks.pending.insert(id, (items, purpose));
    }

    pub(super) fn on_verdict(&mut self, verdict: Verdict) {
        let Some((items, purpose)) = self.checks.pending.remove(&verdict.id) else {
            return;
        };
        let good = verdict.valid.len() == items.len() && verdict.is_good();
        match purpose {
            Purpose::Votes => self.on_checked_votes(&items, &verdict.valid),
            Purpose::Shares => self.on_checked_shares(&items, &verdict.valid),
            Purpose::Evidence if good => self.on_evidence(&items),
            Purpose::Evidence => {
                if let Some(item) = items.first() {
                    self.peers.catch_lying(item.member);
                }
            }
            Purpose::Certificates(from, certificates, rests) => {
                self.peers.end_check(from);
                for certificate in &certificates {
                    self.checks.claims.remove(&(from, certificate.claim));
                }
                if good || self.epoch.mutants.has(Mutant::TrustCertificates) {
                    self.on_checked_certificates(from, certificates, rests);
                } else {
                    self.peers.catch_lying(from);
                }
            }
        }
    }

    fn on_checked_certificates(
        &mut self,
        from: Member,
        certificates: Vec<Certificate>,
        rests: Rests,
    ) {
        for certificate in certificates {
            self.on_certificate(certificate);
        }
        match rests {
            Rests::Nothing => {}
            Rests::Tail(tail) => self.on_checked_tail(*tail),
            Rests::Snapshot(offer) => self.on_checked_snapshot(from, *offer),
            Rests::Proposal(proposal) => self.on_checked_proposal(&proposal),
            Rests::Evidence(evidence) => {
                let items = self.items_of(&Rests::Evidence(evidence));
                self.on_evidence(&items);
            }
            Rests::Welcome(welcome) => {
                let items = self.items_of(&Rests::Welcome(welcome.clone()));
                self.on_checked_proofs(&items);
                self.on_checked_welcome(from, welcome.spoken);
            }
        }
    }

    pub(super) fn on_evidence(&mut self, items: &[Item]) {
        let [first, second] = items else {
            return;
        };
        let signed = |item: &Item| SignedVote {
            vote: item.vote,
            signature: item.signature,
        };
        self.prove(first.member, signed(first), signed(second));
    }

    /// Two contradicting votes with valid signatures.
    pub(super) fn prove(&mut self, member: Member, first: SignedVote, second: SignedVote) {
        let Some(culprit) = self.epoch.peer(member) else {
            return;
        };
        let evidence = Evidence {
            culprit,
            first,
            second,
        };
        if self.epoch.leader(first.vote.view()) == member {
            self.on_equivocation(evidence.clone());
        }
        if self.checks.accused.insert(member) {
            (self.outputs).push_back(Output::Evidence(Box::new(evidence)));
            self.look_for_asynchrony();
        }
    }

    /// Checks the unchecked votes of a view, if they are wanted.
    pub(super) fn check_votes(&mut self, view: View, wanted: impl Fn(&Vote) -> bool) {
        let items = self.open(view).take_waiting(|vote| wanted(&vote));
        self.check(items, Purpose::Votes);
    }

    fn on_checked_votes(&mut self, items: &[Item], valid: &[bool]) {
        for (item, valid) in items.iter().zip(valid) {
            let view = item.vote.view();
            if view <= self.floor() {
                continue;
            }
            if *valid {
                self.open(view)
                    .accept(item.member, item.vote, item.signature);
            } else {
                self.open(view).refuse(item.member, item.vote);
                self.peers.catch_lying(item.member);
            }
        }
        let mut counted: Vec<Vote> = items.iter().map(|item| item.vote).collect();
        counted.dedup();
        for vote in counted {
            self.count(vote);
        }
    }

    pub(super) fn is_known(&self, claim: &Claim) -> bool {
        let open = self.views.get(&claim.view());
        match claim {
            Claim::Notarized(block) => {
                block.view <= self.floor()
                    || open.is_some_and(|open| open.notarization_of(*block).is_some())
            }
            Claim::Preferred(block) => {
                block.view <= self.floor()
                    || open.is_some_and(|open| open.strength_of(*block) >= claim.strength())
            }
            Claim::Nullified(view) => {
                *view <= self.floor() || open.is_some_and(|open| open.nullified.is_some())
            }
            Claim::Finalized(block) | Claim::Unanimous(block) => {
                let known = (self.target.as_ref()).and_then(|target| target.claim.commits());
                block.height <= self.log.height()
                    || known.is_some_and(|known| known.height >= block.height)
            }
            Claim::Sealed(seal) => {
                seal.height() <= self.log.height() && !self.wants_seal(seal.height())
            }
        }
    }

    /// Makes a certificate of the votes of a view, or has them checked if they could suffice.
    pub(super) fn certify(&mut self, claim: Claim) {
        if claim.view() <= self.floor() || self.is_known(&claim) {
            return;
        }
        let epoch = self.epoch.clone();
        let open = self.open(claim.view());
        if let Some(certificate) = open.certify(claim, &epoch) {
            self.on_certificate(certificate);
        } else if open.suffices(claim, &epoch, false) {
            let (first, second) = claim.votes();
            self.check_votes(claim.view(), |vote| *vote == first || Some(*vote) == second);
        }
    }

    /// Handles certificates from another member.
    pub(super) fn on_certificates(&mut self, from: Member, certificates: &[Certificate]) {
        self.compare_with_commits(from, certificates);
        self.admit(from, certificates.to_vec(), Rests::Nothing);
    }

    /// Checks the certificates that are new, then takes in the message that depends on them.
    pub(super) fn admit(&mut self, from: Member, certificates: Vec<Certificate>, rests: Rests) {
        let mut unknown = Vec::new();
        let mut items = self.items_of(&rests);
        let alone = matches!(rests, Rests::Tail(_) | Rests::Snapshot(_));
        for certificate in certificates {
            // A tail or a snapshot is of use even if its certificate is known.
            let claim = certificate.claim;
            let under_way = self.checks.claims.contains(&(from, claim));
            if !alone && (under_way || self.is_known(&claim)) {
                continue;
            }
            let Some(more) = certificate.items(&self.epoch) else {
                return;
            };
            items.extend(more);
            unknown.push(certificate);
        }
        let worth = !items.is_empty();
        if worth && self.peers.begin_check(from, self.most_checks()) {
            let claims = unknown.iter().map(|certificate| (from, certificate.claim));
            self.checks.claims.extend(claims);
            self.check(items, Purpose::Certificates(from, unknown, rests));
        }
    }

    /// The signatures in the message itself.
    fn items_of(&self, rests: &Rests) -> Vec<Item> {
        let item = |vote: Vote, signature| Item {
            member: self.epoch.leader(vote.view()),
            vote,
            signature,
        };
        match rests {
            Rests::Proposal(proposal) => {
                let vote = Vote::Notarize(proposal.block.header.id());
                vec![item(vote, proposal.signature)]
            }
            Rests::Evidence(evidence) => [evidence.first, evidence.second]
                .map(|signed| item(signed.vote, signed.signature))
                .to_vec(),
            Rests::Welcome(welcome) => (welcome.proofs.iter())
                .flat_map(|proof| [proof.first, proof.second])
                .map(|signed| item(signed.vote, signed.signature))
                .collect(),
            Rests::Nothing | Rests::Tail(_) | Rests::Snapshot(_) => Vec::new(),
        }
    }

    /// Takes in a valid certificate.
    pub(super) fn on_certificate(&mut self, certificate: Certificate) {
        if self.is_known(&certificate.claim) {
            return;
        }
        let view = certificate.claim.view();
        match certificate.claim {
            Claim::Notarized(_) if self.is_mere_notarization(&certificate.claim) => {
                self.keep(&certificate);
                self.on_certified_in_time(&certificate);
                self.open(view).notarized.push(certificate);
            }
            Claim::Notarized(block) | Claim::Preferred(block) => {
                self.keep(&certificate);
                self.on_certified_in_time(&certificate);
                self.open(view).notarized.push(certificate);
                self.finalize(block);
                self.timing.certified(self.now);
                self.enter(view.saturating_add(1));
            }
            Claim::Nullified(_) => {
                self.keep(&certificate);
                self.open(view).nullified = Some(certificate);
                self.on_void(view);
                self.enter(view.saturating_add(1));
            }
            Claim::Finalized(block) | Claim::Unanimous(block) => {
                self.keep(&certificate);
                let strength = certificate.claim.strength();
                let more =
                    (self.views.get(&view)).is_none_or(|open| open.strength_of(block) < strength);
                if block.view > self.floor() && more {
                    self.open(view).notarized.push(certificate.clone());
                }
                self.target = Some(certificate);
                self.enter(view.saturating_add(1));
                self.execute_target();
            }
            Claim::Sealed(seal) if seal.height() <= self.log.height() => {
                self.on_seal(seal.height(), certificate);
            }
            Claim::Sealed(seal) => {
                // A member is ahead and proves it; this one fetches what it lacks.
                self.catch_up.heard_of(seal.height(), self.now);
                if let Some(synchrony) = &mut self.synchrony {
                    synchrony.is_over |= seal.successors.is_some();
                }
                if self.synchrony.is_some()
                    && view > self.floor()
                    && self.open(view).strength_of(seal.block) < certificate.claim.strength()
                {
                    // From now on this member builds past it no more.
                    self.keep(&certificate);
                    self.open(view).notarized.push(certificate);
                    self.enter(view.saturating_add(1));
                }
            }
        }
    }

    /// Records a certificate, before any vote that depends on it.
    fn keep(&mut self, certificate: &Certificate) {
        if !self.recovering {
            self.record(&Record::Certificate(certificate.clone()));
        }
    }

    /// Goes on to a later view.
    pub(super) fn enter(&mut self, view: View) {
        if view <= self.view {
            return;
        }
        self.view = view;
        self.timing.entered(self.now);
        // Votes in views long past matter no more, but their certificates may.
        let old = view.saturating_sub(super::VIEWS_AHEAD);
        for (_, open) in self
            .views
            .range_mut(..old)
            .rev()
            .take_while(|(_, open)| !open.is_bare())
        {
            if let Some(block) = open.strip() {
                self.blocks.remove(&block.hash);
            }
        }
        self.hand_further();
    }
}

impl<A: Application> Replica<A> {
    /// Executes the blocks up to the newest commit, if all of them are here; otherwise notes which one is missing.
    pub(super) fn execute_target(&mut self) {
        let Some(target) = self
            .target
            .as_ref()
            .and_then(|target| target.claim.commits())
        else {
            return;
        };
        let path: Vec<SoundBlock> = self.open_chain(target).cloned().collect();
        let next = path.last().map_or(target, SoundBlock::parent);
        if next.height > self.log.height() {
            self.catch_up.lack(next, self.now);
            return;
        }
        let certificate = self.target.take();
        if next != self.log.tip() {
            // Two branches are committed: more members are faulty than the epoch allows.
            self.outbox
                .extend(certificate.map(|fork| Output::Forked(Box::new(fork))));
            return;
        }
        for (at, block) in path.into_iter().enumerate().rev() {
            self.execute(block, certificate.clone().filter(|_| at == 0));
        }
        self.forget_moot();
        self.settle_views();
        self.timing.committed(self.now);
    }

    /// Executes the next block.
    pub(super) fn execute(&mut self, block: SoundBlock, certificate: Option<Certificate>) {
        let id = block.id();
        let ids = block.clone();
        let executed = self.log.execute(&self.epoch, block, certificate);
        let outcomes = executed.outcomes.clone();
        for command in ids.command_ids() {
            // Commands that are void in this epoch stay for the next.
            if self.log.end().is_none() || self.log.executed_at(command).is_some() {
                self.pool.remove(command);
            }
        }
        (self.outbox).extend(outcomes.iter().cloned().map(Output::Executed));
        self.expire_commands();
        self.await_outcomes(&outcomes);
        let end = self.log.end();
        if end == Some(id.height) {
            self.end();
        }
        if end == Some(id.height) || end.is_none() && self.epoch.has_snapshot(id.height) {
            self.seal(id.height);
        }
    }

    /// The epoch is over. All commands left are for the next.
    pub(super) fn end(&mut self) {
        self.left_over.extend(self.pool.take_of(self.me));
        self.pool = Pool::default();
        // Commands that were executed have an outcome.
        self.refuse_those(Refusal::EpochOver, |member, command| {
            member.log.executed_at(command).is_none()
        });
    }

    /// Forgets the views up to the last executed block.
    pub(super) fn settle_views(&mut self) {
        let tip = self.log.tip();
        self.views = self.views.split_off(&(tip.view + 1));
        self.blocks.retain(|_, block| block.id().view > tip.view);
        (self.taken_in).retain(|block| self.blocks.contains_key(block));
        self.enter(tip.view + 1);
        self.timing.fresh = true;
    }
}
