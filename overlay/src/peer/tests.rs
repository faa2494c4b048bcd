use super::*;
use crate::{
    base::{hash::Hash, identity::SimulatedAuthority, time::Duration, wire::Frame},
    context::segment_ops::Compute,
    io::Refusal,
    message::Message,
    network::{
        admission::{Admission, Credential},
        genesis::{Founder, Genesis, Parameters, Publisher},
        lineage::{NEWEST_PROTOCOL, ProtocolVersion, TERMS},
        location::LocationClaim,
    },
};
use hamlet_consensus::{Settings, beacon::SecretKey, reconfiguration::Stored};
use std::collections::BTreeMap;

fn id(number: u8) -> PeerId {
    PeerId([number; 32])
}

/// The first of eight founders of a network that anybody may join.
fn founder(authority: &SimulatedAuthority) -> Peer {
    founder_of(authority, 0)
}

/// The founder of this number.
fn founder_of(authority: &SimulatedAuthority, number: u8) -> Peer {
    founder_under(authority, number, Admission::Open, 0)
}

fn founder_under(
    authority: &SimulatedAuthority,
    number: u8,
    admission: Admission,
    rules: ProtocolVersion,
) -> Peer {
    let genesis = Genesis {
        name: "open".to_owned(),
        parameters: Parameters::for_peers(8),
        seed: Hash::default(),
        founders: (0..8)
            .map(|number| Founder {
                id: id(number),
                addresses: Vec::new(),
            })
            .collect(),
        publishers: vec![Publisher {
            stream: id(0),
            max_bits_per_s: 1_000_000,
        }],
        admission,
        follows: Vec::new(),
        rules,
    };
    let network = genesis.found().unwrap();
    let setup = Setup {
        view: View::founding(&network, id(number)).unwrap(),
        signer: Box::new(authority.signer(id(number))),
        verifier: Arc::new(authority.clone()),
        work: Arc::new(Compute),
        publish_from: 0,
    };
    let mut peer = Peer::new(Time::ZERO, setup);
    let start = Start {
        beacon: SecretKey::derive(&[number + 1; 32], network.id()),
        settings: Settings::default(),
        stored: Stored::default(),
        left: BTreeMap::new(),
        unix_ms: 0,
        papers: None,
        nonce: [0; 16],
        forgetful: false,
        executes: NEWEST_PROTOCOL,
    };
    peer.agree(&start).unwrap();
    peer
}

#[test]
fn strangers_that_were_sent_away_are_forgotten() {
    let authority = SimulatedAuthority::new([3; 32]);
    let mut peer = founder(&authority);
    let (network, mut now) = (peer.context.network(), Time::ZERO);
    for number in 100..120 {
        let stranger = id(number);
        peer.handle(now, Input::Visitor(stranger));
        peer.handle(now, Input::Connected(stranger));
        let claim = LocationClaim::sign(network, &authority.signer(stranger), 0, 0, 7);
        let message = Message::Location {
            claim: Box::new(claim),
            credential: Credential::Key,
        };
        let frame = Frame::received([&message.frame().head[..]].concat().into());
        let from = stranger;
        peer.handle(now, Input::Frame { from, frame });
        assert!(peer.locations.remembers(stranger));
        // It stays as long as it may, and the driver does not report that it is gone.
        now += Duration::from_secs(31);
        peer.handle(now, Input::Wake);
        assert!(!peer.locations.remembers(stranger));
    }
}

/// Frames with their receivers.
type Told = Vec<(Vec<PeerId>, Frame)>;
/// Peers with their addresses.
type Learned = Vec<(PeerId, Vec<String>)>;

/// The messages of a peer about addresses, and the addresses that it has learned.
fn said(peer: &mut Peer) -> (Told, Learned) {
    let (mut told, mut learned) = (Vec::new(), Vec::new());
    while let Some(output) = peer.poll() {
        match output {
            Output::Send { to, frame, .. } => {
                let (message, _) = Message::decode(&frame).unwrap();
                if message == Message::Addresses {
                    told.push((to, frame));
                }
            }
            Output::Addresses(peer, addresses) => learned.push((peer, addresses)),
            _ => {}
        }
    }
    (told, learned)
}

