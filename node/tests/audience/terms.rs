//! Terms begin by themselves, in networks that were made with an owner or have opted in.

use super::show::{Show, assert_all_play, first_segments};
use crate::support::{
    benchmark::target,
    town::{Town, ask, run, wait},
    wall_clock::{now, since},
};
use serde_json::Value;
use std::env;

#[test]
fn clusters_decide_again_after_most_viewers_are_killed() {
    let show = Show::new();
    let (node, _publisher) = show.begin();
    let mut viewers = show.audience(7);
    show.wait_for_members(8);
    wait("all to be in the roster", || {
        (show.status()["term"]["members"] == 8).then_some(())
    });
    viewers.truncate(2);
    wait("the stall to be noticed", || {
        let status = viewers[0].status();
        let is_over = status["term"]["members"] == 3;
        (status["standstill"][0]["ends_with_term"] == true || is_over).then_some(())
    });
    let (_, findings, _) = run(viewers[0].on(&["doctor", "--json"]));
    assert!(!findings.contains("recover"), "{findings}");
    let findings: Vec<Value> = serde_json::from_str(&findings).unwrap();
    let mut of_node = findings.iter().filter(|one| one["about"] == "node");
    assert!(of_node.all(|one| one["is_fine"] == true), "{findings:?}");

    // The note is submitted to the stalled cluster, and again in the next term.
    let note = wait("a decision", || {
        ask(viewers[0].on(&["cluster", "note", "still here"]))
    });
    assert_eq!(note["kind"], "note", "{note}");
    let term = viewers[0].status()["term"].clone();
    assert_eq!(
        (&term["reason"], &term["members"]),
        (&"departures".into(), &3.into())
    );
    let (_, text, _) = run(viewers[0].on(&["status"]));
    assert!(text.contains("most members had left"), "{text}");
    let (_, metrics) = show.town.request(0, "GET", "/metrics", &[]).unwrap();
    assert!(
        metrics.contains("hamlet_term_reason{reason=\"departures\"} 1"),
        "{metrics}"
    );
    node.logs("a new term begins: most members had left");
    assert_all_play(&viewers);
}

#[test]
fn a_publisher_opts_in_and_the_address_that_it_gave_out_still_leads_to_it() {
    let show = Show::with(&["--no-owner"]);
    let source = show.begin();
    let mut viewers = show.audience(2);
    assert_eq!(show.status()["term"], Value::Null);
    let set = ["network", "set", "--rate", "30Mbit"];
    let (code, _, error) = run(show.at_source(&set));
    assert!(code == 7 && error.contains("recover --rules 2"), "{error}");
    let opt_in = ["network", "recover", "--rules", "2"];
    let (code, _, error) = run(viewers[0].on(&opt_in));
    assert!(code == 3 && error.contains("only a publisher"), "{error}");

    let made = ask(show.at_source(&opt_in)).unwrap();
    assert_eq!(made["owner"], show.status()["peer"]);
    drop(source);
    let _source = show.begin();
    // One repeats its command, one has the contact in its folder, and one is new.
    viewers[1].vanish();
    let plain = viewers[1].on(&["node", "--http", "127.0.0.1:0"]);
    let _plain = show.town.start("plain", plain);
    viewers[0].start(&[]);
    viewers.push(show.viewer(&[]));
    for viewer in &viewers {
        assert_eq!(viewer.status()["network"]["id"], made["network"]);
    }
    show.wait_for_members(4);
    viewers.remove(1);
    first_segments(&mut viewers);
    assert!(ask(show.at_source(&set)).is_some());
    assert_all_play(&viewers);

    // No other peer can lead a newcomer from the network that an address names to another one.
    let (network, _) = show.address.split_once('/').unwrap();
    let status = viewers[0].status();
    let place = status["listening"][0].as_str().unwrap();
    let address = format!("{network}/{}@{place}", viewers[0].key());
    let mut join = show.town.hamlet(&["node", "--join", &address, "--folder"]);
    join.arg(show.town.path("misled"));
    let (code, _, error) = run(join);
    assert!(
        code == 3 && error.contains("not to the one you named"),
        "{error}"
    );
}

#[test]
fn any_publisher_can_opt_in_but_none_of_a_closed_network() {
    for (admit, code) in [("open", 0), ("closed", 3)] {
        let town = Town::with(2, &format!("--publisher 0,1 --no-owner --admit {admit}"));
        let _nodes = [town.node(0), town.node(1)];
        town.wait_for_links(1, 0);
        let (found, out, error) = run(town.on(1, &["network", "recover", "--rules", "2"]));
        assert_eq!(found, code, "{error}");
        let owner = format!("owner    {}", town.key(1));
        assert_eq!(out.contains(&owner), code == 0, "{out}");
    }
}

#[test]
#[ignore = "takes ten minutes, or HAMLET_CHURN_SECONDS"]
fn forty_nodes_play_on_time_among_mute_peers_and_churn() {
    let seconds = env::var("HAMLET_CHURN_SECONDS").map_or(600, |text| text.parse::<u64>().unwrap());
    let words = format!(
        "bench churn --init --peers=40 --mute=0.3 --seconds={seconds} --kill={} --together=0 --on-time=0 --json=-",
        40 * 3 * seconds / 600
    );

    let (code, figures, error) = run(Town::at(0, 0).hamlet(&words.split(' ').collect::<Vec<_>>()));
    println!("{figures}");
    assert_eq!(code, 0, "{error}");
    let on_time = serde_json::from_str::<Value>(&figures).unwrap()["on_time_ratio"].take();
    target(
        &since(now() - seconds as f64),
        on_time.as_f64() >= Some(0.999),
        format!("{on_time} on time (at least 0.999)"),
    );
}
