//! Subscriptions: standing requests for the shards that a receiver's cluster does not deliver.
//!
//! Shards verify themselves, so any peer may pass them on, whatever clusters decide. A receiver that counts on too few
//! slots *subscribes* to further ones at *providers*: members, guests or the source. A provider then stands in for the
//! relay of these slots. It sends their shard of every segment as soon as it has it, or has decoded the segment.
//!
//! | module | question |
//! | --- | --- |
//! | [`offer`] | which shards does a peer have, and how early? |
//! | [`candidates`] | from which peers does a receiver want offers? |
//! | [`receiver`] | how many slots does it need, and do its providers deliver? |
//! | [`choice`] | which slots does it take from whom? |
//! | [`provider`], [`grants`] | whom does a peer serve within its upload? |
//! | [`requests`] | how much may peers request that have no slots beside its own? |
//!
//! # Why no loop starves its peers
//!
//! Receivers choose by the time at which shards arrive, and believe an offer only until then. A receiver adds a
//! subscription before it gives another one up, and gives up those whose shards come last. The shards that it keeps
//! came before these, so they cannot depend on them. For the same reason the paths of each slot grow towards a tree of
//! shortest delays from the source.

mod candidates;
mod choice;
mod grants;
mod offer;
mod provider;
mod receiver;
mod requests;

pub(crate) use candidates::Appetite;
pub(super) use {provider::Subscribers, receiver::Providers, requests::Requested};

use super::{Stream, shard_wants::reserve_max};
use crate::{
    base::time::Duration,
    context::{PeerContext, links::LinkId},
};

/// A subscription ends unless it is renewed within this time.
const LEASE: Duration = Duration::from_secs(10);
/// How often subscriptions are reviewed while no shards come by them.
const IDLE_REVIEW: Duration = Duration::from_secs(1);

/// The most slots that a receiver takes from one provider while it has a choice, and that a provider grants to each
/// subscriber before any gets more.
fn share(k: u8) -> u8 {
    (k / 4).max(reserve_max(k))
}

/// How a peer receives a stream and passes it on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Reception {
    /// The stream's measured rate; 0 while no segments come.
    pub bits_per_s: u64,
    /// How long ago the newest digest came.
    pub last_digest: Option<Duration>,
    /// How long ago a segment was last decoded.
    pub last_decoded: Option<Duration>,
    /// The shards of each segment that it counts on from its cluster.
    pub cluster_shards: u8,
    /// The shards of each segment that it has subscribed to.
    pub subscribed_shards: u8,
    /// The peers at which it has subscribed to these.
    pub providers: usize,
    /// The peers that offer it shards now. It asks for offers only while its cluster delivers too little.
    pub offers: usize,
    /// The peers that it serves by subscription.
    pub subscribers: usize,
    /// The shards of each segment that it sends to them together.
    pub granted_shards: usize,
    /// At the source: how long ago its upload did not suffice for a viewer that has too few other providers.
    pub last_denied: Option<Duration>,
    /// Whether it leaves out parts of the stream because shards queue up on their way here.
    pub is_downlink_short: bool,
    /// Whether it is the source, or connected with it.
    pub source_connected: bool,
}

impl Stream {
    /// Reviews subscriptions in both directions, if it is time.
    pub(super) fn review(&mut self, context: &mut PeerContext) {
        let now = context.now;
        if self.review_at <= now {
            self.offer_undecoded(context);
            self.review_subscribers(context);
            self.review_providers(context);
            let is_busy = self.providers.any_offer(now) || self.subscribers.granted() > 0;
            self.review_at = match is_busy {
                true => now + context.view.parameters.segment(),
                false => now + IDLE_REVIEW,
            };
        }
        if self.stopped.is_none() && (self.watching || !self.subscribers.is_empty()) {
            self.wake_at(self.review_at);
        }
    }

    /// Reviews subscriptions without waiting for the next turn.
    pub(super) fn review_now(&mut self, context: &PeerContext) {
        self.review_at = context.now;
        self.wake_at(context.now);
    }

    /// Ends the subscriptions with a link in both directions.
    pub(super) fn end_subscriptions(&mut self, context: &PeerContext, link: LinkId) {
        self.subscribers.remove(link);
        self.providers.remove(link);
        if !self.providers.is_idle() {
            self.review_now(context);
        }
    }

    /// The links that subscriptions or offers use.
    pub(super) fn mesh_links(&self) -> impl Iterator<Item = LinkId> {
        self.subscribers.links().chain(self.providers.links())
    }

    pub(super) fn reception(&self, context: &PeerContext) -> Reception {
        let now = context.now;
        let source = context.links.find(self.source);
        let counted = self.counted_slots(context).len();
        Reception {
            bits_per_s: self.rate.bits_per_s(context.now),
            last_digest: self.rate.last().map(|at| now.since(at)),
            last_decoded: self.decoded_at.map(|at| now.since(at)),
            cluster_shards: counted.min(self.k + self.reserve(context)),
            subscribed_shards: self.providers.slots().len(),
            providers: self.providers.serving().count(),
            offers: self.providers.offers(now).count(),
            subscribers: self.subscribers.served().count(),
            granted_shards: self.subscribers.granted(),
            last_denied: self.subscribers.denied_at.map(|at| now.since(at)),
            is_downlink_short: self.downlink.is_short(now),
            source_connected: self.is_source(context)
                || source.is_some_and(|link| context.links.connected(link)),
        }
    }
}
