//! One key has one place, however many peers are run with it.

use crate::town::{Town, seconds};
use hamlet_overlay::{base::identity::PeerId, io::Input};
use std::collections::BTreeSet;

const CLUSTERS: u8 = 4;
const SECONDS: usize = 80;

fn town() -> Town {
    let mut town = Town::open(CLUSTERS, 5, |parameters| parameters.lease_ms = None);
    town.stream();
    town.run_for(seconds(2));
    town
}

/// The clusters of which a key is a member, as their founders know.
fn places_of(town: &Town, peer: PeerId) -> BTreeSet<u64> {
    let states = town.founders().into_iter();
    let states = states.filter_map(|id| town.peers[&id].state().map(|state| (id, state)));
    let names = states.filter(|(_, state)| state.members().contains(&peer));
    let clusters = names.map(|(id, _)| town.peers[&id].standing().unwrap().cluster);
    clusters.collect()
}

#[test]
fn a_key_that_walks_to_several_clusters_is_left_with_one_place() {
    let mut town = town();
    let adversary = town.newcomer(100, 0);
    let doubles: Vec<PeerId> = (1..CLUSTERS)
        .map(|cluster| town.double(adversary, cluster.into()))
        .collect();
    for id in doubles.into_iter().chain([adversary]) {
        town.input(id, Input::Subscribe(0));
    }
    let mut places = Vec::new();
    for _ in 0..SECONDS {
        town.run_for(seconds(1));
        places.push(places_of(&town, adversary));
    }
    let most = places.iter().map(BTreeSet::len).max();
    assert!(most > Some(1), "it never had two places: {places:?}");
    // Where it is seen to have come elsewhere, decisions and epochs pass until it is gone.
    let held: usize = places.iter().map(BTreeSet::len).sum();
    assert!(held < SECONDS * 3 / 2, "{held} in {SECONDS} s: {places:?}");
}
