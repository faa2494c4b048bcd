//! The source is on a home line.

use super::{SCORED_S, WARM_UP_S};
use crate::{
    lines::{
        line::{CABLE, Line, MOBILE, OVERSEAS, WIFI},
        network::Network,
        score::Delays,
        show::{Node, Show},
        tcp,
    },
    support::{
        benchmark::target,
        wall_clock::{now, sleep_until, window},
    },
};
use std::{env, thread};

#[test]
#[ignore = "takes ten minutes, or HAMLET_CHURN_SECONDS"]
fn all_at_home_play_with_two_silent_viewers_and_one_replaced_each_minute() {
    /// A newcomer is owed every frame from this long after the start of its node.
    const JOIN_S: f64 = 5.0;
    let seconds: u32 = env::var("HAMLET_CHURN_SECONDS").map_or(600, |it| it.parse().unwrap());
    let mut network = Network::new();
    let show = Show::begin(network.public(WIFI), 6.0);
    let lines = [CABLE, WIFI, OVERSEAS, MOBILE, OVERSEAS, MOBILE];
    let honest = lines.map(|line| show.node(network.home(line)));
    let _silent = [CABLE, WIFI].map(|line| show.node_with(network.home(line), &["--mute"]));
    let scored = window(WARM_UP_S, seconds.into());

    let mut present = Vec::from(honest.map(|node| (node, scored.start)));
    let (mut delays, mut errors) = (Delays::default(), Vec::new());
    let mut score = |(node, since): &(Node, f64), until| {
        delays.extend(show.delays(node, &(*since..until)));
        errors.extend(node.player.errors());
    };
    let streams = thread::scope(|scope| {
        let streams = scope.spawn(|| show.run(&scored));
        for (minute, line) in (0..seconds / 60).zip(lines.into_iter().cycle()) {
            score(
                &present.remove(0),
                scored.start + f64::from(60 * minute + 30),
            );
            let site = network.home(line);
            let since = now() + JOIN_S;
            present.push((show.node(site), since));
        }
        streams.join().unwrap()
    });
    present.iter().for_each(|viewer| score(viewer, scored.end));
    println!("all honest viewers: {delays}");
    let on_time = delays.on_time();
    target(
        &scored,
        on_time >= 0.995,
        format!("{on_time:.4} on time (at least 0.995)"),
    );
    target(
        &scored,
        streams <= 2.5,
        format!("the source sends {streams:.2} streams (at most 2.5)"),
    );
    assert_eq!(errors.first(), None);
}

#[test]
#[ignore = "takes 90 s"]
fn the_streamer_keeps_a_low_ping() {
    let mut network = Network::new();
    let (source, server) = (network.public(CABLE), network.backbone());
    let [_, idle, ..] = source.host.ping_ms(&server, 3);
    let show = Show::begin(source, 6.0);
    let nodes = [CABLE; 8].map(|line| show.node(network.home(line)));
    let scored = window(WARM_UP_S, SCORED_S);
    let [_, median, p95, most] = thread::scope(|scope| {
        scope.spawn(|| show.run(&scored));
        sleep_until(scored.start);
        show.source.host.ping_ms(&server, SCORED_S as u32)
    });
    println!("ping in ms: idle {idle}; median {median}, 95 % {p95}, most {most}");
    show.assert_all_play(&nodes, &scored);
    let queued = p95 - idle;
    target(
        &scored,
        queued <= 60.0,
        format!("95 % of the pings wait up to {queued:.0} ms (at most 60)"),
    );
}

#[test]
#[ignore = "takes 90 s"]
fn a_backup_and_the_show_share_the_uplink() {
    let mut network = Network::new();
    let server = network.backbone();
    let show = Show::begin(network.public(CABLE), 6.0);
    let nodes = [CABLE; 4].map(|line| show.node(network.home(line)));
    let scored = window(WARM_UP_S, SCORED_S);
    sleep_until(scored.start);
    let mbit = tcp::upload(&show.source.host, &server, "cubic", SCORED_S as u32).unwrap();

    show.assert_all_play(&nodes, &scored);
    target(
        &scored,
        mbit >= 3.0,
        format!("the backup gets {mbit:.1} Mbit/s (at least 3)"),
    );
}

#[test]
#[ignore = "takes two minutes"]
fn an_uplink_below_the_stream_gives_everybody_a_part_and_recovers() {
    let mut network = Network::new();
    let show = Show::begin(network.public(CABLE), 6.0);
    let nodes = [CABLE; 3].map(|line| show.node(network.home(line)));
    let shortage = window(WARM_UP_S, SCORED_S);
    sleep_until(shortage.start);
    show.source.set(Line {
        up_mbit: 4.0,
        ..CABLE
    });
    show.run(&shortage);
    let during = nodes
        .each_ref()
        .map(|it| show.delays(it, &shortage).received());
    show.source.set(CABLE);
    show.assert_all_play(&nodes, &window(10.0, 15.0));
    target(
        &shortage,
        during.iter().all(|it| *it >= 0.3),
        format!("during the shortage nodes get {during:.2?} (at least 0.3)"),
    );
}

/// Stream and uplinks have a quarter of their usual rates, so that two cores suffice.
#[test]
#[ignore = "takes two minutes"]
fn twenty_viewers_of_which_six_are_silent_play_through_a_forest() {
    let mut network = Network::new();
    let scaled = |line: Line| Line {
        up_mbit: line.up_mbit / 4.0,
        ..line
    };
    let show = Show::begin(network.public(scaled(CABLE)), 1.5);
    let lines = [CABLE, WIFI, OVERSEAS, MOBILE].map(scaled);
    let mut join = |number: usize, words| show.node_with(network.home(lines[number % 4]), words);
    let honest: Vec<Node> = (0..14).map(|it| join(it, &[])).collect();
    let _silent: Vec<Node> = (0..6).map(|it| join(it, &["--mute"])).collect();
    // Until then they become members.
    let scored = window(2.0 * WARM_UP_S, SCORED_S);
    let streams = show.run(&scored);
    show.assert_all_play(&honest, &scored);
    target(
        &scored,
        streams <= 2.6,
        format!("the source sends {streams:.2} streams (at most 2.6)"),
    );
}
