//! MPEG transport streams (ISO/IEC 13818-1): just enough to cut them, pace them and join them again.
//!
//! Headers, tables and PES headers are read with `mpeg2ts-reader`. [`packet`] finds packets in bytes and changes them;
//! [`program`] knows the tables, the time over wraps and jumps, and the points where a decoder can start; [`segmenter`] cuts there;
//! [`muxer`] writes a stream; [`sps`] reads the format of H.264; [`trailer`] holds what a source adds to its segments.

pub mod muxer;
pub mod packet;
pub mod program;
pub mod segmenter;
pub mod sps;
pub mod trailer;

#[cfg(any(test, feature = "test-kit"))]
pub mod fixtures;
