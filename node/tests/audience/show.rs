//! A source and its viewers, run with the README's commands and default parameters.

use crate::support::{
    benchmark::target,
    hosts::Host,
    town::{Peer, Process, TIMEOUT, Town, ask, free_ports, run, wait},
    wall_clock::{sleep_until, window},
};
use hamlet_video::ingest::CLIP;
use serde_json::Value;
use std::{
    cell::Cell,
    fs, mem,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

/// The rate of the built-in clip, which lasts 8 s.
const CLIP_BYTES_PER_S: u64 = CLIP.len() as u64 / 8;
/// How long players are measured, and the share of the stream that each has to play meanwhile.
const MEASURED: Duration = Duration::from_secs(8);
const ENOUGH: f64 = 0.9;

/// A network made by `hamlet network init --admit open`.
pub struct Show {
    pub town: Town,
    /// The address that `init` printed.
    pub address: String,
    /// The same for viewers that have only IPv6, if `init` printed that.
    address_ipv6: Option<String>,
    source_host: Host,
    viewers: Cell<usize>,
}

impl Show {
    /// A network on the loopback address; nothing runs yet.
    pub fn new() -> Show {
        Show::with(&[])
    }

    /// The same with these further options of `init`.
    pub fn with(words: &[&str]) -> Show {
        Show::init(Host::this(), words)
    }

    /// A network whose source is on this host, at the default port.
    pub fn on(source_host: &Host) -> Show {
        Show::init(source_host.clone(), &[])
    }

    fn init(source_host: Host, words: &[&str]) -> Show {
        let town = Town::at(free_ports(2), 1);
        let ip = &source_host.outside;
        let mut command = town.hamlet(&["network", "init", "--host", ip, "--admit", "open"]);
        command.arg(town.path("source")).args(words);
        if source_host.is_this() {
            command.args(["--port", &town.port.to_string()]);
            command.args(["--http-port", &town.http_port.to_string()]);
        }
        let (code, printed, error) = run(source_host.runs(command));
        assert_eq!(code, 0, "{error}");
        let after = |word| {
            printed
                .split_whitespace()
                .skip_while(|one| *one != word)
                .nth(1)
        };
        let address = after("--join").unwrap().to_owned();
        assert_eq!(after("stream"), Some(&*address), "{printed}");
        assert!(printed.contains("20Mbit"), "{printed}");
        Show {
            town,
            address,
            address_ipv6: after("IPv4:").map(str::to_owned),
            source_host,
            viewers: Cell::new(0),
        }
    }

    /// A command on the source's folder.
    pub fn at_source(&self, words: &[&str]) -> Command {
        (self.source_host).runs(Peer::new(&self.town, "source").on(words))
    }

    /// The status of the source's node.
    pub fn status(&self) -> Value {
        wait("the source's status", || ask(self.at_source(&["status"])))
    }

    /// Starts the source's node with these options.
    pub fn source(&self, words: &[&str]) -> Process {
        let command = self.at_source(&[&["node"], words].concat());
        let node = self.town.start("source", command);
        self.status();
        node
    }

    /// Starts `hamlet publish` with these words.
    pub fn publish(&self, words: &[&str]) -> Process {
        let command = self.at_source(&[&["publish"], words].concat());
        self.town.start("publish", command)
    }

    /// Starts the source's node and the clip, and waits until that is under way. Returns node and publisher.
    pub fn begin(&self) -> (Process, Process) {
        let both = (self.source(&[]), self.publish(&["--clip"]));
        wait("the clip to be published", || {
            (self.status()["streams"][0]["published"].as_u64()? > 4).then_some(())
        });
        both
    }

    /// Waits until the source's cluster has this many members.
    pub fn wait_for_members(&self, members: usize) {
        wait(&format!("{members} members"), || {
            let shown = ask(self.at_source(&["cluster", "show"]))?;
            (shown["members"].as_array()?.len() >= members).then_some(())
        });
    }

    /// A viewer with a new folder, whose node starts with these further options.
    pub fn viewer(&self, words: &[&str]) -> Viewer<'_> {
        self.viewer_on(&Host::this(), words)
    }

    /// The same on another host.
    pub fn viewer_on(&self, host: &Host, words: &[&str]) -> Viewer<'_> {
        let name = format!("viewer-{}", self.viewers.replace(self.viewers.get() + 1));
        let mut viewer = Viewer {
            show: self,
            host: host.clone(),
            file: self.town.path(&format!("{name}.ts")),
            name,
            started: Instant::now(),
            player: None,
            node: None,
        };
        viewer.start(words);
        viewer
    }

    /// This many viewers, who join at once; each has got its first segment.
    pub fn audience(&self, count: usize) -> Vec<Viewer<'_>> {
        self.audience_on(&vec![Host::this(); count])
    }

    /// The same with one on each of these hosts.
    pub fn audience_on(&self, hosts: &[Host]) -> Vec<Viewer<'_>> {
        let mut viewers: Vec<Viewer> = hosts.iter().map(|host| self.viewer_on(host, &[])).collect();
        first_segments(&mut viewers);
        viewers
    }
}

