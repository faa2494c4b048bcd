//! A cluster in one epoch, and the deal of its slots.
//!
//! The beacon's value is unknown until everything that the deal depends on is fixed: keys, dealings and members. Honest
//! members have an epoch's time to show their keys. So of `m` known keys at most `min(f, (m − 1) / 2)` are faulty,
//! which is what the beacon's round assumes.

use crate::base::{
    digest::{SegmentNumber, StreamNumber},
    hash::{Domain, Hash},
    identity::PeerId,
    random::{below, generator, shuffle},
    set::{MAX_SLOTS, Set64, SlotSet},
};
use std::collections::BTreeSet;

/// A cluster in one epoch: its members, and the slots that the beacon dealt to them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    /// The cluster's number.
    pub id: u64,
    /// The epoch of its membership.
    pub epoch: u64,
    /// The beacon that dealt the slots without a holder.
    pub beacon: Hash,
    members: Vec<PeerId>,
    /// For each slot, the place of its holder among the members.
    slots: Vec<u8>,
    /// The places of members with uplink relief.
    relieved: Set64,
    /// The short name of its term.
    term: u64,
}

/// How many slots each member may still hold. All hold equally many, give or take one; members with uplink relief hold
/// half.
struct Share {
    rooms: Vec<Room>,
    /// How many members may hold one more.
    more: usize,
}

struct Room {
    left: usize,
    may_have_more: bool,
}

impl Share {
    /// The shares of `members` members, of which some are relieved.
    fn new(slots: usize, members: usize, relieved: Set64) -> Share {
        let few = slots.checked_div(members).unwrap_or(0).div_ceil(2);
        let others = members.saturating_sub(relieved.len().into());
        let slots = slots.saturating_sub(few * usize::from(relieved.len()));
        let each = slots.checked_div(others).unwrap_or(0);
        let room = |place| match relieved.contains(place) {
            true => Room {
                left: few,
                may_have_more: false,
            },
            false => Room {
                left: each,
                may_have_more: true,
            },
        };
        Share {
            rooms: (0..members as u8).map(room).collect(),
            more: slots.checked_rem(others).unwrap_or(0),
        }
    }

    /// Gives a member another slot, if it may hold one more.
    fn take(&mut self, place: u8) -> bool {
        let Some(room) = self.rooms.get_mut(usize::from(place)) else {
            return false;
        };
        if room.left > 0 {
            room.left -= 1;
            return true;
        }
        let may = room.may_have_more && self.more > 0;
        room.may_have_more &= !may;
        self.more -= usize::from(may);
        may
    }
}

/// The most members that may have uplink relief, since the others carry their part.
///
/// Nobody proves that its uplink is weak. A peer that claims so falsely saves no more than by only watching, and such peers
/// are limited just as tightly. If Byzantine peers take all the relief, members with weak uplinks are treated like the
/// others.
pub fn most_relieved(members: usize) -> usize {
    members / 8
}

/// The numbers of a cluster and of one of its epochs.
pub type EpochName = (u64, u64);

impl Cluster {
    /// The numbers of this cluster and its epoch.
    pub fn name(&self) -> EpochName {
        (self.id, self.epoch)
    }

    /// The short name of its term: see [`Network::term_tag`](super::genesis::Network::term_tag).
    pub fn term(&self) -> u64 {
        self.term
    }

    pub(crate) fn in_term(self, term: u64) -> Cluster {
        Cluster { term, ..self }
    }

    /// Deals the `n` slots of a cluster to its members by its beacon: every member holds one before any holds a second.
    pub fn deal(id: u64, epoch: u64, mut members: Vec<PeerId>, beacon: Hash, n: u8) -> Cluster {
        members.sort_unstable();
        members.dedup();
        members.truncate(MAX_SLOTS.into());
        let mut order: Vec<u8> = (0..members.len() as u8).collect();
        let mut random = generator(
            Domain::Slots,
            &[&beacon.0, &id.to_le_bytes(), &epoch.to_le_bytes()],
        );
        shuffle(&mut order, &mut random);
        let slots = order.iter().copied().cycle().take(n.into()).collect();
        Cluster {
            id,
            epoch,
            beacon,
            members,
            slots,
            relieved: Set64::EMPTY,
            term: 0,
        }
    }

