//! A tab.
//!
//! A header needs the signature of the source that the link names, a shard its Merkle path, and a payload its hash. A node or
//! relay that sends anything else is dropped. Deadlines are checked at every input, since browsers throttle the timers of hidden tabs.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `window` | the segments that are being assembled, and their verification |
//! | `receiving` | what comes from relays, and when these are confirmed or dropped |
//! | `repair` | requests for what is late |
//! | `relaying` | what goes to receivers |
//! | `speed`, `uplink` | how many receivers the uplink carries |
//! | `downlink` | what the line carries, if that is too little |

mod downlink;
mod receiving;
mod relaying;
mod repair;
mod speed;
#[cfg(test)]
mod tests;
mod timeout;
mod uplink;
mod window;

pub(crate) use window::SKIP_AFTER;

use crate::{
    message::{
        DISPLACING, MAX_TO_NODE_BYTES, PHONE_STREAMS, PairId, Reason, RepairSource, Role, ToNode,
        ToTab,
    },
    stream::{Fingerprint, MAX_TREES, Stream},
};
use bytes::Bytes;
use downlink::Downlink;
use hamlet_overlay::{
    base::{
        bucket::Bucket,
        digest::{Claim, SegmentNumber},
        identity::Verifier,
        time::{Duration, Time},
    },
    io::Segment,
};
use receiving::Relay;
use relaying::Receiver;
use speed::Speed;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};
use timeout::Timeout;
use uplink::Uplink;
use window::{Invalid, Window};

/// The latest after its header that a segment's missing shards are requested from a node whose uplink is not scarce: just under
/// three segments of the usual length.
pub const REPAIR_AFTER: Duration = Duration::from_millis(700);
/// How many shards and other messages a pair may carry in a second, and at once. A relay owes at most 8 shards of each segment of 50 ms.
const MESSAGES_PER_S: u64 = 200;

/// What a viewer allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// No connection with other tabs, so these never learn its address.
    ServerOnly,
    /// It receives from other tabs.
    Receive,
    /// It also relays to them.
    Relay,
    /// It relays two streams at most.
    Phone,
}

/// What happens to a tab.
#[derive(Clone, Debug)]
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
    /// A stripe has found bytes of the one before still unsent.
    Unsent(PairId),
    /// Its send buffer is full.
    Congested(PairId),
    /// The viewer's choice.
    Mode(Mode),
    /// The time that [`Tab::wake_at`] named has come.
    Wake,
}

/// What a tab wants.
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    /// Send this to the node.
    ToNode(Bytes),
    /// Send this to the other tab of a pair.
    ToPeer(PairId, Bytes),
    /// Open a data channel.
    Open(PairId, Role),
    /// Double the connections of a pair. Each has a congestion window of its own, and takes an equal part of a stripe.
    Widen(PairId),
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

fn allowance() -> Bucket {
    Bucket::new(MESSAGES_PER_S, MESSAGES_PER_S)
}

