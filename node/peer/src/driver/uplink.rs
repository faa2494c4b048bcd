//! Whether the uplink is too slow for the peer's own stream.

use hamlet_congestion::COPIES;
use hamlet_overlay::io::Class;
use hamlet_transport::counters::TransportReport;
use std::time::Duration;

/// How often the counters are read.
pub(super) const SAMPLE_EVERY: Duration = Duration::from_secs(1);
/// After this many short samples in a row the uplink is too slow. Frames for a peer that vanished are dropped too, but
/// only until the idle timeout of 5 s.
const LASTING: u32 = 6;

/// The state of the uplink. All rates are in bits per second.
#[derive(Default)]
pub struct Uplink {
    /// Its rate, if the transport has found that it limits the upload.
    pub measured: Option<u64>,
    /// The bytes that were sent and the shards that were dropped up to the last sample.
    last: (u64, u64),
    /// How many samples in a row were short, and what the uplink carried in them, smoothed.
    short: u32,
    carries: u64,
}

impl Uplink {
    /// Takes the next sample, at a peer with this upload limit whose own stream has this rate.
    pub fn sample(&mut self, report: &TransportReport, limit: Option<u64>, stream: u64) {
        let dropped = report.dropped_frames.get(&Class::Live).copied();
        let now = (report.sent_bytes_total(), dropped.unwrap_or(0));
        let last = std::mem::replace(&mut self.last, now);
        let sent = 8 * (now.0 - last.0) / SAMPLE_EVERY.as_secs();
        // TCP connections are not measured. Drops for some slow viewers leave a whole stream to the others.
        let by_drops = (now.1 > last.1 && sent < stream).then_some(sent);
        let carries = [limit, self.measured, by_drops].into_iter().flatten().min();
        // With less than a quarter to spare, hardly any parity leaves.
        let Some(carries) = carries.filter(|it| *it < stream + stream / 4) else {
            self.short = 0;
            return;
        };
        self.carries = match self.short {
            0 => carries,
            _ => (self.carries + carries) / 2,
        };
        self.short = self.short.saturating_add(1);
    }

    /// The rate of a stream that would fit, if the uplink has been too slow for some seconds.
    pub fn fitting_rate(&self) -> Option<u64> {
        (self.short >= LASTING).then_some(self.carries / COPIES)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_shortage_of_the_own_uplink_counts() {
        let (mut uplink, mut report) = (Uplink::default(), TransportReport::default());
        let mut after = |seconds, measured, sent: u64, dropped| {
            uplink.measured = measured;
            for _ in 0..seconds {
                *report.sent_bytes.entry(Class::Live).or_default() += sent / 8;
                *report.dropped_frames.entry(Class::Live).or_default() += dropped;
                uplink.sample(&report, None, 6_000_000);
            }
            uplink.fitting_rate()
        };
        assert_eq!(after(10, Some(18_000_000), 12_000_000, 0), None);
        assert_eq!(after(10, None, 9_000_000, 9), None, "a slow viewer");
        assert_eq!(after(5, Some(5_000_000), 4_000_000, 0), None);
        assert_eq!(after(1, Some(5_000_000), 4_000_000, 0), Some(2_500_000));
        assert_eq!(after(1, None, 9_000_000, 0), None);
        assert_eq!(after(6, None, 4_000_000, 9), Some(2_000_000));
    }
}
