//! Parents keep to the draw of partners.

use super::World;
use crate::{
    Options,
    behaviour::{AdversarySpec, Attack, Kind},
    settings::{Adversaries, Membership, Origin, Settings, Signatures, TERMS},
};
use hamlet_overlay::{
    base::time::Duration,
    network::{genesis::Parameters, roster::Mutant},
};

/// Small clusters, so that most peers are no partners; 30 % subscribe at all of them.
fn run(seed: u64) -> World {
    let settings = Settings {
        seed,
        network: Some(Origin::Init),
        membership: Membership::Dynamic,
        rules: TERMS,
        bits_per_s: 100_000,
        signatures: Signatures::Simulated,
        parameters: Parameters {
            g_max: 8,
            n: 16,
            k: 8,
            ..Parameters::for_init()
        },
        adversaries: vec![Adversaries::new(0.3, AdversarySpec::only(Kind::Honest))],
        ..Settings::usual(60, Duration::from_secs(6))
    };
    let options = Options {
        attack: Some(Attack::SubscribeEverywhere),
        ..Options::default()
    };
    let mut world = World::with_options(settings, &options, 1).unwrap();
    world.run_until(world.end());
    world
}

#[test]
fn peers_that_subscribe_everywhere_get_only_the_allowance() {
    for seed in 1..=2 {
        let world = run(seed);
        assert_eq!(world.violations(), [], "seed {seed}");
        assert!(world.figures().on_time_ratio >= 0.99, "seed {seed}");
    }
}

#[test]
fn a_parent_that_does_not_verify_the_draw_is_noticed() {
    let violations = Mutant::UnverifiedDraw.during(|| run(1).violations());
    let is_noticed = violations
        .iter()
        .any(|it| it.invariant.contains("allowance"));
    assert!(is_noticed, "{violations:?}");
}
