//! Networks that begin with one peer, which others join by its address.

use crate::support::town::{Peer, Process, Town, ask, free_ports, run, wait};
use std::fs;

/// Any free port: the peers' pages are not looked at.
const HTTP: [&str; 2] = ["--http", "127.0.0.1:0"];

/// Has one peer invite another, and writes the invitation into its configuration.
fn invite(peer: &Peer, by: &Peer) {
    let (code, invitation, error) = by.run(&["invite", &peer.key()]);
    assert_eq!(code, 0, "{error}");
    let config = peer.folder.join("hamlet.toml");
    let invited = format!("invitation = \"{}\"\n", invitation.trim());
    let text = invited + &fs::read_to_string(&config).unwrap_or_default();
    fs::write(&config, text).unwrap();
}

/// Waits until a peer is one of this many members of its cluster.
fn wait_for_place(peer: &Peer, members: usize) {
    peer.wait_for_part("member", |shown| {
        shown["members"].as_array().unwrap().len() == members
    });
}

#[test]
fn one_peer_begins_a_network_and_invites_others() {
    let town = Town::at(free_ports(2), 1);
    let mut first = Peer::new(&town, "first");
    let mut init = town.hamlet(&["network", "init"]);
    init.arg(&first.folder)
        .args(["--port", &town.port.to_string()])
        .args(["--http-port", &town.http_port.to_string()]);
    let made = ask(init).unwrap();
    let uri = made["join"].as_str().unwrap();
    let mut joiner = Peer::new(&town, "joiner");

    // The first peer is not running yet; then it wants an invitation.
    joiner.start(&["--join", uri, "--http", "127.0.0.1:0"]);
    let mut waiting = joiner.node.take().unwrap();
    waiting.logs("waiting for the source");
    first.start(&[]);
    assert_eq!(waiting.wait().code(), Some(3));
    let error = waiting.log();
    assert!(error.contains("hamlet invite"), "{error}");

    invite(&joiner, &first);
    joiner.start(&HTTP);
    wait_for_place(&joiner, 2);
    let (code, around, error) = joiner.run(&["peers"]);
    assert_eq!(code, 0, "{error}");
    assert!(around.contains("(own)"), "{around}");
}

/// A network of one founder, which runs, with small clusters; and where others reach it.
fn begin(options: &str) -> (Town, Process, String) {
    let words = "--cluster-min 1 --cluster-max 8 --shards 12 --epoch-ms 1000 --silence-seconds 5";
    let town = Town::with(1, &format!("{words} {options}"));
    let founder = town.node(0);
    town.wait_for_links(0, 0);
    let address = format!("/ip4/127.0.0.1/udp/{}/quic-v1", town.port);
    let contact = format!("{}@{address}", town.key(0));
    (town, founder, contact)
}

fn joiners(town: &Town) -> Vec<Peer<'_>> {
    let joiner = |number| Peer::new(town, &format!("peer-{number}"));
    (0..4).map(joiner).collect()
}

#[test]
fn a_peer_finds_its_way_back_though_the_founder_is_gone() {
    let (town, founder, contact) = begin("--admit open --data-shards 4");
    let mut others = joiners(&town);
    for other in &mut others {
        other.start(&["--http", "127.0.0.1:0", "--join", &contact]);
    }
    others.iter().for_each(|other| wait_for_place(other, 5));
    founder.kill();
    others.iter().for_each(|other| wait_for_place(other, 4));

    // It comes back before the others have removed it, and then after.
    let mut away = others.remove(0);
    away.start(&HTTP);
    wait_for_place(&away, 4);
    away.node = None;
    others.iter().for_each(|other| wait_for_place(other, 3));
    away.start(&HTTP);
    wait_for_place(&away, 4);
}

#[test]
fn a_network_without_an_owner_or_a_quorum_is_recovered() {
    let (town, founder, contact) = begin("--admit invited --data-shards 2 --no-owner");
    let stream = town.uri(0);
    let first = Peer::new(&town, "town/peer-0");
    let mut others = joiners(&town);
    for other in &mut others {
        // This creates the folder, and then fails for lack of an invitation.
        assert_eq!(other.run(&["node", "--join", &contact]).0, 3);
        invite(other, &first);
        other.start(&HTTP);
    }
    others.iter().for_each(|other| wait_for_place(other, 5));
    let (code, _, error) = run(town.on(0, &["network", "recover"]));
    assert_eq!(code, 7, "{error}");
    assert!(error.contains("still works"), "{error}");

    // Three of five are gone for good.
    others.truncate(1);
    let made = wait("the others to be taken for gone", || {
        town.ask(0, &["network", "recover"])
    });
    assert_eq!(made["founders"].as_array().unwrap().len(), 1);
    assert!(made["owner"].is_null(), "{made}");
    drop(founder);
    let _founder = town.node(0);
    let _publisher = town.start("publish", town.on(0, &["publish", "--clip"]));
    let left = &mut others[0];
    // It was invited before, and knows the stream by its old name.
    let join = made["join"].as_str().unwrap();
    left.start(&["--http", "127.0.0.1:0", "--join", join, "--play", &stream]);
    wait_for_place(left, 2);
    wait("the stream", || {
        let status = left.ask(&["status"])?;
        (status["streams"][0]["delivered"].as_u64()? > 4).then_some(())
    });
}
