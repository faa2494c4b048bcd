//! A stream plays on without a gap while the clusters go from epoch to epoch, slots are dealt anew and members are replaced.

use crate::{
    subscriptions::reception,
    town::{Town, seconds},
};
use hamlet_consensus::Model;
use hamlet_overlay::{
    base::{identity::PeerId, time::Duration},
    cluster::{Part, command::Motion},
    io::{Input, Refusal},
    network::genesis::Parameters,
};
use std::collections::BTreeMap;

const CLUSTERS: u8 = 3;
const SIZE: u8 = 6;
const ROUNDS: u8 = 8;
/// The segments of a second.
const PER_SECOND: u64 = 4;

/// In every round one member of each cluster is replaced by a newcomer.
fn replace_members(model: Model) {
    let mut town = Town::new(CLUSTERS, SIZE, |parameters: &mut Parameters| {
        parameters.fault_model = model;
        parameters.epoch_ms = 2_000;
        // Shards enough for a cluster that misses a member for a while.
        parameters.k = parameters.n / 2;
    });
    let source = town.source();
    let mut members: Vec<Vec<PeerId>> = (0..CLUSTERS)
        .map(|cluster| town.cluster(cluster.into()))
        .collect();
    // Since which segment each is a member, and the one at which it was removed.
    let mut since: BTreeMap<PeerId, u64> = members.concat().iter().map(|id| (*id, 0)).collect();
    let mut until: BTreeMap<PeerId, u64> = BTreeMap::new();
    town.watch();
    town.run_for(seconds(1));
    let segment = |town: &Town| {
        town.now
            .since(hamlet_overlay::base::time::Time::ZERO)
            .as_millis() as u64
            / 250
            - 4
    };
    town.publish();
    town.run_for(seconds(5));
    for round in 0..ROUNDS {
        for cluster in 0..CLUSTERS {
            let newcomer = town.newcomer(100 + round * CLUSTERS + cluster, cluster.into());
            town.input(newcomer, Input::Subscribe(0));
            let inside = &mut members[usize::from(cluster)];
            let place = inside.iter().position(|id| *id != source).unwrap();
            let leaver = inside.remove(place);
            let supporters = inside.clone();
            inside.push(newcomer);
            let add = Motion::Add(Box::new(town.card(newcomer)));
            town.want(&supporters, &add);
            town.want(&supporters, &Motion::Remove(leaver));
            until.insert(leaver, segment(&town));
        }
        town.run_for(seconds(6));
        for id in until.keys() {
            town.input(*id, Input::Unsubscribe(0));
        }
        for id in members.iter().filter_map(|inside| inside.last()) {
            since.insert(*id, segment(&town));
        }
    }
    town.run_for(seconds(4));
    let end = segment(&town) - 2 * PER_SECOND;
    // Only those that were removed ask in vain, and only for a moment.
    let refused = (town.peers.values()).map(|peer| peer.report().refused);
    let not_owed: u64 = refused
        .filter_map(|refused| refused.get(&Refusal::NotOwed).copied())
        .sum();
    assert!(
        not_owed <= 2 * u64::from(CLUSTERS * ROUNDS),
        "{not_owed} messages were not owed"
    );
    for (cluster, inside) in members.iter().enumerate() {
        let logs: Vec<_> = inside.iter().map(|id| town.log(*id)).collect();
        assert!(logs.iter().all(|log| *log == logs[0]), "cluster {cluster}");
        for id in inside {
            let standing = town.peers[id].standing().unwrap();
            assert_eq!(standing.part, Part::Member, "{id:?}");
            assert!(standing.epoch >= u64::from(ROUNDS) / 2, "{standing:?}");
        }
        let view = |id: &PeerId| town.peers[id].view().newest().clone();
        assert!(inside.iter().all(|id| view(id) == view(&inside[0])));
    }
    for (id, first) in since {
        let last = until.get(&id).copied().unwrap_or(end);
        let played = town.course.played.get(&id).cloned().unwrap_or_default();
        // Newcomers begin within the six seconds that a round takes.
        let began = played.first().copied().unwrap_or(u64::MAX);
        assert!(began <= first, "{id:?} began at {began}, not {first}");
        let played = played.into_iter().filter(|segment| *segment < last);
        let expected: Vec<u64> = (began..last).collect();
        assert_eq!(played.collect::<Vec<u64>>(), expected, "{id:?}");
    }
}

#[test]
fn a_root_that_is_removed_from_a_closed_network_gets_no_further_shard() {
    let mut town = Town::new(1, SIZE, |_| {});
    town.stream();
    town.run_for(seconds(5));
    let mut members = town.cluster(0);
    let place = members.iter().position(|id| *id != town.source()).unwrap();
    let removed = members.remove(place);
    assert!(reception(&town, removed).root_shards > 0);
    town.want(&members, &Motion::Remove(removed));
    for _ in 0..30 {
        if town.peers[&town.source()]
            .view()
            .newest()
            .cluster_of(removed)
            .is_some()
        {
            town.run_for(seconds(1));
        }
    }
    // A root is none any more once it has got no shard for 10 s.
    town.run_for(seconds(12));
    let after = reception(&town, removed);
    assert_eq!(
        (after.root_shards, after.subscribed_shards),
        (0, 0),
        "{after:?}"
    );
    assert!(after.last_decoded > Some(seconds(11)), "{after:?}");
}

#[test]
fn no_segment_is_lost_while_members_are_replaced() {
    replace_members(Model::PartialSynchrony);
}

#[test]
fn no_segment_is_lost_while_members_are_replaced_under_synchrony() {
    replace_members(Model::Synchrony {
        bound: Duration::from_millis(200),
    });
}

/// Members measure how long an epoch has lasted from when they have begun it, so the first of them says first that it is to end.
#[test]
fn nobody_finds_an_epoch_long_enough_before_it_is() {
    const STEP: Duration = Duration::from_millis(20);
    let mut town = Town::new(1, SIZE, |parameters| parameters.epoch_ms = 2_000);
    let members = town.cluster(0);
    let newcomers = [100, 101, 102, 103].map(|number| town.newcomer(number, 0));
    let mut began = BTreeMap::new();
    for step in 0..2_000u16 {
        if step.is_multiple_of(40) {
            // Somebody always comes or goes, and has to wait for the epoch after the next if it is too late for that.
            let newcomer = newcomers[usize::from(step / 40) % newcomers.len()];
            let is_member = town.peers[&members[0]]
                .state()
                .unwrap()
                .members()
                .contains(&newcomer);
            let motion = match is_member {
                true => Motion::Remove(newcomer),
                false => Motion::Add(Box::new(town.card(newcomer))),
            };
            town.want(&members, &motion);
        }
        town.run_for(STEP);
        let now = town.now;
        for state in members.iter().filter_map(|id| town.peers[id].state()) {
            let lasted = now.since(*began.entry(state.epoch()).or_insert(now));
            let is_early = lasted + STEP < seconds(2);
            let turned = members.iter().filter(|id| state.has_said_epoch_end(**id));
            assert!(!is_early || turned.count() == 0, "after {lasted:?}");
        }
    }
    assert!(began.len() > 4, "{} epochs", began.len());
}
