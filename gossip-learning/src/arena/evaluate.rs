//! How good the models are, over a sample of honest peers.

use super::{Arena, Kind, World};
use crate::{
    Task,
    model::Model,
    protocol::majority,
    random,
    trainer::{Native, Trainer},
    vector,
};
use serde::{Deserialize, Serialize};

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

/// Honest peers to look at: about `size` of them, some of every community. `purpose` varies the draw.
pub fn sample(arena: &Arena, world: World<'_>, size: usize, purpose: u64) -> Vec<u32> {
    let communities = world.data.communities.len().max(1);
    let mut rng = random::stream(arena.settings().seed ^ SAMPLE, purpose);
    let mut peers: Vec<u32> = (0..arena.peers() as u32)
        .filter(|peer| !arena.is_byzantine(*peer as usize))
        .collect();
    let each = (size / communities / 2).max(1);
    let mut taken = vec![0; communities];
    let mut chosen = Vec::new();
    let mut spare = Vec::new();
    // Draw from the front of a shuffle, without shuffling what is never looked at.
    let mut drawn = 0;
    while drawn < peers.len() && (chosen.len() + spare.len()) < size.max(1) * 8 {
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
    let sizes = community_sizes(world);
    let mut judge = |kind| -> Result<Scores, T::Error> {
        let together = (MISSES / world.data.test.len().max(1)).min(TOGETHER);
        let mut errors = Vec::with_capacity(peers.len());
        for peers in peers.chunks((together / arena.settings.cache).max(1)) {
            let misses = misses(arena, world, peers, kind, trainer)?;
            let rows = world.data.test.len();
            let of = |(place, peer): (usize, &u32)| {
                Errors::of(arena, world, *peer, &misses[place * rows..][..rows])
            };
            errors.extend(peers.iter().enumerate().map(of));
        }
        Ok(scores(&errors, &sizes))
    };
    let local = judge(Kind::Local)?;
    let gated = arena.planes.len() > 1;
    let global = if gated { judge(Kind::Global)? } else { local };
    let age = |peer: &u32| f64::from(arena.age(*peer as usize, Kind::Local));
    let mut ages: Vec<f64> = peers.iter().map(age).collect();
    ages.sort_by(f64::total_cmp);
    let (within, between) = cosines(arena, world, peers);
    Ok(Measures {
        local,
        global,
        age_mean: mean(ages.iter().copied()).unwrap_or(0.0),
        age_p5: percentile(&ages, 0.05).unwrap_or(0.0),
        age_p95: percentile(&ages, 0.95).unwrap_or(0.0),
        cosine_within: within.unwrap_or(1.0),
        cosine_between: between,
    })
}

/// How many peers each community has.
fn community_sizes(world: World<'_>) -> Vec<f64> {
    let mut sizes = vec![0.0; world.data.communities.len().max(1)];
    (0..world.partition.peers()).for_each(|peer| {
        sizes[world.partition.community(peer) as usize] += 1.0;
    });
    sizes
}

/// The errors of one peer; none where there are no rows to judge by.
struct Errors {
    community: u32,
    own: Option<f64>,
    all: Option<f64>,
}

impl Errors {
    /// Those of a peer whose model misses each test row by so much.
    fn of(arena: &Arena, world: World<'_>, peer: u32, misses: &[f64]) -> Errors {
        let squares = world.data.task == Task::Regression || !arena.learner().predicts_labels();
        let error = |mean: f64| if squares { mean.sqrt() } else { mean };
        let community = world.partition.community(peer as usize);
        let rows = misses.iter().zip(&world.data.test_community);
        let own = rows.filter(|(_, of)| **of == community);
        Errors {
            community,
            own: mean(own.map(|(miss, _)| *miss)).map(error),
            all: mean(misses.iter().copied()).map(error),
        }
    }
}

/// The scores of a sample of peers from communities of these sizes.
fn scores(errors: &[Errors], sizes: &[f64]) -> Scores {
    // The mean error and the size of each community that was judged.
    let by_community = |error: fn(&Errors) -> Option<f64>| -> Vec<(f64, f64)> {
        let mut each = vec![Vec::new(); sizes.len()];
        for peer in errors {
            each[peer.community as usize].extend(error(peer));
        }
        let both = each.into_iter().zip(sizes);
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
    arena: &Arena,
    world: World<'_>,
    peers: &[u32],
    kind: Kind,
    trainer: &mut T,
) -> Result<Vec<f64>, T::Error> {
    let (test, task, learner) = (&world.data.test, world.data.task, arena.learner());
    let mut misses = Vec::with_capacity(peers.len() * test.len());
    let mut models = Vec::new();
    if !learner.predicts_labels() {
        for &peer in peers {
            let newest = arena.newest(peer as usize, kind);
            let loss = |row| f64::from(learner.loss(newest, test.row(row), test.label(row)));
            misses.extend((0..test.len()).map(loss));
        }
        return Ok(misses);
    }
    // Where the models of each peer end: a young peer votes with fewer.
    let mut ends = vec![0];
    for &peer in peers {
        let cached = arena.cached(peer as usize, kind);
        ends.push(ends[ends.len() - 1] + cached.clone().count());
        cached.for_each(|model| models.extend_from_slice(model));
    }
    if let Some(found) = trainer.misses(&models)? {
        let first = |voters: &[usize]| &found[voters[0] * test.len()..][..test.len()];
        misses.extend(ends.windows(2).flat_map(first).copied().map(f64::from));
        return Ok(misses);
    }
    let labels = trainer.predict(&models)?;
    for voters in ends.windows(2) {
        misses.extend((0..test.len()).map(|row| {
            let votes = (voters[0]..voters[1]).map(|model| labels[model * test.len() + row]);
            task.miss(majority(task, votes), test.label(row))
        }));
    }
    Ok(misses)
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

fn mean(values: impl Iterator<Item = f64>) -> Option<f64> {
    let (sum, count) = values.fold((0.0, 0u32), |(sum, count), value| (sum + value, count + 1));
    (count > 0).then(|| sum / f64::from(count))
}

/// The smallest value that at least `share` of the ascending `values` do not exceed.
fn percentile(values: &[f64], share: f64) -> Option<f64> {
    let place = (share * values.len() as f64).ceil() as usize;
    values.get(place.saturating_sub(1)).copied()
}

/// Keeps the samples' draws apart from the rounds'.
const SAMPLE: u64 = 0x5eed_0f5a_3b1e_0001;
/// Models that predict in one call.
const TOGETHER: usize = 128;
/// The most predictions that are held at once, unless one peer makes more.
const MISSES: usize = 1 << 18;
/// Peers compared pair by pair.
const COSINE_PEERS: usize = 64;
