//! Test errors of the models of honest peers, whichever engine runs those.

use crate::{
    Task,
    model::{Learner, Model},
    protocol::majority,
    random,
    text::count,
    trainer::{Native, Trainer},
    world::{Kind, World},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Keeps the samples' draws apart from the rounds'.
const SAMPLE: u64 = 0x5eed_0f5a_3b1e_0001;
/// Models that predict in one call.
const TOGETHER: usize = 128;
/// The most predictions that are held at once, unless one peer makes more.
const MISSES: usize = 1 << 18;
/// The most pairs of a peer and a test row for which a last round judges all peers on all rows.
const LAST_PAIRS: usize = 1 << 22;
/// The test rows of each community on which it otherwise looks for the worst peers.
const SCREENED_ROWS: usize = 64;

/// The peers of an engine, by their numbers in [`World::partition`].
pub trait Population {
    /// The model that all of them learn.
    fn learner(&self) -> &Learner;

    /// The honest peers, in ascending order.
    fn honest(&self) -> Vec<u32>;

    /// Whether a peer takes part now.
    fn is_online(&self, peer: u32) -> bool;

    /// A peer's newest model.
    fn model(&self, peer: u32, kind: Kind) -> &[f32];

    /// The models that a peer votes with.
    fn voters(&self, peer: u32, kind: Kind) -> Vec<&[f32]> {
        vec![self.model(peer, kind)]
    }
}

/// Errors of one kind of model: the share of wrong labels, or the root mean squared error. For centres of rows, which predict no
/// label, the root mean squared distance of rows from the nearest. Where there are no rows to judge by, errors are NaN.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Scores {
    /// The mean over peers, on the test rows of each peer's own community. Peers whose community has none are left out.
    pub own_mean: f64,
    /// The 95th percentile over peers of the same.
    pub own_p95: f64,
    /// The mean of the worst community of the same.
    pub own_worst_community: f64,
    /// The mean over peers, on all test rows.
    pub all_mean: f64,
}

/// How good one kind of model is.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Evaluation {
    /// Over the judged peers, online or not.
    pub all: Scores,
    /// Over those of them that are online.
    pub online: Scores,
    /// The judged peer with the largest error on the test rows of its community.
    pub worst_peer: Option<u32>,
    /// That error: infinite if the model predicts no number, and NaN if there is no such peer.
    pub worst_error: f64,
}

/// Honest peers to judge: about `size` of them, some of every community. `purpose` varies the draw.
pub fn sample(
    population: &impl Population,
    world: World<'_>,
    size: usize,
    (seed, purpose): (u64, u64),
) -> Vec<u32> {
    let communities = world.data.communities.len().max(1);
    let mut rng = random::stream(seed ^ SAMPLE, purpose);
    let mut peers = population.honest();
    let each = (size / communities / 2).max(1);
    let mut taken = vec![0; communities];
    let mut chosen = Vec::new();
    let mut spare = Vec::new();
    // Draw from the front of a shuffle, without shuffling what is never looked at.
    let mut drawn = 0;
    while drawn < peers.len() && (chosen.len() + spare.len()) < size.max(1).saturating_mul(8) {
        let other = drawn + random::below(&mut rng, peers.len() - drawn);
        peers.swap(drawn, other);
        let peer = peers[drawn];
        let count = &mut taken[world.partition.community(peer as usize) as usize];
        *count += 1;
        if *count <= each {
            chosen.push(peer)
        } else {
            spare.push(peer)
        }
        drawn += 1;
    }
    let missing = size.saturating_sub(chosen.len()).min(spare.len());
    chosen.extend_from_slice(&spare[..missing]);
    chosen
}

/// The size of the [`sample`] of a last round: all peers, unless they and the test rows make more than 2²² pairs. Then it is the
/// `usual` one, so that the work grows with peers plus rows.
pub fn last_sample(world: World<'_>, usual: usize) -> usize {
    let peers = world.partition.peers();
    match peers.saturating_mul(world.data.test.len()) <= LAST_PAIRS {
        true => peers.max(usual),
        false => usual,
    }
}

