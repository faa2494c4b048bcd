//! When the owner begins terms, and what it amends.

use crate::{
    adversary::equivocate,
    oracle::filling,
    puppets::PUPPET,
    show::{OWNER, Show, TICK, invited, key, seconds, signer},
};
use hamlet_overlay::{
    base::time::Duration,
    cluster::command::{Ask, ClusterCommand},
    io::{Cut, Input},
    network::{
        admission::Admission,
        genesis::Publisher,
        lineage::TERMS,
        roster::{
            Reason,
            amendment::{AmendError, Amendment},
            roll::Status,
            schedule::{LONGEST, SHORTEST},
        },
    },
};

/// How long each term lasted, and why it ended.
fn terms(show: &Show) -> Vec<(Duration, Reason)> {
    let pairs = show.course.oracle.signed.windows(2);
    pairs
        .map(|pair| (pair[1].0.since(pair[0].0), pair[1].1.reason()))
        .collect()
}

#[test]
pub fn false_alarms_begin_terms_at_a_bounded_rate() {
    for (status, term) in [
        (Status::Guest, (SHORTEST, Reason::Guests)),
        (Status::Walk, (SHORTEST, Reason::Guests)),
        (Status::Stalled, (seconds(60), Reason::Stall)),
    ] {
        let mut show = Show::alone(OWNER, Admission::Open);
        for _ in 0..13 {
            let call = show.next_call();
            let answer = show.answer(call, PUPPET, status);
            show.bring(PUPPET, OWNER, call, &[answer]);
            show.run_for(seconds(3));
        }
        assert_eq!(terms(&show)[..2], [term; 2]);
    }
}

#[test]
fn a_term_lasts_ten_minutes_at_most_even_if_the_owner_restarts() {
    let mut show = Show::found(TERMS, invited(), 1);
    (0..4).for_each(|number| show.start(key(number)));
    show.begin_term();
    show.run_for(seconds(900));
    show.crash(OWNER);
    show.start(OWNER);
    show.run_for(seconds(320));
    let terms = terms(&show);
    assert_eq!(terms[0], (LONGEST, Reason::Expiry));
    assert!(terms[1].0 <= LONGEST, "{terms:?}");
}

#[test]
pub fn a_term_of_several_clusters_lasts_little_longer_than_the_one_before() {
    let mut show = Show::of(invited(), 9);
    show.run_for(seconds(140));
    let terms = terms(&show);
    let grows = |pair: &[(Duration, Reason)]| {
        pair[0].0 < pair[1].0 && pair[1].0 <= pair[0].0 * 7 / 6 + TICK / 100
    };
    assert!(
        terms.len() >= 2 && terms.windows(2).all(grows),
        "terms grow too fast: {terms:?}"
    );
}

#[test]
pub fn a_walk_ends_a_term_of_several_clusters() {
    let mut show = Show::of(invited(), 9);
    let network = show.term_of(OWNER);
    let (scope, cluster) = (network.scope(), network.cluster_of(OWNER).unwrap().id);
    let (card, credential) = (show.card(PUPPET), show.credential(PUPPET));
    let ask = Ask::sign(scope, &signer(PUPPET), card, credential, cluster, 0);
    show.input(OWNER, Input::Propose(ClusterCommand::Ask(Box::new(ask))));
    show.run_for(seconds(29));
    assert_eq!(
        terms(&show),
        [(SHORTEST, Reason::Guests)],
        "a walk goes unnoticed"
    );
}

#[test]
fn a_certified_key_publishes_within_seconds_and_a_removed_one_does_not() {
    let mut show = Show::of(invited(), 6);
    let (stream, viewers) = (key(2), [key(1), key(3), key(4), key(5)]);
    let amendment = Amendment::Certify(Publisher {
        stream,
        max_bits_per_s: 1 << 20,
    });
    let refusal = show.peers.get_mut(&stream).unwrap().amend(amendment);
    assert_eq!(refusal, Err(AmendError::NotTheOwner(OWNER)));
    for (amendment, plays) in [(amendment, true), (Amendment::Remove(stream), false)] {
        show.ask_for(amendment);
        for _ in 0..40 {
            let payload = vec![filling(show.now); 600].into();
            show.input(
                stream,
                Input::Publish(Cut {
                    payload,
                    random_access: true,
                    cut_unix_ms: 0,
                }),
            );
            viewers
                .iter()
                .for_each(|id| show.input(*id, Input::Subscribe(1)));
            show.run_for(TICK / 2);
        }
        assert_eq!(viewers.map(|id| show.plays(id, 1)), [plays; 4]);
    }
}

#[test]
pub fn banned_and_convicted_keys_get_no_place() {
    let mut show = Show::of(Admission::Open, 7);
    let (banned, convicted) = (key(1), key(2));
    show.course.oracle.byzantine.extend([banned, convicted]);
    equivocate(&mut show, convicted);
    show.amend(Amendment::Ban(banned));
    let has_place = |show: &Show| show.has_place(banned) || show.has_place(convicted);
    assert!(
        !show.run_until(seconds(40), has_place),
        "an excluded key has a place"
    );
    show.amend(Amendment::Unban(banned));
    assert!(show.run_until(seconds(90), |show| show.has_place(banned)));
    assert!(!show.has_place(convicted));
}

#[test]
pub fn an_owner_that_lost_its_disk_and_its_time_keeps_its_amendments() {
    for clock_behind in [0, 86_400] {
        let mut show = Show::of(invited(), 5);
        show.amend(Amendment::Ban(PUPPET));
        show.crash(OWNER);
        show.lose_disk(OWNER);
        show.clock_behind = seconds(clock_behind);
        show.course.without_rosters.insert(OWNER);
        show.start(OWNER);
        show.run_for(seconds(9));
        show.course.without_rosters.clear();
        show.assert_recovers(seconds(90));
        show.begin_term();
        show.assert_recovers(seconds(20));
        assert!(
            show.roster().banned().contains(&PUPPET),
            "a ban is forgotten"
        );
    }
}

#[test]
pub fn the_term_of_a_restored_owner_beats_those_that_it_forgot() {
    let mut show = Show::of(invited(), 5);
    let backup = show.backup();
    (0..3).for_each(|_| show.begin_term());
    show.crash(OWNER);
    show.restore(&backup);
    show.course.apart.insert(OWNER);
    show.start(OWNER);
    show.amend(Amendment::Ban(PUPPET));
    show.heal();
    show.assert_recovers(seconds(90));
    assert!(
        show.roster().banned().contains(&PUPPET),
        "a ban is forgotten"
    );
}

#[test]
fn an_owner_that_is_cut_off_signs_nothing() {
    let mut show = Show::of(invited(), 5);
    show.course.apart.insert(OWNER);
    show.run_for(seconds(90));
    assert_eq!(show.course.oracle.signed.len(), 1);
    show.heal();
    show.assert_recovers(seconds(90));
}
