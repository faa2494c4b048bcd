//! Links of hosts, and the paths between hosts.

use super::{Audience, window::Connections};
use crate::random::{Chance, Purpose, Randomness};
use hamlet_overlay::base::time::{Duration, Time};
use std::{collections::BTreeMap, ops::RangeInclusive};

/// The number of a node among the hosts.
pub(super) const NODE: u64 = 0;
/// The number of a helper is that of its host, with this bit.
pub(super) const HELPER: u64 = 1 << 40;
/// The payload of a packet, and the headers around it.
const PACKET_BYTES: u64 = 1200;
const HEADER_BYTES: u64 = 70;
/// What hosts lose, each up to a percentile of the tabs.
const HOST_LOSSES: [(u64, f64); 3] = [(80, 0.0005), (95, 0.005), (100, 0.015)];
const SLOW_DOWNLINKS: RangeInclusive<u64> = 800_000..=7_000_000;
const LAN_LATENCY: Duration = Duration::from_millis(5);

pub(super) fn on_the_wire(bytes: u64) -> u64 {
    bytes + bytes.div_ceil(PACKET_BYTES) * HEADER_BYTES
}

/// One direction of a host's line: a first-in, first-out queue that is never full.
pub(super) struct Link {
    pub bits_per_s: u64,
    busy_until: Time,
    pub sent_bytes: u64,
}

impl Link {
    pub fn new(bits_per_s: u64) -> Link {
        Link {
            bits_per_s: bits_per_s.max(1),
            busy_until: Time::ZERO,
            sent_bytes: 0,
        }
    }

    /// How long a packet would wait now.
    pub fn queue(&self, now: Time) -> Duration {
        self.busy_until.since(now)
    }

    /// When a message has left.
    pub fn send(&mut self, now: Time, bytes: u64) -> Time {
        let bytes = on_the_wire(bytes);
        self.sent_bytes += bytes;
        let takes = Duration::from_micros(bytes * 8_000_000 / self.bits_per_s);
        self.busy_until = self.busy_until.max(now) + takes;
        self.busy_until
    }
}

/// The paths between hosts, which are known by their numbers.
pub(super) struct Paths {
    seed: u64,
    unreachable: Chance,
    symmetric_nat: Chance,
    slow_downlinks: Chance,
    loss: Option<f64>,
    messages: u64,
    /// The subnet of each host in the office, and the bytes that have come through its line.
    pub office: BTreeMap<u64, u64>,
    pub office_bytes: u64,
}

impl Paths {
    pub fn new(audience: &Audience) -> Paths {
        Paths {
            seed: audience.seed,
            unreachable: Chance::new(audience.unreachable),
            symmetric_nat: Chance::new(audience.symmetric_nat),
            slow_downlinks: Chance::new(audience.slow_downlinks),
            loss: audience.loss,
            messages: 0,
            office: BTreeMap::new(),
            office_bytes: 0,
        }
    }

    /// The number that stands for a tab's public address.
    pub fn address(&self, tab: u64) -> u64 {
        let tab = tab & !HELPER;
        if self.office.contains_key(&tab) {
            0
        } else {
            tab
        }
    }

    pub fn connects(&self, a: u64, b: u64) -> bool {
        let (a, b) = (a & !HELPER, b & !HELPER);
        let drawn = Randomness::new(self.seed, Purpose::Nat).at([a.min(b), a.max(b)]);
        let is_behind_symmetric_nat = |host| {
            let drawn = Randomness::new(self.seed, Purpose::Nat).at([host, host]);
            self.symmetric_nat.strikes(drawn)
        };
        let are_apart = match self.office.get(&a).zip(self.office.get(&b)) {
            Some((a, b)) => a != b,
            None => is_behind_symmetric_nat(a) || is_behind_symmetric_nat(b),
        };
        !self.unreachable.strikes(drawn) && !are_apart
    }

    pub fn latency(&self, a: u64, b: u64) -> Duration {
        let (a, b) = (a & !HELPER, b & !HELPER);
        if self.office.contains_key(&a) && self.office.contains_key(&b) {
            return LAN_LATENCY;
        }
        let latencies = Randomness::new(self.seed, Purpose::Latency);
        Duration::from_micros(latencies.within([a.min(b), a.max(b)], &(20_000..=100_000)))
    }

    /// The rate of a tab's downlink, if that is slow.
    pub fn downlink(&self, tab: u64) -> Option<u64> {
        let drawn = Randomness::new(self.seed, Purpose::Download);
        let is_slow = self.slow_downlinks.strikes(drawn.at([tab]));
        is_slow.then(|| drawn.within([tab, tab], &SLOW_DOWNLINKS))
    }

    fn loss(&self, hosts: [u64; 2]) -> f64 {
        let of = |host| {
            let drawn =
                Randomness::new(self.seed, Purpose::LinkFault).within([host & !HELPER], &(0..=99));
            let found = HOST_LOSSES
                .into_iter()
                .find(|it| host == NODE || drawn < it.0);
            found.map_or(0.0, |it| it.1)
        };
        self.loss.unwrap_or_else(|| hosts.map(of).iter().sum())
    }

    /// When a message from `a` arrives at `b`.
    pub fn carry(&mut self, now: Time, uplink: &mut Link, [a, b]: [u64; 2], bytes: u64) -> Time {
        self.count([a, b], bytes);
        let drawn = Randomness::new(self.seed, Purpose::Loss).at([self.messages]);
        let is_lost =
            Chance::new(self.loss([a, b]) * bytes.div_ceil(PACKET_BYTES) as f64).strikes(drawn);
        uplink.send(now, bytes) + self.latency(a, b) * if is_lost { 3 } else { 1 }
    }

    /// The same if its packets also wait for a congestion window.
    pub fn carry_within(
        &mut self,
        now: Time,
        uplink: &mut Link,
        connections: &mut Connections,
        [a, b]: [u64; 2],
        bytes: u64,
    ) -> Time {
        self.count([a, b], bytes);
        let (latency, losses) = (
            self.latency(a, b),
            Randomness::new(self.seed, Purpose::Loss),
        );
        let loss = Chance::new(self.loss([a, b]));
        let packets = (0..bytes.div_ceil(PACKET_BYTES)).map(|packet| {
            let is_lost = loss.strikes(losses.at([self.messages, packet]));
            connections.next(now).send(now, latency * 2, is_lost)
        });
        packets.fold(uplink.send(now, bytes), Time::max) + latency
    }

    fn count(&mut self, [a, b]: [u64; 2], bytes: u64) {
        self.messages += 1;
        if self.office.contains_key(&b) && !self.office.contains_key(&a) {
            self.office_bytes += on_the_wire(bytes);
        }
    }
}
