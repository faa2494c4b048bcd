//! How many clusters adversaries capture in a network with an owner, against chance.

use super::{finish, share};
use crate::{Outcome, interrupt};
use clap::Args;
use hamlet_overlay::base::duration;
use hamlet_runner::table::columns;
use hamlet_simulator::placement::terms::{Capture, Model, Strategy};
use serde::Serialize;
use std::{path::PathBuf, time::Duration};

/// Shows how many clusters Byzantine peers capture in an invited network whose owner deals everybody anew with each term.
///
/// Only members and roll calls are modelled, with the real schedule of terms and the parameters of `hamlet network init`.
/// Honest peers stay. Adversaries see everything, and
///   stay     keep their places
///   alarms   answer the roll as guests until a deal suits them, and then keep quiet
///   rejoin   leave and walk until they come to a cluster that they can capture, and answer as guests meanwhile
///   trickle  do the same, but so few at a time that guests begin no term
///   hidden   do the same all at once, and answer as members meanwhile
///
/// Each strategy is run with members that report walks to the owner, as in the protocol, and with members that do not. A cluster counts as
/// captured when it is over its fault bound, or when half of its members are Byzantine; adversaries aim at what is counted.
/// Shares are means over time and seeds. The gain is their ratio to the exact share among random clusters of equal size.
///
/// Example:
///   hamlet-lab bench terms --peers 300 --byzantine 0.2 --minutes 60 --json -
#[derive(Args)]
#[command(verbatim_doc_comment)]
pub struct Arguments {
    /// Peers of the network.
    #[arg(long, value_name = "COUNT", default_value_t = 300, value_parser = clap::value_parser!(u16).range(33..=4_096))]
    peers: u16,
    /// The share of Byzantine peers.
    #[arg(long, value_name = "SHARE", default_value_t = 0.2, value_parser = share)]
    byzantine: f64,
    /// How much time is modelled, in minutes.
    #[arg(long, value_name = "MINUTES", default_value_t = 60, value_parser = duration::minutes::<u64>(1..=10_000))]
    minutes: u64,
    /// How long a walk takes, in seconds: a dozen epochs.
    #[arg(long, value_name = "SECONDS", default_value_t = 24, value_parser = duration::seconds::<u64>(1..=3_600))]
    walk_seconds: u64,
    /// How many seeds, from --seed on. Few clusters are half Byzantine, so that share needs many.
    #[arg(long, value_name = "COUNT", default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    seeds: u32,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Write the figures as JSON, `-` for the standard output.
    #[arg(long, value_name = "PATH")]
    json: Option<PathBuf>,
}

const STRATEGIES: [(&str, Strategy); 5] = [
    ("stay", Strategy::Stay),
    ("alarms", Strategy::Alarms),
    ("rejoin", Strategy::Rejoin),
    ("trickle", Strategy::Trickle),
    ("hidden", Strategy::Hidden),
];

const CAPTURES: [(&str, Capture); 2] =
    [("over-bound", Capture::OverBound), ("half", Capture::Half)];

/// What one strategy captures.
#[derive(Serialize)]
struct Row {
    capture: &'static str,
    walks: &'static str,
    strategy: &'static str,
    captured_ratio: f64,
    by_chance_ratio: f64,
    /// `None` if chance captures nothing.
    gain: Option<f64>,
    terms_per_hour: f64,
}

#[derive(Serialize)]
struct Figures {
    peers: u16,
    clusters: usize,
    byzantine_ratio: f64,
    minutes: u64,
    walk_seconds: u64,
    seeds: u32,
    rows: Vec<Row>,
}

/// Runs the model and prints what it came to.
pub fn run(arguments: Arguments) -> Outcome {
    interrupt::listen()?;
    let mut model = Model::new(arguments.peers.into(), arguments.byzantine);
    model.walk = Duration::from_secs(arguments.walk_seconds);
    let mut rows = Vec::new();
    for (capture, aim) in CAPTURES {
        for (walks, reports) in [("reported", true), ("unreported", false)] {
            (model.capture, model.reports) = (aim, reports);
            for (name, strategy) in STRATEGIES {
                let by_chance_ratio = model.by_chance();
                let row = |(captured_ratio, terms_per_hour)| Row {
                    capture,
                    walks,
                    strategy: name,
                    captured_ratio,
                    by_chance_ratio,
                    gain: (by_chance_ratio > 0.0).then_some(captured_ratio / by_chance_ratio),
                    terms_per_hour,
                };
                rows.extend(means(&arguments, &model, strategy).map(row));
            }
        }
    }
    let tables = [columns(&rows)?];
    let figures = Figures {
        peers: arguments.peers,
        clusters: model.clusters(),
        byzantine_ratio: arguments.byzantine,
        minutes: arguments.minutes,
        walk_seconds: arguments.walk_seconds,
        seeds: arguments.seeds,
        rows,
    };
    finish(arguments.json.as_deref(), &figures, &tables)
}

/// The captured share and the terms in an hour, over all seeds; nothing if Ctrl-C was pressed meanwhile.
fn means(arguments: &Arguments, model: &Model, strategy: Strategy) -> Option<(f64, f64)> {
    let duration = Duration::from_secs(arguments.minutes * 60);
    let (mut captured, mut terms) = (0.0, 0.0);
    for number in 0..arguments.seeds {
        if interrupt::asked() {
            return None;
        }
        let outcome = model.run(
            strategy,
            duration,
            arguments.seed.wrapping_add(number.into()),
        );
        captured += outcome.captured_ratio;
        terms += f64::from(outcome.terms);
    }
    let (seeds, hours) = (f64::from(arguments.seeds), arguments.minutes as f64 / 60.0);
    Some((captured / seeds, terms / seeds / hours))
}
