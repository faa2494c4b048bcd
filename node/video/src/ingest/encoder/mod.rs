//! Encodes one track of a stream anew, and supervises the ffmpeg that does it. `--transcode`, `--qualities` and a lowered rate all use this.
//! Audio has encoders of its own, so it goes on whatever happens to the video.
//!
//! * **other settings** → another ffmpeg catches up from the last keyframe, and then takes over at a keyframe of its own.
//! * **another shape** of the video → another ffmpeg goes on from that keyframe.
//! * **failure**: ffmpeg is missing, ends or falls behind → another goes on at once. After further failures it rests, and a diagnosis says why.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `settings` | the renditions, and ffmpeg's options for them |
//! | `run` | one ffmpeg, and the frames that it owes |

mod run;
mod settings;

pub use settings::{Rendition, Settings, Tuning, Video, check_limits};

use super::ffmpeg::{Ffmpeg, INSTALL};
use hamlet_base::diagnosis::{Diagnoses, Diagnosis, Raised, Reason};
use hamlet_media::encoding::{Frame, Source};
use run::Run;
use std::{collections::VecDeque, io, time::Duration};
use tokio::time::Instant;
use tracing::info;

/// The rest after each failure in a row. A failure is no longer in a row this long after the last rest.
const RESTS_S: [u64; 4] = [0, 2, 10, 60];
const FORGIVEN: Duration = Duration::from_secs(60);
/// How long a diagnosis outlasts a rest.
const SHOWN: Duration = Duration::from_secs(20);

/// Why a track cannot be encoded.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    #[error("ffmpeg cannot be run: {0}; install it ({INSTALL}), or say where it is with --ffmpeg")]
    Missing(io::Error),
    #[error(
        "ffmpeg has ended: {0}; try another ffmpeg ({INSTALL}), or change the encoder's settings"
    )]
    Ended(String),
    #[error(
        "ffmpeg is slower than the stream; close other programs, or send smaller video or fewer frames"
    )]
    Slow,
}

/// What an encoder is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Its frames are all there is.
    Transcoding,
    /// They take the place of the source's, once it has caught up.
    Lowering,
}

impl Purpose {
    pub fn diagnosis(self, why: impl std::fmt::Display) -> Diagnosis {
        let says = match self {
            Purpose::Transcoding => "transcoding has trouble, so the video stalls",
            Purpose::Lowering => {
                "some viewers may have to wait, since the bit rate cannot be lowered for them"
            }
        };
        Diagnosis::of(Reason::Transcoding, format!("{says}: {why}"))
    }
}

/// Its ffmpegs end when it is dropped.
pub struct Encoder {
    ffmpeg: Ffmpeg,
    pid: u16,
    purpose: Purpose,
    diagnoses: Diagnoses,
    wanted: Option<Settings>,
    /// In the order of their frames. Only the last may still wait to take over.
    runs: VecDeque<Run>,
    is_in_use: bool,
    /// The latest time at which a frame of the source is shown, and the same for the frames that were collected.
    shown: i64,
    newest: Option<i64>,
    /// The failures in a row, and when the rest after the last one ends.
    failures: usize,
    rests_until: Instant,
    has_failed: bool,
    refusal: Option<Raised>,
}

impl Encoder {
    pub fn new(ffmpeg: Ffmpeg, pid: u16, purpose: Purpose, diagnoses: Diagnoses) -> Encoder {
        Encoder {
            ffmpeg,
            pid,
            purpose,
            diagnoses,
            wanted: None,
            runs: VecDeque::new(),
            is_in_use: purpose == Purpose::Transcoding,
            shown: i64::MIN,
            newest: None,
            failures: 0,
            rests_until: Instant::now(),
            has_failed: false,
            refusal: None,
        }
    }

    /// Heads for these settings. With `None` it goes on as it is, until it is [ended](Encoder::end_at).
    pub fn want(&mut self, wanted: Option<Settings>, source: &Source) {
        self.wanted = wanted;
        self.steer(source);
    }

    pub fn is_wanted(&self) -> bool {
        self.wanted.is_some()
    }

    /// Whether its frames stand for the source's.
    pub fn is_in_use(&self) -> bool {
        self.is_in_use
    }

    /// The settings of those frames.
    pub fn settings(&self) -> Option<&Settings> {
        let current = self.runs.iter().rfind(|it| it.from.is_some());
        current.map(|it| &it.settings)
    }

    pub fn is_running(&self) -> bool {
        !self.runs.is_empty()
    }

    /// Whether it fails again and again, or cannot take the video at all.
    pub fn has_failed(&self) -> bool {
        self.has_failed || self.refusal.is_some()
    }

    /// When the newest frame that was collected is shown.
    pub fn newest(&self) -> Option<i64> {
        self.newest
    }

    /// How much of the stream it has been fed and should have encoded by now, in 90 kHz ticks.
    pub fn backlog(&self) -> i64 {
        self.runs.iter().map(Run::backlog).sum()
    }

