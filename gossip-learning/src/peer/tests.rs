//! A small network of live peers.

use super::*;
use crate::{
    Row, Task,
    data::Synthetic,
    model::{Loss, Step},
    plan::Plan,
    protocol::{Merging, Partner, Walk, Weighting},
};

fn terms() -> Terms {
    let step = Step::Capped {
        most: 0.1,
        least: 0.05,
    };
    let merging = Merging {
        partner: Partner::LastReceived,
        weighting: Weighting::Mean,
    };
    Terms {
        learner: Learner::linear(Loss::Squared, 0.0, step, 1, Task::Regression),
        rule: Rule {
            walk: Walk::MergeUpdate,
            merging,
        },
        limits: Limits {
            norm_max: 1e3,
            age_slack: 64,
        },
        rows_most: 8,
        rows_least: 1,
    }
}

#[test]
fn models_that_do_not_fit_and_models_of_strangers_change_nothing() {
    let mut peer = GossipPeer::new(terms(), Rows::dense(1), [0.0, 1.0], 1);
    peer.link([2]);
    let model = |weights, age| Message {
        kind: Kind::Global,
        age,
        weights,
    };
    assert!(peer.receive(2, model(vec![f32::NAN], 1)).is_err());
    assert!(peer.receive(2, model(vec![1.0, 2.0], 1)).is_err());
    assert!(peer.receive(2, model(vec![1.0], u32::MAX)).is_err());
    assert_eq!(peer.receive(7, model(vec![1.0], 1)), Ok(()));
    assert_eq!(peer.model(Kind::Global), (&[0.0f32][..], 0));
}

/// Peers 0 to 9 hold the label 0, peers 10 to 19 the label 10; all are linked, and the first `adversaries` say that the label is
/// higher than they know. The largest error of the honest peers' local models, and that of their mean global one.
fn two_communities(adversaries: u64) -> [f32; 2] {
    let label = |peer: u64| if peer < 10 { 0.0 } else { 10.0 };
    let step = Step::Settling {
        most: 0.002,
        span: 1e6,
    };
    let mut learner = Learner::linear(Loss::Squared, 0.0, step, 1, Task::Regression);
    if let Learner::Linear(linear) = &mut learner {
        linear.level = 5.0;
    }
    let terms = Terms { learner, ..terms() };
    let made = (0..20).map(|peer| {
        let mut rows = Rows::dense(1);
        (0..10).for_each(|_| rows.push(Row::Dense(&[1.0]), label(peer)));
        let mut one = GossipPeer::new(terms.clone(), rows, [0.0, 10.0], peer);
        one.link((0..20).filter(|other| *other != peer));
        one
    });
    let mut peers: Vec<GossipPeer> = made.collect();
    let mut rng = random::stream(5, 1);
    for round in 1..=400 {
        for from in 0..20 {
            let to = [0; 2].map(|_| random::below(&mut rng, 20) as u64);
            peers[from as usize].round_with(round, &to);
            while let Some((to, mut message)) = peers[from as usize].poll() {
                if from < adversaries {
                    message.weights[0] += 4.0;
                }
                // Refused or not, the peer goes on.
                let _ = peers[to as usize].receive(from, message);
            }
        }
    }
    let says = |peer: u64, kind| peers[peer as usize].model(kind).0[0];
    let off = (adversaries..20).map(|peer| (says(peer, Kind::Local) - label(peer)).abs());
    let sum: f32 = (adversaries..20).map(|peer| says(peer, Kind::Global)).sum();
    let mean = sum / (20 - adversaries) as f32;
    [off.fold(0.0, f32::max), (mean - 5.0).abs()]
}

#[test]
fn rows_tell_who_is_alike_and_a_jury_who_lies() {
    let [local, global] = two_communities(0);
    assert!(local < 0.5 && global < 1.0, "{local} {global}");
    let [local, global] = two_communities(4);
    assert!(local < 1.0 && global < 2.0, "{local} {global}");
}

