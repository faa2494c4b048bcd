//! The video of a source: its format, whether it moves, and frames that repeat its last one.
//!
//! ffmpeg holds a few frames back until others follow. So where H.264 video pauses or has few frames, repetitions push them through,
//! and the encoder's rate control gets the constant frame rate that it plans with.

use super::{Frame, captions::Captions};
use crate::{
    mp4::{h264::Pictures, units::Unit},
    ts::{
        packet::SECOND,
        program::Elementary,
        sps::{Sps, nal_units},
    },
};
use h264_reader::nal::UnitType;
use mpeg2ts_reader::StreamType;
use std::collections::VecDeque;

/// The frame rate is that of this many frames, and is first known after that many, or after that time.
const STEPS: usize = 32;
const FIRST_STEPS: usize = 3;
const FIRST_TIME: i64 = SECOND * 3 / 10;
/// Frames that are farther apart are slides. They are repeated at this step, and encoded at that rate.
const SLIDE_STEP: i64 = SECOND / 19;
const REPEAT_STEP: i64 = SECOND / 25;
const SLIDES_PER_S: f64 = 30.0;
const USUAL_FRAME_RATES: [f64; 5] = [25.0, 24.0, 30.0, 50.0, 60.0];
/// This many repetitions push a slide through ffmpeg.
const PUSHES: i64 = 4;
/// How far the video may be behind the audio before it counts as paused, at first and at most.
const HOLD: i64 = SECOND * 3 / 10;
const LONGEST_HOLD: i64 = 2 * SECOND;
/// Video is still once the median of this many frames has less than a share of a keyframe's bytes, and until it has more than another.
const SIZES: usize = 64;
const STILL: [f64; 2] = [0.015, 0.04];

/// What an encoder has to be started anew for. It changes only at keyframes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Shape {
    /// The format of H.264.
    pub sps: Option<Sps>,
    /// Whether it is known to have no fields.
    pub is_progressive: bool,
    /// The parameter set of another codec.
    parameters: Vec<u8>,
    /// The constant frame rate that suits it.
    pub frames_per_s: Option<f64>,
}

impl Shape {
    /// That of video without fields, at this frame rate.
    pub fn progressive(frames_per_s: f64) -> Shape {
        Shape {
            is_progressive: true,
            frames_per_s: Some(frames_per_s),
            ..Shape::default()
        }
    }
}

pub(super) struct Video {
    pub stream: Elementary,
    pub shape: Shape,
    pub is_still: bool,
    pub captions: Captions,
    pub hold: i64,
    /// When its first and its last frame are decoded, and the last one with repetitions.
    times: Option<(i64, i64)>,
    newest: i64,
    steps: VecDeque<i64>,
    sizes: VecDeque<usize>,
    keyframe_bytes: usize,
    pictures: Pictures,
    /// A repetition among frames that are reordered would push them out of their order.
    is_reordered: bool,
}

impl Video {
    pub fn new(stream: Elementary) -> Video {
        Video {
            stream,
            shape: Shape::default(),
            is_still: false,
            captions: Captions::default(),
            hold: HOLD,
            times: None,
            newest: i64::MIN,
            steps: VecDeque::new(),
            sizes: VecDeque::new(),
            keyframe_bytes: 0,
            pictures: Pictures::default(),
            is_reordered: false,
        }
    }

    /// How long its last frame has lasted.
    pub fn step(&self) -> i64 {
        self.steps
            .front()
            .map_or(REPEAT_STEP, |it| SLIDE_STEP.min(*it))
    }

    /// Takes a frame, and returns it for an encoder, with any repetitions after it.
    pub fn take(&mut self, mut frame: Frame) -> Vec<Frame> {
        let (first, last) = self.times.unwrap_or((frame.dts, frame.dts));
        if frame.dts > last {
            self.steps.truncate(STEPS - 1);
            self.steps.push_front(frame.dts - last);
        }
        let (step, early) = (
            frame.dts - last,
            self.newest.max(frame.dts - 1) + 1 - frame.dts,
        );
        self.times = Some((first, frame.dts));
        self.is_reordered = frame.pts != frame.dts || self.is_reordered && !frame.is_keyframe;
        if early > PUSHES * REPEAT_STEP {
            self.hold = LONGEST_HOLD.min(self.hold + early);
        }
        (frame.dts, frame.pts, self.newest) =
            (frame.dts + early, frame.pts + early, frame.dts + early);
        if self.stream.stream_type == StreamType::H264 {
            self.read_h264(&mut frame);
        }
        if frame.is_keyframe {
            self.keyframe_bytes = frame.payload.len();
            self.read_format(&frame.payload);
        }
        self.note(frame.payload.len(), frame.is_keyframe);
        let push = REPEAT_STEP.min(step / (PUSHES + 1));
        let until = self.newest + PUSHES * push * i64::from(step > SLIDE_STEP);
        [vec![frame], self.repeat(until, push.max(1))].concat()
    }

