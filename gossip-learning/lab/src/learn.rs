//! `hamlet-lab learn`: gossip learning in simulation.

mod table;

use crate::{
    files,
    reconstruct::{self, Hiding},
    report,
    run::{
        self, News, Run,
        options::Options,
        outcome::{self, Documented, Outcome},
        plan,
        scenario::Scenario,
        stage::Stage,
        timing::Timing,
    },
};
use clap::Args;
use hamlet_runner::{Outcome as Ended, interrupt, json, parallel, record, seeds::Seeds};
use indicatif::{ProgressBar, ProgressStyle};
use std::{
    collections::BTreeSet,
    error::Error,
    fs,
    path::{Path, PathBuf},
    process::ExitCode,
};

/// Simulate gossip learning, and print how good the models get
///
/// Examples:
///
///   hamlet-lab learn --data gossip-learning/data/spambase.csv.gz --label type --model pegasos --merge mu --delay 1
///
///   hamlet-lab learn --data gossip-learning/data/salaries.csv.gz --label 'log10(Salary)' --by Country
///   --graph caveman:degree=10,between=0.03 --sampler triangles --rounds 3000 --save models
#[derive(Args)]
pub struct Arguments {
    /// A TOML file with the same options, and `seeds`, or results of --json to run again; the command line wins
    #[arg(value_name = "SCENARIO.toml")]
    scenario: Option<PathBuf>,
    #[command(flatten)]
    options: Options,
    /// The seed of everything random [default: 1]
    #[arg(long, help_heading = "Runs")]
    seed: Option<u64>,
    /// Run several seeds side by side, first and last included: 1..8
    #[arg(
        long,
        value_name = "A..B",
        conflicts_with = "seed",
        help_heading = "Runs"
    )]
    seeds: Option<Seeds>,
    /// Continue a run with the same options and outputs that ended early
    #[arg(long, help_heading = "Runs")]
    resume: bool,
    /// Write results as JSON, `-` for the standard output
    #[arg(long, value_name = "PATH", help_heading = "Output")]
    json: Option<PathBuf>,
    /// Write the curves as CSV
    #[arg(long, value_name = "PATH", help_heading = "Output")]
    csv: Option<PathBuf>,
    /// Write a report with charts, one HTML file
    #[arg(long, value_name = "PATH", help_heading = "Output")]
    report: Option<PathBuf>,
    /// Keep the models for `hamlet-lab predict` and `report`; of several seeds, those of the first
    #[arg(long, value_name = "PATH", help_heading = "Output")]
    save: Option<PathBuf>,
    #[command(flatten)]
    timing: Timing,
}

