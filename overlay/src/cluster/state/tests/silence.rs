use super::{giving::leaves, *};

fn states(state: &mut ClusterState, by: u8, silent: &[u8]) -> Result<(), Void> {
    let silent = silent.iter().map(|&number| PeerId([number; 32])).collect();
    say(state, by, LogEntry::Silent(silent))
}

#[test]
fn a_quorum_evicts_a_silent_member() {
    // Of four, three are a quorum.
    let mut state = state();
    assert_eq!(states(&mut state, 1, &[4]), Ok(()));
    assert_eq!(states(&mut state, 1, &[4]), Err(Void::Already));
    assert_eq!(states(&mut state, 2, &[3, 4]), Ok(()));
    assert_eq!(leaves(&state), []);
    assert!(!state.has_reason_to_end());
    assert_eq!(states(&mut state, 3, &[4]), Ok(()));
    assert_eq!(leaves(&state), [4]);
    assert!(state.has_reason_to_end());
}

#[test]
fn a_member_that_is_heard_again_stays() {
    let mut state = state();
    for by in [1, 2] {
        assert_eq!(states(&mut state, by, &[4]), Ok(()));
    }
    assert_eq!(states(&mut state, 1, &[]), Ok(()));
    assert_eq!(states(&mut state, 1, &[]), Err(Void::Already));
    assert_eq!(states(&mut state, 3, &[4]), Ok(()));
    assert_eq!(leaves(&state), []);
    let heard: Vec<PeerId> = state.unheard_by(PeerId([1; 32])).collect();
    assert_eq!(heard, []);
}

#[test]
fn strangers_are_neither_counted_nor_kept() {
    let mut state = state();
    assert_eq!(states(&mut state, 1, &[77]), Err(Void::Already));
    assert_eq!(states(&mut state, 1, &[2, 3, 4, 5, 6]), Err(Void::TooLong));
    assert_eq!(states(&mut state, 1, &[4, 77]), Ok(()));
    let kept: Vec<PeerId> = state.unheard_by(PeerId([1; 32])).collect();
    assert_eq!(kept, [PeerId([4; 32])]);
}

#[test]
fn late_reports_count_in_the_next_epoch() {
    let mut state = state();
    walks::show_keys(&mut state);
    let motion = Motion::Remove(PeerId([3; 32]));
    want(&mut state, &motion);
    draw(&mut state, true);
    assert!(state.is_fixed());
    for by in 1..=3 {
        assert_eq!(states(&mut state, by, &[4]), Ok(()));
    }
    assert_eq!(leaves(&state), [3]);
    draw(&mut state, false);
    begin_next(&mut state);
    assert!(state.is_member(PeerId([4; 32])));
    // Of three, two are a quorum.
    assert_eq!(leaves(&state), [4]);
    assert_eq!(state.unheard_by(PeerId([3; 32])).count(), 0);
}
