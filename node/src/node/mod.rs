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
//! | `parts` | what its status and a stop need of its parts |

pub(crate) mod admission;
pub(crate) mod builder;
mod event_log;
pub(crate) mod founding;
mod guard;
pub(crate) mod join;
pub mod parts;
mod port;
pub(crate) mod publisher;
pub(crate) mod running;
pub(crate) mod start;
pub(crate) mod subscription;
pub(crate) mod testbed;
pub(crate) mod topic;
