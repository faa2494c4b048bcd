//! A running node, put together from its parts. `hamlet-node` exports and teaches what programs use of it.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `builder` | options, and the three ways to a node: `founding`, `join`, or a folder that is there |
//! | `port` | the port of a new folder |
//! | `start`, `admission`, `event_log` | starting the peer and its servers |
//! | `testbed` | how a demonstration's nodes differ |
//! | `running`, `guard` | the running node, and how it stops |
//! | `publisher`, `subscription`, `topic` | what programs do with it |
//! | `parts` | what its status and a stop need of its parts |
//! | `status`, `routes` | what it tells of itself, and its HTTP API |
//! | `learning` | its part in learning tasks |

// Only the node's crates use it, and a name that says all needs no comment.
#![allow(missing_docs)]
// Tests may block: see clippy.toml.
#![cfg_attr(test, allow(clippy::disallowed_methods, unfulfilled_lint_expectations))]

pub mod admission;
#[allow(clippy::disallowed_methods)]
pub mod builder;
mod event_log;
#[allow(clippy::disallowed_methods)]
pub mod founding;
#[allow(clippy::disallowed_methods)]
mod guard;
#[allow(clippy::disallowed_methods)]
pub mod join;
pub mod learning;
pub mod parts;
pub mod peer_numbers;
#[allow(clippy::disallowed_methods)]
mod port;
pub(crate) mod publisher;
pub mod routes;
pub mod running;
#[allow(clippy::disallowed_methods)]
pub mod start;
pub mod status;
pub(crate) mod subscription;
pub mod testbed;
pub(crate) mod topic;

pub use {
    builder::Builder,
    founding::NewNetwork,
    publisher::Publisher,
    running::Node,
    subscription::{Segment, Subscription},
    topic::{NewTopic, Record, Topic},
};
