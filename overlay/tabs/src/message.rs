//! What a node and its tabs say to each other. Relays pass on the node's messages with shards as they are.
//!
//! Variants travel by position, so new ones go at the end.

use crate::stream::Stream;
use bytes::Bytes;
use hamlet_consensus::wire::{self, Malformed};
use hamlet_overlay::base::{
    digest::{Claim, Hashes, SegmentNumber},
    set::ShardSet,
};
use serde::{Deserialize, Serialize};

/// The version of a tab, which it names when it connects. From 1 on it knows [`ToTab::Resume`], and forwards shards from relays.
pub const VERSION: u8 = 1;
/// The longest message from a tab to its node, in bytes. It holds the SDP of a data channel.
pub const MAX_TO_NODE_BYTES: usize = 4096;
/// The most receivers of one tab: with eight stripes, five times the stream.
pub const MAX_RECEIVERS: u8 = 40;

/// The node's number for a relay and a receiver of one stripe.
pub type PairId = u32;

/// A data shard, with its Merkle path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Shard {
    pub(crate) segment: SegmentNumber,
    pub(crate) number: u8,
    pub(crate) path: Hashes,
    pub(crate) bytes: Bytes,
}

/// A tab's part in a pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Role {
    /// It forwards the stripe, and makes the WebRTC offer.
    Relay,
    /// It receives the stripe.
    Receiver,
}

/// Why a tab has closed a pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Reason {
    /// The connection did not open, or broke.
    Unreachable,
    /// The relay's shards were late three times in a row.
    Late,
    /// The other tab sent something that the source has not signed.
    Invalid,
    /// The tab's uplink is full, or its viewer does not want this.
    Declined,
}

/// A message from a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ToTab {
    /// The first one.
    Welcome(Stream),
    /// The next segment begins.
    Header(Claim),
    /// A shard.
    Shard(Shard),
    /// When a [probe](ToNode::Probe) was sent by the tab's clock, and when it came by the node's, in milliseconds.
    Echo(u64, u64),
    /// Connect with another tab for this stripe.
    Pair(PairId, Role, u8),
    /// A pair has ended.
    Close(PairId),
    /// WebRTC signalling from the other tab of a pair.
    Signal(PairId, String),
    /// The tab has waited, and is served from the next segment on. Those before stay incomplete.
    Resume,
}

/// A message from a tab.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ToNode {
    /// How many receivers the tab takes; `None` if it connects with no other tab.
    Capacity(Option<u8>),
    /// The tab's clock in milliseconds when a header came. It measures the queuing delay in both directions.
    Probe(u64),
    /// These shards are late.
    Want(SegmentNumber, ShardSet),
    /// The relay of a pair delivers.
    Confirm(PairId),
    /// The tab has closed a pair.
    Close(PairId, Reason),
    /// WebRTC signalling for the other tab of a pair.
    Signal(PairId, String),
}

impl ToTab {
    /// Its bytes.
    pub fn encode(&self) -> Bytes {
        wire::encode(self).into()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<ToTab, Malformed> {
        wire::decode(bytes)
    }
}

impl ToNode {
    /// Its bytes.
    pub fn encode(&self) -> Bytes {
        wire::encode(self).into()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<ToNode, Malformed> {
        match bytes.len() <= MAX_TO_NODE_BYTES {
            true => wire::decode(bytes),
            false => Err(Malformed),
        }
    }
}
