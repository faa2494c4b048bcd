//! Models of other protocols. Each file has the protocol, its Byzantine peers, its sweep, and what it leaves out.

pub(super) mod bar_gossip;
mod barter;
pub(super) mod flightpath;
pub(super) mod gossipsub;
#[cfg(feature = "plumtree")]
pub(super) mod plumtree;
pub(super) mod rotor;
