//! The capacity that a node assumes by its peer's speed test. That test shows the receivers' downlinks if these are slower, so its
//! result is no limit. Rates are in bits per second.
//!
//! * **probing**: somebody waits, or gets a lower rate → the capacity grows. It does so slowly if all play, if that may harm peers,
//!   or if it has failed before.
//! * **failure**: peers see a queue, or players get less than the stream → the capacity is what was carried, and the next probe
//!   waits twice as long as this one did.
//! * **expiry**: neither the peer nor a probe has confirmed it for a quarter of an hour → it is unknown, and limits nothing.

use std::time::{Duration, Instant};

/// The speed test cannot tell faster uplinks apart.
const FAST: u64 = 50_000_000;
/// The peer has the uplink to itself while viewers take less than one part in this many.
const ALONE: u64 = 20;
/// The time in which probing doubles the capacity: about that between two requests of a refused player, or several times the
/// time that a failure takes to show.
const FAST_DOUBLING: Duration = Duration::from_secs(2);
const SLOW_DOUBLING: Duration = Duration::from_secs(30);
/// Players fetch in bursts, so only a lag of this length is a failure.
const LAG: Duration = Duration::from_secs(5);
/// A probe has succeeded if it has not failed this long after it last grew.
const TRIAL: Duration = Duration::from_secs(20);
/// The rest after a first failure. It stays below the expiry, so that an estimate that is needed is also confirmed.
const REST: Duration = Duration::from_secs(30);
const LONGEST_REST: Duration = Duration::from_secs(480);
const EXPIRY: Duration = Duration::from_secs(900);

/// What is known of the uplink at one time.
#[derive(Clone, Copy, Default)]
pub(super) struct Signs {
    /// The peer's estimate, and the rate at which its connections are congested.
    pub estimate: Option<u64>,
    pub congested: Option<u64>,
    pub has_peers: bool,
    pub to_peers: u64,
    pub to_viewers: u64,
    /// Whether viewers need more upload, whether all play without it, and whether players get less than the stream.
    pub is_needed: bool,
    pub may_wait: bool,
    pub players_lag: bool,
}

struct Probe {
    capacity: f64,
    begun: Instant,
    grown_at: Instant,
    lags_since: Option<Instant>,
}

struct Estimate {
    capacity: u64,
    confirmed_at: Instant,
    /// How long it rests after that.
    rest: Duration,
    probe: Option<Probe>,
}

#[derive(Default)]
pub(super) struct Assumed {
    /// The peer's estimate when it last had the uplink to itself.
    alone: Option<u64>,
    estimate: Option<Estimate>,
    updated_at: Option<Instant>,
}

impl Assumed {
    /// The capacity; `None` without a known limit.
    pub fn capacity(&self, signs: &Signs) -> Option<u64> {
        let assumed = self.estimate.as_ref().map(Estimate::with_probe);
        assumed.into_iter().chain(signs.by_queue()).min()
    }

    /// Takes the next signs. If a probe has failed, it returns when that began.
    pub fn update(&mut self, now: Instant, signs: &Signs) -> Option<Instant> {
        let passed = now - self.updated_at.replace(now).unwrap_or(now);
        if let Some(alone) = signs.estimate.filter(|it| ALONE * signs.to_viewers < *it)
            && self.alone.replace(alone) != Some(alone)
        {
            self.estimate = (alone < FAST).then_some(Estimate {
                capacity: alone,
                confirmed_at: now,
                rest: Duration::ZERO,
                probe: None,
            });
        }
        self.estimate
            .take_if(|it| it.probe.is_none() && it.confirmed_at + EXPIRY <= now);
        self.estimate.as_mut()?.advance(now, passed, signs)
    }
}

impl Signs {
    /// The capacity by the queue that the peer sees. It measures what viewers leave, and outlasts the peers that have shown it.
    fn by_queue(&self) -> Option<u64> {
        (self.congested.filter(|_| self.has_peers)).map(|it| it + self.to_viewers)
    }
}

impl Estimate {
    fn with_probe(&self) -> u64 {
        let probed = self.probe.as_ref().map(|it| it.capacity as u64);
        probed.unwrap_or(self.capacity)
    }