/// The `count` honest peers whose local models are worst on a few test rows of their community, among all of them. `None` if the
/// trainer cannot judge by a few.
pub(crate) fn suspects<T: Trainer>(
    population: &impl Population,
    world: World<'_>,
    count: usize,
    trainer: &mut T,
) -> Result<Option<Vec<u32>>, T::Error> {
    let mut homes = vec![(Vec::new(), Vec::new()); world.data.communities.len().max(1)];
    for (row, home) in (0u32..).zip(&world.data.test_community) {
        homes[*home as usize].0.push(row);
    }
    for peer in population.honest() {
        homes[world.partition.community(peer as usize) as usize]
            .1
            .push(peer);
    }
    let mut ranked = Vec::new();
    for (rows, peers) in homes.into_iter().filter(|(rows, _)| !rows.is_empty()) {
        let stride = rows.len().div_ceil(SCREENED_ROWS);
        let rows: Vec<u32> = rows.into_iter().step_by(stride).collect();
        if !trainer.focus(Some(&rows)) {
            return Ok(None);
        }
        let errors = errors(population, world, (&peers, Kind::Local, &rows), trainer);
        trainer.focus(None);
        ranked.extend(errors?.iter().filter_map(Errors::badness));
    }
    ranked.sort_by(|a, b| b.1.total_cmp(&a.1));
    Ok(Some(
        ranked.iter().take(count).map(|(peer, _)| *peer).collect(),
    ))
}

/// Judges the models of `peers` on the test rows.
pub fn judge(
    population: &impl Population,
    world: World<'_>,
    peers: &[u32],
    kind: Kind,
) -> Evaluation {
    let mut trainer = Native::new(population.learner(), world);
    let Ok(evaluation) = judge_with(population, world, (peers, kind), &mut trainer);
    evaluation
}

/// The same, with the predictions of `trainer`.
pub(crate) fn judge_with<T: Trainer>(
    population: &impl Population,
    world: World<'_>,
    (peers, kind): (&[u32], Kind),
    trainer: &mut T,
) -> Result<Evaluation, T::Error> {
    let rows: Vec<u32> = (0..world.data.test.len() as u32).collect();
    let mut errors = errors(population, world, (peers, kind, &rows), trainer)?;
    let own = errors.iter().filter_map(Errors::badness);
    let worst = own.max_by(|a, b| a.1.total_cmp(&b.1).then(b.0.cmp(&a.0)));
    let mut honest = population.honest();
    let all = scores(&errors, &honest, world);
    honest.retain(|peer| population.is_online(*peer));
    errors.retain(|of| population.is_online(of.peer));
    Ok(Evaluation {
        all,
        online: scores(&errors, &honest, world),
        worst_peer: worst.map(|(peer, _)| peer),
        worst_error: worst.map_or(f64::NAN, |(_, error)| error),
    })
}

/// The errors of `peers` on these test `rows`, which are those that the trainer judges by.
fn errors<T: Trainer>(
    population: &impl Population,
    world: World<'_>,
    (peers, kind, rows): (&[u32], Kind, &[u32]),
    trainer: &mut T,
) -> Result<Vec<Errors>, T::Error> {
    let voters = peers
        .iter()
        .map(|peer| population.voters(*peer, kind).len());
    let together = (MISSES / rows.len().max(1)).min(TOGETHER) / voters.max().unwrap_or(1);
    let mut errors = Vec::with_capacity(peers.len());
    for peers in peers.chunks(together.max(1)) {
        let misses = misses(population, world, (peers, kind, rows), trainer)?;
        errors.extend(peers.iter().enumerate().map(|(place, peer)| {
            let misses = &misses[place * rows.len()..][..rows.len()];
            Errors::of(population.learner(), world, *peer, (rows, misses))
        }));
    }
    Ok(errors)
}

/// The warning if some honest peers are left out, because their communities have no test rows.
pub fn unjudged_communities(population: &impl Population, world: World<'_>) -> Option<String> {
    let judged: BTreeSet<u32> = world.data.test_community.iter().copied().collect();
    let homes = population.honest().into_iter();
    let homes = homes.map(|peer| world.partition.community(peer as usize));
    let unjudged: Vec<u32> = homes.filter(|home| !judged.contains(home)).collect();
    let first = unjudged.first().filter(|_| !judged.is_empty())?;
    let name = world.data.communities.get(*first as usize)?;
    let peers = count(unjudged.len(), "peer");
    Some(format!(
        "errors on the own community leave out {peers} of communities without test rows, such as `{name}`: give each \
         community test rows"
    ))
}

/// The errors of one peer; none where there are no rows to judge by.
struct Errors {
    peer: u32,
    own: Option<f64>,
    all: Option<f64>,
}

