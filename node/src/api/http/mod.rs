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
mod api;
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
pub(crate) mod replay;
pub mod segments;
mod server;
pub mod status;
mod tabs;
mod ticket_header;
mod topics;
pub mod trace;

pub use access::{Access, Token, unauthorized};
pub use server::Server;

use crate::api::service::Service;
use api::ApiState;
use axum::{
    Router,
    extract::DefaultBodyLimit,
    middleware,
    routing::{get, post},
};
use std::sync::Arc;

/// The routes of a node under the URL `base`, which may be part of another router.
pub fn routes(service: Arc<Service>, base: String, token: Option<Token>) -> Router {
    let state = ApiState {
        service,
        base,
        token,
        readers: events::Readers::default(),
    };
    Router::new()
        .route("/api/v1/status", get(api::status))
        .route("/api/v1/diagnoses", get(diagnoses::list))
        .route("/api/v1/network", get(api::network))
        .route("/api/v1/events", get(api::events))
        .route("/api/v1/peers", get(peers::list))
        .route("/api/v1/evidence", get(evidence::list))
        .route("/api/v1/roster", get(evidence::roster))
        .route("/api/v1/amendments", post(amendments::amend))
        .route("/api/v1/leave", post(cluster::leave))
        .route("/api/v1/channel", get(channel::show).post(channel::change))
        .route("/api/v1/channel/addresses", get(channel::addresses))
        .route("/api/v1/shows", post(replay::change))
        .route("/api/v1/cluster", get(cluster::show))
        .route("/api/v1/cluster/log", get(cluster::log))
        .route("/api/v1/cluster/members", post(cluster::want))
        .route("/api/v1/cluster/notes", post(cluster::note))
        .route("/api/v1/learning", get(learning::show).post(learning::join))
        .route("/api/v1/learning/ask", post(learning::ask))
        .route("/api/v1/learning/carry", post(learning::carry))
        .route("/api/v1/learning/new", post(learning::write))
        .route("/api/v1/learning/steps", post(learning::steps))
        .route("/api/v1/learning/leave", post(learning::leave))
        .route("/api/v1/links", get(links::list).post(links::write))
        .route("/api/v1/links/revoke", post(links::take_back))
        .route("/api/v1/links/take-back", post(links::take_back))
        .route("/metrics", get(api::metrics))
        .route("/healthz", get(api::health))
        .route("/readyz", get(api::readiness))
        .route("/publish", post(publish::publish))
        .merge(topics::routes())
        .merge(durable::routes())
        .merge(pipes::routes())
        .with_state(state.clone())
        .merge(media::router(state.service.clone()))
        .fallback(api::not_found)
        .merge(page::routes())
        .layer(middleware::from_fn_with_state(
            (state.service, downloads::Clients::Remote),
            downloads::pace,
        ))
        // The guard bounds bodies, and says so in its answer.
        .layer(DefaultBodyLimit::disable())
}
