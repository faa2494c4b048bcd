//! Records what a version stores: the data folders of a small network, what their nodes say, and single records.
//!
//! The other tests open what earlier versions recorded. It is recorded by the version itself: run this in a
//! work tree of it:
//!
//!     HAMLET_RECORD=FOLDER cargo test --workspace --test program -- --ignored stored::record::

use crate::support::town::{Town, run, wait};
use hamlet_consensus::{
    Epoch, Terms,
    ed25519::Ed25519Signer,
    identity::Signer,
    vote::{SignedVote, Vote},
};
use hamlet_overlay::{
    base::hash::{Hash, hex},
    network::{
        admission::Credential,
        evidence::{Evidence, Votes},
    },
};
use hamlet_peer::storage::{
    data::{SecretKey, Store, genesis},
    journal::Journal,
};
use redb::{Database, Key, ReadableDatabase, ReadableTable, TableDefinition, Value as Stored};
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    env,
    fmt::Debug,
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::{SystemTime, UNIX_EPOCH},
};

/// Its genesis names the ports on which it listens: they are below those that other tests take.
pub const PORTS: u16 = 9_700;
/// Eight founders in two clusters, and a peer that joined them.
pub const PEERS: usize = 9;
pub const PUBLISHER: usize = 0;
/// It keeps evidence.
pub const WITNESS: usize = 1;
/// It lost its journal, and waits.
pub const WAITING: usize = 2;
pub const NEWCOMER: usize = 8;

/// The agreement of a peer's cluster in this network.
pub fn journal(town: &Town, peer: usize) -> PathBuf {
    let files = fs::read_dir(town.peer(peer)).unwrap();
    let mut paths = files.map(|entry| entry.unwrap().path());
    let found = paths.find(|path| path.to_string_lossy().contains("agreement-"));
    found.unwrap()
}

/// A peer's state by its folder: its node runs alone meanwhile, so nothing changes.
pub fn said(town: &Town, peer: usize) -> Value {
    let folder = town.peer(peer);
    let network = genesis::read(&folder.join("genesis.toml")).unwrap();
    let store = Store::open(&folder.join("state.redb")).unwrap();
    let publish_from = store.publish_from(network.id()).unwrap();
    drop(store);
    let node = town.node(peer);
    let shown = wait("the node", || town.ask(peer, &["cluster", "show"]));
    // Only members are told the log.
    let log = town.ask(peer, &["cluster", "log"]);
    let log = log.iter().flat_map(|log| log.as_array().unwrap());
    let newest: Vec<&Value> = log.rev().take(4).collect();
    let members = shown["members"].as_array().unwrap().iter();
    let evidence = town.ask(peer, &["evidence", "list"]).unwrap();
    let evidence = evidence.as_array().unwrap().iter();
    let said = json!({
        "publish_from": publish_from,
        "cluster": shown["cluster"],
        "epoch": shown["epoch"],
        "part": shown["part"],
        "height": shown["height"],
        "members": members.map(|member| &member["peer"]).collect::<Vec<_>>(),
        "newest": newest,
        "evidence": evidence.map(|proof| &proof["evidence"]).collect::<Vec<_>>(),
    });
    node.stop();
    said
}

/// The same without the words of the log's entries, which each version chooses for itself.
pub fn without_words(mut said: Value) -> Value {
    for entry in said["newest"].as_array_mut().unwrap() {
        entry.as_object_mut().unwrap().remove("says");
    }
    said
}

