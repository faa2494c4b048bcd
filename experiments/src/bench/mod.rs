//! `hamlet-lab bench`: how fast the parts are on this machine.

mod beacon;
mod consensus;
mod epochs;
mod floods;
mod members;
mod placement;
mod simulator;
mod terms;
mod walks;

use crate::{Outcome, interrupt, json};
use clap::{Args, Subcommand};
use hamlet_learning_lab::bench as learn;
use serde::Serialize;
use std::path::Path;

/// Measure how fast the parts are on this machine.
#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    part: Part,
}

#[derive(Subcommand)]
enum Part {
    Beacon(beacon::Arguments),
    Consensus(consensus::Arguments),
    Epochs(epochs::Arguments),
    Floods(floods::Arguments),
    Learn(learn::Arguments),
    Members(members::Arguments),
    Simulator(simulator::Arguments),
    Placement(placement::Arguments),
    Terms(terms::Arguments),
    Walks(walks::Arguments),
}

/// Measures the part asked for.
pub fn run(arguments: Arguments) -> Outcome {
    match arguments.part {
        Part::Beacon(arguments) => beacon::run(arguments),
        Part::Consensus(arguments) => consensus::run(arguments),
        Part::Epochs(arguments) => epochs::run(arguments),
        Part::Floods(arguments) => floods::run(arguments),
        Part::Learn(arguments) => learn::run(arguments),
        Part::Members(arguments) => members::run(arguments),
        Part::Simulator(arguments) => simulator::run(arguments),
        Part::Placement(arguments) => placement::run(arguments),
        Part::Terms(arguments) => terms::run(arguments),
        Part::Walks(arguments) => walks::run(arguments),
    }
}

/// Prints the tables of what was measured, and writes the figures as JSON if that was asked for. If JSON goes to the standard output,
/// it is all that does.
fn finish(json: Option<&Path>, figures: &impl Serialize, tables: &[String]) -> Outcome {
    if json != Some(Path::new("-")) {
        let measured = tables.iter().filter(|table| !table.is_empty());
        measured.for_each(|table| println!("{table}"));
    }
    if let Some(path) = json {
        json::write(path, figures)?;
    }
    Ok(interrupt::exit_code())
}

/// A share of peers or clusters that may be faulty.
fn share(text: &str) -> Result<f64, String> {
    match text.parse() {
        Ok(share) if (0.0..=0.5).contains(&share) => Ok(share),
        _ => Err("a share is a number from 0 to 0.5".to_owned()),
    }
}
