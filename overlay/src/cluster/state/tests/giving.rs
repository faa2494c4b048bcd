use super::*;
use crate::cluster::command::REMEMBERED;

const ALL: u8 = REMEMBERED;
const FEW: u8 = REMEMBERED / 4 - 1;

/// Seven members, of which at least two stay.
fn seven() -> ClusterState {
    state_of(1, |genesis| {
        genesis.parameters.g_min = 2;
        genesis.parameters.g_max = 8;
        genesis.founders = self::genesis(peers(7), genesis.parameters).founders;
    })
}

/// A member reports that these members gave it this much, and all others everything.
fn states(state: &mut ClusterState, by: u8, some: &[(u8, u8)]) -> Result<(), Void> {
    let mut given = vec![ALL; state.members().len()];
    for (number, much) in some {
        let place = state.members().binary_search(&PeerId([*number; 32]));
        given[place.unwrap()] = *much;
    }
    say(state, by, LogEntry::Given(given))
}

pub fn leaves(state: &ClusterState) -> Vec<u8> {
    state.shared.leaving.iter().map(|peer| peer.0[0]).collect()
}

#[test]
fn a_member_that_gives_most_cluster_members_too_little_is_evicted() {
    let mut state = seven();
    for by in 1..=3 {
        assert_eq!(states(&mut state, by, &[(7, FEW)]), Ok(()));
        assert_eq!(leaves(&state), []);
    }
    assert_eq!(states(&mut state, 3, &[(7, FEW)]), Err(Void::Already));
    assert!(!state.has_reason_to_end());
    assert_eq!(state.median_given_by(PeerId([7; 32])), ALL);
    assert_eq!(states(&mut state, 4, &[(7, FEW)]), Ok(()));
    assert_eq!(leaves(&state), [7]);
    assert!(state.has_reason_to_end());
    let left = state.entries().last().unwrap().act.clone();
    let (peer, why) = (PeerId([7; 32]), crate::cluster::entry::Reason::Withheld);
    assert_eq!(left, Act::Leaves { peer, why });
}

#[test]
fn a_quarter_is_enough() {
    let mut state = seven();
    for by in 1..=6 {
        assert_eq!(states(&mut state, by, &[(7, FEW + 1)]), Ok(()));
    }
    assert_eq!(leaves(&state), []);
    assert_eq!(state.median_given_by(PeerId([7; 32])), FEW + 1);
}

#[test]
fn less_than_half_can_neither_evict_nor_protect_a_member() {
    // Three of seven are Byzantine, and the last of these gives nothing.
    let mut state = seven();
    for by in 5..=7 {
        let slander: Vec<(u8, u8)> = (1..=4).map(|honest| (honest, 0)).collect();
        assert_eq!(states(&mut state, by, &slander), Ok(()));
    }
    assert_eq!(leaves(&state), []);
    for by in 1..=4 {
        assert_eq!(states(&mut state, by, &[(7, 0)]), Ok(()));
    }
    assert_eq!(leaves(&state), [7]);
}

#[test]
fn reports_about_oneself_do_not_count_and_a_member_that_gives_again_stays() {
    let mut state = seven();
    assert_eq!(states(&mut state, 7, &[(7, 0)]), Err(Void::Already));
    for by in 1..=3 {
        assert_eq!(states(&mut state, by, &[(7, FEW), (6, ALL - 1)]), Ok(()));
    }
    assert_eq!(states(&mut state, 1, &[]), Ok(()));
    assert_eq!(states(&mut state, 1, &[]), Err(Void::Already));
    assert_eq!(states(&mut state, 4, &[(7, FEW)]), Ok(()));
    assert_eq!(leaves(&state), []);
}

#[test]
fn a_report_covers_every_member_of_its_epoch() {
    let mut state = seven();
    for wrong in [0, 6, 8, 64] {
        let report = LogEntry::Given(vec![0; wrong]);
        assert_eq!(say(&mut state, 1, report), Err(Void::TooLong));
    }
    let command = said(&state, 1, LogEntry::Given(vec![0; 7]));
    state.shared.epoch += 1;
    assert_eq!(execute(&mut state, &command), Err(Void::Stale));
}

#[test]
fn evictions_leave_g_min_members_and_begin_with_the_worst() {
    let mut state = state_of(1, |genesis| genesis.parameters.g_min = 3);
    // All of them report two of the four at once.
    state.shared.giving = wire_giving(&[(1, 3, 2), (2, 3, 2), (1, 4, 1), (2, 4, 1)]);
    state.evict_free_riders(1);
    assert_eq!(leaves(&state), [4]);
}

/// The reports, as (reporter, member reported on, shards delivered).
fn wire_giving(stated: &[(u8, u8, u8)]) -> giving::Giving {
    let mut all = BTreeMap::<PeerId, BTreeMap<PeerId, u8>>::new();
    for (by, of, given) in stated {
        let of = PeerId([*of; 32]);
        all.entry(PeerId([*by; 32])).or_default().insert(of, *given);
    }
    hamlet_consensus::wire::decode(&wire::encode(&all)).unwrap()
}

#[test]
fn reports_by_and_about_former_members_are_forgotten() {
    let mut state = seven();
    for by in 1..=3 {
        assert_eq!(states(&mut state, by, &[(6, 0), (7, 0)]), Ok(()));
    }
    state
        .shared
        .members
        .retain(|peer| peer.0[0] != 6 && peer.0[0] != 3);
    state.forget_giving();
    let of = |by: u8, peer: u8| state.given_to(PeerId([by; 32]), PeerId([peer; 32]));
    assert_eq!([of(1, 7), of(2, 7), of(3, 7)], [0, 0, ALL]);
    assert_eq!(of(1, 6), ALL);
}
