//! The part of an upload limit that is kept for peers. Viewers borrow it while no peer is connected and the bit rate adapts.

use std::time::{Duration, Instant};

/// Once a loan has ended, a lower bit rate has this long to make the players fit.
const RETURNED_WITHIN: Duration = Duration::from_secs(8);

#[derive(Default)]
pub(super) struct Reserve {
    lent_since: Option<Instant>,
    due_at: Option<Instant>,
}

impl Reserve {
    pub fn is_lent(&self) -> bool {
        self.lent_since.is_some() && self.due_at.is_none()
    }

    /// Returns when the loan began, once it is due.
    pub fn update(&mut self, now: Instant, may_lend: bool) -> Option<Instant> {
        if may_lend {
            (self.lent_since, self.due_at) = (self.lent_since.or(Some(now)), None);
            return None;
        }
        let since = self.lent_since?;
        if now < *self.due_at.get_or_insert(now + RETURNED_WITHIN) {
            return None;
        }
        *self = Reserve::default();
        Some(since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loan_is_due_once_and_only_if_a_peer_has_stayed() {
        let (mut reserve, begun) = (Reserve::default(), Instant::now());
        let at = |s| begun + Duration::from_secs(s);
        for (second, may_lend, due_since) in [
            (0, false, None),
            (10, true, None),
            (11, false, None),
            (12, true, None),
            (20, false, None),
            (27, false, None),
            (28, false, Some(10)),
            (40, false, None),
        ] {
            let due = reserve.update(at(second), may_lend);
            let expected = (may_lend, due_since.map(at));
            assert_eq!((reserve.is_lent(), due), expected, "second {second}");
        }
    }
}
