//! Live sources that others send to this node.
//!
//! | module | what it takes |
//! | --- | --- |
//! | [`udp`] | MPEG-TS in datagrams |
//! | `rtmp` | what OBS and other encoders send by RTMP |
//! | [`ffmpeg`] | what they send by SRT, through an ffmpeg that listens |

pub mod ffmpeg;
pub mod recorder;
mod rtmp;
pub mod udp;

pub use super::address::{Address, AddressError, Protocol};
pub use rtmp::Encryption;
