//! The table that a person reads after a run.

use crate::{
    files::row,
    run::{
        Run,
        outcome::{Outcome, error, worst_peer},
    },
};
use hamlet_gossip_learning::experiment::Point;

/// An error to compare with: its name, and where it is found.
type Baseline = (&'static str, fn(&Outcome) -> Option<f64>);

/// The last is only shown under churn.
const HEADS: [&str; 8] = [
    "round",
    "mean error",
    "95th percentile",
    "worst community",
    "global models",
    "age in rows",
    "messages sent",
    "mean error online",
];

/// Prints the mean over seeds.
pub fn print(runs: &[Run], outcomes: &[Outcome]) {
    let Some(first) = outcomes.first() else {
        return;
    };
    let (peers, unit) = (first.peers, first.error_unit);
    let (model, merge, sampler) = (&first.model, &first.merge, &first.sampler);
    let algorithm = runs[0].options.algorithm.as_ref();
    let algorithm = algorithm.map_or(String::new(), |name| format!("algorithm {name}, "));
    println!(
        "{peers} peers: {algorithm}model {model}, merge {merge}, sampler {sampler}, defence {}",
        first.defence
    );
    println!(
        "Errors ({unit}) of local models on rows of their own community, of global models on all rows."
    );
    if outcomes.len() > 1 {
        println!("Means of {} seeds.", outcomes.len());
    }
    let shown = HEADS.len() - usize::from(!runs.iter().any(Run::has_churn));
    let has_clock = runs.iter().any(|run| run.stage.timing.is_set());
    let heads = &[
        &HEADS[..shown],
        has_clock.then_some("simulated seconds").as_slice(),
    ]
    .concat();
    println!("\n{}", heads.join("  "));
    // Seeds that end at one time have taken different numbers of rounds.
    let common = |round: u32, is_end: bool| {
        let point = |outcome: &Outcome| match is_end && outcome.finished {
            true => outcome.curve.last().copied(),
            false => outcome.curve.iter().find(|p| p.round == round).copied(),
        };
        outcomes.iter().map(point).collect::<Option<Vec<_>>>()
    };
    let told = |round: u32| {
        let mut scale = 1;
        while round / scale >= 10 {
            scale *= 10;
        }
        round.is_multiple_of(scale) && [1, 2, 3, 4, 5, 7].contains(&(round / scale))
    };
    let last = first.curve.last().map_or(0, |point| point.round);
    let rounds = first.curve.iter().map(|point| point.round);
    for round in rounds.filter(|round| told(*round) || *round == last) {
        let Some(points) = common(round, round == last && first.finished) else {
            continue;
        };
        let mean = |of: fn(&Point) -> f64| points.iter().map(of).sum::<f64>() / points.len() as f64;
        let online = runs.iter().zip(&points).map(|(run, point)| {
            let coverage = run.saved.experiment.arena.coverage(point.round);
            coverage.map_or(f64::NAN, |of| of.error_online_mean)
        });
        let mut cells = vec![
            format!("{:.0}", mean(|p| f64::from(p.round))),
            error(mean(|p| p.error_mean), 4),
            error(mean(|p| p.error_p95), 4),
            error(mean(|p| p.error_worst_community), 4),
            error(mean(|p| p.global_error_mean), 4),
            format!("{:.0}", mean(|p| p.age_mean)),
            format!("{:.0}", mean(|p| p.messages as f64)),
            error(online.sum::<f64>() / runs.len() as f64, 4),
        ];
        cells.truncate(shown);
        let seconds = (runs.iter().zip(&points))
            .filter_map(|(run, point)| run.saved.experiment.arena.seconds_at(point.round));
        cells.push(format!("{:.3}", seconds.sum::<f64>() / runs.len() as f64));
        println!("{}", row(heads, &cells));
    }
    if let Some(worst) = worst_peer(runs.iter()) {
        println!("\nThe worst in the end: {worst}");
    }
    let mean = |of: fn(&Outcome) -> Option<f64>| {
        let known: Option<Vec<f64>> = outcomes.iter().map(of).collect();
        known.map(|known| known.iter().sum::<f64>() / known.len() as f64)
    };
    let baselines: [Baseline; 6] = [
        ("centralised", |o| o.baselines.central),
        ("per community", |o| o.baselines.per_community_mean),
        ("ridge regression", |o| o.baselines.ridge),
        ("ridge per community", |o| o.baselines.ridge_per_community),
        ("bagging WB1", |o| o.baselines.wb1),
        ("bagging WB2", |o| o.baselines.wb2),
    ];
    let known = baselines
        .iter()
        .filter_map(|(name, of)| Some(format!("{name} {:.4}", mean(*of)?)));
    let known: Vec<String> = known.collect();
    if !known.is_empty() {
        println!("\nErrors of baselines: {}", known.join(", "));
    }
    let speed = mean(|o| Some(o.peer_rounds_per_s)).unwrap_or(0.0);
    println!(
        "{speed:.0} peer-rounds a second; {:.1} s in all",
        first.wall_seconds
    );
}
