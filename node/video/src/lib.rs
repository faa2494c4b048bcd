//! Video on its way into and out of the network. The containers themselves are in `hamlet-media`.
//!
//! | module | what is in it |
//! | --- | --- |
//! | [`ingest`] | from a source to segments |
//! | [`playback`] | from segments to players |
//! | [`quality`] | the qualities in a stream, each of which can be verified alone |
//! | [`show`] | when a show is live, interrupted or over, and what begins a new one |

// Only the node's crates use it, and a name that says all needs no comment.
#![allow(missing_docs)]
// Tests may block: see clippy.toml.
#![cfg_attr(test, allow(clippy::disallowed_methods, unfulfilled_lint_expectations))]

pub mod ingest;
pub mod playback;
pub mod quality;
pub mod show;
