//! One live peer: the protocol without a network under it.
//!
//! ```text
//! peer.round_with(round, partners)   // the round's timer: both models go to these linked peers
//! peer.receive(from, message)        // a message from a linked peer, checked before it counts
//! while let Some((to, message)) = peer.poll()
//! ```
//!
//! Rules:
//! - **Two models**: a peer keeps a local and a global model. Links say nothing about who is alike, so it judges local
//!   models by its own rows, and global ones by a jury of what others sent.
//! - **Turns**: a peer learns from at most `rows_most` rows in a step, from the next ones each time.
//! - **Too few rows**: a peer with fewer rows than the task's minimum merges and passes models on but does not learn,
//!   since one step on one row reveals that row (see [`crate::privacy`]).
//! - **A model of the user's own**: only its owner can read it, so the machine [asks for its steps](GossipPeer::request).
//!   Its global models are judged once a round, by the jury of simulations whose peers take rounds together.

mod council;
mod fit;
mod owner;

#[cfg(test)]
mod tests;

pub use owner::{Answer, Request, Want, WrongAnswer};

use crate::{
    Rows,
    arena::Kind,
    model::{Learner, Model},
    privacy::Noise,
    protocol::{Arriving, Limits, Refusal, Rule, Slot, receive},
    random,
    span::Span,
};
use council::Council;
use fit::Fit;
use owner::Owner;
use rand_chacha::ChaCha8Rng;
use rand_core::Rng;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, VecDeque};

/// A peer's name: the network's own, as a number.
pub type PeerName = u64;

/// The terms that all peers of a task agree on.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Terms {
    /// The model.
    pub learner: Learner,
    /// How models merge and learn.
    pub rule: Rule,
    /// Bounds beyond which models are refused.
    pub limits: Limits,
    /// The most rows that a peer learns from in one step.
    pub rows_most: u32,
    /// The fewest rows that a peer learns from.
    pub rows_least: u32,
}

/// A model on its way between peers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Message {
    /// Which of the sender's two.
    pub kind: Kind,
    /// Its age.
    pub age: u32,
    /// Its parameters.
    pub weights: Vec<f32>,
}

/// The models of a peer, to go on from after a stop.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Learned {
    /// The local model and its age.
    pub local: (Vec<f32>, u32),
    /// The global model and its age.
    pub global: (Vec<f32>, u32),
}

/// One of a peer's two models with what the rule keeps beside it.
#[derive(Clone)]
struct Memory {
    newest: Vec<f32>,
    age: [u32; 1],
    last: Vec<f32>,
    last_age: [u32; 1],
}

/// One peer with its rows, its two models and its links.
#[derive(Clone)]
pub struct GossipPeer {
    terms: Terms,
    rows: Rows,
    local: Memory,
    global: Memory,
    links: BTreeSet<PeerName>,
    /// Judges models.
    fit: Fit,
    /// Judges global models in its place, where only their owner can read them.
    council: Option<Council>,
    /// Takes the steps, where only the model's owner can.
    owner: Option<Owner>,
    /// Noise on every step.
    noise: Option<Noise>,
    round: u32,
    /// Whether a local model came in since the last round.
    merged_local: bool,
    /// The own row that is learned from next.
    next_row: usize,
    spare: Vec<f32>,
    rng: ChaCha8Rng,
    outbox: VecDeque<(PeerName, Message)>,
}

impl GossipPeer {
    /// A peer without links yet. The task's labels lie between `lowest` and `highest`. `seed` is its own.
    pub fn new(terms: Terms, rows: Rows, [lowest, highest]: [f32; 2], seed: u64) -> GossipPeer {
        let mut start = vec![0.0; terms.learner.parameters()];
        terms.learner.start(&mut start);
        let memory = Memory {
            newest: start.clone(),
            age: [0],
            last: start.clone(),
            last_age: [0],
        };
        let (mut rng, is_foreign) = (
            random::stream(seed, 1),
            matches!(terms.learner, Learner::Foreign(_)),
        );
        GossipPeer {
            rows,
            local: memory.clone(),
            global: memory,
            links: BTreeSet::new(),
            fit: Fit::new(Span::of(&[lowest, highest]), start.clone()),
            council: is_foreign.then(|| Council::new(start.clone(), rng.next_u64())),
            owner: is_foreign.then(Owner::default),
            noise: None,
            round: 0,
            merged_local: false,
            next_row: 0,
            spare: start,
            rng,
            outbox: VecDeque::new(),
            terms,
        }
    }

    /// The same peer with noise on every step that it takes.
    pub fn blurring(mut self, noise: Noise) -> GossipPeer {
        self.noise = Some(noise);
        self
    }

    /// Its models.
    pub fn learned(&self) -> Learned {
        let of = |kind| {
            let (weights, age) = self.model(kind);
            (weights.to_vec(), age)
        };
        Learned {
            local: of(Kind::Local),
            global: of(Kind::Global),
        }
    }

    /// The same peer with these models, unless they are of another size.
    pub fn going_on_from(mut self, learned: Learned) -> GossipPeer {
        let memories = [&mut self.local, &mut self.global];
        for (memory, (weights, age)) in memories.into_iter().zip([learned.local, learned.global]) {
            if weights.len() == memory.newest.len() {
                memory.last.copy_from_slice(&weights);
                memory.newest = weights;
                (memory.age, memory.last_age) = ([age], [age]);
            }
        }
        self
    }

    /// Takes the peer's links as they are now.
    pub fn link(&mut self, links: impl IntoIterator<Item = PeerName>) {
        self.links = links.into_iter().collect();
        self.fit.keep(|sender| self.links.contains(&sender));
        if let Some(council) = &mut self.council {
            council.keep(|sender| self.links.contains(&sender));
        }
    }

