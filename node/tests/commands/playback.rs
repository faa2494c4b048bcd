//! Players of all kinds on the stream of a running demonstration, and encoders of all kinds that feed it.

use crate::support::{
    benchmark::target,
    tools::{hamlet, npm_packages, tool},
    wall_clock::{now, since},
};
use hamlet_cli::bench::{
    browser::{Browser, Page},
    playback,
};
use std::{
    net::{TcpListener, UdpSocket},
    path::Path,
    process::{Output, Stdio},
    time::{Duration, Instant},
};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::{Child, Command},
    sync::{Semaphore, SemaphorePermit},
    time::{sleep, timeout},
};

/// How long anything may take before a test gives it up.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Frames that come before and after the source was away: more than before alone.
const FRAMES: &str = "240";
const CLIP: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/video/assets/clip.ts");

/// Limits the demonstrations that run at a time: each has encoders, players or a browser beside it, and on a busy machine
/// packets of a source get lost.
static STAGES: Semaphore = Semaphore::const_new(3);

/// A demonstration that runs until it is dropped.
struct Demonstration {
    _stage: SemaphorePermit<'static>,
    /// The address of the node that serves players.
    base: String,
    process: Child,
}

impl Demonstration {
    async fn start(arguments: &[&str]) -> Demonstration {
        let stage = STAGES.acquire().await.unwrap();
        let mut command = Command::new(hamlet());
        command
            .arg("demo")
            .args(arguments)
            .env("HAMLET_NO_UPNP", "1");
        command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        let mut process = command.kill_on_drop(true).spawn().unwrap();
        let (mut printed, mut page) = (
            BufReader::new(process.stdout.as_mut().unwrap()),
            String::new(),
        );
        timeout(TIMEOUT, printed.read_line(&mut page))
            .await
            .unwrap()
            .unwrap();
        Demonstration {
            _stage: stage,
            base: playback::base(&page).unwrap(),
            process,
        }
    }

    /// Its page, in a browser of its own.
    async fn page(&self, chromium: &Path) -> (Browser, Page) {
        let mut browser = Browser::start(chromium).await.unwrap();
        let url = format!("{}/", self.base);
        let page = browser.open(&url, "").await.unwrap();
        (browser, page)
    }

    async fn stop(mut self) {
        assert_eq!(self.process.try_wait().unwrap(), None, "it ended early");
        let id = self.process.id().unwrap().to_string();
        assert!(run("kill".as_ref(), &id).await.status.success());
        let ended = timeout(TIMEOUT, self.process.wait()).await;
        // With 1 it says that a segment was late.
        assert!(matches!(ended.unwrap().unwrap().code(), Some(0 | 1)));
    }
}

/// Runs a program with these words, written with blanks between them.
async fn run(program: &Path, words: &str) -> Output {
    let command = Command::new(program)
        .args(words.split(' '))
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output();
    timeout(TIMEOUT, command).await.expect("it ends").unwrap()
}

