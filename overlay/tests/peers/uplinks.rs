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
    // They only answer the source's probes, with a fiftieth of what they get.
    assert!(sent(&town) - before < 8 * 30 * 640_000 / 40);
    assert!(reception(&town, town.source()).granted_shards <= 16 * viewers.len());
    assert_eq!(town.put_out(town.source()), []);
}
