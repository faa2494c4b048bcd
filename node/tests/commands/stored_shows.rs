//! Stored shows that something has happened to.

use crate::support::town::{Process, Town, run, wait};
use hamlet_overlay::base::identity::Ed25519Verifier;
use hamlet_peer::storage::data::Folder;
use hamlet_tabs::{replay::verify, stream::Stream};
use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
};

fn keeping(town: &Town, peer: usize) -> Process {
    let node = town.start("keeping", town.on(peer, &["node", "--keep-shows", "2"]));
    wait("the node", || town.status(peer));
    node
}

/// Has the peer record its stream, which has the peer's number. Returns its node.
fn record(town: &Town, peer: usize) -> Process {
    let node = keeping(town, peer);
    let publisher = town.start("publish", town.on(peer, &["publish", "--clip"]));
    wait("a recording", || {
        let shows = town.ask(peer, &["shows", "--stream", &peer.to_string()])?;
        (shows[0]["bytes"].as_u64()? > 100_000).then_some(())
    });
    publisher.stop();
    node
}

#[test]
fn an_export_with_a_gap_is_kept_and_fails() {
    let town = Town::found(1, &[]);
    record(&town, 0).stop();
    let export = |name: &str| {
        let mut command = town.on(0, &["shows", "export", "1"]);
        command.arg("-o").arg(town.path(name));
        let (code, _, error) = run(command);
        (code, error, fs::read(town.path(name)).unwrap().len())
    };
    let (code, error, whole) = export("whole.ts");
    assert_eq!(code, 0, "{error}");

    let files = |path| fs::read_dir(path).unwrap().map(|it| it.unwrap().path());
    let chunks = files(town.peer(0).join("video")).flat_map(files);
    let chunk = chunks.max_by_key(|it| it.metadata().unwrap().len());
    let chunk = chunk.unwrap();
    let mut bytes = fs::read(&chunk).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(chunk, bytes).unwrap();
    let (code, error, rest) = export("damaged.ts");
    assert!(code == 1 && error.contains("the rest is in"), "{error}");
    assert!(0 < rest && rest < whole, "{rest} of {whole}");
}

#[test]
fn shows_outlast_a_recovery_and_tabs_verify_them() {
    let town = Town::with(2, "--publisher 0,1 --no-owner --admit open");
    let (other, node) = (town.node(0), record(&town, 1));
    // The second publisher becomes the first.
    let (code, _, error) = run(town.on(1, &["network", "recover", "--rules", "2"]));
    assert_eq!(code, 0, "{error}");
    other.stop();
    node.stop();
    let (code, _, error) = run(town.on(1, &["shows", "offer", "1"]));
    assert_eq!(code, 0, "{error}");

    let _node = keeping(&town, 1);
    let network = Folder::at(town.peer(1)).network().unwrap();
    let (source, code) = (network.publishers()[0].stream, network.parameters());
    assert_eq!(source.to_string(), town.key(1));
    let uri = format!("hamlet:{}/{source}", network.id());
    let link = wait("a link", || town.ask(1, &["link", "--stream", &uri]));
    let (site, fragment) = link["link"].as_str().unwrap().split_once("/w#").unwrap();
    let (ticket, _) = fragment.split_once('.').unwrap();
    let at = site.strip_prefix("http://").unwrap();
    let mut socket = TcpStream::connect(at).unwrap();
    let path = format!("/replay?ticket={ticket}&player=1&at_unix_ms=0&show=1");
    write!(socket, "GET {path} HTTP/1.0\r\nHost: {at}\r\n\r\n").unwrap();
    let mut answer = Vec::new();
    socket.read_to_end(&mut answer).unwrap();
    let body = answer.windows(4).position(|it| it == b"\r\n\r\n").unwrap() + 4;
    let fingerprint = Stream::new(network.id(), source, code.k, code.n).fingerprint();
    let segments = verify(&answer[body..], fingerprint, &Ed25519Verifier);
    let head = String::from_utf8_lossy(&answer[..body]);
    assert!(segments.is_some_and(|it| !it.is_empty()), "{head}");
}
