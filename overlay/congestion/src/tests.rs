//! Pacer and windows together, packet by packet, on an uplink with a drop-tail queue.

use super::{SAMPLE_EVERY, Sample, pacer::Pacer, path::Path};
use hamlet_consensus::test_kit::Dice;
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

const MBIT: u64 = 1_000_000;
const PACKET: u64 = 1_400;
const SHARD: u64 = 8 * PACKET;
const FLOOR: u64 = 12 * MBIT;
/// What is left of Cubic's window on a lossy path.
const CUBIC: u64 = 4 * PACKET;
const SEGMENT_MS: u64 = 250;

/// A bottleneck. Times are in milliseconds.
#[derive(Clone, Copy)]
struct Line {
    bits_per_s: u64,
    queue_ms: f64,
    free_at: f64,
}

impl Line {
    fn new(bits_per_s: u64, queue_ms: f64) -> Line {
        Line {
            bits_per_s,
            queue_ms,
            free_at: 0.0,
        }
    }

    /// When a packet has passed, unless it is dropped.
    fn pass(&mut self, now: f64) -> Option<f64> {
        (self.free_at - now <= self.queue_ms).then(|| {
            self.free_at = self.free_at.max(now) + (PACKET * 8_000) as f64 / self.bits_per_s as f64;
            self.free_at
        })
    }
}

struct Connection {
    path: Path,
    downlink: Line,
    round_trip_ms: u64,
    /// When each waiting shard was cut.
    waiting: VecDeque<u64>,
    unsent: u64,
    /// What quinn's own pacer lets it send: 1.25 windows in a round trip, and ten packets at once.
    tokens: u64,
    in_flight: u64,
    sent: u64,
    delivered: u64,
}

/// A bulk transfer that halves its window at each loss.
#[derive(Default)]
struct Reno {
    window: f64,
    in_flight: f64,
    halved_at: u64,
    delivered: u64,
}

/// The news of a packet: its connection, or none for the bulk transfer; when it was sent; whether it arrived.
type Feedback = (Option<usize>, u64, bool);

/// A peer that sends each connection a burst of shards for every segment.
struct World {
    dice: Dice,
    now: u64,
    uplink: Line,
    loss_permille: u64,
    wanted: u64,
    connections: Vec<Connection>,
    reno: Reno,
    feedback: BTreeMap<u64, Vec<Feedback>>,
    pacer: Pacer,
    is_source: bool,
    rate: Option<u64>,
    tokens: f64,
    turn: usize,
}

/// Rates are in Mbit/s.
#[derive(Debug)]
struct Seen {
    delivered: f64,
    reno: f64,
    queue_p95_ms: f64,
}

impl World {
    fn new(seed: u64, uplink: Line, connections: usize, wanted: u64) -> World {
        let mut dice = Dice::new(seed, 0);
        let connection = |_| Connection {
            path: Path::default(),
            downlink: Line::new(100 * MBIT, 100.0),
            round_trip_ms: dice.within(40, 180),
            waiting: VecDeque::new(),
            unsent: 0,
            tokens: 10 * PACKET,
            in_flight: 0,
            sent: 0,
            delivered: 0,
        };
        World {
            connections: (0..connections).map(connection).collect(),
            dice,
            now: 0,
            uplink,
            loss_permille: 0,
            wanted,
            reno: Reno::default(),
            feedback: BTreeMap::new(),
            pacer: Pacer::default(),
            is_source: true,
            rate: None,
            tokens: 0.0,
            turn: 0,
        }
    }