    fn advance(&mut self, now: Instant, passed: Duration, signs: &Signs) -> Option<Instant> {
        let is_congested = signs.by_queue().is_some_and(|it| it < self.with_probe());
        if signs.is_needed && !is_congested && self.confirmed_at + self.rest <= now {
            self.probe.get_or_insert(Probe {
                capacity: self.capacity as f64,
                begun: now,
                grown_at: now,
                lags_since: None,
            });
        }
        let probe = self.probe.as_mut()?;
        probe.lags_since = (probe.lags_since.or(Some(now))).filter(|_| signs.players_lag);
        if is_congested || probe.lags_since.is_some_and(|at| at + LAG <= now) {
            let carried = (signs.to_peers + signs.to_viewers).min(probe.capacity as u64);
            self.capacity = self.capacity.max(carried);
            self.rest = (2 * self.rest).clamp(REST, LONGEST_REST);
            self.confirmed_at = now;
            return self.probe.take().map(|it| it.begun);
        }
        if signs.is_needed && !signs.players_lag {
            let doubling = match signs.may_wait || signs.has_peers || !self.rest.is_zero() {
                true => SLOW_DOUBLING,
                false => FAST_DOUBLING,
            };
            probe.capacity *= passed.min(doubling).div_duration_f64(doubling).exp2();
            probe.grown_at = now;
        } else if probe.grown_at + TRIAL <= now && !signs.players_lag {
            (self.capacity, self.confirmed_at) = (probe.capacity as u64, now);
            (self.rest, self.probe) = (Duration::ZERO, None);
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MBIT: u64 = 1_000_000;
    const STREAM: u64 = 5 * MBIT / 2;
    const TICK: Duration = Duration::from_millis(500);

    /// Players behind an uplink, whose speed test has shown 8 Mbit/s.
    struct Show {
        assumed: Assumed,
        now: Instant,
        signs: Signs,
        uplink: u64,
        /// When each player was admitted.
        admitted: Vec<Instant>,
    }

    impl Show {
        fn new(uplink: u64) -> Show {
            let mut show = Show {
                assumed: Assumed::default(),
                now: Instant::now(),
                signs: Signs {
                    estimate: Some(8 * MBIT),
                    ..Signs::default()
                },
                uplink,
                admitted: Vec::new(),
            };
            show.run(0, 1);
            show
        }

        /// Returns for how many seconds the uplink was overloaded.
        fn run(&mut self, players: u64, seconds: u64) -> u64 {
            let mut overloaded = 0;
            for _ in 0..2 * seconds {
                self.now += TICK;
                let failed = self.assumed.update(self.now, &self.signs);
                let capacity = self.assumed.capacity(&self.signs);
                let fit = capacity.map_or(players, |it| players.min(it / STREAM)) as usize;
                while self.admitted.len() > fit
                    && failed.is_some_and(|begun| self.admitted.last() >= Some(&begun))
                {
                    self.admitted.pop();
                }
                self.admitted.resize(self.admitted.len().max(fit), self.now);
                let planned = self.admitted.len() as u64 * STREAM;
                self.signs.to_viewers = planned.min(self.uplink);
                self.signs.is_needed = (self.admitted.len() as u64) < players;
                self.signs.players_lag = planned > self.uplink;
                overloaded += u64::from(self.signs.players_lag);
            }
            overloaded / 2
        }
    }

    #[test]
    fn a_low_estimate_gives_way_to_players_that_wait() {
        for (has_peers, seconds) in [(false, 7), (true, 85)] {
            let mut show = Show::new(500 * MBIT);
            show.signs.has_peers = has_peers;
            show.run(3, 60);
            assert_eq!(show.assumed.capacity(&show.signs), Some(8 * MBIT));
            show.run(20, seconds / 2);
            assert!(show.admitted.len() < 20);
            show.run(20, seconds - seconds / 2);
            assert_eq!(show.admitted.len(), 20);
        }
    }

    #[test]
    fn a_true_estimate_is_probed_ever_more_rarely_and_the_first_players_keep_their_sessions() {
        let mut show = Show::new(8 * MBIT);
        show.run(3, 10);
        let first = show.admitted.clone();
        assert!(show.run(20, 600) <= 30);
        assert!(show.run(20, 3600) <= 45);
        assert_eq!(show.admitted, first);
    }

    #[test]
    fn an_estimate_that_nothing_confirms_expires_until_the_peer_has_another() {
        let mut show = Show::new(500 * MBIT);
        show.run(0, 890);
        assert_eq!(show.assumed.capacity(&show.signs), Some(8 * MBIT));
        show.run(0, 20);
        assert_eq!(show.assumed.capacity(&show.signs), None);
        show.signs.estimate = Some(9 * MBIT);
        show.run(0, 1);
        assert_eq!(show.assumed.capacity(&show.signs), Some(9 * MBIT));
    }

    #[test]
    fn a_queue_ends_a_probe_only_while_there_are_peers_to_see_it() {
        let mut show = Show::new(500 * MBIT);
        show.run(20, 3);
        assert!(show.admitted.len() > 3);
        show.signs.congested = Some(0);
        show.signs.to_viewers = 8 * MBIT;
        assert!(show.assumed.update(show.now, &show.signs).is_none());
        show.signs.has_peers = true;
        assert!(show.assumed.update(show.now, &show.signs).is_some());
        show.signs.congested = None;
        assert_eq!(show.assumed.capacity(&show.signs), Some(8 * MBIT));
    }

    #[test]
    fn what_viewers_take_neither_raises_nor_lowers_the_capacity() {
        let mut assumed = Assumed::default();
        let mut capacity = |estimate: u64, congested: Option<u64>, viewers: u64| {
            let signs = Signs {
                estimate: Some(estimate * MBIT),
                congested: congested.map(|it| it * MBIT),
                has_peers: true,
                to_viewers: viewers * MBIT,
                ..Signs::default()
            };
            assumed.update(Instant::now(), &signs);
            assumed.capacity(&signs).map(|it| it / MBIT)
        };
        assert_eq!(capacity(80, None, 0), None);
        assert_eq!(capacity(20, None, 0), Some(20));
        assert_eq!(capacity(20, Some(19), 6), Some(20));
        assert_eq!(capacity(15, Some(14), 6), Some(20));
        assert_eq!(capacity(7, Some(6), 6), Some(12));
    }
}
