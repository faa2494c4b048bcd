//! Every invariant is shown what breaks it.

use super::{Invariant, Step, grants, streams};
use crate::{ground_truth::Published, ground_truth::Truth, world};
use hamlet_overlay::{
    base::{
        set::{ShardSet, SlotSet},
        time::Time,
    },
    io::{Class, Segment},
    message::{Message, Notice, ShardOffer},
    peer::Sizes,
    stream::rotation::rotation,
    test_kit,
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
    let check = |segments| {
        let sizes = Sizes {
            segments,
            segments_max: 3,
        };
        streams::WithinBounds
            .check(&truth, Time::ZERO, 1, Step::Holds(sizes))
            .is_ok()
    };
    assert!(check(3));
    assert!(!check(4));
}

#[test]
fn a_shard_that_was_neither_granted_nor_requested_is_noticed() {
    let truth = published();
    let n = truth.network.parameters().n;
    let slot = (n - rotation(truth.rotation_beacon, 0, 0, n)) % n;
    let [child, other] = [1, 2].map(|it| truth.directory.id(it));
    // Whether peer 0 may send shard 0 to its child after it has sent and received these messages.
    let may = |sent: &[Message], received: &[Message]| {
        let (mut rule, class) = (grants::GrantedOnly::default(), Class::Notice);
        for frame in received.iter().map(Message::frame) {
            let (from, frame) = (1, &frame);
            let step = Step::Received { from, frame, class };
            assert_eq!(rule.check(&truth, Time::ZERO, 0, step), Ok(()));
        }
        let shard = test_kit::shard(0, 0).frame_with("a shard".into());
        (sent.iter().map(Message::frame).chain([shard])).all(|frame| {
            let (to, frame) = (&[child], &frame);
            (rule.check(&truth, Time::ZERO, 0, Step::Sent { to, frame, class })).is_ok()
        })
    };
    let grant = |granted| {
        Message::ShardOffer(ShardOffer {
            granted,
            ..ShardOffer::default()
        })
    };
    let (its, others) = (
        SlotSet::one(slot),
        SlotSet::below(n).without(SlotSet::one(slot)),
    );
    assert!(!may(&[], &[]));
    assert!(may(&[grant(others), grant(its)], &[]));
    assert!(!may(&[grant(its), grant(others)], &[]));

    let roots = |root| Message::Roots {
        stream: 0,
        serial: 0,
        roots: vec![root; n.into()],
    };
    assert!(may(&[roots(child)], &[]) && !may(&[roots(child), roots(other)], &[]));

    let want = |segment, shard| {
        Message::Notices(vec![Notice::Want {
            stream: 0,
            segment,
            shards: ShardSet::one(shard),
            is_probe: false,
        }])
    };
    assert!(may(&[], &[want(0, 0)]) && !may(&[], &[want(0, 1), want(1, 0)]));
}
