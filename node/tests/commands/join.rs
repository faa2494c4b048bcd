//! An invited peer joins a running network: it watches at once, gets a place, and has it again after a restart.

use crate::support::{
    benchmark::target,
    town::{Peer, Process, Town, run, wait},
    wall_clock::{now, since},
};
use serde_json::Value;
use std::{fs::File, io::Write};

/// Founders; two clusters.
const PEERS: usize = 8;

fn count(status: &Value, what: &str) -> u64 {
    status["streams"][0][what].as_u64().unwrap()
}

/// Waits until a peer was given this many segments of the stream.
fn wait_for_segments(peer: &Peer, least: u64) -> Value {
    wait("the stream at the newcomer", || {
        let status = peer.ask(&["status"])?;
        (count(&status, "delivered") >= least).then_some(status)
    })
}

#[test]
fn who_is_invited_watches_at_once_and_walks_to_a_place() {
    let words = "--cluster-min 2 --cluster-max 4 --shards 8 --data-shards 3 --admit invited --epoch-ms 1000 --silence-seconds 5";
    // Without an owner, whose terms would deal the places.
    let town = Town::with(PEERS, &format!("{words} --no-owner"));
    let mut founders: Vec<Option<Process>> = (0..PEERS).map(|peer| Some(town.node(peer))).collect();
    (0..PEERS).for_each(|peer| town.wait_for_links(peer, 0));
    let _publisher = town.start("publish", town.on(0, &["publish", "--clip"]));
    let uri = town.uri(0);
    let mut newcomer = Peer::new(&town, "newcomer");
    newcomer.create(&[]);
    let key = newcomer.key();

    // Nobody else can invite, and without an invitation there is no way in.
    let (code, _, error) = newcomer.run(&["node"]);
    assert_ne!(code, 0);
    assert!(error.contains("hamlet invite"), "{error}");
    let (code, _, error) = run(town.on(1, &["invite", &key]));
    assert_ne!(code, 0);
    assert!(error.contains("may not invite"), "{error}");
    let (code, invitation, error) = run(town.on(0, &["invite", &key]));
    assert_eq!(code, 0, "{error}");
    let config = newcomer.folder.join("hamlet.toml");
    let mut config = File::options().append(true).open(config).unwrap();
    writeln!(config, "invitation = \"{}\"", invitation.trim()).unwrap();

    newcomer.start(&["--play", &uri]);
    wait_for_segments(&newcomer, 4);
    let place = |peer: &Peer| peer.wait_for_part("member", |_| true)["cluster"].clone();
    place(&newcomer);
    // Ten seconds later it has come to rest, and misses nothing any more.
    let mut last = wait_for_segments(
        &newcomer,
        count(&wait_for_segments(&newcomer, 4), "delivered") + 40,
    );
    let (begun, rested) = (now(), count(&last, "skipped"));
    wait("five seconds without a skipped segment", || {
        let status = wait_for_segments(&newcomer, count(&last, "delivered") + 20);
        let before = std::mem::replace(&mut last, status);
        (count(&before, "skipped") == count(&last, "skipped")).then_some(())
    });
    let skipped = count(&last, "skipped") - rested;
    target(
        &since(begun),
        skipped == 0,
        format!("{skipped} segments are skipped from second 10 on (none)"),
    );
    let cluster = place(&newcomer);
    // After it was killed it has the same place again.
    newcomer.start(&["--play", &uri]);
    assert_eq!(place(&newcomer), cluster);
    wait_for_segments(&newcomer, 4);

    let around = newcomer.ask(&["peers"]).unwrap();
    let around = around.as_array().unwrap();
    assert!(around.iter().all(|peer| peer["peer"] != key));
    let cluster_members = around.iter().filter(|peer| peer["fellow"] == true);
    let cluster_members: Vec<&Value> = cluster_members.collect();
    assert!(
        cluster_members
            .iter()
            .all(|peer| peer["cluster"] == cluster)
    );
    // A cluster member that crashes is removed by the others.
    let mut others = (1..PEERS).filter(|&peer| {
        let key = town.key(peer);
        cluster_members
            .iter()
            .any(|cluster_member| cluster_member["peer"] == key)
    });
    let crashed = others.next().unwrap();
    founders[crashed] = None;
    let members = cluster_members.len();
    newcomer.wait_for_part("member", |shown| {
        shown["members"].as_array().unwrap().len() == members
    });
    let log = newcomer.ask(&["cluster", "log"]).unwrap();
    let is_removal = |entry: &Value| entry["kind"] == "leaves" && entry["why"] == "silent";
    assert!(log.as_array().unwrap().iter().any(is_removal), "{log}");
    // It comes back, and gets a place.
    founders[crashed] = Some(town.node(crashed));
    wait("the crashed cluster member to have a place again", || {
        let shown = town.ask(crashed, &["cluster", "show"])?;
        (shown["part"] == "member").then_some(())
    });

    let left = newcomer.ask(&["leave"]).unwrap();
    assert_eq!(left["cluster"], cluster);
    let status = newcomer.node.as_mut().unwrap().wait();
    assert!(status.success(), "{status}");

    // Without a place it can watch all the same; a publisher cannot do without one.
    newcomer.start(&["--watch-only", "--play", &uri]);
    wait_for_segments(&newcomer, 80);
    let shown = newcomer.ask(&["cluster", "show"]).unwrap();
    assert_eq!(shown["part"], "outside");
    newcomer.node = None;
    founders[0] = None;
    let (code, _, error) = run(town.on(0, &["node", "--watch-only"]));
    assert_eq!(code, 3);
    assert!(error.contains("publisher"), "{error}");
}
