//! Keeps other web pages and strangers out.
//!
//! Any web page that a browser on this machine shows can send requests to a loopback port. Three headers tell them apart: `Host` must name
//! this node (a stranger's name may point to 127.0.0.1), and `Origin` and `Sec-Fetch-Site`, which only browsers send, must name the node's
//! own page.
//!
//! A loopback address is not the owner: other accounts and reverse proxies reach it too. So without the token only a stream that is no secret
//! and the node's figures can be read there, and no topic. On any other address the node does not know its own names, and every request needs
//! the token. The page's own files and the health checks never do. Players cannot send headers, so a `GET` may have the token in its address: `?token=…`. With a ticket there,
//! `?ticket=…`, a request gets as far as the stream, where the ticket is checked, and nowhere else. It may come from any
//! page, as may one for the page of a link: people click links elsewhere, and go on watching at other nodes.

use crate::{
    access::{Guarded, Token, bearer, unauthorized},
    people::NoRoute,
    plain::{self, Exposed},
    proxy::is_forwarded,
};
use axum::{
    Extension, Json,
    body::Body,
    extract::{Request, State},
    http::{
        HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri, header, uri::PathAndQuery,
    },
    middleware::Next,
    response::{IntoResponse, Redirect, Response},
};
use futures::StreamExt;
use hamlet_base::error::{Failure, Kind};
use hamlet_overlay::cluster::command::MAX_NOTE_BYTES;
use hamlet_peer::config::{Origin, Visitors};
use hamlet_topics::replica::MAX_WRITE_BYTES;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use std::{future::ready, net::SocketAddr, sync::Arc, time::Duration};
use tokio::time::timeout;

/// On a public channel's port this route needs no ticket, nor does the playlist of a recording.
pub const PLAYLIST: &str = "/hls/live.m3u8";
/// The beginning of the paths of recordings, and the name of their playlists.
pub const RECORDINGS: &str = "/hls/shows/";
pub const RECORDING_PLAYLIST: &str = "index.m3u8";
/// What else everybody may download there, beside the files of pages.
pub const CHANNEL_DOWNLOADS: [&str; 7] = [
    "/about.json",
    "/admin",
    "/channel.json",
    "/chat",
    "/embed",
    "/picture",
    "/studio",
];
/// The longest body of most requests, in bytes.
const BODY_BYTES_MAX: usize = 16 << 10;
/// The longest body with models of the user's own: two of 65,536 parameters, each as twenty characters, and some room.
const MODELS_BYTES_MAX: usize = 4 << 20;
/// How long a body with a limit may take to arrive: this, and the time for the longest one at [`BODY_BYTES_PER_S`].
const BODY_TIMEOUT: Duration = Duration::from_secs(30);
const BODY_BYTES_PER_S: usize = 16 << 10;
/// How long to go on reading a body that is too long: a client that is still sending would not see the answer.
const LINGER: Duration = Duration::from_secs(2);
/// How many seconds browsers may remember what a site may do.
const PREFLIGHT_S: &str = "600";

#[derive(Clone, Debug)]
pub struct Guard {
    pub address: SocketAddr,
    pub token: Option<Token>,
}

/// The token from a request's address. Addresses in the answer need it too.
#[derive(Clone, Debug)]
pub struct TokenInAddress(pub String);

pub(super) async fn guard(State(guard): State<Guard>, request: Request, next: Next) -> Response {
    let guarded = guard.token.as_ref().map(|token| token.guarded.clone());
    let guarded = guarded.unwrap_or_default();
    let path = request.uri().path();
    if is_preflight(&request) && (has_ticket(request.uri()) || announces_ticket(&request)) {
        return preflight(&request);
    }
    if path == "/w" || has_ticket(request.uri()) && takes_tickets(request.method(), path) {
        return guard.admit_viewer(&guarded, request, next).await;
    }
    let from = match sender(request.headers(), guard.address, &guarded.visitors) {
        Ok(from) => from,
        Err(error) => return refused(error),
    };
    let Some(site) = from else {
        return guard.admit(&guarded, request, next).await;
    };
    if !is_for_sites(request.uri().path()) {
        return refused(format!("pages of {site} may only play streams"));
    }
    let mut response = match *request.method() {
        Method::GET | Method::HEAD => guard.admit(&guarded, request, next).await,
        // A browser's preflight request.
        Method::OPTIONS => StatusCode::NO_CONTENT.into_response(),
        _ => return refused(format!("pages of {site} may only read")),
    };
    share_with(site, response.headers_mut());
    response
}