    fn run(&mut self, seconds: u64) -> Seen {
        for one in &mut self.connections {
            (one.sent, one.delivered) = (0, 0);
        }
        self.reno.delivered = 0;
        let mut queues = Vec::new();
        for _ in 0..1_000 * seconds {
            self.now += 1;
            self.take_feedback();
            self.sample();
            self.cut_segment();
            self.pace();
            self.transmit();
            queues.push(self.uplink.free_at - self.now as f64);
        }
        queues.sort_by(f64::total_cmp);
        let mbit = |bytes: u64| (8 * bytes) as f64 / (seconds * MBIT) as f64;
        Seen {
            delivered: mbit(self.connections.iter().map(|one| one.delivered).sum()),
            reno: mbit(self.reno.delivered),
            queue_p95_ms: queues[queues.len() * 95 / 100],
        }
    }

    fn take_feedback(&mut self) {
        for (of, sent, arrived) in self.feedback.remove(&self.now).unwrap_or_default() {
            let Some(one) = of.map(|of| &mut self.connections[of]) else {
                let reno = &mut self.reno;
                reno.in_flight -= 1.0;
                if arrived {
                    reno.window += 1.0 / reno.window;
                    reno.delivered += PACKET;
                } else if sent > reno.halved_at {
                    (reno.window, reno.halved_at) = ((reno.window / 2.0).max(2.0), self.now);
                }
                continue;
            };
            one.in_flight -= PACKET;
            if arrived {
                let round_trip = Duration::from_millis(self.now - sent);
                one.path.on_ack(PACKET, round_trip, one.in_flight);
                one.delivered += PACKET;
            } else {
                one.path.on_loss(PACKET);
                one.unsent += PACKET;
            }
        }
    }

    fn sample(&mut self) {
        if self.now.is_multiple_of(SAMPLE_EVERY.as_millis() as u64) {
            let paths = self.connections.iter_mut();
            let samples: Vec<Sample> = paths.filter_map(|one| one.path.sample()).collect();
            self.rate = self
                .pacer
                .sample(Sample::common(&samples), FLOOR, self.is_source);
        }
    }

    /// Like a peer, it plans with two thirds of the rate, and sends a vote now and then.
    fn cut_segment(&mut self) {
        for one in &mut self.connections {
            one.unsent += PACKET * u64::from(self.now == 1 || self.dice.below(1_000) == 0);
        }
        if self.now % SEGMENT_MS == 100 {
            let planned = self.wanted.min(self.rate.unwrap_or(u64::MAX) / 3 * 2);
            let count = self.connections.len();
            for shard in 0..(planned * SEGMENT_MS / 8_000).div_ceil(SHARD) as usize {
                self.connections[shard % count].waiting.push_back(self.now);
            }
        }
    }

    fn pace(&mut self) {
        let per_ms = self.rate.unwrap_or(1_000 * MBIT) as f64 / 8_000.0;
        self.tokens = (self.tokens + per_ms).min(10.0 * per_ms);
        for _ in 0..self.connections.len() {
            if self.tokens < 0.0 {
                return;
            }
            self.turn = (self.turn + 1) % self.connections.len();
            let one = &mut self.connections[self.turn];
            one.waiting.retain(|cut| self.now < cut + 1_000);
            if one.unsent == 0 && one.waiting.pop_front().is_some() {
                one.unsent = SHARD;
                self.tokens -= SHARD as f64;
            }
        }
    }

    fn transmit(&mut self) {
        let now = self.now as f64;
        let mut tell = |of, passed: Option<f64>, queued: f64, round_trip_ms| {
            let at = passed.unwrap_or(queued.max(now)) as u64 + round_trip_ms;
            let feedback = (of, self.now, passed.is_some());
            self.feedback.entry(at).or_default().push(feedback);
        };
        for (of, one) in self.connections.iter_mut().enumerate() {
            let window = one.path.window(CUBIC, FLOOR);
            one.tokens = (one.tokens + window * 5 / 4 / one.round_trip_ms).min(10 * PACKET);
            while one.unsent > 0 && one.in_flight + PACKET <= window && one.tokens >= PACKET {
                one.tokens -= PACKET;
                one.unsent -= PACKET;
                one.in_flight += PACKET;
                one.sent += PACKET;
                let passed = self.uplink.pass(now).and_then(|at| one.downlink.pass(at));
                let passed = passed.filter(|_| self.dice.below(1_000) >= self.loss_permille);
                let round_trip_ms = one.round_trip_ms + self.dice.below(10);
                tell(Some(of), passed, one.downlink.free_at, round_trip_ms);
            }
        }
        while self.reno.in_flight + 1.0 <= self.reno.window {
            self.reno.in_flight += 1.0;
            tell(None, self.uplink.pass(now), self.uplink.free_at, 30);
        }
    }
}

