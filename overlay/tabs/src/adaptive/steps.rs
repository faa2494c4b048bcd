//! The few rates at which a stream is encoded anew, in bits per second.

/// Each is about a third above the last.
const STEPS_KBITS_PER_S: [u64; 11] = [
    400, 550, 750, 1000, 1300, 1700, 2200, 2900, 3800, 5000, 6500,
];
/// Encoding anew for a smaller gain than to this share of the stream's rate is not worth its loss.
const WORTHWHILE: f64 = 0.85;

/// Those from a floor up to a stream's own rate.
#[derive(Clone, Copy)]
pub(super) struct Steps {
    pub floor: u64,
    pub own: f64,
}

impl Steps {
    /// The lowest comes first.
    pub fn all(self) -> impl Iterator<Item = u64> {
        let steps = STEPS_KBITS_PER_S.into_iter().map(|it| 1000 * it);
        let steps = [self.floor]
            .into_iter()
            .chain(steps.filter(move |it| *it > self.floor));
        steps.filter(move |it| *it as f64 <= WORTHWHILE * self.own)
    }

    /// The highest within this rate, or else the lowest; `None` if the stream itself is the choice.
    pub fn within(self, rate: f64) -> Option<u64> {
        let highest = self.all().filter(|it| *it as f64 <= rate).last();
        highest.or(self.all().next()).filter(|_| rate < self.own)
    }
}
