//! When a stream's last segments came. Windows withdraw segments by that time, and nodes name them to each other by number.

use hamlet_overlay::base::digest::SegmentNumber;
use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Instant,
};

/// More segments than any window holds.
const KEPT: usize = 1024;

#[derive(Clone, Debug, Default)]
pub(super) struct Arrivals(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// Those that are not withdrawn, the oldest first.
    segments: VecDeque<(SegmentNumber, Instant)>,
    withdrawn: Option<SegmentNumber>,
}

impl Arrivals {
    /// Notes a segment, and returns whether it may be served.
    pub fn admit(&self, number: SegmentNumber, came: Instant) -> bool {
        let mut state = self.state();
        if Some(number) <= state.withdrawn {
            return false;
        }
        if state.segments.len() == KEPT {
            state.segments.pop_front();
        }
        state.segments.push_back((number, came));
        true
    }

    /// The last segment that is served no more.
    pub fn withdrawn(&self) -> Option<SegmentNumber> {
        self.state().withdrawn
    }

    /// Withdraws the segments that came up to this time.
    pub fn withdraw(&self, until: Instant) {
        let mut state = self.state();
        while let Some((number, _)) = state.segments.pop_front_if(|(_, came)| *came <= until) {
            state.withdrawn = state.withdrawn.max(Some(number));
        }
    }

    /// Withdraws the segments up to this number. Returns when the last of them came, if any was still served.
    pub fn withdraw_through(&self, number: SegmentNumber) -> Option<Instant> {
        let mut state = self.state();
        state.withdrawn = state.withdrawn.max(Some(number));
        let last = state.segments.iter().rposition(|(it, _)| *it <= number)?;
        let (_, came) = state.segments.drain(..=last).next_back()?;
        Some(came)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn a_node_that_lacks_the_last_withdrawn_segment_withdraws_those_before_it_and_no_other() {
        let begun = Instant::now();
        let at = |seconds| begun + Duration::from_secs(seconds);
        let (source, edge) = (Arrivals::default(), Arrivals::default());
        for number in 10..20 {
            assert!(source.admit(number, at(number)));
            assert!(number == 15 || edge.admit(number, at(number + 3)));
        }
        source.withdraw(at(15));
        source.withdraw(at(12));
        assert_eq!(source.withdrawn(), Some(15));
        let untils = [9, 15, 15, 16].map(|it| edge.withdraw_through(it));
        assert_eq!(untils, [None, Some(at(17)), None, Some(at(19))]);
    }

    #[test]
    fn withdrawn_segments_that_come_later_are_not_served() {
        let edge = Arrivals::default();
        assert_eq!(edge.withdraw_through(15), None);
        let admitted = [14, 15, 16].map(|it| edge.admit(it, Instant::now()));
        assert_eq!(admitted, [false, false, true]);
    }
}
