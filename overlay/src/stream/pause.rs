//! Pauses, at the peers that send to a receiver with a short [downlink](super::downlink).
//!
//! * **pause**: nothing is pushed of the segments that a pause covers.
//! * **bypass**: a few members pause → the others call their slots silent at once, and the source sends them only what they
//!   need themselves. If most do, the shortage is the source's, and they relay as usual.
//! * **excuse**: a member has gone without a quarter of the last 16 segments, and has delivered something within memory → it
//!   is not refused for what it misses. A free rider gets this excuse too, at the same price.

use super::{Stream, StreamState, WINDOW, link::Pause, state::NUMBER_MAX, window::Window};
use crate::{
    base::set::SlotSet,
    context::{links::LinkId, slot_table::SlotTable},
    io::Refusal,
    network::view::SegmentNumber,
};

impl Pause {
    pub(super) fn covers(self, window: &Window, number: SegmentNumber) -> bool {
        let has_resumed = || {
            let mut since = window.range(self.resume..);
            since.any(|(&at, segment)| at <= number && segment.is_keyframe())
        };
        (self.from..self.from + WINDOW).contains(&number) && !has_resumed()
    }
}

impl Stream {
    /// A link asks for a pause.
    pub fn on_pause(
        &mut self,
        link: LinkId,
        from: SegmentNumber,
        resume: SegmentNumber,
    ) -> Result<(), Refusal> {
        if from > NUMBER_MAX {
            return Err(Refusal::OutOfWindow);
        }
        self.state.link(link).pause = Some(Pause { from, resume });
        Ok(())
    }
}

impl StreamState {
    /// Whether a link wants nothing pushed of a segment.
    pub(super) fn has_paused(&self, link: LinkId, number: SegmentNumber) -> bool {
        let pause = self.links.get(link).and_then(|state| state.pause);
        pause.is_some_and(|pause| pause.covers(&self.window, number))
    }

    /// The slots of members that pause, if they are few enough to be bypassed.
    pub(super) fn bypassed(&self, table: &SlotTable) -> SlotSet {
        let pauses = |link: &&LinkId| {
            self.links
                .get(**link)
                .is_some_and(|state| state.paused != 0)
        };
        let slots = table
            .cluster_members
            .iter()
            .filter(pauses)
            .map(|link| table.slots_of(*link));
        let slots = slots.fold(SlotSet::EMPTY, SlotSet::union);
        match slots.len() <= self.n.div_ceil(3) {
            true => slots,
            false => SlotSet::EMPTY,
        }
    }
}
