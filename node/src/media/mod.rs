//! Video on its way into and out of the network.
//!
//! | module | what is in it |
//! | --- | --- |
//! | [`ingest`] | from a source to segments |
//! | [`playback`] | from segments to players |
//! | `quality` | the qualities in a stream, each of which can be verified alone |
//! | `show` | when a show is live, interrupted or over, and what begins a new one |
//! | `archive` | stored segments, for replays |
//! | [`ts`] | MPEG transport streams |

pub(crate) mod archive;
pub mod ingest;
pub mod playback;
pub(crate) mod quality;
pub(crate) mod show;

pub use hamlet_media::ts;
