use super::*;
use crate::{
    test_kit::id,
    topic::{Append, BatchName, Conditions, Cursor, Move, Offsets, Policy, Producer},
};
use hamlet_consensus::{FaultModel, wire::decode_vouched};

fn replicas() -> ReplicaSet {
    let members: Vec<PeerId> = (0..4).map(id).collect();
    ReplicaSet {
        network: Hash::default(),
        cluster: 0,
        epoch: 0,
        model: FaultModel::PartialSynchrony,
        staying: members.clone(),
        members,
    }
}

/// Makes changes through a member, in a cluster whose topic `a` has the writers 0 and 1.
fn cluster() -> impl FnMut(usize, &[Action]) -> Outcome {
    let replicas = replicas();
    let policy = Policy {
        writers: replicas.members[..2].to_vec(),
        ..Policy::default()
    };
    let mut ledger = Ledger::default();
    let mut change = move |by, actions: &[Action]| {
        ledger.change(&replicas, id(by), &actions.to_vec(), &[Hash::default(); 2])
    };
    change(0, &[Action::Create("a".into(), Box::new(policy))]).unwrap();
    change
}

fn append(producer: u8, first_sent_at: Option<u64>) -> Action {
    let batch = BatchName {
        hash: Hash([producer; 32]),
        count: 1,
        bytes: 1,
        buckets: 0,
    };
    let producer = Some(Producer {
        id: [producer; 16],
        epoch: 0,
        number: 0,
        next: 1,
    });
    Action::Append(Append {
        topic: "a".into(),
        items: vec![batch],
        conditions: Conditions {
            producer,
            first_sent_at,
            ..Conditions::default()
        },
        closes: false,
    })
}

fn step(from: u64, to: u64) -> Action {
    let [from, to] = [from, to].map(|mark| Cursor { offset: 0, mark });
    Action::Move(Move {
        topic: "a".into(),
        name: "c".into(),
        from: Some(from),
        to,
    })
}

#[test]
fn only_the_very_same_change_is_taken_for_repeated() {
    let mut change = cluster();
    let repeated = |is_same| {
        Err(Refusal::Repeated {
            last: 0,
            offsets: Offsets { first: 0, next: 1 },
            is_same,
        })
    };
    change(0, &[step(0, 1), append(1, None)]).unwrap();
    assert_eq!(change(1, &[step(0, 1), append(1, Some(0))]), repeated(true));
    assert_eq!(
        change(1, &[append(1, None), append(2, None)]),
        repeated(false)
    );
    // Another member copies a move, and leaves its output out.
    assert_eq!(change(2, &[step(1, 2)]), Err(Refusal::Forbidden));
    change(1, &[step(1, 2)]).unwrap();
    assert!(matches!(
        change(0, &[step(1, 2), append(2, None)]),
        Err(Refusal::Moved(_))
    ));
}

#[test]
fn a_producer_that_is_forgotten_does_not_count_twice() {
    let mut change = cluster();
    for producer in 0..=64 {
        change(0, &[append(producer, Some(0))]).unwrap();
    }
    assert_eq!(change(0, &[append(0, Some(0))]), Err(Refusal::Forgotten));
    assert!(change(0, &[append(99, Some(1))]).is_ok());
}

/// A ledger with raised limits and the topics `a` and `b`, which goes through a snapshot when asked.
struct Raised(Ledger, ReplicaSet);

impl Raised {
    fn new() -> Raised {
        let ledger = Ledger {
            has_raised_limits: true,
            ..Ledger::default()
        };
        let mut raised = Raised(ledger, replicas());
        for name in ["a", "b"] {
            raised
                .act(Action::Create(name.into(), Box::default()))
                .unwrap();
        }
        raised
    }

    fn act(&mut self, action: Action) -> Outcome {
        self.0.unix_ms += 1;
        // As if a quorum had stored all leaves.
        for topic in self.0.topics.values_mut() {
            Arc::make_mut(topic).recent.clear();
        }
        self.0
            .change(&self.1, id(0), &vec![action], &[Hash::default()])
    }

