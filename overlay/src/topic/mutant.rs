//! Mutants: rules of topics that tests break one at a time, to show that their schedules detect it.

/// A rule that is broken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutant {
    /// A write counts without a quorum that has stored its batches.
    Unattested,
    /// A member's write counts again when it is repeated.
    WriteTwice,
    /// A producer's append counts again when it is repeated.
    AppendTwice,
    /// A cursor moves if its offset is right, whoever left it there.
    OffsetSuffices,
    /// The actions of a change before one that is refused stay.
    Partial,
    /// Leaves settle once one member says that it holds them.
    SettleEarly,
    /// Members leave before those that stay hold everything.
    LeaveEarly,
    /// Fetched leaves are not checked against the tree.
    TrustLeaves,
    /// Batches are not checked against their names.
    TrustBatches,
    /// Another member's claim that records have expired is trusted.
    TrustExpiry,
}

#[cfg(feature = "test-kit")]
thread_local!(static BROKEN: std::cell::Cell<Option<Mutant>> = const { std::cell::Cell::new(None) });

#[cfg(feature = "test-kit")]
impl Mutant {
    /// All of them.
    pub const ALL: [Mutant; 10] = [
        Mutant::Unattested,
        Mutant::WriteTwice,
        Mutant::AppendTwice,
        Mutant::OffsetSuffices,
        Mutant::Partial,
        Mutant::SettleEarly,
        Mutant::LeaveEarly,
        Mutant::TrustLeaves,
        Mutant::TrustBatches,
        Mutant::TrustExpiry,
    ];

    /// Breaks the rule on this thread while something runs.
    pub fn during<T>(self, run: impl FnOnce() -> T) -> T {
        BROKEN.set(Some(self));
        let result = run();
        BROKEN.set(None);
        result
    }

    /// Whether the rule is broken now.
    pub fn is_on(self) -> bool {
        BROKEN.get() == Some(self)
    }
}

#[cfg(not(feature = "test-kit"))]
impl Mutant {
    /// Never: only tests break rules.
    pub const fn is_on(self) -> bool {
        false
    }
}
