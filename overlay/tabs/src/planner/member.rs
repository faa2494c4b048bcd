//! What a planner knows of one tab.

use super::{TabId, record::Record};
use crate::{
    message::PairId,
    stream::{MAX_TREES, Stream},
};
use hamlet_overlay::base::{
    bucket::Bucket,
    digest::SegmentNumber,
    set::{Set64, ShardSet},
    time::Time,
};
use std::collections::{BTreeSet, VecDeque};

/// How many messages a tab may send in a second, and at once.
const MESSAGES_PER_S: u64 = 100;
const MESSAGES_AT_ONCE: u64 = 600;
/// The strength of a relay that has not delivered yet.
const UNPROVEN: usize = 2;

/// What the hub knows of a tab.
#[derive(Clone, Copy, Default)]
pub(crate) struct Standing {
    /// Whether the node sends it only the stripes of which it is a root.
    pub waits: bool,
    /// Whether its processor is busy.
    pub is_busy: bool,
    /// Whether it is the streamer's. The node feeds it for free, and it would relay over the node's uplink, so it gets no pairs.
    pub is_own: bool,
    /// Stands for its public address.
    pub address: Option<u64>,
}

/// A tab's place in the tree of one stripe.
#[derive(Clone, Copy, Default)]
pub(super) struct Place {
    /// Whether the node feeds it, so that it relays.
    pub is_root: bool,
    /// The confirmed pair in which it receives, and the one that is to replace that; each with its relay.
    pub parent: Option<(PairId, TabId)>,
    pub pending: Option<(PairId, TabId)>,
    /// 1 for a root; `None` unless confirmed pairs lead to it from one.
    pub depth: Option<u8>,
    /// Its receivers, confirmed or not.
    pub receivers: u8,
    /// Since when it has been looking for a relay.
    pub seeks_since: Option<Time>,
}

impl Place {
    pub fn is_fed(&self) -> bool {
        self.is_root || self.parent.is_some()
    }

    pub fn is_taken(&self) -> bool {
        self.is_fed() || self.pending.is_some()
    }
}

pub(super) struct Member {
    pub standing: Standing,
    pub capacity: Option<u8>,
    pub places: [Place; MAX_TREES],
    /// The stripe that it relays by preference, so that it is a leaf in the other trees.
    pub home: Option<u8>,
    /// The pairs in which it relays, and how many of them are confirmed.
    pub relays: BTreeSet<PairId>,
    pub confirmed: usize,
    pub has_delivered: bool,
    /// Whether the audience has the upload for it.
    pub is_supplied: bool,
    /// Equal among tabs at one address that have been seen to reach each other.
    pub subnet: TabId,
    /// The subnet of each pair that has failed with another tab at its address.
    pub failed_probes: Vec<TabId>,
    /// The shards that it was sent of its last segments.
    pub sent: VecDeque<(SegmentNumber, ShardSet)>,
    pub messages: Bucket,
    pub record: Record,
}

impl Member {
    pub fn new(id: TabId) -> Member {
        Member {
            standing: Standing::default(),
            capacity: None,
            places: Default::default(),
            home: None,
            relays: BTreeSet::new(),
            confirmed: 0,
            has_delivered: false,
            is_supplied: true,
            subnet: id,
            failed_probes: Vec::new(),
            sent: VecDeque::new(),
            messages: Bucket::new(MESSAGES_PER_S, MESSAGES_AT_ONCE),
            record: Record::new(),
        }
    }

    pub fn place(&self, stripe: u8) -> &Place {
        &self.places[usize::from(stripe)]
    }

    pub fn place_mut(&mut self, stripe: u8) -> &mut Place {
        &mut self.places[usize::from(stripe)]
    }

    /// The stripes in whose trees its place is like this.
    pub fn stripes(&self, is_so: impl Fn(&Place) -> bool) -> Set64 {
        (0..)
            .zip(&self.places)
            .filter(|(_, it)| is_so(it))
            .map(|(stripe, _)| stripe)
            .collect()
    }

    pub fn usable_capacity(&self, now: Time) -> usize {
        let may_relay = !self.standing.is_own && !self.record.is_suspended(now);
        self.capacity.filter(|_| may_relay).map_or(0, usize::from)
    }

    /// How many receivers it is good for in a tree. The strongest belong at the top.
    pub fn strength(&self, now: Time, stripe: u8) -> usize {
        let (capacity, receivers) = (
            self.usable_capacity(now),
            self.place(stripe).receivers.into(),
        );
        match (self.home == Some(stripe), self.has_delivered) {
            (true, true) => capacity,
            (true, false) => capacity.min(UNPROVEN),
            (false, _) => receivers,
        }
    }

    /// The stripes that the node has to send it: those of which it is a root, and as many more as decoding takes.
    pub fn stripes_from_node(&self, stream: &Stream) -> Set64 {
        let fed = self.stripes(Place::is_fed);
        let missing = Set64::below(stream.stripes()).without(fed);
        let stand_ins = missing.lowest(stream.stripes().saturating_sub(fed.len()));
        self.stripes(|it| it.is_root).union(stand_ins)
    }
}
