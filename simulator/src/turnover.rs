//! One cluster whose members change again and again, in virtual time, while nothing goes wrong but that some are silent:
//! for figures. Links have one fixed delay; signatures are cheap, but as long as real ones.

use crate::torture::reconfiguration::society;
use hamlet_consensus::{
    Epoch, FaultModel, Message, Settings, Terms,
    hash::Hash,
    member::MemberSet,
    reconfiguration::{EpochManager, Input, Parcel, Stored, Transfer},
    test_kit::{CheapKeys, Course, World},
    time::Time,
    vote::Vote,
};
use society::{ClusterCommand, Fate, Society};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// Bytes before each message between members: the epoch's name.
const TAG_BYTES: u64 = 8;

const CLUSTER: Hash = Hash([2; 32]);

/// The members, links and settings of a cluster.
#[derive(Clone, Copy, Debug)]
pub struct Setup {
    /// How many members there are at any time.
    pub members: u8,
    /// How many of them say nothing, and stay.
    pub silent: u8,
    /// How many of the others are replaced in each epoch, by peers that are no members.
    pub replaced: u8,
    /// The delay of every link.
    pub link: Duration,
    /// How long an epoch lasts at least: the next change is wanted no earlier.
    pub epoch: Duration,
    /// The settings of replicas.
    pub settings: Settings,
}

/// The cost of changing the members, and how long it took.
#[derive(Clone, Debug, Default)]
pub struct Turnover {
    /// How many epochs began.
    pub epochs: u64,
    /// Virtual time in sum.
    pub elapsed: Duration,
    /// From wanting a change until every honest member of the next epoch had begun, on average and at most.
    pub change_mean: Duration,
    /// See above.
    pub change_max: Duration,
    /// The same for the first newcomer that had begun, on average.
    pub newcomer_mean: Duration,
    /// Bytes that an honest member sent per second, on average.
    pub sent_bytes_per_s: f64,
    /// The same, by what was sent.
    pub by_message: BTreeMap<&'static str, f64>,
}

/// Links with one delay, and what went over them.
struct Links {
    link: Duration,
    sent_bytes: BTreeMap<&'static str, u64>,
}

impl Course<EpochManager<Society>> for Links {
    fn carry(
        &mut self,
        _now: Time,
        _from: usize,
        _to: usize,
        _parcel: &Parcel,
    ) -> Option<Duration> {
        Some(self.link)
    }

    fn said(&mut self, _from: usize, to: MemberSet, parcel: &Parcel) {
        let bytes = match parcel {
            Parcel::Agreement(_, message) => TAG_BYTES + message.encode().len() as u64,
            Parcel::Transfer(transfer) => transfer.encode().len() as u64,
        };
        *self.sent_bytes.entry(kind(parcel)).or_default() += bytes * to.len() as u64;
    }
}

