//! Which relays owed a shard of a segment, and which delivered it.

use super::{
    Members, StreamState,
    relay_health::{slot_now, tables_alike},
};
use crate::{base::set::SlotSet, context::PeerContext, network::view::SegmentNumber};

impl Members {
    /// Records which slots delivered what they owed, if it is time. Returns whether it was.
    pub fn judge(
        &mut self,
        stream: &mut StreamState,
        context: &mut PeerContext,
        number: SegmentNumber,
    ) -> bool {
        let Some(segment) = stream.window.get_mut(&number) else {
            return false;
        };
        match segment.judge_at {
            Some(at) if at <= context.now => segment.judge_at = None,
            Some(at) => {
                stream.wake_at(at);
                return false;
            }
            None => return false,
        }
        let (gave, repaired) = (segment.gave, segment.rounds > 0);
        let parity = segment
            .digest
            .as_ref()
            .map_or(stream.parity, |digest| digest.header().parity);
        if segment.backlog || stream.downlink.is_short(context.now) {
            return true;
        }
        let table = segment.table.clone();
        let owed = self.owing(stream, context, number, parity);
        // If nothing came at all, the relays are not to blame.
        if owed.intersection(gave).is_empty() {
            return true;
        }
        let silent = self.relay_health.silent();
        for slot in owed.iter() {
            if let Some(now) = slot_now(context, &table, slot) {
                let counts = gave.contains(slot) || self.relay_health.is_excused(now, context.now);
                self.relay_health.note(now, counts);
            }
        }
        if let Some(segment) = stream.window.get_mut(&number) {
            segment.owed = owed;
        }
        let newly_silent = self.relay_health.silent() != silent;
        self.relay_health.note_repair(repaired && !newly_silent);
        true
    }

    /// The slots that owed this peer a shard of a segment. Of its own slots these are the ones that it counts on or
    /// calls silent.
    fn owing(
        &self,
        stream: &StreamState,
        context: &PeerContext,
        number: SegmentNumber,
        parity: u8,
    ) -> SlotSet {
        let Some(segment) = stream.window.get(&number) else {
            return SlotSet::EMPTY;
        };
        let (rotation, table, wants) = (segment.rotation, &segment.table, &segment.wants);
        let refusers = match tables_alike(context, table) {
            true => self.refusers,
            false => self.refusers_of(stream, context, table),
        };
        let of_source = table.slots_of_source(stream.number);
        let owes = |shard: &u8| {
            let slot = rotation.slot(*shard);
            if table.mine.contains(slot) {
                return wants.silent.contains(slot) || rotation.owes(wants, parity, *shard);
            }
            let (me, refused) = ((table.mine, wants), refusers.contains(slot));
            !of_source.contains(slot)
                && rotation.owes_cluster_member((number, *shard), parity, me, refused)
        };
        let given_out = rotation.given_out(parity).iter();
        let slots = given_out.filter(owes).map(|shard| rotation.slot(shard));
        slots.collect()
    }
}
