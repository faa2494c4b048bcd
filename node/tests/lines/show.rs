//! `hamlet live` with its defaults, and its viewers.

use crate::{
    film::Film,
    hosts::Host,
    live::Live,
    network::Site,
    player::Player,
    score::{Delays, LIVE_S, Screen},
    tab::Tab,
    tcp,
    town::{Peer, Process},
    wall_clock::{Window, now, sleep_until},
};
use std::{env, fs};

const HTTP_PORT: u16 = 8420;

/// Starts `hamlet live` with this input.
pub fn go_live(host: &Host, input: &[&str]) -> Live {
    let mut live = Live::on(host.clone()).unwrap();
    if let Some(program) = env::var_os("HAMLET_PROGRAM") {
        live.town.program = program.into();
    }
    live.start(&[input, &["--host", &host.outside]].concat());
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
        Tab::open(site, &self.live.chromium, self.live.address("watch"))
    }

    /// Waits until a window has passed. Prints and returns what the source sent in it, in multiples of the stream.
    pub fn run(&self, window: &Window) -> f64 {
        let [before, after] = [window.start, window.end].map(|time| {
            sleep_until(time);
            let (idle, all) = processor_ticks();
            [now(), self.source.sent_bytes() as f64, idle, all]
        });
        let [seconds, bytes, idle, all] = std::array::from_fn(|it| after[it] - before[it]);
        let (streams, busy) = (
            bytes / seconds / self.film.bytes_per_s(),
            100.0 * (1.0 - idle / all),
        );
        println!("the source sends {streams:.2} streams; processors {busy:.0} % busy");
        streams
    }

    /// Waits until the window's last frame is overdue. Prints and returns the node's delays.
    pub fn delays(&self, node: &Node, window: &Window) -> Delays {
        sleep_until(window.end + LIVE_S);
        let delays = Delays::new(&self.reference.frames(), &node.player.frames(), window);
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

    /// Checks that each node gets 99 % of the window's frames on time, and that all it has ever played decodes.
    #[track_caller]
    pub fn assert_all_play(&self, nodes: &[Node], window: &Window) {
        let shares: Vec<f64> = nodes
            .iter()
            .map(|it| self.delays(it, window).on_time())
            .collect();
        assert!(
            shares.iter().all(|&it| it >= 0.99),
            "missed deadline: on time: {shares:.3?}"
        );
        nodes.iter().for_each(|it| it.player.assert_decodes());
    }
}

/// The ticks that the machine's processors have spent idle or on niced work, and all their ticks.
fn processor_ticks() -> (f64, f64) {
    let stat = fs::read_to_string("/proc/stat").unwrap();
    let mut fields = stat.split_whitespace().skip(1);
    let ticks = [(); 8].map(|()| fields.next().unwrap().parse::<f64>().unwrap());
    let [_, nice, _, idle, iowait, ..] = ticks;
    (nice + idle + iowait, ticks.iter().sum())
}
