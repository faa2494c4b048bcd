//! Learning of many peers at once, for models whose steps cost too much one by one.

use crate::{
    Row,
    model::Model,
    span::Span,
    world::{Kind, World},
};
use std::convert::Infallible;

/// One peer's step on its own rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalStep {
    /// The peer.
    pub peer: u32,
    /// The age of its model before the step.
    pub age: u32,
    /// Whether it learns from labels on a reversed scale, as in a label-flipping attack.
    pub mirrored: bool,
}

/// Takes the steps of many peers in one call, and judges their models. Models lie one after another.
pub trait Trainer {
    /// Why it cannot go on.
    type Error;

    /// Hears which of their models peers learn with next, so that it can keep an optimiser's state for each kind.
    fn turn_to(&mut self, _kind: Kind) {}

    /// Takes one step for each peer on its own rows; `models` holds theirs, in this order.
    ///
    /// # Errors
    /// When the model's owner fails.
    fn learn(&mut self, steps: &[LocalStep], models: &mut [f32]) -> Result<(), Self::Error>;

    /// The mean loss of each model on the rows of the peer beside it, zero if that has none.
    ///
    /// # Errors
    /// When the model's owner fails.
    fn losses(&mut self, peers: &[u32], models: &[f32]) -> Result<Vec<f32>, Self::Error>;

    /// From now on, takes only the test rows at these places for all; `None` ends that. Returns false if it cannot.
    fn focus(&mut self, _rows: Option<&[u32]>) -> bool {
        false
    }

    /// The labels that each model gives to all test rows, one model after another.
    ///
    /// # Errors
    /// When the model's owner fails.
    fn predict(&mut self, models: &[f32]) -> Result<Vec<f32>, Self::Error>;

    /// How far each model misses each test row, one model after another, where a row has more than one label: the share
    /// of wrong ones, or the mean squared difference. `None` leaves that to [`predict`](Trainer::predict). Models that are
    /// judged this way do not vote.
    ///
    /// # Errors
    /// When the model's owner fails.
    fn misses(&mut self, _models: &[f32]) -> Result<Option<Vec<f32>>, Self::Error> {
        Ok(None)
    }
}

/// Trains and judges by the functions of a [`Model`], one peer after another.
pub struct Native<'a, M> {
    model: &'a M,
    world: World<'a>,
    labels: Span,
    focus: Option<Vec<u32>>,
}

impl<'a, M: Model> Native<'a, M> {
    /// A trainer of `model` on the rows of `world`.
    pub fn new(model: &'a M, world: World<'a>) -> Native<'a, M> {
        Native {
            model,
            labels: Span::of(world.data.train.labels()),
            world,
            focus: None,
        }
    }

    fn width(&self) -> usize {
        self.model.parameters().max(1)
    }

    fn own(&self, peer: u32) -> impl ExactSizeIterator<Item = (Row<'_>, f32)> {
        let train = &self.world.data.train;
        let rows = self.world.partition.rows(peer as usize).iter();
        rows.map(|row| (train.row(*row as usize), train.label(*row as usize)))
    }
}

impl<M: Model> Trainer for Native<'_, M> {
    type Error = Infallible;

    fn learn(&mut self, steps: &[LocalStep], models: &mut [f32]) -> Result<(), Self::Error> {
        for (step, weights) in steps.iter().zip(models.chunks_exact_mut(self.width())) {
            let mut age = [step.age];
            for (row, label) in self.own(step.peer) {
                let label = match step.mirrored {
                    true => self.labels.mirrored(label),
                    false => label,
                };
                self.model.update(weights, &mut age, row, label);
            }
        }
        Ok(())
    }

    fn losses(&mut self, peers: &[u32], models: &[f32]) -> Result<Vec<f32>, Self::Error> {
        let each = peers.iter().zip(models.chunks_exact(self.width()));
        let loss = |(peer, weights): (&u32, &[f32])| {
            let rows = self.own(*peer);
            let count = rows.len().max(1) as f32;
            let losses = rows.map(|(row, label)| self.model.loss(weights, row, label));
            losses.sum::<f32>() / count
        };
        Ok(each.map(loss).collect())
    }

    fn focus(&mut self, rows: Option<&[u32]>) -> bool {
        self.focus = rows.map(<[u32]>::to_vec);
        true
    }

    fn predict(&mut self, models: &[f32]) -> Result<Vec<f32>, Self::Error> {
        let (model, test) = (self.model, &self.world.data.test);
        let each = models.chunks_exact(self.width());
        let rows = &(self.focus.clone()).unwrap_or_else(|| (0..test.len() as u32).collect());
        let labels = |weights| {
            rows.iter()
                .map(move |row| model.predict(weights, test.row(*row as usize)))
        };
        Ok(each.flat_map(labels).collect())
    }
}
