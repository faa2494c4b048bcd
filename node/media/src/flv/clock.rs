//! One clock for both tracks of an encoder, which neither jumps nor goes back.
//!
//! * **jitter**: a frame is stamped a little before the last one of its track → it follows that one at once.
//! * **jump**: a track's timestamps leave those of the stream → the track adopts the other one's offset if that has jumped
//!   already. Otherwise it goes on where the stream is, which also joins tracks that count from different moments.

/// Each is its PID.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Track {
    Video = 0x100,
    Audio = 0x101,
}

/// A longer step back is a jump. Times are in milliseconds.
const JITTER: i64 = 1_000;
/// How far tracks with one clock may be apart.
const APART: i64 = 5_000;
/// A longer step forward is a jump.
const PAUSE: i64 = 10_000;
/// The longest time that the frame before a jump is taken to last.
const FRAME: i64 = 100;

#[derive(Default)]
pub(super) struct Clock {
    tracks: [Option<Last>; 2],
}

/// The last frame of a track.
#[derive(Clone, Copy)]
struct Last {
    /// What is added to the track's timestamps, modulo 2^32.
    offset: u32,
    time: i64,
    step: i64,
}

impl Clock {
    /// The time of a frame since the first one, and how much later that is than its timestamp says.
    pub fn time(&mut self, track: Track, ms: u32) -> (i64, i64) {
        let place = usize::from(track == Track::Audio);
        let (own, other) = (self.tracks[place], self.tracks[1 - place]);
        let now = self.tracks.iter().flatten().map(|it| it.time).max();
        let now = now.unwrap_or(0);
        let earliest = own.map_or(i64::MIN, |it| it.time - JITTER).max(now - APART);
        let latest = now + if own.is_some() { PAUSE } else { APART };
        let stamped = [own, other].into_iter().flatten().find_map(|it| {
            let ahead = ms.wrapping_add(it.offset).wrapping_sub(now as u32) as i32;
            Some(now + i64::from(ahead)).filter(|time| (earliest..=latest).contains(time))
        });
        let stamped = stamped.unwrap_or_else(|| own.map_or(now, |it| now.max(it.time + it.step)));
        let time = own.map_or(stamped, |it| stamped.max(it.time + 1));
        self.tracks[place] = Some(Last {
            offset: (stamped as u32).wrapping_sub(ms),
            time,
            step: own.map_or(0, |it| FRAME.min(time - it.time)),
        });
        (time, time - stamped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// The times of 400 frames, 20 ms apart and of each track in turn, whose timestamps are this much off.
    fn times(error: impl Fn(Track, u32) -> u32) -> Vec<i64> {
        let mut clock = Clock::default();
        let frames = [Track::Video, Track::Audio].into_iter().cycle();
        let time =
            |(track, ms): (Track, u32)| clock.time(track, ms.wrapping_add(error(track, ms))).0;
        frames.zip((0..8_000).step_by(20)).map(time).collect()
    }

    fn worst_error(times: &[i64]) -> i64 {
        let errors = times
            .iter()
            .zip((0..).step_by(20))
            .map(|(time, ms): (_, i64)| (time - ms).abs());
        errors.max().unwrap()
    }

    #[test]
    fn a_frame_that_is_stamped_too_early_moves_no_other() {
        let times = times(|_, ms| if ms % 400 == 200 { -47_i32 as u32 } else { 0 });
        assert_eq!(
            (times[8], times[10], times[12], times[399]),
            (160, 161, 240, 7_980)
        );
    }

    #[test]
    fn video_that_pauses_returns_beside_the_audio_whether_its_clock_went_on_or_not() {
        for returns_at in [15_000, 40] {
            let mut clock = Clock::default();
            clock.time(Track::Video, 0);
            for frame in 0..=750 {
                clock.time(Track::Audio, 20 * frame);
            }
            assert_eq!(clock.time(Track::Video, returns_at), (15_000, 0));
        }
    }

    proptest! {
        #[test]
        fn tracks_stay_in_step_across_a_jump(first: u32, jump in 20_000..u32::MAX - 20_000) {
            prop_assert_eq!(worst_error(&times(|_, ms| first.wrapping_add(jump * u32::from(ms >= 4_000)))), 0);
        }

        #[test]
        fn two_clocks_become_one(video: u32, apart in 6_000..u32::MAX - 6_000) {
            let times = times(|track, _| video.wrapping_add(apart * u32::from(track == Track::Audio)));
            prop_assert_eq!(worst_error(&times), 20);
        }

        #[test]
        fn no_timestamps_make_a_track_go_back_or_jump(frames: Vec<(bool, u16, Option<u32>)>) {
            let (mut clock, mut last, mut now) = (Clock::default(), [i64::MIN; 2], 0);
            for (is_audio, near, far) in frames {
                let track = if is_audio { Track::Audio } else { Track::Video };
                let (time, _) = clock.time(track, far.unwrap_or(near.into()));
                prop_assert!(time > std::mem::replace(&mut last[usize::from(is_audio)], time));
                prop_assert!((now - APART..=now + PAUSE).contains(&time));
                now = time.max(now);
            }
        }
    }
}
