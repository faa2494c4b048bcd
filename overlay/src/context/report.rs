//! Counters that a peer keeps, for status pages and for tests.

use crate::{
    base::identity::PeerId,
    io::{Class, Refusal},
    network::view::{SegmentNumber, StreamNumber},
};
use serde::Serialize;
use std::collections::BTreeMap;

/// Counters of a peer since it started.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Report {
    /// Per stream.
    pub streams: BTreeMap<StreamNumber, StreamReport>,
    /// Bytes of frames handed out to be sent, once per receiver, by class.
    pub sent_bytes: BTreeMap<Class, u64>,
    /// Bytes of received frames.
    pub received_bytes: u64,
    /// Refused messages by kind, over all senders.
    pub refused: BTreeMap<Refusal, u64>,
    /// Refused messages by sender. Duplicates are left out, since nobody is to blame for them.
    #[serde(serialize_with = "by_text")]
    pub refused_from: BTreeMap<PeerId, BTreeMap<Refusal, u64>>,
    /// Links that are wanted.
    pub links_wanted: usize,
    /// Links that are connected.
    pub links_connected: usize,
}

/// Counters of one stream since the peer started.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct StreamReport {
    /// The newest segment whose digest was verified.
    pub newest: Option<SegmentNumber>,
    /// Bytes of the segments whose digests were verified, whether they are played here or only relayed.
    pub announced_bytes: u64,
    /// Bytes published, at the source.
    pub published_bytes: u64,
    /// Segments published, at the source.
    pub published: u64,
    /// Segments handed out in order.
    pub delivered: u64,
    /// Bytes handed out in order.
    pub delivered_bytes: u64,
    /// Segments decoded, in order or not.
    pub restored: u64,
    /// Segments decoded after shards had to be asked for.
    pub repaired: u64,
    /// Segments skipped.
    pub skipped: u64,
    /// Segments decoded and waiting for an earlier one.
    pub buffered: usize,
    /// Slots of the peer's cluster whose holders have failed it as parents or children.
    pub silent_slots: Vec<u8>,
    /// Why the stream ended, if it did.
    pub stopped: Option<String>,
}

/// Writes keys of peers as text, since formats like JSON take no other keys.
fn by_text<S: serde::Serializer, T: Serialize>(
    map: &BTreeMap<PeerId, T>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_map(map.iter().map(|(peer, value)| (peer.to_string(), value)))
}
