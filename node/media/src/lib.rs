//! The containers of Hamlet's video. Nothing here does IO or decodes a frame, so the node and a browser tab run the same code.
//!
//! | module | what it does |
//! | --- | --- |
//! | [`rtmp`] | admits an encoder by its stream key, and passes on its FLV tags |
//! | [`flv`] | remuxes these to MPEG-TS |
//! | [`ts`] | reads MPEG-TS, which the network carries, and cuts it into segments |
//! | [`mp4`] | remuxes segments to fragmented MP4, for browsers |
//! | [`export`] | remuxes them to one seekable MP4 file |
//! | [`encoding`] | takes it apart into frames for an encoder |
//! | [`format`](mod@format) | finds the timestamps and formats that playlists name |

pub mod encoding;
pub mod export;
pub mod flv;
pub mod format;
pub mod mp4;
pub mod rtmp;
pub mod ts;

#[cfg(test)]
const CLIP: &[u8] = include_bytes!("../../video/assets/clip.ts");
