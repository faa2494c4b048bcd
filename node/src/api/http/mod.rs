//! The HTTP API of a node: the page, players, figures and commands. `docs/reference/http.md` lists the routes.
//!
//! [`guard`] refuses requests from other web pages. Changes need the token, which is in a
//! file that only the node's owner can read. So does reading, unless a stream that is no secret is read on the node's own machine.

#[expect(
    clippy::disallowed_methods,
    reason = "only at the start and at the end"
)]
pub(super) mod access;
pub mod amendments;
pub mod answer;
pub(crate) mod channel;
mod chat;
pub mod cluster;
mod diagnoses;
mod downloads;
mod durable;
pub mod events;
pub mod evidence;
pub mod guard;
mod gzip;
pub mod learning;
pub mod links;
pub mod log;
pub mod map;
pub mod media;
pub mod metrics;
pub mod page;
pub mod peers;
mod people;
pub mod pipes;
pub(crate) mod plain;
pub(crate) mod proxy;
mod publish;
mod recordings;
mod refusal;
pub(crate) mod replay;
pub mod routes;
pub mod segments;
mod server;
pub mod status;
pub mod streaming_routes;
mod tabs;
mod ticket_header;
pub mod topic_routes;
mod topics;
pub mod trace;
pub mod visitor;

pub use access::{Access, Token, unauthorized};
pub use server::Server;
