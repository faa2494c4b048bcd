//! The HTTP API of a demonstration: the page of the whole network, the routes of each peer, and the control of peers.
//!
//! | request | what it does | token |
//! | --- | --- | --- |
//! | `GET /` | the page | – |
//! | `GET /api/v1/network` | the clusters and cycles | – |
//! | `GET /api/v1/events?peer=N` | as server-sent events: a row for every peer, the status of peer `N`, traces of segments | – |
//! | `GET /peers/N/…` | the routes of peer `N`, such as `/peers/N/live.ts` | – |
//! | `POST /api/v1/peers/N/ACT` | `silence`, `speak`, `kill` or `revive` | yes |
//!
//! An honest receiver answers everything else, so that players can use a demonstration like a node.

use super::peers::{Act, ControlRequest, PeerTable, Running, State};
use axum::{
    Json, Router,
    extract::{Path, Query, Request, State as Shared, rejection::QueryRejection},
    http::{HeaderMap, StatusCode, Uri, uri::PathAndQuery},
    response::{IntoResponse, Response},
    routing::{any, get, post},
};
use hamlet_base::error::{Failure, Kind};
use hamlet_http::{
    Token,
    guard::{TokenInAddress, has_ticket},
    unauthorized,
};
use hamlet_runtime::{
    peer_numbers::PeerNumber,
    routes::{
        events::{self, Channel, Gone, Readers},
        map::NetworkMap,
        trace::{Tracer, Watch},
    },
    status::{ClusterEpoch, Status, TermStatus},
};
use hyper::upgrade::OnUpgrade;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::{mpsc, oneshot};
use tower::ServiceExt;

/// A peer that received nothing for this long does not play.
const STALLED: Duration = Duration::from_millis(2_500);

#[derive(Clone)]
struct ApiState {
    table: Arc<PeerTable>,
    /// The peer that answers if none is named.
    front: PeerNumber,
    requests: mpsc::Sender<ControlRequest>,
    token: Option<Token>,
    readers: Readers,
}

/// The routes of a demonstration. Requests to control peers go to `requests`.
pub fn routes(
    table: Arc<PeerTable>,
    front: PeerNumber,
    requests: mpsc::Sender<ControlRequest>,
    token: Option<Token>,
) -> Router {
    let state = ApiState {
        table,
        front,
        requests,
        token,
        readers: Readers::default(),
    };
    Router::new()
        .route("/api/v1/network", get(network))
        .route("/api/v1/events", get(events))
        .route("/api/v1/peers/{peer}/{act}", post(act))
        .route("/peers/{peer}/{*rest}", any(one_peer))
        .fallback(any_peer)
        .with_state(state)
        .merge(hamlet_web::routes())
}

#[derive(Debug, Serialize)]
struct Row {
    peer: PeerNumber,
    state: State,
    /// Whether it is receiving segments.
    plays: bool,
    #[serde(flatten)]
    figures: Option<Figures>,
}

/// The figures of a running peer.
#[derive(Debug, Serialize)]
struct Figures {
    running_ms: u64,
    links_connected: usize,
    links_wanted: usize,
    sent_bytes: u64,
    received_bytes: u64,
    upload_ratio: Option<f64>,
    delivered: u64,
    late: u64,
    repaired: u64,
    skipped: u64,
    restore_ms: Option<u64>,
    delay_ms: Option<u64>,
}

