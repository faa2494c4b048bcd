//! A network grows out of one cluster: clusters that become too large split, the cycles stay whole, and a stream plays on.

use crate::town::{Town, seconds};
use hamlet_overlay::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
    },
    cluster::Part,
    io::Input,
    network::cycle::Place,
};
use rand_chacha::ChaCha12Rng;
use rand_core::{Rng, SeedableRng};
use std::collections::{BTreeMap, BTreeSet};

const G_MIN: u8 = 4;
const G_MAX: u8 = 7;

/// A town of one cluster, where more and more want a place.
fn grown(newcomers: u8) -> (Town, Vec<PeerId>, Vec<PeerId>) {
    let mut town = Town::open(1, 4, |parameters| {
        (parameters.g_min, parameters.g_max, parameters.h) = (G_MIN, G_MAX, 2);
    });
    let mut all = Vec::new();
    town.stream();
    town.run_for(seconds(4));
    for number in 0..newcomers {
        let id = town.newcomer(100 + number, 0);
        town.input(id, Input::Subscribe(0));
        all.push(id);
        town.run_for(seconds(4));
    }
    town.run_for(seconds(30));
    let founders = town.founders();
    (town, founders, all)
}

/// The clusters in which peers are members: who, and where they lie on the cycles, which all members know alike.
fn clusters(town: &Town, all: &[PeerId]) -> BTreeMap<u64, (BTreeSet<PeerId>, Vec<Place>)> {
    let mut clusters = BTreeMap::new();
    for id in all {
        let Some(peer) = town.peers.get(id) else {
            continue;
        };
        let standing = peer.standing().unwrap();
        assert_eq!(
            standing.part,
            Part::Member,
            "{id:?} in {}",
            standing.cluster
        );
        let places = peer.state().unwrap().places().to_vec();
        let known = clusters.entry(standing.cluster);
        let (members, known) = known.or_insert_with(|| (BTreeSet::new(), places.clone()));
        assert_eq!(*known, places, "{id:?} in {}", standing.cluster);
        members.insert(*id);
    }
    clusters
}

fn assert_cycles_are_whole(clusters: &BTreeMap<u64, (BTreeSet<PeerId>, Vec<Place>)>) {
    for cycle in 0..2 {
        let place = |cluster: &u64| clusters[cluster].1[cycle];
        let first = *clusters.keys().next().unwrap();
        let mut seen = BTreeSet::new();
        let mut at = first;
        while seen.insert(at) {
            let after = place(&at).after;
            assert_eq!(
                place(&after).before,
                at,
                "cycle {cycle}: {after} comes after {at}"
            );
            at = after;
        }
        assert_eq!(seen.len(), clusters.len(), "cycle {cycle} visits {seen:?}");
    }
}

/// How many segments a peer missed between the first and the last that it played, and how many it played.
fn missed(town: &Town, id: PeerId) -> (u64, u64) {
    let played = town.course.played.get(&id).map_or(&[][..], |played| played);
    let (Some(first), Some(last)) = (played.first(), played.last()) else {
        panic!("{id:?} has played nothing");
    };
    let newest = town.now.since(Time::ZERO).as_millis() as u64 / 250;
    assert!(last + 20 > newest, "{id:?} stopped at {last} of {newest}");
    let count = played.len() as u64;
    (last - first + 1 - count, count)
}

#[test]
fn a_network_grows_out_of_one_cluster_while_a_stream_plays_on() {
    let (town, founders, newcomers) = grown(16);
    let all = [&founders[..], &newcomers].concat();
    let clusters = clusters(&town, &all);
    assert!(clusters.len() >= 3, "{} clusters", clusters.len());
    for (cluster, (members, _)) in &clusters {
        // Fewer than g_min are left where somebody had found a place elsewhere meanwhile.
        assert!(members.len() <= G_MAX.into(), "{cluster}: {members:?}");
    }
    assert_cycles_are_whole(&clusters);
    let source = town.source();
    for id in founders.into_iter().filter(|id| *id != source) {
        assert_eq!(missed(&town, id).0, 0, "{id:?} was a member all the time");
    }
    let (missed, played) = newcomers
        .iter()
        .map(|id| missed(&town, *id))
        .fold((0, 0), |(a, b), (missed, played)| (a + missed, b + played));
    assert!(
        missed * 50 <= played,
        "newcomers missed {missed} and played {played}"
    );
}

/// A town of one peer that others join faster than clusters come to rest, each knowing two of those who are there.
fn crowded(newcomers: u8) -> Town {
    let mut random = ChaCha12Rng::seed_from_u64(1);
    let mut town = Town::open(1, 1, |parameters| {
        (parameters.g_min, parameters.g_max) = (1, G_MAX);
    });
    for number in 0..newcomers {
        town.run_for(seconds(2));
        let mut known: Vec<PeerId> = town.peers.keys().copied().collect();
        let id = town.newcomer(100 + number, 0);
        for _ in 0..known.len().min(2) {
            let contact = known.swap_remove(random.next_u32() as usize % known.len());
            town.input(id, Input::Contact(contact));
        }
    }
    town
}

#[test]
fn whoever_comes_while_clusters_split_finds_a_place() {
    let mut town = crowded(15);
    town.run_for(seconds(40));
    let all: Vec<PeerId> = town.peers.keys().copied().collect();
    assert!(clusters(&town, &all).len() >= 2);
}

/// A town of seven that somebody joins, so that it splits: who came, once it is with the cluster that began.
fn split_by(number: u8) -> Option<(Town, PeerId)> {
    let mut town = Town::open(1, G_MAX, |parameters| {
        (parameters.g_min, parameters.h) = (G_MIN, 2);
    });
    town.stream();
    let id = town.newcomer(number, 0);
    town.input(id, Input::Subscribe(0));
    for _ in 0..400 {
        town.run_for(Duration::from_millis(50));
        let standing = town.peers[&id].standing().unwrap();
        if standing.part == Part::Member {
            return (standing.cluster == 1).then_some((town, id));
        }
    }
    panic!("{id:?} finds no place");
}

#[test]
fn who_comes_as_a_cluster_splits_is_served_by_those_of_the_other_half_as_well() {
    let (mut town, id) = (100..120).find_map(split_by).unwrap();
    let state = town.peers[&id].state().unwrap();
    let cluster_members = state.members().to_vec();
    // The epoch before governs for two seconds more, and half of its members are enough.
    town.course.withheld = cluster_members
        .iter()
        .map(|cluster_member| (*cluster_member, id))
        .collect();
    let before = town.course.played[&id].len();
    town.run_for(Duration::from_millis(2_500));
    let played = town.course.played[&id].len() - before;
    assert!(played >= 6, "{played} of 10 segments");
}
