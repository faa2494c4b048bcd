//! A peer of the overlay on a real machine.
//!
//! | module | what is in it |
//! | --- | --- |
//! | [`driver`] | the task that runs the protocol's state machine over the transport |
//! | [`storage`] | the data folder, and the journal of agreement |
//! | [`config`] | settings, rates and addresses |
//! | [`tls`] | the certificate for HTTPS and RTMPS |

// Only the node's crates use it, and a name that says all needs no comment.
#![allow(missing_docs)]
// Tests may block: see clippy.toml.
#![cfg_attr(test, allow(clippy::disallowed_methods, unfulfilled_lint_expectations))]

#[allow(clippy::disallowed_methods)]
pub mod config;
pub mod driver;
mod error_kinds;
#[allow(clippy::disallowed_methods)]
pub mod storage;
pub mod tls;
