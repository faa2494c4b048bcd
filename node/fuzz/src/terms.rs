//! Rosters, roll calls and answers.

use super::{
    conversations::{listen, start, turn},
    peers::{self, Gullible, PEERS, card, id, joined},
};
use hamlet_consensus::wire::{decode, encode};
use hamlet_overlay::{
    base::{
        set::Set64,
        time::{Duration, Time},
        wire::MAX_FRAME_BYTES,
    },
    io::{Event, Input, Output},
    message::Message,
    network::{
        admission::Credential,
        genesis::{Genesis, MAX_PUBLISHERS, Network, Publisher},
        lineage::TERMS,
        roster::{
            MAX_MEMBERS, Roster, Transfer,
            amendment::{Amendment, MAX_BANNED},
            roll::{Answer, Call, Status},
        },
    },
};
use std::sync::LazyLock;

/// A network whose owner is peer 0.
static NETWORK: LazyLock<Network> = LazyLock::new(|| {
    let genesis = Genesis {
        rules: TERMS,
        ..peers::network().genesis().clone()
    };
    genesis.found().expect("the genesis is in order")
});

/// The owner's first two calls, and the rosters that they lead to.
static HISTORY: LazyLock<(Vec<Call>, Vec<Roster>)> = LazyLock::new(|| {
    let mut owner = start(&NETWORK, 0);
    let (mut calls, mut rosters) = (Vec::new(), Vec::new());
    let publisher = Publisher {
        stream: id(2),
        max_bits_per_s: 1_000_000,
    };
    let mut now = Time::ZERO;
    for (present, amendment) in [
        (PEERS, Amendment::Certify(publisher)),
        (PEERS - 1, Amendment::Ban(id(9))),
    ] {
        owner.amend(amendment).expect("it is the owner");
        let count = rosters.len();
        while rosters.len() == count {
            now += Duration::from_secs(1);
            assert!(now < Time::ZERO + Duration::from_secs(30), "no term begins");
            owner.handle(now, Input::Wake);
            while let Some(output) = owner.poll() {
                match output {
                    Output::Event(Event::Term(roster)) => rosters.push(Roster::clone(&roster)),
                    Output::Send { to, frame, .. } => {
                        if let Ok((Message::RollCall(call), _)) = Message::decode(&frame) {
                            calls.push(call);
                            let message = Message::Answers { call: call.unix_ms };
                            let frame = message.frame_with(answers_to(call, present).into());
                            owner.handle(now, Input::Frame { from: to[0], frame });
                        }
                    }
                    _ => {}
                }
            }
        }
    }
    (calls, rosters)
});

/// The answers of the peers below this number, but for the owner's.
fn answers_to(call: Call, peers: u8) -> Vec<u8> {
    let addresses = card().addresses;
    let statuses = [Status::Member, Status::Guest, Status::Stalled, Status::Walk]
        .into_iter()
        .cycle();
    let answer = |(peer, status)| {
        let papers = (Credential::Work(peer), &addresses[..]);
        call.answer(
            NETWORK.id(),
            &Gullible(id(peer as u8)),
            papers,
            peer % 2,
            (status, Set64::EMPTY),
        )
    };
    encode(
        &(1..u64::from(peers))
            .zip(statuses)
            .map(answer)
            .collect::<Vec<Answer>>(),
    )
}

/// Rosters as they are stored.
pub fn rosters() -> Vec<Vec<u8>> {
    HISTORY.1.iter().map(Roster::encode).collect()
}

/// A roster is refused, or means the same when it is stored again.
pub fn roster(bytes: &[u8]) {
    if let Ok(roster) = Roster::decode(bytes) {
        assert!(bytes.len() <= MAX_FRAME_BYTES);
        assert_eq!(Roster::decode(&roster.encode()).as_ref(), Ok(&roster));
        assert_is_signed_or_refused(roster);
    }
}

/// Any signature passes here, so only the hash keeps a damaged roster out.
fn assert_is_signed_or_refused(roster: Roster) {
    let Some(network) = NETWORK.in_term(roster.clone(), &Gullible(id(0))) else {
        return;
    };
    let mut signed = HISTORY
        .1
        .iter()
        .filter(|one| one.term().roster == roster.term().roster);
    assert!(
        signed.all(|one| one.members().eq(roster.members()) && one.banned() == roster.banned())
    );
    assert_is_bounded(&roster);
    assert!(network.publishers().len() <= MAX_PUBLISHERS);
    assert!(
        roster
            .members()
            .all(|member| network.cluster_of(member).is_some())
    );
}

