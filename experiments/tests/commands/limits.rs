//! Upload and latency in networks without an owner, against the limits that they have to stay within.

use crate::lab::Lab;
use serde_json::Value;

fn simulate(world: &str) -> Value {
    let (results, _) = Lab::new().run(&format!("simulate {world} --seed 1 --json -"));
    let results: Value = serde_json::from_str(&results).unwrap();
    assert_eq!(results["on_time_ratio"], 1.0, "{world}, seed 1");
    results
}

fn assert_at_most(results: &Value, figure: &str, limit: f64) {
    let value = results.pointer(figure).and_then(Value::as_f64).unwrap();
    assert!(value <= limit, "{figure} is {value}, seed 1");
}

#[test]
fn reliable_relays_send_a_small_reserve_and_need_hardly_any_repair() {
    let results = simulate("--preset no-faults --peers 192 --g 32 --n 32 --seconds 20");
    assert_at_most(&results, "/course/1/upload_ratio_mean", 1.23);
    assert_at_most(&results, "/pull_ratio", 0.003);
}

#[test]
fn silent_peers_get_little_by_requests() {
    let results = simulate("--preset silent --peers 192 --g 32 --n 32 --seconds 20");
    assert_at_most(&results, "/course/1/upload_ratio_mean", 1.27);
}

#[test]
#[ignore = "takes minutes"]
fn a_thousand_peers_stay_within_the_limits() {
    for (preset, upload, latency_ms) in [("no-faults", 1.27, 400.0), ("silent", 1.33, 700.0)] {
        let results = simulate(&format!("--preset {preset} --seconds 60"));
        assert_at_most(&results, "/upload_ratio_mean", upload);
        assert_at_most(&results, "/latency_ms/p99", latency_ms);
    }
}
