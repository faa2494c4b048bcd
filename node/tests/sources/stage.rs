//! A node of its own, whose page tells what arrived, and `hamlet publish` beside it.

use crate::support::town::{Process, Town, text, wait};
use serde_json::Value;
use std::{
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::atomic::{AtomicUsize, Ordering},
};

/// A network of one peer, whose node runs.
pub struct Stage {
    town: Town,
    /// Its disk can be filled.
    pub node: Process,
    publishers: AtomicUsize,
}

fn node(town: &Town) -> Process {
    let node = town.start_limited("node", &town.on(0, &["node"]));
    wait("the node", || town.status(0));
    node
}

impl Stage {
    pub fn begin() -> Stage {
        Stage::of(&[])
    }

    /// With further words for `hamlet network new`.
    pub fn of(words: &[&str]) -> Stage {
        let town = Town::found(1, words);
        Stage {
            node: node(&town),
            town,
            publishers: AtomicUsize::new(0),
        }
    }

    /// Ends the node, with an exit code of 0.
    pub fn end(&mut self) {
        self.node.terminate();
        assert!(self.node.wait().success(), "{}", self.node.log());
    }

    /// Ends the node and starts it again.
    pub fn restart(&mut self) {
        self.end();
        self.node = node(&self.town);
    }

    /// A folder for files.
    pub fn folder(&self) -> PathBuf {
        self.town.path("")
    }

    /// Begins to publish with these words.
    pub fn publish(&self, words: &[&str]) -> Process {
        self.start(words, Stdio::null())
    }

    /// Begins to publish a file that comes by standard input, under this name.
    pub fn publish_piped(&self, name: &str, file: &Path) -> Process {
        let cat = Command::new("cat").arg(file).stdout(Stdio::piped()).spawn();
        self.start(&[name], cat.unwrap().stdout.unwrap().into())
    }

    /// Begins to publish with these words and this standard input.
    pub fn start(&self, words: &[&str], input: Stdio) -> Process {
        let number = self.publishers.fetch_add(1, Ordering::Relaxed);
        let mut command = self.town.on(0, &["publish"]);
        // ffmpeg has to be found.
        command.env("PATH", std::env::var_os("PATH").unwrap());
        command.args(words).stdin(input);
        self.town.start(&format!("publish-{number}"), command)
    }

    /// The stream's description for the page.
    fn about(&self) -> Value {
        let answer = self.town.request(0, "GET", "/live.json", &[]);
        answer.map_or_else(Default::default, |(_, body)| {
            serde_json::from_str(&body).unwrap_or_default()
        })
    }

    /// Waits until the page plays video that is new.
    pub fn wait_for_video(&self) -> Value {
        let before = self.published();
        wait("video", || {
            let about = self.about();
            let plays = about["state"] == "playing" && about["video"].is_object();
            (plays && self.published() > before + 2).then_some(about)
        })
    }

    /// Waits until the page plays these codecs.
    pub fn wait_for_codecs(&self, video: &str, sound: &str, publisher: &mut Process) {
        wait("codecs", || {
            assert_eq!(publisher.code(), None, "{}", publisher.log());
            let about = self.about();
            let codecs = about["codecs"].as_str()?;
            let plays = about["state"] == "playing" && about["unsupported"].is_null();
            (plays && codecs.contains(video) && codecs.contains(sound)).then_some(())
        });
    }

    /// How many segments have been published.
    pub fn published(&self) -> u64 {
        let status = self.town.status(0);
        status.map_or(0, |status| {
            status["streams"][0]["published"].as_u64().unwrap()
        })
    }

    /// The address of one of the node's routes.
    pub fn url(&self, route: &str) -> String {
        format!("http://127.0.0.1:{}/{route}", self.town.http_port)
    }

    /// ffmpeg's description of the stream.
    pub fn probe(&self, ffmpeg: &Path) -> String {
        let url = self.url("live.ts");
        let words = ["-hide_banner", "-i", &url, "-t", "1", "-f", "null", "-"];
        let output = Command::new(ffmpeg)
            .args(words)
            .stdin(Stdio::null())
            .output();
        text(&output.unwrap().stderr)
    }
}
