use super::{
    walks::{ask, carry_out, next_epoch, open, show_keys},
    *,
};
use crate::{
    cluster::{command::Claim, entry::Reason},
    network::{
        admission::{Admission, Credential},
        evidence::{Evidence, Votes},
    },
};
use hamlet_consensus::vote::{SignedVote, Vote};

const NOW: u64 = 1_700_000_000_000;
const BAR_MS: u64 = 3_600_000;

/// Two votes of one view: a pair for each view.
pub fn two_votes(network: Hash, number: u8, view: u64, credential: Credential) -> Evidence {
    let signer = authority().signer(PeerId([number; 32]));
    let members = vec![signer.id(), PeerId([99; 32])];
    let epoch = Epoch::new(network, Hash([4; 32]), 7, Terms::default(), members).unwrap();
    let block = |hash| hamlet_consensus::block::BlockId {
        view,
        height: 2,
        hash: Hash([hash; 32]),
    };
    let signed = |hash| SignedVote::new(Vote::Notarize(block(hash)), &epoch, &signer);
    Evidence::Votes(Box::new(Votes {
        epoch: epoch.id(),
        votes: hamlet_consensus::evidence::Evidence {
            culprit: signer.id(),
            first: signed(1),
            second: signed(2),
        },
        credential,
    }))
}

fn convict(state: &mut ClusterState, number: u8, view: u64) -> Result<(), Void> {
    let evidence = two_votes(state.constants.network, number, view, Credential::Key);
    carry_out(state, &ClusterCommand::Evidence(Box::new(evidence)))
}

fn left(state: &ClusterState, peer: PeerId) -> Vec<Reason> {
    let acts = state.entries().map(|entry| &entry.act);
    let left = acts.filter_map(|act| match act {
        Act::Leaves { peer: who, why } if *who == peer => Some(*why),
        _ => None,
    });
    left.collect()
}

#[test]
fn a_convicted_member_is_evicted_and_may_return_after_its_term() {
    let mut state = open(2, None);
    let culprit = state.shared.members[0];
    assert!(!state.has_reason_to_end());
    convict(&mut state, culprit.0[0], 3).unwrap();
    assert!(state.is_barred(culprit) && state.has_reason_to_end());
    assert_eq!(left(&state, culprit), [Reason::Barred]);
    assert_eq!(ask(&mut state, culprit.0[0]), Err(Void::Barred));
    let add = Motion::Add(Box::new(card(&state, culprit.0[0])));
    let by = state.shared.members[1];
    next_epoch(&mut state, NOW);
    assert!(!state.is_member(culprit) && state.is_barred(culprit));
    let wanted = say(&mut state, by.0[0], LogEntry::Wants(add));
    assert_eq!(wanted, Err(Void::Barred));
    // The clock moves on by itself when the term is over, and not before.
    assert!(!state.has_reason_to_end() && !state.is_overdue(NOW + BAR_MS - 1));
    assert!(state.is_overdue(NOW + BAR_MS));
    assert_eq!(ask(&mut state, culprit.0[0]), Err(Void::Barred));
    next_epoch(&mut state, NOW + BAR_MS);
    assert!(!state.is_barred(culprit) && !state.is_overdue(NOW + 2 * BAR_MS));
    let served = Act::Served { peer: culprit };
    assert!(state.entries().any(|entry| entry.act == served));
    assert_eq!(ask(&mut state, culprit.0[0]), Ok(()));
    // Each piece of evidence bars once, and another piece bars again.
    assert_eq!(convict(&mut state, culprit.0[0], 3), Err(Void::Already));
    assert_eq!(convict(&mut state, culprit.0[0], 4), Ok(()));
    assert!(state.is_barred(culprit));
}

#[test]
fn the_term_begins_with_the_next_epoch_even_if_the_clock_stood_still() {
    let mut state = open(1, None);
    convict(&mut state, 1, 3).unwrap();
    next_epoch(&mut state, NOW);
    let late = NOW + 10 * BAR_MS;
    convict(&mut state, 2, 3).unwrap();
    next_epoch(&mut state, late);
    assert!(state.is_barred(PeerId([2; 32])) && !state.is_barred(PeerId([1; 32])));
    assert!(!state.is_overdue(late + BAR_MS - 1) && state.is_overdue(late + BAR_MS));
}

#[test]
fn invalid_evidence_bars_nobody() {
    let mut state = open(1, None);
    let network = state.constants.network;
    let mut void = |evidence: Evidence| {
        let command = ClusterCommand::Evidence(Box::new(evidence));
        carry_out(&mut state, &command).unwrap_err()
    };
    assert_eq!(
        void(two_votes(Hash([8; 32]), 1, 3, Credential::Key)),
        Void::Unproved
    );
    let Evidence::Votes(proof) = two_votes(network, 1, 3, Credential::Key) else {
        unreachable!();
    };
    let mut swapped = proof.clone();
    swapped.votes.culprit = PeerId([2; 32]);
    assert_eq!(void(Evidence::Votes(swapped)), Void::Unproved);
    let mut elsewhere = proof.clone();
    elsewhere.epoch = Hash([1; 32]);
    assert_eq!(void(Evidence::Votes(elsewhere)), Void::Unproved);
    let mut same = proof;
    same.votes.second = same.votes.first;
    assert_eq!(void(Evidence::Votes(same)), Void::Unproved);
    assert_eq!(state.bars().count(), 0);
}

