//! Hamlet beside SRT and the HLS of MediaMTX.
//!
//! All get the same film from the same encoder, the same lines, and ffmpeg as their player. Each viewer has a server of its
//! own, so none helps another. A frame plays if it decodes intact within a deadline after the encoder sent it.
//! ffmpeg fetches whole HLS segments, so the short deadline says nothing about low-latency HLS.

use super::{
    film::Film,
    line::{CABLE, MOBILE, OVERSEAS, SERVER, WIFI},
    network::Network,
    player::Player,
    score::Delays,
    show::{go_live, join, play},
    tcp,
};
use crate::support::{
    benchmark::target,
    hosts::Host,
    tools::tool,
    town::Town,
    wall_clock::{now, since, sleep_until, window},
};
use std::{fs, process::Command, thread};

/// One that suits SRT's latency of a second, and one that suits an HLS player's buffer of three segments.
const DEADLINES_S: [f64; 2] = [2.0, 10.0];
const SCORED_S: f64 = 45.0;

/// Streams a film from a server to a viewer.
type System = fn(&Film, &Host, &Host) -> Delays;

/// Sends the film in real time, and notes when it sends each frame.
fn encoder(film: &Film, server: &Host, output: &str) -> Player {
    Player::start(
        server,
        film,
        &format!("-re -i {} -c copy {output}", film.path()),
    )
}

fn score(encoder: &Player, player: &Player) -> Delays {
    let scored = window(15.0, SCORED_S);
    sleep_until(scored.end + DEADLINES_S[1]);
    if let Some(error) = player.errors().first() {
        println!("a player's first error: {error}");
    }
    let delays = Delays::new(&encoder.frames(), &player.frames(), &scored);
    delays.check_source(&scored);
    delays
}

fn hamlet(film: &Film, server: &Host, viewer: &Host) -> Delays {
    let live = go_live(server, &[]);
    tcp::wait_for_listener(server, 1935);
    let encoder = encoder(film, server, &format!("-f flv {}", live.rtmp()));
    let _node = join(&live, viewer, &[]);
    score(&encoder, &play(viewer, film))
}

fn srt(film: &Film, server: &Host, viewer: &Host) -> Delays {
    let url = format!("srt://{}:9000?latency=1000000", server.outside);
    let output = format!("-f mpegts -pes_payload_size 0 {url}&mode=listener");
    let encoder = encoder(film, server, &output);
    let input = format!("-i {url}&connect_timeout=10000");
    score(&encoder, &Player::start(viewer, film, &input))
}

fn hls(film: &Film, server: &Host, viewer: &Host) -> Delays {
    let town = Town::at(0, 1);
    let settings = "{ rtsp: no, webrtc: no, srt: no, hlsVariant: fmp4, hlsAlwaysRemux: yes, paths: { all_others: } }";
    fs::write(town.path("mediamtx.yml"), settings).unwrap();
    let mut mediamtx = server.runs(Command::new(tool("mediamtx")));
    mediamtx.arg("mediamtx.yml").current_dir(town.path(""));
    let _mediamtx = town.start("mediamtx", mediamtx);
    tcp::wait_for_listener(server, 1935);
    let encoder = encoder(film, server, "-f flv rtmp://127.0.0.1/live/show");
    encoder.wait_for_video();
    // The playlist needs its first segments.
    sleep_until(now() + 5.0);
    let input = format!("-i http://{}:8888/live/show/index.m3u8", server.outside);
    score(&encoder, &Player::start(viewer, film, &input))
}

/// As on a server that is tuned for lossy lines.
fn hls_with_bbr(film: &Film, server: &Host, viewer: &Host) -> Delays {
    tcp::default_to(server, "bbr");
    hls(film, server, viewer)
}

/// Prints and returns the share of the frames that play, for each line and deadline.
fn measure(name: &str, system: System) -> [[f64; 2]; 4] {
    let mut network = Network::new();
    let film = &Film::new(6.0);
    let lines = [
        ("cable", CABLE),
        ("Wi-Fi", WIFI),
        ("overseas", OVERSEAS),
        ("mobile", MOBILE),
    ];
    thread::scope(|scope| {
        let runs = lines.map(|(label, line)| {
            let sites = [network.public(SERVER), network.home(line)];
            scope.spawn(move || {
                let [server, viewer] = sites.each_ref();
                let delays = system(film, &server.host, &viewer.host);
                let shares = DEADLINES_S.map(|it| delays.share_within(it));
                let sent = server.sent_bytes() / 1_000_000;
                println!(
                    "{name}, {label}: plays {shares:.3?} within {DEADLINES_S:?} s; {sent} MB sent"
                );
                shares
            })
        });
        runs.map(|run| run.join().unwrap())
    })
}

#[test]
#[ignore = "takes six minutes"]
fn hamlet_plays_no_less_than_srt_and_hls_on_each_line() {
    // A run ends with its scoring.
    let run = |name, system| {
        (
            measure(name, system),
            since(now() - SCORED_S - DEADLINES_S[1]),
        )
    };
    let (ours, our_run) = run("Hamlet", hamlet as System);
    let rivals = [
        ("SRT", srt as System),
        ("HLS", hls),
        ("HLS with BBR", hls_with_bbr),
    ];
    for (name, system) in rivals {
        let (theirs, their_run) = run(name, system);
        let [[_, on_cable], ..] = theirs;
        let figure = format!(
            "{name} plays {on_cable:.3} without loss (at least 0.99, or the comparison is void)"
        );
        target(&their_run, on_cable >= 0.99, figure);
        let mut pairs = ours.as_flattened().iter().zip(theirs.as_flattened());
        target(
            &our_run,
            pairs.all(|(ours, theirs)| ours + 0.005 >= *theirs),
            format!("Hamlet plays {ours:.3?} (no less than {name}: {theirs:.3?})"),
        );
    }
}
