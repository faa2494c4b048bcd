use super::*;
use crate::{
    cluster::command::{Ask, Claim},
    network::{
        admission::{Admission, Credential},
        walk::{Batch, Walk},
    },
};

pub(super) const NOW: u64 = 1_700_000_000_000;

pub fn open(clusters: u8, lease_ms: Option<u32>) -> ClusterState {
    state_of(clusters, |genesis| {
        genesis.admission = Admission::Open;
        genesis.parameters.lease_ms = lease_ms;
        genesis.parameters.g_min = 2;
    })
}

fn asked(state: &ClusterState, number: u8, cluster: u64, credential: Credential) -> ClusterCommand {
    let signer = authority().signer(PeerId([number; 32]));
    let network = state.constants.network;
    let epoch = state.shared.epoch;
    let ask = Ask::sign(
        network,
        &signer,
        card(state, number),
        credential,
        cluster,
        epoch,
    );
    ClusterCommand::Ask(Box::new(ask))
}

pub fn carry_out(state: &mut ClusterState, command: &ClusterCommand) -> Result<(), Void> {
    execute(state, &wire::encode(command))
}

pub fn ask(state: &mut ClusterState, number: u8) -> Result<(), Void> {
    let command = asked(state, number, state.shared.cluster, Credential::Key);
    carry_out(state, &command)
}

/// The members register their keys, so that beacons are drawn.
pub fn show_keys(state: &mut ClusterState) {
    let network = state.constants.network;
    for id in state.shared.members.clone() {
        let shown = SecretKey::derive(&id.0, network).register(network, id);
        let command = said(state, id.0[0], LogEntry::Key(shown));
        assert_eq!(answer(state, &command), Answer::Noted);
    }
}

/// Ends the epoch at a time, with a beacon if there is a round, and begins the next one.
pub fn next_epoch(state: &mut ClusterState, unix_ms: u64) {
    let mut next = end(state, unix_ms);
    state.begin(&next.remove(0));
}

/// Ends the epoch, and returns those that follow.
pub(super) fn end(state: &mut ClusterState, unix_ms: u64) -> Vec<Epoch> {
    for id in state.shared.members.clone() {
        let _ = say(state, id.0[0], end_epoch(unix_ms));
    }
    while !state.can_deal() {
        draw(state, false);
    }
    let found = |config: EpochConfig| config.found(state.constants.network, Default::default());
    let next = state.successors().into_iter();
    next.map(|config| found(config).unwrap()).collect()
}

/// Members submit commands for others only if these have an effect.
#[test]
fn commands_without_effect_are_not_submitted() {
    let mut closed = state_of(2, |_| {});
    let cluster = closed.shared.cluster;
    let refused = asked(&closed, 30, cluster, Credential::Key);
    assert!(!closed.has_effect(&refused));
    let nonce = [7; 16];
    let lost = said(&closed, 4, LogEntry::Lost { nonce });
    let lost: ClusterCommand = hamlet_consensus::wire::decode(&lost).unwrap();
    assert!(closed.has_effect(&lost));
    assert_eq!(carry_out(&mut closed, &lost), Ok(()));
    // One loss is enough, whatever number the peer chooses.
    let again = said(&closed, 4, LogEntry::Lost { nonce: [8; 16] });
    assert!(!closed.has_effect(&hamlet_consensus::wire::decode(&again).unwrap()));
    let mut state = open(2, None);
    let command = asked(&state, 30, cluster, Credential::Key);
    assert!(state.has_effect(&command));
    assert_eq!(carry_out(&mut state, &command), Ok(()));
    assert!(!state.has_effect(&command));
}

#[test]
fn unadmitted_repeated_and_misdirected_requests_start_no_walk() {
    let mut closed = state_of(2, |_| {});
    assert_eq!(ask(&mut closed, 30), Err(Void::NotAdmitted));
    let mut state = open(2, None);
    let cluster = state.shared.cluster;
    let elsewhere = asked(&state, 30, cluster + 1, Credential::Key);
    assert_eq!(carry_out(&mut state, &elsewhere), Err(Void::Stranger));
    let ClusterCommand::Ask(mut forged) = asked(&state, 30, cluster, Credential::Key) else {
        unreachable!();
    };
    forged.card = card(&state, 31);
    assert_eq!(
        carry_out(&mut state, &ClusterCommand::Ask(forged)),
        Err(Void::Stranger)
    );
    assert_eq!(ask(&mut state, 30), Ok(()));
    assert_eq!(ask(&mut state, 30), Err(Void::Already));
    for number in 31..46 {
        assert_eq!(ask(&mut state, number), Ok(()));
    }
    assert_eq!(ask(&mut state, 46), Err(Void::Busy));
    let guests: Vec<PeerId> = (30..46).map(|number| PeerId([number; 32])).collect();
    assert_eq!(state.guests().collect::<Vec<_>>(), guests);
}

