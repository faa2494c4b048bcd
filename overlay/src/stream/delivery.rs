//! Where a stream hands over to its [forest](super::forest): subscriptions, offers, requests and reviews.

use super::{Appetite, Stream, playout::TIMEOUT, state::NUMBER_MAX};
use crate::{
    base::{
        set::ShardSet,
        time::{Duration, Time},
    },
    context::{PeerContext, links::LinkId},
    io::Refusal,
    message::{ShardOffer, Subscription},
    network::view::SegmentNumber,
};

/// The most rounds of requests for one segment.
const ROUNDS_MAX: u8 = 12;
/// A review waits this long for the offers and links that come with the one that causes it.
const GATHER: Duration = Duration::from_millis(25);

impl Stream {
    /// A peer subscribes to some slots, or only wants offers.
    pub fn on_subscribe(
        &mut self,
        context: &mut PeerContext,
        from: LinkId,
        wanted: Subscription,
    ) -> Result<(), Refusal> {
        let (forest, mut shared) = self.forest(context);
        if !shared.is_admitted(from) {
            // It has lost its place, or knows of its new one sooner than this peer. Neither is a fault.
            forest.provider.remove(from);
            return Ok(());
        }
        forest.provider.on_subscribe(&mut shared, from, wanted)?;
        self.repeat_end(context, from);
        Ok(())
    }

    /// A peer tells what it has, and what it grants.
    pub fn on_offer(
        &mut self,
        context: &mut PeerContext,
        from: LinkId,
        offer: &ShardOffer,
    ) -> Result<(), Refusal> {
        if offer.segment > NUMBER_MAX {
            return Err(Refusal::OutOfWindow);
        }
        let (forest, shared) = self.forest(context);
        if forest.receiver.on_offer(&shared, from, offer) {
            self.review_soon(context);
        }
        Ok(())
    }

    pub(super) fn appetite(&self, context: &PeerContext) -> Appetite {
        match self.state.watching && !self.state.is_source(context) {
            true => (self.forest).appetite(context.now, self.state.starves(context.now)),
            false => Appetite::None,
        }
    }

    /// Sends what is at hand of a segment to the children that have subscribed to it or wait for it.
    pub(super) fn spread(&mut self, context: &mut PeerContext, number: SegmentNumber) {
        let (forest, mut shared) = self.forest(context);
        forest.spread(&mut shared, number);
    }

    /// A link requests these shards. Only a parent or the source may probe.
    pub fn on_want(
        &mut self,
        context: &mut PeerContext,
        from: LinkId,
        number: SegmentNumber,
        shards: ShardSet,
        is_probe: bool,
    ) {
        if self.state.has_expired(context.now, number) {
            return;
        }
        let shards = shards.intersection(ShardSet::below(self.state.n));
        let (forest, mut shared) = self.forest(context);
        let is_probe =
            is_probe && (forest.receiver.has_parent(from) || shared.leads_to_source(from));
        (forest.provider).on_want(&mut shared, from, number, shards, is_probe);
    }

    /// Requests the missing shards of a segment, if it is time.
    pub(super) fn chase(&mut self, context: &mut PeerContext, number: SegmentNumber) {
        let (now, receives) = (context.now, self.receives(context));
        let Some(segment) = self.state.window.get_mut(&number) else {
            return;
        };
        match segment.chase_at {
            Some(at) if at <= now => segment.chase_at = None,
            Some(at) => return self.state.wake_at(at),
            None => return,
        }
        // Without a player it repairs for its children, as long as they wait.
        let is_wanted = match self.state.watching {
            true => !segment.played,
            false => {
                receives && now < segment.first_seen + context.view.parameters.stretched(TIMEOUT)
            }
        };
        if !is_wanted || segment.is_decoded() || segment.rounds >= ROUNDS_MAX {
            return;
        }
        if let Some(at) = self.state.defers_requests(context, number) {
            return self.state.chase_at(number, at);
        }
        let timeout = self.state.answer.timeout();
        let (forest, mut shared) = self.forest(context);
        forest.ask_source(&mut shared, number);
        let next = forest.repair(&mut shared, number, timeout);
        self.state.chase_at(number, next.unwrap_or(Time::NEVER));
    }

    /// Reviews subscriptions in both directions, if it is time.
    pub(super) fn review(&mut self, context: &mut PeerContext) {
        let (forest, mut shared) = self.forest(context);
        let next = forest.review(&mut shared);
        self.state.wake_at(next);
    }

    /// Moves the next review forward to this time.
    pub(super) fn review_by(&mut self, at: Time) {
        self.forest.review_at = self.forest.review_at.min(at);
        self.state.wake_at(self.forest.review_at);
    }

    pub(super) fn review_soon(&mut self, context: &PeerContext) {
        self.review_by(context.now + GATHER);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{base::set::SlotSet, stream::test_kit::member_of_32, test_kit::id};

    #[test]
    fn a_peer_that_may_no_longer_change_its_subscription_loses_it() {
        let (mut stream, mut context) = member_of_32();
        context.set_mesh(vec![id(40)]);
        stream.act(&mut context);
        let link = context.links.find(id(40)).unwrap();
        let wanted = |slot| Subscription {
            slots: SlotSet::one(slot),
            ..Subscription::default()
        };
        context.links.admit(link, false);
        assert_eq!(stream.on_subscribe(&mut context, link, wanted(1)), Ok(()));
        assert_eq!(stream.reception(&context).granted_shards, 1);
        context.links.dismiss(id(40));
        assert_eq!(stream.on_subscribe(&mut context, link, wanted(2)), Ok(()));
        assert_eq!(stream.reception(&context).granted_shards, 0);
    }
}
