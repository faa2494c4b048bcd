//! A rest that doubles with each failure.

use hamlet_overlay::base::time::Duration;

#[derive(Clone, Copy, Debug)]
pub(super) struct Backoff {
    first: Duration,
    longest: Duration,
    pub rest: Duration,
}

impl Backoff {
    pub const fn new(first_s: u64, longest_s: u64) -> Backoff {
        let (first, longest) = (Duration::from_secs(first_s), Duration::from_secs(longest_s));
        Backoff {
            first,
            longest,
            rest: first,
        }
    }

    pub fn double(&mut self) {
        self.rest = self.longest.min(2 * self.rest);
    }

    pub fn reset(&mut self) {
        self.rest = self.first;
    }
}
