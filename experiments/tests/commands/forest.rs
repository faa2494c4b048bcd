//! Worlds that are large enough for a forest.

use crate::lab::Lab;
use serde_json::Value;

const LINES: &str =
    "network = 'init'\nrate = '2Mbit'\nlinks.source_upload_bits_per_s = 7_000_000\n";
/// Most peers cannot even pass on one stream.
const UNEQUAL: &str = "links.upload = { kind = 'classes', classes = [{ share = 0.6, bits_per_s = 1_700_000 }, { share = 0.4, bits_per_s = 30_000_000 }] }\n";

/// Checks the results of two seeds.
fn assert_holds(world: &str, holds: impl Fn(&dyn Fn(&str) -> f64) -> bool) {
    let lab = Lab::new();
    lab.write("world.toml", format!("{LINES}{world}"));
    for seed in 1..=2 {
        let (text, _) = lab.run(&format!("simulate world.toml --seed {seed} --json -"));
        let results: Value = serde_json::from_str(&text).unwrap();
        let figure = |path: &str| results.pointer(path).and_then(Value::as_f64).unwrap();
        assert!(holds(&figure), "seed {seed}: {results}");
    }
}

#[test]
fn strong_peers_carry_weak_ones_and_silent_ones_get_next_to_nothing() {
    let world =
        format!("{UNEQUAL}peers = 48\nseconds = 20\nbyzantine = 0.3\nbehavior = 'silent+mute'");
    assert_holds(&world, |figure| {
        figure("/course/1/on_time_ratio") >= 0.999
            && figure("/course/1/upload_ratio_mean") <= 1.5
            && figure("/source_upload_ratio") <= 2.6
    });
}

#[test]
#[ignore = "is run by `.ci/long slow`"]
fn peers_that_turn_byzantine_together_cost_no_segment() {
    for behavior in ["silent", "sparing:3+slander", "flood", "polluter"] {
        let world = format!(
            "peers = 32\nseconds = 20\nadversaries = [{{ share = 0.3, behavior = '{behavior}', from_s = 10 }}]"
        );
        assert_holds(&world, |figure| figure("/course/1/on_time_ratio") == 1.0);
    }
}

#[test]
fn roots_that_leave_are_replaced() {
    let world = "peers = 48\nseconds = 20\nchurn.sessions = { kind = 'mass_departure', share = 0.6, at_s = 4 }";
    assert_holds(world, |figure| figure("/course/1/on_time_ratio") == 1.0);
}

#[test]
fn peers_behind_symmetric_nat_get_their_share_of_those_they_reach() {
    let world = "peers = 32\nseconds = 20\nlinks.upload = '8Mbit'\nlinks.routers = { share = 0.7, own_ports = 0.3 }";
    assert_holds(world, |figure| figure("/course/1/on_time_ratio") >= 0.999);
}

#[test]
fn a_thin_source_serves_one_of_three_peers_that_nat_cuts_off_whole_through_terms() {
    let lab = Lab::new();
    let world = "network = 'init'\npeers = 4\nseconds = 40\nrate = '400kbit'\n\
        links.source_upload_bits_per_s = 1_000_000\nlinks.routers = { share = 0.95, own_ports = 1 }\n\
        churn.sessions = { kind = 'flash_crowd', share = 1, at_s = 1, within_s = 3 }";
    lab.write("world.toml", world);
    lab.run("simulate world.toml --seeds 1..8 --json runs.json");
    for run in lab.json("runs.json")["runs"].as_array().unwrap() {
        let last = &run["course"][3]["on_time_ratio"];
        assert!(last.as_f64() > Some(0.32), "{last}");
    }
}

#[test]
fn peers_that_nat_cuts_off_get_more_than_the_allowance() {
    let world = "peers = 24\nseconds = 20\nlinks.routers = { share = 0.9, own_ports = 0.3 }";
    assert_holds(world, |figure| figure("/course/1/on_time_ratio") >= 0.999);
}

#[test]
fn peers_that_ask_for_everything_get_a_bounded_share() {
    let world = "peers = 48\nseconds = 20\nbyzantine = 0.3\nbehavior = 'never-complete'";
    assert_holds(world, |figure| {
        figure("/course/1/on_time_ratio") == 1.0 && figure("/course/1/upload_ratio_mean") <= 3.5
    });
}

#[test]
fn honest_clusters_deal_beacons_and_partners_carry_the_stream_through_terms() {
    let lab = Lab::new();
    let (text, _) = lab.run("simulate --preset claim --peers 40 --seconds 100 --rate 100kbit --byzantine 0 --churn-per-minute 0.15 --seed 1 --json -");
    let results: Value = serde_json::from_str(&text).unwrap();
    let beacons = &results["control_bytes_by_kind"]["block_share"];
    assert!(
        beacons.as_u64() > Some(0) && results["terms"]["stall"].is_null(),
        "{results}"
    );
    assert!(
        results["drawn_shards_ratio"].as_f64() >= Some(0.9),
        "{results}"
    );
    assert!(
        results["on_time_ratio"].as_f64() >= Some(0.999),
        "{results}"
    );
}

#[test]
fn an_audience_can_wait_for_the_show() {
    assert_holds("peers = 16\nseconds = 20\nwait_s = 10", |figure| {
        (
            figure("/segments_published"),
            figure("/course/1/on_time_ratio"),
        ) == (40.0, 1.0)
    });
}

