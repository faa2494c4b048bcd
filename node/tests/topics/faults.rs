//! Members that are killed, replaced, out of room, or gone for good.

use super::replicas::{ReplicaSet, lines};
use crate::support::town::{Peer, text, wait};
use std::{fs, io::Write, process::Stdio};

#[test]
fn each_line_counts_once_while_one_node_after_the_other_is_killed() {
    let mut net = ReplicaSet::new(5, &["log"]);
    let mut command = net.command(0, "topic produce log --wait 90s");
    let mut producer = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    for (round, peer) in (0..).zip([0, 1, 2, 0, 3, 4, 0]) {
        producer
            .stdin
            .as_ref()
            .unwrap()
            .write_all(lines(round * 100..round * 100 + 100).as_bytes())
            .unwrap();
        std::thread::sleep(std::time::Duration::from_millis(round * 8));
        net.restart(peer);
        net.until(peer, "topic consume log", |out| {
            out == lines(0..round * 100 + 100)
        });
    }
    producer.stdin = None;
    assert_eq!(
        text(&producer.wait_with_output().unwrap().stdout),
        lines(0..700)
    );
    net.nodes.clear();
    let _alone = net.town.node(0);
    assert_eq!(net.ok(0, "topic consume log", ""), lines(0..700));
}

#[test]
#[cfg(target_os = "linux")]
fn a_full_disk_and_a_new_member_catch_up() {
    let mut net = ReplicaSet::new(4, &["log"]);
    net.nodes[3] = None;
    let limited = net
        .town
        .start_limited("limited", &net.town.on(3, &["node"]));
    net.writable(3);
    limited.set_full(true);
    net.ok(0, "topic produce log", lines(0..50_000));
    limited.logs("the disk is full");
    limited.set_full(false);
    net.until(3, "topic consume log", |out| out == lines(0..50_000));

    let mut new = Peer::new(&net.town, "town/peer-4");
    let card = new.create(&["--cluster", "0"]);
    new.start(&[]);
    for (motion, members) in [
        (format!("add {card}"), 5),
        (format!("remove {}", net.town.key(2)), 4),
    ] {
        for peer in [0, 1] {
            net.ok(peer, &format!("member {motion}"), "");
        }
        new.wait_for_part("member", |shown| {
            shown["members"].as_array().unwrap().len() == members
        });
    }
    net.ok(4, "topic produce log", "50000");
    net.ok(4, "topic consume log --receipt r.json", "");
    assert!(
        net.ok(
            4,
            r"topic verify r.json --genesis town/genesis.toml -f %v\n",
            ""
        ) == lines(0..50_001)
    );
}

#[test]
fn a_member_stays_until_others_hold_the_records_or_operators_insist() {
    let mut net = ReplicaSet::new(1, &["log"]);
    net.ok(0, "topic produce log", "a");
    let mut new = Peer::new(&net.town, "town/peer-1");
    let card = new.create(&["--cluster", "0"]);
    // It takes part in agreement, and can store no records.
    fs::write(
        new.folder
            .join(format!("topics-{}.redb", &net.town.uri(0)[7..15])),
        "no database",
    )
    .unwrap();
    new.start(&[]);
    net.ok(0, &format!("member add {card}"), "");
    new.wait_for_part("member", |_| true);
    let remove = format!("member remove {}", net.town.key(0));
    net.ok(0, &remove, "");
    net.until(0, "topic list", |out| out.contains(", leaves"));
    net.fails(
        0,
        &format!("{remove} --force"),
        "",
        0,
        "batches may be lost",
    );
    net.nodes[0].take().unwrap().logs("has been removed");
}

#[test]
fn without_a_quorum_reading_goes_on_until_operators_continue_the_topic() {
    let mut net = ReplicaSet::new(7, &["log"]);
    net.nodes.truncate(5);
    net.ok(0, "topic produce log --receipt old.json", lines(0..10));
    net.nodes.truncate(2);
    net.until(0, "topic list", |out| {
        out.contains("nothing can be appended")
    });
    net.fails(
        0,
        "topic produce log --wait 0s",
        "x",
        6,
        "nothing was written",
    );
    assert_eq!(net.ok(1, "topic consume log", ""), lines(0..10));
    wait("the links to end", || {
        net.town
            .status(0)
            .filter(|status| status["links_connected"] == 1)
    });
    net.until(0, "network recover", |_| true);
    fs::copy(
        net.town.peer(0).join("genesis.toml"),
        net.town.peer(1).join("genesis.toml"),
    )
    .unwrap();
    net.restart(0);
    net.restart(1);
    net.writable(0);
    net.fails(0, "topic create log", "", 4, "hamlet topic continue log");
    for _ in 0..2 {
        assert!(
            net.ok(0, "topic continue log", "")
                .contains("was signed for those before 10")
        );
    }
    assert_eq!(net.ok(1, "topic produce log", "10"), "10\n");
    let (_, out, log) = net.run(1, "topic consume log", "");
    assert!(
        out == lines(0..11) && log.contains("generation 1"),
        "{out}{log}"
    );
}
