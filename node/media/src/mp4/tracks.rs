//! The samples of video and audio. Players stop at a hole in either, so audio that pauses becomes silence, and video that
//! pauses repeats its last frame.

use super::{
    aac::{self, FRAME_SAMPLES},
    boxes::Sample,
    h264,
    units::{Assembler, Unit},
};
use crate::ts::packet::{PTS_HZ, difference};

/// How far a frame of sound may be from where the one before ended and still follow it without a hole, in
/// 90 kHz ticks: timestamps are rounded, to milliseconds by some sources.
const SOUND_JITTER: i64 = 20 * PTS_HZ as i64 / 1000;
/// How far sound may stay behind the video before it is taken for a pause, in 90 kHz ticks. Where it comes
/// later than that it is given more, up to the most.
const PAUSE: i64 = PTS_HZ as i64;
const PAUSE_MAX: i64 = 4 * PTS_HZ as i64;
/// How long a picture lasts until another one has shown it, in 90 kHz ticks.
const USUAL_DURATION: i64 = PTS_HZ as i64 / 25;
/// A longer step between two pictures is a hole, not a picture that stays.
pub const DURATION_MAX: i64 = 2 * PTS_HZ as i64;

/// How far the video may stay behind the audio before it is taken for a pause, in 90 kHz ticks. Where it comes later than that it
/// is given more, up to [`DURATION_MAX`].
const HOLD: i64 = PTS_HZ as i64 * 3 / 10;
/// How long a frame lasts at least, in 90 kHz ticks.
const DURATION_MIN: i64 = PTS_HZ as i64 / 1000;

#[derive(Debug)]
pub struct VideoTrack {
    pub pid: u16,
    pub assembler: Assembler,
    pub pictures: h264::Pictures,
    pub config: Option<h264::Config>,
    /// Whether pictures are left out until one with which a decoder can start.
    pub wants_sync: bool,
    /// How long the last picture lasted, in 90 kHz ticks.
    pub duration: i64,
    /// How far behind the audio a pause begins, in 90 kHz ticks.
    pub hold: i64,
    /// When the last frame has been decoded, and when all have been shown, in the stream's own time.
    end: Option<i64>,
    shown: i64,
    /// During a pause, the frame that fills it, if there is one.
    pause: Option<Option<Vec<u8>>>,
    pub ready: Vec<Sample>,
}

#[derive(Debug)]
pub struct SoundTrack {
    pub pid: u16,
    pub frames: aac::Frames,
    pub config: Option<aac::Config>,
    /// The end of the last frame, in samples of the stream's own time.
    pub end: Option<i64>,
    /// How much video came before the first frame, in 90 kHz ticks.
    pub silence: i64,
    /// How far behind the video a pause begins, in 90 kHz ticks.
    pause: i64,
    /// Frames on a new clock, which the picture that is coming in has yet to set.
    pub early: Vec<aac::Frame>,
    pub ready: Vec<Sample>,
}

impl VideoTrack {
    pub fn new(pid: u16) -> VideoTrack {
        VideoTrack {
            pid,
            assembler: Assembler::default(),
            pictures: h264::Pictures::default(),
            config: None,
            wants_sync: true,
            duration: USUAL_DURATION,
            hold: HOLD,
            end: None,
            shown: 0,
            pause: None,
            ready: Vec::new(),
        }
    }

    /// The picture of a unit and how long it lasts, unless it is one that cannot be decoded.
    pub fn take(&mut self, unit: &Unit) -> Option<(h264::Picture, i64)> {
        let picture = self.pictures.push(unit)?;
        if picture.sync {
            self.config = self.pictures.config();
            self.wants_sync = false;
        }
        if self.wants_sync || self.config.is_none() {
            return None;
        }
        // It lasts until the next one is decoded.
        let next = self.assembler.coming_at();
        let step = next.map(|next| difference(next.dts, unit.at.dts));
        if let Some(step @ 1..=DURATION_MAX) = step {
            self.duration = step;
            return Some((picture, step));
        }
        Some((picture, self.duration.min(USUAL_DURATION)))
    }

    /// Adds a picture, which ends a pause. One that is stamped too early follows the last.
    pub fn add(&mut self, time: i64, duration: i64, picture: h264::Picture) {
        let start = self.end.map_or(time, |end| time.max(end));
        let offset = difference(picture.at.pts, picture.at.dts);
        self.pause = None;
        self.push(
            start,
            (time + duration - start).max(DURATION_MIN),
            time + offset - start,
            picture.sync,
            picture.payload,
        );
    }

