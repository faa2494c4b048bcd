//! Which places in the trees a plan fills or changes. `choice` finds the relay for each.
//!
//! 1. **shedding**: a relay has more receivers than it takes → its weakest one has to find another.
//! 2. **shortage**: relays and node cannot supply all tabs → some get no stripe at all, so that the others get every one. These
//!    are relays that were suspended before they ever delivered, and then the newest that give less than they take.
//! 3. **trials**: a new relay first serves tabs that do not depend on it.
//! 4. **relays** get the stripes that they relay, then **every tab** as many as decoding takes, and **parity** as far as the supply lasts.
//! 5. **roots** beyond the node's budget go below other relays, the weakest first.
//! 6. **climbing**: a few tabs look for a better place, and keep the old one until the new one delivers.

use super::{
    Planner, TabId,
    choice::{Goal, Market},
    member::{Member, Place},
};
use hamlet_overlay::base::{set::Set64, time::Time};
use std::cmp::Reverse;

/// An audience of this size has a tree of parity, and tabs to spare for trials.
pub(super) const LARGE: usize = 16;
/// The share of the relays' capacity that can be used: some pairs cannot connect.
const USABLE: f64 = 0.95;
/// Every tab looks for better places once in this many plans, and so many tabs at most in one.
const CLIMB_EVERY: usize = 12;
const CLIMBERS: usize = 64;

