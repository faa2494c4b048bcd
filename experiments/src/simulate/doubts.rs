//! Results that do not show what was asked for.

use serde_json::Value;

/// A rate is far from another if it is this many times as high or as low.
const FAR: f64 = 1.5;

/// The warnings for the [summary](super::summary) of some runs.
pub fn doubts(summary: &Value) -> Vec<String> {
    let mut doubts = Vec::new();
    if let [Some(asked), Some(measured)] =
        ["churn_per_minute", "measured_churn_per_minute"].map(|it| summary[it].as_f64())
        && asked > 0.0
        && !(1.0 / FAR..=FAR).contains(&(measured / asked))
    {
        doubts.push(format!(
            "{measured:.3} of the peers left per minute, where the churn model has {asked:.3}: take more peers, seconds or seeds"
        ));
    }
    if let [Some(supply), Some(demand)] =
        ["honest_supply_bits_per_s", "honest_demand_bits_per_s"].map(|it| summary[it].as_f64())
        && supply < demand
        && summary["played_bits_per_s_mean"].is_null()
    {
        doubts.push("the honest peers' uplinks cannot carry one copy of the stream to each of them: lower --rate, or raise --uplink".to_owned());
    }
    let runs = summary["runs"]
        .as_array()
        .map_or(std::slice::from_ref(summary), Vec::as_slice);
    for run in runs.iter().filter(|run| run["finished"] == false) {
        let (seed, seconds) = (&run["seed"], run["seconds"].as_f64().unwrap_or_default());
        doubts.push(format!(
            "seed {seed} was interrupted after {seconds:.1} s of its stream, and its figures are of that time"
        ));
    }
    if runs
        .iter()
        .any(|run| run.get("on_time_ratio").is_some_and(Value::is_null))
    {
        doubts.push("nothing is scored in a run, so it has no figures of delivery: no honest viewer was there from the start or for 10 s".to_owned());
    }
    doubts
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_a_supply_below_the_demand_is_warned_of() {
        let warnings = [None, Some(3e6), Some(1e6)].map(|supply| {
            doubts(&json!({"honest_supply_bits_per_s": supply, "honest_demand_bits_per_s": 2e6}))
                .len()
        });
        assert_eq!(warnings, [0, 0, 1]);
    }
}
