//! The steps that either the [forest](super::forest) or the [coded push](super::push) carries out.

use super::Stream;
use crate::{
    base::{set::ShardSet, time::Time},
    context::{PeerContext, links::LinkId},
    io::{Class, Refusal},
    message::Message,
    network::view::SegmentNumber,
};
use bytes::Bytes;

/// The most rounds of requests for one segment.
const ROUNDS_MAX: u8 = 12;

impl Stream {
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
        self.relay(context, number, shards);
    }

    pub fn on_want(
        &mut self,
        context: &mut PeerContext,
        from: LinkId,
        number: SegmentNumber,
        shards: ShardSet,
        list: bool,
    ) -> Result<(), Refusal> {
        let shards = shards.intersection(ShardSet::below(self.n));
        if let Some((forest, mut shared)) = self.forest(context) {
            let is_probe =
                !list && (forest.receiver.has_parent(from) || shared.leads_to_source(from));
            forest
                .provider
                .on_want(&mut shared, from, number, shards, is_probe);
            return Ok(());
        }
        self.answer_want(context, from, number, shards, list)
    }

    pub(super) fn give_list(
        &mut self,
        context: &mut PeerContext,
        number: SegmentNumber,
        to: &[LinkId],
    ) {
        let Some(segment) = self.window.get_mut(&number) else {
            return;
        };
        let Some(digest) = &segment.digest else {
            return;
        };
        let Some(leaves) = digest.leaves.clone() else {
            return;
        };
        let message = Message::Digest {
            signed: digest.signed,
            leaves,
        };
        for &link in to {
            let exchange = segment.exchange(link);
            exchange.lists_sent = exchange.lists_sent.saturating_add(1);
            exchange.waits_for_list = false;
        }
        context.send(to, &message, Bytes::new(), Class::Digest, number);
    }

    /// Looks at a segment again at this time, if it is not restored by then.
    pub(super) fn chase_at(&mut self, number: SegmentNumber, at: Time) {
        if let Some(segment) = self.window.get_mut(&number) {
            segment.chase_at = Some(at);
            self.wake_at(at);
        }
    }

    /// Requests the missing shards of a segment, if it is time.
    pub(super) fn chase(&mut self, context: &mut PeerContext, number: SegmentNumber) {
        let now = context.now;
        let Some(segment) = self.window.get_mut(&number) else {
            return;
        };
        match segment.chase_at {
            Some(at) if at <= now => segment.chase_at = None,
            Some(at) => return self.wake_at(at),
            None => return,
        }
        if segment.restored() || segment.played || !self.watching || segment.rounds >= ROUNDS_MAX {
            return;
        }
        if let Some(at) = self.defers_requests(context, number) {
            return self.chase_at(number, at);
        }
        let timeout = self.answer.timeout();
        if let Some((forest, mut shared)) = self.forest(context) {
            let next = forest.repair(&mut shared, number, timeout);
            return self.chase_at(number, next.unwrap_or(Time::NEVER));
        }
        self.pull(context, number);
    }

    /// Reviews subscriptions in both directions, if it is time.
    pub(super) fn review(&mut self, context: &mut PeerContext) {
        if let Some((forest, mut shared)) = self.forest(context) {
            let next = forest.review(&mut shared);
            return self.wake_at(next);
        }
        self.review_subscriptions(context);
    }

    /// Reviews subscriptions without waiting for the next turn.
    pub(super) fn review_now(&mut self, context: &PeerContext) {
        self.push.review_at = context.now;
        if let Some(forest) = &mut self.forest {
            forest.review_at = context.now;
        }
        self.wake_at(context.now);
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
