//! Watches peers from outside: events that count, and rules that are broken.

use super::{MAX_VIOLATIONS_KEPT, region::Region};
use crate::{
    consistency::Fact,
    ground_truth::Truth,
    invariant::{Step, Violation},
};
use hamlet_overlay::io::{self, PublishError};

impl Region {
    /// Counts what a peer tells.
    pub fn hear(&mut self, truth: &Truth, peer: usize, event: io::Event) {
        match event {
            io::Event::Agreed(agreed) => self.agreed(truth, peer, agreed),
            io::Event::Term(roster) => {
                let fact = Fact::Term(roster.term(), roster.reason());
                self.facts.push((self.now, peer as u32, fact));
            }
            io::Event::Withholder(evicted) => {
                self.facts
                    .push((self.now, peer as u32, Fact::Withholder(evicted)));
            }
            io::Event::Published { stream, segment } => {
                self.note_published(truth, stream, segment);
            }
            // One that contradicted itself, as it can that lost its disk, may not any more.
            io::Event::NotPublished(PublishError::Stopped) if self.may_contradict(truth, peer) => {}
            io::Event::NotPublished(why) if !truth.byzantine[peer] => {
                self.violated(
                    truth,
                    peer,
                    "a source within its rate may publish",
                    why.to_string(),
                );
            }
            io::Event::Stopped { stream, .. } if truth.is_honest_receiver(peer, stream) => {
                let stopped = self.ledger.stopped.entry((stream, peer as u32));
                stopped.or_insert(self.now);
                self.check(truth, peer, Step::Stopped(stream));
            }
            io::Event::Decoded {
                stream,
                segment,
                repaired,
                ..
            } if truth.is_honest_receiver(peer, stream) => {
                if let Some((place, published)) = truth.published(stream, segment) {
                    let after = self.now.since(published.at);
                    self.ledger.decoded(peer, place, after, repaired);
                }
            }
            _ => {}
        }
    }

    fn may_contradict(&self, truth: &Truth, source: usize) -> bool {
        let stream = truth.stream_of(source);
        stream.is_some_and(|stream| truth.may_contradict[usize::from(stream)])
    }

    /// Holds every invariant against a step, if the peer is honest.
    pub fn check(&mut self, truth: &Truth, peer: usize, step: Step) {
        if truth.byzantine[peer] || !self.invariants.look_at(step.kind()) {
            return;
        }
        let now = self.now;
        let now = self.actor(peer).shows(now);
        for (name, detail) in self.invariants.check(truth, now, peer, step) {
            self.violated(truth, peer, name, detail);
        }
    }

    /// Notes a broken rule.
    pub fn violated(
        &mut self,
        truth: &Truth,
        peer: usize,
        invariant: &'static str,
        detail: String,
    ) {
        self.violation_count += 1;
        if self.violations.len() < MAX_VIOLATIONS_KEPT {
            self.violations.push(Violation {
                seed: self.settings.seed,
                time: self.now,
                peer: truth.directory.id(peer),
                invariant,
                detail,
            });
        }
    }
}
