use super::*;

/// Sixteen members that hold two slots each.
fn sixteen() -> ClusterState {
    state_of(1, |genesis| {
        (genesis.parameters.g_max, genesis.parameters.n) = (16, 32);
        genesis.founders = self::genesis(peers(16), genesis.parameters).founders;
    })
}

fn relieve(state: &mut ClusterState, by: u8) -> Option<Void> {
    say(state, by, LogEntry::Weak).err()
}

/// The next epoch begins, with a member less.
fn begin(state: &mut ClusterState, leaves: Option<u8>) {
    let leaves = leaves.map(|number| PeerId([number; 32]));
    state.shared.leaving.extend(leaves);
    begin_next(state);
}

fn slots(state: &ClusterState, number: u8) -> usize {
    let place = state.members().binary_search(&PeerId([number; 32]));
    let place = place.unwrap() as u8;
    let slots = state.shared.slots.iter();
    slots.filter(|holder| **holder == place).count()
}

#[test]
fn a_few_members_with_weak_uplinks_hold_half_as_many_slots() {
    let mut state = sixteen();
    assert_eq!(relieve(&mut state, 7), None);
    assert!(state.has_reason_to_end() && !state.is_pressed());
    assert_eq!(relieve(&mut state, 7), Some(Void::Already));
    assert_eq!(relieve(&mut state, 3), None);
    // The others carry their share.
    assert_eq!(relieve(&mut state, 9), Some(Void::Busy));
    begin(&mut state, None);
    assert_eq!([7, 3].map(|number| slots(&state, number)), [1, 1]);
    assert!((8..=16).all(|number| (2..=3).contains(&slots(&state, number))));
    assert!(!state.has_reason_to_end());
    // Neighbours accept the deal.
    let Shared {
        members,
        slots: dealt,
        relieved,
        beacon,
        ..
    } = &state.shared;
    assert!(Cluster::with_slots((0, 1), members.clone(), *beacon, dealt, *relieved).is_some());
    // Relief lasts from epoch to epoch, and is free for another member when one has left.
    begin(&mut state, Some(3));
    assert_eq!(slots(&state, 7), 1);
    assert!(!state.may_relieve());
    begin(&mut state, Some(7));
    assert_eq!(relieve(&mut state, 9), None);
}
