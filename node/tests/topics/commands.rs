//! What people do with topics, and what they do wrong.

use super::replicas::{ReplicaSet, ballast, lines};
use crate::support::town::{Town, run, wait};
use hamlet_peer::storage::data::genesis;
use serde_json::Value;
use std::{fs, io::Write};

#[test]
fn records_are_read_from_any_offset_at_any_member() {
    let net = ReplicaSet::new(4, &["prices --keep 7d --writers members"]);
    assert_eq!(
        net.ok(
            0,
            "topic produce prices --key k -H a=1",
            "\u{feff}one\r\n\r\ntwo"
        ),
        lines(0..3)
    );
    assert_eq!(
        net.ok(1, "topic produce prices --format keyed", "x\tthree\n"),
        "3\n"
    );
    net.until(2, "topic consume prices -f %o,%k,%v,%h;", |out| {
        out == "0,k,one,a=1;1,k,,a=1;2,k,two,a=1;3,x,three,;"
    });
    for (words, expected) in [
        ("-o -2", "two\nthree\n"),
        ("-o 2 -n 1", "two\n"),
        ("-o end", ""),
        ("-o @2001-01-01 -n 1", "one\n"),
        ("-o @2999-01-01", ""),
        ("--group g -n 3", "one\n\ntwo\n"),
    ] {
        assert_eq!(
            net.ok(1, &format!("topic consume prices {words}"), ""),
            expected,
            "{words}"
        );
    }
    net.until(3, "topic show prices", |out| out.contains("g at 3"));
    assert_eq!(net.ok(3, "topic consume prices --group g", ""), "three\n");
    let without_token = |path| net.town.request(3, "GET", path, &[]).unwrap();
    assert!(!without_token("/metrics").1.contains("prices"));
    for path in [
        "/api/v1/topics/prices/records",
        "/api/v1/pipes",
        "/v1/stream/prices",
    ] {
        assert_eq!(without_token(path).0, 401, "{path}");
    }
    let metrics = net.town.read(3, "/metrics").unwrap().1;
    assert!(
        metrics.contains(r#"hamlet_topic_offset{topic="prices",mark="end"} 4"#),
        "{metrics}"
    );

    net.fails(
        0,
        "topic produce prices",
        format!("four\n{}\nfive", "x".repeat(1_024_001)),
        5,
        "line 2: a record has 1024001 bytes, and may have 1024000",
    );
    assert_eq!(net.ok(0, "topic consume prices -o 4", ""), "four\n");
    net.fails(0, "topic produce prices", b"\xff\xfea\0", 5, "UTF-16");
    net.fails(0, "topic produce other", "a", 7, "no such topic");
    net.fails(0, "topic create a/b", "", 5, "a name has");
    net.fails(0, "topic create prices", "", 7, "exists already");
    net.ok(
        0,
        &format!("topic create own --writers {}", net.town.key(0)),
        "",
    );
    net.fails(1, "topic produce own", "a", 7, "may not");
    for (method, path) in [
        ("POST", "/api/v1/topics"),
        ("PUT", "/api/v1/topics/a"),
        ("DELETE", "/api/v1/topics/own"),
        ("POST", "/api/v1/cluster/release"),
        ("PUT", "/v1/stream/a"),
        ("POST", "/v1/stream/own"),
        ("DELETE", "/v1/stream/own"),
    ] {
        assert_eq!(
            net.town.request(0, method, path, &[]).unwrap().0,
            401,
            "{method} {path}"
        );
    }
    for peer in [0, 0] {
        assert!(
            net.ok(peer, "topic delete prices", "")
                .starts_with("1 of 2 votes")
        );
    }
    assert_eq!(net.ok(1, "topic delete prices", ""), "prices is deleted\n");
}

#[test]
fn a_receipt_holds_without_a_node_and_only_as_it_was_written() {
    let mut net = ReplicaSet::new(4, &["log"]);
    net.ok(0, "topic produce log --receipt r.json", lines(0..300_000));
    net.nodes.clear();
    let verify = "topic verify r.json --genesis town/genesis.toml";
    assert!(net.ok(0, &format!(r"{verify} -f %v\n"), "") == lines(0..300_000));
    let other = Town::found(4, &[]);
    net.fails(
        0,
        &format!(
            "topic verify r.json --genesis {}",
            other.path("town/genesis.toml").display()
        ),
        "",
        5,
        "no quorum of this network",
    );
    let path = net.town.path("r.json");
    let receipt: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    let bent = |says, bend: fn(&mut Value)| {
        let mut receipt = receipt.clone();
        bend(&mut receipt);
        fs::write(&path, receipt.to_string()).unwrap();
        net.fails(0, verify, "", 5, says);
    };
    bent("its proof is for", |it| it["topic"] = "other".into());
    bent("its proof is for", |it| {
        drop(it["parts"].as_array_mut().unwrap().pop())
    });
    bent("are missing", |it| {
        drop(it["parts"].as_array_mut().unwrap().remove(1))
    });
    bent("not those that were signed", |it| {
        let (front, back) = it["parts"][0].as_str().unwrap().split_at(20_000);
        it["parts"][0] = format!("{front}Hamlet{}", &back[6..]).into();
    });
}

#[test]
fn a_table_has_the_newest_value_of_each_key() {
    let net = ReplicaSet::new(1, &["prices --table"]);
    let many: String = (0..2_500)
        .map(|number| format!("k{number:04}\t{number}\n"))
        .collect();
    net.ok(0, "topic produce prices --key AAPL", "1");
    net.ok(
        0,
        "topic produce prices --format keyed",
        format!("AAPL\t2\n{many}k0001\n"),
    );
    assert_eq!(
        net.ok(0, "topic get prices AAPL --receipt r.json", ""),
        "1 AAPL 2\n"
    );
    assert_eq!(
        net.ok(
            0,
            "topic verify r.json --genesis town/genesis.toml -f %k=%v",
            ""
        ),
        "AAPL=2"
    );
    assert_eq!(
        net.ok(0, "topic consume prices -n 1 -f %o", ""),
        "1",
        "the first value is dropped"
    );
    assert_eq!(
        net.ok(0, "topic get prices --from k --to k0003 -f %v", ""),
        "02"
    );
    assert_eq!(net.ok(0, "topic get prices", "").lines().count(), 2_500);
    net.fails(0, "topic get prices k0001", "", 7, "has no key");
    // Other keys of its bucket have changed since.
    net.ok(0, "topic produce prices --key AAPL --if-offset 1", "3");
    net.fails(
        0,
        "topic produce prices --key AAPL --if-offset 1",
        "4",
        7,
        "changed meanwhile",
    );
}

#[test]
fn records_expire_at_every_member_though_nobody_writes() {
    let net = ReplicaSet::new(4, &["brief --keep 2s"]);
    net.ok(0, "topic produce brief", lines(0..5));
    for peer in 0..4 {
        net.until(peer, "topic show brief", |out| {
            out.contains("first 5, next 5; 0 B")
        });
    }
    net.fails(0, "topic consume brief -o 2", "", 7, "has expired");
}

#[test]
fn other_networks_say_why_they_have_no_topics() {
    // Only a stored network has protocol version 0.
    let stored = Town::found(1, &[]);
    let path = stored.peer(0).join("genesis.toml");
    let mut old = genesis::read(&path).unwrap().genesis().clone();
    old.rules = 0;
    std::fs::write(path, genesis::to_text(&old.found().unwrap())).unwrap();
    for (town, why) in [
        (Town::with(1, "--admit open"), "closed network"),
        (stored, "need protocol version 1"),
    ] {
        let _node = town.node(0);
        wait("the node", || town.status(0));
        let (code, _, error) = run(town.on(0, &["topic", "create", "a"]));
        assert!(code == 7 && error.contains(why), "{error}");
    }
}

#[test]
fn a_producer_that_is_ended_before_the_answer_fails() {
    let mut net = ReplicaSet::new(1, &["log"]);
    let (input, mut writer) = std::io::pipe().unwrap();
    let mut command = net.command(0, "topic produce log --wait 10m");
    command.stdin(input);
    let mut producer = net.town.start("producer", command);
    writer.write_all(b"first\n").unwrap();
    net.until(0, "topic consume log", |out| out == "first\n");
    net.nodes[0] = None;
    // This is more than a pipe holds, so the producer has read some of it.
    writer.write_all(ballast(300).as_bytes()).unwrap();
    let code = wait("its end", || {
        producer.code().or_else(|| {
            producer.terminate();
            None
        })
    });
    assert_eq!(code, 1);
    producer.logs("may be in the topic or not");
}
