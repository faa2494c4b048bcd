//! Requests for shards that are late.
//!
//! * **from the node**: shards are missing at their deadline, or their relay is gone → request them, once.
//! * **from relays**, while the node's uplink is scarce: too few stripes are expected when a segment begins, or have come by its
//!   deadline → request one more from each of so many relays. They answer once they have decoded the segment. A node that has
//!   room for repairs is asked at the deadline too.
//! * **retries** go to other relays, and to the node as well.

use super::{Output, Tab};
use crate::{
    message::{PairId, RepairSource, ToNode, ToRelay},
    stream::Stream,
};
use hamlet_overlay::base::{
    digest::SegmentNumber,
    set::{Set64, ShardSet},
    time::{Duration, Time},
};

/// A stripe is expected for this long after it has last come, and a relay is asked for this long after it has last delivered.
const EXPECTED: Duration = Duration::from_millis(800);
/// The time between requests for a segment, and their number from its deadline on.
const RETRY: Duration = Duration::from_millis(250);
const ATTEMPTS: u8 = 5;
/// The most stripes of a segment that one relay is asked for at once.
const STRIPES_OF_A_RELAY: usize = 2;

impl Tab {
    /// A stripe has come without a request, or is about to.
    pub(super) fn expect(&mut self, now: Time, stripe: u8) {
        self.pushed_until[usize::from(stripe)] = now + EXPECTED;
    }

    fn expected(&self, now: Time, stream: &Stream) -> Set64 {
        (0..stream.trees())
            .filter(|it| now < self.pushed_until[usize::from(*it)])
            .collect()
    }

    /// Requests what the expected stripes leave open of a segment that begins.
    pub(super) fn request_unexpected(
        &mut self,
        now: Time,
        stream: &Stream,
        segment: SegmentNumber,
    ) {
        let have = self
            .window
            .get(segment)
            .map_or(ShardSet::EMPTY, |it| it.have);
        let expected = stream.shards_of_all(self.expected(now, stream)).union(have);
        self.request_from_relays(now, stream, segment, expected);
    }

    /// A stripe has missed the deadline of a segment that lacks it. It is requested at once for the later ones.
    fn stop_expecting(
        &mut self,
        now: Time,
        stream: &Stream,
        segment: SegmentNumber,
        have: ShardSet,
    ) {
        let lately = now + EXPECTED / 2;
        for stripe in
            (0..stream.trees()).filter(|it| stream.shards_of(*it).intersection(have).is_empty())
        {
            let until = &mut self.pushed_until[usize::from(stripe)];
            *until = if *until < lately { Time::ZERO } else { *until };
        }
        let later = self
            .window
            .segments()
            .filter(|it| it.number() > segment && it.requested.is_empty());
        for segment in later.map(|it| it.number()).collect::<Vec<_>>() {
            self.request_unexpected(now, stream, segment);
        }
    }

    /// Requests from the node what a relay of this stripe still owed.
    pub(super) fn request_owed(&mut self, stream: &Stream, stripe: u8) {
        let is_replaced = self
            .relays
            .values()
            .any(|it| it.stripe == stripe && it.is_confirmed);
        if is_replaced || self.is_scarce() {
            return;
        }
        for segment in self
            .window
            .segments()
            .filter(|it| !it.is_due && it.deficit(stream) > 0)
        {
            let owed = stream.shards_of(stripe).without(segment.have);
            segment.requested = segment.requested.union(owed);
            let want = (!owed.is_empty()).then(|| ToNode::Want(segment.number(), owed).encode());
            self.outputs.extend(want.map(Output::ToNode));
        }
    }

    /// Looks at the segments whose deadline, or next retry, has come.
    pub(super) fn repair(&mut self, now: Time, stream: &Stream) {
        let timeout = self.timeout();
        let due = self
            .window
            .segments()
            .filter(|it| it.wake_at(timeout).is_some_and(|at| at <= now));
        let due = due.map(|it| (it.number(), !std::mem::replace(&mut it.is_due, true)));
        for (segment, is_first) in due.collect::<Vec<_>>() {
            self.request(now, stream, segment);
            if is_first {
                self.judge_relays(now, stream, segment);
                self.excuse(segment);
            }
        }
    }

    fn request(&mut self, now: Time, stream: &Stream, segment: SegmentNumber) {
        let is_scarce = self.is_scarce();
        let Some(assembly) = self.window.get(segment) else {
            return;
        };
        let (have, deficit) = (assembly.have, assembly.deficit(stream));
        assembly.attempts += 1;
        let (is_retry, goes_on) = (assembly.attempts > 1, assembly.attempts < ATTEMPTS);
        assembly.retry_at = (is_scarce && deficit > 0 && goes_on).then_some(now + RETRY);
        if deficit == 0 {
            return;
        }
        let has_asked = is_scarce && self.request_from_relays(now, stream, segment, have);
        if is_scarce && !is_retry {
            self.stop_expecting(now, stream, segment, have);
        }
        if is_retry || !has_asked || self.repair_source == RepairSource::Both {
            let missing = stream.data_shards().without(have).lowest(deficit);
            self.note_request(segment, missing);
            self.tell(ToNode::Want(segment, missing));
        }
    }

    /// Requests stripes until they and the shards `at_hand` decode a segment. Returns false if it has too few relays for that.
    fn request_from_relays(
        &mut self,
        now: Time,
        stream: &Stream,
        segment: SegmentNumber,
        mut at_hand: ShardSet,
    ) -> bool {
        let expected = self.expected(now, stream);
        let stripes = Set64::below(stream.trees())
            .without(expected)
            .iter()
            .chain(expected.iter());
        let mut wanted = Vec::new();
        for missing in stripes.map(|stripe| stream.shards_of(stripe)) {
            if at_hand.len() < stream.k && !missing.without(at_hand).is_empty() {
                wanted.push(missing.without(at_hand));
                at_hand = at_hand.union(missing);
            }
        }
        if wanted.is_empty() {
            return true;
        }
        let delivering = self
            .relays
            .iter()
            .filter(|(_, it)| it.heard_at.is_some_and(|at| now < at + EXPECTED));
        let relays: Vec<PairId> = delivering.map(|(id, _)| *id).collect();
        if wanted.len() > STRIPES_OF_A_RELAY * relays.len() {
            return false;
        }
        let attempts = self.window.get(segment).map_or(0, |it| it.attempts);
        let first = (segment % relays.len() as u64) as usize + usize::from(attempts) * wanted.len();
        for (shards, id) in wanted.into_iter().zip(relays.iter().cycle().skip(first)) {
            self.note_request(segment, shards);
            self.outputs
                .push_back(Output::ToPeer(*id, ToRelay::Want(segment, shards).encode()));
        }
        true
    }

    fn note_request(&mut self, segment: SegmentNumber, shards: ShardSet) {
        if let Some(assembly) = self.window.get(segment) {
            assembly.requested = assembly.requested.union(shards);
        }
    }
}
