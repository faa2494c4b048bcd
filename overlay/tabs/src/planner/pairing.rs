//! Who relays which stripe to whom. Each relay of a stripe costs the node one copy of it, so it wants few of them.
//!
//! * **pairing**: a tab that gets a stripe from the node is paired with that stripe's relay that has the most room.
//! * **slow start**: a relay has at most two unconfirmed receivers, and one more for every four that are confirmed.
//! * **new relay**: the relays of a stripe lack room → the willing tab with the fewest stripes becomes one.
//! * **relief**: the other relays of a stripe have room for the receivers of its smallest one, and that is very small or another
//!   stripe lacks relays → its pairs are closed.
//! * **swap**: a relay has one receiver of a stripe, and at least two receivers more in all than that tab → the two change roles,
//!   unless the node's uplink is scarce. So two tabs relay half each, whichever connects faster.
//!
//! While the node's uplink is scarce:
//!
//! * **haste**: slow start begins with four receivers, and only very small relays are relieved.
//! * **fan-out**: no relay gets more than twice an even share, since the node stands in when it leaves or backs off.
//! * **second hop**: the node feeds enough roots → a new relay keeps the relay that it has. It feeds too many → the smallest root
//!   of a stripe is paired with another. Under congestion, one that feeds no served tab is dropped.
//! * **turns**: tabs that are served are paired first. The others get two pending pairs of a stripe for each stream that the
//!   uplink carries, since signalling takes upload too.

use super::{Planner, Tab, TabId};
use crate::message::{MAX_RECEIVERS, PairId};
use hamlet_overlay::base::{
    set::Set64,
    time::{Duration, Time},
};
use std::cmp::Reverse;

/// A tab that a relay serves becomes a relay of that stripe itself only for at least this many others.
const WORTH_A_COPY: usize = 3;
/// A relay with at most this many receivers is relieved whenever others can take them.
const VERY_SMALL: usize = 3;
const RELIEVE_EVERY: Duration = Duration::from_secs(1);

/// What a tab relays, and what else it could.
#[derive(Clone, Copy)]
struct Load {
    tab: TabId,
    stripes: Set64,
    confirmed: usize,
    pending: usize,
    /// How many may be pending.
    window: usize,
    /// How many more receivers it takes in all.
    room: usize,
}

impl Load {
    fn takes_one_now(&self) -> bool {
        self.room > 0 && self.pending < self.window
    }

    /// The room that it can be trusted with.
    fn likely_room(&self) -> usize {
        self.room.min(2 + 2 * self.confirmed)
    }

    fn add(&mut self, stripe: u8) {
        self.stripes.insert(stripe);
        (self.pending, self.room) = (self.pending + 1, self.room - 1);
    }
}

impl Tab {
    fn usable_capacity(&self, now: Time) -> usize {
        self.capacity
            .filter(|_| !self.record.is_suspended(now))
            .map_or(0, usize::from)
    }
}

impl Planner {
    pub(super) fn pair_all(&mut self, now: Time) {
        if self.spare_copies() < 0 && self.scarcity.is_some_and(|it| it.is_congested) {
            (0..self.stream.stripes()).for_each(|stripe| self.prune(stripe));
        }
        let fan_out = self.fan_out(now);
        let loads = self
            .tabs
            .iter()
            .map(|(id, tab)| self.load(now, *id, tab, fan_out));
        let mut loads: Vec<Load> = loads
            .filter(|it| it.room > 0 || !it.stripes.is_empty())
            .collect();
        // The stripe that most tabs wait for gets new relays first.
        let mut stripes: Vec<u8> = (0..self.stream.stripes()).collect();
        stripes.sort_by_cached_key(|stripe| Reverse(self.waiting(now, *stripe).len()));
        let mut lacking = Set64::EMPTY;
        for &stripe in &stripes {
            if self.spare_copies() < 0 {
                self.descend(now, stripe, &mut loads);
            }
            if self.pair_stripe(now, stripe, &mut loads) >= WORTH_A_COPY {
                lacking.insert(stripe);
            }
        }
        if self.relieve_at <= now {
            let most = if lacking.is_empty() || self.scarcity.is_some() {
                VERY_SMALL
            } else {
                usize::MAX
            };

            let mut rich = stripes
                .into_iter()
                .rev()
                .filter(|it| !lacking.contains(*it));
            if rich.any(|stripe| self.relieve(now, stripe, &loads, most))
                || self.scarcity.is_none() && self.swap(now, &mut loads)
            {
                self.relieve_at = now + RELIEVE_EVERY;
            }
        }
    }

    fn first_receivers(&self) -> usize {
        if self.scarcity.is_some() { 4 } else { 2 }
    }

    fn is_served(&self, id: TabId) -> bool {
        self.tabs.get(&id).is_some_and(|it| !it.standing.waits)
    }

