//! Whole worlds, small enough for every test run.

mod draw;
mod dynamic;
mod health;
mod shortage;
mod sources;
mod trouble;

use super::{World, actor::Actor};
use crate::{
    Figures,
    behaviour::{AdversarySpec, Kind},
    ground_truth::Truth,
    ledger::Arrivals,
    links::{Latency, Line, LinkSettings, Loss, Rates},
    settings::{Adversaries, Settings, Signatures},
};
use hamlet_overlay::{
    base::time::{Duration, Time},
    network::genesis::Parameters,
};

fn settings(seed: u64) -> Settings {
    Settings {
        seed,
        bits_per_s: 200_000,
        signatures: Signatures::Simulated,
        ..Settings::usual(16, Duration::from_secs(3))
    }
}

/// Peers that take and never give.
fn silent(share: f64) -> Vec<Adversaries> {
    vec![Adversaries::new(share, AdversarySpec::only(Kind::Silent))]
}

/// A world with bad links and silent peers.
fn shaky(seed: u64) -> Settings {
    Settings {
        adversaries: silent(0.2),
        links: LinkSettings {
            jitter_ms: 9.0,
            loss: Loss::Random { share: 0.02 },
            upload: Rates::Constant {
                bits_per_s: 4_000_000,
            },
            source_upload_bits_per_s: Some(4_000_000),
            ..LinkSettings::default()
        },
        ..settings(seed)
    }
}

/// The truth about a small world before anything was published.
pub fn truth() -> Truth {
    World::new(settings(1)).unwrap().truth
}

fn run(settings: Settings) -> (World, Figures) {
    let mut world = World::new(settings).unwrap();
    world.run_until(world.end());
    let figures = world.figures();
    assert_eq!(world.violations(), []);
    (world, figures)
}

/// The figures, which are the same on three threads.
fn figures(settings: Settings) -> Figures {
    let (_, figures) = run(settings.clone());
    let mut shared = World::with_threads(settings, 3).unwrap();
    shared.run_until(shared.end());
    assert_eq!(shared.figures(), figures, "on three threads");
    figures
}

#[test]
fn an_honest_world_is_served_on_time_and_to_the_byte() {
    let (_, figures) = run(settings(1));
    assert_eq!(figures.segments_published, 12);
    assert_eq!(figures.stream_bytes, 75_000);
    assert_eq!(figures.delivered_ratio, 1.0);
    assert_eq!(figures.on_time_ratio, 1.0);
    assert!(figures.bytes_identical);
    assert!(figures.upload_ratio_mean > 0.9 && figures.upload_ratio_mean < 4.0);
    let max = figures.latency_ms.max.unwrap();
    assert!(max > 40.0 && max < 1500.0, "{max} ms");
}

#[test]
fn equal_seeds_give_equal_events_and_others_do_not() {
    let (_, one) = run(shaky(5));
    let (_, again) = run(shaky(5));
    let (_, other) = run(shaky(6));
    assert_eq!(one, again);
    assert_ne!(one.trace_hash, other.trace_hash);
    assert!(one.events > 1000);
}

#[test]
fn computing_once_for_all_changes_nothing() {
    let with = |verify_all| {
        run(Settings {
            adversaries: silent(0.2),
            verify_all,
            ..settings(9)
        })
        .1
    };
    assert_eq!(with(true), with(false));
}

#[test]
fn on_how_many_threads_a_world_runs_changes_nothing() {
    let mut settings = shaky(8);
    settings.links.latency = Latency::Uniform {
        low_ms: 3.0,
        high_ms: 60.0,
    };
    let (_, alone) = run(settings.clone());
    for threads in [2, 5] {
        let mut world = World::with_threads(settings.clone(), threads).unwrap();
        world.run_until(world.end());
        assert_eq!(world.figures(), alone, "{threads} threads");
    }
}

#[test]
fn how_far_a_world_is_run_at_once_changes_nothing() {
    let (_, at_once) = run(settings(2));
    let mut world = World::new(settings(2)).unwrap();
    while world.now() < world.end() {
        let slice = world.now() + Duration::from_micros(12_345);
        world.run_until(slice.min(world.end()));
    }
    assert_eq!(world.figures(), at_once);
}

#[test]
fn who_has_half_of_the_uplink_watches_on_for_minutes() {
    let poor = Line {
        share: 0.2,
        bits_per_s: Some(500_000),
    };
    let rich = Line {
        share: 0.8,
        bits_per_s: None,
    };
    let parameters = Parameters {
        g_min: 16,
        g_max: 32,
        n: 32,
        k: 16,
        ..Parameters::for_peers(96)
    };
    let (_, figures) = run(Settings {
        bits_per_s: 1_000_000,
        parameters,
        links: LinkSettings {
            upload: Rates::Classes {
                classes: vec![poor, rich],
            },
            ..LinkSettings::default()
        },
        // In this world half of the segments were late for one of them.
        seed: 3,
        ..Settings::usual(96, Duration::from_secs(120))
    });
    assert_eq!(figures.on_time_ratio_worst_peer, 1.0);
}

