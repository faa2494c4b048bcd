//! Gossip learning: models walk from peer to peer, merge with what they meet, and learn from rows
//! that never leave their owner.
//!
//! The crate has no files, threads, clock or ambient randomness. The same functions over slices of
//! parameters drive one live peer and the simulation's arena of a million of them.

/// An array of tuples, a line each.
macro_rules! table {
    ($($($cell:expr),+;)*) => { [$(($($cell),+)),*] };
}

pub mod adversary;
pub mod arena;
pub mod attack;
pub mod baselines;
pub mod compression;
pub mod data;
pub mod evaluation;
pub mod experiment;
pub mod graph;
pub mod model;
pub mod peer;
pub mod plan;
pub mod privacy;
pub mod protocol;
pub mod random;
pub mod robust;
pub mod rows;
pub mod sampler;
mod span;
pub mod stored;
pub mod text;
pub mod trainer;
pub mod vector;
mod world;

pub use rows::{Dataset, Partition, Row, Rows, Task};
