//! Pauses, at the peers that send to a receiver with a short [downlink](super::downlink).
//!
//! * **pause**: nothing is pushed of the segments that a pause covers.

use super::{Stream, WINDOW, link::Pause, state::NUMBER_MAX, window::Window};
use crate::{context::links::LinkId, io::Refusal, network::view::SegmentNumber};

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
