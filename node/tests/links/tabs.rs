//! Tabs that verify a stream and relay it to each other, in Chromium.

use super::{
    link,
    several::until,
    tools::tool,
    town::{Process, Town, free_ports, run, wait},
};
use hamlet_node::app::bench::browser::{Browser, Page};
use serde_json::Value;
use std::{path::PathBuf, process::Command, time::Duration};
use tokio::time::sleep;

/// Lets a test make its tab Byzantine, by setting `fault`; and keeps the video small, since it is drawn without a GPU.
const FAULTS: &str = "{
    addEventListener('load', () => Object.assign(video.style, { width: '160px', height: '90px' }));
    const send = RTCDataChannel.prototype.send;
    RTCDataChannel.prototype.send = function (bytes) {
        if (window.fault === 'pollute') bytes[bytes.length - 1] ^= 1;
        if (window.fault !== 'silent') send.call(this, bytes);
    };
}";
const PLAYS: &str = "player.state().state === 'playing' && player.state().frames > 10";

/// A node with a stream of 2.5 Mbit/s, whose frames are small enough for many tabs to decode.
struct Show {
    _processes: [Process; 2],
    chromium: PathBuf,
    at: String,
    town: Town,
}

/// A browser with one tab, so that this is visible.
struct Viewer(Browser, Page);

impl Show {
    fn new() -> Option<Show> {
        let (chromium, ffmpeg) = (tool("chromium")?, tool("ffmpeg")?);
        let town = Town::at(free_ports(2), 1);
        let mut init = town.hamlet(&["network", "init", "--host", "127.0.0.1"]);
        init.args(["--port", &town.port.to_string()]);
        init.args(["--http-port", &town.http_port.to_string()]);
        init.arg(town.peer(0));
        let (code, _, error) = run(init);
        assert_eq!(code, 0, "{error}");
        let film = town.path("film.ts");
        let words = "-v error -f lavfi -i testsrc2=size=160x90:rate=10:duration=8 -c:v libx264 -g 10 -bf 0 -pix_fmt yuv420p";
        let made = Command::new(ffmpeg)
            .args(words.split(' '))
            .arg(&film)
            .status();
        assert!(made.unwrap().success());
        let node = town.start("node", town.on(0, &["node"]));
        wait("the node", || town.ask(0, &["status"]));
        let words = ["publish", film.to_str()?, "--loop", "--rate", "2.5Mbit"];
        let publish = town.start("publish", town.on(0, &words));
        Some(Show {
            _processes: [publish, node],
            chromium,
            at: format!("127.0.0.1:{}", town.http_port),
            town,
        })
    }

    fn link(&self, words: &[&str]) -> String {
        link(&self.town, &self.at, words).0
    }

    async fn open(&self, link: &str, early: &str) -> Viewer {
        let mut browser = Browser::start(&self.chromium).await.unwrap();
        let page = browser.open(link, early).await.unwrap();
        Viewer(browser, page)
    }

    async fn playing(&self, link: &str, early: &str) -> Viewer {
        let mut viewer = self.open(link, early).await;
        viewer.until(PLAYS).await;
        viewer
    }

    fn tabs(&self) -> Value {
        self.town.ask(0, &["status"]).unwrap()["tabs"].take()
    }
}

impl Viewer {
    async fn until(&mut self, expression: &str) -> Value {
        until(&mut self.0, &self.1, expression).await
    }

    async fn state(&mut self) -> Value {
        self.until("player.state()").await
    }