#[test]
fn keys_that_are_not_admitted_take_no_room() {
    let mut closed = state_of(2, |_| {});
    assert_eq!(convict(&mut closed, 60, 3), Err(Void::NotAdmitted));
    // Evidence evicts a member, whatever admitted it.
    let member = closed.shared.members[0];
    assert_eq!(convict(&mut closed, member.0[0], 3), Ok(()));
    let invited = |genesis: &mut Genesis| {
        genesis.admission = Admission::Invitation {
            by: vec![PeerId([1; 32])],
        };
    };
    let mut state = state_of(2, invited);
    let network = state.constants.network;
    let host = authority().signer(PeerId([1; 32]));
    let credential = Credential::invite(network, &host, PeerId([60; 32]));
    let evidence = two_votes(network, 60, 3, credential);
    let command = ClusterCommand::Evidence(Box::new(evidence));
    assert_eq!(carry_out(&mut state, &command), Ok(()));
}

#[test]
fn evidence_cancels_offers_and_walks() {
    let mut state = open(1, None);
    ask(&mut state, 30).unwrap();
    ask(&mut state, 31).unwrap();
    let offered: Vec<PeerId> = state.offered().collect();
    assert_eq!(offered, [PeerId([30; 32]), PeerId([31; 32])]);
    convict(&mut state, 30, 3).unwrap();
    assert_eq!(state.offered().count(), 1);
    assert!(!state.guests().any(|guest| guest == PeerId([30; 32])));
    let signer = authority().signer(PeerId([30; 32]));
    let (network, cluster, epoch) = (state.constants.network, state.shared.cluster, state.epoch());
    let claim = Claim::sign(network, &signer, cluster, epoch);
    let command = ClusterCommand::Claim(Box::new(claim));
    assert_eq!(carry_out(&mut state, &command), Err(Void::Barred));
    next_epoch(&mut state, NOW);
    assert!(!state.is_member(PeerId([30; 32])));
}

#[test]
fn a_culprit_convicted_after_the_beacon_is_fixed_leaves_one_epoch_later() {
    let mut state = open(2, None);
    show_keys(&mut state);
    ask(&mut state, 30).unwrap();
    next_epoch(&mut state, NOW);
    // First a reason to end the epoch, then enough dealings.
    ask(&mut state, 31).unwrap();
    while !state.is_fixed() {
        draw(&mut state, true);
    }
    let culprit = state.shared.members[0];
    convict(&mut state, culprit.0[0], 3).unwrap();
    assert!(left(&state, culprit).is_empty() && state.is_barred(culprit));
    next_epoch(&mut state, NOW);
    assert!(state.is_member(culprit) && state.has_reason_to_end());
    next_epoch(&mut state, NOW);
    assert!(!state.is_member(culprit));
}

#[test]
fn the_last_member_stays() {
    let mut state = open(1, None);
    for id in state.shared.members.clone() {
        convict(&mut state, id.0[0], 3).unwrap();
    }
    assert_eq!(state.next_configs()[0].members.len(), 1);
}

#[test]
fn bars_are_bounded_and_ended_ones_are_forgotten_first() {
    let mut state = open(1, None);
    convict(&mut state, 1, 3).unwrap();
    next_epoch(&mut state, NOW);
    next_epoch(&mut state, NOW + BAR_MS);
    let key = |number: u16| {
        let mut key = [7; 32];
        key[..2].copy_from_slice(&number.to_be_bytes());
        PeerId(key)
    };
    let network = state.constants.network;
    for number in 0..MAX_BARS as u16 {
        let Evidence::Votes(mut proof) = two_votes(network, 2, 3, Credential::Key) else {
            unreachable!();
        };
        let signer = authority().signer(key(number));
        let sign = |vote: Vote| SignedVote {
            vote,
            signature: signer.sign(vote.text_in(network, Hash([6; 32])).statement()),
        };
        proof.epoch = Hash([6; 32]);
        proof.votes.culprit = signer.id();
        proof.votes.first = sign(proof.votes.first.vote);
        proof.votes.second = sign(proof.votes.second.vote);
        let command = ClusterCommand::Evidence(Box::new(Evidence::Votes(proof)));
        assert_eq!(carry_out(&mut state, &command), Ok(()), "{number}");
    }
    assert_eq!(state.bars().count(), MAX_BARS);
    assert!((0..MAX_BARS as u16).all(|number| state.is_barred(key(number))));
    assert!(state.snapshot().len() < 128 << 10);
}
