//! Changes to the trees. Pairs form no cycle, whichever of the pending ones are confirmed.

use super::{Pair, Planner, TabId};
use crate::message::{PairId, Role, ToTab};
use hamlet_overlay::base::time::Time;

/// A search for a cycle gives up after this many tabs.
const ANCESTORS: usize = 64;

impl Planner {
    pub(super) fn open(&mut self, now: Time, relay: TabId, receiver: TabId, stripe: u8) {
        let id = self.next_pair;
        self.next_pair = id.wrapping_add(1);
        let pair = Pair {
            relay,
            receiver,
            stripe,
            since: now,
            is_confirmed: false,
            signals: [0; 2],
        };
        self.pairs.insert(id, pair);
        self.unconfirmed.insert(id);
        if let Some(tab) = self.tabs.get_mut(&relay) {
            tab.relays.insert(id);
            tab.place_mut(stripe).receivers += 1;
        }
        if let Some(tab) = self.tabs.get_mut(&receiver) {
            tab.record.count_pairing(now);
            tab.place_mut(stripe).pending = Some((id, relay));
        }
        self.send(receiver, ToTab::Pair(id, Role::Receiver, stripe));
        self.send(relay, ToTab::Pair(id, Role::Relay, stripe));
    }

    /// A receiver confirms its pending pair, which replaces its former relay, or the node.
    pub(super) fn confirm(&mut self, now: Time, from: TabId, id: PairId) -> Option<()> {
        let pair = self
            .pairs
            .get_mut(&id)
            .filter(|it| it.receiver == from && !it.is_confirmed)?;
        pair.is_confirmed = true;
        let (relay, stripe) = (pair.relay, pair.stripe);
        self.setup = (self.setup * 15 + now.since(pair.since)) / 16;
        self.unconfirmed.remove(&id);
        let tab = self.tabs.get_mut(&relay)?;
        (tab.confirmed, tab.has_delivered) = (tab.confirmed + 1, true);
        if let Some((former, _)) = self.tabs.get(&from)?.place(stripe).parent {
            self.close(former);
        }
        let place = self.tabs.get_mut(&from)?.place_mut(stripe);
        (place.parent, place.is_root, place.seeks_since) = (place.pending.take(), false, None);
        self.update_depths(from, stripe);
        self.join_subnets(relay, from)
    }

    pub(super) fn close(&mut self, id: PairId) -> Option<Pair> {
        let pair = self.pairs.remove(&id)?;
        self.unconfirmed.remove(&id);
        if let Some(tab) = self.tabs.get_mut(&pair.relay) {
            tab.relays.remove(&id);
            tab.place_mut(pair.stripe).receivers -= 1;
            tab.confirmed -= usize::from(pair.is_confirmed);
            self.send(pair.relay, ToTab::Close(id));
        }
        if let Some(tab) = self.tabs.get_mut(&pair.receiver) {
            let place = tab.place_mut(pair.stripe);
            *(if pair.is_confirmed {
                &mut place.parent
            } else {
                &mut place.pending
            }) = None;
            self.send(pair.receiver, ToTab::Close(id));
            self.update_depths(pair.receiver, pair.stripe);
        }
        Some(pair)
    }

    /// Makes a tab a root, in place of the relays that it has, or has it cease to be one.
    pub(super) fn set_root(&mut self, id: TabId, stripe: u8, is_root: bool) -> Option<()> {
        let place = self.tabs.get_mut(&id)?.place_mut(stripe);
        (place.is_root, place.seeks_since) = (is_root, None);
        let pairs = [place.parent, place.pending].into_iter().flatten();
        for (pair, _) in pairs.filter(|_| is_root) {
            self.close(pair);
        }
        self.update_depths(id, stripe);
        Some(())
    }

    /// Brings the depths of a tab and of those below it up to date.
    fn update_depths(&mut self, id: TabId, stripe: u8) -> Option<()> {
        let place = self.tabs.get(&id)?.place(stripe);
        let above = place
            .parent
            .and_then(|(_, relay)| self.tabs.get(&relay)?.place(stripe).depth);
        let mut changes = vec![(id, if place.is_root { Some(0) } else { above })];
        while let Some((id, above)) = changes.pop() {
            let (depth, tab) = (
                above.map(|it| it.saturating_add(1)),
                self.tabs.get_mut(&id)?,
            );
            if std::mem::replace(&mut tab.place_mut(stripe).depth, depth) != depth {
                let pairs = tab.relays.iter().filter_map(|id| self.pairs.get(id));
                let below = pairs.filter(|it| it.stripe == stripe && it.is_confirmed);
                changes.extend(below.map(|it| (it.receiver, depth)));
            }
        }
        Some(())
    }

    /// Whether a tab gets a stripe through `top`, or may come to.
    pub(super) fn is_below(&self, id: TabId, top: TabId, stripe: u8) -> bool {
        let mut above = vec![id];
        for _ in 0..ANCESTORS {
            match above.pop() {
                None => return false,
                Some(id) if id == top => return true,
                Some(id) => {
                    let place = self.tabs.get(&id).map(|it| it.place(stripe));
                    let pairs = place.into_iter().flat_map(|it| [it.parent, it.pending]);
                    above.extend(pairs.flatten().map(|(_, relay)| relay));
                }
            }
        }
        true
    }

    /// A relay's confirmed pair whose receiver is the weakest, and the newest of these; with that strength.
    pub(super) fn weakest_receiver(&self, now: Time, relay: TabId) -> Option<(PairId, usize)> {
        let strength = |id: &PairId| {
            let pair = self.pairs.get(id).filter(|it| it.is_confirmed)?;
            Some((
                *id,
                self.tabs.get(&pair.receiver)?.strength(now, pair.stripe),
            ))
        };
        let pairs = self.tabs.get(&relay)?.relays.iter().rev();
        pairs
            .filter_map(strength)
            .min_by_key(|(_, strength)| *strength)
    }

    /// Whether two tabs share an address, and are not known to reach each other.
    pub(super) fn is_probe(&self, one: TabId, other: TabId) -> bool {
        let both = self.tabs.get(&one).zip(self.tabs.get(&other));
        both.is_some_and(|(a, b)| {
            a.standing.address.is_some()
                && a.standing.address == b.standing.address
                && a.subnet != b.subnet
        })
    }

    /// Two tabs have connected. At one address, their subnets are one.
    fn join_subnets(&mut self, one: TabId, other: TabId) -> Option<()> {
        let subnets = [self.tabs.get(&one)?.subnet, self.tabs.get(&other)?.subnet];
        if self.is_probe(one, other) {
            for tab in self
                .tabs
                .values_mut()
                .filter(|it| subnets.contains(&it.subnet))
            {
                tab.subnet = subnets[0].min(subnets[1]);
            }
        }
        Some(())
    }
}
