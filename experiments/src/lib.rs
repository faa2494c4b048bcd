//! The commands of `hamlet-lab`. With [`run_with`] another program has them too, with an adversary of its own.
//!
//! Every command is a module with its arguments (`Arguments`) and a `run`; this file only chooses.

mod bench;
mod check;
mod compare;
mod figures;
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

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use hamlet_learning_lab::{graph, learn, live, predict, report, sweep};
use hamlet_runner::{Outcome, interrupt, json, parallel, process, seeds};
use hamlet_simulator::{behaviour::Custom, units};
use std::process::ExitCode;

/// The crates whose types a [`Behaviour`](simulator::behaviour::Behaviour) sees.
pub use {hamlet_overlay as overlay, hamlet_simulator as simulator};

const EXAMPLES: &str = "  \
  hamlet-lab simulate --network init --peers 64 --byzantine 0.3    30 % relay nothing
  hamlet-lab learn --help                                          gossip learning, with examples";

const GROUPS: [(&str, &str); 4] = [
    (
        "Simulate churn and adversaries",
        "simulate grid compare tabs free-riding",
    ),
    (
        "Gossip learning",
        "learn sweep learn-overlay graph predict report",
    ),
    ("Search for faults", "check hunt soak shrink"),
    ("Measure", "bench figures"),
];

/// Experiments with Hamlet in simulated worlds.
#[derive(Parser)]
#[command(name = "hamlet-lab", version = hamlet_version::VERSION, arg_required_else_help = true)]
#[command(help_template = hamlet_help::template::<Command>(EXAMPLES, &GROUPS), max_term_width = hamlet_help::WIDTH)]
struct Lab {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Bench(Box<bench::Arguments>),
    Check(Box<check::Arguments>),
    Compare(Box<compare::Arguments>),
    Figures(Box<figures::Arguments>),
    FreeRiding(Box<free_riding::Arguments>),
    Graph(Box<graph::Arguments>),
    Grid(Box<grid::Arguments>),
    Hunt(Box<hunt::Arguments>),
    Learn(Box<learn::Arguments>),
    LearnOverlay(Box<live::Arguments>),
    Predict(Box<predict::Arguments>),
    Report(Box<report::Arguments>),
    Shrink(Box<shrink::Arguments>),
    Simulate(Box<simulate::Arguments>),
    Soak(Box<soak::Arguments>),
    Sweep(Box<sweep::Arguments>),
    Tabs(Box<tabs::Arguments>),
}

/// Runs the command that the process was started with.
pub fn run() -> ExitCode {
    execute(parse())
}

/// The same, where all Byzantine peers of streaming worlds also have the behaviour of this adversary. It takes `simulate`, `grid`,
/// `hunt`, `soak` and `shrink`. Call it once.
pub fn run_with(adversary: Custom) -> ExitCode {
    use Command::{Grid, Hunt, Shrink, Simulate, Soak};
    let command = parse();
    if !matches!(
        command,
        Simulate(_) | Grid(_) | Hunt(_) | Soak(_) | Shrink(_)
    ) {
        let name = adversary.name();
        eprintln!(
            "hamlet-lab: this command would run without the adversary `{name}`: take simulate, grid, hunt, soak or shrink"
        );
        return ExitCode::FAILURE;
    }
    scenario::custom::set(adversary);
    execute(command)
}

/// Ends the process if the command line is wrong, or one of its outputs would replace what has to stay.
fn parse() -> Command {
    let mut command = Lab::command();
    let matches = command.get_matches_mut();
    if let Err(problem) = hamlet_outputs::command_line(&command, &matches) {
        eprintln!("hamlet-lab: {problem}");
        std::process::exit(2);
    }
    let lab = Lab::from_arg_matches(&matches);
    lab.unwrap_or_else(|error| error.format(&mut command).exit())
        .command
}

fn execute(command: Command) -> ExitCode {
    // A reader such as `head` may stop reading early.
    sigpipe::reset();
    let outcome = match command {
        Command::Bench(arguments) => bench::run(*arguments),
        Command::Check(arguments) => check::run(*arguments),
        Command::Compare(arguments) => compare::run(*arguments),
        Command::Figures(arguments) => figures::run(*arguments),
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

#[test]
fn the_help_names_every_command_and_wraps() {
    assert_eq!(hamlet_help::flaws(&mut Lab::command()), [""; 0]);
}
