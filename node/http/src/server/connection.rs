//! Serves one connection, and ends it when its client is silent, has vanished or has stopped reading.
//!
//! Nothing here limits how long a request's handler, its body or its response may take.

use super::{admission::Permit, limits::Limits};
use crate::{
    plain::{Encrypted, Route, Upgradable},
    proxy::{ByBbr, OnHost, is_forwarded},
    visitor::Visitor,
};
use axum::{
    Extension, Router,
    body::Body,
    extract::{ConnectInfo, Request, State},
    middleware::Next,
    response::Response,
};
use hamlet_base::os::sockets;
use hamlet_peer::tls::{self, Certificate, Stream};
use hamlet_transport::swarm::is_local;
use http_body_util::BodyExt;
use hyper::{body::Incoming, http::Extensions, server::conn::http1, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use std::{io, net::SocketAddr, pin::pin, sync::Arc, time::Duration};
use tokio::{net::TcpStream, sync::watch, time::timeout};
use tower::ServiceExt;

/// The most that is buffered in each direction, and so the longest head of a request.
const BUFFER_BYTES: usize = 64 << 10;

pub(super) struct Connection {
    pub from: SocketAddr,
    /// Whether `from` is another machine's word.
    pub is_passed: bool,
    pub permit: Arc<Permit>,
    pub limits: Limits,
    pub routes: Router,
    /// Changes when the server stops: the current response is then the last.
    pub stopped: watch::Receiver<()>,
}

impl Connection {
    pub(super) async fn serve(self, socket: TcpStream, tls: Option<Certificate>) {
        let (from, permit) = (self.from, self.permit.clone());
        if let Err(error) = configure(&socket, self.limits.stall_timeout) {
            tracing::debug!(%from, %error, "cannot set the options of a connection");
        }
        tokio::select! {
            () = permit.evicted() => tracing::debug!(%from, "evicted an idle connection"),
            served = self.run(socket, tls) => if let Err(error) = served {
                tracing::debug!(%from, %error, "a connection has ended");
            },
        }
    }

    async fn run(mut self, socket: TcpStream, tls: Option<Certificate>) -> io::Result<()> {
        let peer = self.from.ip();
        let is_on_host = !self.is_passed
            && (peer.to_canonical().is_loopback() || peer == socket.local_addr()?.ip());
        let mut way = Extensions::new();
        if is_on_host {
            way.insert(OnHost);
        }
        if !self.is_passed && !is_local(peer) && sockets::has_bbr(&socket) {
            way.insert(ByBbr);
        }
        let Some(certificate) = tls else {
            return self.answer(Box::new(socket), way, false, None).await;
        };
        let handshake = tls::handshake(socket, certificate.acceptor());
        let (stream, is_encrypted) = tokio::select! {
            stream = timeout(self.limits.handshake_timeout, handshake) => stream??,
            _ = self.stopped.changed() => return Ok(()),
        };
        let unused = (!is_encrypted && !peer.to_canonical().is_loopback()).then_some(certificate);
        self.answer(stream, way, is_encrypted, unused).await
    }

    /// `way` marks the requests that no proxy has forwarded. `unused` is the certificate that a client on another host has not asked for.
    async fn answer(
        mut self,
        stream: Box<dyn Stream>,
        way: Extensions,
        is_encrypted: bool,
        unused: Option<Certificate>,
    ) -> io::Result<()> {
        let stream = sockets::with_write_timeout(stream, self.limits.stall_timeout);
        let service = service_fn(move |mut request: Request<Incoming>| {
            request.extensions_mut().insert(ConnectInfo(self.from));
            request.extensions_mut().insert(self.permit.clone());
            if is_encrypted {
                request.extensions_mut().insert(Encrypted);
            }
            if unused.as_ref().is_some_and(Certificate::is_there) {
                request.extensions_mut().insert(Upgradable);
            }
            if !is_forwarded(request.headers()) {
                request.extensions_mut().extend(way.clone());
            }
            self.routes.clone().oneshot(request)
        });
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            // It also runs while a keep-alive connection is idle.
            .header_read_timeout(self.limits.request_timeout)
            .max_buf_size(BUFFER_BYTES)
            .serve_connection(TokioIo::new(stream), service)
            .with_upgrades();
        let mut connection = pin!(connection);
        tokio::select! {
            served = &mut connection => return served.map_err(io::Error::other),
            _ = self.stopped.changed() => connection.as_mut().graceful_shutdown(),
        }
        connection.await.map_err(io::Error::other)
    }
}

/// Middleware that protects a request's connection from eviction until the body of the response has ended.
pub(super) async fn mark_busy(
    Extension(permit): Extension<Arc<Permit>>,
    request: Request,
    next: Next,
) -> Response {
    let busy = permit.busy();
    next.run(request).await.map(|body| {
        // Of the adapters that can own something, this one keeps the body's length.
        Body::new(body.map_err(move |error| {
            let _owned = &busy;
            error
        }))
    })
}

/// Middleware that names a request's client, past trusted proxies. One in this machine's own network is no visitor.
pub(super) async fn mark_visitor(
    State(route): State<Arc<Route>>,
    ConnectInfo(mut from): ConnectInfo<SocketAddr>,
    mut request: Request,
) -> Request {
    from.set_ip(route.proxies.client(from.ip(), request.headers()));
    request.extensions_mut().insert(ConnectInfo(from));
    if !is_local(from.ip()) {
        request.extensions_mut().insert(Visitor::at(from.ip()));
    }
    request
}

/// Has the system drop a client that acknowledges nothing, whether there is data for it or not.
fn configure(socket: &TcpStream, stall_timeout: Duration) -> io::Result<()> {
    sockets::tune_for_live(socket);
    // Without it, the end of a response may wait for an acknowledgement.
    socket.set_nodelay(true)?;
    sockets::set_dead_peer_timeout(socket, stall_timeout)
}
