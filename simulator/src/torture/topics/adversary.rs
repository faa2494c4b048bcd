//! A Byzantine replica: it attests everything, serves no valid data, and submits writes that nobody has stored.

use hamlet_consensus::{
    test_kit::Dice,
    wire::{decode, encode},
};
use hamlet_overlay::{
    base::identity::Signer,
    topic::{Action, Append, Conditions, Report, Standing, TopicCommand, Write},
};
use hamlet_topics::{
    batch::{Batch, Record},
    message::Message,
    replica::Output,
};

/// The value of the records that it makes up.
pub const FORGED: &str = "forged";

/// What it does instead of what an honest replica would.
pub fn twist(
    dice: &mut Dice,
    signer: &dyn Signer,
    standing: &Standing,
    mut outputs: Vec<Output>,
) -> Vec<Output> {
    let forged = || Batch::pack(&[Record::of(FORGED)]).remove(0);
    let thinned = |batch: &Batch| batch.thinned(|place| place == 0);
    outputs.retain(|output| matches!(output, Output::Send(..)));
    for output in &mut outputs {
        let Output::Send(_, body) = output else {
            continue;
        };
        let Ok(mut message) = decode(body) else {
            continue;
        };
        match (&mut message, dice.below(5)) {
            (Message::Batch(_, batch), 0) => *batch = batch.hollow(),
            (Message::Batch(_, batch), 4) => *batch = thinned(batch),
            (Message::Batch(_, batch), _) => *batch = forged().1,
            (Message::Excerpt(_, excerpt), lie) => {
                for (leaf, batch) in &mut excerpt.entries {
                    match lie {
                        0 => *batch = batch.as_ref().map(Batch::hollow),
                        1 => *batch = None,
                        2 => *batch = Some(forged().1),
                        4 => *batch = batch.as_ref().map(thinned),
                        _ => (leaf.batch, *batch) = (forged().0, Some(forged().1)),
                    }
                }
            }
            _ => {}
        }
        *body = encode(&message).into();
    }
    let boast = Report {
        holds: u64::MAX,
        unix_ms: u64::MAX,
    };
    if dice.chance(60) {
        outputs.push(Output::Say(TopicCommand::Report(boast)));
    }
    if let Some(topic) = standing
        .ledger
        .topics
        .keys()
        .next()
        .filter(|_| dice.chance(10))
    {
        let (me, replicas) = (signer.id(), &standing.replicas);
        let append = Append {
            topic: topic.clone(),
            items: vec![forged().0],
            conditions: Conditions::default(),
            closes: false,
        };
        let mut write = Write {
            number: standing.ledger.written_by(me) + 1,
            changes: vec![vec![Action::Append(append)]],
            attestations: [].into(),
        };
        let attestation = replicas.attest(signer, &write.manifest(me, replicas.epoch), boast);
        let named = replicas
            .members
            .iter()
            .filter(|member| **member == me || dice.chance(400));
        write.attestations = named.map(|member| (*member, attestation)).collect();
        outputs.push(Output::Say(TopicCommand::Write(write)));
    }
    outputs
}
