//! Peers that were evicted from this cluster for free-riding. For a while it does not host them as guests.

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
        let key = |number: u16| PeerId(std::array::from_fn(|at| number.to_le_bytes()[at % 2]));
        for peer in 0..1000 {
            free_riders.note(key(peer), second(5));
        }
        let known = |now| {
            let known = (0..1000).filter(|peer| free_riders.contains(key(*peer), now));
            known.count()
        };
        assert_eq!((known(second(604)), known(second(605))), (MAX, 0));
    }
}
