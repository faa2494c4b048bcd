//! A successor network: the remaining peers start anew when no cluster has a quorum any more.
//!
//! Signatures are bound to a network, so statements in the old one neither contradict nor support any in the new one.
//! No message makes a peer change its network; each operator decides. The old journal of a peer proves that its key has
//! signed nothing in the new network yet, and is gone once that has begun.

use super::{Founder, Genesis, MAX_FOLLOWED, Network};
use crate::base::{hash::Hash, identity::PeerId};

impl Network {
    /// The genesis of a successor of this network, under protocol version 1 at least. It keeps the name, the parameters, the
    /// admission rule and the publishers that are among the founders. It has an owner only if this network has.
    pub fn anew(&self, mut founders: Vec<Founder>, seed: Hash) -> Genesis {
        let old = self.genesis();
        founders.sort_by_key(|founder| founder.id);
        founders.dedup_by_key(|founder| founder.id);
        let is_founder = |peer: &PeerId| founders.binary_search_by_key(peer, |one| one.id).is_ok();
        let mut publishers = self.publishers().to_vec();
        publishers.retain(|one| is_founder(&one.stream) && one.max_bits_per_s > 0);
        let followed = std::iter::once(self.id()).chain(old.follows.iter().copied());
        // The remaining peers may be so few that their clusters begin below the old minimum.
        let clusters = founders.len().div_ceil(old.parameters.g_max.into()).max(1);
        let smallest = u8::try_from(founders.len() / clusters).unwrap_or(u8::MAX);
        let mut parameters = old.parameters;
        parameters.g_min = parameters.g_min.min(smallest).max(1);
        Genesis {
            name: old.name.clone(),
            parameters,
            seed,
            founders,
            publishers,
            admission: old.admission.clone(),
            follows: followed.take(MAX_FOLLOWED).collect(),
            rules: old.rules.max(1),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        base::identity::SimulatedAuthority,
        network::{
            admission::{Admission, Credential},
            genesis::{Parameters, Publisher},
        },
    };

    fn peer(number: u8) -> PeerId {
        PeerId([number; 32])
    }

    fn founder(number: u8) -> Founder {
        Founder {
            id: peer(number),
            addresses: Vec::new(),
        }
    }

    fn old() -> Network {
        let publisher = |number| Publisher {
            stream: peer(number),
            max_bits_per_s: 1_000,
        };
        let genesis = Genesis {
            name: "old".to_owned(),
            parameters: Parameters::for_peers(32),
            seed: Hash([1; 32]),
            founders: (0..32).map(founder).collect(),
            publishers: vec![publisher(3), publisher(9)],
            admission: Admission::Invitation { by: vec![peer(3)] },
            follows: Vec::new(),
            rules: 0,
        };
        genesis.found().unwrap()
    }

    #[test]
    fn any_number_of_remaining_peers_founds_a_network_with_their_streams() {
        for left in 1..=32 {
            let founders = (0..left).rev().chain([0]).map(founder);
            let new = old().anew(founders.collect(), Hash([2; 32]));
            let new = new
                .found()
                .unwrap_or_else(|error| panic!("{left}: {error}"));
            let expected = usize::from(left > 3) + usize::from(left > 9);
            assert_eq!(new.genesis().publishers.len(), expected);
        }
    }

    #[test]
    fn invitations_stay_valid_in_successors() {
        let authority = SimulatedAuthority::new([1; 32]);
        let host = authority.signer(peer(3));
        let old = old();
        let invited = Credential::invite(old.id(), &host, peer(77));
        let mut newest = old;
        for round in 0..=MAX_FOLLOWED as u8 {
            let admitted = newest.admitted();
            assert!(!admitted.admits(peer(78), &invited, &authority));
            assert!(admitted.admits(peer(77), &invited, &authority), "{round}");
            newest = newest
                .anew(vec![founder(3)], Hash([round; 32]))
                .found()
                .unwrap();
        }
        assert!(!newest.admitted().admits(peer(77), &invited, &authority));
    }
}
