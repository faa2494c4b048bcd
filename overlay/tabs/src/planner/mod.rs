//! A node's part: it pairs its tabs, passes their WebRTC signalling on, and says which shards it has to send itself.
//!
//! * **stripes from the node**: a tab gets every stripe from the node for which it has not confirmed a relay.
//! * **repair**: a tab gets the shards that it requests, each once.
//! * **signalling**: only between the tabs of a pair, until that is confirmed.
//! * **timeout**: a pair is not confirmed within [`CONFIRM_TIMEOUT`], or twice that if its receiver is busy → close it.
//! * **excuse**: a relay is late while the node's uplink is scarce, or times out while that is congested → it is not blamed.
//!   Nor is it for a receiver whose own processor is busy.
//!
//! `pairing` chooses the pairs, `hops` bounds their depth, and `record` keeps what tabs say of each other.

mod hops;
mod pairing;
mod record;
#[cfg(test)]
mod tests;

use crate::{
    message::{MAX_RECEIVERS, PairId, Reason, Role, ToNode, ToTab},
    stream::{MAX_STRIPES, Stream},
};
use bytes::Bytes;
use hamlet_overlay::base::{
    bucket::Bucket,
    digest::SegmentNumber,
    set::ShardSet,
    time::{Duration, Time},
};
use record::Record;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// How often [`Planner::plan`] is to be called.
pub const PLAN_EVERY: Duration = Duration::from_millis(250);
/// How long a pair has to connect and deliver.
pub const CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);
/// While the uplink is scarce it has twice the usual time, and this at least.
const SHORTEST_TIMEOUT: Duration = Duration::from_millis(2500);
/// The least share of a stream that a node plans for a tab, which leaves upload for repairs.
pub const LEAST_SHARE: f64 = 0.1;
/// How many messages a tab may send in a second, and at once.
const MESSAGES_PER_S: u64 = 100;
const MESSAGES_AT_ONCE: u64 = 600;
/// The most signalling messages from each tab of a pair: its SDP and its ICE candidates.
const SIGNALS: u8 = 24;
/// A tab may request shards of this many of its last segments.
pub const REPAIRABLE: usize = 32;

/// The driver's number for a tab. It is never used again.
pub type TabId = u64;

/// What a planner wants.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Output {
    /// Send this to a tab.
    Send(TabId, Bytes),
    /// Send it these shards of an earlier segment.
    Repair(TabId, SegmentNumber, ShardSet),
}

impl Output {
    /// The tab that it is for.
    pub fn tab(&self) -> TabId {
        let (Output::Send(tab, _) | Output::Repair(tab, ..)) = self;
        *tab
    }
}

/// Why a tab has to be disconnected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Violation {
    /// It sent something that no tab sends.
    #[error("a message is malformed")]
    Malformed,
    /// It sends too much.
    #[error("too many messages")]
    TooManyMessages,
}

/// The state of an uplink that has a known limit.
#[derive(Clone, Copy)]
pub(crate) struct Scarcity {
    /// How many whole streams it carries.
    pub streams: usize,
    /// How many more roots the node feeds; negative if there are too many.
    pub spare_copies: isize,
    pub is_congested: bool,
}

/// What the hub knows of a tab.
#[derive(Clone, Copy, Default)]
pub(crate) struct Standing {
    /// Whether the node sends it only the stripes that it relays.
    pub waits: bool,
    /// Whether it forwards shards that come from other tabs.
    pub forwards_relayed: bool,
    /// Whether its processor is busy.
    pub is_busy: bool,
}

struct Pair {
    relay: TabId,
    receiver: TabId,
    stripe: u8,
    since: Time,
    is_confirmed: bool,
    /// How many signalling messages relay and receiver have sent.
    signals: [u8; 2],
}

