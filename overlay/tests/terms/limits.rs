//! Rosters and answers at their limits and beyond, and on the wire.

use crate::show::{OWNER, Show, authority, invited, signer};
use hamlet_overlay::{
    base::{
        identity::PeerId,
        set::Set64,
        wire::{Frame, encode},
    },
    message::Message,
    network::{
        card::{MAX_ADDRESS_BYTES, MAX_ADDRESSES},
        lineage::TERMS,
        roster::{
            MAX_MEMBERS, Roster, Transfer,
            amendment::MAX_BANNED,
            roll::{Call, Status},
            schedule::{LONGEST, SHORTEST, Schedule, Tally},
        },
    },
    test_kit::{self, id},
};
use proptest::{
    collection::{btree_map, vec},
    prelude::*,
};
use std::time::Duration;

/// The addresses with which a member takes the most bytes.
fn longest_addresses() -> Vec<String> {
    vec!["x".repeat(192 / MAX_ADDRESSES); MAX_ADDRESSES * 2]
}

#[test]
fn the_largest_roster_fits_a_frame_and_a_store() {
    let network = Show::found(TERMS, invited(), 1).network.clone();
    let roster = test_kit::largest_roster(&network, &signer(OWNER), &longest_addresses());
    let before = test_kit::largest_roster(&network, &signer(OWNER), &[]);
    assert_eq!(
        (roster.members().len(), roster.banned().len()),
        (MAX_MEMBERS, MAX_BANNED)
    );
    for base in [None, Some(&before)] {
        let frame = Message::Roster.frame_with(encode(&Transfer::of(&roster, base)).into());
        assert!(frame.len() > 1_000_000);
        let frame = Frame::received([&frame.head[..], &frame.body[..]].concat().into());
        let (_, body) = Message::decode(&frame).unwrap();
        assert!(Transfer::decode(&body).unwrap().apply(base) == roster);
    }
    let stored = Roster::decode(&roster.encode()).unwrap();
    assert!(network.in_term(stored, &authority()).is_some());
}

#[test]
fn the_longest_answers_fit_a_message() {
    let show = Show::found(TERMS, invited(), 1);
    let call = Call::sign(show.network.id(), &signer(OWNER), u64::MAX, u64::MAX);
    let papers = (show.credential(OWNER), &longest_addresses()[..]);
    let answer = call.answer(
        show.network.id(),
        &signer(OWNER),
        papers,
        u64::MAX,
        (Status::Stalled, Set64(u64::MAX)),
    );
    let frame = Message::Answers { call: u64::MAX }.frame_with(encode(&vec![answer; 64]).into());
    assert!(Message::decode(&frame).is_ok());
}

#[test]
fn not_even_the_owner_signs_a_valid_roster_beyond_the_limits() {
    let network = Show::found(TERMS, invited(), 1).network.clone();
    let is_valid = |members: Vec<usize>, addresses: Vec<String>| {
        let members = members
            .into_iter()
            .map(|number| (id(number), addresses.clone()));
        let roster = test_kit::roster(&network, &signer(OWNER), 1, members);
        network.in_term(roster, &authority()).is_some()
    };
    let long = "x".repeat(MAX_ADDRESS_BYTES);
    assert!(is_valid(vec![1, 2], vec![long.clone()]));
    for members in [vec![], vec![2, 1], vec![1, 1], (0..=MAX_MEMBERS).collect()] {
        assert!(!is_valid(members, Vec::new()));
    }
    for addresses in [
        vec![long.clone(); 2],
        vec![long + "x"],
        vec![String::new(); MAX_ADDRESSES + 1],
    ] {
        assert!(!is_valid(vec![1, 2], addresses));
    }
}

fn rosters() -> impl Strategy<Value = Roster> {
    let network = Show::found(TERMS, invited(), 1).network.clone();
    let members = btree_map((0..60usize).prop_map(id), vec("[ab]", 0..2), 1..50);
    members.prop_map(move |members| test_kit::roster(&network, &signer(OWNER), 1, members))
}

proptest! {
    #[test]
    fn a_difference_leads_to_its_roster(roster in rosters(), base in rosters()) {
        let transfer = Transfer::decode(&encode(&Transfer::of(&roster, Some(&base)))).unwrap();
        prop_assert_eq!(transfer.apply(Some(&base)), roster);
    }

    #[test]
    fn a_damaged_transfer_leads_to_no_other_roster(
        roster in rosters(), base in rosters(), place: prop::sample::Index, bit in 0..8u8,
    ) {
        let network = Show::found(TERMS, invited(), 1).network.clone();
        let mut bytes = encode(&Transfer::of(&roster, Some(&base)));
        *place.get_mut(&mut bytes) ^= 1u8 << bit;
        let received = Transfer::decode(&bytes).map(|transfer| transfer.apply(Some(&base)));
        if let Some(network) = received.ok().and_then(|one| network.in_term(one, &authority())) {
            prop_assert_eq!(&**network.roster().unwrap(), &roster);
        }
    }

    #[test]
    fn every_member_is_dealt_to_one_cluster_with_room(roster in rosters()) {
        let network = Show::found(TERMS, invited(), 1).network.in_term(roster.clone(), &authority()).unwrap();
        let clusters = network.clusters().iter().map(|cluster| cluster.members());
        let mut dealt: Vec<PeerId> = clusters.clone().flatten().copied().collect();
        dealt.sort_unstable();
        prop_assert!(dealt.into_iter().eq(roster.members()));
        let sizes = if network.clusters().len() > 1 { 3..=8 } else { 1..=8 };
        prop_assert!(clusters.clone().all(|members| sizes.contains(&members.len())));
    }

    #[test]
    fn terms_last_within_their_bounds_whatever_the_answers(rolls in vec((0..4usize, 0..2usize, 0..40u8), 200)) {
        let (mut schedule, mut age) = (Schedule::default(), Duration::ZERO);
        for (guests, stalled, is_quiet) in rolls {
            let pause = schedule.until_next_roll(age);
            prop_assert!(pause < Duration::from_secs(18));
            age += pause;
            let mut tally = Tally::default();
            (tally.present, tally.members) = (40, 40);
            if is_quiet == 0 {
                (tally.guests, tally.stalled) = (guests, stalled);
            }
            prop_assert!(age <= schedule.longest() && age <= LONGEST);
            if let Some(reason) = schedule.reason(age, &tally) {
                prop_assert!(age >= SHORTEST);
                schedule = schedule.next(reason, age, 2);
                prop_assert!(schedule.longest() <= age * 7 / 6);
                age = Duration::ZERO;
            }
        }
    }
}
