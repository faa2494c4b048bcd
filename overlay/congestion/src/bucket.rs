//! The token bucket that holds a peer to a rate.

use std::time::Duration;

/// How much may be sent at once after a pause, as time at the full rate.
const BURST: Duration = Duration::from_millis(100);
/// The same at the measured rate of the uplink, where a burst waits in the modem.
const PACED_BURST: Duration = Duration::from_millis(10);

/// A sender waits until the bucket is not in debt, and then takes what it sends, even into debt. So a frame larger than the bucket
/// passes, and the long-run rate holds. A sender that returns late, because it lacked the processor, keeps up to 100 ms of what it
/// could have sent meanwhile. Times count from any moment.
#[derive(Debug)]
pub struct TokenBucket {
    limit: u64,
    bytes_per_s: f64,
    burst: f64,
    /// Negative when in debt.
    bytes: f64,
    at: Duration,
    /// When the first sender that waits is to return.
    due: Option<Duration>,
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
            due: None,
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
                let wait = Duration::from_secs_f64(missing / self.bytes_per_s)
                    + Duration::from_micros(100);
                self.due = self.due.into_iter().chain([now + wait]).min();
                wait
            }
            _ => Duration::ZERO,
        }
    }

    /// Takes what is sent out of the bucket.
    pub fn spend(&mut self, bytes: usize, now: Duration) {
        let grown = now.saturating_sub(self.at).as_secs_f64() * self.bytes_per_s;
        let late = self
            .due
            .take_if(|due| *due <= now)
            .map_or(Duration::ZERO, |due| BURST.min(now - due));
        let most = self.burst.max(late.as_secs_f64() * self.bytes_per_s);
        let kept = self.bytes.min(BURST.as_secs_f64() * self.bytes_per_s);
        self.bytes = (self.bytes + grown).min(most).max(kept) - bytes as f64;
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
    fn a_sender_that_runs_half_of_the_time_keeps_its_rate() {
        let (mut now, mut sent) = (Duration::ZERO, 0);
        let mut level = TokenBucket::new(u64::MAX);
        level.pace(Some(8_000_000), now);
        while now.as_secs() < 10 {
            match level.wait(false, now) {
                Duration::ZERO => {
                    level.spend(10_000, now);
                    sent += 10_000;
                }
                wait => now += wait,
            }
            if now.as_millis() % 200 >= 100 {
                now = Duration::from_millis(now.as_millis().next_multiple_of(200) as u64);
            }
        }
        assert!((9_700_000..10_200_000).contains(&sent), "{sent}");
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