/// The guard of a channel's port, where no token holds: it opens the pages, and what a ticket shows.
pub(super) async fn for_viewers(
    State(sites): State<Arc<[Origin]>>,
    request: Request,
    next: Next,
) -> Response {
    let path = request.uri().path();
    if let Some(page) = path
        .strip_suffix('/')
        .filter(|it| CHANNEL_DOWNLOADS.contains(it))
    {
        // Relative, since a reverse proxy may have stripped its own path.
        return Redirect::temporary(&format!("..{page}")).into_response();
    }
    if is_preflight(&request) {
        return preflight(&request);
    }
    let embedding = match path {
        // It has nothing to click that another site could abuse.
        "/embed" if sites.is_empty() => Some(" *".to_owned()),
        "/" | "/w" | "/embed" | "/chat" if request.method() != Method::POST => {
            Some(ancestors(&sites))
        }
        _ => None,
    };
    let is_open = hamlet_web::is_file(path)
        || CHANNEL_DOWNLOADS.contains(&path)
        || matches!(
            path,
            "/admin.json" | "/admin.key" | "/download" | "/studio.ws"
        );
    let is_playlist = path == PLAYLIST || is_playlist_of_recording(path);
    let is_stream =
        (has_ticket(request.uri()) || is_playlist) && takes_tickets(request.method(), path);
    if !is_open && !is_stream {
        let failure = Failure::new(
            Kind::Refused,
            "this port serves only the channel's viewers; its page is at /, and a reverse proxy has to strip its own path",
        );
        return (Extension(NoRoute), failure).into_response();
    }
    let site = origin(&request).filter(|_| is_stream || path == "/chat");
    // The only other body is the streamer's picture, which is read after its key is checked.
    let request = match *request.method() {
        Method::POST => bounded(request).await,
        _ => Ok(request),
    };
    let mut response = match request {
        Ok(request) => next.run(request).await,
        Err(refusal) => refusal,
    };
    open_to_sites(response.headers_mut(), embedding, site);
    response
}

/// Whether a browser asks if another site's page may fetch what a ticket opens.
fn is_preflight(request: &Request) -> bool {
    let path = request.uri().path();
    request.method() == Method::OPTIONS && (takes_tickets(&Method::GET, path) || path == "/chat")
}

/// Whether a preflight request says that a ticket is to come in a header.
fn announces_ticket(request: &Request) -> bool {
    let names = request
        .headers()
        .get(header::ACCESS_CONTROL_REQUEST_HEADERS);
    names.is_some_and(|it| it.to_str().is_ok_and(|it| it.contains("x-hamlet-ticket")))
}

/// Any site may: the ticket is checked with the request itself.
fn preflight(request: &Request) -> Response {
    let mut response = StatusCode::NO_CONTENT.into_response();
    open_to_sites(response.headers_mut(), None, origin(request));
    response
}

/// The site whose page has sent a request.
fn origin(request: &Request) -> Option<Origin> {
    request
        .headers()
        .get(header::ORIGIN)?
        .to_str()
        .ok()?
        .parse()
        .ok()
}

/// These sites as sources of `frame-ancestors`.
fn ancestors(sites: &[Origin]) -> String {
    sites.iter().map(|site| format!(" {site}")).collect()
}

/// Lets these sites embed a page for viewers, or else this site read the response.
fn open_to_sites(headers: &mut HeaderMap, embedding: Option<String>, site: Option<Origin>) {
    if let Some(policy) = embedding.and_then(|sites| hamlet_web::watch_policy(&sites).parse().ok())
    {
        headers.insert(header::CONTENT_SECURITY_POLICY, policy);
    } else if let Some(site) = site {
        share_with(site, headers);
    }
}

