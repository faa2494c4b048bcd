//! The steps that either the [forest](super::forest) or the [coded push](super::push) carries out.

use super::{Appetite, Stream, forest, state::NUMBER_MAX};
use crate::{
    base::{
        set::{ShardSet, SlotSet},
        time::{Duration, Time},
    },
    context::{PeerContext, links::LinkId, slot_table::SlotTable},
    io::Refusal,
    message::{ShardOffer, ShardWants, Subscription},
    network::view::{EpochName, SegmentNumber},
};

/// The most rounds of requests for one segment.
const ROUNDS_MAX: u8 = 12;

impl Stream {
    /// Moves on from the epoch of this table to the newest.
    pub(super) fn follow_epoch(&mut self, context: &mut PeerContext, old: &SlotTable) {
        self.follow_network(context);
        if context.newest().epoch.own.term() != old.epoch.own.term() {
            self.own.learn_anew();
        }
        self.push.follow_epoch(&mut self.state, context, old);
    }

    /// A peer subscribes to some slots, or only wants offers.
    pub fn on_subscribe(
        &mut self,
        context: &mut PeerContext,
        from: LinkId,
        wanted: Subscription,
    ) -> Result<(), Refusal> {
        self.follow_network(context);
        if !context.is_admitted(from) {
            // It has moved away, and no longer expects the slots that it had.
            self.forest
                .iter_mut()
                .for_each(|it| it.provider.remove(from));
            self.push.subscribers.remove(from);
            return Err(Refusal::NotOwed);
        }
        if let Some((forest, mut shared)) = self.forest(context) {
            return forest.provider.on_subscribe(&mut shared, from, wanted);
        }
        if self.push.subscribers.on_subscribe(
            &mut self.state,
            &self.push.members,
            &self.push.providers,
            context,
            from,
            wanted,
        )? {
            self.push.review_by(
                &mut self.state,
                context.now + context.view.parameters.segment() / 2,
            );
        }
        Ok(())
    }

    /// A peer tells what it has, and what it grants. The review waits a moment for the offers of others.
    pub fn on_offer(
        &mut self,
        context: &mut PeerContext,
        from: LinkId,
        offer: &ShardOffer,
    ) -> Result<(), Refusal> {
        let now = context.now;
        if offer.segment > NUMBER_MAX {
            return Err(Refusal::OutOfWindow);
        }
        if let Some((forest, mut shared)) = self.forest(context) {
            if forest.receiver.on_offer(&shared, from, offer) {
                forest.review_by(&mut shared, now + Duration::from_millis(25));
            }
            return Ok(());
        }
        if offer.segment != forest::FORECAST && self.push.providers.on_offer(context, from, offer) {
            self.push.review_by(
                &mut self.state,
                now + context.view.parameters.segment() / 10,
            );
        }
        Ok(())
    }

    pub fn on_wants(
        &mut self,
        context: &mut PeerContext,
        from: LinkId,
        epoch: EpochName,
        wants: ShardWants,
    ) {
        self.push
            .members
            .on_wants(&mut self.state, context, from, epoch, wants);
    }

    pub fn on_lazy(&mut self, from: LinkId, slots: SlotSet) {
        self.push.columns.make_lazy(from, slots);
    }

    pub fn on_eager(&mut self, from: LinkId, slots: SlotSet) {
        self.push.columns.make_eager(from, slots);
    }

    pub fn on_have(
        &mut self,
        context: &mut PeerContext,
        from: LinkId,
        number: SegmentNumber,
        shard: u8,
    ) -> Result<(), Refusal> {
        self.state.check_window(number)?;
        let (rotation, table) = self.state.plan(context, number);
        let slot = rotation.slot(shard % self.state.n);
        if shard >= self.state.n || !table.relays(from, slot) {
            return Err(Refusal::NotOwed);
        }
        if self.forest.is_some() {
            return Ok(());
        }
        self.segment(context, number);
        self.state.note_announced(context.now, from, number, shard);
        Ok(())
    }

    pub(super) fn appetite(&self, context: &PeerContext) -> Appetite {
        if let Some(forest) = self
            .forest
            .as_ref()
            .filter(|_| self.state.watching && !self.state.is_source(context))
        {
            return forest.appetite(context.now, self.state.starves(context.now));
        }
        self.push.providers.appetite(&self.state, context)
    }

