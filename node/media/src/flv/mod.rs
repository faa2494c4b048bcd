//! FLV (Adobe's Video File Format Specification 10.1, annex E) with H.264 and AAC, remuxed to MPEG-TS.
//!
//! A track may begin at any time, and its configuration may change. Damaged tags are left out, and so are the
//! further tracks of Enhanced RTMP.

mod aac;
mod avc;
mod clock;

use crate::ts::{
    muxer::Muxer,
    packet::{SECOND, Timestamps, wrap},
    program::Elementary,
};
use bytes::Bytes;
use clock::{Clock, Track};
use mpeg2ts_reader::StreamType;
use std::time::Duration;

/// What a file with audio and video has before its first tag.
pub(crate) const HEADER: &[u8] = b"FLV\x01\x05\0\0\0\x09\0\0\0\0";

const AUDIO: u8 = 8;
const VIDEO: u8 = 9;
/// The bytes of a tag before its body, and after it.
const HEAD_BYTES: usize = 11;
const TAIL_BYTES: usize = 4;
/// The most frames that are kept for a [handover](Remuxer::handover).
const RECENT: usize = 16;
/// Frames are due this long after the clock, in 90 kHz ticks.
const DELAY: i64 = SECOND / 5;

/// One frame or configuration of a track, or metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tag(Bytes);

impl Tag {
    /// Takes the first tag off these bytes, if it is whole.
    pub fn take(bytes: &mut Bytes) -> Option<Tag> {
        let body = u32::from_be_bytes(*bytes.first_chunk()?) as usize & 0xff_ffff;
        let length = HEAD_BYTES + body + TAIL_BYTES;
        (bytes.len() >= length).then(|| Tag(bytes.split_to(length)))
    }

    /// The tag as it stands in a file.
    pub fn into_bytes(self) -> Bytes {
        self.0
    }

    /// Whether it configures a track of H.264 or AAC.
    pub fn is_config(&self) -> bool {
        matches!(
            self.content(),
            Ok(Content::AacConfig(_) | Content::AvcConfig(_))
        )
    }

    /// Whether it is a frame of H.264 or AAC.
    pub fn is_frame(&self) -> bool {
        matches!(self.content(), Ok(Content::Aac(_) | Content::Avc { .. }))
    }

    /// Whether it is of the first audio or video track.
    pub(crate) fn is_media(&self) -> bool {
        // A `Multitrack` packet with one track, which follows the codec's name.
        let is_further = match (self.0[0], self.body()) {
            (AUDIO, [0x95, 0..0x10, _, _, _, _, 1..=255, ..]) => true,
            (VIDEO, [kind, 0..0x10, _, _, _, _, 1..=255, ..]) => kind & 0x8f == 0x86,
            _ => false,
        };
        matches!(self.0[0], AUDIO | VIDEO) && !is_further
    }

    fn body(&self) -> &[u8] {
        &self.0[HEAD_BYTES..self.0.len() - TAIL_BYTES]
    }

    fn ms(&self) -> u32 {
        u32::from_be_bytes([7, 4, 5, 6].map(|at| self.0[at]))
    }

    fn content(&self) -> Result<Content<'_>, OtherCodec> {
        Ok(match (self.0[0], self.body()) {
            _ if !self.is_media() => Content::Nothing,
            // ffmpeg sends an empty configuration until it has seen the first frame.
            (AUDIO, [0xa0..=0xaf, 0]) => Content::Nothing,
            (AUDIO, [0xa0..=0xaf, 0, config @ ..]) => Content::AacConfig(config),
            (AUDIO, [0xa0..=0xaf, 1, frame @ ..]) => Content::Aac(frame),
            (AUDIO, [..0xa0 | 0xb0.., _, ..]) => return Err(OtherCodec::Audio),
            // A command instead of a frame.
            (VIDEO, [0x50..=0x5f, ..]) => Content::Nothing,
            // Enhanced RTMP sets the highest bit. Its packet type 4 is metadata, which H.264 may have too.
            (VIDEO, [kind, ..]) if kind & 0x8f == 0x84 => Content::Nothing,
            (VIDEO, [kind, _, ..]) if kind & 0x8f != 7 => return Err(OtherCodec::Video),
            (VIDEO, [_, 0, _, _, _, config @ ..]) => Content::AvcConfig(config),
            (VIDEO, [kind, 1, a, b, c, units @ ..]) => Content::Avc {
                is_keyframe: kind >> 4 == 1,
                shown_after_ms: i32::from_be_bytes([*a, *b, *c, 0]) >> 8,
                units,
            },
            _ => Content::Nothing,
        })
    }
}

