//! Columns: a shard travels along equal slots of neighbouring clusters.
//!
//! If every holder sent on every shard, a slot's holder would get it from nearly every neighbour. So holders prune
//! their links to a tree, as Plumtree does for broadcasts (Leitão, Pereira, Rodrigues, SRDS 2007), for each stream and
//! slot:
//!
//! * **column pruning**: a peer that gets a shard a second time tells the later sender to be *lazy* on that slot: to
//!   announce shards from then on instead of sending them.
//! * **column grafting**: if an announced shard does not come soon, the peer requests it and makes the announcer eager
//!   again.
//!
//! The tree follows the fastest paths, and never relies on a neighbour that does not deliver.

use super::{
    StreamState,
    link::{Ask, PerLink},
};
use crate::{
    base::{
        digest::Digest,
        set::{Set64, SlotSet},
        time::Time,
    },
    context::{PeerContext, links::LinkId},
    io::Class,
    message::Notice,
    network::view::SegmentNumber,
};

/// The most announcements of one shard that are remembered.
const OFFERS_MAX: usize = 3;

/// The links on which columns are pruned.
#[derive(Default)]
pub(in crate::stream) struct Columns {
    links: PerLink<Pruned>,
}

/// The slots on which a link wants announcements instead of shards, and those on which this peer told it so.
#[derive(Clone, Default)]
struct Pruned {
    lazy: SlotSet,
    told_lazy: SlotSet,
}

impl Columns {
    pub fn forget_link(&mut self, link: LinkId) {
        *self.links.at(link) = Pruned::default();
    }

    /// Makes all links eager on all other slots.
    pub fn keep(&mut self, slots: SlotSet) {
        for link in self.links.iter_mut() {
            link.lazy = link.lazy.intersection(slots);
            link.told_lazy = link.told_lazy.intersection(slots);
        }
    }

    /// Sends own shards to neighbours if none of them brought them: the column may be broken before this peer.
    pub fn fill_across(
        &mut self,
        stream: &mut StreamState,
        context: &mut PeerContext,
        number: SegmentNumber,
    ) {
        let Some(segment) = stream.window.get_mut(&number) else {
            return;
        };
        match segment.fill_across_at {
            Some(at) if at <= context.now => segment.fill_across_at = None,
            Some(at) => return stream.wake_at(at),
            None => return,
        }
        let own = segment.rotation.shards(segment.table.mine);
        for shard in own.iter() {
            self.relay_across(stream, context, number, shard);
        }
    }

    /// Tells a neighbour to be lazy on a slot: another one had brought its shard before.
    pub fn prune(
        &mut self,
        stream: &StreamState,
        context: &mut PeerContext,
        from: LinkId,
        slot: u8,
    ) {
        if context.links.peer(from) != stream.source && self.links.at(from).told_lazy.insert(slot) {
            context.notify(
                from,
                Notice::Lazy {
                    stream: stream.number,
                    slots: Set64::one(slot),
                },
            );
        }
    }

    pub fn make_lazy(&mut self, from: LinkId, slots: SlotSet) {
        let lazy = &mut self.links.at(from).lazy;
        *lazy = lazy.union(slots);
    }

    pub fn make_eager(&mut self, from: LinkId, slots: SlotSet) {
        let lazy = &mut self.links.at(from).lazy;
        *lazy = lazy.without(slots);
    }

    /// Sends a shard to the eager ones of these neighbours and announces it to the lazy ones.
    pub fn split_lazy(
        &mut self,
        stream: &mut StreamState,
        context: &mut PeerContext,
        number: SegmentNumber,
        shard: u8,
        slot: u8,
        to: &[LinkId],
    ) -> Vec<LinkId> {
        let (lazy, eager): (Vec<LinkId>, Vec<LinkId>) = to.iter().partition(|&&link| {
            self.links
                .get(link)
                .is_some_and(|state| state.lazy.contains(slot))
        });
        let Some(segment) = stream.window.get_mut(&number) else {
            return eager;
        };
        for link in lazy {
            let lacks = context.links.carries_shards(link) && !segment.has(link).contains(shard);
            if lacks && segment.exchange(link).told.insert(shard) {
                context.notify(
                    link,
                    Notice::Have {
                        stream: stream.number,
                        segment: number,
                        shard,
                    },
                );
            }
        }
        eager
    }

