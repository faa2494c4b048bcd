use super::{
    walks::{NOW, carry_out, next_epoch, open, show_keys},
    *,
};
use crate::{cluster::entry::Reason, network::location::LocationClaim};

fn peer(number: u8) -> PeerId {
    PeerId([number; 32])
}

/// A peer's location claim.
fn stays(state: &ClusterState, by: u8, cluster: u64, number: u64) -> LocationClaim {
    let (network, epoch) = (state.constants.network, state.shared.epoch);
    LocationClaim::sign(
        network,
        &authority().signer(peer(by)),
        cluster,
        epoch,
        number,
    )
}

fn command(claim: &LocationClaim) -> ClusterCommand {
    ClusterCommand::Location(Box::new(claim.clone()))
}

/// A cluster to which the peer 30 has just come.
fn with_newcomer() -> ClusterState {
    let mut state = open(2, None);
    show_keys(&mut state);
    let add = Motion::Add(Box::new(card(&state, 30)));
    want(&mut state, &add);
    next_epoch(&mut state, NOW);
    assert!(state.is_member(peer(30)));
    state
}

fn leavers(state: &ClusterState) -> Vec<(PeerId, Reason)> {
    let leaves = |entry: &Entry| match entry.act {
        Act::Leaves { peer, why } => Some((peer, why)),
        _ => None,
    };
    state.entries().filter_map(leaves).collect()
}

#[test]
fn a_member_with_a_newer_claim_elsewhere_leaves() {
    let mut state = with_newcomer();
    let here = state.shared.cluster;
    let said = stays(&state, 30, here, 7);
    assert_eq!(carry_out(&mut state, &command(&said)), Ok(()));
    for (cluster, number) in [(here, 9), (here + 1, 6)] {
        let old = stays(&state, 30, cluster, number);
        assert!(!state.is_news(&old));
        assert_eq!(carry_out(&mut state, &command(&old)), Err(Void::Already));
    }
    // Nobody can claim it for others.
    let mut forged = stays(&state, 30, here + 1, 6);
    forged.number = 8;
    assert_eq!(
        carry_out(&mut state, &command(&forged)),
        Err(Void::Stranger)
    );
    assert_eq!(leavers(&state), []);
    let later = stays(&state, 30, here + 1, 8);
    assert!(state.is_news(&later));
    assert_eq!(carry_out(&mut state, &command(&later)), Ok(()));
    assert!(!state.is_news(&later));
    // A founder without a claim leaves as well.
    let founder = stays(&state, 2, here + 1, 1);
    assert_eq!(carry_out(&mut state, &command(&founder)), Ok(()));
    let gone = [(peer(30), Reason::Elsewhere), (peer(2), Reason::Elsewhere)];
    assert_eq!(leavers(&state), gone);
    next_epoch(&mut state, NOW);
    assert!(!state.is_member(peer(30)) && !state.is_member(peer(2)));
}

#[test]
fn a_newcomers_claim_for_its_last_place_does_not_evict_it() {
    let mut state = with_newcomer();
    let here = state.shared.cluster;
    let before = stays(&state, 30, here + 1, 5);
    assert_eq!(carry_out(&mut state, &command(&before)), Err(Void::Stale));
    let mut of_another_stay = stays(&state, 30, here, 3);
    of_another_stay.epoch = 0;
    assert_eq!(
        carry_out(&mut state, &command(&of_another_stay)),
        Err(Void::Stale)
    );
    let now = stays(&state, 30, here, 6);
    assert_eq!(carry_out(&mut state, &command(&now)), Ok(()));
    assert_eq!(carry_out(&mut state, &command(&before)), Err(Void::Already));
    assert_eq!(leavers(&state), []);
}

#[test]
fn a_newcomer_without_a_location_claim_leaves() {
    let mut state = with_newcomer();
    assert!(state.awaits_location(peer(30)) && !state.awaits_location(peer(1)));
    let until = state.next_overdue().unwrap();
    assert!((NOW + 1..NOW + 120_000).contains(&until));
    next_epoch(&mut state, until);
    assert_eq!(leavers(&state), [(peer(30), Reason::Silent)]);
    next_epoch(&mut state, until);
    assert!(!state.is_member(peer(30)));
    assert_eq!(state.next_overdue(), None);
}

/// Otherwise a key could keep a place in each of two clusters by claims with one number.
#[test]
fn of_two_claims_with_one_number_the_greater_cluster_counts() {
    let mut state = with_newcomer();
    let here = state.shared.cluster;
    let said = command(&stays(&state, 30, here, 7));
    assert!(!state.is_moot(&wire::encode(&said)));
    assert_eq!(carry_out(&mut state, &said), Ok(()));
    assert!(state.is_moot(&wire::encode(&said)));
    let elsewhere = command(&stays(&state, 30, here + 1, 7));
    assert!(!state.is_moot(&wire::encode(&elsewhere)));
    assert_eq!(carry_out(&mut state, &elsewhere), Ok(()));
    assert!(state.is_moot(&wire::encode(&elsewhere)));
}