    /// The source's next frame is shown at this time. An ffmpeg that waits may take over before that.
    pub fn reach(&mut self, pts: i64) {
        let before = self.shown;
        self.shown = before.max(pts);
        let next = self.runs.back().filter(|it| it.from.is_none());
        if let Some(time) = next.and_then(|it| it.takeover(before, pts)) {
            let next = self.runs.pop_back();
            self.runs
                .iter_mut()
                .for_each(|it| it.until = it.until.min(time));
            self.runs.extend(next.map(|it| it.used_from(time)));
            self.is_in_use = true;
        }
    }

    /// Takes the track's next frame.
    pub fn feed(&mut self, frame: &Frame, source: &Source) {
        self.steer(source);
        self.reach(frame.pts);
        self.runs.iter_mut().for_each(|it| it.feed(frame));
    }

    /// Encodes no frame from this time on. The earlier ones can still be collected.
    pub fn end_at(&mut self, time: i64) {
        self.runs.retain(|it| it.from.is_some());
        self.runs.iter_mut().for_each(|it| it.end_at(time));
        (self.wanted, self.is_in_use) = (None, false);
    }

    /// Drops the frames that it has yet to write from before its [end](Encoder::end_at).
    pub fn stop_unless_in_use(&mut self) {
        self.runs.retain(|it| self.is_in_use || it.from.is_none());
    }

    /// The frames that have been encoded since the last call. Their PID is the place of their rendition.
    pub fn collect(&mut self, source: &Source) -> Vec<Frame> {
        let (mut frames, mut failure, mut is_first) = (Vec::new(), None, true);
        self.runs.retain_mut(|run| {
            let result = run.poll(self.shown);
            if is_first && run.from.is_some() {
                frames.extend(run.take(source));
            }
            self.has_failed &= !run.has_caught_up();
            let stays = result
                .as_ref()
                .is_ok_and(|has_ended| !(*has_ended && is_first));
            failure = result.err().or(failure.take());
            is_first &= !stays;
            stays
        });
        self.newest = self.newest.max(frames.iter().map(|it| it.pts).max());
        if let Some(failure) = failure {
            // A slow ffmpeg would never make up for what is missing.
            if matches!(failure, Failure::Slow) && !self.is_running() {
                self.newest = Some(self.shown);
            }
            self.fail(&failure);
            self.steer(source);
        }
        frames
    }

    /// Starts an ffmpeg, if none has the wanted settings and the source's shape.
    fn steer(&mut self, source: &Source) {
        let shape = source.shape(self.pid);
        let suits = |run: &Run| Some(&run.settings) == self.wanted.as_ref() && run.shape == shape;
        self.runs.pop_back_if(|it| it.from.is_none() && !suits(it));
        let is_suited = self.runs.back().is_some_and(|it| it.is_open() && suits(it));
        let group = source.group(self.pid);
        let Some((wanted, first)) = self.wanted.clone().zip(group.first()) else {
            self.refusal.take_if(|_| self.wanted.is_none());
            return;
        };
        if is_suited || matches!(wanted, Settings::Video(_)) && shape.frames_per_s.is_none() {
            return;
        }
        let reshaped = self.runs.iter_mut().filter(|it| it.shape != shape);
        reshaped.for_each(|it| it.end_at(first.pts));
        if let Err(why) = check_limits(&shape) {
            let raise = || self.diagnoses.raise(self.purpose.diagnosis(why));
            self.refusal.get_or_insert_with(raise);
            return;
        }
        self.refusal = None;
        if self.shown == i64::MIN {
            self.shown = group.iter().fold(first.pts, |shown, it| shown.max(it.pts));
        }
        let waits = !self.is_in_use || self.runs.iter().any(Run::is_open);
        // It begins with a frame of the source, so that its own are in step with these.
        let times = group.iter().map(|it| it.pts).chain([self.shown]);
        let start = match waits {
            true => self.shown,
            false => times
                .filter(|it| Some(*it) > self.newest && *it >= first.pts)
                .min()
                .unwrap_or(self.shown),
        };
        while self.rests_until <= Instant::now() {
            match Run::start(&self.ffmpeg, self.pid, &wanted, source, start, waits) {
                Ok(run) => return self.runs.push_back(run),
                Err(error) => self.fail(&Failure::Missing(error)),
            }
        }
    }

    fn fail(&mut self, failure: &Failure) {
        if self.rests_until.elapsed() > FORGIVEN {
            self.failures = 0;
        }
        let most = match self.purpose {
            Purpose::Transcoding => 1,
            Purpose::Lowering => RESTS_S.len() - 1,
        };
        let rest = Duration::from_secs(RESTS_S[self.failures.min(most)]);
        (self.failures, self.rests_until) = (self.failures + 1, Instant::now() + rest);
        self.has_failed = !rest.is_zero();
        match self.has_failed {
            true => self
                .diagnoses
                .raise_for(rest + SHOWN, self.purpose.diagnosis(failure)),
            false => info!("ffmpeg has had a hiccup, and is started again"),
        }
    }
}