enum Content<'a> {
    AacConfig(&'a [u8]),
    Aac(&'a [u8]),
    AvcConfig(&'a [u8]),
    Avc {
        is_keyframe: bool,
        shown_after_ms: i32,
        units: &'a [u8],
    },
    Nothing,
}

/// A track that a [`Remuxer`] does not take.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OtherCodec {
    /// Its video.
    #[error("video other than H.264")]
    Video,
    /// Its audio. AAC has to fit into an ADTS header.
    #[error("audio other than common AAC")]
    Audio,
}

/// Makes MPEG-TS of one encoder's tags.
pub struct Remuxer {
    /// The time of the first frame in the output.
    start_ms: u32,
    clock: Clock,
    video: Option<(avc::Config, Tag)>,
    audio: Option<(aac::Config, Tag)>,
    recent: Vec<Tag>,
    muxer: Muxer,
    has_begun: bool,
}

impl Default for Remuxer {
    fn default() -> Remuxer {
        Remuxer::new(Duration::ZERO)
    }
}

impl Remuxer {
    /// One whose clock starts at this time.
    pub fn new(start: Duration) -> Remuxer {
        Remuxer {
            start_ms: start.as_millis() as u32,
            clock: Clock::default(),
            video: None,
            audio: None,
            recent: Vec::new(),
            muxer: Muxer::new(DELAY, 0),
            has_begun: false,
        }
    }

    /// The packets for the next tag; there may be none.
    pub fn push(&mut self, tag: &Tag) -> Result<Vec<u8>, OtherCodec> {
        let frame = match tag.content()? {
            Content::Nothing => None,
            Content::AacConfig(bytes) => {
                self.audio = Some((
                    aac::Config::read(bytes).ok_or(OtherCodec::Audio)?,
                    tag.clone(),
                ));
                None
            }
            Content::AvcConfig(bytes) => {
                if let Some(config) = avc::Config::read(bytes) {
                    self.video = Some((config, tag.clone()));
                }
                None
            }
            Content::Aac(frame) => {
                let frame = self.audio.as_ref().and_then(|(it, _)| it.with_adts(frame));
                frame.map(|frame| (Track::Audio, frame, 0, false))
            }
            Content::Avc {
                is_keyframe,
                shown_after_ms,
                units,
            } => {
                let frame = self
                    .video
                    .as_ref()
                    .and_then(|(it, _)| it.annex_b(units, is_keyframe));
                frame.map(|(frame, is_keyframe)| (Track::Video, frame, shown_after_ms, is_keyframe))
            }
        };
        let Some((track, frame, shown_after_ms, is_keyframe)) = frame else {
            return Ok(Vec::new());
        };
        if is_keyframe || self.recent.len() == RECENT {
            self.recent.clear();
        }
        self.recent.push(tag.clone());
        let at = self.timestamps(track, tag.ms(), shown_after_ms);
        // Players start anew when the program's table changes. So a new track is listed only at a keyframe.
        if !std::mem::replace(&mut self.has_begun, true) || is_keyframe {
            let video = self.video.iter().map(|_| (Track::Video, StreamType::H264));
            let tracks = video.chain(self.audio.iter().map(|_| (Track::Audio, StreamType::ADTS)));
            let streams = tracks.map(|(track, kind)| Elementary::new(track as u16, kind));
            self.muxer.list(1, &[(1, streams.collect())]);
        }
        self.muxer.write(track as u16, at, is_keyframe, &frame);
        Ok(self.muxer.take())
    }

    /// The beginning of an FLV file with which another program can go on: the configurations, and the last few frames.
    pub fn handover(self) -> Bytes {
        let configs = [self.video.map(|it| it.1), self.audio.map(|it| it.1)];
        let tags = configs.into_iter().flatten().chain(self.recent);
        HEADER
            .iter()
            .copied()
            .chain(tags.flat_map(Tag::into_bytes))
            .collect()
    }

    fn timestamps(&mut self, track: Track, ms: u32, shown_after_ms: i32) -> Timestamps {
        let (time, moved) = self.clock.time(track, ms);
        let ms = self.start_ms.wrapping_add(time as u32);
        // A frame that is decoded later is still shown in time, if it can be.
        let shown_after_ms = (shown_after_ms - moved as i32).max(shown_after_ms.min(0));
        // 2^32 ms are a multiple of 2^33 ticks, so both clocks wrap together.
        let ticks = |ms: u32| wrap(i64::from(ms) * (SECOND / 1_000) + DELAY);
        Timestamps {
            pts: ticks(ms.wrapping_add_signed(shown_after_ms)),
            dts: ticks(ms),
        }
    }
}

#[cfg(test)]
mod tests;
