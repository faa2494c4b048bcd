//! The share of the segments that viewers get in time. What never arrives is late, and viewers count until they are killed.

use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// A segment is on time if it is delivered within this many milliseconds of its cut.
const DEADLINE_MS: u64 = 1_500;

/// When the source cut each segment, in milliseconds since 1970.
pub type Cuts = BTreeMap<u64, u64>;

/// The segments that one viewer got in time.
#[derive(Clone, Debug, Default)]
pub struct Arrivals(BTreeSet<u64>);

/// The segments that were due at viewers, and those of them that came in time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct OnTime {
    pub due_segments: u64,
    pub on_time_segments: u64,
    pub on_time_ratio: f64,
}

impl Arrivals {
    /// Notes a segment that is delivered now.
    pub fn add(&mut self, segment: u64, cut_unix_ms: u64, now_unix_ms: u64) {
        if now_unix_ms <= cut_unix_ms + DEADLINE_MS {
            self.0.insert(segment);
        }
    }
}

impl OnTime {
    /// Adds a viewer that watched between these times, in milliseconds since 1970. Returns how many of its segments were late.
    pub fn add(&mut self, cuts: &Cuts, arrivals: &Arrivals, from: u64, until: u64) -> u64 {
        let due = cuts
            .iter()
            .filter(|(_, cut)| from <= **cut && **cut + DEADLINE_MS <= until);
        let came = due
            .clone()
            .filter(|(segment, _)| arrivals.0.contains(segment));
        let (due, came) = (due.count() as u64, came.count() as u64);
        self.due_segments += due;
        self.on_time_segments += came;
        self.on_time_ratio = self.on_time_segments as f64 / self.due_segments.max(1) as f64;
        due - came
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_comes_late_or_never_counts_while_a_viewer_is_there() {
        let cuts: Cuts = (0..10).map(|segment| (segment, 1_000 * segment)).collect();
        let mut arrivals = Arrivals::default();
        for (segment, delay) in [(0, 10), (2, 1_500), (3, 1_501), (5, 10), (6, 10)] {
            arrivals.add(segment, cuts[&segment], cuts[&segment] + delay);
        }
        let mut all = OnTime::default();
        assert_eq!(all.add(&cuts, &arrivals, 2_000, 7_000), 2);
        assert_eq!((all.due_segments, all.on_time_ratio), (4, 0.5));
        assert_eq!(all.add(&cuts, &Arrivals::default(), 0, 5_000), 4);
        assert_eq!((all.due_segments, all.on_time_ratio), (8, 0.25));
    }
}
