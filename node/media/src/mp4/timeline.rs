//! One unbroken time for the video and the sound of a stream, whatever its source's clock does.
//!
//! 1. Timestamps count 33 bits at 90 kHz and wrap; differences are taken modulo 2^33.
//! 2. The leading track says what the time is: the video, and the audio while there is no video. A step back that is no jitter,
//!    or one forward by more than [`STEP_MAX`], is a new clock: the source was started again. Its time goes on where
//!    the old one ended, so players see neither a step back nor a hole.
//! 3. A smaller step forward is time in which something is missing, and stays.
//! 4. Timestamps of the other track count only if they are near the leading track's time: after a jump the two do not
//!    change clocks with the same packet.

use crate::ts::packet::{PTS_HZ, difference};

/// A larger step forward, in 90 kHz ticks, is a new clock.
const STEP_MAX: i64 = 10 * PTS_HZ as i64;
/// How far a track may step back without a new clock, in 90 kHz ticks.
pub const JITTER: i64 = PTS_HZ as i64 / 5;
/// How far the two tracks may be apart, in 90 kHz ticks.
pub const APART_MAX: i64 = 5 * PTS_HZ as i64;
/// The beginning of a stream's time, in 90 kHz ticks: sound may be a little earlier than the first frame.
const BEGIN: i64 = APART_MAX;

/// The time of a stream.
#[derive(Clone, Debug, Default)]
pub struct Timeline {
    /// A source's timestamp, and the stream's own time for it.
    reference: Option<(u64, i64)>,
    /// The end of the stream's own time so far.
    end: i64,
}

impl Timeline {
    /// The own time of what the leading track decodes at `at`, which lasts about `duration` ticks. It may be `behind`
    /// the last one by this many.
    pub fn lead(&mut self, at: u64, duration: i64, behind: i64) -> i64 {
        let time = match self.reference {
            None => BEGIN,
            Some((source, time)) => match difference(at, source) {
                step if (-behind..=STEP_MAX).contains(&step) => (time + step).max(0),
                _ => self.end,
            },
        };
        self.reference = Some((at, time));
        self.end = self.end.max(time + duration);
        time
    }

    /// The own time of what was last decoded by the leading track.
    pub fn now(&self) -> Option<i64> {
        Some(self.reference?.1)
    }

    /// The own time of what the other track decodes at `ticks`, if the time is known and near.
    pub fn follow(&self, ticks: u64) -> Option<i64> {
        let (source, time) = self.reference?;
        let apart = difference(ticks, source);
        (-APART_MAX..=APART_MAX)
            .contains(&apart)
            .then_some(time + apart)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ts::packet::PTS_WRAP;

    #[test]
    fn time_goes_on_over_the_wrap() {
        let mut timeline = Timeline::default();
        assert_eq!(timeline.lead(PTS_WRAP - 1000, 3000, JITTER), BEGIN);
        assert_eq!(timeline.lead(2000, 3000, JITTER), BEGIN + 3000);
        assert_eq!(timeline.follow(PTS_WRAP - 1000), Some(BEGIN));
    }

    #[test]
    fn a_source_that_begins_again_goes_on_where_it_ended() {
        let mut timeline = Timeline::default();
        timeline.lead(900_000, 3000, JITTER);
        assert_eq!(timeline.lead(903_000, 3000, JITTER), BEGIN + 3000);
        // Back to the beginning; the sound that is still to come from before is left out.
        assert_eq!(timeline.lead(126_000, 3000, JITTER), BEGIN + 6000);
        assert_eq!(timeline.follow(900_000), None);
        assert_eq!(timeline.lead(129_000, 3000, JITTER), BEGIN + 9000);
        assert_eq!(timeline.lead(90_000_000, 3000, JITTER), BEGIN + 12_000);
    }

    #[test]
    fn jitter_is_no_new_clock() {
        let mut timeline = Timeline::default();
        let times = [9000, 8400, 15_000].map(|it| timeline.lead(it, 3000, JITTER) - BEGIN);
        assert_eq!(times, [0, -600, 6000]);
    }

    #[test]
    fn holes_take_their_time() {
        let mut timeline = Timeline::default();
        timeline.lead(0, 3000, JITTER);
        assert_eq!(timeline.lead(450_000, 3000, JITTER), BEGIN + 450_000);
    }
}
