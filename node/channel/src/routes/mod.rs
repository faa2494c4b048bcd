//! The HTTP routes of streaming on the node's own port: for players, and for commands about links, shows and the channel.

pub mod channel;
mod chat;
mod diagnoses;
mod downloads;
pub mod links;
mod media;
mod publish;
mod recordings;
mod refusal;
pub mod replay;
pub mod segments;
mod tabs;

use crate::streaming::Streaming;
use axum::{
    Router, middleware,
    routing::{get, post},
};
use std::sync::Arc;

/// Adds them to the node's other routes, and paces the downloads among them all.
pub fn beside(others: Router, streaming: Arc<Streaming>) -> Router {
    let paced = (streaming.clone(), downloads::Clients::Remote);
    let own = Router::new()
        .route("/api/v1/diagnoses", get(diagnoses::list))
        .route("/api/v1/channel", get(channel::show).post(channel::change))
        .route("/api/v1/channel/addresses", get(channel::addresses))
        .route("/api/v1/shows", post(replay::change))
        .route("/api/v1/links", get(links::list).post(links::write))
        .route("/api/v1/links/revoke", post(links::revoke_link))
        .route("/api/v1/links/take-back", post(links::revoke_link))
        .route("/publish", post(publish::publish))
        .with_state(streaming.clone());
    others
        .merge(own)
        .merge(media::router(streaming))
        .layer(middleware::from_fn_with_state(paced, downloads::pace))
}