/// Two votes of one view, signed by a key that a publisher invited and nobody runs.
fn evidence(town: &Town) -> Evidence {
    let network = genesis::read(&town.path("town/genesis.toml")).unwrap();
    let culprit = Ed25519Signer::from_secret(&[3; 32]);
    let publisher = SecretKey::read(&town.peer(PUBLISHER).join("key")).unwrap();
    let publisher = Ed25519Signer::from_secret(&publisher.secret());
    let epoch = Epoch::new(
        network.id(),
        Hash([1; 32]),
        0,
        Terms::default(),
        vec![culprit.id()],
    );
    let epoch = epoch.unwrap();
    let signed = |vote| SignedVote::new(vote, &epoch, &culprit);
    let block = |hash| hamlet_consensus::block::BlockId {
        view: 4,
        height: 2,
        hash: Hash([hash; 32]),
    };
    Evidence::Votes(Box::new(Votes {
        epoch: epoch.id(),
        votes: hamlet_consensus::evidence::Evidence {
            culprit: culprit.id(),
            first: signed(Vote::Notarize(block(1))),
            second: signed(Vote::Notarize(block(2))),
        },
        credential: Credential::invite(network.id(), &publisher, culprit.id()),
    }))
}

/// Makes the folder of a peer that the publisher invites.
fn invite(town: &Town) {
    let ports = [town.port, town.http_port].map(|first| first + NEWCOMER as u16);
    let mut command = town.on(NEWCOMER, &["member", "new"]);
    command.arg("--genesis").arg(town.path("town/genesis.toml"));
    command.args([
        "--address",
        &format!("/ip4/127.0.0.1/udp/{}/quic-v1", ports[0]),
    ]);
    command.args(["--http", &format!("127.0.0.1:{}", ports[1])]);
    assert_eq!(run(command).0, 0);
    let key = run(town.on(NEWCOMER, &["keygen", "--show"])).1;
    let (code, invitation, error) = run(town.on(PUBLISHER, &["invite", key.trim()]));
    assert_eq!(code, 0, "{error}");
    let config = town.peer(NEWCOMER).join("hamlet.toml");
    let text = fs::read_to_string(&config).unwrap();
    let line = format!("invitation = \"{}\"\n", invitation.trim());
    fs::write(config, text + &line).unwrap();
}

#[test]
#[ignore = "it writes what the other tests read"]
fn record() {
    let to = PathBuf::from(env::var("HAMLET_RECORD").expect("HAMLET_RECORD names a folder"));
    let town = Town::at(PORTS, PEERS);
    let sizes = [
        "--cluster-min",
        "2",
        "--cluster-max",
        "7",
        "--shards",
        "8",
        "--data-shards",
        "3",
    ];
    // Without an owner: a term would replace the places and logs that are recorded.
    let others = ["--admit", "invited", "--epoch-ms", "1000", "--no-owner"];
    town.make(NEWCOMER, &[&sizes[..], &others].concat());
    let start = |peers: usize| -> Vec<_> {
        let nodes = (0..peers).map(|peer| town.node(peer)).collect();
        (0..peers).for_each(|peer| town.wait_for_links(peer, 0));
        nodes
    };
    let mut nodes = start(NEWCOMER);
    let publisher = town.start("publish", town.on(PUBLISHER, &["publish", "--clip"]));
    invite(&town);
    nodes.push(town.node(NEWCOMER));
    wait("the newcomer to have a place", || {
        let shown = town.ask(NEWCOMER, &["cluster", "show"])?;
        (shown["part"] == "member").then_some(())
    });
    for peer in 0..PEERS {
        let note = format!("peer {peer} is here");
        wait(&note, || town.ask(peer, &["cluster", "note", &note]));
    }
    publisher.stop();
    nodes.into_iter().for_each(|node| node.stop());

    let mut witness = Journal::open(&journal(&town, WITNESS), Path::new("unused")).unwrap();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let evidence = evidence(&town).encode();
    witness.keep(now.as_millis() as u64, evidence).unwrap();
    drop(witness);
    // All hear of it, and agree on it.
    let nodes = start(PEERS);
    for peer in 0..PEERS {
        wait("the evidence", || {
            let all = town.ask(peer, &["evidence", "list"])?;
            (all[0]["barred"] == true).then_some(())
        });
    }
    // One cluster decides enough for its members to begin their records anew with a snapshot.
    wait("a snapshot", || {
        let entry = town.ask(NEWCOMER, &["cluster", "note", "on"])?;
        (entry["height"].as_u64()? > 130).then_some(())
    });
    nodes.into_iter().for_each(|node| node.stop());
    fs::remove_file(journal(&town, WAITING)).unwrap();

    fs::create_dir_all(&to).unwrap();
    let mut all = BTreeMap::new();
    for peer in 0..PEERS {
        let name = format!("peer-{peer}");
        all.insert(name.clone(), said(&town, peer));
        // Overwritten data would only take room in the repository.
        let mut database = Database::open(journal(&town, peer)).unwrap();
        while database.compact(redb::CompactionMode::Balanced).unwrap() {}
        drop(database);
        let mut pack = Command::new("tar");
        pack.arg("-czf").arg(to.join(format!("{name}.tar.gz")));
        pack.arg("-C").arg(town.peer(peer));
        pack.args([
            "--exclude=lock",
            "--sort=name",
            "--owner=0",
            "--group=0",
            ".",
        ]);
        assert!(pack.status().unwrap().success());
    }
    let all = serde_json::to_string_pretty(&all).unwrap();
    fs::write(to.join("said.json"), all + "\n").unwrap();
    fs::write(to.join("records.txt"), records(&town)).unwrap();
}

