//! The segments that a tab is assembling, and their verification.

use crate::{coded::prove, message::Shard, stream::Stream};
use bytes::Bytes;
use hamlet_overlay::{
    base::{
        coding::Coder,
        digest::{Claim, SegmentNumber, leaf, root_of_path},
        hash::Domain,
        set::{Set64, ShardSet},
        time::{Duration, Time},
    },
    io::Segment,
};
use std::collections::BTreeMap;

/// The most segments that are kept, played or not.
const SEGMENTS: usize = 64;
/// A segment that is still incomplete after this time is skipped. Until then, one that was played serves for repairs.
pub(crate) const SKIP_AFTER: Duration = Duration::from_secs(3);

/// Something that the source has not signed.
pub(super) struct Invalid;

pub(super) struct Assembly {
    pub claim: Claim,
    /// When its header came.
    pub since: Time,
    /// Whether its deadline has passed.
    pub is_due: bool,
    pub have: ShardSet,
    /// The shards that were requested, how often that was after the deadline, and when it is next.
    pub requested: ShardSet,
    pub attempts: u8,
    pub retry_at: Option<Time>,
    /// The stripes that have gone to receivers.
    pub forwarded: Set64,
    shards: Vec<Shard>,
    /// Whether the shards that did not come have been computed.
    is_regenerated: bool,
}

impl Assembly {
    pub fn number(&self) -> SegmentNumber {
        self.claim.signed.header.segment
    }

    /// How many more shards it takes to decode it.
    pub fn deficit(&self, stream: &Stream) -> u8 {
        stream.k.saturating_sub(self.have.len())
    }

    pub fn wake_at(&self, timeout: Duration) -> Option<Time> {
        match self.is_due {
            true => self.retry_at,
            false => Some(self.since + timeout),
        }
    }

    /// These shards, if all of them have come or can be computed.
    pub fn shards(&mut self, stream: &Stream, wanted: ShardSet) -> Option<Vec<Shard>> {
        let lacks = |it: &Assembly| !wanted.without(it.have).is_empty();
        if lacks(self) && self.deficit(stream) == 0 && !self.is_regenerated {
            self.is_regenerated = true;
            let coder = Coder::new(stream.k, stream.n).ok()?;
            let (root, shards) = prove(self.number(), &self.payload(stream)?, &coder);
            // A Byzantine source may have signed shards that are no codeword.
            if root == self.claim.root {
                (self.have, self.shards) = (stream.shards(), shards);
            }
        }
        let shards = self.shards.iter().filter(|it| wanted.contains(it.number));
        (!lacks(self)).then(|| shards.cloned().collect())
    }

    /// Whether a shard is part of it.
    fn proves(&self, stream: &Stream, shard: &Shard) -> bool {
        let length = self.claim.signed.header.length as usize;
        stream.shards().contains(shard.number)
            && shard.bytes.len() == length.div_ceil(stream.k.into()).max(1)
            && root_of_path(leaf(&shard.bytes), shard.number, &shard.path, stream.n)
                == Some(self.claim.root)
    }

    /// What its shards decode to, if that has the signed hash.
    fn payload(&self, stream: &Stream) -> Option<Bytes> {
        let mut shards = vec![None; stream.n.into()];
        for shard in &self.shards {
            shards[usize::from(shard.number)] = Some(shard.bytes.clone());
        }
        let header = &self.claim.signed.header;
        let mut payload = Coder::new(stream.k, stream.n)
            .ok()?
            .decode(&shards)?
            .concat();
        payload.truncate(header.length as usize);
        (Domain::Payload.hash_one(&payload) == header.payload).then(|| payload.into())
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

    pub fn get(&mut self, segment: SegmentNumber) -> Option<&mut Assembly> {
        self.segments.get_mut(&segment)
    }

    /// The oldest first.
    pub fn segments(&mut self) -> impl Iterator<Item = &mut Assembly> {
        self.segments.values_mut()
    }

    /// When the header of a segment came.
    pub fn since(&self, segment: SegmentNumber) -> Option<Time> {
        Some(self.segments.get(&segment)?.since)
    }

    pub fn was_requested(&self, shard: &Shard) -> bool {
        let assembly = self.segments.get(&shard.segment);
        assembly.is_some_and(|it| it.requested.contains(shard.number))
    }

    /// Whether a segment is neither here, nor over.
    pub fn takes(&self, segment: SegmentNumber) -> bool {
        let is_too_old =
            self.segments.len() == SEGMENTS && self.segments.keys().all(|it| segment < *it);
        Some(segment) > self.played && !self.segments.contains_key(&segment) && !is_too_old
    }

    /// Begins a segment that it [takes](Window::takes), and whose header is verified.
    pub fn begin(&mut self, now: Time, claim: Claim) {
        let assembly = Assembly {
            claim,
            since: now,
            is_due: false,
            have: ShardSet::EMPTY,
            requested: ShardSet::EMPTY,
            attempts: 0,
            retry_at: None,
            forwarded: Set64::EMPTY,
            shards: Vec::new(),
            is_regenerated: false,
        };
        self.segments.insert(assembly.number(), assembly);
        let is_over =
            |it: &Assembly| Some(it.number()) <= self.played && it.since + SKIP_AFTER <= now;
        while self.segments.len() > SEGMENTS || self.segments.values().next().is_some_and(is_over) {
            self.segments.pop_first();
        }
    }

    /// Verifies a shard and keeps it. Returns whether it helps to decode its segment, or `None` if that is not here.
    pub fn add(&mut self, stream: &Stream, shard: Shard) -> Result<Option<bool>, Invalid> {
        let Some(assembly) = self.segments.get_mut(&shard.segment) else {
            return Ok(None);
        };
        if !assembly.proves(stream, &shard) {
            return Err(Invalid);
        }
        let is_needed = assembly.deficit(stream) > 0;
        let is_new = assembly.have.insert(shard.number);
        assembly.shards.extend(is_new.then_some(shard));
        Ok(Some(is_new && is_needed))
    }

    /// The next segment to play, if it is complete. A tab that `joins_late` begins with the first keyframe that it can decode.
    pub fn next(
        &mut self,
        now: Time,
        stream: &Stream,
        joins_late: bool,
    ) -> Result<Option<Segment>, Invalid> {
        let is_complete = |one: &Assembly| one.deficit(stream) == 0;
        let is_awaited =
            |one: &Assembly| Some(one.number()) > self.given_up && now < one.since + SKIP_AFTER;
        let unplayed = self.played.map_or(0, |last| last.saturating_add(1));
        let mut rest = self.segments.range(unplayed..).map(|(_, one)| one);
        let next = match joins_late && self.played.is_none() {
            true => rest.find(|one| is_complete(one) && one.claim.signed.header.random_access),
            false => rest.find(|one| is_complete(one) || is_awaited(one)),
        };
        let Some(assembly) =
            next.filter(|one| is_complete(one) && Some(one.number()) > self.played)
        else {
            return Ok(None);
        };
        let (payload, header) = (
            assembly.payload(stream).ok_or(Invalid)?,
            assembly.claim.signed.header,
        );
        let last = self.played.replace(header.segment);
        Ok(Some(Segment {
            stream: header.stream,
            number: header.segment,
            payload: vec![payload],
            random_access: header.random_access,
            discontinuity: last.is_some_and(|last| last + 1 != header.segment),
            cut_unix_ms: header.cut_unix_ms,
        }))
    }
}
