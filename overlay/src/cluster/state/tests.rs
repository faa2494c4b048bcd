use super::*;
use crate::{
    base::{
        hash::Domain,
        identity::{Signer, SimulatedAuthority},
    },
    cluster::{
        card::Card,
        command::{EpochProof, Motion},
    },
    network::{
        genesis::{Genesis, Network},
        view::Cluster,
    },
    test_kit::genesis,
};
use hamlet_consensus::{Terms, beacon::SecretKey};
use proptest::prelude::*;

mod bars;
mod dissolving;
mod giving;
mod locations;
mod silence;
mod splitting;
mod uplinks;
mod versions;
mod walks;

const FOUNDERS: u8 = 4;

fn authority() -> SimulatedAuthority {
    SimulatedAuthority::new([9; 32])
}

fn state() -> ClusterState {
    state_of(1, |_| {})
}

fn peers(count: u8) -> impl Iterator<Item = PeerId> {
    (1..=count).map(|number| PeerId([number; 32]))
}

/// A network of this many clusters.
fn network_of(clusters: u8, change: impl FnOnce(&mut Genesis)) -> Network {
    let parameters = Parameters {
        g_min: FOUNDERS,
        g_max: FOUNDERS,
        n: 8,
        k: 4,
        ..Parameters::for_peers(16)
    };
    let mut genesis = Genesis {
        publishers: Vec::new(),
        ..genesis(peers(FOUNDERS * clusters), parameters)
    };
    change(&mut genesis);
    genesis.found().unwrap()
}

/// The state of the first of this many clusters.
fn state_of(clusters: u8, change: impl FnOnce(&mut Genesis)) -> ClusterState {
    let network = network_of(clusters, change);
    ClusterState::founding(&network, &network.clusters()[0], Arc::new(authority()))
}

fn said(state: &ClusterState, by: u8, log_entry: LogEntry) -> Vec<u8> {
    let signer = authority().signer(PeerId([by; 32]));
    let (cluster, epoch) = (state.shared.cluster, state.shared.epoch);
    let number = state.last_said_by(signer.id()) + 1;
    let said = Said::sign(
        state.constants.network,
        &signer,
        cluster,
        epoch,
        number,
        log_entry,
    );
    wire::encode(&ClusterCommand::Said(Box::new(said)))
}

fn card(state: &ClusterState, number: u8) -> Card {
    let signer = authority().signer(PeerId([number; 32]));
    let secret = SecretKey::derive(&signer.id().0, state.constants.network);
    let addresses = vec!["here".to_owned()];
    Card::sign(state.constants.network, &signer, &secret, addresses, 1)
}

fn answer(state: &mut ClusterState, command: &[u8]) -> Answer {
    Answer::decode(&state.execute(1, command)).unwrap()
}

/// Executes a command; an error says why it is void.
fn execute(state: &mut ClusterState, command: &[u8]) -> Result<(), Void> {
    match answer(state, command) {
        Answer::Void(_, why) => Err(why),
        _ => Ok(()),
    }
}

/// Has a member say something; an error says why it is void.
fn say(state: &mut ClusterState, by: u8, log_entry: LogEntry) -> Result<(), Void> {
    let command = said(state, by, log_entry);
    execute(state, &command)
}

/// A vote to end the epoch.
fn end_epoch(unix_ms: u64) -> LogEntry {
    LogEntry::EndEpoch {
        heads: Vec::new(),
        unix_ms,
    }
}

/// The next epoch begins.
fn begin_next(state: &mut ClusterState) {
    let config = state.next_configs().remove(0);
    let epoch = config.found(state.constants.network, Default::default());
    state.begin(&epoch.unwrap());
}

#[test]
fn the_largest_context_fits_an_epoch() {
    let mut state = state();
    state.shared.heads = (0..64).map(|stream| (stream, u64::MAX - 1)).collect();
    let lost = (1..=FOUNDERS).map(|number| (PeerId([number; 32]), [7; 16]));
    state.shared.lost = lost.collect();
    let config = state.next_configs().remove(0);
    assert!(
        config
            .found(state.constants.network, Default::default())
            .is_ok()
    );
}

#[test]
fn motions_are_bounded_and_say_why_they_are_void() {
    let mut state = state();
    for number in 10..14 {
        let add = LogEntry::Wants(Motion::Add(Box::new(card(&state, number))));
        let command = said(&state, 1, add);
        assert!(matches!(answer(&mut state, &command), Answer::Entered(_)));
        assert_eq!(execute(&mut state, &command), Err(Void::Already));
    }
    let mut void = |log_entry| say(&mut state, 1, log_entry).err();
    let fifth = Motion::Remove(PeerId([2; 32]));
    assert_eq!(void(LogEntry::Wants(fifth)), Some(Void::Busy));
    let stranger = Motion::Remove(PeerId([77; 32]));
    assert_eq!(void(LogEntry::Wants(stranger)), Some(Void::Already));
    assert_eq!(void(end_epoch(0)), Some(Void::NoReason));
    let mut forged = card(&self::state(), 20);
    forged.addresses.push("elsewhere".into());
    let add = LogEntry::Wants(Motion::Add(Box::new(forged)));
    assert_eq!(void(add), Some(Void::Card));
}

