//! The demonstration, from its options to its figures.

use crate::support::tools::hamlet;
use serde_json::Value;
use std::{
    fs,
    process::{Command, Stdio},
};

/// The output of a demonstration.
struct Shown {
    /// Standard error.
    error: String,
    /// Standard output.
    lines: String,
    figures: Value,
}

fn demo(arguments: &[&str]) -> Shown {
    let folder = tempfile::tempdir().unwrap();
    let json = folder.path().join("figures.json");
    let mut command = Command::new(hamlet());
    command.env_clear().arg("demo").args(arguments);
    command.arg("--json").arg(&json).stdin(Stdio::null());
    let output = command.output().unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    Shown {
        error: text(&output.stderr),
        lines: text(&output.stdout),
        figures: fs::read(&json).map_or(Value::Null, |json| serde_json::from_slice(&json).unwrap()),
    }
}

#[test]
fn it_streams_past_adversaries_and_the_dead_and_says_what_it_measured() {
    // Clusters of four: at worst half of one is silent or dead.
    let shown = demo(&[
        "--peers=16",
        "--seconds=4",
        "--silent=0.1",
        "--kill=1@2",
        "--link-delay=10ms",
        "--log=hamlet_cli::demo=debug",
    ]);
    assert_eq!(shown.lines.lines().count(), 7, "{}", shown.lines);
    assert!(
        shown.lines.starts_with("page     http://"),
        "{}",
        shown.lines
    );
    let json = shown.figures;
    let number = |what: &str| json[what].as_f64().unwrap();
    assert_eq!(number("delivered_ratio"), 1.0, "{json} {}", shown.error);
    assert_eq!(json["bytes_identical"], true, "{json}");
    assert_eq!((number("peers"), number("clusters")), (16.0, 4.0));
    assert_eq!(json["killed"], 1);
    assert_eq!(json["newcomers"]["joined"], 0);
    assert!(number("segments_published") >= 12.0);
    assert!(number("upload_ratio_mean") >= 0.5, "{json}");
    assert!(number("wire_upload_ratio_mean") > number("upload_ratio_mean"));
    assert!(json["latency_ms"]["p50"].as_f64() >= Some(10.0), "{json}");

    let mut fields: Vec<&str> = json
        .as_object()
        .unwrap()
        .keys()
        .map(String::as_str)
        .collect();
    fields.sort_unstable();
    let mut expected = [
        "peers",
        "newcomers",
        "killed",
        "clusters",
        "g_min",
        "g_max",
        "h",
        "n",
        "k",
        "seconds",
        "segments_published",
        "stream_bytes",
        "delivered_ratio",
        "on_time_ratio",
        "bytes_identical",
        "upload_ratio_mean",
        "upload_ratio_max",
        "wire_upload_ratio_mean",
        "source_upload_ratio",
        "digest_ratio",
        "notice_ratio",
        "pull_ratio",
        "connections_per_peer",
        "latency_ms",
        "cpu_ms_per_peer_per_stream_mb",
        "peak_rss_bytes",
        "refused",
    ];
    expected.sort_unstable();
    assert_eq!(fields, expected);
}

#[test]
fn without_faults_every_byte_arrives() {
    let figures = demo(&["--peers=8", "--seconds=3", "--transport=tcp"]).figures;
    assert_eq!(figures["delivered_ratio"], 1.0, "{figures}");
    assert_eq!(figures["bytes_identical"], true, "{figures}");
}

#[test]
fn who_joins_and_who_replaces_the_dead_finds_a_place_and_plays() {
    let figures = demo(&["--grow=4..7", "--churn=0.4", "--seconds=24"]).figures;
    let newcomers = |what: &str| figures["newcomers"][what].as_u64().unwrap();
    assert!(newcomers("joined") >= 3, "{figures}");
    assert!(newcomers("placed") >= 2, "{figures}");
    assert!(figures["delivered_ratio"].as_f64() > Some(0.5), "{figures}");
}

#[test]
fn what_cannot_be_is_refused_with_a_reason() {
    let error = demo(&["--peers=8", "--silent=0.9"]).error;
    assert!(error.contains("Choose fewer"), "{error}");
    let error = demo(&["--input=/nonexistent.ts"]).error;
    assert!(error.contains("/nonexistent.ts"), "{error}");
}
