//! Links that name several nodes, and pages of other sites.

use super::ask;
use crate::support::{
    benchmark::target,
    tools::tool,
    town::{Process, Town, wait},
    viewer::until,
    wall_clock::{now, since},
};
use hamlet_cli::bench::browser::{Browser, Page};
use serde_json::json;
use std::time::{Duration, Instant};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    time::sleep,
};

/// Notes in a page when its first frame came, the longest time without one, and how often the video began anew.
const PROBE: &str = "window.seen = { first: 0, last: 0, still: 0, frames: 0, begun: 0 };
    addEventListener('loadstart', ({ target }) => {
        const frame = now => {
            seen.first ||= now;
            seen.still = Math.max(seen.still, now - (seen.last || now));
            seen.last = now;
            seen.frames++;
            target.requestVideoFrameCallback(frame);
        };
        if (!seen.begun++) target.requestVideoFrameCallback(frame);
    }, true);";

/// Nodes that serve viewers, of which the first publishes.
struct Stage {
    nodes: Vec<Process>,
    _publish: Process,
    link: String,
    town: Town,
}

impl Stage {
    /// The source serves no viewers, so that viewers go on to nodes that may fail.
    fn new(peers: usize, viewer_limit: u16, source: &[&str], words: &[&str]) -> Stage {
        let town = Town::found(peers, &[]);
        let nodes = (0..peers).map(|peer| {
            let viewer_limit = if peer == 0 { 0 } else { viewer_limit }.to_string();
            let command = town.on(
                peer,
                &[&["node", "--viewers", &viewer_limit], words].concat(),
            );
            town.start(&format!("node-{peer}"), command)
        });
        let nodes = nodes.collect();
        let link = wait("the offers of all nodes", || {
            let written = town.ask(0, &["link"])?;
            (written["nodes"].as_array()?.len() == peers)
                .then(|| written["link"].as_str().unwrap().to_owned())
        });
        let _publish = town.start("publish", town.on(0, &[&["publish"], source].concat()));
        Stage {
            nodes,
            _publish,
            link,
            town,
        }
    }

    fn at(&self, peer: usize) -> String {
        format!("127.0.0.1:{}", self.town.http_port + peer as u16)
    }

    fn ticket(&self) -> &str {
        self.link.split_once('#').unwrap().1
    }

