//! A peer's transport: its connections, the pacer over them, and its access line.

use super::{
    connection::{Connection, Packet, REPAIRS},
    line::{Channel, CrossTraffic},
    settings::{AccessLine, CongestionControl, Packets},
};
use crate::{
    random::{Purpose, Randomness},
    uplink::Parcel,
};
use hamlet_congestion::{SAMPLE_EVERY, TokenBucket, Uplink, queue::batch_bytes};
use hamlet_overlay::{
    base::time::{Duration, Time},
    io::Class,
    network::view::StreamNumber,
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap, VecDeque},
};

/// A host works at whole milliseconds, as tokio's timers do.
const TICK_MICROS: u64 = 1000;

pub(crate) enum Output<M> {
    /// A packet for this peer leaves the uplink at this time.
    Packet(u32, Time, Box<Packet<M>>),
    /// A message has come from this peer.
    Message(u32, M),
    /// A frame of this many bytes has left its queue.
    Sent(Class, Option<StreamNumber>, u32),
    /// This many bytes were sent as headers, acknowledgements and retransmissions.
    Overhead(u64),
    /// The uplink's rate has changed.
    Uplink(Option<u64>),
    /// Whether the line is congested. The host now expects [`Host::set_streams`].
    Report(bool),
}

pub(crate) struct Host<M> {
    connections: BTreeMap<u32, Box<Connection<M>>>,
    timers: BinaryHeap<Reverse<(Time, u32)>>,
    /// For each lane, the connections that wait for the bucket.
    turns: [VecDeque<u32>; 2],
    bucket: TokenBucket,
    rate: Option<u64>,
    estimate: Uplink,
    control: CongestionControl,
    floor: Option<u64>,
    sample_at: Time,
    uplink: Channel,
    downlink: Channel,
    /// What is in the downlink: until when, and from whom.
    arriving: VecDeque<(Time, u32, Box<Packet<M>>)>,
    cross_traffic: Option<CrossTraffic>,
    /// When it has work to do, and when its driver is going to wake it.
    due: Time,
    armed: Time,
    outputs: VecDeque<Output<M>>,
}

impl Packets {
    /// The transport of a peer on this line, in the world of this seed.
    pub(crate) fn host<M: Clone>(&self, line: &AccessLine, seed: u64, peer: usize) -> Box<Host<M>> {
        let seed = Randomness::new(seed, Purpose::Download).at([peer as u64, u64::MAX]);
        Box::new(Host::new(
            line,
            self.congestion_control,
            Randomness::new(seed, Purpose::Loss),
        ))
    }
}

impl<M: Clone> Host<M> {
    pub fn new(line: &AccessLine, control: CongestionControl, dice: Randomness) -> Host<M> {
        let [uplink, downlink] = Channel::both(line, dice);
        Host {
            connections: BTreeMap::new(),
            timers: BinaryHeap::new(),
            turns: Default::default(),
            bucket: TokenBucket::new(u64::MAX),
            rate: None,
            estimate: Uplink::default(),
            control,
            floor: None,
            sample_at: Time::ZERO,
            uplink,
            downlink,
            arriving: VecDeque::new(),
            cross_traffic: CrossTraffic::on(line),
            due: Time::NEVER,
            armed: Time::NEVER,
            outputs: VecDeque::new(),
        }
    }

    /// Begins a connection, instead of any other with this peer.
    pub fn open(&mut self, now: Time, peer: u32, round_trip: Duration) {
        self.connections
            .insert(peer, Box::new(Connection::new(now, round_trip)));
        self.touch(now, peer);
    }

    pub fn is_open(&self, peer: u32) -> bool {
        self.connections.contains_key(&peer)
    }

    pub fn close(&mut self, peer: u32) {
        self.connections.remove(&peer);
    }

    /// The peer goes away, and is not woken until it connects again.
    pub fn stop(&mut self) {
        self.connections.clear();
        self.outputs.clear();
        (self.estimate, self.floor) = Default::default();
        (self.due, self.armed) = (Time::NEVER, Time::NEVER);
    }

    /// Takes the rate of all streams that the peer has, and whether one is its own.
    pub fn set_streams(&mut self, bits_per_s: u64, is_source: bool) {
        self.floor = hamlet_congestion::floor(bits_per_s)
            .filter(|_| self.control == CongestionControl::Hamlet);
        self.estimate.is_source = is_source;
    }

    /// Takes what the peer expects its uplink to carry.
    pub fn expect(&mut self, bits_per_s: Option<u64>) {
        self.estimate.expected = bits_per_s;
    }

    pub fn send(&mut self, now: Time, parcel: Parcel<M>) {
        let peer = parcel.to;
        if let Some(connection) = self.connections.get_mut(&peer) {
            connection.queue.push(parcel, now, drop);
            self.touch(now, peer);
        }
    }

    /// A packet reaches the downlink.
    pub fn receive(&mut self, now: Time, from: u32, packet: Box<Packet<M>>) {
        if let Some(at) = self.downlink.carry(now, packet.bytes) {
            self.arriving.push_back((at, from, packet));
            self.due = self.due.min(at);
        }
    }

