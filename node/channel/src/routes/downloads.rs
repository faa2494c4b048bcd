//! Keeps the page's files and replays within what live video leaves of the uplink, and sends no file twice.

use crate::streaming::Streaming;
use axum::{
    body::{Body, to_bytes},
    extract::{ConnectInfo, Request, State},
    http::{HeaderValue, StatusCode, header, response::Parts},
    middleware::Next,
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use futures::stream;
use hamlet_base::error::Kind;
use hamlet_http::{
    answer::with_status,
    guard::{CHANNEL_DOWNLOADS, RECORDINGS},
    proxy::{FORWARDED_FOR, OnHost},
    visitor::Visitor,
};
use hamlet_overlay::base::hash::{Domain, hex};
use hamlet_transport::swarm::is_local;
use std::{convert::Infallible, net::SocketAddr, sync::Arc};

const PIECE_BYTES: usize = 16 << 10;
/// A replay's answer waits in memory, so it counts for this many files. A media segment of HLS is longer.
const REPLAY_PLACES: u32 = 16;

/// Whose downloads are paced.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Clients {
    /// A tunnel makes any client look local.
    All,
    /// Not the node's own network, unless a reverse proxy is there.
    Remote,
}

/// The middleware.
pub(super) async fn pace(
    State((streaming, paced)): State<(Arc<Streaming>, Clients)>,
    request: Request,
    next: Next,
) -> Response {
    let places = match request.uri().path() {
        "/replay" => REPLAY_PLACES,
        path if path.starts_with(RECORDINGS) => 2 * REPLAY_PLACES,
        path if hamlet_web::is_file(path) || CHANNEL_DOWNLOADS.contains(&path) => 1,
        _ => return next.run(request).await,
    };
    let may_be_remote = paced == Clients::All || request.headers().contains_key(FORWARDED_FOR);
    let to = request
        .extensions()
        .get::<ConnectInfo<SocketAddr>>()
        .map(|it| it.ip().to_canonical());
    let to = to
        .filter(|ip| may_be_remote || !is_local(*ip))
        .map(|ip| Visitor::at(ip).0);
    let (Some(to), tabs) = (to, streaming.tabs().clone()) else {
        let (head, bytes) = answer(request, next).await;
        return Response::from_parts(head, bytes.into());
    };
    if hamlet_web::is_for_tabs(request.uri().path()) && is_of_visitor(&request) {
        tabs.note_page(to);
    }
    let Some(places) = tabs.pacer.enter(to, places) else {
        let why = "too many downloads of your address wait for the streamer's uplink; try again in a moment";
        return with_status(StatusCode::TOO_MANY_REQUESTS, Kind::Unreachable, why).into_response();
    };
    let (mut head, bytes) = answer(request, next).await;
    if bytes.is_empty() {
        return head.into_response();
    }
    head.headers
        .insert(header::CONTENT_LENGTH, bytes.len().into());
    let pieces = stream::unfold(
        (bytes, tabs, places),
        move |(mut rest, tabs, places)| async move {
            let piece =
                Some(rest.split_to(rest.len().min(PIECE_BYTES))).filter(|it| !it.is_empty())?;
            tabs.pace(to, piece.len()).await;
            Some((Ok::<_, Infallible>(piece), (rest, tabs, places)))
        },
    );
    Response::from_parts(head, Body::from_stream(pieces))
}

/// Whether a request comes from the Internet.
fn is_of_visitor(request: &Request) -> bool {
    let from = request.extensions().get::<ConnectInfo<SocketAddr>>();
    from.is_some_and(|it| !is_local(it.ip())) && request.extensions().get::<OnHost>().is_none()
}

/// The whole answer, which is in memory anyway. That for a file has an entity tag, and no body if the client has the file.
async fn answer(request: Request, next: Next) -> (Parts, Bytes) {
    let is_file =
        hamlet_web::is_file(request.uri().path()) || request.uri().path() == "/about.json";
    let cached = request.headers().get(header::IF_NONE_MATCH).cloned();
    let (mut head, body) = next.run(request).await.into_parts();
    let mut bytes = to_bytes(body, usize::MAX).await.unwrap_or_default();
    if is_file && head.status == StatusCode::OK && !bytes.is_empty() {
        let tag = format!("\"{}\"", hex(&Domain::Payload.hash_one(&bytes).0[..12]));
        head.headers
            .extend(HeaderValue::from_str(&tag).map(|tag| (header::ETAG, tag)));
        if cached.is_some_and(|it| it.to_str().is_ok_and(|it| it.contains(&tag))) {
            (head.status, bytes) = (StatusCode::NOT_MODIFIED, Bytes::new());
        }
    }
    (head, bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_a_loopback_address_nor_this_hosts_public_one_is_a_visitor() {
        for (from, is_on_host, is_visitor) in [
            ("[::1]:1", false, false),
            ("127.0.0.1:1", false, false),
            ("[2a00:1::1]:1", false, true),
            ("[2a00:1::1]:1", true, false),
        ] {
            let mut request = Request::default();
            let from: SocketAddr = from.parse().unwrap();
            request.extensions_mut().insert(ConnectInfo(from));
            if is_on_host {
                request.extensions_mut().insert(OnHost);
            }
            assert_eq!(is_of_visitor(&request), is_visitor, "{from}");
        }
    }
}
