//! A peer whose uplink is weaker than the stream's measured rate holds fewer slots than others, and plays the stream as they do.

use crate::town::{Town, seconds};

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
