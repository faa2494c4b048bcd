//! Peers that were evicted from this cluster for free-riding, or gave nothing until a term ended. For a while it does not serve them as guests, and if one
//! returns as a member, it has to deliver first. Otherwise it could go on watching for nothing.

use crate::base::{
    identity::PeerId,
    time::{Duration, Time},
};
use std::collections::BTreeMap;

/// They are remembered for this long.
const MEMORY: Duration = Duration::from_secs(600);
/// The most peers that are remembered.
const MAX: usize = 512;

/// Peers and when they were evicted.
#[derive(Default)]
pub(crate) struct FreeRiders(BTreeMap<PeerId, Time>);

impl FreeRiders {
    /// A peer was evicted just now.
    pub fn note(&mut self, peer: PeerId, now: Time) {
        self.0.retain(|_, at| now < *at + MEMORY);
        if self.0.len() < MAX {
            self.0.insert(peer, now);
        }
    }

    /// Whether a peer was evicted within memory.
    pub fn contains(&self, peer: PeerId, now: Time) -> bool {
        self.0.get(&peer).is_some_and(|at| now < *at + MEMORY)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn second(count: u64) -> Time {
        Time::ZERO + Duration::from_secs(count)
    }

    #[test]
    fn memory_is_bounded_in_number_and_time() {
        let mut free_riders = FreeRiders::default();
        for peer in 0..100 {
            free_riders.note(PeerId([peer; 32]), second(5));
        }
        let known = |now| {
            let known = (0..100).filter(|peer| free_riders.contains(PeerId([*peer; 32]), now));
            known.count()
        };
        assert_eq!((known(second(604)), known(second(605))), (MAX, 0));
    }
}
