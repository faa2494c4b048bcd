//! The times at which a source's segments are cut. Timelines rest on them, so they never go back within a show.

use std::time::{Duration, Instant};

/// After the system's clock was set back, this one runs slow by one part in this many until the two agree.
const SLEW: u32 = 100;

#[derive(Default)]
pub(super) struct CutClock {
    last: Option<(Instant, Duration)>,
}

impl CutClock {
    /// The time of a cut, given the monotonic clock and the system's time since 1970.
    pub fn unix_ms(&mut self, now: Instant, system: Duration) -> u64 {
        let least = self
            .last
            .map(|(at, time)| time + (now - at) / SLEW * (SLEW - 1));
        let time = system.max(least.unwrap_or_default());
        self.last = Some((now, time));
        time.as_millis() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_back_is_made_up_slowly() {
        let (mut clock, start, s) = (CutClock::default(), Instant::now(), Duration::from_secs);
        let cuts = [(0, 100), (1, 91), (2_000, 2_090)]
            .map(|(passed, system)| clock.unix_ms(start + s(passed), s(system)));
        assert_eq!(cuts, [100_000, 100_990, 2_090_000]);
    }
}
