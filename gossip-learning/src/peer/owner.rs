//! Steps of a model that only its owner can read.
//!
//! Once a round the machine asks twice: how well the models that came fit the own rows, and for a step of the own two.
//! Models go on arriving meanwhile, so a step adds what it changed and replaces nothing.

use super::{GossipPeer, Kind, fit::suits};
use crate::{model::Model, vector};
use serde::{Deserialize, Serialize};
use std::mem;

/// The most local models of others that one round looks at.
const MAX_CANDIDATES: usize = 8;

/// The kinds of requests to the owner of a model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Want {
    /// The mean loss of each model on the own rows.
    Losses,
    /// Each model after one step on the own rows.
    Steps,
}

/// A request to the owner of a model.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Request {
    /// Its number, which the answer repeats.
    pub number: u32,
    /// Its kind.
    pub want: Want,
    /// The models: the local one, the global one, and others.
    pub models: Vec<Vec<f32>>,
    /// The rows that each has seen.
    pub ages: Vec<u32>,
}

/// The answer of the owner.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Answer {
    /// The number of the request.
    pub number: u32,
    /// The losses, if they were wanted; none if the owner cannot compare models.
    #[serde(default)]
    pub losses: Vec<f32>,
    /// The models, if steps were wanted,
    #[serde(default)]
    pub models: Vec<Vec<f32>>,
    /// and the rows that each has learned from.
    #[serde(default)]
    pub rows: u32,
}

/// An answer that cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WrongAnswer {
    /// There are more or fewer values than models.
    #[error("{found} values came for {wanted} models: give one for each")]
    Count {
        /// The number that came.
        found: usize,
        /// The number of models.
        wanted: usize,
    },
    /// A model has another size than before.
    #[error("a step made a model of {found} parameters, and the task's has {wanted}")]
    Size {
        /// The number of parameters that came.
        found: usize,
        /// That of the task's model.
        wanted: usize,
    },
    /// A step ended in numbers that are none.
    #[error(
        "a step made a parameter that is not a finite number: take a smaller learning rate, and look for NaN in the rows"
    )]
    NotFinite,
}

/// The requests to a model's owner.
#[derive(Clone, Default)]
pub(super) struct Owner {
    /// Local models of others that wait to be judged, with their ages.
    candidates: Vec<(Vec<f32>, u32)>,
    /// Whether this round's requests were not made yet.
    is_due: bool,
    /// The request that is not answered yet.
    open: Option<Request>,
    made: u32,
    /// The newest losses of the local and the global model.
    losses: Option<[f32; 2]>,
    /// The rows that the last step has learned from.
    rows: u32,
}

impl Owner {
    pub fn begin_round(&mut self) {
        self.is_due = true;
    }

    /// Keeps a local model until the owner judges it.
    pub fn take(&mut self, candidate: (Vec<f32>, u32)) {
        if self.candidates.len() >= MAX_CANDIDATES {
            self.candidates.remove(0);
        }
        self.candidates.push(candidate);
    }

    fn ask(&mut self, want: Want, models: impl IntoIterator<Item = (Vec<f32>, u32)>) {
        let (models, ages) = models.into_iter().unzip();
        self.made = self.made.wrapping_add(1);
        self.open = Some(Request {
            number: self.made,
            want,
            models,
            ages,
        });
    }
}

impl GossipPeer {
    /// The request to the model's owner, the same until it is [answered](GossipPeer::answer); `None` until the next round, and
    /// for models that the machine can read itself.
    pub fn request(&mut self) -> Option<&Request> {
        let owner = self.owner.as_ref()?;
        if owner.open.is_none() && owner.is_due {
            let own = self.own();
            let owner = self.owner.as_mut()?;
            owner.is_due = false;
            let candidates = mem::take(&mut owner.candidates);
            owner.ask(Want::Losses, own.into_iter().chain(candidates));
        }
        self.owner.as_ref()?.open.as_ref()
    }

    /// The local and the global model, with their ages.
    fn own(&self) -> [(Vec<f32>, u32); 2] {
        [Kind::Local, Kind::Global].map(|kind| {
            let (weights, age) = self.model(kind);
            (weights.to_vec(), age)
        })
    }

