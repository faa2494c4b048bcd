//! Duty: who owes which shard to whom. These are pure functions of the segment, the deal of slots and the receiver's
//! wants, so that both sides compute the same.
//!
//! * **shard rotation**: in segment `s` slot `t` relays shard `(t + rotation(stream, s)) mod n`.
//! * **shard wants**: a receiver is owed the `k + extra` lowest shards among those that the source gave out and whose
//!   slots it does not call silent.
//! * **list carriers**: the relays of the two lowest such shards among the first [`LISTS`] owe it the list of leaves as
//!   well; only the first if the list is long and the receiver wants no reserve. These shards travel between clusters
//!   together with the list.
//! * **column forwarding**: a relay sends its shard to the holder of the same slot in every neighbouring cluster.
//! * **substitutes**: a late shard is requested from the next slot that the receiver does not call silent.
//! * **trials**: a relay owes a member that calls it silent one segment in [`TRIAL`], and a member that it *refuses* one in
//!   [`LAST_TRIAL`]. Shard `j` of segment `s` is a trial for the holder of slot `u` where `s + j + u` is a multiple of that
//!   number. Both sides can compute it, so two honest peers that refuse each other try each other at once, and come to
//!   terms again.
//!
//! This keeps the push cheap under faults. With a fixed set of shards a receiver with silent relays would get too much
//! all the time, or wait for a second round all the time. Here working relays give it what it lacks at once, in one
//! hop. A Byzantine peer that claims to lack everything is owed no more than anybody else.

pub use crate::network::view::rotation;

use crate::{
    base::set::{Set64, ShardSet, SlotSet},
    message::ShardWants,
    network::view::SegmentNumber,
};

/// The shards that travel between clusters together with the list of all leaves.
pub const LISTS: u8 = 6;
/// At most this many carriers owe a receiver the list of leaves.
pub const CARRIERS: u8 = 2;
/// From this `k` on a list is worth saving: it is a fiftieth of a segment of 1 Mbit/s.
const LONG_LIST: u8 = 16;
/// A silent slot is tried in one segment of this many.
pub const TRIAL: u64 = 8;
/// A refused member is served in one segment out of this many.
pub const LAST_TRIAL: u64 = 16;

/// The deal of one segment's shards to slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rotation {
    /// How far shards are rotated over slots.
    pub by: u8,
    /// Slots, and shards.
    pub n: u8,
    /// Shards needed to decode the segment.
    pub k: u8,
}

impl Rotation {
    /// The slot that relays `shard`.
    pub fn slot(self, shard: u8) -> u8 {
        (shard + self.n - self.by) % self.n
    }

    /// The shard that `slot` relays.
    pub fn shard(self, slot: u8) -> u8 {
        (slot + self.by) % self.n
    }

    /// The shards that these slots relay.
    pub fn shards(self, slots: Set64) -> ShardSet {
        slots.rotate(self.by, self.n)
    }

    /// The shards that the source gave out when it added `parity` to the data.
    pub fn given_out(self, parity: u8) -> ShardSet {
        ShardSet::below(self.k.saturating_add(parity).min(self.n))
    }

    /// The shards that a receiver is owed.
    pub fn owed(self, wants: &ShardWants, parity: u8) -> ShardSet {
        if wants.idle {
            return ShardSet::EMPTY;
        }
        let expected = self.given_out(parity).without(self.shards(wants.silent));
        expected.lowest(self.k.saturating_add(wants.extra))
    }

    /// Whether a receiver is owed this shard.
    pub fn owes(self, wants: &ShardWants, parity: u8, shard: u8) -> bool {
        let expected = self.given_out(parity).without(self.shards(wants.silent));
        let before = expected.intersection(ShardSet::below(shard)).len();
        !wants.idle && expected.contains(shard) && before < self.k.saturating_add(wants.extra)
    }

    /// Whether the relay of a shard owes it to a cluster member that holds these slots and has these wants.
    pub fn owes_cluster_member(
        self,
        (segment, shard): (SegmentNumber, u8),
        parity: u8,
        (slots, wants): (SlotSet, &ShardWants),
        refused: bool,
    ) -> bool {
        let first = slots.iter().next().unwrap_or(0);
        let place = segment
            .wrapping_add(shard.into())
            .wrapping_add(first.into());
        let tried = |every| {
            !wants.idle && place.is_multiple_of(every) && self.given_out(parity).contains(shard)
        };
        match refused {
            true => tried(LAST_TRIAL),
            false if wants.silent.contains(self.slot(shard)) => tried(TRIAL),
            false => self.owes(wants, parity, shard),
        }
    }

    /// The slots that may stand in for a shard's relay, in order: those after the relay's that are not silent.
    pub fn substitutes(self, shard: u8, silent: SlotSet) -> impl Iterator<Item = u8> {
        let relay = self.slot(shard);
        (1..self.n)
            .map(move |step| (relay + step) % self.n)
            .filter(move |&slot| !silent.contains(slot))
    }

    /// The shards whose relays owe a receiver the list of leaves.
    pub fn lists(self, wants: &ShardWants, parity: u8) -> ShardSet {
        let is_calm = wants.extra == 0 && self.k >= LONG_LIST;
        self.owed(wants, parity)
            .intersection(ShardSet::below(LISTS))
            .lowest(if is_calm { 1 } else { CARRIERS })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_long_list_has_a_second_carrier_only_for_a_receiver_that_wants_a_reserve() {
        let carriers = |k, extra| {
            let wants = ShardWants {
                extra,
                ..ShardWants::default()
            };
            let rotation = Rotation { by: 3, n: 2 * k, k };
            rotation.lists(&wants, k).len()
        };
        assert_eq!(
            [carriers(16, 0), carriers(16, 1), carriers(4, 0)],
            [1, 2, 2]
        );
    }

    proptest! {
        #[test]
        fn no_claim_is_owed_more_than_k_and_the_extra(
            silent: u64, extra in 0u8..=255, by in 0u8..32, parity in 0u8..=16,
        ) {
            let rotation = Rotation { by, n: 32, k: 16 };
            let silent = Set64(silent).intersection(Set64::below(32));
            let wants = ShardWants { silent, extra, ..ShardWants::default() };
            let owed = rotation.owed(&wants, parity);
            prop_assert!(owed.len() <= 16u8.saturating_add(extra));
            prop_assert!(owed.without(ShardSet::below(16 + parity)).is_empty());
            for shard in owed.iter() {
                prop_assert!(!silent.contains(rotation.slot(shard)));
                prop_assert_eq!(rotation.shard(rotation.slot(shard)), shard);
            }
        }
    }
}
