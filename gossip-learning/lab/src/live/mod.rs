//! `hamlet-lab learn-overlay`: gossip learning over the overlay's own links.

mod world;

use crate::{
    files,
    run::{options::Options, plan, stage::Stage},
};
use clap::Args;
use hamlet_gossip_learning::peer::Terms;
use hamlet_overlay::base::duration;
use hamlet_runner::{Outcome, interrupt, json, record};
use hamlet_simulator::{
    Parameters,
    links::{LinkSettings, Loss},
};
use hamlet_version::VERSION;
use std::{
    path::{Path, PathBuf},
    time::Duration,
};
use world::{Learning, Progress, Settings};

/// Learn over the links of whole overlay peers, which change clusters with every epoch
///
/// Peers send their models and judge those of others as running nodes do: local models by their own rows, and global
/// ones by a jury. The table shows that neither stops learning when clusters change.
#[derive(Args)]
pub struct Arguments {
    /// A table, a LIBSVM file, or `synthetic:rows=10000,features=16`
    #[arg(
        long,
        value_name = "FILE|synthetic:…",
        default_value = "gossip-learning/data/spambase.csv.gz"
    )]
    data: String,
    /// The column to learn
    #[arg(long, value_name = "COLUMN", default_value = "type")]
    label: String,
    /// The model, as for `hamlet-lab learn` [default: by the data]
    #[arg(long, value_name = "MODEL")]
    model: Option<String>,
    /// Number of peers
    #[arg(long, value_name = "COUNT", default_value_t = 414)]
    peers: usize,
    /// Number of epochs
    #[arg(long, value_name = "COUNT", default_value_t = 12)]
    epochs: u64,
    /// Length of an epoch in simulated seconds; a peer sends its models once a second
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = duration::seconds::<u64>(0..=u64::MAX))]
    epoch_seconds: u64,
    /// Share of the peers that change clusters with each epoch
    #[arg(long, value_name = "SHARE", default_value_t = 0.2)]
    moving: f64,
    /// Share of the messages that are lost
    #[arg(long, value_name = "SHARE", default_value_t = 0.0)]
    loss: f64,
    /// An availability trace, `trace:FILE`, as for `hamlet-lab learn`; peers that are offline neither send nor take models
    #[arg(long, value_name = "TRACE")]
    churn: Option<String>,
    /// Share of the peers that are Byzantine
    #[arg(long, value_name = "SHARE", requires = "attack")]
    byzantine: Option<f64>,
    /// What they do, as for `hamlet-lab learn`
    #[arg(long, value_name = "ATTACK", requires = "byzantine")]
    attack: Option<String>,
    /// The seed of everything random
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Write the results as JSON, `-` for the standard output
    #[arg(long, value_name = "PATH")]
    json: Option<PathBuf>,
}

/// Runs the epochs and prints a line for each.
pub fn run(arguments: Arguments) -> Outcome {
    let byzantine = arguments.byzantine.unwrap_or(0.0);
    if !(0.0..=0.5).contains(&byzantine) {
        return Err(format!("--byzantine {byzantine}: write a share from 0 to 0.5").into());
    }
    if byzantine > 0.0 && byzantine * (arguments.peers as f64) < 0.5 {
        return Err(
            format!("--byzantine {byzantine}: that share is nobody: write a larger one").into(),
        );
    }
    for (name, share) in [("moving", arguments.moving), ("loss", arguments.loss)] {
        if !(0.0..=1.0).contains(&share) {
            return Err(format!("--{name} {share}: write a share from 0 to 1").into());
        }
    }
    if arguments.epoch_seconds == 0 {
        return Err("--epoch-seconds 0: write at least 1".into());
    }
    interrupt::listen()?;
    let options = Options {
        data: Some(arguments.data),
        label: Some(arguments.label),
        model: arguments.model,
        peers: Some(arguments.peers),
        churn: arguments.churn,
        attack: arguments.attack,
        ..Options::default()
    };
    let stage = Stage::set(&options, arguments.seed)?;
    stage.read.iter().for_each(|line| eprintln!("{line}"));
    if let (Some(churn), None) = (&options.churn, stage.availability()) {
        return Err(format!("--churn {churn}: write trace:FILE").into());
    }
    let learning = plan::settings(&options, &stage.data, arguments.seed)?;
    let rows = (0..stage.partition.peers()).map(|peer| stage.partition.rows(peer).len());
    let parameters = Parameters::for_peers(arguments.peers);
    let settings = Settings {
        seed: arguments.seed,
        parameters,
        links: LinkSettings {
            loss: match arguments.loss {
                0.0 => Loss::None,
                share => Loss::Random { share },
            },
            ..LinkSettings::default()
        },
        round: Duration::from_secs(1),
        epoch: Duration::from_secs(arguments.epoch_seconds),
        moving: arguments.moving,
        availability: stage.availability(),
        attack: plan::of(&options)
            .tactic()?
            .map(|tactic| (byzantine, tactic)),
        terms: Terms {
            limits: learning.limits(&stage.data),
            learner: learning.learner,
            rule: learning.rule,
            rows_most: rows.max().unwrap_or(1) as u32,
            rows_least: 1,
        },
    };
    let quiet = arguments.json.as_deref() == Some(Path::new("-"));
    if !quiet {
        println!("Means over peers, of models over honest ones. Ages are in rows.\n");
        println!("{}", HEADS.join("  "));
    }
    let mut world = Learning::new(settings, stage.data, stage.partition)?;
    let mut epochs: Vec<Progress> = Vec::new();
    while (epochs.len() as u64) < arguments.epochs && !interrupt::asked() {
        let epoch = world.run_epoch();
        if !quiet {
            tell(&epoch);
        }
        epochs.push(epoch);
    }
    if let Some(last) = epochs.last().filter(|_| !quiet) {
        if options.churn.is_some() {
            let [local, global] = last.error_online_mean;
            println!(
                "\nErrors of the peers that are online in the end: local {local:.3}, global {global:.3}"
            );
        }
        if let [Some(peer), _] = last.worst_peer {
            let error = last.error_worst_peer[0];
            println!(
                "\nThe worst local model in the end: peer {peer}, with an error of {error:.3}"
            );
        }
    }
    if let Some(path) = &arguments.json {
        let (_, files) = options.recorded_in(record::folder(Some(path)));
        json::write(path, &record::each(&epochs, VERSION, &files))?;
    }
    Ok(interrupt::exit_code())
}

const HEADS: [&str; 12] = [
    "epoch",
    "moved",
    "links",
    "models inside",
    "across",
    "refused",
    "local: age",
    " loss",
    "error",
    "global: age",
    " loss",
    "error",
];

fn tell(epoch: &Progress) {
    let mut cells = vec![
        epoch.epoch.to_string(),
        epoch.moved.to_string(),
        format!("{:.1}", epoch.links_mean),
        epoch.models_within.to_string(),
        epoch.models_along.to_string(),
        epoch.refused.to_string(),
    ];
    for slot in [0, 1] {
        cells.push(format!("{:.0}", epoch.age_mean[slot]));
        cells.push(format!("{:.2}", epoch.loss_mean[slot]));
        cells.push(format!("{:.3}", epoch.error_mean[slot]));
    }
    println!("{}", files::row(&HEADS, &cells));
}