    /// Pairs one root of a stripe with another, which saves the node a copy.
    fn descend(&mut self, now: Time, stripe: u8, loads: &mut [Load]) {
        let is_root = |it: &Load| {
            it.stripes.contains(stripe)
                && it.confirmed > 0
                && self.upstream(it.tab, stripe).is_none()
        };
        let roots = loads.iter().enumerate().filter(|(_, it)| is_root(it));
        let Some((at, upper)) = roots
            .filter(|(_, it)| it.takes_one_now())
            .max_by_key(|(_, it)| it.likely_room())
        else {
            return;
        };
        let fits = |it: &&Load| {
            is_root(it)
                && self.accepts(now, it.tab, upper.tab)
                && self.can_descend(it.tab, stripe)
                && self
                    .tabs
                    .get(&it.tab)
                    .is_some_and(|tab| tab.record.may_pair(now))
        };
        if let Some(&Load { tab, .. }) = loads.iter().filter(fits).min_by_key(|it| it.confirmed) {
            self.pair(now, &mut loads[at], tab, stripe);
        }
    }

    /// The most receivers that a relay is given.
    fn fan_out(&self, now: Time) -> usize {
        let supply: usize = self.tabs.values().map(|it| it.usable_capacity(now)).sum();
        let demand = self.tabs.len() * usize::from(self.stream.stripes());
        let even = usize::from(MAX_RECEIVERS) * demand / supply.max(1);
        self.scarcity.map_or(usize::MAX, |_| 2 * even)
    }

    fn load(&self, now: Time, id: TabId, tab: &Tab, fan_out: usize) -> Load {
        let confirmed = tab.confirmed;
        Load {
            tab: id,
            window: self.first_receivers() + confirmed / 4,
            stripes: tab.relayed_stripes().collect(),
            confirmed,
            pending: tab.relays.len() - confirmed,
            room: tab
                .usable_capacity(now)
                .min(fan_out)
                .saturating_sub(tab.relays.len()),
        }
    }

    /// The tabs that get a stripe from the node, do not relay it, and could have a relay.
    fn waiting(&self, now: Time, stripe: u8) -> Vec<TabId> {
        let waits = |tab: &Tab| {
            tab.capacity.is_some()
                && tab.receives[usize::from(stripe)].is_none()
                && tab.receivers[usize::from(stripe)] == 0
                && tab.record.may_pair(now)
        };
        let tabs = self.tabs.iter().filter(|(_, tab)| waits(tab));
        let (mut served, rest): (Vec<_>, Vec<_>) =
            tabs.map(|(id, _)| *id).partition(|id| self.is_served(*id));
        let pending = self
            .pairs
            .values()
            .filter(|it| it.stripe == stripe && !it.is_confirmed);
        let turns = self.scarcity.map_or(0, |it| {
            it.streams
                .saturating_add(1)
                .saturating_mul(2)
                .saturating_sub(pending.count())
        });
        served.extend(rest.into_iter().take(turns));
        served
    }

    /// The pairs in which a tab relays a stripe, with their receivers.
    pub(super) fn receivers(
        &self,
        relay: &Tab,
        stripe: u8,
    ) -> impl Iterator<Item = (PairId, TabId)> {
        relay.relays.iter().filter_map(move |id| {
            let pair = self.pairs.get(id).filter(|pair| pair.stripe == stripe)?;
            Some((*id, pair.receiver))
        })
    }

    fn accepts(&self, now: Time, receiver: TabId, relay: TabId) -> bool {
        let receiver = self.tabs.get(&receiver).filter(|_| receiver != relay);
        receiver.is_some_and(|tab| !tab.record.avoids(now, relay))
    }

    fn pair(&mut self, now: Time, relay: &mut Load, receiver: TabId, stripe: u8) {
        relay.add(stripe);
        if let Some(tab) = self.tabs.get_mut(&receiver) {
            tab.record.count_pairing(now);
        }
        self.open(now, relay.tab, receiver, stripe);
    }

    /// Pairs the tabs that wait for a stripe. Returns for how many of them no relay has room.
    fn pair_stripe(&mut self, now: Time, stripe: u8, loads: &mut [Load]) -> usize {
        let relays = (0..loads.len()).filter(|at| loads[*at].stripes.contains(stripe));
        // Each with the room that is not yet promised to a tab which has to wait for its slow start.
        let mut relays: Vec<_> = relays.map(|at| (at, loads[at].likely_room())).collect();
        let mut unserved = Vec::new();
        for receiver in self.waiting(now, stripe) {
            let usable = relays.iter_mut();
            let usable = usable
                .filter(|(at, room)| *room > 0 && self.accepts(now, receiver, loads[*at].tab));
            match usable.max_by_key(|(at, room)| (loads[*at].takes_one_now(), *room)) {
                Some((at, room)) => {
                    *room -= 1;
                    if loads[*at].takes_one_now() {
                        self.pair(now, &mut loads[*at], receiver, stripe);
                    }
                }
                None => unserved.push(receiver),
            }
        }
        if !unserved.is_empty() {
            self.add_relay(now, stripe, &unserved, loads);
        }
        unserved.len()
    }