/// Reads some seconds of a stream with all of ffmpeg's decoders, which must find nothing wrong.
async fn decode(ffmpeg: &Path, url: &str) {
    let words = format!("-hide_banner -v error -i {url} -t 3 -f null -");
    let output = run(ffmpeg, &words).await;
    let complaints = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success() && complaints.is_empty(),
        "{url}: {complaints}"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg"]
async fn every_shape_of_the_stream_can_be_decoded() {
    let ffmpeg = tool("ffmpeg");
    let ffprobe = tool("ffprobe");
    let demonstration = Demonstration::start(&["--peers=8"]).await;
    for shape in ["live.ts", "live.mp4", "hls/live.m3u8"] {
        let url = format!("{}/{shape}", demonstration.base);
        let entries = "stream=codec_name,width,sample_rate";
        let words = format!("-v error -show_entries {entries} -of compact {url}");
        let output = run(&ffprobe, &words).await;
        let found = String::from_utf8_lossy(&output.stdout);
        assert!(
            output.stderr.is_empty(),
            "{shape}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        for expected in [
            "codec_name=h264|width=1280",
            "codec_name=aac|sample_rate=48000",
        ] {
            assert!(found.contains(expected), "{shape}: {found}");
        }
        decode(&ffmpeg, &url).await;
    }
    demonstration.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn the_page_plays_the_stream_in_mid_stream() {
    let chromium = tool("chromium");
    let demonstration = Demonstration::start(&["--peers=8", "--silent=0.2"]).await;
    sleep(Duration::from_secs(2)).await;
    let (mut browser, page) = demonstration.page(&chromium).await;
    let mut seen = Vec::new();
    let begun = Instant::now();
    // Three times, each later than the one before in time and frames.
    while seen.len() < 3 {
        assert!(begun.elapsed() < TIMEOUT, "{seen:?}");
        sleep(Duration::from_millis(300)).await;
        let expression = "(() => { const video = document.querySelector('video'); return video && [video.currentTime, video.getVideoPlaybackQuality().totalVideoFrames, video.error?.message ?? '']; })()";
        let value = browser.evaluate(&page, expression).await.unwrap();
        let (Some(time), Some(frames)) = (value[0].as_f64(), value[1].as_u64()) else {
            // The document is still on its way.
            continue;
        };
        assert_eq!(value[2], "", "{value}");
        if seen
            .last()
            .is_none_or(|&(before, shown)| time > before + 0.5 && frames > shown)
        {
            seen.push((time, frames));
        }
    }
    demonstration.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn the_page_says_who_lost_its_place_and_why() {
    let chromium = tool("chromium");
    // Clusters agree on their members where others may join.
    let demonstration = Demonstration::start(&["--grow=8..9", "--kill=1@8"]).await;
    let (mut browser, page) = demonstration.page(&chromium).await;
    let begun = Instant::now();
    let expression = "document.getElementById('news')?.textContent ?? ''";
    loop {
        let news = browser.evaluate(&page, expression).await.unwrap();
        let news = news.as_str().unwrap();
        if news.contains("is removed: it is silent") {
            assert!(news.contains("peer "), "{news}");
            break;
        }
        assert!(begun.elapsed() < TIMEOUT, "{news}");
        sleep(Duration::from_millis(500)).await;
    }
    demonstration.stop().await;
}

/// Waits until an expression is true in a page.
async fn holds(browser: &mut Browser, page: &Page, expression: &str) {
    let begun = Instant::now();
    while browser.evaluate(page, expression).await.unwrap() != true {
        if begun.elapsed() > TIMEOUT {
            let said = "document.querySelector('.stage')?.innerText ?? document.body.innerText";
            let said = browser.evaluate(page, said).await.unwrap();
            panic!("{expression} does not come true: {said}");
        }
        sleep(Duration::from_millis(100)).await;
    }
}

/// Waits until the player in a page is in one of these states; where it is in the stream then, in seconds.
async fn until(browser: &mut Browser, page: &Page, states: &[&str], after: f64) -> f64 {
    let expression = "(() => { const video = document.querySelector('video'); return { ...window.player.state(), time: video.currentTime, ready: video.readyState, seeking: video.seeking }; })()";
    let begun = Instant::now();
    loop {
        let value = browser.evaluate(page, expression).await.unwrap();
        assert_eq!(value["errors"], 0, "{value}");
        let time = value["time"].as_f64().unwrap();
        if states.iter().any(|state| value["state"] == *state) && time >= after {
            return time;
        }
        assert!(
            begun.elapsed() < TIMEOUT,
            "{states:?} after {after}: {value}"
        );
        sleep(Duration::from_millis(200)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg and Chromium"]
async fn a_page_plays_on_when_its_source_returns() {
    let chromium = tool("chromium");
    let ffmpeg = tool("ffmpeg");
    let port = udp_port();
    let url = format!("udp://127.0.0.1:{port}");
    let demonstration = Demonstration::start(&["--peers=8", &format!("--input={url}")]).await;
    let mut encoder = publisher(&ffmpeg, "mpegts", &url);
    let mut browser = Browser::start(&chromium).await.unwrap();
    let page = playback::mount(&mut browser, &demonstration.base, 1000)
        .await
        .unwrap();
    let playing = until(&mut browser, &page, &["playing"], 2.0).await;
    encoder.kill().await.unwrap();
    until(&mut browser, &page, &["stalled", "silent"], playing).await;
    let _encoder = publisher(&ffmpeg, "mpegts", &url);
    let back = until(&mut browser, &page, &["playing"], playing + 2.0).await;
    until(&mut browser, &page, &["playing"], back + 2.0).await;
    demonstration.stop().await;
}

/// An encoder of ffmpeg's test pattern and tone, which sends by UDP until it is dropped. All of them send from
/// the same port: for the node they are one source.
fn encoder(ffmpeg: &Path, to: u16, from: u16, arguments: &str) -> Child {
    let url = format!("udp://127.0.0.1:{to}?localport={from}&pkt_size=1316");
    let pattern = "-f lavfi -i testsrc2=s=320x180:r=30 -f lavfi -i sine=r=48000 -pix_fmt yuv420p";
    send(ffmpeg, &format!("{pattern} {arguments} -f mpegts {url}"))
}

/// An ffmpeg that sends what these words say until it is dropped.
fn send(ffmpeg: &Path, words: &str) -> Child {
    Command::new(ffmpeg)
        .args("-v error -re".split(' ').chain(words.split(' ')))
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .unwrap()
}

/// A port that nobody uses.
fn udp_port() -> u16 {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.local_addr().unwrap().port()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg and Chromium"]
async fn the_page_says_what_browsers_cannot_play_and_what_to_do() {
    let chromium = tool("chromium");
    let ffmpeg = tool("ffmpeg");
    let (to, from) = (udp_port(), udp_port());
    let input = format!("--input=udp://127.0.0.1:{to}");
    let demonstration = Demonstration::start(&["--peers=8", &input]).await;
    let (mut browser, page) = demonstration.page(&chromium).await;
    let plays = "document.getElementById('waiting')?.classList.contains('done')";
    let says = |id: &str, text: &str| {
        format!(
            "(element => Boolean(element) && !element.closest('[hidden]') && element.textContent.includes('{text}'))(document.getElementById('{id}'))"
        )
    };
    let h264 = "-c:v libx264 -preset ultrafast -tune zerolatency -g 15";
    // The same viewer sees one after the other.
    for (arguments, expected) in [
        (
            format!("{h264} -c:a ac3"),
            vec![
                plays.to_owned(),
                says("note", "AC-3 (Dolby Digital)"),
                says("note", "hamlet publish --transcode"),
                "document.getElementById('mute').hidden".to_owned(),
            ],
        ),
        (
            "-c:v libx265 -preset ultrafast -x265-params keyint=15:log-level=none -an".to_owned(),
            vec![
                says("waiting-text", "H.265 (HEVC)"),
                says("waiting-text", "hamlet publish --transcode"),
            ],
        ),
        (
            // A wide frame of narrow pixels.
            format!("{h264} -vf scale=720:576,setsar=64/45 -c:a aac"),
            vec![
                plays.to_owned(),
                "document.getElementById('video').videoWidth === 1024".to_owned(),
                "document.getElementById('note').hidden".to_owned(),
                says("mute", "Turn sound on"),
            ],
        ),
        (
            "-vn -c:a aac".to_owned(),
            vec![says("waiting-text", "audio and no video")],
        ),
    ] {
        let _encoder = encoder(&ffmpeg, to, from, &arguments);
        for expression in expected {
            holds(&mut browser, &page, &expression).await;
        }
    }
    demonstration.stop().await;
}

/// The player of playlists that pages use where the browser has none, from the registry of npm.
pub fn hls_js() -> String {
    let folder = npm_packages(&["hls.js@1.7.5"]);
    let script = folder.join("node_modules/hls.js/dist/hls.light.min.js");
    std::fs::read_to_string(script).unwrap()
}

/// The numbers after a tag of a playlist.
fn values(playlist: &str, tag: &str) -> Vec<f64> {
    let lines = playlist.lines();
    let values = lines.filter_map(|line| line.strip_prefix(tag)?.strip_prefix(':'));
    let value = |text: &str| text.trim_end_matches(',').parse().unwrap();
    values.map(value).collect()
}

/// Checks a playlist that follows another one, by RFC 8216.
fn check_playlist(playlist: &str, before: &str) {
    let value = |playlist: &str, tag: &str| values(playlist, tag)[0];
    let target = value(playlist, "#EXT-X-TARGETDURATION");
    let durations = values(playlist, "#EXTINF");
    assert!(
        durations.iter().all(|lasts| lasts.round() <= target),
        "{playlist}"
    );
    assert!(
        durations.iter().sum::<f64>() >= 3.0 * target - 0.1,
        "{playlist}"
    );
    if before.is_empty() {
        return;
    }
    assert_eq!(target, value(before, "#EXT-X-TARGETDURATION"));
    for tag in ["#EXT-X-MEDIA-SEQUENCE", "#EXT-X-DISCONTINUITY-SEQUENCE"] {
        assert!(
            value(playlist, tag) >= value(before, tag),
            "{before}{playlist}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg, Chromium and npm"]
async fn a_playlist_plays_and_goes_on_when_its_source_returns() {
    let chromium = tool("chromium");
    let ffmpeg = tool("ffmpeg");
    let hls_js = hls_js();
    let (to, from) = (udp_port(), udp_port());
    let input = format!("--input=udp://127.0.0.1:{to}");
    let demonstration = Demonstration::start(&["--peers=8", &input]).await;
    let arguments = "-c:v libx264 -preset ultrafast -tune zerolatency -g 30 -c:a aac";
    let source = encoder(&ffmpeg, to, from, arguments);
    let mut browser = Browser::start(&chromium).await.unwrap();
    let url = format!("{}/live.json", demonstration.base);
    let page = browser.open(&url, "").await.unwrap();
    holds(
        &mut browser,
        &page,
        "location.protocol === 'http:' && document.readyState === 'complete'",
    )
    .await;
    browser.evaluate(&page, &hls_js).await.unwrap();
    let script = "(() => {
        window.hls?.destroy();
        document.body.innerHTML = '<video muted></video>';
        const video = document.querySelector('video');
        window.seen = { stalls: 0, errors: [] };
        video.addEventListener('playing', () => video.addEventListener('waiting', () => seen.stalls++), { once: true });
        const hls = window.hls = new Hls({ enableWorker: false });
        hls.on(Hls.Events.ERROR, (_, error) => error.fatal && seen.errors.push(error.details));
        hls.loadSource(new URL('hls/live.m3u8', location).href);
        hls.attachMedia(video);
        video.play().catch(() => {});
    })()";
    let playlist = format!("{}/hls/live.m3u8", demonstration.base);
    let read = || async {
        let answer = get(&playlist).await;
        let at = answer.find("#EXTM3U").unwrap();
        answer[at..].to_owned()
    };
    let first = read().await;
    check_playlist(&first, "");
    let played = |seconds: f64| format!("document.querySelector('video').currentTime > {seconds}");
    let time = "document.querySelector('video').currentTime";
    let mut stalls_of_a_player = async || {
        browser.evaluate(&page, script).await.unwrap();
        holds(&mut browser, &page, &played(0.5)).await;
        let (from_time, begun) = (browser.evaluate(&page, time).await.unwrap(), now());
        holds(
            &mut browser,
            &page,
            &played(from_time.as_f64().unwrap() + 6.0),
        )
        .await;
        let stalls = browser.evaluate(&page, "seen.stalls").await.unwrap();
        target(
            &since(begun),
            stalls == 0,
            format!("hls.js stalls {stalls} times (never)"),
        );
        stalls
    };
    // A busy machine may stall a player; a wrong playlist stalls every one.
    let plays_through = async { while stalls_of_a_player().await != 0 {} };
    timeout(TIMEOUT, plays_through)
        .await
        .expect("a player without a stall");

    drop(source);
    let second = read().await;
    check_playlist(&second, &first);
    sleep(Duration::from_secs(4)).await;
    let _source = encoder(&ffmpeg, to, from, arguments);
    let at = browser
        .evaluate(&page, time)
        .await
        .unwrap()
        .as_f64()
        .unwrap();
    holds(&mut browser, &page, &played(at + 10.0)).await;
    let third = read().await;
    check_playlist(&third, &second);
    // One that has left the playlist by now is counted in its head.
    let discontinuities = |playlist: &str| {
        let (_, rest) = playlist.split_once("DISCONTINUITY-SEQUENCE:").unwrap();
        let unlisted: usize = rest.lines().next().unwrap().parse().unwrap();
        unlisted + playlist.matches("#EXT-X-DISCONTINUITY\n").count()
    };
    assert_eq!(
        discontinuities(&third),
        discontinuities(&first) + 1,
        "{third}"
    );
    let seen = browser.evaluate(&page, "seen").await.unwrap();
    assert_eq!(seen["errors"], serde_json::json!([]), "{seen}");
    demonstration.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn ten_tabs_of_one_browser_play() {
    let chromium = tool("chromium");
    let demonstration = Demonstration::start(&["--peers=8"]).await;
    let mut browser = Browser::start(&chromium).await.unwrap();
    let mut pages = Vec::new();
    for _ in 0..10 {
        let url = format!("{}/", demonstration.base);
        pages.push(browser.open(&url, "").await.unwrap());
    }
    // Those that are hidden go on asking, and the one that is seen has to get what it asks for.
    for page in [&pages[9], &pages[0], &pages[4]] {
        browser.show(page).await.unwrap();
        holds(
            &mut browser,
            page,
            "document.querySelector('video')?.currentTime > 0",
        )
        .await;
        let time = "document.querySelector('video').currentTime";
        let begun = browser.evaluate(page, time).await.unwrap();
        holds(&mut browser, page, &format!("{time} > {begun} + 1")).await;
    }
    demonstration.stop().await;
}

/// Publishes the clip, again and again, until it is dropped.
fn publisher(ffmpeg: &Path, format: &str, url: &str) -> Child {
    let words = format!("-stream_loop -1 -i {CLIP} -c copy -f {format} {url}");
    send(ffmpeg, &words)
}

/// Has an encoder send by a protocol, leave and return, while somebody watches all the time.
async fn leaves_and_returns(ffmpeg: &Path, format: &str, url: &str) {
    let demonstration = Demonstration::start(&["--peers=8", &format!("--input={url}")]).await;
    let mut encoder = publisher(ffmpeg, format, url);
    let watching = format!("{}/live.mp4", demonstration.base);
    // One request for all of it: the viewer touches nothing.
    let words = format!(
        "-hide_banner -v error -i {watching} -frames:v {FRAMES} -f null -progress - -stats_period 0.2 -"
    );
    let viewer = Command::new(ffmpeg)
        .args(words.split(' '))
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let about = format!("{}/live.json", demonstration.base);
    let begun = Instant::now();
    while !get(&about).await.contains("\"playing\"") {
        assert!(begun.elapsed() < TIMEOUT, "nothing comes by {url}");
        sleep(Duration::from_millis(200)).await;
        if let Some(status) = encoder.try_wait().unwrap() {
            // It may have come before anybody listened.
            assert!(begun.elapsed() < TIMEOUT, "{status}");
            encoder = publisher(ffmpeg, format, url);
        }
    }
    sleep(Duration::from_secs(3)).await;
    encoder.kill().await.unwrap();
    sleep(Duration::from_secs(1)).await;
    let mut encoder = publisher(ffmpeg, format, url);
    let watched = timeout(TIMEOUT, viewer.wait_with_output());
    tokio::pin!(watched);
    let output = loop {
        tokio::select! {
            output = &mut watched => break output.expect("all frames come").unwrap(),
            status = encoder.wait() => {
                // The port takes a moment to be listened on again.
                assert!(begun.elapsed() < TIMEOUT, "{status:?}");
                sleep(Duration::from_millis(200)).await;
                encoder = publisher(ffmpeg, format, url);
            }
        }
    };
    let progress = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{progress}");
    let shown = progress
        .lines()
        .rev()
        .find_map(|line| line.strip_prefix("frame="));
    assert_eq!(shown, Some(FRAMES), "{progress}");
    demonstration.stop().await;
}

/// The body of an answer of a loopback server.
async fn get(url: &str) -> String {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let (host, path) = url
        .strip_prefix("http://")
        .unwrap()
        .split_once('/')
        .unwrap();
    let mut connection = tokio::net::TcpStream::connect(host).await.unwrap();
    let request = format!("GET /{path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
    connection.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    connection.read_to_string(&mut answer).await.unwrap();
    answer
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg"]
async fn an_rtmp_publisher_leaves_and_returns() {
    let ffmpeg = tool("ffmpeg");
    let port = TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap()
        .port();
    let url = format!("rtmp://127.0.0.1:{port}/live/stream");
    leaves_and_returns(&ffmpeg, "flv", &url).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg"]
async fn an_srt_publisher_leaves_and_returns() {
    let ffmpeg = tool("ffmpeg");
    let port = udp_port();
    leaves_and_returns(&ffmpeg, "mpegts", &format!("srt://127.0.0.1:{port}")).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs ffmpeg"]
async fn a_udp_publisher_leaves_and_returns() {
    let ffmpeg = tool("ffmpeg");
    let port = udp_port();
    let url = format!("udp://127.0.0.1:{port}");
    leaves_and_returns(&ffmpeg, "mpegts", &url).await;
}
