//! The `hamlet` command.

use clap::{CommandFactory, FromArgMatches, error::ErrorKind};
use hamlet_cli::commands::Cli;
use std::{io::Write, process::ExitCode};

/// Every packet and frame is allocated on one thread and freed on another, which the system's allocator does slowly.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Ends the process if the command line is wrong, or one of its outputs would replace what has to stay.
fn parse() -> Cli {
    let mut command = Cli::command();
    let matches = command.get_matches_mut();
    // These write videos, and have rules of their own for them.
    if !matches!(matches.subcommand_name(), Some("watch" | "shows"))
        && let Err(problem) = hamlet_outputs::command_line(&command, &matches)
    {
        clap::Error::raw(ErrorKind::ValueValidation, problem + "\n").exit();
    }
    Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.format(&mut command).exit())
}

fn main() -> ExitCode {
    // The allocator asks for huge pages, of which a node's buffers leave a third unused. A refusal costs only that memory.
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::disable_transparent_huge_pages(true);
    let cli = parse();
    let runtime = match tokio::runtime::Runtime::new() {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("hamlet: cannot start the async runtime: {error}");
            return ExitCode::FAILURE;
        }
    };
    let result = runtime.block_on(cli.run());
    // Does not wait for a read of standard input.
    runtime.shutdown_background();
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            // Nobody may be reading.
            #[expect(clippy::disallowed_methods, reason = "the runtime has ended")]
            let _ = writeln!(std::io::stderr(), "hamlet: {failure}");
            ExitCode::from(failure.kind.exit_code())
        }
    }
}
