//! Peers that receive what they should not have been sent.

use crate::stream::{World, id, number};
use bytes::Bytes;
use hamlet_overlay::{
    base::{
        set::Set64,
        time::{Duration, Time},
        wire::Frame,
    },
    io::{Class, Cut, Event, Input, Output, Refusal, StopReason},
    message::{MAX_NOTICES, Message, Notice},
    network::view::View,
    peer::Peer,
    test_kit,
};
use proptest::prelude::*;
use std::{cell::RefCell, rc::Rc};

/// A running network, and all frames that were sent in it with sender and receiver.
fn recorded(segments: u64) -> (World, Vec<(usize, usize, Frame)>) {
    let mut world = World::new(16);
    let record = Rc::new(RefCell::new(Vec::new()));
    let recorder = record.clone();
    world.course.filter = Box::new(move |from, to, _, frame| {
        recorder.borrow_mut().push((from, to, frame.clone()));
        true
    });
    world.run_for(Duration::from_millis(500));
    world.publish(segments, 8_000);
    world.course.filter = Box::new(|_, _, _, _| true);
    let frames = record.take();
    (world, frames)
}

fn joined(frame: &Frame) -> Vec<u8> {
    [&frame.head[..], &frame.body[..]].concat()
}

fn receive(world: &mut World, from: usize, to: usize, bytes: Vec<u8>) {
    world.input(
        id(to),
        Input::Frame {
            from: id(from),
            frame: Frame::received(bytes.into()),
        },
    );
    let sizes = world.peers[&id(to)].sizes();
    assert!(sizes.segments <= sizes.segments_max, "{sizes:?}");
}

/// Peer 1 receives these notices.
fn notify(world: &mut World, from: usize, notices: Vec<Notice>) {
    receive(world, from, 1, joined(&Message::Notices(notices).frame()));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    /// Three of the peers send them; nobody has to deal with those any more, and all others go on.
    #[test]
    fn mutilated_and_replayed_frames_stop_nobody(
        changes in proptest::collection::vec((any::<u32>(), any::<u32>(), 0u8..6, any::<u8>()), 200),
    ) {
        let (mut world, mut frames) = recorded(6);
        frames.retain(|(from, _, _)| *from >= 13);
        for (which, place, kind, value) in changes {
            let (from, to, frame) = &frames[which as usize % frames.len()];
            let mut bytes = joined(frame);
            let place = place as usize % bytes.len();
            match kind {
                0 => bytes.truncate(place),
                1 => bytes[place] ^= value | 1,
                2 => bytes.extend_from_slice(&[value; 64]),
                3 => bytes = vec![value; place],
                4 => bytes.insert(place, value),
                _ => {}
            }
            receive(&mut world, *from, *to, bytes);
        }
        world.publish(6, 8_000);
        world.run_for(Duration::from_secs(3));
        for (number, delivered) in world.course.delivered[..13].iter().enumerate() {
            prop_assert_eq!(delivered.len(), 12, "peer {}", number);
        }
    }
}

#[test]
fn who_gave_something_false_is_dealt_with_no_more() {
    let (mut world, frames) = recorded(2);
    let shard = |(_, _, frame): &&(usize, usize, Frame)| {
        matches!(
            Message::decode(frame),
            Ok((Message::Shard { signed, .. }, _)) if signed.header.segment == 1
        )
    };
    let (from, to, frame) = frames.iter().find(shard).unwrap();
    let mut spoilt = joined(frame);
    *spoilt.last_mut().unwrap() ^= 1;
    receive(&mut world, *from, *to, spoilt);
    receive(&mut world, *from, *to, joined(frame));
    let peer = &world.peers[&id(*to)];
    let refused = &peer.report().refused_from[&id(*from)];
    assert_eq!(refused.get(&Refusal::Mismatch), Some(&1));
    assert_eq!(refused.get(&Refusal::Distrusted), Some(&1));
    // Nothing is owed to it either.
    let sent = Rc::new(RefCell::new(0));
    let (count, adversary, victim) = (sent.clone(), *from, *to);
    world.course.filter = Box::new(move |from, to, class, _| {
        *count.borrow_mut() +=
            usize::from(from == victim && to == adversary && class == Class::Live);
        true
    });
    world.publish(4, 8_000);
    world.run_for(Duration::from_secs(2));
    assert_eq!(sent.take(), 0);
    assert_eq!(
        world.course.delivered[*to].len(),
        6,
        "others make up for it"
    );
}

