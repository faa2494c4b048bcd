//! Results can be looked into, and run again.

use crate::lab::Lab;
use serde_json::{Value, json};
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
    let (_, first_card) = page.split_once("<h2>").unwrap();
    let on_time = (results["on_time_ratio"].as_f64().unwrap() * 1e4).floor() / 100.0;
    assert!(first_card.starts_with(&format!(
        "Result</h2><p>{on_time} % of the segments were on time"
    )));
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
    assert_eq!(
        crosses
            .split_once("</path>")
            .unwrap()
            .0
            .matches('M')
            .count(),
        9
    );
}

#[test]
fn names_from_a_table_stay_text_in_the_report_of_learning() {
    let lab = Lab::new();
    let row = |n: usize| format!("{n},{},{}\n", ["<i>&\u{1b}x", "other"][n % 2], n > 40);
    lab.write(
        "<i>.csv",
        format!("x,town,y\n{}", String::from_iter((0..80).map(row))),
    );
    lab.run("learn --data <i>.csv --label y --by town --graph regular:degree=4 --rounds 3 --report run.html");
    let page = lab.read("run.html");
    for part in [
        "<h1>&lt;i&gt;,",
        ">&lt;i&gt;&amp; x<tspan",
        "&lt;i&gt;.csv</td>",
    ] {
        assert!(page.contains(part), "{part}");
    }
    assert!(!page.contains("<i>") && !page.contains("<script") && !page.contains("NaN"));
}

#[test]
fn a_copy_of_the_folder_runs_again_and_names_the_files_that_changed() {
    let lab = Lab::new();
    fs::create_dir_all(lab.path("mine/out")).unwrap();
    let rows = |limit| {
        (0..60)
            .map(|n| format!("{n},{}\n", n > limit))
            .collect::<String>()
    };
    lab.write("mine/rows.csv", format!("x,y\n{}", rows(30)));
    lab.write("mine/log.csv", "peer,from_s,to_s\n1,0,1\n2,1,3");
    lab.write("mine/ring.txt", "0 1\n1 2\n2 3\n3 0");
    lab.write(
        "mine/world.toml",
        "churn.sessions = { kind = 'trace', file = 'log.csv' }",
    );
    let table = "mine/rows.csv --label y";
    lab.run(&format!(
        "simulate mine/world.toml {SMALL} --learn {table} --json mine/out/simulate.json"
    ));
    lab.run(&format!(
        "learn --data {table} --peers 4 --graph mine/ring.txt --churn trace:mine/log.csv,round_s=0.5 --rounds 9 --json mine/out/learn.json"
    ));
    fs::rename(lab.path("mine"), lab.path("theirs")).unwrap();
    let again = |command| {
        lab.run(&format!(
            "{command} theirs/out/{command}.json --json again.json"
        ))
        .1
    };
    for (command, result) in [("simulate", "trace_hash"), ("learn", "curve")] {
        let said = again(command);
        let first = format!("theirs/out/{command}.json");
        assert!(
            !said.contains("changed") && !lab.read(&first).contains("mine"),
            "{said}"
        );
        assert_eq!(lab.json("again.json")[result], lab.json(&first)[result]);
    }
    lab.write("theirs/rows.csv", format!("x,y\n{}", rows(20)));
    for said in ["simulate", "learn"].map(again) {
        assert!(
            said.contains("rows.csv has changed") && said.matches("has changed").count() == 1,
            "{said}"
        );
    }
    let mut older = lab.json("theirs/out/learn.json");
    (older["version"], older["finished"]) = ("0.0.1".into(), false.into());
    lab.write("theirs/out/learn.json", older.to_string());
    let said = again("learn");
    assert!(
        said.contains("from Hamlet 0.0.1") && said.contains("interrupted"),
        "{said}"
    );
}

