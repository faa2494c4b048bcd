//! Those who write: producers that repeat through any member, writers that try once, and two rival pipes.

use super::{
    cluster::{Answer, Cluster},
    oracle::{CHAIN, LOG, Oracle, SHORT, SHORT_BYTES, TABLE},
};
use crate::torture::oracle::Violation;
use hamlet_consensus::test_kit::Dice;
use hamlet_overlay::{
    base::time::{Duration, Time},
    topic::{Action, Append, Change, Conditions, Cursor, Move, Policy, Producer, Refusal},
};
use hamlet_topics::{
    batch::Record,
    replica::{Input, Packed, WriteError},
};

/// The topic of each producer.
const PRODUCED: [&str; 4] = [LOG, LOG, SHORT, TABLE];

#[derive(Clone, Copy, Default)]
struct Numbered {
    number: u64,
    /// When it repeats the append of that number, once it has sent it.
    again: Option<Time>,
}

/// An append that was sent, and by which producer under which number.
struct Sent(&'static str, Vec<Record>, Option<(usize, u64)>);

pub struct Writers {
    dice: Dice,
    producers: [Numbered; PRODUCED.len()],
    /// Where each pipe believes its cursor to be. It goes on without waiting for answers.
    pipes: [Cursor; 2],
    sent: Vec<Sent>,
}

fn record(key: u64, value: String) -> Record {
    Record {
        key: Some(key.to_string().into()),
        ..Record::of(value)
    }
}

impl Writers {
    pub fn new(seed: u64) -> Writers {
        Writers {
            dice: Dice::new(seed, 4),
            producers: Default::default(),
            pipes: Default::default(),
            sent: Vec::new(),
        }
    }

    pub fn act(&mut self, cluster: &mut Cluster, goes_on: bool) {
        let Some(log) = cluster
            .standing
            .as_ref()
            .and_then(|standing| standing.ledger.topics.get(LOG).cloned())
        else {
            let create = |name: &str, keep_ms, keep_bytes| {
                Action::Create(
                    name.into(),
                    Box::new(Policy {
                        keep_ms,
                        keep_bytes,
                        table: name == TABLE,
                        ..Policy::default()
                    }),
                )
            };
            let all = vec![
                create(LOG, Some(3_600_000), None),
                create(SHORT, None, Some(SHORT_BYTES)),
                create(TABLE, None, None),
                create(CHAIN, None, None),
            ];
            return self.submit(cluster, u64::MAX, all);
        };
        for (place, topic) in PRODUCED.into_iter().enumerate() {
            let (Numbered { number, again }, now) = (self.producers[place], cluster.world.now);
            if again.map_or(goes_on || number == 0, |again| again <= now) {
                self.producers[place].again =
                    Some(now + Duration::from_millis(self.dice.within(200, 1_500)));
                let records = (0..=number % 3).map(|part| {
                    // A table's values fill chunks, and some are too large until the cluster has raised its limits.
                    let filler = match (topic, number % 8) {
                        (TABLE, 7) => 300_000,
                        (TABLE, _) => 600,
                        _ => 0,
                    };
                    let value = format!("{place} {number} {part}{}", " ".repeat(filler));
                    record((number * number + part) % 7, value)
                });
                self.send(
                    cluster,
                    Sent(topic, records.collect(), Some((place, number))),
                    None,
                );
            }
        }
        if goes_on && self.dice.chance(100) {
            self.send(
                cluster,
                Sent(
                    LOG,
                    vec![Record::of(format!("once {}", self.sent.len()))],
                    None,
                ),
                None,
            );
        }
        if goes_on && self.dice.chance(200) {
            let pipe = &mut self.pipes[self.dice.below(2) as usize];
            let from = if self.dice.chance(400) {
                log.cursors.get(CHAIN).copied().unwrap_or_default()
            } else {
                *pipe
            };
            *pipe = Cursor {
                offset: from.offset + 1,
                mark: self.dice.word(),
            };
            let (output, wish) = (
                record(from.mark, pipe.mark.to_string()),
                Move {
                    topic: LOG.into(),
                    name: CHAIN.into(),
                    from: Some(from),
                    to: *pipe,
                },
            );
            self.send(cluster, Sent(CHAIN, vec![output], None), Some(wish));
        }
    }

    fn send(&mut self, cluster: &mut Cluster, sent: Sent, wish: Option<Move>) {
        let producer = sent.2.map(|(place, number)| Producer {
            id: [place as u8; 16],
            epoch: 0,
            number,
            next: number + 1,
        });
        let append = Append {
            topic: sent.0.into(),
            items: sent.1.clone(),
            conditions: Conditions {
                producer,
                ..Conditions::default()
            },
            closes: false,
        };
        self.submit(
            cluster,
            self.sent.len() as u64,
            [Action::Append(append)]
                .into_iter()
                .chain(wish.map(Action::Move))
                .collect(),
        );
        self.sent.push(sent);
    }

    fn submit(&mut self, cluster: &mut Cluster, number: u64, change: Change<Record>) {
        let ledger = cluster.standing.as_ref().map(|it| it.ledger.clone());
        let packed = Packed::for_ledger(change, &ledger.unwrap_or_default());
        if let (Some(member), Ok(packed)) = (self.dice.pick(&cluster.honest()), packed) {
            cluster
                .world
                .course
                .inputs
                .entry(member)
                .or_default()
                .push(Input::Change(number, packed));
        }
    }

    pub fn answered(
        &mut self,
        number: u64,
        answer: Answer,
        oracle: &mut Oracle,
    ) -> Result<(), Violation> {
        let Some(Sent(topic, records, producer)) = self.sent.get(number as usize) else {
            return Ok(());
        };
        let offsets = match answer {
            Ok(offsets) => offsets[0],
            Err(WriteError::Refused(Refusal::Repeated {
                offsets,
                is_same: true,
                ..
            })) => offsets,
            Err(_) => return Ok(()),
        };
        if let Some((place, number)) = *producer
            && self.producers[place].number == number
        {
            self.producers[place] = Numbered {
                number: number + 1,
                again: None,
            };
        }
        oracle.acknowledged += records.len() as u64;
        (offsets.first..)
            .zip(records)
            .try_for_each(|(offset, record)| oracle.note(topic, offset, record.clone()))
    }

    /// Who still waits.
    pub fn unfinished(&self) -> Option<String> {
        let waiting = self
            .producers
            .iter()
            .position(|producer| producer.again.is_some() || producer.number == 0);
        waiting.map(|place| format!("producer {place} is not acknowledged"))
    }
}
