//! What lies between the peers of a rival: the calendar, lines, uplinks, connections and the tracker.

mod transport;

use super::{
    audience::{Audience, Peer, Segment},
    measures::{self, Record},
};
use crate::{
    calendar::{Calendar, Entry},
    downlink::{Downlink, Received},
    links::{Fate, Lines},
    packets::Host,
    settings::Settings,
    uplink::{Parcel, Uplink},
    world::{HANDSHAKE_BYTES, LENGTH_BYTES},
};
use hamlet_consensus::test_kit::Dice;
use hamlet_overlay::{
    base::time::{Duration, Time},
    io::Class,
};
use std::collections::BTreeMap;

/// For how long the founders run before Hamlet's world begins. The network's clock is ahead of that world's by as much.
pub(super) const HEAD_START: Duration = Duration::from_secs(20);

/// Founders start one after another, within this much of the head start.
pub(super) const FOUNDING: Duration = Duration::from_secs(10);

/// The length of the calendar's windows, in microseconds.
const WINDOW_MICROS: u64 = 1_000;

/// What happens to the peer of an entry.
pub(super) enum Event<M, T> {
    Starts,
    Leaves,
    /// The tracker notices that it has left.
    Missed,
    Cuts(Segment),
    /// Its uplink has sent a message.
    Sent,
    /// A message of this many bytes reaches its downlink.
    Arrives(M, u32),
    Receives(M),
    Transport(transport::Event<M>),
    Wakes(T),
    /// Its connection with the entry's other peer is gone.
    Disconnected,
}

/// One peer's line and connections.
struct Station<M> {
    is_there: bool,
    uplink: Uplink<M>,
    downlink: Downlink,
    /// It replaces both in a world with packets.
    host: Option<Box<Host<transport::Cargo<M>>>>,
    /// The rate of the uplink as it was last measured.
    measured: Option<u64>,
    /// For each segment, a bit for each chunk that it has.
    chunks: BTreeMap<Segment, u64>,
    /// The receivers to which its messages are in a burst of losses.
    bursts: Vec<Peer>,
    /// When the handshake with each other end is over.
    connections: BTreeMap<Peer, Time>,
    dice: Dice,
}

pub(super) struct Network<M, T> {
    pub settings: Settings,
    pub audience: Audience,
    pub record: Record,
    pub now: Time,
    /// Into how many chunks the protocol cuts a segment.
    pub chunks: u32,
    /// The tracker's list, in ascending order.
    pub members: Vec<Peer>,
    lines: Lines,
    stations: Vec<Station<M>>,
    calendar: Calendar<Event<M, T>>,
    /// The events before `closes`, the next one last. The tracker ties all peers together, so all events are in one order.
    due: Vec<Entry<Event<M, T>>>,
    closes: Time,
    entered: u32,
}

impl<M, T> Network<M, T> {
    /// The network at time zero, with all arrivals and departures entered.
    pub fn new(settings: &Settings, audience: Audience, chunks: u32) -> Network<M, T> {
        let packets = audience.options.packets.as_ref();
        let mut lines = Lines::new(&audience.cast, &settings.links);
        if let Some(packets) = packets {
            let delays_ms = audience
                .peers
                .iter()
                .filter_map(|it| it.line)
                .map(|it| (it.delay_ms, it.jitter_ms));
            lines.add_access(delays_ms, packets.hole_punching_failure);
        }
        let stations = (0..).zip(&audience.peers).map(|(peer, who)| Station {
            is_there: false,
            uplink: Uplink::default(),
            downlink: Downlink::new(who.down_bits_per_s),
            host: packets
                .zip(who.line)
                .map(|(it, line)| it.host(&line, settings.seed, peer as usize)),
            measured: None,
            chunks: BTreeMap::new(),
            bursts: Vec::new(),
            connections: BTreeMap::new(),
            dice: Dice::new(settings.seed, peer),
        });
        let mut network = Network {
            settings: settings.clone(),
            record: Record::new(audience.peers.len()),
            now: Time::ZERO,
            members: Vec::new(),
            lines,
            chunks: chunks.clamp(1, u64::BITS),
            stations: stations.collect(),
            calendar: Calendar::new(WINDOW_MICROS),
            due: Vec::new(),
            closes: Time::ZERO,
            entered: 0,
            audience,
        };
        network.enter_sessions();
        network
    }