    /// Requests shards that were announced and did not come.
    pub fn graft(
        &mut self,
        stream: &mut StreamState,
        context: &mut PeerContext,
        number: SegmentNumber,
    ) {
        let now = context.now;
        let overdue = now + stream.answer.timeout();
        let Some(segment) = stream.window.get_mut(&number) else {
            return;
        };
        match segment.graft_at {
            Some(at) if at <= now => segment.graft_at = None,
            Some(at) => return stream.wake_at(at),
            None => return,
        }
        let (rotation, gave, have) = (segment.rotation, segment.gave, segment.have);
        segment
            .offers
            .retain(|&shard, offers| !gave.contains(rotation.slot(shard)) && !offers.is_empty());
        let mut asked = Vec::new();
        for (&shard, offers) in &mut segment.offers {
            if segment
                .asks
                .get(&shard)
                .is_none_or(|ask| ask.overdue <= now)
            {
                asked.push((shard, offers.remove(0)));
            }
        }
        let again = !segment.offers.is_empty();
        for &(shard, of) in asked.iter().filter(|(shard, _)| !have.contains(*shard)) {
            segment.asks.insert(
                shard,
                Ask {
                    of,
                    at: now,
                    overdue,
                },
            );
            segment.exchange(of).asked.insert(shard);
        }
        if again {
            segment.graft_at = Some(overdue);
        }
        for (shard, of) in asked {
            let slots = Set64::one(rotation.slot(shard));
            let told = &mut self.links.at(of).told_lazy;
            *told = told.without(slots);
            context.notify(
                of,
                Notice::Eager {
                    stream: stream.number,
                    slots,
                },
            );
            // The shard may have been decoded meanwhile; the column still needs mending.
            if !have.contains(shard) {
                let shards = Set64::one(shard);
                context.notify(
                    of,
                    Notice::Want {
                        stream: stream.number,
                        segment: number,
                        shards,
                        digest: false,
                    },
                );
            }
        }
        if again {
            stream.wake_at(overdue);
        }
    }

    /// Sends a shard that this peer relays to the same slot of the neighbouring clusters.
    pub fn relay_across(
        &mut self,
        stream: &mut StreamState,
        context: &mut PeerContext,
        number: SegmentNumber,
        shard: u8,
    ) {
        let Some(segment) = stream.window.get(&number) else {
            return;
        };
        let slot = segment.rotation.slot(shard);
        let given_out = |digest: &Digest| {
            let given_out = segment.rotation.given_out(digest.header().parity);
            given_out.contains(shard)
        };
        if !segment.table.mine.contains(slot) || !segment.digest.as_ref().is_some_and(given_out) {
            return;
        }
        let table = segment.table.clone();
        let eager = self.split_lazy(
            stream,
            context,
            number,
            shard,
            slot,
            &table.across[usize::from(slot)],
        );
        stream.give(context, number, shard, &eager, Class::Live, true);
    }
}

impl StreamState {
    /// A neighbour announces a shard.
    pub fn note_announced(&mut self, now: Time, from: LinkId, number: SegmentNumber, shard: u8) {
        let soon = now + self.answer.timeout() / 4;
        let Some(segment) = self.window.get_mut(&number) else {
            return;
        };
        let slot = segment.rotation.slot(shard);
        segment.has_mut(from).insert(shard);
        if !segment.gave.contains(slot) {
            let offers = segment.offers.entry(shard).or_default();
            if offers.len() < OFFERS_MAX && !offers.contains(&from) {
                offers.push(from);
            }
            let at = *segment.graft_at.get_or_insert(soon);
            self.wake_at(at);
        }
    }
}
