//! Hamlet's tabs beside those of p2p-media-loader with hls.js.

use super::show::{Show, from_peers, playing, states};
use crate::support::{
    benchmark::target,
    tools::{npm_packages, tool},
    town::{free_ports, wait},
    viewer::SMALL,
    wall_clock::{now, since},
};
use axum::{Router, http::Uri, response::IntoResponse};
use std::{fs, path::PathBuf, process::Command, time::Duration};
use tokio::{net::TcpListener, time::sleep};

const PACKAGES: [&str; 4] = [
    "p2p-media-loader-hlsjs@5.1.0",
    "p2p-media-loader-core@5.1.0",
    "hls.js@1.7.5",
    "bittorrent-tracker@11.2.3",
];
const TRACKER: &str = "const { default: Server } = await import('bittorrent-tracker/server');
    new Server({ udp: false, http: false, ws: true, stats: false }).listen(process.argv[1], '127.0.0.1')";
/// Segments of 1 s, of which it stays three behind: with its defaults it shares nothing at such a delay.
const HLS: &str = "-c copy -f hls -hls_time 1 -hls_list_size 12 -hls_flags delete_segments+program_date_time+temp_file";
const PAGE: &str = r#"<!doctype html><video id="video" muted autoplay></video>
<script src="node_modules/hls.js/dist/hls.min.js"></script>
<script type="importmap">
    { "imports": {
        "p2p-media-loader-core": "./node_modules/p2p-media-loader-core/dist/p2p-media-loader-core-hls.es.min.js",
        "p2p-media-loader-core/hls": "./node_modules/p2p-media-loader-core/dist/p2p-media-loader-core-hls.es.min.js"
    } }
</script>
<script type="module">
    import { HlsJsP2PEngine } from './node_modules/p2p-media-loader-hlsjs/dist/p2p-media-loader-hlsjs.es.min.js';
    const sharing = { from_peers_bytes: 0, from_node_bytes: 0 };
    const core = { announceTrackers: [location.hash.slice(1)], rtcConfig: { iceServers: [] }, urgentBufferThreshold: 1 };
    const hls = new (HlsJsP2PEngine.injectMixin(Hls))({ enableWorker: false, liveSyncDurationCount: 3, p2p: { core } });
    hls.p2pEngine.addEventListener('onChunkDownloaded', (bytes, source) => {
        sharing[source === 'p2p' ? 'from_peers_bytes' : 'from_node_bytes'] += bytes;
    });
    hls.attachMedia(video);
    hls.loadSource('live.m3u8');
    const frames = () => video.getVideoPlaybackQuality().totalVideoFrames;
    window.player = { state: () => ({ state: 'playing', frames: frames(), live_delay_ms: Date.now() - hls.playingDate, sharing }) };
</script>"#;

/// Serves the files of the first of these folders that has them. Returns the port.
async fn serve(folders: [PathBuf; 2]) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let files = async move |uri: Uri| {
        let name = &uri.path()[1..];
        let kind = match name.rsplit('.').next() {
            Some("html") => "text/html",
            Some("js") => "text/javascript",
            _ => "application/octet-stream",
        };
        let bytes = folders.iter().find_map(|it| fs::read(it.join(name)).ok());
        let headers = [("content-type", kind), ("cache-control", "no-store")];
        (headers, bytes.unwrap_or_default()).into_response()
    };
    tokio::spawn(axum::serve(listener, Router::new().fallback(files)).into_future());
    port
}

/// Four tabs watch for a minute. Returns the share from peers, and their mean time behind live in milliseconds.
async fn measure(link: &str) -> (f64, f64) {
    let mut viewers = Vec::new();
    for _ in 0..4 {
        viewers.push(playing(link, SMALL).await);
    }
    sleep(Duration::from_secs(15)).await;
    let before = states(&mut viewers).await;
    sleep(Duration::from_secs(60)).await;
    let after = states(&mut viewers).await;
    let delays = after.iter().map(|it| it["live_delay_ms"].as_f64().unwrap());
    (from_peers(&before, &after), delays.sum::<f64>() / 4.0)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes three minutes"]
async fn benchmark_of_offload_and_delay_beside_p2p_media_loader() {
    let packages = npm_packages(&PACKAGES);
    let node = tool("node");
    let show = Show::new();
    let hamlet = measure(&show.link(&[])).await;
    let minute = since(now() - 60.0);

    let (site, tracker_port) = (show.town.path("site"), free_ports(1).to_string());
    fs::create_dir(&site).unwrap();
    fs::write(site.join("index.html"), PAGE).unwrap();
    let mut tracker = Command::new(node);
    tracker.current_dir(&packages);
    tracker.args(["--input-type=module", "-e", TRACKER, &tracker_port]);
    let mut encoder = Command::new(tool("ffmpeg"));
    encoder.args("-nostdin -v error -re -stream_loop -1 -i".split(' '));
    encoder.arg(show.town.path("film.ts")).args(HLS.split(' '));
    encoder.arg(site.join("live.m3u8"));
    let _servers =
        [("tracker", tracker), ("hls", encoder)].map(|(name, it)| show.town.start(name, it));
    wait("a playlist", || {
        site.join("live6.ts").exists().then_some(())
    });
    let port = serve([site, packages]).await;
    let page = format!("http://127.0.0.1:{port}/index.html#ws://127.0.0.1:{tracker_port}");
    let rival = measure(&page).await;

    for (name, (share, delay_ms)) in [("Hamlet", hamlet), ("p2p-media-loader", rival)] {
        println!("{name}: from peers: {share:.3}; {delay_ms:.0} ms behind live");
    }
    assert!(rival.0 > 0.0, "its tabs have not found each other");
    let (share, delay) = (hamlet.0 / rival.0, hamlet.1 / rival.1);
    target(
        &minute,
        share > 1.0,
        format!("Hamlet over p2p-media-loader: from peers {share:.2} (over 1), delay {delay:.2}"),
    );
}
