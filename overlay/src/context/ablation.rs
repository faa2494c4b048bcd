//! Leaves out one mechanism of the coded push at a time, to measure its cost and its worth.
//!
//! Without the feature `ablation` none can be left out: `Ablated::lacks` is constantly false, and the compiler
//! removes the code that depends on it.

/// A mechanism of the coded push.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mechanism {
    /// Parity: the source gives out as much as is missing. Without it, always all.
    ParityAdaptation,
    /// Filling in: a peer that decoded a segment sends what it owed and had not received.
    FillingIn,
    /// Pull and subscriptions: shards that the own cluster lacks are requested elsewhere.
    PullFromNeighbours,
    /// Source output: the source sends each shard to a neighbouring cluster as well.
    SecondCopies,
    /// List carriers: two relays owe the list of leaves. Without it, one.
    SecondCarrier,
}

impl Mechanism {
    /// All of them, with their names.
    pub const ALL: [(&'static str, Mechanism); 5] = [
        ("parity-adaptation", Mechanism::ParityAdaptation),
        ("filling-in", Mechanism::FillingIn),
        ("pull-from-neighbours", Mechanism::PullFromNeighbours),
        ("second-copies", Mechanism::SecondCopies),
        ("second-carrier", Mechanism::SecondCarrier),
    ];
}

/// Which mechanism is left out, if any.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Ablated(#[cfg(feature = "ablation")] Option<Mechanism>);

#[cfg(feature = "ablation")]
impl Ablated {
    /// One mechanism, or none.
    pub const fn of(mechanism: Option<Mechanism>) -> Ablated {
        Ablated(mechanism)
    }

    pub(crate) fn lacks(self, mechanism: Mechanism) -> bool {
        self.0 == Some(mechanism)
    }
}

#[cfg(not(feature = "ablation"))]
impl Ablated {
    pub(crate) const fn lacks(self, _mechanism: Mechanism) -> bool {
        false
    }
}
