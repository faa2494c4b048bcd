//! Members of a cluster are added and removed, and one loses its disk, while a stream plays.

use crate::support::town::{Peer, Process, Town, wait};
use serde_json::Value;
use std::{fs, path::PathBuf};

/// Founders; two clusters.
const PEERS: usize = 8;

fn log(peer: &Peer) -> Vec<Value> {
    let log = wait("the log", || peer.ask(&["cluster", "log"]));
    log.as_array().unwrap().clone()
}

/// Votes for a change on a peer's node; returns the votes so far, and those needed.
fn vote(peer: &Peer, verb: &str, what: &str) -> (u64, u64) {
    let words = ["member", verb, what];
    let entry = wait(&format!("{words:?}"), || peer.ask(&words));
    let count = |what: &str| entry[what].as_u64().unwrap();
    (count("supporters"), count("needed"))
}

/// Waits until a peer takes this part in its cluster, and returns the epoch.
fn epoch(peer: &Peer, part: &str) -> u64 {
    peer.wait_for_part(part, |_| true)["epoch"]
        .as_u64()
        .unwrap()
}

/// A watcher that records, and says at its end what it missed.
struct Watcher {
    process: Process,
    json: PathBuf,
}

fn watch(town: &Town, peer: &Peer, name: &str) -> Watcher {
    let json = town.path(&format!("{name}.json"));
    let mut command = peer.on(&["watch", &town.uri(0)]);
    command
        .arg("--output")
        .arg(town.path(&format!("{name}.ts")));
    command.arg("--json").arg(&json);
    Watcher {
        process: town.start(name, command),
        json,
    }
}

/// Waits until a peer was given this many segments.
fn wait_for_segments(peer: &Peer, least: u64) {
    wait("the stream at the newcomer", || {
        let status = peer.ask(&["status"])?;
        (status["streams"][0]["delivered"].as_u64()? >= least).then_some(())
    });
}

#[test]
fn members_change_and_one_loses_its_disk_while_a_stream_plays() {
    // By the old names of these options, which go on working.
    let words = "--cluster-min 2 --cluster-max 4 --shards 8 --data-shards 4 --epoch-ms 1000";
    let town = Town::with(PEERS, words);
    let founder = |peer: usize| {
        let mut founder = Peer::new(&town, &format!("town/peer-{peer}"));
        founder.node = Some(town.node(peer));
        founder
    };
    let mut founders: Vec<Peer> = (0..PEERS).map(founder).collect();
    (0..PEERS).for_each(|peer| town.wait_for_links(peer, 0));
    let publisher = town.start("publish", town.on(0, &["publish", "--clip"]));
    let shown = founders[0].ask(&["cluster", "show"]).unwrap();
    let cluster = shown["cluster"].as_u64().unwrap().to_string();
    let keys: Vec<&str> = (shown["members"].as_array().unwrap().iter())
        .map(|member| member["peer"].as_str().unwrap())
        .collect();
    let (inside, outside): (Vec<usize>, Vec<usize>) =
        (0..PEERS).partition(|&peer| keys.contains(&town.key(peer).as_str()));
    let [_, second, third, last] = inside[..] else {
        panic!("a cluster of four, with the source: {inside:?}")
    };
    let mut watchers = vec![
        watch(&town, &founders[second], "watch-inside"),
        watch(&town, &founders[outside[0]], "watch-outside"),
    ];

    // A newcomer with a folder and a card of its own.
    let mut newcomer = Peer::new(&town, "newcomer");
    let card = newcomer.create(&["--cluster", &cluster]);
    let again = newcomer.run(&["member", "card"]).1;
    assert_eq!(again.split(':').next(), Some("hamlet-card-1"));
    newcomer.start(&[]);
    assert_eq!(epoch(&newcomer, "outside"), 0);
    assert_eq!(vote(&founders[second], "add", &card), (1, 2));
    assert_eq!(vote(&founders[third], "add", &card), (2, 2));
    assert_eq!(epoch(&newcomer, "member"), 1);
    assert_eq!(log(&newcomer), log(&founders[third]));
    watchers.push(watch(&town, &newcomer, "watch-newcomer"));
    wait_for_segments(&newcomer, 8);
    let neighbour = &founders[outside[1]];
    wait("the neighbours to hear of it", || {
        let is_news = |entry: &Value| entry["kind"] == "neighbour" && entry["epoch"] == 1;
        log(neighbour).iter().any(is_news).then_some(())
    });

    // A founder is removed, by the newcomer and another.
    let gone = town.key(last);
    assert_eq!(vote(&newcomer, "remove", &gone), (1, 2));
    assert_eq!(vote(&founders[second], "remove", &gone), (2, 2));
    assert_eq!(epoch(&founders[last], "outside"), 2);
    let (code, _, error) = founders[last].run(&["cluster", "note", "let me"]);
    assert_eq!(code, 7, "{error}");
    wait_for_segments(&newcomer, 32);
    for watcher in watchers {
        watcher.process.stop();
        let watched: Value = serde_json::from_slice(&fs::read(&watcher.json).unwrap()).unwrap();
        let gaps = watched["gaps"].as_array().unwrap();
        assert!(gaps.is_empty(), "{}: {watched}", watcher.json.display());
        assert!(watched["bytes"].as_u64().unwrap() > 100_000);
    }

    // A member's disk is lost: it is a member again in a later epoch, with the same log. Nobody watches any more: with
    // the source, whose own slots relay nothing, and one of four down, just `k` slots are left.
    founders[third].node.take().unwrap().kill();
    let files = fs::read_dir(&founders[third].folder).unwrap();
    let journal = files
        .map(|entry| entry.unwrap().path())
        .find(|path| path.to_string_lossy().contains("agreement-"));
    fs::remove_file(journal.unwrap()).unwrap();
    founders[third].start(&[]);
    assert_eq!(epoch(&founders[third], "member"), 3);
    let expected = "add add epoch remove remove epoch lost epoch";
    // Later entries do not count: it may have reported the loss once more before it knew that it was heard.
    let newest = expected.split(' ').count();
    let log = |founder: usize| log(&founders[founder])[..newest].to_vec();
    assert_eq!(log(third), log(second));
    let log = log(second);
    let kinds = log.iter().map(|entry| entry["kind"].as_str().unwrap());
    assert_eq!(kinds.collect::<Vec<_>>().join(" "), expected);
    publisher.stop();
    newcomer.node.unwrap().stop();
    founders
        .into_iter()
        .for_each(|one| one.node.unwrap().stop());
}
