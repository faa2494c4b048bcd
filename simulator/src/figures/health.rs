//! Whether clusters can decide, sampled once a second while the source publishes.

use super::ratio;
use crate::settings::Settings;
use hamlet_overlay::base::time::{Duration, Time};
use std::ops::Range;

/// Counts of clusters and peers at one moment, or their sums over several.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Census {
    pub clusters: u64,
    /// Clusters with more Byzantine and departed members than their fault model tolerates.
    pub over_bound: u64,
    /// Clusters that decide nothing.
    pub stalled: u64,
    /// Honest peers that are there, where clusters run agreement; none where they do not.
    pub honest: u64,
    /// Those of them that are members of a cluster that is not stalled.
    pub deciding: u64,
}

impl Census {
    pub(super) fn over_bound_cluster_share(self) -> f64 {
        ratio(self.over_bound, self.clusters)
    }

    pub(super) fn stalled_cluster_share(self) -> Option<f64> {
        (self.honest > 0).then(|| ratio(self.stalled, self.clusters))
    }

    pub(super) fn deciding_place_ratio(self) -> Option<f64> {
        (self.honest > 0).then(|| ratio(self.deciding, self.honest))
    }
}

/// A census for each second from the first segment on.
#[derive(Default)]
pub(crate) struct Health(Vec<Census>);

impl Health {
    /// When the next census is due, if the source still publishes then.
    pub fn due(&self, settings: &Settings) -> Option<Time> {
        let after = Duration::from_secs(self.0.len() as u64);
        (after < settings.publishing).then(|| Time::ZERO + Settings::WARM_UP + after)
    }

    /// Adds the census that was due.
    pub fn add(&mut self, census: Census) {
        self.0.push(census);
    }

    /// The sums over all seconds.
    pub(super) fn total(&self) -> Census {
        self.during(0..self.0.len())
    }

    /// The sums over these seconds.
    pub(super) fn during(&self, seconds: Range<usize>) -> Census {
        let taken = self.0.iter().take(seconds.end).skip(seconds.start);
        taken.fold(Census::default(), |sum, one| Census {
            clusters: sum.clusters + one.clusters,
            over_bound: sum.over_bound + one.over_bound,
            stalled: sum.stalled + one.stalled,
            honest: sum.honest + one.honest,
            deciding: sum.deciding + one.deciding,
        })
    }
}
