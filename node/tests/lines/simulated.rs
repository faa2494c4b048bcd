//! The simulator's link model of packets, beside real nodes on the same lines.

use super::{
    line::{CABLE, Line, Loss, MOBILE, OVERSEAS, SERVER, WIFI},
    network::Network,
    show::Show,
    tcp,
};
use crate::support::{
    benchmark::target,
    wall_clock::{Window, now, sleep_until},
};
use hamlet_simulator::{
    Parameters, Settings, Time, World,
    packets::{AccessLine, CongestionControl, Dip, Packets},
    settings::{Membership, Origin, Signatures, TERMS},
    span::Span,
    units::Rate,
};
use std::{env, ops::Range, thread, time::Duration};

const LAN: Line = Line {
    delay_ms: 0.5,
    up_mbit: 1000.0,
    down_mbit: 1000.0,
    queue_ms: 100.0,
    ..SERVER
};
/// No part of the model was chosen with these two in view.
const DSL: Line = Line {
    delay_ms: 12.0,
    jitter_ms: 1.0,
    loss: Loss::Independent(0.0),
    up_mbit: 2.4,
    down_mbit: 16.0,
    queue_ms: 500.0,
};
const FIXED_WIRELESS: Line = Line {
    delay_ms: 20.0,
    jitter_ms: 10.0,
    loss: Loss::Independent(0.003),
    up_mbit: 12.0,
    down_mbit: 40.0,
    queue_ms: 250.0,
};

const SATELLITE: Line = Line {
    delay_ms: 25.0,
    jitter_ms: 20.0,
    loss: Loss::Independent(0.02),
    up_mbit: 10.0,
    down_mbit: 80.0,
    queue_ms: 50.0,
};

/// In seconds from the first viewer's arrival. The simulator scores periods of ten.
const SCORED: Range<u64> = 40..70;
const TROUBLE: Range<f64> = 15.0..35.0;
const DIP_MBIT: f64 = 0.8;

#[derive(Clone, Copy, PartialEq)]
enum Twist {
    None,
    /// The first viewer's downlink is slow during the trouble.
    Dip,
    /// An upload over TCP shares the source's uplink from the trouble on.
    Backup,
    Cubic,
}

struct Case {
    mbit: f64,
    source: Line,
    viewers: Vec<Line>,
    twist: Twist,
}

/// The share on time of all viewers, and in streams the upload of the source and the mean upload of all peers.
type Figures = [f64; 3];

fn cases() -> Vec<(&'static str, Case)> {
    let mixed = [CABLE, WIFI, OVERSEAS, MOBILE].repeat(2);
    let slow = |down_mbit| Line { down_mbit, ..CABLE };
    let case = |mbit, source, viewers: &[Line], twist| Case {
        mbit,
        source,
        viewers: viewers.to_vec(),
        twist,
    };
    let plain = |source, viewers: &[Line]| case(6.0, source, viewers, Twist::None);
    vec![
        ("control", plain(LAN, &[LAN; 8])),
        ("cable", plain(SERVER, &[CABLE; 8])),
        ("one-on-wifi", plain(SERVER, &[WIFI])),
        ("one-overseas", plain(SERVER, &[OVERSEAS])),
        ("mixed", plain(SERVER, &mixed)),
        ("source-at-home", plain(CABLE, &[CABLE; 8])),
        ("all-at-home", plain(WIFI, &mixed)),
        ("mixed-at-2.5", case(2.5, CABLE, &mixed, Twist::None)),
        (
            "downlink-dip",
            case(2.5, SERVER, &[slow(6.0), CABLE, CABLE, CABLE], Twist::Dip),
        ),
        (
            "shared-uplink",
            case(6.0, CABLE, &[CABLE; 4], Twist::Backup),
        ),
        ("slow-downlink", plain(SERVER, &[slow(4.0)])),
        ("dsl", plain(CABLE, &[DSL, CABLE].repeat(3))),
        ("fixed-wireless", plain(CABLE, &[FIXED_WIRELESS; 6])),
        ("satellite", plain(CABLE, &[SATELLITE; 6])),
        ("cubic-on-wifi", case(6.0, SERVER, &[WIFI], Twist::Cubic)),
        ("cubic-at-home", case(6.0, WIFI, &mixed, Twist::Cubic)),
    ]
}

