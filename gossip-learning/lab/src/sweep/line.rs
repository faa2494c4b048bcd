//! The result of each combination, and all of them as a table.

use crate::run::{Run, outcome::error};
use hamlet_gossip_learning::{
    experiment::Point,
    graph::measure::{clustering, modularity, spectral_gap},
};
use hamlet_runner::{table::markdown, vary::Vary};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The mean over seeds of what one combination came to.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Line {
    /// The values of the options varied.
    pub values: Vec<String>,
    /// The same by the names of their options.
    #[serde(default)]
    pub options: BTreeMap<String, String>,
    /// The unit of errors.
    #[serde(default)]
    pub error_unit: String,
    /// The graph's spectral gap, clustering coefficient and modularity, if there is a graph.
    pub graph: Option<[f64; 3]>,
    /// Local models on rows of the own community, after the last round,
    pub error_mean: f64,
    /// in the worst community,
    pub error_worst_community: f64,
    /// and at the best round.
    pub error_lowest: f64,
    /// Global models on all rows, after the last round.
    pub global_error_mean: f64,
    /// `error_mean` over the peers that are online; earlier releases kept none.
    #[serde(default)]
    pub error_online_mean: Option<f64>,
    /// The error of the worst peer after the last round; earlier releases kept none.
    #[serde(default)]
    pub error_worst_peer: Option<f64>,
    /// The round from which local models are within 5 % of their lowest error for the first time.
    pub local_settled_round: f64,
    /// The same of global models.
    pub global_settled_round: f64,
}

/// How near the lowest error counts as settled.
const SETTLED: f64 = 1.05;

impl Line {
    /// The line of one run.
    pub fn of(varied: &[Vary], values: &[String], run: &Run) -> Line {
        let curve = &run.saved.experiment.curve;
        let last = curve.last();
        let lowest = |of: fn(&Point) -> f64| curve.iter().map(of).fold(f64::NAN, f64::min);
        let settled = |of: fn(&Point) -> f64| {
            let bound = SETTLED * lowest(of);
            let first = curve.iter().find(|point| of(point) <= bound);
            first.map_or(0.0, |point| f64::from(point.round))
        };
        let at_end = |of: fn(&Point) -> f64| last.map_or(f64::NAN, of);
        Line {
            values: values.to_vec(),
            options: (varied.iter().zip(values))
                .map(|(vary, value)| (vary.option.clone(), value.clone()))
                .collect(),
            error_unit: run.error_unit().to_owned(),
            graph: run.stage.graph().map(|graph| {
                [
                    spectral_gap(graph),
                    clustering(graph).mean,
                    modularity(graph),
                ]
            }),
            error_mean: at_end(|point| point.error_mean),
            error_worst_community: at_end(|point| point.error_worst_community),
            error_lowest: lowest(|point| point.error_mean),
            global_error_mean: at_end(|point| point.global_error_mean),
            error_online_mean: run.coverage().map(|of| of.error_online_mean),
            error_worst_peer: run.coverage().map(|of| of.error_worst_peer),
            local_settled_round: settled(|point| point.error_mean),
            global_settled_round: settled(|point| point.global_error_mean),
        }
    }

    /// The mean of some lines of the same values.
    pub fn mean(lines: &[&Line]) -> Option<Line> {
        let first = lines.first()?;
        let mean = |of: &dyn Fn(&Line) -> f64| {
            lines.iter().map(|line| of(line)).sum::<f64>() / lines.len() as f64
        };
        let graph = |place: usize| mean(&|line| line.graph.map_or(f64::NAN, |graph| graph[place]));
        Some(Line {
            values: first.values.clone(),
            options: first.options.clone(),
            error_unit: first.error_unit.clone(),
            graph: first.graph.map(|_| [graph(0), graph(1), graph(2)]),
            error_mean: mean(&|line| line.error_mean),
            error_worst_community: mean(&|line| line.error_worst_community),
            error_lowest: mean(&|line| line.error_lowest),
            global_error_mean: mean(&|line| line.global_error_mean),
            error_online_mean: Some(mean(&|line| line.error_online_mean.unwrap_or(f64::NAN))),
            error_worst_peer: Some(mean(&|line| line.error_worst_peer.unwrap_or(f64::NAN))),
            local_settled_round: mean(&|line| line.local_settled_round),
            global_settled_round: mean(&|line| line.global_settled_round),
        })
    }
}

/// The lines as a table; with two options varied, first the errors as rows and columns.
pub fn table(varied: &[Vary], lines: &[Line]) -> String {
    let mut units: Vec<&str> = lines.iter().map(|line| &line.error_unit[..]).collect();
    units.dedup();
    let mut text = format!("Errors: {}.\n\n", units.join(", "));
    if let [rows, columns] = varied {
        let heads = [&rows.option].into_iter().chain(&columns.values);
        let heads: Vec<&str> = heads.map(|head| &head[..]).collect();
        let row = |row: &String| {
            let cells = columns.values.iter().map(|column| {
                let found = lines
                    .iter()
                    .find(|line| line.values == [&row[..], &column[..]]);
                found.map_or("–".to_owned(), |line| error(line.error_mean, 3))
            });
            [row.clone()].into_iter().chain(cells).collect()
        };
        text += &markdown(&heads, rows.values.iter().map(row));
        text.push('\n');
    }
    let of_graphs: &[&str] = match lines.iter().any(|line| line.graph.is_some()) {
        true => &["spectral gap", "clustering", "modularity"],
        false => &[],
    };
    let of_models = [
        "error",
        "worst community",
        "lowest",
        "settled (round)",
        "global",
        "settled (round)",
    ];
    let options: Vec<&str> = varied.iter().map(|vary| &vary.option[..]).collect();
    let row = |line: &Line| {
        let of_graph = line.graph.map(|[gap, clustering, modularity]| {
            [
                format!("{gap:.3}"),
                format!("{clustering:.2}"),
                format!("{modularity:.2}"),
            ]
        });
        let of_models = [
            error(line.error_mean, 3),
            error(line.error_worst_community, 3),
            error(line.error_lowest, 3),
            format!("{:.0}", line.local_settled_round),
            error(line.global_error_mean, 3),
            format!("{:.0}", line.global_settled_round),
        ];
        let values = line.values.iter().cloned();
        let of_graph = of_graph.into_iter().flatten();
        values.chain(of_graph).chain(of_models).collect()
    };
    text + &markdown(
        &[&options[..], of_graphs, &of_models].concat(),
        lines.iter().map(row),
    )
}
