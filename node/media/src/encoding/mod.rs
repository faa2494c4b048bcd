//! The frames that go into an encoder, and those that come out of it. Times are in 90 kHz ticks, on a clock that neither wraps nor jumps.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `source` | the tracks of a stream, and the frames from which an encoder can start |
//! | `video` | the format and motion of its video, and the frames that fill a pause |
//! | `captions` | closed captions, which go around the encoder |

mod captions;
mod source;
mod video;

pub use source::Source;
pub use video::Shape;

use crate::{
    mp4::units::Assembler,
    ts::packet::{Packet, Timestamps, wrap},
};
use std::collections::BTreeMap;

/// A frame of video, or some frames of audio.
#[derive(Clone, Debug, Default)]
pub struct Frame {
    /// Its track.
    pub pid: u16,
    /// When it is decoded.
    pub dts: i64,
    /// When it is shown.
    pub pts: i64,
    /// Whether it is video with which a decoder can start.
    pub is_keyframe: bool,
    /// The bytes of its elementary stream.
    pub payload: Vec<u8>,
}

impl Frame {
    /// Its timestamps on a clock that is ahead by this much.
    pub fn timestamps(&self, offset: i64) -> Timestamps {
        Timestamps {
            pts: wrap(self.pts + offset),
            dts: wrap(self.dts + offset),
        }
    }
}

/// Puts the frames of several tracks together.
#[derive(Default)]
pub struct Demuxer(BTreeMap<u16, (Assembler, Option<Frame>)>);

impl Demuxer {
    /// Takes a packet, and the frame that `begins` in it without a payload. Returns the frame before that one.
    pub fn push(&mut self, packet: &Packet, begins: Option<Frame>) -> Option<Frame> {
        let (assembler, coming) = self.0.entry(packet.pid()).or_default();
        let unit = assembler.push(packet);
        packet.timestamps()?;
        let (frame, payload) = (std::mem::replace(coming, begins)?, unit?.payload);
        Some(Frame { payload, ..frame })
    }

    /// Whether a frame of a track has begun, and is not whole yet.
    fn is_coming(&self, pid: u16) -> bool {
        self.0
            .get(&pid)
            .is_some_and(|it| it.0.coming_at().is_some())
    }

    /// The frames that are coming in and are known to be whole, or that `has_ended` says so of.
    pub fn flush(&mut self, has_ended: impl Fn(&Frame) -> bool) -> Vec<Frame> {
        let whole = self.0.values_mut().filter_map(|(assembler, coming)| {
            let unit = match has_ended(coming.as_ref()?) {
                true => assembler.finish(),
                false => assembler.flush(),
            };
            let payload = unit?.payload;
            coming.take().map(|frame| Frame { payload, ..frame })
        });
        whole.collect()
    }
}
