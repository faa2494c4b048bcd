//! Nodes of one version are replaced one by one by those of another, on the same folders, while a stream plays and notes are agreed on.
//!
//! The other version is the program that HAMLET_OLD names; `run` builds one and begins these tests.

use crate::links::channel::private::Friend;
use crate::support::{
    hosts::Host,
    live::Live,
    tools::hamlet,
    town::{self, Process, Town, free_ports, run, wait},
};
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
    path::{Path, PathBuf},
    process::Command,
    time::Instant,
};

/// Two clusters.
const PEERS: usize = 8;
/// The publisher's node is replaced before its stream begins, and that of the first watcher last.
const FIRST: [usize; PEERS - 1] = [0, 7, 6, 5, 4, 3, 2];
const LAST: usize = 1;

fn old() -> PathBuf {
    let path = env::var_os("HAMLET_OLD").expect("HAMLET_OLD names the `hamlet` of another version");
    fs::canonicalize(path).unwrap()
}

/// Has a peer's operator write a note.
fn propose(town: &Town, peer: usize, notes: &mut BTreeSet<String>) {
    let note = format!("note {} of peer {peer}", notes.len());
    wait(&note, || town.ask(peer, &["cluster", "propose", &note]));
    notes.insert(note);
}

/// A counter of the stream at a peer's node.
fn stream(town: &Town, peer: usize, what: &str) -> u64 {
    let status = wait("the status", || town.ask(peer, &["status"]));
    status["streams"][0][what].as_u64().unwrap_or(0)
}

/// Watches through the node of a peer.
struct Watcher {
    peer: usize,
    process: Process,
    json: PathBuf,
}

impl Watcher {
    fn start(town: &Town, peer: usize) -> Watcher {
        let json = town.path(&format!("watched-{peer}.json"));
        let mut command = town.on(peer, &["watch"]);
        let _ = std::fs::remove_file(json.with_extension("ts"));
        command.arg("--output").arg(json.with_extension("ts"));
        command.arg("--json").arg(&json);
        let process = town.start(&format!("watch-{peer}"), command);
        let watcher = Watcher {
            peer,
            process,
            json,
        };
        watcher.wait_for_segments(town);
        watcher
    }

    /// Waits for some more.
    fn wait_for_segments(&self, town: &Town) {
        let before = stream(town, self.peer, "delivered");
        wait("segments", || {
            (stream(town, self.peer, "delivered") >= before + 8).then_some(())
        });
    }

    /// Ends it: it missed nothing.
    fn end(self, town: &Town) {
        self.wait_for_segments(town);
        self.process.stop();
        let watched: Value = serde_json::from_slice(&fs::read(&self.json).unwrap()).unwrap();
        let count = |what: &str| watched[what].as_u64().unwrap();
        assert_eq!(watched["gaps"], json!([]), "{watched}");
        let span = count("last_segment") - count("first_segment") + 1;
        assert_eq!(count("segments"), span, "{watched}");
        eprintln!(
            "        peer {} watched {span} segments and missed none",
            self.peer
        );
    }
}

/// A peer's cluster, of which it has to be a member.
fn cluster(town: &Town, peer: usize) -> (u64, usize) {
    let shown = wait("the cluster", || town.ask(peer, &["cluster", "show"]));
    assert_eq!(shown["part"], "member", "peer {peer}: {shown}");
    let members = shown["members"].as_array().unwrap();
    (shown["cluster"].as_u64().unwrap(), members.len())
}

