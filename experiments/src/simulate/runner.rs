//! Runs worlds side by side, one thread each or what each can have, and shows how far they are.

use super::{Learning, results::Run};
use crate::{
    interrupt, parallel, process,
    scenario::{Scenario, custom},
};
use hamlet_simulator::{Settings, Time, settings::SettingsError};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::{
    path::Path,
    thread,
    time::{Duration, Instant},
};

/// How much of a world runs between two looks at the progress bar and at Ctrl-C. Many times what the quickest message takes:
/// a world lives through that time at once, and longer where it is cut in two.
const SLICE: Duration = Duration::from_millis(400);

/// The threads of one world, and how to read the processor time that they use.
#[derive(Clone, Copy)]
pub struct Threads {
    count: usize,
    cpu_time: fn() -> Option<Duration>,
}

impl Threads {
    /// The calling thread alone.
    pub const ONE: Threads = Threads {
        count: 1,
        cpu_time: process::thread_cpu_time,
    };

    /// Shares out threads among worlds that run side by side.
    fn each(count: usize, worlds: usize) -> Threads {
        match (worlds, count) {
            (_, 1) => Threads::ONE,
            (1, _) => Threads {
                count,
                cpu_time: process::cpu_time,
            },
            _ => Threads {
                count,
                cpu_time: || None,
            },
        }
    }
}

/// Runs the worlds of all seeds, in the order of the seeds. After Ctrl-C those that began end early.
pub fn run(
    scenario: &Scenario,
    learning: &Learning,
    (keeps_records, tells_progress): (bool, bool),
    threads: usize,
) -> Result<Vec<Run>, SettingsError> {
    let seeds: Vec<u64> = scenario.seeds.iter().collect();
    let progress = progress_bar(scenario, seeds.len());
    if tells_progress {
        progress.set_draw_target(ProgressDrawTarget::hidden());
        let progress = progress.clone();
        thread::spawn(move || tell(&progress));
    }
    let side_by_side = threads.min(seeds.len());
    let threads = Threads::each(threads / side_by_side, side_by_side);
    let runs = parallel::map_on(side_by_side, &seeds, |&seed| {
        run_one(scenario, learning, keeps_records, seed, threads, &progress)
    });
    progress.finish_and_clear();
    runs.into_iter().collect()
}

/// Writes each new percentage to the standard error, until the bar has finished.
fn tell(progress: &ProgressBar) {
    let mut told = None;
    while !progress.is_finished() {
        let percent = 100 * progress.position() / progress.length().unwrap_or(1).max(1);
        if told.replace(percent) != Some(percent) {
            eprintln!("progress: {percent} %");
        }
        thread::sleep(Duration::from_millis(100));
    }
}

/// Runs the world of one seed, and shows how far it is. After Ctrl-C it ends early.
pub fn run_one(
    scenario: &Scenario,
    learning: &Learning,
    keeps_records: bool,
    seed: u64,
    threads: Threads,
    progress: &ProgressBar,
) -> Result<Run, SettingsError> {
    let Threads { count, cpu_time } = threads;
    let (began, cpu_began) = (Instant::now(), cpu_time());
    let mut world = scenario.world(seed, count)?;
    let mut class = learning.begin(&mut world, seed)?;
    let end = world.end();
    while world.now() < end && !interrupt::asked() {
        let from = world.now();
        let until = (from + SLICE).min(end);
        if let Some(class) = &mut class {
            class.prepare(&mut world, until);
        }
        world.run_until(until);
        progress.inc(world.now().since(from).as_millis() as u64);
        if let Some(class) = &mut class {
            class.note(&world);
        }
    }
    let wall = began.elapsed();
    let cpu = cpu_time().zip(cpu_began);
    let cpu = cpu.map(|(ended, began)| ended.saturating_sub(began));
    let violations = world.violations();
    let publishing = world.now().since(Time::ZERO + Settings::WARM_UP);
    let streamed = publishing.min(world.settings().publishing);
    let mut figures = world.figures();
    if figures.absent_ratio == 1.0 || figures.peers == figures.byzantine + 1 {
        // Nothing was owed to anybody, so there is no share of it.
        figures.delivered_ratio = f64::NAN;
        figures.on_time_ratio = f64::NAN;
        figures.on_time_ratio_worst_peer = f64::NAN;
    }
    let behavior = scenario.behavior();
    let measured_churn_per_minute = world.departures_per_minute();
    let churn_per_minute = scenario
        .churn
        .per_minute()
        .unwrap_or(measured_churn_per_minute);
    let (honest_supply_bits_per_s, honest_demand_bits_per_s) = world.supply_and_demand();
    let published = world.settings().parameters.segment() * figures.segments_published as u32;
    let played = 8.0 * figures.stream_bytes as f64 / published.as_secs_f64();
    Ok(Run {
        played_bits_per_s_mean: scenario.adaptive_rate.then_some(played),
        honest_supply_bits_per_s,
        honest_demand_bits_per_s,
        drawn_shards_ratio: world.drawn_shards_ratio(),
        figures,
        learning: class.map(|class| class.learned(&world, seed)),
        behavior,
        churn_per_minute,
        measured_churn_per_minute,
        wall_seconds: wall.as_secs_f64(),
        cpu_seconds: cpu.map(|time| time.as_secs_f64()),
        sim_seconds_per_wall_second: streamed.as_secs_f64() / wall.as_secs_f64().max(1e-9),
        version: hamlet_version::VERSION,
        finished: world.now() >= end,
        scenario: scenario.with_seed(seed).record(Path::new(".")),
        custom_adversary: custom::name(),
        learning_options: None,
        violations,
        records: keeps_records.then(|| world.records()),
    })
}

fn progress_bar(scenario: &Scenario, worlds: usize) -> ProgressBar {
    let publishing = Duration::from_secs_f64(scenario.seconds);
    let one = Settings::WARM_UP + publishing + Settings::DRAIN;
    let progress = ProgressBar::new(one.as_millis() as u64 * worlds as u64);
    let template = "{wide_bar} {percent} %, {eta} left";
    // A fixed template that is known to be right; without it the default is shown.
    if let Ok(style) = ProgressStyle::with_template(template) {
        progress.set_style(style);
    }
    progress
}