#[test]
fn requests_before_their_time_are_answered_for_their_own_segment_only() {
    let mut world = World::new(16);
    let answered = Rc::new(RefCell::new(Vec::<(usize, u64)>::new()));
    let record = answered.clone();
    world.course.filter = Box::new(move |from, to, _, frame| {
        if from == 1
            && let Ok((Message::Shard { signed, .. }, _)) = Message::decode(frame)
        {
            record.borrow_mut().push((to, signed.header.segment));
        }
        true
    });
    // The stream begins with segment 3.
    world.kill(id(0));
    world.start(0, 3);
    world.run_for(Duration::from_millis(500));
    let epoch = world.peers[&id(1)].view().epochs().last().unwrap().clone();
    let cluster_member = (2..16)
        .find(|&number| epoch.own.place(id(number)).is_some())
        .unwrap();
    let want = Notice::Want {
        stream: 0,
        segment: 0,
        shards: Set64::below(8),
        is_probe: false,
    };
    notify(&mut world, cluster_member, vec![want]);
    world.publish(1, 8_000);
    world.run_for(Duration::from_secs(1));
    let given = answered
        .borrow()
        .iter()
        .filter(|(to, _)| *to == cluster_member)
        .count();
    assert!(given < 8, "{given} shards of another segment");
}

#[test]
fn after_half_a_minute_nobody_gets_the_end_of_a_show_by_joining_subscribing_or_asking() {
    for (seconds, gets) in [(20, true), (30, false)] {
        let mut world = World::settled(16);
        world.input(id(2), Input::Unsubscribe(0));
        world.kill(id(3));
        world.publish(6, 8_000);
        world.run_for(Duration::from_secs(seconds));
        let sent = Rc::new(RefCell::new(0));
        let counted = sent.clone();
        world.course.filter = Box::new(move |from, _, _, frame| {
            *counted.borrow_mut() += if from == 1 { frame.body.len() } else { 0 };
            true
        });
        let want = Notice::Want {
            stream: 0,
            segment: 5,
            shards: Set64::below(8),
            is_probe: false,
        };
        (4..16).for_each(|from| notify(&mut world, from, vec![want]));
        world.run_for(Duration::from_millis(100));
        assert_eq!(*sent.borrow() > 0, gets, "{seconds} s");

        world.input(id(2), Input::Subscribe(0));
        world.start(3, 0);
        world.run_for(Duration::from_secs(5));
        // The next show has its first keyframe in segment 8.
        world.publish(10, 8_000);
        world.run_for(Duration::from_secs(3));
        for late in [2, 3] {
            let first = world.course.delivered[late][0].number;
            assert_eq!(
                first < 6,
                gets,
                "{seconds} s: peer {late} begins with {first}"
            );
        }
    }
}

#[test]
fn segments_that_no_source_comes_to_cannot_be_asked_for() {
    let mut world = World::settled(16);
    let want = Notice::Want {
        stream: 0,
        segment: u64::MAX,
        shards: Set64::below(8),
        is_probe: false,
    };
    (0..16).for_each(|from| notify(&mut world, from, vec![want]));
    // Where sums are checked, the next segment stopped the peer.
    world.publish(4, 8_000);
    world.run_for(Duration::from_secs(1));
    let played = &world.course.delivered[1];
    assert_eq!(played.len(), 4);
}

#[test]
fn a_source_with_two_faces_is_proved_and_stopped_everywhere() {
    let (mut world, _) = recorded(4);
    // A second instance with the same key says something else of segment 3.
    let setup = world.setup(id(0), Box::new(world.authority.signer(id(0))), 3);
    let mut twin = Peer::new(Time::ZERO, setup.unwrap());
    let links = twin.view().links(id(0));
    for &peer in &links {
        twin.handle(world.now, Input::Connected(peer));
    }
    let cut = Cut {
        payload: Bytes::from(vec![1; 8_000]),
        random_access: true,
        cut_unix_ms: 0,
    };
    twin.handle(world.now, Input::Publish(cut));
    while let Some(output) = twin.poll() {
        let Output::Send { to, frame, .. } = output else {
            continue;
        };
        for peer in to {
            receive(&mut world, 0, number(peer), joined(&frame));
        }
    }
    world.run_for(Duration::from_secs(1));
    for number in 1..16 {
        let proof = world
            .course
            .events
            .iter()
            .find_map(|(_, peer, event)| match event {
                Event::Stopped {
                    why: StopReason::Equivocation(proof),
                    ..
                } if *peer == number => Some(proof),
                _ => None,
            });
        let proof = proof.unwrap_or_else(|| panic!("peer {number} has no proof"));
        assert!(proof.verify(id(0), world.network.id(), &world.authority));
        let stopped = world.peers[&id(number)].report().streams[&0]
            .stopped
            .clone();
        assert!(stopped.unwrap().contains("contradictory"));
    }
}

