//! The report of learning runs: graphs coloured by their models, curves with bands over seeds, and settings.

mod command;
mod figure;
mod group;
mod learning;
mod tint;

pub use command::{Arguments, run};
pub use learning::html;