/// The state of a tab.
pub struct Tab {
    fingerprint: Fingerprint,
    verifier: Arc<dyn Verifier>,
    mode: Mode,
    /// Whether its node is heard, and the stream once that has described it.
    hears_node: bool,
    stream: Option<Stream>,
    window: Window,
    repair_source: RepairSource,
    /// The first segment that the node has named, and the last one that it has named without a header.
    first: Option<SegmentNumber>,
    announced: Option<SegmentNumber>,
    relays: BTreeMap<PairId, Relay>,
    receivers: BTreeMap<PairId, Receiver>,
    /// Until when each stripe is expected to come without a request.
    pushed_until: [Time; MAX_TREES],
    /// How many stripes it may still send as repairs.
    repair_credit: usize,
    timeout: Timeout,
    speed: Speed,
    uplink: Uplink,
    downlink: Downlink,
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
            repair_source: RepairSource::Node,
            first: None,
            announced: None,
            relays: BTreeMap::new(),
            receivers: BTreeMap::new(),
            pushed_until: [Time::ZERO; MAX_TREES],
            repair_credit: 0,
            timeout: Timeout::default(),
            speed: Speed::default(),
            uplink: Uplink::new(),
            downlink: Downlink::default(),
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
                if self.on_peer(now, id, bytes).is_err() {
                    self.counts.invalid_senders += 1;
                    self.close(id, Reason::Invalid);
                }
            }
            Input::Signal(id, text) if self.has_pair(id) => {
                let signal = ToNode::Signal(id, text).encode();
                match signal.len() <= MAX_TO_NODE_BYTES {
                    true => self.outputs.push_back(Output::ToNode(signal)),
                    false => self.close(id, Reason::Unreachable),
                }
            }
            Input::Opened(id) => {
                self.receivers.entry(id).and_modify(|it| it.is_open = true);
                if let Some(relay) = self.relays.get_mut(&id) {
                    relay.heard_at = Some(now);
                    let stripe = relay.stripe;
                    self.expect(now, stripe);
                }
            }
            Input::Closed(id) => self.close(id, Reason::Unreachable),
            Input::Unsent(id) => self.on_unsent(now, id),
            Input::Congested(id) => {
                // Without a queue it is only this pair that is slow.
                if self.uplink.has_queue(now) {
                    self.uplink.back_off(now, self.open_receivers());
                }
                self.close(id, Reason::Declined);
            }
            Input::Mode(mode) => self.mode = mode,
            Input::Signal(..) | Input::Wake => {}
        }
        if let Some(stream) = self.stream {
            self.repair(now, &stream);
            self.keep_within_capacity(&stream);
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
        let timeout = self.timeout();
        let segments = self.window.segments();
        segments.filter_map(|it| it.wake_at(timeout)).min()
    }

    /// What it has got and given.
    pub fn counts(&self) -> Counts {
        Counts {
            relays: self.relays.values().filter(|it| it.is_confirmed).count() as u8,
            receivers: self.open_receivers(),
            ..self.counts
        }
    }

    fn open_receivers(&self) -> u8 {
        self.receivers.values().filter(|it| it.is_open).count() as u8
    }

    fn has_pair(&self, id: PairId) -> bool {
        self.relays.contains_key(&id) || self.receivers.contains_key(&id)
    }

    fn is_scarce(&self) -> bool {
        self.repair_source != RepairSource::Node
    }

    fn timeout(&self) -> Duration {
        self.timeout.get(self.is_scarce())
    }

    /// Whether it relays a stripe that it gets from another tab.
    fn passes_on(&self) -> bool {
        let relays = |stripe| self.receivers.values().any(|it| it.stripe == stripe);
        let mut confirmed = self.relays.values().filter(|it| it.is_confirmed);
        confirmed.any(|it| relays(it.stripe))
    }

    fn tell(&mut self, message: ToNode) {
        self.outputs.push_back(Output::ToNode(message.encode()));
    }

    /// Pairs end with the node that made them.
    fn leave_node(&mut self) {
        let relays = std::mem::take(&mut self.relays).into_keys();
        let pairs = relays.chain(std::mem::take(&mut self.receivers).into_keys());
        self.outputs.extend(pairs.map(Output::Close));
        (self.hears_node, self.stream, self.told) = (false, None, None);
        (self.first, self.announced) = (None, None);
        (self.window, self.repair_source) = (Window::default(), RepairSource::Node);
        self.downlink = Downlink::default();
        self.speed.forget_stream();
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
                self.first.get_or_insert(claim.signed.header.segment);
                self.take_header(now, &stream, claim)?;
                self.tell(ToNode::Probe(now.as_micros() / 1000));
            }
            ToTab::Shard(shard) => {
                let (number, bytes) = (shard.segment, shard.bytes.len() as u64);
                self.downlink.count(shard.bytes.len());
                if !self.window.was_requested(&shard) {
                    self.expect(now, stream.stripe_of(shard.number));
                }
                if self.window.add(&stream, shard)?.is_some() {
                    self.counts.from_node_bytes += bytes;
                    self.pass_on(now, &stream, number);
                }
            }
            ToTab::Echo(sent_ms, came_ms) => {
                let delay_ms = came_ms.wrapping_sub(sent_ms) as i64;
                self.uplink.measure(
                    now,
                    delay_ms,
                    self.open_receivers(),
                    self.passes_on(),
                    self.speed.is_known(),
                );
            }
            ToTab::Pair(id, role, stripe) => self.open(&stream, id, role, stripe),
            ToTab::Close(id) => drop(self.remove(id)),
            ToTab::Signal(id, text) if self.has_pair(id) => {
                self.outputs.push_back(Output::Signal(id, text));
            }
            ToTab::Signal(..) => {}
            ToTab::Padding(_) => self.downlink.note_padding(),
            ToTab::Resume => self.window.give_up(),
            ToTab::Repairs(source) => self.repair_source = source,
            ToTab::Newest(number) => {
                self.first.get_or_insert(number);
                if self.window.newest() < self.announced.replace(number) {
                    self.drop_silent_relays(now);
                }
            }
            ToTab::Stripe(..) | ToTab::Burst(_) | ToTab::Flush => return Err(Invalid),
        }
        Ok(())
    }

    /// Begins the segment of a header, unless it is known or over.
    fn take_header(&mut self, now: Time, stream: &Stream, claim: Claim) -> Result<(), Invalid> {
        let header = claim.signed.header;
        if !self.window.takes(header.segment) {
            return Ok(());
        }
        if !claim.verify(stream.source, stream.domain(), &*self.verifier) {
            return Err(Invalid);
        }
        if self.window.newest() < Some(header.segment)
            && let Some(bits_per_s) = self.downlink.take_header(now, header.cut_unix_ms)
        {
            self.tell(ToNode::Line(bits_per_s));
        }
        self.window.begin(now, claim);
        self.timeout.decay();
        self.speed.take_header(&header, self.uplink.has_queue(now));
        self.earn_repair_credit(stream);
        if self.is_scarce() {
            self.request_unexpected(now, stream, header.segment);
        }
        Ok(())
    }

    fn on_peer(&mut self, now: Time, id: PairId, bytes: Bytes) -> Result<(), Invalid> {
        match self.stream {
            Some(stream) if self.relays.contains_key(&id) => {
                self.on_relay(now, &stream, id, &bytes)
            }
            Some(stream) => self.on_receiver(now, &stream, id, &bytes),
            None => Ok(()),
        }
    }

    /// How many stripes it may send of each segment, repairs included.
    fn limit(&self, stream: &Stream) -> u8 {
        let carried = self.speed.limit(stream);
        let allowed = match self.mode {
            Mode::ServerOnly | Mode::Receive => 0,
            Mode::Phone => PHONE_STREAMS * stream.stripes(),
            Mode::Relay => u8::MAX,
        };
        self.uplink.capacity().min(carried).min(allowed)
    }

    /// How many receivers it takes; `None` if it connects with nobody. A sixteenth is left for repairs.
    fn capacity(&self, stream: &Stream) -> Option<u8> {
        let limit = self.limit(stream);
        let reserve = (limit + 7) / 16;
        (self.mode != Mode::ServerOnly).then_some(limit - reserve)
    }

    /// The pairs in which it has this role, the oldest first, and how many it may have. A new pair overlaps the one that it replaces.
    fn pairs_as(&self, stream: &Stream, role: Role) -> (Vec<PairId>, usize) {
        let most = match (role, self.capacity(stream)) {
            (_, None) | (Role::Relay, Some(0)) => 0,
            (Role::Relay, Some(capacity)) => usize::from(capacity) + DISPLACING,
            (Role::Receiver, _) => 2 * MAX_TREES,
        };
        match role {
            Role::Relay => (self.receivers.keys().copied().collect(), most),
            Role::Receiver => (self.relays.keys().copied().collect(), most),
        }
    }

    fn open(&mut self, stream: &Stream, id: PairId, role: Role, stripe: u8) {
        let (pairs, most) = self.pairs_as(stream, role);
        if pairs.len() >= most || self.has_pair(id) || stripe >= stream.trees() {
            return self.tell(ToNode::Close(id, Reason::Declined));
        }
        match role {
            Role::Relay => drop(self.receivers.insert(id, Receiver::new(stripe))),
            Role::Receiver => drop(self.relays.insert(id, Relay::new(stripe))),
        }
        self.outputs.push_back(Output::Open(id, role));
    }

    fn close(&mut self, id: PairId, reason: Reason) {
        if self.remove(id) {
            self.tell(ToNode::Close(id, reason));
        }
    }

    /// Ends a pair. Returns whether it was there.
    fn remove(&mut self, id: PairId) -> bool {
        let relay = self.relays.remove(&id);
        if relay.is_none() && self.receivers.remove(&id).is_none() {
            return false;
        }
        self.outputs.push_back(Output::Close(id));
        if let Some((stream, relay)) = self.stream.zip(relay.filter(|it| it.is_confirmed)) {
            self.request_owed(&stream, relay.stripe);
        }
        true
    }

    /// Tells the node of a new capacity, and closes the newest pairs beyond it.
    fn keep_within_capacity(&mut self, stream: &Stream) {
        let capacity = self.capacity(stream);
        if std::mem::replace(&mut self.told, capacity) == capacity {
            return;
        }
        self.tell(ToNode::Capacity(capacity));
        for role in [Role::Relay, Role::Receiver] {
            let (pairs, most) = self.pairs_as(stream, role);
            for id in pairs.into_iter().skip(most) {
                self.close(id, Reason::Declined);
            }
        }
    }

    fn play(&mut self, now: Time, stream: &Stream) -> Result<(), Invalid> {
        while let Some(segment) = self.window.next(now, stream, self.is_scarce())? {
            self.outputs.push_back(Output::Play(segment));
        }
        Ok(())
    }
}
