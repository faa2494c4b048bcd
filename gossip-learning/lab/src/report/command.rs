//! `hamlet-lab report`: compares saved runs.

use super::learning;
use crate::{
    files,
    run::{Run, saved::Saved, stage::Stage},
};
use clap::Args;
use hamlet_gossip_learning::{baselines::Baselines, data::Encoder};
use hamlet_runner::Outcome;
use std::{
    error::Error,
    path::{Path, PathBuf},
    process::ExitCode,
};

/// Compare saved runs of `learn` in one HTML file
///
/// hamlet-lab learn … --graph caveman --sampler graph --save open.models
/// hamlet-lab learn … --graph caveman --sampler triangles --save gated.models
/// hamlet-lab report open.models gated.models -o triangulation.html
///
/// Runs that differ only in their seeds become one curve with a band. The command reads the data and graphs of the
/// runs again.
#[derive(Args)]
pub struct Arguments {
    /// Files that `learn --save` wrote
    #[arg(required = true)]
    runs: Vec<PathBuf>,
    /// Where to write the report [default: report.html, or report.1.html and so on if that is there]
    #[arg(short, long)]
    output: Option<PathBuf>,
}

/// Runs the command.
pub fn run(arguments: Arguments) -> Outcome {
    let runs: Result<Vec<Run>, _> = arguments.runs.iter().map(|path| open(path)).collect();
    let html = learning::html(&runs?)?;
    let output =
        (arguments.output).unwrap_or_else(|| hamlet_outputs::unused(Path::new("report.html")));
    files::write(&output, &html)?;
    println!("open {} in a browser", output.display());
    Ok(ExitCode::SUCCESS)
}

/// A saved run, with the data and the graph that it names.
fn open(path: &Path) -> Result<Run, Box<dyn Error>> {
    let mut saved = Saved::read(path)?;
    let options = saved.options()?;
    let stage = Stage::timed(&options, &saved.timing()?, saved.seed)?;
    let features = |encoder: &Option<Encoder>| encoder.as_ref().map(Encoder::names);
    if stage.partition.peers() != saved.experiment.arena.peers()
        || saved.had_another(&stage)
        || features(&stage.encoder) != features(&saved.encoder)
    {
        let path = path.display();
        return Err(format!("{path} was learned from other data than its options now name").into());
    }
    stage.prepare(&mut saved.experiment.arena, &options)?;
    let mut run = Run {
        options: saved.given()?,
        saved,
        stage,
        baselines: Baselines::default(),
    };
    run.judge();
    Ok(run)
}
