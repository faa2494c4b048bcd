//! Byzantine links and fresh keys keep nobody out of a term.

use crate::{
    puppets::{PUPPET, VIEWER, is_answers},
    show::{OWNER, Show, TICK, invited, key, seconds, signer},
};
use hamlet_overlay::{
    base::{identity::PeerId, set::Set64, wire::encode},
    io::Input,
    message::Message,
    network::{
        admission::{Admission, Credential},
        roster::{
            MAX_MEMBERS, Transfer,
            roll::{Answer, Call, Status},
        },
    },
    test_kit::{self, id},
};

/// Twenty links bring a peer the answers of 300 fresh keys each, which have no invitation.
fn flood(show: &mut Show, to: PeerId, call: Call) {
    for link in 0..20usize {
        let answer = |number| {
            let sybil = signer(id(link * 300 + number));
            call.answer(
                show.network.id(),
                &sybil,
                (Credential::Key, &[]),
                0,
                (Status::Guest, Set64::EMPTY),
            )
        };
        let answers: Vec<Answer> = (0..300).map(answer).collect();
        show.connect(key(150 + link as u8), to);
        show.bring(key(150 + link as u8), to, call, &answers);
    }
}

#[test]
pub fn a_full_roster_lists_those_that_were_present_longest() {
    let mut show = Show::alone(OWNER, Admission::Open);
    let seniors: Vec<PeerId> = (1..50).map(key).collect();
    for (is_flooded, restarts) in [(false, false), (true, false), (true, true)] {
        if restarts {
            show.crash(OWNER);
            show.run_for(seconds(15));
            show.start(OWNER);
        }
        let (before, call) = (show.term_of(OWNER).roster().cloned(), show.next_call());
        let mut present = seniors.clone();
        if restarts {
            // Other fresh keys come first, and then all members.
            present = (10_000..10_200).map(id).collect();
            present.extend(show.roster().members());
        } else if is_flooded {
            flood(&mut show, OWNER, call);
        }
        let answers: Vec<Answer> = present
            .iter()
            .map(|id| show.answer(call, *id, Status::Guest))
            .collect();
        show.bring(PUPPET, OWNER, call, &answers);
        show.run_for(seconds(3));
        let members: Vec<PeerId> = show.roster().members().collect();
        assert_ne!(Some(show.roster()), before);
        assert_eq!(members.len(), if is_flooded { MAX_MEMBERS } else { 50 });
        let stay: Vec<PeerId> = before.iter().flat_map(|roster| roster.members()).collect();
        assert!(
            stay.iter().all(|id| members.binary_search(id).is_ok()),
            "fresh keys displace members"
        );
    }
}

#[test]
fn answering_first_gives_no_advantage_for_a_full_roster() {
    let mut show = Show::alone(OWNER, Admission::Open);
    let call = show.next_call();
    flood(&mut show, OWNER, call);
    let last: Vec<PeerId> = (1..50).map(key).collect();
    for peer in &last {
        let answer = show.answer(call, *peer, Status::Guest);
        show.connect(*peer, OWNER);
        show.bring(*peer, OWNER, call, &[answer]);
    }
    show.run_for(seconds(3));
    let roster = show.roster();
    assert_eq!(roster.members().len(), MAX_MEMBERS);
    // There is room for 99 % of all that answered.
    let listed = roster.members().filter(|id| last.contains(id)).count();
    assert!(listed >= 45, "{listed} of the last 49 are listed");
}

#[test]
fn keys_without_invitation_displace_no_newcomer() {
    let mut show = Show::alone(OWNER, invited());
    let call = show.next_call();
    flood(&mut show, OWNER, call);
    let answer = show.answer(call, VIEWER, Status::Guest);
    show.bring(PUPPET, OWNER, call, &[answer]);
    show.run_for(seconds(3));
    assert_eq!(show.roster().members().collect::<Vec<_>>(), [OWNER, VIEWER]);
}

#[test]
fn a_viewer_passes_on_few_fresh_keys_but_always_a_link_itself() {
    let mut show = Show::alone(VIEWER, Admission::Open);
    let (call, newcomer) = (show.call_by(OWNER), key(2));
    show.connect(PUPPET, VIEWER);
    show.inject(PUPPET, VIEWER, Message::RollCall(call).frame());
    flood(&mut show, VIEWER, call);
    show.connect(newcomer, VIEWER);
    let answer = show.answer(call, newcomer, Status::Guest);
    show.bring(newcomer, VIEWER, call, &[answer]);
    show.run_for(seconds(1));
    let bodies = show.sent_to(PUPPET, is_answers).into_iter();
    let answers =
        bodies.flat_map(|body| hamlet_consensus::wire::decode::<Vec<Answer>>(&body).unwrap());
    let peers: Vec<PeerId> = answers.map(|answer| answer.peer()).collect();
    assert_eq!(peers.len(), 256 + 2);
    assert!(peers.contains(&VIEWER) && peers.contains(&newcomer));
}

