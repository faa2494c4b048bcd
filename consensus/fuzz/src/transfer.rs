//! Messages about epochs, and a member that gets them.

use super::cluster::{BYZANTINE, CLIENT, MEMBERS, Tags, epoch, id};
use hamlet_consensus::{
    Settings, Terms,
    epoch::EpochConfig,
    hash::Domain,
    identity::PeerId,
    member::MemberSet,
    reconfiguration::{
        EpochManager, EpochTransition, Input, Leap, Output, Parcel, Stored, Transfer, Write, tag,
    },
    test_kit::{Notes, end_epoch},
    time::Time,
};
use std::{sync::Arc, time::Duration};

/// The most outputs of one message.
const OUTPUTS_MAX: usize = 100;

/// A transition signed by all honest members, or a forged one that leaves only the Byzantine member, who signed it in
/// everybody's name.
fn transition(honest: bool) -> EpochTransition {
    let epoch = epoch();
    let config = EpochConfig {
        number: 1,
        terms: Terms::default(),
        members: match honest {
            true => vec![id(0), id(1), CLIENT],
            false => vec![id(BYZANTINE)],
        },
        ..epoch.config().clone()
    };
    let signers = MemberSet::below((MEMBERS - 1).into());
    end_epoch(&epoch, 6, vec![config], signers, |member| {
        Tags(if honest { member } else { BYZANTINE })
    })
}

/// An epoch that nobody vouches for, though it ended as the first did.
fn later() -> Leap {
    let config = EpochConfig {
        number: 40,
        ..epoch().config().clone()
    };
    let later = config.found(epoch().network(), epoch().start());
    Leap::to(
        &later.unwrap_or((*epoch()).clone()),
        transition(true),
        epoch().config().cluster,
    )
}

/// Valid messages.
pub fn transfers() -> Vec<Vec<u8>> {
    let name = tag(&epoch());
    let seal = Box::new(transition(false).seal);
    let all = [
        Transfer::Transitions(vec![transition(true)]),
        Transfer::Transitions(vec![transition(false), transition(true)]),
        Transfer::Leap(name, Box::new(later())),
        Transfer::Follow(name),
        Transfer::FetchStart(name),
        Transfer::Pieces(name, vec![Domain::Piece.hash(b"piece"); 2]),
        Transfer::FetchPiece(name, 1),
        Transfer::Piece(name, 0, b"piece".as_slice().into()),
        Transfer::Established(name, seal),
    ];
    all.iter().map(Transfer::encode).collect()
}

/// A decoded message encodes to bytes that decode to it again. A member that gets it does not panic, has a limited
/// number of outputs, and believes no end of an epoch but the true one.
pub fn transfer(bytes: &[u8]) {
    let Ok(transfer) = Transfer::decode(bytes) else {
        return;
    };
    assert_eq!(Transfer::decode(&transfer.encode()).as_ref(), Ok(&transfer));
    for from in [id(BYZANTINE), CLIENT] {
        hear(from, transfer.clone());
    }
}

fn hear(from: PeerId, transfer: Transfer) {
    let (signer, notes) = (Arc::new(Tags(0)), Notes::default());
    let (settings, stored) = (Settings::default(), Stored::default());
    let member = EpochManager::start(epoch(), signer, notes, settings, &stored, Time::ZERO);
    let mut member = member.expect("an empty disk is none damaged");
    let mut now = Time::ZERO;
    for again in 0..4 {
        let parcel = Parcel::Transfer(transfer.clone());
        let input = match again % 2 {
            0 => Input::Parcel { from, parcel },
            _ => Input::Wake,
        };
        now += Duration::from_millis(300);
        member.handle(now, input);
        let mut outputs = 0;
        while let Some(output) = member.poll() {
            outputs += 1;
            assert!(outputs < OUTPUTS_MAX, "{outputs} outputs of one message");
            match output {
                Output::Check(name, check) => {
                    let verdict = check.run(&Tags(0));
                    member.handle(now, Input::Checked(name, verdict));
                }
                Output::Write(Write::Link(_)) => {
                    let (_, end) = member.chain().last_transition().expect("it goes on by one");
                    assert_eq!(end.seal.claim, transition(true).seal.claim);
                }
                _ => {}
            }
        }
    }
}