    pub fn is_paused(&self) -> bool {
        self.pause.is_some()
    }

    pub fn can_repeat(&self) -> bool {
        !self.wants_sync && self.pictures.still().is_some()
    }

    /// Begins a pause, unless one goes on or no frame has come yet.
    pub fn pause(&mut self, repeats: bool) {
        if self.end.is_some() && self.pause.is_none() {
            self.pause = Some(
                self.pictures
                    .still()
                    .filter(|_| repeats && !self.wants_sync),
            );
        }
    }

    /// The audio has come to this time, and the next picture may be coming in.
    pub fn keep_up(&mut self, time: i64, coming: Option<i64>) {
        let until = coming.unwrap_or(i64::MAX).min(time - self.hold);
        self.repeat(until - USUAL_DURATION, USUAL_DURATION);
    }

    /// Fills a pause up to the time of the next picture.
    pub fn resume_at(&mut self, time: i64) {
        if self.is_paused() && self.end > Some(time) {
            self.hold = (self.hold + HOLD).min(DURATION_MAX);
        }
        self.repeat(time - USUAL_DURATION, USUAL_DURATION);
        self.repeat(time - 1, time - self.end.unwrap_or(time));
    }

    /// Fills a pause with frames of this duration, the last of which begins at this time at the latest.
    fn repeat(&mut self, last: i64, duration: i64) {
        while let Some((Some(frame), end)) = self.pause.clone().zip(self.end)
            && end <= last
        {
            self.push(end, duration, self.shown - end, false, frame);
        }
    }

    fn push(&mut self, start: i64, duration: i64, offset: i64, sync: bool, payload: Vec<u8>) {
        let offset = offset.clamp(0, DURATION_MAX);
        // A fragment has only durations, and so no holes.
        if let Some(last) = self.ready.last_mut() {
            last.duration = (start as u64 - last.time) as u32;
        }
        self.end = Some(start + duration);
        self.shown = self.shown.max(start + offset + duration);
        self.ready.push(Sample {
            time: start as u64,
            duration: duration as u32,
            offset: offset as i32,
            sync,
            payload,
        });
    }
}

impl SoundTrack {
    pub fn new(pid: u16) -> SoundTrack {
        SoundTrack {
            pid,
            frames: aac::Frames::default(),
            config: None,
            end: None,
            silence: 0,
            pause: PAUSE,
            early: Vec::new(),
            ready: Vec::new(),
        }
    }

    /// Adds a frame that is played at this time of the stream, in 90 kHz ticks.
    pub fn add(&mut self, time: i64, frame: aac::Frame) {
        let (rate, hz) = (i64::from(frame.config.sample_rate), PTS_HZ as i64);
        self.fill(time);
        let start = match self.end {
            Some(end) if (time - end * hz / rate).abs() <= SOUND_JITTER => end,
            // It would lie over what was played already.
            Some(end) if time * rate / hz < end => {
                self.pause = (self.pause + PAUSE / 4).min(PAUSE_MAX);
                return;
            }
            _ => time * rate / hz,
        };
        self.push(start, frame.samples, frame.payload);
    }

    /// The video has come to this time. Players show no frame for which there is no sound, so where it pauses
    /// it is silence.
    pub fn keep_up(&mut self, time: i64) {
        self.fill(time - self.pause);
    }

    /// Adds silence up to about this time.
    fn fill(&mut self, time: i64) {
        let Some((config, end)) = self.config.zip(self.end) else {
            return;
        };
        let samples = time * i64::from(config.sample_rate) / PTS_HZ as i64 - end;
        let block = i64::from(FRAME_SAMPLES);
        if samples < block {
            return;
        }
        let Some(silence) = aac::silence(config.channels) else {
            return;
        };
        for number in 0..(samples + block / 2) / block {
            self.push(end + number * block, FRAME_SAMPLES, silence.clone());
        }
    }

    fn push(&mut self, start: i64, samples: u32, payload: Vec<u8>) {
        self.end = Some(start + i64::from(samples));
        self.ready.push(Sample {
            time: start as u64,
            duration: samples,
            offset: 0,
            sync: true,
            payload,
        });
    }
}
