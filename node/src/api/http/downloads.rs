//! Keeps the page's files and replays within what live video leaves of the upload limit, and sends no file twice.

use super::{page, proxy::FORWARDED_FOR, server::source_of};
use crate::{api::service::Service, transport::swarm::is_local};
use axum::{
    body::{Body, to_bytes},
    extract::{ConnectInfo, Request, State},
    http::{HeaderValue, StatusCode, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use futures::stream;
use hamlet_overlay::base::hash::{Domain, hex};
use std::{convert::Infallible, net::SocketAddr, sync::Arc};

const PIECE_BYTES: usize = 16 << 10;

/// The middleware.
pub(super) async fn pace(
    State(service): State<Arc<Service>>,
    request: Request,
    next: Next,
) -> Response {
    let (path, headers) = (request.uri().path(), request.headers());
    let is_file = page::is_file(path) || path == "/studio";
    if !is_file && path != "/replay" {
        return next.run(request).await;
    }
    // The node's own network is not behind its uplink, unless a reverse proxy is there.
    let to = request
        .extensions()
        .get::<ConnectInfo<SocketAddr>>()
        .map(|it| it.ip().to_canonical());
    let to = to.filter(|ip| !is_local(*ip) || headers.contains_key(FORWARDED_FOR));
    let cached = headers.get(header::IF_NONE_MATCH).cloned();
    let response = next.run(request).await;
    if response.status() != StatusCode::OK {
        return response;
    }
    // These bodies are in memory already.
    let (mut head, body) = response.into_parts();
    let bytes = to_bytes(body, usize::MAX).await.unwrap_or_default();
    if bytes.is_empty() {
        return head.into_response();
    }
    if is_file {
        let tag = format!("\"{}\"", hex(&Domain::Payload.hash_one(&bytes).0[..12]));
        head.headers
            .extend(HeaderValue::from_str(&tag).map(|tag| (header::ETAG, tag)));
        if cached.is_some_and(|it| it.to_str().is_ok_and(|it| it.contains(&tag))) {
            head.status = StatusCode::NOT_MODIFIED;
            return head.into_response();
        }
    }
    let Some((to, budget)) = to.zip(service.tickets().and_then(|it| it.budget.clone())) else {
        return Response::from_parts(head, bytes.into());
    };
    head.headers
        .insert(header::CONTENT_LENGTH, bytes.len().into());
    let pieces = stream::unfold((bytes, budget), move |(mut rest, budget)| async move {
        let piece = Some(rest.split_to(rest.len().min(PIECE_BYTES))).filter(|it| !it.is_empty())?;
        budget.wait(source_of(to), piece.len()).await;
        Some((Ok::<_, Infallible>(piece), (rest, budget)))
    });
    Response::from_parts(head, Body::from_stream(pieces))
}
