//! The HTTP server of a node. Its parts bring the routes; this crate decides who reaches them.
//!
//! [`guard`] refuses requests from other web pages. Changes need the token, which is in a file that only the node's owner can read.
//! So does reading, unless a stream that is no secret is read on the node's own machine.

// Only the node's crates use it, and a name that says all needs no comment.
#![allow(missing_docs)]
// Tests may block: see clippy.toml.
#![cfg_attr(test, allow(clippy::disallowed_methods, unfulfilled_lint_expectations))]

#[expect(
    clippy::disallowed_methods,
    reason = "only at the start and at the end"
)]
pub mod access;
pub mod answer;
pub mod guard;
mod people;
pub mod plain;
pub mod proxy;
mod server;
mod ticket_header;
pub mod visitor;

pub use access::{Access, Token, unauthorized};
pub use server::Server;