#[test]
fn a_new_epoch_drops_motions_that_are_done_or_have_no_votes_left() {
    let mut state = state();
    let peer = |number| PeerId([number; 32]);
    let remove = |number| Motion::Remove(peer(number));
    let add = Motion::Add(Box::new(card(&state, 10)));
    for (by, motion) in [(1, remove(2)), (1, remove(3)), (1, add), (3, remove(4))] {
        let command = said(&state, by, LogEntry::Wants(motion));
        assert!(matches!(answer(&mut state, &command), Answer::Entered(_)));
    }
    state.forget_motions(&[peer(1), peer(2), peer(4), peer(10)]);
    assert_eq!(state.shared.motions.len(), 1);
    let again = say(&mut state, 1, LogEntry::Wants(remove(2)));
    assert_eq!(again, Err(Void::Already));
}

/// Makes members contribute to the beacon until nothing is due, or its dealings are fixed.
fn draw(state: &mut ClusterState, until_fixed: bool) {
    for id in state.shared.members.clone() {
        if until_fixed && state.is_fixed() {
            return;
        }
        let secret = SecretKey::derive(&id.0, state.constants.network);
        if let Some(due) = state.contribution(id, &secret) {
            let _ = say(state, id.0[0], LogEntry::Beacon(Box::new(due)));
        }
    }
}

fn want(state: &mut ClusterState, motion: &Motion) {
    for by in 1..=2 {
        let command = said(state, by, LogEntry::Wants(motion.clone()));
        assert!(matches!(answer(state, &command), Answer::Entered(_)));
    }
}

#[test]
fn members_do_not_change_once_the_beacon_is_fixed() {
    let mut state = state();
    walks::show_keys(&mut state);
    want(&mut state, &Motion::Remove(PeerId([4; 32])));
    draw(&mut state, true);
    assert!(state.is_fixed() && !state.can_deal());
    let late = card(&state, 30);
    want(&mut state, &Motion::Add(Box::new(late.clone())));
    for by in 1..=2 {
        let command = said(&state, by, end_epoch(0));
        assert_eq!(answer(&mut state, &command), Answer::Noted);
    }
    // Enough members voted to end the epoch, but its slots cannot be dealt yet.
    assert!(state.successors().is_empty());
    draw(&mut state, false);
    let config = state.successors().pop().unwrap();
    assert!(config.members.iter().copied().eq(peers(3)));
    let epoch = config
        .found(state.constants.network, Default::default())
        .unwrap();
    state.begin(&epoch);
    // Votes that came too late count in the epoch after.
    assert!(state.has_reason_to_end() && state.shared.joining.contains_key(&late.peer));
}

/// It reports the loss every second, and several other members submit that.
#[test]
fn one_epoch_names_a_member_that_lost_its_store() {
    let mut state = state();
    let lost = LogEntry::Lost { nonce: [7; 16] };
    let first = said(&state, 4, lost.clone());
    assert!(matches!(answer(&mut state, &first), Answer::Entered(_)));
    let again = said(&state, 4, lost.clone());
    let late = said(&state, 3, LogEntry::Lost { nonce: [8; 16] });
    assert!(matches!(answer(&mut state, &again), Answer::Void(..)));
    for by in 1..=2 {
        let turn = said(&state, by, end_epoch(0));
        assert_eq!(answer(&mut state, &turn), Answer::Noted);
    }
    let config = state.successors().pop().unwrap();
    let context = Context::of(&config, state.constants.numbers).unwrap();
    assert_eq!(context.back, [(PeerId([4; 32]), [7; 16])]);
    let epoch = config.found(state.constants.network, Default::default());
    let before = state.clone();
    state.begin(&epoch.unwrap());
    // A statement from the epoch before, under a number of its own, comes only now.
    let more = said(&before, 4, lost);
    for command in [more, late] {
        assert_eq!(execute(&mut state, &command), Err(Void::Stale));
    }
    assert!(!state.has_reason_to_end());
    // A report that was too late for that epoch is repeated in this one.
    let heard = said(&state, 3, LogEntry::Lost { nonce: [8; 16] });
    assert!(matches!(answer(&mut state, &heard), Answer::Entered(_)));
}

proptest! {
    #[test]
    fn no_command_breaks_the_state(
        bytes in proptest::collection::vec(any::<u8>(), 0..300),
        at in any::<prop::sample::Index>(), with: u8, by in 1u8..6,
    ) {
        let mut state = state();
        let before = state.shared.members.clone();
        prop_assert!(matches!(answer(&mut state, &bytes), Answer::Void(..)));
        let log_entries = [
            LogEntry::Lost { nonce: [3; 16] },
            LogEntry::Key(SecretKey::derive(&[by; 32], state.constants.network)
                .register(state.constants.network, PeerId([by; 32]))),
            LogEntry::Wants(Motion::Add(Box::new(card(&state, 30)))),
        ];
        for log_entry in log_entries {
            let mut command = said(&state, by, log_entry);
            let place = at.index(command.len());
            let changed = std::mem::replace(&mut command[place], with) != with;
            let answered = answer(&mut state, &command);
            // A command that was altered in transit never counts as a member's statement.
            prop_assert!(!changed || matches!(answered, Answer::Void(..)), "{:?}", answered);
        }
        prop_assert_eq!(&state.shared.members, &before);
        let _ = Context::of(&EpochConfig { context: bytes.clone().into(), ..state.next_configs().remove(0) }, state.constants.numbers);
        let _ = hamlet_consensus::wire::decode::<Vec<EpochProof>>(&bytes);
        let mut restored = self::state();
        prop_assert!(restored.restore(&state.snapshot()).is_ok());
        prop_assert_eq!(restored.snapshot(), state.snapshot());
    }
}
