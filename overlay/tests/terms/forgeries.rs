//! What the owner did not sign, or was signed for another term or call, has no effect.

use crate::{
    oracle::note_of,
    puppets::{PUPPET, VIEWER, is_answers},
    show::{OWNER, Show, invited, key, seconds, signer},
};
use hamlet_overlay::{
    base::{hash::Hash, identity::PeerId, set::Set64, wire::encode},
    cluster::{
        command::{Ask, Claim, ClusterCommand, LogEntry, Said},
        entry::Act,
    },
    io::Input,
    message::Message,
    network::{
        admission::Credential,
        location::LocationClaim,
        roster::{Transfer, roll::Status},
    },
};

#[test]
pub fn a_roster_counts_only_as_the_owner_signed_it() {
    let mut show = Show::alone(VIEWER, invited());
    let forged = show.roster_by(PUPPET, &[VIEWER, PUPPET]);
    let roster = show.roster_by(OWNER, &[VIEWER, PUPPET]);
    show.offer(PUPPET, &forged);
    show.offer_as(PUPPET, &roster, encode(&Transfer::of(&forged, None)));
    let mut altered = encode(&Transfer::of(&roster, None));
    let address = altered.windows(5).position(|bytes| bytes == b"there");
    altered[address.unwrap()] = b'w';
    show.offer_as(PUPPET, &roster, altered);
    assert!(show.term_of(VIEWER).roster().is_none());
    show.offer(PUPPET, &roster);
    assert!(show.is_in(&roster));
}

#[test]
pub fn an_earlier_roster_is_not_taken_up() {
    let mut show = Show::alone(VIEWER, invited());
    let earlier = show.roster_by(OWNER, &[VIEWER, PUPPET]);
    show.run_for(seconds(1));
    let later = show.roster_by(OWNER, &[VIEWER, PUPPET]);
    show.offer(PUPPET, &later);
    show.offer(PUPPET, &earlier);
    assert!(show.is_in(&later));
}

#[test]
pub fn only_a_new_call_of_the_owner_is_answered() {
    let mut show = Show::alone(VIEWER, invited());
    let earlier = show.call_by(OWNER);
    show.run_for(seconds(1));
    let (forged, call) = (show.call_by(PUPPET), show.call_by(OWNER));
    for (link, call, answers) in [
        (key(50), forged, 0),
        (key(51), call, 1),
        (key(52), call, 0),
        (key(53), earlier, 0),
    ] {
        show.connect(link, VIEWER);
        show.inject(link, VIEWER, Message::RollCall(call).frame());
        show.run_for(seconds(4));
        assert_eq!(
            show.sent_to(link, is_answers).len(),
            answers,
            "a wrong call is answered"
        );
    }
}

#[test]
pub fn only_admitted_keys_that_answer_this_call_are_listed() {
    let mut show = Show::alone(OWNER, invited());
    let earlier = show.next_call();
    show.run_for(seconds(3));
    let call = show.next_call();
    let papers = (Credential::Key, &[][..]);
    let uninvited = call.answer(
        show.network.id(),
        &signer(key(2)),
        papers,
        0,
        (Status::Guest, Set64::EMPTY),
    );
    let replayed = show.answer(earlier, key(3), Status::Guest);
    let mut forged = encode(&show.answer(call, key(4), Status::Guest));
    *forged.last_mut().unwrap() ^= 1;
    let forged = hamlet_consensus::wire::decode(&forged).unwrap();
    let good = show.answer(call, key(5), Status::Guest);
    for (link, answer) in (50..).zip([uninvited, replayed, forged, good]) {
        show.connect(key(link), OWNER);
        show.bring(key(link), OWNER, call, &[answer]);
    }
    show.run_for(seconds(3));
    let members: Vec<PeerId> = show.roster().members().collect();
    assert_eq!(members, [OWNER, key(5)], "a wrong answer counts");
}

#[test]
pub fn peers_in_different_terms_do_not_distrust_each_other() {
    let mut show = Show::alone(VIEWER, invited());
    let earlier = show.roster_by(OWNER, &[VIEWER, PUPPET]);
    show.offer(PUPPET, &earlier);
    let later = show.roster_by(OWNER, &[VIEWER, PUPPET]);
    show.offer(key(50), &later);
    show.course.refused.clear();
    for (number, roster) in (1..).zip([earlier, later]) {
        let claim = Box::new(LocationClaim::sign(
            roster.term().roster,
            &signer(PUPPET),
            0,
            0,
            number,
        ));
        let location = Message::Location {
            claim,
            credential: Credential::Key,
        };
        show.inject(PUPPET, VIEWER, Message::Term(roster.term()).frame());
        show.inject(PUPPET, VIEWER, location.frame());
    }
    assert_eq!(show.course.refused, [], "an honest link is refused");
}

/// A command that is signed for the earlier term has no effect; the same for the present term has.
fn assert_is_bound(
    show: &mut Show,
    earlier: Hash,
    command: impl Fn(&Show, Hash, u64) -> ClusterCommand,
    is_effect: impl Fn(&Act) -> bool,
) {
    for (scope, counts) in [(earlier, false), (show.term_of(OWNER).scope(), true)] {
        let epoch = show.peers[&OWNER].standing().unwrap().epoch;
        let command = command(show, scope, epoch);
        show.input(OWNER, Input::Propose(command));
        let has_effect = show.run_until(seconds(2), |show| show.has_entry(OWNER, &is_effect));
        assert!(counts || !has_effect, "a command crossed terms");
        assert_eq!(has_effect, counts);
    }
}

#[test]
pub fn commands_of_an_earlier_term_are_void() {
    let mut show = Show::of(invited(), 6);
    let earlier = show.term_of(OWNER).scope();
    show.begin_term();
    show.run_for(seconds(10));
    let note = |show: &Show, scope, epoch| {
        let log_entry = LogEntry::Note {
            text: note_of(&show.peers[&OWNER]),
            written_unix_ms: 0,
        };
        ClusterCommand::Said(Box::new(Said::sign(
            scope,
            &signer(key(1)),
            0,
            epoch,
            1 << 60,
            log_entry,
        )))
    };
    assert_is_bound(&mut show, earlier, note, |act| {
        matches!(act, Act::Note { .. })
    });
    let ask = |show: &Show, scope, epoch| {
        let (card, credential) = (show.card(PUPPET), show.credential(PUPPET));
        ClusterCommand::Ask(Box::new(Ask::sign(
            scope,
            &signer(PUPPET),
            card,
            credential,
            0,
            epoch,
        )))
    };
    assert_is_bound(&mut show, earlier, ask, |act| {
        matches!(act, Act::Asked { .. })
    });
    let is_offered = |show: &Show| {
        show.peers[&OWNER]
            .state()
            .is_some_and(|state| state.offered().any(|id| id == PUPPET))
    };
    assert!(show.run_until(seconds(30), is_offered));
    let claim = |_: &Show, scope, epoch| {
        ClusterCommand::Claim(Box::new(Claim::sign(scope, &signer(PUPPET), 0, epoch)))
    };
    assert_is_bound(&mut show, earlier, claim, |act| {
        matches!(act, Act::Arrived { .. })
    });
    show.run_for(seconds(6));
    let elsewhere = |_: &Show, scope, epoch| {
        ClusterCommand::Location(Box::new(LocationClaim::sign(
            scope,
            &signer(key(2)),
            1,
            epoch,
            1 << 60,
        )))
    };
    assert_is_bound(
        &mut show,
        earlier,
        elsewhere,
        |act| matches!(act, Act::Leaves { peer, .. } if *peer == key(2)),
    );
}
