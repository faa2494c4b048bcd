//! A simulation's figure is right, or a warning says why not.

use crate::lab::Lab;
use serde_json::Value;

const WORLD: &str = "peers = 20\nseconds = 3\nrate = '50kbit'\nsigner = 'simulated'\n";
const TRACE: &str = "churn.sessions = { kind = 'trace', file = 'data.csv' }";
const PINGS: &str = "links.latency = { kind = 'geographic', matrix = 'data.csv' }";

/// The results and the warnings of a small world with these lines and options.
fn simulate(lab: &Lab, lines: &str, options: &str) -> (Value, String) {
    lab.write("world.toml", format!("{WORLD}{lines}"));
    let (results, warnings) = lab.run(&format!("simulate world.toml {options} --json -"));
    (serde_json::from_str(&results).unwrap(), warnings)
}

#[test]
fn what_has_no_effect_gets_a_warning() {
    let lab = Lab::new();
    lab.write("data.csv", "3,0,3600");
    let (plain, warnings) = simulate(&lab, "", "");
    assert!(
        warnings.lines().count() == 1
            && warnings.starts_with("note: this world is not the network"),
        "{warnings}"
    );
    for (lines, cause) in [
        ("behavior = 'polluter'", "--byzantine"),
        ("byzantine = 0.01", "is nobody"),
        ("lease_ms = 60000", "--membership dynamic"),
        ("epoch_ms = 2000", "--membership dynamic"),
        ("silence_ms = 20000", "--membership dynamic"),
        ("churn.announced = true", "line 5: churn.announced"),
        ("churn_per_minute = 0.001", "0.000 of the peers left"),
        (
            "adversaries = [{ share = 0.3, behavior = 'silent', from_s = 60 }]",
            "begins at 60 s",
        ),
        (
            "machines = [{ of = 'all', fault = { kind = 'crash', at_s = 60 } }]",
            "machines[0]",
        ),
        ("byzantine = 0.3\nbehavior = 'mute'", "nobody votes"),
        ("source.from_s = 1", "always honest"),
        ("links.routers.own_ports = 0.5", "behind NAT"),
        ("packets.hole_punching_failure = 0.5", "behind NAT"),
        ("packets.source.queue_ms = 5", "unlimited"),
        ("packets.source.dip = {}", "neither upload nor download"),
        (
            "packets = { keyframe_interval_s = 0.25, keyframe_ratio = 4 }",
            "every segment",
        ),
        (
            "uplink = '9Mbit'\npackets.viewers = [{ cross_traffic.from_s = 60 }]",
            "begins at 60 s",
        ),
        (
            "uplink = '9Mbit'\npackets.viewers = [{ upload = '5Mbit' }]",
            "all lines",
        ),
        (TRACE, "begins at 3600 s"),
    ] {
        let (results, warnings) = simulate(&lab, lines, "");
        assert!(warnings.contains(cause), "{lines}: {warnings}");
        for figure in ["on_time_ratio", "departures", "evicted"] {
            assert_eq!(results[figure], plain[figure], "{lines}");
        }
    }
}

#[test]
fn a_world_without_viewers_gets_a_warning() {
    let late = "churn.sessions = { kind = 'flash_crowd', share = 1, at_s = 1, within_s = 1 }";
    for lines in ["byzantine = 1", late] {
        let (_, warnings) = simulate(&Lab::new(), lines, "");
        assert!(warnings.contains("nothing is scored"), "{lines}");
    }
}

#[test]
fn churn_is_measured_over_the_time_that_peers_are_online() {
    let half = "churn.phases = [{ sessions = { kind = 'mass_departure', share = 0.5, at_s = 2 } }]";
    let (results, _) = simulate(&Lab::new(), half, "");
    assert_eq!(results["departures"], 10);
    let expected = 60.0 * 10.0 / (10.0 * 2.0 + 9.0 * 8.0);
    assert_eq!(results["churn_per_minute"], expected);
}

#[test]
fn options_keep_the_groups_of_adversaries() {
    let lab = Lab::new();
    let run = |share: f64, [a, b]: [&str; 2], options| {
        let groups = format!(
            "adversaries = [{{ share = 0.5, among = 'source_cluster', behavior = '{a}' }}, \
            {{ share = {share}, behavior = '{a}' }}, {{ share = {share}, behavior = '{b}', from_s = 1 }}]"
        );
        simulate(&lab, &groups, options).0["trace_hash"].take()
    };
    let mixed = ["silent", "polluter"];
    assert_eq!(run(0.1, mixed, "--byzantine 0.4"), run(0.2, mixed, ""));
    assert_eq!(
        run(0.1, mixed, "--behavior late"),
        run(0.1, ["late"; 2], "")
    );
    assert_eq!(
        run(0.1, mixed, "--byzantine 0"),
        simulate(&lab, "", "").0["trace_hash"]
    );
}

#[test]
fn a_ping_matrix_is_the_same_in_a_file_and_in_one_direction() {
    let lab = Lab::new();
    let run = |lines: &str| simulate(&lab, lines, "").0["trace_hash"].take();
    let inline = |back| {
        PINGS.replace(
            "'data.csv'",
            &format!("{{ regions = ['a', 'b'], round_trip_ms = [[0, 300], [{back}, 0]] }}"),
        )
    };
    lab.write("data.csv", "from;to;rtt_ms\r\nb;a;300,0\r\n");
    let full = run(&inline(300));
    assert_eq!([&run(&inline(0)), &run(PINGS)], [&full; 2]);
}

#[test]
fn kept_results_follow_the_content_of_files() {
    let thousand_hosts = |ms: &str| {
        (0..1000)
            .map(|host| ms.repeat(host) + "0\n")
            .collect::<String>()
    };
    let traces = ["1,0,1", "1,0,1\n2,0,1\n3,0,1"].map(str::to_owned);
    for (lines, contents) in [
        (TRACE, traces),
        (PINGS, ["20 ", "200 "].map(thousand_hosts)),
    ] {
        for command in [
            "grid world.toml --vary loss=0",
            "compare world.toml --seconds 22 --protocols hamlet",
        ] {
            let lab = Lab::new();
            lab.write("world.toml", format!("{WORLD}{lines}"));
            let [first, second, again] = [0, 1, 0].map(|at| {
                lab.write("data.csv", &contents[at]);
                lab.run(&format!("{command} --keep kept.jsonl --json -")).0
            });
            assert!(first != second && first == again, "{command}: {lines}");
            let kept = lab.read("kept.jsonl");
            assert!(kept.lines().count() == 2 && kept.len() < 20_000);
        }
    }
}
