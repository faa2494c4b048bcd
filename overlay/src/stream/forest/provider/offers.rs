//! Offers: once a second a parent tells its children when it had each shard, plus the time that shards wait in its uplink.

use super::{
    Provider, STALE, Shared,
    grants::{allowance, entitlement, guest_share, is_cut_off},
};
use crate::{
    base::time::{Duration, Time},
    context::links::LinkId,
    message::{Message, ShardOffer, Subscription},
    network::view::SegmentNumber,
    stream::forest::forecast,
};

/// Offers go to all children, so more of them would cost a noticeable part of a weak uplink.
const OFFER_EVERY: Duration = Duration::from_secs(1);

/// When the shards of a segment were at hand.
pub(super) struct Timing {
    segment: SegmentNumber,
    early: Vec<(u8, Time)>,
    decoded: Option<Time>,
    told: Time,
}

impl Timing {
    fn is_forecast(&self) -> bool {
        self.segment == forecast::SEGMENT
    }

    fn holds(&self, now: Time) -> bool {
        now < self.told + OFFER_EVERY * 2
    }
}

impl Provider {
    /// Whether it offers a stream that has begun.
    pub fn has_offer(&self, now: Time) -> bool {
        (self.timing.as_ref()).is_some_and(|it| it.holds(now) && !it.is_forecast())
    }

    /// Offers the slots that this peer expects in the next show, after these delays.
    pub(in super::super) fn forecast(&mut self, shared: &mut Shared, slots: Vec<(u8, Duration)>) {
        let now = shared.now();
        let is_new = self.timing.as_ref().is_none_or(|last| {
            let told = last.early.iter().map(|it| (it.0, it.1.since(last.told)));
            !last.is_forecast() || told.ne(slots.iter().copied())
        });
        self.timing = Some(Timing {
            segment: forecast::SEGMENT,
            early: slots.into_iter().map(|it| (it.0, now + it.1)).collect(),
            decoded: None,
            told: now,
        });
        if is_new {
            self.send_offers(shared, self.links().collect());
        }
    }

    /// Describes a recent segment, if it is time. A peer that decodes nothing offers what it has as soon as it has more.
    pub(super) fn renew_timing(&mut self, shared: &Shared) -> bool {
        let now = shared.now();
        let recent = shared.window.values().rev().take_while(|it| {
            now < it.first_seen + shared.stretched(STALE) + shared.rate.interval()
        });
        let recent = recent.filter(|it| it.is_decoded() || !it.arrivals.early.is_empty());
        let best = recent.max_by_key(|it| {
            (
                it.is_decoded(),
                if it.is_decoded() {
                    0
                } else {
                    it.arrivals.early.len()
                },
                it.number,
            )
        });
        let Some(segment) = best else { return false };
        let (early, decoded) = (&segment.arrivals.early, segment.arrivals.decoded);
        let is_due = self.timing.as_ref().is_none_or(|last| {
            last.told + OFFER_EVERY <= now
                || last.is_forecast()
                || last.decoded.is_none() && (decoded.is_some() || early.len() > last.early.len())
        });
        if is_due {
            self.timing = Some(Timing {
                segment: segment.number,
                early: early.clone(),
                decoded,
                told: now,
            });
        }
        is_due
    }

    pub(super) fn send_offers(&self, shared: &mut Shared, mut to: Vec<LinkId>) {
        if to.is_empty() {
            return;
        }
        to.sort_unstable();
        to.dedup();
        let (now, granted, upload) = (shared.now(), self.granted(), &shared.context.upload);
        let free = self.capacity.shards.saturating_sub(granted);
        let allowed = self.allowed(shared);
        let most = self
            .children
            .values()
            .map(|it| it.granted.slots.without(self.own).len())
            .max()
            .unwrap_or(0);
        let line = upload
            .ceiling()
            .map_or(usize::MAX, |it| upload.shards_in(it, shared.k));
        // On average a shard waits for half of the others of its segment, those of a new child included.
        let queued = (granted + usize::from(shared.share())) as f64 / 2.0;
        let wait = shared.rate.interval().mul_f64(queued / line.max(1) as f64);
        let forecast = self.timing.as_ref().filter(|it| it.is_forecast());
        let then = forecast.map_or(now, |it| it.told + forecast::AGE);
        let ms = |at: Time| u16::try_from(then.since(at + wait).as_millis()).unwrap_or(u16::MAX);
        let for_guests = guest_share(shared).saturating_sub(self.of_guests(shared));
        for (link, child) in to
            .into_iter()
            .filter_map(|it| Some((it, self.children.get(&it)?)))
        {
            let Subscription { serial, slots, .. } = child.granted;
            let left = usize::from(entitlement(shared, link).saturating_sub(slots.len()));
            let free = match (is_cut_off(shared, link), left) {
                (true, _) => free.max(left.min(self.capacity.shards)),
                (false, 0) => free.min(allowance(shared).saturating_sub(allowed)),
                // A partner may take what others have from the allowance.
                (false, _) => free + allowed,
            };
            let free = if shared.leads_to_guest(link) {
                free.min(for_guests)
            } else {
                free
            };
            let mut offer = ShardOffer {
                stream: shared.stream,
                serial,
                granted: slots,
                ..ShardOffer::default()
            };
            if let Some(timing) = self
                .timing
                .as_ref()
                .filter(|it| it.holds(now) && !child.credit.is_refused(now))
            {
                // A full root offers only its own slots, for which others have to make room.
                let is_reserved =
                    free == 0 && most > 0 && left > 0 && !self.own.without(slots).is_empty();
                let theirs = shared.links[link].subscribed.0;
                let early = timing.early.iter().filter(|(slot, _)| {
                    self.own.contains(*slot) || !is_reserved && !theirs.contains(*slot)
                });
                offer.segment = timing.segment;
                offer.early = early.map(|&(slot, at)| (slot, ms(at))).collect();
                offer.decoded_ms = timing.decoded.filter(|_| !is_reserved).map(ms);
                offer.spare = free.max(is_reserved.into()).min(
                    match child.most(shared, link) {
                        most if most < shared.k => most.saturating_sub(slots.len()),
                        _ => u8::MAX,
                    }
                    .into(),
                ) as u8;
            }
            shared.tell(link, &Message::ShardOffer(offer));
        }
    }
}
