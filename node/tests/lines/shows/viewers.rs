//! One viewer has a bad line or a busy processor.

use super::{SCORED_S, WARM_UP_S};
use crate::{
    lines::{
        line::{CABLE, Line, SERVER, WIFI},
        network::Network,
        show::Show,
        tcp,
    },
    support::{
        benchmark::target,
        hosts::Nat,
        wall_clock::{now, sleep_until, window},
    },
};
use std::thread;

#[test]
#[ignore = "takes two minutes"]
fn a_slow_downlink_gets_part_of_the_video_harms_nobody_and_recovers() {
    let mut network = Network::new();
    let show = Show::begin(network.public(SERVER), 6.0);
    let [slow, others @ ..] = [CABLE; 4].map(|line| show.node(network.home(line)));
    let shortage = window(WARM_UP_S, SCORED_S);
    sleep_until(shortage.start);
    slow.site.set(Line {
        down_mbit: 4.0,
        ..CABLE
    });
    show.run(&shortage);
    // Scored before the line recovers, so that a backlog which arrives then does not count.
    let during = show.delays(&slow, &shortage);
    slow.site.set(CABLE);
    let recovered = window(5.0, 15.0);
    show.run(&recovered);

    show.assert_all_play(&others, &(shortage.start..recovered.end));
    let during = during.received();
    target(
        &shortage,
        during >= 0.35,
        format!("during the shortage it gets {during:.2} (at least 0.35)"),
    );
    show.assert_all_play(&[slow], &recovered);
}

#[test]
#[ignore = "takes 90 s"]
fn a_viewer_on_wifi_without_udp_plays() {
    let mut network = Network::new();
    let show = Show::begin(network.public(SERVER), 6.0);
    let node = show.node(network.behind(Nat::TcpOnly, WIFI));
    let scored = window(WARM_UP_S, SCORED_S);
    show.run(&scored);
    show.assert_all_play(&[node], &scored);
}

#[test]
#[ignore = "takes 90 s"]
fn a_viewer_without_udp_or_bbr_gets_what_one_lossy_connection_carries() {
    let mut network = Network::new();
    let source = network.public(SERVER);
    tcp::allow_only_cubic(&source.host);
    let show = Show::begin(source, 6.0);
    let node = show.node(network.behind(Nat::TcpOnly, WIFI));
    let scored = window(WARM_UP_S, SCORED_S);
    let streams = show.run(&scored).min(1.0);
    let (received, least) = (
        show.delays(&node, &scored).received(),
        (0.7 * streams).max(0.3),
    );
    target(
        &scored,
        received >= least,
        format!("it gets {received:.2} (at least {least:.2})"),
    );
    node.player.wait_for_video();
}

#[test]
#[ignore = "takes 90 s"]
fn a_viewer_that_is_stopped_most_of_the_time_harms_nobody() {
    let mut network = Network::new();
    let show = Show::begin(network.public(CABLE), 6.0);
    let [stopped, others @ ..] = [CABLE; 4].map(|line| show.node(network.home(line)));
    let scored = window(WARM_UP_S, SCORED_S);
    thread::scope(|scope| {
        scope.spawn(|| show.run(&scored));
        sleep_until(scored.start);
        while now() < scored.end {
            for (signal, seconds) in [("-STOP", 1.8), ("-CONT", 0.2)] {
                stopped.process.signal(signal);
                sleep_until(now() + seconds);
            }
        }
    });
    show.assert_all_play(&others, &scored);
}
