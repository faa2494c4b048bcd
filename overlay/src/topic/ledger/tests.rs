use super::*;
use crate::{
    test_kit::id,
    topic::{Append, BatchName, Conditions, Cursor, Move, Offsets, Policy, Producer},
};
use hamlet_consensus::FaultModel;

/// Makes changes through a member, in a cluster whose topic `a` has the writers 0 and 1.
fn cluster() -> impl FnMut(usize, &[Action]) -> Outcome {
    let members: Vec<PeerId> = (0..4).map(id).collect();
    let policy = Policy {
        writers: members[..2].to_vec(),
        ..Policy::default()
    };
    let keepers = Keepers {
        network: Hash::default(),
        cluster: 0,
        epoch: 0,
        model: FaultModel::PartialSynchrony,
        staying: members.clone(),
        members,
    };
    let mut ledger = Ledger::default();
    let mut change = move |by, actions: &[Action]| {
        ledger.change(&keepers, id(by), &actions.to_vec(), &[Hash::default(); 2])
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
