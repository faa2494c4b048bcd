//! Results can be looked into, and run again.

use crate::lab::Lab;
use std::fs;

const SMALL: &str = "--peers 12 --seconds 2 --rate 50kbit";

#[test]
fn results_run_again_from_another_folder() {
    let lab = Lab::new();
    fs::create_dir(lab.path("out")).unwrap();
    lab.write("log.csv", "a,b,c\n700,0,1\n900,1,2");
    lab.write("pings.csv", "from,to,rtt_ms\na,b,300");
    let rows: String = (0..60).map(|n| format!("{n},{}\n", n > 30)).collect();
    lab.write("rows.csv", format!("x,y\n{rows}"));
    lab.write(
        "world.toml",
        "churn.sessions = { kind = 'trace', file = 'log.csv', columns = { peer = 'a', offline_from = 'b', offline_to = 'c' } }\n\
         links.latency = { kind = 'geographic', matrix = 'pings.csv' }",
    );
    for options in [
        "--link-model packets --loss 0.0137 --uplink 1Mbit --seed 7",
        "--network init --byzantine 0.2 --behavior late:70@1/2 --attack eclipse --churn-per-minute 9 --seeds 3..4",
        "--membership dynamic --synchrony-ms 400 --lease-ms 90000 --g 6",
        "--byzantine 0.2 --learn rows.csv --label y --learn-attack gaussian",
        "world.toml",
    ] {
        let (_, said) = lab.run(&format!("simulate {SMALL} {options} --json out/first.json"));
        let again = lab
            .command("simulate first.json --json again.json")
            .current_dir(lab.path("out"))
            .output()
            .unwrap();
        let said_again = String::from_utf8(again.stderr).unwrap();
        assert!(
            again.status.success() && said_again.lines().count() == said.lines().count(),
            "{said_again}"
        );
        let [first, again] = ["first", "again"].map(|it| lab.json(&format!("out/{it}.json")));
        let hashes = |of: &serde_json::Value| {
            ["/trace_hash", "/runs/0/trace_hash", "/runs/1/trace_hash"]
                .map(|it| of.pointer(it).cloned())
        };
        assert!(hashes(&first).iter().any(Option::is_some) && first["version"].is_string());
        assert_eq!(
            (hashes(&first), &first["scenario"]),
            (hashes(&again), &again["scenario"]),
            "{options}"
        );
    }
    lab.write("log.csv", "a,b,c\n700,0,2");
    let (_, said) = lab.run("simulate out/first.json");
    assert!(
        said.contains("log.csv has changed") && !said.contains("pings.csv has changed"),
        "{said}"
    );
    lab.write("old.json", "{ \"peers\": 9 }");
    lab.refuses("simulate old.json => record no scenario\nlearn old.json => record no scenario");
}

#[test]
fn results_of_learning_run_again() {
    let lab = Lab::new();
    lab.run("learn --data synthetic:rows=99 --rounds 5 --loss 0.2 --seeds 4..5 --json first.json");
    lab.run("learn first.json --json again.json");
    let [first, again] = ["first.json", "again.json"].map(|it| lab.json(it));
    assert!(first[1]["curve"].is_array() && first[1]["curve"] == again[1]["curve"]);
}

#[test]
fn only_the_network_of_nodes_goes_without_a_note() {
    let lab = Lab::new();
    for (options, notes) in [
        ("", 1),
        ("--network init", 0),
        ("--network init --k 10", 1),
        ("--network init --rules 1", 1),
    ] {
        let (_, said) = lab.run(&format!("simulate {SMALL} {options} --seeds 1..2"));
        assert_eq!(
            said.matches("is not the network of `hamlet live`").count(),
            notes,
            "{options}"
        );
    }
}

#[test]
fn a_report_marks_what_happened_and_changes_no_result() {
    let lab = Lab::new();
    lab.write("<b>.csv", "peer,von,bis\n3,0,2\n4,0,3");
    lab.write(
        "world.toml",
        "network = 'init'\npeers = 40\nseconds = 6\nrate = '50kbit'\nuplink = '3Mbit'\n\
         churn.sessions = { kind = 'trace', file = '<b>.csv' }\nadversaries = [{ share = 0.2, behavior = 'silent', from_s = 2 }]",
    );
    lab.run("simulate world.toml --json plain.json");
    lab.run("simulate world.toml --json full.json --report run.html --tables raw/data");
    let (results, page) = (lab.json("full.json"), lab.read("run.html"));
    assert_eq!(results["trace_hash"], lab.json("plain.json")["trace_hash"]);
    for part in [
        ">a departure<",
        ">an attack begins<",
        ">a term begins<",
        ">Byzantine peers<",
        "&lt;b&gt;.csv",
    ] {
        assert!(page.contains(part), "{part}");
    }
    assert!(!page.contains("<b>") && !page.contains("NaN"));
    assert_eq!(page.matches("<title>cluster ").count(), results["clusters"]);
    assert_eq!(lab.read("raw/data/peers.csv").lines().count(), 1 + 40);
    lab.refuses("simulate --report nowhere/run.html => no folder nowhere\nsimulate --tables run.html => cannot make the folder");
}

#[test]
fn the_report_of_learning_names_its_conditions_and_marks_adversaries() {
    let lab = Lab::new();
    let run =
        "learn --data synthetic:rows=100 --graph regular:degree=4 --rounds 5 --report run.html";
    lab.run(&format!(
        "{run} --byzantine 0.1 --attack sign-flip --churn 0.2"
    ));
    let page = lab.read("run.html");
    assert!(page.contains(
        "Model: pegasos. Attack: sign-flip by 9 peers. Defence: none. Churn: 20 % offline."
    ));
    let (_, crosses) = page.split_once("<path class=\"byzantine\"").unwrap();
    assert_eq!(crosses.split_once("/>").unwrap().0.matches('M').count(), 9);
}
