//! How a run went on: the same figures, period by period.

use super::{Health, Share, latency, on_time_from_3s, ratio};
use crate::{ground_truth::Truth, settings::Settings};
use hamlet_overlay::base::time::{Duration, Time};
use serde::Serialize;

/// The figures of a stretch of the stream.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Period {
    /// When it began, in seconds after the first segment was cut.
    pub from_s: f64,
    /// Segments cut in it that were decoded within the deadline, over all receivers; `None` if none was cut.
    pub on_time_ratio: Option<f64>,
    /// The same over receivers that came at least 3 s before the cut, instead of 10 s.
    pub on_time_ratio_from_3s: Option<f64>,
    /// The 99th percentile of the time that its segments took; `None` if one in a hundred never came.
    pub latency_ms_p99: Option<f64>,
    /// The bytes that honest peers handed to the transport in it, over those published in it: the mean of the peers there.
    pub upload_ratio_mean: f64,
    /// [`Figures::over_bound_cluster_share`](super::Figures::over_bound_cluster_share) in it.
    pub over_bound_cluster_share: f64,
    /// [`Figures::stalled_cluster_share`](super::Figures::stalled_cluster_share) in it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stalled_cluster_share: Option<f64>,
    /// [`Figures::deciding_place_ratio`](super::Figures::deciding_place_ratio) in it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deciding_place_ratio: Option<f64>,
}

impl Period {
    /// How long each is.
    const LENGTH: Duration = Duration::from_secs(10);

    /// When the one of this number begins.
    fn begins(number: usize) -> Time {
        Time::ZERO + Settings::WARM_UP + Period::LENGTH * number as u32
    }
}

/// The bytes that honest peers had sent when each period began.
#[derive(Default)]
pub(crate) struct Course(Vec<u64>);

impl Course {
    /// Whether the next period has begun by now; then [`Course::begin`] it.
    pub fn is_due(&self, now: Time) -> bool {
        now >= Period::begins(self.0.len())
    }

    /// A period begins; honest peers have sent this many bytes.
    pub fn begin(&mut self, sent: u64) {
        self.0.push(sent);
    }

    /// All periods that are over, of these segments in the order of their cuts.
    pub(super) fn periods(
        &self,
        truth: &Truth,
        settings: &Settings,
        segments: &[Share],
        health: &Health,
    ) -> Vec<Period> {
        let whole = settings.publishing.as_secs() / Period::LENGTH.as_secs();
        let sent = self.0.windows(2).take(whole as usize).enumerate();
        let period = |(number, sent): (usize, &[u64])| {
            let (from, to) = (Period::begins(number), Period::begins(number + 1));
            let first = segments.partition_point(|segment| segment.cut < from);
            let after = segments.partition_point(|segment| segment.cut < to);
            let segments = segments.get(first..after)?;
            let owed = segments.iter().map(|segment| segment.owed.len() as u64);
            let owed: u64 = owed.sum();
            let published = truth.all_published().iter();
            let published = published.filter(|published| (from..to).contains(&published.at));
            let bytes = published.map(|published| published.first.payload.len() as u64);
            let half = from + Period::LENGTH / 2;
            let there = (0..truth.directory.len())
                .filter(|&peer| !truth.byzantine[peer] && truth.was_there(peer, half, half));
            let seconds = Period::LENGTH.as_secs() as usize;
            let census = health.during(number * seconds..(number + 1) * seconds);
            Some(Period {
                from_s: from.since(Period::begins(0)).as_secs_f64(),
                on_time_ratio: on_time(segments),
                on_time_ratio_from_3s: on_time_from_3s(segments),
                latency_ms_p99: latency(segments, owed).p99,
                upload_ratio_mean: ratio(sent[1] - sent[0], bytes.sum())
                    / there.count().max(1) as f64,
                over_bound_cluster_share: census.over_bound_cluster_share(),
                stalled_cluster_share: census.stalled_cluster_share(),
                deciding_place_ratio: census.deciding_place_ratio(),
            })
        };
        sent.filter_map(period).collect()
    }
}

/// The share on time of the segments that were cut after so many `periods`, if there are any of both.
pub(super) fn on_time_after(periods: usize, segments: &[Share]) -> Option<f64> {
    let first = segments.partition_point(|segment| segment.cut < Period::begins(periods));
    on_time(&segments[first..]).filter(|_| periods > 0)
}

fn on_time(segments: &[Share]) -> Option<f64> {
    let owed = segments.iter().flat_map(|segment| {
        let owed = segment.owed.iter();
        owed.map(|&peer| segment.arrivals.on_time.contains(peer))
    });
    let (all, on_time) = (owed.clone().count(), owed.filter(|is| *is).count());
    (all > 0).then(|| ratio(on_time as u64, all as u64))
}