/// Worlds with 1 to 24 connections and queues of 100 ms to a second. Each prints its seed.
fn worlds(uplink: u64, wanted: u64) -> impl Iterator<Item = World> {
    (0..12).map(move |seed| {
        let (connections, queue_ms) = ([1, 4, 8, 24][seed % 4], [100.0, 300.0, 1e3][seed % 3]);
        println!("seed {seed}: {connections} connections, a queue of {queue_ms} ms");
        World::new(
            seed as u64,
            Line::new(uplink, queue_ms),
            connections,
            wanted,
        )
    })
}

#[test]
fn random_loss_costs_nothing() {
    for mut world in worlds(100 * MBIT, 7 * MBIT) {
        world.loss_permille = 30;
        world.run(2);
        let seen = world.run(30);
        assert!(seen.delivered > 6.9, "{seen:?}");
    }
}

#[test]
fn loss_on_an_idle_connection_leaves_its_window_open() {
    for (packets, is_open) in [(5, true), (50, false)] {
        let mut path = Path::default();
        path.on_ack(packets * PACKET, Duration::from_millis(100), 0);
        path.on_loss(packets * PACKET);
        let before = path.window(CUBIC, FLOOR);
        path.sample();
        assert_eq!(path.window(CUBIC, FLOOR) == before, is_open);
    }
}

#[test]
fn the_queue_stays_short_and_the_uplink_is_used() {
    for (uplink, wanted, most_ms) in [(20, 11, 60.0), (20, 40, 60.0), (5, 12, 150.0)] {
        for mut world in worlds(uplink * MBIT, wanted * MBIT) {
            world.run(15);
            let seen = world.run(130);
            let is_used = seen.delivered > 0.54 * uplink as f64;
            assert!(is_used && seen.queue_p95_ms < most_ms, "{uplink}: {seen:?}");
        }
    }
}

#[test]
fn a_relay_finds_a_weak_uplink_sooner_than_a_source_gives_up_its_floor() {
    let found = [false, true].map(|is_source| {
        let rates = worlds(5 * MBIT, 49 * MBIT / 10).filter_map(|mut world| {
            world.is_source = is_source;
            world.run(3);
            world.rate
        });
        rates.filter(|rate| *rate < 7 * MBIT).count()
    });
    assert!(found[0] >= 6 && found[0] >= 2 * found[1], "{found:?}");
}

#[test]
fn a_relay_finds_an_uplink_far_below_the_floor_before_the_modem_is_full() {
    // The line carries a fifth of the floor, and its queue grows by this much in each sample.
    for (growth_ms, most_ms) in [(40, 160), (120, 360)] {
        let mut pacer = Pacer::default();
        let mut queues_ms = (0..20).map(|sample: u64| sample.saturating_sub(8) * growth_ms);
        let found_at = queues_ms.find(|&queue_ms| {
            let sample = Sample {
                delay: Duration::from_millis(queue_ms),
                standing: Duration::from_millis(queue_ms / 2),
                loss: 0.0,
                bytes: FLOOR / 5 / 32,
            };
            let rate = pacer.sample(sample, FLOOR, false);
            rate.is_some_and(|rate| rate < FLOOR / 5)
        });
        assert!(found_at.is_some_and(|it| it <= most_ms), "{found_at:?}");
    }
}

