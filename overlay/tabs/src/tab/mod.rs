//! A tab.
//!
//! * **verification**: a header needs the signature of the source that the link names, a shard its Merkle path, a payload
//!   its hash. A node or relay that sends anything else is dropped.
//! * **forwarding**: a new shard goes at once to the receivers of its stripe.
//! * **confirmation**: a relay has delivered its stripe of a segment in time → tell the node, which then stops sending it.
//! * **repair**: shards are missing at their deadline, at most [`REPAIR_AFTER`] after their header, or their relay is gone →
//!   request them from the node. Deadlines are also checked at every message, since browsers throttle the timers of hidden tabs.
//! * **late relay**: a confirmed relay misses three segments in a row → close the pair. One that still delivers, only late,
//!   may miss forty: a busy processor makes all pairs late at once, and connecting anew would keep it busy.
//! * **back-off**: the uplink's queue grows → close the newest third of the pairs that it relays.

mod timeout;
mod uplink;
mod window;

pub(crate) use window::SKIP_AFTER;

use crate::{
    message::{MAX_TO_NODE_BYTES, PairId, Reason, Role, Shard, ToNode, ToTab},
    stream::{Fingerprint, MAX_STRIPES, Stream},
};
use bytes::Bytes;
use hamlet_overlay::{
    base::{
        bucket::Bucket,
        digest::SegmentNumber,
        identity::Verifier,
        set::ShardSet,
        time::{Duration, Time},
    },
    io::Segment,
};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};
use timeout::Timeout;
use uplink::Uplink;
use window::{Invalid, Window};

/// The latest after its header that a segment's missing shards are requested: just under three segments of the usual length.
pub const REPAIR_AFTER: Duration = Duration::from_millis(700);
/// A relay is dropped after this many misses in a row, and after that many if it still delivers.
const MISSES: u8 = 3;
const LATE_MISSES: u8 = 40;
/// The most shards of one relay that wait for their headers.
const EARLY_SHARDS: usize = 16;
/// How many shards a relay may send in a second, and at once. The most that it owes are 8 of each segment of 50 ms.
const SHARDS_PER_S: u64 = 200;

/// What a viewer allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Mode {
    /// No connection with other tabs, so these never learn its address.
    ServerOnly,
    /// It receives from other tabs.
    Receive,
    /// It also relays to them.
    Relay,
}

/// What happens to a tab.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Input {
    /// It has a new connection with a node, instead of the one before, and plays from where that begins.
    Connected,
    /// A message from the node.
    FromNode(Bytes),
    /// A message from the other tab of a pair.
    FromPeer(PairId, Bytes),
    /// WebRTC signalling for the other tab of a pair.
    Signal(PairId, String),
    /// The data channel of a pair has opened.
    Opened(PairId),
    /// It has failed or closed.
    Closed(PairId),
    /// Its send buffer is full.
    Congested(PairId),
    /// The viewer's choice.
    Mode(Mode),
    /// The time that [`Tab::wake_at`] named has come.
    Wake,
}

/// What a tab wants.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Output {
    /// Send this to the node.
    ToNode(Bytes),
    /// Send this shard to the other tab of a pair.
    ToPeer(PairId, Bytes),
    /// Open a data channel.
    Open(PairId, Role),
    /// WebRTC signalling from the other tab of a pair.
    Signal(PairId, String),
    /// Close a data channel.
    Close(PairId),
    /// The next verified segment.
    Play(Segment),
    /// The node has sent something that the source has not signed, and is not heard any more. Connect to another.
    InvalidNode,
}

/// What a tab has got and given.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counts {
    /// The bytes of verified shards that the node has sent.
    pub from_node_bytes: u64,
    /// Those that other tabs have sent before the node.
    pub from_peers_bytes: u64,
    /// The bytes that it has sent to other tabs.
    pub given_bytes: u64,
    /// The relays that deliver now.
    pub relays: u8,
    /// The receivers that it has now.
    pub receivers: u8,
    /// The tabs and nodes that it has dropped for invalid messages.
    pub invalid_senders: u64,
}

struct Pair {
    role: Role,
    stripe: u8,
    is_open: bool,
    /// The rest is a receiver's.
    is_confirmed: bool,
    misses: u8,
    /// The shards that the relay has sent of segments that can still be played, and when it last completed its stripe of one.
    delivered: BTreeMap<SegmentNumber, ShardSet>,
    delivered_at: Time,
    early: VecDeque<(Shard, Bytes)>,
    allowance: Bucket,
}

