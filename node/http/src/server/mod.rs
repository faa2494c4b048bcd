//! The HTTP/1.1 server, with or without TLS. Its port may be open to the Internet: see [`limits`].

mod admission;
mod connection;
mod limits;
#[cfg(test)]
mod tests;

use crate::{
    Token, guard, people,
    plain::{self, Route},
    proxy::TrustedProxies,
    ticket_header,
};
use admission::Admission;
use axum::{Router, middleware};
use connection::Connection;
use hamlet_base::error::{Failure, Kind};
use hamlet_peer::{
    config::{CertificateFiles, HostName, Origin, uri::StreamUri},
    tls::Certificate,
};
use hamlet_transport::swarm::is_local;
use limits::Limits;
use std::{io, net::SocketAddr, sync::Arc, time::Duration};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::{mpsc, watch},
    task::{JoinSet, yield_now},
    time::{sleep, timeout},
};

/// How long requests may go on once the node stops.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// How long to wait when the system gives no more connections.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Bounds a second server, so that it cannot use up the file descriptors of the first.
const PUBLIC_FILES: u64 = 256;

/// Serves requests until it is dropped.
#[derive(Debug)]
pub struct Server {
    address: SocketAddr,
    url: String,
    stop: watch::Sender<()>,
    passed: mpsc::Sender<(TcpStream, SocketAddr)>,
    task: JoinSet<()>,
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
        Server::start(listener, None, Limits::of_process(), token, routes)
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
        let certificate = Some(Certificate::read(files)?);
        Server::start(listener, certificate, Limits::of_process(), token, routes)
            .map_err(|error| Failure::new(Kind::Failed, error))
    }

    /// Serves a channel's viewers, by HTTPS if there is a certificate. Its page may stand in pages of these sites.
    /// The routes of `challenges`, with which the node proves where it is, are neither guarded nor redirected.
    pub fn open_for_viewers(
        listener: TcpListener,
        certificate: Option<Certificate>,
        sites: &[Origin],
        route: Route,
        routes: Router,
        challenges: Router,
    ) -> Result<Server, Failure> {
        let address = listener
            .local_addr()
            .map_err(|error| Failure::new(Kind::Failed, error))?;
        let route = Arc::new(route);
        let routes = routes
            .layer(middleware::from_fn(connection::mark_busy))
            .layer(middleware::map_request_with_state(
                route.clone(),
                connection::mark_visitor,
            ))
            .layer(middleware::from_fn_with_state(
                Arc::from(sites),
                guard::for_viewers,
            ))
            .layer(middleware::map_request_with_state(
                route.clone(),
                plain::mark,
            ))
            .layer(middleware::from_fn(ticket_header::take))
            .layer(middleware::from_fn(people::answer))
            .layer(middleware::from_fn_with_state(route, plain::redirect));
        let routes = challenges.merge(routes);
        let (limits, url) = (Limits::of_process(), format!("http://{address}"));
        Ok(Server::spawn(
            listener,
            certificate,
            limits,
            routes,
            (address, url),
        ))
    }

    /// Serves these routes to everybody, by plain HTTP, and by HTTPS too if there is a certificate.
    pub fn open_public(
        listener: TcpListener,
        certificate: Option<Certificate>,
        routes: Router,
    ) -> io::Result<Server> {
        let address = listener.local_addr()?;
        Ok(Server::spawn(
            listener,
            certificate,
            Limits::for_files(PUBLIC_FILES),
            routes,
            (address, format!("http://{address}")),
        ))
    }

    fn start(
        listener: TcpListener,
        certificate: Option<Certificate>,
        limits: Limits,
        token: Option<Token>,
        routes: impl FnOnce(String, Option<Token>) -> Router,
    ) -> io::Result<Server> {
        let address = listener.local_addr()?;
        // Programs on this machine can use it with a certificate too.
        let plain = format!("http://{address}");
        let visitors = token.as_ref().map(|it| &it.guarded.visitors);
        let name = visitors.and_then(|it| it.hosts.first());
        let route = Arc::new(Route {
            proxies: TrustedProxies::new(Vec::new()),
            proxy_encrypts: true,
            allows_plain_http: visitors.is_some_and(|it| it.plain_http),
            serves_lan_plainly: false,
        });
        let url = match certificate {
            Some(_) => https_url(address, name),
            None => plain.clone(),
        };
        let guard = guard::Guard {
            address,
            token: token.clone(),
        };
        let routes = routes(plain, token)
            // Inside the guard: a request that is refused, or whose body is still awaited, does not protect its connection.
            .layer(middleware::from_fn(connection::mark_busy))
            .layer(middleware::from_fn_with_state(guard, guard::guard))
            .layer(middleware::map_request_with_state(
                route.clone(),
                plain::mark,
            ))
            .layer(middleware::from_fn(ticket_header::take))
            .layer(middleware::from_fn(people::answer))
            .layer(middleware::from_fn_with_state(route, plain::redirect));
        Ok(Server::spawn(
            listener,
            certificate,
            limits,
            routes,
            (address, url),
        ))
    }

    fn spawn(
        listener: TcpListener,
        certificate: Option<Certificate>,
        limits: Limits,
        routes: Router,
        (address, url): (SocketAddr, String),
    ) -> Server {
        let (stop, stopped) = watch::channel(());
        let (passed, arriving) = mpsc::channel(1);
        let mut task = JoinSet::new();
        task.spawn(hamlet_base::tasks::vital(
            "HTTP",
            accept(listener, arriving, certificate, limits, routes, stopped),
        ));
        Server {
            address,
            url,
            stop,
            passed,
            task,
        }
    }

    /// Takes connections that another machine has passed on, each with its client's public address. None of them counts as local.
    pub fn passed(&self) -> mpsc::Sender<(TcpStream, SocketAddr)> {
        self.passed.clone()
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Its URL for browsers, without a path.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// The URL of a stream for players.
    pub fn player(&self, uri: &StreamUri) -> String {
        format!("{}/live.ts?stream={}", self.url, uri.stream)
    }

    /// Accepts no more requests, and gives the current ones a moment to end.
    pub async fn stop(mut self) {
        self.stop.send_replace(());
        let _ = timeout(SHUTDOWN_TIMEOUT, self.task.join_next()).await;
    }
}