impl Guard {
    /// Lets in a request for the page of a link, or with a ticket, wherever it comes from.
    async fn admit_viewer(&self, guarded: &Guarded, request: Request, next: Next) -> Response {
        let (site, is_page) = (origin(&request), request.uri().path() == "/w");
        let mut response = self.admit(guarded, request, next).await;
        open_to_sites(
            response.headers_mut(),
            is_page.then(|| ancestors(&guarded.visitors.origins)),
            site,
        );
        response
    }

    /// Lets a request in if it has the token where it needs one, and its body is not too long.
    async fn admit(&self, guarded: &Guarded, mut request: Request, next: Next) -> Response {
        take_token(&mut request);
        let (path, headers) = (request.uri().path(), request.headers());
        let has_ticket = has_ticket(request.uri());
        if has_ticket && !takes_tickets(request.method(), path) {
            return refused("a link to watch opens its stream and nothing else".to_owned());
        }
        let token = self.token.as_ref();
        let is_player = is_for_sites(path) && token.is_some_and(|it| it.admits_player(headers));
        if request.extensions().get::<Exposed>().is_some() {
            if guarded.is_private_channel && (has_ticket || is_player) {
                return plain::refusal_of_link().into_response();
            }
            if bearer(headers).is_some() && !is_player {
                return plain::refusal("the node's token").into_response();
            }
        }
        let is_open = self.address.ip().is_loopback()
            && !is_forwarded(headers)
            && !guarded.is_all
            && !(guarded.has_topics && is_of_topics(path));
        let has_secret = has_ticket || is_player || Token::is_carried(token, headers);
        if is_open || has_secret || hamlet_web::is_file(path) {
            return match bounded(request).await {
                Ok(request) => next.run(request).await,
                Err(refusal) => refusal,
            };
        }
        if matches!(path, "/healthz" | "/readyz") {
            // The text names peers and streams.
            return next.run(request).await.status().into_response();
        }
        unauthorized(
            "this node needs a token: open a link that `hamlet status` prints, or send the one in the file `token` of its data folder",
        )
    }
}

fn is_of_topics(path: &str) -> bool {
    ["/api/v1/topics", "/api/v1/pipes", "/v1/stream"]
        .iter()
        .any(|part| path.starts_with(part))
}

fn refused(error: String) -> Response {
    tracing::warn!("refused a request: {error}");
    let failure = Failure::new(Kind::Refused, error);
    (StatusCode::FORBIDDEN, Json(failure)).into_response()
}

/// Whether this path is for playing streams.
fn is_for_sites(path: &str) -> bool {
    ["/player", "/live.", "/hls/"]
        .iter()
        .any(|part| path.starts_with(part))
}

/// Lets browsers hand a response to the pages of a site.
fn share_with(site: Origin, headers: &mut HeaderMap) {
    let Ok(site) = HeaderValue::from_str(&site.to_string()) else {
        return;
    };
    let fixed = |text| HeaderValue::from_static(text);
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, site);
    headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, fixed("GET, HEAD"));
    headers.insert(
        header::ACCESS_CONTROL_ALLOW_HEADERS,
        fixed("authorization, content-type, range, x-hamlet-ticket"),
    );
    let exposed = headers.entry(header::ACCESS_CONTROL_EXPOSE_HEADERS);
    exposed.or_insert(fixed("*"));
    headers.insert(header::ACCESS_CONTROL_MAX_AGE, fixed(PREFLIGHT_S));
    // Without this, browsers keep public sites from a node in a private network.
    let private = HeaderName::from_static("access-control-allow-private-network");
    headers.insert(private, fixed("true"));
    headers.append(header::VARY, fixed("origin"));
}

