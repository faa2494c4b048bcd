//! The pages, that of the node and that of a link: HTML, style and scripts, which the program contains.

pub mod gzip;

use axum::{
    Router,
    http::{HeaderMap, HeaderName, header},
    response::{IntoResponse, Response},
    routing::get,
};
use std::{collections::BTreeMap, sync::LazyLock};

/// Files of a folder, each as its path and its text.
macro_rules! assets {
    ($folder:literal: $($path:literal,)*) => {
        &[$(($path, include_str!(concat!("..", $folder, $path))),)*]
    };
}

const VARY: [(HeaderName, &str); 1] = [(header::VARY, "accept-encoding")];
const CSS: &str = "text/css; charset=utf-8";
const JAVASCRIPT: &str = "text/javascript; charset=utf-8";
const JSON: &str = "application/json";
const HTML: &str = "text/html; charset=utf-8";

const ASSETS: &[(&str, &str)] = assets!["":
    "/admin/admin.css",
    "/admin/admin.js",
    "/admin/copying.js",
    "/admin/health.js",
    "/admin/moderation.js",
    "/admin/profile.js",
    "/admin/qr-code.js",
    "/admin/recordings.js",
    "/admin/setup.js",
    "/admin/sharing.js",
    "/admin/video.js",
    "/channel/channel.js",
    "/channel/clicks.js",
    "/channel/clipboard.js",
    "/channel/dom.js",
    "/channel/link.js",
    "/chat/chat.css",
    "/chat/connection.js",
    "/chat/messages.js",
    "/chat/overlay.js",
    "/chat/panel.js",
    "/forest/relations.js",
    "/lang/ar.json",
    "/lang/de.json",
    "/lang/es.json",
    "/lang/fr.json",
    "/lang/language.js",
    "/lang/pt.json",
    "/lang/uk.json",
    "/lang/zh.json",
    "/page/chart.js",
    "/page/demo.js",
    "/page/feed.js",
    "/page/geometry.js",
    "/page/icons.css",
    "/page/learning.js",
    "/page/map.js",
    "/page/news.js",
    "/page/page.css",
    "/page/page.js",
    "/page/peer.js",
    "/page/picture.js",
    "/page/replay.js",
    "/page/svg.js",
    "/page/text.js",
    "/page/topics.js",
    "/page/watch.css",
    "/page/watch.js",
    "/page/way.js",
    "/studio/recorder.js",
    "/studio/sound.js",
    "/studio/studio.css",
    "/studio/studio.js",
    "/tab/channels.js",
    "/tab/feed.js",
    "/tab/hls-replay.js",
    "/tab/ladder.js",
    "/tab/load.js",
    "/tab/parts.js",
    "/tab/qualities.js",
    "/tab/queue.js",
    "/tab/replay.js",
    "/tab/sdp.js",
    "/tab/sharing.js",
    "/tab/show.js",
    "/tab/sockets.js",
    "/tab/timeline.js",
    "/tab/verifier.js",
    "/viewer/controls.js",
    "/viewer/lock-screen.js",
    "/viewer/outdated.js",
    "/viewer/recordings.js",
    "/viewer/refusal.js",
    "/viewer/share.js",
    "/viewer/status.js",
    "/viewer/storage.js",
    "/viewer/television.js",
    "/viewer/viewing.js",
];

/// The scripts that other sites embed, and what these import.
const PLAYER: &[(&str, &str)] = assets!["/player":
    "/player.js",
    "/player-backoff.js",
    "/player-buffer.js",
    "/player-clock.js",
    "/player-element.js",
    "/player-nodes.js",
    "/player-parts.js",
    "/player-playout.js",
    "/player-ticket.js",
];

/// The module with which tabs verify and remux; `web/verifier/build` makes it.
const VERIFIER: &[u8] = include_bytes!("../tab/verifier.wasm");
const VERIFIER_PATH: &str = "/tab/verifier.wasm";

/// All these files by their paths, compressed.
static GZIP: LazyLock<BTreeMap<&str, Vec<u8>>> = LazyLock::new(|| {
    let texts = ASSETS
        .iter()
        .chain(PLAYER)
        .map(|(path, text)| (*path, text.as_bytes()));
    let compressed = texts
        .chain([(VERIFIER_PATH, VERIFIER)])
        .filter_map(|(path, bytes)| Some((path, gzip::compress(bytes)?)));
    compressed.collect()
});

/// Lets the page load its own files and nothing else.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data: blob:; \
     media-src 'self' blob:; connect-src 'self'; frame-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// The same for the page of a link, which goes on at other nodes, and may stand in pages of these sites.
