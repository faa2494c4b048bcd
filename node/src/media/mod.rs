//! Video on its way into and out of the network.
//!
//! | module | what is in it |
//! | --- | --- |
//! | [`ingest`] | from a source to segments |
//! | [`playback`] | from segments to players |
//! | `quality` | the qualities in a stream, each of which can be verified alone |
//! | `archive` | stored segments, for replays |
//! | [`ts`] | MPEG transport streams |

pub(crate) mod archive;
pub mod ingest;
pub mod playback;
pub(crate) mod quality;

pub use hamlet_media::ts;
