//! How a peer checks evidence, stores it and passes it on.
//!
//! - **evidence spread**: new evidence holds → store it, send it once over every link, and submit it to this cluster's log.
//!   A link comes up → offer the names of the newest pieces.
//! - **evidence limits**: a peer brings evidence that does not hold → take no more from it.

use super::Peer;
use crate::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
    },
    cluster::{Step, command::ClusterCommand},
    context::links::LinkId,
    io::{Class, Event, Refusal, StopReason},
    message::Message,
    network::{
        evidence::{
            Evidence, Laws,
            pool::{self, Short},
        },
        view::SegmentNumber,
    },
};
use bytes::Bytes;
use std::sync::Arc;

/// How long each member waits for the one before it to submit evidence.
const STEP: Duration = Duration::from_millis(150);

impl Peer {
    /// The evidence that this peer keeps.
    pub fn evidence(&self) -> impl Iterator<Item = &Evidence> {
        self.pool.all().map(|evidence| &**evidence)
    }

    /// The same, with the culprit and when this peer learnt of it, in milliseconds after [`Time::ZERO`].
    pub fn known_evidence(&self) -> impl Iterator<Item = (&Arc<Evidence>, PeerId, i64)> {
        let term = self.context.view.parameters.bar_ms;
        self.pool.known().map(move |(evidence, culprit, until)| {
            let until = until.since(Time::ZERO).as_millis() as i64;
            (evidence, culprit, until - i64::from(term))
        })
    }

    /// A peer brings evidence. No honest peer brings any that does not hold, so this one costs at most three checks of
    /// signatures: nothing more is taken from it.
    pub(super) fn on_evidence(&mut self, from: PeerId, evidence: Evidence) -> Result<(), Refusal> {
        if self.pool.distrusts(from) {
            return Err(Refusal::Distrusted);
        }
        if self.is_known(&evidence) {
            self.pool.pass(evidence.id());
            return Err(Refusal::Duplicate);
        }
        if !self.pool.may_bring(from, self.context.now) {
            return Err(Refusal::TooManyRequests);
        }
        // The sender may have checked it under another roster.
        if self.context.view.founding.owner().is_some() && !evidence.shows_admission(self.laws()) {
            return Err(Refusal::NotOwed);
        }
        if !evidence.convicts(self.laws()) {
            self.pool.distrust(from);
            return Err(Refusal::Mismatch);
        }
        self.keep(evidence);
        Ok(())
    }

    /// Checks evidence again that was stored before this peer started.
    pub(super) fn remember(&mut self, evidence: Evidence, age: Duration) {
        if !self.is_known(&evidence) && evidence.proves(self.laws()) {
            self.take(evidence, age);
        }
    }

    /// This peer has found evidence itself, in its cluster or in a source's signatures.
    pub(super) fn find(&mut self, mut evidence: Evidence) {
        // A roster admits its members for one term, and the log has no credentials of them.
        if let Evidence::Votes(proof) = &mut evidence
            && self.context.view.founding.roster().is_some()
            && let Some(credential) = self.mesh.credential_of(proof.votes.culprit)
        {
            proof.credential = credential;
        }
        if !self.is_known(&evidence) {
            self.keep(evidence);
        }
    }

    fn laws(&self) -> Laws<'_> {
        Laws::of(&self.context.view.founding, &*self.context.verifier)
    }

    fn is_known(&self, evidence: &Evidence) -> bool {
        let culprit = evidence.culprit(&self.context.view.publishers);
        culprit.is_some_and(|culprit| {
            let now = self.context.now;
            self.pool.knows(evidence.id(), evidence, culprit, now)
        })
    }

    /// Takes in new evidence, and has it stored.
    fn keep(&mut self, evidence: Evidence) {
        let kept = self.take(evidence, Duration::ZERO);
        if let Some(evidence) = kept {
            self.context.agreement(Step::Keep(evidence));
        }
    }

    /// Takes in evidence that this peer has known for this long, and sends it over every link.
    fn take(&mut self, evidence: Evidence, age: Duration) -> Option<Arc<Evidence>> {
        let culprit = evidence.culprit(&self.context.view.publishers)?;
        let evidence = Arc::new(evidence);
        let shown = evidence.shows_admission(self.laws());
        let until = self.context.now + self.context.view.parameters.bar().saturating_sub(age);
        self.pool.keep(evidence.clone(), culprit, shown, until);
        if shown && until > self.context.now {
            let links: Vec<LinkId> = (0..self.context.links.len()).collect();
            let message = Message::Evidence(Box::new((*evidence).clone()));
            let (class, last) = (Class::Control, SegmentNumber::MAX);
            (self.context).send(&links, &message, Bytes::new(), class, last);
        }
        self.context.event(Event::Convicted {
            culprit,
            kind: evidence.kind(),
        });
        if let Evidence::Digests(proof) = &*evidence
            && let Some(stream) = self.streams.get_mut(proof.stream())
        {
            stream.stop(&mut self.context, StopReason::Equivocation(proof.clone()));
        }
        Some(evidence)
    }

    /// A link has come up: offer the evidence that is known here.
    pub(super) fn offer_evidence(&mut self, peer: PeerId) {
        let names = self.pool.offer(peer, self.context.now);
        if !names.is_empty() {
            self.context
                .tell(&[peer], &Message::Proofs(names), Bytes::new());
        }
    }

    /// A peer offers evidence: request what is new.
    pub(super) fn on_proofs(&mut self, from: PeerId, names: Vec<Short>) {
        let news = names.into_iter().filter(|name| !self.pool.has(*name));
        let news: Vec<Short> = news.collect();
        if !news.is_empty() && !self.pool.distrusts(from) {
            self.context
                .tell(&[from], &Message::Prove(news), Bytes::new());
        }
    }

    /// A peer requests evidence that it was offered.
    pub(super) fn on_prove(&mut self, from: PeerId, names: &[Short]) -> Result<(), Refusal> {
        let asked = self.pool.answer(from, names);
        for evidence in asked.ok_or(Refusal::TooManyRequests)? {
            let message = Message::Evidence(Box::new((*evidence).clone()));
            self.context.tell(&[from], &message, Bytes::new());
        }
        Ok(())
    }

    /// Submits evidence that the own cluster's log lacks, if it is this member's turn.
    pub(super) fn submit_evidence(&mut self) {
        let now = self.context.now;
        let Some(home) = &mut self.join.home else {
            return;
        };
        self.pool
            .move_to(home.cluster() ^ self.context.view.founding.term_tag());
        if self.pool.due() > now {
            return;
        }
        let Some(state) = home.state().filter(|_| home.is_member()) else {
            return self.pool.put_off(now);
        };
        let delay = |id| STEP * home.rank(pool::short(id), 0);
        let known = |id, culprit| state.has_judged(id, culprit);
        let due = self.pool.take_due(now, delay, known);
        for evidence in due {
            let command = ClusterCommand::Evidence(Box::new((*evidence).clone()));
            home.propose(now, &command);
        }
    }
}
