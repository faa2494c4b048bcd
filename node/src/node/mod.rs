//! The node as a library.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `builder` | options, and the three ways to a node: `founding`, `join`, or a folder that is there |
//! | `port` | the port of a new folder |
//! | `start`, `admission`, `event_log` | starting the peer and its servers |
//! | `testbed` | how a demonstration's nodes differ |
//! | `running`, `guard` | the running node, and how it stops |
//! | `publisher`, `subscription`, `topic` | what programs do with it |
//! | `error_kinds` | the errors of all modules as one type |

pub(crate) mod admission;
pub(crate) mod builder;
mod error_kinds;
mod event_log;
pub(crate) mod founding;
mod guard;
pub(crate) mod join;
mod port;
pub(crate) mod publisher;
pub(crate) mod running;
pub(crate) mod start;
pub(crate) mod subscription;
pub(crate) mod testbed;
pub(crate) mod topic;
