//! The `hamlet` program.
//!
//! | module | what is in it |
//! | --- | --- |
//! | [`commands`] | the command line |
//! | `client` | the HTTP client with which commands reach a running node |
//! | [`demo`] | a network in one process |
//! | [`bench`](mod@bench) | benchmarks of what users see |
//! | `flow` | pipes between topics |

// Only the node's crates use it, and a name that says all needs no comment.
#![allow(missing_docs)]
// Commands may block. `hamlet live` may not: see clippy.toml.
#![allow(clippy::disallowed_methods)]

pub mod bench;
mod client;
pub mod commands;
pub mod demo;
mod flow;
mod front;
