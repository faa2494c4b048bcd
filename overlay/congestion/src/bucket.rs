//! The token bucket that holds a peer to a rate.

use std::time::Duration;

/// How much may be sent at once after a pause, as time at the full rate.
const BURST: Duration = Duration::from_millis(100);
/// The same at the measured rate of the uplink, where a burst waits in the modem.
const PACED_BURST: Duration = Duration::from_millis(10);

/// A sender waits until the bucket is not in debt, and then takes what it sends, even into debt. So a frame larger than the bucket
/// passes, and the long-run rate holds. Times count from any moment.
#[derive(Debug)]
#[non_exhaustive]
pub struct TokenBucket {
    limit: u64,
    bytes_per_s: f64,
    burst: f64,
    /// Negative when in debt.
    bytes: f64,
    at: Duration,
}

impl TokenBucket {
    /// A full bucket with a limit in bits per second.
    pub fn new(limit: u64) -> TokenBucket {
        let bytes_per_s = (limit as f64 / 8.0).max(1.0);
        let burst = bytes_per_s * BURST.as_secs_f64();
        TokenBucket {
            limit,
            bytes_per_s,
            burst,
            bytes: burst,
            at: Duration::ZERO,
        }
    }

    /// Keeps under the measured rate of the uplink as well. Returns the rate that holds now.
    pub fn pace(&mut self, measured: Option<u64>, now: Duration) -> u64 {
        let (rate, burst) = match measured {
            Some(rate) if rate < self.limit => (rate, PACED_BURST),
            _ => (self.limit, BURST),
        };
        self.spend(0, now);
        self.bytes_per_s = (rate as f64 / 8.0).max(1.0);
        self.burst = self.bytes_per_s * burst.as_secs_f64();
        rate
    }

    /// How long a sender has still to wait. Repairs wait until the bucket is half full, so they get nothing while live data needs all.
    pub fn wait(&mut self, is_repair: bool, now: Duration) -> Duration {
        self.spend(0, now);
        let wanted = if is_repair { self.burst / 2.0 } else { 0.0 };
        match wanted - self.bytes {
            missing if missing > 0.0 => {
                // A little longer, so that rounding does not make anybody come back for nothing.
                Duration::from_secs_f64(missing / self.bytes_per_s) + Duration::from_micros(100)
            }
            _ => Duration::ZERO,
        }
    }

    /// Takes what is sent out of the bucket.
    pub fn spend(&mut self, bytes: usize, now: Duration) {
        let grown = now.saturating_sub(self.at).as_secs_f64() * self.bytes_per_s;
        self.bytes = (self.bytes + grown).min(self.burst) - bytes as f64;
        self.at = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_long_run_rate_holds() {
        let start = Duration::ZERO;
        let mut now = start;
        let mut level = TokenBucket::new(800_000);
        for _ in 0..100 {
            now += level.wait(false, now);
            level.spend(10_000, now);
        }
        // A million bytes at 100,000 a second, less the burst and the last one's debt.
        let took = (now - start).as_secs_f64();
        assert!((9.75..10.0).contains(&took), "{took}");
    }

    #[test]
    fn repairs_wait_while_live_data_takes_all() {
        let start = Duration::ZERO;
        let mut now = start;
        let mut level = TokenBucket::new(800_000);
        level.spend(10_000, now);
        for _ in 0..50 {
            assert!(!level.wait(true, now).is_zero());
            now += level.wait(false, now);
            level.spend(1_000, now);
        }
        now += Duration::from_millis(60);
        assert!(level.wait(true, now).is_zero());
    }

    #[test]
    fn a_long_pause_saves_up_no_more_than_a_burst() {
        let start = Duration::ZERO;
        let mut level = TokenBucket::new(800_000);
        let later = start + Duration::from_secs(60);
        level.spend(10_001, later);
        assert!(!level.wait(false, later).is_zero());
    }
}
