//! Torture of reconfiguration: clusters whose members change, under random schedules.
//!
//! As the torture of one epoch, with real [epoch managers](hamlet_consensus::reconfiguration::EpochManager): members are
//! added, evicted and replaced, all at once too, clusters split, members crash in the middle of a transition, and Byzantine
//! members withhold, forge transitions and states, and run twice under one key.

mod adversary;
mod network;
mod oracle;
mod plan;
pub(crate) mod society;
mod world;

pub use plan::Plan;
pub use world::{run, run_with};
