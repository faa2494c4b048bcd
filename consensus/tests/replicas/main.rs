//! Replicas in virtual time: what they decide, and what they refuse.

mod clients;
mod common;
mod distrust;
mod flood;
mod fuzz;
mod long_life;
mod quiet;
mod reconfiguration;
mod specification;
mod synchrony;
mod transition;
mod traps;
