//! What is encoded, and the one set of filters and options with which ffmpeg does it.

use crate::ingest::ffmpeg::{Ffmpeg, X264};
use hamlet_media::{encoding::Shape, ts::packet::SECOND};

/// The largest video that is encoded anew, which is that of H.264's level 5.2, and its highest frame rate.
const MOST_PIXELS: u32 = 4096 * 2304;
const MOST_FRAMES_PER_S: f64 = 125.0;
/// An ffmpeg for a track begins at this time, which is a whole number of frames at 29.97 a second too.
pub(super) const ORIGIN_S: i64 = 1001;
/// It gives its renditions the PIDs from this one on.
pub(super) const FIRST_PID: u16 = 0x100;
/// If it is to take over, its first keyframes come this soon, and there are so many of these.
const TAKEOVER_S: f64 = 0.85;
const TAKEOVERS: f64 = 3.0;
/// A keyframe is due this much early, so that rounding does not choose its frame.
const EARLY_S: f64 = 0.002;
/// What packets take beside the video: for tables and trailers, for each frame, and of all the rest.
const TABLES_BITS_PER_S: f64 = 24_000.0;
const FRAME_BITS: f64 = 8.0 * 130.0;
const PAYLOAD: f64 = 184.0 / 188.0;
const LEAST_BITS_PER_S: f64 = 20_000.0;
/// The share of its packets that is audio, at least.
const AUDIO_PAYLOAD: f64 = 0.8;

/// How a track is encoded anew.
#[derive(Clone, Debug, PartialEq)]
pub enum Settings {
    /// As H.264.
    Video(Video),
    /// As AAC, which takes this rate with its packets.
    Audio { bits_per_s: u64 },
}

