//! When the owner begins a term.
//!
//! Nobody can prove an alarm, so their rate is limited instead: at the highest rate terms do no harm.
//!
//! Byzantine peers could still raise alarms until a deal suits them, and then keep quiet. So a term lasts at most a
//! sixth longer than the one before, whose length was fixed before the deal was drawn. Whatever they look for in a deal,
//! they then have it for at most 7/6 of the time that chance gives them.
//!
//! They could also walk again and again until they are together, and deny that in their answers. So members report the
//! walks in their logs, and one report ends the term. The next deal then comes before most walks end.
use super::{Mutant, Reason, roll::OPEN};
use crate::base::time::Duration;

/// The shortest term that the owner's operator did not end. The roll is called this often.
pub const SHORTEST: Duration = Duration::from_secs(15);
/// The longest term while the owner is up.
pub const LONGEST: Duration = Duration::from_secs(600);
/// The longest first term with several clusters. It is the only one whose length no earlier deal has earned.
const FIRST: Duration = Duration::from_secs(60);
/// The shortest term that a stall ends: with many Byzantine peers some cluster stalls after nearly every deal.
const STALLED: Duration = Duration::from_secs(60);
/// Guests begin a term once they are one in this many peers.
const GUESTS: usize = 16;
/// The same during a show in several clusters: guests relay as members do.
const GUESTS_IN_SHOW: usize = 4;

/// The result of a roll call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// The peers that answered, and the owner.
    pub present: usize,
    /// Those of them that have no place.
    pub guests: usize,
    /// Those whose cluster decides nothing, or that have waited long for a place.
    pub stalled: usize,
    /// Those that report a walk.
    pub walks: usize,
    /// The members that the next roster leaves out for withholding.
    pub withholders: usize,
    /// The members with which the term began.
    pub members: usize,
    /// Whether a stream has begun in this term.
    pub has_show_begun: bool,
    /// Whether there are several clusters, and a stream is live.
    pub(crate) guests_can_wait: bool,
}

/// How long the present term may last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Schedule {
    longest: Duration,
    /// The same if it had several clusters.
    earned: Duration,
}

impl Default for Schedule {
    fn default() -> Schedule {
        Schedule {
            longest: LONGEST,
            earned: FIRST,
        }
    }
}

impl Tally {
    /// Whether under half as many peers are there as the term began with.
    pub(crate) fn has_halved(&self) -> bool {
        self.present * 2 < self.members
    }
}

impl Schedule {
    /// How long the term may last.
    pub fn longest(&self) -> Duration {
        self.longest
    }

    /// The time from a roll call that closed at this age of the term until the next one closes. One closes when the term
    /// expires.
    pub fn until_next_roll(&self, age: Duration) -> Duration {
        match self.longest.checked_sub(age) {
            Some(left) if !left.is_zero() && left < SHORTEST + OPEN => left.max(OPEN),
            _ => SHORTEST,
        }
    }

    /// The reason to end a term of this age, if there is one.
    pub fn reason(&self, age: Duration, tally: &Tally) -> Option<Reason> {
        let has_lasted = |least| age >= least || Mutant::UnlimitedTerms.is_on();
        let one_in = if tally.guests_can_wait {
            GUESTS_IN_SHOW
        } else {
            GUESTS
        };
        match () {
            () if !has_lasted(SHORTEST) => None,
            () if tally.has_show_begun => Some(Reason::Show),
            () if tally.withholders > 0 => Some(Reason::Withholders),
            () if tally.has_halved() => Some(Reason::Departures),
            () if tally.guests * one_in >= tally.present.max(1) => Some(Reason::Guests),
            () if tally.walks > 0 => Some(Reason::Guests),
            () if tally.stalled > 0 && has_lasted(STALLED) => Some(Reason::Stall),
            () => (age >= self.longest).then_some(Reason::Expiry),
        }
    }

    /// The schedule of a term with this many clusters, which began for this reason after a term of this age.
    #[must_use]
    pub fn next(self, reason: Reason, age: Duration, clusters: usize) -> Schedule {
        let earned = match reason {
            // With one cluster all deals are equal.
            _ if clusters <= 1 || Mutant::LongTerms.is_on() => return Schedule::default(),
            // No viewer chose the time.
            Reason::Show | Reason::Amendment => self.earned,
            _ => (age.min(self.earned) * 7 / 6).clamp(SHORTEST, LONGEST),
        };
        Schedule {
            longest: earned,
            earned,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn guests_wait_longer_during_a_show_but_a_walk_still_ends_the_term() {
        for (guests_can_wait, guests, walks, ends) in [
            (false, 7, 0, true),
            (true, 24, 0, false),
            (true, 25, 0, true),
            (true, 0, 1, true),
        ] {
            let tally = Tally {
                present: 100,
                members: 100,
                guests,
                walks,
                guests_can_wait,
                ..Tally::default()
            };
            assert_eq!(
                Schedule::default().reason(SHORTEST, &tally).is_some(),
                ends,
                "{tally:?}"
            );
        }
    }
}
