//! The node as a library, with nothing but what its documentation shows.

use hamlet_node::{Builder, ErrorKind, Format, NewNetwork, NewTopic, Node, Rate, Record};
use std::{net::TcpStream, time::Duration};
use tempfile::{TempDir, tempdir};
use tokio::{
    io::AsyncWriteExt,
    time::{Instant, timeout},
};

const TIMEOUT: Duration = Duration::from_secs(60);

fn builder(folders: &TempDir, name: &str) -> Builder {
    Node::builder(folders.path().join(name)).without_port_mapping()
}

fn publish_clip(source: &Node) {
    let publisher = source.publisher();
    tokio::spawn(async move { publisher.publish_clip().await });
}

async fn next_number(viewer: &Node) -> u64 {
    let mut subscription = viewer.subscribe().await.unwrap();
    let segment = timeout(TIMEOUT, subscription.next()).await;
    segment.unwrap().unwrap().number
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invited_viewer_receives_the_bytes_that_were_published() {
    let folders = tempdir().unwrap();
    let source = builder(&folders, "source")
        .create(NewNetwork::invite_only())
        .await
        .unwrap();
    let (address, viewer) = (source.join_address().unwrap(), builder(&folders, "viewer"));
    let invitation = source.invite(&viewer.key().unwrap()).unwrap();
    let refused = viewer.clone().join(&address).await.unwrap_err();
    assert!(refused.error.contains("invited peers only"), "{refused}");
    let viewer = viewer.invitation(invitation).join(&address).await.unwrap();
    assert_eq!(viewer.http_address(), None);
    let refused = viewer.publisher().publish_clip().await.unwrap_err();
    assert_eq!(refused.kind, ErrorKind::Refused);

    let ((mut writer, reader), publisher) = (tokio::io::duplex(1 << 10), source.publisher());
    tokio::spawn(async move { publisher.publish_reader(reader, Format::Bytes).await });
    tokio::spawn(async move {
        for number in 0u32.. {
            writer.write_u32(number).await?;
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        std::io::Result::Ok(())
    });
    let (mut subscription, mut bytes) = (viewer.subscribe_to(&address).await.unwrap(), Vec::new());
    while bytes.len() < 1_000 {
        let segment = timeout(TIMEOUT, subscription.next())
            .await
            .unwrap()
            .unwrap();
        if segment.discontinuity {
            bytes.clear();
        }
        bytes.extend(segment.payload);
    }
    let numbers: Vec<_> = bytes
        .as_chunks()
        .0
        .iter()
        .copied()
        .map(u32::from_be_bytes)
        .collect();
    assert!(numbers.windows(2).all(|pair| pair[1] == pair[0] + 1));

    viewer.shutdown().await;
    let rest = async { while subscription.next().await.is_some() {} };
    timeout(TIMEOUT, rest).await.unwrap();
}

#[tokio::test]
async fn a_dropped_node_starts_again_on_its_folder_and_ports() {
    let folders = tempdir().unwrap();
    let mut source = builder(&folders, "source")
        .create(NewNetwork::open())
        .await
        .unwrap();
    let (address, mut last) = (source.join_address().unwrap(), None);
    let in_use = builder(&folders, "source").open().await.unwrap_err();
    assert_eq!(in_use.kind, ErrorKind::InUse);
    for _ in 0..3 {
        publish_clip(&source);
        let viewer = builder(&folders, "viewer").join(&address).await.unwrap();
        let number = Some(next_number(&viewer).await);
        assert!(number > last);
        last = number;

        let (publisher, dropped) = (source.publisher(), Instant::now());
        drop((source, viewer));
        source = builder(&folders, "source").open().await.unwrap();
        assert!(
            dropped.elapsed() < Duration::from_secs(9),
            "a timeout ended the wait"
        );
        let stopped = publisher.publish_clip().await.unwrap_err();
        assert_eq!(stopped.kind, ErrorKind::Unreachable);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_that_fails_late_leaves_nothing_running() {
    let folders = tempdir().unwrap();
    let node = builder(&folders, "node")
        .create(NewNetwork::closed())
        .await
        .unwrap();
    node.shutdown().await;
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let config = format!("kafka = \"{}\"", taken.local_addr().unwrap());
    std::fs::write(folders.path().join("node/hamlet.toml"), config).unwrap();
    let failure = builder(&folders, "node").open().await.unwrap_err();
    assert_eq!(failure.kind, ErrorKind::InUse, "{failure}");

    drop(taken);
    let node = builder(&folders, "node")
        .http(([127, 0, 0, 1], 0))
        .open()
        .await
        .unwrap();
    let address = node.http_address().unwrap();
    assert!(TcpStream::connect(address).is_ok());
    node.shutdown().await;
    assert!(TcpStream::connect(address).is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn topics_are_written_followed_and_kept() {
    let folders = tempdir().unwrap();
    let node = builder(&folders, "node")
        .create(NewNetwork::closed())
        .await
        .unwrap();
    assert_eq!(
        node.topic("log").await.unwrap_err().kind,
        ErrorKind::Refused
    );
    let log = node.create_topic("log", NewTopic::log()).await.unwrap();
    assert!(node.create_topic("log", NewTopic::table()).await.is_err());
    let (read, offsets) = tokio::join!(log.read(0), log.append([Record::new("first")]));
    assert_eq!(
        (read.unwrap(), offsets.unwrap()),
        (vec![Record::new("first")], 0..1)
    );
    assert_eq!(log.append([]).await.unwrap(), 1..1);
    let large = log.append([Record::new(vec![0; 2_000_000])]).await;
    assert_eq!(large.unwrap_err().kind, ErrorKind::Input);

    let table = node.create_topic("table", NewTopic::table()).await.unwrap();
    let records =
        [("a", "1"), ("b", "2"), ("a", "3")].map(|(key, value)| Record::keyed(key, value));
    table.append(records).await.unwrap();
    table.append([Record::tombstone("b")]).await.unwrap();
    assert!(table.append([Record::new("no key")]).await.is_err());
    node.shutdown().await;
    assert_eq!(log.read(1).await.unwrap_err().kind, ErrorKind::Unreachable);

    let node = builder(&folders, "node").open().await.unwrap();
    let table = node.create_topic("table", NewTopic::table()).await.unwrap();
    assert_eq!(table.get("a").await.unwrap(), Some("3".into()));
    assert_eq!(table.get("b").await.unwrap(), None);
    assert_eq!(node.topic("log").await.unwrap().offsets().unwrap(), 0..1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_that_was_deleted_and_created_again_is_another() {
    let folders = tempdir().unwrap();
    let node = builder(&folders, "node").http(([127, 0, 0, 1], 0));
    let node = node.create(NewNetwork::closed()).await.unwrap();
    let old = node.create_topic("t", NewTopic::table()).await.unwrap();
    let mut delete = tokio::process::Command::new(env!("CARGO_BIN_EXE_hamlet"));
    delete.args(["topic", "delete", "t", "--folder"]);
    let deleted = delete.arg(folders.path().join("node")).status().await;
    assert!(deleted.unwrap().success());

    let new = node.create_topic("t", NewTopic::table()).await.unwrap();
    new.append([Record::keyed("a", "1")]).await.unwrap();
    for failure in [
        old.read(0).await.unwrap_err(),
        old.get("a").await.unwrap_err(),
        old.offsets().unwrap_err(),
        old.append([Record::keyed("a", "2")]).await.unwrap_err(),
    ] {
        assert!(failure.error.contains("created again"), "{failure}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_leaves_its_network_stops() {
    let folders = tempdir().unwrap();
    let source = builder(&folders, "source").create(NewNetwork::open()).await;
    let source = source.unwrap();
    publish_clip(&source);
    let viewer = builder(&folders, "viewer").http(([127, 0, 0, 1], 0));
    let viewer = viewer.join(&source.join_address().unwrap()).await.unwrap();
    let mut subscription = viewer.subscribe().await.unwrap();
    let leave = async || {
        let mut leave = tokio::process::Command::new(env!("CARGO_BIN_EXE_hamlet"));
        let leave = leave
            .args(["leave", "--folder"])
            .arg(folders.path().join("viewer"));
        leave.output().await.unwrap().status.success()
    };
    let left = async {
        // It has to become a member first.
        while !leave().await {
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
        while subscription.next().await.is_some() {}
    };
    timeout(TIMEOUT, left).await.unwrap();
    viewer.shutdown().await;
}

#[tokio::test]
async fn wrong_options_are_named_before_anything_is_created() {
    let folders = tempdir().unwrap();
    let (node, open, zero) = (
        || builder(&folders, "node"),
        NewNetwork::open,
        Rate { bits_per_s: 0 },
    );
    for (node, network, option) in [
        (node().listen("0.0.0.0:4711"), open().port(4711), "listen"),
        (node().listen("/ip4/127.0.0.1/tcp/4711"), open(), "listen"),
        (node(), open().host([0, 0, 0, 0]), "host"),
        (node(), open().max_rate(zero), "max_rate"),
        (node().upload_limit(zero), open(), "upload_limit"),
    ] {
        let failure = node.create(network).await.unwrap_err();
        assert!(failure.error.starts_with(option), "{failure}");
    }
    let failure = builder(&folders, "node").join("nowhere").await.unwrap_err();
    assert_eq!(failure.kind, ErrorKind::Input);
    assert!(!folders.path().join("node").exists());
}

#[tokio::test]
async fn a_creation_that_fails_can_be_repeated() {
    let folders = tempdir().unwrap();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let busy = builder(&folders, "node").http(taken.local_addr().unwrap());
    let failure = busy.create(NewNetwork::open()).await.unwrap_err();
    assert_eq!(failure.kind, ErrorKind::InUse);
    let node = builder(&folders, "node").create(NewNetwork::open()).await;
    node.unwrap().shutdown().await;
    assert!(
        builder(&folders, "node")
            .create(NewNetwork::open())
            .await
            .is_err()
    );
    builder(&folders, "node").open().await.unwrap();
}
