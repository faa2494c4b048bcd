//! How many shards each link may request.

use super::{Push, StreamState};
use crate::{
    base::set::SlotSet,
    context::{PeerContext, links::LinkId, slot_table::SlotTable},
    network::view::{SegmentNumber, View},
};

/// A newcomer may request this many segments from all its cluster members together.
const FIRST_SEGMENTS: u16 = 6;

/// A member of a new term may request this many: it lacks only what its new relays withhold.
const TERM_SEGMENTS: u16 = 3;

/// A neighbour that gives nothing may request a shard of this many segments in a row, and then of one in [`RARELY`].
const LOAN: u8 = 16;

const RARELY: SegmentNumber = 8;

impl Push {
    /// How many shards a link may still request.
    pub fn allowance(&mut self, link: LinkId) -> &mut u16 {
        if self.allowances.len() <= link {
            self.allowances.resize(link + 1, self.first_allowance);
        }
        &mut self.allowances[link]
    }

    pub fn refill(&mut self, link: LinkId, more: u16, cap: u16) {
        let allowance = self.allowance(link);
        *allowance = cap.min(*allowance + more).max(*allowance);
    }

    /// Sets the allowances of a new term's links. Those of newcomers would let free riders request many segments in each.
    pub fn allow_anew(
        &mut self,
        stream: &mut StreamState,
        context: &PeerContext,
        table: &SlotTable,
    ) {
        self.first_allowance = first_allowance(&context.view);
        let allowance = self.first_allowance * TERM_SEGMENTS / FIRST_SEGMENTS;
        for &link in table.cluster_members.iter().chain(&table.outward) {
            if !stream.link(link).gives(context.now) {
                let is_free_rider = context
                    .free_riders
                    .contains(context.links.peer(link), context.now);
                *self.allowance(link) = if is_free_rider { 0 } else { allowance };
            }
        }
    }

    /// Raises the number of shards that links may request, as the stream goes on. Cluster members that deliver get their part
    /// of a segment; others a shard now and then; those that are short or accused, or refuse this peer and never
    /// deliver, nothing.
    /// Neighbours get a shard of every segment even if they did not deliver lately: a cluster that lives on its
    /// neighbours comes last in every column, and has nothing to give. They get it as a [`LOAN`].
    pub fn refill_allowances(
        &mut self,
        stream: &mut StreamState,
        context: &PeerContext,
        newest: SegmentNumber,
    ) {
        let table = context.newest_table();
        let k = u16::from(stream.k);
        // With fewer peers to ask, each is asked for more.
        let inside = k.div_ceil(table.cluster_members.len().max(1) as u16);
        let across = k.div_ceil(table.outward.len().max(1) as u16);
        let small = self.first_allowance;
        let large = 2 * k.max(small);
        // Nobody delivers to a source, so it goes by what cluster members say of one another.
        let is_source = stream.is_source(context);
        let silent = match is_source {
            true => self
                .members
                .silent_to(stream, &table, |callers, cluster_members| {
                    callers * 2 > cluster_members
                }),
            false => SlotSet::EMPTY,
        };
        for slot in 0..stream.n {
            let Some(link) = table.holder(slot) else {
                continue;
            };
            if self.members.accused.contains(slot) || self.members.contributions.at(link).is_short()
            {
                continue;
            }
            let (more, cap) = match self.members.relay_health.proven(slot, context.now) {
                // It may be shedding load.
                true if self.members.refusers.contains(slot) => {
                    (u16::from(newest.is_multiple_of(4)), small)
                }
                false if self.members.refusers.contains(slot) => continue,
                true => (inside, large),
                false
                    if is_source
                        && (!silent.contains(slot) || stream.link(link).gives(context.now)) =>
                {
                    (1, small)
                }
                false => (u16::from(newest.is_multiple_of(16)), small),
            };
            self.refill(link, more, cap);
        }
        if newest.is_multiple_of(8) {
            for state in &mut stream.links {
                state.unanswered /= 2;
            }
        }
        let is_rare_turn = newest.is_multiple_of(RARELY);
        // Guests have no duties either. They subscribe, and so need few requests.
        if is_rare_turn {
            for &link in &table.guests {
                self.refill(link, 1, small);
            }
        }
        for &link in &table.outward {
            let has_requested = *self.allowance(link) < small;
            let state = stream.link(link);
            state.borrowed = state.borrowed.saturating_sub(is_rare_turn.into());
            if state.gave_lately(context.now) {
                self.refill(link, across, large);
            } else if has_requested && state.borrowed < LOAN {
                state.borrowed += 1;
                self.refill(link, 1, small);
            }
        }
        self.refill_mesh(stream, context, newest);
        self.members.shed_load(stream, context);
    }
}

/// How many shards a link may request before it has delivered anything.
pub fn first_allowance(view: &View) -> u16 {
    let members = view
        .epochs()
        .last()
        .map_or(0, |epoch| epoch.own.members().len());
    FIRST_SEGMENTS * u16::from(view.parameters.k).div_ceil(members.max(2) as u16 - 1)
}
