//! Topics that the release 6464ab9 wrote, and its nodes beside this version's.

use super::{
    limits::large,
    replicas::{ReplicaSet, lines},
};
use crate::support::{
    tools::hamlet,
    town::{Town, free_ports, wait},
};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use std::{env, fs::File, path::PathBuf};

/// The folder of a network's only member.
const RECORDED: &str = "tests/upgrade/6464ab9/topics.tar.gz";
const TOPICS: [&str; 2] = ["log", "table --table"];

/// A network whose nodes are the program that HAMLET_OLD names.
fn old_network(peers: usize) -> ReplicaSet {
    let mut town = Town::at(free_ports(2 * peers as u16), peers);
    town.program = PathBuf::from(env::var_os("HAMLET_OLD").expect("HAMLET_OLD names a release"));
    town.make(peers, &["--epoch-ms", "400"]);
    let net = ReplicaSet::of(town, peers, &TOPICS);
    net.ok(0, "topic produce log", lines(0..3_000));
    net.ok(0, "topic cursor log reader 2990", "");
    for changes in ["a\t1\nb\t1", "a\t2\nb\t2\nc\t1", "c"] {
        net.ok(0, "topic produce table --format keyed", changes);
    }
    assert_eq!(net.append(0, "log", "fenced", 2, 0), 200);
    net
}

/// All that it was given is there, and the limits are raised.
fn goes_on(net: &ReplicaSet) {
    let large = large(1).concat();
    wait("raised limits", || {
        (net.run(0, "topic produce log", &large).0 == 0).then_some(())
    });
    let log = net.ok(0, "topic consume log", "");
    assert!(log.starts_with(&(lines(0..3_000) + "fenced\n")) && log.ends_with(&large));
    assert_eq!(
        net.ok(0, "topic consume log --group reader -n 1", ""),
        "2990\n"
    );
    net.ok(0, "topic produce table --format keyed", "b\t3");
    assert_eq!(net.ok(0, r"topic get table -f %k=%v\n", ""), "a=2\nb=3\n");
}

#[test]
fn released_topics_open_whole_and_take_up_the_raised_limits() {
    let town = Town::at(0, 1);
    let mut archive = tar::Archive::new(GzDecoder::new(File::open(RECORDED).unwrap()));
    archive.unpack(town.peer(0)).unwrap();
    let free = "node --listen /ip4/127.0.0.1/tcp/0 --http 127.0.0.1:0";
    let node = town.start("node", town.on(0, &free.split(' ').collect::<Vec<_>>()));
    let net = ReplicaSet {
        nodes: vec![Some(node)],
        town,
    };
    net.writable(0);
    goes_on(&net);
    let append = |epoch, number| net.append(0, "log", "fenced", epoch, number);
    assert_eq!([append(1, 0), append(2, 0), append(2, 1)], [403, 204, 200]);
}

#[test]
#[ignore = "it writes the folder that the test above opens, with the program that HAMLET_OLD names"]
fn record() {
    let mut net = old_network(1);
    net.nodes[0].take().unwrap().stop();
    let file = GzEncoder::new(File::create(RECORDED).unwrap(), Compression::best());
    let mut archive = tar::Builder::new(file);
    archive.append_dir_all(".", net.town.peer(0)).unwrap();
    archive.into_inner().unwrap().finish().unwrap();
}

#[test]
#[ignore = "is run by `node/tests/upgrade/run 6464ab9`"]
fn old_members_are_replaced_while_topics_are_written() {
    let mut net = old_network(4);
    let mut count = 3_001;
    for peer in 0..3 {
        net.town.program = hamlet();
        net.restart(peer);
        net.writable(peer);
        // More producers than the old rules remember, for more blocks than lie between two snapshots.
        for number in 0..140 {
            net.ok([0, 3][number % 2], "topic produce log", "more");
        }
        count += 140;
        net.fails(0, "topic produce log", "x".repeat(9_000), 5, "upgrade them");
        assert!(
            net.ok(0, "topic list", "")
                .contains("records may have 8 KiB")
        );
        for member in 0..4 {
            net.until(member, "topic consume log", |out| {
                out.lines().count() == count
            });
        }
    }
    net.restart(3);
    goes_on(&net);
}