#[test]
fn relays_drop_what_exceeds_the_rate_of_the_certificate() {
    let mut world = World::new(16);
    // The source believes in a higher rate than the network's certificate names.
    world.kill(id(0));
    world.start_with(0, 0, Input::Subscribe(0), |view| {
        view.publishers[0].max_bits_per_s *= 10;
    });
    world.run_for(Duration::from_millis(500));
    world.publish(40, 300_000);
    world.run_for(Duration::from_secs(3));
    for (number, delivered) in world.course.delivered[..16].iter().enumerate().skip(1) {
        let bytes: usize = delivered.iter().map(|segment| segment.len()).sum();
        // The rate over the whole time passes, and one burst of the window's length.
        assert!(
            bytes as f64 <= 2.2e6 / 8.0 * 13.5 + 2.5e6,
            "peer {number} played {bytes} bytes"
        );
    }
    assert!((1..16).any(|number| world.refused(number).contains(&Refusal::OverRate)));
}

#[test]
fn each_kind_of_trespass_is_counted_against_its_sender() {
    let (mut world, frames) = recorded(4);
    let view = View::founding(&world.network, id(1)).unwrap();
    let mut cluster_members = view.newest().own.members().iter();
    let cluster_member = number(
        *cluster_members
            .find(|peer| ![id(0), id(1)].contains(peer))
            .unwrap(),
    );
    let kinds = |world: &World| world.peers[&id(1)].report().refused;
    let shard = |stream, segment, shard| {
        let mut message = test_kit::shard(segment, shard);
        if let Message::Shard { signed, .. } = &mut message {
            signed.header.stream = stream;
        }
        joined(&message.frame_with(Bytes::from_static(b"a shard")))
    };

    receive(&mut world, cluster_member, 1, vec![0xff; 40]);
    receive(&mut world, cluster_member, 1, shard(9, 0, 0));
    receive(&mut world, cluster_member, 1, shard(0, u64::MAX, 0));
    receive(&mut world, cluster_member, 1, shard(0, 3, u8::MAX));
    // True shards that were meant for others.
    for (.., frame) in frames.iter().filter(|it| !it.2.body.is_empty()) {
        receive(&mut world, cluster_member, 1, joined(frame));
    }
    let many = Notice::Want {
        stream: 0,
        segment: 3,
        shards: Set64(u64::MAX),
        is_probe: false,
    };
    for _ in 0..20 {
        notify(&mut world, cluster_member, vec![many; MAX_NOTICES]);
    }
    for number in [0, 3, u64::MAX] {
        let want = Notice::Want {
            stream: 0,
            segment: number,
            shards: Set64(1),
            is_probe: false,
        };
        notify(&mut world, cluster_member, vec![want]);
    }
    notify(
        &mut world,
        cluster_member,
        vec![Notice::Join { stream: 0 }; 2],
    );
    world.input(
        id(1),
        Input::Frame {
            from: hamlet_overlay::base::identity::PeerId([9; 32]),
            frame: Frame::default(),
        },
    );

    let seen = kinds(&world);
    for kind in [
        Refusal::Malformed,
        Refusal::UnlistedPublisher,
        Refusal::OutOfWindow,
        Refusal::NotOwed,
        Refusal::Duplicate,
        Refusal::TooManyRequests,
        Refusal::Stranger,
    ] {
        assert!(seen.contains_key(&kind), "{kind:?} is not among {seen:?}");
    }
    let blamed = world.peers[&id(1)].report().refused_from;
    assert!(blamed[&id(cluster_member)].contains_key(&Refusal::NotOwed));
    // One cluster member may ask for a bounded amount, whatever it says.
    let asked_for: u64 = 4 * 4 * 2_000 + 100_000;
    let sent = world.peers[&id(1)].report().sent_bytes.clone();
    assert!(sent.get(&Class::Pull).is_none_or(|sent| *sent < asked_for));
}
