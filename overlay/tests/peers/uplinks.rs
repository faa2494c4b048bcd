//! Peers with weak uplinks, or without a direct connection, give less than others and play the stream as they do.

use crate::{
    subscriptions::{fewest_played, live, reception},
    town::{Town, seconds},
};
use hamlet_overlay::{
    base::identity::PeerId,
    io::{Class, Input},
    network::admission::Admission,
};

/// The bits of shards that a peer has sent.
pub fn shard_bits(town: &Town, id: PeerId) -> u64 {
    let sent = &town.peers[&id].report().sent_bytes;
    let classes = [Class::Live, Class::Pull, Class::Backlog];
    8 * classes
        .iter()
        .filter_map(|class| sent.get(class))
        .sum::<u64>()
}

pub fn viewers(town: &Town) -> Vec<PeerId> {
    let mut viewers = town.founders();
    viewers.retain(|id| *id != town.source());
    viewers
}

#[test]
fn members_with_slow_uplinks_shed_load_and_keep_their_places() {
    /// Half of the stream's rate.
    const UPLINK: u64 = 320_000;
    let mut town = live(1, 24, Admission::Open);
    let viewers = viewers(&town);
    let slow = &viewers[..10];
    for id in slow {
        town.peers.get_mut(id).unwrap().measure_uplink(Some(UPLINK));
    }
    town.run_for(seconds(5));
    let before: Vec<u64> = slow.iter().map(|id| shard_bits(&town, *id)).collect();
    assert!(fewest_played(&mut town, &viewers, 40) >= 159);
    for (id, before) in slow.iter().zip(before) {
        let rate = (shard_bits(&town, *id) - before) / 40;
        assert!((UPLINK / 4..UPLINK / 5 * 4).contains(&rate), "{rate}");
    }
    assert_eq!(town.put_out(town.source()), []);
}

#[test]
fn the_source_serves_viewers_that_reach_each_other_only_through_relays() {
    let mut town = live(1, 9, Admission::Open);
    let viewers = viewers(&town);
    for &id in &viewers {
        for &other in viewers.iter().filter(|other| **other != id) {
            town.input(id, Input::Relayed(other));
        }
    }
    town.run_for(seconds(10));
    let sent = |town: &Town| -> u64 { viewers.iter().map(|id| shard_bits(town, *id)).sum() };
    let before = sent(&town);
    assert!(fewest_played(&mut town, &viewers, 30) >= 119);
    // They only answer the source's probes.
    assert!(sent(&town) - before < 640_000);
    assert!(reception(&town, town.source()).granted_shards <= 16 * viewers.len());
    assert_eq!(town.put_out(town.source()), []);
}

#[test]
fn a_member_with_a_weak_uplink_is_relieved_and_misses_nothing() {
    let mut town = Town::new(2, 8, |parameters| {
        parameters.epoch_ms = 1_000;
        parameters.g_min = 4;
        (parameters.n, parameters.k) = (32, 12);
    });
    town.watch();
    town.run_for(seconds(1));
    town.publish();
    let source = town.source();
    let mut members = town.cluster(0);
    members.retain(|id| *id != source);
    let weak = members[2];
    // The stream has 640 kbit/s, far less than its certified rate.
    for (id, limit) in [(members[1], 700_000), (weak, 600_000)] {
        town.peers.get_mut(&id).unwrap().limit_upload(Some(limit));
    }
    town.run_for(seconds(20));
    let held = |id| town.peers[&id].view().newest().own.slots_of(id).len();
    assert_eq!(held(weak), 2);
    assert!(members.iter().all(|id| *id == weak || held(*id) >= 4));
    let played = town.course.played[&weak].len();
    assert!(played >= 72, "{played} segments of 80");
}
