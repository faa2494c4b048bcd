//! The counts of a running world.

use crate::{control::Control, settings::Settings};
use fixedbitset::FixedBitSet;
use hamlet_overlay::{
    base::time::{Duration, Time},
    io::Class,
    network::view::StreamNumber,
};
use std::collections::BTreeMap;

/// The bytes that one peer handed to the transport, by class.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sent([u64; Class::ALL.len()]);

impl Sent {
    /// Bytes of one class.
    pub fn of(&self, class: Class) -> u64 {
        self.0[class as usize]
    }

    /// Bytes of all classes.
    pub fn total(&self) -> u64 {
        self.0.iter().sum()
    }
}

/// The fate of one segment at the honest receivers.
#[derive(Clone, Debug, Default)]
pub struct Arrivals {
    /// The peers that decoded it, and how long after the cut, in microseconds.
    pub decoded: Vec<(u32, u32)>,
    /// How many of those who handed it out handed out something else than the source cut.
    pub altered: u64,
    there: FixedBitSet,
    /// The peers that decoded it within the deadline.
    pub on_time: FixedBitSet,
    /// Those that had to ask for shards.
    pub repaired: FixedBitSet,
    /// Those that handed it out.
    pub delivered: FixedBitSet,
}

impl Arrivals {
    fn add(&mut self, other: &Arrivals) {
        self.decoded.extend(&other.decoded);
        self.altered += other.altered;
        self.there.union_with(&other.there);
        self.on_time.union_with(&other.on_time);
        self.repaired.union_with(&other.repaired);
        self.delivered.union_with(&other.delivered);
    }
}

/// How a newcomer got on.
#[derive(Clone, Copy, Debug)]
pub struct Coming {
    /// When it came and asked the way.
    pub at: Time,
    /// When it first handed out a segment.
    pub plays: Option<Time>,
    /// When it first took part in a cluster as a member.
    pub placed: Option<Time>,
}

/// Everything that is counted while a world runs.
#[derive(Default)]
pub struct Ledger {
    /// The bytes that each peer sent.
    pub by_peer: Vec<Sent>,
    /// The parts of honest peers' control traffic.
    pub control: Control,
    /// The fate of each segment, by its place among those published.
    pub by_segment: Vec<Arrivals>,
    /// Ends of links that came up since the first segment was cut.
    pub connections: u64,
    /// How often a peer left.
    pub departures: u64,
    /// When each peer ended a stream for good.
    pub stopped: BTreeMap<(StreamNumber, u32), Time>,
    /// How newcomers got on.
    pub comings: BTreeMap<u32, Coming>,
}

impl Ledger {
    /// Nothing has happened yet among this many peers.
    pub fn new(peers: usize) -> Ledger {
        Ledger {
            by_peer: vec![Sent::default(); peers],
            ..Ledger::default()
        }
    }

    /// A peer handed bytes to the transport.
    pub fn sent(&mut self, peer: usize, class: Class, bytes: u64) {
        self.by_peer[peer].0[class as usize] += bytes;
    }

    /// An end of a link came up. Those of the founding do not count.
    pub fn connected(&mut self, now: Time) {
        self.connections += u64::from(now >= Time::ZERO + Settings::WARM_UP);
    }

    /// A newcomer came.
    pub fn came(&mut self, peer: usize, at: Time) {
        let coming = Coming {
            at,
            plays: None,
            placed: None,
        };
        self.comings.insert(peer as u32, coming);
    }

    /// A peer handed out a segment.
    pub fn plays(&mut self, peer: usize, now: Time) {
        if let Some(coming) = self.comings.get_mut(&(peer as u32)) {
            coming.plays.get_or_insert(now);
        }
    }

    /// A peer takes part in a cluster as a member.
    pub fn placed(&mut self, peer: usize, now: Time) {
        if let Some(coming) = self.comings.get_mut(&(peer as u32)) {
            coming.placed.get_or_insert(now);
        }
    }

    /// An honest receiver decoded the segment at this place, this long after it was cut. Only the first time
    /// counts.
    pub fn decoded(&mut self, peer: usize, place: usize, after: Duration, repaired: bool) {
        if let Some(arrivals) = self.by_segment.get_mut(place) {
            if arrivals.there.contains(peer) {
                return;
            }
            arrivals.there.grow_and_insert(peer);
            if after <= Settings::DEADLINE {
                arrivals.on_time.grow_and_insert(peer);
            }
            if repaired {
                arrivals.repaired.grow_and_insert(peer);
            }
            let micros = after.as_micros().min(u32::MAX.into());
            arrivals.decoded.push((peer as u32, micros as u32));
        }
    }

    /// An honest receiver handed out the segment at this place.
    pub fn delivered(&mut self, peer: usize, place: usize, identical: bool) {
        if let Some(arrivals) = self.by_segment.get_mut(place) {
            arrivals.delivered.grow_and_insert(peer);
            arrivals.altered += u64::from(!identical);
        }
    }

    /// Adds what was counted of other peers.
    pub fn add(&mut self, other: &Ledger) {
        self.connections += other.connections;
        self.departures += other.departures;
        self.stopped.extend(&other.stopped);
        self.comings.extend(&other.comings);
        self.control.add(&other.control);
        for (sent, other) in self.by_peer.iter_mut().zip(&other.by_peer) {
            for (bytes, more) in sent.0.iter_mut().zip(other.0) {
                *bytes += more;
            }
        }
        for (number, other) in other.by_segment.iter().enumerate() {
            match self.by_segment.get_mut(number) {
                Some(arrivals) => arrivals.add(other),
                None => self.by_segment.push(other.clone()),
            }
        }
    }
}
