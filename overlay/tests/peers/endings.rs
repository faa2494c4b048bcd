//! The last segments of a stream, and a source that begins again.

use crate::stream::{World, id, number, whole};
use hamlet_overlay::{
    base::{identity::PeerId, time::Duration},
    io::{Event, Input},
    message::{Message, Receipt},
    network::genesis::Parameters,
};
use std::ops::Range;

/// Does for this long what drivers do, and returns the receipts of the peers after the source.
fn end(world: &mut World, seconds: u32) -> Vec<Receipt> {
    let mut receipts = Vec::new();
    for _ in 0..4 * seconds {
        let now = world.now;
        for peer in Vec::from_iter(world.peers.keys().copied()) {
            let running = world.peers.get_mut(&peer).unwrap();
            match number(peer) {
                0 => receipts = running.end_stream(now).into_values().collect(),
                _ => running.ask_for_heads(now),
            }
            world.input(peer, Input::Wake);
        }
        world.run_for(Duration::from_millis(250));
    }
    receipts
}

/// Publishes segments while nothing reaches the last of four peers.
fn publish_past_one(world: &mut World, count: u64) {
    world.course.filter = Box::new(|_, to, _, _| to != 3);
    world.publish(count, 20_000);
    world.run_for(Duration::from_secs(3));
    world.course.filter = Box::new(|_, _, _, _| true);
}

fn lacks_end(world: &World, peer: usize) -> bool {
    world.peers[&id(peer)].reception(0).unwrap().lacks_end
}

#[test]
fn a_source_learns_who_has_its_end() {
    let mut world = World::settled(4);
    assert_eq!(end(&mut world, 1), [], "nothing was published");
    world.input(id(2), Input::Unsubscribe(0));
    world.publish(10, 20_000);
    world.course.filter = Box::new(|_, to, _, _| to != 3);
    world.publish_one(20_000);
    let expected = [Receipt::Played, Receipt::Relayed, Receipt::Pending];
    assert_eq!(end(&mut world, 1), expected);
}

#[test]
fn who_begins_to_watch_after_an_end_gets_only_the_next_stream() {
    let mut world = World::settled(4);
    world.input(id(2), Input::Unsubscribe(0));
    world.publish(12, 20_000);
    end(&mut world, 1);
    world.input(id(3), Input::Unsubscribe(0));
    for peer in [2, 3] {
        world.input(id(peer), Input::Subscribe(0));
    }
    assert!(!end(&mut world, 4).contains(&Receipt::Pending));
    let counts = |world: &World| [1, 2, 3].map(|it| world.course.delivered[it].len());
    assert_eq!(counts(&world), [12, 0, 12]);
    world.publish(4, 20_000);
    world.run_for(Duration::from_secs(2));
    assert_eq!(counts(&world), [16, 4, 16]);
}

#[test]
fn who_connects_after_an_end_is_told_of_it() {
    let mut world = World::settled(4);
    world.kill(id(3));
    world.publish(12, 20_000);
    end(&mut world, 1);
    world.start_with(3, 0, Input::Unsubscribe(0), |_| {});
    world.run_for(Duration::from_secs(4));
    world.input(id(3), Input::Subscribe(0));
    world.run_for(Duration::from_secs(4));
    assert_eq!(world.course.delivered[3].len(), 0);
}

#[test]
fn a_silent_stream_is_on_offer_only_if_it_goes_on_elsewhere() {
    let mut world = World::settled(4);
    let offers = |world: &World| world.peers[&id(3)].reception(0).unwrap().offers;
    world.publish(10, 20_000);
    assert!(offers(&world) > 0);
    world.run_for(Duration::from_millis(2_250));
    assert_eq!(offers(&world), 0);
    world.course.filter = Box::new(|_, to, _, frame| to != 3 || frame.body.is_empty());
    world.publish(8, 20_000);
    assert!(offers(&world) > 0 && world.course.delivered[3].len() == 10);
}

#[test]
fn a_viewer_that_was_cut_off_over_the_last_segments_gets_them() {
    let mut world = World::settled(4);
    world.publish(10, 20_000);
    publish_past_one(&mut world, 6);
    assert_eq!(world.course.delivered[3].len(), 10);
    assert_eq!(end(&mut world, 4), [Receipt::Played; 3]);
    assert_eq!(world.course.delivered[3], world.course.delivered[1]);
    assert!(!lacks_end(&world, 3));
}