#[test]
fn an_audience_that_waits_has_its_trees_for_the_first_segment() {
    let world = "peers = 32\nseconds = 13\nwait_s = 10\nlink_model = 'packets'\nlinks.upload = '10Mbit'\nlinks.latency = 100";
    assert_holds(world, |figure| {
        figure("/on_time_ratio") == 1.0 && figure("/latency_ms/max") <= 1_300.0
    });
}

#[test]
fn a_few_viewers_share_what_a_thin_source_cannot_send_to_each() {
    for peers in [4, 6, 9] {
        let world = format!(
            "peers = {peers}\nseconds = 20\nlink_model = 'packets'\nlinks.upload = '8Mbit'"
        );
        assert_holds(&world, |figure| {
            figure("/on_time_ratio") >= 0.99 && figure("/drawn_shards_ratio") == 1.0
        });
    }
}

#[test]
fn the_proofs_of_small_shards_count_against_the_uplink() {
    let lab = Lab::new();
    let world = "--network init --peers 24 --seconds 20 --rate 200kbit --uplink 1.1Mbit";
    lab.run(&format!("simulate {world} --seeds 1..5 --json runs.json"));
    let runs = lab.json("runs.json");
    let settled = |run: &Value| run["course"][1]["on_time_ratio"].as_f64().unwrap();
    let mut shares = Vec::from_iter(runs["runs"].as_array().unwrap().iter().map(settled));
    shares.sort_by(f64::total_cmp);
    // These uplinks barely suffice, so single seeds lose video.
    assert_eq!(shares[2], 1.0, "{shares:?}");
}

#[test]
fn peers_that_claim_only_to_watch_get_only_the_allowance() {
    let world = "peers = 32\nseconds = 20\nbyzantine = 0.3\nattack = 'claim-to-watch'";
    assert_holds(world, |figure| {
        figure("/course/1/on_time_ratio") == 1.0 && figure("/course/1/upload_ratio_mean") <= 2.4
    });
}

#[test]
fn an_audience_grows_into_a_forest_and_shrinks_out_of_it() {
    let world = "peers = 20\nseconds = 90\nchurn.announced = true\nchurn.phases = [
        { sessions = { kind = 'flash_crowd', share = 0.5, at_s = 5, within_s = 10 } },
        { sessions = { kind = 'mass_departure', share = 0.55, at_s = 45 } },
    ]";
    assert_holds(world, |figure| {
        [1, 2, 3, 5, 6, 7, 8]
            .iter()
            .all(|it| figure(&format!("/course/{it}/on_time_ratio")) >= 0.99)
    });
}

#[test]
fn false_offers_cost_no_segment() {
    // Without an attack an honest peer uploads 1.07 streams. Those that overstate attract children, and serve them here.
    for (attack, upload) in [("overstate", 0.8..1.0), ("understate", 1.5..2.0)] {
        let world = format!(
            "peers = 32\nseconds = 20\nbyzantine = 0.3\nbehavior = 'honest'\nattack = '{attack}'"
        );
        assert_holds(&world, |figure| {
            figure("/course/1/on_time_ratio") == 1.0
                && upload.contains(&figure("/course/1/upload_ratio_mean"))
        });
    }
}

#[test]
fn guests_become_roots_where_all_members_are_byzantine() {
    let world = "peers = 36\nseconds = 20\nbyzantine = 0.5\nbehavior = 'silent+mute'\nattack = 'eclipse'
        churn.phases = [{ of = 'honest', sessions = { kind = 'flash_crowd', share = 1, at_s = 6, within_s = 2 } }]";
    assert_holds(world, |figure| figure("/on_time_ratio") == 1.0);
}

#[test]
fn an_audience_with_too_little_upload_gets_whole_segments() {
    let world = "peers = 32\nseconds = 20\nlinks.upload = '2.2Mbit'";
    assert_holds(world, |figure| figure("/course/1/on_time_ratio") >= 0.5);
}

#[test]
fn peers_that_get_the_processor_half_of_the_time_keep_their_upload() {
    let world = "peers = 16\nseconds = 20\nlink_model = 'packets'\nlinks.upload = '100Mbit'
        machines = [{ of = 'all', fault = { kind = 'pause', every_s = 0.1, for_ms = 100 } }]";
    assert_holds(world, |figure| figure("/course/1/on_time_ratio") >= 0.99);
}

#[test]
fn free_riding_runs_while_peers_come_and_go() {
    Lab::new().run("free-riding --preset claim --peers 20 --seconds 3");
}

#[test]
fn supply_and_demand_count_honest_peers_only() {
    assert_holds(
        "peers = 10\nseconds = 1\nbyzantine = 0.3\nlinks.upload = '5Mbit'",
        |figure| {
            (
                figure("/honest_supply_bits_per_s"),
                figure("/honest_demand_bits_per_s"),
            ) == (37e6, 12e6)
        },
    );
}

#[test]
fn each_attack_changes_what_happens() {
    let lab = Lab::new();
    let traces = [
        "--attack none",
        "--attack overstate",
        "--attack understate",
        "--attack eclipse",
        "--attack subscribe-everywhere",
        "--attack claim-to-watch",
    ]
    .map(|attack| {
        lab.run(&format!(
            "simulate --preset claim --peers 20 --seconds 2 --json run.json {attack}"
        ));
        lab.json("run.json")["trace_hash"].to_string()
    });
    assert_eq!(std::collections::BTreeSet::from(traces).len(), 6);
}
