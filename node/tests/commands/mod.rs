//! Commands on networks of real processes, and the demonstration.

mod agreement;
mod bad_input;
mod begin;
mod churn;
mod demo;
mod disks;
mod everyday;
mod join;
mod learning;
mod losses;
mod members;
mod outputs;
mod page;
pub mod playback;
mod processes;
mod stored_shows;
