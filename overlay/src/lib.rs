//! The Hamlet peer: clusters and forests, as a state machine without IO.
//!
//! Modules stand in layers, and import only what is below them:
//!
//! | layer | what is in it |
//! | --- | --- |
//! | [`peer`] | one participant: joins the machines below, and is the only door for drivers |
//! | `join` | where the peer has its place, and how it comes to one |
//! | [`stream`] | how a stream gets from its source to everybody |
//! | [`context`] | what all parts of a peer share: links, slots, counters, outputs |
//! | [`io`] | what a peer and its driver say to each other |
//! | [`cluster`] | the log of the own cluster: what members may order, what they decide, epochs |
//! | [`message`] | what peers say to each other |
//! | [`topic`] | what a cluster agrees on about its topics: pure rules |
//! | [`network`] | genesis, admission, cycles, walks, evidence: pure rules |
//! | [`base`] | hashes, keys, the wire, sets, time, random draws, the erasure code, digests |

pub mod base;
pub mod cluster;
pub mod context;
pub mod io;
mod join;
pub mod message;
pub mod network;
pub mod peer;
pub mod stream;
#[cfg(feature = "test-kit")]
pub mod test_kit;
pub mod topic;
