//! A stream encoded anew at a lower rate, while that is wanted. Each segment stands for one of the stream's.
//!
//! * **return**: the stream itself is wanted, or ffmpeg rests after failures → the stream takes over at its next keyframe.
//! * **trial**: a higher rate is being tried → padding fills it, since still video would show nothing of the uplink.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `plan` | the stream's own rates, and the settings for a lower one |
//! | `splicer` | which packets and frames go into which segment |

mod plan;
mod splicer;

use super::{
    encoder::{Encoder, Purpose},
    ffmpeg::Ffmpeg,
    padding::Padding,
};
use hamlet_base::diagnosis::{Diagnoses, Raised};
use hamlet_media::{
    encoding::{Frame, Source},
    ts::{
        packet::{NULL_PID, PACKET_BYTES, Packet, SECOND, packets},
        trailer,
    },
};
use hamlet_overlay::io::Segment;
use plan::Plan;
use splicer::Splicer;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::time::{Instant, sleep_until};
use tracing::info;

/// A segment waits this long for ffmpeg. Frames that take longer go into the next.
const ENCODING: Duration = Duration::from_millis(120);

/// In bits per second.
#[derive(Debug, Default)]
struct Rates {
    own: Option<u64>,
    /// `None` stands for the stream itself.
    wanted: Option<u64>,
    sent: Option<u64>,
    is_on_trial: bool,
    has_failed: bool,
}

/// Whom a lower rate is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Viewers {
    Nodes,
    TabsAndPlayers,
    SlowLines,
}

/// Which rate some viewers are to get, and which they get.
#[derive(Debug)]
pub struct Lowering {
    viewers: Viewers,
    pub ffmpeg: Ffmpeg,
    diagnoses: Diagnoses,
    rates: Mutex<Rates>,
}

impl Lowering {
    pub fn new(viewers: Viewers, ffmpeg: Ffmpeg, diagnoses: Diagnoses) -> Arc<Lowering> {
        Arc::new(Lowering {
            viewers,
            ffmpeg,
            diagnoses,
            rates: Mutex::default(),
        })
    }

    /// Asks for a rate in bits per second, or for the stream itself, and says whether that is being tried.
    pub fn want(&self, bits_per_s: Option<u64>, is_on_trial: bool) {
        let mut rates = self.rates();
        (rates.wanted, rates.is_on_trial) = (bits_per_s, is_on_trial);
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

    /// Begins with a show. Nothing of an earlier one leaves in its segments.
    pub fn begin(self: &Arc<Self>) -> Show {
        Show {
            lowering: self.clone(),
            source: Source::default(),
            plan: Plan::default(),
            encoders: BTreeMap::new(),
            splicer: Splicer::default(),
            padding: None,
            refusal: None,
        }
    }

    fn rates(&self) -> MutexGuard<'_, Rates> {
        self.rates.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn note(&self, own: Option<u64>, sent: Option<u64>, has_failed: bool) {
        let mut rates = self.rates();
        (rates.own, rates.has_failed) = (own, has_failed);
        let before = std::mem::replace(&mut rates.sent, sent);
        let why = match before < sent && before.is_some() {
            true => "has room for more",
            false => "is short",
        };
        let viewers = if self.viewers == Viewers::Nodes {
            "nodes"
        } else {
            "viewers"
        };
        match (sent.map(|it| it / 1000), self.viewers) {
            _ if before == sent => {}
            (Some(kbits), Viewers::SlowLines) => info!("viewers on slow lines get {kbits} kbit/s"),
            (None, Viewers::SlowLines) => info!("the rendition for slow lines has stopped"),
            (Some(kbits), _) => info!("{viewers} get {kbits} kbit/s now, since the upload {why}"),
            (None, _) => info!("{viewers} get the encoder's own stream again"),
        }
    }
}

/// The work on one show. Its ffmpegs end when this is dropped.
pub struct Show {
    lowering: Arc<Lowering>,
    source: Source,
    plan: Plan,
    /// By the PIDs of their tracks.
    encoders: BTreeMap<u16, Encoder>,
    splicer: Splicer,
    /// During a trial, with the rate that it fills.
    padding: Option<(u64, Padding)>,
    refusal: Option<Raised>,
}

impl Show {
    /// The segment that stands for the stream's next one, which came at this time.
    pub async fn next(&mut self, segment: Arc<Segment>, came: Instant) -> Arc<Segment> {
        let (payload, before) = (segment.payload.concat(), self.source.now());
        if packets(&payload).count() * PACKET_BYTES != payload.len() {
            return segment;
        }
        let (trailer, body): (Vec<_>, Vec<_>) =
            packets(&payload).partition(|it| trailer::entry(it.bytes()).is_some());
        for packet in body {
            self.take(packet);
        }
        let frames = self.source.flush(false);
        self.feed(&frames);
        self.steer();
        if self.encoders.values().any(Encoder::is_running) {
            sleep_until(came + ENCODING).await;
        }
        let video = Plan::video(&self.source);
        for (&pid, encoder) in &mut self.encoders {
            let frames = encoder.collect(&self.source).into_iter();
            frames.for_each(|it| self.splicer.add(Frame { pid, ..it }, video == Some(pid)));
            encoder.stop_unless_in_use();
        }
        let video = video.and_then(|it| self.encoders.get(&it));
        // The rate stands while an ffmpeg is started again, so that viewers keep their places.
        let sent = video
            .filter(|it| it.is_in_use())
            .and_then(|it| it.settings().map(plan::rate).or(self.lowering.lowered()));
        let has_failed = video.is_some_and(Encoder::has_failed) || self.refusal.is_some();
        self.lowering
            .note(self.plan.own_bits_per_s(), sent, has_failed);
        let Some((mut payload, random_access)) = self.splicer.cut(&self.source) else {
            return segment;
        };
        self.pad(
            &mut payload,
            trailer.len(),
            sent,
            self.source.now() - before,
        );
        payload.extend(trailer.iter().flat_map(Packet::bytes));
        Arc::new(Segment {
            payload: vec![payload.into()],
            random_access,
            ..*segment
        })
    }

