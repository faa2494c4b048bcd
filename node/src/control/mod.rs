//! The HTTP API of a node: the page, players, figures and commands.
//!
//! | request | what it does | token |
//! | --- | --- | --- |
//! | `GET /` | the page | – |
//! | `GET /live.ts?stream=KEY` | the stream as MPEG-TS, for VLC, mpv and others | – |
//! | `GET /hls/live.m3u8?stream=KEY` | the stream as an HLS playlist, for Safari and phones | – |
//! | `GET /live.mp4?stream=KEY` | the stream as fragmented MP4, for Media Source Extensions | – |
//! | `GET /live.mp4?after=PLACE` | one part of it: leave `PLACE` empty at first, then use the last answer's `x-hamlet-place` | – |
//! | `GET /live.json?stream=KEY` | the format of the stream, or what it is waiting for | – |
//! | `GET /w` | the page of a [link](links): behind `#` stands a ticket, with which the page asks for one stream | – |
//! | `POST /api/v1/links` | writes such a ticket: `{"viewers": 20, "seconds": 3600}` | yes |
//! | `POST /api/v1/links/take-back` | ends it: `{"link": LINK}` | yes |
//! | `GET /player.js` | the script that plays `/live.mp4` in a page | – |
//! | `GET /segments?stream=KEY` | the stream segment by segment, for `hamlet watch` ([`segments`]) | – |
//! | `GET /api/v1/status` | the status of the node ([`status`]) | – |
//! | `GET /api/v1/network` | the clusters and cycles ([`map`]) | – |
//! | `GET /api/v1/events` | status and traces as server-sent events ([`events`]) | – |
//! | `GET /api/v1/peers` | the peers that this one knows ([`peers`]) | – |
//! | `GET /api/v1/cluster` | the peer's cluster and its members ([`cluster`]) | – |
//! | `GET /api/v1/cluster/log` | the newest entries of the cluster's log | – |
//! | `GET /api/v1/evidence` | proof of peers that cheated ([`evidence`]) | – |
//! | `GET /api/v1/roster` | the signed roster of the term, in hexadecimal | – |
//! | `GET /api/v1/learning` | the learning tasks and their models' errors ([`learning`]) | – |
//! | `POST /api/v1/learning` | takes part in a task that `hamlet learn join` wrote into the data folder: `{"task": NAME}` | yes |
//! | `POST /api/v1/learning/ask` | asks the models: `{"task": NAME, "question": {"column": "value"}}` | yes |
//! | `POST /api/v1/learning/new` | writes a task for a model of the user's own: `{"label": …, "start": […], "norm_max": …}` | yes |
//! | `POST /api/v1/learning/carry` | passes on the models of such a task: `{"text": TASK}` | yes |
//! | `POST /api/v1/learning/steps` | takes the work of the model's owner, and answers with the next request | yes |
//! | `POST /api/v1/learning/leave` | takes part no more: `{"task": NAME}` | yes |
//! | `POST /api/v1/cluster/notes` | writes the request's body into that log | yes |
//! | `POST /api/v1/amendments` | at the owner: changes publishers, rates or bans ([`amendments`]) | yes |
//! | `POST /api/v1/leave` | leaves the network and stops the node | yes |
//! | `POST /api/v1/cluster/members` | votes for `{"add": CARD}` or `{"remove": KEY}` | yes |
//! | `/api/v1/topics…`, `/v1/stream/NAME` | topics: in JSON, and by the Durable Streams protocol (`docs/topics.md`) | to write |
//! | `GET /metrics` | metrics for Prometheus ([`metrics`]) | – |
//! | `GET /healthz` | whether the peer runs, and what is stuck | – |
//! | `GET /readyz` | whether a player can start | – |
//! | `POST /publish?format=ts&rate=RATE` | publishes the request's body | yes |
//!
//! `stream` is not needed if the network has only one. [`guard`] refuses requests from other web pages. Changes need the token, which is in a
//! file that only the node's owner can read; on an address other than loopback, everything needs it.

mod access;
pub mod amendments;
mod api;
pub mod client;
pub mod cluster;
mod durable;
pub mod events;
pub mod evidence;
pub mod guard;
pub mod learning;
pub mod links;
pub mod log;
pub mod map;
pub mod media;
pub mod metrics;
pub mod page;
pub mod peers;
pub mod pipes;
mod publish;
pub mod segments;
pub mod status;
mod tls;
mod topics;
pub mod trace;

