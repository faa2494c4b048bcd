//! `hamlet-lab`: experiments with Hamlet in simulated worlds.
//!
//! Every command is a module with its arguments (`Arguments`) and a `run`; this file only chooses.

mod bench;
mod check;
mod compare;
mod free_riding;
mod grid;
mod hunt;
mod scenario;
mod shrink;
mod simulate;
mod soak;
mod tabs;
mod trial;
mod warning;

use clap::{Parser, Subcommand};
use hamlet_learning_lab::{graph, learn, live, predict, report, sweep};
use hamlet_runner::{Outcome, interrupt, json, parallel, process, seeds};
use hamlet_simulator::units;
use std::process::ExitCode;

/// Worlds of peers allocate and free all the time, from several threads: this allocator suits that better
/// than the system's.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Experiments with Hamlet in simulated worlds.
#[derive(Parser)]
#[command(name = "hamlet-lab", version = hamlet_version::VERSION, arg_required_else_help = true)]
struct Lab {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Bench(Box<bench::Arguments>),
    #[command(alias = "torture")]
    Check(Box<check::Arguments>),
    Compare(Box<compare::Arguments>),
    #[command(alias = "giving")]
    FreeRiding(Box<free_riding::Arguments>),
    Graph(Box<graph::Arguments>),
    Grid(Box<grid::Arguments>),
    Hunt(Box<hunt::Arguments>),
    Learn(Box<learn::Arguments>),
    #[command(alias = "live")]
    LearnOverlay(Box<live::Arguments>),
    Predict(Box<predict::Arguments>),
    Report(Box<report::Arguments>),
    Shrink(Box<shrink::Arguments>),
    Simulate(Box<simulate::Arguments>),
    Soak(Box<soak::Arguments>),
    Sweep(Box<sweep::Arguments>),
    Tabs(Box<tabs::Arguments>),
}

fn main() -> ExitCode {
    // A reader such as `head` may stop reading early.
    sigpipe::reset();
    let outcome = match Lab::parse().command {
        Command::Bench(arguments) => bench::run(*arguments),
        Command::Check(arguments) => check::run(*arguments),
        Command::Compare(arguments) => compare::run(*arguments),
        Command::FreeRiding(arguments) => free_riding::run(*arguments),
        Command::Graph(arguments) => graph::run(*arguments),
        Command::Grid(arguments) => grid::run(*arguments),
        Command::Hunt(arguments) => hunt::run(*arguments),
        Command::Learn(arguments) => learn::run(*arguments),
        Command::LearnOverlay(arguments) => live::run(*arguments),
        Command::Predict(arguments) => predict::run(*arguments),
        Command::Report(arguments) => report::run(*arguments),
        Command::Shrink(arguments) => shrink::run(*arguments),
        Command::Simulate(arguments) => simulate::run(*arguments),
        Command::Soak(arguments) => soak::run(*arguments),
        Command::Sweep(arguments) => sweep::run(*arguments),
        Command::Tabs(arguments) => tabs::run(*arguments),
    };
    outcome.unwrap_or_else(|problem| {
        eprintln!("hamlet-lab: {problem}");
        ExitCode::FAILURE
    })
}