/// The state of a tab.
#[non_exhaustive]
pub struct Tab {
    fingerprint: Fingerprint,
    verifier: Arc<dyn Verifier>,
    mode: Mode,
    /// Whether its node is heard, and the stream once that has described it.
    hears_node: bool,
    stream: Option<Stream>,
    window: Window,
    pairs: BTreeMap<PairId, Pair>,
    timeout: Timeout,
    uplink: Uplink,
    /// The capacity that the node was told.
    told: Option<u8>,
    counts: Counts,
    outputs: VecDeque<Output>,
}

impl Tab {
    /// A tab for the stream that a link names.
    pub fn new(fingerprint: Fingerprint, verifier: Arc<dyn Verifier>, mode: Mode) -> Tab {
        Tab {
            fingerprint,
            verifier,
            mode,
            hears_node: false,
            stream: None,
            window: Window::default(),
            pairs: BTreeMap::new(),
            timeout: Timeout::default(),
            uplink: Uplink::new(),
            told: None,
            counts: Counts::default(),
            outputs: VecDeque::new(),
        }
    }

    /// Takes an input.
    pub fn handle(&mut self, now: Time, input: Input) {
        match input {
            Input::Connected => {
                self.leave_node();
                self.hears_node = true;
            }
            Input::FromNode(bytes) => {
                if self.hears_node && self.on_node(now, bytes).is_err() {
                    self.drop_node();
                }
            }
            Input::FromPeer(id, bytes) => {
                let taken = self.on_peer(now, id, bytes);
                self.close_if_invalid(id, taken);
            }
            Input::Signal(id, text) if self.pairs.contains_key(&id) => {
                let signal = ToNode::Signal(id, text).encode();
                match signal.len() <= MAX_TO_NODE_BYTES {
                    true => self.outputs.push_back(Output::ToNode(signal)),
                    false => self.close(id, Reason::Unreachable),
                }
            }
            Input::Opened(id) => drop(self.pairs.entry(id).and_modify(|it| it.is_open = true)),
            Input::Closed(id) => self.close(id, Reason::Unreachable),
            Input::Congested(id) => {
                self.uplink.back_off(now, self.receivers());
                self.close(id, Reason::Declined);
            }
            Input::Mode(mode) => self.mode = mode,
            Input::Signal(..) | Input::Wake => {}
        }
        if let Some(stream) = self.stream {
            self.repair(now, &stream);
            self.keep_within_capacity();
            if self.play(now, &stream).is_err() {
                self.drop_node();
            }
        }
    }