    /// Records newly verified shards of the slots that this peer holds or has subscribed to.
    pub(super) fn note_early(&mut self, now: Time, number: SegmentNumber, shards: ShardSet) {
        let subscribed = self.push.providers.slots();
        let Some(segment) = self.state.window.get_mut(&number) else {
            return;
        };
        let rotation = segment.rotation;
        let regular = rotation.shards(subscribed.union(segment.table.mine));
        let regular = match &self.forest {
            Some(forest) => rotation.shards(forest.supply()),
            None => regular,
        };
        if !segment.is_decoded() {
            let early = shards.intersection(regular).iter();
            let early = early.map(|shard| (rotation.slot(shard), now));
            segment.arrivals.early.extend(early);
        }
    }

    /// Sends newly verified shards to all that they are owed to, and to those that wait for them.
    pub(super) fn spread(
        &mut self,
        context: &mut PeerContext,
        number: SegmentNumber,
        shards: ShardSet,
    ) {
        if let Some((forest, mut shared)) = self.forest(context) {
            return forest.spread(&mut shared, number);
        }
        self.push.relay(&mut self.state, context, number, shards);
    }

    pub fn on_want(
        &mut self,
        context: &mut PeerContext,
        from: LinkId,
        number: SegmentNumber,
        shards: ShardSet,
        list: bool,
    ) -> Result<(), Refusal> {
        if self.state.has_expired(context.now, number) {
            return Ok(());
        }
        let shards = shards.intersection(ShardSet::below(self.state.n));
        if let Some((forest, mut shared)) = self.forest(context) {
            let is_probe =
                !list && (forest.receiver.has_parent(from) || shared.leads_to_source(from));
            forest
                .provider
                .on_want(&mut shared, from, number, shards, is_probe);
            return Ok(());
        }
        self.push
            .answer_want(&mut self.state, context, from, number, shards, list)
    }

    /// Requests the missing shards of a segment, if it is time.
    pub(super) fn chase(&mut self, context: &mut PeerContext, number: SegmentNumber) {
        let now = context.now;
        let Some(segment) = self.state.window.get_mut(&number) else {
            return;
        };
        match segment.chase_at {
            Some(at) if at <= now => segment.chase_at = None,
            Some(at) => return self.state.wake_at(at),
            None => return,
        }
        if segment.is_decoded()
            || segment.played
            || !self.state.watching
            || segment.rounds >= ROUNDS_MAX
        {
            return;
        }
        if let Some(at) = self.state.defers_requests(context, number) {
            return self.state.chase_at(number, at);
        }
        let timeout = self.state.answer.timeout();
        if let Some((forest, mut shared)) = self.forest(context) {
            let next = forest.repair(&mut shared, number, timeout);
            return self.state.chase_at(number, next.unwrap_or(Time::NEVER));
        }
        self.push.pull(&mut self.state, context, number);
    }

    /// Reviews subscriptions in both directions, if it is time.
    pub(super) fn review(&mut self, context: &mut PeerContext) {
        if let Some((forest, mut shared)) = self.forest(context) {
            let next = forest.review(&mut shared);
            return self.state.wake_at(next);
        }
        self.push.review(&mut self.state, context);
    }

    /// Reviews subscriptions without waiting for the next turn.
    pub(super) fn review_now(&mut self, context: &PeerContext) {
        self.push.review_at = context.now;
        if let Some(forest) = &mut self.forest {
            forest.review_at = context.now;
        }
        self.state.wake_at(context.now);
    }

    /// Ends the subscriptions with a link in both directions.
    pub(super) fn end_subscriptions(&mut self, context: &PeerContext, link: LinkId) {
        self.forest.iter_mut().for_each(|it| it.remove(link));
        self.push.subscribers.remove(link);
        self.push.providers.remove(link);
        if !self.push.providers.is_idle() {
            self.review_now(context);
        }
    }

    /// The links that subscriptions or offers use.
    pub(super) fn mesh_links(&self) -> impl Iterator<Item = LinkId> {
        self.push
            .subscribers
            .links()
            .chain(self.push.providers.links())
            .chain(self.forest.iter().flat_map(|it| it.links()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{stream::test_kit::member_of_32, test_kit::id};

    #[test]
    fn a_peer_that_may_no_longer_change_its_subscription_loses_it() {
        let (mut stream, mut context) = member_of_32();
        context.set_mesh(vec![id(40)]);
        let link = context.links.find(id(40)).unwrap();
        let wanted = |slot| Subscription {
            slots: SlotSet::one(slot),
            ..Subscription::default()
        };
        context.links.admit(link, false);
        assert_eq!(stream.on_subscribe(&mut context, link, wanted(1)), Ok(()));
        assert_eq!(stream.reception(&context).granted_shards, 1);
        context.links.dismiss(id(40));
        assert_eq!(
            stream.on_subscribe(&mut context, link, wanted(2)),
            Err(Refusal::NotOwed)
        );
        assert_eq!(stream.reception(&context).granted_shards, 0);
    }
}
