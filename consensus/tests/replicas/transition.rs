//! Mistakes that other engines made when members change, each with a test; and the commands that members take along.

use crate::common::{KEYS, One, certificate, epoch, signer};
use hamlet_consensus::{
    Epoch, Message, Model, Settings,
    certificate::Claim,
    command::Command,
    member::MemberSet,
    reconfiguration::{EpochManager, Input, Parcel, Stored},
    test_kit::{Course, Notes, World},
    time::Time,
    vote::Vote,
};
use std::{sync::Arc, time::Duration};

/// Links of ten milliseconds.
struct Links {
    /// Whether a message from one peer to another is lost.
    lose: fn(usize, usize) -> bool,
    /// Members that were sent the end of their epoch within it.
    told_end: MemberSet,
}

impl Course<EpochManager<Notes>> for Links {
    fn carry(&mut self, _: Time, from: usize, to: usize, _: &Parcel) -> Option<Duration> {
        (!(self.lose)(from, to)).then_some(Duration::from_millis(10))
    }

    fn said(&mut self, _from: usize, to: MemberSet, parcel: &Parcel) {
        if tells_end(parcel) {
            self.told_end = self.told_end.union(to);
        }
    }
}

type Peers = World<EpochManager<Notes>, Links>;

/// `count` peers, the first of which are the founders. They need no disks.
fn peers(count: u8, founding: Arc<Epoch>) -> Peers {
    let start = |peer| {
        let (founding, notes) = (founding.clone(), Notes::of(&founding));
        let (settings, stored) = (Settings::default(), Stored::default());
        let epochs =
            EpochManager::start(founding, signer(peer), notes, settings, &stored, Time::ZERO);
        (peer, epochs.unwrap())
    };
    let links = Links {
        lose: |_, _| false,
        told_end: MemberSet::EMPTY,
    };
    World::new((0..count).map(start), Arc::new(KEYS), links)
}

