//! The plots of a report. Each takes the records of all seeds.

use hamlet_report::{
    Axis, label,
    plot::{Curve, Key, Marks, Panel, Scale},
};
use hamlet_simulator::{
    Settings,
    world::{Delivery, PeerRecord, Records},
};
use std::collections::{BTreeMap, BTreeSet};

const HONEST: Key = Key::new("honest peers", 0);
const DEPARTURE: Key = Key::new("a departure", 1);
const TERM: Key = Key::new("a term begins", 3);
const BYZANTINE: Key = Key::new("Byzantine peers", 5);
const ONSET: Key = Key::new("an attack begins", 5);

/// About how many points a curve has.
const POINTS: f64 = 40.0;
/// The most kinds of line that are told apart.
const LINES: usize = 5;
/// Of a peer that was there for less than this share of the run, the upload says little.
const SHORTEST_SHARE: f64 = 0.1;

fn owed(records: &Records) -> impl Iterator<Item = &Delivery> {
    records.deliveries.iter().filter(|it| it.is_owed)
}

/// The share of these that were decoded within a deadline.
fn share_within<'a>(
    deliveries: impl Iterator<Item = &'a Delivery>,
    deadline_ms: f64,
) -> Option<f64> {
    let is_within = |it: &Delivery| it.latency_ms.is_some_and(|ms| ms <= deadline_ms);
    let (within, all) = deliveries.fold((0.0, 0.0), |(within, all), it| {
        (within + f64::from(is_within(it)), all + 1.0)
    });
    (all > 0.0).then(|| within / all)
}

/// Round values from 0 that reach `end`.
fn ticks(end: f64) -> Vec<f64> {
    let mut ticks = Axis::over([0.0, end], false).ticks();
    if let [_, step, .., last] = ticks[..] {
        ticks.extend((last < end).then_some(last + step));
    }
    ticks
}

/// The share on time, what is missed, and how many viewers that is of.
pub fn over_time(all: &[&Records], seconds: f64) -> [Panel; 3] {
    let step_s = (seconds / POINTS).ceil();
    let mut periods: BTreeMap<u64, Vec<Vec<&Delivery>>> = BTreeMap::new();
    for (seed, records) in all.iter().enumerate() {
        for delivery in owed(records) {
            let period = periods.entry((delivery.cut_s / step_s) as u64);
            period.or_insert_with(|| vec![Vec::new(); all.len()])[seed].push(delivery);
        }
    }
    let marks = |key, are_ticks, of: fn(&Records) -> Vec<f64>| {
        let xs = all.iter().take(1).flat_map(|first| of(first));
        let xs = xs.filter(|x| *x <= seconds).collect();
        Marks { key, xs, are_ticks }
    };
    let marks = vec![
        marks(DEPARTURE, true, |it| it.departures_s.clone()),
        marks(TERM, false, |it| {
            it.terms_s.iter().map(|(at_s, _)| *at_s).collect()
        }),
        marks(ONSET, false, |it| it.onsets_s.clone()),
    ];
    let panel = |title: &str, scale, value: fn(&[&Delivery]) -> Option<f64>| {
        let points = periods.iter().map(|(number, seeds)| {
            let from_s = *number as f64 * step_s;
            let middle_s = from_s.midpoint(seconds.min(from_s + step_s));
            (middle_s, seeds.iter().filter_map(|it| value(it)).collect())
        });
        Panel {
            title: title.to_owned(),
            x_unit: "seconds after the first segment",
            x_ticks: ticks(seconds),
            scale,
            curves: vec![Curve {
                key: HONEST,
                points: points.collect(),
            }],
            marks: marks.clone(),
            ..Panel::default()
        }
    };
    [
        panel("On time", Scale::Linear("segments (%)"), |it| {
            Some(100.0 * on_time(it)?)
        }),
        panel("Not on time", Scale::Loss, on_time),
        panel("Viewers scored", Scale::Linear("viewers"), |it| {
            Some(it.iter().map(|it| it.peer).collect::<BTreeSet<_>>().len() as f64)
        }),
    ]
}

fn on_time(deliveries: &[&Delivery]) -> Option<f64> {
    share_within(
        deliveries.iter().copied(),
        Settings::DEADLINE.as_millis() as f64,
    )
}

