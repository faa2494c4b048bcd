//! The `hamlet` command.

use clap::Parser;
use hamlet_node::app::cli::Cli;
use std::{io::Write, process::ExitCode};

/// Every packet and frame is allocated on one thread and freed on another, which the system's allocator does slowly.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    // The allocator asks for huge pages, of which a node's buffers leave a third unused. A refusal costs only that memory.
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::disable_transparent_huge_pages(true);
    let cli = Cli::parse();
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
