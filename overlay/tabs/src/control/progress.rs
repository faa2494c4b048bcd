//! Whether a player of HLS keeps up: the time that its downloads take, against the time that they play.

use super::path::{PLAYER_HEADROOM, Reading};
use hamlet_overlay::base::time::{Duration, Time};

/// A player is about to stall once it has fallen this far behind. One that only reads late loses less: a media segment at most.
const BEHIND: Duration = Duration::from_millis(2500);
/// No more is remembered, so that it soon counts as having caught up.
const MOST_BEHIND: Duration = Duration::from_secs(3);
/// A player that reads nothing of a download for this long has paused, which says nothing of its path.
const PAUSE: Duration = Duration::from_secs(2);
/// The same for one that was already falling behind, since heavy loss blocks a connection for seconds.
const PAUSE_IF_SLOW: Duration = Duration::from_secs(6);
/// Rates are those of about this much time of downloading, and of that much at least.
const SMOOTHING: Duration = Duration::from_secs(2);
const LEAST: Duration = Duration::from_secs(1);

/// Fading sums over the time in which any download of a player runs.
#[derive(Clone, Copy, Default)]
struct Sums {
    took_s: f64,
    plays_s: f64,
    bits: f64,
}

impl Sums {
    fn after(self, passed: Duration) -> Sums {
        let kept = (-passed.div_duration_f64(SMOOTHING)).exp();
        Sums {
            took_s: kept * self.took_s + passed.as_secs_f64(),
            plays_s: kept * self.plays_s,
            bits: kept * self.bits,
        }
    }
}

/// The downloads of one player.
#[derive(Default)]
pub struct Progress {
    downloads: usize,
    updated_at: Option<Time>,
    /// For how long they have been blocked.
    blocked: Duration,
    behind: Duration,
    /// Whether it was behind when it last read.
    was_slow: bool,
    sums: Sums,
    /// The same since it began to fall behind. Fast downloads before that would hide a slow path for seconds.
    since_behind: Sums,
}

impl Progress {
    /// A download begins.
    pub fn begin(&mut self, now: Time) {
        self.advance(now);
        self.downloads += 1;
    }

    /// It has taken these bytes, which play for this long.
    pub fn count(&mut self, now: Time, bytes: usize, plays: Duration) {
        self.advance(now);
        self.blocked = Duration::ZERO;
        for sums in [&mut self.sums, &mut self.since_behind] {
            sums.plays_s += plays.as_secs_f64();
            sums.bits += 8.0 * bytes as f64;
        }
        self.behind = self.behind.saturating_sub(plays);
        self.was_slow = self.behind >= LEAST;
        if self.behind.is_zero() {
            self.since_behind = Sums::default();
        }
    }

    /// A download has ended.
    pub fn end(&mut self, now: Time) {
        self.advance(now);
        // A download can outlast the session at which it began.
        self.downloads = self.downloads.saturating_sub(1);
    }

    /// The state of its path, for which this rate is planned.
    pub fn read(&mut self, now: Time, bits_per_s: u64) -> Reading {
        self.advance(now);
        let is_behind = self.behind >= BEHIND;
        let sums = if is_behind {
            self.since_behind
        } else {
            self.sums
        };
        // After a step down, pacing holds back the segments of the former rate.
        let is_saturated = sums.took_s >= LEAST.as_secs_f64()
            && sums.plays_s.max(sums.bits / bits_per_s as f64) < PLAYER_HEADROOM * sums.took_s;
        Reading {
            queue: Duration::ZERO,
            lags: is_saturated && is_behind,
            is_saturated,
            is_fluent: !is_saturated,
            bytes_per_s: if is_saturated {
                sums.bits / sums.took_s
            } else {
                bits_per_s as f64
            } / 8.0,
            fetches: (sums.took_s >= LEAST.as_secs_f64()).then(|| sums.bits / sums.took_s / 8.0),
        }
    }

    fn advance(&mut self, now: Time) {
        let passed = now.since(self.updated_at.replace(now).unwrap_or(now));
        if self.downloads == 0 {
            return;
        }
        self.blocked += passed;
        let pause = if self.was_slow { PAUSE_IF_SLOW } else { PAUSE };
        (self.behind, self.sums, self.since_behind) = match self.blocked < pause {
            true => (
                MOST_BEHIND.min(self.behind + passed),
                self.sums.after(passed),
                self.since_behind.after(passed),
            ),
            false => Default::default(),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A piece of 2 Mbit/s.
    const PIECE: (usize, Duration) = (25_000, Duration::from_millis(100));

    /// What a path shows after these media segments of 2 s: each with the time before its request, and that of each piece.
    fn after(segments: &[(u64, u64)]) -> Option<(u64, bool)> {
        let (mut progress, mut now) = (Progress::default(), Time::ZERO);
        for &(idle_ms, piece_ms) in segments {
            now += Duration::from_millis(idle_ms);
            progress.begin(now);
            for _ in 0..20 {
                now += Duration::from_millis(piece_ms);
                progress.count(now, PIECE.0, PIECE.1);
            }
            progress.end(now);
        }
        let path = progress.read(now, u64::MAX);
        path.is_saturated
            .then_some(((path.bytes_per_s / 125.0).round() as u64, path.lags))
    }

    #[test]
    fn only_the_time_of_downloads_counts() {
        let (fast, paced, tight, slow) = ((1800, 10), (340, 83), (0, 100), (50, 200));
        assert_eq!(after(&[fast; 9]), None);
        assert_eq!(after(&[paced; 9]), None);
        assert_eq!(after(&[tight; 9]), Some((2000, false)));
        assert_eq!(after(&[slow]), Some((1000, false)));
        assert_eq!(after(&[slow, slow]), Some((1000, true)));
        let fallen = [&[fast; 9][..], &[(0, 250)]].concat();
        assert_eq!(after(&fallen), Some((800, true)));
        let narrowed = [&[fast; 9][..], &[tight; 20]].concat();
        assert_eq!(after(&narrowed), Some((2000, false)));
        assert!(matches!(
            after(&[slow, slow, slow, (0, 60), tight, tight, tight]),
            Some((_, false))
        ));
    }

    #[test]
    fn a_path_that_carries_the_present_rate_keeps_up_whatever_it_still_fetches() {
        let (mut progress, begun) = (Progress::default(), Time::ZERO);
        progress.begin(begun);
        progress.count(begun + LEAST, 150, LEAST / 2);
        let keeps_up =
            [1000, 1100].map(|planned| !progress.read(begun + LEAST, planned).is_saturated);
        assert_eq!(keeps_up, [true, false]);
    }

    #[test]
    fn neither_a_slow_start_nor_a_pause_is_a_saturated_path() {
        let (mut progress, begun) = (Progress::default(), Time::ZERO);
        progress.begin(begun);
        let seen = [500, 1500, 2500, 9000].map(|ms| {
            let path = progress.read(begun + Duration::from_millis(ms), u64::MAX);
            path.is_saturated.then_some(path.lags)
        });
        assert_eq!(seen, [None, Some(false), None, None]);
    }

    #[test]
    fn only_a_slow_path_may_be_blocked_for_longer() {
        for (plays, expected) in [(PIECE.1, [true, false]), (2 * LEAST, [false; 2])] {
            let (mut progress, begun) = (Progress::default(), Time::ZERO);
            progress.begin(begun);
            progress.count(begun + LEAST.mul_f64(1.5), PIECE.0, plays);
            let seen = [5, 8].map(|seconds| {
                progress
                    .read(begun + seconds * LEAST, u64::MAX)
                    .is_saturated
            });
            assert_eq!(seen, expected);
        }
    }
}
