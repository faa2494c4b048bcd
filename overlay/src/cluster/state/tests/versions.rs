use super::*;
use crate::network::lineage::ProtocolVersion;

fn under(rules: ProtocolVersion, clusters: u8) -> ClusterState {
    state_of(clusters, |genesis| genesis.rules = rules)
}

fn executes(state: &mut ClusterState, by: u8, rules: ProtocolVersion) -> Result<(), Void> {
    say(state, by, LogEntry::Executes(rules))
}

fn next(state: &ClusterState) -> Versions {
    let config = state.next_configs().remove(0);
    Context::of(&config, state.constants.numbers)
        .unwrap()
        .versions
}

#[test]
fn version_0_neither_reads_nor_writes_newer_fields() {
    let mut state = under(0, 1);
    let command = said(&state, 1, LogEntry::Executes(2));
    let nonsense = Answer::Void(Hash::default(), Void::Nonsense);
    assert_eq!(answer(&mut state, &command), nonsense);
    assert!(state.is_moot(&command));
    assert!(!state.has_new_versions());
    assert_eq!(state.snapshot(), wire::encode(&state.shared));
    let config = state.next_configs().remove(0);
    let context: Context = hamlet_consensus::wire::decode(&config.context).unwrap();
    assert_eq!(context.versions, Versions::default());
}

#[test]
fn the_version_rises_with_a_quorum_of_the_members_and_never_falls() {
    let mut state = under(1, 1);
    for by in 1..=2 {
        assert_eq!(executes(&mut state, by, 3), Ok(()));
        assert_eq!(executes(&mut state, by, 3), Err(Void::Already));
    }
    assert!(!state.has_new_versions());
    executes(&mut state, 3, 2).unwrap();
    assert!(state.has_reason_to_end());
    assert_eq!((next(&state).rules, next(&state).executable), (2, 2));
    let mut copy = under(1, 1);
    copy.restore(&state.snapshot()).unwrap();
    assert_eq!(
        (copy.shared, copy.upgrade),
        (state.shared.clone(), state.upgrade.clone())
    );
    begin_next(&mut state);
    assert_eq!(
        (state.rules(), state.executable_by(PeerId([1; 32]))),
        (2, 3)
    );
    // The remaining members cannot execute this version, but they stay.
    state.shared.leaving = [1, 2].map(|number| PeerId([number; 32])).into();
    assert_eq!((next(&state).rules, next(&state).executable), (2, 2));
}

#[test]
fn a_cluster_waits_for_its_neighbours() {
    let mut state = under(1, 3);
    let members = state.members().to_vec();
    for member in &members {
        let said = state.take_executable(*member, 2);
        assert_eq!(said, Ok(Answer::Noted));
    }
    // It tells them first, and follows the version that all can.
    assert!(state.has_new_versions());
    assert_eq!((next(&state).rules, next(&state).executable), (1, 2));
}
