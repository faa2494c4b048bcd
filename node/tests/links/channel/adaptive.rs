//! The bit rate follows what the upload carries to all.

use super::admin::{overview, switch};
use crate::{
    links::ask,
    support::{
        benchmark::{target, within},
        hosts::Host,
        live::Live,
        town::{Process, ask as ask_node, run, wait},
        viewer::{PLAYS, Viewer},
        wall_clock::{now, since},
    },
};
use hamlet_tabs::message::VERSION;
use socket2::SockRef;
use std::{
    fs,
    io::{self, Read, Write},
    net::TcpStream,
    thread::JoinHandle,
    time::{Duration, Instant},
};
use tokio::{sync::watch, time::sleep};
use tokio_tungstenite::tungstenite;

/// In a page: `seen.longest` is the longest time between two frames, in milliseconds, and `seen.buffers` counts the player's buffers.
const PAUSES: &str = "window.seen = { longest: 0, last: 0, buffers: 0 };
    document.addEventListener('loadstart', () => seen.buffers++, true);
    addEventListener('load', () => {
        Object.assign(video.style, { width: '160px', height: '90px' });
        const frame = now => {
            seen.longest = Math.max(seen.longest, now - seen.last);
            seen.last = now;
            video.requestVideoFrameCallback(frame);
        };
        video.requestVideoFrameCallback(frame);
    })";
/// It carries the film to one viewer, and that rate to four.
pub const LIMIT: &str = "3.6Mbit";
const FITTING_BITS_PER_S: f64 = 900e3;
/// What the log says at a step down.
const LOWERED: &str = "since the upload is short";

/// 2.5 Mbit/s of noise, which fills any rate, with reordered frames and a keyframe every 8 s.
pub fn film(live: &Live) -> String {
    let film = live.town.path("film.ts").display().to_string();
    let words = format!(
        "-f lavfi -i testsrc2=s=160x120:r=20,noise=alls=60:allf=t,scale=512:384 -f lavfi -i sine -t 8 -c:v libx264 -preset ultrafast \
         -bf 2 -g 160 -b:v 2300k -maxrate 2300k -bufsize 600k -c:a aac -pes_payload_size 0 {film}"
    );
    assert_eq!(run(live.encoder(&words)).0, 0);
    film
}

async fn received_bytes(viewer: &mut Viewer) -> f64 {
    let bytes = &viewer.state().await["sharing"]["from_node_bytes"];
    bytes.as_f64().unwrap()
}