    fn enter_sessions(&mut self) {
        let source = self.audience.source;
        self.enter(Time::ZERO, source, source, Event::Starts);
        self.enter(self.cut(0), source, source, Event::Cuts(0));
        let apart = FOUNDING / self.settings.peers as u32;
        for (peer, who) in (0..).zip(self.audience.peers.clone()) {
            let starts = match who.comes {
                Time::ZERO => Time::ZERO + apart * (peer + 1),
                comes => comes + HEAD_START + self.lines.latency(peer, source) * 6,
            };
            let leaves = who.leaves + HEAD_START;
            if peer != source && starts < leaves {
                self.enter(starts, peer, peer, Event::Starts);
                if leaves < Time::NEVER {
                    self.enter(leaves, peer, peer, Event::Leaves);
                }
            }
        }
    }

    /// When a segment is cut, by this network's clock.
    pub fn cut(&self, segment: Segment) -> Time {
        measures::cut(&self.settings, segment) + HEAD_START
    }

    pub fn dice(&mut self, peer: Peer) -> &mut Dice {
        &mut self.stations[peer as usize].dice
    }

    pub fn enter(&mut self, time: Time, to: Peer, from: Peer, event: Event<M, T>) {
        self.entered = self.entered.wrapping_add(1);
        let entry = Entry {
            time,
            to,
            from,
            number: self.entered,
            event,
        };
        if time < self.closes {
            let place = self.due.partition_point(|due| due.order(&entry).is_gt());
            self.due.insert(place, entry);
        } else {
            self.calendar.enter(entry);
        }
    }

    /// The next event before `until`; the clock moves to it.
    pub fn next(&mut self, until: Time) -> Option<Entry<Event<M, T>>> {
        if self.due.is_empty() {
            let window = self.calendar.next()?;
            self.closes = self.calendar.end(window);
            self.calendar.take(window, self.closes, &mut self.due);
            self.due.sort_unstable_by(|one, other| other.order(one));
        }
        let entry = self.due.pop_if(|entry| entry.time < until)?;
        self.now = entry.time;
        Some(entry)
    }

    pub fn start(&mut self, peer: Peer) {
        self.stations[peer as usize].is_there = true;
        let place = self.members.partition_point(|member| *member < peer);
        self.members.insert(place, peer);
    }

    /// The peer is gone; the tracker and the other ends of its connections notice later.
    pub fn leave(&mut self, peer: Peer) {
        let station = &mut self.stations[peer as usize];
        (station.is_there, station.uplink, station.host) = (false, Uplink::default(), None);
        for other in std::mem::take(&mut station.connections).into_keys() {
            self.enter(self.noticed(peer, other), other, peer, Event::Disconnected);
        }
        let noticed = self.noticed(peer, self.audience.source);
        self.enter(noticed, peer, peer, Event::Missed);
    }

    /// When another peer notices that one has left now.
    fn noticed(&self, peer: Peer, other: Peer) -> Time {
        let latency = self.lines.latency(peer, other);
        match self.settings.churn.announced {
            true => self.now + latency,
            false => self.now + self.settings.links.silence().max(latency),
        }
    }

    /// The others notice that a peer has left.
    pub fn miss(&mut self, peer: Peer) {
        self.unlist(peer);
        for host in self.stations.iter_mut().flat_map(|it| &mut it.host) {
            host.close(peer);
        }
    }

    /// What a peer has measured of its uplink, in the way of Hamlet's peers.
    pub fn measured_uplink(&self, peer: Peer) -> Option<u64> {
        self.stations[peer as usize].measured
    }

    /// A peer has a chunk. Returns whether it has the whole segment now.
    pub fn completes(&mut self, peer: Peer, chunk: Segment) -> bool {
        let held = self.stations[peer as usize]
            .chunks
            .entry(chunk / self.chunks)
            .or_default();
        *held |= 1 << (chunk % self.chunks);
        held.count_ones() == self.chunks
    }

    pub fn unlist(&mut self, peer: Peer) {
        if let Ok(place) = self.members.binary_search(&peer) {
            self.members.remove(place);
        }
    }

    /// Opens a connection, unless there is one: two round trips, and the bytes of a handshake.
    pub fn connect(&mut self, peer: Peer, other: Peer) {
        if self.stations[peer as usize]
            .connections
            .contains_key(&other)
        {
            return;
        }
        let up = self.now + self.lines.latency(peer, other) * 4 + self.lines.detour(peer, other);
        self.stations[peer as usize].connections.insert(other, up);
        if self.stations[other as usize].is_there {
            self.stations[other as usize].connections.insert(peer, up);
            self.count(peer, HANDSHAKE_BYTES);
            self.count(other, HANDSHAKE_BYTES);
        } else {
            self.enter(self.noticed(other, peer), peer, other, Event::Disconnected);
        }
    }

