use super::*;
use crate::{
    Dataset, Partition, Row, Rows, Task,
    attack::Attack,
    graph::TriangleSupport,
    model::{Foreign, KMeans, Loss, Perceptron, Step},
    protocol::{Tokens, Walk},
    sampler::Sampling,
    trainer::Native,
};

/// Rows of two classes that a line through zero tells apart, with some noise.
fn data(rows: usize) -> Dataset {
    let mut rng = random::stream(11, 1);
    let mut made = || {
        let mut matrix = Rows::dense(4);
        for _ in 0..rows {
            let label = if random::chance(&mut rng, 0.5) {
                1.0
            } else {
                -1.0
            };
            let values: Vec<f32> = (0..4)
                .map(|_| random::normal(&mut rng) as f32 + label)
                .collect();
            matrix.push(Row::Dense(&values), label);
        }
        matrix
    };
    Dataset::of_everybody(Task::Binary, made(), made())
}

/// Peers with `each` rows.
pub(super) fn partition(peers: u32, each: u32) -> Partition {
    Partition::new((0..peers).map(|peer| ((peer * each..(peer + 1) * each).collect(), 0)))
}

fn world<'a>(data: &'a Dataset, partition: &'a Partition) -> World<'a> {
    World {
        data,
        partition,
        links: None,
    }
}

fn settings() -> Settings {
    let learner = Learner::linear(Loss::Hinge, 1e-3, Step::Decay, 4, Task::Binary);
    Settings::usual(learner, 1)
}

/// Runs some rounds and judges some of the peers.
fn run_in(world: World<'_>, settings: Settings, rounds: u32, peers: usize) -> (Arena, Measures) {
    let mut arena = Arena::new(settings, world).unwrap();
    (0..rounds).for_each(|_| arena.step(world));
    let measures = evaluate(&arena, world, &sample(&arena, world, peers, 1));
    (arena, measures)
}

fn run(settings: Settings, rounds: u32) -> (Arena, Measures) {
    run_in(world(&data(200), &partition(200, 1)), settings, rounds, 50)
}

fn failing() -> Settings {
    Settings {
        drop: 0.5,
        delay: Some(Delay {
            least: 1.0,
            most: 10.0,
        }),
        churn: Some(Churn {
            online: 0.9,
            mu: 0.0,
            sigma: 1.0,
        }),
        ..settings()
    }
}

#[test]
fn every_walk_learns() {
    for walk in [Walk::Random, Walk::MergeUpdate, Walk::UpdateMerge] {
        let mut settings = settings();
        settings.rule.walk = walk;
        let (_, measures) = run(settings, 40);
        assert!(measures.local.own_mean < 0.06, "{walk:?}: {measures:?}");
    }
}

/// All peers take their rounds together.
fn together(settings: Settings) -> Settings {
    let mut settings = settings;
    settings.rule.walk = Walk::Average { models: 3 };
    settings
}

#[test]
fn rounds_taken_together_learn_through_failures_as_well() {
    let (arena, measures) = run(together(settings()), 40);
    assert!(measures.local.own_mean < 0.06, "{measures:?}");
    assert_eq!(arena.traffic().messages, 200 * 40 * 3);
    let (_, measures) = run(together(failing()), 80);
    assert!(measures.local.own_mean < 0.08, "{measures:?}");
}

/// A small neural network that learns among Byzantine peers in rounds taken together.
fn network(attack: Attack, defence: Option<Way>) -> Settings {
    let learner = Learner::Perceptron(Perceptron {
        features: 4,
        hidden: 8,
        task: Task::Binary,
        step: Step::Settling {
            most: 0.1,
            span: 1000.0,
        },
        seed: 1,
    });
    Settings {
        learner,
        byzantine: 0.2,
        attack: Some(attack),
        defence: defence.map(|way| Defence { models: 32, way }),
        ..together(settings())
    }
}

#[test]
fn a_jury_holds_in_rounds_taken_together_as_well() {
    let error = |attack, defence| run(network(attack, defence), 60).1.local.own_mean;
    for attack in Attack::ALL {
        let jury = error(attack, Some(Way::Jury));
        assert!(jury < 0.1, "{attack:?}: {jury}");
    }
    let undefended = error(Attack::SignFlip, None);
    assert!(undefended > 0.1, "{undefended}");
}

#[test]
fn hooks_see_the_messages_of_chosen_peers_and_merge_in_place_of_the_mean() {
    let (data, partition) = (data(20), partition(20, 1));
    let world = world(&data, &partition);
    let mut arena = Arena::new(network(Attack::SignFlip, None), world).unwrap();
    assert!(arena.corrupt(&[20]).is_err());
    arena.corrupt(&[3, 7]).unwrap();
    let mut attack = |forgery: Forgery<'_>, out: &mut [f32]| {
        assert!(forgery.senders.iter().all(|from| [3, 7].contains(from)));
        out.fill(0.25);
        Ok(())
    };
    let mut forged = 0;
    let mut defence = |meeting: Meeting<'_>, out: &mut [f32]| {
        for (model, from) in meeting.received.iter().zip(meeting.senders) {
            let is_forged = model.iter().all(|entry| *entry == 0.25);
            assert_eq!(is_forged, [3, 7].contains(from));
            forged += usize::from(is_forged);
        }
        out.fill(3.0);
        Ok::<(), !>(())
    };
    let hooks = Hooks {
        attack: Some(&mut attack),
        defence: Some(&mut defence),
    };
    let learner = arena.learner().clone();
    let Ok(()) = arena.step_hooked(
        world,
        &mut crate::trainer::Native::new(&learner, world),
        hooks,
    );
    assert_eq!(forged, 2 * 3);
    let merged = (0..20).filter(|peer| arena.newest(*peer, Kind::Local)[0] > 2.0);
    assert!(merged.count() > 15);
}

