//! Rules of terms that tests break one at a time, to show that their schedules notice.

/// A rule that is broken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutant {
    /// A roster counts whoever signed it.
    UnsignedRoster,
    /// A roster's content is not checked against the hash that the owner signed.
    UncheckedMembers,
    /// A peer takes up any term other than its own, also an earlier one.
    EarlierTerm,
    /// Commands and location claims do not name their term.
    UnboundStatements,
    /// Clusters of different terms with equal members have equal epochs.
    UnboundEpochs,
    /// Messages about clusters count whichever term their sender is in.
    MixedTerms,
    /// A peer votes in a term that is not on its disk.
    UnstoredTerm,
    /// A peer that lost its store votes under any roster that names it.
    VoteAfterLoss,
    /// An owner that starts trusts its store, which may be a backup.
    TrustedBackup,
    /// An owner that starts signs a roster before it has that of a greater term.
    HastyOwner,
    /// The owner counts terms on from the last one that it stored, whatever its clock shows.
    ClocklessTerms,
    /// A roll call counts whoever signed it.
    UnsignedCall,
    /// An answer counts whoever signed it, and for whichever roll call.
    UnsignedAnswer,
    /// Peers that the network does not admit may answer.
    UnadmittedAnswer,
    /// Peers that the network does not admit may pass on answers.
    UnadmittedRelay,
    /// A peer that a roster left out does not connect to the owner.
    NoDirectAnswer,
    /// Of too many peers, a roster lists those that answered first.
    NoSeniority,
    /// A peer is sent a roster as often as it asks.
    RepeatedRosters,
    /// Bans and bars do not keep a key out.
    IgnoreBans,
    /// Members do not tell the owner of walks.
    UnreportedWalks,
    /// Every alarm begins a term.
    UnlimitedTerms,
    /// A term may last for ten minutes, however short the one before was.
    LongTerms,
    /// Every peer counts as a drawn partner. Only a world with a forest notices that.
    UnverifiedDraw,
    /// Guests get as much as members. Only a world with a forest notices that.
    UnboundedGuests,
}

#[cfg(feature = "test-kit")]
thread_local!(static BROKEN: std::cell::Cell<Option<Mutant>> = const { std::cell::Cell::new(None) });

#[cfg(feature = "test-kit")]
impl Mutant {
    /// All that the schedules of terms have to notice.
    pub const ALL: &[Mutant] = &[
        Mutant::UnsignedRoster,
        Mutant::UncheckedMembers,
        Mutant::EarlierTerm,
        Mutant::UnboundStatements,
        Mutant::UnboundEpochs,
        Mutant::MixedTerms,
        Mutant::UnstoredTerm,
        Mutant::VoteAfterLoss,
        Mutant::TrustedBackup,
        Mutant::HastyOwner,
        Mutant::ClocklessTerms,
        Mutant::UnsignedCall,
        Mutant::UnsignedAnswer,
        Mutant::UnadmittedAnswer,
        Mutant::UnadmittedRelay,
        Mutant::NoDirectAnswer,
        Mutant::NoSeniority,
        Mutant::RepeatedRosters,
        Mutant::IgnoreBans,
        Mutant::UnreportedWalks,
        Mutant::UnlimitedTerms,
        Mutant::LongTerms,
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
