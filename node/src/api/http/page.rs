//! The pages, that of the node and that of a link: HTML, style and scripts, which the program contains.

use crate::config::Origin;
use axum::{
    Router,
    http::{HeaderMap, header},
    response::{IntoResponse, Response},
    routing::get,
};
use flate2::{Compression, write::GzEncoder};
use std::{io::Write, sync::LazyLock};

/// A file of the page.
struct Asset {
    path: &'static str,
    kind: &'static str,
    text: &'static str,
}

macro_rules! asset {
    ($path:literal, $kind:expr, $file:literal) => {
        Asset {
            path: $path,
            kind: $kind,
            text: include_str!(concat!("../../../web/page/", $file)),
        }
    };
}

const JAVASCRIPT: &str = "text/javascript; charset=utf-8";
const HTML: &str = "text/html; charset=utf-8";

const ASSETS: [Asset; 33] = [
    asset!("/page/page.css", "text/css; charset=utf-8", "page.css"),
    asset!("/page/chart.js", JAVASCRIPT, "chart.js"),
    asset!("/page/demo.js", JAVASCRIPT, "demo.js"),
    asset!("/page/feed.js", JAVASCRIPT, "feed.js"),
    asset!("/page/geometry.js", JAVASCRIPT, "geometry.js"),
    asset!("/page/learning.js", JAVASCRIPT, "learning.js"),
    asset!("/page/map.js", JAVASCRIPT, "map.js"),
    asset!("/page/page.js", JAVASCRIPT, "page.js"),
    asset!("/page/peer.js", JAVASCRIPT, "peer.js"),
    asset!("/page/picture.js", JAVASCRIPT, "picture.js"),
    asset!("/page/news.js", JAVASCRIPT, "news.js"),
    asset!("/page/replay.js", JAVASCRIPT, "replay.js"),
    asset!("/page/svg.js", JAVASCRIPT, "svg.js"),
    asset!("/page/text.js", JAVASCRIPT, "text.js"),
    asset!("/page/topics.js", JAVASCRIPT, "topics.js"),
    asset!("/page/watch.css", "text/css; charset=utf-8", "watch.css"),
    asset!("/page/watch.js", JAVASCRIPT, "watch.js"),
    asset!("/page/way.js", JAVASCRIPT, "way.js"),
    asset!("/studio/recorder.js", JAVASCRIPT, "../studio/recorder.js"),
    asset!(
        "/studio/studio.css",
        "text/css; charset=utf-8",
        "../studio/studio.css"
    ),
    asset!("/studio/studio.js", JAVASCRIPT, "../studio/studio.js"),
    asset!("/tab/ladder.js", JAVASCRIPT, "../tab/ladder.js"),
    asset!("/tab/qualities.js", JAVASCRIPT, "../tab/qualities.js"),
    asset!("/tab/queue.js", JAVASCRIPT, "../tab/queue.js"),
    asset!("/tab/replay.js", JAVASCRIPT, "../tab/replay.js"),
    asset!("/tab/show.js", JAVASCRIPT, "../tab/show.js"),
    asset!("/tab/timeline.js", JAVASCRIPT, "../tab/timeline.js"),
    asset!("/tab/channels.js", JAVASCRIPT, "../tab/channels.js"),
    asset!("/tab/feed.js", JAVASCRIPT, "../tab/feed.js"),
    asset!("/tab/load.js", JAVASCRIPT, "../tab/load.js"),
    asset!("/tab/sharing.js", JAVASCRIPT, "../tab/sharing.js"),
    asset!("/tab/sockets.js", JAVASCRIPT, "../tab/sockets.js"),
    asset!("/tab/verifier.js", JAVASCRIPT, "../tab/verifier.js"),
];

/// The module with which tabs verify and remux; `web/verifier/build` makes it.
const VERIFIER: &[u8] = include_bytes!("../../../web/tab/verifier.wasm");
const VERIFIER_PATH: &str = "/tab/verifier.wasm";
static VERIFIER_GZIP: LazyLock<Option<Vec<u8>>> = LazyLock::new(|| {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder
        .write_all(VERIFIER)
        .and_then(|()| encoder.finish())
        .ok()
});

/// Lets the page load its own files and nothing else.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; \
     media-src 'self' blob:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// The same for the page of a link, which goes on at other nodes, and may stand in pages of these sites.
pub(super) fn watch_policy(sites: &[Origin]) -> String {
    let sites: String = sites.iter().map(|site| format!(" {site}")).collect();
    format!(
        "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; img-src data:; media-src http: https: blob:; \
         connect-src http: https: ws: wss:; base-uri 'none'; form-action 'none'; frame-ancestors 'self'{sites}"
    )
}

/// The routes of the page's files, which are the same for every node.
pub fn routes<S: Clone + Send + Sync + 'static>() -> Router<S> {
    let page = get(|| async { reply(HTML, include_str!("../../../web/page/index.html")) });
    files().route("/", page)
}

const WATCH: &str = include_str!("../../../web/page/watch.html");

/// The page on which viewers watch.
pub(super) async fn watch() -> impl IntoResponse {
    reply(HTML, WATCH)
}

/// The same on a public channel at this site. It names the playlist for clients that run no scripts, such as yt-dlp.
pub(super) fn channel(site: &Origin) -> Response {
    let video = format!(r#"<meta property="og:video" content="{site}/hls/live.m3u8"></head>"#);
    reply(HTML, WATCH.replacen("</head>", &video, 1)).into_response()
}

/// The page from which a browser publishes.
pub(super) async fn studio() -> impl IntoResponse {
    reply(HTML, include_str!("../../../web/studio/studio.html"))
}

/// The page of a link, and the files of all pages.
pub(super) fn files<S: Clone + Send + Sync + 'static>() -> Router<S> {
    let pages = Router::new()
        .route("/w", get(watch))
        .route(VERIFIER_PATH, get(verifier));
    ASSETS.iter().fold(pages, |routes, asset| {
        routes.route(asset.path, get(|| async { reply(asset.kind, asset.text) }))
    })
}

/// Whether this is the path of a file of the page or of the player.
pub fn is_file(path: &str) -> bool {
    matches!(
        path,
        "/" | "/w"
            | VERIFIER_PATH
            | "/player.js"
            | "/player-backoff.js"
            | "/player-buffer.js"
            | "/player-nodes.js"
            | "/player-element.js"
    ) || ASSETS.iter().any(|asset| asset.path == path)
}

async fn verifier(headers: HeaderMap) -> Response {
    let accepted = headers
        .get(header::ACCEPT_ENCODING)
        .and_then(|it| it.to_str().ok());
    let takes_gzip = accepted.is_some_and(|all| all.split(',').any(|one| one.trim() == "gzip"));
    let (kind, vary) = ("application/wasm", [(header::VARY, "accept-encoding")]);
    match VERIFIER_GZIP.as_deref().filter(|_| takes_gzip) {
        Some(gzip) => (
            vary,
            [(header::CONTENT_ENCODING, "gzip")],
            reply(kind, gzip),
        )
            .into_response(),
        None => (vary, reply(kind, VERIFIER)).into_response(),
    }
}

fn reply(kind: &'static str, body: impl IntoResponse) -> impl IntoResponse {
    let headers = [
        (header::CONTENT_TYPE, kind),
        // The next program at this address may have another version.
        (header::CACHE_CONTROL, "no-cache"),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::REFERRER_POLICY, "no-referrer"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    (headers, body)
}
