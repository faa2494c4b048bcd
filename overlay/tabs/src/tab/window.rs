//! The segments that a tab is assembling, and their verification.

use crate::{message::Shard, stream::Stream};
use bytes::Bytes;
use hamlet_overlay::{
    base::{
        digest::{Claim, SegmentNumber, leaf, root_of_path},
        hash::Domain,
        set::ShardSet,
        time::{Duration, Time},
    },
    io::Segment,
};
use std::collections::BTreeMap;

/// The most segments that are kept, played or not.
const SEGMENTS: usize = 64;
/// A segment that is still incomplete after this time is skipped.
pub(crate) const SKIP_AFTER: Duration = Duration::from_secs(3);

/// Something that the source has not signed.
pub(super) struct Invalid;

pub(super) struct Assembly {
    claim: Claim,
    /// When its header came.
    pub since: Time,
    /// Whether its deadline has passed.
    pub is_due: bool,
    pub have: ShardSet,
    /// Empty once it is played.
    shards: BTreeMap<u8, Bytes>,
}

impl Assembly {
    /// Whether a shard is part of it.
    fn proves(&self, stream: &Stream, shard: &Shard) -> bool {
        let length = self.claim.signed.header.length as usize;
        shard.number < stream.k
            && shard.bytes.len() == length.div_ceil(stream.k.into()).max(1)
            && root_of_path(leaf(&shard.bytes), shard.number, &shard.path, stream.n)
                == Some(self.claim.root)
    }

    fn take_payload(&mut self) -> Result<Bytes, Invalid> {
        let header = &self.claim.signed.header;
        let shards: Vec<Bytes> = std::mem::take(&mut self.shards).into_values().collect();
        let mut payload = shards.concat();
        payload.truncate(header.length as usize);
        match Domain::Payload.hash_one(&payload) == header.payload {
            true => Ok(payload.into()),
            false => Err(Invalid),
        }
    }
}

#[derive(Default)]
pub(super) struct Window {
    segments: BTreeMap<SegmentNumber, Assembly>,
    /// The last segment that was played.
    played: Option<SegmentNumber>,
    /// Up to this segment, incomplete ones are not waited for.
    given_up: Option<SegmentNumber>,
}

impl Window {
    pub fn newest(&self) -> Option<SegmentNumber> {
        self.segments.keys().next_back().copied()
    }

    /// Waits no longer for the segments that have begun.
    pub fn give_up(&mut self) {
        self.given_up = self.newest();
    }

    /// When the header of a segment came.
    pub fn since(&self, segment: SegmentNumber) -> Option<Time> {
        Some(self.segments.get(&segment)?.since)
    }

    /// Begins a segment whose header is verified, unless it is no later than another.
    pub fn begin(&mut self, now: Time, claim: Claim) {
        let number = claim.signed.header.segment;
        if Some(number) <= self.newest() {
            return;
        }
        let assembly = Assembly {
            claim,
            since: now,
            is_due: false,
            have: ShardSet::EMPTY,
            shards: BTreeMap::new(),
        };
        self.segments.insert(number, assembly);
        if self.segments.len() > SEGMENTS {
            self.segments.pop_first();
        }
    }

    /// Verifies a shard and keeps it. Returns whether it is new, or `None` if its segment is not here.
    pub fn add(&mut self, stream: &Stream, shard: &Shard) -> Result<Option<bool>, Invalid> {
        let Some(assembly) = self.segments.get_mut(&shard.segment) else {
            return Ok(None);
        };
        if !assembly.proves(stream, shard) {
            return Err(Invalid);
        }
        let is_new = assembly.have.insert(shard.number);
        if is_new && Some(shard.segment) > self.played {
            assembly.shards.insert(shard.number, shard.bytes.clone());
        }
        Ok(Some(is_new))
    }

    /// The segments whose deadline has not been looked at yet, the oldest first.
    pub fn awaited(&mut self) -> impl Iterator<Item = (SegmentNumber, &mut Assembly)> {
        // Deadlines pass in order.
        let last_due = self.segments.iter().rfind(|(_, one)| one.is_due);
        let all = self
            .segments
            .range_mut(last_due.map_or(0, |(number, _)| *number)..);
        all.filter_map(|(number, one)| (!one.is_due).then_some((*number, one)))
    }

    /// The next segment to play, if it is complete.
    pub fn next(&mut self, now: Time, stream: &Stream) -> Result<Option<Segment>, Invalid> {
        let is_complete = |one: &Assembly| one.have == stream.data_shards();
        let unplayed = self.played.map_or(0, |last| last.saturating_add(1));
        let mut rest = self.segments.range_mut(unplayed..);
        let is_awaited =
            |number, one: &Assembly| Some(number) > self.given_up && now < one.since + SKIP_AFTER;
        let next = rest.find(|(number, one)| is_complete(one) || is_awaited(**number, one));
        let Some((&number, assembly)) = next.filter(|(_, one)| !one.shards.is_empty()) else {
            return Ok(None);
        };
        if !is_complete(assembly) {
            return Ok(None);
        }
        let (payload, header) = (assembly.take_payload()?, assembly.claim.signed.header);
        let last = self.played.replace(number);
        Ok(Some(Segment {
            stream: header.stream,
            number,
            payload: vec![payload],
            random_access: header.random_access,
            discontinuity: last.is_some_and(|last| last + 1 != number),
            cut_unix_ms: header.cut_unix_ms,
        }))
    }
}
