//! The state of each link in one stream, and how many shards it may request.

use super::{Stream, contribution::Contribution, relay_health::MEMORY};
use crate::{
    base::{
        set::{ShardSet, SlotSet},
        time::{Duration, Time},
    },
    context::{PeerContext, links::LinkId, slot_table::SlotTable},
    message::{SUBSCRIPTIONS, ShardWants},
    network::view::{EpochName, SegmentNumber, View},
};

/// A newcomer may request this many segments from all its fellows together.
const FIRST_SEGMENTS: u16 = 6;
/// A member of a new term may request this many: it lacks only what its new relays withhold.
const TERM_SEGMENTS: u16 = 3;
/// A neighbour that gives nothing may request a shard of this many segments in a row, and then of one in [`RARELY`].
const LOAN: u8 = 16;
const RARELY: SegmentNumber = 8;
/// A link gives that has sent a shard within this time.
const GIVES: Duration = Duration::from_secs(30);

/// The state of a link in one stream.
#[derive(Clone, Copy, Default)]
pub(super) struct LinkState {
    /// The shards that it requested of a segment that was not here yet.
    pub early: Option<(SegmentNumber, ShardSet)>,
    /// When it last sent a shard from a neighbouring cluster.
    pub gave: Option<Time>,
    /// How much of its [`LOAN`] it has used.
    borrowed: u8,
    /// How many requests it has left unanswered since its last answer.
    pub unanswered: u8,
    /// The slots on which it wants announcements instead of shards, and those on which we told it so.
    pub lazy: SlotSet,
    pub told_lazy: SlotSet,
    /// When it may ask for recent digests again.
    pub join_after: Time,
    /// The last pause that it asked for.
    pub pause: Option<Pause>,
    /// One bit for each segment, the last one first: whether it went without it as a member.
    pub paused: u16,
    /// Its record as a fellow.
    pub contribution: Contribution,
    /// When it last sent any shard, and how often it was probed since.
    pub delivered: Option<Time>,
    pub probes: u8,
    pub has_failed_probes: bool,
    /// When it was last asked for offers.
    pub tried: Option<Time>,
    /// The slots that this peer subscribed to there lately, and when it last did.
    pub subscribed: (SlotSet, Time),
    /// How often it failed as a provider, and until when it is avoided for that.
    pub failures: u8,
    pub avoid_until: Time,
}

impl LinkState {
    /// Whether it has sent any shard lately.
    pub fn gives(&self, now: Time) -> bool {
        self.delivered.is_some_and(|at| now < at + GIVES)
    }

    /// Whether it sent a shard from a neighbouring cluster within memory.
    pub fn gave_lately(&self, now: Time) -> bool {
        self.gave.is_some_and(|at| now < at + MEMORY)
    }
}

/// The segments from `from` up to the first keyframe from `resume` on, and for a window's length at most.
#[derive(Clone, Copy)]
pub(super) struct Pause {
    pub from: SegmentNumber,
    pub resume: SegmentNumber,
}

/// A request for a shard or for the list of leaves.
#[derive(Clone, Copy)]
pub(crate) struct Ask {
    pub of: LinkId,
    pub at: Time,
    pub overdue: Time,
}

/// A link's wants for the two epochs that it named last.
pub(super) type LastWants = [Option<(EpochName, ShardWants)>; 2];

impl Stream {
    pub(super) fn link(&mut self, link: LinkId) -> &mut LinkState {
        if self.links.len() <= link {
            self.links.resize(link + 1, LinkState::default());
        }
        &mut self.links[link]
    }

    /// How many shards a link may still request.
    pub(super) fn allowance(&mut self, link: LinkId) -> &mut u16 {
        if self.allowances.len() <= link {
            self.allowances.resize(link + 1, self.first_allowance);
        }
        &mut self.allowances[link]
    }

    pub(super) fn refill(&mut self, link: LinkId, more: u16, cap: u16) {
        let allowance = self.allowance(link);
        *allowance = cap.min(*allowance + more).max(*allowance);
    }

    /// Sets the allowances of a new term's links. Those of newcomers would let free riders request many segments in each.
    pub(super) fn allow_anew(&mut self, context: &PeerContext, table: &SlotTable) {
        self.first_allowance = first_allowance(&context.view);
        let allowance = self.first_allowance * TERM_SEGMENTS / FIRST_SEGMENTS;
        for &link in table.fellows.iter().chain(&table.outward) {
            if !self.link(link).gives(context.now) {
                let is_free_rider = context
                    .free_riders
                    .contains(context.links.peer(link), context.now);
                *self.allowance(link) = if is_free_rider { 0 } else { allowance };
            }
        }
    }

    pub(super) fn wants(&mut self, link: LinkId) -> &mut LastWants {
        if self.wants.len() <= link {
            self.wants.resize(link + 1, [None; 2]);
        }
        &mut self.wants[link]
    }

    /// This link's number belongs to another peer now.
    pub fn forget_link(&mut self, link: LinkId) {
        *self.link(link) = LinkState::default();
        *self.allowance(link) = self.first_allowance;
        *self.wants(link) = [None; 2];
        self.distrusted.remove(link);
        self.subscribers.remove(link);
        self.providers.remove(link);
        for (_, segment) in self.window.range_mut(..SegmentNumber::MAX) {
            segment.forget_link(link);
        }
    }