/// Three HLS players, which request their playlists until the receiver is dropped. That says whether all are served. The text is
/// the path of the first.
pub fn three_players(live: &Live) -> (String, watch::Receiver<bool>, JoinHandle<()>) {
    let link = live.ask(&["link"])["link"].take();
    let ticket = link.as_str().unwrap().split_once('#').unwrap().1;
    let paths = [1, 2, 3].map(|it| format!("/hls/live.m3u8?player={it}&ticket={ticket}"));
    let (at, first) = (live.at().to_owned(), paths[0][1..].to_owned());
    let (all_play, play) = watch::channel(false);
    let players = std::thread::spawn(move || {
        while all_play
            .send(paths.each_ref().map(|it| ask(&at, "GET", it).0) == [200; 3])
            .is_ok()
        {
            std::thread::sleep(Duration::from_secs(1));
        }
    });
    (first, play, players)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is run by `.ci/long slow`"]
async fn a_tab_and_three_players_share_a_lower_rate_and_the_tab_returns_to_the_original() {
    let mut live = Live::on(Host::this());
    live.start(&[&film(&live), "--loop", "--upload-limit", LIMIT]);
    let mut viewer = Viewer::on(&Host::this(), live.address("watch"), PAUSES).await;
    viewer
        .until(&format!(
            "{PLAYS} && video.videoHeight === 384 && (seen.longest = seen.buffers = 0, true)"
        ))
        .await;

    let (playlist, mut play, players) = three_players(&live);
    let admitted = tokio::time::timeout(Duration::from_secs(60), play.wait_for(|it| *it));
    assert!(
        admitted.await.is_ok_and(|it| it.is_ok()),
        "players are refused"
    );
    viewer.until("video.videoHeight === 360").await;

    let (before, begun) = (received_bytes(&mut viewer).await, Instant::now());
    sleep(Duration::from_secs(8)).await;
    let bits_per_s =
        8.0 * (received_bytes(&mut viewer).await - before) / begun.elapsed().as_secs_f64();
    let share = bits_per_s / FITTING_BITS_PER_S;
    assert!((0.5..1.2).contains(&share), "{bits_per_s}");
    let hls = format!(
        "-i {}{} -t 1 -f framecrc -",
        live.address("watch"),
        playlist
    );
    let (code, frames, error) = run(live.encoder(&hls));
    assert!(code == 0 && frames.contains("480x360"), "{frames}{error}");

    drop(play);
    players.join().unwrap();
    viewer
        .until(&format!("{PLAYS} && video.videoHeight === 384"))
        .await;
    let state = viewer.state().await;
    assert!(state["verified"] == true && state["errors"] == 0, "{state}");
    assert_eq!(viewer.until("[seen.buffers]").await[0], 0, "{state}");
    let longest = viewer.until("[seen.longest]").await[0].as_f64().unwrap();
    within(
        Duration::from_millis(300),
        Duration::from_secs_f64(longest / 1000.0),
        "the video stands",
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is run by `.ci/long slow`"]
async fn a_viewer_chooses_the_low_rendition_and_returns_without_a_pause() {
    let mut live = Live::on(Host::this());
    live.start(&[&film(&live), "--loop", "--min-rate", "600kbit"]);
    let mut viewer = Viewer::on(&Host::this(), live.address("watch"), PAUSES).await;
    viewer
        .until(&format!(
            "{PLAYS} && (seen.longest = seen.buffers = 0, true)"
        ))
        .await;
    let tabs = || live.ask(&["status"])["tabs"].take();
    viewer.choose("quality", "low").await;
    wait("the move", || (tabs()["low"] == 1).then_some(()));
    assert_eq!(tabs()["low_bits_per_s"], 1_000_000);

    let (before, begun) = (received_bytes(&mut viewer).await, Instant::now());
    sleep(Duration::from_secs(6)).await;
    let bits = 8.0 * (received_bytes(&mut viewer).await - before);
    let bits_per_s = bits / begun.elapsed().as_secs_f64();
    assert!((0.5e6..1.2e6).contains(&bits_per_s), "{bits_per_s}");

    viewer.choose("quality", "").await;
    wait("the return", || (tabs()["low"] == 0).then_some(()));
    sleep(Duration::from_secs(3)).await;
    viewer.until(PLAYS).await;
    let state = viewer.state().await;
    assert!(state["verified"] == true && state["errors"] == 0, "{state}");
    assert_eq!(viewer.until("[seen.buffers]").await[0], 0, "{state}");
    let longest = viewer.until("[seen.longest]").await[0].as_f64().unwrap();
    within(
        Duration::from_millis(600),
        Duration::from_secs_f64(longest / 1000.0),
        "the video stands",
    );
}

#[test]
#[ignore = "needs ffmpeg"]
fn players_have_the_whole_upload_limit_until_a_node_needs_its_part() {
    let mut live = Live::on(Host::this());
    // The limit carries the film to three. Beside the peers' part it carries the lowest rate to two.
    let limits = ["--upload-limit", "8.6Mbit", "--min-rate", "1800kbit"];
    live.start(&[&[&film(&live), "--loop"][..], &limits].concat());
    let source = live.process.as_ref().unwrap();
    source.logs("key frames are");
    let link = live.ask(&["link"])["link"].take();
    let ticket = link.as_str().unwrap().split_once('#').unwrap().1;
    let paths = [1, 2, 3].map(|it| format!("/hls/live.m3u8?player={it}&ticket={ticket}"));
    let statuses = || paths.each_ref().map(|it| ask(live.at(), "GET", it).0);
    for _ in 0..3 {
        assert_eq!(statuses(), [200; 3]);
        std::thread::sleep(Duration::from_secs(1));
    }
    assert!(!source.log().contains(LOWERED));
    let join = ["node", "--join", live.address("join")];
    let mut node = live.at_viewer("a", &join);
    node.args(["--http", "127.0.0.1:0"]);
    let _node = live.town.start("a", node);
    wait("a lower rate", || {
        assert_eq!(statuses(), [200; 3]);
        source.log().contains(LOWERED).then_some(())
    });
    let left = wait("a refusal", || {
        Some(statuses()).filter(|it| *it != [200; 3])
    });
    assert_eq!(left, [200, 200, 503]);
}

#[test]
#[ignore = "needs ffmpeg"]
fn without_nodes_a_limit_below_the_stream_is_a_shortage_only_at_a_fixed_rate() {
    let mut live = Live::on(Host::this());
    live.start(&[&film(&live), "--loop", "--upload-limit", "2Mbit"]);
    let health = || overview(&live, live.address("admin"))["health"].take();
    for adapts in [false, true] {
        switch(&live, "adaptive_rate", adapts);
        wait("the advice to follow the switch", || {
            (health()["fitting_bits_per_s"].is_null() == adapts).then_some(())
        });
    }
}

/// A player of HLS at a public address, which pauses after each 16 KiB that it reads.
struct Player<'a> {
    live: &'a Live,
    host: u8,
    pause: Duration,
}

impl Player<'_> {
    fn get(&self, path: &str) -> TcpStream {
        let (mut socket, host) = (TcpStream::connect(self.live.at()).unwrap(), self.host);
        let from = format!("X-Forwarded-For: 203.0.113.{host}");
        write!(
            socket,
            "GET /hls/{path}&player={host} HTTP/1.0\r\n{from}\r\n\r\n"
        )
        .unwrap();
        socket
    }

    /// The path of the newest media segment, for any player.
    fn newest(&self, ticket: &str) -> String {
        let playlist = io::read_to_string(self.get(&format!("live.m3u8?ticket={ticket}"))).unwrap();
        let newest = playlist.lines().rfind(|it| it.contains(".ts")).unwrap();
        newest.split_once("&player").unwrap().0.to_owned()
    }

    /// Returns how many packets of MPEG-TS it got.
    fn fetch(&self, path: &str) -> usize {
        let mut media = self.get(path);
        // A larger buffer would take a whole segment at once.
        SockRef::from(&media)
            .set_recv_buffer_size(32 << 10)
            .unwrap();
        let mut answer = Vec::new();
        while (&mut media)
            .take(16 << 10)
            .read_to_end(&mut answer)
            .unwrap()
            > 0
        {
            std::thread::sleep(self.pause);
        }
        let head = answer.windows(4).position(|it| it == b"\r\n\r\n").unwrap();
        let (packets, rest) = answer[head + 4..].as_chunks::<188>();
        assert!(rest.is_empty() && packets.iter().all(|it| it[0] == 0x47));
        packets.len()
    }
}

#[test]
#[ignore = "is run by `.ci/long slow`"]
fn a_slow_player_that_is_alone_lowers_the_rate_and_still_gets_whole_segments() {
    let (live, ticket) = behind_a_proxy();
    let [fast, slow] = fast_and_slow(&live);
    let is_lowered = || live.process.as_ref().unwrap().log().contains(LOWERED);
    let mut was_counted = false;
    let former = wait("a lower rate", || {
        let path = slow.newest(&ticket);
        slow.fetch(&path);
        was_counted |= live.ask(&["channel"])["audience"] == 1 && !is_lowered();
        is_lowered().then_some(path)
    });
    assert!(was_counted, "a long download counts as nobody watching");
    assert_eq!(fast.fetch(&former), slow.fetch(&former));
}

#[test]
#[ignore = "needs ffmpeg"]
fn a_slow_player_beside_a_fast_one_gets_the_low_rendition() {
    let (live, ticket) = behind_a_proxy();
    let [fast, slow] = fast_and_slow(&live);
    let low = wait("the low rendition", || {
        let paths = [&fast, &slow].map(|it| it.newest(&ticket));
        assert!(!paths[0].starts_with("low-"));
        fast.fetch(&paths[0]);
        slow.fetch(&paths[1]);
        paths.into_iter().find(|it| it.starts_with("low-"))
    });
    let top = fast.newest(&ticket);
    let [whole, cut_short] = [&fast, &slow].map(|it| it.fetch(&top));
    assert!(cut_short < whole, "{cut_short} of {whole}");
    let status = live.ask(&["status"])["tabs"].take();
    assert!(
        status["low_players"] == 1 && status["lowered_bits_per_s"].is_null(),
        "{status}"
    );
    let rate = status["low_bits_per_s"].as_u64().unwrap();
    assert!((400_000..=1_000_000).contains(&rate), "{rate}");
    let decode = format!(
        "-i {}hls/{low}&player=2 -f framecrc -",
        live.address("watch")
    );
    let (code, frames, error) = run(live.encoder(&decode));
    assert!(code == 0 && error.is_empty(), "{error}");
    assert!(
        frames.contains("x360") && frames.contains("audio"),
        "{frames}"
    );
}

/// A channel with the film, whose players have public addresses; and its ticket.
fn behind_a_proxy() -> (Live, String) {
    let mut live = Live::on(Host::this());
    live.start(&[&film(&live), "--loop", "--trusted-proxy", "127.0.0.1"]);
    let link = live.ask(&["link"])["link"].take();
    let ticket = link.as_str().unwrap().split_once('#').unwrap().1.to_owned();
    (live, ticket)
}

/// The second reads at 1.1 Mbit/s.
fn fast_and_slow(live: &Live) -> [Player<'_>; 2] {
    [(1, 0), (2, 120)].map(|(host, ms)| Player {
        live,
        host,
        pause: Duration::from_millis(ms),
    })
}

#[test]
#[ignore = "needs ffmpeg"]
fn players_that_fetch_at_once_keep_the_upload_limit_together() {
    let mut live = Live::on(Host::this());
    let options = ["--upload-limit", LIMIT, "--trusted-proxy", "127.0.0.1"];
    live.start(&[&[&film(&live), "--loop"][..], &options].concat());
    live.process.as_ref().unwrap().logs("key frames are");
    let link = live.ask(&["link"])["link"].take();
    let ticket = link.as_str().unwrap().split_once('#').unwrap().1;
    let players = [1, 2, 3].map(|host| Player {
        live: &live,
        host,
        pause: Duration::ZERO,
    });
    // The others lower the rate while the first is silent, and then all fetch a segment of the former rate.
    let former = players[0].newest(ticket);
    players[1..].iter().for_each(|it| drop(it.newest(ticket)));
    let begun = Instant::now();
    let packets: usize = std::thread::scope(|scope| {
        let fetches = players
            .each_ref()
            .map(|it| scope.spawn(|| it.fetch(&former)));
        fetches.map(|it| it.join().unwrap()).iter().sum()
    });
    let (bits, seconds) = (8.0 * 188.0 * packets as f64, begun.elapsed().as_secs_f64());
    assert!(bits <= 3.6e6 * (seconds + 1.2), "{bits} in {seconds} s");
}

#[test]
#[ignore = "needs ffmpeg"]
fn the_streamers_tab_leaves_the_upload_limit_to_the_first_player_from_the_internet() {
    let mut live = Live::on(Host::this());
    let options = ["--upload-limit", LIMIT, "--trusted-proxy", "127.0.0.1"];
    live.start(&[&[&film(&live), "--loop"][..], &options].concat());
    let source = live.process.as_ref().unwrap();
    source.logs("key frames are");
    let link = live.ask(&["link"])["link"].take();
    let ticket = link.as_str().unwrap().split_once('#').unwrap().1;
    let ticket = ticket.split_once('.').unwrap().0;
    let address = format!(
        "ws://{}/live.ws?version={VERSION}&ticket={ticket}",
        live.at()
    );
    let mut tab = tungstenite::connect(address).unwrap().0;
    let player = Player {
        live: &live,
        host: 1,
        pause: Duration::ZERO,
    };
    for _ in 0..2 {
        let until = Instant::now() + Duration::from_secs(3);
        while Instant::now() < until {
            tab.read().unwrap();
        }
        assert!(player.fetch(&player.newest(ticket)) > 0);
    }
    assert!(!source.log().contains(LOWERED));
}

/// A film for three nodes. With the source they have 5.4 Mbit/s for it.
fn with_thin_nodes(film: fn(&Live) -> String, words: &[&str]) -> (Live, Vec<Process>) {
    let mut live = Live::on(Host::this());
    let film = film(&live);
    live.start(&[&[&film, "--loop", "--upload-limit", "3.6Mbit"], words].concat());
    let stream = live.ask(&["status"])["streams"][0]["address"].take();
    let stream = stream.as_str().unwrap();
    let node = |name: &str| {
        let mut node = live.at_viewer(name, &["node", "--join", live.address("join")]);
        node.args([
            "--http",
            "127.0.0.1:0",
            "--upload-limit",
            "600kbit",
            "--play",
            stream,
        ]);
        live.town.start(name, node)
    };
    let nodes = ["a", "b", "c"].map(node).into();
    (live, nodes)
}

#[test]
#[ignore = "needs ffmpeg"]
fn nodes_that_cannot_carry_the_stream_play_a_lower_rate_and_it_returns_when_they_leave() {
    let (live, nodes) = with_thin_nodes(film, &[]);
    let source = live.process.as_ref().unwrap();
    let begun = now();
    source.logs("nodes get ");
    let status = ask_node(live.at_viewer("a", &["status"])).unwrap();
    let url = status["streams"][0]["player"].as_str().unwrap();
    // Frames of 6 s without a gap, once the rate has settled.
    let bits_per_s = wait("unbroken video", || {
        let frames = run(live.encoder(&format!("-i {url} -t 6 -an -c copy -f framecrc -"))).1;
        let frames = frames.lines().filter(|it| !it.starts_with('#'));
        let sizes = frames.map(|it| it.split(',').nth(4).unwrap().trim().parse::<f64>().unwrap());
        let sizes: Vec<f64> = sizes.collect();
        (sizes.len() >= 115).then(|| 8.0 * sizes.iter().sum::<f64>() / 6.0)
    });
    assert!(bits_per_s < 1.8e6, "{bits_per_s}");
    // Each viewer costs 1.4 streams, and a tenth of the stream is no video.
    let least = 0.9 * 5.4e6 / 3.0 / 1.4 / 2.0;
    let figure = format!(
        "nodes get {bits_per_s:.0} bit/s of video (at least {least:.0}, half of what fits)"
    );
    target(&since(begun), bits_per_s >= least, figure);
    drop(nodes);
    source.logs("nodes get the encoder's own stream again");
}

#[test]
#[ignore = "needs ffmpeg"]
fn while_a_recording_runs_a_lower_rate_is_only_advised() {
    let (live, _nodes) = with_thin_nodes(film, &["--keep-shows", "1"]);
    let source = live.process.as_ref().unwrap();
    source.logs("/s or less");
    // The other test's rate has fallen by then.
    std::thread::sleep(Duration::from_secs(10));
    assert!(!source.log().contains("nodes get "));
}

/// The processor time of each ffmpeg that a node runs.
fn encoders_cpu_s(node: &Process) -> Vec<f64> {
    let threads = fs::read_dir(format!("/proc/{}/task", node.id())).unwrap();
    let children =
        threads.filter_map(|it| fs::read_to_string(it.ok()?.path().join("children")).ok());
    let seconds = |child: &str| {
        let stat = fs::read_to_string(format!("/proc/{child}/stat")).unwrap();
        let ticks = stat
            .rsplit_once(')')
            .unwrap()
            .1
            .split_whitespace()
            .skip(11)
            .take(2);
        ticks.map(|it| it.parse::<f64>().unwrap()).sum::<f64>() / 100.0
    };
    children
        .collect::<String>()
        .split_whitespace()
        .map(seconds)
        .collect()
}

/// The cores that so many of them take, and when that measurement began.
fn encoders_cores(node: &Process, count: usize) -> (f64, f64) {
    let seconds = || {
        let each = encoders_cpu_s(node);
        assert_eq!(each.len(), count);
        each.iter().sum::<f64>()
    };
    std::thread::sleep(Duration::from_secs(1));
    let (begun, before) = (now(), seconds());
    std::thread::sleep(Duration::from_secs(16));
    ((seconds() - before) / (now() - begun), begun)
}

fn film_in_1080p(live: &Live) -> String {
    let film = live.town.path("film.ts").display().to_string();
    let words = format!(
        "-f lavfi -i testsrc2=s=1920x1080:r=30,noise=alls=20:allf=t -f lavfi -i sine -t 8 -c:v libx264 -preset veryfast \
         -g 240 -b:v 6M -maxrate 6M -bufsize 6M -c:a aac -pes_payload_size 0 {film}"
    );
    assert_eq!(run(live.encoder(&words)).0, 0);
    film
}

#[test]
#[ignore = "a benchmark of .ci/long"]
fn noisy_1080p_is_encoded_anew_on_one_core() {
    let (live, _nodes) = with_thin_nodes(film_in_1080p, &["--min-rate", "1200kbit"]);
    let node = live.process.as_ref().unwrap();
    node.logs("nodes get 1200 kbit/s");
    let (cores, begun) = encoders_cores(node, 1);
    let figure = format!("1080p30 to 1.2 Mbit/s takes {cores:.2} cores (at most 0.6)");
    target(&since(begun), cores <= 0.6, figure);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "a benchmark of .ci/long"]
async fn both_renditions_of_noisy_1080p_take_about_one_core() {
    let mut live = Live::on(Host::this());
    live.start(&[&film_in_1080p(&live), "--loop", "--upload-limit", "15Mbit"]);
    let mut viewer = Viewer::on(&Host::this(), live.address("watch"), PAUSES).await;
    viewer.until(PLAYS).await;
    viewer.choose("quality", "low").await;
    let (_, _play, _) = three_players(&live);
    let node = live.process.as_ref().unwrap();
    node.logs(LOWERED);
    node.logs("on slow lines get 1000 kbit/s");
    sleep(Duration::from_secs(10)).await;
    let (cores, begun) = encoders_cores(node, 2);
    let top = &live.ask(&["status"])["tabs"]["lowered_bits_per_s"];
    let top = top.as_f64().unwrap() / 1e6;
    let figure = format!("1080p30 to {top} and 1 Mbit/s takes {cores:.2} cores (at most 1.1)");
    target(&since(begun), cores <= 1.1, figure);
}

#[test]
#[ignore = "needs ffmpeg"]
fn a_player_that_never_asks_twice_starts_at_a_lower_rate_even_without_relaying() {
    let mut live = Live::on(Host::this());
    live.start(&[
        &film(&live),
        "--loop",
        "--upload-limit",
        "2Mbit",
        "--server-only",
    ]);
    // By then the node knows the film's rate, which exceeds the limit.
    live.process.as_ref().unwrap().logs("key frames are");
    let hls = format!("-i {} -t 1 -f framecrc -", live.address("playlist"));
    let (code, frames, error) = run(live.encoder(&hls));
    assert!(code == 0 && !frames.is_empty(), "{error}");
    let source = live.process.as_ref().unwrap();
    source.logs(LOWERED);
    // Diagnoses are logged within this time.
    std::thread::sleep(Duration::from_secs(7));
    assert!(!source.log().contains("viewers are refused"));
    assert_eq!(source.log().matches(LOWERED).count(), 1, "it counted twice");
}
