//! The combinations as a table of Markdown.

use hamlet_runner::{table::markdown, vary::Vary};
use serde_json::Value;

/// A combination: its values, and its results as `simulate --json` gives them.
pub struct Row {
    /// The values of the options varied.
    pub values: Vec<String>,
    /// The figures: of the only seed, or their means with the worst of each.
    pub results: Value,
}

/// The columns behind the values and the seeds.
const COLUMNS: [&str; 13] = [
    "on time, mean",
    "on time, worst seed (which)",
    "delivered, worst",
    "upload, mean",
    "upload, worst",
    "source, worst",
    "50 %; 99 % arrive within, worst, ms",
    "broken rules",
    "on time from 3 s, worst",
    "on time, worst 10 s",
    "clusters over bound, worst",
    "stalled clusters, worst",
    "in a deciding cluster, worst",
];

/// All rows as a table.
pub fn table(varied: &[Vary], rows: &[Row]) -> String {
    let (heads, cells) = cells(varied, rows);
    markdown(&heads, cells)
}

/// The row that has most on time, and among equals the least upload, in a sentence.
pub fn best(varied: &[Vary], rows: &[Row]) -> Option<String> {
    let rank = |row: &Row| {
        Some((
            row.results["on_time_ratio"].as_f64()?,
            -row.results["upload_ratio_mean"].as_f64()?,
        ))
    };
    let ranked = rows.iter().rev().filter_map(|row| Some((rank(row)?, row)));
    let (_, Row { values, results }) =
        ranked.max_by(|(a, _), (b, _)| a.0.total_cmp(&b.0).then(a.1.total_cmp(&b.1)))?;
    let options = varied
        .iter()
        .zip(values)
        .map(|(vary, value)| format!("{} {value}", vary.option));
    Some(format!(
        "The best row is {}: {} on time, at an upload of {} times the stream.",
        options.collect::<Vec<_>>().join(", "),
        ratio(&results["on_time_ratio"]),
        thousandths(&results["upload_ratio_mean"])
    ))
}

/// The heads of the table, and the cells of each row.
pub fn cells<'a>(varied: &'a [Vary], rows: &[Row]) -> (Vec<&'a str>, Vec<Vec<String>>) {
    let options = varied.iter().map(|vary| &vary.option[..]);
    let heads: Vec<&str> = options.chain(["seeds"]).chain(COLUMNS).collect();
    let row = |Row { values, results }: &Row| {
        let seeds = results["seeds"].as_array().map_or(1, Vec::len);
        let (on_time, seed) = worst(results, "on_time_ratio");
        let latency = |part: &str| ms(&worst_latency(results, part));
        let cells = [
            seeds.to_string(),
            ratio(&results["on_time_ratio"]),
            format!("{} ({seed})", ratio(&on_time)),
            ratio(&worst(results, "delivered_ratio").0),
            thousandths(&results["upload_ratio_mean"]),
            thousandths(&worst(results, "upload_ratio_mean").0),
            thousandths(&worst(results, "source_upload_ratio").0),
            format!("{}; {}", latency("p50"), latency("p99")),
            results["invariant_violations"].to_string(),
            ratio(&worst(results, "on_time_ratio_from_3s").0),
            ratio(&worst(results, "on_time_ratio_worst_period").0),
            thousandths(&worst(results, "over_bound_cluster_share").0),
            thousandths(&worst(results, "stalled_cluster_share").0),
            ratio(&worst(results, "deciding_place_ratio").0),
        ];
        values.iter().cloned().chain(cells).collect()
    };
    (heads, rows.iter().map(row).collect())
}

/// The worst value of a figure, and its seed; with one seed, the value.
fn worst(results: &Value, figure: &str) -> (Value, Value) {
    match results["worst"].get(figure) {
        Some(worst) => (worst["value"].clone(), worst["seed"].clone()),
        None => (results[figure].clone(), results["seed"].clone()),
    }
}

fn worst_latency(results: &Value, part: &str) -> Value {
    let worst = results["worst"]["latency_ms"].get(part);
    worst.map_or(results["latency_ms"][part].clone(), |worst| {
        worst["value"].clone()
    })
}

fn ratio(value: &Value) -> String {
    match value.as_f64() {
        Some(1.0) => "1.0".to_owned(),
        // Rounded down: what is not all must not look like all.
        Some(share) => format!("{:.5}", (share * 1e5).floor() / 1e5),
        None => "–".to_owned(),
    }
}

fn thousandths(value: &Value) -> String {
    value
        .as_f64()
        .map_or("–".to_owned(), |value| format!("{value:.3}"))
}

/// Null if more segments were lost than that.
fn ms(value: &Value) -> String {
    value
        .as_f64()
        .map_or("lost".to_owned(), |ms| format!("{ms:.0}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn rows_show_means_the_worst_and_its_seed() {
        let one = json!({
            "seed": 4, "on_time_ratio": 1.0, "delivered_ratio": 1.0, "upload_ratio_mean": 1.25,
            "source_upload_ratio": 3.5, "latency_ms": { "p50": 100.4, "p99": 400.6 }, "invariant_violations": 0,
        });
        let several = json!({
            "seeds": [1, 2], "on_time_ratio": 0.999999, "upload_ratio_mean": 1.5, "invariant_violations": 2,
            "worst": {
                "on_time_ratio_from_3s": { "value": 0.75, "seed": 1 }, "on_time_ratio_worst_period": { "value": 0.5, "seed": 2 },
                "over_bound_cluster_share": { "value": 0.375, "seed": 1 }, "stalled_cluster_share": { "value": 0.125, "seed": 2 },
                "deciding_place_ratio": { "value": 0.25, "seed": 2 },
                "on_time_ratio": { "value": 0.99, "seed": 2 }, "delivered_ratio": { "value": 1.0, "seed": 1 },
                "upload_ratio_mean": { "value": 1.75, "seed": 1 }, "source_upload_ratio": { "value": 5.0, "seed": 2 },
                "latency_ms": { "p50": { "value": 120.0, "seed": 1 }, "p99": { "value": null, "seed": 2 } },
            },
        });
        let varied = ["peers=100 200".parse().unwrap()];
        let row = |values: &str, results| Row {
            values: vec![values.to_owned()],
            results,
        };
        let text = table(&varied, &[row("100", one), row("200", several)]);
        let lines: Vec<&str> = text.lines().collect();
        assert!(lines[0].starts_with("| peers | seeds | on time, mean |"));
        let first = "| 100 | 1 | 1.0 | 1.0 (4) | 1.0 | 1.250 | 1.250 | 3.500 | 100; 401 | 0 | – | – | – | – | – |";
        assert_eq!(lines[2], first);
        let second = "| 200 | 2 | 0.99999 | 0.99000 (2) | 1.0 | 1.500 | 1.750 | 5.000 | 120; lost | 2 | 0.75000 | 0.50000 | 0.375 | 0.125 | 0.25000 |";
        assert_eq!(lines[3], second);
    }
}
