//! The clusters on their cycles, with a dot for each member.

use hamlet_report::plot::{COLOURS, tenths};
use hamlet_simulator::world::{ClusterRecord, Records};
use maud::{Html, html};
use std::{collections::BTreeMap, f64::consts::TAU};

/// The picture's width and height.
const SIZE: (f64, f64) = (1140.0, 620.0);
/// The angle between one member and the next, which spreads them evenly over a disc.
const GOLDEN_ANGLE: f64 = 2.399_963;
const HONEST: &str = "#9aa3ab";
const BYZANTINE: &str = COLOURS[5];
const SOURCE: &str = "#000";
const CYCLES: [&str; 4] = ["#555", COLOURS[6], COLOURS[4], COLOURS[2]];

const CAPTION: &str = "Each disc is a cluster, and each dot a member: black if it is a source, and orange if it is Byzantine. An orange rim \
    marks a cluster with more Byzantine members than it tolerates. The grey ring is the first Hamiltonian cycle, and each other \
    cycle has a colour.";

/// The picture with its caption.
pub fn svg(records: &Records) -> Html {
    let order = along_first_cycle(&records.clusters);
    let (count, centre) = (order.len() as f64, (SIZE.0 / 2.0, SIZE.1 / 2.0));
    let radius = (680.0 / count).min(62.0);
    let ring = if order.len() > 1 {
        centre.1 - radius - 12.0
    } else {
        0.0
    };
    let at = |place: usize| {
        let (sin, cos) = (TAU * place as f64 / count).sin_cos();
        (tenths(centre.0 + ring * sin), tenths(centre.1 - ring * cos))
    };
    let places: BTreeMap<u64, usize> = order.iter().map(|it| it.cluster).zip(0..).collect();
    let edge = |from: usize, to: usize, cycle: usize| {
        let ((x, y), (to_x, to_y)) = (at(from), at(to));
        // Further cycles bend inwards, each by another amount, so that none hides another.
        let bend = 1.0 - 1.0 / (1.0 + cycle as f64);
        let [via_x, via_y] = [(x.midpoint(to_x), centre.0), (y.midpoint(to_y), centre.1)]
            .map(|(middle, centre)| middle + bend * (centre - middle));
        match cycle {
            0 => format!("M{x} {y}A{ring:.1} {ring:.1} 0 0 1 {to_x} {to_y}"),
            _ => format!("M{x} {y}Q{via_x:.1} {via_y:.1} {to_x} {to_y}"),
        }
    };
    html! {
        svg viewBox={ "0 0 " (SIZE.0) " " (SIZE.1) } role="img" aria-label="The clusters on their cycles" {
            rect width="100%" height="100%" rx="6" fill="#fff" {}
            g fill="none" stroke-width=(tenths((radius / 12.0).clamp(0.4, 2.0))) {
                @for (place, cluster) in order.iter().enumerate() {
                    @for (cycle, after) in cluster.successors.iter().enumerate() {
                        @if let Some(to) = places.get(after).filter(|it| **it != place) {
                            path d=(edge(place, *to, cycle)) stroke=(CYCLES[cycle % CYCLES.len()]) {}
                        }
                    }
                }
            }
            @for (place, cluster) in order.iter().enumerate() {
                @let (x, y) = at(place);
                g transform={ "translate(" (x) " " (y) ")" } { (disc(cluster, records, radius)) }
            }
        }
        p { (CAPTION) }
    }
}

/// Clusters that the cycle does not reach, as while one splits, follow those that it does.
fn along_first_cycle(clusters: &[ClusterRecord]) -> Vec<&ClusterRecord> {
    let mut left: BTreeMap<u64, &ClusterRecord> =
        clusters.iter().map(|it| (it.cluster, it)).collect();
    let mut order: Vec<&ClusterRecord> = Vec::new();
    loop {
        let after = order
            .last()
            .and_then(|last| left.remove(last.successors.first()?));
        match after.or_else(|| Some(left.pop_first()?.1)) {
            Some(next) => order.push(next),
            None => return order,
        }
    }
}

fn disc(cluster: &ClusterRecord, records: &Records, radius: f64) -> Html {
    let members = cluster.members.iter().map(|peer| &records.peers[*peer]);
    let (count, byzantine) = (
        members.len(),
        members.clone().filter(|it| it.is_byzantine).count(),
    );
    let (number, tolerated) = (cluster.cluster, cluster.tolerated);
    let (rim, width) = if byzantine > tolerated {
        (BYZANTINE, 0.1)
    } else {
        (HONEST, 0.03)
    };
    let dot = format!("{:.2}", 0.5 * radius / (count.max(16) as f64).sqrt());
    html! {
        title { "cluster " (number) ": " (byzantine) " of " (count) " members are Byzantine, and it tolerates " (tolerated) }
        circle r=(tenths(radius)) fill="#fff" stroke=(rim) stroke-width=(format!("{:.2}", width * radius)) {}
        @for (place, peer) in members.enumerate() {
            @let distance = 0.8 * radius * ((place as f64 + 0.5) / count as f64).sqrt();
            @let (sin, cos) = (GOLDEN_ANGLE * place as f64).sin_cos();
            @let colour = match (peer.is_byzantine, peer.is_source) {
                (true, _) => BYZANTINE,
                (false, true) => SOURCE,
                (false, false) => HONEST,
            };
            circle cx=(tenths(distance * cos)) cy=(tenths(distance * sin)) r=(dot) fill=(colour) {}
        }
    }
}
