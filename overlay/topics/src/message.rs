//! Messages between replicas. Any message may be lost, so requests are retried.

use crate::{
    batch::{Batch, MAX_BATCH_BYTES},
    proof::Excerpt,
};
use hamlet_overlay::{
    base::{hash::Hash, identity::Signature},
    topic::{Attestation, BatchName, Manifest},
};
use serde::{Deserialize, Serialize};

/// The most batches that are asked for at once: their answers fit a link's queue.
pub(crate) const WINDOW: usize = 12;

/// How much of the window a batch takes: a large record counts as several, and two of the largest fit.
pub(crate) fn window_share(batch: &BatchName) -> usize {
    (batch.bytes as usize)
        .div_ceil(MAX_BATCH_BYTES)
        .clamp(1, WINDOW / 2)
}

/// A message between members of a cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks to store the batches of a write. They come along if they are small.
    Offer(Manifest, Vec<Batch>),
    /// The batches of the receiver's write with this number are stored.
    Stored(u64, Attestation),
    /// Asks for the batches at these places.
    Want(Vec<Hash>),
    /// The batch at a place.
    Batch(Hash, Batch),
    /// Asks for the leaves of a tree from an index on.
    Fetch(Tree, u64),
    /// The first of them.
    Excerpt(Tree, Excerpt),
    /// Asks to sign the checkpoint of a tree.
    Sign(Tree),
    /// The signature.
    Signed(Tree, Signature),
}

/// A topic's tree at one size.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tree {
    /// The topic's id.
    pub topic: u64,
    /// The number of leaves.
    pub size: u64,
}