#[test]
fn a_jury_goes_on_after_a_pause_as_if_there_had_been_none() {
    let (data, partition) = (data(100), partition(100, 1));
    let world = world(&data, &partition);
    let settings = network(Attack::LabelFlip, Some(Way::Jury));
    let mut whole = Arena::new(settings, world).unwrap();
    (0..8).for_each(|_| whole.step(world));
    let mut resumed = whole.clone();
    // Not saved.
    resumed.desk = turn::Desk::default();
    for arena in [&mut whole, &mut resumed] {
        (0..8).for_each(|_| arena.step(world));
    }
    for peer in 0..100 {
        let newest = |arena: &Arena| arena.newest(peer, Kind::Local).to_vec();
        assert_eq!(newest(&whole), newest(&resumed));
    }
}

#[test]
fn a_trainer_of_a_foreign_model_replaces_the_native_one() {
    let (data, partition) = (data(200), partition(200, 1));
    let world = world(&data, &partition);
    let native = together(settings());
    let foreign = Settings {
        learner: Learner::Foreign(Foreign {
            start: vec![0.0; 4],
            classifies: true,
            norm_max: native.limits(&data).norm_max,
        }),
        ..native.clone()
    };
    let mut trainer = Native::new(&native.learner, world);
    let mut arena = Arena::new(foreign, world).unwrap();
    let mut twin = Arena::new(native.clone(), world).unwrap();
    for _ in 0..20 {
        let Ok(()) = arena.step_with(world, &mut trainer);
        twin.step(world);
    }
    for peer in 0..200 {
        assert_eq!(
            arena.newest(peer, Kind::Global),
            twin.newest(peer, Kind::Global)
        );
        assert_eq!(arena.age(peer, Kind::Global), twin.age(peer, Kind::Global));
    }
}

#[test]
fn failures_slow_learning_down_but_do_not_stop_it() {
    let (arena, measures) = run(failing(), 150);
    assert!(measures.local.own_mean < 0.08, "{measures:?}");
    // One message a round of those online, whether it arrives or not.
    assert_eq!(arena.traffic().messages, 180 * 150);
}

#[test]
fn parts_tokens_and_votes_learn_too() {
    let parts = Settings {
        parts: 4,
        ..settings()
    };
    let tokens = Settings {
        tokens: Tokens::Randomised {
            capacity: 10,
            thrift: 2,
        },
        ..failing()
    };
    let votes = Settings {
        cache: 10,
        ..settings()
    };
    for (settings, rounds) in [(parts, 100), (tokens, 150), (votes, 40)] {
        let (_, measures) = run(settings, rounds);
        assert!(measures.local.own_mean < 0.08, "{measures:?}");
    }
}

#[test]
fn centres_come_nearer_to_the_rows() {
    let learner = Learner::KMeans(KMeans {
        features: 4,
        centres: 2,
        rate: 0.05,
        seed: 1,
    });
    let error = |rounds| {
        let settings = Settings {
            learner: learner.clone(),
            ..settings()
        };
        run(settings, rounds).1.global.all_mean
    };
    // Rows deviate by 1 in each of four columns from the middle of their class.
    let (before, after) = (error(0), error(100));
    assert!(before > 2.3 && after < 2.1, "{before} {after}");
}

#[test]
fn no_honest_model_is_refused_for_its_age() {
    for settings in [settings(), failing()] {
        for walk in [Walk::Random, Walk::MergeUpdate, Walk::UpdateMerge] {
            let mut settings = settings.clone();
            settings.rule.walk = walk;
            assert_eq!(run(settings, 100).0.traffic().refused, 0, "{walk:?}");
        }
    }
}

#[test]
fn what_is_not_a_number_never_enters_a_model() {
    let settings = Settings {
        byzantine: 0.3,
        attack: Some(Attack::NotANumber),
        ..settings()
    };
    let (arena, measures) = run(settings, 40);
    assert_eq!(arena.traffic().refused, 60 * 40);
    assert!(measures.local.own_mean < 0.06, "{measures:?}");
}

#[test]
fn an_undefended_network_suffers_from_turned_signs() {
    let settings = Settings {
        byzantine: 0.4,
        attack: Some(Attack::SignFlip),
        ..settings()
    };
    let (_, measures) = run(settings, 40);
    assert!(measures.local.own_mean > 0.1, "{measures:?}");
}

