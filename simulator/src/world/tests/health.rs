//! The figures of stalled clusters and of a viewer's first seconds.

use super::{World, run};
use crate::{
    Figures,
    settings::{Adversaries, FaultModel, Membership, Settings, Signatures},
};
use hamlet_overlay::{base::time::Duration, network::genesis::Parameters};

/// One cluster of seven, which tolerates two faulty members and evicts nobody.
fn cluster(seconds: u64) -> Settings {
    Settings {
        membership: Membership::Dynamic,
        bits_per_s: 50_000,
        signatures: Signatures::Simulated,
        parameters: Parameters {
            silence_ms: None,
            ..Parameters::for_init()
        },
        ..Settings::usual(7, Duration::from_secs(seconds))
    }
}

fn with_adversaries(count: u8, behavior: &str, settings: Settings) -> Settings {
    let share = f64::from(count) / settings.peers as f64;
    Settings {
        adversaries: vec![Adversaries::new(share, behavior.parse().unwrap())],
        ..settings
    }
}

fn with_sessions(sessions: &str, settings: Settings) -> Settings {
    Settings {
        churn: toml::from_str(&format!("sessions = {{ {sessions} }}")).unwrap(),
        ..settings
    }
}

/// Clusters over their bound, stalled clusters, and honest peers in a cluster that decides.
type Health = (f64, Option<f64>, Option<f64>);

const WELL: Health = (0.0, Some(0.0), Some(1.0));
const OVER_BOUND: Health = (1.0, Some(0.0), Some(1.0));
const STALLED: Health = (1.0, Some(1.0), Some(0.0));

fn health(of: &Figures) -> Health {
    (
        of.over_bound_cluster_share,
        of.stalled_cluster_share,
        of.deciding_place_ratio,
    )
}

fn by_period(figures: &Figures) -> Vec<Health> {
    let periods = figures.course.iter();
    periods
        .map(|of| {
            (
                of.over_bound_cluster_share,
                of.stalled_cluster_share,
                of.deciding_place_ratio,
            )
        })
        .collect()
}

#[test]
fn a_cluster_at_rest_is_not_stalled() {
    assert_eq!(health(&run(cluster(30)).1), WELL);
}

#[test]
fn the_bound_is_that_of_the_fault_model_and_only_missing_votes_stall() {
    let of =
        |count, behavior, settings| health(&run(with_adversaries(count, behavior, settings)).1);
    assert_eq!(of(2, "mute", cluster(3)), WELL);
    assert_eq!(of(3, "mute", cluster(3)), STALLED);
    assert_eq!(of(3, "withholding", cluster(3)), OVER_BOUND);
    let mut synchronous = cluster(3);
    let bound = Duration::from_millis(500);
    synchronous.parameters.fault_model = FaultModel::Synchrony { bound };
    assert_eq!(of(3, "mute", synchronous.clone()), WELL);
    assert_eq!(of(4, "mute", synchronous), STALLED);
}

#[test]
fn departed_members_count_as_faulty() {
    let half_leave = "kind = 'mass_departure', share = 0.43, at_s = 9.5";
    let (_, figures) = run(with_sessions(half_leave, cluster(20)));
    assert_eq!(by_period(&figures), [WELL, STALLED]);
    assert_eq!(health(&figures), (0.5, Some(0.5), Some(7.0 / 11.0)));

    let fixed = Settings {
        membership: Membership::Fixed,
        ..with_sessions(half_leave, cluster(20))
    };
    assert_eq!(
        by_period(&run(fixed).1),
        [(0.0, None, None), (1.0, None, None)]
    );
}

#[test]
fn a_partition_stalls_a_cluster_within_its_bound_while_it_lasts() {
    let partition = "faults = [{ fault = { kind = 'partition', of = { count = 3 } }, during = { from_s = 1, to_s = 40 } }]";
    let (_, figures) = run(Settings {
        links: toml::from_str(partition).unwrap(),
        ..cluster(70)
    });
    let periods = by_period(&figures);
    let stalled = (0.0, Some(1.0), Some(0.0));
    assert_eq!([periods[0], periods[3], periods[6]], [WELL, stalled, WELL]);
    let worst = figures.on_time_ratio_worst_period.unwrap();
    assert!(worst < figures.on_time_ratio, "{worst}");
    assert!(
        figures
            .course
            .iter()
            .all(|period| period.on_time_ratio >= Some(worst))
    );
}

#[test]
fn a_newcomer_counts_before_it_has_a_place() {
    let comes = "kind = 'flash_crowd', share = 0.15, at_s = 8.9, within_s = 0";
    let (_, figures) = run(with_sessions(comes, cluster(10)));
    assert_eq!(health(&figures), (0.0, Some(0.0), Some(60.0 / 61.0)));
}

#[test]
fn segments_are_owed_from_three_seconds_after_arrival() {
    // The crowd is cut off until second 9: of the 24 segments from second 5 on, those before second 7.5 cannot be on time.
    let crowd = "kind = 'flash_crowd', share = 1, at_s = 2, within_s = 0";
    let cut_off =
        "faults = [{ fault = { kind = 'partition', of = 'source' }, during = { to_s = 9 } }]";
    let late = Settings {
        links: toml::from_str(cut_off).unwrap(),
        ..with_sessions(crowd, cluster(11))
    };
    assert!(run(late).1.on_time_ratio_from_3s <= 14.0 / 24.0);

    let fixed = Settings {
        membership: Membership::Fixed,
        ..with_sessions(crowd, cluster(11))
    };
    let (mut world, figures) = run(fixed);
    assert_eq!(figures.course[0].on_time_ratio, None);
    assert!(figures.course[0].on_time_ratio_from_3s.is_some());
    // Of these 24 segments only the first is on time now, as are all that came before.
    for (number, arrivals) in world.regions[0].ledger.by_segment.iter_mut().enumerate() {
        arrivals.on_time.grow(7);
        arrivals.on_time.set_range(.., number <= 20);
    }
    assert_eq!(world.figures().on_time_ratio_from_3s, 1.0 / 24.0);
}

#[test]
fn the_census_does_not_depend_on_the_steps_in_which_a_world_is_run() {
    let settings = with_sessions("kind = 'poisson', per_minute = 2, away_s = 2", cluster(15));
    let mut world = World::new(settings.clone()).unwrap();
    while world.now() < world.end() {
        world.run_until((world.now() + Duration::from_millis(250)).min(world.end()));
    }
    assert_eq!(health(&world.figures()), health(&run(settings).1));
}
