//! Every invariant is shown what breaks it.

use super::{Invariant, Step, duty, streams};
use crate::{ground_truth::Published, ground_truth::Truth, world};
use hamlet_overlay::{
    base::{
        identity::PeerId,
        set::{ShardSet, SlotSet},
        time::Time,
        wire::Frame,
    },
    io::{Class, Segment},
    message::{Message, Notice, ShardWants, Subscription},
    peer::Sizes,
    stream::duty::{LAST_TRIAL, Rotation, rotation},
};

/// A truth of four clusters in which segment 0 was published.
fn published() -> Truth {
    let mut truth = world::test_truth();
    truth.publish(
        0,
        Published::new(0, Time::ZERO, "to be played".into(), true),
    );
    truth
}

fn segment(number: u64) -> Segment {
    Segment {
        stream: 0,
        number,
        payload: vec!["to be ".into(), "played".into()],
        random_access: true,
        discontinuity: false,
        cut_unix_ms: 0,
    }
}

#[test]
fn what_the_source_did_not_cut_is_noticed() {
    let truth = published();
    let check = |change: fn(&mut Segment)| {
        let mut segment = segment(0);
        change(&mut segment);
        streams::SignedContent.check(&truth, Time::ZERO, 1, Step::Delivered(&segment))
    };
    assert_eq!(check(|_| {}), Ok(()));
    assert!(check(|segment| segment.payload[1] = "p1ayed".into()).is_err());
    assert!(check(|segment| segment.payload.push("!".into())).is_err());
    assert!(check(|segment| segment.payload.truncate(1)).is_err());
    assert!(check(|segment| segment.random_access = false).is_err());
    assert!(
        check(|segment| segment.number = 1).is_err(),
        "never published"
    );
}

#[test]
fn disorder_repetition_and_silent_gaps_are_noticed() {
    let truth = published();
    let check = |numbers: &[(u64, bool)]| {
        let mut rule = streams::InOrderOnce::default();
        numbers.iter().all(|&(number, discontinuity)| {
            let segment = Segment {
                discontinuity,
                ..segment(number)
            };
            rule.check(&truth, Time::ZERO, 1, Step::Delivered(&segment))
                .is_ok()
        })
    };
    assert!(check(&[(3, true), (4, false), (6, true)]));
    assert!(!check(&[(3, true), (3, false)]), "twice");
    assert!(!check(&[(3, true), (2, false)]), "backwards");
    assert!(!check(&[(3, true), (5, false)]), "a gap that is not told");
}

#[test]
fn holding_too_much_is_noticed() {
    let truth = published();
    let check = |segments, held_shards| {
        let sizes = Sizes {
            segments,
            segments_max: 3,
            held_shards,
            held_shards_max: 5,
        };
        streams::WithinBounds
            .check(&truth, Time::ZERO, 1, Step::Holds(sizes))
            .is_ok()
    };
    assert!(check(3, 5));
    assert!(!check(4, 5));
    assert!(!check(3, 6));
}

#[test]
fn shards_for_those_they_are_not_owed_to_are_noticed() {
    let truth = published();
    let parameters = truth.network.parameters();
    let (n, k) = (parameters.n, parameters.k);
    let by = rotation(truth.rotation_beacon, 0, 0, n);
    let index = |peer: PeerId| truth.directory.index(peer).unwrap();
    let cluster =
        &truth.network.clusters()[truth.governing(0, 0).cluster(truth.sources[0]).id as usize];
    let neighbour = truth.network.neighbours(cluster.id as usize)[0];
    // A shard whose relay is not the source.
    let slot = (0..n)
        .find(|&slot| index(cluster.holder(slot)) != truth.sources[0])
        .unwrap();
    let shard = Rotation { by, n, k }.shard(slot);
    let relay = index(cluster.holder(slot));
    let cluster_member = |but: &[PeerId]| {
        *cluster
            .members()
            .iter()
            .find(|peer| !but.contains(peer))
            .unwrap()
    };
    let bystander = cluster_member(&[cluster.holder(slot), truth.directory.id(truth.sources[0])]);
    let across = neighbour.holder(slot);
    let other_across = *neighbour
        .members()
        .iter()
        .find(|&&peer| peer != across)
        .unwrap();

    let message = Message::Shard {
        stream: 0,
        segment: 0,
        shard,
    };
    let frame = message.frame_with("a shard".into());
    let mut rule = duty::OwedOnly::new(truth.directory.len());
    let mut sends = |from: usize, to: PeerId| {
        let sent = Step::Sent {
            to: &[to],
            frame: &frame,
            class: Class::Live,
        };
        rule.check(&truth, Time::ZERO, from, sent).is_ok()
    };
    assert!(
        sends(relay, bystander),
        "its relay owes it to a cluster member"
    );
    assert!(sends(relay, across), "and to the same slot next door");
    assert!(!sends(relay, other_across), "to nobody else there");
    assert!(
        sends(truth.sources[0], cluster.holder(slot)),
        "the source gives first copies"
    );
    assert!(!sends(truth.sources[0], bystander), "to relays only");
    assert!(
        !sends(index(bystander), cluster.holder(slot)),
        "a bystander owes nothing"
    );

    let want = Notice::Want {
        stream: 0,
        segment: 0,
        shards: ShardSet::one(shard),
        digest: false,
    };
    let asked = Message::Notices(vec![want]).frame();
    let received = Step::Received {
        from: relay,
        frame: &asked,
        class: Class::Notice,
    };
    let mut rule = duty::OwedOnly::new(truth.directory.len());
    assert_eq!(
        rule.check(&truth, Time::ZERO, index(bystander), received),
        Ok(())
    );
    let answer = |to: &PeerId, rule: &mut duty::OwedOnly| {
        let sent = Step::Sent {
            to: &[*to],
            frame: &frame,
            class: Class::Pull,
        };
        rule.check(&truth, Time::ZERO, index(bystander), sent)
            .is_ok()
    };
    assert!(
        answer(&cluster.holder(slot), &mut rule),
        "who asked is answered"
    );
    assert!(!answer(&other_across, &mut rule), "who did not is not");
}

