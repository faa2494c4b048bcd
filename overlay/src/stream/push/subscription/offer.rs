//! Offers: a peer tells those who asked which shards it gets, and how early.
//!
//! * **offers**: of one segment in [`OFFER_EVERY`] a peer tells when it had the shard of each slot that it gets
//!   regularly, and when it had decoded the segment and so had all shards. Times count back from the moment of sending,
//!   so a receiver learns by its own clock when each shard would have reached it.

use super::grants::Rank;
use crate::{
    base::{
        set::{ShardSet, SlotSet},
        time::{Duration, Time},
    },
    context::{PeerContext, links::LinkId},
    message::ShardOffer,
    network::view::SegmentNumber,
    stream::{
        Stream,
        segment::{Arrivals, Segment},
    },
};

/// All peers describe the same segments, so that their offers can be compared.
const OFFER_EVERY: SegmentNumber = 4;
/// A peer that has described no segment for this many segments' time describes the next one.
const OVERDUE: u32 = 6;
/// An offer is of no use after this many segments' time.
const STALE: u32 = 10;
/// A peer that has not decoded a segment after this time offers the shards that it has.
const UNDECODED: Duration = Duration::from_millis(300);

/// When the shards of one segment were at hand, by this peer's clock: here, or at a provider plus the way from there.
#[derive(Clone, Debug)]
pub(super) struct Timing {
    pub segment: SegmentNumber,
    early: Vec<(u8, Time)>,
    decoded: Option<Time>,
    /// When it is of no use any more.
    until: Time,
}

impl Timing {
    /// The timing that an offer tells.
    pub fn of_offer(context: &PeerContext, offer: &ShardOffer) -> Timing {
        let now = context.now;
        let at = |ms: u16| Time::from_micros(now.as_micros().saturating_sub(u64::from(ms) * 1000));
        let early = offer.early.iter().map(|&(slot, ms)| (slot, at(ms)));
        Timing {
            segment: offer.segment,
            early: early.collect(),
            decoded: offer.decoded_ms.map(at),
            until: now + context.view.parameters.segment() * STALE,
        }
    }

    pub fn is_fresh(&self, now: Time) -> bool {
        now < self.until
    }

    /// When the shard of a slot was at hand, if it was.
    pub fn of_slot(&self, slot: u8) -> Option<Time> {
        let early = self.early.iter().find(|(early, _)| *early == slot);
        early.map(|&(_, at)| at).or(self.decoded)
    }

    /// Writes it into an offer, without the slots that come from that offer's receiver.
    pub fn tell(&self, offer: &mut ShardOffer, theirs: SlotSet, now: Time) {
        let ms = |at: Time| u16::try_from(now.since(at).as_millis()).unwrap_or(u16::MAX);
        let early = self.early.iter();
        let early = early.filter(|(slot, _)| !theirs.contains(*slot));
        offer.segment = self.segment;
        offer.early = early.map(|&(slot, at)| (slot, ms(at))).collect();
        offer.decoded_ms = self.decoded.map(ms);
    }
}

impl Stream {
    /// Records newly verified shards of the slots that this peer holds or has subscribed to.
    pub(in crate::stream) fn note_early(
        &mut self,
        now: Time,
        number: SegmentNumber,
        shards: ShardSet,
    ) {
        let subscribed = self.push.providers.slots();
        let Some(segment) = self.window.get_mut(&number) else {
            return;
        };
        let rotation = segment.rotation;
        let regular = rotation.shards(subscribed.union(segment.table.mine));
        let regular = match &self.forest {
            Some(forest) => rotation.shards(forest.supply()),
            None => regular,
        };
        if !segment.restored() {
            let early = shards.intersection(regular).iter();
            let early = early.map(|shard| (rotation.slot(shard), now));
            segment.arrivals.early.extend(early);
        }
    }

    /// Describes a segment to all that want offers, if it is this segment's turn.
    pub(in crate::stream) fn offer(&mut self, context: &mut PeerContext, number: SegmentNumber) {
        let (now, length) = (context.now, context.view.parameters.segment());
        let Some(segment) = self.window.get(&number) else {
            return;
        };
        let is_due = self.push.subscribers.timing.as_ref().is_none_or(|last| {
            let is_overdue = last.until <= now + length * (STALE - OVERDUE);
            last.segment < number && (number.is_multiple_of(OFFER_EVERY) || is_overdue)
        });
        let Arrivals { early, decoded, .. } = &segment.arrivals;
        if !is_due || segment.backlog || (early.is_empty() && decoded.is_none()) {
            return;
        }
        self.push.subscribers.timing = Some(Timing {
            segment: number,
            early: early.clone(),
            decoded: *decoded,
            until: now + length * STALE,
        });
        let is_welcome = |link: &LinkId| self.rank(context, *link) != Rank::Refused;
        let links: Vec<LinkId> = self.push.subscribers.links().filter(is_welcome).collect();
        self.send_offers(context, &links);
    }

    /// Offers the shards of a segment that could not be decoded: with them others may, and give back what is missing.
    pub(super) fn offer_undecoded(&mut self, context: &mut PeerContext) {
        let has_waited = |segment: &&Segment| segment.first_seen + UNDECODED <= context.now;
        let waited = self.window.values().rfind(has_waited);
        let is_live = |first_seen: Time| context.now < first_seen + UNDECODED * 4;
        if let Some(segment) = waited.filter(|one| !one.restored() && is_live(one.first_seen)) {
            self.offer(context, segment.number);
        }
    }
}
