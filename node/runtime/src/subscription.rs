//! Receiving a stream.

use bytes::Bytes;
use hamlet_base::error::Failure;
use hamlet_channel::streaming::Streaming;
use hamlet_peer::config::uri::StreamUri;
use hamlet_video::playback::{Played, Player};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The segments of a live stream, in order, each verified against the source's signature.
///
/// It begins at a recent segment with which a decoder can start. A node that has just joined takes up to a few seconds to find
/// providers, and misses what is published meanwhile; data that has to arrive belongs in a [topic](crate::Topic). A reader that
/// falls about 16 s behind skips ahead, and holds up neither the node nor other readers.
#[derive(Debug)]
pub struct Subscription(Player);

/// A piece of a stream, by default a quarter of a second of video.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Segment {
    /// Its place in the stream. Numbers ascend, and jump when the source's node starts again.
    pub number: u64,
    /// Its part of the source's bytes.
    pub payload: Bytes,
    /// Whether a decoder can start with it.
    pub random_access: bool,
    /// Whether segments are missing between the one before and this one.
    pub discontinuity: bool,
    /// When the source cut it, by the source's clock.
    pub cut_at: SystemTime,
}

impl Subscription {
    pub(super) async fn begin(
        streaming: &Streaming,
        uri: Option<StreamUri>,
    ) -> Result<Subscription, Failure> {
        let stream = streaming.choose(uri).await?;
        Ok(Subscription(streaming.playback().play(stream).await?))
    }

    /// The next segment. It waits while the source publishes nothing, and is `None` once the node has stopped.
    /// A stream has no end of its own, since its source may publish again. Cancel-safe.
    pub async fn next(&mut self) -> Option<Segment> {
        let Played { piece, gap, .. } = self.0.next_exact().await?;
        let cut_at = UNIX_EPOCH.checked_add(Duration::from_millis(piece.cut_unix_ms));
        Some(Segment {
            number: piece.number,
            payload: piece.payload.concat().into(),
            random_access: piece.random_access,
            discontinuity: gap,
            cut_at: cut_at.unwrap_or(UNIX_EPOCH),
        })
    }
}
