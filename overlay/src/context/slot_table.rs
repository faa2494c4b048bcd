//! The holders of an epoch's slots, as links. Every arriving shard is looked up here.

use crate::{
    base::{identity::PeerId, set::SlotSet},
    context::links::{LinkId, Links},
    network::{
        genesis::Publisher,
        view::{Epoch, StreamNumber, View},
    },
};
use std::sync::Arc;

/// Stands for "no link".
const NOBODY: u32 = u32::MAX;

/// An epoch with the links that lead to its slots.
pub(crate) struct SlotTable {
    pub epoch: Arc<Epoch>,
    /// The slots that this peer holds.
    pub mine: SlotSet,
    /// For each slot of this peer's cluster, the link to its holder; [`NOBODY`] for own slots. Small, because every
    /// arriving shard is looked up here.
    holders: Vec<u32>,
    /// For each link, the slots of this peer's cluster that it holds.
    held: Vec<SlotSet>,
    /// Links to the other members and to the cluster's guests, which receive like members but hold no slots.
    pub cluster_members: Vec<LinkId>,
    /// Links to guests alone.
    pub guests: Vec<LinkId>,
    /// For each own slot, the links to its holders in neighbouring clusters.
    pub across: Vec<Vec<LinkId>>,
    /// Links to all holders of own slots in neighbouring clusters, each once.
    pub outward: Vec<LinkId>,
    /// For each stream, the slots of this peer's cluster that its source holds.
    of_sources: Vec<SlotSet>,
}

impl SlotTable {
    /// Whether the cluster has so few members that a viewer can hardly do without any of them.
    pub fn is_small(&self) -> bool {
        self.cluster_members.len() <= 4
    }

    pub fn new(
        epoch: &Arc<Epoch>,
        me: PeerId,
        view: &View,
        links: &Links,
        guests: &[PeerId],
    ) -> SlotTable {
        let n = view.parameters.n;
        let own = &epoch.own;
        // A peer with a place in a neighbouring cluster is served there.
        let served =
            |guest: &&PeerId| own.place(me).is_some() && epoch.cluster_of(**guest).is_none();
        let guests = guests.iter().filter(served);
        let guests: Vec<LinkId> = guests.filter_map(|&guest| links.find(guest)).collect();
        let mine = epoch.own.slots_of(me);
        let slots = |publisher: &Publisher| epoch.own.slots_of(publisher.stream);
        let holder = |slot| links.find(epoch.own.holder(slot));
        let (mut holders, mut held) = (vec![NOBODY; n.into()], vec![SlotSet::EMPTY; links.len()]);
        for (slot, link) in (0..n).filter_map(|slot| Some((slot, holder(slot)?))) {
            holders[usize::from(slot)] = link as u32;
            held[link].insert(slot);
        }
        let across: Vec<Vec<LinkId>> = (0..n)
            .map(|slot| match mine.contains(slot) {
                true => epoch
                    .neighbours
                    .iter()
                    .filter_map(|next| links.find(next.holder(slot)))
                    .collect(),
                false => Vec::new(),
            })
            .collect();
        let mut outward: Vec<LinkId> = across.iter().flatten().copied().collect();
        outward.sort_unstable();
        outward.dedup();
        let members = own.members().iter();
        let members = members.filter_map(|&peer| links.find(peer));
        let cluster_members = members.chain(guests.iter().copied()).collect();
        SlotTable {
            epoch: epoch.clone(),
            mine,
            holders,
            held,
            cluster_members,
            guests,
            across,
            outward,
            of_sources: view.publishers.iter().map(slots).collect(),
        }
    }

    /// Whether `peer` is a member of this peer's cluster.
    pub fn is_member(&self, peer: PeerId) -> bool {
        self.epoch.own.place(peer).is_some()
    }

    /// The slots of this peer's cluster that the source of a stream holds.
    pub fn slots_of_source(&self, stream: StreamNumber) -> SlotSet {
        let slots = self.of_sources.get(usize::from(stream));
        slots.copied().unwrap_or_default()
    }

    /// The link to the holder of a slot of this peer's cluster; `None` for its own slots.
    pub fn holder(&self, slot: u8) -> Option<LinkId> {
        let link = *self.holders.get(usize::from(slot))?;
        (link != NOBODY).then_some(link as LinkId)
    }

    /// A slot of this peer's cluster that a link holds.
    pub fn slot_held_by(&self, link: LinkId) -> Option<u8> {
        self.slots_of(link).iter().next()
    }

    /// Whether a slot reaches the same neighbours as in another table.
    pub fn reaches_across_as(&self, other: &SlotTable, slot: u8) -> bool {
        self.mine.contains(slot) == other.mine.contains(slot)
            && self.across[usize::from(slot)] == other.across[usize::from(slot)]
    }

    /// The slots of this peer's cluster that a link holds.
    pub fn slots_of(&self, link: LinkId) -> SlotSet {
        self.held.get(link).copied().unwrap_or_default()
    }

    /// Whether `from` relays `slot` to this peer: as its holder in the same cluster, or as its holder in a
    /// neighbouring one when the slot is an own slot too.
    pub fn relays(&self, from: LinkId, slot: u8) -> bool {
        self.holder(slot) == Some(from)
            || self.mine.contains(slot) && self.across[usize::from(slot)].contains(&from)
    }
}
