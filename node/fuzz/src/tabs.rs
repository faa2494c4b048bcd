//! What browser tabs send to their node and to each other: rows of messages, each after its sender and its length.

use bytes::Bytes;
use hamlet_consensus::wire;
use hamlet_overlay::base::{
    coding::Coder,
    digest::{Digest, Header, leaf},
    hash::{Domain, Hash},
    identity::{PeerId, SimulatedAuthority},
    set::ShardSet,
    time::{Duration, Time},
};
use hamlet_tabs::{
    coded::Coded,
    hub::Hub,
    message::{Reason, Role, ToNode, ToTab},
    planner::Planner,
    stream::Stream,
    tab::{Input, Mode, Output, Tab},
};
use std::sync::{Arc, LazyLock};

const NETWORK: Hash = Hash([1; 32]);
const SOURCE: PeerId = PeerId([2; 32]);
const K: u8 = 4;
const ALL: ShardSet = ShardSet::below(K);
const PAYLOAD: &[u8] = b"a quarter of a second of video";

static SEGMENT: LazyLock<Coded> = LazyLock::new(|| {
    let header = Header {
        stream: 0,
        segment: 0,
        length: PAYLOAD.len() as u32,
        parity: 0,
        random_access: true,
        cut_unix_ms: 0,
        payload: Domain::Payload.hash_one(PAYLOAD),
        previous: None,
    };
    let coder = Coder::new(K, 2 * K).expect("the code exists");
    let leaves = coder.encode(PAYLOAD).iter().map(|it| leaf(it)).collect();
    let digest = Digest::sign(header, leaves, NETWORK, &authority().signer(SOURCE));
    Coded::new(digest.claim(), PAYLOAD, &coder)
});

fn authority() -> SimulatedAuthority {
    SimulatedAuthority::new([3; 32])
}

fn stream() -> Stream {
    Stream::new(NETWORK, SOURCE, K, 2 * K)
}

fn row(messages: impl IntoIterator<Item = (u8, Bytes)>) -> Vec<u8> {
    let framed = |(from, bytes): (u8, Bytes)| {
        [&[from][..], &(bytes.len() as u16).to_le_bytes(), &bytes].concat()
    };
    messages.into_iter().flat_map(framed).collect()
}

fn messages(mut row: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    std::iter::from_fn(move || {
        let (&[from, low, high], rest) = row.split_first_chunk()?;
        let message;
        (message, row) = rest.split_at(rest.len().min(u16::from_le_bytes([low, high]).into()));
        Some((from, message))
    })
}

/// Two tabs pair and part.
pub fn to_planner() -> Vec<Vec<u8>> {
    let messages = [
        (0, ToNode::Capacity(Some(9))),
        (1, ToNode::Capacity(Some(0))),
        (0, ToNode::Signal(0, "offer".into())),
        (1, ToNode::Confirm(0)),
        (1, ToNode::Probe(7)),
        (1, ToNode::Want(4, ALL)),
        (1, ToNode::Close(0, Reason::Late)),
    ];
    vec![row(messages.map(|(from, it)| (from, it.encode())))]
}

/// Whatever two tabs send, a third that wants no pairs gets the whole stream and hears nothing of them.
pub fn planner(bytes: &[u8]) {
    hub(bytes);
    let (mut planner, mut now) = (Planner::new(stream()), Time::ZERO);
    (0..3).for_each(|id| planner.join(id));
    while planner.poll().is_some() {}
    for (segment, (from, message)) in (0..).zip(messages(bytes)) {
        let id = u64::from(from % 2);
        now += Duration::from_millis(u64::from(from) * 40);
        if planner.receive(now, id, message).is_err() {
            planner.leave(id);
        }
        planner.next_segment(now, id, segment);
        assert_eq!(planner.next_segment(now, 2, segment), ALL);
        planner.plan(now);
        assert!(std::iter::from_fn(|| planner.poll()).all(|it| it.tab() != 2));
    }
}

/// Whatever one tab reports, another is served.
fn hub(bytes: &[u8]) {
    let (mut hub, mut now) = (Hub::default(), Time::ZERO);
    (0..2).for_each(|id| hub.join(now, id, (), stream()));
    for (pause, message) in messages(bytes) {
        now += Duration::from_millis(u64::from(pause) * 40);
        if hub.receive(now, 0, message).is_err() {
            hub.leave(now, 0);
        }
        hub.plan(now);
        let [_, bytes] = [0, 1].map(|id| {
            hub.offer(now, id, &SEGMENT, PAYLOAD.len());
            std::iter::from_fn(|| hub.poll(now, id))
                .map(|it| it.payload_bytes)
                .sum::<usize>()
        });
        assert!(bytes >= PAYLOAD.len());
    }
}

/// Each relay sends its stripe.
pub fn to_tab() -> Vec<Vec<u8>> {
    let stripe = |shard: Bytes| match (wire::decode(&SEGMENT.header), wire::decode(&shard)) {
        (Ok(ToTab::Header(claim)), Ok(ToTab::Shard(shard))) => ToTab::Stripe(claim, vec![shard]),
        _ => unreachable!("a segment has a header and shards"),
    };
    let stripes = SEGMENT.shards(ALL).map(|it| stripe(it).encode());
    vec![row((0..).zip(stripes))]
}

/// Whatever its relays send, a tab plays the source's payload once.
pub fn tab(bytes: &[u8]) {
    let mut tab = Tab::new(stream().fingerprint(), Arc::new(authority()), Mode::Receive);
    let pairs = (0..K).map(|stripe| ToTab::Pair(stripe.into(), Role::Receiver, stripe));
    let first = [ToTab::Welcome(stream())].into_iter().chain(pairs);
    let first = first.map(|it| it.encode()).chain([SEGMENT.header.clone()]);
    let relayed = messages(bytes)
        .map(|(from, it)| Input::FromPeer((from % K).into(), Bytes::copy_from_slice(it)));
    let inputs = ([Input::Connected].into_iter())
        .chain(first.map(Input::FromNode))
        .chain(relayed)
        .chain(SEGMENT.shards(ALL).map(Input::FromNode));
    inputs.for_each(|input| tab.handle(Time::ZERO, input));
    let played = std::iter::from_fn(|| tab.poll()).filter_map(|output| match output {
        Output::Play(segment) => Some(segment.payload.concat()),
        _ => None,
    });
    assert_eq!(played.collect::<Vec<_>>(), [PAYLOAD]);
}
