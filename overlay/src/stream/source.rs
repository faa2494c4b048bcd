//! The source: signs, codes and gives out its segments.

use super::{Stream, budget::Budget, rotation_of};
use crate::{
    base::{
        bucket::Bucket,
        digest::{Digest, Header},
        hash::Hash,
    },
    context::{PeerContext, ablation::Mechanism, segment_ops},
    io::{Class, Cut, Event, PublishError},
    network::view::SegmentNumber,
};

/// After it began, the source gives out all parity for this many segments.
const LEARNING: u64 = 12;

/// About what the signed header and the proof add to a shard.
pub(super) const PROOF_BYTES: usize = 350;

/// The state of the stream that this peer publishes itself.
pub(super) struct Source {
    first: SegmentNumber,
    next: SegmentNumber,
    previous: Option<Hash>,
    pub bucket: Bucket,
    budget: Budget,
}

impl Source {
    pub fn new(next: SegmentNumber, bucket: Bucket) -> Source {
        Source {
            first: next,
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

    /// Its relays are new, and nobody knows yet which of them deliver.
    pub fn learn_anew(&mut self) {
        self.first = self.next;
    }
}

impl Stream {
    /// Publishes the next segment.
    pub fn publish(&mut self, context: &mut PeerContext, cut: Cut) -> Result<(), PublishError> {
        self.follow_network(context);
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
        let table = context.table(self.state.number, number).clone();
        // At first nobody knows which relays deliver, so all parity is given out.
        let all = context.ablated.lacks(Mechanism::ParityAdaptation);
        let missing = if all || number < self.own.first + LEARNING {
            100
        } else {
            self.push.members.missing_share(&self.state, &table)
        };
        let rotation = rotation_of(context, self.state.number, number);
        let parity = parity_for(missing, self.state.k, self.state.n);
        let routes = self.push.routes(&self.state, context, rotation, &table);
        let shard_bytes = context.coder.shard_len(length) + PROOF_BYTES;
        let budget = self
            .own
            .budget
            .shards(context, shard_bytes, cut.random_access);
        let parity = routes.parity_within(rotation, parity, budget.unwrap_or(0));
        // A parity of 0 names the forest.
        let parity = if self.forest.is_some() {
            0
        } else {
            parity.max(1).min(self.state.n - self.state.k)
        };
        let shards = context.coder.encode(&cut.payload);
        let header = Header {
            stream: self.state.number,
            segment: number,
            length: length as u32,
            parity,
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
        if let Some(budget) = budget
            && let Some((forest, mut shared)) = self.forest(context)
        {
            let count = forest.roots.publish(&mut shared, number, budget);
            forest.spread(&mut shared, number);
            self.own.budget.spend(context, count * shard_bytes);
            self.announce_forest(context, number);
        } else if let Some(budget) = budget {
            self.push.members.carry(&mut self.state, context, number);
            let (first, further) = routes.copies(rotation, parity, budget);
            self.push.subscribers.feeds_relays = first.len() >= k;
            self.push.subscribers.copies = first.len() + further.len();
            // Without relays, the first copies are those for a subscriber.
            let count = first.len().max(self.push.subscribers.granted().min(k));
            self.own.budget.spend(context, count * shard_bytes);
            for (shard, link) in first.into_iter().chain(further) {
                self.state
                    .give(context, number, shard, &[link], Class::Live, true);
            }
            self.push
                .subscribers
                .provide(&mut self.state, context, number);
        }
        self.push.offer(&self.state, context, number);
        self.request_reports(context);
        self.play(context);
        Ok(())
    }
}

/// How much parity to give out when `missing` percent of the slots deliver nothing: enough for a cluster that is half
/// as much worse off, plus a reserve for sudden losses. The reserve costs little, since parity inside a cluster goes
/// only to members that lack it.
fn parity_for(missing: u8, k: u8, n: u8) -> u8 {
    let reserve = u32::from((n - k) / 2).max(1);
    let (missing, k, n) = (u32::from(missing.min(99)), u32::from(k), u32::from(n));
    let lost = (k * missing).div_ceil(100 - missing);
    (lost + lost.div_ceil(2) + reserve).min(n - k) as u8
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parity_grows_with_what_is_missing_up_to_all_there_is() {
        let parity = |missing| parity_for(missing, 16, 32);
        assert_eq!(
            [parity(0), parity(10), parity(30), parity(60), parity(100)],
            [8, 11, 16, 16, 16]
        );
        assert_eq!(parity_for(0, 4, 8), 2);
    }
}