fn rate(mbit: f64) -> Option<Rate> {
    Some(Rate {
        bits_per_s: (mbit * 1e6) as u64,
    })
}

fn access_line(line: &Line) -> AccessLine {
    let Loss::Independent(loss) = line.loss else {
        panic!("simulated access lines have no bursts");
    };
    AccessLine {
        delay_ms: line.delay_ms,
        jitter_ms: line.jitter_ms,
        upload: rate(line.up_mbit),
        download: rate(line.down_mbit),
        loss,
        queue_ms: line.queue_ms,
        ..AccessLine::default()
    }
}

/// The figures from the bytes that the source and all peers had sent when the scoring began and ended.
fn figures(
    on_time: &[f64],
    [before, after]: [[f64; 2]; 2],
    peers: usize,
    bytes_per_s: f64,
) -> Figures {
    let streams =
        |of: usize| (after[of] - before[of]) / bytes_per_s / (SCORED.end - SCORED.start) as f64;
    [
        on_time.iter().sum::<f64>() / on_time.len() as f64,
        streams(0),
        streams(1) / peers as f64,
    ]
}

impl Case {
    /// Also returns the bytes per second of the film, with its audio and its container.
    fn real(&self) -> (Figures, f64, Window) {
        let mut network = Network::new();
        let (server, mut source) = (network.backbone(), network.public(self.source));
        let mut homes: Vec<_> = self.viewers.iter().map(|it| network.home(*it)).collect();
        for site in homes
            .iter_mut()
            .chain([&mut source])
            .filter(|_| self.twist == Twist::Cubic)
        {
            site.host.variables.push(("HAMLET_PLAIN_CUBIC", "1"));
        }
        let show = Show::begin(source, self.mbit);
        let began = now();
        let nodes: Vec<_> = homes.into_iter().map(|it| show.node(it)).collect();
        let scored = began + SCORED.start as f64..began + SCORED.end as f64;
        let sent = thread::scope(|scope| {
            sleep_until(began + TROUBLE.start);
            if self.twist == Twist::Backup {
                scope.spawn(|| {
                    tcp::upload(
                        &show.source.host,
                        &server,
                        "cubic",
                        (scored.end - now()) as u32 + 1,
                    )
                    .unwrap()
                });
            } else if self.twist == Twist::Dip {
                nodes[0].site.set(Line {
                    down_mbit: DIP_MBIT,
                    ..self.viewers[0]
                });
                sleep_until(began + TROUBLE.end);
                nodes[0].site.set(self.viewers[0]);
            }
            [scored.start, scored.end].map(|time| {
                sleep_until(time);
                let source = show.source.sent_udp_bytes();
                [
                    source,
                    source
                        + nodes
                            .iter()
                            .map(|it| it.site.sent_udp_bytes())
                            .sum::<usize>(),
                ]
                .map(|it| it as f64)
            })
        });
        let on_time: Vec<f64> = nodes
            .iter()
            .map(|it| show.delays(it, &scored).on_time())
            .collect();
        let bytes_per_s = show.film.bytes_per_s();
        (
            figures(&on_time, sent, nodes.len() + 1, bytes_per_s),
            bytes_per_s,
            scored,
        )
    }

    fn packets(&self) -> Packets {
        let mut packets = Packets {
            // The film is padded to a constant rate, and every NAT can be punched.
            keyframe_ratio: 1.0,
            hole_punching_failure: 0.0,
            source: access_line(&self.source),
            viewers: self.viewers.iter().map(access_line).collect(),
            ..Packets::default()
        };
        let until = |to_s| Span {
            from_s: Some(TROUBLE.start),
            to_s,
        };
        match self.twist {
            Twist::None => {}
            Twist::Dip => {
                let dip = packets.viewers[0].dip.insert(Dip::default());
                (dip.during, dip.download) = (until(Some(TROUBLE.end)), rate(DIP_MBIT));
            }
            Twist::Backup => packets.source.cross_traffic = Some(until(None)),
            Twist::Cubic => packets.congestion_control = CongestionControl::Cubic,
        }
        packets
    }

