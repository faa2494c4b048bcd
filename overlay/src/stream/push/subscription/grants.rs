//! How a provider divides its capacity among subscribers.

/// How many more slots a subscriber would get.
#[derive(Clone, Copy, Default)]
pub(super) struct Room {
    /// One that gives: up to its share, and beyond it.
    pub shares: usize,
    pub free: usize,
    /// One that is untested or only watches, and one that only takes.
    pub leftover: usize,
    pub for_takers: usize,
}

/// A subscriber's standing, the best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    Gives,
    Untested,
    Watches,
    Takes,
    Refused,
}

/// A subscriber's claim on the upload.
#[derive(Clone, Copy, Debug)]
pub(super) struct Claim {
    pub rank: Rank,
    pub slots: usize,
    /// Whether it has too few other providers, so that a part of its claim is of no use to it.
    pub sole: bool,
}

/// The slots that a peer has to give away.
#[derive(Clone, Copy)]
pub(super) struct Budget {
    pub capacity: usize,
    /// What each subscriber that gives gets before any gets more.
    pub share: usize,
    /// What is kept for those that have too few other providers.
    pub for_sole: usize,
    /// The most for all that do not give, and of that for those that only take.
    pub leftover: usize,
    pub for_takers: usize,
}

/// Divides a budget among claims, which are in the order of their seniority. Returns each one's part, and the room
/// that is left.
pub(super) fn divide(claims: &[Claim], budget: Budget) -> (Vec<usize>, Room) {
    let Budget {
        capacity,
        share,
        for_sole,
        leftover,
        for_takers,
    } = budget;
    let mut parts = vec![0; claims.len()];
    let mut deal = |budget: usize, most: usize, whom: &dyn Fn(&Claim) -> bool| {
        let mut left = budget;
        for (claim, part) in claims.iter().zip(&mut parts).filter(|(one, _)| whom(one)) {
            let more = claim.slots.min(most).saturating_sub(*part).min(left);
            *part += more;
            left -= more;
        }
        budget - left
    };
    let gives = |claim: &Claim| claim.rank == Rank::Gives;
    // Half is there for those who pass the stream on, whoever claims to have no others, if a stream is left.
    let shared = (capacity / 2).min(capacity.saturating_sub(for_sole.max(4 * share)));
    let first = deal(shared, share, &|one| gives(one) && !one.sole);
    let mut free = capacity - first;
    free -= deal(free, usize::MAX, &|one| gives(one) && one.sole);
    free -= deal(free, share, &gives);
    let shares = free.max(shared - first);
    free -= deal(free, usize::MAX, &gives);
    // A newcomer needs a shard before it can show that it gives.
    let mut left = free.min(leftover).max(capacity.min(share));
    left -= deal(left, 1, &|one| one.rank == Rank::Untested);
    left = left.min(free);
    left -= deal(left, usize::MAX, &|one| one.rank == Rank::Untested);
    left -= deal(left, usize::MAX, &|one| one.rank == Rank::Watches);
    let mut for_takers = left.min(for_takers);
    for_takers -= deal(for_takers, usize::MAX, &|one| one.rank == Rank::Takes);
    let room = Room {
        shares,
        free,
        leftover: left,
        for_takers,
    };
    (parts, room)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn budget(capacity: usize) -> Budget {
        Budget {
            capacity,
            share: 4,
            for_sole: 0,
            leftover: 18,
            for_takers: 4,
        }
    }

    fn claim(rank: Rank, slots: usize) -> Claim {
        let sole = false;
        Claim { rank, slots, sole }
    }

    fn claims(ranks: &'static [Rank]) -> impl Strategy<Value = Vec<Claim>> {
        let one = (proptest::sample::select(ranks), 1usize..=18, any::<bool>());
        let one = one.prop_map(|(rank, slots, sole)| Claim { rank, slots, sole });
        proptest::collection::vec(one, 0..40)
    }

    #[test]
    fn every_giver_gets_its_share_before_any_gets_more() {
        let claims = [18, 18, 4, 4].map(|slots| claim(Rank::Gives, slots));
        assert_eq!(divide(&claims, budget(32)).0, [18, 6, 4, 4]);
    }

    #[test]
    fn a_viewer_without_another_provider_gets_all_that_it_needs() {
        let mut claims = vec![claim(Rank::Gives, 4); 30];
        claims.push(Claim {
            sole: true,
            ..claim(Rank::Gives, 16)
        });
        let (parts, _) = divide(&claims, budget(64));
        assert_eq!((parts[30], parts.iter().sum()), (16, 64));
        assert_eq!(divide(&claims, budget(24)).0[30], 16);
    }

    proptest! {
        #[test]
        fn those_who_do_not_give_take_nothing_from_those_who_do(
            givers in claims(&[Rank::Gives]),
            others in claims(&[Rank::Untested, Rank::Watches, Rank::Takes, Rank::Refused]),
            capacity in 0usize..100,
        ) {
            let (alone, _) = divide(&givers, budget(capacity));
            // They were even there first.
            let (parts, _) = divide(&[&others[..], &givers].concat(), budget(capacity));
            let (of_others, of_givers) = parts.split_at(others.len());
            prop_assert_eq!(of_givers, alone);
            prop_assert!(of_others.iter().sum::<usize>() <= 18);
            prop_assert!(parts.iter().sum::<usize>() <= capacity + 4);
            for (claim, part) in others.iter().zip(of_others) {
                prop_assert!(*part <= claim.slots && (claim.rank != Rank::Refused || *part == 0));
            }
        }
    }
}
