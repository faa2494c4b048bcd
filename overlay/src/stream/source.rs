//! The source: signs, codes and gives out its segments.

use super::{Stream, budget::Budget};
use crate::{
    base::{
        bucket::Bucket,
        digest::{Digest, Header},
        hash::Hash,
    },
    context::{PeerContext, segment_ops},
    io::{Cut, Event, PublishError},
    network::view::SegmentNumber,
};

/// About what the signed header and the proof add to a shard.
pub(super) const PROOF_BYTES: usize = 350;

/// The state of the stream that this peer publishes itself.
pub(super) struct Source {
    next: SegmentNumber,
    previous: Option<Hash>,
    pub bucket: Bucket,
    budget: Budget,
}

impl Source {
    pub fn new(next: SegmentNumber, bucket: Bucket) -> Source {
        Source {
            next,
            previous: None,
            bucket,
            budget: Budget::default(),
        }
    }

    /// The first segment number that it has not used.
    pub fn next(&self) -> SegmentNumber {
        self.next
    }
}

impl Stream {
    /// Publishes the next segment.
    pub fn publish(&mut self, context: &mut PeerContext, cut: Cut) -> Result<(), PublishError> {
        let length = cut.payload.len();
        if self.state.stopped.is_some() {
            return Err(PublishError::Stopped);
        }
        if self.max_bits_per_s == 0 {
            return Err(PublishError::NotAPublisher);
        }
        if !(1..=self.max_segment_bytes).contains(&length) {
            return Err(PublishError::Size {
                limit: self.max_segment_bytes,
            });
        }
        if !self.own.bucket.take(length as u64, context.now) {
            let max_bits_per_s = self.max_bits_per_s;
            return Err(PublishError::OverRate { max_bits_per_s });
        }
        let number = self.own.next;
        self.own.next += 1;
        let shard_bytes = context.coder.shard_len(length) + PROOF_BYTES;
        let budget = self
            .own
            .budget
            .shards(context, shard_bytes, cut.random_access);
        let shards = context.coder.encode(&cut.payload);
        let header = Header {
            stream: self.state.number,
            segment: number,
            length: length as u32,
            parity: 0,
            random_access: cut.random_access,
            cut_unix_ms: cut.cut_unix_ms,
            payload: segment_ops::payload_hash(&shards[..self.state.k.into()], length),
            previous: self.own.previous,
        };
        let leaves = shards.iter().map(|shard| context.ops.leaf(shard)).collect();
        let digest = Digest::sign(header, leaves, context.network(), &*context.signer);
        self.own.previous = Some(digest.link());
        self.begin(context, digest);
        let k = self.state.k.into();
        let segment = self.segment(context, number);
        segment.fill(shards, k);
        segment.is_abandoned =
            budget.is_none() && context.upload.ceiling() < Some(context.upload.streams);
        (segment.arrivals.decoded, self.state.decoded_at) = (Some(context.now), Some(context.now));
        self.report.published += 1;
        self.report.published_bytes += length as u64;
        context.event(Event::Published {
            stream: self.state.number,
            segment: number,
        });
        if let Some(budget) = budget {
            let (forest, mut shared) = self.forest(context);
            let count = forest.roots.publish(&mut shared, number, budget);
            forest.spread(&mut shared, number);
            self.own.budget.spend(context, count * shard_bytes);
        }
        self.request_reports(context);
        self.play(context);
        Ok(())
    }
}
