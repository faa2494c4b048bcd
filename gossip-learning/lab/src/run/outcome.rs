//! The results of a run, as JSON and CSV.

use super::{ROUNDS, Run, options::Options, plan};
use hamlet_gossip_learning::{
    arena::{Conditions, Coverage},
    baselines::Baselines,
    experiment::{Experiment, Point},
    plan::Plan,
};
use hamlet_runner::{process, record::Input};
use serde::Serialize;
use std::{fmt::Write as _, path::Path};

/// The results of a run under one seed.
#[derive(Clone, Debug, Serialize)]
pub struct Outcome {
    /// Peers.
    pub peers: usize,
    /// Rounds done.
    pub rounds: u32,
    /// False when the run was ended before all rounds were done.
    pub finished: bool,
    /// The model, as on the command line.
    pub model: String,
    /// The merge rule.
    pub merge: String,
    /// The sampler.
    pub sampler: String,
    /// The defence, or `none`.
    pub defence: String,
    /// The seed.
    pub seed: u64,
    /// The unit of errors.
    pub error_unit: &'static str,
    /// The measurements, in the order of rounds.
    pub curve: Vec<Point>,
    /// Errors to compare with.
    pub baselines: Baselines,
    /// Time from start to end, judging and baselines included.
    pub wall_seconds: f64,
    /// Rounds times peers over the seconds spent in rounds.
    pub peer_rounds_per_s: f64,
    /// The most memory that the process held.
    pub peak_rss_bytes: u64,
}

impl Outcome {
    /// The results of a run.
    pub fn of(run: &Run) -> Outcome {
        let (options, saved) = (&run.options, &run.saved);
        let arena = &saved.experiment.arena;
        let text = |wish: &Option<String>, usual: &str| wish.clone().unwrap_or(usual.to_owned());
        let (seconds, in_rounds) = saved.seconds;
        Outcome {
            peers: arena.peers(),
            rounds: arena.round(),
            finished: run.is_finished(),
            model: text(&options.model, Plan::usual_model(&run.stage.data)),
            merge: text(&options.merge, "mu"),
            sampler: text(&options.sampler, plan::of(options).usual_sampler()),
            defence: text(&options.defence, "none"),
            seed: saved.seed,
            error_unit: run.error_unit(),
            curve: saved.experiment.curve.clone(),
            baselines: run.baselines.clone(),
            wall_seconds: seconds,
            peer_rounds_per_s: f64::from(arena.round()) * arena.peers() as f64
                / in_rounds.max(1e-9),
            peak_rss_bytes: process::peak_rss_bytes(),
        }
    }
}

/// An outcome with the conditions that its run met, as JSON has it.
#[derive(Serialize)]
pub(crate) struct Documented<'a> {
    #[serde(flatten)]
    pub outcome: &'a Outcome,
    /// Whom each point of the curve covers.
    pub coverage: Vec<&'a Coverage>,
    /// When each point of the curve was reached, if the run has a clock.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub simulated_seconds: Vec<f64>,
    /// Models that met a full downlink, if peers are asynchronous.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dropped_models: Option<u64>,
    pub conditions: Conditions,
    pub warnings: Vec<String>,
    /// That of this program.
    pub version: &'static str,
    /// The options and the seed, as a scenario that repeats the run.
    pub scenario: Option<String>,
    /// The files that it names.
    pub files: Vec<Input>,
}

impl<'a> Documented<'a> {
    /// For results that go into `folder`.
    pub fn of(run: &'a Run, outcome: &'a Outcome, folder: &Path) -> Documented<'a> {
        let (options, files) = run.stage.options(&run.options).recorded_in(folder);
        let arena = &run.saved.experiment.arena;
        let coverage = outcome
            .curve
            .iter()
            .filter_map(|point| arena.coverage(point.round));
        Documented {
            outcome,
            coverage: coverage.collect(),
            simulated_seconds: (outcome.curve.iter())
                .filter_map(|point| arena.seconds_at(point.round))
                .collect(),
            dropped_models: (run.stage.timing.asynchronous).then(|| arena.dropped_models()),
            conditions: arena.conditions(),
            warnings: run.warnings(),
            version: hamlet_version::VERSION,
            scenario: scenario(run, options),
            files,
        }
    }
}

fn scenario(run: &Run, options: Options) -> Option<String> {
    let usual = Options {
        model: Some(Plan::usual_model(&run.stage.data).to_owned()),
        rounds: run.stage.timing.seconds.is_none().then_some(ROUNDS),
        ..Options::default()
    };
    let options = toml::to_string(&options.over(usual)).ok()?;
    let timing = toml::to_string(&run.stage.timing).ok()?;
    Some(format!("{options}{timing}seed = \"{}\"\n", run.saved.seed))
}

