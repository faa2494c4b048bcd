//! A network as it was measured: when its peers are online, and how far apart. Time is in rounds, from 0.

use super::Delay;
use std::ops::Range;

/// The sessions of each peer. A peer takes part in the rounds that begin during one.
#[derive(Clone, Debug)]
pub struct Availability(Vec<Vec<Range<f64>>>);

impl Availability {
    /// Takes the sessions of peers 0, 1, …, which may overlap. Further peers are always online.
    pub fn new(mut peers: Vec<Vec<Range<f64>>>) -> Availability {
        for sessions in &mut peers {
            sessions.retain(|session| !session.is_empty());
            sessions.sort_by(|a, b| a.start.total_cmp(&b.start));
            sessions.dedup_by(|next, last| {
                let overlaps = next.start <= last.end;
                if overlaps {
                    last.end = last.end.max(next.end);
                }
                overlaps
            });
        }
        Availability(peers)
    }

    /// Whether a peer takes part in this round, counted from 1.
    pub fn is_online(&self, peer: u32, round: u32) -> bool {
        let now = f64::from(round.saturating_sub(1));
        self.0.get(peer as usize).is_none_or(|sessions| {
            let next = sessions.partition_point(|session| session.end <= now);
            sessions.get(next).is_some_and(|next| next.start <= now)
        })
    }

    /// How many of the first `peers` took part in the round before this one, and not in this one.
    pub(super) fn departures(&self, peers: usize, round: u32) -> u64 {
        let left = |peer: &u32| self.is_online(*peer, round - 1) && !self.is_online(*peer, round);
        (0..peers as u32).filter(left).count() as u64
    }

    /// The share of so many rounds' time that the first `peers` spend offline.
    pub(super) fn offline_share(&self, peers: usize, rounds: u32) -> f64 {
        let end = f64::from(rounds.max(1));
        let length = |one: &Range<f64>| one.end.clamp(0.0, end) - one.start.clamp(0.0, end);
        let offline = |sessions: &Vec<_>| end - sessions.iter().map(length).sum::<f64>();
        self.0.iter().take(peers).map(offline).sum::<f64>() / (end * peers as f64)
    }
}

/// One-way delays between hosts. Peer p is at host p, modulo their number.
#[derive(Clone, Debug)]
pub struct Latencies {
    hosts: usize,
    delays: Vec<f64>,
}

impl Latencies {
    /// Takes the delay from each of so many hosts, at least one, to each.
    pub fn new(hosts: usize, delay: impl Fn(usize, usize) -> f64) -> Latencies {
        let hosts = hosts.max(1);
        let delays = (0..hosts * hosts).map(|cell| delay(cell / hosts, cell % hosts));
        Latencies {
            hosts,
            delays: delays.collect(),
        }
    }

    pub(super) fn between(&self, from: u32, to: u32) -> f64 {
        self.delays[from as usize % self.hosts * self.hosts + to as usize % self.hosts]
    }

    pub(super) fn range(&self) -> Delay {
        Delay {
            least: self.delays.iter().copied().fold(f64::INFINITY, f64::min),
            most: self.delays.iter().copied().fold(0.0, f64::max),
        }
    }
}