    async fn says(&mut self, id: &str, text: &str) {
        self.until(&format!(
            "document.getElementById('{id}').textContent.includes({text:?})"
        ))
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn two_tabs_feed_each_other_until_one_pollutes_or_opts_out() {
    let Some(show) = Show::new() else { return };
    let link = show.link(&[]);
    let mut honest = show.playing(&link, "").await;
    let mut other = show.playing(&link, FAULTS).await;
    wait("half from peers", || {
        (show.tabs()["from_peers_ratio"] == 0.5).then_some(())
    });
    honest.says("sharing", "can see your IP address").await;
    assert!(show.tabs()["relaying"].as_u64() > Some(0));

    let choose =
        |mode: &str| format!("(mode.value = '{mode}', mode.dispatchEvent(new Event('change')))");
    honest.until(&choose("server")).await;
    wait("nothing from peers", || {
        (show.tabs()["from_peers_ratio"] == 0.0).then_some(())
    });
    honest.until(&choose("receive")).await;
    honest.until("player.state().sharing.relays === 8").await;

    other.until("window.fault = 'pollute'").await;
    honest.until("player.state().sharing.relays === 0").await;
    let frames = honest.state().await["frames"].take();
    let state = honest
        .until(&format!(
            "player.state().frames > {frames} + 30 && player.state()"
        ))
        .await;
    assert!(
        state["sharing"]["invalid_senders"].as_u64() > Some(0),
        "{state}"
    );
    assert!(state["verified"] == true && state["errors"] == 0, "{state}");
    assert!(show.tabs()["saved_bytes"].as_u64() > Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_says_when_it_cannot_verify_and_shows_no_other_source() {
    let Some(show) = Show::new() else { return };
    let link = show.link(&[]);
    let (old_link, suffix) = link.rsplit_once('.').unwrap();
    let no_socket = "WebSocket = class extends WebSocket { constructor() { super(`ws://${location.host}/w`); } }";
    for (link, early, text) in [
        (old_link, "", "Not verified: this link"),
        (
            &link,
            "WebAssembly = undefined",
            "Not verified: this browser",
        ),
        (&link, no_socket, "Not verified: no WebSocket"),
        (
            &link,
            "RTCPeerConnection = undefined",
            "signature. It comes through the server only",
        ),
        (
            &show.link(&["--server-only"]),
            "",
            "signature. It comes through the server only",
        ),
    ] {
        show.playing(link, early).await.says("sharing", text).await;
    }

    let of_another_source = format!("{old_link}.{}AAAAAAAAAAAA{}", &suffix[..4], &suffix[16..]);
    let mut viewer = show.open(&of_another_source, "").await;
    viewer.says("says", "has not signed").await;
    assert_eq!(viewer.state().await["frames"], 0);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes two minutes"]
async fn six_tabs_carry_the_stream_while_one_pollutes_one_falls_silent_and_one_closes() {
    let Some(show) = Show::new() else { return };
    let link = show.link(&[]);
    let mut viewers = Vec::new();
    for _ in 0..6 {
        viewers.push(show.playing(&link, FAULTS).await);
    }
    // Those who come first are the relays.
    let mut faulty: Vec<Viewer> = viewers.drain(..3).collect();
    let mut before = Vec::new();
    for viewer in &mut viewers {
        before.push(viewer.state().await);
    }
    let quarter = || sleep(Duration::from_secs(30));
    for (viewer, fault) in faulty.iter_mut().zip(["pollute", "silent"]) {
        quarter().await;
        viewer.until(&format!("window.fault = '{fault}'")).await;
    }
    quarter().await;
    faulty.pop();
    quarter().await;
    let (mut from_peers, mut from_node) = (0.0, 0.0);
    for (viewer, before) in viewers.iter_mut().zip(before) {
        let state = viewer.state().await;
        println!("{state}");
        let bytes = |name: &str| {
            state["sharing"][name].as_f64().unwrap() - before["sharing"][name].as_f64().unwrap()
        };
        assert!(bytes("invalid_senders") > 0.0);
        from_peers += bytes("from_peers_bytes");
        from_node += bytes("from_node_bytes");
        assert!(state["stalls"] == before["stalls"] && state["errors"] == 0);
        assert!(state["live_delay_ms"].as_u64().unwrap() <= 1700);
    }
    let share = from_peers / (from_peers + from_node);
    println!("from peers: {share:.3}");
    assert!(share >= 0.65);
}
