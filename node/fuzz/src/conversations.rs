//! Conversations: the frames that neighbours send to a peer.

use super::peers::{Gullible, PEERS, card, id, joined, messages, network, of_mesh};
use bytes::Bytes;
use hamlet_consensus::{Settings, beacon::SecretKey, reconfiguration::Stored};
use hamlet_overlay::{
    base::{
        time::{Duration, Time},
        wire::Frame,
    },
    cluster::{Papers, Start, Step},
    context::segment_ops::Compute,
    io::{Cut, Input, Output},
    network::{admission::Credential, genesis::Network, lineage::NEWEST_PROTOCOL, view::View},
    peer::{Peer, Setup},
};
use std::{collections::BTreeMap, sync::Arc};

/// The peer that is addressed.
const LISTENER: u8 = 1;
/// The sender of a frame, the pause before it in 10 ms, and its length.
const TURN_BYTES: usize = 4;

/// A peer that is linked to all that it wants to be.
pub fn start(network: &Network, number: u8) -> Peer {
    let view = View::founding(network, id(number)).expect("a founder");
    let links = view.links(id(number));
    let setup = Setup {
        view,
        signer: Box::new(Gullible(id(number))),
        verifier: Arc::new(Gullible(id(number))),
        work: Arc::new(Compute),
        publish_from: 0,
    };
    let mut peer = Peer::new(Time::ZERO, setup);
    let begins = Start {
        beacon: SecretKey::derive(&[number; 32], network.id()),
        settings: Settings::default(),
        stored: Stored::default(),
        left: BTreeMap::new(),
        unix_ms: 1_700_000_000_000,
        papers: Some(Papers {
            card: card(),
            credential: Credential::Key,
            watches: false,
        }),
        nonce: [0; 16],
        forgetful: false,
        executes: NEWEST_PROTOCOL,
    };
    peer.agree(&begins).expect("nothing is stored");
    for link in links {
        peer.handle(Time::ZERO, Input::Connected(link));
    }
    peer
}

/// A frame from the peer of this number, after a pause in 10 ms.
pub fn turn(from: u8, pause: u8, frame: &[u8]) -> Vec<u8> {
    [
        &[from, pause][..],
        &(frame.len() as u16).to_le_bytes(),
        frame,
    ]
    .concat()
}

/// The frames of a source, then every kind of message.
pub fn conversations() -> Vec<Vec<u8>> {
    let mut source = start(&network(), 0);
    let mut published = Vec::new();
    for segment in 0..4u64 {
        let cut = Cut {
            payload: vec![segment as u8; 600].into(),
            random_access: segment == 0,
            cut_unix_ms: 0,
        };
        source.handle(
            Time::ZERO + Duration::from_millis(250 * segment),
            Input::Publish(cut),
        );
        while let Some(output) = source.poll() {
            if let Output::Send { frame, .. } = output {
                published.extend(turn(0, 5, &joined(&frame)));
            }
        }
    }
    let every: Vec<u8> = (2..)
        .zip(messages())
        .flat_map(|(from, frame)| turn(from, 1, &frame))
        .collect();
    // The pauses are so long that the listener gives up on its cluster.
    let mesh = of_mesh().into_iter().flat_map(|frame| turn(0, 250, &frame));
    let mesh: Vec<u8> = mesh.chain(published.iter().copied()).collect();
    vec![[&published[..], &every].concat(), every, published, mesh]
}

/// A peer stays within its bounds and can always be asked on, whatever its neighbours say and when.
pub fn peer(bytes: &[u8]) {
    listen(start(&network(), LISTENER), bytes, |_| {});
}

/// A peer that has just started hears a conversation. `check` sees all its outputs.
pub fn listen(mut peer: Peer, bytes: &[u8], mut check: impl FnMut(&Output)) {
    peer.handle(Time::ZERO, Input::Subscribe(0));
    let (mut now, mut wake) = (Time::ZERO, Time::NEVER);
    let mut rest = bytes;
    let mut checks = Vec::new();
    while let Some((&[from, pause, low, high], after)) = rest.split_first_chunk::<TURN_BYTES>() {
        let length = usize::from(u16::from_le_bytes([low, high])).min(after.len());
        let (frame, after) = after.split_at(length);
        rest = after;
        now += Duration::from_millis(u64::from(pause) * 10);
        if wake <= now {
            wake = Time::NEVER;
            peer.handle(now, Input::Wake);
        }
        let frame = Frame::received(Bytes::copy_from_slice(frame));
        let from = id(from % PEERS);
        peer.handle(now, Input::Frame { from, frame });
        while let Some(output) = peer.poll() {
            check(&output);
            match output {
                Output::WakeAt(at) => wake = at,
                Output::Deliver(segment) => assert!(!segment.is_empty()),
                Output::Send { to, .. } => assert!(!to.contains(&peer.id())),
                Output::Agreement(Step::Check(name, check)) => checks.push((name, check)),
                Output::Card(_)
                | Output::Connect(_)
                | Output::Release(_)
                | Output::Agreement(_)
                | Output::Learning(..)
                | Output::Channel(..)
                | Output::Addresses(..)
                | Output::Event(_) => {}
            }
        }
        for (name, check) in std::mem::take(&mut checks) {
            peer.handle(
                now,
                Input::Checked(name, check.run(&Gullible(id(LISTENER)))),
            );
        }
        let sizes = peer.sizes();
        assert!(sizes.segments <= sizes.segments_max, "{sizes:?}");
    }
}