    /// The offset of a producer's append to `a`.
    fn send(&mut self, producer: u128, epoch: u64, number: u64) -> Result<u64, Refusal> {
        let Action::Append(mut append) = append(0, None) else {
            unreachable!()
        };
        append.conditions.producer = Some(Producer {
            id: producer.to_le_bytes(),
            epoch,
            number,
            next: number + 1,
        });
        Ok(self.act(Action::Append(append))?[0].first)
    }

    fn restore(&mut self) {
        let (ledger, annex) = decode_vouched(&encode(&(&self.0, self.0.annex()))).unwrap();
        let restored = Ledger::with(ledger, annex);
        assert!(restored == self.0);
        self.0 = restored;
    }
}

fn wish(topic: &str, name: impl ToString) -> Move {
    Move {
        topic: topic.into(),
        name: name.to_string(),
        from: None,
        to: Cursor { offset: 0, mark: 1 },
    }
}

#[test]
fn each_of_the_last_five_appends_is_answered_with_its_own_offsets() {
    let mut raised = Raised::new();
    assert_eq!(raised.send(1, 0, 1), Err(Refusal::Gap(0)));
    (0..7).for_each(|number| assert_eq!(raised.send(1, 0, number), Ok(number)));
    for number in 0..7 {
        let first = if number < 2 { 6 } else { number };
        let repeated = Refusal::Repeated {
            last: 6,
            offsets: Offsets {
                first,
                next: first + 1,
            },
            is_same: number >= 2,
        };
        assert_eq!(raised.send(1, 0, number), Err(repeated));
    }
    assert_eq!(raised.send(1, 0, 8), Err(Refusal::Gap(7)));
    assert_eq!(raised.send(1, 1, 0), Ok(7));
    assert_eq!(raised.send(1, 0, 6), Err(Refusal::Fenced(1)));
    assert_eq!(raised.0.topics["a"].producers.len(), 1);
}

#[test]
fn fences_outlast_idle_producers_and_those_go_on_with_any_number() {
    let (mut raised, [fenced, slow]) = (Raised::new(), [u128::MAX, u128::MAX - 1]);
    raised.send(fenced, 2, 0).unwrap();
    raised.send(slow, 0, 0).unwrap();
    for producer in 0..MAX_APPENDS as u128 {
        raised.send(producer, 0, 0).unwrap();
        raised.0.make_room();
    }
    assert!(raised.0.topics["a"].producers.len() < MAX_APPENDS);
    assert_eq!(raised.send(fenced, 1, 0), Err(Refusal::Fenced(2)));
    assert!(raised.send(slow, 0, 2).is_ok());
    raised.restore();
    // It was overtaken, and must not be taken for delivered.
    assert_eq!(raised.send(slow, 0, 1), Err(Refusal::Forgotten));
    assert!(matches!(
        raised.send(slow, 0, 2),
        Err(Refusal::Repeated { is_same: true, .. })
    ));
}

#[test]
fn idle_groups_make_room_and_other_cursors_never_do() {
    let mut raised = Raised::new();
    raised.act(Action::Move(wish("a", "pipe"))).unwrap();
    raised
        .act(Action::Commit(wish("b", "quiet"), "note".into()))
        .unwrap();
    for group in 0..MAX_GROUPS {
        raised
            .act(Action::Commit(wish("a", group), String::new()))
            .unwrap();
    }
    raised.0.make_room();
    raised.restore();
    let has = |name: &str| raised.0.topics["a"].cursors.contains_key(name);
    assert!(has("pipe") && !has("0") && !has("99") && has("1000"));
    assert_eq!(raised.0.topics["b"].metadata("quiet"), Some("note"));

    for pipe in 1..MAX_CURSORS {
        raised.act(Action::Move(wish("b", pipe))).unwrap();
    }
    assert_eq!(
        raised.act(Action::Move(wish("a", "new"))),
        Err(Refusal::Full)
    );
    assert!(
        raised
            .act(Action::Move(wish("a", "pipe")))
            .is_err_and(|why| why != Refusal::Full)
    );
    assert!(
        raised
            .act(Action::Commit(wish("a", "new"), String::new()))
            .is_ok()
    );
}