#[test]
fn members_do_not_all_walk_away() {
    let mut state = open(2, None);
    let members = state.shared.members.clone();
    let asked: Vec<_> = members.iter().map(|id| ask(&mut state, id.0[0])).collect();
    let busy = Err(Void::Busy);
    assert_eq!(asked, [Ok(()), Ok(()), busy, busy]);
}

#[test]
fn no_walk_takes_a_step_by_a_known_beacon() {
    let mut state = open(2, None);
    ask(&mut state, 30).unwrap();
    next_epoch(&mut state, NOW);
    // No keys were known, so there was no round.
    assert_eq!(state.batch(1 - state.shared.cluster, 1), None);
    assert!(state.has_asked(PeerId([30; 32])) && state.has_walks());
    show_keys(&mut state);
    ask(&mut state, 31).unwrap();
    next_epoch(&mut state, NOW);
    let other = 1 - state.shared.cluster;
    let gone = state.batch(other, 2).map_or(0, |batch| batch.walks.len());
    let here = waiting(&state);
    assert_eq!(here.len() + gone, 2);
    assert!(here.iter().all(|steps| *steps == 0), "{here:?}");
}

fn waiting(state: &ClusterState) -> Vec<u8> {
    state.walks_left().collect()
}

#[test]
fn a_batch_counts_once_and_only_if_a_config_names_it() {
    let mut here = open(2, None);
    show_keys(&mut here);
    for number in 30..46 {
        ask(&mut here, number).unwrap();
    }
    next_epoch(&mut here, NOW);
    let batch = here.batch(1 - here.shared.cluster, 1).unwrap();
    // Four of five ways lead to the only other cluster.
    assert!(batch.walks.len() > 7, "{} of 16 went on", batch.walks.len());
    let mut state = open(2, None);
    // This cluster plays the other one too: all that matters is which cluster owes the walks.
    state.shared.neighbours[0]
        .owed
        .note(2, Batch::hash(&batch.walks));
    let from = state.shared.neighbours[0].cluster();
    let of = |walks: Vec<Walk>, epoch| {
        let batch = Batch { from, epoch, walks };
        ClusterCommand::Walks(Box::new(batch))
    };
    let fewer = batch.walks[1..].to_vec();
    for (walks, epoch) in [(fewer, 2), (batch.walks.clone(), 1), (Vec::new(), 2)] {
        assert_eq!(
            carry_out(&mut state, &of(walks, epoch)),
            Err(Void::Unproved)
        );
    }
    let right = of(batch.walks.clone(), 2);
    assert_eq!(carry_out(&mut state, &right), Ok(()));
    assert_eq!(waiting(&state).len(), batch.walks.len());
    assert_eq!(carry_out(&mut state, &right), Err(Void::Unproved));
}

/// A walk without steps left.
fn arriving(state: &ClusterState, number: u8) -> Walk {
    Walk {
        id: Hash([number; 32]),
        card: card(state, number),
        credential: Credential::Key,
        left: 0,
    }
}

/// A neighbour brings walks, as its config named them.
fn bring(state: &mut ClusterState, neighbour: usize, epoch: u64, walks: Vec<Walk>) {
    let neighbour = &mut state.shared.neighbours[neighbour];
    neighbour.owed.note(epoch, Batch::hash(&walks));
    let from = neighbour.cluster();
    let batch = Batch { from, epoch, walks };
    carry_out(state, &ClusterCommand::Walks(Box::new(batch))).unwrap();
}

#[test]
fn no_neighbour_can_fill_a_cluster_with_its_walks() {
    let mut state = open(4, None);
    assert_eq!(state.neighbours().len(), 3);
    let walks = (30..34).map(|number| arriving(&state, number)).collect();
    bring(&mut state, 0, 5, walks);
    let first = state.offered().count();
    assert!((1..4).contains(&first), "{first} of four ended here");
    assert_eq!(waiting(&state), vec![1; 4 - first], "the others go on");
    // Walks of other neighbours still end here.
    for neighbour in [1, 2] {
        let walks = vec![arriving(&state, 40 + neighbour as u8)];
        bring(&mut state, neighbour, 5, walks);
    }
    assert_eq!(state.offered().count(), first + 2);
}

