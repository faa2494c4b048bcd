//! One place per key: a peer that arrives in a cluster says so, and its last claim holds everywhere.
//!
//! Honest peers do not take part in two clusters for long, so each numbers its claims upwards. A cluster that learns of
//! a newer claim elsewhere removes that member. If several peers run with one key, each that arrives removes the
//! others. Nobody is punished for two places, since honest peers have them for a while too: several of their walks may
//! end, clocks are set back, and disks are lost.
//!
//! Only a peer's own claim removes it. A duplicate can stay until the other cluster has heard of the new claim and ends an
//! epoch, or until its lease ends if all three replicas of its claim there collude. Each arrival costs every replica about
//! 200 bytes to eight peers.

use crate::base::{
    hash::{Domain, Hash},
    identity::{PeerId, Signature, Signer, Statement, Verifier},
    set::SlotSet,
    wire,
};
use serde::{Deserialize, Serialize};

const DOMAIN: &str = "hamlet v1 tenure";

/// In every cluster the holders of this many slots keep a peer's claim, and pass it to the holders of the same slots
/// around.
const REPLICAS: u8 = 3;

/// A peer's claim that its place is in this cluster and nowhere else.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocationClaim {
    /// The peer.
    pub peer: PeerId,
    /// The cluster.
    pub cluster: u64,
    /// The epoch of the cluster in which it makes the claim.
    pub epoch: u64,
    /// Greater than in all its earlier claims.
    pub number: u64,
    signature: Signature,
}

impl LocationClaim {
    /// Claims a place for the signer.
    pub fn sign(
        network: Hash,
        signer: &dyn Signer,
        cluster: u64,
        epoch: u64,
        number: u64,
    ) -> LocationClaim {
        let peer = signer.id();
        let text = wire::encode(&(peer, cluster, epoch, number));
        LocationClaim {
            signature: signer.sign(statement(network, &text)),
            peer,
            cluster,
            epoch,
            number,
        }
    }

    /// Whether its peer signed it.
    pub fn is_signed(&self, network: Hash, verifier: &dyn Verifier) -> bool {
        let text = wire::encode(&(self.peer, self.cluster, self.epoch, self.number));
        verifier.verify(self.peer, statement(network, &text), &self.signature)
    }

    /// Of two claims of a peer the one with the greater rank holds. Honest peers use each number once; if one is used
    /// twice, one claim still wins.
    pub fn rank(&self) -> (u64, u64) {
        (self.number, self.cluster)
    }
}

/// The slots, of `n`, whose holders keep this peer's claim.
pub fn replicas(network: Hash, peer: PeerId, n: u8) -> SlotSet {
    let mut slots = SlotSet::EMPTY;
    for byte in Domain::Replicas.hash(&[&network.0, &peer.0]).0 {
        if slots.len() < REPLICAS {
            slots.insert(byte % n.max(1));
        }
    }
    slots
}

fn statement(network: Hash, text: &[u8]) -> Statement<'_> {
    Statement {
        domain: DOMAIN,
        network,
        text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::identity::{Ed25519Signer, Ed25519Verifier};

    #[test]
    fn nobody_can_say_it_for_others_or_change_it() {
        let signer = Ed25519Signer::from_secret(&[1; 32]);
        let said = LocationClaim::sign(Hash([1; 32]), &signer, 2, 3, 4);
        assert!(said.is_signed(Hash([1; 32]), &Ed25519Verifier));
        assert!(!said.is_signed(Hash([2; 32]), &Ed25519Verifier));
        let other = Ed25519Signer::from_secret(&[2; 32]).id();
        for changed in [
            LocationClaim {
                peer: other,
                ..said.clone()
            },
            LocationClaim {
                cluster: 1,
                ..said.clone()
            },
            LocationClaim {
                epoch: 1,
                ..said.clone()
            },
            LocationClaim {
                number: 1,
                ..said.clone()
            },
        ] {
            assert!(!changed.is_signed(Hash([1; 32]), &Ed25519Verifier));
        }
    }

    #[test]
    fn several_slots_keep_what_a_peer_said_and_all_slots_keep_something() {
        let replicas = |peer: u8, n| replicas(Hash([7; 32]), PeerId([peer; 32]), n);
        let all = (0..=255).flat_map(|peer| replicas(peer, 32).iter().collect::<Vec<u8>>());
        let all: SlotSet = all.collect();
        assert_eq!(all.len(), 32);
        assert!((0..=255).all(|peer| replicas(peer, 32).len() == REPLICAS));
        assert_eq!(replicas(1, 2).len(), 2);
    }
}
