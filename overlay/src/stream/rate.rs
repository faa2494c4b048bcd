//! The measured rate of a stream.

use crate::base::{
    digest::Header,
    time::{Duration, Time},
};

/// Means are taken over about this many segments.
const SEGMENTS: u64 = 32;
/// A show begins with a keyframe, which dominates the mean of fewer segments.
const FIRST_SEGMENTS: u64 = 4;
/// A whole group of pictures below this percentage of the mean shows a lower bit rate, which the mean would take long to follow.
const FALLEN_PERCENT: u64 = 60;
/// A stream without a segment for this long has no rate.
const PAUSE: Duration = Duration::from_secs(10);
/// For this long after a show has begun, queues have yet to show which uplinks it fills.
const ONSET: Duration = Duration::from_secs(2);
/// A segment lasts at most this many times longer or shorter than the network's parameters say; else the source has
/// paused, or its clock has jumped.
const SPREAD: u32 = 8;

/// Running means over the segments of a stream.
pub(super) struct Rate {
    nominal: Duration,
    /// How many segments were measured, up to [`SEGMENTS`].
    segments: u64,
    /// When the last one began here, and its header.
    last: Option<(Time, Header)>,
    /// When the first one after a pause did.
    began: Time,
    bytes: u64,
    interval: Duration,
    /// The segments since the last keyframe, and their bytes.
    group: Option<(u64, u64)>,
}

impl Rate {
    /// Of a stream whose segments should last this long.
    pub fn new(nominal: Duration) -> Rate {
        Rate {
            nominal,
            segments: 0,
            last: None,
            began: Time::ZERO,
            bytes: 0,
            interval: nominal,
            group: None,
        }
    }

    /// A newer segment has begun.
    pub fn note_segment(&mut self, header: &Header, now: Time) {
        if !self.is_live(now) {
            self.began = now;
        }
        let before = self.last.replace((now, *header));
        // The segments in between may have been missed.
        let lasted = before.and_then(|(_, before)| {
            let between = header.cut_unix_ms.checked_sub(before.cut_unix_ms)?;
            between.checked_div(header.segment.checked_sub(before.segment)?)
        });
        let lasted = Duration::from_millis(lasted.unwrap_or(0));
        let is_sane = (self.nominal / SPREAD..=self.nominal * SPREAD).contains(&lasted);
        let lasted = if is_sane { lasted } else { self.interval };
        self.note_in_group(header);
        self.segments = SEGMENTS.min(self.segments + 1);
        let count = self.segments;
        self.bytes = (self.bytes * (count - 1) + u64::from(header.length)) / count;
        self.interval = (self.interval * (count as u32 - 1) + lasted) / count as u32;
    }

    fn note_in_group(&mut self, header: &Header) {
        if header.random_access
            && let Some((segments @ FIRST_SEGMENTS.., bytes)) = self.group.replace((0, 0))
            && 100 * bytes < FALLEN_PERCENT * self.bytes * segments
        {
            self.bytes = bytes / segments;
        }
        if let Some((segments, bytes)) = &mut self.group {
            (*segments, *bytes) = (*segments + 1, *bytes + u64::from(header.length));
        }
    }

    /// When the newest segment began.
    pub fn last(&self) -> Option<Time> {
        self.last.map(|(at, _)| at)
    }

    /// How long to expect between two segments: no less than the network's parameters say.
    pub fn interval(&self) -> Duration {
        self.interval.max(self.nominal)
    }

    /// Whether segments come.
    pub fn is_live(&self, now: Time) -> bool {
        self.last().is_some_and(|last| now < last + PAUSE)
    }

    /// Whether they have come for a while.
    pub fn is_under_way(&self, now: Time) -> bool {
        self.is_live(now) && self.began + ONSET <= now
    }

    /// Whether the next one is overdue, as at the end of a stream.
    pub fn has_stopped(&self, now: Time) -> bool {
        (self.last()).is_some_and(|last| last + self.interval() * 2 <= now)
    }

    /// The stream's rate; 0 during a pause.
    pub fn bits_per_s(&self, now: Time) -> u64 {
        u64::from(self.is_live(now)) * self.mean()
    }

    /// The rate to plan with. It outlasts pauses, and is at most the `guess` at first.
    pub fn expected(&self, guess: u64) -> u64 {
        match self.segments {
            0 => guess,
            1..FIRST_SEGMENTS => guess.min(self.mean()),
            _ => self.mean(),
        }
    }

    fn mean(&self) -> u64 {
        self.bytes * 8_000_000 / (self.interval.as_micros() as u64).max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::digest::tests::signed;

    #[test]
    fn a_lower_rate_counts_after_one_group_of_pictures_and_small_segments_within_one_do_not() {
        let (mut rate, mut header) = (Rate::new(Duration::from_millis(250)), signed(0).header);
        let mut groups = |count, segments, keyframe, other| {
            for place in (0..count).flat_map(|_| 0..segments) {
                (header.segment, header.cut_unix_ms) =
                    (header.segment + 1, header.cut_unix_ms + 250);
                (header.random_access, header.length) = if place == 0 {
                    (true, keyframe)
                } else {
                    (false, other)
                };
                rate.note_segment(&header, Time::ZERO);
            }
            rate.bits_per_s(Time::ZERO) / 100_000
        };
        assert_eq!(groups(20, 8, 850_000, 100_000), 58);
        assert_eq!(groups(2, 4, 31_250, 31_250), 10);
    }

    #[test]
    fn the_rate_follows_the_length_of_segments_and_ignores_pauses_and_missed_segments() {
        let mut rate = Rate::new(Duration::from_millis(250));
        let mut header = signed(0).header;
        header.length = 50_000;
        let mut now = Time::ZERO;
        for number in 0..200 {
            let ms = if number == 190 { 60_000 } else { 400 };
            header.segment = number;
            header.cut_unix_ms += ms;
            now += Duration::from_millis(ms);
            if number < 100 || number % 8 >= 4 {
                rate.note_segment(&header, now);
            }
        }
        assert_eq!(rate.bits_per_s(now) / 10_000, 100);
        assert_eq!(rate.bits_per_s(now + PAUSE), 0);
    }
}
