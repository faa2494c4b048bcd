//! Experiments with gossip learning, as commands of `hamlet-lab`.
//!
//! Every command is a module with its arguments (`Arguments`) and a `run`.

pub mod bench;
mod files;
pub mod graph;
pub mod learn;
pub mod live;
pub mod predict;
mod reconstruct;
pub mod report;
pub mod run;
pub mod sweep;

pub use files::read_text;
