//! Turns messages into bytes and back, in one place.
//!
//! A frame is a small head in bincode (varint integers, little-endian) and an opaque body, such as the bytes of a
//! shard, so that a relay passes a shard on without copying it. [`MAX_HEAD_BYTES`] and [`MAX_FRAME_BYTES`] bound every
//! decode, and every list has a bound of its own.

use bincode::config::{Configuration, Limit, LittleEndian, Varint};
use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

pub use hamlet_consensus::wire::{Malformed, encode, run};

/// The largest head of a frame, in bytes: a digest of 64 leaves takes about 1,200.
pub const MAX_HEAD_BYTES: usize = 4096;
/// The largest frame, head and body, in bytes.
pub const MAX_FRAME_BYTES: usize = 1 << 20;

const CONFIG: Configuration<LittleEndian, Varint, Limit<MAX_HEAD_BYTES>> =
    bincode::config::standard().with_limit::<MAX_HEAD_BYTES>();

/// The unit that crosses a link. Clones share the bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Frame {
    /// The message's head.
    pub head: Bytes,
    /// The bytes that follow it.
    pub body: Bytes,
}

impl Frame {
    /// A received frame, with head and body in one piece.
    pub fn received(bytes: Bytes) -> Frame {
        Frame {
            head: bytes,
            body: Bytes::new(),
        }
    }

    /// Head and body together, in bytes.
    pub fn len(&self) -> usize {
        self.head.len() + self.body.len()
    }

    /// Whether there is nothing in it.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// Encodes the head of a frame. Nearly all are short, and take one allocation.
pub(crate) fn encode_head<T: Serialize>(value: &T) -> Bytes {
    let mut short = [0; 128];
    match bincode::serde::encode_into_slice(value, &mut short, CONFIG) {
        Ok(length) => Bytes::copy_from_slice(&short[..length]),
        Err(_) => encode(value).into(),
    }
}

/// Decodes the head of a frame; the body is what follows it.
pub fn decode<T: DeserializeOwned>(frame: &Frame) -> Result<(T, Bytes), Malformed> {
    if frame.len() > MAX_FRAME_BYTES {
        return Err(Malformed);
    }
    let (value, used) =
        bincode::serde::decode_from_slice(&frame.head, CONFIG).map_err(|_| Malformed)?;
    match (used == frame.head.len(), frame.body.is_empty()) {
        (true, _) => Ok((value, frame.body.clone())),
        (false, true) => Ok((value, frame.head.slice(used..))),
        (false, false) => Err(Malformed),
    }
}