/// Runs all seeds and writes the results.
pub fn run(arguments: Arguments) -> Ended {
    interrupt::listen()?;
    let scenario = Scenario::at(arguments.scenario.as_deref())?;
    let mut options = arguments.options.clone().over(scenario.options);
    let mut timing = arguments.timing.clone().over(scenario.timing);
    if timing.asynchronous {
        options.merge.get_or_insert_with(|| "average".to_owned());
    }
    if arguments.timing.seconds.is_some() && arguments.options.rounds.is_none() {
        options.rounds = None;
    } else if arguments.options.rounds.is_some() && arguments.timing.seconds.is_none() {
        timing.seconds = None;
    }
    let asked = arguments.seeds.clone().or(arguments.seed.map(Seeds::one));
    let seeds = asked.or(scenario.seeds).unwrap_or(Seeds::one(1));
    let seeds: Vec<u64> = seeds.iter().collect();
    let hiding = Hiding::of(&options)?;
    if options.attack.as_deref() == Some(reconstruct::ATTACK) {
        if timing.is_set() {
            return Err("--attack reconstruct has no clock: leave the options of time out".into());
        }
        let options = Options {
            attack: None,
            ..options
        };
        let stage = Stage::set(&options, seeds[0])?;
        stage.read.iter().for_each(|line| eprintln!("{line}"));
        let learner = plan::settings(&options, &stage.data, seeds[0])?.learner;
        let json = arguments.json.as_deref();
        return reconstruct::run((&stage.data, &options), &learner, &hiding, seeds[0], json);
    }
    for path in seeds
        .iter()
        .filter_map(|seed| state(&arguments, *seed, seeds.len()))
    {
        hamlet_outputs::output("the run's state", &path)?;
    }
    let runs = all((&options, &timing), &seeds, &arguments)?;
    let outcomes: Vec<Outcome> = runs.iter().map(Outcome::of).collect();
    if arguments.json.as_deref() != Some(Path::new("-")) {
        table::print(&runs, &outcomes);
        let conditions = runs.iter().filter_map(outcome::conditions);
        conditions.for_each(|line| println!("{line}"));
    }
    let documented = runs.iter().zip(&outcomes).map(|(run, outcome)| {
        Documented::of(run, outcome, record::folder(arguments.json.as_deref()))
    });
    let documented: Vec<Documented<'_>> = documented.collect();
    let warnings: BTreeSet<&String> = documented.iter().flat_map(|one| &one.warnings).collect();
    warnings
        .iter()
        .for_each(|line| eprintln!("warning: {line}"));
    if let Some(path) = &arguments.json {
        match &documented[..] {
            [one] => json::write(path, one)?,
            several => json::write(path, &several)?,
        }
    }
    if let Some(path) = &arguments.csv {
        files::write(path, &outcome::covered_csv(&runs, &outcomes))?;
    }
    if let Some(path) = &arguments.report {
        files::write(path, &report::html(&runs)?)?;
        if path.as_os_str() != "-" {
            eprintln!("wrote the report to {}", path.display());
        }
    }
    if let (Some(path), Some(run)) = (&arguments.save, runs.first()) {
        run.saved.write(path)?;
    }
    if runs.len() == seeds.len() && outcomes.iter().all(|outcome| outcome.finished) {
        // Only now is nothing lost without them.
        let states = seeds
            .iter()
            .filter_map(|seed| state(&arguments, *seed, seeds.len()));
        for path in states {
            fs::remove_file(&path).map_err(|e| format!("cannot remove {}: {e}", path.display()))?;
        }
        return Ok(ExitCode::SUCCESS);
    }
    eprintln!(
        "ended early; {}",
        match state(&arguments, seeds[0], seeds.len()) {
            Some(_) => "the same command with --resume continues the run",
            None => "with --json or --save, --resume could continue the run",
        }
    );
    Ok(ExitCode::from(interrupt::EXIT_STATUS))
}

/// The file that keeps a run until it ends: beside its output.
fn state(arguments: &Arguments, seed: u64, seeds: usize) -> Option<PathBuf> {
    let Arguments {
        save,
        json,
        csv,
        report,
        ..
    } = arguments;
    let mut outputs = [save, json, csv, report].into_iter().flatten();
    let beside =
        outputs.find(|path| *path != Path::new("-") && (path.is_file() || !path.exists()))?;
    Some(beside.with_added_extension(match seeds {
        1 => "state".to_owned(),
        _ => format!("{seed}.state"),
    }))
}

/// Runs the seeds on as many threads as there are processors; the runs in the order of the seeds.
fn all(
    (options, timing): (&Options, &Timing),
    seeds: &[u64],
    arguments: &Arguments,
) -> Result<Vec<Run>, Box<dyn Error>> {
    let (unit, length) = match timing.seconds {
        Some(seconds) => ("second", seconds as u64),
        None => ("round", run::rounds(options, timing).into()),
    };
    let progress = ProgressBar::new(length.saturating_mul(seeds.len() as u64)).with_prefix(unit);
    let style = "{bar:30} {prefix} {pos}/{len}  {msg}  {elapsed} gone, {eta} left";
    progress.set_style(ProgressStyle::with_template(style)?);
    let runs = parallel::map(seeds, |seed| {
        let state = state(arguments, *seed, seeds.len());
        let tell = |news: News<'_>| match news {
            // Every seed reads the same.
            News::Read(line) if *seed == seeds[0] => {
                progress.suspend(|| eprintln!("{line}"));
            }
            News::Read(_) => {}
            News::Rounds(more) => progress.inc(more.into()),
            News::Measured(point) => {
                progress.set_message(format!("error {:.4}", point.error_mean));
            }
        };
        let run = run::run_timed(
            (options, timing),
            *seed,
            state.as_deref(),
            arguments.resume,
            tell,
        );
        let mut run = run.map_err(|problem| problem.to_string())?;
        if run.is_finished() {
            run.judge();
        }
        Ok(run)
    });
    progress.finish_and_clear();
    Ok(runs.into_iter().collect::<Result<Vec<Run>, String>>()?)
}
