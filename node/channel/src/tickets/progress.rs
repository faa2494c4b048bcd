//! Whether a player of HLS keeps up: the time that its downloads take, against the time that they play.

use hamlet_tabs::hub::Players;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::{Duration, Instant},
};

/// A path is saturated if it carries less than this multiple of what is played. Pacing allows more than that.
const HEADROOM: f64 = 1.1;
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

/// The path to a player that carries no more than is played.
struct Saturated {
    bits_per_s: u64,
    is_behind: bool,
}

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

#[derive(Default)]
pub(super) struct Progress {
    /// Whether the player is on the node's own host.
    pub is_on_host: bool,
    downloads: usize,
    updated_at: Option<Instant>,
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
    pub fn begin(&mut self, now: Instant) {
        self.advance(now);
        self.downloads += 1;
    }

    pub fn count(&mut self, now: Instant, bytes: usize, plays: Duration) {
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

    pub fn end(&mut self, now: Instant) {
        self.advance(now);
        // A download can outlast the session at which it began.
        self.downloads = self.downloads.saturating_sub(1);
    }

    fn is_behind(&self) -> bool {
        self.behind >= BEHIND
    }

    fn saturated(&mut self, now: Instant) -> Option<Saturated> {
        self.advance(now);
        let is_behind = self.is_behind();
        let sums = match is_behind {
            true => self.since_behind,
            false => self.sums,
        };
        let is_saturated =
            sums.took_s >= LEAST.as_secs_f64() && sums.plays_s < HEADROOM * sums.took_s;
        is_saturated.then(|| Saturated {
            bits_per_s: (sums.bits / sums.took_s) as u64,
            is_behind,
        })
    }

    fn advance(&mut self, now: Instant) {
        let passed = now - self.updated_at.replace(now).unwrap_or(now);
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

/// How these players fare, each with its public address and planned rate; and the sum of these rates behind the uplink.
///
/// An address counts once, and keeps up if any of its players does. So does the node's LAN. Players on its own host do not count.
pub(super) fn of_all<'a>(
    now: Instant,
    players: impl Iterator<Item = (Option<IpAddr>, u64, &'a mut Progress)>,
) -> (Players, u64) {
    let mut keeps_up: BTreeMap<Option<IpAddr>, bool> = BTreeMap::new();
    let (mut all_planned, mut carried_bits_per_s, mut behind) = (0, 0, BTreeSet::new());
    for (from, planned, progress) in players.filter(|(.., it)| !it.is_on_host) {
        // After a step down, pacing holds back the segments of the former rate.
        let is_narrow = |it: &Saturated| (it.bits_per_s as f64) < HEADROOM * planned as f64;
        let path = from.and(progress.saturated(now)).filter(is_narrow);
        let planned = from.map_or(0, |_| planned);
        *keeps_up.entry(from).or_default() |= path.is_none();
        all_planned += planned;
        carried_bits_per_s += path.as_ref().map_or(planned, |it| it.bits_per_s);
        behind.extend(from.filter(|_| path.is_some_and(|it| it.is_behind)));
    }
    let keeping_up = keeps_up.values().filter(|it| **it).count();
    let players = match keeps_up.len() {
        0 => Players::Absent,
        all if 3 * keeping_up >= all => Players::KeepUp,
        all => Players::Saturated {
            addresses: all - keeping_up,
            carried_bits_per_s,
            behind: behind.len(),
        },
    };
    (players, all_planned)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A piece of 2 Mbit/s.
    const PIECE: (usize, Duration) = (25_000, Duration::from_millis(100));

    /// What a path shows after these media segments of 2 s: each with the time before its request, and that of each piece.
    fn after(segments: &[(u64, u64)]) -> Option<(u64, bool)> {
        let (mut progress, mut now) = (Progress::default(), Instant::now());
        for &(idle_ms, piece_ms) in segments {
            now += Duration::from_millis(idle_ms);
            progress.begin(now);
            for _ in 0..20 {
                now += Duration::from_millis(piece_ms);
                progress.count(now, PIECE.0, PIECE.1);
            }
            progress.end(now);
        }
        let path = progress.saturated(now)?;
        Some(((path.bits_per_s + 500) / 1000, path.is_behind))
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
    fn a_third_of_the_addresses_keep_up_for_all() {
        let (begun, lan, host) = (Instant::now(), 0, 255);
        let now = begun + LEAST;
        let saturated = |addresses, carried_bits_per_s| Players::Saturated {
            addresses,
            carried_bits_per_s,
            behind: 0,
        };
        for (slow, fast, expected) in [
            (&[1][..], &[][..], (saturated(1, 8), 10)),
            (&[1], &[host], (saturated(1, 8), 10)),
            (&[host], &[], (Players::Absent, 0)),
            (&[1], &[lan], (Players::KeepUp, 10)),
            (&[lan], &[], (Players::KeepUp, 0)),
            (&[1, 2], &[3], (Players::KeepUp, 30)),
            (&[1, 1, 1, 1], &[2], (Players::KeepUp, 50)),
            (&[1], &[1], (Players::KeepUp, 20)),
            (&[1, 2, 3], &[4], (saturated(3, 34), 40)),
        ] {
            let player = |(index, &at): (usize, &u8)| {
                let mut progress = Progress {
                    is_on_host: at == host,
                    ..Progress::default()
                };
                progress.begin(begun);
                progress.count(now, 1, LEAST * if index < slow.len() { 1 } else { 2 });
                ((at != lan).then(|| [203, 0, 113, at].into()), progress)
            };
            let mut players: Vec<_> = slow.iter().chain(fast).enumerate().map(player).collect();
            let players = players.iter_mut().map(|(from, it)| (*from, 10, it));
            assert_eq!(of_all(now, players), expected, "{slow:?} beside {fast:?}");
        }
    }

    #[test]
    fn an_address_keeps_up_if_any_of_its_players_does_and_is_behind_if_any_is() {
        let begun = Instant::now();
        let of_one_address = |plays_ms: [u64; 2]| {
            let mut players = plays_ms.map(|ms| {
                let mut progress = Progress::default();
                // The first of two parallel downloads ends at once.
                (0..2).for_each(|_| progress.begin(begun));
                progress.end(begun);
                for second in 1..=4 {
                    progress.count(begun + second * LEAST, 0, Duration::from_millis(ms));
                }
                progress
            });
            let from = Some([203, 0, 113, 1].into());
            of_all(
                begun + 4 * LEAST,
                players.iter_mut().map(|it| (from, 10, it)),
            )
            .0
        };
        assert_eq!(of_one_address([2000, 100]), Players::KeepUp);
        for plays_ms in [[100, 1000], [100, 100]] {
            let players = of_one_address(plays_ms);
            assert!(matches!(players, Players::Saturated { behind: 1, .. }));
        }
    }

    #[test]
    fn a_path_that_carries_the_present_rate_keeps_up_whatever_it_still_fetches() {
        let (mut progress, begun) = (Progress::default(), Instant::now());
        progress.begin(begun);
        progress.count(begun + LEAST, 150, LEAST / 2);
        let keeps_up = [1000, 1100].map(|planned| {
            let player = (Some([203, 0, 113, 1].into()), planned, &mut progress);
            of_all(begun + LEAST, [player].into_iter()).0 == Players::KeepUp
        });
        assert_eq!(keeps_up, [true, false]);
    }

    #[test]
    fn neither_a_slow_start_nor_a_pause_is_a_saturated_path() {
        let (mut progress, begun) = (Progress::default(), Instant::now());
        progress.begin(begun);
        let seen = [500, 1500, 2500, 9000].map(|ms| {
            let path = progress.saturated(begun + Duration::from_millis(ms));
            path.map(|it| it.is_behind)
        });
        assert_eq!(seen, [None, Some(false), None, None]);
    }

    #[test]
    fn only_a_slow_path_may_be_blocked_for_longer() {
        for (plays, expected) in [(PIECE.1, [true, false]), (2 * LEAST, [false; 2])] {
            let (mut progress, begun) = (Progress::default(), Instant::now());
            progress.begin(begun);
            progress.count(begun + LEAST.mul_f64(1.5), PIECE.0, plays);
            let seen = [5, 8].map(|seconds| progress.saturated(begun + seconds * LEAST).is_some());
            assert_eq!(seen, expected);
        }
    }
}
