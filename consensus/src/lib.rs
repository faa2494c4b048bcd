//! Byzantine agreement inside one cluster: a state machine without IO.
//!
//! A [`Replica`] is one member of one [`Epoch`]. It takes an [`Input`] and the time, changes its state, and hands out
//! [`Output`]s: records to write, messages to send, signatures to check, the time of the next wake-up.
//!
//! ```text
//! replica.handle(now, Input::…)
//! while let Some(output) = replica.poll() { carry out, in this order }
//! ```
//!
//! `docs/protocol.md` has the rules, each with a name. The module that carries a rule out names it in bold, and says
//! why it is there.
//!
//! * [`replica`]: the rules of one epoch, and why they are safe and live; [`replica::synchrony`]: the second fault
//!   model.
//! * [`reconfiguration`]: how a peer goes from one epoch to the next.
//! * [`beacon`]: random values that members agree on through their log.
//! * [`vote`], [`certificate`], [`block`], [`command`], [`message`], [`outcome`], [`evidence`]: what members exchange.
//! * [`application`], [`storage`], [`identity`]: what a driver provides; [`ed25519`] provides the last.

mod allowance;
pub mod application;
pub mod beacon;
pub mod block;
pub mod certificate;
pub mod check;
pub mod command;
pub mod ed25519;
pub mod epoch;
pub mod evidence;
mod fault_model;
pub mod hash;
pub mod identity;
pub mod io;
mod log;
pub mod member;
pub mod message;
pub mod mutant;
pub mod outcome;
mod pool;
pub mod reconfiguration;
pub mod replica;
pub mod storage;
#[cfg(feature = "test-kit")]
pub mod test_kit;
pub mod time;
mod view;
pub mod vote;
pub mod wire;

pub use allowance::Allowance;
pub use application::Application;
pub use epoch::{Epoch, Terms};
pub use fault_model::{FaultModel, Model};
pub use io::{Input, Output, Settings};
pub use message::Message;
pub use replica::Replica;
