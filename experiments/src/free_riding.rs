//! `hamlet-lab free-riding`: which peers their clusters would evict for withholding, and what giving less earns.

use crate::{
    Outcome, interrupt, json, parallel,
    scenario::{Overrides, Scenario},
};
use clap::Args;
use hamlet_runner::record;
use hamlet_simulator::{Settings, Time, settings::SettingsError, world::Dealings};
use hamlet_version::VERSION;
use serde::Serialize;
use std::{path::PathBuf, time::Duration};

/// Show which peers would be evicted for withholding, and what giving less earns
///
/// A member accuses a child that has answered none of its probes for 20 s. Every second, this looks for the peers that most of
/// their cluster accuse. Byzantine members accuse all honest ones, and none of their own. With fixed membership nobody is evicted,
/// so every peer is watched to the end. The table also shows the bytes that peers received and sent, over those of the stream.
#[derive(Args)]
#[command(after_help = "Examples:\n  \
    hamlet-lab free-riding --peers 960 --byzantine 0.3 --seconds 40 --seeds 1..5\n  \
    hamlet-lab free-riding --peers 960 --loss 0.02 --seconds 60 --json -\n  \
    hamlet-lab free-riding --peers 960 --byzantine 0.01 --behavior partial:45")]
pub struct Arguments {
    /// The world
    #[command(flatten)]
    world: Overrides,
    /// Where to write the figures as JSON; `-` is the standard output, and then the table goes nowhere
    #[arg(long, value_name = "PATH")]
    json: Option<PathBuf>,
}

/// The figures of one world.
#[derive(Serialize)]
struct Figures {
    seed: u64,
    peers: usize,
    byzantine: usize,
    seconds: f64,
    honest: Part,
    byzantine_part: Part,
}

/// How the honest viewers fared, or the Byzantine ones.
#[derive(Serialize)]
struct Part {
    peers: usize,
    /// Those that most of their cluster accused at some time.
    accused: usize,
    /// From the first segment until half of them had been.
    half_accused_ms: Option<u64>,
    received_ratio: f64,
    sent_ratio: f64,
    /// Stream received per byte sent.
    received_per_sent_ratio: f64,
}

/// When a peer was first accused by most of its cluster, and its traffic.
type Seen = (Option<Duration>, Dealings);

/// Runs the command.
pub fn run(arguments: Arguments) -> Outcome {
    let scenario = arguments.world.scenario()?;
    interrupt::listen()?;
    let seeds: Vec<u64> = scenario.seeds.iter().collect();
    let all = parallel::map(&seeds, |&seed| {
        watch(&scenario, seed).map_err(|problem| problem.to_string())
    });
    let all = all.into_iter().collect::<Result<Vec<Figures>, String>>()?;
    if let Some(path) = &arguments.json {
        let files = scenario.inputs(record::folder(Some(path)));
        json::write(path, &record::each(&all, VERSION, &files))?;
    }
    if arguments.json.as_deref() != Some("-".as_ref()) {
        all.iter().for_each(print);
    }
    Ok(interrupt::exit_code())
}

fn watch(scenario: &Scenario, seed: u64) -> Result<Figures, SettingsError> {
    let began = Time::ZERO + Settings::WARM_UP;
    let mut world = scenario.world(seed, 1)?;
    let end = began + world.settings().publishing;
    let (mut now, mut accused) = (began, vec![None; world.truth().directory.len()]);
    while now < end && !interrupt::asked() {
        now = end.min(now + Duration::from_secs(1));
        world.run_until(now);
        for (first, is_accused) in accused.iter_mut().zip(world.widely_accused()) {
            *first = first.or(is_accused.then(|| now.since(began)));
        }
    }
    let streamed = world.truth().all_published().iter();
    let streamed: usize = streamed.map(|segment| segment.first.payload.len()).sum();
    let peers: Vec<Seen> = accused.into_iter().zip(world.dealings()).collect();
    Ok(Figures {
        seed,
        peers: peers.len(),
        byzantine: peers.iter().filter(|(_, of)| of.byzantine).count(),
        seconds: now.since(began).as_secs_f64(),
        honest: part(&peers, streamed, false),
        byzantine_part: part(&peers, streamed, true),
    })
}

fn part(peers: &[Seen], streamed: usize, byzantine: bool) -> Part {
    let some = peers.iter();
    let some = Vec::from_iter(some.filter(|(_, of)| of.byzantine == byzantine && !of.source));
    let mut times = Vec::from_iter(some.iter().filter_map(|it| it.0));
    times.sort_unstable();
    let bytes = |of: &dyn Fn(&Dealings) -> u64| {
        let bytes: u64 = some.iter().map(|(_, dealings)| of(dealings)).sum();
        bytes as f64 / some.len().max(1) as f64 / streamed.max(1) as f64
    };
    let (received, sent) = (bytes(&|of| of.received_bytes), bytes(&|of| of.sent_bytes));
    let half = some.len().div_ceil(2).checked_sub(1);
    Part {
        peers: some.len(),
        accused: times.len(),
        half_accused_ms: half.and_then(|it| Some(times.get(it)?.as_millis() as u64)),
        received_ratio: received,
        sent_ratio: sent,
        received_per_sent_ratio: received / sent.max(f64::MIN_POSITIVE),
    }
}

fn print(figures: &Figures) {
    println!(
        "seed {}: {} peers, {} of them Byzantine, {:.0} s",
        figures.seed, figures.peers, figures.byzantine, figures.seconds,
    );
    println!(
        "|           | accused | half of them after, s | received | sent   | received per sent |"
    );
    for (name, part) in [
        ("honest", &figures.honest),
        ("Byzantine", &figures.byzantine_part),
    ] {
        let half = (part.half_accused_ms).map_or("–".to_owned(), |ms| (ms / 1_000).to_string());
        println!(
            "| {name:9} | {:7} | {half:>21} | {:8.4} | {:6.3} | {:17.3} |",
            part.accused, part.received_ratio, part.sent_ratio, part.received_per_sent_ratio,
        );
    }
    println!();
}
