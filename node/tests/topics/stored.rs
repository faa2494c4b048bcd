//! Topics that the release 6464ab9 wrote.

use super::{
    limits::large,
    replicas::{ReplicaSet, lines},
};
use crate::support::town::{Town, wait};
use flate2::read::GzDecoder;
use std::fs::File;

/// The folder of a network's only member. Its `log` has 3,000 numbers, a cursor and a fenced producer; its `table` has two keys.
const RECORDED: &str = "tests/stored/6464ab9/topics.tar.gz";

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