/// One record of every kind: table, key and bytes.
fn records(town: &Town) -> String {
    let open = |path: PathBuf| Database::open(path).unwrap();
    let states = [open(town.peer(PUBLISHER).join("state.redb"))];
    let journals: Vec<Database> = (0..PEERS).map(|peer| open(journal(town, peer))).collect();
    let network = genesis::read(&town.path("town/genesis.toml")).unwrap();
    let mut text = line("network", &(), &network.id().0);
    text += &first::<[u8; 32], u64>(&states, "publish_from", |number| {
        number.to_le_bytes().into()
    });
    for name in ["lost", "forgot", "home", "met"] {
        text += &first::<(), &[u8]>(&journals, name, <[u8]>::to_vec);
    }
    text += &first::<u64, (u64, &[u8])>(&journals, "evidence", |(_, bytes)| bytes.into());
    text += &first::<u64, &[u8]>(&journals, "links", <[u8]>::to_vec);
    // The newcomer's last epoch begins with a snapshot; then its first records are of all kinds.
    let newcomer = &journals[NEWCOMER..];
    let opening = all::<u64, &[u8], _>(newcomer, "openings", |epoch, bytes| {
        line("openings", &epoch, bytes)
    });
    let records = all::<(u64, u64), &[u8], _>(newcomer, "records", |key, bytes| {
        line("records", &key, bytes)
    });
    text.extend(opening.into_iter().chain(records.into_iter().take(5)));
    text
}

fn line(table: &str, key: &dyn Debug, bytes: &[u8]) -> String {
    format!("{table} {key:?} {}\n", hex(bytes))
}

/// The first record of a table in whichever database has one.
fn first<K: Key + 'static, V: Stored + 'static>(
    databases: &[Database],
    name: &str,
    bytes: impl Fn(V::SelfType<'_>) -> Vec<u8>,
) -> String
where
    for<'a> K::SelfType<'a>: Debug,
{
    let lines = all::<K, V, _>(databases, name, |key, value| {
        line(name, &key, &bytes(value))
    });
    lines.into_iter().next().unwrap()
}

fn all<K: Key + 'static, V: Stored + 'static, T>(
    databases: &[Database],
    name: &str,
    see: impl Fn(K::SelfType<'_>, V::SelfType<'_>) -> T,
) -> Vec<T> {
    let mut seen = Vec::new();
    for database in databases {
        let read = database.begin_read().unwrap();
        let Ok(table) = read.open_table(TableDefinition::<K, V>::new(name)) else {
            continue;
        };
        for entry in table.iter().unwrap() {
            let (key, value) = entry.unwrap();
            seen.push(see(key.value(), value.value()));
        }
    }
    seen
}
