//! Clusters rest when nothing is left to decide, and live through a long outage.

use crate::common::{One, block, certificate, cluster, epoch, proposal};
use hamlet_consensus::{Input, Message, Settings, block::BlockId, certificate::Claim, vote::Vote};
use std::time::Duration;

/// A leader can send a block of old commands to half of the members and an empty one to the others, and have both
/// notarized. The first half is too small to end a view, so it must not wait for a commit for ever.
#[test]
fn executed_commands_in_a_block_are_no_reason() {
    let first = block(1, BlockId::start(&epoch(0)), b"a");
    let again = block(2, first.id(), b"a");
    let mut member = One::start(0);
    member.hear(1, proposal(&first, Vec::new()));
    let committed = certificate(Claim::Finalized(first.id()), &[1, 2, 3], &epoch(0));
    member.hear(2, proposal(&again, vec![committed]));
    let notarized = certificate(Claim::Notarized(again.id()), &[1, 2, 3], &epoch(0));
    member.hear(3, Message::Certificates(vec![notarized]));
    assert_eq!((member.replica.height(), member.replica.view()), (1, 3));
    member.sent.clear();
    for _ in 0..10 {
        member.wait(Duration::from_secs(10));
    }
    assert_eq!(member.votes(), [], "a quiet cluster sends beats alone");
}

/// A member that did not vote for a block waits for its commands all the same once it is notarized, and forwards them.
#[test]
fn commands_of_a_notarized_block_are_pending_with_everybody() {
    let block = block(1, BlockId::start(&epoch(0)), b"a");
    let mut member = One::start(0);
    let notarized = certificate(Claim::Notarized(block.id()), &[1, 2, 3], &epoch(0));
    member.hear(3, Message::Certificates(vec![notarized]));
    for _ in 0..4 {
        member.wait(Duration::from_secs(1));
    }
    assert!(!member.votes().contains(&Vote::Notarize(block.id())));
    for from in 1..4 {
        member.hear(from, Message::Block(block.block().clone()));
    }
    member.sent.clear();
    for _ in 0..4 {
        member.wait(Duration::from_secs(10));
    }
    let commands = Message::Commands(block.block().commands.clone());
    assert!(member.has_sent(|message| *message == commands));
}

/// A member that came past a view by a later certificate asks for the one it lacks, or it could never propose again.
#[test]
fn a_stuck_member_asks_for_the_certificates_that_it_lacks() {
    let mut member = One::start(0);
    let later = certificate(Claim::Nullified(2), &[1, 2, 3], &epoch(0));
    member.hear(3, Message::Certificates(vec![later]));
    member.input(Input::Submit(vec!["a".into()]));
    member.wait(Duration::from_secs(1));
    member.wait(Duration::from_secs(1));
    let asks = |view| move |message: &Message| matches!(message, Message::Status(status) if status.stuck && status.view == view);
    assert!(member.has_sent(asks(1)));
    let lacking = certificate(Claim::Nullified(1), &[1, 2, 3], &epoch(0));
    member.hear(3, Message::Certificates(vec![lacking]));
    member.sent.clear();
    member.wait(Duration::from_secs(10));
    assert!(member.has_sent(asks(member.replica.view())));
}

/// Commands of several members within the block interval share one block.
#[test]
fn leaders_wait_for_more_to_say() {
    let block_interval = Duration::from_secs(1);
    let blocks = |block_interval| {
        let mut cluster = cluster(Settings {
            block_interval,
            ..Settings::default()
        });
        for round in 0..3 {
            for (member, said) in (0..4).zip(["a", "b", "c", "d"]) {
                let said = format!("{said}{round}").into();
                cluster.input(member, Input::Submit(vec![said]));
                cluster.pass(Duration::from_millis(50));
            }
            cluster.pass(Duration::from_secs(2));
        }
        let heights: Vec<u64> = cluster.machines().map(|one| one.height()).collect();
        let said = cluster.machine(0).application().text.len();
        assert_eq!((said, &heights[..]), (24, &[heights[0]; 4][..]));
        heights[0]
    };
    assert_eq!(blocks(block_interval), 3);
    assert_eq!(blocks(Duration::ZERO), 12);
}

/// Commands of more than `f` members do not wait for the whole block interval.
#[test]
fn commands_of_many_members_are_decided_soon() {
    let decided = |speakers| {
        let mut cluster = cluster(Settings {
            block_interval: Duration::from_secs(8),
            ..Settings::default()
        });
        let say = |cluster: &mut crate::common::Cluster, members, text: &str| {
            for member in 0..members {
                let said = format!("{text}{member}").into();
                cluster.input(member, Input::Submit(vec![said]));
            }
        };
        say(&mut cluster, 4, "first");
        cluster.pass(Duration::from_secs(4));
        say(&mut cluster, speakers, "then");
        cluster.pass(Duration::from_secs(4));
        cluster.machine(0).height()
    };
    assert_eq!((decided(1), decided(2)), (1, 2));
}

/// The next leader gets commands that are in no block yet, so nobody has to send them to all.
#[test]
fn a_command_goes_on_to_the_next_leaders() {
    let mut member = One::start(0);
    member.input(Input::Submit(vec!["a".into()]));
    member.sent.clear();
    let nullified = |view| {
        Message::Certificates(vec![certificate(
            Claim::Nullified(view),
            &[1, 2, 3],
            &epoch(0),
        )])
    };
    member.hear(1, nullified(1));
    let handed = |message: &Message| matches!(message, Message::Commands(commands) if commands[0].payload == "a");
    assert_eq!(
        member.sent.iter().filter(|(_, sent)| handed(sent)).count(),
        1
    );
}

/// For a week no proposal gets through, so no view commits anything. Nullifications cannot be forgotten, since later
/// blocks stand on them; so there must be few of them.
#[test]
fn an_outage_however_long_leaves_few_views_open() {
    let mut cluster = cluster(Settings {
        beat: Duration::from_secs(600),
        ..Settings::default()
    });
    cluster.course.lose = |message| matches!(message, Message::Proposal(_));
    cluster.input(0, Input::Submit(vec!["deferred".into()]));
    cluster.pass(Duration::from_secs(7 * 24 * 3600));
    for replica in cluster.machines() {
        assert_eq!(replica.height(), 0);
        assert!(
            (256..1200).contains(&replica.view()),
            "view {}",
            replica.view()
        );
    }
    cluster.course.lose = |_| false;
    cluster.pass(Duration::from_secs(7 * 24 * 3600));
    for replica in cluster.machines() {
        assert_eq!(replica.application().text, b"deferred");
    }
}