struct Tab {
    standing: Standing,
    capacity: Option<u8>,
    /// The pair in which it receives each stripe, and those in which it relays.
    receives: [Option<PairId>; MAX_STRIPES as usize],
    relays: BTreeSet<PairId>,
    /// What these pairs add up to, since every plan asks it of every tab: the shards for which it has confirmed a relay,
    /// its receivers of each stripe, and how many of these have confirmed it.
    from_peers: ShardSet,
    receivers: [u8; MAX_STRIPES as usize],
    confirmed: usize,
    /// The shards that it was sent of its last segments.
    sent: BTreeMap<SegmentNumber, ShardSet>,
    messages: Bucket,
    record: Record,
}

impl Tab {
    fn relayed_stripes(&self) -> impl Iterator<Item = u8> {
        (0..MAX_STRIPES).filter(|stripe| self.receivers[usize::from(*stripe)] > 0)
    }
}

/// The tabs that watch by one link at a node.
#[non_exhaustive]
pub struct Planner {
    stream: Stream,
    tabs: BTreeMap<TabId, Tab>,
    pairs: BTreeMap<PairId, Pair>,
    next_pair: PairId,
    scarcity: Option<Scarcity>,
    /// How long pairs have lately taken until they were confirmed.
    setup: Duration,
    /// When a relay may next be relieved.
    relieve_at: Time,
    /// When a segment was last sent: without any, no pair can be confirmed.
    sent_at: Option<Time>,
    outputs: VecDeque<Output>,
}

impl Planner {
    /// The planner of a stream.
    pub fn new(stream: Stream) -> Planner {
        Planner {
            stream,
            tabs: BTreeMap::new(),
            pairs: BTreeMap::new(),
            next_pair: 0,
            scarcity: None,
            setup: CONFIRM_TIMEOUT / 2,
            relieve_at: Time::ZERO,
            sent_at: None,
            outputs: VecDeque::new(),
        }
    }

