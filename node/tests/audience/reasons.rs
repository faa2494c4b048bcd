//! Commands name the real reason for no video, and plan by the real rate.

use super::show::{Show, Viewer, first_segments};
use crate::support::town::{ask, run, wait};
use hamlet_overlay::base::identity::{Ed25519Signer, Signer};
use hamlet_peer::storage::data::{Folder, SecretKey};
use hamlet_transport::{
    LinkShape, TransportKind,
    swarm::{Swarm, SwarmConfig},
};
use libp2p::StreamProtocol;
use serde_json::Value;
use std::{fs, process::Command};

/// Waits until the node behind this `hamlet status` gives a reason; `Null` for none.
fn wait_for_reason(status: impl Fn() -> Command, reason: impl Into<Value>) {
    let reason = reason.into();
    wait(&format!("the reason {reason}"), || {
        (ask(status())?["streams"][0]["diagnosis"]["reason"] == reason).then_some(())
    });
}

/// Checks that `doctor` and `status` say this at a viewer, and that the doctor fails.
fn assert_says(viewer: &Viewer, reason: &str, text: &str) {
    wait_for_reason(|| viewer.on(&["status"]), reason);
    let (code, findings, _) = run(viewer.on(&["doctor"]));
    let is_it = |line: &str| line.starts_with("!! video") && line.contains(text);
    assert!(code == 1 && findings.lines().any(is_it), "{findings}");
    let (_, status, _) = run(viewer.on(&["status"]));
    assert!(status.contains(text), "{status}");
}

#[test]
fn a_viewer_is_told_what_became_of_the_source() {
    let show = Show::new();
    let (node, publisher) = show.begin();
    publisher.logs("no peer is connected");
    let viewers = show.audience(1);
    publisher.logs("sending the stream to 1 of");
    wait_for_reason(|| viewers[0].on(&["status"]), Value::Null);
    let (_, findings, _) = run(viewers[0].on(&["doctor"]));
    assert!(findings.contains("ok video"), "{findings}");

    publisher.stop();
    assert_says(
        &viewers[0],
        "not_publishing",
        "the source is not publishing",
    );
    node.stop();
    assert_says(&viewers[0], "no_peer", "no peer is reachable");
    viewers[0]
        .node
        .as_ref()
        .unwrap()
        .logs("no peer is reachable");

    let _source = show.begin();
    let before = viewers[0].played();
    wait("the video to return", || {
        (viewers[0].played() > before).then_some(())
    });
}

#[test]
fn a_viewer_and_a_newcomer_are_told_that_the_source_runs_another_version() {
    let show = Show::new();
    let (node, publisher) = show.begin();
    let viewers = show.audience(1);
    let listen = serde_json::from_value(show.status()["listening"].take()).unwrap();
    publisher.stop();
    node.stop();

    // It returns with other protocol names.
    let folder = Folder::at(show.town.path("source"));
    let (network, key) = (
        folder.network().unwrap().id(),
        SecretKey::read(&folder.key()).unwrap(),
    );
    let name = |lane| StreamProtocol::try_from_owned(format!("/hamlet/99/{network}/{lane}"));
    let config = SwarmConfig {
        me: Ed25519Signer::from_secret(&key.secret()).id(),
        secret: key.secret(),
        seed: [0; 32],
        protocols: ["live", "repair"].map(|lane| name(lane).unwrap()),
        listen,
        addresses: Default::default(),
        upload_bits_per_s: None,
        relay_bits_per_s: None,
        asks_router: None,
        passed: Default::default(),
        prefer: TransportKind::Quic,
        shape: LinkShape::default(),
        visitors: Some(fs::read_to_string(folder.genesis()).unwrap().into()),
        metrics: None,
    };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let _source = runtime.block_on(Swarm::start(config)).unwrap();

    let says = "runs another version of Hamlet, a newer one than this node";
    assert_says(&viewers[0], "other_version", says);
    viewers[0].node.as_ref().unwrap().logs(says);
    let mut join = show
        .town
        .hamlet(&["node", "--join", &show.address, "--folder"]);
    join.arg(show.town.path("newcomer"));
    let (code, _, error) = run(join);
    assert!(code == 7 && error.contains(says), "{code}: {error}");
}

#[test]
fn a_source_with_too_little_upload_is_the_reason() {
    let show = Show::new();
    let _node = show.source(&["--upload-limit", "200kbit"]);
    let _publisher = show.publish(&["--clip"]);
    let viewer = show.viewer(&["--play", &show.address]);
    wait("the doctor to blame the upload", || {
        let (code, findings, _) = run(viewer.on(&["doctor"]));
        let blames =
            findings.contains("no upload to spare") || findings.contains("too few of their shards");
        (code == 1 && blames).then_some(())
    });
}

#[test]
fn the_doctor_tries_a_stream_that_nobody_plays() {
    let show = Show::new();
    let _node = show.source(&[]);
    let viewer = show.viewer(&["--watch-only"]);
    let wait_for = |text: &str| {
        wait(text, || {
            run(viewer.on(&["doctor"])).1.contains(text).then_some(())
        });
    };
    wait_for("!! video    the stream has not begun");
    let _publisher = show.publish(&["--clip"]);
    wait_for("ok video    live");
}

#[test]
fn peers_outside_the_cluster_are_listed_with_their_addresses() {
    let show = Show::new();
    let _source = show.begin();
    let mut watcher = [show.viewer(&["--watch-only"])];
    first_segments(&mut watcher);
    let peers = ask(show.at_source(&["peers"])).unwrap();
    let peer = &peers[0];
    assert!(
        peer["cluster"].is_null() && peer["connected"] == true,
        "{peers}"
    );
    assert!(peer["addresses"][0].is_string(), "{peers}");
}

#[test]
fn viewer_limits_follow_the_measured_rate() {
    let show = Show::new();
    let _node = show.source(&["--upload-limit", "20Mbit", "--viewers", "100"]);
    let limit_of = |words: &[&str]| ask(show.at_source(words))?["nodes"][0]["seats"].as_u64();
    assert_eq!(limit_of(&["link"]), Some(100));
    let limit = || limit_of(&["link", "--server-only"]);
    assert_eq!(limit(), Some(20));
    let _publisher = show.publish(&["--clip", "--rate", "2Mbit"]);
    wait("a lower viewer limit", || {
        limit().filter(|limit| (6..=9).contains(limit))
    });
}
