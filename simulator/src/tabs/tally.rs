//! What is measured of an audience.

use super::{Audience, Figures};
use hamlet_overlay::base::time::Duration;

/// A segment is on time if it is played this long after its cut at most. The second limit is that of large audiences.
pub(super) const DEADLINE: Duration = Duration::from_millis(1500);
pub(super) const LATE_DEADLINE: Duration = Duration::from_secs(3);
/// How often queues and the node's upload are sampled: out of step with segments.
pub(super) const SAMPLE_EVERY: Duration = Duration::from_millis(1010);

/// What some tabs have got.
#[derive(Default)]
pub(super) struct Delivery {
    /// The segments that were cut while they watched or waited, and the latency and rate of those that they could show.
    pub owed: u64,
    pub shown: Vec<(Duration, u64)>,
}

impl Delivery {
    fn within(&self, limit: Duration) -> Option<f64> {
        let count = self.shown.iter().filter(|it| it.0 <= limit).count();
        (self.owed > 0).then(|| count as f64 / self.owed as f64)
    }

    fn mean_bits_per_s(&self) -> Option<u64> {
        let sum: u64 = self.shown.iter().map(|it| it.1).sum();
        (self.owed > 0).then(|| sum / self.shown.len().max(1) as u64)
    }
}

#[derive(Default)]
pub(super) struct Tally {
    fast: Delivery,
    slow: Delivery,
    rates: Vec<(f64, u64)>,
    /// The shards of such segments that the node has sent, and those that the tabs have played.
    pub shards_from_node: u64,
    pub shards_played: u64,
    /// The turns of HLS players, and those in which they played.
    pub player_turns: [u64; 2],
    pub first_frames: Vec<Duration>,
    pub queues: Vec<Duration>,
    /// What the nodes had sent at each sample, and what had come through the office's line.
    pub sent_bytes: Vec<u64>,
    pub office_bytes: Vec<u64>,
}

impl Tally {
    /// That of the tabs with slow downlinks, or of the others.
    pub fn of(&mut self, is_slow: bool) -> &mut Delivery {
        if is_slow {
            &mut self.slow
        } else {
            &mut self.fast
        }
    }

    /// A segment has this rate, so long after the beginning of the measurement.
    pub fn note_rate(&mut self, after: Duration, bits_per_s: u64) {
        if self.rates.last().is_none_or(|it| it.1 != bits_per_s) {
            self.rates.push((after.as_secs_f64(), bits_per_s));
        }
    }

    pub fn figures(mut self, audience: &Audience) -> Figures {
        let all = Delivery {
            owed: self.fast.owed + self.slow.owed,
            shown: [&self.fast.shown[..], &self.slow.shown].concat(),
        };
        let mut latencies: Vec<Duration> = all.shown.iter().map(|it| it.0).collect();
        for all in [&mut latencies, &mut self.queues, &mut self.first_frames] {
            all.sort_unstable();
        }
        let percentile_ms = |all: &[Duration], percent: usize| {
            all.get(all.len() * percent / 100)
                .map_or(0, |it| it.as_millis() as u64)
        };
        let stream_bytes = audience.bits_per_s as f64 / 8.0 * SAMPLE_EVERY.as_secs_f64();
        let streams = |sums: &[u64], hosts: usize| -> Vec<f64> {
            let each = sums
                .windows(2)
                .map(|two| (two[1] - two[0]) as f64 / stream_bytes / hosts as f64);
            each.collect()
        };
        let mean = |all: &[f64]| all.iter().sum::<f64>() / all.len().max(1) as f64;
        let uploads = streams(&self.sent_bytes, audience.nodes.max(1));
        Figures {
            seed: audience.seed,
            from_peers_ratio: (1.0
                - self.shards_from_node as f64 / self.shards_played.max(1) as f64)
                .max(0.0),
            on_time_ratio: all.within(DEADLINE).unwrap_or_default(),
            within_3_s_ratio: all.within(LATE_DEADLINE).unwrap_or_default(),
            played_bits_per_s_mean: all.mean_bits_per_s().unwrap_or_default(),
            slow_within_3_s_ratio: self.slow.within(LATE_DEADLINE),
            slow_bits_per_s_mean: self.slow.mean_bits_per_s(),
            fast_within_3_s_ratio: self.fast.within(LATE_DEADLINE),
            fast_bits_per_s_mean: self.fast.mean_bits_per_s(),
            players_playing_ratio: (audience.players > 0)
                .then(|| self.player_turns[1] as f64 / self.player_turns[0].max(1) as f64),
            rate_changes: self.rates.len().saturating_sub(1),
            rates: self.rates,
            latency_p50_ms: percentile_ms(&latencies, 50),
            latency_p99_ms: percentile_ms(&latencies, 99),
            first_frame_p95_ms: (!self.first_frames.is_empty())
                .then(|| percentile_ms(&self.first_frames, 95)),
            node_upload_streams: mean(&uploads),
            node_peak_streams: uploads.iter().copied().fold(0.0, f64::max),
            uplink_queue_p99_ms: percentile_ms(&self.queues, 99),
            office_download_streams: (audience.office > 0)
                .then(|| mean(&streams(&self.office_bytes, 1))),
        }
    }
}