    /// Makes one more tab a relay of a stripe, if that saves the node upload.
    fn add_relay(&mut self, now: Time, stripe: u8, unserved: &[TabId], loads: &mut [Load]) {
        let receivers = |relay: TabId| {
            let all = unserved.iter().copied();
            let planner = &*self;
            all.filter(move |receiver| planner.accepts(now, *receiver, relay))
        };
        let is_free =
            |id| self.can_pass_on(id, stripe) || (unserved.contains(&id) && self.is_served(id));
        let is_first = loads.iter().all(|it| !it.stripes.contains(stripe));
        let saves = || unserved.iter().filter(|id| self.is_served(**id)).count() >= 2;
        let affords_copy = is_first || self.spare_copies() > 0 || saves();
        let is_worth = |load: &&mut Load| {
            let least = if unserved.contains(&load.tab) || self.can_pass_on(load.tab, stripe) {
                1
            } else {
                WORTH_A_COPY
            };
            !load.stripes.contains(stripe)
                && load.pending == 0
                && load.room >= least
                && (affords_copy || is_free(load.tab))
                && receivers(load.tab).nth(least - 1).is_some()
        };
        let order = |load: &&mut Load| {
            let has_relay = !unserved.contains(&load.tab);
            (load.stripes.len(), Reverse(load.room), has_relay)
        };
        let Some(relay) = loads.iter_mut().filter(is_worth).min_by_key(order) else {
            return;
        };
        let first: Vec<TabId> = receivers(relay.tab)
            .take(relay.room.min(self.first_receivers()))
            .collect();
        let copies = isize::from(!self.can_pass_on(relay.tab, stripe));
        if let Some(scarcity) = &mut self.scarcity {
            scarcity.spare_copies = scarcity.spare_copies.saturating_sub(copies);
        }
        let own = self.tabs.get(&relay.tab).filter(|_| copies > 0);
        if let Some(pair) = own.and_then(|tab| tab.receives[usize::from(stripe)]) {
            self.close(pair);
        }
        for receiver in first {
            self.pair(now, relay, receiver, stripe);
        }
    }

    /// Closes the pairs of a stripe's smallest relay, if they are at most `most` and the others have room. Returns whether it did.
    fn relieve(&mut self, now: Time, stripe: u8, loads: &[Load], most: usize) -> bool {
        let relays = || loads.iter().filter(|it| it.stripes.contains(stripe));
        let root = |load: &Load| {
            let is_root = self.upstream(load.tab, stripe).is_none();
            let tab = self
                .tabs
                .get(&load.tab)
                .filter(|_| is_root && load.pending == 0)?;
            Some((load.tab, tab))
        };
        let smallest = relays()
            .filter_map(root)
            .min_by_key(|(_, it)| it.receivers[usize::from(stripe)]);
        let smallest =
            smallest.map(|(id, tab)| (id, self.receivers(tab, stripe).collect::<Vec<_>>()));
        let Some((smallest, pairs)) = smallest.filter(|(_, it)| (1..=most).contains(&it.len()))
        else {
            return false;
        };
        let others = || relays().filter(|it| it.tab != smallest && it.room > 0 && it.confirmed > 0);
        let mut moved = pairs.iter().map(|(_, tab)| *tab).chain([smallest]);
        let has_room = others().map(Load::likely_room).sum::<usize>() > pairs.len()
            && moved.all(|tab| others().any(|relay| self.accepts(now, tab, relay.tab)));
        for (id, _) in pairs.into_iter().filter(|_| has_room) {
            self.close(id);
        }
        has_room
    }

    /// Reverses one pair, if that evens out what its tabs relay. Returns whether it did.
    fn swap(&mut self, now: Time, loads: &mut [Load]) -> bool {
        let idle = |id| loads.iter().position(|it| it.tab == id && it.pending == 0);
        let found = self.pairs.iter().find_map(|(id, pair)| {
            let tab = self.tabs.get(&pair.relay)?;
            if tab.receivers[usize::from(pair.stripe)] != 1 {
                return None;
            }
            let (from, to) = (&loads[idle(pair.relay)?], idle(pair.receiver)?);
            let evens_out = from.confirmed >= loads[to].confirmed + 2 && loads[to].room > 0;
            let is_possible = self.upstream(pair.relay, pair.stripe).is_none()
                && tab.record.may_pair(now)
                && self.accepts(now, pair.relay, pair.receiver);
            (evens_out && is_possible).then_some((*id, to))
        });
        let Some((pair, to)) = found.and_then(|(id, to)| Some((self.close(id)?, to))) else {
            return false;
        };
        self.pair(now, &mut loads[to], pair.relay, pair.stripe);
        true
    }
}