#[test]
fn a_visitor_without_an_invitation_learns_no_address_and_is_kept_from_applications() {
    let authority = SimulatedAuthority::new([3; 32]);
    let invited = Admission::Invitation { by: vec![id(0)] };
    for (admission, is_served) in [(Admission::Open, true), (invited, false)] {
        let (mut peer, now) = (founder_under(&authority, 1, admission, TERMS), Time::ZERO);
        let addresses = vec!["/ip4/203.0.113.7/udp/4711/quic-v1".to_owned()];
        peer.handle(
            now,
            Input::Addresses {
                unix_ms: 5,
                addresses,
            },
        );
        peer.handle(now, Input::Visitor(id(9)));
        peer.handle(now, Input::Connected(id(9)));
        let is_told = said(&mut peer).0.iter().any(|(to, _)| to.contains(&id(9)));
        let is_listed = peer.connected_peers().contains(&id(9));
        assert_eq!([is_told, is_listed], [is_served; 2]);
        let model = Message::Learning.frame_with(b"model"[..].into());
        for frame in [Message::EpochRequest { epoch: 0 }.frame(), model] {
            peer.handle(now, Input::Frame { from: id(9), frame });
        }
        let refused = peer.report().refused.get(&Refusal::NotOwed).copied();
        assert_eq!(refused, (!is_served).then_some(2));
    }
}

#[test]
fn a_new_address_is_passed_on_once_and_only_its_peer_can_tell_it() {
    let authority = SimulatedAuthority::new([3; 32]);
    let mut peers = [0, 1, 3].map(|one| founder_of(&authority, one));
    let mut now = Time::ZERO;
    for peer in &mut peers {
        let me = peer.id();
        for other in (0..8).filter(|other| id(*other) != me) {
            peer.handle(now, Input::Connected(id(other)));
        }
        assert_eq!(said(peer), (Vec::new(), Vec::new()));
    }
    let [mover, second, third] = &mut peers;
    let there = vec!["/ip4/203.0.113.7/udp/4711/quic-v1".to_owned()];
    let moves = |unix_ms, addresses: &[String]| Input::Addresses {
        unix_ms,
        addresses: addresses.to_vec(),
    };
    mover.handle(now, moves(5, &there));
    let (told, _) = said(mover);
    let [(to, _)] = &told[..] else {
        panic!("{told:?}");
    };
    assert_eq!(*to, [id(1), id(2), id(3), id(4), id(7)]);
    let frame = |frame: &Frame, from| Input::Frame {
        from: id(from),
        frame: Frame::received([&frame.head[..], &frame.body].concat().into()),
    };
    second.handle(now, frame(&told[0].1, 0));
    let (passed, learned) = said(second);
    assert_eq!(learned, [(id(0), there.clone())]);
    assert!(passed[0].0.contains(&id(3)), "{passed:?}");
    assert!(!passed[0].0.contains(&id(0)));
    // It comes again by others, and is known by then.
    second.handle(now, frame(&told[0].1, 3));
    assert_eq!(said(second), (Vec::new(), Vec::new()));
    // Nobody can change it on the way.
    let mut forged = told[0].1.clone();
    let body: Vec<u8> = forged.body.iter().copied().collect();
    let body = String::from_utf8_lossy(&body)
        .contains("203.0.113.7")
        .then_some(body);
    let mut body = body.unwrap();
    let digit = body.windows(3).position(|part| part == b"203").unwrap();
    body[digit] = b'1';
    forged.body = body.into();
    third.handle(now, frame(&forged, 1));
    assert_eq!(said(third), (Vec::new(), Vec::new()));
    assert_eq!(third.report().refused[&Refusal::Mismatch], 1);
    third.handle(now, frame(&passed[0].1, 1));
    assert_eq!(said(third).1, [(id(0), there)]);
    // An older one counts no more, a newer one does, but not at once.
    let elsewhere = vec!["/dns4/home.example.org/udp/4711/quic-v1".to_owned()];
    for (unix_ms, after, counts) in [(4, 9, false), (6, 0, true), (7, 1, false), (8, 9, true)] {
        now += Duration::from_secs(after);
        mover.handle(now, moves(unix_ms, &elsewhere));
        let (told, _) = said(mover);
        third.handle(now, frame(&told[0].1, 0));
        assert_eq!(said(third).1.len(), usize::from(counts), "{unix_ms}");
    }
    // Whoever links later hears of it then.
    mover.handle(now, Input::Disconnected(id(1)));
    mover.handle(now, Input::Connected(id(1)));
    assert_eq!(said(mover).0[0].0, [id(1)]);
}