#[test]
fn few_rows_make_people_like_me_no_worse_than_everybody() {
    // Twenty parameters, three rows a peer: alone, nobody can learn them.
    const FEATURES: usize = 20;
    let step = Step::Capped {
        most: 0.1,
        least: 0.02,
    };
    let learner = Learner::linear(Loss::Squared, 0.0, step, FEATURES, Task::Regression);
    let mut rng = random::stream(3, 1);
    let mut drawn = |count: usize| {
        let mut rows = Rows::dense(FEATURES);
        for _ in 0..count {
            let row: Vec<f32> = (0..FEATURES)
                .map(|_| random::normal(&mut rng) as f32 / 4.0)
                .collect();
            rows.push(Row::Dense(&row), row.iter().sum());
        }
        rows
    };
    let tests = drawn(100);
    let made = (0..20).map(|peer| {
        let terms = Terms {
            learner: learner.clone(),
            ..terms()
        };
        let mut one = GossipPeer::new(terms, drawn(3), [-9.0, 9.0], peer);
        one.link((0..20).filter(|other| *other != peer));
        one
    });
    let mut peers: Vec<GossipPeer> = made.collect();
    let mut rng = random::stream(5, 1);
    for round in 1..=300 {
        for from in 0..20 {
            let to = [0; 2].map(|_| random::below(&mut rng, 20) as u64);
            peers[from as usize].round_with(round, &to);
            while let Some((to, message)) = peers[from as usize].poll() {
                // Refused or not, the peer goes on.
                let _ = peers[to as usize].receive(from, message);
            }
        }
    }
    let error = |kind| -> f32 {
        let loss = |peer: &GossipPeer| -> f32 {
            let of = |row| learner.loss(peer.model(kind).0, tests.row(row), tests.label(row));
            (0..tests.len()).map(of).sum()
        };
        peers.iter().map(loss).sum()
    };
    let (local, global) = (error(Kind::Local), error(Kind::Global));
    let nothing = tests
        .labels()
        .iter()
        .map(|label| label * label)
        .sum::<f32>()
        * 20.0;
    assert!(local < 1.5 * global, "{local} {global}");
    assert!(global < 0.1 * nothing, "{global} {nothing}");
}

/// A model of one number, which is the mean of the labels that it has seen.
fn owned(rows: &[f32], round: u32, peer: &mut GossipPeer, partner: Option<u64>) {
    peer.round_with(round, partner.as_slice());
    while let Some(request) = peer.request().cloned() {
        let mut answer = Answer {
            number: request.number,
            rows: rows.len() as u32,
            ..Answer::default()
        };
        let loss = |model: f32| rows.iter().map(|row| (row - model).powi(2)).sum::<f32>();
        let mean = rows.iter().sum::<f32>() / rows.len() as f32;
        match request.want {
            Want::Losses => {
                answer.losses = request.models.iter().map(|model| loss(model[0])).collect()
            }
            Want::Steps => {
                let step = |model: &Vec<f32>| vec![model[0] + 0.2 * (mean - model[0])];
                answer.models = request.models.iter().map(step).collect();
            }
        }
        peer.answer(answer).unwrap();
    }
}

#[test]
fn models_that_only_their_owner_can_read_learn_of_people_alike_and_of_everybody() {
    let learner = Learner::Foreign(crate::model::Foreign {
        start: vec![5.0],
        classifies: false,
        norm_max: 100.0,
    });
    let made = (0..20).map(|peer| {
        let terms = Terms {
            learner: learner.clone(),
            ..terms()
        };
        let mut one = GossipPeer::new(terms, Rows::dense(0), [0.0, 10.0], peer);
        one.link((0..20).filter(|other| *other != peer));
        one
    });
    let mut peers: Vec<GossipPeer> = made.collect();
    let mut rng = random::stream(5, 1);
    // Half of the peers have labels about 0, half about 10.
    let rows = |peer: u64| {
        let label = if peer < 10 { 0.0 } else { 10.0 };
        [label - 1.0, label + 1.0 + peer as f32 / 100.0]
    };
    for round in 1..=200 {
        for from in 0..20 {
            let to = random::below(&mut rng, 20) as u64;
            owned(&rows(from), round, &mut peers[from as usize], Some(to));
            while let Some((to, message)) = peers[from as usize].poll() {
                // Refused or not, the peer goes on.
                let _ = peers[to as usize].receive(from, message);
            }
        }
    }
    let mut sum = 0.0;
    for (peer, one) in (0..).zip(&peers) {
        let [low, high] = rows(peer);
        let (local, global) = (one.model(Kind::Local).0[0], one.model(Kind::Global).0[0]);
        assert!((local - (low + high) / 2.0).abs() < 0.5, "{peer}: {local}");
        assert!(one.losses().is_some_and(|[local, global]| local < global));
        sum += global;
    }
    assert!((sum / 20.0 - 5.0).abs() < 2.5, "{sum}");
}

