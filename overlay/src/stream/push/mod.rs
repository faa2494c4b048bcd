//! The coded push: each slot has one relay in each cluster. It serves small audiences, and networks without an owner.
//!
//! | module | question |
//! | --- | --- |
//! | [`routes`] | to whom does the source give a shard? |
//! | [`relay`], [`mod@column`] | to whom does a relay owe it, inside its cluster and across? |
//! | [`judging`], [`relay_health`], [`shard_wants`] | which relays does a receiver rely on? |
//! | [`pull`], [`subscription`] | where does it get what these do not deliver? |
//! | [`contribution`], [`accusations`], [`shedding`], [`allowances`] | whom does a relay serve, and how much? |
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
mod contribution;
mod judging;
mod pull;
mod relay;
mod relay_health;
mod routes;
mod shard_wants;
mod shedding;
pub mod subscription;

use super::{
    AHEAD, SHORT_OF_RELAYS, StreamState, budget, duty,
    link::{self, PerLink},
    segment,
};
use crate::{
    base::{set::SlotSet, time::Time},
    context::{PeerContext, links::LinkId, slot_table::SlotTable},
    message::ShardWants,
    network::view::{EpochName, SegmentNumber, View},
};
use column::Columns;
use contribution::Contribution;
use relay_health::RelayHealth;
pub(super) use relay_health::slot_now;
use subscription::{Providers, Requested, Subscribers};

/// The wants that this peer sent to its cluster members.
#[derive(Clone, Copy)]
pub(super) struct Told {
    /// The epoch whose slots these wants name.
    epoch: EpochName,
    pub wants: ShardWants,
    at: Time,
}

/// A link's wants for the two epochs that it named last.
type LastWants = [Option<(EpochName, ShardWants)>; 2];

/// What this peer and the members of its cluster want from each other, and how well these deliver.
pub(super) struct Members {
    pub wants: PerLink<LastWants>,
    contributions: PerLink<Contribution>,
    pub relay_health: RelayHealth,
    /// The slots of members that this peer refuses to serve, and those of members that refuse this peer.
    refused: SlotSet,
    refusers: SlotSet,
    /// The slots of members for which its upload does not suffice.
    shed: SlotSet,
    /// The slots that most cluster members call silent.
    decried: SlotSet,
    /// The slots of accused members.
    accused: SlotSet,
    /// The first segment of which this peer got a shard without a request: a guest cannot complain of earlier ones.
    pub served_from: Option<SegmentNumber>,
    /// The wants that cluster members were told last.
    pub told: Option<Told>,
    /// The wants that they were told in the epoch before.
    told_before: Option<(EpochName, ShardWants)>,
}

/// A peer's part in the coded push of one stream.
pub(super) struct Push {
    pub members: Members,
    pub columns: Columns,
    /// The subscriptions of this peer and at this peer, and when they are reviewed next.
    pub providers: Providers,
    pub subscribers: Subscribers,
    pub review_at: Time,
    /// How many shards a link may request before it has delivered anything: all links together suffice for a newcomer
    /// to catch up, so each may request more where there are few.
    first_allowance: u16,
    /// How many shards each link may still request. They change with every segment, so they lie apart.
    allowances: Vec<u16>,
    requested: Requested,
    /// Whether a link requested something of a segment that was not here yet.
    asked_early: bool,
}

impl Push {
    pub fn new(view: &View) -> Push {
        let parameters = &view.parameters;
        Push {
            members: Members {
                wants: PerLink::default(),
                contributions: PerLink::default(),
                relay_health: RelayHealth::new(parameters.k, parameters.n),
                refused: SlotSet::EMPTY,
                refusers: SlotSet::EMPTY,
                shed: SlotSet::EMPTY,
                decried: SlotSet::EMPTY,
                accused: SlotSet::EMPTY,
                served_from: None,
                told: None,
                told_before: None,
            },
            columns: Columns::default(),
            providers: Providers::default(),
            subscribers: Subscribers::default(),
            review_at: Time::ZERO,
            first_allowance: allowances::first_allowance(view),
            allowances: Vec::new(),
            requested: Requested::default(),
            asked_early: false,
        }
    }

    /// This link's number belongs to another peer now.
    pub fn forget_link(&mut self, link: LinkId) {
        *self.allowance(link) = self.first_allowance;
        *self.members.wants.at(link) = [None; 2];
        *self.members.contributions.at(link) = Contribution::default();
        self.columns.forget_link(link);
        self.subscribers.remove(link);
        self.providers.remove(link);
    }

    /// Describes a segment to all that want offers, if it is this segment's turn.
    pub fn offer(
        &mut self,
        stream: &StreamState,
        context: &mut PeerContext,
        number: SegmentNumber,
    ) {
        self.subscribers
            .offer(stream, &self.members, &self.providers, context, number);
    }

    /// Moves on from the epoch of this table to the newest.
    pub fn follow_epoch(
        &mut self,
        stream: &mut StreamState,
        context: &mut PeerContext,
        old: &SlotTable,
    ) {
        let new = context.newest_table();
        if new.epoch.own != old.epoch.own {
            let is_new_term = new.epoch.own.term() != old.epoch.own.term();
            if is_new_term {
                self.members.note_free_riders(context, old);
            }
            self.members.follow_members(context, old, &new);
            if old.is_member(context.me) && !new.is_member(context.me) {
                self.providers.lose_place(context.now);
            }
            self.members.relay_health = self
                .members
                .relay_health
                .dealt_anew(|slot| old.slot_held_by(new.holder(slot)?));
            if is_new_term {
                self.allow_anew(stream, context, &new);
                self.members
                    .relay_health
                    .learn_anew(self.members.slots_of_free_riders(stream, &new));
                self.providers.hold(context.now);
            }
            let distrusted = (0..context.links.len()).filter(|&link| stream.distrusts(link));
            let slots = distrusted.map(|link| new.slots_of(link));
            let slots = slots.fold(SlotSet::EMPTY, SlotSet::union);
            self.members.relay_health.distrust(slots);
            let told = self.members.told.take();
            self.members.told_before = told
                .map(|told| (told.epoch, told.wants))
                .or(self.members.told_before);
        }
        let kept = (0..stream.n).filter(|&slot| new.reaches_across_as(old, slot));
        self.columns.keep(kept.collect());
        self.members.refuse(stream, &new);
        self.members.count_refusals(stream, context);
        self.members.shed_load(stream, context);
        self.members.tell_wants(stream, context);
    }
}
