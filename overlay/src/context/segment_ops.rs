//! The costliest work of a peer: hashing shards, decoding segments, and other computations that every peer repeats.
//!
//! These are pure functions behind a trait, because a simulation runs thousands of peers over the same shards and may
//! reuse one peer's results. A single peer computes everything itself ([`Compute`]).

use crate::{
    base::{
        coding::Coder,
        digest::{self, Digest, Hashes, Leaf, Tree},
        hash::{Domain, Hash},
        wire::{Frame, Malformed},
    },
    message::Message,
    network::{
        genesis::Network,
        view::{self, SegmentNumber, StreamNumber},
    },
};
use bytes::Bytes;
use std::sync::Arc;

/// The computations. Every implementation gives the same results as [`Compute`].
pub trait SegmentOps: Send + Sync {
    /// The [message](Message::decode) of a frame, and its body.
    fn message(&self, frame: &Frame) -> Result<(Message, Bytes), Malformed>;

    /// How far shards are [rotated](view::rotation) over slots in a segment.
    fn rotation(&self, beacon: Hash, stream: StreamNumber, segment: SegmentNumber, n: u8) -> u8;

    /// The leaf of a shard.
    fn leaf(&self, shard: &Bytes) -> Leaf;

    /// The tree over all leaves of a segment.
    fn tree(&self, leaves: &Hashes) -> Arc<Tree>;

    /// The data shards of a segment, from shards that were each verified with its digest; `None` if there are too few,
    /// or if they do not yield the signed payload.
    fn decode(
        &self,
        coder: &Coder,
        digest: &Digest,
        shards: &[Option<Bytes>],
    ) -> Option<Vec<Bytes>>;

    /// The parity shards of a segment that was decoded.
    fn parity(&self, coder: &Coder, digest: &Digest, data: &[Bytes]) -> Vec<Bytes>;

    /// The same bytes, which many peers keep, perhaps in a buffer that they share.
    fn intern(&self, bytes: Bytes) -> Bytes {
        bytes
    }

    /// The same for a network in a term.
    fn intern_network(&self, network: Network) -> Network {
        network
    }
}

/// Computes everything.
#[derive(Clone, Copy, Debug, Default)]
pub struct Compute;

impl SegmentOps for Compute {
    fn message(&self, frame: &Frame) -> Result<(Message, Bytes), Malformed> {
        Message::decode(frame)
    }

    fn rotation(&self, beacon: Hash, stream: StreamNumber, segment: SegmentNumber, n: u8) -> u8 {
        view::rotation(beacon, stream, segment, n)
    }

    fn leaf(&self, shard: &Bytes) -> Leaf {
        digest::leaf(shard)
    }

    fn tree(&self, leaves: &Hashes) -> Arc<Tree> {
        Arc::new(Tree::new(leaves))
    }

    fn decode(
        &self,
        coder: &Coder,
        digest: &Digest,
        shards: &[Option<Bytes>],
    ) -> Option<Vec<Bytes>> {
        let header = digest.header();
        let data = coder.decode(shards)?;
        (payload_hash(&data, header.length as usize) == header.payload).then_some(data)
    }

    fn parity(&self, coder: &Coder, _digest: &Digest, data: &[Bytes]) -> Vec<Bytes> {
        coder.parity(data)
    }
}

/// The hash of a payload given as data shards.
pub fn payload_hash(data: &[Bytes], length: usize) -> Hash {
    // In one piece: BLAKE3 hashes a long text several times as fast as many short ones.
    Domain::Payload.hash_one(&payload(data, length).concat())
}

/// The payload of a segment in pieces, without the padding of its data shards.
pub fn payload<'a>(data: impl IntoIterator<Item = &'a Bytes>, length: usize) -> Vec<Bytes> {
    let mut left = length;
    let data = data.into_iter();
    let mut pieces = Vec::with_capacity(data.size_hint().1.unwrap_or_default());
    for shard in data {
        let piece = shard.slice(..shard.len().min(left));
        left -= piece.len();
        if !piece.is_empty() {
            pieces.push(piece);
        }
    }
    pieces
}
