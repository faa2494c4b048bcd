//! Delivery between whole peers of a closed network.

use crate::stream::{World, id, number, whole};
use hamlet_overlay::{
    base::{hash::Hash, identity::PeerId, time::Duration},
    io::{Class, Event, Input},
    network::{
        genesis::Parameters,
        view::{Change, Cluster, Epoch, Next},
    },
};
use std::sync::Arc;

#[test]
fn everybody_gets_the_stream_whole_and_in_order_and_sends_little_more_than_it() {
    let mut world = World::settled(32);
    let payloads = world.publish(40, 31_250);
    world.run_for(Duration::from_secs(3));
    for (number, delivered) in world.course.delivered[..32].iter().enumerate() {
        let got: Vec<Vec<u8>> = delivered.iter().map(whole).collect();
        assert_eq!(got.len(), payloads.len(), "peer {number}");
        assert!(
            got.iter()
                .zip(&payloads)
                .all(|(got, payload)| *got == *payload),
            "peer {number}"
        );
    }
    let stream = 40.0 * 31_250.0;
    let mean = world.course.sent_bytes.iter().sum::<u64>() as f64 / 32.0 / stream;
    println!(
        "mean upload {mean:.3}, source {:.3}",
        world.course.sent_bytes[0] as f64 / stream
    );
    for class in Class::ALL {
        let sum: u64 = world
            .peers
            .values()
            .map(|p| p.report().sent_bytes.get(&class).copied().unwrap_or(0))
            .sum();
        println!("{class:?} {:.4}", sum as f64 / 32.0 / stream);
    }
    assert!(mean < 1.5, "mean upload {mean}");
}

#[test]
fn a_few_viewers_far_from_the_source_miss_nothing_when_three_in_ten_fall_silent() {
    let is_viewer = |number: usize| number.is_multiple_of(16);
    for shift in [1, 3, 7] {
        let mut world = World::with(160, Parameters::for_peers(32));
        for number in (0..160).filter(|it| !is_viewer(*it)) {
            world.input(id(number), Input::Unsubscribe(0));
        }
        world.run_for(Duration::from_secs(3));
        let mut payloads = world.publish(12, 8_000);
        world.course.filter = Box::new(move |from, _, class, _| {
            is_viewer(from)
                || (from + shift) % 10 >= 3
                || matches!(class, Class::Control | Class::Notice)
        });
        payloads.extend(world.publish(40, 8_000));
        world.run_for(Duration::from_secs(3));
        for number in (1..160).filter(|it| is_viewer(*it)) {
            let got = Vec::from_iter(world.course.delivered[number].iter().map(whole));
            assert!(got == payloads, "{shift}: peer {number} got {}", got.len());
        }
    }
}

#[test]
fn a_third_of_silent_peers_does_not_stop_it() {
    let mut world = World::new(64);
    let silent = |number: usize| number % 10 >= 7;
    world.course.filter = Box::new(move |from, _, class, _| {
        !silent(from) || matches!(class, Class::Control | Class::Notice)
    });
    world.run_for(Duration::from_millis(500));
    let payloads = world.publish(80, 31_250);
    world.run_for(Duration::from_secs(3));
    for (at, number, event) in &world.course.events {
        match event {
            Event::Skipped { .. } => println!("{at:?} {number} {event:?}"),
            Event::Decoded {
                segment,
                after,
                repaired,
                ..
            } if *after > Duration::from_millis(700) && *segment >= 4 && !silent(*number) => {
                println!("{number} {segment} {after:?} {repaired}")
            }
            _ => {}
        }
    }
    for number in (0..64).filter(|&number| !silent(number)) {
        let got = &world.course.delivered[number];
        assert_eq!(got.len(), payloads.len(), "peer {number}");
        assert!(
            got.iter()
                .zip(&payloads)
                .all(|(got, payload)| whole(got) == *payload)
        );
    }
    let honest: Vec<usize> = (0..64).filter(|&number| !silent(number)).collect();
    let sum: u64 = honest
        .iter()
        .map(|&number| world.course.sent_bytes[number])
        .sum();
    println!(
        "mean upload {:.3}",
        sum as f64 / honest.len() as f64 / (80.0 * 31_250.0)
    );
}

