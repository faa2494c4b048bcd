//! What Durable Streams tells of the end of a topic. Its conformance suite runs in `clients/check`.

use super::replicas::{ReplicaSet, ballast, lines};
use crate::support::town::wait;
use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    thread,
    time::Duration,
};

/// The head and the body of an answer. With HTTP/1.0 the body is not chunked.
pub fn ask(
    net: &ReplicaSet,
    peer: usize,
    (method, path): (&str, &str),
    headers: &str,
    body: &str,
) -> Option<(String, String)> {
    let access = fs::read_to_string(net.town.peer(peer).join("control.json")).ok()?;
    let access: serde_json::Value = serde_json::from_str(&access).ok()?;
    let (address, token) = (access["address"].as_str()?, access["token"].as_str()?);
    let (mut socket, mut answer, length) =
        (TcpStream::connect(address).ok()?, String::new(), body.len());
    let request = format!(
        "{method} /v1/stream/{path} HTTP/1.0\r\nhost: {address}\r\nauthorization: Bearer {token}\r\ncontent-length: {length}\r\n{headers}\r\n{body}"
    );
    socket.write_all(request.as_bytes()).ok()?;
    socket.read_to_string(&mut answer).ok()?;
    answer
        .split_once("\r\n\r\n")
        .map(|(head, body)| (head.to_owned(), body.to_owned()))
}

fn get(net: &ReplicaSet, peer: usize, path: &str) -> Option<(String, String)> {
    ask(net, peer, ("GET", path), "", "")
}

#[test]
fn a_member_that_catches_up_or_is_cut_off_never_says_up_to_date() {
    let mut net = ReplicaSet::new(4, &["a", "t"]);
    net.ok(0, "topic produce a", ballast(8_000));
    net.ok(0, "topic produce t", lines(0..1_000));
    net.until(3, "topic consume t", |out| out == lines(0..1_000));
    net.nodes[3] = None;
    fs::remove_file(net.file(3)).unwrap();
    net.restart(3);
    let body = wait("a whole answer", || {
        let (head, body) = get(&net, 3, "t?offset=-1")?;
        assert!(!head.contains(" 404 "), "{head}");
        head.contains("stream-up-to-date").then_some(body)
    });
    assert_eq!(body, lines(0..1_000));

    net.nodes.truncate(1);
    wait("the quorum to be missed", || {
        get(&net, 0, "other").filter(|(head, _)| head.contains(" 503 "))
    });
    let (head, body) = get(&net, 0, "t?offset=-1").unwrap();
    assert!(
        body == lines(0..1_000) && !head.contains("stream-up-to-date"),
        "{head}"
    );
    assert!(get(&net, 0, "t?offset=1000").unwrap().0.contains(" 503 "));
}

#[test]
fn one_answer_holds_a_whole_stream_of_any_name() {
    const JSON: &str = "content-type: application/json\r\n";
    let net = ReplicaSet::new(1, &[]);
    let records = ballast(3_000);
    let values = serde_json::to_string(&records.lines().collect::<Vec<_>>()).unwrap();
    let (head, _) = ask(&net, 0, ("PUT", "chat/room"), JSON, &values).unwrap();
    assert!(
        head.contains(" 201 ") && head.contains("/v1/stream/chat/room"),
        "{head}"
    );
    let (head, body) = get(&net, 0, "chat/room?offset=-1").unwrap();
    assert!(
        head.contains("stream-up-to-date") && head.contains("0000000000003000"),
        "{head}"
    );
    assert!(body == values);
    assert!(get(&net, 0, "chat_room").unwrap().0.contains(" 404 "));
}

#[test]
fn appends_that_overtake_each_other_count_in_their_order() {
    let net = ReplicaSet::new(1, &["t"]);
    thread::scope(|scope| {
        for number in (0..3).rev() {
            let headers = format!(
                "content-type: text/plain\r\nproducer-id: p\r\nproducer-epoch: 0\r\nproducer-seq: {number}\r\n"
            );
            let net = &net;
            scope.spawn(move || {
                let (head, _) = ask(net, 0, ("POST", "t"), &headers, &number.to_string()).unwrap();
                assert!(head.contains(" 200 "), "{head}");
            });
            thread::sleep(Duration::from_millis(10));
        }
    });
    assert_eq!(net.ok(0, "topic consume t", ""), lines(0..3));
}
