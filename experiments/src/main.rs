//! `hamlet-lab`: experiments with Hamlet in simulated worlds.

/// Worlds of peers allocate and free all the time, from several threads: this allocator suits that better
/// than the system's.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    hamlet_experiments::run()
}