/// A network of nodes of one program, which are replaced by those of another.
fn replace_all(from: &Path, to: &Path) {
    let start = Instant::now();
    let say = |what: &str| eprintln!("{:5.1} s  {what}", start.elapsed().as_secs_f64());
    let mut town = Town::at(free_ports(2 * PEERS as u16), PEERS);
    town.program = from.into();
    // Whichever member is away, the others decide, and relay more than enough.
    let sizes = ["--g-min", "2", "--g-max", "4", "--n", "8", "--k", "3"];
    // The released version knows no other rules, and no such option.
    let rules: &[&str] = if from == hamlet() {
        &["--rules", "0"]
    } else {
        &[]
    };
    town.make(
        PEERS,
        &[&sizes[..], &["--epoch-ms", "1000"], rules].concat(),
    );
    let mut nodes: Vec<Option<Process>> = (0..PEERS).map(|peer| Some(town.node(peer))).collect();
    (0..PEERS).for_each(|peer| town.wait_for_links(peer, 0));
    let clusters: Vec<(u64, usize)> = (0..PEERS).map(|peer| cluster(&town, peer)).collect();
    let mut notes = BTreeSet::new();
    (0..PEERS).for_each(|peer| propose(&town, peer, &mut notes));
    let (mut publisher, mut watchers) = (None, Vec::new());

    for peer in FIRST {
        say(&format!("the node of peer {peer} is replaced"));
        nodes[peer].take().unwrap().stop();
        town.program = to.into();
        nodes[peer] = Some(town.node(peer));
        town.wait_for_links(peer, 0);
        propose(&town, peer, &mut notes);
        match peer {
            0 => publisher = Some(town.start("publish", town.on(0, &["publish", "--clip"]))),
            7 => watchers.push(Watcher::start(&town, 7)),
            _ => {}
        }
        // Those that are still to be replaced take part too.
        town.program = from.into();
        propose(&town, LAST, &mut notes);
        if peer == 0 {
            watchers.push(Watcher::start(&town, LAST));
        }
    }
    watchers.remove(0).end(&town);
    say("so is that of the last one");
    nodes[LAST].take().unwrap().stop();
    town.program = to.into();
    nodes[LAST] = Some(town.node(LAST));
    propose(&town, LAST, &mut notes);
    watchers.remove(0).end(&town);
    publisher.unwrap().stop();

    let after: Vec<(u64, usize)> = (0..PEERS).map(|peer| cluster(&town, peer)).collect();
    assert_eq!(after, clusters, "members were put out");
    let logs = wait("equal logs", || {
        let mut logs = BTreeMap::new();
        for (peer, (cluster, _)) in clusters.iter().enumerate() {
            let log = town.ask(peer, &["cluster", "log"])?;
            if *logs.entry(cluster).or_insert_with(|| log.clone()) != log {
                return None;
            }
        }
        Some(logs)
    });
    let entries = logs.values().flat_map(|log| log.as_array().unwrap());
    let texts = entries.filter_map(|entry| Some(entry["text"].as_str()?.to_owned()));
    assert_eq!(texts.collect::<BTreeSet<String>>(), notes);
    say("all members are there, and all notes");
    nodes.into_iter().flatten().for_each(Process::stop);
}

#[test]
#[ignore = "is run by `node/tests/upgrade/run`"]
fn old_nodes_are_replaced_by_new_ones() {
    replace_all(&old(), &hamlet());
}

#[test]
#[ignore = "is run by `node/tests/upgrade/run`"]
fn new_nodes_are_replaced_by_old_ones() {
    replace_all(&hamlet(), &old());
}

