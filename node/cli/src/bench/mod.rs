//! Measuring what users see.
//!
//! | module | what is in it |
//! | --- | --- |
//! | [`browser`] | a Chromium without a window |
//! | [`churn`] | how a video plays on in a network of processes of which some are killed and replaced |
//! | [`playback`] | how soon, how late and how steadily the stream of a demonstration is shown |
//! | [`topics`] | how fast topics are, and what they keep under faults, beside NATS |

pub mod browser;
pub mod churn;
pub mod playback;
pub mod topics;
