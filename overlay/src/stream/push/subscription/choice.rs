//! The choice among offers: which slots a receiver takes from which provider, and which it gives up.
//!
//! * **choice of providers**: it takes the earliest offers, at most a [`share`] from one provider while it has a choice.
//!   Providers that have delivered go before others; the source, and providers that failed lately, come last.
//! * **improvement**: an offer is clearly earlier than its latest shard → it subscribes there too. Of more
//!   subscriptions than it needs it gives up those whose shards come last.

use super::{offer::Timing, receiver::TIMEOUT, share};
use crate::{
    base::{
        set::{ShardSet, SlotSet},
        time::Time,
    },
    context::{PeerContext, links::LinkId},
    stream::{Stream, push::shard_wants::reserve_max, segment::Segment},
};

/// An offer has to be this much earlier than the latest shard to be tried, in microseconds.
const EARLIER_US: i64 = 50_000;
/// An offer counts as this much later while its provider has not delivered, in microseconds.
const UNPROVEN_US: i64 = 100_000;

/// A slot that a provider offers.
#[derive(Clone, Copy)]
struct Choice {
    link: LinkId,
    slot: u8,
    /// When its shard of segment 0 would have come if segments were equally long, in microseconds.
    at_us: i64,
}

impl Stream {
    /// The subscriptions of which shards have come: their delays, providers and slots, the earliest first.
    fn by_delay(&self) -> Vec<(u32, LinkId, u8)> {
        let all = self.push.providers.all.iter().flat_map(|(&link, one)| {
            let seen = one.seen.iter();
            seen.map(move |slot| (one.delays[usize::from(slot)], link, slot))
        });
        let mut all: Vec<_> = all.collect();
        all.sort_unstable();
        all
    }

    /// Gives up subscriptions that are not needed, those whose shards come last.
    pub(super) fn trim(&mut self, context: &PeerContext, counted: SlotSet) {
        let most = self.k + reserve_max(self.k);
        let wanted = self.push.providers.wanted;
        // Whether the cluster delivers on its own shows only without these subscriptions, so they go a few at a time.
        let mut releases = match self.push.providers.release_at <= context.now {
            true => share(self.k),
            false => 0,
        };
        let (mut kept, mut surplus, mut gone) = (SlotSet::EMPTY, Vec::new(), Vec::new());
        for (_, link, slot) in self.by_delay() {
            if kept.contains(slot) || kept.len() >= most {
                gone.push((link, slot));
            } else if counted.contains(slot) || kept.without(counted).len() >= wanted {
                surplus.push((link, slot));
                kept.insert(slot);
            } else {
                kept.insert(slot);
            }
        }
        while let Some(last) = surplus.pop().filter(|_| releases > 0) {
            gone.push(last);
            releases -= 1;
        }
        for (link, slot) in gone {
            if let Some(one) = self.push.providers.all.get_mut(&link) {
                one.keep(one.slots.without(SlotSet::one(slot)));
            }
        }
        self.push.providers.count();
    }