    /// Takes the owner's answer in. One to an earlier request changes nothing.
    ///
    /// # Errors
    /// When the answer does not fit; then the request stays open.
    pub fn answer(&mut self, answer: Answer) -> Result<(), WrongAnswer> {
        let owner = self.owner.as_mut();
        let Some((owner, open)) =
            owner.and_then(|owner| owner.open.take().map(|open| (owner, open)))
        else {
            return Ok(());
        };
        if open.number != answer.number {
            owner.open = Some(open);
            return Ok(());
        }
        let checked = match open.want {
            Want::Losses => check_losses(&open, &answer.losses),
            Want::Steps => check_steps(&open, &answer.models),
        };
        if checked.is_err() {
            owner.open = Some(open);
            return checked;
        }
        match open.want {
            Want::Losses => self.judged(&open, &answer.losses),
            Want::Steps => self.stepped(&open, answer),
        }
        Ok(())
    }

    /// The newest losses of the local and the global model on the own rows, if their owner told them.
    pub fn losses(&self) -> Option<[f32; 2]> {
        self.owner.as_ref()?.losses
    }

    /// The number of rows that the model's owner has learned from in its last step; 0 without such a step.
    pub fn owner_rows(&self) -> u32 {
        self.owner.as_ref().map_or(0, |owner| owner.rows)
    }

    /// Merges the local models that suit, and asks for steps.
    fn judged(&mut self, open: &Request, losses: &[f32]) {
        if let [local, global, others @ ..] = losses {
            let candidates = open.models[2..].iter().zip(&open.ages[2..]);
            let suited = candidates.zip(others);
            let suited = suited.filter(|(_, loss)| suits(**loss, [*local, *global]));
            for (merged, ((weights, age), _)) in (2..).zip(suited) {
                // The mean of the own model and all that suit.
                let share = 1.0 / merged as f32;
                (self.terms.learner).merge(&mut self.local.newest, weights, share);
                self.local.age[0] = self.local.age[0].max(*age);
            }
        }
        let own = self.own();
        if let Some(owner) = &mut self.owner {
            owner.losses = match losses {
                [local, global, ..] => Some([*local, *global]),
                _ => None,
            };
            owner.ask(Want::Steps, own);
        }
    }

    /// Adds what the steps changed.
    fn stepped(&mut self, open: &Request, answer: Answer) {
        if let Some(owner) = &mut self.owner {
            owner.rows = answer.rows;
        }
        let rows = answer.rows.min(self.terms.rows_most);
        let memories = [&mut self.local, &mut self.global];
        let steps = open.models.iter().zip(answer.models);
        for (memory, (before, mut after)) in memories.into_iter().zip(steps) {
            if let Some(noise) = self.noise {
                noise.publish(before, &mut after, &mut self.rng);
            }
            let changed = before
                .iter()
                .zip(&after)
                .map(|(before, after)| after - before);
            for (newest, changed) in memory.newest.iter_mut().zip(changed) {
                *newest += changed;
            }
            memory.age[0] = memory.age[0].saturating_add(rows);
        }
    }
}

/// There may be no losses: not every owner compares models. A loss that is no number suits nobody.
fn check_losses(open: &Request, losses: &[f32]) -> Result<(), WrongAnswer> {
    let (found, wanted) = (losses.len(), open.models.len());
    match found == 0 || found == wanted {
        true => Ok(()),
        false => Err(WrongAnswer::Count { found, wanted }),
    }
}

fn check_steps(open: &Request, models: &[Vec<f32>]) -> Result<(), WrongAnswer> {
    let (found, wanted) = (models.len(), open.models.len());
    if found != wanted {
        return Err(WrongAnswer::Count { found, wanted });
    }
    for (before, after) in open.models.iter().zip(models) {
        let (found, wanted) = (after.len(), before.len());
        if found != wanted {
            return Err(WrongAnswer::Size { found, wanted });
        }
        if !vector::norm(after).is_finite() {
            return Err(WrongAnswer::NotFinite);
        }
    }
    Ok(())
}