#[test]
fn who_falls_silent_all_at_once_takes_no_segment_along() {
    // In the first of these worlds 14 of the 32 peers around the source do, and two segments reached nobody; in the other one many asked
    // others for too little at a time, and had it too late.
    for seed in [280, 102] {
        let (_, figures) = run(Settings {
            bits_per_s: 1_000_000,
            signatures: Signatures::Simulated,
            adversaries: vec![Adversaries {
                from_s: 4.0,
                ..Adversaries::new(0.3, AdversarySpec::only(Kind::Silent))
            }],
            seed,
            ..Settings::usual(320, Duration::from_secs(8))
        });
        let on_time = figures.on_time_ratio;
        assert!(on_time > 0.999, "seed {seed}: {on_time}");
    }
}

#[test]
fn ed25519_gives_the_same_figures() {
    let (_, figures) = run(Settings {
        signatures: Signatures::Ed25519,
        ..settings(3)
    });
    assert_eq!(figures.delivered_ratio, 1.0);
}

#[test]
fn silent_peers_are_counted_out_and_cost_the_others_something() {
    let with = |share, kind| {
        run(Settings {
            adversaries: vec![Adversaries::new(share, AdversarySpec::only(kind))],
            ..settings(4)
        })
        .1
    };
    let none = with(0.0, Kind::Silent);
    let silent = with(0.25, Kind::Silent);
    let posing = with(0.25, Kind::Honest);
    assert_eq!(silent.byzantine, 4);
    assert!(silent.delivered_ratio > 0.9);
    assert!(silent.upload_ratio_mean > none.upload_ratio_mean);
    // Byzantine peers that behave are no different from honest ones.
    assert_eq!(posing.trace_hash, none.trace_hash);
}

/// How many peers take themselves for connected with this one.
fn linked(world: &World, peer: usize) -> usize {
    let with = |actor: &&Actor| actor.ends.is_up(peer as u32);
    world.actors().filter(with).count()
}

#[test]
fn who_crashes_is_missed_by_its_neighbours_and_nobody_else_stops() {
    let quick = LinkSettings {
        silence_s: 0.5,
        ..LinkSettings::default()
    };
    let mut world = World::new(Settings {
        links: quick,
        ..settings(7)
    })
    .unwrap();
    let victim = (world.truth.sources[0] + 1) % 16;
    let at = Time::ZERO + Duration::from_secs(2);
    world.crash(victim, at);
    world.run_until(at + Duration::from_millis(400));
    assert!(linked(&world, victim) > 0, "nobody noticed yet");
    world.run_until(world.end());
    assert_eq!(linked(&world, victim), 0);
    let ledger = world.ledger();
    let delivered = |range: std::ops::Range<usize>| {
        let count = |of: &Arrivals| (0..16).filter(|&peer| of.delivered.contains(peer)).count();
        ledger.by_segment[range].iter().map(count).min()
    };
    assert_eq!(delivered(0..3), Some(15));
    assert_eq!(delivered(5..12), Some(14), "all but the one that crashed");
    assert_eq!(world.violations(), []);
}

#[test]
fn an_interrupted_run_counts_only_what_had_time_to_arrive() {
    let mut world = World::new(settings(1)).unwrap();
    let first_cut = Time::ZERO + Settings::WARM_UP;
    world.run_until(first_cut + Settings::DRAIN + Duration::from_millis(1100));
    let figures = world.figures();
    assert_eq!(figures.delivered_ratio, 1.0);
    let mut world = World::new(settings(1)).unwrap();
    world.run_until(first_cut + Duration::from_millis(10));
    assert_eq!(
        world.figures().delivered_ratio,
        0.0,
        "nothing had time to arrive"
    );
}

#[test]
fn settings_that_make_no_world_are_refused() {
    let lonely = Settings {
        peers: 1,
        ..settings(1)
    };
    let unsure = Settings {
        adversaries: silent(f64::NAN),
        ..settings(1)
    };
    let uncoded = Settings {
        parameters: Parameters {
            k: 0,
            ..settings(1).parameters
        },
        ..settings(1)
    };
    for wrong in [lonely, unsure, uncoded] {
        assert!(World::new(wrong).is_err());
    }
}

/// Seeds in which most of what reaches a cluster first is spoilt: lists of leaves, and the shards that wait for them.
#[test]
fn spoilt_lists_cost_nobody_the_first_segment() {
    for seed in [51, 55] {
        let (_, figures) = run(Settings {
            adversaries: vec![Adversaries::new(0.3, AdversarySpec::only(Kind::Polluter))],
            parameters: Parameters {
                g_max: 16,
                g_min: 8,
                n: 32,
                k: 16,
                ..settings(seed).parameters
            },
            seed,
            ..Settings::usual(64, Duration::from_secs(1))
        });
        assert_eq!(figures.delivered_ratio, 1.0, "seed {seed}");
    }
}