#[test]
fn a_subscriber_is_owed_the_slots_of_its_last_subscription() {
    let truth = published();
    let n = truth.network.parameters().n;
    let slot = (n - rotation(truth.rotation_beacon, 0, 0, n)) % n;
    let membership = truth.governing(0, 0);
    let has_no_duty = |&peer: &usize| {
        peer != truth.sources[0]
            && membership.cluster(peer).holder(slot) != truth.directory.id(peer)
    };
    let mut peers = (0..truth.directory.len()).filter(has_no_duty);
    let (provider, subscriber) = (peers.next().unwrap(), peers.next().unwrap());
    let shard = Message::Shard {
        stream: 0,
        segment: 0,
        shard: 0,
    };
    let sends = |subscriptions: &[SlotSet]| {
        let mut rule = duty::OwedOnly::new(truth.directory.len());
        for &slots in subscriptions {
            let wanted = Subscription {
                slots,
                ..Subscription::default()
            };
            let received = Step::Received {
                from: subscriber,
                frame: &Message::Subscribe(wanted).frame(),
                class: Class::Notice,
            };
            assert_eq!(rule.check(&truth, Time::ZERO, provider, received), Ok(()));
        }
        let sent = Step::Sent {
            to: &[truth.directory.id(subscriber)],
            frame: &shard.frame_with("a shard".into()),
            class: Class::Live,
        };
        rule.check(&truth, Time::ZERO, provider, sent).is_ok()
    };
    let (its, others) = (
        SlotSet::one(slot),
        SlotSet::below(n).without(SlotSet::one(slot)),
    );
    assert!(!sends(&[]) && !sends(&[others]));
    assert!(sends(&[others, its]));
    assert!(!sends(&[its, others]));
}

#[test]
fn who_refuses_a_cluster_member_owes_it_trials_only() {
    let truth = published();
    let n = truth.network.parameters().n;
    let membership = truth.governing(0, 0);
    let by = rotation(truth.rotation_beacon, 0, 0, n);
    let slot_of = |shard: u8| (shard + n - by) % n;
    let cluster = membership.cluster(truth.sources[0]);
    let sends = |shard: u8, to: u8, refused: SlotSet| {
        let relay = cluster.holder(slot_of(shard));
        let relay = truth.directory.index(relay).unwrap();
        let mut rule = duty::OwedOnly::new(truth.directory.len());
        let wants = ShardWants {
            refused,
            ..ShardWants::default()
        };
        let notice = Notice::ShardWants {
            stream: 0,
            epoch: cluster.name(),
            wants,
        };
        let shard = Message::Shard {
            stream: 0,
            segment: 0,
            shard,
        };
        let receiver = [cluster.holder(to)];
        let mut says = |frame: &Frame, class| {
            let sent = Step::Sent {
                to: &receiver,
                frame,
                class,
            };
            rule.check(&truth, Time::ZERO, relay, sent).is_ok()
        };
        let (notice, shard) = (
            Message::Notices(vec![notice]).frame(),
            shard.frame_with("a shard".into()),
        );
        assert!(says(&notice, Class::Notice));
        says(&shard, Class::Live)
    };
    let pairs = (0..n).flat_map(|shard| (0..n).map(move |to| (shard, to)));
    for (shard, to) in pairs.filter(|&(shard, to)| slot_of(shard) != to) {
        assert!(sends(shard, to, SlotSet::EMPTY));
        let first = cluster.slots_of(cluster.holder(to)).iter().next().unwrap();
        let tried = u64::from(shard + first).is_multiple_of(LAST_TRIAL);
        assert_eq!(sends(shard, to, SlotSet::one(to)), tried, "{shard} to {to}");
    }
}
