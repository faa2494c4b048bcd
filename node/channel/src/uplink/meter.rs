//! Smoothed rates, in bits per second.

use std::time::{Duration, Instant};

/// Rates are those of about this time.
const SMOOTHING: Duration = Duration::from_secs(3);
/// Players lag if they get less than this percentage of what is planned for them, which is the stream's recent peak.
const LAG_PERCENT: u64 = 75;

/// The rate of a count of bytes.
#[derive(Default)]
pub(super) struct Meter {
    last: Option<(Instant, u64)>,
    bits_per_s: u64,
}

impl Meter {
    pub fn take(&mut self, now: Instant, bytes: u64) -> u64 {
        if let Some((at, before)) = self.last.replace((now, bytes)) {
            let bits = 8 * bytes.saturating_sub(before) + self.bits_per_s * SMOOTHING.as_secs();
            self.bits_per_s = (bits as f64 / (now - at + SMOOTHING).as_secs_f64()) as u64;
        }
        self.bits_per_s
    }
}

/// What players should have got. It is smoothed like what they get, or else every new player would seem to lag.
#[derive(Default)]
pub(super) struct Expected(Meter);

impl Expected {
    /// Whether players lag, by the rate that is planned for them now and the one that a [`Meter`] shows.
    pub fn players_lag(&mut self, now: Instant, planned: u64, metered: u64) -> bool {
        let (at, bytes) = self.0.last.unwrap_or((now, 0));
        let more = (planned / 8) as f64 * (now - at).as_secs_f64();
        let expected = self.0.take(now, bytes + more as u64).min(planned);
        metered < expected / 100 * LAG_PERCENT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STREAM: u64 = 2_500_000;

    /// The first tick of half a second at which players lag, behind an uplink that carries so many streams.
    fn lags_from(streams: u64, players: impl Fn(u32) -> u64) -> Option<u32> {
        let (mut meter, mut expected) = (Meter::default(), Expected::default());
        let (start, mut bytes) = (Instant::now(), 0);
        (0..60).find(|&tick| {
            let now = start + Duration::from_millis(500) * tick;
            bytes += players(tick).min(streams) * STREAM / 16;
            expected.players_lag(now, players(tick) * STREAM, meter.take(now, bytes))
        })
    }

    #[test]
    fn players_that_come_do_not_lag_until_the_uplink_is_full() {
        let one_each_tick = |tick| u64::from(tick).min(20);
        assert_eq!(lags_from(20, one_each_tick), None);
        assert!(matches!(lags_from(4, one_each_tick), Some(5..=8)));
    }
}
