use super::{
    walks::{NOW, ask, end, open, show_keys},
    *,
};
use crate::network::cycle::{Change, Place, Split};
use hamlet_consensus::epoch::EpochStart;

/// A cluster of four that is about to get this many more members, with walks under way, and the epochs that follow.
fn grown(clusters: u8, more: u8) -> (ClusterState, Vec<Epoch>) {
    let mut state = open(clusters, None);
    show_keys(&mut state);
    for number in 60..64 {
        ask(&mut state, number).unwrap();
    }
    for number in 30..30 + more {
        let card = card(&state, number);
        assert!(state.give_place(card));
    }
    let next = end(&mut state, NOW);
    (state, next)
}

#[test]
fn a_large_cluster_splits_in_two_that_know_each_other() {
    let (mut state, next) = grown(3, 4);
    let [old, new] = &next[..] else {
        panic!("it has not split: {} follow", next.len());
    };
    let askers = old.members().iter().chain(new.members());
    state.shared.walks.askers = askers.map(|peer| (*peer, state.shared.epoch)).collect();
    let (mut stays, mut goes) = (state.clone(), state.clone());
    stays.begin(old);
    goes.begin(new);
    assert_eq!((old.size(), new.size()), (4, 4));
    assert!(
        old.members()
            .iter()
            .all(|peer| new.position(*peer).is_none())
    );
    for (state, epoch) in [(&stays, old), (&goes, new)] {
        assert_eq!(state.members(), epoch.members());
        assert_eq!(
            number_of(state.constants.numbers, epoch.config()),
            Some(state.shared.cluster)
        );
        assert_eq!(state.clusters(), 6);
        let own = state
            .own_cards()
            .all(|card| epoch.position(card.peer).is_some());
        assert!(own, "cards of others are kept");
        let mut members = state.members().iter();
        assert!(members.all(|peer| state.has_asked(*peer)), "walks go on");
    }
    assert_eq!(goes.shared.cluster, stays.shared.cluster + 3);
    // Each knows the other's epoch, and lies beside it on every cycle.
    for (here, there, epoch) in [(&stays, &goes, new), (&goes, &stays, old)] {
        let number = there.shared.cluster;
        let mut neighbours = here.neighbours().iter();
        let known = neighbours.find(|neighbour| neighbour.cluster() == number);
        assert_eq!(
            known.unwrap().epoch(here.constants.network).as_ref(),
            Some(epoch)
        );
        let cards = known.unwrap().cards().map(|card| card.peer);
        assert!(cards.eq(there.own_cards().map(|card| card.peer)));
        let beside = |place: &Place| place.before == number || place.after == number;
        assert!(here.places().iter().all(beside));
    }
    // Only one of them has the walks.
    assert_eq!(goes.walks_left().count(), 0);
    let gone: usize = (0..3)
        .filter_map(|to| stays.batch(to, 1))
        .map(|batch| batch.walks.len())
        .sum();
    assert_eq!(stays.walks_left().count() + gone, 4);
    // Neither splits again: they are small.
    assert!(!stays.wants_to_split() && !goes.wants_to_split());
}

#[test]
fn a_cluster_splits_only_if_it_needs_room_and_both_halves_are_large_enough() {
    let (_, next) = grown(2, 3);
    assert_eq!(next.len(), 1, "three could tolerate no crash");
    let mut closed = state_of(2, |genesis| genesis.parameters.g_min = 2);
    for number in 30..34 {
        let card = card(&closed, number);
        closed.give_place(card);
    }
    assert!(!closed.wants_to_split(), "operators choose");
    let mut state = open(2, None);
    Arc::get_mut(&mut state.constants).unwrap().parameters.g_min = 5;
    for number in 30..34 {
        let card = card(&state, number);
        state.give_place(card);
    }
    assert!(!state.wants_to_split(), "half of eight is less than g_min");
    let mut state = open(2, None);
    let constants = Arc::get_mut(&mut state.constants).unwrap();
    constants.parameters.g_max = constants.parameters.n;
    for number in 30..34 {
        let card = card(&state, number);
        assert!(state.give_place(card));
    }
    assert!(!state.wants_to_split());
    let card = card(&state, 34);
    assert!(!state.give_place(card), "every member needs a slot");
    assert!(state.wants_to_split());
}

#[test]
fn neighbours_follow_a_split_and_reject_a_child_that_is_not_its_own() {
    let (state, next) = grown(3, 4);
    let next: Vec<Arc<Epoch>> = next.into_iter().map(Arc::new).collect();
    // The state of the cluster after it on every cycle.
    let mut beside = open(3, None);
    let place = Place {
        before: 0,
        after: 2,
    };
    beside.shared.cluster = 1;
    beside.shared.position = Position::founding(1, &vec![place; state.places().len()]);
    let ended = EpochConfig {
        number: 0,
        ..next[0].config().clone()
    };
    beside.add_neighbour(Neighbour::new(0, ended, EpochStart::default()));
    let context = Context::of(next[0].config(), state.constants.numbers).unwrap();
    let [Change::Splits(split)] = &context.changes[..] else {
        panic!("{:?}", context.changes);
    };
    let heard = |speaker: u64, split: Split| -> Result<u64, Void> {
        let mut context = context.clone();
        context.changes = vec![Change::Splits(split)];
        let (position, _) = beside.after_change(speaker, &context, &next, &[])?;
        Ok(position.places().next().unwrap().before)
    };
    let seen = |split: Split| heard(0, split);
    let before = 0;
    assert_eq!(
        seen(Split {
            before,
            ..split.clone()
        }),
        Ok(split.new)
    );
    let elsewhere = Split {
        before: u8::MAX,
        ..split.clone()
    };
    assert_eq!(seen(elsewhere), Ok(0), "it is on the other side");
    let by_another = heard(
        2,
        Split {
            before,
            ..split.clone()
        },
    );
    assert_eq!(
        by_another,
        Err(Void::Unproved),
        "no cluster speaks for another"
    );
    for new in [2, split.new + 3] {
        let another = Split {
            before,
            new,
            ..split.clone()
        };
        assert_eq!(
            seen(another),
            Err(Void::Unproved),
            "{new} is no child of it"
        );
    }
}

#[test]
fn a_former_neighbour_is_followed_for_some_epochs() {
    let mut state = open(3, None);
    show_keys(&mut state);
    let next = |state: &mut ClusterState| {
        let next = end(state, NOW);
        state.begin(&next[0]);
    };
    let place = Place {
        before: 1,
        after: 1,
    };
    state.shared.position = Position::founding(0, &vec![place; state.places().len()]);
    let mut all = state.neighbours().iter().map(Neighbour::cluster);
    assert!(all.any(|cluster| cluster == 2));
    state.find_former_neighbours(0);
    for number in 30..42 {
        // A walk is a reason to end an epoch.
        let _ = ask(&mut state, number);
        let first = state.shared.members[0].0[0];
        let lost = LogEntry::Lost {
            nonce: [number; 16],
        };
        let command = said(&state, first, lost);
        answer(&mut state, &command);
        next(&mut state);
        let there = state
            .neighbours()
            .iter()
            .any(|neighbour| neighbour.cluster() == 2);
        assert_eq!(there, state.epoch() < 8, "epoch {}", state.epoch());
    }
}