#[test]
fn a_walk_ends_with_a_place_if_there_is_room_and_forged_walks_do_not() {
    let mut state = open(2, None);
    let constants = Arc::get_mut(&mut state.constants).unwrap();
    constants.parameters.g_max = constants.parameters.n;
    let room = usize::from(state.constants.parameters.n) - state.shared.members.len();
    let mut walks: Vec<Walk> = (0..=room as u8)
        .map(|more| arriving(&state, 30 + more))
        .collect();
    let mut forged = arriving(&state, 60);
    forged.card.addresses.push("elsewhere".into());
    walks.push(forged);
    bring(&mut state, 0, 5, walks);
    assert_eq!(state.offered().count(), room);
    // The last walk takes one more step, and the forged one is dropped.
    assert_eq!(waiting(&state), [1]);
    // All but one claim their places, each for itself and once.
    let claim = |state: &ClusterState, number: u8, cluster: u64| {
        let signer = authority().signer(PeerId([number; 32]));
        let claim = Claim::sign(
            state.constants.network,
            &signer,
            cluster,
            state.shared.epoch,
        );
        ClusterCommand::Claim(Box::new(claim))
    };
    let elsewhere = claim(&state, 30, state.shared.cluster + 1);
    assert_eq!(carry_out(&mut state, &elsewhere), Err(Void::Stranger));
    for number in 31..30 + room as u8 {
        let claim = claim(&state, number, state.shared.cluster);
        assert_eq!(carry_out(&mut state, &claim), Ok(()));
        assert_eq!(carry_out(&mut state, &claim), Err(Void::NoPlace));
    }
    let late = claim(&state, 30, state.shared.cluster);
    next_epoch(&mut state, NOW);
    let members = usize::from(state.constants.parameters.n) - 1;
    assert_eq!(state.shared.members.len(), members);
    // It may claim its place for a few more epochs; then others get it.
    let guests: Vec<PeerId> = state.guests().collect();
    assert!(guests.contains(&PeerId([30; 32])));
    for _ in 0..4 {
        next_epoch(&mut state, NOW);
    }
    assert_eq!(carry_out(&mut state, &late), Err(Void::Stale));
    let late = claim(&state, 30, state.shared.cluster);
    assert_eq!(carry_out(&mut state, &late), Err(Void::NoPlace));
}

#[test]
fn leases_follow_a_clock_that_no_adversary_can_set_and_spare_the_last_members() {
    let lease = 600_000;
    let mut state = open(1, Some(lease));
    show_keys(&mut state);
    assert!(state.has_reason_to_end(), "nobody knows the time");
    // One of four may be Byzantine: it states a time far ahead.
    let adversary = PeerId([1; 32]);
    state.take_clock(adversary, NOW * 2);
    next_epoch(&mut state, NOW);
    let until: Vec<u64> = (1..=4)
        .filter_map(|id| state.lease_of(PeerId([id; 32])))
        .collect();
    assert_eq!(until.len(), 4);
    let range = NOW + u64::from(lease) / 2..=NOW + u64::from(lease);
    assert!(until.iter().all(|until| range.contains(until)), "{until:?}");
    let first = *until.iter().min().unwrap();
    assert_eq!(state.next_overdue(), Some(first));
    let mut all_walk = state.clone();
    let askers = (1..=4).map(|id| (PeerId([id; 32]), state.shared.epoch));
    all_walk.shared.walks.askers = askers.collect();
    let last = first + u64::from(lease) / 2;
    assert_eq!(all_walk.next_overdue(), Some(last), "they have more time");
    let too_early = say(&mut state, 2, end_epoch(first - 1));
    assert_eq!(too_early, Err(Void::NoReason));
    next_epoch(&mut state, NOW + 2 * u64::from(lease));
    assert_eq!(state.shared.leaving.len(), 2, "g_min stay");
    next_epoch(&mut state, NOW + 2 * u64::from(lease));
    assert_eq!(state.shared.members.len(), 2);
    assert_eq!(state.next_overdue(), None);
}
