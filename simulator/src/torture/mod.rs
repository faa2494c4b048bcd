//! Torture of agreement: one cluster's replicas under random schedules, with everything that may go wrong.
//!
//! A [`Plan`] is drawn from a seed: how many members, which of them are Byzantine and what they try, what the
//! network does, who crashes when. [`run`] carries it out with real [replicas](hamlet_consensus::Replica) in virtual
//! time and holds every step against the [oracle](oracle::Oracle). After a while the network gets well, everybody
//! honest is restarted, and what was submitted must get done.
//!
//! The world is light: no frames, no overlay, cheap signatures; so thousands of schedules a second can be tried.

mod byzantine;
pub mod cycles;
pub mod members;
mod network;
pub mod oracle;
mod plan;
pub mod reconfiguration;
mod tactic;
#[cfg(test)]
mod tests;
pub mod topics;
pub mod twins;
mod world;

pub use hamlet_consensus::test_kit::{CheapKeys, CheapSigner, Ledger};
pub use oracle::Violation;
pub use plan::Plan;
pub use tactic::Tactic;
pub use world::{Outcome, run, run_with};

use hamlet_consensus::{Epoch, mutant::Mutants};

/// The same epoch with a rule broken. Without the feature `mutants` none can be.
fn with_mutants(epoch: Epoch, _mutants: Mutants) -> Epoch {
    #[cfg(feature = "mutants")]
    let epoch = epoch.with_mutants(_mutants);
    epoch
}
