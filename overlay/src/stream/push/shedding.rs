//! Load shedding: a relay whose uplink is too slow for its duties serves fewer cluster members, and says which.
//!
//! * **load shedding**: a relay's duties exceed two thirds of its upload → it serves as many members as fit, first
//!   those that give, and tells the others that it refuses them. It owes them only trials then, and they count on
//!   other slots or subscribe at peers with spare upload.
//! * **late shards**: a shard would wait in the uplink's queue for longer than [`PUSH`], or a requested one for longer
//!   than [`REPAIR`] → it is not sent, and the receiver asks another peer. Peers that give nothing get a quarter of
//!   that time.
use super::{Members, Push, StreamState, duty::LAST_TRIAL};
use crate::{
    base::{identity::PeerId, set::SlotSet, time::Duration},
    context::{PeerContext, links::LinkId},
};

/// After about this time a receiver has requested a shard that it was owed.
pub const PUSH: Duration = Duration::from_millis(400);
/// After about this time a receiver has asked another peer.
const REPAIR: Duration = Duration::from_millis(200);
/// How many neighbouring clusters a relay expects to send each of its shards to.
const ACROSS: usize = 2;

impl Members {
    /// Decides which members this peer's upload suffices for.
    pub fn shed_load(&mut self, stream: &mut StreamState, context: &PeerContext) {
        let shed = self.beyond_upload(stream, context);
        if std::mem::replace(&mut self.shed, shed) != shed {
            stream.wake_at(context.now);
        }
    }

    /// The slots of members for which the upload does not suffice.
    fn beyond_upload(&self, stream: &StreamState, context: &PeerContext) -> SlotSet {
        let table = context.newest();
        let planned = context.upload.planned_shards(0, stream.k);
        let Some(planned) = planned.filter(|_| !table.mine.is_empty() && !stream.has_forest) else {
            return SlotSet::EMPTY;
        };
        let is_served = |link: &LinkId| {
            let slots = table.slots_of(*link);
            !slots.is_empty()
                && slots.intersection(self.refused).is_empty()
                && context.links.carries_shards(*link)
                && self
                    .wants_of(stream, *link, table)
                    .is_some_and(|wants| !wants.idle)
        };
        let mut served: Vec<LinkId> = table
            .cluster_members
            .iter()
            .copied()
            .filter(is_served)
            .collect();

        let trials = table.cluster_members.len() / LAST_TRIAL as usize;
        let across = ACROSS.min(table.epoch.neighbours.len());
        let per_slot = (planned / usize::from(table.mine.len())).saturating_sub(trials + across);
        // A member is owed `k + 1` shards of the slots that deliver to it, which are about those that deliver here.
        let silent = self.told_of(table).map_or(0, |told| told.silent.len());
        let owed = usize::from(stream.k) + 1;
        let fit = per_slot.saturating_mul(usize::from(stream.n - silent).max(owed)) / owed;

        // The load varies a little all the time, and is no reason to change anything then.
        let is_shed = |link: &&LinkId| !table.slots_of(**link).intersection(self.shed).is_empty();
        let before = served.len() - served.iter().filter(is_shed).count();
        let fit = if fit.abs_diff(before) <= 1 {
            before
        } else {
            fit
        };

        // Each relay has an order of its own, so that all members lose about equally many slots.
        served.sort_by_cached_key(|&link| {
            let gives = stream.gives(link, context.now);
            (!gives, order(context.me, context.links.peer(link)))
        });
        let shed = served.iter().skip(fit).map(|&link| table.slots_of(link));
        shed.fold(SlotSet::EMPTY, SlotSet::union)
    }
}

impl Push {
    /// How many of `count` shards that a link requests would be in time for it. One that this peer subscribes at
    /// always gets one: it may be probing.
    pub fn in_time(
        &self,
        stream: &StreamState,
        context: &PeerContext,
        link: LinkId,
        bytes: usize,
        count: u8,
    ) -> u8 {
        let gives = stream.gives(link, context.now);
        // Nobody gives to the source, and its relays ask it when nobody else has enough.
        let is_relay = stream.is_source(context) && context.shares_slots(link);
        let time = if is_relay && count <= stream.k / 4 {
            // Each new segment fills the source's queue for a moment.
            PUSH
        } else if gives || is_relay {
            REPAIR
        } else {
            REPAIR / 4
        };
        let fit = (context.upload).frames_within(context.now, time, bytes);
        let probe = usize::from(!self.providers.slots_at(link).is_empty());
        usize::from(count).min(fit.max(probe)) as u8
    }
}

/// The place of a member in the order in which a relay serves.
fn order(relay: PeerId, member: PeerId) -> u64 {
    let word = |PeerId([.., a, b, c, d, e, f, g, h])| u64::from_le_bytes([a, b, c, d, e, f, g, h]);
    (word(relay) | 1).wrapping_mul(word(member))
}
