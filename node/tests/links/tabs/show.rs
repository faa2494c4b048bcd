//! A node with a stream, and browsers that watch it.

use crate::support::{
    hosts::Host,
    tools::tool,
    town::{Process, Town, ask, free_ports, run, wait},
    viewer::{PLAYS, Viewer},
};
use serde_json::Value;
use std::{path::PathBuf, process::Command};

/// Keeps the video small, and lets a test make its tab Byzantine by setting `fault`.
pub const FAULTS: &str = "{
    addEventListener('load', () => Object.assign(video.style, { width: '160px', height: '90px' }));
    const send = RTCDataChannel.prototype.send;
    RTCDataChannel.prototype.send = function (bytes) {
        if (window.fault === 'pollute') bytes[bytes.length - 1] ^= 1;
        if (window.fault !== 'silent') send.call(this, bytes);
    };
}";
/// 2.5 Mbit/s in frames that are small enough for many tabs on one machine.
const FILM: &str = "-v error -f lavfi -i testsrc2=size=160x90:rate=15:duration=8 -c:v libx264 -g 15 -bf 0 \
    -pix_fmt yuv420p -b:v 2400k -maxrate 2400k -bufsize 600k -nal-hrd cbr";

pub fn film(town: &Town) -> PathBuf {
    let (film, mut encoder) = (town.path("film.ts"), Command::new(tool("ffmpeg")));
    encoder.args(FILM.split(' ')).arg(&film);
    assert_eq!(run(encoder).0, 0);
    film
}

pub struct Show {
    _processes: [Process; 2],

    host: Host,
    pub town: Town,
}

impl Show {
    pub fn new() -> Show {
        Show::on(Host::this())
    }

    pub fn on(host: Host) -> Show {
        let town = Town::at(free_ports(2), 1);
        let mut init = town.hamlet(&["network", "init", "--host", &host.outside]);
        init.args(["--port", &town.port.to_string()]);
        init.args(["--http-port", &town.http_port.to_string()]);
        init.arg(town.peer(0));
        let (code, _, error) = run(host.runs(init));
        assert_eq!(code, 0, "{error}");
        let film = film(&town);
        let http = format!("{}:{}", host.outside, town.http_port);
        let node = town.start("node", host.runs(town.on(0, &["node", "--http", &http])));
        wait("the node", || ask(host.runs(town.on(0, &["status"]))));
        let publish = town.on(0, &["publish", film.to_str().unwrap(), "--loop"]);
        let publish = town.start("publish", host.runs(publish));
        Show {
            _processes: [publish, node],
            host,
            town,
        }
    }

    fn ask(&self, words: &[&str]) -> Value {
        ask(self.host.runs(self.town.on(0, words))).unwrap()
    }

    pub fn link(&self, words: &[&str]) -> String {
        let site = format!("http://{}:{}", self.host.outside, self.town.http_port);
        let written = self.ask(&[&["link", "--at", &site], words].concat());
        written["link"].as_str().unwrap().to_owned()
    }

    pub fn tabs(&self) -> Value {
        self.ask(&["status"])["tabs"].take()
    }
}

/// A browser that plays a link.
pub async fn playing(link: &str, early: &str) -> Viewer {
    let mut viewer = Viewer::open(link, early).await;
    viewer.until(PLAYS).await;
    viewer
}

pub async fn states(viewers: &mut [Viewer]) -> Vec<Value> {
    futures::future::join_all(viewers.iter_mut().map(Viewer::state)).await
}

/// The share of their bytes that tabs got from each other between two of their states.
pub fn from_peers(before: &[Value], after: &[Value]) -> f64 {
    let bytes = |name: &str| {
        let each = |state: &Value| state["sharing"][name].as_f64().unwrap();
        after.iter().map(each).sum::<f64>() - before.iter().map(each).sum::<f64>()
    };
    bytes("from_peers_bytes") / (bytes("from_peers_bytes") + bytes("from_node_bytes"))
}
