//! What all crates of the node share.
//!
//! | module | what is in it |
//! | --- | --- |
//! | [`error`] | the one type of failure, with its exit code and its HTTP status |
//! | [`diagnosis`] | the list of what is wrong at a node |
//! | [`tasks`] | tasks whose panic ends the program, and work that blocks |
//! | [`text`] | text from files and from other peers |
//! | [`os`] | what differs between Linux, macOS and Windows |

// Only the node's crates use it, and a name that says all needs no comment.
#![allow(missing_docs)]
// Tests may block: see clippy.toml.
#![cfg_attr(test, allow(clippy::disallowed_methods, unfulfilled_lint_expectations))]

pub mod diagnosis;
pub mod error;
#[allow(clippy::disallowed_methods)]
pub mod os;
pub mod tasks;
#[allow(clippy::disallowed_methods)]
pub mod text;
