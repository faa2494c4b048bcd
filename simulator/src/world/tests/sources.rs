//! Small worlds with several sources, with Byzantine sources, and with sources that are moved.

use super::{figures as run, settings};
use crate::{
    Figures,
    behaviour::{AdversarySpec, Kind},
    links::{Line, LinkSettings, Rates},
    machines::{DiskFate, Fault, MachineFault},
    moves::Move,
    publisher::{Publishing, SourceSettings},
    settings::{Adversaries, Settings, Signatures},
    targets::Targets,
};
use hamlet_overlay::{base::time::Duration, io::Refusal, network::genesis::Parameters};

fn with_source(behavior: Publishing, from_s: f64, streams: usize) -> Figures {
    run(Settings {
        streams,
        source: SourceSettings { behavior, from_s },
        publishing: Duration::from_secs(6),
        ..settings(1)
    })
}

#[test]
fn several_streams_are_served_at_once() {
    let figures = with_source(Publishing::Honest, 0.0, 3);
    assert_eq!((figures.streams, figures.segments_published), (3, 72));
    assert_eq!(figures.stream_bytes, 3 * 24 * 6_250);
    assert_eq!(figures.on_time_ratio, 1.0);
    assert!(figures.bytes_identical);
    assert_eq!(figures.stopped_ratio, 0.0);
    // The streams share the control traffic.
    let alone = with_source(Publishing::Honest, 0.0, 1);
    assert!(figures.upload_ratio_mean < alone.upload_ratio_mean);
}

#[test]
fn a_source_with_two_stories_is_stopped_by_all_and_the_other_streams_go_on() {
    let figures = with_source(Publishing::Equivocating, 2.0, 2);
    assert_eq!((figures.byzantine, figures.stopped_ratio), (1, 1.0));
    // A path through the network takes a few links of at most 100 ms.
    assert!(figures.stopped_after_ms.unwrap() < 600.0, "{figures:?}");
    // Of the first stream a third is told truly, until both stories meet; nothing of the other is lost.
    let whole = with_source(Publishing::Honest, 2.0, 2);
    assert_eq!(whole.delivered_ratio, 1.0);
    let told = figures.segments_published;
    assert!(
        told > 24 && told < 48,
        "a stopped stream cannot be published: {told}"
    );
    let of_other = 24.0 / told as f64;
    assert!(
        figures.delivered_ratio > of_other,
        "{}",
        figures.delivered_ratio
    );
    let first = with_source(Publishing::Equivocating, 2.0, 1);
    assert!(first.delivered_ratio > 0.5, "{}", first.delivered_ratio);
}

#[test]
fn a_source_over_its_rate_is_cut_down_to_it() {
    let figures = with_source(Publishing::OverRate(8), 1.0, 1);
    assert_eq!(figures.byzantine, 1);
    assert!(figures.refused[&Refusal::OverRate] > 0);
    assert_eq!(figures.stopped_ratio, 0.0, "that proves nothing");
    assert!(figures.delivered_ratio < 0.9, "{}", figures.delivered_ratio);
    // Relays carry no more than the certified rate, whatever the source sends.
    let certified = 200_000.0 * 1.25 / 8.0;
    let most = certified * (10.0 + 1.1 * 12.0);
    let carried = figures.upload_ratio_mean * figures.stream_bytes as f64;
    assert!(carried < 2.0 * most, "{carried} bytes, of {most} certified");
}

#[test]
fn a_source_that_lost_its_disk_goes_on_above_all_that_it_said_before() {
    let crash = MachineFault {
        of: Targets::Source,
        fault: Fault::Crash {
            at_s: 2.1,
            back_after_s: Some(1.0),
            disk: DiskFate::Lost,
        },
    };
    let figures = run(Settings {
        machines: vec![crash],
        publishing: Duration::from_secs(8),
        ..settings(1)
    });
    assert_eq!(figures.byzantine, 0, "it is unlucky, not malicious");
    assert_eq!(figures.stopped_ratio, 0.0, "{figures:?}");
    assert!(figures.bytes_identical && figures.delivered_ratio > 0.9);
}

#[test]
fn a_source_whose_cluster_members_are_adversaries_is_heard_all_the_same() {
    let captured = Adversaries {
        among: Some(Targets::SourceCluster),
        ..Adversaries::new(1.0, AdversarySpec::only(Kind::Silent))
    };
    let figures = run(Settings {
        adversaries: vec![captured],
        publishing: Duration::from_secs(6),
        ..settings(1)
    });
    assert_eq!(
        figures.byzantine, 3,
        "all other members of a cluster of four"
    );
    assert!(figures.captured_cluster_share > 0.0);
    assert!(figures.on_time_ratio > 0.99, "{}", figures.on_time_ratio);
}

#[test]
fn adversaries_around_a_source_cannot_talk_it_out_of_its_parity() {
    let silent = |share, among| Adversaries {
        among,
        ..Adversaries::new(share, AdversarySpec::only(Kind::Silent))
    };
    let usual = Settings::usual(256, Duration::from_secs(5));
    let (_, figures) = super::run(Settings {
        adversaries: vec![
            silent(0.667, Some(Targets::SourceCluster)),
            silent(0.3, None),
        ],
        bits_per_s: 200_000,
        parameters: Parameters {
            g_min: 16,
            g_max: 32,
            n: 32,
            k: 16,
            ..usual.parameters
        },
        ..usual
    });
    let on_time = figures.on_time_ratio;
    assert!(on_time > 0.95, "{on_time}");
}

#[test]
fn a_source_and_others_that_are_moved_miss_nothing() {
    let moves = |of| Move {
        at_s: 1.0,
        every_s: Some(3.5),
        of,
    };
    for of in [Targets::Source, Targets::Share(0.5)] {
        let figures = run(Settings {
            moves: vec![moves(of)],
            publishing: Duration::from_secs(9),
            ..settings(1)
        });
        assert!(
            figures.handshakes_per_peer_per_min > 0.0,
            "they connect anew"
        );
        assert_eq!(figures.delivered_ratio, 1.0);
        assert!(figures.on_time_ratio > 0.99, "{}", figures.on_time_ratio);
    }
}

#[test]
fn who_uploads_half_the_stream_is_not_taken_for_an_adversary() {
    let line = |share, bits_per_s| Line { share, bits_per_s };
    let figures = run(Settings {
        links: LinkSettings {
            upload: Rates::Classes {
                classes: vec![line(0.3, Some(100_000)), line(0.7, None)],
            },
            ..LinkSettings::default()
        },
        bits_per_s: 200_000,
        signatures: Signatures::Simulated,
        ..Settings::usual(32, Duration::from_secs(20))
    });
    // The slow grant only what they can send, so they are hardly called silent. Once the trees have formed, all get everything.
    let called = figures.honest_called_silent_ratio;
    assert!(called < 0.1, "{called}");
    assert!(
        figures.delivered_ratio > 0.98,
        "{}",
        figures.delivered_ratio
    );
    assert_eq!(figures.course[1].on_time_ratio, Some(1.0));
    assert_eq!(figures.refused.get(&Refusal::Distrusted), None);
}
