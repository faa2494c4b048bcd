//! `hamlet-lab simulate`: a stream through a deterministic world of whole peers.

mod arguments;
mod doubts;
mod learning;
mod report;
mod results;
mod runner;
mod table;
mod tables;

pub use arguments::Arguments;
pub use doubts::doubts;
pub use learning::Learning;
pub use results::{Run, summary};
pub use runner::{Threads, run_one};

use crate::{
    Outcome, interrupt, json, process,
    scenario::{self, Scenario},
    warning::warn,
};
use serde_json::Value;
use std::{env, error::Error, fs, io, path::Path, process::ExitCode};

/// Runs the command.
pub fn run(arguments: Arguments) -> Outcome {
    if arguments.world.lists_presets() {
        print!("{}", scenario::presets());
        return Ok(ExitCode::SUCCESS);
    }
    if arguments.print {
        print!("{}", arguments.world.commented()?);
        return Ok(ExitCode::SUCCESS);
    }
    let scenario = arguments.world.scenario()?;
    let learning = arguments.learning()?;
    arguments.prepare_outputs()?;
    interrupt::listen()?;
    let keeps_records = arguments.report.is_some() || arguments.tables.is_some();
    let mut runs = runner::run(
        &scenario,
        &learning,
        (keeps_records, arguments.progress),
        arguments.threads(),
    )?;
    for run in &mut runs {
        run.scenario = scenario
            .with_seed(run.figures.seed)
            .record(arguments.folder());
        run.learning_options = learning.record(arguments.folder());
    }
    let results = results::to_json(&runs, process::peak_rss_bytes())?;
    let doubts = doubts(&results);
    // Before the table, since a reader such as `head` may end the program there.
    let written = write(&arguments, &scenario, (&runs, &results), &doubts);
    if arguments.json.as_deref() != Some(Path::new("-")) {
        table::print(io::stdout().lock(), &runs)?;
    }
    written?;
    doubts.into_iter().for_each(warn);
    let mut broken = false;
    for run in runs.iter().filter(|run| !run.violations.is_empty()) {
        broken = true;
        for violation in &run.violations {
            eprintln!("{violation}");
        }
        eprintln!(
            "replay it by: {}",
            arguments::replay(env::args(), run.figures.seed)
        );
    }
    Ok(match (interrupt::asked(), broken) {
        (true, _) => {
            eprintln!("interrupted: the results are those of what ran until then");
            ExitCode::from(interrupt::EXIT_STATUS)
        }
        (false, true) => ExitCode::FAILURE,
        (false, false) => ExitCode::SUCCESS,
    })
}

/// Writes the results to where the arguments say.
fn write(
    arguments: &Arguments,
    scenario: &Scenario,
    (runs, results): (&[Run], &Value),
    doubts: &[String],
) -> Result<(), Box<dyn Error>> {
    if let Some(folder) = &arguments.tables {
        tables::write(folder, runs)?;
    }
    if let Some(path) = &arguments.report {
        let written = fs::write(
            path,
            report::html(scenario, runs, doubts, arguments.folder())?,
        );
        written.map_err(|problem| format!("cannot write {}: {problem}", path.display()))?;
        eprintln!("wrote the report to {}", path.display());
    }
    (arguments.json.iter()).try_for_each(|path| json::write(path, results))
}