fn submit(world: &mut Peers, peer: usize, commands: &[&'static [u8]]) {
    let commands = commands.iter().map(|command| (*command).into()).collect();
    world.input(peer, Input::Submit(commands));
}

/// A peer's epoch, and its notes.
fn state(world: &Peers, peer: usize) -> Option<(u64, &[u8])> {
    let replica = world.machine(peer).replica()?;
    Some((replica.epoch().number(), &replica.application().text))
}

fn tells_end(parcel: &Parcel) -> bool {
    let Parcel::Agreement(_, message) = parcel else {
        return false;
    };
    let ends = |claim| matches!(claim, Claim::Sealed(seal) if seal.successors.is_some());
    matches!(&**message, Message::Certificates(all) if all.iter().any(|one| ends(one.claim)))
}

/// hotstuff_rs 25: an old member leaves early and the rest lack a quorum, or newcomers ask only old members. Here old
/// members serve until a certificate shows that a quorum has begun, and newcomers ask both.
#[test]
fn old_members_serve_until_a_quorum_of_the_new_has_begun() {
    let mut world = peers(8, epoch(0));
    submit(&mut world, 0, &[b"a"]);
    world.pass(Duration::from_secs(2));
    // Only member 4 of the new ones hears anything.
    world.course.lose = |_, to| to > 4;
    submit(&mut world, 1, &[b">\x04\x05\x06\x07"]);
    world.pass(Duration::from_secs(120));
    assert_eq!(state(&world, 4), Some((1, &b"a"[..])));
    for old in 0..4 {
        assert!(world.machine(old).is_retiring(), "{old} has left");
    }
    // Member 7 hears nobody of the old epoch.
    world.course.lose = |from, to| to == 7 && from < 4;
    world.pass(Duration::from_secs(120));
    for new in 4..8 {
        assert_eq!(state(&world, new), Some((1, &b"a"[..])), "member {new}");
    }
    for old in 0..4 {
        assert!(!world.machine(old).is_retiring(), "{old} stays for ever");
        assert_eq!(state(&world, old), None);
    }
    submit(&mut world, 5, &[b"b"]);
    world.pass(Duration::from_secs(5));
    assert_eq!(state(&world, 7), Some((1, &b"ab"[..])));
}

/// hotstuff_rs 28: the record of a pending change is deleted at its commit, and valid blocks after it fail. Here these
/// blocks are valid and void at every member, and their commands run once, in the next epoch.
#[test]
fn commands_after_a_change_run_once_in_the_next_epoch() {
    let mut world = peers(5, epoch(0));
    submit(&mut world, 0, &[b"a", b">\x00\x01\x02\x04", b"b"]);
    submit(&mut world, 1, &[b"c"]);
    submit(&mut world, 2, &[b"d"]);
    world.pass(Duration::from_secs(60));
    let (number, notes) = state(&world, 0).unwrap();
    assert_eq!(number, 1);
    let mut sorted = notes.to_vec();
    sorted.sort_unstable();
    assert_eq!(sorted, b"abcd");
    for member in [1, 2, 4] {
        assert_eq!(state(&world, member), state(&world, 0));
    }
    assert_eq!(state(&world, 3), None, "put out");
}

/// An honest member that is behind would be alone in the old epoch with the Byzantine members, who make a quorum with it. So
/// members tell it the end before they leave, and stay for 2Δ.
#[test]
fn under_synchrony_who_leaves_tells_the_end_and_stays_for_twice_the_bound() {
    let bound = Duration::from_secs(1);
    let mut config = epoch(0).config().clone();
    config.terms.model = Model::Synchrony { bound };
    let founding = config.found(epoch(0).network(), epoch(0).start());
    let mut world = peers(5, Arc::new(founding.unwrap()));
    submit(&mut world, 0, &[b"a"]);
    world.pass(bound * 4);
    world.course.lose = |_, to| to == 3;
    submit(&mut world, 0, &[b">\x00\x01\x02\x04"]);
    let step = Duration::from_millis(10);
    while state(&world, 0).is_none_or(|(number, _)| number == 0) {
        world.pass(step);
    }
    world.pass(bound * 2 - step);
    assert!(world.course.told_end.contains(3));
    for old in 0..3 {
        assert_eq!(state(&world, old), Some((1, &b"a"[..])));
        assert!(world.machine(old).is_retiring(), "{old} has left");
    }
    world.pass(bound * 4);
    assert!((0..3).all(|old| !world.machine(old).is_retiring()));
}

/// In hotstuff_rs and others a newcomer follows every change since the founding. Here it leaps from one epoch to a
/// later one that enough members vouch for, until none of the first is left.
#[test]
fn a_newcomer_leaps_over_many_epochs() {
    let mut world = peers(9, epoch(0));
    world.course.lose = |_, to| to == 8;
    let changes: [&[u8]; 5] = [
        b">\x00\x01\x02\x03",
        b">\x01\x02\x03\x04",
        b">\x02\x03\x04\x05",
        b">\x03\x04\x05\x06",
        b">\x04\x05\x06\x07",
    ];
    for (first, change) in changes.into_iter().enumerate() {
        for _ in 0..20 {
            let member = (0..8).find(|peer| world.machine(*peer).replica().is_some());
            submit(&mut world, member.unwrap_or(first), &[change]);
            world.pass(Duration::from_secs(1));
        }
    }
    assert_eq!(state(&world, 7).map(|(number, _)| number), Some(100));
    world.course.lose = |_, _| false;
    submit(&mut world, 4, &[b">\x04\x05\x06\x07\x08"]);
    world.pass(Duration::from_secs(20));
    assert_eq!(state(&world, 8).map(|(number, _)| number), Some(101));
    let known = world.machine(8).chain().configs().count();
    assert!(known < 60, "it followed {known} epochs");
}

fn command(text: &'static [u8]) -> Command {
    Command {
        expires: 200,
        payload: text.into(),
    }
}

/// Otherwise another member's command could run in both clusters after a split.
#[test]
fn a_leader_that_restarts_does_not_take_others_commands_for_its_own() {
    let mut leader = One::start(1);
    leader.hear(2, Message::Commands(vec![command(b"another's")]));
    let [Vote::Notarize(block)] = leader.votes()[..] else {
        panic!("no proposal");
    };
    let mut leader = leader.restart();
    let notarized = certificate(Claim::Notarized(block), &[0, 2, 3], &epoch(0));
    leader.hear(2, Message::Certificates(vec![notarized]));
    assert_eq!(leader.replica.take_left_over(), []);
}

/// Others know a member's commands from the last epoch, and can send them first in the next.
#[test]
fn a_command_stays_its_members_own_even_if_another_sends_it_first() {
    let own = command(b"own");
    let mut member = One::start(0);
    member.hear(3, Message::Commands(vec![own.clone()]));
    member.input(hamlet_consensus::Input::Carry(vec![own.clone()]));
    assert_eq!(member.replica.take_left_over(), [own]);
}
