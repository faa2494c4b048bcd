//! Faults around a node that need no restart: full disks, ports and addresses that are not available, a key that runs twice.
#![cfg(target_os = "linux")]

use crate::support::town::{Process, Town, free_ports, limited, run, text, wait};
use hamlet_overlay::base::hash::Hash;
use hamlet_peer::storage::data::{Reservation, Store};
use rlimit::{INFINITY, Resource, setrlimit};
use serde_json::Value;
use std::{env, net::UdpSocket, path::Path, process::Command};

/// Starts a peer's node, whose disk can be filled.
fn start(town: &Town, peer: usize, words: &[&str]) -> Process {
    let mut command = town.on(peer, &["node"]);
    command.args(words);
    town.start_limited(&format!("node-{peer}"), &command)
}

/// The answer of a peer's node.
fn get(town: &Town, peer: usize, path: &str) -> Option<(u16, String)> {
    town.request(peer, "GET", path, &[])
}

/// What a command on a peer's folder answers as JSON, if it succeeds.
fn ask(town: &Town, peer: usize, words: &[&str]) -> Option<Value> {
    let mut command = town.on(peer, words);
    command.args(["--json", "-"]);
    let (code, out, _) = run(command);
    (code == 0).then(|| serde_json::from_str(&out).unwrap())
}

fn takes_part(town: &Town, peer: usize) -> Option<()> {
    let shown = ask(town, peer, &["cluster", "show"])?;
    (shown["part"] == "member").then_some(())
}

#[test]
fn a_member_whose_disk_was_full_comes_back_by_itself() {
    let town = Town::found(
        4,
        &[
            "--cluster-min",
            "4",
            "--cluster-max",
            "4",
            "--shards",
            "8",
            "--data-shards",
            "4",
        ],
    );
    let mut others: Vec<_> = (0..3).map(|peer| town.node(peer)).collect();
    let node = start(&town, 3, &[]);
    for peer in 0..4 {
        wait("agreement", || takes_part(&town, peer));
    }
    let (code, body) = get(&town, 3, "/healthz").unwrap();
    assert_eq!((code, body.as_str()), (200, "the peer runs\n"));

    node.set_full(true);
    // An idle cluster writes nothing.
    ask(&town, 0, &["cluster", "note", "first"]).unwrap();
    let health = wait("the word of a full disk", || {
        let (code, body) = get(&town, 3, "/healthz")?;
        assert_eq!(code, 200, "a restart would not help");
        body.contains("agreement has stopped").then_some(body)
    });
    assert!(health.contains("the disk is full"), "{health}");
    node.logs("the disk is full");
    let (_, out, _) = run(town.on(3, &["status"]));
    assert!(out.contains("agreement has stopped"), "{out}");
    let metric = |peer: usize, line: &str| {
        let (_, metrics) = get(&town, peer, "/metrics").unwrap();
        assert!(metrics.contains(line), "{line} is not in\n{metrics}");
    };
    metric(3, "hamlet_standstill{what=\"agreement\"} 1");
    metric(3, "hamlet_agreement_takes_part{} 0");
    metric(0, "hamlet_standstill{what=\"agreement\"} 0");
    // The others are enough, and what they decide meanwhile is not lost to it.
    ask(&town, 0, &["cluster", "note", "meanwhile"]).unwrap();

    node.set_full(false);
    wait("its return", || takes_part(&town, 3));
    wait("a decision of its own", || {
        ask(&town, 3, &["cluster", "note", "back"])
    });
    let log = wait("the log", || ask(&town, 3, &["cluster", "log"])).to_string();
    assert!(log.contains("meanwhile") && log.contains("back"), "{log}");
    let (_, body) = get(&town, 3, "/healthz").unwrap();
    assert_eq!(body, "the peer runs\n");

    others.truncate(1);
    wait("the word of the missing members", || {
        let (code, body) = get(&town, 3, "/healthz")?;
        let says = "agreement has stopped: 2 of 4 members of the cluster are up, and 3 have to be";
        (code == 200 && body.contains(says)).then_some(())
    });
}