    /// The repetitions that are due when the audio has come to this time.
    pub fn keep_up(&mut self, audio: i64) -> Vec<Frame> {
        self.repeat(audio - self.hold, REPEAT_STEP)
    }

    fn repeat(&mut self, until: i64, step: i64) -> Vec<Frame> {
        let may_repeat = self.times.is_some() && self.newest + step <= until && !self.is_reordered;
        let Some(mut payload) = may_repeat.then(|| self.pictures.still()).flatten() else {
            return Vec::new();
        };
        payload[..4].copy_from_slice(&[0, 0, 0, 1]);
        let times = (self.newest + step..=until).step_by(step as usize);
        let frames = times.map(|at| {
            self.newest = at;
            self.note(0, false);
            Frame {
                pid: self.stream.pid,
                dts: at,
                pts: at,
                is_keyframe: false,
                payload: payload.clone(),
            }
        });
        frames.collect()
    }

    /// Takes captions and filler data out of a frame.
    fn read_h264(&mut self, frame: &mut Frame) {
        let mut unit = Unit {
            at: frame.timestamps(0),
            payload: Vec::with_capacity(frame.payload.len() + 16),
        };
        for nal in nal_units(&frame.payload) {
            if nal[0] & 0x1f != UnitType::FillerData.id() && !self.captions.take(nal, frame.pts) {
                unit.payload.extend_from_slice(&[0, 0, 0, 1]);
                unit.payload.extend_from_slice(nal);
            }
        }
        self.pictures.push(&unit);
        frame.payload = unit.payload;
    }

    fn read_format(&mut self, keyframe: &[u8]) {
        let find = |is_wanted: fn(u8) -> bool| nal_units(keyframe).find(|it| is_wanted(it[0]));
        let parameters = match self.stream.stream_type {
            StreamType::H264 => {
                self.shape.sps = Sps::of_frame(keyframe).or(self.shape.sps);
                self.shape.is_progressive = self.shape.sps.is_some_and(|it| !it.is_interlaced);
                None
            }
            StreamType::H265 => find(|it| it >> 1 == 33),
            // The size in a sequence header of MPEG-2.
            _ => find(|it| it == 0xb3).and_then(|it| it.get(..4)),
        };
        if let Some(parameters) = parameters {
            self.shape.parameters = parameters.to_vec();
        }
    }

    /// Takes the size of a frame, and settles the frame rate.
    fn note(&mut self, bytes: usize, is_keyframe: bool) {
        self.sizes.truncate(SIZES - 1);
        self.sizes.push_front(bytes);
        let small = STILL[usize::from(self.is_still)] * self.keyframe_bytes as f64;
        let smaller = self.sizes.iter().filter(|it| (**it as f64) < small);
        self.is_still = 2 * smaller.count() > self.sizes.len();
        let has_begun = self.steps.len() >= FIRST_STEPS
            || self
                .times
                .is_some_and(|it| it.0 + FIRST_TIME <= self.newest);
        self.shape.frames_per_s = match self.shape.frames_per_s {
            None if has_begun => self.frames_per_s().or(Some(SLIDES_PER_S)),
            Some(before) if is_keyframe => {
                // A camera in dim light drops frames now and then, which changes nothing.
                let is_steady = self.steps.iter().max() <= Some(&(self.step() * 5 / 4));
                let differs = |it: &f64| *it > 1.1 * before || *it < 0.9 * before && is_steady;
                self.frames_per_s().filter(differs).or(Some(before))
            }
            before => before,
        };
    }

    /// `None` for slides.
    fn frames_per_s(&self) -> Option<f64> {
        let steps: Vec<i64> = self
            .steps
            .iter()
            .copied()
            .filter(|it| *it <= SLIDE_STEP)
            .collect();
        let measured = (steps.len() as i64 * SECOND) as f64 / steps.iter().sum::<i64>() as f64;
        let declared = self.shape.sps.and_then(|it| it.frames_per_1000_s);
        let mut known =
            (declared.map(|it| f64::from(it) / 1000.0).into_iter()).chain(USUAL_FRAME_RATES);
        let near = known.find(|it| (it / measured - 1.0).abs() < 0.025);
        (2 * steps.len() > self.steps.len()).then(|| near.unwrap_or(measured.round()))
    }
}
