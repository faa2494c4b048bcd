//! The containers of Hamlet's video. Nothing here does IO or decodes a frame, so the node and a browser tab run the same code.
//!
//! | module | what it does |
//! | --- | --- |
//! | [`rtmp`] | admits an encoder by its stream key, and passes on its FLV tags |
//! | [`flv`] | remuxes these to MPEG-TS |
//! | [`ts`] | reads MPEG-TS, which the network carries, and cuts it into segments |
//! | [`mp4`] | remuxes segments to fragmented MP4, for browsers |
//! | [`export`] | remuxes them to one seekable MP4 file |
//! | [`sps`] | reads the size and rate that H.264 video declares |

pub mod export;
pub mod flv;
pub mod mp4;
pub mod rtmp;
pub mod sps;
pub mod ts;

#[cfg(test)]
const CLIP: &[u8] = include_bytes!("../../video/assets/clip.ts");
