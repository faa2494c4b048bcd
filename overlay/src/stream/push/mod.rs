//! The coded push: each slot has one relay in each cluster. It serves small audiences, networks without an owner, and older peers.
//!
//! | module | question |
//! | --- | --- |
//! | [`routes`] | to whom does the source give a shard? |
//! | [`relay`], [`mod@column`] | to whom does a relay owe it, inside its cluster and across? |
//! | [`judging`], [`relay_health`], [`shard_wants`] | which relays does a receiver rely on? |
//! | [`pull`], [`subscription`] | where does it get what these do not deliver? |
//! | [`accusations`], [`shedding`], [`allowances`] | whom does a relay serve, and how much? |
//!
//! # Why it is live
//!
//! A segment reaches a cluster through `k` of its columns, or through a neighbouring cluster that has it. A column
//! reaches a slot if honest holders connect it to one that got the shard from the source. A member completes a segment
//! when `k` of the slots that get their shards are held by cluster members that deliver; the others are known after three
//! segments. Where these are too few, or the peer has no cluster, it subscribes at any admitted peers that have the
//! stream, the source among them. None of this needs a cluster that decides.

mod accusations;
mod allowances;
mod column;
mod judging;
mod pull;
mod relay;
mod relay_health;
mod routes;
mod shard_wants;
mod shedding;
pub mod subscription;

use super::{
    AHEAD, SHORT_OF_RELAYS, Stream, budget, duty,
    link::{self, LastWants},
    segment,
};
use crate::{
    base::{set::SlotSet, time::Time},
    context::{PeerContext, slot_table::SlotTable},
    message::ShardWants,
    network::view::{EpochName, SegmentNumber, View},
};
use relay_health::RelayHealth;
use subscription::{Providers, Requested, Subscribers};

/// The wants that this peer sent to its cluster members.
#[derive(Clone, Copy)]
pub(super) struct Told {
    /// The epoch whose slots these wants name.
    epoch: EpochName,
    pub wants: ShardWants,
    at: Time,
}

/// A peer's part in the coded push of one stream.
pub(super) struct Push {
    /// How many shards a link may request before it has delivered anything: all links together suffice for a newcomer
    /// to catch up, so each may request more where there are few.
    pub first_allowance: u16,
    /// How many shards each link may still request. They change with every segment, so they lie apart.
    pub allowances: Vec<u16>,
    /// The wants of each link.
    pub wants: Vec<LastWants>,
    pub relay_health: RelayHealth,
    /// The subscriptions of this peer and at this peer, and when they are reviewed next.
    pub providers: Providers,
    pub subscribers: Subscribers,
    pub review_at: Time,
    pub requested: Requested,
    /// The slots of members that this peer refuses to serve, and those of members that refuse this peer.
    pub refused: SlotSet,
    pub refusers: SlotSet,
    /// The slots of members for which its upload does not suffice.
    pub shed: SlotSet,
    /// The slots that most cluster members call silent.
    pub decried: SlotSet,
    /// The slots of accused members.
    pub accused: SlotSet,
    /// The first segment of which this peer got a shard without a request: a guest cannot complain of earlier ones.
    pub served_from: Option<SegmentNumber>,
    /// Whether a link requested something of a segment that was not here yet.
    pub asked_early: bool,
    /// The wants that cluster members were told last.
    pub told: Option<Told>,
    /// The wants that they were told in the epoch before.
    pub told_before: Option<(EpochName, ShardWants)>,
}

impl Push {
    pub fn new(view: &View) -> Push {
        let parameters = &view.parameters;
        Push {
            first_allowance: allowances::first_allowance(view),
            allowances: Vec::new(),
            wants: Vec::new(),
            relay_health: RelayHealth::new(parameters.k, parameters.n),
            providers: Providers::default(),
            subscribers: Subscribers::default(),
            review_at: Time::ZERO,
            requested: Requested::default(),
            refused: SlotSet::EMPTY,
            refusers: SlotSet::EMPTY,
            shed: SlotSet::EMPTY,
            decried: SlotSet::EMPTY,
            accused: SlotSet::EMPTY,
            served_from: None,
            asked_early: false,
            told: None,
            told_before: None,
        }
    }
}

impl Stream {
    /// Moves on from the epoch of this table to the newest.
    pub fn follow_epoch(&mut self, context: &mut PeerContext, old: &SlotTable) {
        self.follow_network(context);
        let new = context.newest_table();
        if new.epoch.own != old.epoch.own {
            let is_new_term = new.epoch.own.term() != old.epoch.own.term();
            if is_new_term {
                self.note_free_riders(context, old);
            }
            self.follow_members(context, old, &new);
            if old.is_member(context.me) && !new.is_member(context.me) {
                self.push.providers.lose_place(context.now);
            }
            self.push.relay_health = self
                .push
                .relay_health
                .dealt_anew(|slot| old.slot_held_by(new.holder(slot)?));
            if is_new_term {
                self.own.learn_anew();
                self.allow_anew(context, &new);
                self.push
                    .relay_health
                    .learn_anew(self.slots_of_free_riders(&new));
                self.push.providers.hold(context.now);
            }
            let distrusted = (0..context.links.len()).filter(|&link| self.distrusts(link));
            let slots = distrusted.map(|link| new.slots_of(link));
            let slots = slots.fold(SlotSet::EMPTY, SlotSet::union);
            self.push.relay_health.distrust(slots);
            let told = self.push.told.take();
            self.push.told_before = told
                .map(|told| (told.epoch, told.wants))
                .or(self.push.told_before);
        }
        let kept = (0..self.n).filter(|&slot| new.reaches_across_as(old, slot));
        let kept: SlotSet = kept.collect();
        for state in &mut self.links {
            state.lazy = state.lazy.intersection(kept);
            state.told_lazy = state.told_lazy.intersection(kept);
        }
        self.refuse(&new);
        self.count_refusals(context);
        self.shed_load(context);
        self.tell_wants(context);
    }
}