#[test]
fn each_recommended_defence_holds_against_lies_of_every_kind() {
    let rule = |text: &str| Way::Together {
        fit: text.starts_with("fit+"),
        rule: text.trim_start_matches("fit+").parse().unwrap(),
        byzantine: 5,
    };
    let ways = [
        (rule("fit+sieve"), 16),
        (rule("acute+sieve"), 16),
        (Way::Jury, 32),
    ];
    let (data, partition) = (data(1000), partition(100, 10));
    let with_each = |attack| ways.iter().map(move |way| (attack, way));
    for (attack, (way, models)) in Attack::ALL.into_iter().flat_map(with_each) {
        let settings = Settings {
            byzantine: 0.2,
            attack: Some(attack),
            defence: Some(Defence {
                models: *models,
                way: way.clone(),
            }),
            ..settings()
        };
        let (_, measures) = run_in(world(&data, &partition), settings, 60, 20);
        let error = measures.local.own_mean;
        assert!(error < 0.08, "{attack:?}, {way:?}: {measures:?}");
    }
}

#[test]
fn the_same_seed_gives_the_same_models_also_after_a_pause() {
    let (data, partition) = (data(100), partition(100, 1));
    let world = world(&data, &partition);
    let mut whole = Arena::new(failing(), world).unwrap();
    (0..30).for_each(|_| whole.step(world));
    let mut first = Arena::new(failing(), world).unwrap();
    (0..15).for_each(|_| first.step(world));
    let mut second = first.clone();
    (0..15).for_each(|_| second.step(world));
    for peer in 0..100 {
        let newest = |arena: &Arena| arena.newest(peer, Kind::Local).to_vec();
        assert_eq!(newest(&whole), newest(&second));
    }
    assert_eq!(whole.traffic(), second.traffic());
}

#[test]
fn contradictory_settings_are_refused_with_a_remedy() {
    let (data, partition) = (data(10), partition(10, 1));
    let spoils: [fn(&mut Settings); 4] = [
        |settings| settings.sampling = Sampling::Graph,
        |settings| settings.byzantine = 0.2,
        |settings| settings.parts = 5,
        |settings| settings.drop = 1.0,
    ];
    for spoil in spoils {
        let mut wrong = settings();
        spoil(&mut wrong);
        assert!(Arena::new(wrong, world(&data, &partition)).is_err());
    }
}

/// Local models' error on their own community's rows, where a fifth of the peers are Byzantine: numbers around one level or
/// another, one row a peer, over the links of a geometric graph. Seen from zero these levels are all that models are.
fn error_over_links(attack: Attack, defence: Option<Way>) -> f64 {
    let mut rng = random::stream(13, 1);
    let community: Vec<u32> = (0..400).map(|row| row % 2).collect();
    let mut made = || {
        let mut rows = Rows::dense(2);
        for community in &community {
            let level = 4.0 + *community as f32;
            let noise = [0; 2].map(|_| random::normal(&mut rng) as f32);
            rows.push(Row::Dense(&[noise[0], 1.0]), level + 0.1 * noise[1]);
        }
        rows
    };
    let data = Dataset {
        communities: vec!["low".to_owned(), "high".to_owned()],
        train_community: community.clone(),
        test_community: community.clone(),
        ..Dataset::of_everybody(Task::Regression, made(), made())
    };
    let partition = Partition::new((0u32..).zip(&community).map(|(row, own)| (vec![row], *own)));
    let graph = "geometric:degree=10,between=0.03".parse::<crate::graph::Spec>();
    let graph = graph.unwrap().generate(&community, 1).unwrap();
    let support = TriangleSupport::of(&graph);
    let world = World {
        data: &data,
        partition: &partition,
        links: Some((&graph, &support)),
    };
    let step = Step::Capped {
        most: 0.02,
        least: 0.0,
    };
    let mut learner = Learner::linear(Loss::Squared, 0.0, step, 2, Task::Regression);
    if let Learner::Linear(linear) = &mut learner {
        linear.level = 4.5;
    }
    let settings = Settings {
        learner,
        sampling: Sampling::Triangles { least: 1, reach: 0 },
        byzantine: 0.2,
        attack: Some(attack),
        defence: defence.map(|way| Defence { models: 32, way }),
        ..settings()
    };
    run_in(world, settings, 300, 200).1.local.own_mean
}

#[test]
fn a_jury_keeps_foreign_communities_out_that_neighbours_pass_on() {
    let error = |defence| error_over_links(Attack::WrongCommunity, defence);
    let (undefended, jury) = (error(None), error(Some(Way::Jury)));
    assert!(jury < undefended / 2.0, "{jury} against {undefended}");
}

#[test]
fn a_jury_holds_against_gross_lies_though_some_peers_know_hardly_anybody_else() {
    use Attack::{Dissensus, Gaussian, HugeWeights, InnerProduct, LittleIsEnough, SignFlip};
    let gross = [Dissensus, Gaussian, HugeWeights, InnerProduct];
    for attack in gross.into_iter().chain([LittleIsEnough, SignFlip]) {
        let error = error_over_links(attack, Some(Way::Jury));
        assert!(error < 0.2, "{attack:?}: {error}");
    }
}
