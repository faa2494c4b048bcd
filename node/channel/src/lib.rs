//! The channel of `hamlet live`, and all that a node does for viewers.
//!
//! | module | what is in it |
//! | --- | --- |
//! | [`streaming`] | the state that all of this shares |
//! | [`routes`] | HTTP for players, tabs, the admin page and commands |
//! | [`channel`] | its title, keys, switches and health |
//! | [`chat`] | its chat |
//! | [`tickets`] | who may watch: links, sessions and viewer limits |
//! | [`tabs`] | the browser tabs that verify and relay: their planners, and STUN |
//! | [`archive`], [`recordings`] | stored shows, and the tasks that record them |
//! | [`diagnose`] | why there is no video |
//! | `audience`, `edges` | the count of viewers, and the other nodes that serve them |
//! | `uplink`, `pacer` | one budget for all that the node sends, and the pace of downloads within it |
//! | `unsaved` | changes that the disk has refused |

// Only the node's crates use it, and a name that says all needs no comment.
#![allow(missing_docs)]
// Tests may block: see clippy.toml.
#![cfg_attr(test, allow(clippy::disallowed_methods, unfulfilled_lint_expectations))]

pub mod archive;
mod audience;
pub mod channel;
pub mod chat;
pub mod diagnose;
mod edges;
mod pacer;
pub mod recordings;
pub mod routes;
pub mod streaming;
pub mod tabs;
pub mod tickets;
pub mod unsaved;
mod uplink;

use hamlet_base::tasks::spawn_vital;
use std::sync::Arc;
use streaming::Streaming;

/// Starts the tasks that serve viewers. They end with the peer.
pub fn start(streaming: Streaming) -> Arc<Streaming> {
    let streaming = Arc::new(streaming);
    let (tickets, handle) = (streaming.tickets().clone(), streaming.handle().clone());
    spawn_vital("tickets", tickets.talk(handle));
    spawn_vital("edges", edges::talk(Arc::downgrade(&streaming)));
    spawn_vital("storing", unsaved::retry(Arc::downgrade(&streaming)));
    spawn_vital("the audience", audience::count(Arc::downgrade(&streaming)));
    streaming
}
