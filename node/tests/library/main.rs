//! The node's parts inside the test's own process.
//!
//! They are apart from `program`: a process that is being spawned holds its parent's sockets and file locks for a moment.

// Tests may block.
#![allow(clippy::disallowed_methods)]

mod driver;
mod fuzz;
mod hostile;
mod node;
mod peers;
