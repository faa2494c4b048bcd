//! Joining in mid-stream where clusters are small and nobody else watches.

use crate::stream::{World, id, whole};
use hamlet_overlay::{base::time::Duration, io::Input};

/// A peer played all segments up to `end`, from `latest` or an earlier one on.
fn assert_plays_on(world: &World, number: usize, latest: u64, end: u64, context: &str) {
    let played = world.course.delivered[number].iter();
    let numbers: Vec<u64> = played.map(|segment| segment.number).collect();
    let first = numbers.first().copied().unwrap_or(u64::MAX);
    assert!(first <= latest, "{context} begins at {first}");
    assert!(
        numbers.iter().copied().eq(first..end),
        "{context}: {numbers:?}"
    );
}

#[test]
fn the_only_one_who_watches_comes_back_and_misses_nothing_wherever_it_is() {
    // Clusters of one, of two and of three: also the one of the source.
    for peers in [4, 8, 12] {
        for number in 1..peers {
            let mut world = World::new(peers);
            for other in 0..peers {
                world.input(id(other), Input::Unsubscribe(0));
            }
            world.run_for(Duration::from_millis(500));
            let mut payloads = world.publish(4, 8_000);
            world.kill(id(number));
            world.run_for(Duration::from_millis(500));
            payloads.extend(world.publish(4, 8_000));
            world.start(number, 0);
            payloads.extend(world.publish(20, 8_000));
            world.run_for(Duration::from_secs(3));
            let context = format!("peer {number} of {peers}");
            assert_plays_on(&world, number, 9, 28, &context);
            let got = &world.course.delivered[number];
            assert!(
                got.iter()
                    .all(|segment| whole(segment) == payloads[segment.number as usize])
            );
        }
    }
}

#[test]
fn two_who_come_back_and_watch_later_miss_nothing_whoever_they_are() {
    let peers = 10;
    for pair in 0..36 {
        let (a, b) = (1 + pair / 9, 1 + pair % 9);
        if a == b {
            continue;
        }
        let mut world = World::settled(peers);
        let mut payloads = world.publish(12, 12_000);
        [a, b].iter().for_each(|&number| world.kill(id(number)));
        payloads.extend(world.publish(8, 12_000));
        for number in [a, b] {
            world.course.delivered[number].clear();
            world.start_with(number, 0, Input::Wake, |_| {});
        }
        payloads.extend(world.publish(2 + pair as u64 % 3, 12_000));
        // Also so late that the newest segment would have been asked for already.
        world.run_for(Duration::from_millis(97 * (pair as u64 % 7)));
        let from = payloads.len() as u64;
        for number in [a, b] {
            world.input(id(number), Input::Subscribe(0));
        }
        // The past is told before the next segment comes.
        world.run_for(Duration::from_millis(150));
        payloads.extend(world.publish(20, 12_000));
        world.run_for(Duration::from_secs(3));
        for number in [a, b] {
            let context = format!("peer {number} of {a} and {b}");
            // It begins at the next keyframe if that arrives before the past does.
            let keyframe = from.next_multiple_of(4);
            assert_plays_on(&world, number, keyframe, payloads.len() as u64, &context);
        }
    }
}

#[test]
fn who_begins_to_watch_while_a_segment_is_on_its_way_misses_nothing() {
    let peers = 10;
    for number in 1..peers {
        // A frame takes 20 ms, so a segment is on its way in every state that there is.
        for after_ms in (0..120).step_by(10) {
            let mut world = World::new(peers);
            world.input(id(number), Input::Unsubscribe(0));
            world.run_for(Duration::from_millis(500));
            let mut payloads = world.publish(5 + after_ms / 10, 12_000);
            let from = payloads.len() as u64;
            payloads.push(world.publish_one(12_000));
            world.run_for(Duration::from_millis(after_ms));
            world.input(id(number), Input::Subscribe(0));
            world.run_for(Duration::from_millis(250 - after_ms));
            payloads.extend(world.publish(12, 12_000));
            world.run_for(Duration::from_secs(3));
            let context = format!("peer {number} that watches {after_ms} ms after {from}");
            assert_plays_on(&world, number, from, payloads.len() as u64, &context);
        }
    }
}

#[test]
fn who_begins_to_watch_while_the_source_rests_still_gets_what_came_last() {
    let peers = 10;
    for number in 1..peers {
        for rest_ms in [1_000, 1_900, 2_500, 10_000] {
            let mut world = World::new(peers);
            world.input(id(number), Input::Unsubscribe(0));
            world.run_for(Duration::from_millis(500));
            world.publish(7, 12_000);
            world.run_for(Duration::from_millis(rest_ms));
            world.input(id(number), Input::Subscribe(0));
            world.run_for(Duration::from_secs(3));
            world.publish(3, 12_000);
            world.run_for(Duration::from_secs(3));
            let context = format!("peer {number} that watches after {rest_ms} ms");
            assert_plays_on(&world, number, 4, 10, &context);
        }
    }
}
