//! An experiment: settings and a world go in, a curve of errors and the models of all peers come out.
//!
//! ```
//! use hamlet_gossip_learning::{
//!     arena::{Settings, World},
//!     data::{Dealing, Synthetic},
//!     experiment::Experiment,
//!     model::{Learner, Loss, Step},
//! };
//!
//! let data: Synthetic = "synthetic:rows=500,features=8".parse()?;
//! let data = data.generate(0.1, 1)?;
//! let partition = Dealing::One.deal(&data, None, 1)?;
//! let world = World { data: &data, partition: &partition, links: None };
//! let learner = Learner::linear(Loss::Hinge, 1e-4, Step::Decay, 8, data.task);
//! let mut experiment = Experiment::new(Settings::usual(learner, 1), world)?;
//! while experiment.arena.round() < 50 {
//!     experiment.arena.step(world);
//!     experiment.measure(world, 50, 100);
//! }
//! let [first, .., last] = &experiment.curve[..] else { panic!() };
//! assert!(last.error_mean < first.error_mean);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

use crate::{
    Task,
    arena::{Arena, Measures, Settings, SettingsError, Traffic, World},
    trainer::{Native, Trainer},
};
use serde::{Deserialize, Serialize};

/// A network of learning peers, and how good its models were on the way.
#[derive(Clone, Serialize, Deserialize)]
pub struct Experiment {
    /// All peers with their models.
    pub arena: Arena,
    /// The measurements so far, in the order of rounds.
    pub curve: Vec<Point>,
}

impl Experiment {
    /// The network before its first round.
    ///
    /// # Errors
    /// When the settings contradict each other or the world.
    pub fn new(settings: Settings, world: World<'_>) -> Result<Experiment, SettingsError> {
        Ok(Experiment {
            arena: Arena::new(settings, world)?,
            curve: Vec::new(),
        })
    }

    /// Whether so many `rounds` are done, or the [clock](crate::arena::Clock::until_s) has ended the run.
    pub fn is_finished(&self, rounds: u32) -> bool {
        self.arena.round() >= rounds || self.arena.is_over()
    }

    /// Judges the models of about `peers` honest peers, if the round that was run is [one to measure](is_measured); after the
    /// last of `rounds`, [those of all](crate::evaluation::last_sample).
    pub fn measure(&mut self, world: World<'_>, rounds: u32, peers: usize) -> Option<&Point> {
        let learner = self.arena.learner().clone();
        let mut trainer = Native::new(&learner, world);
        let Ok(point) = self.measure_with(world, rounds, peers, &mut trainer);
        point
    }

    /// The same, with the predictions of `trainer`.
    ///
    /// # Errors
    /// When the trainer fails.
    pub fn measure_with<T: Trainer>(
        &mut self,
        world: World<'_>,
        rounds: u32,
        peers: usize,
        trainer: &mut T,
    ) -> Result<Option<&Point>, T::Error> {
        if !is_measured(self.arena.round()) && !self.is_finished(rounds) {
            return Ok(None);
        }
        self.judge(world, rounds, peers, trainer).map(Some)
    }

    /// The same, whichever round was run.
    ///
    /// # Errors
    /// When the trainer fails.
    pub fn judge<T: Trainer>(
        &mut self,
        world: World<'_>,
        rounds: u32,
        peers: usize,
        trainer: &mut T,
    ) -> Result<&Point, T::Error> {
        let (round, is_last) = (self.arena.round(), self.is_finished(rounds));
        let measures = self.arena.measure(world, (peers, is_last), trainer)?;
        self.curve
            .push(Point::of(round, &measures, self.arena.traffic()));
        Ok(&self.curve[self.curve.len() - 1])
    }

    /// The unit of its models' errors.
    pub fn error_unit(&self, task: Task) -> &'static str {
        match task {
            _ if !self.arena.learner().predicts_labels() => {
                "root mean squared distance from the nearest centre"
            }
            Task::Regression => "root mean squared error",
            _ => "share of wrong labels",
        }
    }
}

/// The state after one round. Errors are shares of wrong labels, or root mean squared errors; of k-means, root mean
/// squared distances from the nearest centre.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Point {
    /// The round, from 1.
    pub round: u32,
    /// Local models on test rows of the peer's own community: mean over peers,
    pub error_mean: f64,
    /// 95th percentile over peers,
    pub error_p95: f64,
    /// mean of the worst community.
    pub error_worst_community: f64,
    /// Local models on all test rows.
    pub error_all_mean: f64,
    /// Global models on all test rows; the same models where nothing is gated.
    pub global_error_mean: f64,
    /// Global models on test rows of the peer's own community.
    pub global_error_own_mean: f64,
    /// The age of local models: mean,
    pub age_mean: f64,
    /// 5th percentile,
    pub age_p5: f64,
    /// 95th percentile.
    pub age_p95: f64,
    /// Mean cosine similarity of two local models of one community,
    pub cosine_within: f64,
    /// of two communities; none if there is one.
    pub cosine_between: Option<f64>,
    /// Messages sent so far.
    pub messages: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Messages that receivers refused so far.
    pub refused: u64,
}

impl Point {
    fn of(round: u32, measures: &Measures, traffic: Traffic) -> Point {
        Point {
            round,
            error_mean: measures.local.own_mean,
            error_p95: measures.local.own_p95,
            error_worst_community: measures.local.own_worst_community,
            error_all_mean: measures.local.all_mean,
            global_error_mean: measures.global.all_mean,
            global_error_own_mean: measures.global.own_mean,
            age_mean: measures.age_mean,
            age_p5: measures.age_p5,
            age_p95: measures.age_p95,
            cosine_within: measures.cosine_within,
            cosine_between: measures.cosine_between,
            messages: traffic.messages,
            bytes: traffic.bytes,
            refused: traffic.refused,
        }
    }
}

/// Whether a round is measured: those whose number has at most two digits before its zeros.
pub fn is_measured(round: u32) -> bool {
    let mut step = 1;
    while round / step >= 100 {
        step *= 10;
    }
    round.is_multiple_of(step)
}

#[cfg(test)]
mod tests {
    use super::is_measured;

    #[test]
    fn measured_rounds_thin_out() {
        let rounds: Vec<u32> = (95..=130).filter(|round| is_measured(*round)).collect();
        assert_eq!(rounds, [95, 96, 97, 98, 99, 100, 110, 120, 130]);
        assert!(is_measured(1) && is_measured(3000) && !is_measured(3010));
    }
}