#[test]
fn a_viewer_learns_of_the_last_segments_from_others_if_the_source_is_gone() {
    let mut world = World::settled(4);
    world.publish(10, 20_000);
    publish_past_one(&mut world, 6);
    world.kill(id(0));
    // Digests pass, and shards do not.
    world.course.filter = Box::new(|_, to, _, frame| to != 3 || frame.body.is_empty());
    assert!(!lacks_end(&world, 3));
    end(&mut world, 6);
    assert_eq!(world.course.delivered[3].len(), 10);
    assert!(lacks_end(&world, 3) && !lacks_end(&world, 1));
}

#[test]
fn a_source_that_begins_again_leaves_a_gap_only_where_its_end_was_missed() {
    let mut world = World::settled(4);
    world.publish(10, 20_000);
    world.course.filter = Box::new(|_, to, _, _| to != 3);
    world.publish(2, 20_000);
    end(&mut world, 1);
    world.kill(id(0));
    world.course.filter = Box::new(|_, _, _, _| true);
    world.start(0, 1_800_000_000_000);
    world.run_for(Duration::from_secs(1));
    let (stream, last) = (0, 1_800_000_000_003);
    let (from, frame) = (id(0), Message::End { stream, last }.frame());
    // At one peer the new end comes before the new beginning.
    world.input(id(2), Input::Frame { from, frame });
    world.publish(4, 20_000);
    let has_gap = |peer: usize| {
        let delivered = &world.course.delivered[peer];
        assert_eq!(delivered.last().unwrap().number, last);
        delivered.iter().any(|it| it.discontinuity)
    };
    assert_eq!([1, 2, 3].map(has_gap), [false, false, true]);
    let mut events = world.course.events.iter();
    assert!(!events.any(|it| it.1 != 3 && matches!(it.2, Event::Skipped { .. })));
}

/// How many of those who wait get a segment that the source publishes this long before its links come up, one after the other. What it
/// sends and is sent in a time after that is lost, as when a second connection replaces the first.
fn get_early_segment(
    peers: usize,
    upload: Option<u64>,
    early_ms: u64,
    apart_ms: u64,
    lost_ms: Range<u64>,
) -> usize {
    let link = |world: &mut World, peer: usize, input: fn(PeerId) -> Input| {
        world.input(id(0), input(id(peer)));
        world.input(id(peer), input(id(0)));
    };
    let mut world = World::with(peers, Parameters::for_init());
    world.kill(id(0));
    world.run_for(Duration::from_secs(5));
    world.start(0, 0);
    world.peers.get_mut(&id(0)).unwrap().limit_upload(upload);
    (1..peers).for_each(|it| link(&mut world, it, Input::Disconnected));
    let payload = world.publish_one(20_000);
    world.run_for(Duration::from_millis(early_ms));
    for peer in 1..peers {
        link(&mut world, peer, Input::Connected);
        world.run_for(Duration::from_millis(apart_ms));
    }
    world.run_for(Duration::from_millis(lost_ms.start));
    world.course.filter = Box::new(|from, to, _, _| from != 0 && to != 0);
    world.run_for(Duration::from_millis(lost_ms.end - lost_ms.start));
    world.course.filter = Box::new(|_, _, _, _| true);
    world.run_for(Duration::from_secs(12));
    let has_it = |it: &&Vec<_>| it.iter().map(whole).eq([&payload[..]]);
    world.course.delivered[1..].iter().filter(has_it).count()
}

#[test]
fn a_segment_from_before_the_links_came_up_reaches_all_who_wait() {
    for early_ms in [0, 300, 550, 800, 1100, 1500, 4000] {
        let check = |peers, apart_ms, lost_ms: Range<u64>| {
            let count = get_early_segment(peers, None, early_ms, apart_ms, lost_ms.clone());
            assert_eq!(count, peers - 1, "{early_ms}, {apart_ms}, {lost_ms:?}");
        };
        for peers in [2, 3, 5, 9, 16] {
            check(peers, 0, 0..0);
            check(peers, 60, 0..0);
        }
        // A source gives newcomers eight segments at once, so more of them cannot afford every loss.
        for peers in [2, 3, 5, 9] {
            (0..10).for_each(|it| check(peers, 0, 40 * it..40 * it + 60));
        }
    }
}

#[test]
fn an_early_segment_reaches_all_though_the_source_cannot_send_it_to_all_at_once() {
    for (peers, upload) in [(5, 1_000_000), (9, 1_000_000), (16, 1_500_000)] {
        for early_ms in [0, 550, 1100, 1500, 4000] {
            for apart_ms in [0, 3, 10, 25, 60] {
                let count = get_early_segment(peers, Some(upload), early_ms, apart_ms, 0..0);
                assert_eq!(count, peers - 1, "{early_ms}, {apart_ms}");
            }
        }
    }
}
