//! The defence of the global model where only its owner can read it: the [`Panel`] of simulated rounds.
//!
//! The models of a round wait for its end. Then the panel weighs them beside the own one as it was sent, and the step
//! that the owner has taken meanwhile is added to their mean.

use super::PeerName;
use crate::{
    robust::{Memory, Note, Panel, Record},
    vector,
};
use std::{collections::VecDeque, mem};

/// The most models that wait, and the most senders that are told apart; others are refused.
const MAX_WAITING: usize = 16;
const MAX_SENDERS: usize = 64;
/// The earlier models that a panel looks at, as many as in a simulation.
const PANEL_SIZE: usize = 32;
/// How many times as far off as its sketch a model may be. By chance it is within a third of that; one that is further off
/// was aimed past the sketch by somebody who knows its signs.
const HIDDEN: f32 = 2.0;

/// A peer's panel with all that it remembers.
#[derive(Clone)]
pub(super) struct Council {
    panel: Panel,
    start: Vec<f32>,
    /// The own model at the beginning of this round, and its age.
    sent: Option<(Vec<f32>, u32)>,
    waiting: Vec<(PeerName, Vec<f32>, u32)>,
    before: VecDeque<Note>,
    merged: Option<Note>,
    /// The senders, each with a number of its own, and their records in the same order.
    senders: Vec<(PeerName, u32)>,
    records: Vec<Record>,
    numbered: u32,
    /// For each model of the last round: its sender, and whether it counted.
    verdicts: Vec<(PeerName, bool)>,
}

impl Council {
    /// A council for models that began as `start`.
    pub fn new(start: Vec<f32>, seed: u64) -> Council {
        Council {
            panel: Panel::new(start.len(), seed),
            start,
            sent: None,
            waiting: Vec::new(),
            before: VecDeque::new(),
            merged: None,
            senders: Vec::new(),
            records: Vec::new(),
            numbered: 0,
            verdicts: Vec::new(),
        }
    }

    /// Forgets senders that are not linked any more.
    pub fn keep(&mut self, linked: impl Fn(PeerName) -> bool) {
        let mut stays = self.senders.iter().map(|(sender, _)| linked(*sender));
        self.records.retain(|_| stays.next().unwrap_or(false));
        self.senders.retain(|(sender, _)| linked(*sender));
    }

    /// Keeps a model until the round ends, unless its sender has one waiting or there is no room.
    pub fn hear(&mut self, from: PeerName, weights: &[f32], age: u32) -> bool {
        if self.number(from).is_none() && self.senders.len() < MAX_SENDERS {
            self.numbered = self.numbered.wrapping_add(1);
            self.senders.push((from, self.numbered));
            self.records.push(Record::default());
        }
        let is_first = self.waiting.iter().all(|(sender, ..)| *sender != from);
        let fits = is_first && self.number(from).is_some() && self.waiting.len() < MAX_WAITING;
        if fits {
            self.waiting.push((from, weights.to_vec(), age));
        }
        fits
    }

    /// Ends a round: merges what came into the own model, which is then sent.
    pub fn merge(&mut self, newest: &mut [f32], age: &mut u32) {
        let (own, own_age) = self.sent.take().unwrap_or_else(|| (newest.to_vec(), *age));
        let waiting = mem::take(&mut self.waiting);
        let weights = self.weigh((&own, own_age), &waiting);
        let (mut mean, mut sum) = (own.clone(), 1.0);
        self.verdicts.clear();
        for ((from, model, _), weight) in waiting.iter().zip(weights) {
            self.verdicts.push((*from, weight > 0.0));
            if weight > 0.0 {
                sum += weight;
                vector::mix(&mut mean, model, weight / sum);
            }
        }
        let entries = newest.iter_mut().zip(mean.iter().zip(&own));
        entries.for_each(|(newest, (mean, own))| *newest += mean - own);
        let merged_age = self.merged.map_or(own_age, |it| it.age);
        *age = age.saturating_add(merged_age - own_age);
        self.sent = Some((newest.to_vec(), *age));
    }

    /// The senders of the last round, and whether the model of each counted.
    pub fn verdicts(&self) -> &[(PeerName, bool)] {
        &self.verdicts
    }