    /// A round in which both models go to these linked peers, whoever drew them. `round` counts from the task's beginning.
    pub fn round_with(&mut self, round: u32, partners: &[PeerName]) {
        self.round = self.round.max(round);
        if let Some(council) = &mut self.council {
            council.merge(&mut self.global.newest, &mut self.global.age[0]);
        }
        if let Some(owner) = &mut self.owner {
            owner.begin_round();
        } else if !std::mem::take(&mut self.merged_local) {
            // Nobody alike has sent: the peer learns alone, on what everybody knows.
            let share = fit::leaning(&self.rows, &self.terms.learner);
            (self.terms.learner).merge(&mut self.local.newest, &self.global.newest, share);
            let (own, age) = (self.local.newest.clone(), self.local.age[0]);
            self.learn(Kind::Local, &own, age);
        }
        for &partner in partners
            .iter()
            .filter(|partner| self.links.contains(partner))
        {
            for (kind, memory) in [(Kind::Local, &self.local), (Kind::Global, &self.global)] {
                let (age, weights) = (memory.age[0], memory.newest.clone());
                self.outbox
                    .push_back((partner, Message { kind, age, weights }));
            }
        }
    }

    /// Takes a model in.
    ///
    /// # Errors
    /// Why it was refused; the peer's models are as they were. Those of strangers are dropped in silence: links change while
    /// messages travel.
    pub fn receive(
        &mut self,
        from: PeerName,
        Message { kind, age, weights }: Message,
    ) -> Result<(), Refusal> {
        let expected = self.terms.learner.parameters();
        // As many hops in a round as the arena allows.
        let rounds = self.round.saturating_add(1);
        let hops = rounds.saturating_mul(crate::arena::HOPS_PER_ROUND);
        let oldest = hops.saturating_mul(self.terms.rows_most);
        self.terms.limits.admit(&weights, age, expected, oldest)?;
        match self.links.contains(&from) {
            true => self.weigh(from, kind, &weights, age),
            false => Ok(()),
        }
    }

    /// Where global models are judged when their round ends: the senders of the last round, and whether the model of each
    /// counted. [`receive`](GossipPeer::receive) has only said that they may wait. `None` where they are judged at once.
    pub fn verdicts(&self) -> Option<&[(PeerName, bool)]> {
        self.council.as_ref().map(Council::verdicts)
    }

    /// The next message to send, and its receiver.
    pub fn poll(&mut self) -> Option<(PeerName, Message)> {
        self.outbox.pop_front()
    }

    /// The newest model of a kind, and its age.
    pub fn model(&self, kind: Kind) -> (&[f32], u32) {
        let memory = match kind {
            Kind::Local => &self.local,
            Kind::Global => &self.global,
        };
        (&memory.newest, memory.age[0])
    }

    /// Takes a model in if it fits.
    fn weigh(
        &mut self,
        from: PeerName,
        kind: Kind,
        weights: &[f32],
        age: u32,
    ) -> Result<(), Refusal> {
        let (learner, rows, fit) = (&self.terms.learner, &self.rows, &mut self.fit);
        if !fit.is_sane(learner, rows, weights) {
            return Err(Refusal::Misfit);
        }
        if let (Kind::Global, Some(council)) = (kind, &mut self.council) {
            return council
                .hear(from, weights, age)
                .then_some(())
                .ok_or(Refusal::Misfit);
        }
        match (kind, &mut self.owner) {
            (Kind::Local, Some(owner)) => owner.take((weights.to_vec(), age)),
            (Kind::Local, None) => {
                let own = [&self.local.newest[..], &self.global.newest];
                if !Fit::suits(learner, rows, weights, own) {
                    return Err(Refusal::Misfit);
                }
                self.merged_local = true;
                self.learn(kind, weights, age);
            }
            (Kind::Global, _) => {
                let own = (
                    &self.global.newest[..],
                    rows.len().min(self.terms.rows_most as usize),
                );
                let age = fit.accepts(from, learner, (weights, age), own);
                self.learn(kind, weights, age.ok_or(Refusal::Misfit)?);
            }
        }
        Ok(())
    }

    fn learn(&mut self, kind: Kind, weights: &[f32], age: u32) {
        let GossipPeer {
            terms,
            rows,
            local,
            global,
            spare,
            next_row,
            noise,
            rng,
            ..
        } = self;
        let memory = if kind == Kind::Local { local } else { global };
        let slot = Slot {
            newest: &mut memory.newest,
            ages: &mut memory.age,
            last: &mut memory.last,
            last_ages: &mut memory.last_age,
        };
        let arriving = Arriving {
            weights,
            age,
            part: (0, 1),
        };
        let taken = match rows.len() >= terms.rows_least as usize {
            true => rows.len().min(terms.rows_most as usize),
            false => 0,
        };
        let learner = &terms.learner;
        let first = *next_row;
        let noise = noise.filter(|_| taken > 0);
        let learn = |weights: &mut [f32], ages: &mut [u32]| {
            let before = noise.map(|noise| (noise, weights.to_vec()));
            let rows_taken = (first..first + taken).map(|row| row % rows.len());
            rows_taken.for_each(|row| {
                learner.update(weights, ages, rows.row(row), rows.label(row));
            });
            if let Some((noise, before)) = before {
                noise.publish(&before, weights, rng);
            }
        };
        receive(terms.rule, learner, slot, arriving, spare, learn);
        *next_row = (first + taken) % rows.len().max(1);
    }
}
