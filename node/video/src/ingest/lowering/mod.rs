//! A stream with its video encoded anew at a lower rate, while that is wanted. Each segment stands for one of the stream's.
//!
//! * **change**: another rate is wanted → an ffmpeg catches up from the last keyframe, and takes over at a keyframe of its own.
//! * **return**: the stream itself is wanted → it takes over at its next keyframe.
//! * **failure**: ffmpeg is missing, ends or is too slow → the stream itself goes on, and a diagnosis says why.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `original` | what is known of the stream's video, and its segments since the last keyframe |
//! | `encoder` | an ffmpeg for one rate, and its frames |
//! | `splicer` | which frames go into which segment |
//! | `output` | a segment's packets, with unbroken continuity counters |

mod encoder;
mod original;
mod output;
mod splicer;
#[cfg(test)]
pub(crate) mod tests;

use encoder::{Encoder, Failure};
use hamlet_base::diagnosis::{Diagnoses, Diagnosis, Reason};
use hamlet_overlay::io::Segment;
use original::Original;
use splicer::Splicer;
use std::{
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::time::{Instant, sleep_until};
use tracing::info;

/// A segment waits this long for ffmpeg. Frames that take longer go into the next.
const ENCODING: Duration = Duration::from_millis(120);
/// After a failure ffmpeg is not tried for this long.
const REST: Duration = Duration::from_secs(60);
/// The peak of the stream's own rate loses one part in this many with each segment, so that it outlasts a still scene.
const PEAK_FADES: u64 = 200;

/// In bits per second.
#[derive(Debug, Default)]
struct Rates {
    own: Option<u64>,
    /// `None` stands for the stream itself.
    wanted: Option<u64>,
    sent: Option<u64>,
    /// Whether ffmpeg rests after a failure.
    has_failed: bool,
}

/// Which rate some viewers are to get, and which they get.
#[derive(Debug)]
pub struct Lowering {
    /// What messages call them.
    viewers: &'static str,
    ffmpeg: PathBuf,
    diagnoses: Diagnoses,
    rates: Mutex<Rates>,
}

impl Lowering {
    pub fn new(viewers: &'static str, ffmpeg: PathBuf, diagnoses: Diagnoses) -> Arc<Lowering> {
        Arc::new(Lowering {
            viewers,
            ffmpeg,
            diagnoses,
            rates: Mutex::default(),
        })
    }

    /// Asks for a rate in bits per second, or for the stream itself. Returns whether that is news.
    pub fn want(&self, bits_per_s: Option<u64>) -> bool {
        std::mem::replace(&mut self.rates().wanted, bits_per_s) != bits_per_s
    }

    /// The rate of the newest segment, if that was encoded anew.
    pub fn lowered(&self) -> Option<u64> {
        self.rates().sent
    }

    /// The rate that is wanted, while ffmpeg fails to give it.
    pub fn unmet(&self) -> Option<u64> {
        let rates = self.rates();
        rates.wanted.filter(|_| rates.has_failed)
    }

    /// The recent peak of the stream's own rate, if it has H.264 video.
    pub fn own_bits_per_s(&self) -> Option<u64> {
        self.rates().own
    }

    /// Begins with a stream.
    pub fn begin(self: &Arc<Self>) -> Run {
        Run {
            lowering: self.clone(),
            original: Original::default(),
            splicer: Splicer::default(),
            rests_until: Instant::now(),
        }
    }

    fn rates(&self) -> MutexGuard<'_, Rates> {
        self.rates.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn note(&self, own: Option<u64>, sent: Option<u64>) {
        let mut rates = self.rates();
        rates.own = own.max(rates.own.map(|it| it - it / PEAK_FADES));
        let before = std::mem::replace(&mut rates.sent, sent);
        if before != sent {
            match sent {
                Some(rate) if before.is_some_and(|it| it < rate) => info!(
                    "{} get {} kbit/s now, since the upload has room for more",
                    self.viewers,
                    rate / 1000
                ),
                Some(rate) => info!(
                    "{} get {} kbit/s now, since the upload is short",
                    self.viewers,
                    rate / 1000
                ),
                None => info!("{} get the encoder's own stream again", self.viewers),
            }
        }
    }
}

/// The work on one stream. Its ffmpeg ends when this is dropped.
pub struct Run {
    lowering: Arc<Lowering>,
    original: Original,
    splicer: Splicer,
    rests_until: Instant,
}

impl Run {
    /// Drops all video and audio that it holds, and ends its ffmpeg, so that no later segment has any of the earlier ones.
    pub fn forget(&mut self) {
        self.original.group.clear();
        self.splicer.forget();
    }

    /// The segment that stands for the stream's next one, which came at this time.
    pub async fn next(&mut self, segment: Arc<Segment>, came: Instant) -> Arc<Segment> {
        let payload = match &segment.payload[..] {
            [whole] => whole.clone(),
            parts => parts.concat().into(),
        };
        if !self.original.follows_with(&payload, segment.random_access) {
            self.splicer.stop();
        }
        let mut result = self.splicer.feed(&payload).and_then(|()| self.steer());
        if self.splicer.is_encoding() {
            sleep_until(came + ENCODING).await;
            result = result.and_then(|()| self.splicer.collect(&self.original));
        }
        if let Err(failure) = result {
            self.splicer.stop();
            self.rests_until = Instant::now() + REST;
            let says = format!(
                "some viewers may have to wait, since the bit rate cannot be lowered for them: {failure}"
            );
            let diagnosis = Diagnosis::new(Reason::Transcoding, says, failure.remedy());
            self.lowering.diagnoses.raise_for(REST, diagnosis);
        }
        let segment = self.splicer.cut(segment, &payload, &self.original);
        let own = self.original.rates().filter(|_| self.original.is_settled());
        let own = own.map(|it| it.bits_per_s as u64);
        self.lowering.note(own, self.splicer.rate());
        segment
    }

    fn steer(&mut self) -> Result<(), Failure> {
        let wanted = {
            let mut rates = self.lowering.rates();
            rates.has_failed = Instant::now() < self.rests_until;
            rates.wanted.filter(|_| !rates.has_failed)
        };
        if let Some(rate) = self.splicer.aim_at(wanted)
            && let Some(encoder) = Encoder::start(&self.lowering.ffmpeg, rate, &self.original)?
        {
            self.splicer.prepare(encoder);
        }
        Ok(())
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        let mut rates = self.lowering.rates();
        (rates.own, rates.sent, rates.has_failed) = (None, None, false);
    }
}