    pub fn link_changed(&mut self, context: &mut PeerContext, link: LinkId, connected: bool) {
        if std::mem::take(self.wants(link)) != [None; 2] {
            self.count_refusals(context);
        }
        self.end_subscriptions(context, link);
        // A member of the roster has a cluster to catch up from.
        if context.is_listed(link) && !context.shares_slots(link) {
            let allowance = self.allowance(link);
            *allowance = (*allowance).min(1);
        }
        let state = self.link(link);
        state.unanswered = 0;
        (state.lazy, state.told_lazy) = (SlotSet::EMPTY, SlotSet::EMPTY);
        let table = context.newest_table();
        if !table.fellows.contains(&link) {
            return;
        }
        if connected && !self.distrusts(link) {
            self.relay_health.forget(table.slots_of(link));
            if let Some(told) = self.told {
                context.notify(link, self.wants_notice(context, told.wants));
            }
            self.join(context, link);
        }
        self.tell_wants(context);
    }

    /// Whether a link sent something false of this stream.
    pub fn distrusts(&self, link: LinkId) -> bool {
        self.distrusted.contains(link)
    }

    /// Whether a request to a link makes sense.
    pub(super) fn may_ask(&self, context: &PeerContext, link: LinkId) -> bool {
        context.links.carries_shards(link) && !self.distrusts(link)
    }

    /// Stops all dealings with a link in this stream, because it sent something that contradicts the source's
    /// signature. Honest peers check everything before they pass it on, and links are authenticated, so this never hits
    /// one of them.
    pub fn distrust(&mut self, context: &mut PeerContext, link: LinkId) {
        if !self.distrusted.insert(link) {
            return;
        }
        self.relay_health
            .distrust(context.newest_table().slots_of(link));
        self.count_refusals(context);
        self.end_subscriptions(context, link);
        let mut waiting = Vec::new();
        for (&number, segment) in self.window.range_mut(..SegmentNumber::MAX) {
            if segment.disown(link) && segment.chase_at.is_some() {
                // The round that a liar spoiled does not count; it can do that only once.
                segment.rounds = segment.rounds.saturating_sub(1);
                waiting.push(number);
            }
        }
        for number in waiting {
            self.chase_at(number, context.now);
        }
        self.tell_wants(context);
    }

    /// Raises the number of shards that links may request, as the stream goes on. Fellows that deliver get their part
    /// of a segment; others a shard now and then; those that are short or accused, or refuse this peer and never
    /// deliver, nothing.
    /// Neighbours get a shard of every segment even if they did not deliver lately: a cluster that lives on its
    /// neighbours comes last in every column, and has nothing to give. Those that can subscribe get it as a [`LOAN`].
    pub(super) fn refill_allowances(&mut self, context: &PeerContext, newest: SegmentNumber) {
        let table = context.newest_table();
        let k = u16::from(self.k);
        // With fewer peers to ask, each is asked for more.
        let inside = k.div_ceil(table.fellows.len().max(1) as u16);
        let across = k.div_ceil(table.outward.len().max(1) as u16);
        let small = self.first_allowance;
        let large = 2 * k.max(small);
        // Nobody delivers to a source, so it goes by what fellows say of one another.
        let is_source = self.is_source(context);
        let silent = match is_source {
            true => self.silent_to(&table, |callers, fellows| callers * 2 > fellows),
            false => SlotSet::EMPTY,
        };
        for slot in 0..self.n {
            let Some(link) = table.holder(slot) else {
                continue;
            };
            if self.accused.contains(slot) || self.link(link).contribution.is_short() {
                continue;
            }
            let (more, cap) = match self.relay_health.proven(slot, context.now) {
                // It may be shedding load.
                true if self.refusers.contains(slot) => {
                    (u16::from(newest.is_multiple_of(4)), small)
                }
                false if self.refusers.contains(slot) => continue,
                true => (inside, large),
                false
                    if is_source
                        && (!silent.contains(slot) || self.link(link).gives(context.now)) =>
                {
                    (1, small)
                }
                false => (u16::from(newest.is_multiple_of(16)), small),
            };
            self.refill(link, more, cap);
        }
        if newest.is_multiple_of(8) {
            for state in &mut self.links {
                state.unanswered /= 2;
            }
        }
        let is_rare_turn = |link: LinkId| {
            newest.is_multiple_of(RARELY) || !context.links.understands(link, SUBSCRIPTIONS)
        };
        // Guests have no duties either. Those that can subscribe need few requests.
        for &link in &table.guests {
            if is_rare_turn(link) {
                self.refill(link, 1, small);
            }
        }
        for &link in &table.outward {
            let has_requested = *self.allowance(link) < small;
            let state = self.link(link);
            state.borrowed = state.borrowed.saturating_sub(is_rare_turn(link).into());
            if state.gave_lately(context.now) {
                self.refill(link, across, large);
            } else if has_requested && state.borrowed < LOAN {
                state.borrowed += 1;
                self.refill(link, 1, small);
            }
        }
        self.refill_mesh(context, newest);
        self.shed_load(context);
    }
}

/// How many shards a link may request before it has delivered anything.
pub(super) fn first_allowance(view: &View) -> u16 {
    let members = view
        .epochs()
        .last()
        .map_or(0, |epoch| epoch.own.members().len());
    FIRST_SEGMENTS * u16::from(view.parameters.k).div_ceil(members.max(2) as u16 - 1)
}
