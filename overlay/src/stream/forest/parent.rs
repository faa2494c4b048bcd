//! A peer from which a receiver wants offers, and the subscription there.
//!
//! All delays are in milliseconds after the receiver first saw the segment.

use super::Shared;
use crate::{
    base::{
        set::SlotSet,
        time::{Duration, Time},
    },
    context::links::LinkId,
    message::{Message, ShardOffer, Subscription},
    stream::push::subscription::LEASE,
};
use std::collections::BTreeMap;

/// How long an offer holds.
const FRESH: Duration = Duration::from_millis(2_200);
/// How long a parent has to answer a subscription before that is repeated.
const ANSWER: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Parent {
    /// When it last had a slot, or was chosen.
    pub used: Time,
    /// The slots that are wanted from it.
    pub feeds: BTreeMap<u8, Feed>,
    /// Those that it has granted.
    pub granted: SlotSet,
    pub offer: Option<Offer>,
    /// Until when it is not asked for more, because it has denied a slot.
    pub full_until: Time,
    told: Option<(Subscription, Time)>,
    has_answered: bool,
}

/// One slot from one parent.
#[derive(Clone, Copy)]
pub(super) struct Feed {
    pub since: Time,
    /// As offered, and then as measured.
    pub delay: i32,
    pub samples: u8,
    /// One bit for each decoded segment, the last one first: whether its shard was missing.
    pub missed: u8,
}

pub(super) struct Offer {
    at: Time,
    early: Vec<(u8, i32)>,
    decoded: Option<i32>,
    pub spare: u8,
    /// Whether it told of a segment that had not begun here.
    pub is_ahead: bool,
}

impl Offer {
    /// Those of the `wanted` slots that it has, with their delays.
    pub fn slots(&self, wanted: SlotSet) -> impl Iterator<Item = (i32, u8)> {
        let early = self.early.iter().map(|&(slot, delay)| (delay, slot));
        let others = wanted.without(self.early.iter().map(|it| it.0).collect());
        let others = others.iter().filter_map(|slot| Some((self.decoded?, slot)));
        early.filter(move |it| wanted.contains(it.1)).chain(others)
    }
}

impl Feed {
    pub fn sample(&mut self, delay: i32) {
        self.samples = self.samples.saturating_add(1);
        self.delay += (delay - self.delay) / i32::from(self.samples.min(5));
    }
}

impl Parent {
    pub fn slots(&self) -> SlotSet {
        self.feeds.keys().copied().collect()
    }

    pub fn offer(&self, now: Time) -> Option<&Offer> {
        self.offer.as_ref().filter(|it| now < it.at + FRESH)
    }

    pub fn add(&mut self, now: Time, slot: u8, delay: i32) {
        self.feeds.insert(
            slot,
            Feed {
                since: now,
                delay,
                samples: 0,
                missed: 0,
            },
        );
        if let Some(offer) = &mut self.offer {
            offer.spare = offer.spare.saturating_sub(1);
        }
    }

    pub fn keep(&mut self, slots: SlotSet) {
        self.feeds.retain(|slot, _| slots.contains(*slot));
        self.granted = self.granted.intersection(slots);
    }

    pub fn on_offer(&mut self, shared: &Shared, offer: &ShardOffer) {
        let now = shared.now();
        let age = shared.window.get(&offer.segment).map_or(0, |it| {
            now.since(it.first_seen).min(LEASE).as_millis() as i32
        });
        let delay = |ms: u16| (age - i32::from(ms)).max(-50);
        let early = offer.early.iter().filter(|it| it.0 < shared.n);
        self.offer = (offer.decoded_ms.is_some() || !offer.early.is_empty()).then(|| Offer {
            at: now,
            early: early.map(|&(slot, ms)| (slot, delay(ms))).collect(),
            decoded: offer.decoded_ms.map(delay),
            spare: offer.spare,
            is_ahead: shared
                .window
                .keys()
                .next_back()
                .is_none_or(|it| *it + 1 < offer.segment),
        });
        if let Some((told, _)) = self
            .told
            .as_mut()
            .filter(|(it, _)| it.serial == offer.serial)
        {
            if !told.slots.without(offer.granted).is_empty() {
                self.full_until = now + ANSWER;
            }
            told.slots = told.slots.intersection(offer.granted);
            self.keep(offer.granted);
            (self.granted, self.has_answered) = (self.slots(), true);
        }
    }

    /// Tells it the subscription, if that has changed or has to be renewed.
    pub fn tell(&mut self, shared: &mut Shared, link: LinkId) {
        let (now, slots) = (shared.now(), self.slots());
        let (before, at) = self.told.unwrap_or_default();
        // Older parents grant more than their share only to those that say this.
        let sole = slots.len() > shared.share();
        let has_changed = self.told.is_none()
            || before.slots != slots
            || !self.has_answered && at + ANSWER <= now;
        if !has_changed
            && now
                < at + if shared.leads_to_source(link) && shared.is_live() {
                    ANSWER
                } else {
                    LEASE / 3
                }
        {
            return;
        }
        let serial = before.serial.wrapping_add(has_changed.into());
        // Only peers outside a forest send the list of leaves, and their shards need it.
        let wanted = Subscription {
            stream: shared.stream,
            serial,
            slots,
            list: true,
            sole,
        };
        (self.told, self.has_answered) = (Some((wanted, now)), self.has_answered && !has_changed);
        shared.links[link].subscribe(now, before.slots.union(slots));
        shared.tell(link, &Message::Subscribe(wanted));
    }
}
