//! How other programs reach a node.
//!
//! | module | what is in it |
//! | --- | --- |
//! | [`streaming`], [`peer_numbers`] | the running peer as all servers see it |
//! | [`http`] | the HTTP server: page, players, commands and Durable Streams |
//! | `tabs` | the browser tabs that verify and relay: their planners, and STUN |
//! | `channel`, `audience`, `edges` | the channel of `hamlet live`, the count of its viewers, and the other nodes that serve them |
//! | `recordings` | the stored shows of its streams, and their recorders |
//! | `uplink`, `pacer` | one budget for all that the node sends, and the pace of downloads within it |
//! | [`kafka`] | the Kafka gateway |
//! | [`client`] | the HTTP client with which commands reach a running node |

pub(crate) mod audience;
pub(crate) mod channel;
pub mod client;
pub(crate) mod edges;
pub mod http;
pub mod kafka;
mod pacer;
pub mod peer_numbers;
pub(crate) mod recordings;
pub mod streaming;
pub(crate) mod tabs;
pub(crate) mod unsaved;
mod uplink;