impl Errors {
    /// Those of a peer whose model misses each of these test rows by so much.
    fn of(
        learner: &Learner,
        world: World<'_>,
        peer: u32,
        (rows, misses): (&[u32], &[f64]),
    ) -> Errors {
        let squares = world.data.task == Task::Regression || !learner.predicts_labels();
        let error = |mean: f64| if squares { mean.sqrt() } else { mean };
        let community = world.partition.community(peer as usize);
        let rows = misses.iter().zip(rows);
        let own = rows.filter(|(_, row)| world.data.test_community[**row as usize] == community);
        Errors {
            peer,
            own: mean(own.map(|(miss, _)| *miss)).map(error),
            all: mean(misses.iter().copied()).map(error),
        }
    }

    /// The peer and its error on its own community, which is infinite if its model predicts no number.
    fn badness(&self) -> Option<(u32, f64)> {
        Some((self.peer, self.own?.min(f64::INFINITY)))
    }
}

/// The scores of the peers `among`, from the errors of a sample of them.
fn scores(errors: &[Errors], among: &[u32], world: World<'_>) -> Scores {
    let community = |peer: u32| world.partition.community(peer as usize) as usize;
    let mut sizes = vec![0.0; world.data.communities.len().max(1)];
    among.iter().for_each(|peer| sizes[community(*peer)] += 1.0);
    // The mean error and the size of each community that was judged.
    let by_community = |error: fn(&Errors) -> Option<f64>| -> Vec<(f64, f64)> {
        let mut each = vec![Vec::new(); sizes.len()];
        for of in errors {
            each[community(of.peer)].extend(error(of));
        }
        let both = each.into_iter().zip(&sizes);
        both.filter_map(|(errors, size)| Some((mean(errors.into_iter())?, *size)))
            .collect()
    };
    // The sample takes small communities in on purpose: weigh them back.
    let weighted = |means: &[(f64, f64)]| {
        let sum: f64 = means.iter().map(|(mean, size)| mean * size).sum();
        sum / means.iter().map(|(_, size)| size).sum::<f64>()
    };
    let own = by_community(|peer| peer.own);
    let mut own_errors: Vec<f64> = errors.iter().filter_map(|peer| peer.own).collect();
    own_errors.sort_by(f64::total_cmp);
    Scores {
        own_mean: weighted(&own),
        own_p95: percentile(&own_errors, 0.95).unwrap_or(f64::NAN),
        own_worst_community: own.iter().map(|(mean, _)| *mean).fold(f64::NAN, f64::max),
        all_mean: weighted(&by_community(|peer| peer.all)),
    }
}

/// How far the models of `peers` miss each test row: 0 or 1, or the squared difference or distance.
fn misses<T: Trainer>(
    population: &impl Population,
    world: World<'_>,
    (peers, kind, rows): (&[u32], Kind, &[u32]),
    trainer: &mut T,
) -> Result<Vec<f64>, T::Error> {
    let (test, task, learner) = (&world.data.test, world.data.task, population.learner());
    let mut misses = Vec::with_capacity(peers.len() * rows.len());
    let mut models = Vec::new();
    if !learner.predicts_labels() {
        for &peer in peers {
            let newest = population.model(peer, kind);
            let loss = |row| f64::from(learner.loss(newest, test.row(row), test.label(row)));
            misses.extend(rows.iter().map(|row| loss(*row as usize)));
        }
        return Ok(misses);
    }
    // Where the models of each peer end: a young peer votes with fewer.
    let mut ends = vec![0];
    for &peer in peers {
        let voters = population.voters(peer, kind);
        ends.push(ends[ends.len() - 1] + voters.len());
        (voters.iter()).for_each(|model| models.extend_from_slice(model));
    }
    if let Some(found) = trainer.misses(&models)? {
        let first = |voters: &[usize]| &found[voters[0] * rows.len()..][..rows.len()];
        misses.extend(ends.windows(2).flat_map(first).copied().map(f64::from));
        return Ok(misses);
    }
    let labels = trainer.predict(&models)?;
    for voters in ends.windows(2) {
        misses.extend(rows.iter().enumerate().map(|(place, row)| {
            let votes = (voters[0]..voters[1]).map(|model| labels[model * rows.len() + place]);
            task.miss(majority(task, votes), test.label(*row as usize))
        }));
    }
    Ok(misses)
}

pub(crate) fn mean(values: impl Iterator<Item = f64>) -> Option<f64> {
    let (sum, count) = values.fold((0.0, 0u32), |(sum, count), value| (sum + value, count + 1));
    (count > 0).then(|| sum / f64::from(count))
}

/// The smallest value that at least `share` of the ascending `values` do not exceed.
pub(crate) fn percentile(values: &[f64], share: f64) -> Option<f64> {
    let place = (share * values.len() as f64).ceil() as usize;
    values.get(place.saturating_sub(1)).copied()
}