/// New and old viewers in turn play a channel that the old version has founded, and that the `source` program runs now.
fn play_side_by_side(source: &Path, viewers: usize) {
    let mut live = Live::on(Host::this());
    live.town.program = old();
    if run(live.town.hamlet(&["live", "--help"])).0 != 0 {
        return eprintln!("that version has no channels");
    }
    live.start(&["--clip"]);
    live.town.program = source.into();
    live.start(&["--clip"]);
    let uri = live.ask(&["status"])["streams"][0]["uri"].take();
    let viewers: Vec<(String, Process)> = (0..viewers)
        .map(|viewer| {
            let (age, program) = [("new", hamlet()), ("old", old())][viewer % 2].clone();
            let name = format!("{age}-{viewer}");
            live.town.program = program;
            let (node, _) = live.join(&name, &["--play", uri.as_str().unwrap()]);
            (name, node)
        })
        .collect();
    live.town.program = hamlet();
    let ask = |name: &str, what| wait(what, || town::ask(live.at_viewer(name, &[what])));
    // A small channel has no forest beside nodes from before it, which have no command `shows` either.
    let mut shows = Command::new(old());
    shows.args(["shows", "--help"]);
    let has_forest = source == hamlet() && (viewers.len() >= 16 || run(shows).0 == 0);
    for (name, _) in viewers.iter().step_by(2).filter(|_| has_forest) {
        wait(&format!("a drawn parent of {name}"), || {
            let is_drawn = |it: &Value| !it["partner"].is_null() && it["parent_shards"] != 0;
            ask(name, "peers")
                .as_array()?
                .iter()
                .any(is_drawn)
                .then_some(())
        });
    }
    let counts = |name: &str| {
        let status = ask(name, "status");
        ["delivered", "skipped"].map(|it| status["streams"][0][it].as_u64().unwrap())
    };
    let before: Vec<[u64; 2]> = viewers.iter().map(|(name, _)| counts(name)).collect();
    for ((name, _), [delivered, skipped]) in viewers.iter().zip(before) {
        let [_, now_skipped] = wait(&format!("segments at {name}"), || {
            Some(counts(name)).filter(|[it, _]| *it >= delivered + 80)
        });
        assert_eq!(now_skipped, skipped, "{name}");
    }
}

#[test]
#[ignore = "is run by `node/tests/upgrade/run`"]
fn an_upgraded_channel_draws_partners_and_old_nodes_play_in_its_forest() {
    // Old nodes expect a forest among 19, and none among 6.
    for viewers in [18, 5] {
        play_side_by_side(&hamlet(), viewers);
    }
}

#[test]
#[ignore = "is run by `node/tests/upgrade/run`"]
fn new_nodes_play_in_a_small_channel_of_the_old_version() {
    play_side_by_side(&old(), 5);
}

fn has_private_channels() -> bool {
    let mut help = Command::new(old());
    help.args(["live", "--help"]);
    run(help).1.contains("--private")
}

#[test]
#[ignore = "is run by node/tests/upgrade/run"]
fn a_revoked_link_gets_nothing_at_a_friend_of_another_version() {
    if !has_private_channels() {
        return eprintln!("that version has no private channels");
    }
    for (source, edge) in [(hamlet(), old()), (old(), hamlet())] {
        let mut live = Live::on(Host::this());
        live.town.program = source.clone();
        live.start(&["--private"]);
        let friend = Friend::invite(&live);
        let with_friend = ["--clip", "--with", &friend.key];
        live.start(&with_friend);
        let start = |live: &mut Live| {
            live.town.program = edge.clone();
            let node = friend.start(live);
            live.town.program = source.clone();
            node
        };
        let node = start(&mut live);
        let [revoked, valid] = ["Revoked", "Valid"].map(|it| Friend::ticket(&live, it));
        friend.answers(&revoked, 200);
        node.stop();
        // A released source tells only the nodes that it was started with.
        if source == hamlet() {
            live.start(&[]);
        }
        live.ask(&["link", "--revoke", "Revoked"]);
        live.start(&with_friend);
        let _node = start(&mut live);
        friend.answers(&revoked, 403);
        friend.answers(&valid, 200);
    }
}

#[test]
#[ignore = "is run by node/tests/upgrade/run"]
fn a_program_without_private_channels_refuses_the_folder_of_one() {
    if has_private_channels() {
        return eprintln!("that version has private channels");
    }
    let mut live = Live::new(&["--private"]);
    live.stop();
    let mut node = Command::new(old());
    node.args(["node", "--folder"]).arg(live.town.peer(0));
    node.env("HAMLET_NO_UPNP", "1");
    let (code, _, error) = run(node);
    assert!(code == 3 && error.contains("private_channel"), "{error}");
}
