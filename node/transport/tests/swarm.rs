//! The transport by itself: real sockets on the loopback address, both protocols.

use bytes::Bytes;
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::{Ed25519Signer, PeerId, Signer},
        wire::{Frame, MAX_FRAME_BYTES},
    },
    io::Class,
};
use hamlet_transport::{
    LinkShape, Parcel, Transport, TransportEvent, TransportKind, Way,
    counters::{OtherVersion, TransportReport},
    swarm::{Swarm, SwarmConfig, introduction, protocol_names},
};
use libp2p::StreamProtocol;
use std::{collections::BTreeMap, io::ErrorKind, net::TcpListener, time::Duration};
use tokio::{net::TcpStream, time::timeout};

const TIMEOUT: Duration = Duration::from_secs(30);
const NETWORK: Hash = Hash([7; 32]);

fn secret(number: u8) -> [u8; 32] {
    [number; 32]
}

fn id(number: u8) -> PeerId {
    Ed25519Signer::from_secret(&secret(number)).id()
}

fn any_port(kind: TransportKind) -> String {
    match kind {
        TransportKind::Quic => "/ip4/127.0.0.1/udp/0/quic-v1".to_owned(),
        TransportKind::Tcp => "/ip4/127.0.0.1/tcp/0".to_owned(),
    }
}

fn config(
    number: u8,
    listen: String,
    others: &[(u8, String)],
    prefer: TransportKind,
) -> SwarmConfig {
    SwarmConfig {
        me: id(number),
        secret: secret(number),
        seed: secret(number),
        protocols: protocol_names(NETWORK),
        listen: vec![listen],
        addresses: others
            .iter()
            .map(|(number, address)| (id(*number), vec![address.clone()]))
            .collect::<BTreeMap<_, _>>(),
        upload_bits_per_s: None,
        relay_bits_per_s: None,
        asks_router: None,
        passed: Default::default(),
        prefer,
        shape: LinkShape::default(),
        visitors: None,
        metrics: None,
    }
}

/// Two peers. The one with the lower key knows the other's address.
async fn pair(kind: TransportKind, change: impl Fn(&mut SwarmConfig)) -> [(Swarm, PeerId); 2] {
    let (lower, higher) = if id(1) < id(2) { (1, 2) } else { (2, 1) };
    let mut first = config(higher, any_port(kind), &[], kind);
    change(&mut first);
    let mut first = Swarm::start(first).await.unwrap();
    let known = [(higher, first.listening()[0].clone())];
    let mut second = config(lower, any_port(kind), &known, kind);
    change(&mut second);
    let mut second = Swarm::start(second).await.unwrap();
    first.connect(id(lower));
    second.connect(id(higher));
    [(second, id(lower)), (first, id(higher))]
}

fn parcel(class: Class, bytes: impl Into<Bytes>) -> Parcel {
    Parcel {
        frame: Frame::received(bytes.into()),
        class,
        stream: None,
        segment: 0,
    }
}

fn send(swarm: &mut Swarm, to: PeerId, parcel: Parcel) {
    swarm.send(&[to], parcel);
    swarm.flush();
}

async fn next(swarm: &mut Swarm) -> TransportEvent {
    timeout(TIMEOUT, swarm.next())
        .await
        .expect("the transport says something")
        .expect("the transport goes on")
}

async fn connected(swarm: &mut Swarm, peer: PeerId) {
    while !matches!(next(swarm).await, TransportEvent::Connected(other) if other == peer) {}
}

async fn disconnected(swarm: &mut Swarm, peer: PeerId) {
    loop {
        if matches!(next(swarm).await, TransportEvent::Disconnected(other) if other == peer) {
            return;
        }
    }
}