    fn simulated(&self, bytes_per_s: f64, seed: u64) -> Figures {
        let peers = self.viewers.len() + 1;
        let settings = Settings {
            seed,
            network: Some(Origin::Init),
            parameters: Parameters::for_init(),
            membership: Membership::Dynamic,
            rules: TERMS,
            signatures: Signatures::Simulated,
            bits_per_s: 8 * bytes_per_s as u64,
            links: toml::from_str("latency = 0\nrouters = { share = 0.95, own_ports = 0 }")
                .unwrap(),
            churn: toml::from_str(
                "sessions = { kind = 'flash_crowd', share = 1, at_s = 1, within_s = 2 }",
            )
            .unwrap(),
            ..Settings::usual(peers, Duration::from_secs(SCORED.end + 2))
        };
        let options = hamlet_simulator::Options {
            packets: Some(self.packets()),
            ..Default::default()
        };
        let mut world = World::with_options(settings, &options, 1).unwrap();
        let sent = [SCORED.start, SCORED.end].map(|second| {
            world.run_until(Time::ZERO + Settings::WARM_UP + Duration::from_secs(second));
            let all = world.dealings();
            [false, true].map(|of_all| {
                all.iter()
                    .filter(|it| of_all || it.source)
                    .map(|it| it.sent_bytes as f64)
                    .sum()
            })
        });
        world.run_until(world.end());
        let scored = &world.figures().course[SCORED.start as usize / 10..SCORED.end as usize / 10];
        let on_time: Vec<f64> = scored.iter().map(|it| it.on_time_ratio.unwrap()).collect();
        figures(&on_time, sent, peers, bytes_per_s)
    }
}

/// The verdicts that load cannot change, for the shows whose real runs have targets.
#[test]
fn shows_over_these_lines_are_on_time_in_virtual_time() {
    for (name, least_on_time) in [
        ("mixed", 0.99),
        ("source-at-home", 0.99),
        ("all-at-home", 0.995),
        ("shared-uplink", 0.99),
        ("downlink-dip", 0.99),
        ("slow-downlink", 0.35),
    ] {
        let (_, case) = cases().into_iter().find(|it| it.0 == name).unwrap();
        for seed in 1..=2 {
            let [on_time, source_upload, _] = case.simulated(case.mbit * 1e6 / 8.0, seed);
            assert!(
                on_time >= least_on_time && source_upload <= 2.5,
                "{name}, seed {seed}: {on_time} on time, {source_upload} streams from the source"
            );
        }
    }
}

#[test]
#[ignore = "takes 90 s for each case; HAMLET_CASES chooses some"]
fn the_simulator_predicts_real_nodes() {
    let mut cases = cases();
    if let Ok(chosen) = env::var("HAMLET_CASES") {
        cases.retain(|(name, _)| chosen.split(' ').any(|it| it == *name));
        assert_eq!(cases.len(), chosen.split(' ').count(), "{chosen}");
    }

    for (name, case) in cases {
        let (real, bytes_per_s, scored) = case.real();
        // The median, since one real run is to be typical: after a dip some runs keep subscriptions, and upload more.
        let mut runs: Vec<Figures> = (1..=9)
            .map(|seed| case.simulated(bytes_per_s, seed))
            .collect();
        let simulated: Figures = [0, 1, 2].map(|of| {
            runs.sort_by(|a, b| a[of].total_cmp(&b[of]));
            runs[runs.len() / 2][of]
        });

        let agrees = match case.twist {
            Twist::Cubic => real[0].max(simulated[0]) < 0.9,
            _ => {
                (real[0] - simulated[0]).abs() <= 0.05
                    && (1..3).all(|of| (simulated[of] / real[of] - 1.0).abs() <= 0.15)
            }
        };
        let figure = format!(
            "{name}: on time, the source's upload, a peer's: real {real:.3?}, simulated {simulated:.3?}"
        );
        target(&scored, agrees, figure);
    }
}
