//! A kit for tests, benchmarks and simulations: replicas and epoch managers in virtual time, with disks that tear and
//! signatures that cost almost nothing. Never for a real network.

mod agenda;
mod dice;
mod disk;
mod keys;
mod ledger;
mod notes;
mod signing;
mod world;

pub use agenda::Agenda;
pub use dice::{Dice, scramble};
pub use disk::{Disk, Stores};
pub use keys::{CheapKeys, CheapSigner};
pub use ledger::Ledger;
pub use notes::Notes;
pub use signing::{certify, end_epoch};
pub use world::{Course, Effect, Machine, World};