    fn number(&self, from: PeerName) -> Option<u32> {
        let sender = self.senders.iter().find(|(sender, _)| *sender == from);
        sender.map(|(_, number)| *number)
    }

    /// How much each model counts.
    fn weigh(&mut self, (own, age): (&[f32], u32), came: &[(PeerName, Vec<f32>, u32)]) -> Vec<f32> {
        let own_note = self.panel.note(own, &self.start, 0, age);
        let seen = |(place, (from, model, age)): (usize, &(PeerName, Vec<f32>, u32))| {
            let note = self
                .panel
                .note(model, &self.start, self.number(*from)?, *age);
            let rounding = 1e-4 * vector::norm(own);
            let distance = vector::squared_distance(model, own).sqrt();
            (distance <= HIDDEN * note.distance(&own_note) + rounding).then_some((place, note))
        };
        let (places, mut notes): (Vec<usize>, Vec<Note>) =
            came.iter().enumerate().filter_map(seen).unzip();
        let memory = Memory {
            merged: self.merged,
            norm: vector::norm(own),
            before: self.before.make_contiguous(),
            records: &mut self.records,
            place: &|from| self.senders.iter().position(|(_, number)| *number == from),
        };
        let mut found = Vec::new();
        self.merged = Some(self.panel.weigh(own_note, &mut notes, memory, &mut found));
        self.before.extend(notes);
        self.before
            .drain(..self.before.len().saturating_sub(PANEL_SIZE));
        let mut weights = vec![0.0; came.len()];
        (places.into_iter().zip(found)).for_each(|(place, weight)| weights[place] = weight);
        weights
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random;

    const WIDTH: usize = 256;

    /// The verdicts on each of six senders in the last of 30 rounds, where the last one sends what `forge` makes of its model.
    fn verdicts(forge: impl Fn(&mut [f32])) -> Vec<bool> {
        let mut rng = random::stream(3, 1);
        let mut council = Council::new(vec![0.0; WIDTH], 1);
        let (mut own, mut age) = (vec![5.0; WIDTH], 10);
        for _ in 0..30 {
            for from in 0..6 {
                let mut model: Vec<f32> = (0..WIDTH)
                    .map(|_| random::normal(&mut rng) as f32)
                    .collect();
                if from == 5 {
                    forge(&mut model);
                }
                model.iter_mut().for_each(|entry| *entry += 5.0);
                assert!(council.hear(from, &model, 10));
                assert!(!council.hear(from, &model, 10));
            }
            council.merge(&mut own, &mut age);
        }
        council.verdicts().iter().map(|verdict| verdict.1).collect()
    }

    #[test]
    fn a_sender_that_is_always_further_off_is_refused() {
        assert_eq!(verdicts(|_| ()), [true; 6]);
        let further = verdicts(|model| model.iter_mut().for_each(|entry| *entry *= 2.5));
        assert_eq!(further, [true, true, true, true, true, false]);
    }

    #[test]
    fn a_model_that_is_aimed_past_the_sketch_is_refused() {
        let panel = Panel::new(WIDTH, 1);
        let seen = |model: &[f32]| panel.note(model, &[0.0; WIDTH], 0, 0);
        // Parameters 0 and 64 are summed: under one of both signs they cancel.
        let hidden = [100.0, -100.0].into_iter().find(|other| {
            let mut model = [0.0; WIDTH];
            (model[0], model[64]) = (100.0, *other);
            seen(&model).distance(&seen(&[0.0; WIDTH])) == 0.0
        });
        let aimed = verdicts(|model| {
            model[0] += 100.0;
            model[64] += hidden.unwrap_or_default();
        });
        assert_eq!((hidden.is_some(), aimed[5]), (true, false));
    }

    #[test]
    fn the_step_of_the_round_is_added_to_the_mean() {
        let mut council = Council::new(vec![0.0], 1);
        let (mut own, mut age) = ([2.0], 10);
        assert!(council.hear(7, &[4.0], 30));
        council.merge(&mut own, &mut age);
        // Nothing tells yet what is usual.
        assert_eq!((own, council.verdicts()), ([2.0], &[(7, false)][..]));
        assert!(council.hear(7, &[4.0], 30));
        (own[0], age) = (own[0] + 0.5, age + 10);
        council.merge(&mut own, &mut age);
        assert_eq!((own, age), ([3.5], 40));
    }
}
