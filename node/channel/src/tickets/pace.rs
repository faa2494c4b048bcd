//! Keeps all players together within an upload limit. Each by itself may fetch faster than it plays, to fill its buffer.

use std::time::{Duration, Instant};

/// Upload that was left unused counts for this long, which makes up for the round trips between downloads.
const SAVED: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct CommonPace {
    /// `None` without a limit.
    pub bits_per_s: Option<u64>,
    taken_until: Option<Instant>,
}

impl CommonPace {
    /// Until when these bytes have to wait, if at all.
    pub fn take(&mut self, bytes: usize, now: Instant) -> Option<Instant> {
        let bits_per_s = self.bits_per_s.filter(|it| *it > 0)?;
        let earliest = now.checked_sub(SAVED).unwrap_or(now);
        let due = self.taken_until.map_or(earliest, |it| it.max(earliest));
        let takes = Duration::from_micros(8_000_000 * bytes as u64 / bits_per_s);
        self.taken_until = Some(due + takes.min(SAVED));
        (due > now).then_some(due)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_gets_one_second_ahead_of_the_limit_however_long_the_pause_before() {
        let (mut pace, begun) = (CommonPace::default(), Instant::now() + SAVED);
        assert_eq!([pace.take(1000, begun), pace.take(1000, begun)], [None; 2]);
        pace.bits_per_s = Some(16_000);
        for now in [begun, begun + 60 * SAVED] {
            let waits_ms = [(); 5].map(|()| pace.take(1000, now).map(|it| (it - now).as_millis()));
            assert_eq!(waits_ms, [None, None, None, Some(500), Some(1000)]);
        }
    }
}