/// The longest body; what is published has no limit.
fn body_bytes_max(path: &str) -> Option<usize> {
    if path.starts_with("/v1/stream/") {
        return Some(MAX_WRITE_BYTES);
    }
    if path.starts_with("/api/v1/topics") {
        // In JSON records are longer.
        return Some(4 * MAX_WRITE_BYTES);
    }
    if let Some("new" | "carry" | "steps") = path.strip_prefix("/api/v1/learning/") {
        return Some(MODELS_BYTES_MAX);
    }
    match path.rsplit('/').next() {
        Some("publish") => None,
        Some("notes") => Some(MAX_NOTE_BYTES),
        _ => Some(BODY_BYTES_MAX),
    }
}

/// The request with its whole body, if that is neither too long nor too slow.
async fn bounded(request: Request) -> Result<Request, Response> {
    let Some(limit) = body_bytes_max(request.uri().path()) else {
        return Ok(request);
    };
    let (parts, mut body) = request.into_parts();
    let allowed = BODY_TIMEOUT + Duration::from_secs((limit / BODY_BYTES_PER_S) as u64);
    let Ok(collected) = timeout(allowed, Limited::new(&mut body, limit).collect()).await else {
        let error = format!("the body did not arrive within {} s", allowed.as_secs());
        let failure = Failure::new(Kind::Input, error);
        return Err((StatusCode::REQUEST_TIMEOUT, Json(failure)).into_response());
    };
    let error = match collected {
        Ok(whole) => return Ok(Request::from_parts(parts, Body::from(whole.to_bytes()))),
        Err(error) => error,
    };
    if !error.is::<LengthLimitError>() {
        let failure = Failure::new(Kind::Input, format!("the body is incomplete: {error}"));
        return Err((StatusCode::BAD_REQUEST, Json(failure)).into_response());
    }
    let _ = timeout(LINGER, body.into_data_stream().for_each(|_| ready(()))).await;
    let path = parts.uri.path();
    let failure = Failure::new(
        Kind::Failed,
        format!("the body is too long: {path} takes at most {limit} bytes"),
    );
    Err((StatusCode::PAYLOAD_TOO_LARGE, Json(failure)).into_response())
}

/// Whether a ticket may be shown there.
pub fn takes_tickets(method: &Method, path: &str) -> bool {
    matches!(*method, Method::GET | Method::HEAD)
        && (matches!(
            path,
            "/live.mp4" | "/live.json" | "/live.ws" | "/chat.ws" | "/replay"
        ) || path.starts_with("/hls/"))
}

pub fn is_playlist_of_recording(path: &str) -> bool {
    path.starts_with(RECORDINGS) && path.ends_with(RECORDING_PLAYLIST)
}

/// Whether there is a ticket in an address.
pub fn has_ticket(uri: &Uri) -> bool {
    let mut parts = uri.query().unwrap_or_default().split('&');
    parts.any(|part| part.starts_with("ticket="))
}

/// Moves the token of a `GET` from its address, if it is there, to the header.
fn take_token(request: &mut Request) {
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        return;
    }
    let Some((token, uri)) = without_token(request.uri()) else {
        return;
    };
    if let Ok(value) = HeaderValue::from_str(&format!("Bearer {token}")) {
        request.headers_mut().insert(header::AUTHORIZATION, value);
    }
    *request.uri_mut() = uri;
    request.extensions_mut().insert(TokenInAddress(token));
}

/// The token in an address, and the address without it.
fn without_token(uri: &Uri) -> Option<(String, Uri)> {
    let query = uri.query()?;
    let token = query
        .split('&')
        .find_map(|one| one.strip_prefix("token="))?;
    let rest: Vec<&str> = query
        .split('&')
        .filter(|one| !one.starts_with("token="))
        .collect();
    let path = match rest.is_empty() {
        true => uri.path().to_owned(),
        false => format!("{}?{}", uri.path(), rest.join("&")),
    };
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(path.parse::<PathAndQuery>().ok()?);
    Some((token.to_owned(), Uri::from_parts(parts).ok()?))
}

/// Checks that a request was not sent by another web page.
///
/// # Errors
/// Says what is wrong with the request.
pub fn check(headers: &HeaderMap, address: SocketAddr) -> Result<(), String> {
    sender(headers, address, &Visitors::default()).map(drop)
}

