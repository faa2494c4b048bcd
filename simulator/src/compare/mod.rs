//! Hamlet beside other protocols of dissemination, in the same world.
//!
//! One [`Settings`](crate::Settings) gives every protocol the same peers, latencies, uplinks, arrivals, departures and Byzantine
//! peers, and one piece of code turns what they did into [`Measures`]. Hamlet runs whole, in a [`World`](crate::World). The
//! others implement [`Protocol`], and a small driver [runs](run) them; `examples/flooding.rs` shows how.
//!
//! The driver gives its protocols three things that Hamlet has to do without:
//!
//! * **A tracker** that costs nothing and cannot be attacked. It lists a newcomer after three round trips to the source, and drops a
//!   peer that left as soon as a connection to it would time out.
//! * **A head start** of 20 s in which the founders build their overlay. Its bytes are not counted.
//! * **Datagrams** without a handshake, unless they [ask for connections](Protocol::CONNECTS).

mod audience;
mod contender;
mod driver;
mod hamlet;
mod measures;
mod network;
mod protocol;
mod published;
mod rivals;
#[cfg(test)]
mod tests;

pub use audience::{Conduct, Peer, Segment, check};
pub use contender::{Contender, Variant, contenders};
pub use driver::{run, run_with};
pub use measures::{DEADLINES_S, Delivery, Measures, UNSCORED};
pub use protocol::{Context, Protocol};
pub use published::Anchor;

use crate::settings::SettingsError;

/// Why a protocol has no measures.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The settings make no world, or none that all protocols can share.
    #[error(transparent)]
    Settings(#[from] SettingsError),
    /// Hamlet broke one of its invariants.
    #[error("{0}")]
    Violation(String),
    /// The caller stopped the run.
    #[error("the run was stopped")]
    Stopped,
}

/// Hears after every simulated second which share of a run is done, and says whether to go on.
pub type Progress<'a> = &'a mut dyn FnMut(f64) -> bool;