#[test]
fn a_stream_goes_on_by_itself_once_there_is_room() {
    let town = Town::found(1, &[]);
    let node = start(&town, 0, &[]);
    wait("the node", || town.status(0));
    node.set_full(true);
    let publish = || town.start("publisher", town.on(0, &["publish", "--clip"]));
    let why = "this peer's stream has stopped: no more segments can be numbered";
    let told = || {
        wait("the word of a full disk", || {
            let (code, body) = get(&town, 0, "/healthz")?;
            (code == 200 && body.contains(why) && body.contains("the disk is full")).then_some(())
        });
    };
    let publisher = publish();
    told();
    // Without a publisher the disk holds up no stream.
    publisher.stop();
    wait("the end of that word", || {
        let (_, body) = get(&town, 0, "/healthz")?;
        (!body.contains(why)).then_some(())
    });
    let _publisher = publish();
    told();
    let published = || town.status(0)?["streams"][0]["published"].as_u64();
    assert_eq!(published(), Some(0));
    node.set_full(false);
    wait("the stream", || published().filter(|count| *count > 4));
    wait("agreement, which follows", || {
        let (_, body) = get(&town, 0, "/healthz")?;
        (body == "the peer runs\n").then_some(())
    });
}

#[test]
fn a_full_disk_at_the_start_has_a_code_of_its_own() {
    let town = Town::found(1, &[]);
    for _ in 0..2 {
        let command = limited(&town.on(0, &["node"]), "ulimit -f 0;");
        let (code, _, error) = run(command);
        assert_eq!(code, 8, "{error}");
        assert!(error.contains("full"), "{error}");
        // The failed start does not matter.
        let node = town.node(0);
        wait("the node", || town.status(0));
        node.stop();
    }
    let unit = include_str!("../../deploy/hamlet.service");
    assert!(unit.contains("\nRestart=on-failure\n"));
    assert!(unit.contains("\nRestartPreventExitStatus=2 3\n"));
}

#[test]
fn the_service_may_listen_on_port_443() {
    let unit = include_str!("../../deploy/hamlet.service");
    assert!(unit.contains("\nAmbientCapabilities=CAP_NET_BIND_SERVICE\n"));
    assert!(unit.contains("\nCapabilityBoundingSet=CAP_NET_BIND_SERVICE\n"));
    // Capabilities in a user namespace do not hold for the host's network.
    assert!(!unit.contains("\nPrivateUsers="));
}

#[test]
fn a_port_or_an_address_that_cannot_be_had_is_explained() {
    let town = Town::found(1, &[]);
    let taken = UdpSocket::bind(("127.0.0.1", town.port)).unwrap();
    let refused = |words: &[&str], why: &str| {
        let mut command = town.on(0, &["node"]);
        command.args(words);
        let (code, _, error) = run(command);
        assert!(code == 4 && error.contains(why), "{code}: {error}");
    };
    refused(
        &[],
        "in use (os error 98); stop the program that uses the port",
    );
    drop(taken);
    refused(
        &["--listen", "/ip4/192.0.2.1/udp/4711/quic-v1"],
        "this host has no such address",
    );
    refused(
        &["--listen", "/ip4/192.0.2.1/tcp/4711"],
        "this host has no such address",
    );
    refused(
        &["--http", "192.0.2.1:8420"],
        "this host has no such address",
    );
}

#[test]
fn a_key_that_runs_twice_is_told_by_both() {
    let town = Town::found(3, &["--cluster-min", "3", "--cluster-max", "3"]);
    // Those who listen everywhere reach themselves where others look for them, and make nothing of it.
    let node = |peer: u16| {
        let everywhere = format!("/ip4/0.0.0.0/udp/{}/quic-v1", town.port + peer);
        match peer {
            0 => start(&town, 0, &[]),
            _ => start(&town, peer.into(), &["--listen", &everywhere]),
        }
    };
    let nodes: Vec<_> = (0..3).map(node).collect();
    town.wait_for_links(0, 0);
    let copy = town.path("copy");
    let copied = Command::new("cp")
        .args(["-r".as_ref(), town.peer(0).as_os_str(), copy.as_os_str()])
        .status();
    assert!(copied.unwrap().success());
    let port = free_ports(2);
    let mut command = town.hamlet(&["node", "--folder"]);
    command.arg(&copy);
    command.args(["--listen", &format!("/ip4/127.0.0.1/udp/{port}/quic-v1")]);
    command.args(["--http", &format!("127.0.0.1:{}", port + 1)]);
    let twin = town.start_limited("twin", &command);
    let told = "another process runs with this peer's key";
    twin.logs(told);
    nodes[0].logs(told);
    let (_, out, _) = run(town.on(0, &["status"]));
    assert!(out.contains(told) && out.contains("hamlet keygen"), "{out}");
    for node in &nodes[1..] {
        assert!(!node.log().contains(told));
    }
}

