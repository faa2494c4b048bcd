//! The folders of every kind of peer, as earlier versions left them: what was stored comes back, and the peers go on.

use super::record::{NEWCOMER, PEERS, PORTS, PUBLISHER, WAITING, said, without_words};
use crate::support::town::{Process, Town, wait};
use flate2::read::GzDecoder;
use serde_json::Value;
use std::{fs::File, path::Path};
use tar::Archive;

/// Puts the folders that a version recorded where its peers run.
fn unpack(version: &Path) -> Town {
    let town = Town::at(PORTS, PEERS);
    for peer in 0..PEERS {
        let packed = File::open(version.join(format!("peer-{peer}.tar.gz"))).unwrap();
        let folder = town.peer(peer);
        std::fs::create_dir_all(&folder).unwrap();
        Archive::new(GzDecoder::new(packed)).unpack(folder).unwrap();
    }
    town
}

#[test]
fn what_was_stored_comes_back_and_the_peers_go_on() {
    let version = Path::new("tests/stored/92780c1");
    let town = unpack(version);
    let expected = File::open(version.join("said.json")).unwrap();
    let expected: Value = serde_json::from_reader(expected).unwrap();
    for peer in 0..PEERS {
        let before = expected[format!("peer-{peer}")].clone();
        let now = said(&town, peer);
        assert_eq!(without_words(now), without_words(before), "peer {peer}");
    }

    let nodes: Vec<Process> = (0..PEERS).map(|peer| town.node(peer)).collect();
    (0..PEERS).for_each(|peer| town.wait_for_links(peer, 0));
    wait("the peer that waits to take part again", || {
        let shown = town.ask(WAITING, &["cluster", "show"])?;
        (shown["part"] == "member").then_some(())
    });
    for peer in 0..PEERS {
        let note = format!("peer {peer} goes on");
        let entry = wait(&note, || town.ask(peer, &["cluster", "note", &note]));
        let before = &expected[format!("peer-{peer}")]["newest"][0]["number"];
        assert!(entry["number"].as_u64() > before.as_u64(), "{entry}");
    }
    let publisher = town.start("publish", town.on(PUBLISHER, &["publish", "--clip"]));
    let mut command = town.on(NEWCOMER, &["watch", "--seconds", "5"]);
    let json = town.path("watched.json");
    command.arg("--output").arg(town.path("watched.ts"));
    command.arg("--json").arg(&json);
    assert!(town.start("watch", command).wait().success());
    let watched: Value = serde_json::from_reader(File::open(json).unwrap()).unwrap();
    // No number is signed twice.
    let unused = &expected[format!("peer-{PUBLISHER}")]["publish_from"];
    assert!(
        watched["first_segment"].as_u64() >= unused.as_u64(),
        "{watched}"
    );
    assert!(watched["segments"].as_u64() > Some(4), "{watched}");
    publisher.stop();
    nodes.into_iter().for_each(Process::stop);
}