#[derive(Serialize)]
struct Rows {
    peers: Vec<Row>,
    /// The peer that answers players, and the newest term.
    front: PeerNumber,
    term: Option<TermStatus>,
    /// The newest epochs of the clusters in that term.
    epochs: Vec<ClusterEpoch>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Focus {
    /// The selected peer.
    peer: Option<PeerNumber>,
}

async fn network(Shared(state): Shared<ApiState>) -> Json<NetworkMap> {
    let mut known = Vec::new();
    for running in state
        .table
        .all()
        .into_values()
        .filter_map(|entry| entry.running)
    {
        if let Ok(status) = running.parts.handle().status().await {
            known.push(status);
        }
    }
    Json(NetworkMap::of(state.table.numbers(), None, &known))
}

async fn events(
    Shared(state): Shared<ApiState>,
    focus: Result<Query<Focus>, QueryRejection>,
) -> Result<Response, Response> {
    let Query(Focus { peer }) = focus.map_err(IntoResponse::into_response)?;
    let admitted = state.readers.admit();
    let (channel, response) = admitted.map_err(IntoResponse::into_response)?;
    tokio::spawn(async move {
        // The page may be closed at any time.
        let _ = follow(&state, peer, channel).await;
    });
    Ok(response)
}

/// Sends the events of all peers until the page is closed.
async fn follow(state: &ApiState, focus: Option<PeerNumber>, channel: Channel) -> Result<(), Gone> {
    let (table, front) = (&state.table, state.front);
    let mut changes = table.changes();
    let mut watched: BTreeMap<PeerNumber, u64> = BTreeMap::new();
    let mut delivered: BTreeMap<PeerNumber, (u64, Instant)> = BTreeMap::new();
    let mut watch = Watch::default();
    let mut tracer = Tracer::new(table.numbers().clone(), table.all().len());
    let mut ticks = events::ticks();
    changes.mark_changed();
    loop {
        tokio::select! {
            (by, seen) = watch.next() => tracer.saw(by, seen),
            Ok(()) = changes.changed() => {
                for (peer, entry) in table.all() {
                    let Some(running) = entry.running else { continue };
                    if watched.insert(peer, running.serial) != Some(running.serial) {
                        watch.look_at(peer, running.parts.handle());
                    }
                }
            }
            _ = ticks.tick() => {
                let mut peers = Vec::new();
                let (mut term, mut epochs) = (None, BTreeMap::new());
                for (peer, entry) in table.all() {
                    let status = status(entry.running.as_ref()).await;
                    if let Some(status) = status.as_ref().filter(|_| focus == Some(peer)) {
                        channel.send("status", status).await?;
                    }
                    let its = status.as_ref().and_then(|status| status.term.clone());
                    if number(&its) > number(&term) {
                        (term, epochs) = (its.clone(), BTreeMap::new());
                    }
                    for known in status.iter().filter(|_| its == term).flat_map(|status| &status.epochs) {
                        let newest = epochs.entry(known.cluster).or_insert(*known);
                        newest.epoch = newest.epoch.max(known.epoch);
                    }
                    peers.push(row(peer, entry.state, status, &mut delivered));
                }
                let epochs = epochs.into_values().collect();
                channel.send("network", &Rows { peers, front, term, epochs }).await?;
                for trace in tracer.finished(table.clock().now()) {
                    channel.send("trace", &trace).await?;
                }
            }
        }
    }
}

fn number(term: &Option<TermStatus>) -> Option<u64> {
    term.as_ref().map(|term| term.number)
}

async fn status(running: Option<&Running>) -> Option<Status> {
    let Running { parts, base, .. } = running?;
    Status::of(parts, base).await.ok()
}

fn row(
    peer: PeerNumber,
    state: State,
    status: Option<Status>,
    delivered: &mut BTreeMap<PeerNumber, (u64, Instant)>,
) -> Row {
    // A demonstration has one stream.
    let figures = status.and_then(|status| {
        let stream = status.streams.first()?;
        Some(Figures {
            running_ms: status.running_ms,
            links_connected: status.links_connected,
            links_wanted: status.links_wanted,
            sent_bytes: status.sent_bytes,
            received_bytes: status.received_bytes,
            upload_ratio: status.upload_ratio,
            delivered: stream.delivered,
            late: stream.late,
            repaired: stream.repaired,
            skipped: stream.skipped,
            restore_ms: stream.restore_ms,
            delay_ms: stream.delay_ms,
        })
    });
    let count = figures.as_ref().map_or(0, |figures| figures.delivered);
    let (before, at) = delivered.entry(peer).or_insert((count, Instant::now()));
    if *before != count {
        (*before, *at) = (count, Instant::now());
    }
    Row {
        peer,
        state,
        plays: count > 0 && at.elapsed() < STALLED,
        figures,
    }
}

async fn act(
    Shared(state): Shared<ApiState>,
    Path((peer, act)): Path<(PeerNumber, Act)>,
    headers: HeaderMap,
) -> Result<Json<serde_json::Value>, Response> {
    if !Token::is_carried(state.token.as_ref(), &headers) {
        return Err(unauthorized(
            "controlling peers needs the token in the link that `hamlet demo` printed",
        ));
    }
    let (answer, answered) = oneshot::channel();
    let control = ControlRequest { peer, act, answer };
    let ended = || Failure::new(Kind::Unreachable, "the demonstration is ending").into_response();
    state.requests.send(control).await.map_err(|_| ended())?;
    match answered.await.map_err(|_| ended())? {
        Ok(()) => Ok(Json(serde_json::json!({ "peer": peer }))),
        Err(why) => {
            let failure = Failure::new(Kind::Refused, why);
            Err((StatusCode::CONFLICT, Json(failure)).into_response())
        }
    }
}

async fn one_peer(
    Shared(state): Shared<ApiState>,
    Path((peer, _)): Path<(PeerNumber, String)>,
    request: Request,
) -> Response {
    pass(&state, peer, request).await
}

async fn any_peer(Shared(state): Shared<ApiState>, request: Request) -> Response {
    // A ticket holds only at the peer that has issued it.
    let has_ticket = has_ticket(request.uri());
    let all = state.table.all();
    let in_state = |wanted| {
        all.iter()
            .filter(move |it| it.1.state == wanted)
            .map(|it| *it.0)
    };
    let front = Some(state.front)
        .filter(|it| has_ticket || in_state(State::Honest).any(|peer| peer == *it));
    let peer = front.or_else(|| {
        in_state(State::Honest)
            .chain(in_state(State::Source))
            .next()
    });
    pass(&state, peer.unwrap_or(state.front), request).await
}

/// Passes a request on to a peer.
async fn pass(state: &ApiState, peer: PeerNumber, request: Request) -> Response {
    let Some(running) = state.table.running(peer) else {
        let text = format!("peer {peer} is not running");
        return Failure::new(Kind::Unreachable, text).into_response();
    };
    let (parts, body) = request.into_parts();
    let path = parts.uri.path_and_query().map_or("/", PathAndQuery::as_str);
    let prefix = format!("/peers/{peer}");
    let inner = path.strip_prefix(&prefix).unwrap_or(path);
    let Ok(uri) = inner.parse::<Uri>() else {
        return StatusCode::BAD_REQUEST.into_response();
    };
    // A fresh request, without what this router found in the path.
    let mut request = Request::new(body);
    *request.method_mut() = parts.method;
    *request.headers_mut() = parts.headers;
    *request.uri_mut() = uri;
    if let Some(token) = parts.extensions.get::<TokenInAddress>() {
        request.extensions_mut().insert(token.clone());
    }
    if let Some(upgrade) = parts.extensions.get::<OnUpgrade>() {
        request.extensions_mut().insert(upgrade.clone());
    }
    match running.routes.oneshot(request).await {
        Ok(response) => response,
        Err(never) => match never {},
    }
}
