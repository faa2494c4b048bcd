//! A segment with the proofs of its shards.

use crate::{
    message::{Shard, ToTab},
    stream::used_shards,
};
use bytes::Bytes;
use hamlet_overlay::base::{
    coding::Coder,
    digest::{Claim, Hashes, Leaf, SegmentNumber, Tree, leaf},
    set::ShardSet,
};
use std::sync::Arc;

/// A segment as the messages that a node sends to its tabs.
#[derive(Clone, Debug)]
pub struct Coded {
    /// Its number.
    pub number: SegmentNumber,
    /// Its signed header.
    pub header: Bytes,
    pub(crate) random_access: bool,
    pub(crate) cut_unix_ms: u64,
    shards: Arc<[Bytes]>,
}

impl Coded {
    /// Codes a payload again, to prove the shards of its stripes.
    pub fn new(claim: Claim, payload: &[u8], coder: &Coder) -> Coded {
        let (_, shards) = prove(claim.signed.header.segment, payload, coder);
        Coded::of(claim, shards)
    }

    /// Codes a payload that has no signed header yet. `sign` makes that from the leaves of the shards.
    pub fn signed(payload: &[u8], coder: &Coder, sign: impl FnOnce(Hashes) -> Claim) -> Coded {
        let all = coder.encode(payload);
        let leaves: Hashes = all.iter().map(|bytes| leaf(bytes)).collect();
        let (tree, claim) = (Tree::new(&leaves), sign(leaves));
        Coded::of(
            claim,
            with_paths(claim.signed.header.segment, all, &tree, coder),
        )
    }

    fn of(claim: Claim, shards: Vec<Shard>) -> Coded {
        let shards = shards.into_iter().map(|it| ToTab::Shard(it).encode());
        Coded {
            number: claim.signed.header.segment,
            random_access: claim.signed.header.random_access,
            cut_unix_ms: claim.signed.header.cut_unix_ms,
            header: ToTab::Header(claim).encode(),
            shards: shards.collect(),
        }
    }

    /// The messages with these shards.
    pub fn shards(&self, shards: ShardSet) -> impl Iterator<Item = Bytes> {
        let shards = shards.iter();
        shards.filter_map(|shard| self.shards.get(usize::from(shard)).cloned())
    }
}

/// The root of a segment's Merkle tree, and the shards of its stripes.
pub(crate) fn prove(segment: SegmentNumber, payload: &[u8], coder: &Coder) -> (Leaf, Vec<Shard>) {
    let all = coder.encode(payload);
    let tree = Tree::new(&all.iter().map(|bytes| leaf(bytes)).collect());
    (tree.root(), with_paths(segment, all, &tree, coder))
}

fn with_paths(segment: SegmentNumber, all: Vec<Bytes>, tree: &Tree, coder: &Coder) -> Vec<Shard> {
    let numbers = 0..used_shards(coder.k() as u8, coder.n() as u8);
    let shards = numbers.zip(all).map(|(number, bytes)| Shard {
        segment,
        number,
        path: tree.path(number),
        bytes,
    });
    shards.collect()
}