/// The distribution of latencies, and its tail.
pub fn latency(all: &[&Records]) -> [Panel; 2] {
    let mut decoded: Vec<f64> = all
        .iter()
        .flat_map(|it| owed(it))
        .filter_map(|it| it.latency_ms)
        .collect();
    decoded.sort_unstable_by(f64::total_cmp);
    let x_ticks = ticks(
        decoded
            .get(decoded.len() * 99 / 100)
            .map_or(1.0, |p99| p99.max(1.0)),
    );
    let step_ms = x_ticks.last().map_or(1.0, |end| end / POINTS);
    let within = |ms: f64| all.iter().filter_map(move |it| share_within(owed(it), ms));
    let bins = (0..POINTS as u32).map(|bin| {
        let from_ms = f64::from(bin) * step_ms;
        let shares = within(from_ms + step_ms).zip(within(from_ms));
        (
            from_ms + step_ms / 2.0,
            shares.map(|(to, from)| 100.0 * (to - from)).collect(),
        )
    });
    let histogram = Panel {
        title: format!("Latency, in steps of {} ms", label(step_ms)),
        x_unit: "latency (ms)",
        x_ticks,
        scale: Scale::Linear("segments (%)"),
        curves: vec![Curve {
            key: HONEST,
            points: bins.collect(),
        }],
        ..Panel::default()
    };
    let deadlines_s = [0.1, 0.15, 0.2, 0.3, 0.5, 0.7, 1.0, 1.5, 2.0, 3.0, 5.0];
    let points = deadlines_s
        .map(|it| (it, within(1000.0 * it).collect()))
        .to_vec();
    let tail = Panel {
        title: "Missed, by the deadline".to_owned(),
        x_unit: "deadline (s)",
        x_ticks: vec![0.1, 0.2, 0.5, 1.5, 5.0],
        log_x: true,
        curves: vec![Curve {
            key: HONEST,
            points,
        }],
        ..Panel::default()
    };
    [histogram, tail]
}

/// The upload of sources, and of the other peers by their uplinks.
pub fn upload(all: &[&Records]) -> Panel {
    let peers = all.iter().flat_map(|it| &it.peers);
    let peers = peers.filter(|it| it.presence_share >= SHORTEST_SHARE && it.stream_bytes > 0);
    let rate = |peer: &PeerRecord| peer.uplink_bits_per_s.unwrap_or(u64::MAX);
    let rates: BTreeSet<u64> = peers.clone().filter(|it| !it.is_source).map(rate).collect();
    let rates = Vec::from_iter(rates);
    // The highest rate of each kind.
    let kinds = rates.chunks(rates.len().div_ceil(LINES).max(1));
    let kinds: Vec<u64> = kinds.map(|it| it[it.len() - 1]).collect();
    let name = |&bits_per_s: &u64| match bits_per_s {
        u64::MAX if kinds.len() < rates.len() => "more".to_owned(),
        u64::MAX => "unlimited".to_owned(),
        _ if kinds.len() < rates.len() => format!("≤ {}", label(bits_per_s as f64 / 1e6)),
        _ => label(bits_per_s as f64 / 1e6),
    };
    let curve = |key: Key| {
        let mut points: Vec<_> = (0..=kinds.len()).map(|x| (x as f64, Vec::new())).collect();
        for peer in peers
            .clone()
            .filter(|it| it.is_byzantine == (key == BYZANTINE))
        {
            let kind = if peer.is_source {
                0
            } else {
                1 + kinds.partition_point(|it| *it < rate(peer))
            };
            points[kind]
                .1
                .push(peer.sent_bytes as f64 / peer.stream_bytes as f64 / peer.presence_share);
        }
        (points.iter().any(|(_, values)| !values.is_empty())).then_some(Curve { key, points })
    };
    Panel {
        title: "Upload, by the kind of line".to_owned(),
        x_unit: "uplink (Mbit/s)",
        x_ticks: (0..=kinds.len()).map(|x| x as f64).collect(),
        x_names: ["source".to_owned()]
            .into_iter()
            .chain(kinds.iter().map(name))
            .collect(),
        scale: Scale::Linear("multiples of the stream"),
        curves: [HONEST, BYZANTINE].into_iter().filter_map(curve).collect(),
        ..Panel::default()
    }
}