    /// Sends a signal to the node of a page. Returns how long its video stands still, in milliseconds.
    async fn fail(&self, browser: &mut Browser, page: &Page, signal: &str) -> f64 {
        let site = until(
            browser,
            page,
            "seen.frames > 150 && player.state().nodes[0]",
        )
        .await;
        let is_it = |peer: &usize| site == format!("http://{}", self.at(*peer));
        let peer = (1..self.nodes.len()).find(is_it).unwrap();
        browser
            .evaluate(page, "seen.still = seen.frames = 0")
            .await
            .unwrap();
        self.nodes[peer].signal(signal);
        let seen = until(
            browser,
            page,
            "seen.frames > 150 && { ...player.state(), ...seen }",
        )
        .await;
        assert!(
            seen["nodes"][0] != site && seen["begun"] == 1 && seen["errors"] == 0,
            "{seen}"
        );
        seen["still"].as_f64().unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn a_page_goes_on_in_its_buffer_when_nodes_are_full_killed_or_silent() {
    let chromium = tool("chromium");
    let stage = Stage::new(8, 5, &["--clip"], &[]);
    let mut browser = Browser::start(&chromium).await.unwrap();
    let page = browser.open(&stage.link, PROBE).await.unwrap();
    for signal in ["-KILL", "-STOP"] {
        stage.fail(&mut browser, &page, signal).await;
    }
}

#[test]
fn a_node_that_was_away_learns_that_a_link_is_revoked() {
    let mut stage = Stage::new(3, 5, &["--clip"], &[]);
    stage.nodes.pop().unwrap().kill();
    let about = |peer| {
        ask(
            &stage.at(peer),
            "GET",
            &format!("/live.json?ticket={}", stage.ticket()),
        )
    };
    let revoke = || {
        stage
            .town
            .ask(0, &["link", "--revoke", &stage.link])
            .unwrap()["unconfirmed"]
            .take()
    };
    assert_eq!(about(1).0, 200);
    let away = json!([format!("http://{}", stage.at(2))]);
    wait("the second node", || (revoke() == away).then_some(()));
    assert!(about(1).1.contains("revoked"));
    let _back = stage
        .town
        .start("back", stage.town.on(2, &["node", "--viewers", "5"]));
    wait("the third node", || {
        stage
            .town
            .status(2)
            .filter(|_| about(2).1.contains("revoked"))
    });
    assert_eq!(revoke(), json!([]));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn an_allowed_site_shows_a_link_in_its_own_page() {
    let chromium = tool("chromium");
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let site = format!("http://{}", listener.local_addr().unwrap());
    let stage = Stage::new(2, 5, &["--clip"], &["--allow-origin", &site]);
    let (at, link) = (stage.at(0), &stage.link);
    assert!(
        ask(&at, "GET", "/w")
            .1
            .contains(&format!("frame-ancestors 'self' {site}\r\n"))
    );
    let html = format!(
        "<script type=module src='http://{at}/player-element.js'></script><hamlet-player src='{link}'></hamlet-player>"
    );
    let routes = axum::Router::new().fallback(axum::response::Html(html));
    tokio::spawn(axum::serve(listener, routes).into_future());
    let mut browser = Browser::start(&chromium).await.unwrap();
    let tell = "addEventListener('playing', () => parent.postMessage('plays', '*'), true);
        addEventListener('message', ({ data }) => window.told = data);";
    let page = browser.open(&site, tell).await.unwrap();
    assert_eq!(until(&mut browser, &page, "window.told").await, "plays");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "measures for three minutes"]
async fn a_page_starts_within_a_second_and_plays_on_when_its_node_fails() {
    let stage = Stage::new(8, 50, &["--clip"], &[]);
    let mut browser = Browser::start(&tool("chromium")).await.unwrap();
    let own = stage.town.ask(1, &["link", "--viewers", "50"]).unwrap();
    let own = own["link"].as_str().unwrap();
    sleep(Duration::from_secs(5)).await;
    let (mut firsts, begun) = (Vec::new(), now());
    for _ in 0..20 {
        let page = browser.open(own, PROBE).await.unwrap();
        firsts.push(
            until(&mut browser, &page, "Math.round(seen.first)")
                .await
                .as_u64()
                .unwrap(),
        );
        browser.close(&page).await.unwrap();
    }
    firsts.sort_unstable();
    let (median, longest) = (firsts[10], firsts[19]);
    target(
        &since(begun),
        median <= 1000,
        format!(
            "the first frame after {median} ms (median, at most 1000), and {longest} ms at worst"
        ),
    );
    let mut tabs = Vec::new();
    for _ in 0..8 {
        let tab = browser.open(own, PROBE).await.unwrap();
        until(&mut browser, &tab, "seen.first").await;
        // Browsers pause what is neither seen nor heard.
        until(
            &mut browser,
            &tab,
            "!(video.muted = false) && seen.frames > 15",
        )
        .await;
        tabs.push(tab);
    }
    for tab in &tabs {
        until(
            &mut browser,
            tab,
            "player.state().state == 'playing' && player.state().buffer_ms > 300",
        )
        .await;
    }
    println!("8 tabs play");
    for tab in &tabs {
        browser.close(tab).await.unwrap();
    }
    let page = browser.open(&stage.link, PROBE).await.unwrap();
    let begun = now();
    sleep(Duration::from_secs(120)).await;
    let state = until(&mut browser, &page, "player.state()").await;
    let (stalls, delay_ms) = (&state["stalls"], state["live_delay_ms"].as_u64().unwrap());
    target(
        &since(begun),
        *stalls == 0 && delay_ms <= 2000,
        format!("{stalls} stalls (none), and {delay_ms} ms behind live (at most 2000)"),
    );
    for signal in ["-KILL", "-STOP"] {
        let begun = now();
        let still = stage.fail(&mut browser, &page, signal).await;
        target(
            &since(begun),
            still <= 1000.0,
            format!("kill {signal}: the video freezes for {still:.0} ms (at most 1000)"),
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "measures for half a minute"]
async fn two_hundred_viewers_get_the_whole_stream_from_eight_nodes() {
    let film = tempfile::Builder::new().suffix(".ts").tempfile().unwrap();
    let words = "-y -v error -f lavfi -i testsrc2=s=640x360:r=30 -t 45 -c:v libx264 -preset ultrafast -g 30 \
        -b:v 1850k -maxrate 1850k -bufsize 900k";
    let mut ffmpeg = std::process::Command::new(tool("ffmpeg"));
    assert!(
        ffmpeg
            .args(words.split(' '))
            .arg(film.path())
            .status()
            .unwrap()
            .success()
    );
    let stage = Stage::new(8, 29, &[film.path().to_str().unwrap()], &[]);
    sleep(Duration::from_secs(3)).await;
    let begun = now();
    let viewers = futures::future::join_all((0..200).map(|number| watch(&stage, number))).await;
    let at = |node| viewers.iter().filter(|viewer| viewer.0 == node).count();
    let admitted: Vec<usize> = (0..8).map(at).collect();
    let pause = viewers.iter().map(|viewer| viewer.1).max().unwrap();
    let rate = viewers.iter().map(|viewer| viewer.2).min().unwrap() * 8 / 30_000;
    println!("viewers by node: {admitted:?}");
    assert!(admitted.iter().all(|viewers| *viewers <= 29));
    // The film has 1,850 kbit/s, and the page buffers 1.3 s.
    target(
        &since(begun),
        rate >= 1750 && pause < Duration::from_millis(1300),
        format!(
            "each gets {rate} kbit/s (at least 1750), and waits up to {pause:.0?} for a part (under 1.3 s)"
        ),
    );
}

/// Asks for parts for half a minute, as the page does. Returns the node, the longest time between two parts, and their bytes.
async fn watch(stage: &Stage, number: usize) -> (usize, Duration, usize) {
    let (mut node, mut pause, mut bytes) = (0, Duration::ZERO, 0);
    let (begun, mut last, mut place) = (Instant::now(), None, String::new());
    while begun.elapsed() < Duration::from_secs(30) {
        let (at, ticket) = (stage.at(node), stage.ticket());
        let request = format!(
            "GET /live.mp4?after={place}&player={number}&ticket={ticket} HTTP/1.0\r\nHost: {at}\r\n\r\n"
        );
        let (mut socket, mut answer) = (TcpStream::connect(at).await.unwrap(), Vec::new());
        socket.write_all(request.as_bytes()).await.unwrap();
        socket.read_to_end(&mut answer).await.unwrap();
        let head = String::from_utf8_lossy(&answer[..answer.len().min(600)]);
        if let Some(next) = head
            .lines()
            .find_map(|line| line.strip_prefix("x-hamlet-place: "))
        {
            (place, bytes) = (next.to_owned(), bytes + answer.len());
            pause = pause.max(
                last.replace(Instant::now())
                    .map_or(Duration::ZERO, |last| last.elapsed()),
            );
        } else if head.contains("viewer limit") {
            node += 1;
        }
    }
    (node, pause, bytes)
}