/// Prefers the node's host name, which is what a certificate is for.
fn https_url(address: SocketAddr, name: Option<&HostName>) -> String {
    let Some(name) = name else {
        return format!("https://{address}");
    };
    match address.port() {
        port if port == 443 || name.has_port() => format!("https://{name}"),
        port => format!("https://{name}:{port}"),
    }
}

/// Accepts connections until `stopped` changes, then waits for them to end. Dropping the future closes them all.
async fn accept(
    listener: TcpListener,
    mut passed: mpsc::Receiver<(TcpStream, SocketAddr)>,
    certificate: Option<Certificate>,
    limits: Limits,
    routes: Router,
    mut stopped: watch::Receiver<()>,
) {
    let admission = Admission::new(limits);
    // Makes the services of the routes once, and not for each request.
    let routes = routes.with_state(());
    let unstopped = stopped.clone();
    let mut connections = JoinSet::new();
    loop {
        let (accepted, is_passed) = tokio::select! {
            accepted = listener.accept() => (accepted, false),
            Some(passed) = passed.recv() => (Ok(passed), true),
            Some(_) = connections.join_next() => continue,
            _ = stopped.changed() => break,
        };
        let (socket, from) = match accepted {
            Ok((_, from)) if is_passed && is_local(from.ip()) => continue,
            Ok(accepted) => accepted,
            Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => continue,
            Err(error) => {
                tracing::debug!(%error, "cannot accept a connection");
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let Some(permit) = admission.admit(from.ip()) else {
            tracing::debug!(%from, "refused a connection: there are too many");
            continue;
        };
        let connection = Connection {
            from,
            is_passed,
            permit,
            limits,
            routes: routes.clone(),
            stopped: unstopped.clone(),
        };
        connections.spawn(connection.serve(socket, certificate.clone()));
        // In a burst, requests that are there are read before their connections count as silent, and evicted ones close.
        yield_now().await;
    }
    drop(listener);
    while connections.join_next().await.is_some() {}
}
