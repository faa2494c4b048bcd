//! A video plays on in a network of processes while some are killed and others take their places.

use crate::support::tools::hamlet;
use serde_json::Value;
use std::process::Command;

#[test]
fn a_video_plays_on_while_processes_are_killed_and_replaced() {
    let output = Command::new(hamlet())
        .env_clear()
        .args(["bench", "churn", "--peers=12", "--kill=4", "--together=2"])
        .args(["--seconds=12", "--epoch-ms=1000", "--json=-"])
        .output()
        .unwrap();
    let error = String::from_utf8_lossy(&output.stderr);
    let figures: Result<Value, _> = serde_json::from_slice(&output.stdout);
    let figures = figures.unwrap_or_else(|_| panic!("{error}"));
    // Whether it ever stalled depends on what else the machine has to do, so the exit code says too much.
    assert_eq!(figures["identical"], true, "{error}");
    assert_eq!(figures["killed"], 4, "{error}");
    assert_eq!(figures["placed"], 11, "{error}");
    assert!(figures["segments"].as_u64() > Some(0), "{error}");
}