    /// Those of the `wanted` slots that a candidate offers.
    fn choices<'a>(
        &self,
        context: &PeerContext,
        (link, timing): (LinkId, &'a Timing),
        wanted: SlotSet,
    ) -> impl Iterator<Item = Choice> + use<'a> {
        let length_us = context.view.parameters.segment().as_micros() as i64;
        let since_zero = (timing.segment as i64).saturating_mul(length_us);
        // Receivers take different ones of equal slots, so that together they have them all.
        let before = SlotSet::below(context.me.0[link % 32] % self.n);
        let wanted = wanted.intersection(SlotSet::below(self.n));
        let slots = (wanted.without(before).iter()).chain(wanted.intersection(before).iter());
        slots.filter_map(move |slot| {
            let at_us = (timing.of_slot(slot)?.as_micros() as i64).saturating_sub(since_zero);
            Some(Choice { link, slot, at_us })
        })
    }

    fn avoids(&self, link: LinkId, now: Time) -> bool {
        self.links
            .get(link)
            .is_some_and(|state| now < state.avoid_until)
    }

    /// The offers of the `wanted` slots, in the order in which to rely on them. `first` ranks links before all else.
    fn best_choices<K: Copy + Ord>(
        &self,
        context: &PeerContext,
        wanted: SlotSet,
        first: impl Fn(LinkId) -> K,
    ) -> Vec<Choice> {
        let now = context.now;
        let mut choices = Vec::new();
        for (link, _, timing) in self.push.providers.offers(now) {
            let gives = self.links.get(link).is_some_and(|one| one.gives(now));
            let is_source = context.links.peer(link) == self.source;
            let rank = (first(link), self.avoids(link, now), is_source);
            let doubt = if gives { 0 } else { UNPROVEN_US };
            let offered = self.choices(context, (link, timing), wanted);
            choices.extend(offered.map(|one| ((rank, one.at_us.saturating_add(doubt)), one)));
        }
        choices.sort_by_key(|(order, _)| *order);
        choices.into_iter().map(|(_, choice)| choice).collect()
    }

    /// Whether only the source offers anything. Its shards need no reserve.
    pub(super) fn has_source_only(&self, context: &PeerContext) -> bool {
        let mut offers = self.push.providers.offers(context.now);
        offers.all(|(link, ..)| context.links.peer(link) == self.source)
    }

    /// Whether only the source offers anything, and has granted too little for decoding.
    pub(in crate::stream) fn waits_for_source(&self, context: &PeerContext) -> bool {
        let granted = self.push.providers.serving().map(|(_, slots)| slots);
        let supply = granted.fold(self.counted_slots(context), SlotSet::union);
        self.push.providers.any_offer(context.now)
            && self.has_source_only(context)
            && supply.len() < self.k
    }

    /// Whether too few viewers offer anything for a share of each to suffice.
    pub(super) fn has_few_offers(&self, context: &PeerContext) -> bool {
        self.push.providers.offers(context.now).count() <= usize::from(self.k / share(self.k))
    }

    /// Whether to subscribe at a link. A peer whose cluster delivers leaves the source's upload to others, unless it
    /// finds too few other providers.
    pub(super) fn may_load(&self, context: &PeerContext, link: LinkId, counted: SlotSet) -> bool {
        context.links.peer(link) != self.source
            || counted.len() * 2 < self.k
            || self
                .push
                .providers
                .short_since
                .is_some_and(|since| since + TIMEOUT <= context.now)
    }

    /// Subscribes to the slots that are missing.
    pub(super) fn fill(&mut self, context: &PeerContext, counted: SlotSet) {
        let now = context.now;
        let is_sole = self.has_source_only(context);
        let wanted = match is_sole {
            true => self
                .push
                .providers
                .wanted
                .min(self.k.saturating_sub(counted.len())),
            false => self.push.providers.wanted,
        };
        let mut taken = self.push.providers.slots().without(counted);
        if taken.len() < wanted {
            let open = SlotSet::below(self.n).without(taken.union(counted));
            let (share, mut choices) = (share(self.k), self.best_choices(context, open, |_| ()));
            choices.retain(|one| self.may_load(context, one.link, counted));
            if is_sole {
                // The source may be sending these anyway.
                choices.sort_by_key(|one| !context.newest().mine.contains(one.slot));
            }
            // What providers have to spare, a share of each and then all; what they may take from others for this peer,
            // which is everything at the source if few others offer any; and last those that failed.
            let source = context
                .links
                .find(self.source)
                .filter(|_| self.has_few_offers(context));
            let passes = [
                (share, true, false),
                (self.n, true, false),
                (share, false, false),
                (self.n, true, true),
            ];
            for (most, is_spare, any) in passes {
                for &Choice { link, slot, .. } in &choices {
                    let is_new = !taken.union(counted).contains(slot);
                    if !is_new || taken.len() >= wanted || !any && self.avoids(link, now) {
                        continue;
                    }
                    let Some(one) = self.push.providers.all.get_mut(&link) else {
                        continue;
                    };
                    let has_room = match is_spare {
                        true => one.spare > 0,
                        false => one.full_until <= now,
                    };
                    let is_all = !is_spare && source == Some(link);
                    let most = if is_all { self.k } else { most };
                    if has_room && one.slots.len() < most {
                        one.add(slot, now);
                        taken.insert(slot);
                    }
                }
            }
            self.push.providers.count();
        }
        let since = self.push.providers.short_since.or(Some(now));
        self.push.providers.short_since = since.filter(|_| taken.len() < wanted);
    }

    /// Tries offers that are clearly earlier than the latest shards.
    pub(super) fn improve(&mut self, context: &PeerContext, counted: SlotSet) {
        let (now, length) = (context.now, context.view.parameters.segment());
        let is_settled = self
            .push
            .providers
            .all
            .values()
            .all(|one| one.seen == one.slots);
        if now < self.push.providers.improve_at || !is_settled || self.downlink.is_short(now) {
            return;
        }
        self.push.providers.improve_at = now + length * 4;
        let mut mine = self.by_delay();
        let latest = mine.last().map_or(0, |&(delay, ..)| i64::from(delay));
        let open = SlotSet::below(self.n).without(counted);
        let mut choices: Vec<(i64, Choice)> = Vec::new();
        for (link, one, timing) in self.push.providers.offers(now) {
            let may = one.spare > 0
                && one.slots.len() < share(self.k)
                && !self.avoids(link, now)
                && self.may_load(context, link, counted);
            let Some(segment) = self.window.get(&timing.segment).filter(|_| may) else {
                continue;
            };
            let since_zero = (timing.segment as i64).saturating_mul(length.as_micros() as i64);
            let begun_us = segment.first_seen.as_micros() as i64;
            let offered = self.choices(context, (link, timing), open);
            let delays = offered.map(|choice| (choice.at_us + since_zero - begun_us, choice));
            choices.extend(delays.filter(|(delay, _)| delay + EARLIER_US < latest));
        }
        choices.sort_by_key(|(delay, _)| *delay);
        let mut tried = SlotSet::EMPTY;
        for (delay, Choice { link, slot, .. }) in choices {
            // It would replace the same slot elsewhere, or else the latest.
            let same = mine.iter().position(|&(.., other)| other == slot);
            let Some(place) = same.or(mine.len().checked_sub(1)) else {
                break;
            };
            let Some(one) = self.push.providers.all.get_mut(&link) else {
                continue;
            };
            let is_earlier = delay + EARLIER_US < i64::from(mine[place].0);
            let matters = place * 2 >= mine.len();
            let has_room = one.spare > 0 && one.slots.len() < share(self.k);
            let is_new = !one.slots.union(tried).contains(slot);
            if is_earlier && matters && has_room && is_new && tried.len() < reserve_max(self.k) {
                one.add(slot, now);
                tried.insert(slot);
                mine.remove(place);
            }
        }
        self.push.providers.count();
    }

    /// Up to `need` of the `missing` shards of a segment to request from candidates, and a link for each.
    pub(in crate::stream) fn choose_offered(
        &self,
        context: &PeerContext,
        segment: &Segment,
        mut missing: ShardSet,
        need: u8,
    ) -> Vec<(u8, LinkId)> {
        let mut chosen: Vec<(u8, LinkId)> = Vec::new();
        if need == 0 || self.push.providers.all.is_empty() {
            return chosen;
        }
        // A provider that is late with its own shards most likely has no others.
        let at_hand = segment.at_hand();
        let is_late = |link: LinkId| {
            let mut expected = segment.arrivals.expected.iter();
            expected.any(|&(of, shards)| of == link && !shards.without(at_hand).is_empty())
        };
        let slots = missing.iter().map(|shard| segment.rotation.slot(shard));
        let first = |link| (is_late(link), self.unanswered(link).min(2));
        let choices = self.best_choices(context, slots.collect(), first);
        let refusers = self.refusers_of(context, &segment.table);
        let answers = |link: LinkId| {
            let gives = self.links.get(link).is_some_and(|it| it.gives(context.now));
            let refuses = !segment
                .table
                .slots_of(link)
                .intersection(refusers)
                .is_empty();
            gives && !refuses && self.unanswered(link) <= share(self.k)
        };
        let few = reserve_max(self.k);
        for (most, any) in [
            (few, false),
            (share(self.k), false),
            (few, true),
            (self.k, true),
        ] {
            for &Choice { link, slot, .. } in &choices {
                let shard = segment.rotation.shard(slot);
                let asked = || chosen.iter().filter(|(_, of)| *of == link).count();
                if chosen.len() < need.into()
                    && missing.contains(shard)
                    && !segment.asked(link, shard)
                    && asked() < most.into()
                    && self.may_ask(context, link)
                    && (any || answers(link))
                {
                    missing.remove(shard);
                    chosen.push((shard, link));
                }
            }
        }
        chosen
    }
}
