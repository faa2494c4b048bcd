//! Offers: a peer tells those who asked which shards it gets, and how early.
//!
//! * **offers**: of one segment in [`OFFER_EVERY`] a peer tells when it had the shard of each slot that it gets
//!   regularly, and when it had decoded the segment and so had all shards. Times count back from the moment of sending,
//!   so a receiver learns by its own clock when each shard would have reached it.

use super::{
    Members, Providers, StreamState, Subscribers,
    grants::Rank,
    timing::{STALE, Timing},
};
use crate::{
    base::time::{Duration, Time},
    context::{PeerContext, links::LinkId},
    network::view::SegmentNumber,
    stream::segment::{Arrivals, Segment},
};

/// All peers describe the same segments, so that their offers can be compared.
const OFFER_EVERY: SegmentNumber = 4;
/// A peer that has described no segment for this many segments' time describes the next one.
const OVERDUE: u32 = 6;
/// A peer that has not decoded a segment after this time offers the shards that it has.
const UNDECODED: Duration = Duration::from_millis(300);

impl Subscribers {
    /// Describes a segment to all that want offers, if it is this segment's turn.
    pub fn offer(
        &mut self,
        stream: &StreamState,
        members: &Members,
        providers: &Providers,
        context: &mut PeerContext,
        number: SegmentNumber,
    ) {
        let (now, length) = (context.now, context.view.parameters.segment());
        let Some(segment) = stream.window.get(&number) else {
            return;
        };
        let is_due = self.timing.as_ref().is_none_or(|last| {
            let is_overdue = last.until <= now + length * (STALE - OVERDUE);
            last.segment < number && (number.is_multiple_of(OFFER_EVERY) || is_overdue)
        });
        let Arrivals { early, decoded, .. } = &segment.arrivals;
        if !is_due || segment.backlog || (early.is_empty() && decoded.is_none()) {
            return;
        }
        self.timing = Some(Timing {
            segment: number,
            early: early.clone(),
            decoded: *decoded,
            until: now + length * STALE,
        });
        let is_welcome = |link: &LinkId| members.rank(stream, context, *link) != Rank::Refused;
        let links: Vec<LinkId> = self.links().filter(is_welcome).collect();
        self.send_offers(stream, members, providers, context, &links);
    }

    /// Offers the shards of a segment that could not be decoded: with them others may, and give back what is missing.
    pub(super) fn offer_undecoded(
        &mut self,
        stream: &StreamState,
        members: &Members,
        providers: &Providers,
        context: &mut PeerContext,
    ) {
        let has_waited = |segment: &&Segment| segment.first_seen + UNDECODED <= context.now;
        let waited = stream.window.values().rfind(has_waited);
        let is_live = |first_seen: Time| context.now < first_seen + UNDECODED * 4;
        if let Some(segment) = waited.filter(|one| !one.is_decoded() && is_live(one.first_seen)) {
            self.offer(stream, members, providers, context, segment.number);
        }
    }
}
