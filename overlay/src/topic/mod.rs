//! What a cluster agrees on about its topics: pure rules. The log orders names of batches, never their bytes; the crate
//! `hamlet-topics` stores and moves those.
//!
//! | module | content |
//! | --- | --- |
//! | [`tree`] | the Merkle tree over a topic's batches |
//! | `change` | what writers ask for, and what they are told |
//! | `command` | commands about topics, and who has to sign them |
//! | `state` | one topic: offsets, conditions, retention, producers and cursors |
//! | `ledger` | all topics, and what each member holds of them |

mod change;
mod command;
mod ledger;
mod mutant;
mod state;
pub mod tree;

pub use change::{
    Action, Append, BatchName, Change, Conditions, Cursor, Earlier, Life, Move, Offsets, Outcome,
    Policy, Producer, Refusal, Source, is_name,
};
pub use command::{
    Attestation, MAX_CHANGES_BYTES, Manifest, ReplicaSet, Report, TopicCommand, Write,
};
pub use ledger::{Account, Ledger, MAX_RECENT, Standing};
pub use mutant::Mutant;
pub use state::{Leaf, Topic};
