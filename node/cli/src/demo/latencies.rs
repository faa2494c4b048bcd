//! Distributions of latencies.

use hamlet_overlay::base::time::Duration;
use serde::Serialize;
use std::fmt;

/// The resolution of latencies, and the number of steps.
const LATENCY_STEP: Duration = Duration::from_micros(100);
const LATENCY_STEPS: usize = 200_000;

/// Latencies, counted in steps, so that memory stays bounded.
#[derive(Default)]
pub struct Latencies {
    counts: Vec<u64>,
    total: u64,
    finite: u64,
    max: Duration,
}

impl Latencies {
    /// Adds one; `None` if the segment never arrived.
    pub fn add(&mut self, latency: Option<Duration>) {
        self.total += 1;
        let Some(latency) = latency else { return };
        self.finite += 1;
        self.max = self.max.max(latency);
        let step = (latency.as_micros() / LATENCY_STEP.as_micros()) as usize;
        let step = step.min(LATENCY_STEPS - 1);
        if self.counts.len() <= step {
            self.counts.resize(step + 1, 0);
        }
        self.counts[step] += 1;
    }

    /// The latency that this share did not exceed; `None` if too many never arrived.
    fn quantile(&self, share: f64) -> Option<f64> {
        let rank = (share * self.total as f64).ceil().max(1.0) as u64;
        let mut sum = 0;
        for (step, count) in self.counts.iter().enumerate() {
            sum += count;
            if sum >= rank {
                let ms = LATENCY_STEP.as_secs_f64() * 1e3 * (step + 1) as f64;
                return Some(ms.min(self.max.as_secs_f64() * 1e3));
            }
        }
        None
    }

    pub fn latency(&self) -> Latency {
        let all = self.total > 0 && self.finite == self.total;
        Latency {
            p50: self.quantile(0.5),
            p99: self.quantile(0.99),
            max: all.then_some(self.max.as_secs_f64() * 1e3),
        }
    }
}

/// A distribution of latencies in milliseconds; `None` if it would include segments that never arrived.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Latency {
    pub p50: Option<f64>,
    pub p99: Option<f64>,
    pub max: Option<f64>,
}

impl fmt::Display for Latency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = [
            (self.p50, "median"),
            (self.p99, "p99"),
            (self.max, "longest"),
        ];
        let known = named
            .iter()
            .filter_map(|(ms, name)| Some(format!("{:.0} ms {name}", (*ms)?)));
        let known: Vec<String> = known.collect();
        match known.len() {
            3 => write!(f, "{}", known.join(", ")),
            0 => write!(f, "unknown: most segments never arrived"),
            _ => write!(f, "{}; some segments never arrived", known.join(", ")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_never_arrived_has_no_latency() {
        let says = |p50, p99, max| Latency { p50, p99, max }.to_string();
        assert_eq!(
            says(Some(80.2), Some(120.0), Some(300.0)),
            "80 ms median, 120 ms p99, 300 ms longest"
        );
        assert_eq!(
            says(Some(80.2), None, None),
            "80 ms median; some segments never arrived"
        );
        assert_eq!(
            says(None, None, None),
            "unknown: most segments never arrived"
        );
    }
}
