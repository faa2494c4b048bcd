//! Live sources that others send to this node.
//!
//! | module | what it takes |
//! | --- | --- |
//! | [`udp`] | MPEG-TS in datagrams |
//! | [`ffmpeg`] | what OBS and other encoders send by SRT or RTMP, through an ffmpeg that listens |

pub mod ffmpeg;
pub(crate) mod recorder;
pub mod udp;

pub use super::address::{Address, AddressError, Protocol};
