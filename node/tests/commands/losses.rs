//! Nothing is lost: to a folder that is put back, to a source that is fast, or at the end of a stream.

use crate::support::{
    live::Live,
    town::{Process, Town, run, wait},
};
use hamlet_video::ingest::CLIP;
use serde_json::Value;
use std::{fs, path::Path};

/// Copies the files of a folder into a new one.
fn copy(from: &Path, to: &Path) {
    let _ = fs::remove_dir_all(to);
    fs::create_dir(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        if entry.path().is_file() {
            fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
        }
    }
}

fn note(town: &Town, peer: usize, text: &str) {
    wait(text, || town.ask(peer, &["cluster", "note", text]));
}

/// Starts to record at a peer, and waits until its node receives the stream.
fn record(town: &Town, peer: usize) -> Process {
    wait("the node", || town.status(peer));
    let mut command = town.on(peer, &["watch"]);
    command.arg("--record").arg(town.path("recording"));
    let recorder = town.start("watch", command);
    wait("the player", || {
        (town.status(peer)?["streams"][0]["players"] == 1).then_some(())
    });
    recorder
}

/// Publishes these bytes at the first peer. Returns the exit code, the result and the log.
fn publish(town: &Town, bytes: &[u8]) -> (i32, Value, String) {
    fs::write(town.path("file"), bytes).unwrap();
    let mut command = town.on(0, &["publish", "--format", "bytes", "--json", "-"]);
    command.arg(town.path("file"));
    let (code, out, log) = run(command);
    (code, serde_json::from_str(&out).unwrap_or_default(), log)
}

#[test]
fn a_source_goes_on_from_a_backup_and_its_viewer_has_each_file_whole() {
    let town = Town::found(2, &[]);
    let _viewer = town.node(1);
    let recorder = record(&town, 1);
    let publish = |file: u8| {
        let (code, result, log) = publish(&town, &[file; 20_000]);
        assert_eq!((code, &result["peers_with_end"]), (0, &1.into()), "{log}");
    };
    publish(1);
    copy(&town.peer(0), &town.path("backup"));
    publish(2);
    copy(&town.path("backup"), &town.peer(0));
    publish(3);
    let all = [1, 2, 3].map(|file| [file; 20_000]).concat();
    wait("the recording", || {
        (fs::read(town.path("recording")).ok()? == all).then_some(())
    });
    recorder.stop();
}

#[test]
fn a_file_that_reaches_nobody_is_a_failure() {
    let (code, _, log) = publish(&Town::found(2, &[]), b"for a viewer that is away");
    assert!(code == 6 && log.contains("nobody has got"), "{code}: {log}");
}

#[test]
#[cfg(unix)]
fn a_viewer_that_misses_the_end_is_told_and_so_is_the_source() {
    let town = Town::found(2, &[]);
    let (source, viewer) = (town.node(0), town.node(1));
    let mut recorder = record(&town, 1);
    town.wait_for_links(0, 0);
    assert_eq!(publish(&town, b"the beginning").0, 0);
    viewer.signal("-STOP");
    let (code, result, log) = publish(&town, b"the end");
    assert_eq!(
        (code, &result["peers_without_end"]),
        (6, &1.into()),
        "{log}"
    );
    wait("the connection to end", || {
        (town.status(0)?["links_connected"] == 0).then_some(())
    });
    // Ten seconds: more than the viewer's node can request again.
    let mut command = town.on(0, &["publish", "--format", "bytes", "--rate", "200kbit"]);
    fs::write(town.path("long"), vec![0; 250_000]).unwrap();
    command.arg(town.path("long"));
    assert_eq!(run(command).0, 0);
    viewer.signal("-CONT");
    recorder.logs("segments are missing");
    recorder.terminate();
    assert_eq!(recorder.wait().code(), Some(1), "{}", recorder.log());
    source.stop();
}

#[test]
fn a_member_from_a_backup_votes_only_in_a_new_epoch_and_a_moved_cluster_goes_on() {
    let town = Town::with(4, "--cluster-max 4");
    let start = || Vec::from_iter((0..4).map(|peer| town.node(peer)));
    let part = |peer| Some(town.ask(peer, &["cluster", "show"])?["part"].clone());
    let nodes = start();
    (0..4).for_each(|peer| note(&town, peer, "before the backup"));
    nodes.into_iter().for_each(Process::stop);
    for peer in 0..4 {
        copy(&town.peer(peer), &town.path("backup"));
        copy(&town.path("backup"), &town.peer(peer));
    }
    let mut nodes = start();
    (0..4).for_each(|peer| note(&town, peer, "all were moved"));

    // The second is stopped before the last, so the cluster is stuck in a view in which the last may have voted.
    nodes.pop().unwrap().stop();
    copy(&town.peer(3), &town.path("backup"));
    nodes.push(town.node(3));
    nodes.remove(1).stop();
    for text in ["one", "two", "three"] {
        note(&town, 3, text);
    }
    nodes.pop().unwrap().stop();
    copy(&town.path("backup"), &town.peer(3));
    let restored = town.start("restored", town.on(3, &["node"]));
    restored.logs("the cluster has gone on since this copy");
    assert_eq!(wait("its status", || part(3)), "waiting");

    nodes.push(town.node(1));
    note(&town, 3, "it is back");
    for peer in 0..4 {
        let evidence = wait("the node", || town.ask(peer, &["evidence", "list"]));
        assert_eq!(evidence, Value::Array(Vec::new()));
    }
    let log = town.ask(3, &["cluster", "log"]).unwrap().to_string();
    assert!(log.contains("before the backup") && log.contains("three"));
}

/// A channel with these amendments, which is sent the clip.
fn channel_with(amendments: &[&[&str]]) -> (Live, Process) {
    let live = Live::new(&[]);
    amendments.iter().for_each(|words| drop(live.ask(words)));
    let clip = live.town.path("clip.ts");
    fs::write(&clip, CLIP).unwrap();
    let mut command = live.town.on(0, &["publish"]);
    command.arg(clip);
    let publisher = live.town.start("publish", command);
    (live, publisher)
}

#[test]
fn a_channel_raises_its_rate_for_its_source() {
    let (live, mut publisher) = channel_with(&[&["network", "set", "--rate", "60kbit"]]);
    let genesis = fs::read(live.town.peer(0).join("genesis.toml")).unwrap();
    assert!(publisher.wait().success(), "{}", publisher.log());
    let stream = &live.ask(&["status"])["streams"][0];
    assert!(stream["max_bits_per_s"].as_u64() > Some(CLIP.len() as u64));
    let now = fs::read(live.town.peer(0).join("genesis.toml")).unwrap();
    assert_eq!(now, genesis);
}

#[test]
fn a_channel_that_cannot_raise_its_rate_says_so() {
    let town = Town::found(1, &[]);
    let key = town.key(0);
    let (live, _publisher) = channel_with(&[
        &["network", "set", "--rate", "60kbit"],
        &["network", "publisher", "add", &key, "--rate", "99900kbit"],
    ]);
    let node = live.process.as_ref().unwrap();
    node.logs("this channel may publish 100kbit/s, and its rate cannot be raised further");
}
