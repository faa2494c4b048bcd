//! `hamlet` as people run it: real processes, folders, sockets, encoders and browsers.
//!
//! `HAMLET_PROGRAM` names another `hamlet` to run, such as a release build. `--nocapture` shows the figures.

// Tests may block.
#![allow(clippy::disallowed_methods)]

mod audience;
mod commands;
mod lines;
mod links;
mod sources;
mod stored;
mod support;
mod topics;

/// Headless tabs share the processors with their node, and the system's allocator is slow.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
