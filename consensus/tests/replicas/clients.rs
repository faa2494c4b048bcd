//! Peers outside, which submit commands and get certificates.

use crate::common::{Cluster, KEYS, cluster, epoch};
use hamlet_consensus::{
    Input, Settings,
    command::Command,
    identity::PeerId,
    io::{Refusal, Reply},
};
use std::time::Duration;

fn command(text: u32) -> Command {
    Command {
        expires: 100,
        payload: text.to_le_bytes().to_vec().into(),
    }
}

fn ask(cluster: &mut Cluster, member: usize, client: u8, command: Command) {
    let client = PeerId([client; 32]);
    cluster.input(member, Input::Client { client, command });
}

#[test]
fn a_command_submitted_to_many_members_is_executed_once_and_proved_by_each() {
    let mut cluster = cluster(Settings::default());
    for member in 0..4 {
        ask(&mut cluster, member, 9, command(7));
    }
    cluster.pass(Duration::from_secs(5));
    assert_eq!(cluster.course.replies.len(), 4);
    for (client, reply) in &cluster.course.replies {
        let Reply::Outcome(proof) = reply else {
            panic!("refused: {reply:?}");
        };
        assert_eq!(*client, PeerId([9; 32]));
        assert_eq!(proof.outcome.command, command(7).id());
        assert!(proof.verify(&epoch(0), &KEYS));
        assert!(!proof.verify(&epoch(1), &KEYS));
    }
    for replica in cluster.machines() {
        assert_eq!(replica.application().text, 7u32.to_le_bytes());
    }
}

/// One client's flood is refused before it fills the queue that it shares with the member's other clients.
#[test]
fn one_client_cannot_keep_others_out() {
    let mut cluster = cluster(Settings::default());
    cluster.course.lose = |_| true;
    for text in 0..2000 {
        ask(&mut cluster, 2, 1, command(text));
    }
    let refused = (cluster.course.replies.iter())
        .filter(|(_, reply)| matches!(reply, Reply::Refused { why, .. } if *why == Refusal::Full))
        .count();
    assert_eq!(refused, 2000 - 64);
    cluster.course.replies.clear();
    ask(&mut cluster, 2, 2, command(5000));
    assert!(
        cluster.course.replies.is_empty(),
        "another client's command is taken in"
    );
}

/// No client waits for ever: a member that executed a command but gets no seal says so.
#[test]
fn a_member_that_cannot_prove_an_outcome_says_so() {
    let mut cluster = cluster(Settings::default());
    cluster.course.lose = |message| {
        use hamlet_consensus::{Message, vote::Vote};
        matches!(message, Message::Vote(signed) if matches!(signed.vote, Vote::Seal(_)))
    };
    ask(&mut cluster, 1, 1, command(1));
    cluster.pass(Duration::from_secs(3600));
    assert_eq!(cluster.machine(1).application().text, 1u32.to_le_bytes());
    let [(_, Reply::Refused { why, .. })] = &cluster.course.replies[..] else {
        panic!("{:?}", cluster.course.replies);
    };
    assert_eq!(*why, Refusal::Unproved);
}
