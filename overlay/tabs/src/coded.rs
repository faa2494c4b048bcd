//! A segment with the proofs of its shards.

use crate::message::{Shard, ToTab};
use bytes::Bytes;
use hamlet_overlay::base::{
    coding::Coder,
    digest::{Claim, SegmentNumber, Tree, leaf},
    set::ShardSet,
};
use std::sync::Arc;

/// A segment as the messages that a node sends to its tabs.
#[derive(Clone, Debug)]
#[non_exhaustive]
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
    /// Codes a payload again, to prove its data shards.
    pub fn new(claim: Claim, payload: &[u8], coder: &Coder) -> Coded {
        let (segment, all) = (claim.signed.header.segment, coder.encode(payload));
        let tree = Tree::new(&all.iter().map(|bytes| leaf(bytes)).collect());
        let shards = (0..).zip(all).take(coder.k()).map(|(number, bytes)| {
            let path = tree.path(number);
            let shard = Shard {
                segment,
                number,
                path,
                bytes,
            };
            ToTab::Shard(shard).encode()
        });
        Coded {
            number: segment,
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
