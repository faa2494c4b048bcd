//! The HTTP API of a node: the routes of all its parts, and those that tell of it as a whole. `docs/reference/http.md` lists them.

pub mod amendments;
pub mod cluster;
pub mod events;
pub mod evidence;
pub mod log;
pub mod map;
mod metrics;
pub mod peers;
pub mod trace;

use crate::{parts::Parts, status::Status};
use axum::{
    Extension, Json, Router,
    extract::{DefaultBodyLimit, State},
    http::{StatusCode, header},
    response::{IntoResponse, Response},
    routing::{get, post},
};
use events::Readers;
use hamlet_base::error::Failure;
use hamlet_http::{
    access::Token,
    answer::{Caller, not_found},
};
use map::NetworkMap;
use std::sync::Arc;

#[derive(Clone)]
struct ApiState {
    parts: Arc<Parts>,
    /// The URL of the node's routes.
    base: String,
    readers: Readers,
}

/// The routes of a node under the URL `base`, which may be part of another router. Without a token nobody can change anything.
pub fn routes(parts: Arc<Parts>, base: String, token: Option<Token>) -> Router {
    let (handle, streaming) = (parts.handle().clone(), parts.streaming.clone());
    let of_parts = Router::new()
        .route("/api/v1/peers", get(peers::list))
        .route("/api/v1/evidence", get(evidence::list))
        .route("/api/v1/roster", get(evidence::roster))
        .route("/api/v1/amendments", post(amendments::amend))
        .with_state(handle.clone())
        .merge(cluster::routes(handle.clone(), parts.left.clone()))
        .merge(crate::learning::routes::routes(parts.learning.clone()))
        .merge(hamlet_broker::routes::routes(
            parts.topics.clone(),
            handle,
            base.clone(),
        ));
    let readers = Readers::default();
    let others = Router::new()
        .route("/api/v1/status", get(status))
        .route("/api/v1/network", get(network))
        .route("/api/v1/events", get(events))
        .route("/metrics", get(metrics))
        .route("/healthz", get(health))
        .route("/readyz", get(readiness))
        .with_state(ApiState {
            parts,
            base,
            readers,
        })
        .merge(of_parts)
        .merge(hamlet_web::routes())
        .fallback(not_found);
    // The guard bounds bodies, and says so in its answer.
    let all = hamlet_channel::routes::beside(others, streaming).layer(DefaultBodyLimit::disable());
    match token {
        Some(token) => all.layer(Extension(token)),
        None => all,
    }
}

async fn status(State(state): State<ApiState>, caller: Caller) -> Result<Json<Status>, Failure> {
    let status = Status::of(&state.parts, &state.base).await?;
    Ok(Json(status.opened_by(caller.token())))
}

async fn metrics(State(state): State<ApiState>, caller: Caller) -> Result<Response, Failure> {
    let shows_topics = caller.token().is_some();
    let text = metrics::text(&state.parts, &state.base, shows_topics).await?;
    Ok(([(header::CONTENT_TYPE, metrics::CONTENT_TYPE)], text).into_response())
}

/// Whether the peer runs, and what is stuck. The answer is 200 even then: restarting the node would not help, since everything goes on once
/// its reason is gone.
async fn health(State(state): State<ApiState>) -> Response {
    match Status::of(&state.parts, &state.base).await {
        Ok(status) => {
            let still = status.standstill.iter().map(|one| format!("{one}\n"));
            let twin = status.twin.map(|twin| format!("{twin}\n"));
            let lines = ["the peer runs\n".to_owned()].into_iter();
            lines
                .chain(still)
                .chain(twin)
                .collect::<String>()
                .into_response()
        }
        Err(stopped) => (StatusCode::SERVICE_UNAVAILABLE, format!("{stopped}\n")).into_response(),
    }
}

/// Whether playback has received a verified segment where a decoder can start.
async fn readiness(State(state): State<ApiState>) -> Response {
    let heard = state.parts.streaming.playback().heard().await;
    if heard.values().any(|heard| heard.playable) {
        return "a player can start\n".into_response();
    }
    let says = match Status::of(&state.parts, &state.base).await {
        Ok(status) => status
            .streams
            .iter()
            .map(|one| format!("{}\n", one.says))
            .collect(),
        Err(stopped) => format!("{stopped}\n"),
    };
    (StatusCode::SERVICE_UNAVAILABLE, says).into_response()
}

async fn network(State(state): State<ApiState>) -> Result<Json<NetworkMap>, Failure> {
    let parts = &state.parts;
    let status = parts.handle().status().await?;
    parts.meet(&status.around);
    let me = Some(parts.handle().id());
    Ok(Json(NetworkMap::of(&parts.numbers, me, [&status])))
}

async fn events(State(state): State<ApiState>, caller: Caller) -> Result<Response, Failure> {
    let (channel, response) = state.readers.admit()?;
    tokio::spawn(async move {
        // The page may be closed at any time.
        let _ = events::follow(&state.parts, &state.base, caller.token(), channel).await;
    });
    Ok(response)
}
