//! The result of an epoch of learning.

use super::{Learning, stage};
use hamlet_gossip_learning::{
    arena::Kind,
    evaluation::{Population, judge},
    model::{Learner, Model},
};
use serde::Serialize;

/// The result of an epoch.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Progress {
    /// The epoch that ended, from 0.
    pub epoch: u64,
    /// Peers that came to this epoch from another cluster.
    pub moved: usize,
    /// The mean number of links that are up.
    pub links_mean: f64,
    /// Models that arrived from the own cluster in this epoch,
    pub models_within: u64,
    /// and from others, along the cycles.
    pub models_along: u64,
    /// Messages that were refused.
    pub refused: u64,
    /// The mean age of local and of global models, in rows.
    pub age_mean: [f64; 2],
    /// The mean loss of local and of global models on the test rows.
    pub loss_mean: [f64; 2],
    /// Their error there: the share of wrong labels, or the root of the mean squared error.
    pub error_mean: [f64; 2],
    /// The same over the peers that are online.
    pub error_online_mean: [f64; 2],
    /// The peers with the largest errors,
    pub worst_peer: [Option<u32>; 2],
    /// and those errors.
    pub error_worst_peer: [f64; 2],
}

impl Population for Learning {
    fn learner(&self) -> &Learner {
        &self.settings.terms.learner
    }

    fn honest(&self) -> Vec<u32> {
        let peers = 0..self.members.len() as u32;
        peers
            .filter(|peer| !self.byzantine[*peer as usize])
            .collect()
    }

    fn is_online(&self, peer: u32) -> bool {
        let trace = self.settings.availability.as_ref();
        trace.is_none_or(|trace| trace.is_online(peer, self.rounds() + 1))
    }

    fn model(&self, peer: u32, kind: Kind) -> &[f32] {
        self.members[peer as usize].learner.model(kind).0
    }
}

impl Learning {
    /// The state at the end of the current epoch.
    pub(super) fn progress(&self) -> Progress {
        let peers = self.members.len() as f64;
        let learner = &self.settings.terms.learner;
        let mean = |of: &dyn Fn(usize) -> f64| (0..self.members.len()).map(of).sum::<f64>() / peers;
        let honest = self.honest();
        let of_honest = |of: &dyn Fn(usize) -> f64| {
            honest.iter().map(|peer| of(*peer as usize)).sum::<f64>() / honest.len() as f64
        };
        let loss = |kind| {
            move |peer: usize| {
                let (weights, _) = self.members[peer].learner.model(kind);
                let test = &self.data.test;
                let loss = |row| learner.loss(weights, test.row(row), test.label(row));
                let sum = (0..test.len()).map(loss).sum::<f32>();
                f64::from(sum) / test.len().max(1) as f64
            }
        };
        let kinds = [Kind::Local, Kind::Global];
        let errors =
            kinds.map(|kind| judge(self, stage(&self.data, &self.partition), &honest, kind));
        let age = |kind| move |peer: usize| f64::from(self.members[peer].learner.model(kind).1);
        let up = |peer: usize| self.members[peer].ends.connected().count() as f64;
        Progress {
            epoch: self.ended.len() as u64,
            moved: self.moved,
            links_mean: mean(&up),
            models_within: self.counts[0],
            models_along: self.counts[1],
            refused: self.counts[2],
            age_mean: kinds.map(|kind| of_honest(&age(kind))),
            loss_mean: kinds.map(|kind| of_honest(&loss(kind))),
            error_mean: errors.map(|of| of.all.all_mean),
            error_online_mean: errors.map(|of| of.online.all_mean),
            worst_peer: errors.map(|of| of.worst_peer),
            error_worst_peer: errors.map(|of| of.worst_error),
        }
    }
}
