//! Live sources that others send to this node.
//!
//! | module | what it takes |
//! | --- | --- |
//! | [`udp`] | MPEG-TS in datagrams |
//! | `rtmp` | what OBS and other encoders send by RTMP |
//! | `srt` | what they send by SRT, through an ffmpeg that listens |
//! | [`recorder`] | what a browser sends |

mod port;
pub mod recorder;
pub(super) mod rtmp;
pub(super) mod srt;
pub mod udp;

pub use super::address::{Address, AddressError, Protocol};
pub use rtmp::Encryption;