async fn frame(swarm: &mut Swarm) -> (PeerId, Bytes) {
    loop {
        if let TransportEvent::Frame { from, frame, .. } = next(swarm).await {
            return (from, frame.head);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_connects_while_further_listeners_open_is_served() {
    let kind = TransportKind::Tcp;
    let free = TcpListener::bind("127.0.0.1:0").unwrap().local_addr();
    let free = free.unwrap();
    let address = format!("/ip4/127.0.0.1/tcp/{}", free.port());
    // The lower key opens the streams, so it has to know of the connection.
    let (lower, higher) = if id(1) < id(2) { (1, 2) } else { (2, 1) };
    let known = [(lower, address.clone())];
    let visitor = Swarm::start(config(higher, any_port(kind), &known, kind));
    let mut visitor = visitor.await.unwrap();
    let mut slow = config(lower, address, &[], kind);
    slow.visitors = Some("".into());
    // Each of these asks the system for its interfaces.
    slow.listen.resize(100, "/ip4/0.0.0.0/tcp/0".to_owned());
    let starting = tokio::spawn(Swarm::start(slow));
    while !starting.is_finished() && TcpStream::connect(free).await.is_err() {}
    visitor.connect(id(lower));
    let mut slow = starting.await.unwrap().unwrap();
    slow.connect(id(higher));
    tokio::join!(
        connected(&mut visitor, id(lower)),
        connected(&mut slow, id(higher))
    );
}

/// Has a peer take the protocol names of this version.
fn set_version(config: &mut SwarmConfig, version: u32) {
    let name = |lane| format!("/hamlet/{version}/{NETWORK}/{lane}");
    config.protocols =
        ["live", "repair"].map(|it| StreamProtocol::try_from_owned(name(it)).unwrap());
}

async fn reports(swarm: &Swarm, peer: PeerId, is_newer: bool, is_wanted: bool) {
    let other = OtherVersion {
        peer,
        is_newer,
        is_wanted,
    };
    until(swarm, |report| report.other_versions == [other]).await;
    assert_eq!(swarm.report().connections, 0);
}

#[tokio::test]
async fn peers_of_two_versions_both_report_that_whichever_dials() {
    for (kind, version) in [(TransportKind::Quic, 2), (TransportKind::Tcp, 10)] {
        for odd in [id(1), id(2)] {
            let [(one, one_id), (other, other_id)] = pair(kind, |config| {
                if config.me == odd {
                    set_version(config, version);
                }
            })
            .await;
            let is_newer = |peer| (peer == odd) == (version == 10);
            reports(&one, other_id, is_newer(other_id), true).await;
            reports(&other, one_id, is_newer(one_id), true).await;
        }
    }
}

#[tokio::test]
async fn a_visitor_of_another_version_is_reported_until_it_is_upgraded() {
    let kind = TransportKind::Quic;
    let mut open = config(1, any_port(kind), &[], kind);
    open.visitors = Some("genesis".into());
    let mut open = Swarm::start(open).await.unwrap();
    let known = [(1, open.listening()[0].clone())];
    let mut old = config(2, any_port(kind), &known, kind);
    set_version(&mut old, 2);
    let mut old = Swarm::start(old).await.unwrap();
    old.visit(id(1));
    reports(&open, id(2), false, false).await;
    reports(&old, id(1), true, true).await;
    old.close().await;

    let new = Swarm::start(config(2, any_port(kind), &known, kind));
    let mut new = new.await.unwrap();
    new.visit(id(1));
    tokio::join!(host(&mut open, 1), connected(&mut new, id(1)));
    until(&open, |report| report.other_versions.is_empty()).await;
}

#[tokio::test]
async fn a_newcomer_is_told_that_its_contact_runs_another_version() {
    for (kind, version, age) in [
        (TransportKind::Quic, 2, "older"),
        (TransportKind::Tcp, 10, "newer"),
    ] {
        let mut contact = config(1, any_port(kind), &[], kind);
        contact.visitors = Some("genesis".into());
        set_version(&mut contact, version);
        let contact = Swarm::start(contact).await.unwrap();
        let error = introduction::ask(id(1), &contact.listening()[0]).await;
        let error = error.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unsupported);
        assert!(error.to_string().contains(age), "{error}");
    }
}

/// Two peers that know only wrong addresses of each other, and one that both dial with this protocol and that forwards.
async fn apart(kind: TransportKind) -> [(Way, Option<String>); 2] {
    let mut helper = config(3, any_port(kind), &[], kind);
    helper.relay_bits_per_s = Some(1_000_000);
    let mut helper = Swarm::start(helper).await.unwrap();
    let there = helper.listening()[0].clone();
    // Nobody answers at this port, and nobody says so.
    let silent = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    let nowhere = format!("/ip4/{}/quic-v1", silent.local_addr().unwrap()).replace(':', "/udp/");
    let start = async |number, other| {
        let known = [(3, there.clone()), (other, nowhere.clone())];
        let listen = any_port(TransportKind::Quic);
        let mut swarm = Swarm::start(config(number, listen, &known, kind))
            .await
            .unwrap();
        swarm.connect(id(3));
        swarm.connect(id(other));
        swarm
    };
    let (mut one, mut other) = (start(1, 2).await, start(2, 1).await);
    helper.connect(id(1));
    helper.connect(id(2));
    let made = async |swarm: &mut Swarm, peer| {
        loop {
            match next(swarm).await {
                TransportEvent::Made(made, route) if made == peer => return route,
                _ => {}
            }
        }
    };
    let routes = tokio::join!(made(&mut one, id(2)), made(&mut other, id(1)));
    tokio::join!(connected(&mut one, id(2)), connected(&mut other, id(1)));
    send(&mut one, id(2), parcel(Class::Live, &b"hello"[..]));
    assert_eq!(frame(&mut other).await.0, id(1));
    [routes.0, routes.1].map(|route| (route.way, route.through))
}

#[tokio::test]
async fn peers_that_do_not_reach_each_other_are_brought_together() {
    let through = Some(id(3).to_string());
    // The third peer sees from which ports they write, and tells them.
    let punched = (Way::Punched, through.clone());
    assert_eq!(apart(TransportKind::Quic).await, [punched.clone(), punched]);
    // Over TCP it does not, so it has to forward.
    let relayed = (Way::Relayed, through);
    assert_eq!(apart(TransportKind::Tcp).await, [relayed.clone(), relayed]);
}

#[tokio::test]
async fn both_protocols_carry_frames_both_ways_and_count_them() {
    for kind in [TransportKind::Quic, TransportKind::Tcp] {
        let [(mut one, one_id), (mut other, other_id)] = pair(kind, |_| {}).await;
        tokio::join!(connected(&mut one, other_id), connected(&mut other, one_id));
        let large = Bytes::from(vec![9; 900_000]);
        send(&mut one, other_id, parcel(Class::Live, large.clone()));
        send(&mut one, other_id, parcel(Class::Pull, &b"pulled"[..]));
        send(&mut other, one_id, parcel(Class::Control, &b"answer"[..]));
        assert_eq!(
            frame(&mut one).await,
            (other_id, Bytes::from_static(b"answer"))
        );
        let mut came = [frame(&mut other).await.1, frame(&mut other).await.1];
        came.sort_by_key(Bytes::len);
        assert_eq!(came, [Bytes::from_static(b"pulled"), large]);
        let report = one.report();
        assert_eq!(report.connections, 1, "{kind:?}");
        assert_eq!(report.sent_bytes[&Class::Live], 900_004);
        assert_eq!(report.sent_bytes[&Class::Pull], 10);
        assert_eq!(report.received_bytes, 10);
        let wire = report.wire_sent_bytes;
        assert!(
            (900_000..1_100_000).contains(&wire),
            "{kind:?}: {wire} bytes on the wire"
        );
        one.close().await;
        disconnected(&mut other, one_id).await;
    }
}

#[tokio::test]
async fn the_largest_roster_passes_as_backlog_even_under_an_upload_cap() {
    for kind in [TransportKind::Quic, TransportKind::Tcp] {
        let cap = |config: &mut SwarmConfig| config.upload_bits_per_s = Some(2_000_000);
        let [(mut one, one_id), (mut other, other_id)] = pair(kind, cap).await;
        tokio::join!(connected(&mut one, other_id), connected(&mut other, one_id));
        let roster = Bytes::from(vec![9; MAX_FRAME_BYTES]);
        send(&mut one, other_id, parcel(Class::Backlog, roster.clone()));
        assert!(frame(&mut other).await == (one_id, roster), "{kind:?}");
    }
}

#[tokio::test]
async fn visitors_are_told_the_genesis() {
    for kind in [TransportKind::Quic, TransportKind::Tcp] {
        let closed = Swarm::start(config(1, any_port(kind), &[], kind))
            .await
            .unwrap();
        let mut open = config(1, any_port(kind), &[], kind);
        open.visitors = Some("genesis".into());
        let mut open = Swarm::start(open).await.unwrap();
        let told = introduction::ask(id(1), &open.listening()[0]).await;
        assert_eq!(told.unwrap(), "genesis");
        let heard = open.try_next();
        assert!(heard.is_none(), "asking is no visit: {heard:?}");
        // Neither somebody else in its place, nor one who takes no visitors.
        for (peer, swarm) in [(2, &open), (1, &closed)] {
            let told = introduction::ask(id(peer), &swarm.listening()[0]).await;
            assert!(told.is_err());
        }
    }
}

#[tokio::test]
async fn a_visitor_is_taken_up_or_sent_away() {
    for (kind, host, guest) in [(TransportKind::Quic, 1, 2), (TransportKind::Tcp, 2, 1)] {
        let mut closed = Swarm::start(config(host, any_port(kind), &[], kind))
            .await
            .unwrap();
        let mut open = config(host, any_port(kind), &[], kind);
        open.visitors = Some("genesis".into());
        let mut open = Swarm::start(open).await.unwrap();
        let known = [(host, closed.listening()[0].clone())];
        let mut visitor = Swarm::start(config(guest, any_port(kind), &known, kind))
            .await
            .unwrap();
        visitor.connect(id(host));
        // A peer that takes no visitors hears nothing of them.
        let heard = timeout(Duration::from_secs(3), closed.next()).await;
        assert!(heard.is_err(), "{heard:?}");
        visitor.learn(id(host), open.listening());
        while !matches!(next(&mut open).await, TransportEvent::Visitor(peer) if peer == id(guest)) {
        }
        open.connect(id(guest));
        tokio::join!(
            connected(&mut open, id(guest)),
            connected(&mut visitor, id(host))
        );
        send(
            &mut visitor,
            id(host),
            parcel(Class::Control, &b"let me in"[..]),
        );
        assert_eq!(frame(&mut open).await.1, "let me in");
        // A released peer is a visitor again when it comes back.
        open.release(id(guest));
        disconnected(&mut visitor, id(host)).await;
        while !matches!(next(&mut open).await, TransportEvent::Visitor(peer) if peer == id(guest)) {
        }
    }
}

/// Takes up every visitor until this many are connected.
async fn host(swarm: &mut Swarm, visitors: usize) {
    while swarm.report().connections < visitors {
        if let TransportEvent::Visitor(peer) = next(swarm).await {
            swarm.connect(peer);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crowd_gets_the_genesis_and_connects_under_the_same_keys() {
    const CROWD: u8 = 120;
    let kind = TransportKind::Quic;
    let mut open = config(0, any_port(kind), &[], kind);
    open.visitors = Some("genesis".into());
    let mut open = Swarm::start(open).await.unwrap();
    let known = [(0, open.listening()[0].clone())];
    let join = async |number| {
        let told = introduction::ask_as(secret(number), id(0), &known[0].1).await;
        assert_eq!(told.unwrap(), "genesis");
        let config = config(number, any_port(kind), &known, kind);
        let mut swarm = Swarm::start(config).await.unwrap();
        swarm.visit(id(0));
        connected(&mut swarm, id(0)).await;
        swarm
    };
    let begun = std::time::Instant::now();
    let crowd = futures::future::join_all((1..=CROWD).map(join));
    let (_crowd, ()) = tokio::join!(crowd, host(&mut open, CROWD.into()));
    println!("{CROWD} visitors are connected after {:?}", begun.elapsed());
}

#[tokio::test]
async fn a_released_peer_that_is_wanted_again_is_connected_at_once() {
    for kind in [TransportKind::Quic, TransportKind::Tcp] {
        let [(mut lower, lower_id), (mut higher, higher_id)] = pair(kind, |_| {}).await;
        higher.learn(lower_id, lower.listening());
        tokio::join!(
            connected(&mut lower, higher_id),
            connected(&mut higher, lower_id)
        );
        // Failures in a row would double the pause before the next dial, so that these rounds took minutes.
        let rounds = async {
            for _ in 0..16 {
                higher.release(lower_id);
                higher.connect(lower_id);
                tokio::join!(
                    connected(&mut lower, higher_id),
                    connected(&mut higher, lower_id)
                );
            }
        };
        assert!(timeout(TIMEOUT, rounds).await.is_ok(), "{kind:?}");
    }
}

/// Starts a transport again; the system may take a moment to free its port.
async fn restart(config: impl Fn() -> SwarmConfig) -> Swarm {
    loop {
        match Swarm::start(config()).await {
            Ok(swarm) => return swarm,
            Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
        }
    }
}

#[tokio::test]
async fn a_peer_that_restarts_is_connected_again() {
    for kind in [TransportKind::Quic, TransportKind::Tcp] {
        let [(mut one, one_id), (mut other, other_id)] = pair(kind, |_| {}).await;
        tokio::join!(connected(&mut one, other_id), connected(&mut other, one_id));
        let address = other.listening()[0].clone();
        drop(other);
        disconnected(&mut one, other_id).await;
        let number = if id(1) == other_id { 1 } else { 2 };
        let mut other = restart(|| config(number, address.clone(), &[], kind)).await;
        other.connect(one_id);
        tokio::join!(connected(&mut one, other_id), connected(&mut other, one_id));
        send(&mut one, other_id, parcel(Class::Live, &b"again"[..]));
        assert_eq!(frame(&mut other).await.1, "again");
    }
}

/// The events about a peer, up to a frame with these bytes.
async fn heard(swarm: &mut Swarm, peer: PeerId, last: &[u8]) -> Vec<String> {
    let mut heard = Vec::new();
    loop {
        match next(swarm).await {
            TransportEvent::Connected(other) if other == peer => heard.push("connected".to_owned()),
            TransportEvent::Disconnected(other) if other == peer => {
                heard.push("disconnected".to_owned());
            }
            TransportEvent::Frame { from, frame, .. } if from == peer => {
                heard.push(String::from_utf8(frame.head.to_vec()).unwrap());
                if frame.head == last {
                    return heard;
                }
            }
            TransportEvent::Made(..) => {}
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test]
async fn both_sides_begin_anew_together_and_miss_nothing_that_is_said_from_then_on() {
    for kind in [TransportKind::Quic, TransportKind::Tcp] {
        // Each side is killed in its turn: the one that leads, and the one that follows.
        for kill_first in [false, true] {
            let mut peers = pair(kind, |_| {}).await;
            if kill_first {
                peers.reverse();
            }
            let [(mut one, one_id), (mut other, other_id)] = peers;
            tokio::join!(connected(&mut one, other_id), connected(&mut other, one_id));
            let (own, known) = (other.listening()[0].clone(), one.listening()[0].clone());
            other.vanish();
            let number = if id(1) == other_id { 1 } else { 2 };
            let again = async {
                let known = [(3 - number, known)];
                let mut other = restart(|| config(number, own.clone(), &known, kind)).await;
                other.connect(one_id);
                connected(&mut other, one_id).await;
                send(&mut other, one_id, parcel(Class::Control, &b"at once"[..]));
                assert_eq!(frame(&mut other).await.1, "answer");
            };
            let staying = async {
                let heard = heard(&mut one, other_id, b"at once").await;
                assert_eq!(heard, ["disconnected", "connected", "at once"], "{kind:?}");
                send(&mut one, other_id, parcel(Class::Control, &b"answer"[..]));
                disconnected(&mut one, other_id).await;
            };
            tokio::join!(again, staying);
        }
    }
}

/// Waits until the counters of a transport say this.
async fn until(swarm: &Swarm, counted: impl Fn(&TransportReport) -> bool) {
    let looking = async {
        while !counted(&swarm.report()) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(TIMEOUT, looking).await.expect("it is counted");
}

#[tokio::test]
async fn strangers_and_other_networks_are_not_heard() {
    let kind = TransportKind::Quic;
    let mut host = Swarm::start(config(1, any_port(kind), &[], kind))
        .await
        .unwrap();
    let address = host.listening()[0].clone();
    host.connect(id(2));

    // Nobody asked for peer 3.
    let mut stranger = Swarm::start(config(3, any_port(kind), &[(1, address.clone())], kind))
        .await
        .unwrap();
    stranger.connect(id(1));
    until(&host, |report| report.strangers_refused > 0).await;

    // Peer 2 is wanted, but belongs to another network.
    let mut foreign = config(2, any_port(kind), &[(1, address)], kind);
    foreign.protocols = protocol_names(Hash([8; 32]));
    let mut foreign = Swarm::start(foreign).await.unwrap();
    foreign.connect(id(1));
    // The keys fit, so a connection is made.
    until(&host, |report| report.connections_made > 0).await;
    let nobody = timeout(Duration::from_millis(500), host.next()).await;
    assert!(nobody.is_err(), "{nobody:?}");
    assert_eq!(host.report().connections, 0);
}

#[tokio::test]
async fn another_network_is_not_taken_for_another_version() {
    let [(one, _), (other, _)] = pair(TransportKind::Quic, |config| {
        if config.me == id(1) {
            config.protocols = ["/hamlet/2/x/live", "/hamlet/2/x/repair"].map(StreamProtocol::new);
        }
    })
    .await;
    until(&one, |report| report.connections_made > 0).await;
    // The list is brought up to date every second.
    tokio::time::sleep(Duration::from_millis(2500)).await;
    assert_eq!([one, other].map(|it| it.report().other_versions), [[], []]);
}

#[tokio::test]
async fn a_port_in_use_is_an_error_that_names_it() {
    for kind in [TransportKind::Quic, TransportKind::Tcp] {
        let first = Swarm::start(config(1, any_port(kind), &[], kind))
            .await
            .unwrap();
        let taken = first.listening()[0].clone();
        let error = match Swarm::start(config(2, taken.clone(), &[], kind)).await {
            Ok(_) => panic!("two listeners on {taken}"),
            Err(error) => error.to_string(),
        };
        assert!(error.contains(&taken), "{error}");
    }
}

#[tokio::test]
async fn the_upload_cap_holds_and_live_frames_go_before_repairs() {
    let [(mut one, one_id), (mut other, other_id)] = pair(TransportKind::Quic, |config| {
        config.upload_bits_per_s = Some(4_000_000);
    })
    .await;
    tokio::join!(connected(&mut one, other_id), connected(&mut other, one_id));
    let shard = Bytes::from(vec![1; 10_000]);
    for _ in 0..20 {
        one.send(&[other_id], parcel(Class::Backlog, shard.clone()));
    }
    for _ in 0..60 {
        one.send(&[other_id], parcel(Class::Live, shard.clone()));
    }
    let start = std::time::Instant::now();
    one.flush();
    for _ in 0..60 {
        frame(&mut other).await;
    }
    // At most the bucket's first filling and a batch of repairs may have gone besides.
    let report = one.report();
    assert!(report.sent_bytes[&Class::Backlog] <= 100_000, "{report:?}");
    for _ in 0..20 {
        frame(&mut other).await;
    }
    // 800 KB at 500 KB a second: nothing can make it quicker than the cap.
    assert!(start.elapsed() > Duration::from_millis(1_400));
}

#[tokio::test]
async fn shaping_delays_and_loses_frames_and_the_sender_pays_for_them() {
    let [(mut one, one_id), (mut other, other_id)] = pair(TransportKind::Quic, |config| {
        config.shape = LinkShape {
            delay: Duration::from_millis(200),
            loss: 0.5,
            bits_per_s: None,
        };
    })
    .await;
    tokio::join!(connected(&mut one, other_id), connected(&mut other, one_id));
    let start = std::time::Instant::now();
    for _ in 0..200 {
        one.send(&[other_id], parcel(Class::Live, &b"maybe"[..]));
    }
    one.flush();
    frame(&mut other).await;
    assert!(start.elapsed() >= Duration::from_millis(200));
    let report = one.report();
    assert_eq!(report.sent_bytes[&Class::Live], 200 * 9);
    assert!((50..150).contains(&report.lost_frames), "{report:?}");
    let mut came = 1;
    while came + report.lost_frames < 200 {
        frame(&mut other).await;
        came += 1;
    }
}