#[test]
fn every_line_of_results_names_its_version_and_its_files() {
    let lab = Lab::new();
    fs::create_dir(lab.path("out")).unwrap();
    let rows: String = (0..60).map(|n| format!("{n},{}\n", n > 30)).collect();
    lab.write("rows.csv", format!("x,y\n{rows}"));
    lab.write("log.csv", "peer,from_s,to_s\n1,0,1");
    lab.write(
        "world.toml",
        "churn.sessions = { kind = 'trace', file = 'log.csv' }",
    );
    let data = "--data rows.csv --label y";
    for (command, file) in [
        (format!("sweep {data} --vary loss=0"), Some("rows.csv")),
        (
            format!("learn {data} --attack reconstruct"),
            Some("rows.csv"),
        ),
        (
            format!("learn-overlay {data} --peers 20 --epochs 1"),
            Some("rows.csv"),
        ),
        (format!("free-riding world.toml {SMALL}"), Some("log.csv")),
        ("tabs --tabs 3 --seconds 1".to_owned(), None),
    ] {
        lab.run(&format!("{command} --json out/lines.json"));
        let line = &lab.json("out/lines.json")[0];
        let input = |file| {
            let hash = blake3::hash(lab.read(file).as_bytes()).to_string();
            json!({ "path": format!("../{file}"), "blake3": hash })
        };
        let files: Value = file.into_iter().map(input).collect();
        assert_eq!(line["files"], files, "{command}");
        assert_eq!(line["version"], hamlet_version::VERSION, "{command}");
        assert_eq!(line["finished"], true, "{command}");
    }
}

#[test]
#[cfg(unix)]
fn the_epochs_of_an_interrupted_run_have_not_finished() {
    use std::io::{BufRead, BufReader};
    let lab = Lab::new();
    let mut child = crate::lab::spawn(lab.command(
        "learn-overlay --data synthetic:rows=200,features=2 --peers 20 --epochs 100000 --json cut.json",
    ));
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let is_an_epoch = |line: String| line.trim_start().starts_with(char::is_numeric);
    assert!(lines.any(|line| is_an_epoch(line.unwrap())));
    std::thread::scope(|scope| {
        scope.spawn(|| lines.count());
        crate::lab::interrupt(child);
    });
    assert_eq!(lab.json("cut.json")[0]["finished"], false);
}

#[test]
#[cfg(unix)]
fn results_of_an_interrupted_world_say_how_far_it_came() {
    let lab = Lab::new();
    let world = "--network init --peers 16 --rate 50kbit --seconds 30000";
    let child = crate::lab::spawn(lab.command(&format!(
        "simulate {world} --tables raw --json cut.json --report cut.html"
    )));
    // The folder is made just before the run begins.
    while !lab.path("raw").exists() {
        std::thread::sleep(std::time::Duration::from_millis(10));
    }
    std::thread::sleep(std::time::Duration::from_secs(3));
    crate::lab::interrupt(child);
    let results = lab.json("cut.json");
    let [seconds, segments] =
        ["seconds", "segments_published"].map(|it| results[it].as_f64().unwrap());
    assert!(
        results["finished"] == false && (seconds - segments / 4.0).abs() < 1.0,
        "{seconds} s, {segments} segments"
    );
    assert!(lab.read("cut.html").contains("<h1>Interrupted: "));
    assert!(
        lab.run("simulate cut.json --seconds 1")
            .1
            .contains("was interrupted")
    );
}

#[test]
fn an_upload_is_over_the_stream_that_a_peer_was_there_for() {
    let lab = Lab::new();
    lab.write(
        "world.toml",
        "network = 'init'\npeers = 8\nseconds = 24\nwait_s = 20\nrate = '100kbit'\n\
         churn.sessions = { kind = 'flash_crowd', share = 1, at_s = 12, within_s = 1 }",
    );
    lab.run("simulate world.toml --seed 1 --json out.json --tables raw");
    let table = lab.read("raw/peers.csv");
    let mut lines = table
        .lines()
        .map(|line| line.split(',').collect::<Vec<_>>());
    let column = lines
        .next()
        .unwrap()
        .iter()
        .position(|it| *it == "sent_bytes");
    let sent: f64 = lines
        .map(|cells| cells[column.unwrap()].parse::<f64>().unwrap())
        .sum();
    let [upload, stream] =
        ["upload_ratio_mean", "stream_bytes"].map(|it| lab.json("out.json")[it].as_f64().unwrap());
    assert!(
        (upload - sent / 8.0 / stream).abs() < 1e-9,
        "seed 1: {upload}"
    );
}