    /// Closes a connection; the other end hears of it after the messages that are on their way.
    pub fn disconnect(&mut self, peer: Peer, other: Peer) {
        if let Some(up) = self.stations[peer as usize].connections.remove(&other) {
            self.stations[other as usize].connections.remove(&peer);
            let heard = self.now.max(up) + self.lines.latency(peer, other);
            self.enter(heard, other, peer, Event::Disconnected);
        }
    }

    /// Whether the news of a lost connection still holds: it does not if the two have connected again.
    pub fn confirm_disconnected(&mut self, peer: Peer, other: Peer) -> bool {
        let is_there = self.stations[other as usize].is_there;
        let connections = &mut self.stations[peer as usize].connections;
        if !is_there {
            connections.remove(&other);
        }
        !connections.contains_key(&other)
    }

    fn count(&mut self, peer: Peer, bytes: u64) {
        if self.now >= Time::ZERO + HEAD_START {
            self.record.sent[peer as usize] += bytes;
        }
    }

    /// Hands a message to a peer's uplink. Data has the segment that it belongs to.
    pub fn send(&mut self, from: Peer, to: Peer, message: M, bytes: usize, data: Option<Segment>) {
        let bytes = (bytes + LENGTH_BYTES) as u32;
        let parcel = Parcel {
            message,
            to,
            bytes,
            class: data.map_or(Class::Control, |_| Class::Live),
            stream: None,
            segment: (data.unwrap_or_default() / self.chunks).into(),
        };
        if self.audience.options.packets.is_some() {
            return self.send_by_host(from, parcel);
        }
        self.count(from, bytes.into());
        let Some(rate) = self.audience.peers[from as usize].up_bits_per_s else {
            return self.launch(from, parcel);
        };
        if let (Some(after), _) = self.stations[from as usize].uplink.queue(parcel, rate) {
            self.enter(self.now + after, from, from, Event::Sent);
        }
        let station = &mut self.stations[from as usize];
        station.measured = station.uplink.measured(rate).or(station.measured);
    }

    /// A peer's uplink has sent a message, and begins with the next.
    pub fn sent(&mut self, peer: Peer) {
        let rate = self.audience.peers[peer as usize].up_bits_per_s;
        let uplink = &mut self.stations[peer as usize].uplink;
        let (sent, next) = uplink.sent(rate.unwrap_or(u64::MAX));
        if let Some(after) = next {
            self.enter(self.now + after, peer, peer, Event::Sent);
        }
        if let Some(parcel) = sent {
            self.launch(peer, parcel);
        }
    }

    /// When a message may leave: after the handshake, if there is one.
    fn connected_at(&self, from: Peer, to: Peer) -> Time {
        let up = self.stations[from as usize].connections.get(&to);
        up.map_or(self.now, |up| self.now.max(*up))
    }

    fn launch(&mut self, from: Peer, parcel: Parcel<M>) {
        let leaves = self.connected_at(from, parcel.to);
        if let Some(at) = self.cross(from, parcel.to, parcel.bytes.into(), leaves) {
            self.enter(
                at,
                parcel.to,
                from,
                Event::Arrives(parcel.message, parcel.bytes),
            );
        }
    }

    /// Takes bytes from one peer's uplink to another's downlink. Returns when they arrive, unless they are lost.
    fn cross(&mut self, from: Peer, to: Peer, bytes: u64, leaves: Time) -> Option<Time> {
        let station = &mut self.stations[from as usize];
        let latency = self.lines.latency(from, to).as_micros() as u32;
        let mut burst = station.bursts.contains(&to);
        let place = [from, to, self.entered];
        let fate = self.lines.fate(place, latency, &mut burst, leaves);
        station.bursts.retain(|other| *other != to);
        station.bursts.extend(burst.then_some(to));
        let Fate::Arrives(after) = fate else {
            // The next message has a fortune of its own.
            self.entered = self.entered.wrapping_add(1);
            return None;
        };
        if let Some(relay) = self
            .lines
            .relay(from, to)
            .filter(|it| self.stations[*it as usize].is_there)
        {
            self.count(relay, bytes);
        }
        Some(leaves + after)
    }

    /// Takes a message onto a peer's downlink; gives it back if that takes no time.
    pub fn arrive(&mut self, peer: Peer, from: Peer, message: M, bytes: u32) -> Option<M> {
        match self.stations[peer as usize]
            .downlink
            .receive(self.now, bytes)
        {
            Received::Now => return Some(message),
            Received::At(time) => self.enter(time, peer, from, Event::Receives(message)),
            Received::Dropped => {}
        }
        None
    }
}