pub use access::{Access, Token, unauthorized};

use crate::{
    config::CertificateFiles,
    failure::{Failure, Kind},
    service::Service,
    uri::StreamUri,
};
use api::ApiState;
use axum::{
    Router,
    extract::DefaultBodyLimit,
    middleware,
    routing::{get, post},
    serve::{Listener, ListenerExt},
};
use std::{io, net::SocketAddr, sync::Arc, time::Duration};
use tokio::{net::TcpListener, sync::oneshot, task::JoinHandle};

/// How long requests may go on once the node stops.
const FAREWELL: Duration = Duration::from_secs(1);

/// Serves requests until it is dropped.
#[derive(Debug)]
pub struct Server {
    address: SocketAddr,
    stop: Option<oneshot::Sender<()>>,
    task: JoinHandle<()>,
}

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
        .route("/api/v1/network", get(api::network))
        .route("/api/v1/events", get(api::events))
        .route("/api/v1/peers", get(peers::list))
        .route("/api/v1/evidence", get(evidence::list))
        .route("/api/v1/roster", get(evidence::roster))
        .route("/api/v1/amendments", post(amendments::amend))
        .route("/api/v1/leave", post(cluster::leave))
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
        .route("/api/v1/links", post(links::write))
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
        // The guard bounds bodies, and says so in its answer.
        .layer(DefaultBodyLimit::disable())
}

impl Server {
    /// Serves the requests of a listener. `routes` is given its URL and the token for changes.
    ///
    /// # Errors
    /// If the listener has no address.
    pub fn open(
        listener: TcpListener,
        token: Option<Token>,
        routes: impl FnOnce(String, Option<Token>) -> Router,
    ) -> io::Result<Server> {
        Ok(Server::begin(
            listener.local_addr()?,
            // Without it, the end of an answer may wait for an acknowledgement.
            listener.tap_io(|socket| drop(socket.set_nodelay(true))),
            token,
            routes,
        ))
    }

    /// The same, with HTTPS for everybody who is not on this machine.
    ///
    /// # Errors
    /// If the certificate cannot be read, or the listener has no address.
    pub fn open_secured(
        listener: TcpListener,
        files: CertificateFiles,
        token: Option<Token>,
        routes: impl FnOnce(String, Option<Token>) -> Router,
    ) -> Result<Server, Failure> {
        let address = listener.local_addr();
        let address = address.map_err(|error| Failure::new(Kind::Failed, error))?;
        let listener = tls::Secured::new(listener, files)?;
        Ok(Server::begin(address, listener, token, routes))
    }

    fn begin(
        address: SocketAddr,
        listener: impl Listener<Addr = SocketAddr>,
        token: Option<Token>,
        routes: impl FnOnce(String, Option<Token>) -> Router,
    ) -> Server {
        let guard = guard::Guard {
            address,
            token: token.clone(),
        };
        let routes = routes(format!("http://{address}"), token)
            .layer(middleware::from_fn_with_state(guard, guard::guard));
        let (stop, stopped) = oneshot::channel::<()>();
        let task = tokio::spawn(async move {
            let serving = axum::serve(listener, routes).with_graceful_shutdown(async {
                // An error means that the server was dropped, which ends it too.
                let _ = stopped.await;
            });
            if let Err(error) = serving.await {
                tracing::warn!("cannot serve the page, players and commands any more: {error}");
            }
        });
        Server {
            address,
            stop: Some(stop),
            task,
        }
    }

    /// Its address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The URL of a stream for players.
    pub fn player(&self, uri: &StreamUri) -> String {
        format!("http://{}/live.ts?stream={}", self.address, uri.stream)
    }

    /// Accepts no more requests, and gives the current ones a moment to end.
    pub async fn stop(mut self) {
        if let Some(stop) = self.stop.take() {
            // Fails if the server has ended by itself.
            let _ = stop.send(());
        }
        if tokio::time::timeout(FAREWELL, &mut self.task)
            .await
            .is_err()
        {
            self.task.abort();
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if self.stop.is_some() {
            self.task.abort();
        }
    }
}
