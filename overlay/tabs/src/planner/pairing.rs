//! Who relays which stripe to whom. Each relay of a stripe costs the node one copy of it, so it wants few of them.
//!
//! * **pairing**: a tab that gets a stripe from the node is paired with that stripe's relay that has the most room.
//! * **slow start**: a relay has at most two unconfirmed receivers, and one more for every four that are confirmed.
//! * **new relay**: the relays of a stripe lack room → the willing tab with the fewest stripes becomes one.
//! * **relief**: the other relays of a stripe have room for the receivers of its smallest one, and that is very small or another
//!   stripe lacks relays → its pairs are closed.

use super::{Planner, Tab, TabId};
use crate::message::PairId;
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
    /// How many more receivers it takes in all.
    room: usize,
}

impl Load {
    fn takes_one_now(&self) -> bool {
        self.room > 0 && self.pending < 2 + self.confirmed / 4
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

impl Planner {
    pub(super) fn pair_all(&mut self, now: Time) {
        let loads = self.tabs.iter().map(|(id, tab)| self.load(now, *id, tab));
        let mut loads: Vec<Load> = loads
            .filter(|it| it.room > 0 || !it.stripes.is_empty())
            .collect();
        // The stripe that most tabs wait for gets new relays first.
        let mut stripes: Vec<u8> = (0..self.stream.stripes()).collect();
        stripes.sort_by_cached_key(|stripe| Reverse(self.waiting(now, *stripe).len()));
        let mut lacking = Set64::EMPTY;
        for &stripe in &stripes {
            if self.pair_stripe(now, stripe, &mut loads) >= WORTH_A_COPY {
                lacking.insert(stripe);
            }
        }
        if self.relieve_at <= now {
            let most = if lacking.is_empty() {
                VERY_SMALL
            } else {
                usize::MAX
            };
            let mut rich = stripes
                .into_iter()
                .rev()
                .filter(|it| !lacking.contains(*it));
            if rich.any(|stripe| self.relieve(now, stripe, &loads, most)) {
                self.relieve_at = now + RELIEVE_EVERY;
            }
        }
    }

    fn load(&self, now: Time, id: TabId, tab: &Tab) -> Load {
        let capacity = tab.capacity.filter(|_| !tab.record.is_suspended(now));
        let pairs = tab.relays.iter().filter_map(|id| self.pairs.get(id));
        let confirmed = self.confirmed(tab);
        Load {
            tab: id,
            stripes: pairs.map(|pair| pair.stripe).collect(),
            confirmed,
            pending: tab.relays.len() - confirmed,
            room: usize::from(capacity.unwrap_or(0)).saturating_sub(tab.relays.len()),
        }
    }

    /// The tabs that get a stripe from the node, do not relay it, and could have a relay.
    fn waiting(&self, now: Time, stripe: u8) -> Vec<TabId> {
        let waits = |tab: &Tab| {
            tab.capacity.is_some()
                && tab.receives[usize::from(stripe)].is_none()
                && self.receivers(tab, stripe).next().is_none()
                && tab.record.may_pair(now)
        };
        let tabs = self.tabs.iter().filter(|(_, tab)| waits(tab));
        tabs.map(|(id, _)| *id).collect()
    }

    /// The pairs in which a tab relays a stripe, with their receivers.
    fn receivers(&self, relay: &Tab, stripe: u8) -> impl Iterator<Item = (PairId, TabId)> {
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
        self.add_relay(now, stripe, &unserved, loads);
        unserved.len()
    }

    /// Makes one more tab a relay of a stripe, if that saves the node upload.
    fn add_relay(&mut self, now: Time, stripe: u8, unserved: &[TabId], loads: &mut [Load]) {
        let receivers = |relay: TabId| {
            let all = unserved.iter().copied();
            let planner = &*self;
            all.filter(move |receiver| planner.accepts(now, *receiver, relay))
        };
        let is_worth = |load: &&mut Load| {
            let least = if unserved.contains(&load.tab) {
                1
            } else {
                WORTH_A_COPY
            };
            !load.stripes.contains(stripe)
                && load.pending == 0
                && load.room >= least
                && receivers(load.tab).nth(least - 1).is_some()
        };
        let order = |load: &&mut Load| {
            let is_served = !unserved.contains(&load.tab);
            (load.stripes.len(), Reverse(load.room), is_served)
        };
        let Some(relay) = loads.iter_mut().filter(is_worth).min_by_key(order) else {
            return;
        };
        let first: Vec<TabId> = receivers(relay.tab).take(relay.room.min(2)).collect();
        let own = self.tabs.get(&relay.tab);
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
        let pairs = |load: &Load| {
            let tab = self.tabs.get(&load.tab).filter(|_| load.pending == 0)?;
            Some((load.tab, self.receivers(tab, stripe).collect::<Vec<_>>()))
        };
        let smallest = relays().filter_map(pairs).min_by_key(|(_, it)| it.len());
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
}