    /// The same cluster in another epoch, with other members, some of them with weak uplinks. Members that stay keep
    /// their slots as far as all get their shares; the beacon deals the others.
    pub fn deal_again(
        &self,
        (id, epoch): EpochName,
        members: Vec<PeerId>,
        weak: &BTreeSet<PeerId>,
        beacon: Hash,
    ) -> Cluster {
        let n = self.slots.len();
        let mut next = Cluster::deal(id, epoch, members, beacon, n as u8);
        let places = (0..).zip(&next.members);
        let weak = places.filter(|(_, peer)| weak.contains(peer));
        let relieved = weak.take(most_relieved(next.members.len()));
        next.relieved = relieved.map(|(place, _)| place).collect();
        let mut share = Share::new(n, next.members.len(), next.relieved);
        let kept = (0..n as u8).map(|slot| next.place(self.holder(slot)));
        let kept = kept.map(|place| place.map(|place| place as u8));
        let kept: Vec<Option<u8>> = kept
            .map(|place| place.filter(|place| share.take(*place)))
            .collect();
        // The first round brings everybody to the minimum that all hold; later ones deal the rest.
        let dealt = next.slots.iter().copied().cycle().take(4 * n);
        let mut dealt = dealt.filter(|place| share.take(*place));
        let slots = kept
            .into_iter()
            .filter_map(|place| place.or_else(|| dealt.next()));
        next.slots = slots.collect();
        next
    }

    /// The cluster with these slots, if all members hold fair shares and not too many have uplink relief.
    pub fn with_slots(
        (id, epoch): EpochName,
        members: Vec<PeerId>,
        beacon: Hash,
        slots: &[u8],
        relieved: Set64,
    ) -> Option<Cluster> {
        let mut share = Share::new(slots.len(), members.len(), relieved);
        let is_fair = slots.iter().all(|place| share.take(*place));
        let are_few = usize::from(relieved.len()) <= most_relieved(members.len())
            && relieved
                .without(Set64::below(members.len() as u8))
                .is_empty();
        let is_sorted = members.is_sorted_by(|a, b| a < b);
        (is_fair && are_few && is_sorted && !slots.is_empty()).then(|| Cluster {
            id,
            epoch,
            beacon,
            members,
            slots: slots.to_vec(),
            relieved,
            term: 0,
        })
    }

    /// The places of members with uplink relief.
    pub fn relieved(&self) -> Set64 {
        self.relieved
    }

    /// The slots of members with uplink relief.
    pub fn relieved_slots(&self) -> SlotSet {
        let slots = (0..).zip(&self.slots);
        let relieved = slots.filter(|(_, place)| self.relieved.contains(**place));
        relieved.map(|(slot, _)| slot).collect()
    }

    /// For each slot, the place of its holder among the members.
    pub fn slots(&self) -> &[u8] {
        &self.slots
    }

    /// The members, in ascending order of their keys.
    pub fn members(&self) -> &[PeerId] {
        &self.members
    }

    /// The place of `peer` among the members.
    pub fn place(&self, peer: PeerId) -> Option<usize> {
        self.members.binary_search(&peer).ok()
    }

    /// The holder of `slot`.
    pub fn holder(&self, slot: u8) -> PeerId {
        self.members[usize::from(self.slots[usize::from(slot)])]
    }

    /// The slots that `peer` holds.
    pub fn slots_of(&self, peer: PeerId) -> SlotSet {
        let Some(place) = self.place(peer) else {
            return SlotSet::EMPTY;
        };
        (0..self.slots.len() as u8)
            .filter(|&slot| usize::from(self.slots[usize::from(slot)]) == place)
            .collect()
    }
}

