//! The clusters on their cycles, with a dot for each member.

use crate::{page::paragraph, plot::STYLES};
use hamlet_simulator::world::{ClusterRecord, Records};
use std::{collections::BTreeMap, f64::consts::TAU};

/// The picture's width and height.
const SIZE: (f64, f64) = (1140.0, 620.0);
/// The angle between one member and the next, which spreads them evenly over a disc.
const GOLDEN_ANGLE: f64 = 2.399_963;
const HONEST: &str = "#9aa3ab";
const BYZANTINE: &str = STYLES[5].0;
const SOURCE: &str = STYLES[0].0;
const CYCLES: [&str; 4] = ["#555", STYLES[6].0, STYLES[4].0, STYLES[2].0];

const CAPTION: &str = "Each disc is a cluster, and each dot a member: black if it is a source, and orange if it is Byzantine. An orange rim \
    marks a cluster with more Byzantine members than it tolerates. The grey ring is the first Hamiltonian cycle, and each other \
    cycle has a colour.";

/// The picture with its caption.
pub fn svg(records: &Records) -> String {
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
        (centre.0 + ring * sin, centre.1 - ring * cos)
    };
    let places: BTreeMap<u64, usize> = order.iter().map(|it| it.cluster).zip(0..).collect();
    let (mut edges, mut discs) = (String::new(), String::new());
    for (place, cluster) in order.iter().enumerate() {
        let (x, y) = at(place);
        for (cycle, after) in cluster.successors.iter().enumerate() {
            let Some((to_x, to_y)) = places
                .get(after)
                .filter(|it| **it != place)
                .map(|it| at(*it))
            else {
                continue;
            };
            // Further cycles bend inwards, each by another amount, so that none hides another.
            let bend = 1.0 - 1.0 / (1.0 + cycle as f64);
            let [via_x, via_y] = [(x.midpoint(to_x), centre.0), (y.midpoint(to_y), centre.1)]
                .map(|(middle, centre)| middle + bend * (centre - middle));
            let way = match cycle {
                0 => format!("A{ring:.1} {ring:.1} 0 0 1"),
                _ => format!("Q{via_x:.1} {via_y:.1}"),
            };
            let colour = CYCLES[cycle % CYCLES.len()];
            edges += &format!(
                "<path d=\"M{x:.1} {y:.1}{way} {to_x:.1} {to_y:.1}\" stroke=\"{colour}\"/>\n"
            );
        }
        discs += &format!(
            "<g transform=\"translate({x:.1} {y:.1})\">{}</g>\n",
            disc(cluster, records, radius)
        );
    }
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {} {}\" role=\"img\" aria-label=\"The clusters on their cycles\">\n\
         <rect width=\"100%\" height=\"100%\" rx=\"6\" fill=\"#fff\"/>\n<g fill=\"none\" stroke-width=\"{:.2}\">\n{edges}</g>\n{discs}</svg>\n{}",
        SIZE.0,
        SIZE.1,
        (radius / 12.0).clamp(0.4, 2.0),
        paragraph(CAPTION)
    )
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

fn disc(cluster: &ClusterRecord, records: &Records, radius: f64) -> String {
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
    let mut svg = format!(
        "<title>cluster {number}: {byzantine} of {count} members are Byzantine, and it tolerates {tolerated}</title>\
         <circle r=\"{radius:.1}\" fill=\"#fff\" stroke=\"{rim}\" stroke-width=\"{:.2}\"/>",
        width * radius
    );
    for (place, peer) in members.enumerate() {
        let distance = 0.8 * radius * ((place as f64 + 0.5) / count as f64).sqrt();
        let (sin, cos) = (GOLDEN_ANGLE * place as f64).sin_cos();
        let colour = match (peer.is_byzantine, peer.is_source) {
            (true, _) => BYZANTINE,
            (false, true) => SOURCE,
            (false, false) => HONEST,
        };
        let (x, y, r) = (
            distance * cos,
            distance * sin,
            0.5 * radius / (count.max(16) as f64).sqrt(),
        );
        svg += &format!("<circle cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"{r:.2}\" fill=\"{colour}\"/>");
    }
    svg
}