#[test]
fn an_answer_that_does_not_fit_changes_nothing() {
    let learner = Learner::Foreign(crate::model::Foreign {
        start: vec![1.0, 2.0],
        classifies: true,
        norm_max: 100.0,
    });
    let terms = Terms { learner, ..terms() };
    let mut peer = GossipPeer::new(terms, Rows::dense(0), [0.0, 1.0], 1);
    assert_eq!(peer.request(), None);
    peer.round_with(1, &[]);
    let losses = |number, count| Answer {
        number,
        losses: vec![1.0; count],
        ..Answer::default()
    };
    let steps = |models: &[&[f32]]| Answer {
        number: 2,
        models: models.iter().map(|model| model.to_vec()).collect(),
        rows: 4,
        ..Answer::default()
    };
    assert_eq!(
        peer.request().map(|request| request.want),
        Some(Want::Losses)
    );
    let (found, wanted) = (3, 2);
    assert_eq!(
        peer.answer(losses(1, 3)),
        Err(WrongAnswer::Count { found, wanted })
    );
    // Late answers count for nothing; and nobody has to compare models.
    assert_eq!(peer.answer(losses(9, 3)), Ok(()));
    assert_eq!(peer.answer(losses(1, 0)), Ok(()));
    assert_eq!(
        peer.request().map(|request| request.want),
        Some(Want::Steps)
    );
    let (found, wanted) = (1, 2);
    assert_eq!(
        peer.answer(steps(&[&[1.0], &[1.0, 2.0]])),
        Err(WrongAnswer::Size { found, wanted })
    );
    let odd = [f32::NAN, 2.0];
    assert_eq!(
        peer.answer(steps(&[&odd, &odd])),
        Err(WrongAnswer::NotFinite)
    );
    assert_eq!(peer.model(Kind::Global), (&[1.0, 2.0][..], 0));
    assert_eq!(peer.answer(steps(&[&[3.0, 2.0], &[1.0, 5.0]])), Ok(()));
    assert_eq!(peer.model(Kind::Local), (&[3.0, 2.0][..], 4));
    assert_eq!(peer.model(Kind::Global), (&[1.0, 5.0][..], 4));
    assert_eq!(peer.owner_rows(), 4);
    assert_eq!(peer.request(), None);
}

/// The mean age of the global models of 60 honest peers with ten rows each, after 100 rounds with two partners.
fn age_of_honest_classifiers(model: &str, seed: u64) -> f64 {
    let data: Synthetic = "synthetic:rows=900,features=20,communities=1"
        .parse()
        .unwrap();
    let data = data.generate(1.0 / 3.0, seed).unwrap();
    let plan = Plan {
        model: Some(model),
        ..Plan::default()
    };
    let settings = plan
        .settings(plan.learner(&data, seed).unwrap(), seed)
        .unwrap();
    let (limits, learner) = (settings.limits(&data), settings.learner);
    let made = (0..60).map(|peer| {
        let mut rows = Rows::dense(data.train.features());
        (10 * peer..10 * peer + 10)
            .for_each(|row| rows.push(data.train.row(row), data.train.label(row)));
        let terms = Terms {
            learner: learner.clone(),
            limits,
            rows_most: 10,
            ..terms()
        };
        let mut one = GossipPeer::new(terms, rows, [-1.0, 1.0], peer as u64);
        one.link(
            (1..=15)
                .flat_map(|step| [peer + step, peer + 60 - step])
                .map(|other| other as u64 % 60),
        );
        one
    });
    let (mut peers, mut rng): (Vec<GossipPeer>, _) = (made.collect(), random::stream(seed, 1));
    for round in 1..=100 {
        for from in 0..60 {
            let to = [1, 45].map(|first| (from + first + random::below(&mut rng, 15) as u64) % 60);
            peers[from as usize].round_with(round, &to);
            while let Some((to, message)) = peers[from as usize].poll() {
                let _ = peers[to as usize].receive(from, message);
            }
        }
    }
    let ages = peers
        .iter()
        .map(|peer| f64::from(peer.model(Kind::Global).1));
    ages.sum::<f64>() / 60.0
}

#[test]
fn the_jury_believes_the_age_of_models_that_learn_from_many_rows_a_step() {
    for model in ["pegasos", "logistic"] {
        // A peer's own steps alone add up to 2,000 rows, if it refuses nothing.
        let age = age_of_honest_classifiers(model, 1);
        assert!(age > 2000.0, "{model}: {age}");
    }
}
