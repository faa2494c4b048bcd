//! Walks over the cycles: a beacon draws every step.
//!
//! From a cluster on `h` cycles a walk goes to each of the `2 h` clusters before and after it with the same
//! probability, or stays with a probability of a third. As many ways lead into a cluster as out of it, so walks end
//! evenly spread. A walk that stays loses no time, since the same beacon draws its next step. If walks never stayed,
//! one between few clusters would long show whether it has made an even number of steps.
//!
//! **Nobody steers walks of honest clusters.** The beacon is unknown until walks, members and contributions are fixed,
//! and a walk's name is fixed before that. A captured cluster knows its beacons. It sends walks that cross it to any
//! neighbour it likes, or lets them end there; the next honest cluster draws again. A walk meets as many clusters as it
//! has steps, so most walks cross a captured one if a tenth of the clusters are. It cannot bring in a peer that is
//! not admitted.

use crate::{
    base::{
        hash::{Domain, Hash},
        identity::{PeerId, Verifier},
        random::{below, generator},
        wire,
    },
    network::{
        admission::{Admitted, Credential},
        card::Card,
        cycle::Place,
    },
};
use serde::{Deserialize, Serialize};

/// A peer's walk to the cluster where it will have its place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Walk {
    /// Its name, from which steps are drawn together with beacons.
    pub id: Hash,
    /// The card of the walking peer.
    pub card: Card,
    /// The peer's credential.
    pub credential: Credential,
    /// How many steps are left.
    pub left: u8,
}

impl Walk {
    /// Whether its peer is admitted and signed the card. A captured cluster may send anything.
    pub fn is_valid(&self, admitted: &Admitted, verifier: &dyn Verifier) -> bool {
        self.card.is_valid(admitted.network, verifier)
            && admitted.admits(self.card.peer, &self.credential, verifier)
    }

    /// The name of the walk that a peer requested from a cluster in this epoch. There is only one, so nobody can repeat
    /// the request until it likes the name.
    pub fn name(network: Hash, cluster: u64, epoch: u64, peer: PeerId) -> Hash {
        Domain::Walk.hash(&[
            &network.0,
            &cluster.to_le_bytes(),
            &epoch.to_le_bytes(),
            &peer.0,
        ])
    }
}

/// The next cluster of a walk from a cluster with these places on the cycles; `None` if it stays for this step.
///
/// Nobody may have known the beacon when the walk came to the cluster.
pub fn step(beacon: Hash, walk: Hash, left: u8, places: &[Place]) -> Option<u64> {
    let mut random = generator(Domain::Walk, &[&beacon.0, &walk.0, &[left]]);
    let way = below(&mut random, 3 * places.len() as u64) as usize;
    let place = places.get(way / 2)?;
    Some(match way % 2 {
        0 => place.before,
        _ => place.after,
    })
}

/// The number of steps after which a walk from any cluster ends evenly spread, up to a total variation of 1 %: the
/// worst of many unions of random cycles. By number of cycles, for up to 2, 4, 8, … clusters.
const STEPS: [[u8; 10]; 4] = [
    [4, 4, 19, 80, 255, 255, 255, 255, 255, 255],
    [4, 4, 19, 50, 52, 56, 58, 58, 58, 58],
    [4, 4, 17, 23, 26, 28, 28, 28, 28, 28],
    [4, 4, 13, 20, 20, 20, 21, 21, 21, 21],
];

/// The number of steps of a walk over `clusters` clusters on `h` cycles (`hamlet-lab bench walks` shows how evenly
/// walks end). One cycle is a ring: over more than 16 clusters no walk of practical length ends evenly spread there.
pub fn length(clusters: usize, h: u8) -> u8 {
    if clusters <= 1 {
        return 0;
    }
    let doublings = clusters.next_power_of_two().trailing_zeros() as usize;
    let steps = &STEPS[usize::from(h.clamp(1, 4)) - 1];
    let last = steps.len();
    let more = doublings.saturating_sub(last) as u8;
    steps[doublings.min(last) - 1].saturating_add(more)
}

/// The walks that leave a cluster for one neighbour at the end of an epoch. The next epoch's config names their hash,
/// so its transition proves them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The cluster that they come from.
    pub from: u64,
    /// The number of the epoch that names them: the first after they left.
    pub epoch: u64,
    /// The walks.
    pub walks: Vec<Walk>,
}

impl Batch {
    /// The hash that a config names.
    pub fn hash(walks: &[Walk]) -> Hash {
        Domain::Walks.hash(&[&wire::encode(&walks)])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_leads_every_way_equally_often() {
        let places = [(1, 2), (3, 1), (4, 5)].map(|(before, after)| Place { before, after });
        let mut count = std::collections::BTreeMap::new();
        for number in 0..90_000u64 {
            let mut walk = Hash::default();
            walk.0[..8].copy_from_slice(&number.to_le_bytes());
            *count
                .entry(step(Hash([9; 32]), walk, 3, &places))
                .or_insert(0) += 1;
        }
        // One way to each, but two to cluster 1, and as many stay as there are cycles.
        for (to, share) in [
            (None, 3),
            (Some(1), 2),
            (Some(2), 1),
            (Some(3), 1),
            (Some(4), 1),
            (Some(5), 1),
        ] {
            let count = count[&to];
            let expected = 10_000 * share;
            // Five standard deviations of the largest.
            assert!(i32::abs(count - expected) < 710, "{to:?}: {count}");
        }
    }

    #[test]
    fn walks_are_longer_where_there_is_more_to_mix() {
        assert_eq!(length(1, 3), 0);
        for h in 1..=8 {
            assert!((1..100_000).all(|n| length(n, h) <= length(n + 1, h)));
        }
        assert_eq!(
            (length(32, 3), length(1024, 3), length(4096, 3)),
            (26, 28, 30)
        );
    }
}
