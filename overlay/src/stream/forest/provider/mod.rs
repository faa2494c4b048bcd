//! A parent's side: it offers what it gets, and serves its children within its [capacity](super::capacity).
//!
//! * **grants**: children get what they ask for. Beyond the capacity, slots are taken first from those that do not give, then
//!   from whoever has the most, and a root's own slots last. Children that find few offers go before others, within two thirds of
//!   the capacity.

mod offers;
mod sending;

use super::{Shared, capacity::Capacity, credit::Credit};
use crate::{
    base::{
        bucket::Bucket,
        set::SlotSet,
        time::{Duration, Time},
    },
    context::links::LinkId,
    io::Refusal,
    message::Subscription,
    network::view::SegmentNumber,
    stream::{Reception, push::subscription::LEASE},
};
use offers::Timing;
use std::collections::BTreeMap;

const MAX_CHILDREN: usize = 96;
/// How often a child may change its subscription: in a second, and at once.
const CHANGES_PER_S: u64 = 32;
/// How many shards a child may request in a second. It may request a whole segment at once.
const REQUESTS_PER_S: u64 = 3;
/// Nothing is pushed of an older segment.
const STALE: Duration = Duration::from_millis(1_250);

#[derive(Default)]
pub(in crate::stream) struct Provider {
    children: BTreeMap<LinkId, Child>,
    capacity: Capacity,
    /// The shard that each parent wants returned.
    probes: BTreeMap<LinkId, (SegmentNumber, u8)>,
    /// The slots of which this peer is the root.
    own: SlotSet,
    timing: Option<Timing>,
    /// Earlier segments came by the coded push, and say nothing about later ones.
    since: Time,
    denied_at: Option<Time>,
}

struct Child {
    since: Time,
    until: Time,
    /// Its subscription, cut down to the slots that are granted.
    granted: Subscription,
    /// The slots that it added last, and the first segment that covers them.
    added: (SlotSet, SegmentNumber),
    changes: Bucket,
    requests: Bucket,
    credit: Credit,
}

impl Provider {
    pub(super) fn new(since: Time) -> Provider {
        Provider {
            since,
            ..Provider::default()
        }
    }

    pub(super) fn links(&self) -> impl Iterator<Item = LinkId> {
        self.children.keys().copied()
    }

    pub fn remove(&mut self, link: LinkId) {
        self.children.remove(&link);
    }

    pub fn granted(&self) -> usize {
        self.children
            .values()
            .map(|it| usize::from(it.granted.slots.len()))
            .sum()
    }

    /// How many slots those have that say that they reach few others.
    fn granted_to_sole(&self) -> usize {
        let sole = self.children.values().filter(|it| it.granted.sole);
        sole.map(|it| usize::from(it.granted.slots.len())).sum()
    }

    /// Up to this many they go before others.
    fn most_for_sole(&self) -> usize {
        (self.capacity.shards * 2).div_ceil(3)
    }

    pub(super) fn describe(&self, now: Time, reception: &mut Reception) {
        reception.subscribers = self
            .children
            .values()
            .filter(|it| !it.granted.slots.is_empty())
            .count();
        reception.granted_shards = self.granted();
        reception.last_denied = self.denied_at.map(|at| now.since(at));
    }

    /// A peer subscribes to some slots, or only wants offers.
    pub fn on_subscribe(
        &mut self,
        shared: &mut Shared,
        link: LinkId,
        mut wanted: Subscription,
    ) -> Result<(), Refusal> {
        let now = shared.now();
        let is_new = !self.children.contains_key(&link);
        let child = self.admit(shared, link).ok_or(Refusal::TooManyRequests)?;
        if !child.changes.take(1, now) {
            return Err(Refusal::TooManyRequests);
        }
        child.until = now + LEASE;
        if !is_new && child.granted == wanted {
            return Ok(());
        }
        child.granted.sole = wanted.sole;
        let most = child.most(shared, link);
        let kept = wanted.slots.intersection(child.granted.slots);
        let added = wanted
            .slots
            .intersection(SlotSet::below(shared.n))
            .without(kept)
            .lowest(most.saturating_sub(kept.len()));
        wanted.slots = kept.union(added);
        child.granted = wanted;
        // It requests what it lacks of the segments that are over here.
        let next = shared
            .window
            .values()
            .rfind(|it| it.restored())
            .map_or(0, |it| it.number + 1);
        if !added.is_empty() {
            child.added = (added, next);
        }
        let mut changed = self.shed(shared, Some(link));
        changed.push(link);
        self.send_offers(shared, changed);
        let begun = shared
            .window
            .range(next..)
            .map(|(number, _)| *number)
            .filter(|_| !added.is_empty());
        for number in begun.collect::<Vec<_>>() {
            self.serve(shared, number);
        }
        Ok(())
    }