#[test]
fn video_and_a_bulk_transfer_share_the_uplink() {
    for mut world in worlds(20 * MBIT, 11 * MBIT) {
        world.run(10);
        world.reno.window = 200.0;
        world.run(5);
        let seen = world.run(70);
        assert!(seen.delivered > 7.5 && seen.reno > 3.0, "{seen:?}");
    }
}

#[test]
fn a_standing_queue_leaves_at_most_the_floor_and_raises_no_unused_rate() {
    let after = |phases: &[(usize, u64, u64)]| {
        let (mut pacer, mut rate) = (Pacer::default(), None);
        for &(samples, wanted, queue_ms) in phases {
            let delay = Duration::from_millis(queue_ms);
            for _ in 0..samples {
                let bytes = wanted.min(rate.unwrap_or(wanted)) / 32;
                rate = pacer.sample(
                    Sample {
                        delay,
                        standing: delay,
                        loss: 0.0,
                        bytes,
                    },
                    FLOOR,
                    false,
                );
            }
        }
        rate.unwrap()
    };
    let beside_others = after(&[(8, 2 * FLOOR, 0), (200, 2 * FLOOR, 60)]);
    assert!(
        (FLOOR..FLOOR * 11 / 10).contains(&beside_others),
        "{beside_others}"
    );
    let on_a_longer_route = after(&[(8, 4 * MBIT, 300), (200, MBIT / 2, 60)]);
    assert!(on_a_longer_route < 5 * MBIT, "{on_a_longer_route}");
}

#[test]
fn a_relay_backs_off_after_probing_a_weak_uplink_in_vain() {
    // It sends only acknowledgements until its rate seems to suffice for relaying. The line carries 1.8 Mbit/s.
    let probes = |is_source| {
        let (mut pacer, mut rate, mut probes) = (Pacer::default(), None, 0);
        for _ in 0..600_000 / SAMPLE_EVERY.as_millis() {
            let relays = |rate: Option<u64>| rate.is_none_or(|it| it > 4_500_000);
            let was_relaying = relays(rate);
            let (bits_per_s, queue_ms) = if was_relaying { (1.8e6, 300) } else { (2e5, 0) };
            let sample = Sample {
                bytes: (bits_per_s / 8.0 * SAMPLE_EVERY.as_secs_f64()) as u64,
                delay: Duration::from_millis(queue_ms),
                standing: Duration::from_millis(if probes == 0 { queue_ms } else { 0 }),
                ..Sample::default()
            };
            rate = pacer.sample(sample, 5_000_000, is_source);
            probes += u32::from(was_relaying && !relays(rate));
        }
        probes
    };
    let [relay, source] = [false, true].map(probes);
    assert!(
        (5..=10).contains(&relay) && source >= 20,
        "{relay}, {source}"
    );
}

#[test]
fn a_slow_downlink_is_not_flooded_and_slows_no_other() {
    for mut world in worlds(500 * MBIT, 0).filter(|it| it.connections.len() > 1) {
        world.wanted = 6 * MBIT * world.connections.len() as u64;
        world.connections[0].downlink = Line::new(2 * MBIT, 100.0);
        world.run(5);
        world.run(30);
        let rate = |bytes: u64| (8 * bytes) as f64 / (30 * MBIT) as f64;
        let (slow, others) = world.connections.split_first().unwrap();
        let (sent, delivered) = (rate(slow.sent), rate(slow.delivered));
        assert!(sent < 2.5 && delivered > 1.6, "{delivered} of {sent}");
        assert!(others.iter().all(|one| rate(one.delivered) > 5.5));
    }
}

#[test]
fn a_shortage_ends_when_the_uplink_recovers() {
    for dip in [300_000, 2 * MBIT, 6 * MBIT] {
        for mut world in worlds(20 * MBIT, 9 * MBIT) {
            world.run(10);
            world.uplink.bits_per_s = dip;
            world.run(20);
            world.uplink.bits_per_s = 20 * MBIT;
            world.run(7);
            let seen = world.run(3);
            assert!(seen.delivered > 8.5, "{dip}: {seen:?}");
        }
    }
}
