//! The limits that real clients meet: large records, and many producers and cursors.

use super::replicas::{ReplicaSet, ballast};
use std::fs;

/// So many lines of 1,000,000 bytes that hardly compress.
pub fn large(count: usize) -> Vec<String> {
    let all = ballast(1_000 * count).replace('\n', "");
    let lines = (0..count).map(|line| format!("{}\n", &all[line * 1_000_000..][..1_000_000]));
    lines.collect()
}

#[test]
fn large_records_are_written_proven_and_fetched_again() {
    let mut net = ReplicaSet::new(4, &["log", "table --table"]);
    let lines = large(10);
    let log = lines.join("small\n");
    let keyed = lines.iter().enumerate();
    let keyed: String = keyed.map(|(key, line)| format!("{key}\t{line}")).collect();
    net.ok(0, "topic produce log --receipt receipt.json", &log);
    net.ok(1, "topic produce table --format keyed", &keyed);
    let genesis = net.town.peer(0).join("genesis.toml");
    let verify = format!("topic verify receipt.json --genesis {}", genesis.display());
    net.ok(0, &verify, "");
    net.ok(2, "topic pipe log copy --drain -- cat", "");

    net.nodes[3] = None;
    fs::remove_file(net.file(3)).unwrap();
    net.restart(3);
    for topic in ["log", "copy"] {
        net.until(3, &format!("topic consume {topic}"), |out| out == log);
    }
    // In two pages.
    net.until(3, r"topic get table -f %k\t%v\n", |out| out == keyed);
    let long_key = format!("{}\tvalue", "k".repeat(8_193));
    net.fails(
        0,
        "topic produce table --format keyed",
        long_key,
        5,
        "key may have 8 KiB",
    );
}

#[test]
fn a_fence_and_a_slow_producer_outlast_many_others() {
    let net = ReplicaSet::new(1, &["t"]);
    let append = |id, epoch, number| net.append(0, "t", id, epoch, number);
    assert_eq!([append("fenced", 2, 0), append("slow", 0, 0)], [200; 2]);
    net.others(0, "t", 300);
    assert_eq!(append("fenced", 1, 0), 403);
    assert_eq!([append("slow", 0, 0), append("slow", 0, 1)], [204, 200]);
    assert_eq!(append("new", 0, 1), 409);
}