    /// The child at a link. If there are too many, the oldest that gets nothing has to go.
    fn admit(&mut self, shared: &Shared, link: LinkId) -> Option<&mut Child> {
        if self.children.len() >= MAX_CHILDREN && !self.children.contains_key(&link) {
            let idle = self.children.iter().filter(|(_, it)| {
                it.granted.slots.is_empty() || it.credit.is_refused(shared.now())
            });
            let (&goes, _) = idle.min_by_key(|(link, it)| (shared.gives(**link), it.since))?;
            self.children.remove(&goes);
        }
        Some(self.children.entry(link).or_insert_with(|| Child {
            since: shared.now(),
            until: shared.now() + LEASE,
            granted: Subscription::default(),
            added: Default::default(),
            changes: Bucket::new(CHANGES_PER_S, CHANGES_PER_S),
            requests: Bucket::new(REQUESTS_PER_S, shared.k.into()),
            credit: Credit::default(),
        }))
    }

    /// Takes slots away until the others fit. Returns the children that lost any.
    fn shed(&mut self, shared: &Shared, asker: Option<LinkId>) -> Vec<LinkId> {
        let (own, mut cut) = (self.own, Vec::new());
        for _ in self.capacity.shards..self.granted() {
            let favours_sole = self.granted_to_sole() <= self.most_for_sole();
            let served = self
                .children
                .iter_mut()
                .filter(|(_, it)| !it.granted.slots.is_empty());
            let Some((&link, child)) = served.max_by_key(|(link, it)| {
                let others = it.granted.slots.without(own).len();
                // A newcomer needs a shard before it can show that it gives.
                let takes = (shared.links[**link].delivered.is_none() || shared.avoids(**link))
                    && it.granted.slots.len() > 1
                    || shared.links[**link].is_suspect(shared.now());
                (
                    takes,
                    !(favours_sole
                        && it.granted.sole
                        && others <= shared.share()
                        && shared.links[**link].recent_failures(shared.now()) < 2),
                    others,
                    Some(**link) == asker,
                    it.added.1,
                )
            }) else {
                break;
            };
            let slots = &mut child.granted.slots;
            if let Some(slot) = slots
                .iter()
                .max_by_key(|it| (!own.contains(*it), child.added.0.contains(*it)))
            {
                slots.remove(slot);
            }
            if child.granted.sole
                && shared.gives(link)
                && shared.context.upload.ceiling().is_some()
                && child.since + LEASE < shared.now()
            {
                self.denied_at = Some(shared.now());
            }
            cut.push(link);
        }
        cut
    }

    pub(super) fn review(&mut self, shared: &mut Shared, own: SlotSet, roots: usize) {
        let now = shared.now();
        self.own = own;
        self.children
            .retain(|link, it| now < it.until && shared.is_usable(*link));
        let (mut changed, mut has_answer) = (Vec::new(), false);
        for (&link, child) in &mut self.children {
            has_answer |= child.credit.review(shared, link);
            let most = child.most(shared, link);
            if child.granted.slots.len() > most {
                child.granted.slots = child.granted.slots.lowest(most);
                changed.push(link);
            }
        }
        self.capacity.update(shared, self.granted(), roots);
        changed.extend(self.shed(shared, None));
        if has_answer {
            for number in shared.window.keys().copied().collect::<Vec<_>>() {
                self.serve(shared, number);
            }
        }
        if self.renew_timing(shared) {
            changed.extend(
                self.children
                    .iter()
                    .filter(|(_, it)| !it.credit.is_refused(shared.now()))
                    .map(|(link, _)| *link),
            );
        }
        self.send_offers(shared, changed);
    }
}

impl Child {
    /// The most slots that it may have.
    fn most(&self, shared: &Shared, link: LinkId) -> u8 {
        let (now, state) = (shared.now(), &shared.links[link]);
        match self.granted.sole {
            _ if self.credit.is_refused(now) => 0,
            _ if state.is_suspect(now) => 1,
            _ if state.delivered.is_none() && !shared.context.links.only_watches(link) => {
                shared.share().div_ceil(2)
            }
            true => shared.k,
            false => shared.share(),
        }
    }

    fn slots_in(&self, number: SegmentNumber) -> SlotSet {
        match number < self.added.1 {
            true => self.granted.slots.without(self.added.0),
            false => self.granted.slots,
        }
    }
}