/// The renditions of a video, whose keyframes are aligned.
#[derive(Clone, Debug, PartialEq)]
pub struct Video {
    pub renditions: Vec<Rendition>,
    /// What audio and other tracks take of each one's rate.
    pub beside_bits_per_s: u64,
    pub tuning: Tuning,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rendition {
    /// The most pixels on the shorter side. A smaller source is not scaled up.
    pub height: u16,
    /// The rate that is sent, audio and packets included.
    pub bits_per_s: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tuning {
    /// For a stream that is published: up to 60 frames a second, and a keyframe in each.
    Source,
    /// For a lowered rate: up to 40 frames a second, and a keyframe every 2 s.
    Motion,
    /// The same for slides, with one every 6 s: the frames after it need seconds to make small text sharp.
    Slides,
}

/// Fails if video of this shape would take too much time or memory.
pub fn check_limits(shape: &Shape) -> Result<(), String> {
    let (width, height) = shape.sps.map_or((0, 0), |it| it.size);
    let found = match shape.frames_per_s.filter(|it| *it > MOST_FRAMES_PER_S) {
        Some(rate) => format!("{rate:.0} frames a second"),
        None if width.saturating_mul(height) > MOST_PIXELS => format!("{width}x{height} pixels"),
        None => return Ok(()),
    };
    Err(format!(
        "the video has {found}, and no more than 4096x2304 pixels and 120 frames a second are encoded anew; send smaller video or fewer frames"
    ))
}

impl Settings {
    /// The constant frame rate of its video.
    pub(super) fn frames_per_s(&self, shape: &Shape) -> Option<f64> {
        let most = match self {
            Settings::Audio { .. } => return None,
            Settings::Video(it) if it.tuning == Tuning::Source => 62.0,
            Settings::Video(_) => 40.0,
        };
        shape.frames_per_s.map(|it| it / (it / most).ceil())
    }

    fn keyframes_s(&self) -> f64 {
        match self {
            Settings::Video(it) if it.tuning == Tuning::Slides => 6.0,
            Settings::Video(it) if it.tuning == Tuning::Motion => 2.0,
            _ => 1.0,
        }
    }

    /// The time between the first keyframes, by whether its ffmpeg has to take over from another.
    pub(super) fn lead_s(&self, waits: bool) -> f64 {
        if waits {
            TAKEOVER_S
        } else {
            self.keyframes_s()
        }
    }

    /// How long after the first keyframe the others are shown, in 90 kHz ticks.
    pub(super) fn keyframes(
        &self,
        shape: &Shape,
        lead_s: f64,
    ) -> Option<impl Iterator<Item = i64>> {
        let rate = self.frames_per_s(shape)?;
        let seconds = (1_u32..).map(f64::from).map(move |it| {
            it.min(TAKEOVERS) * lead_s + (it - TAKEOVERS).max(0.0) * self.keyframes_s() - EARLY_S
        });
        Some(seconds.map(move |it| ((it * rate).ceil() / rate * SECOND as f64) as i64))
    }

    /// The options before and after the input of an ffmpeg that is fed one track, and keeps its timestamps.
    pub(super) fn for_track(
        &self,
        ffmpeg: &Ffmpeg,
        pid: u16,
        shape: &Shape,
        lead_s: f64,
    ) -> (String, String) {
        // Each further thread of the decoder holds a frame back.
        let threads = if shape.sps.is_some_and(|it| it.size.0.min(it.size.1) <= 1080) {
            2
        } else {
            4
        };
        let trim = format!("trim=start={:.3},", ORIGIN_S as f64 - 0.005);
        (
            format!("-probesize 32 -threads {threads} -max_pixels {MOST_PIXELS} -copyts -f mpegts"),
            format!(
                "{} -mpegts_start_pid {FIRST_PID} -mpegts_copyts 1 -muxdelay 0",
                self.options(ffmpeg, &format!("0:i:{pid}"), &trim, shape, lead_s)
            ),
        )
    }

    /// The options of an ffmpeg that reads a container itself: one that holds codecs which MPEG-TS may not.
    pub fn for_container(&self, ffmpeg: &Ffmpeg, shape: &Shape) -> String {
        let track = match self {
            // All video but covers.
            Settings::Video(_) => "0:V:0?",
            Settings::Audio { .. } => "0:a?",
        };
        self.options(ffmpeg, track, "", shape, self.lead_s(false))
    }

    fn options(
        &self,
        ffmpeg: &Ffmpeg,
        track: &str,
        trim: &str,
        shape: &Shape,
        lead_s: f64,
    ) -> String {
        let video = match self {
            Settings::Video(video) => video,
            Settings::Audio { bits_per_s } => {
                let rate = AUDIO_PAYLOAD * *bits_per_s as f64;
                return format!(
                    "-map {track} -af aformat=sample_rates=48000|44100|32000:channel_layouts=stereo|mono -c:a aac -b:a {rate:.0}"
                );
            }
        };
        let frames_per_s = self.frames_per_s(shape);
        let mut filters = trim.to_owned();
        // It holds a frame back, and changes only frames that have fields.
        if !shape.is_progressive {
            filters += "yadif=deint=interlaced,";
        }
        if let Some(rate) = frames_per_s {
            filters += &format!("fps={rate:.3},");
        }
        // Players guess the matrix from the size, which is about to change.
        if shape
            .sps
            .is_some_and(|it| !it.has_matrix && (it.size.0 >= 1280 || it.size.1 > 576))
        {
            filters += "setparams=colorspace=bt709:color_primaries=bt709:color_trc=bt709,";
        }
        let mut options = format!(
            "-c:v {} -pix_fmt yuv420p -bf 0 -g 600 -force_key_frames expr:gte(t,min(n_forced,{TAKEOVERS})*{lead_s}+max(n_forced-{TAKEOVERS},0)*{}-{EARLY_S})",
            ffmpeg.h264(),
            self.keyframes_s()
        );
        if video.tuning == Tuning::Slides && ffmpeg.h264() == X264 {
            // A mean rate would be reached slowly, and a new slide would stay blurred for seconds.
            options += " -crf 25";
        }
        for (place, Rendition { height, bits_per_s }) in video.renditions.iter().enumerate() {
            let packets = bits_per_s.saturating_sub(video.beside_bits_per_s) as f64;
            let overhead = TABLES_BITS_PER_S + FRAME_BITS * frames_per_s.unwrap_or(30.0);
            let rate = (PAYLOAD * (packets - overhead)).max(LEAST_BITS_PER_S) as u64;
            // A keyframe can take most of the buffer, and needs less of it if there is one in each second.
            let buffer = rate / (1 + u64::from(video.tuning == Tuning::Source));
            // H.264 cannot have odd sizes.
            let side = format!("min({height},trunc(min(iw,ih)/2)*2)");
            let scale = format!("scale='if(lt(iw,ih),{side},-2)':'if(lt(iw,ih),-2,{side})'");
            options += &format!(
                " -map {track} -filter:v:{place} {filters}{scale} -b:v:{place} {rate} -maxrate:v:{place} {rate} -bufsize:v:{place} {buffer}"
            );
        }
        options
    }
}