#[test]
fn status_follows_growth() {
    let grown = [
        "--cluster-min",
        "1",
        "--cluster-max",
        "4",
        "--shards",
        "8",
        "--data-shards",
        "4",
        "--epoch-ms",
        "1000",
    ];
    let town = Town::found(1, &[&grown[..], &["--admit", "open"]].concat());
    let everywhere = format!("/ip4/0.0.0.0/tcp/{}", town.port);
    let _first = start(&town, 0, &["--listen", &everywhere]);
    wait("the node", || town.status(0));
    let says = |line: &str| {
        wait(line, || {
            let (_, out, _) = run(town.on(0, &["status"]));
            out.contains(line).then_some(())
        });
    };
    says("1 peer in 1 cluster\n");
    says(&format!(
        "page       http://127.0.0.1:{}/\n",
        town.http_port
    ));
    says(&format!("listening  {everywhere}\n"));
    let key = run(town.on(0, &["keygen", "--show"])).1;
    let contact = format!("{}@/ip4/127.0.0.1/tcp/{}", key.trim(), town.port);
    let mut command = town.hamlet(&["node", "--http", "127.0.0.1:0", "--join", &contact]);
    command.arg("--folder").arg(town.path("second"));
    let _second = town.start_limited("second", &command);
    says("2 peers in 1 cluster\n");
}

#[test]
fn closing_the_terminal_ends_the_node_unless_it_ignores_that() {
    let town = Town::found(2, &[]);
    let mut node = start(&town, 0, &[]);
    let lasting = town.start("lasting", limited(&town.on(1, &["node"]), "trap '' HUP;"));
    for peer in 0..2 {
        wait("the node", || town.status(peer));
    }
    lasting.signal("-HUP");
    node.signal("-HUP");
    assert!(node.wait().success(), "{}", node.log());
    assert!(!town.peer(0).join("control.json").exists());
    assert!(town.status(1).is_some());
}

/// The process that [`a_source_goes_on_once_there_is_room`] runs: the limit holds for a whole process.
#[test]
#[ignore = "is run by another test"]
fn source() {
    let path = env::var_os("HAMLET_TEST_STORE").unwrap();
    let store = Store::open(Path::new(&path)).unwrap();
    let trouble = store.trouble();
    let mut numbers = Reservation::begin(store, Hash([3; 32])).unwrap();
    let set_full = |full| {
        let most = if full { 0 } else { INFINITY };
        setrlimit(Resource::FSIZE, most, INFINITY).unwrap();
    };
    let mut expected = numbers.next();
    for _ in 0..3 {
        for _ in 0..200 {
            assert_eq!(numbers.take().unwrap(), expected);
            expected += 1;
        }
        set_full(true);
        let mut left = 0;
        while let Ok(number) = numbers.take() {
            assert_eq!(number, expected);
            (expected, left) = (expected + 1, left + 1);
        }
        assert!((100..=256).contains(&left), "{left} were left");
        assert!(trouble.borrow().as_ref().unwrap().contains("full"));
        assert!(numbers.take().is_err());
        set_full(false);
        assert_eq!(numbers.take().unwrap(), expected);
        assert_eq!(*trouble.borrow(), None);
        expected += 1;
    }
    drop(numbers);
    let store = Store::open(Path::new(&path)).unwrap();
    let stored = store.publish_from(Hash([3; 32])).unwrap().unwrap();
    assert!(stored >= expected, "{stored} < {expected}");
}

#[test]
fn a_source_goes_on_once_there_is_room() {
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new(env::current_exe().unwrap());
    command.args(["commands::disks::source", "--exact", "--ignored"]);
    let mut command = limited(&command, "");
    command.env("HAMLET_TEST_STORE", folder.path().join("state.redb"));
    let output = command.output().unwrap();
    let printed = text(&output.stdout);
    assert!(printed.contains("ok. 1 passed"), "{printed}");
}
