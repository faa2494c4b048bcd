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
mod timing;

pub(crate) use candidates::Appetite;
pub(in crate::stream) use {provider::Subscribers, receiver::Providers, requests::Requested};

use super::{Members, Push, StreamState, shard_wants::reserve_max};
use crate::{
    base::time::{Duration, Time},
    context::PeerContext,
    stream::Reception,
};

/// A subscription ends unless it is renewed within this time.
pub const LEASE: Duration = Duration::from_secs(10);
/// How often subscriptions are reviewed while no shards come by them.
const IDLE_REVIEW: Duration = Duration::from_secs(1);

/// The most slots that a receiver takes from one provider while it has a choice, and that a provider grants to each
/// subscriber before any gets more.
fn share(k: u8) -> u8 {
    (k / 4).max(reserve_max(k))
}

impl Push {
    pub fn describe(&self, stream: &StreamState, context: &PeerContext, reception: &mut Reception) {
        let now = context.now;
        reception.cluster_shards = self
            .providers
            .counted_slots(stream, &self.members, context)
            .len()
            .min(stream.k + self.members.reserve(stream, context));
        reception.subscribed_shards = self.providers.slots().len();
        reception.providers = self.providers.serving().count();
        reception.offers = self.providers.offers(now).count();
        reception.subscribers = self.subscribers.served().count();
        reception.granted_shards = self.subscribers.granted();
        reception.last_denied = self.subscribers.denied_at.map(|at| now.since(at));
    }

    /// Reviews subscriptions in both directions, if it is time.
    pub fn review(&mut self, stream: &mut StreamState, context: &mut PeerContext) {
        let now = context.now;
        if self.review_at <= now {
            self.subscribers
                .offer_undecoded(stream, &self.members, &self.providers, context);
            self.subscribers
                .review(stream, &self.members, &self.providers, context);
            self.providers.review(stream, &self.members, context);
            let is_busy = self.providers.any_offer(now) || self.subscribers.granted() > 0;
            self.review_at = match is_busy {
                true => now + context.view.parameters.segment(),
                false => now + IDLE_REVIEW,
            };
        }
        if stream.stopped.is_none() && (stream.watching || !self.subscribers.is_empty()) {
            stream.wake_at(self.review_at);
        }
    }

    /// Moves the next review forward to this time.
    pub fn review_by(&mut self, stream: &mut StreamState, at: Time) {
        self.review_at = self.review_at.min(at);
        stream.wake_at(self.review_at);
    }
}