impl Planner {
    pub(super) fn pair_all(&mut self, now: Time) {
        self.shed(now);
        let (trees, stripes) = (self.trees(), self.stream.stripes());
        let spare_places = self.supply(now);
        let mut market = self.market(now, trees);
        let (mut relays, mut lacking, mut without_parity, mut with_parity) =
            (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for (&id, tab) in self
            .tabs
            .iter()
            .filter(|(_, it)| it.capacity.is_some() && it.is_supplied)
        {
            let taken = tab.stripes(Place::is_taken);
            let relayed = tab
                .stripes(|it| it.receivers > 0)
                .union(tab.home.into_iter().collect());
            relays.extend(relayed.without(taken).iter().map(|stripe| (id, stripe)));
            match taken.len().checked_sub(stripes) {
                None => lacking.push((tab.usable_capacity(now) == 0, id)),
                Some(0) => without_parity.push(id),
                Some(_) => with_parity.push(id),
            }
        }
        if trees > stripes {
            self.try_relays(
                now,
                &mut market,
                &[&without_parity[..], &with_parity].concat(),
            );
        }
        for (id, stripe) in relays {
            self.seek(now, &mut market, id, stripe, Goal::Relay);
        }
        lacking.sort_unstable();
        for (_, id) in lacking {
            self.fill(now, &mut market, id, Goal::Fill);
        }
        let wanted = spare_places.saturating_sub(with_parity.len());
        for id in without_parity
            .into_iter()
            .take(wanted)
            .filter(|_| trees > stripes)
        {
            self.fill(now, &mut market, id, Goal::Parity);
        }
        for id in with_parity
            .into_iter()
            .skip(spare_places)
            .rev()
            .take(market.unserved)
        {
            self.give_up_a_stripe(now, id);
        }
        (0..trees).for_each(|stripe| self.demote_roots(now, &mut market, stripe));
        self.climb(now, &mut market);
    }

    fn trees(&self) -> u8 {
        match self.tabs.len() >= LARGE {
            true => self.stream.trees(),
            false => self.stream.stripes(),
        }
    }

    /// Closes the pairs that relays do not carry, and relieves the node of roots without receivers.
    fn shed(&mut self, now: Time) {
        let is_over = |tab: &Member| tab.confirmed > tab.usable_capacity(now);
        let idle = |tab: &Member| tab.stripes(|it| it.is_root && it.receivers == 0);
        let tabs = self
            .tabs
            .iter()
            .filter(|(_, it)| is_over(it) || !idle(it).is_empty());
        for (id, stripes) in tabs.map(|(id, it)| (*id, idle(it))).collect::<Vec<_>>() {
            for stripe in stripes.iter() {
                self.set_root(id, stripe, false);
            }
            while self.tabs.get(&id).is_some_and(is_over)
                && let Some((pair, _)) = self.weakest_receiver(now, id)
            {
                self.close(pair);
            }
        }
    }

    /// Decides which tabs are supplied. Returns for how many stripes there is upload beyond their needs.
    fn supply(&mut self, now: Time) -> usize {
        let stripes = f64::from(self.stream.stripes());
        let has_failed = |tab: &Member| !tab.has_delivered && tab.record.was_suspended();
        let balance = |tab: &Member| {
            USABLE * tab.usable_capacity(now) as f64 * f64::from(!has_failed(tab)) - stripes
        };
        let tabs = || self.tabs.values().filter(|it| it.capacity.is_some());
        let from_node = self.scarcity.map_or(f64::INFINITY, |it| it.copies);
        let mut left = from_node + tabs().map(|it| balance(it).max(0.0)).sum::<f64>();
        let parity = f64::from(self.trees() - self.stream.stripes()) * self.tabs.len() as f64;
        let mut spare = 0.0;
        // One that has its relays keeps them through a small dip.
        let margin = stripes + 0.02 * stripes * self.tabs.len() as f64;
        let mut unsupplied = Vec::new();
        let mut tabs: Vec<_> = self.tabs.iter_mut().collect();
        tabs.sort_by_key(|(_, it)| has_failed(it));
        for (&id, tab) in tabs {
            let is_on_trial =
                !tab.has_delivered && tab.usable_capacity(now) > 0 && !has_failed(tab);
            let need = -balance(tab).min(0.0) * f64::from(tab.capacity.is_some() && !is_on_trial);
            let has_relays = !tab.stripes(Place::is_fed).is_empty();
            let reserved = if has_failed(tab) { parity / 2.0 } else { 0.0 };
            let fits =
                need == 0.0 || need + reserved <= left + if has_relays { margin } else { 0.0 };
            tab.is_supplied = fits && !tab.standing.is_own;
            spare += balance(tab) * f64::from(tab.is_supplied && tab.capacity.is_some());
            match tab.is_supplied {
                true => left -= need,
                false => unsupplied.push(id),
            }
        }
        for id in unsupplied {
            while self.give_up_a_stripe(now, id).is_some() {}
        }
        spare as usize
    }

    /// Closes a confirmed pair of a stripe that a tab does not relay.
    fn give_up_a_stripe(&mut self, now: Time, id: TabId) -> Option<()> {
        let tab = self.tabs.get(&id)?;
        let fed = tab.stripes(|it| it.parent.is_some() && it.receivers == 0);
        let stripe = fed.iter().min_by_key(|it| {
            (
                tab.strength(now, *it),
                Reverse(tab.place(*it).depth.unwrap_or(u8::MAX)),
            )
        })?;
        self.close(tab.place(stripe).parent?.0).map(drop)
    }

    /// Seeks relays until a tab has enough stripes for this goal. Tabs begin with different ones.
    fn fill(&mut self, now: Time, market: &mut Market, id: TabId, goal: Goal) {
        let count = self.stream.stripes() + u8::from(goal == Goal::Parity);
        for turn in 0..u64::from(market.trees) {
            let stripe = (id.wrapping_add(turn) % u64::from(market.trees)) as u8;
            let taken = self
                .tabs
                .get(&id)
                .map_or(Set64::EMPTY, |it| it.stripes(Place::is_taken));
            if taken.len() < count && !taken.contains(stripe) {
                self.seek(now, market, id, stripe, goal);
            }
        }
        let lacks = self
            .tabs
            .get(&id)
            .is_some_and(|it| it.stripes(Place::is_taken).len() < self.stream.stripes());
        market.unserved += usize::from(lacks && market.pairs > 0);
    }

    fn demote_roots(&mut self, now: Time, market: &mut Market, stripe: u8) {
        for id in market.surplus_roots(stripe) {
            // The node cannot wait for the new pair then.
            if self.seek(now, market, id, stripe, Goal::Descend)
                && self.scarcity.is_some_and(|it| it.is_congested)
            {
                self.set_root(id, stripe, false);
            }
        }
    }

    fn climb(&mut self, now: Time, market: &mut Market) {
        self.climbs += self.tabs.len();
        let count = CLIMBERS.min(self.climbs / CLIMB_EVERY);
        self.climbs %= CLIMB_EVERY;
        let turn = self
            .tabs
            .range(self.next_climber..)
            .chain(self.tabs.range(..self.next_climber));
        let climbers = turn
            .take(count)
            .map(|(id, it)| (*id, it.stripes(|it| it.is_fed() && it.pending.is_none())));
        for (id, stripes) in climbers.collect::<Vec<_>>() {
            self.next_climber = id.saturating_add(1);
            for stripe in stripes.iter() {
                self.seek(now, market, id, stripe, Goal::Climb);
            }
        }
    }
}