pub fn watch_policy(sites: &str) -> String {
    format!(
        "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; img-src 'self' data: blob:; media-src http: https: blob:; \
         connect-src http: https: ws: wss:; base-uri 'none'; form-action 'none'; frame-ancestors 'self'{sites}"
    )
}

/// The routes of the page's files, which are the same for every node.
pub fn routes<S: Clone + Send + Sync + 'static>() -> Router<S> {
    let index = get(|| async { page(include_str!("../page/index.html")) });
    files().route("/", index)
}

/// The page that tells a person of a refusal, with `{root}` and `{reason}` to fill in.
pub const REFUSAL: &str = include_str!("../viewer/refusal.html");
const WATCH: &str = include_str!("../page/watch.html");

/// The page on which viewers watch.
pub async fn watch(headers: HeaderMap) -> Response {
    compressed(&headers, WATCH.to_owned())
}

/// The same on a channel, with these tags in place of its title.
pub fn channel(headers: &HeaderMap, tags: &str) -> Response {
    compressed(
        headers,
        WATCH.replacen("<title>Live · Hamlet</title>", tags, 1),
    )
}

fn compressed(headers: &HeaderMap, html: String) -> Response {
    let gzip = gzip::is_accepted(headers)
        .then(|| gzip::compress(html.as_bytes()))
        .flatten();
    let encoding = gzip
        .is_some()
        .then_some([(header::CONTENT_ENCODING, "gzip")]);
    (VARY, encoding, page(gzip.unwrap_or(html.into_bytes()))).into_response()
}

/// The chat alone, for OBS's browser source.
pub async fn chat() -> impl IntoResponse {
    page(include_str!("../chat/overlay.html"))
}

/// The streamer's page.
pub async fn admin() -> impl IntoResponse {
    page(include_str!("../admin/admin.html"))
}

/// The page from which a browser publishes.
pub async fn studio() -> impl IntoResponse {
    page(include_str!("../studio/studio.html"))
}

/// The page of a link, and the files of all pages.
pub fn files<S: Clone + Send + Sync + 'static>() -> Router<S> {
    let pages = Router::new().route("/w", get(watch)).route(
        VERIFIER_PATH,
        get(async |headers| file(&headers, VERIFIER_PATH, "application/wasm", VERIFIER)),
    );
    serve(pages, ASSETS)
}

/// The files of the player.
pub fn player<S: Clone + Send + Sync + 'static>() -> Router<S> {
    serve(Router::new(), PLAYER)
}

fn serve<S: Clone + Send + Sync + 'static>(
    routes: Router<S>,
    files: &[(&'static str, &'static str)],
) -> Router<S> {
    files.iter().fold(routes, |routes, &(path, text)| {
        let kind = match path.rsplit('.').next() {
            Some("css") => CSS,
            Some("json") => JSON,
            _ => JAVASCRIPT,
        };
        routes.route(
            path,
            get(move |headers| async move { file(&headers, path, kind, text.as_bytes()) }),
        )
    })
}

/// Whether this is the path of a file of the page or of the player.
pub fn is_file(path: &str) -> bool {
    matches!(path, "/" | "/w" | VERIFIER_PATH)
        || ASSETS.iter().chain(PLAYER).any(|(its, _)| *its == path)
}

/// Whether only a browser that is about to watch requests it. A link's preview takes the page alone.
pub fn is_for_tabs(path: &str) -> bool {
    is_file(path) && (path.starts_with("/tab/") || path.starts_with("/player"))
}

fn file(headers: &HeaderMap, path: &str, kind: &'static str, bytes: &'static [u8]) -> Response {
    match gzip::is_accepted(headers).then(|| GZIP.get(path)).flatten() {
        Some(gzip) => (
            VARY,
            [(header::CONTENT_ENCODING, "gzip")],
            typed(kind, &gzip[..]),
        )
            .into_response(),
        None => (VARY, typed(kind, bytes)).into_response(),
    }
}

fn page(html: impl IntoResponse) -> impl IntoResponse {
    let headers = [
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::REFERRER_POLICY, "no-referrer"),
    ];
    (headers, typed(HTML, html))
}

fn typed(kind: &'static str, body: impl IntoResponse) -> impl IntoResponse {
    let headers = [
        (header::CONTENT_TYPE, kind),
        // The next program at this address may have another version.
        (header::CACHE_CONTROL, "no-cache"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    (headers, body)
}
