//! The members that the owner leaves out of its rosters, because they take video and give none.
//!
//! Clusters evict such members too, but many have no quorum under attack, and the next roster would list the member again.
//!
//! - **accusation**: a member's answer to a roll call names those of its partners that [withhold](crate::stream).
//! - **strike**: most of a member's partners that have answered accuse it, and [`LEAST_ACCUSERS`] at least.
//! - **eviction**: it has strikes in two terms → no roster lists it for [`MEMORY`]. Each term draws other partners, so
//!   Byzantine peers that happen to be most of them in one term cannot evict it.

use crate::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
    },
    network::{draw::accusable, genesis::Network, roster::roll::Answer},
};
use std::collections::{BTreeMap, BTreeSet};

/// How long an eviction lasts, and a strike counts.
const MEMORY: Duration = Duration::from_secs(600);
const LEAST_ACCUSERS: usize = 3;

#[derive(Default)]
pub(super) struct Withholders {
    /// The term and the time of each key's last strike.
    strikes: BTreeMap<PeerId, (u64, Time)>,
    evicted: BTreeMap<PeerId, Time>,
}

impl Withholders {
    /// Counts the accusations of a roll call, and takes the answers of evicted keys out. Returns those of them that are members.
    pub fn judge(
        &mut self,
        network: &Network,
        answers: &mut Vec<Answer>,
        now: Time,
    ) -> Vec<PeerId> {
        self.strikes.retain(|_, (_, at)| now < *at + MEMORY);
        self.evicted.retain(|_, at| now < *at + MEMORY);
        for peer in widely_accused(network, answers) {
            let before = self.strikes.insert(peer, (network.term_tag(), now));
            if before.is_some_and(|(term, _)| term != network.term_tag()) {
                self.evicted.insert(peer, now);
            }
        }
        let evicted = answers.extract_if(.., |it| self.evicted.contains_key(&it.peer()));
        let evicted = evicted.map(|it| it.peer());
        (evicted.filter(|it| network.cluster_of(*it).is_some())).collect()
    }
}

/// The members that get a strike by these answers.
fn widely_accused(network: &Network, answers: &[Answer]) -> Vec<PeerId> {
    let mut accusers = BTreeMap::<PeerId, usize>::new();
    for answer in answers.iter().filter(|it| !it.accused.is_empty()) {
        for (place, partner) in (0..).zip(accusable(network, answer.peer())) {
            *accusers.entry(partner).or_default() += usize::from(answer.accused.contains(place));
        }
    }
    let present: BTreeSet<PeerId> = answers.iter().map(Answer::peer).collect();
    accusers.retain(|&peer, &mut count| {
        let voters = || accusable(network, peer).filter(|it| present.contains(it));
        let publishes = network.publishers().iter().any(|it| it.stream == peer);
        !publishes && count >= LEAST_ACCUSERS && 2 * count > voters().count()
    });
    accusers.into_keys().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        base::{hash::Hash, identity::SimulatedAuthority},
        network::{
            admission::{Admission, Credential},
            genesis::{Genesis, Parameters},
            lineage::TERMS,
            roster::roll::{Call, Status},
        },
        test_kit::{self, id},
    };

    const MEMBERS: usize = 300;

    fn is_byzantine(peer: PeerId) -> bool {
        peer.0[7] % 10 >= 7
    }

    /// The members that are evicted after so many terms, each with two roll calls in which members accuse partners like this.
    fn evicted(terms: u64, accuses: impl Fn(PeerId, PeerId) -> bool) -> BTreeSet<PeerId> {
        let authority = SimulatedAuthority::new([1; 32]);
        let genesis = Genesis {
            rules: TERMS,
            admission: Admission::Open,
            ..test_kit::genesis([id(0)], Parameters::for_init())
        };
        let (founding, owner) = (genesis.found().unwrap(), authority.signer(id(0)));
        let (mut withholders, mut evicted) = (Withholders::default(), BTreeSet::new());
        for term in 1..=terms {
            let members = (0..MEMBERS).map(|it| (id(it), Vec::new()));
            let roster = test_kit::roster(&founding, &owner, term, members);
            let network = founding.in_term(roster, &authority).unwrap();
            let call = Call::sign(Hash::default(), &owner, term, term);
            let answer = |peer| {
                let partners = (0..).zip(accusable(&network, peer));
                let accused = partners.filter(|it| accuses(peer, it.1)).map(|it| it.0);
                let (papers, status) = (
                    (Credential::Key, &[][..]),
                    (Status::Member, accused.collect()),
                );
                call.answer(network.id(), &authority.signer(peer), papers, 0, status)
            };
            for _ in 0..2 {
                let mut answers = Vec::from_iter((0..MEMBERS).map(id).map(answer));
                let now = Time::ZERO + Duration::from_secs(60 * term);
                let out = withholders.judge(&network, &mut answers, now);
                assert_eq!(answers.len() + out.len(), MEMBERS);
                evicted.extend(out);
            }
        }
        evicted
    }

    #[test]
    fn those_whom_their_honest_partners_accuse_go_in_the_second_term() {
        let truthfully = |by, whom| !is_byzantine(by) && is_byzantine(whom);
        assert_eq!(evicted(1, truthfully).len(), 0);
        let evicted = evicted(2, truthfully);
        assert!(evicted.iter().all(|it| is_byzantine(*it)));
        assert!(evicted.len() > MEMBERS * 27 / 100, "{}", evicted.len());
    }

    #[test]
    fn thirty_percent_that_accuse_all_honest_members_evict_none_in_an_hour() {
        let falsely = |by, whom| is_byzantine(by) && !is_byzantine(whom);
        assert_eq!(evicted(60, falsely), BTreeSet::new());
    }
}