    /// The next thing that it wants.
    pub fn poll(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// A tab has connected.
    pub fn join(&mut self, id: TabId) {
        let tab = Tab {
            standing: Standing::default(),
            capacity: None,
            receives: Default::default(),
            relays: BTreeSet::new(),
            from_peers: ShardSet::EMPTY,
            receivers: Default::default(),
            confirmed: 0,
            sent: BTreeMap::new(),
            messages: Bucket::new(MESSAGES_PER_S, MESSAGES_AT_ONCE),
            record: Record::new(),
        };
        self.tabs.insert(id, tab);
        self.send(id, ToTab::Welcome(self.stream));
    }

    /// A tab has disconnected.
    pub fn leave(&mut self, id: TabId) {
        if let Some(tab) = self.tabs.remove(&id) {
            for pair in tab.receives.into_iter().flatten().chain(tab.relays) {
                self.close(pair);
            }
            for other in self.tabs.values_mut() {
                other.record.forget(id);
            }
        }
    }

    /// A tab is sent the header of its next segment. Returns the shards to send with it.
    pub fn next_segment(&mut self, now: Time, id: TabId, segment: SegmentNumber) -> ShardSet {
        let shards = self.shards_from_node(id);
        if let Some(tab) = self.tabs.get_mut(&id) {
            tab.sent.insert(segment, shards);
            if tab.sent.len() > REPAIRABLE {
                tab.sent.pop_first();
            }
        }
        self.sent_at = Some(now);
        shards
    }

    /// The shards of each segment that a tab gets from the node.
    fn shards_from_node(&self, id: TabId) -> ShardSet {
        self.stream.data_shards().without(
            self.tabs
                .get(&id)
                .map_or(ShardSet::EMPTY, |it| it.from_peers),
        )
    }

    /// The share of the stream that a tab gets from the node, without repairs.
    pub fn share_from_node(&self, id: TabId) -> f64 {
        self.share_of(self.shards_from_node(id))
    }

    pub(crate) fn share_of(&self, shards: ShardSet) -> f64 {
        f64::from(shards.len()) / f64::from(self.stream.k)
    }

    /// The shards that a tab gets from the node and relays.
    pub(crate) fn first_copies(&self, id: TabId) -> ShardSet {
        self.relayed_by(id).intersection(self.shards_from_node(id))
    }

    pub(crate) fn relayed_by(&self, id: TabId) -> ShardSet {
        let stripes = self
            .tabs
            .get(&id)
            .into_iter()
            .flat_map(Tab::relayed_stripes);
        let relayed = stripes.map(|stripe| self.stream.shards_of(stripe));
        relayed.fold(ShardSet::EMPTY, ShardSet::union)
    }

    pub(crate) fn set_standing(&mut self, id: TabId, standing: Standing) {
        self.tabs.entry(id).and_modify(|it| it.standing = standing);
    }

    /// How many tabs relay.
    pub fn relays(&self) -> usize {
        self.tabs.values().filter(|it| it.confirmed > 0).count()
    }

    /// Takes a message from a tab.
    ///
    /// # Errors
    /// If the tab has to be disconnected.
    pub fn receive(&mut self, now: Time, from: TabId, bytes: &[u8]) -> Result<(), Violation> {
        let Some(tab) = self.tabs.get_mut(&from) else {
            return Ok(());
        };
        if !tab.messages.take(1, now) {
            return Err(Violation::TooManyMessages);
        }
        match ToNode::decode(bytes).map_err(|_| Violation::Malformed)? {
            ToNode::Capacity(capacity) => {
                tab.capacity = capacity.map(|most| most.min(MAX_RECEIVERS));
            }
            ToNode::Probe(sent_ms) => self.send(from, ToTab::Echo(sent_ms, now.as_micros() / 1000)),
            ToNode::Want(segment, wanted) => {
                if let Some(sent) = tab.sent.get_mut(&segment) {
                    let shards = wanted.intersection(self.stream.data_shards());
                    let shards = shards.without(*sent);
                    *sent = sent.union(shards);
                    let repair = Output::Repair(from, segment, shards);
                    self.outputs.extend((!shards.is_empty()).then_some(repair));
                }
            }
            ToNode::Confirm(id) => {
                if let Some(pair) = self
                    .pairs
                    .get_mut(&id)
                    .filter(|it| it.receiver == from && !it.is_confirmed)
                {
                    self.setup = (self.setup * 15 + now.since(pair.since)) / 16;
                    pair.is_confirmed = true;
                    tab.from_peers = tab.from_peers.union(self.stream.shards_of(pair.stripe));
                    self.tabs
                        .entry(pair.relay)
                        .and_modify(|it| it.confirmed += 1);
                }
            }
            ToNode::Close(id, reason) => self.on_close(now, from, id, reason),
            ToNode::Signal(id, text) => self.on_signal(from, id, text),
        }
        Ok(())
    }

    /// Closes pairs that have timed out, and makes new ones.
    pub fn plan(&mut self, now: Time) {
        self.plan_within(now, None);
    }

    pub(crate) fn plan_within(&mut self, now: Time, scarcity: Option<Scarcity>) {
        self.scarcity = scarcity;
        let is_live = self
            .sent_at
            .is_some_and(|at| now < at + CONFIRM_TIMEOUT / 2);
        let timeout = match scarcity {
            Some(_) => (self.setup * 2).clamp(SHORTEST_TIMEOUT, CONFIRM_TIMEOUT),
            None => CONFIRM_TIMEOUT,
        };
        let is_over = |pair: &Pair| {
            !pair.is_confirmed
                && pair.since + timeout * (1 + u32::from(self.is_busy(pair.receiver))) <= now
        };
        let over = self.pairs.iter().filter(|(_, pair)| is_over(pair));
        for id in over.map(|(id, _)| *id).collect::<Vec<_>>() {
            match is_live {
                true => self.fail(now, id, Reason::Unreachable),
                false => drop(self.close(id)),
            }
        }
        if is_live {
            self.pair_all(now);
        }
    }

    fn is_busy(&self, id: TabId) -> bool {
        self.tabs.get(&id).is_some_and(|it| it.standing.is_busy)
    }

    fn send(&mut self, to: TabId, message: ToTab) {
        self.outputs.push_back(Output::Send(to, message.encode()));
    }

    fn on_signal(&mut self, from: TabId, id: PairId, text: String) {
        let Some(pair) = self.pairs.get_mut(&id).filter(|it| !it.is_confirmed) else {
            return;
        };
        let both = [pair.relay, pair.receiver];
        let side = both.iter().position(|tab| *tab == from);
        if let Some(side) = side.filter(|side| pair.signals[*side] < SIGNALS) {
            pair.signals[side] += 1;
            self.send(both[1 - side], ToTab::Signal(id, text));
        }
    }

    fn on_close(&mut self, now: Time, from: TabId, id: PairId, reason: Reason) {
        let is_its = |pair: &&Pair| from == pair.relay || from == pair.receiver;
        let Some(pair) = self.pairs.get(&id).filter(is_its) else {
            return;
        };
        // The data channel of a pair that one tab has closed breaks at the other.
        let has_broken = pair.is_confirmed && reason == Reason::Unreachable;
        if reason == Reason::Declined || has_broken {
            self.close(id);
        } else {
            let blames_relay = from == pair.receiver;
            self.fail(
                now,
                id,
                if blames_relay {
                    reason
                } else {
                    Reason::Unreachable
                },
            );
        }
    }

    /// Closes a pair that has failed, and suspends its relay if most of its receivers say so.
    fn fail(&mut self, now: Time, id: PairId, reason: Reason) {
        let Some(Pair {
            relay, receiver, ..
        }) = self.close(id)
        else {
            return;
        };
        let excuses = |it: Scarcity| {
            reason == Reason::Late || (reason == Reason::Unreachable && it.is_congested)
        };
        let is_excused = self.scarcity.is_some_and(excuses)
            || reason != Reason::Invalid && self.is_busy(receiver);
        let (reason, tabs) = (
            if is_excused { Reason::Late } else { reason },
            self.tabs.len(),
        );
        self.tabs
            .entry(receiver)
            .and_modify(|it| it.record.avoid(now, relay, reason, tabs));
        if is_excused {
            return;
        }
        let content = self.tabs.get(&relay).map_or(0, |it| it.confirmed);
        let complainer = self.tabs.get_mut(&receiver);
        let counts = complainer.is_some_and(|it| it.record.complain(now));
        let Some(tab) = self.tabs.get_mut(&relay) else {
            return;
        };
        if reason == Reason::Unreachable {
            tab.record.avoid(now, receiver, reason, tabs);
        }
        if counts && tab.record.accuse(now, receiver, reason, content) {
            for id in tab.relays.clone() {
                self.close(id);
            }
        }
    }

    fn open(&mut self, now: Time, relay: TabId, receiver: TabId, stripe: u8) {
        let id = self.next_pair;
        self.next_pair = id.wrapping_add(1);
        let pair = Pair {
            relay,
            receiver,
            stripe,
            since: now,
            is_confirmed: false,
            signals: [0; 2],
        };
        self.pairs.insert(id, pair);
        if let Some(tab) = self.tabs.get_mut(&relay) {
            tab.relays.insert(id);
            tab.receivers[usize::from(stripe)] += 1;
        }
        if let Some(tab) = self.tabs.get_mut(&receiver) {
            tab.receives[usize::from(stripe)] = Some(id);
        }
        self.send(receiver, ToTab::Pair(id, Role::Receiver, stripe));
        self.send(relay, ToTab::Pair(id, Role::Relay, stripe));
    }

    fn close(&mut self, id: PairId) -> Option<Pair> {
        let pair = self.pairs.remove(&id)?;
        if let Some(tab) = self.tabs.get_mut(&pair.relay) {
            tab.relays.remove(&id);
            tab.receivers[usize::from(pair.stripe)] -= 1;
            tab.confirmed -= usize::from(pair.is_confirmed);
            self.send(pair.relay, ToTab::Close(id));
        }
        if let Some(tab) = self.tabs.get_mut(&pair.receiver) {
            tab.receives[usize::from(pair.stripe)] = None;
            tab.from_peers = tab.from_peers.without(self.stream.shards_of(pair.stripe));
            self.send(pair.receiver, ToTab::Close(id));
        }
        Some(pair)
    }
}