    /// The next thing that it wants.
    pub fn poll(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// When it next needs [`Input::Wake`], if nothing else happens before.
    pub fn wake_at(&mut self) -> Option<Time> {
        let (_, oldest) = self.window.awaited().next()?;
        Some(oldest.since + self.timeout.get())
    }

    /// What it has got and given.
    pub fn counts(&self) -> Counts {
        Counts {
            relays: self.pairs.values().filter(|it| it.is_confirmed).count() as u8,
            receivers: self.receivers(),
            ..self.counts
        }
    }

    fn receivers(&self) -> u8 {
        let open = self.pairs.values().filter(|it| it.is_open);
        open.filter(|it| it.role == Role::Relay).count() as u8
    }

    /// Whether it relays a stripe that it gets from another tab.
    fn is_second_hop(&self) -> bool {
        let relays = |stripe| {
            self.pairs
                .values()
                .any(|it| it.role == Role::Relay && it.stripe == stripe)
        };
        self.pairs
            .values()
            .any(|it| it.is_confirmed && relays(it.stripe))
    }

    fn tell(&mut self, message: ToNode) {
        self.outputs.push_back(Output::ToNode(message.encode()));
    }

    /// Pairs end with the node that made them.
    fn leave_node(&mut self) {
        let pairs = std::mem::take(&mut self.pairs);
        self.outputs.extend(pairs.into_keys().map(Output::Close));
        (self.hears_node, self.stream, self.told) = (false, None, None);
        self.window = Window::default();
        self.uplink.forget_delays();
    }

    fn drop_node(&mut self) {
        self.leave_node();
        self.counts.invalid_senders += 1;
        self.outputs.push_back(Output::InvalidNode);
    }

    fn on_node(&mut self, now: Time, bytes: Bytes) -> Result<(), Invalid> {
        let message = ToTab::decode(&bytes).map_err(|_| Invalid)?;
        let stream = match (self.stream, &message) {
            (Some(stream), _) => stream,
            (None, ToTab::Welcome(stream))
                if stream.fingerprint() == self.fingerprint && stream.has_valid_code() =>
            {
                *self.stream.insert(*stream)
            }
            (None, _) => return Err(Invalid),
        };
        match message {
            ToTab::Welcome(_) => {}
            ToTab::Header(claim) => {
                if !claim.verify(stream.source, stream.domain(), &*self.verifier) {
                    return Err(Invalid);
                }
                self.window.begin(now, claim);
                self.timeout.decay();
                self.tell(ToNode::Probe(now.as_micros() / 1000));
                self.take_early_shards(now, &stream);
            }
            ToTab::Shard(shard) => {
                if let Some(is_new) = self.window.add(&stream, &shard)? {
                    self.counts.from_node_bytes += shard.bytes.len() as u64;
                    if is_new {
                        self.forward(stream.stripe_of(shard.number), &bytes);
                    }
                }
            }
            ToTab::Echo(sent_ms, came_ms) => {
                let delay_ms = came_ms.wrapping_sub(sent_ms) as i64;
                self.uplink
                    .measure(now, delay_ms, self.receivers(), self.is_second_hop());
            }
            ToTab::Pair(id, role, stripe) => self.open(id, role, stripe),
            ToTab::Close(id) => drop(self.remove(id)),
            ToTab::Signal(id, text) if self.pairs.contains_key(&id) => {
                self.outputs.push_back(Output::Signal(id, text));
            }
            ToTab::Signal(..) => {}
            ToTab::Resume => self.window.give_up(),
        }
        Ok(())
    }

    /// How many receivers it takes; `None` if it connects with nobody.
    fn capacity(&self) -> Option<u8> {
        match self.mode {
            Mode::ServerOnly => None,
            Mode::Receive => Some(0),
            Mode::Relay => Some(self.uplink.capacity()),
        }
    }

    /// The pairs in which it has this role, the oldest first, and how many it may have.
    fn pairs_as(&self, role: Role) -> (Vec<PairId>, usize) {
        let most = match role {
            Role::Relay => self.capacity(),
            Role::Receiver => self.capacity().map(|_| MAX_STRIPES),
        };
        let pairs = self.pairs.iter().filter(|(_, it)| it.role == role);
        (pairs.map(|(id, _)| *id).collect(), most.unwrap_or(0).into())
    }

    fn open(&mut self, id: PairId, role: Role, stripe: u8) {
        let (pairs, most) = self.pairs_as(role);
        if pairs.len() >= most || self.pairs.contains_key(&id) {
            return self.tell(ToNode::Close(id, Reason::Declined));
        }
        let pair = Pair {
            role,
            stripe,
            is_open: false,
            is_confirmed: false,
            misses: 0,
            delivered: BTreeMap::new(),
            delivered_at: Time::ZERO,
            early: VecDeque::new(),
            allowance: Bucket::new(SHARDS_PER_S, SHARDS_PER_S),
        };
        self.pairs.insert(id, pair);
        self.outputs.push_back(Output::Open(id, role));
    }

    fn close(&mut self, id: PairId, reason: Reason) {
        if self.remove(id) {
            self.tell(ToNode::Close(id, reason));
        }
    }

    /// Ends a pair, and requests what its relay still owed. Returns whether it was there.
    fn remove(&mut self, id: PairId) -> bool {
        let Some((stream, pair)) = self.stream.zip(self.pairs.remove(&id)) else {
            return false;
        };
        self.outputs.push_back(Output::Close(id));
        for (number, segment) in self.window.awaited().filter(|_| pair.is_confirmed) {
            let owed = stream.shards_of(pair.stripe).without(segment.have);
            let want = (!owed.is_empty()).then(|| ToNode::Want(number, owed).encode());
            self.outputs.extend(want.map(Output::ToNode));
        }
        true
    }

    fn close_if_invalid(&mut self, id: PairId, taken: Result<(), Invalid>) {
        if taken.is_err() {
            self.counts.invalid_senders += 1;
            self.close(id, Reason::Invalid);
        }
    }

    fn keep_within_capacity(&mut self) {
        let capacity = self.capacity();
        if std::mem::replace(&mut self.told, capacity) == capacity {
            return;
        }
        self.tell(ToNode::Capacity(capacity));
        for role in [Role::Relay, Role::Receiver] {
            let (pairs, most) = self.pairs_as(role);
            for id in pairs.into_iter().skip(most) {
                self.close(id, Reason::Declined);
            }
        }
    }

    fn forward(&mut self, stripe: u8, message: &Bytes) {
        for (&id, pair) in &self.pairs {
            if pair.role == Role::Relay && pair.stripe == stripe && pair.is_open {
                self.counts.given_bytes += message.len() as u64;
                self.outputs.push_back(Output::ToPeer(id, message.clone()));
            }
        }
    }

    fn on_peer(&mut self, now: Time, id: PairId, bytes: Bytes) -> Result<(), Invalid> {
        let Some((stream, pair)) = self.stream.zip(self.pairs.get_mut(&id)) else {
            return Ok(());
        };
        if pair.role != Role::Receiver || !pair.allowance.take(1, now) {
            return Err(Invalid);
        }
        match ToTab::decode(&bytes) {
            Ok(ToTab::Shard(shard)) if stream.stripe_of(shard.number) == pair.stripe => {
                if let Some(since) = self.window.since(shard.segment) {
                    self.timeout.measure(now.since(since));
                }
                self.take_shard(now, &stream, id, (shard, bytes))
            }
            _ => Err(Invalid),
        }
    }

    fn take_shard(
        &mut self,
        now: Time,
        stream: &Stream,
        id: PairId,
        (shard, message): (Shard, Bytes),
    ) -> Result<(), Invalid> {
        let Some(pair) = self.pairs.get_mut(&id) else {
            return Ok(());
        };
        if Some(shard.segment) > self.window.newest() {
            pair.early.push_back((shard, message));
            if pair.early.len() > EARLY_SHARDS {
                pair.early.pop_front();
            }
            return Ok(());
        }
        if self.window.add(stream, &shard)? == Some(true) {
            self.counts.from_peers_bytes += shard.bytes.len() as u64;
            self.forward(stream.stripe_of(shard.number), &message);
        }
        let is_awaited = self.window.awaited().any(|(it, _)| it == shard.segment);
        let is_recent = |segment| {
            self.window
                .since(segment)
                .is_some_and(|at| now < at + SKIP_AFTER)
        };
        let Some(pair) = self.pairs.get_mut(&id).filter(|_| is_recent(shard.segment)) else {
            return Ok(());
        };
        while pair
            .delivered
            .first_key_value()
            .is_some_and(|(it, _)| !is_recent(*it))
        {
            pair.delivered.pop_first();
        }
        let delivered = pair.delivered.entry(shard.segment).or_default();
        if delivered.insert(shard.number) && *delivered == stream.shards_of(pair.stripe) {
            pair.delivered_at = now;
            if is_awaited && !std::mem::replace(&mut pair.is_confirmed, true) {
                self.tell(ToNode::Confirm(id));
            }
        }
        Ok(())
    }

    fn take_early_shards(&mut self, now: Time, stream: &Stream) {
        let pairs = self.pairs.iter_mut();
        let early = pairs.flat_map(|(&id, it)| it.early.drain(..).map(move |shard| (id, shard)));
        for (id, shard) in early.collect::<Vec<_>>() {
            let taken = self.take_shard(now, stream, id, shard);
            self.close_if_invalid(id, taken);
        }
    }

    /// Requests what is missing of the segments that are due, and judges their relays.
    fn repair(&mut self, now: Time, stream: &Stream) {
        let mut due = Vec::new();
        for (number, segment) in self.window.awaited() {
            if segment.since + self.timeout.get() <= now {
                segment.is_due = true;
                due.push((number, stream.data_shards().without(segment.have)));
            }
        }
        for (number, missing) in due {
            if !missing.is_empty() {
                self.tell(ToNode::Want(number, missing));
            }
            let mut late = Vec::new();
            for (&id, pair) in &mut self.pairs {
                let lacks = !stream
                    .shards_of(pair.stripe)
                    .intersection(missing)
                    .is_empty();
                pair.misses = if pair.is_confirmed && lacks {
                    pair.misses + 1
                } else {
                    0
                };
                let delivers = now < pair.delivered_at + self.timeout.get() * MISSES.into();
                let most = if delivers { LATE_MISSES } else { MISSES };
                late.extend((pair.misses >= most).then_some(id));
            }
            for id in late {
                self.close(id, Reason::Late);
            }
        }
    }

    fn play(&mut self, now: Time, stream: &Stream) -> Result<(), Invalid> {
        while let Some(segment) = self.window.next(now, stream)? {
            self.outputs.push_back(Output::Play(segment));
        }
        Ok(())
    }
}
