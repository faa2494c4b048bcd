//! Even arrivals: every neighbour's walks end in a cluster equally often.
//!
//! A captured neighbour can pretend that any walk has made its last step, and so send many Byzantine peers to one cluster. A
//! single walk does not show that. But equally many walks of honest neighbours end here, so those beyond that number
//! take another step.

use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// An ended walk is remembered for this long, in milliseconds.
const REMEMBERED_MS: u64 = 600_000;
/// The most that are remembered.
const MAX_ENDS: usize = 256;
/// One neighbour may exceed the others by this many.
const MORE: u64 = 1;
/// A multiple of every possible number of ways between two clusters, so that counts can be divided by it.
const WHOLE: u64 = 720_720;

/// The neighbours whose walks ended in a cluster lately, and when.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ends(VecDeque<(u64, u64)>);

impl Ends {
    fn of(&self, neighbour: u64) -> u64 {
        let ends = self.0.iter().filter(|(_, by)| *by == neighbour);
        ends.count() as u64
    }

    /// Records that a walk from this neighbour ends at this time, in milliseconds.
    pub fn note(&mut self, neighbour: u64, now: u64) {
        self.0
            .retain(|(at, _)| now < at.saturating_add(REMEMBERED_MS));
        if self.0.len() == MAX_ENDS {
            self.0.pop_front();
        }
        self.0.push_back((now, neighbour));
    }

    /// Whether another walk from this neighbour may end. `around` names the cluster behind each way out; equally many
    /// walks come by each.
    ///
    /// Half of the ways may lead to stalled clusters, which send no walks; the others must not wait for them.
    pub fn has_share(&self, neighbour: u64, around: &[u64]) -> bool {
        let ways = |cluster| around.iter().filter(|next| **next == cluster).count() as u64;
        let by_way = |&cluster: &u64| self.of(cluster) * WHOLE / ways(cluster);
        let mut ends: Vec<u64> = around.iter().map(by_way).collect();
        ends.sort_unstable();
        let upper_median = ends.get(ends.len() / 2);
        upper_median.is_none_or(|median| {
            self.of(neighbour) * WHOLE < median * ways(neighbour).max(1) + MORE * WHOLE
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AROUND: [u64; 6] = [1, 2, 3, 4, 5, 6];

    #[test]
    fn one_neighbour_brings_hardly_more_than_others() {
        let mut ends = Ends::default();
        for round in 1..=20 {
            for neighbour in &AROUND[1..] {
                assert!(ends.has_share(*neighbour, &AROUND), "round {round}");
                ends.note(*neighbour, 0);
            }
            // A captured one tries it ten times as often.
            for _ in 0..10 {
                if ends.has_share(AROUND[0], &AROUND) {
                    ends.note(AROUND[0], 0);
                }
            }
            assert_eq!(ends.of(AROUND[0]), round + MORE);
        }
    }

    #[test]
    fn from_where_more_ways_lead_here_more_walks_come() {
        let around = [1, 1, 1, 1, 2, 3];
        let mut ends = Ends::default();
        for neighbour in [2, 3] {
            ends.note(neighbour, 0);
        }
        for _ in 0..4 {
            assert!(ends.has_share(1, &around));
            ends.note(1, 0);
        }
        assert!(ends.has_share(1, &around) && ends.has_share(9, &[]));
    }

    #[test]
    fn old_walks_do_not_count_and_the_memory_is_bounded() {
        let mut ends = Ends::default();
        for _ in 0..2 * MAX_ENDS {
            ends.note(1, 5);
        }
        assert_eq!(ends.0.len(), MAX_ENDS);
        assert!(!ends.has_share(1, &AROUND));
        ends.note(2, 5 + REMEMBERED_MS);
        assert!(ends.has_share(1, &AROUND));
        assert_eq!(ends.0.len(), 1);
    }

    #[test]
    fn where_there_is_one_neighbour_it_may_bring_all() {
        let mut ends = Ends::default();
        for _ in 0..100 {
            assert!(ends.has_share(1, &[1, 1]));
            ends.note(1, 0);
        }
    }

    #[test]
    fn half_of_the_ways_may_bring_nothing() {
        let mut ends = Ends::default();
        for _ in 0..100 {
            assert!(ends.has_share(1, &[1, 2, 1, 2]));
            ends.note(1, 0);
        }
    }
}
