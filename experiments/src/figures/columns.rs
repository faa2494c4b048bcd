//! What the columns of a table mean.

use serde_json::Value;

#[derive(Clone, Copy)]
enum Unit {
    Share,
    /// With this many decimals.
    Streams(usize),
    Milliseconds,
    BitsPerS,
}

/// Each head, with the JSON pointer of its figure.
const COLUMNS: [(&str, &str, Unit); 15] = [
    ("on time", "/on_time_ratio", Unit::Share),
    (
        "in the worst 10 s",
        "/on_time_ratio_worst_period",
        Unit::Share,
    ),
    ("within 3 s", "/within_3_s_ratio", Unit::Share),
    ("bit rate", "/played_bits_per_s_mean", Unit::BitsPerS),
    (
        "fast tabs within 3 s",
        "/fast_within_3_s_ratio",
        Unit::Share,
    ),
    ("fast tabs' rate", "/fast_bits_per_s_mean", Unit::BitsPerS),
    (
        "slow tabs within 3 s",
        "/slow_within_3_s_ratio",
        Unit::Share,
    ),
    ("slow tabs' rate", "/slow_bits_per_s_mean", Unit::BitsPerS),
    ("first frame", "/first_frame_p95_ms", Unit::Milliseconds),
    ("from peers", "/from_peers_ratio", Unit::Share),
    ("mean upload", "/upload_ratio_mean", Unit::Streams(2)),
    ("source's upload", "/source_upload_ratio", Unit::Streams(1)),
    ("node's upload", "/node_upload_streams", Unit::Streams(1)),
    ("median latency", "/latency_ms/p50", Unit::Milliseconds),
    ("99th percentile", "/latency_ms/p99", Unit::Milliseconds),
];

/// Refuses a head that names no figure.
pub(super) fn check(head: &str) -> Result<(), String> {
    let known = COLUMNS.map(|it| it.0);
    match known.contains(&head) {
        true => Ok(()),
        false => Err(format!(
            "there is no figure \"{head}\"; there are: {}",
            known.join(", ")
        )),
    }
}

/// The cell under this head for one run, or for the worst of several.
pub(super) fn cell(head: &str, result: &Value) -> Option<String> {
    let (_, pointer, unit) = COLUMNS.iter().find(|it| it.0 == head)?;
    let runs = result
        .get("runs")
        .unwrap_or(result)
        .as_array()
        .map_or(std::slice::from_ref(result), Vec::as_slice);
    let values = runs.iter().filter_map(|it| it.pointer(pointer)?.as_f64());
    Some(match *unit {
        Unit::Share => percent(values.reduce(f64::min)?),
        Unit::Streams(decimals) => format!("{:.decimals$}", values.reduce(f64::max)?),
        Unit::Milliseconds => format!("{:.0} ms", values.reduce(f64::max)?),
        Unit::BitsPerS => format!("{:.1} Mbit/s", values.reduce(f64::min)? / 1e6),
    })
}

/// Nothing is rounded up to 99.9 % or to 100 %.
fn percent(share: f64) -> String {
    match share {
        0.9..0.9985 => format!("{:.1} %", 100.0 * share),
        0.9985..1.0 => format!("{:.2} %", (1e4 * share).floor() / 100.0),
        _ => format!("{:.0} %", 100.0 * share),
    }
}
