//! Links to watch: what they open and what they do not, and their page in a browser.

pub mod channel;
mod demo;
mod reach;
mod server;
mod several;
mod tabs;
mod wine;

use crate::support::{
    tools::tool,
    town::{Process, Town, run, wait},
    viewer::TIMEOUT,
};
use hamlet_cli::bench::browser::Browser;
use serde_json::Value;
use std::{
    io::{Read, Write},
    net::TcpStream,
    time::{Duration, Instant},
};

/// A node with a stream, which others reach over the network, and its address.
fn node(town: &Town) -> (Process, Process, String) {
    let mut command = town.on(0, &["node"]);
    command.args(["--http", &format!("0.0.0.0:{}", town.http_port)]);
    let node = town.start("node", command);
    // Without a node in the folder, the command would run one.
    wait("the node", || town.ask(0, &["status"]));
    let publish = town.start("publish", town.on(0, &["publish", "--clip"]));
    (node, publish, format!("127.0.0.1:{}", town.http_port))
}

/// A link to the node at this address, and its ticket.
fn link(town: &Town, at: &str, words: &[&str]) -> (String, String) {
    let site = format!("http://{at}");
    let words = [&["link", "--at", &site], words].concat();
    let link = town.ask(0, &words).unwrap()["link"]
        .as_str()
        .unwrap()
        .to_owned();
    let ticket = link.split_once("/w#").unwrap().1.to_owned();
    (link, ticket)
}

/// The status and the beginning of the answer to a request.
fn ask(at: &str, method: &str, path: &str) -> (u16, String) {
    let mut stream = TcpStream::connect(at).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    let head = format!("{method} {path} HTTP/1.1\r\nHost: {at}\r\nConnection: close\r\n\r\n");
    stream.write_all(head.as_bytes()).unwrap();
    let mut answer = Vec::new();
    stream.take(8192).read_to_end(&mut answer).unwrap();
    let answer = String::from_utf8_lossy(&answer).into_owned();
    (answer.split(' ').nth(1).unwrap().parse().unwrap(), answer)
}

#[test]
fn a_link_opens_its_stream_and_nothing_else_until_it_ends() {
    let town = Town::found(1, &[]);
    let (node, publish, at) = node(&town);
    let (link_text, ticket) = link(&town, &at, &["--viewers", "2"]);
    let get = |path: &str| ask(&at, "GET", path);
    let part = |player: u64, ticket: &str| {
        get(&format!("/live.mp4?after=&player={player}&ticket={ticket}"))
    };
    wait("video", || (part(1, &ticket).0 == 200).then_some(()));
    assert_eq!(get("/w").0, 200);
    assert_eq!(get(&format!("/live.json?ticket={ticket}")).0, 200);
    let playlist = format!("/hls/live.m3u8?player=1&ticket={ticket}");
    let (code, playlist) = wait("a playlist", || {
        Some(get(&playlist)).filter(|it| it.0 == 200)
    });
    assert!(
        code == 200 && playlist.contains(&format!("ticket={ticket}")),
        "{playlist}"
    );
    // Everything else is closed, with the ticket as without it.
    for path in [
        "/live.ts",
        "/segments",
        "/metrics",
        "/api/v1/status",
        "/api/v1/network",
        "/api/v1/events",
        "/api/v1/peers",
        "/api/v1/evidence",
        "/api/v1/cluster",
        "/api/v1/cluster/log",
        "/api/v1/learning",
        "/nothing",
    ] {
        assert_eq!(get(path).0, 401, "{path}");
        assert_eq!(get(&format!("{path}?ticket={ticket}")).0, 403, "{path}");
    }
    for path in ["/healthz", "/readyz"] {
        assert!(get(path).1.contains("content-length: 0\r\n"), "{path}");
        assert_eq!(get(&format!("{path}?ticket={ticket}")).0, 403, "{path}");
    }
    for path in ["/publish", "/api/v1/leave", "/api/v1/links", "/live.mp4"] {
        let path = format!("{path}?ticket={ticket}");
        assert_eq!(ask(&at, "POST", &path).0, 403, "{path}");
    }
    // People click links on other sites, and pages go on at other nodes.
    let elsewhere = [
        ("Origin", "https://other.example"),
        ("Sec-Fetch-Site", "cross-site"),
    ];
    for (path, code) in [
        ("/w?", 200),
        ("/?", 403),
        ("/live.json?", 403),
        ("/live.json?ticket=", 200),
        ("/metrics?ticket=", 403),
    ] {
        let answer = town.request(0, "GET", &format!("{path}{ticket}"), &elsewhere);
        assert_eq!(answer.unwrap().0, code, "{path}");
    }
    // An endless answer would keep no session.
    assert_eq!(get(&format!("/live.mp4?player=1&ticket={ticket}")).0, 400);
    // The two that ask first are admitted.
    assert!(matches!(part(2, &ticket).0, 200 | 204));
    let (code, full) = part(3, &ticket);
    assert!(code == 503 && full.contains("viewer limit"), "{full}");
    let short = link(&town, &at, &["--for", "1s"]).1;
    let (_, ended) = wait("its end", || Some(part(9, &short)).filter(|it| it.0 == 403));
    assert!(ended.contains("this link has ended"), "{ended}");
    let (code, _, error) = run(town.on(0, &["link", "--revoke", &link_text]));
    assert_eq!(code, 0, "{error}");
    let (code, gone) = part(1, &ticket);
    assert!(code == 403 && gone.contains("revoked"), "{gone}");
    for wrong in ["", "abc", &ticket[1..]] {
        let (code, text) = part(1, wrong);
        assert!(code == 403 && text.contains("incomplete"), "{text}");
    }
    publish.stop();
    node.stop();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn a_browser_shows_the_stream_behind_a_link() {
    let chromium = tool("chromium");
    let town = Town::found(1, &[]);
    let (node, publish, at) = node(&town);
    let (link, ticket) = link(&town, &at, &[]);
    wait("video", || {
        let path = format!("/live.mp4?after=&player=1&ticket={ticket}");
        (ask(&at, "GET", &path).0 == 200).then_some(())
    });
    let mut browser = Browser::start(&chromium).await.unwrap();
    let page = browser.open(&link, "").await.unwrap();
    let look = "(() => { const video = document.querySelector('video'); return { time: video?.currentTime ?? 0, says: document.getElementById('says')?.textContent, delay: document.getElementById('delay')?.textContent, marked: document.getElementById('mark')?.checkVisibility({ visibilityProperty: true }) }; })()";
    let mut until = async |what: &str, is_so: &dyn Fn(&Value) -> bool| {
        let begun = Instant::now();
        loop {
            let seen = browser.evaluate(&page, look).await.unwrap();
            if is_so(&seen) {
                return;
            }
            assert!(begun.elapsed() < TIMEOUT, "{what}: {seen}");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    let text = |seen: &Value, part: &str| seen[part].as_str().unwrap_or_default().to_owned();
    until("the video moves", &|seen| {
        seen["time"].as_f64() > Some(2.0)
            && text(seen, "says").is_empty()
            && text(seen, "delay").contains("behind live")
            && seen["marked"] == true
    })
    .await;
    let (code, _, error) = run(town.on(0, &["link", "--revoke", &link]));
    assert_eq!(code, 0, "{error}");
    until("it says why it ends", &|seen| {
        text(seen, "says").contains("revoked") && seen["marked"] == false
    })
    .await;
    publish.stop();
    node.stop();
}