/// The allowed site whose page sent a request; `None` for programs and the node's own pages.
fn sender(
    headers: &HeaderMap,
    address: SocketAddr,
    visitors: &Visitors,
) -> Result<Option<Origin>, String> {
    let port = address.port();
    let text = |name: header::HeaderName| -> Result<Option<&str>, String> {
        let mut values = headers.get_all(&name).iter();
        match (values.next(), values.next()) {
            (None, _) => Ok(None),
            (Some(value), None) => value
                .to_str()
                .map(Some)
                .map_err(|_| format!("the header {name} is not text")),
            (Some(_), Some(_)) => Err(format!("the header {name} comes twice")),
        }
    };
    let host = text(header::HOST)?.unwrap_or_default();
    let names = match address.ip().is_loopback() {
        true => vec![
            address.to_string(),
            format!("127.0.0.1:{port}"),
            format!("localhost:{port}"),
            format!("[::1]:{port}"),
        ],
        // Any name will do, but the page must come from the same.
        false => vec![host.to_owned()],
    };
    let is_named = |host: &str| visitors.hosts.iter().any(|name| name.is(host));
    let is_ours = |host: &str| names.iter().any(|ours| host.eq_ignore_ascii_case(ours));
    if !is_ours(host) && !is_named(host) {
        return Err(format!(
            "the request is for host {host:?}, but this is http://{address}; if that is a name of this node, allow it with --allow-host"
        ));
    }
    let is_own = |origin: &str| {
        let plain = origin.strip_prefix("http://");
        let secure = origin.strip_prefix("https://");
        // A reverse proxy may speak TLS in front of a node that is reached over the network, or by a name.
        plain.is_some_and(is_ours)
            || secure.is_some_and(|host| !address.ip().is_loopback() && is_ours(host))
            || plain.or(secure).is_some_and(is_named)
    };
    match text(header::ORIGIN)? {
        Some(origin) if !is_own(origin) => {
            let site = visitors.origins.iter().find(|site| site.is(origin));
            return site.cloned().map(Some).ok_or_else(|| {
                format!("the request comes from a web page of {origin:?}; allow that site to play streams with --allow-origin")
            });
        }
        _ => {}
    }
    let site = text(header::HeaderName::from_static("sec-fetch-site"))?;
    match site {
        None | Some("none" | "same-origin") => Ok(None),
        Some(site) => Err(format!("the request comes from another web page ({site})")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{Router, middleware, routing::any};
    use hamlet_overlay::network::admission::Admission;
    use hamlet_peer::{
        config::{ConfigFile, Overrides, Settings},
        storage::data::Folder,
    };
    use std::path::Path;
    use tower::ServiceExt;

    #[tokio::test(start_paused = true)]
    async fn a_body_that_stalls_times_out_unless_it_is_published() {
        let stalled = |path| {
            let body = Body::from_stream(futures::stream::pending::<std::io::Result<Vec<u8>>>());
            let request = Request::post(path).body(body).unwrap();
            timeout(Duration::from_secs(60), bounded(request))
        };
        let refusal = stalled("/").await.unwrap().unwrap_err();
        assert_eq!(refusal.status(), StatusCode::REQUEST_TIMEOUT);
        assert!(stalled("/publish").await.unwrap().is_ok());
    }

    fn passes(address: &str, headers: &[(&'static str, &'static str)]) -> bool {
        let mut map = HeaderMap::new();
        for (name, value) in headers {
            map.append(*name, HeaderValue::from_static(value));
        }
        check(&map, address.parse().unwrap()).is_ok()
    }

    #[test]
    fn on_loopback_only_programs_and_the_nodes_own_pages_pass() {
        let passes = |headers: &[_]| passes("127.0.0.1:8420", headers);
        let (host, name) = (("host", "127.0.0.1:8420"), ("host", "LOCALHOST:8420"));
        let origin = ("origin", "http://localhost:8420");
        assert!(passes(&[host]) && passes(&[name]) && passes(&[name, origin]));
        assert!(passes(&[name, origin, ("sec-fetch-site", "same-origin")]));
        assert!(passes(&[name, ("sec-fetch-site", "none")]));

        assert!(!passes(&[]));
        for other in ["evil.example:8420", "127.0.0.1:8421", "127.0.0.1"] {
            assert!(!passes(&[("host", other)]), "{other}");
        }
        assert!(!passes(&[host, ("host", "evil.example")]));
        for other in [
            "http://evil.example",
            "null",
            "http://localhost:3000",
            "https://127.0.0.1:8420",
        ] {
            assert!(!passes(&[host, ("origin", other)]), "{other}");
        }
        for site in ["cross-site", "same-site", "CROSS-SITE", ""] {
            assert!(!passes(&[host, ("sec-fetch-site", site)]), "{site}");
        }
    }

    #[test]
    fn over_the_network_any_name_will_do_and_pages_of_others_will_not() {
        let passes = |headers: &[_]| passes("0.0.0.0:8420", headers);
        let host = ("host", "node.example:8420");
        assert!(passes(&[host]));
        assert!(passes(&[host, ("origin", "http://node.example:8420")]));
        assert!(passes(&[host, ("origin", "https://node.example:8420")]));
        assert!(!passes(&[host, ("origin", "http://evil.example")]));
        assert!(!passes(&[host, ("sec-fetch-site", "cross-site")]));
    }

    #[test]
    fn a_token_in_the_address_is_taken_out_of_it() {
        let take = |uri: &str| {
            let taken = without_token(&uri.parse().unwrap());
            taken.map(|(token, uri)| (token, uri.to_string()))
        };
        let taken = |token: &str, uri: &str| Some((token.to_owned(), uri.to_owned()));
        assert_eq!(take("/live.ts?token=abc"), taken("abc", "/live.ts"));
        assert_eq!(
            take("/live.ts?stream=1&token=abc&x=y"),
            taken("abc", "/live.ts?stream=1&x=y")
        );
        assert_eq!(take("/live.ts?stream=1"), None);
    }

    /// A router with a page, a stream, figures and something to write.
    async fn ask(visitors: &str, request: &str) -> Response {
        ask_in(&Admission::Open, visitors, request).await
    }

    /// In the request, `PLAYERS` stands for the players' token.
    async fn ask_in(admission: &Admission, visitors: &str, request: &str) -> Response {
        let file = ConfigFile::parse(Path::new("f"), visitors).unwrap();
        let settings = Settings::resolve(&Overrides::default(), file);
        let folder = tempfile::tempdir().unwrap();
        hamlet_peer::storage::data::write_private(
            &folder.path().join("token"),
            "secretsecretsecret",
            true,
        )
        .unwrap();
        let token = Token::of(&Folder::at(folder.path()), &settings, admission, false).unwrap();
        let request = request.replace("&PLAYERS", &token.open_stream(""));
        let guard = Guard {
            address: settings.http,
            token: Some(token),
        };
        let routes = Router::new()
            .route("/", any(|| async { "page" }))
            .route("/live.mp4", any(|| async { "stream" }))
            .route("/healthz", any(|| async { "why" }))
            .route("/api/v1/topics", any(|| async { "topics" }))
            .route("/api/v1/status", any(|| async { "figures" }))
            .layer(middleware::from_fn_with_state(guard, super::guard));
        let mut lines = request.lines();
        let (method, path) = lines.next().unwrap().split_once(' ').unwrap();
        let mut request = Request::builder().method(method).uri(path);
        for line in lines {
            let (name, value) = line.split_once(": ").unwrap();
            request = request.header(name, value);
        }
        routes
            .oneshot(request.body(Body::empty()).unwrap())
            .await
            .unwrap()
    }

    #[tokio::test]
    async fn a_site_that_is_allowed_may_play_and_nothing_else() {
        let allowed = "allow_origin = [\"https://my.site\"]";
        let from = "Host: localhost:8420\nOrigin: https://my.site\nSec-Fetch-Site: cross-site";
        let asked =
            async |visitors: &str, what: &str| ask(visitors, &format!("{what}\n{from}")).await;
        let allow = "access-control-allow-origin";
        let played = asked(allowed, "GET /live.mp4").await;
        assert_eq!(played.status(), 200);
        assert_eq!(played.headers()[allow], "https://my.site");
        assert_eq!(played.headers()["vary"], "origin");
        let preflight = asked(allowed, "OPTIONS /live.mp4").await;
        assert_eq!(preflight.status(), 204);
        let methods = &preflight.headers()["access-control-allow-methods"];
        assert_eq!(methods, "GET, HEAD");
        for what in [
            "POST /live.mp4",
            "GET /api/v1/status",
            "OPTIONS /api/v1/status",
            "GET /",
        ] {
            let refused = asked(allowed, what).await;
            assert_eq!(refused.status(), 403, "{what}");
            assert!(!refused.headers().contains_key(allow));
        }
        assert_eq!(asked("", "GET /live.mp4").await.status(), 403);
        let other = "allow_origin = [\"https://other.site\"]";
        assert_eq!(asked(other, "GET /live.mp4").await.status(), 403);
        // A site needs the token like everybody else, and can read that it does.
        let both = format!("require_token = true\n{allowed}");
        let lacking = asked(&both, "GET /live.mp4").await;
        assert_eq!(lacking.status(), 401);
        assert!(lacking.headers().contains_key(allow));
        let carried = asked(&both, "GET /live.mp4?token=secretsecretsecret").await;
        assert_eq!(carried.status(), 200);
    }

    #[tokio::test]
    async fn behind_a_proxy_requests_need_the_token() {
        let status = async |visitors: &str, request: &str| ask(visitors, request).await.status();
        let figures = "GET /api/v1/status\nHost: 127.0.0.1:8420";
        let token = "\nAuthorization: Bearer secretsecretsecret";
        let page = "GET /\nHost: 127.0.0.1:8420";
        let (set, allowed) = ("require_token = true", "allow_host = [\"tv.example.org\"]");
        assert_eq!(status("", figures).await, 200);
        let forwarded = format!("{figures}\nX-Forwarded-For: 203.0.113.9");
        for (visitors, request) in [(set, figures), (allowed, figures), ("", &forwarded)] {
            assert_eq!(status(visitors, request).await, 401, "{visitors}");
            assert_eq!(status(visitors, &format!("{request}{token}")).await, 200);
            assert_eq!(status(visitors, page).await, 200);
        }
        let named = format!(
            "GET /api/v1/status\nHost: tv.example.org\nOrigin: https://tv.example.org{token}"
        );
        assert_eq!(status("", &named).await, 403);
        assert_eq!(status(allowed, &named).await, 200);
        // Some proxies name the node's own address instead.
        let renamed = named.replace("Host: tv.example.org", "Host: 127.0.0.1:8420");
        assert_eq!(status(allowed, &renamed).await, 200);
    }

    #[tokio::test]
    async fn at_a_loopback_address_what_is_private_needs_a_secret() {
        let invited = Admission::Invitation { by: Vec::new() };
        for (admission, path, status, body) in [
            (&invited, "/live.mp4", 401, None),
            (&invited, "/api/v1/status", 401, None),
            (&invited, "/", 200, Some("page")),
            (&invited, "/healthz", 200, Some("")),
            (
                &invited,
                "/healthz?token=secretsecretsecret",
                200,
                Some("why"),
            ),
            (&invited, "/live.mp4?stream=1&PLAYERS", 200, Some("stream")),
            (&invited, "/api/v1/status?stream=1&PLAYERS", 401, None),
            (&Admission::Closed, "/api/v1/topics", 401, None),
            (
                &Admission::Closed,
                "/api/v1/topics?token=secretsecretsecret",
                200,
                None,
            ),
            (&Admission::Closed, "/live.mp4", 200, None),
        ] {
            let answer = ask_in(admission, "", &format!("GET {path}\nHost: 127.0.0.1:8420")).await;
            assert_eq!(answer.status(), status, "{path}");
            let bytes = answer.into_body().collect().await.unwrap().to_bytes();
            assert!(body.is_none_or(|it| bytes == it), "{path}");
        }
    }
}