/// How far shards are rotated over slots in a segment: below `n`.
///
/// Drawn by ChaCha12, seeded with BLAKE3 over the network's beacon, the stream's number and the segment's number (both
/// little-endian), by multiplication with rejection.
pub fn rotation(beacon: Hash, stream: StreamNumber, segment: SegmentNumber, n: u8) -> u8 {
    let mut random = generator(
        Domain::Rotation,
        &[&beacon.0, &stream.to_le_bytes(), &segment.to_le_bytes()],
    );
    below(&mut random, n.into()) as u8
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn peers(numbers: std::ops::Range<u8>) -> Vec<PeerId> {
        numbers.map(|number| PeerId([number; 32])).collect()
    }

    proptest! {
        #[test]
        fn members_that_stay_keep_slots_and_all_hold_their_shares(
            n in 1u8..=64, before in 1u8..=64, after in 1u8..=64, first in 0u8..64, weak: u64,
        ) {
            let (before, after) = (before.min(n), after.min(n));
            let beacon = |number: u8| Hash([number; 32]);
            let (before, after) = (peers(0..before), peers(first..first + after));
            let weak: BTreeSet<PeerId> =
                Set64(weak).iter().map(|number| PeerId([number; 32])).collect();
            let old = Cluster::deal(1, 4, before, beacon(1), n);
            let new = old.deal_again((1, 5), after.clone(), &weak, beacon(2));
            prop_assert_eq!(new.slots().len(), usize::from(n));
            let remade = Cluster::with_slots((1, 5), after.clone(), beacon(2), new.slots(), new.relieved());
            prop_assert_eq!(remade.as_ref(), Some(&new), "not fair");

            let each = usize::from(n) / after.len();
            let wished = after.iter().filter(|peer| weak.contains(peer)).count();
            let relieved = usize::from(new.relieved().len());
            prop_assert_eq!(relieved, wished.min(after.len() / 8));
            for (place, peer) in (0..).zip(after) {
                let (held, holds) = (old.slots_of(peer), new.slots_of(peer));
                let bounds = match new.relieved().contains(place) {
                    true => each.div_ceil(2)..=each.div_ceil(2),
                    false => each..=2 * each + 1,
                };
                prop_assert!(bounds.contains(&holds.len().into()), "{} holds {}", peer, holds.len());
                let kept = usize::from(held.intersection(holds).len());
                let least = usize::from(held.len()).min(*bounds.start());
                prop_assert!(kept >= least, "{} kept {} of {}", peer, kept, held.len());
            }
        }
    }

    #[test]
    fn slots_that_are_not_fair_are_refused() {
        let with = |members: u8, slots: &[u8], relieved| {
            let members = peers(0..members);
            Cluster::with_slots((1, 1), members, Hash::default(), slots, relieved).is_some()
        };
        assert!(with(3, &[0, 2, 1, 0], Set64::EMPTY));
        for slots in [&[0, 0, 1, 0][..], &[0, 1, 3, 2], &[0, 0, 1, 1], &[]] {
            assert!(!with(3, slots, Set64::EMPTY), "{slots:?}");
        }
        let with_eight = |held: [usize; 8], relieved| {
            let slots = (0..8).flat_map(|place| vec![place; held[usize::from(place)]]);
            with(8, &slots.collect::<Vec<u8>>(), relieved)
        };
        let one = Set64::one(2);
        assert!(with_eight([4, 4, 2, 4, 5, 5, 4, 4], one));
        assert!(!with_eight([4, 4, 2, 4, 5, 5, 4, 4], Set64::EMPTY));
        assert!(!with_eight([5, 4, 1, 4, 5, 5, 4, 4], one));
        // One of eight may be relieved.
        assert!(!with_eight(
            [4, 4, 2, 5, 5, 5, 2, 5],
            one.union(Set64::one(6))
        ));
    }

    #[test]
    fn rotation_follows_the_written_vectors() {
        let drawn: Vec<u8> = (0..8)
            .map(|segment| rotation(Hash([0; 32]), 0, segment, 32))
            .collect();
        assert_eq!(drawn, [10, 6, 29, 6, 16, 29, 16, 23]);
        let drawn: Vec<u8> = (0..8)
            .map(|segment| rotation(Hash([1; 32]), 3, segment, 24))
            .collect();
        assert_eq!(drawn, [11, 13, 13, 2, 0, 10, 2, 1]);
    }
}
