//! How good the models are, over a sample of honest peers.

use super::{Arena, Kind, World};
use crate::{
    evaluation::{self, Population, Scores, judge_with, mean, percentile},
    model::Learner,
    trainer::{Native, Trainer},
    vector,
};
use serde::{Deserialize, Serialize};

/// The state of a network after a round.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Measures {
    /// The local models.
    pub local: Scores,
    /// The global models; the same models as the local ones where nothing is gated.
    pub global: Scores,
    /// The mean age of the local models.
    pub age_mean: f64,
    /// The ages' 5th percentile.
    pub age_p5: f64,
    /// The ages' 95th percentile.
    pub age_p95: f64,
    /// The mean cosine similarity of two local models of one community.
    pub cosine_within: f64,
    /// The mean cosine similarity of two local models of different communities; none if there is one
    /// community.
    pub cosine_between: Option<f64>,
}

/// Whom the errors of a round cover, and who did worst. Errors are those of local models on the test rows of their community.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Coverage {
    /// The round, from 1.
    pub round: u32,
    /// The mean error of the judged peers that were online; NaN if none was.
    pub error_online_mean: f64,
    /// The largest error of a judged peer. If the last round judges a sample, it adds those that are worst on a few rows.
    pub error_worst_peer: f64,
    /// That peer, if any has test rows.
    pub worst_peer: Option<u32>,
    /// The honest peers that were judged.
    pub judged_peers: usize,
    /// The honest peers that were online, judged or not.
    pub online_peers: usize,
}

impl Population for Arena {
    fn learner(&self) -> &Learner {
        &self.settings.learner
    }

    fn honest(&self) -> Vec<u32> {
        self.honest_peers().map(|peer| peer as u32).collect()
    }

    fn is_online(&self, peer: u32) -> bool {
        Arena::is_online(self, peer)
    }

    fn model(&self, peer: u32, kind: Kind) -> &[f32] {
        self.newest(peer as usize, kind)
    }

    fn voters(&self, peer: u32, kind: Kind) -> Vec<&[f32]> {
        self.cached(peer as usize, kind).collect()
    }
}

/// Honest peers to look at: about `size` of them, some of every community. `purpose` varies the draw.
pub fn sample(arena: &Arena, world: World<'_>, size: usize, purpose: u64) -> Vec<u32> {
    evaluation::sample(arena, world, size, (arena.settings.seed, purpose))
}

/// Judges the models of `peers` on the test rows.
pub fn evaluate(arena: &Arena, world: World<'_>, peers: &[u32]) -> Measures {
    let mut trainer = Native::new(arena.learner(), world);
    let Ok(measures) = evaluate_with(arena, world, peers, &mut trainer);
    measures
}

/// The same, with the predictions of `trainer`.
///
/// # Errors
/// When the trainer fails.
pub fn evaluate_with<T: Trainer>(
    arena: &Arena,
    world: World<'_>,
    peers: &[u32],
    trainer: &mut T,
) -> Result<Measures, T::Error> {
    Ok(assess(arena, world, peers, trainer)?.0)
}

fn assess<T: Trainer>(
    arena: &Arena,
    world: World<'_>,
    peers: &[u32],
    trainer: &mut T,
) -> Result<(Measures, Coverage), T::Error> {
    let mut judge = |kind| judge_with(arena, world, (peers, kind), trainer);
    let local = judge(Kind::Local)?;
    let gated = arena.planes.len() > 1;
    let global = if gated { judge(Kind::Global)? } else { local };
    let age = |peer: &u32| f64::from(arena.age(*peer as usize, Kind::Local));
    let mut ages: Vec<f64> = peers.iter().map(age).collect();
    ages.sort_by(f64::total_cmp);
    let (within, between) = cosines(arena, world, peers);
    let measures = Measures {
        local: local.all,
        global: global.all,
        age_mean: mean(ages.iter().copied()).unwrap_or(0.0),
        age_p5: percentile(&ages, 0.05).unwrap_or(0.0),
        age_p95: percentile(&ages, 0.95).unwrap_or(0.0),
        cosine_within: within.unwrap_or(1.0),
        cosine_between: between,
    };
    let is_online = |peer: &usize| arena.is_online(*peer as u32);
    let coverage = Coverage {
        round: arena.round,
        error_online_mean: local.online.own_mean,
        error_worst_peer: local.worst_error,
        worst_peer: local.worst_peer,
        judged_peers: peers.len(),
        online_peers: arena.honest_peers().filter(is_online).count(),
    };
    Ok((measures, coverage))
}

impl Arena {
    /// Judges about `size` honest peers, and notes whom that covers. A last round judges all, or else looks for the worst among all.
    pub(crate) fn measure<T: Trainer>(
        &mut self,
        world: World<'_>,
        (size, is_last): (usize, bool),
        trainer: &mut T,
    ) -> Result<Measures, T::Error> {
        let size = match is_last {
            true => evaluation::last_sample(world, size),
            false => size,
        };
        let peers = sample(self, world, size, u64::from(self.round));
        let (measures, mut coverage) = assess(self, world, &peers, trainer)?;
        self.unjudged = usize::from(is_last) * (self.honest_peers().count() - peers.len());
        if self.unjudged > 0
            && let Some(suspects) = evaluation::suspects(self, world, size, trainer)?
        {
            let found = judge_with(self, world, (&suspects, Kind::Local), trainer)?;
            if found.worst_error > coverage.error_worst_peer {
                (coverage.worst_peer, coverage.error_worst_peer) =
                    (found.worst_peer, found.worst_error);
            }
            self.unjudged = 0;
        }
        self.coverage.push(coverage);
        if self.options.clock.is_some() {
            self.time.judged_s.insert(self.round, self.time.ended_s);
        }
        Ok(measures)
    }

    /// Whom the errors of a round cover, if an [experiment](crate::experiment) of this release has judged it.
    pub fn coverage(&self, round: u32) -> Option<&Coverage> {
        let mut all = self.coverage.iter();
        all.rfind(|coverage| coverage.round == round)
    }
}

/// The mean cosine similarity of pairs within and between communities.
fn cosines(arena: &Arena, world: World<'_>, peers: &[u32]) -> (Option<f64>, Option<f64>) {
    let (mut within, mut between) = (Vec::new(), Vec::new());
    let peers = &peers[..peers.len().min(COSINE_PEERS)];
    for (place, &a) in peers.iter().enumerate() {
        for &b in &peers[place + 1..] {
            let model = |peer: u32| arena.newest(peer as usize, Kind::Local);
            let cosine = f64::from(vector::cosine(model(a), model(b)));
            let community = |peer: u32| world.partition.community(peer as usize);
            if community(a) == community(b) {
                within.push(cosine)
            } else {
                between.push(cosine)
            }
        }
    }
    (mean(within.into_iter()), mean(between.into_iter()))
}

/// Peers compared pair by pair.
const COSINE_PEERS: usize = 64;