#[test]
fn a_cluster_with_too_few_relays_lives_on_its_neighbours() {
    let mut world = World::new(64);
    let (clusters, k) = (world.network.clusters(), world.network.parameters().k);
    let poor = clusters
        .iter()
        .find(|cluster| cluster.place(id(0)).is_none())
        .expect("the source is in one cluster only");
    let members: Vec<usize> = poor.members().iter().copied().map(number).collect();
    let (giving, silent) = members.split_at(usize::from(k) - 1);
    let (giving, silent) = (giving.to_vec(), silent.to_vec());
    world.course.filter = Box::new(move |from, _, class, _| {
        !silent.contains(&from) || matches!(class, Class::Control | Class::Notice)
    });
    world.run_for(Duration::from_millis(500));
    world.publish(60, 31_250);
    world.run_for(Duration::from_secs(3));
    let mut decoded = 0;
    for (_, number, event) in &world.course.events {
        if let Event::Decoded { segment, after, .. } = event
            && *segment >= 12
            && giving.contains(number)
        {
            decoded += 1;
            assert!(
                *after < Duration::from_millis(600),
                "peer {number} had segment {segment} after {after:?}"
            );
        }
    }
    assert_eq!(decoded, giving.len() * 48);
}

#[test]
fn a_newcomer_joins_at_a_segment_that_a_decoder_can_start_with() {
    let mut world = World::new(24);
    world.kill(id(7));
    world.run_for(Duration::from_millis(500));
    let before = world.publish(18, 20_000);
    world.start(7, 0);
    let after = world.publish(20, 20_000);
    world.run_for(Duration::from_secs(3));
    let payloads = [before, after].concat();
    let got = &world.course.delivered[7];
    let first = got.first().expect("the newcomer plays").number;
    // Segment 16 is the last before it came that a decoder can start with.
    assert_eq!(first, 16);
    assert_eq!(got.len(), payloads.len() - 16);
    assert!(
        got.iter()
            .all(|segment| whole(segment) == payloads[segment.number as usize])
    );
    assert!(got[0].random_access);
}

#[test]
fn a_source_that_comes_back_goes_on_under_the_same_key() {
    let mut world = World::settled(24);
    world.publish(10, 20_000);
    world.kill(id(0));
    world.run_for(Duration::from_secs(3));
    world.start(0, 256);
    world.publish(10, 20_000);
    world.run_for(Duration::from_secs(3));
    for (number, delivered) in world.course.delivered[..24].iter().enumerate().skip(1) {
        let numbers: Vec<u64> = delivered.iter().map(|segment| segment.number).collect();
        let expected: Vec<u64> = (0..10).chain(256..266).collect();
        assert_eq!(numbers, expected, "peer {number}");
        assert!(delivered[10].discontinuity);
    }
}

#[test]
fn killed_members_are_worked_around_without_a_gap() {
    let mut world = World::settled(32);
    world.publish(10, 20_000);
    for number in [3, 9, 14, 20, 27] {
        world.kill(id(number));
    }
    world.publish(30, 20_000);
    world.run_for(Duration::from_secs(3));
    for number in (1..32).filter(|&number| world.peers.contains_key(&id(number))) {
        assert_eq!(world.course.delivered[number].len(), 40, "peer {number}");
    }
}

/// Begins an epoch everywhere, in which two peers have changed places and all slots are dealt anew.
fn begin_epoch(world: &mut World, first: u64, (a, b): (PeerId, PeerId)) {
    let n = world.network.parameters().n;
    let swap = |&peer: &PeerId| match peer {
        _ if peer == a => b,
        _ if peer == b => a,
        _ => peer,
    };
    let deal = |old: &Cluster| {
        let members = old.members().iter().map(swap).collect();
        let dealt = Cluster::deal(old.id, old.epoch + 1, members, Hash([77; 32]), n);
        Arc::new(dealt)
    };
    let clusters = world.network.clusters().iter();
    let clusters: Vec<Arc<Cluster>> = clusters.map(deal).collect();
    let (network, now) = (world.network.clone(), world.now);
    for number in 0..world.peers.len() {
        let mut own = clusters.iter();
        let own = own.find(|cluster| cluster.place(id(number)).is_some());
        let own = own.unwrap().clone();
        let neighbours = network.neighbours(own.id as usize);
        let neighbours = neighbours.iter().map(|old| &clusters[old.id as usize]);
        let change = Change {
            first: [(0, first)].into(),
            next: Next::Neighbourhood(Epoch {
                neighbours: neighbours.cloned().collect(),
                own,
            }),
        };
        let peer = world.peers.get_mut(&id(number)).unwrap();
        peer.begin_epoch(now, change);
        world.input(id(number), Input::Wake);
    }
}

#[test]
fn the_stream_plays_on_while_slots_are_dealt_anew_and_members_move() {
    let mut world = World::settled(32);
    world.publish(10, 20_000);
    let clusters = world.network.clusters();
    let mover = |cluster: usize| *clusters[cluster].members().last().unwrap();
    let swapped = (mover(0), mover(1));
    // The new epoch is known a second before its first segment.
    begin_epoch(&mut world, 14, swapped);
    world.publish(20, 20_000);
    world.run_for(Duration::from_secs(3));
    for (number, delivered) in world.course.delivered[..32].iter().enumerate() {
        assert_eq!(delivered.len(), 30, "peer {number}");
    }
}