fn assert_is_bounded(roster: &Roster) {
    assert!((1..=MAX_MEMBERS).contains(&roster.members().len()));
    assert!(roster.banned().len() <= MAX_BANNED);
}

/// The first roster whole, and the second as its difference from that.
pub fn transfers() -> Vec<Vec<u8>> {
    let rosters = &HISTORY.1;
    let transfers = [
        Transfer::of(&rosters[0], None),
        Transfer::of(&rosters[1], Some(&rosters[0])),
    ];
    transfers.iter().map(encode).collect()
}

/// A transfer is refused, or leads to a roster that is no larger than it and its base together.
pub fn transfer(bytes: &[u8]) {
    let Ok(transfer) = Transfer::decode(bytes) else {
        return;
    };
    assert_eq!(Transfer::decode(&encode(&transfer)).as_ref(), Ok(&transfer));
    let first = &HISTORY.1[0];
    for base in [None, Some(first)] {
        let roster = transfer.clone().apply(base);
        assert!(roster.encode().len() <= bytes.len() + first.encode().len());
        assert_is_signed_or_refused(roster);
    }
}

/// Answers to the first call.
pub fn lists_of_answers() -> Vec<Vec<u8>> {
    [2, PEERS, 12]
        .map(|peers| answers_to(HISTORY.0[0], peers))
        .into()
}

/// Answers are refused, or mean the same when they are passed on.
pub fn answers(bytes: &[u8]) {
    if let Ok(answers) = decode::<Vec<Answer>>(bytes) {
        let again = encode(&answers);
        assert!(again.len() <= bytes.len());
        assert_eq!(decode(&again), Ok(answers));
    }
}

/// A frame of every message about terms.
pub fn messages() -> Vec<Vec<u8>> {
    let ((calls, rosters), transfers) = (&*HISTORY, transfers());
    let answers = Message::Answers {
        call: calls[0].unix_ms,
    };
    let frames = [
        Message::RollCall(calls[0]).frame(),
        answers.frame_with(answers_to(calls[0], 12).into()),
        Message::Term(rosters[0].term()).frame(),
        Message::Roster.frame_with(transfers[0].clone().into()),
        Message::Term(rosters[1].term()).frame(),
        Message::Roster.frame_with(transfers[1].clone().into()),
        Message::RosterRequest {
            base: Some(rosters[0].term().roster),
        }
        .frame(),
    ];
    frames.iter().map(joined).collect()
}

/// All of them from each peer in turn, with this pause before each.
fn conversations(pause: u8) -> Vec<Vec<u8>> {
    let from = |peer| {
        messages()
            .iter()
            .flat_map(|frame| turn(peer, pause, frame))
            .collect()
    };
    (0..PEERS).map(from).collect()
}

/// The pauses are so long that the owner calls the roll, gets the answers and closes it.
pub fn to_owner() -> Vec<Vec<u8>> {
    let (idle, answers) = (turn(1, 150, &[]), &messages()[1]);
    let from = |peer| [idle.repeat(2), turn(peer, 1, answers), idle.repeat(3)].concat();
    (1..PEERS).map(from).chain(conversations(150)).collect()
}

/// Whatever its links say, the owner stays within its limits.
pub fn owner(bytes: &[u8]) {
    hears(0, bytes);
}

/// A call, answers to pass on, and two rosters; and the life of a root.
pub fn to_viewer() -> Vec<Vec<u8>> {
    let frames = super::peers::of_forest();
    let from = |peer| frames.iter().flat_map(move |frame| turn(peer, 20, frame));
    [
        conversations(110),
        vec![(0..PEERS).flat_map(from).collect()],
    ]
    .concat()
}

/// So does any other peer.
pub fn viewer(bytes: &[u8]) {
    hears(1, bytes);
}

/// A peer's terms only rise, its rosters are within their limits, and all that it sends can be decoded.
fn hears(peer: u8, bytes: &[u8]) {
    let mut term = None;
    listen(start(&NETWORK, peer), bytes, |output| match output {
        Output::Event(Event::Term(roster)) => {
            assert!(term.replace(roster.term()) < Some(roster.term()));
            assert_is_bounded(roster);
        }
        Output::Send { frame, .. } => {
            assert!(Message::decode(frame).is_ok())
        }
        _ => {}
    });
}
