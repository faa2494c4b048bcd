//! `hamlet live` with its defaults, and its viewers.

use super::{
    film::Film,
    network::Site,
    player::Player,
    score::{Delays, LIVE_S, Screen, longest_run_s},
    tab::Tab,
    tcp,
};
use crate::support::{
    benchmark::target,
    hosts::Host,
    live::Live,
    town::{Peer, Process, wait},
    wall_clock::{Window, now, sleep_until},
};

const HTTP_PORT: u16 = 8420;
const UNBROKEN_S: f64 = 10.0;

/// Starts `hamlet live` with this input.
pub fn go_live(host: &Host, input: &[&str]) -> Live {
    let mut live = Live::on(host.clone());

    // A lower rate would hide a fault of delivery.
    live.start(&[input, &["--host", &host.outside, "--fixed-rate"]].concat());
    live
}

/// Starts a viewer's node with these further options.
pub fn join(live: &Live, host: &Host, words: &[&str]) -> Process {
    let words = [&["node", "--join", live.address("join")], words].concat();
    let command = Peer::new(&live.town, &host.outside).on(&words);
    live.town.start(&host.outside, host.runs(command))
}

/// Plays the stream of a host's node as soon as that listens.
pub fn play(host: &Host, film: &Film) -> Player {
    tcp::wait_for_listener(host, HTTP_PORT);
    Player::start(
        host,
        film,
        &format!("-i http://127.0.0.1:{HTTP_PORT}/live.ts"),
    )
}

/// A viewer who runs a node. When dropped it vanishes without notice.
pub struct Node {
    pub player: Player,
    pub site: Site,
    pub process: Process,
}

/// A film in a loop.
pub struct Show {
    /// The source's own player.
    reference: Player,
    live: Live,
    pub film: Film,
    pub source: Site,
}

impl Show {
    pub fn begin(source: Site, mbit: f64) -> Show {
        let film = Film::new(mbit);
        let live = go_live(&source.host, &["--loop", film.path()]);
        let reference = play(&source.host, &film);
        reference.wait_for_video();
        Show {
            reference,
            live,
            film,
            source,
        }
    }

    pub fn node(&self, site: Site) -> Node {
        self.node_with(site, &[])
    }

    pub fn node_with(&self, site: Site, words: &[&str]) -> Node {
        Node {
            process: join(&self.live, &site.host, words),
            player: play(&site.host, &self.film),
            site,
        }
    }

    pub fn tab(&self, site: Site) -> Tab {
        Tab::open(site, self.live.address("watch"))
    }

    /// Waits until a window has passed. Prints and returns what the source sent in it, in multiples of the stream.
    pub fn run(&self, window: &Window) -> f64 {
        let [before, after] = [window.start, window.end].map(|time| {
            sleep_until(time);
            [now(), self.source.sent_bytes() as f64]
        });
        let [seconds, bytes] = std::array::from_fn(|it| after[it] - before[it]);
        let streams = bytes / seconds / self.film.bytes_per_s();
        println!("the source sends {streams:.2} streams");
        streams
    }

    /// Waits until the window's last frame is overdue. Prints and returns the node's delays.
    pub fn delays(&self, node: &Node, window: &Window) -> Delays {
        sleep_until(window.end + LIVE_S);
        let delays = Delays::new(&self.reference.frames(), &node.player.frames(), window);
        delays.check_source(window);
        println!("node {}: {delays}", node.site.host.outside);
        delays
    }

    /// Waits until the window has passed. Prints and returns what the tab showed.
    pub fn screen(&self, tab: &mut Tab, window: &Window) -> Screen {
        sleep_until(window.end + 1.0);
        let screen = Screen::new(&self.reference.frames(), &tab.frames(), window);
        println!("tab: {screen}");
        screen
    }

    /// Checks that each node comes to play [`UNBROKEN_S`] without a missing frame, and that all it has ever played decodes.
    /// The target is 99 % of the window's frames on time.
    #[track_caller]
    pub fn assert_all_play(&self, nodes: &[Node], window: &Window) {
        let shares = nodes.iter().map(|it| self.delays(it, window).on_time());
        let least = shares.fold(1.0, f64::min);
        target(
            window,
            least >= 0.99,
            format!("the worst node has {least:.4} on time (at least 0.99)"),
        );
        for node in nodes {
            wait(
                &format!("node {} to play without a gap", node.site.host.outside),
                || {
                    node.player.assert_decodes();
                    let mut frames = node.player.frames();
                    frames.retain(|it| it.at >= window.start);
                    (longest_run_s(&frames) >= UNBROKEN_S).then_some(())
                },
            );
        }
    }
}
