//! The rules that members execute rise once enough programs can, and clusters split for ever.

use crate::town::{Town, seconds};
use hamlet_overlay::{
    base::{identity::PeerId, time::Duration},
    cluster::{Agreed, Part},
    io::Input,
    network::{
        admission::Admission,
        lineage::{NEWEST_PROTOCOL, ProtocolVersion},
    },
    peer::Peer,
};

/// The protocol versions of members' clusters, as far as they take part.
fn rules(town: &Town, members: &[PeerId]) -> Vec<Option<ProtocolVersion>> {
    let rules = |id: &PeerId| Some(town.peers[id].state()?.rules());
    members.iter().map(rules).collect()
}

/// Replaces the programs of some by newer ones, on the same disks.
fn upgrade(town: &mut Town, members: &[PeerId], to: ProtocolVersion) {
    for id in members {
        town.kill(*id);
        town.executes.insert(*id, to);
        town.start(*id);
        town.run_for(seconds(2));
    }
}

#[test]
fn the_version_rises_once_a_quorum_of_every_cluster_around_can_execute_it() {
    const NEXT: ProtocolVersion = NEWEST_PROTOCOL + 1;
    let mut town = Town::under(NEWEST_PROTOCOL, 2, 4, Admission::Closed, |parameters| {
        parameters.epoch_ms = 1_000;
    });
    let [here, there] = [0, 1].map(|number| town.cluster(number));
    town.run_for(seconds(5));
    upgrade(&mut town, &here, NEXT);
    upgrade(&mut town, &there[..2], NEXT);
    town.run_for(seconds(20));
    let all = [&here[..], &there].concat();
    assert_eq!(
        rules(&town, &all),
        [Some(NEWEST_PROTOCOL); 8],
        "two of four are no quorum"
    );
    upgrade(&mut town, &there[2..3], NEXT);
    town.run_for(seconds(20));
    assert_eq!(rules(&town, &all[..7]), [Some(NEXT); 7]);
    // The last one is put out of action until its program is replaced.
    let last = there[3];
    assert!(town.course.agreed[&last].contains(&Agreed::Outdated(NEXT)));
    assert_eq!(rules(&town, &[last]), [None]);
    upgrade(&mut town, &[last], NEXT);
    town.run_for(seconds(20));
    assert_eq!(rules(&town, &[last]), [Some(NEXT)]);
    assert_eq!(town.peers[&last].standing().unwrap().part, Part::Member);
}

#[test]
fn a_member_that_was_away_follows_its_cluster_to_newer_rules() {
    let mut town = Town::under(NEWEST_PROTOCOL, 1, 4, Admission::Closed, |parameters| {
        parameters.epoch_ms = 1_000;
    });
    let members = town.cluster(0);
    town.kill(members[3]);
    upgrade(&mut town, &members[..3], NEWEST_PROTOCOL + 1);
    town.run_for(seconds(20));
    assert_eq!(rules(&town, &members[..3]), [Some(NEWEST_PROTOCOL + 1); 3]);
    town.executes.insert(members[3], NEWEST_PROTOCOL + 1);
    town.start(members[3]);
    town.run_for(seconds(20));
    assert_eq!(rules(&town, &members), [Some(NEWEST_PROTOCOL + 1); 4]);
}

/// A peer that is a member of a cluster which has split off, with those who are there.
fn members_of_newest(town: &Town) -> (u64, Vec<PeerId>) {
    let standing = |(id, peer): (&PeerId, &Peer)| Some((*id, peer.standing()?));
    let all: Vec<_> = town.peers.iter().filter_map(standing).collect();
    let members = all.iter().filter(|(_, one)| one.part == Part::Member);
    let newest = members.clone().map(|(_, one)| one.cluster).max();
    let newest = newest.unwrap_or_default();
    let there = members.filter(|(_, one)| one.cluster == newest);
    (newest, there.map(|(id, _)| *id).collect())
}

/// Lets peers join through this one until a cluster splits off, and stops all others: whoever comes next has to find the way there.
fn split_off(town: &mut Town, through: PeerId, strangers: &mut u64) -> PeerId {
    let (before, _) = members_of_newest(town);
    for _ in 0..300 {
        let (cluster, members) = members_of_newest(town);
        if cluster > before && members.len() >= 4 {
            let others = town.peers.keys().filter(|id| !members.contains(id));
            for id in others.copied().collect::<Vec<_>>() {
                town.kill(id);
            }
            return members[0];
        }
        if town.peers.len() < 8 {
            *strangers += 1;
            let id = town.stranger(*strangers);
            town.input(id, Input::Contact(through));
        }
        town.run_for(seconds(1));
    }
    panic!("cluster {before} does not split");
}

/// How long a peer that knows one other takes to follow a cluster after this many splits in a row, and to become a member there.
fn joins_after(splits: u64) -> (Duration, Duration) {
    let mut town = Town::under(1, 1, 4, Admission::Open, |parameters| {
        (parameters.epoch_ms, parameters.silence_ms) = (1_000, Some(5_000));
        (parameters.g_min, parameters.g_max) = (4, 7);
        (parameters.n, parameters.k) = (16, 6);
    });
    town.run_for(seconds(2));
    let (mut known, mut strangers) = (town.founders()[0], 0);
    for _ in 0..splits {
        known = split_off(&mut town, known, &mut strangers);
    }
    let came = town.now;
    let (cluster, _) = members_of_newest(&town);
    let id = town.stranger(u64::MAX);
    town.input(id, Input::Contact(known));
    let mut until = |done: fn(&Peer, u64) -> bool| {
        while !done(&town.peers[&id], cluster) {
            assert!(town.now < came + seconds(300), "after {splits} splits");
            town.run_for(Duration::from_millis(100));
        }
        town.now.since(came)
    };
    let follows = until(|peer, cluster| peer.view().newest().own.id == cluster);
    let joins = until(|peer, _| peer.standing().is_some_and(|one| one.part == Part::Member));
    // What is on its disk leads back there.
    town.kill(id);
    town.start(id);
    town.run_for(seconds(5));
    assert_eq!(town.peers[&id].standing().unwrap().part, Part::Member);
    (follows, joins)
}

#[test]
fn clusters_split_for_ever_and_whoever_comes_finds_the_way() {
    let (follows, _) = joins_after(10);
    assert!(follows < seconds(5), "{follows:?}");
}

/// What it takes after many more: `cargo test --release -p hamlet-overlay --test peers protocol_versions:: -- --ignored --nocapture`.
#[test]
#[ignore = "takes minutes, and prints figures"]
fn joining_after_many_splits() {
    for splits in [10, 50, 100, 200] {
        let (follows, joins) = joins_after(splits);
        println!(
            "{splits} splits in a row: follows after {follows:?}, is a member after {joins:?}"
        );
    }
}
