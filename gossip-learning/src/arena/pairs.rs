//! Features that work alone work together: without an attacker a pair learns about as well as its worse half, or warns.

use super::{tests::partition, *};
use crate::{
    data::Synthetic,
    experiment::Experiment,
    graph::{Spec, TriangleSupport},
    plan::Plan,
};
use std::collections::BTreeSet;

const PEERS: u32 = 20;
const ROUNDS: u32 = 60;
/// By how much the error of a pair may exceed that of its worse half.
const SLACK: f64 = 0.04;

#[derive(Clone, Copy, Debug)]
enum Feature {
    Defence(&'static str),
    Compression(&'static str),
    Churn(&'static str),
}

fn features() -> [Vec<Feature>; 3] {
    let defences = "jury mean clip median trimmed-mean margin+trimmed-mean krum multi-krum bulyan geometric-median sieve \
        nnm+median acute+sieve";
    let compressions = ["subsample:0.1", "top-k:0.1", "quantise:4"];
    [
        defences.split(' ').map(Feature::Defence).collect(),
        compressions.map(Feature::Compression).to_vec(),
        ["0.3", "0.7:mu=2"].map(Feature::Churn).to_vec(),
    ]
}

/// The last error of a run, and its warnings without their figures.
fn run(
    world: World<'_>,
    algorithm: Algorithm,
    features: &[Feature],
    seed: u64,
) -> (f64, BTreeSet<String>) {
    let mut plan = Plan {
        model: Some("logistic"),
        merge: Some("average:8"),
        has_graph: algorithm == Algorithm::DPsgd,
        ..Plan::default()
    };
    let mut options = Options {
        algorithm,
        ..Options::default()
    };
    for feature in features {
        match *feature {
            Feature::Defence(text) => plan.defence = Some(text),
            Feature::Compression(text) => options.compression = text.parse().ok(),
            Feature::Churn(text) => plan.churn = Some(text),
        }
    }
    let settings = plan.settings(plan.learner(world.data, seed).unwrap(), seed);
    let mut experiment = Experiment::new(settings.unwrap(), world).unwrap();
    let arena = &mut experiment.arena;
    plan.apply(arena).unwrap();
    arena.assume_byzantine(0.15);
    arena.set_options(options).unwrap();
    (0..ROUNDS).for_each(|_| arena.step(world));
    let error = experiment.measure(world, ROUNDS, 1).unwrap().error_mean;
    let warnings = experiment.arena.warnings(world).into_iter();
    let warnings = warnings.map(|text| text.replace(|letter: char| letter.is_ascii_digit(), ""));
    (error, warnings.collect())
}

#[test]
fn every_pair_learns_about_as_well_as_its_worse_half_or_warns() {
    let seed = 1;
    let data: Synthetic = "synthetic:rows=1000,features=20,communities=1,noise=0"
        .parse()
        .unwrap();
    let (data, partition) = (data.generate(0.4, seed).unwrap(), partition(PEERS, 30));
    let graph: Spec = "regular:degree=8".parse().unwrap();
    let graph = graph.generate(&[0; PEERS as usize], seed).unwrap();
    let world = World {
        data: &data,
        partition: &partition,
        links: Some((&graph, &TriangleSupport::of(&graph))),
    };
    let mut faults = Vec::new();
    let mut judge = |name: String,
                     (error, said): &(f64, BTreeSet<String>),
                     halves: [&(f64, BTreeSet<String>); 2]| {
        let worse = halves[0].0.max(halves[1].0);
        let warns = (said.iter()).any(|text| halves.iter().all(|half| !half.1.contains(text)));
        if (error.is_nan() || *error > worse + SLACK) && !warns {
            faults.push(format!("{name}: {error:.3} against {worse:.3}"));
        }
    };
    let kinds = features();
    let alone = |algorithm| {
        let each = |feature: &Feature| run(world, algorithm, &[*feature], seed);
        kinds
            .each_ref()
            .map(|kind| kind.iter().map(each).collect::<Vec<_>>())
    };
    let in_gossip = alone(Algorithm::Gossip);
    for algorithm in [
        Algorithm::Gossip,
        Algorithm::Epidemic,
        Algorithm::DPsgd,
        Algorithm::FedAvg(1.0),
    ] {
        let (plain, alone) = (run(world, algorithm, &[], seed), alone(algorithm));
        assert!(plain.0 < 0.1, "seed {seed}: {algorithm:?} alone: {plain:?}");
        for (a, kind) in kinds.iter().enumerate() {
            for (i, first) in kind.iter().enumerate() {
                judge(
                    format!("{algorithm:?}, {first:?}"),
                    &alone[a][i],
                    [&plain, &in_gossip[a][i]],
                );
                for b in a + 1..kinds.len() {
                    for (second, half) in kinds[b].iter().zip(&alone[b]) {
                        let both = run(world, algorithm, &[*first, *second], seed);
                        judge(
                            format!("{algorithm:?}, {first:?}, {second:?}"),
                            &both,
                            [&alone[a][i], half],
                        );
                    }
                }
            }
        }
    }
    assert!(faults.is_empty(), "seed {seed}:\n{}", faults.join("\n"));
}
