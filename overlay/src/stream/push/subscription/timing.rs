//! The times that an [offer](super::offer) tells.

use crate::{
    base::{set::SlotSet, time::Time},
    context::PeerContext,
    message::ShardOffer,
    network::view::SegmentNumber,
};

/// An offer is of no use after this many segments' time.
pub(super) const STALE: u32 = 10;

/// When the shards of one segment were at hand, by this peer's clock: here, or at a provider plus the way from there.
#[derive(Clone, Debug)]
pub(super) struct Timing {
    pub segment: SegmentNumber,
    pub early: Vec<(u8, Time)>,
    pub decoded: Option<Time>,
    /// When it is of no use any more.
    pub until: Time,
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