    /// When a packet for this peer arrives, if it may not overtake those before it.
    pub fn in_order(&mut self, to: u32, arrival: Time) -> Time {
        self.connections.get_mut(&to).map_or(arrival, |it| {
            it.last_arrival = it.last_arrival.max(arrival);
            it.last_arrival
        })
    }

    pub fn poll(&mut self) -> Option<Output<M>> {
        self.outputs.pop_front()
    }

    /// When to [wake](Host::wake) it, if that is sooner than it has asked for so far.
    pub fn arm(&mut self) -> Option<Time> {
        let at = Time::from_micros(self.due.as_micros().checked_next_multiple_of(TICK_MICROS)?);
        (at < self.armed).then(|| {
            self.armed = at;
            at
        })
    }

    pub fn wake(&mut self, now: Time) {
        if now < self.armed {
            return;
        }
        self.estimate.on_late_timer(now.since(self.armed));
        while let Some((_, from, packet)) = self.arriving.pop_front_if(|(at, ..)| *at <= now) {
            if let Some(connection) = self.connections.get_mut(&from) {
                connection.receive(now, *packet, |it| {
                    self.outputs.push_back(Output::Message(from, it))
                });
                self.touch(now, from);
            }
        }
        if self.sample_at <= now {
            self.sample(now);
        }
        while let Some(&Reverse((at, peer))) = self.timers.peek().filter(|it| it.0.0 <= now) {
            self.timers.pop();
            if let Some(connection) = self.connections.get_mut(&peer).filter(|it| it.armed == at) {
                connection.armed = Time::NEVER;
                self.transmit(now, peer);
            }
        }
        let turn_at = self.give_turns(now);
        let others = [
            self.cross_traffic
                .as_mut()
                .map(|it| it.send(now, &mut self.uplink)),
            self.timers.peek().map(|it| it.0.0),
            self.arriving.front().map(|it| it.0),
        ];
        self.due = others
            .into_iter()
            .flatten()
            .fold(turn_at.min(self.sample_at), Time::min);
        self.armed = Time::NEVER;
    }

    /// Lets a connection transmit at this time at the latest.
    fn touch(&mut self, at: Time, peer: u32) {
        if let Some(connection) = self.connections.get_mut(&peer).filter(|it| at < it.armed) {
            connection.armed = at;
            self.timers.push(Reverse((at, peer)));
            self.due = self.due.min(at);
        }
    }

    fn sample(&mut self, now: Time) {
        let samples: Vec<_> = self
            .connections
            .values_mut()
            .filter_map(|it| it.recovery.path.sample())
            .collect();
        self.rate = self
            .estimate
            .sample(&samples, self.connections.len(), self.floor);
        self.bucket.pace(self.rate, now.since(Time::ZERO));
        if self.estimate.has_news() {
            self.outputs.push_back(Output::Uplink(self.rate));
        }
        self.sample_at = now + SAMPLE_EVERY;
        self.outputs
            .push_back(Output::Report(self.estimate.is_congested()));
    }

    /// Lets connections take batches while the bucket allows it, live data first. Returns when the next one may.
    fn give_turns(&mut self, now: Time) -> Time {
        let clock = now.since(Time::ZERO);
        while let Some(lane) = self.turns.iter().position(|it| !it.is_empty()) {
            let wait = self.bucket.wait(lane == REPAIRS, clock);
            if self.rate.is_some() && !wait.is_zero() {
                return now + wait;
            }
            let Some(peer) = self.turns[lane].pop_front() else {
                break;
            };
            let Some(connection) = self.connections.get_mut(&peer) else {
                continue;
            };
            connection.lanes[lane].awaits_turn = false;
            connection.take_batch(now, lane, batch_bytes(self.rate), |it| {
                self.bucket.spend(it.bytes as usize, clock);
                self.outputs
                    .push_back(Output::Sent(it.class, it.stream, it.bytes));
            });
            self.transmit(now, peer);
        }
        Time::NEVER
    }

    /// Sends all that a connection may send, and notes what it waits for then.
    fn transmit(&mut self, now: Time, peer: u32) {
        let Some(connection) = self.connections.get_mut(&peer) else {
            return;
        };
        let mut overhead = 0;
        while let Some(packet) = connection.transmit(now, self.floor) {
            overhead += packet.wire_bytes() - u64::from(packet.new_bytes);
            let leaves = self.uplink.carry(now, packet.bytes);
            self.outputs
                .extend(leaves.map(|at| Output::Packet(peer, at, Box::new(packet))));
        }
        self.outputs
            .extend((overhead > 0).then_some(Output::Overhead(overhead)));
        for (lane, turns) in self.turns.iter_mut().enumerate() {
            if !connection.lanes[lane].awaits_turn && connection.wants_batch(now, lane, self.floor)
            {
                connection.lanes[lane].awaits_turn = true;
                turns.push_back(peer);
            }
        }
        let timer = connection.timer(now);
        self.touch(timer, peer);
    }
}