/// The worst peer of these runs when they were judged last, in one line.
pub(crate) fn worst_peer<'a>(runs: impl Iterator<Item = &'a Run>) -> Option<String> {
    let last = runs.filter_map(|run| Some((run.saved.seed, run.coverage()?)));
    let (seed, of) = last.max_by(|a, b| a.1.error_worst_peer.total_cmp(&b.1.error_worst_peer))?;
    let (peer, worst) = (of.worst_peer?, error(of.error_worst_peer, 4));
    Some(format!(
        "peer {peer} of seed {seed}, with an error of {worst}"
    ))
}

/// What happened in a run beside what was asked for, in one line; none if nothing disturbed it.
pub(crate) fn conditions(run: &Run) -> Option<String> {
    let found = run.saved.experiment.arena.conditions();
    let shares = [
        (
            found.byzantine,
            format!("Byzantine peers: {}, or", found.adversaries),
        ),
        (
            found.offline,
            format!("departures: {}; offline:", found.departures),
        ),
        (found.message_loss, "lost messages:".to_owned()),
    ];
    let asked = shares.iter().filter(|(share, _)| share.asked > 0.0);
    let parts = asked.map(|(share, name)| {
        let (happened, asked) = (100.0 * share.happened, 100.0 * share.asked);
        format!("{name} {happened:.1} % (asked: {asked:.1} %)")
    });
    let (refused, honest) = (found.refused, found.refused_honest);
    let refusals =
        format!("refused messages: {refused} (honest ones, by bounds or jury: {honest})");
    let parts: Vec<String> = parts.chain((refused > 0).then_some(refusals)).collect();
    (!parts.is_empty()).then(|| format!("Seed {}: {}", run.saved.seed, parts.join("; ")))
}

/// The curves as CSV, one row per seed and round.
pub fn csv(outcomes: &[Outcome]) -> String {
    let mut text = "seed,round,error_mean,error_p95,error_worst_community,error_all_mean,\
        global_error_mean,global_error_own_mean,age_mean,age_p5,age_p95,cosine_within,\
        cosine_between,messages,bytes,refused\n"
        .to_owned();
    for outcome in outcomes {
        for p in &outcome.curve {
            let between = p.cosine_between.map(|cosine| format!("{cosine:.6}"));
            let between = between.unwrap_or_default();
            // Writing to a String cannot fail.
            let _ = writeln!(
                text,
                "{},{},{:.6},{:.6},{:.6},{:.6},{:.6},{:.6},{:.3},{:.3},{:.3},{:.6},{between},{},{},{}",
                outcome.seed,
                p.round,
                p.error_mean,
                p.error_p95,
                p.error_worst_community,
                p.error_all_mean,
                p.global_error_mean,
                p.global_error_own_mean,
                p.age_mean,
                p.age_p5,
                p.age_p95,
                p.cosine_within,
                p.messages,
                p.bytes,
                p.refused,
            );
        }
    }
    text
}

/// The same with the coverage of each point, and its simulated seconds if there is a clock.
pub(crate) fn covered_csv(runs: &[Run], outcomes: &[Outcome]) -> String {
    let cells = runs.iter().flat_map(|run| {
        let experiment = &run.saved.experiment;
        experiment
            .curve
            .iter()
            .map(|point| match experiment.arena.coverage(point.round) {
                None => ",,,,".to_owned(),
                Some(of) => format!(
                    "{:.6},{:.6},{},{},{}",
                    of.error_online_mean,
                    of.error_worst_peer,
                    of.worst_peer.map_or(String::new(), |peer| peer.to_string()),
                    of.judged_peers,
                    of.online_peers
                ),
            })
    });
    let seconds = runs.iter().flat_map(|run| {
        let Experiment { arena, curve } = &run.saved.experiment;
        curve.iter().map(|point| arena.seconds_at(point.round))
    });
    let cells = cells.zip(seconds).map(|(cells, seconds)| match seconds {
        Some(seconds) => format!("{cells},{seconds}"),
        None => cells,
    });
    let mut heads =
        "error_online_mean,error_worst_peer,worst_peer,judged_peers,online_peers".to_owned();
    if runs.iter().any(|run| run.stage.timing.is_set()) {
        heads += ",seconds";
    }
    let lines = csv(outcomes);
    let lines = lines.lines().zip([heads].into_iter().chain(cells));
    lines
        .map(|(line, cells)| format!("{line},{cells}\n"))
        .collect()
}

/// An error, or a dash where there were no rows to judge by.
pub fn error(error: f64, decimals: usize) -> String {
    match error.is_nan() {
        true => "–".to_owned(),
        false => format!("{error:.decimals$}"),
    }
}
