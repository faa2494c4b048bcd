//! A running `hamlet live`.

use super::{
    hosts::Host,
    tools::tool,
    town::{Process, Town, ask, free_ports, wait},
    viewer::{PLAYS, SMALL, Viewer},
};
use serde_json::Value;
use std::{fs, process::Command};

/// In a page: how long ago the frame that is shown was made, by the twenty bits of centiseconds in it; the median of 5 s.
pub const DELAY_MS: &str = "(async () => {
    const [video, delays] = [document.querySelector('video'), []];
    const context = new OffscreenCanvas(200, 10).getContext('2d', { willReadFrequently: true });
    while (delays.length < 25) {
        await new Promise(resolve => setTimeout(() => video.requestVideoFrameCallback(resolve), 200));
        context.drawImage(video, 0, 0, 200, 10);
        const [now, { data }] = [Date.now(), context.getImageData(0, 5, 200, 1)];
        const made = [...Array(20).keys()].reduce((sum, bit) => sum + (data[40 * bit + 20] > 128) * 2 ** bit, 0);
        delays.push((now - 10 * made) % (10 * 2 ** 20));
    }
    return delays.sort((a, b) => a - b)[12];
})()";

pub const ACME_DIRECTORY: &str = "HAMLET_ACME_DIRECTORY";

pub struct Live {
    pub process: Option<Process>,
    /// What it has printed.
    pub addresses: Value,

    pub host: Host,
    /// Whether it asks its router, which has to be one of the test.
    pub maps_ports: bool,
    pub town: Town,
}

impl Live {
    pub fn new(words: &[&str]) -> Live {
        let mut live = Live::on(Host::this());
        live.start(words);
        live
    }

    /// One that has not started yet.
    pub fn on(host: Host) -> Live {
        Live {
            process: None,
            addresses: Value::Null,

            host,
            maps_ports: false,
            town: Town::at(free_ports(3), 1),
        }
    }

    /// The command that runs it. On a host of its own it has the default ports.
    pub fn command(&self, words: &[&str]) -> Command {
        let mut command = self.town.on(0, &[&["live"], words].concat());
        if self.host.is_this() {
            command.args(["--host", "127.0.0.1", "--http", "127.0.0.1:0"]);
            for (option, port) in ["--port", "--web-port", "--rtmp-port"]
                .into_iter()
                .zip(self.town.port..)
            {
                command.args([option, &port.to_string()]);
            }
        } else if self.maps_ports {
            command.env_remove("HAMLET_NO_UPNP");
        }
        // No test may come near the real certificate authority.
        if !self.host.variables.iter().any(|it| it.0 == ACME_DIRECTORY) {
            command.env(ACME_DIRECTORY, "https://localhost:14000/dir");
        }
        self.host.runs(command)
    }

    /// Starts it, or starts it again.
    pub fn start(&mut self, words: &[&str]) {
        self.stop();
        let json = self.town.path("addresses.json");
        let _ = fs::remove_file(&json);
        let command = self.command(&[&["--json", json.to_str().unwrap()], words].concat());
        self.process = Some(self.town.start("live", command));
        self.addresses = wait("its addresses", || {
            serde_json::from_slice(&fs::read(&json).ok()?).ok()
        });
    }

    pub fn stop(&mut self) {
        if let Some(process) = self.process.take() {
            process.stop();
        }
    }

    pub fn address(&self, name: &str) -> &str {
        self.addresses[name].as_str().unwrap()
    }

    /// Host and port of its page.
    pub fn at(&self) -> &str {
        self.address("watch").split('/').nth(2).unwrap()
    }

    pub fn rtmp(&self) -> String {
        format!(
            "{}/{}",
            self.address("encoder_server"),
            self.address("encoder_key")
        )
    }

    pub fn ask(&self, words: &[&str]) -> Value {
        ask(self.host.runs(self.town.on(0, words))).unwrap()
    }

    /// An ffmpeg with these words.
    pub fn encoder(&self, words: &str) -> Command {
        let mut command = Command::new(tool("ffmpeg"));
        command
            .args(["-nostdin", "-v", "error"])
            .args(words.split(' '));
        command
    }

    pub async fn open(&self) -> Viewer {
        Viewer::open(self.address("watch"), SMALL).await
    }

    pub async fn playing(&self) -> Viewer {
        let mut viewer = self.open().await;
        viewer.until(PLAYS).await;
        viewer
    }

    /// A command in the folder of a viewer's node.
    pub fn at_viewer(&self, name: &str, words: &[&str]) -> Command {
        let mut command = self.town.hamlet(words);
        command.arg("--folder").arg(self.town.path(name));
        command
    }

    /// Starts a viewer's node with these further options. Returns it, and a link of its own.
    pub fn join(&self, name: &str, words: &[&str]) -> (Process, String) {
        let mut node = self.at_viewer(name, &["node", "--join", self.address("join")]);
        node.args(["--http", "127.0.0.1:0"]).args(words);
        let node = self.town.start(name, node);
        let written = wait("a link", || ask(self.at_viewer(name, &["link"])));
        (node, written["link"].as_str().unwrap().to_owned())
    }
}
