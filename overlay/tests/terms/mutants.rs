//! Each rule of terms is broken once, and a test has to notice.

use crate::{floods, forgeries, owner, stores};
use hamlet_overlay::network::roster::Mutant;
use std::panic::catch_unwind;

/// The test that notices a mutant, and what it says then.
fn noticed_by(mutant: Mutant) -> (fn(), &'static str) {
    use Mutant::*;
    match mutant {
        UnsignedRoster | UncheckedMembers => (
            forgeries::a_roster_counts_only_as_the_owner_signed_it,
            "unsigned roster",
        ),
        EarlierTerm => (forgeries::an_earlier_roster_is_not_taken_up, "earlier term"),
        UnboundStatements => (
            forgeries::commands_of_an_earlier_term_are_void,
            "crossed terms",
        ),
        UnboundEpochs => (
            stores::equal_members_of_two_terms_vote_in_different_epochs,
            "conflicting votes",
        ),
        MixedTerms => (
            forgeries::peers_in_different_terms_do_not_distrust_each_other,
            "honest link",
        ),
        UnstoredTerm => (
            stores::a_peer_that_crashes_goes_on_in_its_term,
            "forgot its term",
        ),
        VoteAfterLoss => (
            stores::a_peer_that_loses_its_disk_does_not_begin_its_term_again,
            "conflicting votes",
        ),
        TrustedBackup => (
            stores::an_owner_that_is_restored_from_a_backup_does_not_vote_again,
            "conflicting votes",
        ),
        HastyOwner => (
            owner::an_owner_that_lost_its_disk_and_its_time_keeps_its_amendments,
            "ban is forgotten",
        ),
        ClocklessTerms => (
            owner::the_term_of_a_restored_owner_beats_those_that_it_forgot,
            "ban is forgotten",
        ),
        UnsignedCall => (
            forgeries::only_a_new_call_of_the_owner_is_answered,
            "wrong call",
        ),
        UnsignedAnswer | UnadmittedAnswer => (
            forgeries::only_admitted_keys_that_answer_this_call_are_listed,
            "wrong answer",
        ),
        UnadmittedRelay => (floods::links_without_invitation_get_no_answers, "outsiders"),
        NoDirectAnswer => (
            floods::a_peer_whose_answer_was_dropped_turns_to_the_owner,
            "left out",
        ),
        NoSeniority => (
            floods::a_full_roster_lists_those_that_were_present_longest,
            "displace members",
        ),
        RepeatedRosters => (
            floods::links_that_ask_again_and_again_do_not_use_up_the_rosters_of_others,
            "no roster",
        ),
        IgnoreBans => (owner::banned_and_convicted_keys_get_no_place, "excluded"),
        UnreportedWalks => (
            owner::a_walk_ends_a_term_of_several_clusters,
            "walk goes unnoticed",
        ),
        UnlimitedTerms => (
            owner::false_alarms_begin_terms_at_a_bounded_rate,
            "too early",
        ),
        LongTerms => (
            owner::a_term_of_several_clusters_lasts_little_longer_than_the_one_before,
            "too fast",
        ),
        other => panic!("no test notices {other:?}"),
    }
}

#[test]
fn every_mutant_is_noticed() {
    let mut missed = Vec::new();
    for &mutant in Mutant::ALL {
        let (test, expected) = noticed_by(mutant);
        let panic = mutant.during(|| catch_unwind(test)).err();
        let said = panic.map(|panic| match panic.downcast::<String>() {
            Ok(text) => *text,
            Err(panic) => panic.downcast_ref::<&str>().unwrap_or(&"").to_string(),
        });
        if !said.as_ref().is_some_and(|said| said.contains(expected)) {
            missed.push((mutant, said));
        }
    }
    assert!(missed.is_empty(), "{missed:#?}");
}
