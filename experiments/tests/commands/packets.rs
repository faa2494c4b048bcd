//! Whole worlds under the link model of packets.

use crate::lab::Lab;
use serde_json::Value;

fn simulate(lab: &Lab, words: &str) -> Value {
    serde_json::from_str(&lab.run(&format!("simulate {words} --json -")).0).unwrap()
}

#[test]
fn video_plays_over_a_lossy_line_but_not_with_cubic_alone() {
    let lab = Lab::new();
    let [hamlet, cubic] = ["hamlet", "cubic"].map(|control| {
        let line = "viewers = [{ loss = 0.01, upload = '5Mbit', download = '30Mbit' }]";
        lab.write(
            "world.toml",
            format!("[packets]\ncongestion_control = '{control}'\n{line}"),
        );
        simulate(
            &lab,
            "world.toml --network init --peers 2 --rate 6Mbit --seconds 20 --seeds 1..3",
        )
    });
    assert_eq!(hamlet["course"][1]["on_time_ratio"], 1.0);
    assert!(cubic["course"][1]["on_time_ratio"].as_f64().unwrap() < 0.2);
}

/// Real nodes have 0.98 in this world, the case `satellite` of `node/tests/lines/simulated.rs`.
#[test]
fn viewers_on_lines_with_much_jitter_play_as_real_nodes_do() {
    let lab = Lab::new();
    let world = "
        links = { latency = 0, routers = { share = 0.95, own_ports = 0 } }
        churn.sessions = { kind = 'flash_crowd', share = 1, at_s = 1, within_s = 2 }
        [packets]
        keyframe_ratio = 1
        hole_punching_failure = 0
        source = { delay_ms = 15, jitter_ms = 2, upload = '20Mbit', download = '100Mbit' }
        viewers = [{ delay_ms = 25, jitter_ms = 20, loss = 0.02, upload = '10Mbit', download = '80Mbit', queue_ms = 50 }]";
    lab.write("world.toml", world);
    let results = simulate(
        &lab,
        "world.toml --network init --peers 7 --rate 6.25Mbit --seconds 52 --seeds 1..3",
    );
    let on_time = results["course"][4]["on_time_ratio"].as_f64();
    assert!(on_time >= Some(0.95), "{on_time:?}");
}

#[test]
fn an_uplink_of_two_thirds_of_the_stream_gives_everybody_nearly_half() {
    let lab = Lab::new();
    let dip = "dip = { upload = '4Mbit', during.from_s = 10 }";
    lab.write("world.toml", format!("links.latency = 30\n[packets]\nkeyframe_ratio = 1\nsource = {{ upload = '20Mbit', {dip} }}"));
    for seed in 1..=4 {
        let results = simulate(
            &lab,
            &format!("world.toml --network init --peers 4 --rate 6Mbit --seconds 40 --seed {seed}"),
        );
        let on_time = results["course"][3]["on_time_ratio"].as_f64();
        assert!(on_time >= Some(0.4), "seed {seed}: {on_time:?}");
    }
}

#[test]
fn a_newcomer_plays_within_two_seconds() {
    let lab = Lab::new();
    let crowd = "churn.sessions = { kind = 'flash_crowd', share = 0.25, at_s = 10, within_s = 10 }";
    lab.write(
        "world.toml",
        format!("links.latency = 30\n{crowd}\n[packets]"),
    );
    for (peers, seed) in [5, 32].into_iter().flat_map(|it| [(it, 1), (it, 2)]) {
        let world =
            format!("--network init --peers {peers} --rate 400kbit --seconds 25 --seed {seed}");
        let joins = simulate(&lab, &format!("world.toml {world}"))["joins"].take();
        let slowest_ms = joins["playing_ms_p99"].as_f64();
        assert!(
            slowest_ms.is_some_and(|it| it <= 2000.0),
            "{world}: {joins}"
        );
    }
}

#[test]
fn video_is_back_within_three_seconds_when_the_uplink_of_the_source_recovers() {
    let lab = Lab::new();
    // The period that is scored begins at 30 s, and a segment has 1.5 s.
    let dip = "dip = { upload = '300kbit', during = { from_s = 16.5, to_s = 28.5 } }";
    lab.write(
        "world.toml",
        format!("links.latency = 30\n[packets]\nsource = {{ upload = '20Mbit', {dip} }}"),
    );
    for seed in 1..=4 {
        let world = format!("--network init --peers 7 --rate 400kbit --seconds 42 --seed {seed}");
        let course = simulate(&lab, &format!("world.toml {world}"))["course"].take();
        let [during, after] = [2, 3].map(|it| course[it]["on_time_ratio"].as_f64().unwrap());
        assert!(
            during < 0.9 && after == 1.0,
            "seed {seed}: {during}, then {after}"
        );
    }
}

#[test]
fn packets_give_one_trace_on_any_number_of_threads() {
    let lab = Lab::new();
    for network in ["--network init", ""] {
        let world = "--link-model packets --peers 16 --seconds 12 --uplink 8Mbit --loss 0.01 --jitter 5 --routers 0.5 --churn-per-minute 2";
        let [one, three] = [1, 3].map(|it| {
            simulate(
                &lab,
                &format!("{world} {network} --byzantine 0.2 --threads {it}"),
            )
        });
        for figure in ["trace_hash", "upload_ratio_mean"] {
            assert_eq!(one[figure], three[figure], "{network}");
        }
        assert!(one["on_time_ratio"].as_f64() > Some(0.9), "{one}");
        assert!(one["control_bytes_by_kind"]["transport"].is_u64());
    }
}

#[test]
fn wrong_settings_of_packets_are_refused_by_name() {
    let lab = Lab::new();
    lab.write("loss.toml", "[[packets.viewers]]\nloss = 5");
    lab.write("backup.toml", "packets.source.cross_traffic = {}");
    lab.write("burst.toml", "rate = '6Mbit'\npeers = 4\npackets.keyframe_ratio = 10\nparameters.segment_ms = 1000\npackets.keyframe_interval_s = 60");
    lab.refuses(
        "simulate loss.toml => line 2 | packets.viewers[0].loss
        simulate backup.toml => cross_traffic | upload
        simulate burst.toml => keyframe_ratio | bytes",
    );
}