#[test]
pub fn links_without_invitation_get_no_answers() {
    let mut show = Show::alone(VIEWER, invited());
    let call = Message::RollCall(show.call_by(OWNER));
    for outsider in (50..60).map(key) {
        show.connect_with(outsider, VIEWER, Credential::Key);
        show.inject(outsider, VIEWER, call.frame());
    }
    show.connect(PUPPET, VIEWER);
    show.inject(PUPPET, VIEWER, call.frame());
    show.run_for(seconds(1));
    let answers = [key(50), PUPPET].map(|link| show.sent_to(link, is_answers).len());
    assert_eq!(answers, [0, 1], "outsiders swallow an answer");
}

#[test]
pub fn a_peer_whose_answer_was_dropped_turns_to_the_owner() {
    let mut show = Show::alone(VIEWER, invited());
    // A viewer that starves would connect to the source anyway.
    show.input(VIEWER, Input::Unsubscribe(0));
    let others: Vec<PeerId> = (50..54).map(key).collect();
    let all = [&[VIEWER][..], &others].concat();
    // Only a viewer that has a place leaves its contacts alone, so it has one again when the last call comes.
    let mut turns = Vec::new();
    for members in [&all, &all, &all, &others, &all] {
        let roster = show.roster_by(OWNER, members);
        show.offer(PUPPET, &roster);
        show.run_for(seconds(5));
        show.connect(PUPPET, VIEWER);
        let call = Message::RollCall(show.call_by(OWNER));
        show.inject(PUPPET, VIEWER, call.frame());
        show.run_for(seconds(3));
        turns.push(show.is_wanted(VIEWER, OWNER));
    }
    assert_eq!([turns[2], turns[4]], [false, true], "a peer stays left out");
}

#[test]
fn answers_reach_the_owner_through_others_and_around_those_that_drop_them() {
    let mut show = Show::of(invited(), 60);
    show.run_for(seconds(40));
    let linked = show.linked(OWNER);
    assert!(linked.len() < 55, "{} peers need no relay", linked.len());
    show.begin_term();
    assert_eq!(show.roster().members().len(), 60);
    // Adversaries have the best places: they are linked with the owner, and faster than all others.
    let adversaries: Vec<PeerId> = show.linked(OWNER).into_iter().take(18).collect();
    show.course.dropping.extend(&adversaries);
    show.course.oracle.byzantine.extend(&adversaries);
    let lists_all_honest = |_| {
        show.begin_term();
        show.roster().members().len() == 60 - adversaries.len()
    };
    assert!((0..5).any(lists_all_honest));
}

#[test]
fn links_that_send_false_rosters_do_not_keep_the_true_one_away() {
    let mut show = Show::alone(VIEWER, invited());
    let roster = show.roster_by(OWNER, &[VIEWER, PUPPET]);
    let adversaries: Vec<PeerId> = (50..70).map(key).collect();
    for &link in adversaries.iter().chain([&PUPPET]) {
        show.connect(link, VIEWER);
        show.inject(link, VIEWER, Message::Term(roster.term()).frame());
    }
    for _ in 0..24 {
        for &link in &adversaries {
            show.inject(link, VIEWER, Message::Roster.frame_with("false".into()));
        }
        let body = encode(&Transfer::of(&roster, None)).into();
        show.inject(PUPPET, VIEWER, Message::Roster.frame_with(body));
        show.run_for(TICK);
    }
    assert!(show.is_in(&roster));
}

#[test]
pub fn links_that_ask_again_and_again_do_not_use_up_the_rosters_of_others() {
    let mut show = Show::alone(VIEWER, invited());
    let adversaries: Vec<PeerId> = (50..66).map(key).collect();
    let members = [&[VIEWER][..], &adversaries, &[PUPPET]].concat();
    let earlier = show.roster_by(OWNER, &members);
    show.offer(PUPPET, &earlier);
    let later = show.roster_by(OWNER, &members);
    show.offer(PUPPET, &later);
    let request = Message::RosterRequest {
        base: Some(earlier.term().roster),
    };
    for _ in 0..16 {
        show.run_for(TICK);
        for &link in &adversaries {
            show.connect(link, VIEWER);
            show.inject(link, VIEWER, request.frame());
        }
    }
    show.inject(PUPPET, VIEWER, request.frame());
    let sent = show.sent_to(PUPPET, |message| *message == Message::Roster);
    assert_eq!(
        sent,
        [encode(&Transfer::of(&later, Some(&earlier)))],
        "an honest link gets no roster"
    );
}

#[test]
fn the_largest_roster_goes_to_four_peers_at_once_and_to_no_more() {
    let mut show = Show::alone(VIEWER, invited());
    let roster = test_kit::largest_roster(&show.network, &signer(OWNER), &vec!["x".repeat(90); 2]);
    let signed = (show.now, roster.clone().into());
    show.course.oracle.signed.push(signed);
    show.offer(PUPPET, &roster);
    assert!(show.is_in(&roster));
    let is_served = |link: &PeerId| {
        show.connect(*link, VIEWER);
        show.inject(*link, VIEWER, Message::RosterRequest { base: None }.frame());
        !show.sent_to(*link, |it| *it == Message::Roster).is_empty()
    };
    assert_eq!((50..58).map(key).filter(is_served).count(), 4);
}
