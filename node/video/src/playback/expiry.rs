//! How long a finished show stays in the live windows: until it is over, or until it has stopped and another has begun.
//! From then on only a recording has it.

use crate::show::{OVER, SILENT};
use std::{collections::VecDeque, time::Instant};

#[derive(Debug, Default)]
pub(super) struct Expiry {
    /// When the last segment came of each show that another has followed, the oldest first. Players that lag still need these.
    ends: VecDeque<Instant>,
    /// The same for the newest show.
    newest: Option<Instant>,
}

impl Expiry {
    /// Takes a segment that came at this time, and may begin a show.
    pub fn note(&mut self, came: Instant, begins: bool) {
        let last = self.newest.replace(came);
        self.ends.extend(last.filter(|_| begins));
    }

    /// When something expires next.
    pub fn due(&self) -> Option<Instant> {
        let earlier = self.ends.front().map(|it| *it + SILENT);
        earlier.or(self.newest.map(|it| it + OVER))
    }

    /// Up to when the segments came that have expired since the last call.
    pub fn take(&mut self, now: Instant) -> Option<Instant> {
        let stopped =
            std::iter::from_fn(|| self.ends.pop_front_if(|it| *it + SILENT <= now)).last();
        self.newest.take_if(|it| *it + OVER <= now).or(stopped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn a_show_expires_when_it_is_over_or_soon_after_another_has_taken_over() {
        let (begun, mut expiry) = (Instant::now(), Expiry::default());
        let at = |seconds| begun + Duration::from_secs(seconds);
        expiry.note(at(0), false);
        assert_eq!((expiry.due(), expiry.take(at(29))), (Some(at(30)), None));
        expiry.note(at(29), true);
        assert_eq!(expiry.take(at(29)), Some(at(0)));
        expiry.note(at(30), true);
        assert_eq!((expiry.due(), expiry.take(at(31))), (Some(at(32)), None));
        let taken = [32, 59, 60, 61].map(|it| expiry.take(at(it)));
        assert_eq!(taken, [Some(at(29)), None, Some(at(30)), None]);
        assert_eq!(expiry.due(), None);
    }
}
