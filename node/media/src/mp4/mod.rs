//! A transport stream as fragmented MP4, for browsers.
//!
//! H.264 video and AAC audio are taken out of their packets and put into other boxes, never decoded. A
//! fragment holds what one segment completed; where a decoder can start, a new one begins.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `units` | PES payloads out of packets |
//! | `h264`, `aac` | frames of video and sound out of these, and what configures a decoder |
//! | `timeline` | one unbroken time, whatever the source's clock does |
//! | `tracks` | the samples of video and audio, without holes or overlaps |
//! | `still` | a frame that repeats the last one |
//! | `boxes` | MP4 |
//! | `remuxer` | segments in, fragments out |

pub mod aac;
mod boxes;
pub(crate) mod h264;
mod remuxer;
mod still;
pub(crate) mod timeline;
mod tracks;
pub(crate) mod units;

pub use remuxer::Remuxer;

use bytes::Bytes;
use serde::Serialize;
use std::sync::Arc;

/// The head of a stream, which a player needs before the first fragment.
#[derive(Debug, PartialEq, Eq)]
pub struct Init {
    /// The boxes `ftyp` and `moov`.
    pub bytes: Bytes,
    /// The codecs as browsers know them (RFC 6381).
    pub codecs: String,
    /// The video, if there is any.
    pub video: Option<Video>,
    /// The sound, if there is any.
    pub audio: Option<Audio>,
}

/// The format of the video.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Video {
    /// Width in pixels.
    pub width: u16,
    /// Height in pixels.
    pub height: u16,
}

/// The format of the sound.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Audio {
    /// The sample rate in Hz.
    pub sample_rate: u32,
    /// The channel configuration: 1 is mono, 2 is stereo.
    pub channels: u8,
}

/// A part of a stream that is complete in itself once its [`Init`] is known.
#[derive(Debug)]
pub struct Fragment {
    /// Its place in the stream, counted up by one.
    pub number: u64,
    /// The head that it needs.
    pub init: Arc<Init>,
    /// The boxes `prft`, `moof` and `mdat`.
    pub bytes: Bytes,
    /// Whether a decoder can start with it.
    pub random_access: bool,
}
