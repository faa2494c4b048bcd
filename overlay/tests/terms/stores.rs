//! No peer votes twice, whatever it forgets.

use crate::show::{OWNER, Show, invited, key, seconds};
use hamlet_overlay::base::identity::PeerId;

/// A peer starts again and hears no votes for a while, so it gives up on views that it may have voted in.
fn start_without_votes(show: &mut Show, id: PeerId) {
    show.course.without_votes.insert(id);
    show.start(id);
    show.run_for(seconds(5));
    show.note(id);
    show.run_for(seconds(5));
    show.course.without_votes.clear();
    show.assert_recovers(seconds(90));
}

#[test]
pub fn a_peer_that_crashes_goes_on_in_its_term() {
    let mut show = Show::of(invited(), 5);
    show.crash(key(1));
    start_without_votes(&mut show, key(1));
}

#[test]
pub fn a_peer_that_loses_its_disk_does_not_begin_its_term_again() {
    let mut show = Show::of(invited(), 5);
    for _ in 0..2 {
        show.crash(key(1));
        show.lose_disk(key(1));
        start_without_votes(&mut show, key(1));
        // This roster names the loss, and must not count for the next one.
        show.begin_term();
        assert!(show.has_place(key(1)));
        show.run_for(seconds(2));
    }
}

#[test]
pub fn an_owner_that_is_restored_from_a_backup_does_not_vote_again() {
    for later_terms in 0..2 {
        let mut show = Show::of(invited(), 5);
        let backup = show.backup();
        (0..later_terms).for_each(|_| show.begin_term());
        show.assert_recovers(seconds(10));
        show.crash(OWNER);
        show.restore(&backup);
        start_without_votes(&mut show, OWNER);
    }
}

#[test]
pub fn equal_members_of_two_terms_vote_in_different_epochs() {
    let mut show = Show::of(invited(), 4);
    for _ in 0..3 {
        show.note(key(1));
        show.begin_term();
    }
    show.assert_recovers(seconds(10));
}

#[test]
fn peers_that_miss_several_terms_catch_up() {
    let mut show = Show::of(invited(), 10);
    show.crash(key(1));
    show.course.apart.extend((2..6).map(key));
    (0..3).for_each(|_| show.begin_term());
    assert_eq!(show.roster().members().len(), 5);
    show.heal();
    show.start(key(1));
    show.assert_recovers(seconds(60));
}
