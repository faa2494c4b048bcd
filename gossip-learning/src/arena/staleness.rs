//! How much the training step of an asynchronous peer counts.

/// How many times the pace a step may last and still count in full.
const GRACE: f32 = 4.0;

/// A rule for steps that take unequal times. All but the first are those of FedAsync (Xie, Koyejo and Gupta 2019), where τ is the
/// number of merges that a model has missed while it was trained.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Staleness {
    /// A step counts for its length, so that a peer gains no weight by having few rows or a fast machine (as FedNova normalises
    /// local steps, Wang et al. 2020). A whole step lasts the **pace**: the time that a peer of median speed needs for the most
    /// rows that any peer has. One that is stale, and lasts over four times as long, counts less in proportion.
    ///
    /// As the pace grows beyond the median step, steps count up to a half more, since the models that a peer merges are then half
    /// a step old. The longest count up to another half more, since their owner merges its own share away before it sends again.
    Normalised,
    /// Every step counts in full, as in AD-PSGD (Lian et al. 2018).
    Constant,
    /// A step is divided by (τ + 1)ᵃ.
    Polynomial {
        /// The exponent.
        a: f32,
    },
    /// A step counts in full up to τ = b, and is then divided by a(τ − b) + 1.
    Hinge {
        /// The slope.
        a: f32,
        /// The merges that may be missed for free.
        b: f32,
    },
}

impl Staleness {
    /// What the change of a step is divided by that has `missed` so many merges and lasted so `long`, where peers merge once in a
    /// `period`. All times have one unit.
    pub(super) fn divisor(self, missed: u32, long: u64, (period, pace): (u64, u64)) -> f32 {
        let [long, period] = [long, period].map(|time| (time as f64 / pace as f64) as f32);
        let tau = missed as f32;
        match self {
            Staleness::Normalised => {
                let share = long.min(1.0);
                let gain = 1.0 + (1.0 - period) / 2.0 + (share - period).max(0.0) / 2.0;
                let stale = if missed > 0 { long / GRACE } else { 1.0 };
                stale.max(1.0) / (share * gain)
            }
            Staleness::Constant => 1.0,
            Staleness::Polynomial { a } => libm::powf(tau + 1.0, a),
            Staleness::Hinge { a, b } => a * (tau - b).max(0.0) + 1.0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Staleness, Staleness::*};

    #[test]
    fn published_rules_go_by_missed_merges() {
        let of = |rule: Staleness| [0, 3, 8].map(|missed| rule.divisor(missed, 1, (50, 50)));
        assert_eq!(of(Constant), [1.0; 3]);
        assert_eq!(of(Polynomial { a: 0.5 }), [1.0, 2.0, 3.0]);
        assert_eq!(of(Hinge { a: 10.0, b: 4.0 }), [1.0, 1.0, 41.0]);
    }

    #[test]
    fn a_normalised_step_counts_for_its_length_until_it_is_stale() {
        let of = |missed| {
            [25, 100, 400, 800].map(|length| Normalised.divisor(missed, length, (100, 100)))
        };
        assert_eq!(of(0), [4.0, 1.0, 1.0, 1.0]);
        assert_eq!(of(7), [4.0, 1.0, 1.0, 2.0]);
        let among_unequal = [25, 100].map(|length| Normalised.divisor(0, length, (25, 100)));
        assert_eq!(among_unequal, [1.0 / (0.25 * 1.375), 1.0 / 1.75]);
    }
}