/// Changes members this many times.
///
/// # Panics
/// If the setup is impossible: more silent members than may be faulty, or more than 64 members.
pub fn run(setup: Setup, changes: u64) -> Turnover {
    let faults = FaultModel::PartialSynchrony.faults(setup.members.into());
    assert!(usize::from(setup.silent) <= faults, "too many are silent");
    let mut world = found(setup);
    let mut figures = Turnover::default();
    let (mut sum, mut newcomers) = (Duration::ZERO, Duration::ZERO);
    let mut members: Vec<u8> = (0..setup.members).collect();
    let mut spare: Vec<u8> = (setup.members..setup.members + setup.replaced).collect();
    // The silent ones come first, and are not in the world.
    let place = |peer: u8| usize::from(peer - setup.silent);
    for number in 0..changes {
        let wanted_at = world.now();
        let silent = usize::from(setup.silent);
        let newest = spare.clone();
        spare = (members.splice(silent..silent + spare.len(), [])).collect();
        members.extend(&newest);
        let command = ClusterCommand::Change(CLUSTER, number, members.clone(), Fate::Alone);
        // Any member that stays may want it.
        let command = Input::Submit(vec![command.encode()]);
        world.input(place(members[silent]), command);
        let has_begun = |world: &World<_, _>, peer: &u8| {
            let peer: &EpochManager<Society> = world.machine(place(*peer));
            let replica = peer.replica();
            replica.is_some_and(|replica| replica.epoch().number() > number)
        };
        let timeout = Duration::from_secs(3600);
        let begun = world.pass_until(timeout, |world| {
            newest.iter().any(|peer| has_begun(world, peer))
        });
        newcomers += world.now().since(wanted_at);
        let all = world.pass_until(timeout, |world| {
            members[silent..].iter().all(|peer| has_begun(world, peer))
        });
        assert!(begun && all, "the members do not change");
        let took = world.now().since(wanted_at);
        sum += took;
        figures.change_max = figures.change_max.max(took);
        let rest = (wanted_at + setup.epoch).since(world.now());
        world.pass_until(rest, |world| world.now() >= wanted_at + setup.epoch);
    }
    let honest = f64::from(setup.members - setup.silent);
    let elapsed = world.now().since(Time::ZERO);
    let share = 1.0 / honest / elapsed.as_secs_f64().max(1e-9);
    let by_message: BTreeMap<&'static str, f64> = (world.course.sent_bytes.iter())
        .map(|(kind, bytes)| (*kind, *bytes as f64 * share))
        .collect();
    Turnover {
        epochs: changes,
        elapsed,
        change_mean: sum / changes.max(1) as u32,
        newcomer_mean: newcomers / changes.max(1) as u32,
        sent_bytes_per_s: by_message.values().sum(),
        by_message,
        ..figures
    }
}

/// A cluster that begins, and the peers that are to come.
fn found(setup: Setup) -> World<EpochManager<Society>, Links> {
    let keys = CheapKeys::new(1);
    let members = (0..setup.members).map(CheapKeys::id).collect();
    let epoch = Epoch::new(Hash([1; 32]), CLUSTER, 0, Terms::default(), members);
    let epoch = Arc::new(epoch.unwrap_or_else(|error| panic!("impossible: {error}")));
    let start = |peer: u8| {
        let (epoch, signer) = (epoch.clone(), Arc::new(keys.signer(peer)));
        let (society, stored) = (Society::new(&epoch, 0), Stored::default());
        let started =
            EpochManager::start(epoch, signer, society, setup.settings, &stored, Time::ZERO);
        (
            peer,
            started.unwrap_or_else(|error| panic!("cannot start: {error}")),
        )
    };
    let links = Links {
        link: setup.link,
        sent_bytes: BTreeMap::new(),
    };
    let peers = (setup.silent..setup.members + setup.replaced).map(start);
    World::new(peers, Arc::new(keys), links)
}

/// The kind of a parcel, in a word.
fn kind(parcel: &Parcel) -> &'static str {
    match parcel {
        Parcel::Agreement(_, message) => match &**message {
            Message::Vote(signed) => match signed.vote {
                Vote::Seal(_) => "seal_share",
                _ => "vote",
            },
            Message::Proposal(_) => "proposal",
            Message::Certificates(_) => "certificates",
            Message::Commands(_) => "commands",
            Message::Status(_) => "status",
            Message::RequestSeal(_) => "seal_request",
            _ => "catch_up",
        },
        Parcel::Transfer(transfer) => match transfer {
            Transfer::Transitions(_) | Transfer::Leap(..) => "handovers",
            Transfer::Established(..) => "established",
            Transfer::Follow(_) => "follow",
            _ => "state",
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_change_again_and_again_whether_or_not_some_are_silent() {
        for silent in [0, 3] {
            let setup = Setup {
                members: 10,
                silent,
                replaced: 2,
                link: Duration::from_millis(20),
                epoch: Duration::ZERO,
                settings: Settings::default(),
            };
            let figures = run(setup, 12);
            assert_eq!(figures.epochs, 12);
            assert!(figures.newcomer_mean <= figures.change_mean);
            let shortest = setup.link * 4;
            assert!(figures.change_mean >= shortest, "{figures:?}");
        }
    }
}
