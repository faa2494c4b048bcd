//! The node's own remuxer. A tab needs only a part of what these modules offer.

#![allow(dead_code, unused_imports)]

#[path = "../../../src/media/playback/mp4/mod.rs"]
pub mod mp4;
#[path = "../../../src/media/ts/mod.rs"]
pub mod ts;
