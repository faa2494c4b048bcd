//! The choice among offers: which slots a receiver takes from which provider, and which it gives up.
//!
//! * **choice of providers**: it takes the earliest offers, at most a [`share`] from one provider while it has a choice.
//!   Providers that have delivered go before others; the source, and providers that failed lately, come last.
//! * **improvement**: an offer is clearly earlier than its latest shard → it subscribes there too. Of more
//!   subscriptions than it needs it gives up those whose shards come last.

use super::{Members, Providers, StreamState, receiver::TIMEOUT, share, timing::Timing};
use crate::{
    base::set::{ShardSet, SlotSet},
    context::{PeerContext, links::LinkId},
    stream::{push::shard_wants::reserve_max, segment::Segment},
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

impl Providers {
    /// The subscriptions of which shards have come: their delays, providers and slots, the earliest first.
    fn by_delay(&self) -> Vec<(u32, LinkId, u8)> {
        let all = self.all.iter().flat_map(|(&link, one)| {
            let seen = one.seen.iter();
            seen.map(move |slot| (one.delays[usize::from(slot)], link, slot))
        });
        let mut all: Vec<_> = all.collect();
        all.sort_unstable();
        all
    }

    /// Gives up subscriptions that are not needed, those whose shards come last.
    pub(super) fn trim(&mut self, stream: &StreamState, context: &PeerContext, counted: SlotSet) {
        let most = stream.k + reserve_max(stream.k);
        let wanted = self.wanted;
        // Whether the cluster delivers on its own shows only without these subscriptions, so they go a few at a time.
        let mut releases = match self.release_at <= context.now {
            true => share(stream.k),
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
            if let Some(one) = self.all.get_mut(&link) {
                one.keep(one.slots.without(SlotSet::one(slot)));
            }
        }
        self.count();
    }

    /// The offers of the `wanted` slots, in the order in which to rely on them. `first` ranks links before all else.
    fn best_choices<K: Copy + Ord>(
        &self,
        stream: &StreamState,
        context: &PeerContext,
        wanted: SlotSet,
        first: impl Fn(LinkId) -> K,
    ) -> Vec<Choice> {
        let now = context.now;
        let mut choices = Vec::new();
        for (link, _, timing) in self.offers(now) {
            let gives = stream.gives(link, now);
            let is_source = context.links.peer(link) == stream.source;
            let rank = (first(link), stream.avoids(link, now), is_source);
            let doubt = if gives { 0 } else { UNPROVEN_US };
            let offered = choices_at(stream, context, (link, timing), wanted);
            choices.extend(offered.map(|one| ((rank, one.at_us.saturating_add(doubt)), one)));
        }
        choices.sort_by_key(|(order, _)| *order);
        choices.into_iter().map(|(_, choice)| choice).collect()
    }

    /// Whether only the source offers anything. Its shards need no reserve.
    pub(super) fn has_source_only(&self, stream: &StreamState, context: &PeerContext) -> bool {
        let mut offers = self.offers(context.now);
        offers.all(|(link, ..)| context.links.peer(link) == stream.source)
    }

    /// Whether only the source offers anything, and has granted too little for decoding.
    pub fn waits_for_source(
        &self,
        stream: &StreamState,
        members: &Members,
        context: &PeerContext,
    ) -> bool {
        let granted = self.serving().map(|(_, slots)| slots);
        let supply = granted.fold(self.counted_slots(stream, members, context), SlotSet::union);
        self.any_offer(context.now)
            && self.has_source_only(stream, context)
            && supply.len() < stream.k
    }

    /// Whether too few viewers offer anything for a share of each to suffice.
    pub(super) fn has_few_offers(&self, stream: &StreamState, context: &PeerContext) -> bool {
        self.offers(context.now).count() <= usize::from(stream.k / share(stream.k))
    }

    /// Whether to subscribe at a link. A peer whose cluster delivers leaves the source's upload to others, unless it
    /// finds too few other providers.
    pub(super) fn may_load(
        &self,
        stream: &StreamState,
        context: &PeerContext,
        link: LinkId,
        counted: SlotSet,
    ) -> bool {
        context.links.peer(link) != stream.source
            || counted.len() * 2 < stream.k
            || self
                .short_since
                .is_some_and(|since| since + TIMEOUT <= context.now)
    }

    /// Subscribes to the slots that are missing.
    pub(super) fn fill(&mut self, stream: &StreamState, context: &PeerContext, counted: SlotSet) {
        let now = context.now;
        let is_sole = self.has_source_only(stream, context);
        let wanted = match is_sole {
            true => self.wanted.min(stream.k.saturating_sub(counted.len())),
            false => self.wanted,
        };
        let mut taken = self.slots().without(counted);
        if taken.len() < wanted {
            let open = SlotSet::below(stream.n).without(taken.union(counted));
            let (share, mut choices) = (
                share(stream.k),
                self.best_choices(stream, context, open, |_| ()),
            );
            choices.retain(|one| self.may_load(stream, context, one.link, counted));
            if is_sole {
                // The source may be sending these anyway.
                choices.sort_by_key(|one| !context.newest().mine.contains(one.slot));
            }
            // What providers have to spare, a share of each and then all; what they may take from others for this peer,
            // which is everything at the source if few others offer any; and last those that failed.
            let source = context
                .links
                .find(stream.source)
                .filter(|_| self.has_few_offers(stream, context));
            let passes = [
                (share, true, false),
                (stream.n, true, false),
                (share, false, false),
                (stream.n, true, true),
            ];
            for (most, is_spare, any) in passes {
                for &Choice { link, slot, .. } in &choices {
                    let is_new = !taken.union(counted).contains(slot);
                    if !is_new || taken.len() >= wanted || !any && stream.avoids(link, now) {
                        continue;
                    }
                    let Some(one) = self.all.get_mut(&link) else {
                        continue;
                    };
                    let has_room = match is_spare {
                        true => one.spare > 0,
                        false => one.full_until <= now,
                    };
                    let is_all = !is_spare && source == Some(link);
                    let most = if is_all { stream.k } else { most };
                    if has_room && one.slots.len() < most {
                        one.add(slot, now);
                        taken.insert(slot);
                    }
                }
            }
            self.count();
        }
        let since = self.short_since.or(Some(now));
        self.short_since = since.filter(|_| taken.len() < wanted);
    }

    /// Tries offers that are clearly earlier than the latest shards.
    pub(super) fn improve(
        &mut self,
        stream: &StreamState,
        context: &PeerContext,
        counted: SlotSet,
    ) {
        let (now, length) = (context.now, context.view.parameters.segment());
        let is_settled = self.all.values().all(|one| one.seen == one.slots);
        if now < self.improve_at || !is_settled || stream.downlink.is_short(now) {
            return;
        }
        self.improve_at = now + length * 4;
        let mut mine = self.by_delay();
        let latest = mine.last().map_or(0, |&(delay, ..)| i64::from(delay));
        let open = SlotSet::below(stream.n).without(counted);
        let mut choices: Vec<(i64, Choice)> = Vec::new();
        for (link, one, timing) in self.offers(now) {
            let may = one.spare > 0
                && one.slots.len() < share(stream.k)
                && !stream.avoids(link, now)
                && self.may_load(stream, context, link, counted);
            let Some(segment) = stream.window.get(&timing.segment).filter(|_| may) else {
                continue;
            };
            let since_zero = (timing.segment as i64).saturating_mul(length.as_micros() as i64);
            let begun_us = segment.first_seen.as_micros() as i64;
            let offered = choices_at(stream, context, (link, timing), open);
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
            let Some(one) = self.all.get_mut(&link) else {
                continue;
            };
            let is_earlier = delay + EARLIER_US < i64::from(mine[place].0);
            let matters = place * 2 >= mine.len();
            let has_room = one.spare > 0 && one.slots.len() < share(stream.k);
            let is_new = !one.slots.union(tried).contains(slot);
            if is_earlier && matters && has_room && is_new && tried.len() < reserve_max(stream.k) {
                one.add(slot, now);
                tried.insert(slot);
                mine.remove(place);
            }
        }
        self.count();
    }

    /// Up to `need` of the `missing` shards of a segment to request from candidates, and a link for each.
    pub fn choose_offered(
        &self,
        stream: &StreamState,
        members: &Members,
        context: &PeerContext,
        segment: &Segment,
        mut missing: ShardSet,
        need: u8,
    ) -> Vec<(u8, LinkId)> {
        let mut chosen: Vec<(u8, LinkId)> = Vec::new();
        if need == 0 || self.all.is_empty() {
            return chosen;
        }
        // A provider that is late with its own shards most likely has no others.
        let at_hand = segment.at_hand();
        let is_late = |link: LinkId| {
            let mut expected = segment.arrivals.expected.iter();
            expected.any(|&(of, shards)| of == link && !shards.without(at_hand).is_empty())
        };
        let slots = missing.iter().map(|shard| segment.rotation.slot(shard));
        let first = |link| (is_late(link), stream.unanswered(link).min(2));
        let choices = self.best_choices(stream, context, slots.collect(), first);
        let refusers = members.refusers_of(stream, context, &segment.table);
        let answers = |link: LinkId| {
            let gives = stream.gives(link, context.now);
            let refuses = !segment
                .table
                .slots_of(link)
                .intersection(refusers)
                .is_empty();
            gives && !refuses && stream.unanswered(link) <= share(stream.k)
        };
        let few = reserve_max(stream.k);
        for (most, any) in [
            (few, false),
            (share(stream.k), false),
            (few, true),
            (stream.k, true),
        ] {
            for &Choice { link, slot, .. } in &choices {
                let shard = segment.rotation.shard(slot);
                let asked = || chosen.iter().filter(|(_, of)| *of == link).count();
                if chosen.len() < need.into()
                    && missing.contains(shard)
                    && !segment.asked(link, shard)
                    && asked() < most.into()
                    && stream.may_ask(context, link)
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

/// Those of the `wanted` slots that a candidate offers.
fn choices_at<'a>(
    stream: &StreamState,
    context: &PeerContext,
    (link, timing): (LinkId, &'a Timing),
    wanted: SlotSet,
) -> impl Iterator<Item = Choice> + use<'a> {
    let length_us = context.view.parameters.segment().as_micros() as i64;
    let since_zero = (timing.segment as i64).saturating_mul(length_us);
    // Receivers take different ones of equal slots, so that together they have them all.
    let before = SlotSet::below(context.me.0[link % 32] % stream.n);
    let wanted = wanted.intersection(SlotSet::below(stream.n));
    let slots = (wanted.without(before).iter()).chain(wanted.intersection(before).iter());
    slots.filter_map(move |slot| {
        let at_us = (timing.of_slot(slot)?.as_micros() as i64).saturating_sub(since_zero);
        Some(Choice { link, slot, at_us })
    })
}
