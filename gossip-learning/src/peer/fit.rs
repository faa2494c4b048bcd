//! Judging models by the own rows and by what others sent.
//!
//! - **Local models** merge with those that fit the own rows better than the global model does, and nearly as well as
//!   the own one. Everybody's model is the one to beat: so models of other communities stay out, and those of the own one
//!   come in although they have not seen these rows. Where nobody alike sends, the local model [leans](leaning) on the
//!   global one.
//! - **Global models** come before a jury, the last models of the other senders ([`judge`]). A sender whose models are off
//!   in one direction again and again is refused too, once that is six times as much as usual: a community of its own
//!   is off as well, but by less.
//! - **Absurd models** of a regression, which predict for an own row what no label is, come before neither.

use super::PeerName;
use crate::{
    Rows,
    model::{Learner, Model},
    robust::{Asked, Scratch, judge},
    span::Span,
    vector,
};
use std::collections::BTreeMap;

/// The most senders that are told apart; others are refused.
const MAX_SENDERS: usize = 64;
/// The fewest other senders that judge a model.
const JURY: usize = 3;
/// The number of models over which a sender's deviation is averaged.
const MEMORY: u32 = 10;
/// How many times the median deviation is too much.
const REACH: f32 = 6.0;
/// The parameters that one own row speaks for, against the global model.
const OWN_WEIGHT: f32 = 60.0;
/// The most own rows that a model is tried on.
const MAX_ROWS: usize = 256;

/// Whether a local model of this loss is worth merging, beside those of the own local and global one.
pub(super) fn suits(loss: f32, [local, global]: [f32; 2]) -> bool {
    loss < global.min((local + global) / 2.0)
}

/// How far the local model goes towards the global one in a round in which nobody alike has sent: the further, the fewer rows
/// there are for each of its parameters. A model with more parameters than rows to learn from would know these by heart and
/// little else.
pub(super) fn leaning(rows: &Rows, learner: &Learner) -> f32 {
    let parameters = learner.parameters() as f32;
    parameters / (parameters + OWN_WEIGHT * rows.len() as f32)
}

/// A peer's memory of the models that others send.
#[derive(Clone)]
pub(super) struct Fit {
    /// The labels of the task.
    labels: Span,
    /// The model that everybody began with.
    start: Vec<f32>,
    senders: BTreeMap<PeerName, Sender>,
    scratch: Scratch,
}

/// A peer that sends global models.
#[derive(Clone)]
struct Sender {
    /// What its last model had learned beyond the start.
    learned: Vec<f32>,
    age: u32,
    /// How far its models lie off the receiver's own one, in the mean.
    off: Vec<f32>,
    /// Models that came, up to [`MEMORY`].
    models: u32,
}

impl Fit {
    pub fn new(labels: Span, start: Vec<f32>) -> Fit {
        Fit {
            labels,
            start,
            senders: BTreeMap::new(),
            scratch: Scratch::default(),
        }
    }

    /// Forgets senders that are not linked any more.
    pub fn keep(&mut self, linked: impl Fn(PeerName) -> bool) {
        self.senders.retain(|sender, _| linked(*sender));
    }

    /// Whether a model predicts a possible label for each own row.
    pub fn is_sane(&self, learner: &Learner, rows: &Rows, weights: &[f32]) -> bool {
        let possible = |row| (self.labels).is_near(learner.predict(weights, rows.row(row)));
        learner.classifies()
            || !learner.predicts_labels()
            || (0..rows.len().min(MAX_ROWS)).all(possible)
    }

    /// Whether a local model is worth merging: it fits the own rows better than the `global` one, and is nearer to the
    /// `local` one in that.
    pub fn suits(
        learner: &Learner,
        rows: &Rows,
        weights: &[f32],
        [local, global]: [&[f32]; 2],
    ) -> bool {
        let loss = |weights: &[f32]| -> f32 {
            let rows = (0..rows.len().min(MAX_ROWS)).map(|row| (rows.row(row), rows.label(row)));
            rows.map(|(row, label)| learner.loss(weights, row, label))
                .sum()
        };
        !rows.is_empty() && suits(loss(weights), [loss(local), loss(global)])
    }

    /// Takes note of a global model, and returns the age that it may claim if nothing speaks against it.
    pub fn accepts(
        &mut self,
        from: PeerName,
        learner: &Learner,
        (weights, age): (&[f32], u32),
        (own, step_rows): (&[f32], usize),
    ) -> Option<u32> {
        let difference = |from: &[f32], to: &[f32]| -> Vec<f32> {
            from.iter().zip(to).map(|(from, to)| from - to).collect()
        };
        let learned = difference(weights, &self.start);
        let mut sender = match self.senders.remove(&from) {
            Some(sender) => sender,
            None if self.senders.len() < MAX_SENDERS => Sender {
                learned: Vec::new(),
                age,
                off: vec![0.0; own.len()],
                models: 0,
            },
            None => return None,
        };
        sender.models = (sender.models + 1).min(MEMORY);
        let share = 1.0 / sender.models as f32;
        vector::mix(&mut sender.off, &difference(weights, own), share);
        let mut judged = Some(age);
        if self.senders.len() >= JURY {
            let others = self.senders.values();
            let mut usual: Vec<f32> = others
                .clone()
                .map(|other| vector::norm(&other.off))
                .collect();
            let middle = usual.len() / 2;
            let usual = *usual.select_nth_unstable_by(middle, f32::total_cmp).1;
            let asked = Asked {
                // The same few send again and again.
                repeated: false,
                undoing: learner.classifies(),
                step_rows,
            };
            let own = own.iter().zip(&self.start).map(|(own, start)| own - start);
            let jury = others.map(|other| (&other.learned[..], other.age));
            judged = judge((&learned, age), own, jury, asked, &mut self.scratch)
                .ok()
                .filter(|_| vector::norm(&sender.off) <= REACH * usual);
        }
        (sender.learned, sender.age) = (learned, age);
        self.senders.insert(from, sender);
        judged
    }
}