    /// Takes a packet of the stream, and keeps it unless its track is replaced.
    fn take(&mut self, packet: Packet) {
        let (frames, begins) = self.source.push(&packet);
        self.feed(&frames);
        self.plan.count(&packet, &self.source);
        let is_video = Plan::video(&self.source) == Some(packet.pid());
        if let Some((frame, encoder)) = begins.as_ref().zip(self.encoders.get_mut(&packet.pid())) {
            encoder.reach(frame.pts);
            let returns = !encoder.is_wanted() || !encoder.is_running() && encoder.has_failed();
            if returns && encoder.is_in_use() && (frame.is_keyframe || !is_video) {
                encoder.end_at(frame.dts);
            }
        }
        let is_replaced = match packet.pid() {
            NULL_PID => self.encoders.values().any(Encoder::is_in_use),
            pid => self.encoders.get(&pid).is_some_and(Encoder::is_in_use),
        };
        match is_replaced {
            true => self.splicer.skip(),
            false => self.splicer.keep(packet, begins, is_video),
        }
    }

    fn feed(&mut self, frames: &[Frame]) {
        for frame in frames {
            if let Some(encoder) = self.encoders.get_mut(&frame.pid) {
                encoder.feed(frame, &self.source);
            }
        }
    }

    fn steer(&mut self) {
        let (
            wanted,
            Lowering {
                ffmpeg, diagnoses, ..
            },
        ) = (self.lowering.rates().wanted, &*self.lowering);
        let tracks = self.plan.update(&self.source, wanted);
        let is_refused =
            wanted.is_some() && tracks.is_empty() && self.source.tracks().next().is_some();
        let why = "only H.264 video in one quality is lowered; lower the encoder's bitrate, or pass --fixed-rate";
        let raise = || diagnoses.raise(Purpose::Lowering.diagnosis(why));
        self.refusal = is_refused.then(|| self.refusal.take().unwrap_or_else(raise));
        self.encoders.retain(|pid, _| tracks.contains_key(pid));
        for (pid, settings) in tracks {
            let new = || Encoder::new(ffmpeg.clone(), pid, Purpose::Lowering, diagnoses.clone());
            self.encoders
                .entry(pid)
                .or_insert_with(new)
                .want(settings, &self.source);
        }
    }

    /// Fills a payload that lasts this long up to the rate that is tried. An empty one gets a packet in any case.
    fn pad(
        &mut self,
        payload: &mut Vec<u8>,
        trailer_packets: usize,
        sent: Option<u64>,
        lasts: i64,
    ) {
        let rates = self.lowering.rates();
        let tried = sent.filter(|_| rates.is_on_trial && sent == rates.wanted);
        let before = self.padding.take().filter(|it| Some(it.0) == tried);
        self.padding = tried.map(|rate| before.unwrap_or_else(|| (rate, Padding::new(rate))));
        let missing = self.padding.as_mut().map_or(0, |(_, padding)| {
            (0..payload.len() / PACKET_BYTES + trailer_packets).for_each(|_| padding.count());
            padding
                .fill(Duration::from_secs_f64(
                    lasts.clamp(0, 2 * SECOND) as f64 / SECOND as f64,
                ))
                .count()
        });
        payload.extend(
            Packet::null()
                .bytes()
                .repeat(missing.max(payload.is_empty().into())),
        );
    }
}

impl Drop for Show {
    fn drop(&mut self) {
        let mut rates = self.lowering.rates();
        (rates.own, rates.sent, rates.has_failed) = (None, None, false);
    }
}