/// A node that was started with `--join`, and a player.
pub struct Viewer<'a> {
    show: &'a Show,
    host: Host,
    name: String,
    file: PathBuf,
    started: Instant,
    player: Option<Process>,
    pub node: Option<Process>,
}

impl Viewer<'_> {
    /// A command on its folder.
    pub fn on(&self, words: &[&str]) -> Command {
        self.host
            .runs(Peer::new(&self.show.town, &self.name).on(words))
    }

    /// The status of its node.
    pub fn status(&self) -> Value {
        wait("a viewer's status", || ask(self.on(&["status"])))
    }

    /// Its public key.
    pub fn key(&self) -> String {
        run(self.on(&["keygen", "--show"])).1.trim().to_owned()
    }

    /// Starts its node with the printed command, after killing the one before.
    pub fn start(&mut self, words: &[&str]) {
        self.vanish();
        for stale in [&self.file, &self.control()] {
            let _ = fs::remove_file(stale);
        }
        let address = match self.host.outside.contains(':') {
            true => self.show.address_ipv6.as_ref().unwrap(),
            false => &self.show.address,
        };
        let join = ["node", "--join", address, "--http", "127.0.0.1:0"];
        let command = self.on(&[&join, words].concat());
        self.started = Instant::now();
        self.node = Some(self.show.town.start(&self.name, command));
    }

    /// Its processes are killed, as when a laptop is shut.
    pub fn vanish(&mut self) {
        (self.player, self.node) = (None, None);
    }

    fn control(&self) -> PathBuf {
        self.show.town.path(&self.name).join("control.json")
    }

    /// Opens the player if the node is ready for it; before that `hamlet watch` would run a node of its own.
    fn open_player(&mut self) {
        if self.player.is_none() && self.control().exists() {
            let command = self.on(&["watch", "--output", self.file.to_str().unwrap()]);
            self.player = Some(
                self.show
                    .town
                    .start(&format!("{}-player", self.name), command),
            );
        }
    }

    /// Fails with the last words of its node and its player if one of them has ended, or if it has waited too long since `begun`.
    fn assert_may_play(&mut self, begun: Instant) {
        let has_ended =
            (self.node.iter_mut().chain(&mut self.player)).any(|it| it.code().is_some());
        if has_ended || begun.elapsed() >= TIMEOUT {
            let logs = self.node.iter().chain(&self.player).map(Process::log);
            let last = logs.filter_map(|it| Some(it.lines().last()?.to_owned()));
            let last = Vec::from_iter(last).join("\n");
            panic!("{} gets no first segment\n{last}", self.name);
        }
    }

    /// The segments that its node has missed.
    pub fn skipped(&self) -> u64 {
        self.status()["streams"][0]["skipped"].as_u64().unwrap()
    }

    /// The bytes that its player has got.
    pub fn played(&self) -> u64 {
        size(&self.file)
    }
}

pub fn size(file: &Path) -> u64 {
    fs::metadata(file).map_or(0, |about| about.len())
}

/// Opens the viewers' players. Returns the longest time from the start of a node to its player's first segment.
pub fn first_segments(viewers: &mut [Viewer]) -> Duration {
    let (mut took, begun) = (vec![None; viewers.len()], Instant::now());
    wait("every viewer's first segment", || {
        for (viewer, took) in viewers.iter_mut().zip(&mut took) {
            viewer.open_player();
            if viewer.played() > 0 {
                took.get_or_insert(viewer.started.elapsed());
            } else {
                viewer.assert_may_play(begun);
            }
        }
        let longer = |longest: Duration, took: &Option<Duration>| Some(longest.max((*took)?));
        took.iter().try_fold(Duration::ZERO, longer)
    })
}

/// [`assert_all_play_at`] the rate of the clip.
#[track_caller]
pub fn assert_all_play(viewers: &[Viewer]) {
    assert_all_play_at(viewers, CLIP_BYTES_PER_S);
}

/// Checks that every viewer comes to play a stream of this rate for some seconds without missing a segment. The target is
/// that all do so from now on.
#[track_caller]
pub fn assert_all_play_at(viewers: &[Viewer], bytes_per_s: u64) {
    let whole = (bytes_per_s * MEASURED.as_secs()) as f64;
    let share = |viewer: &Viewer, before: u64| (viewer.played() - before) as f64 / whole;
    let skipped: Vec<u64> = viewers.iter().map(Viewer::skipped).collect();
    let before: Vec<u64> = viewers.iter().map(Viewer::played).collect();
    let measured = window(0.0, MEASURED.as_secs_f64());
    sleep_until(measured.end);
    let shares = viewers
        .iter()
        .zip(&before)
        .map(|(it, before)| share(it, *before));
    let least = shares.fold(1.0, f64::min);
    let figure = format!("the worst viewer plays {least:.2} of the stream (at least {ENOUGH})");
    target(&measured, least >= ENOUGH, figure);

    for (viewer, mut stretch) in viewers.iter().zip(skipped.into_iter().zip(before)) {
        wait(&format!("{} to play without a gap", viewer.name), || {
            (share(viewer, stretch.1) >= ENOUGH).then_some(())?;
            let (skipped, _) = mem::replace(&mut stretch, (viewer.skipped(), viewer.played()));
            (skipped == stretch.0).then_some(())
        });
    }
}
