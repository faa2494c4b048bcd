//! Two hosts, 50 ms of round trip apart.

use super::{AccessLine, CongestionControl, Host, Output, Packet, Packets};
use crate::{
    random::{Purpose, Randomness},
    uplink::Parcel,
};
use hamlet_overlay::{
    base::time::{Duration, Time},
    io::Class,
};
use std::collections::VecDeque;

const ONE_WAY: Duration = Duration::from_millis(25);

/// Host 0 has the line, and sends numbered messages.
struct Pair {
    hosts: [Host<u32>; 2],
    towards: [VecDeque<(Time, Box<Packet<u32>>)>; 2],
    now: Time,
    sent: u32,
    /// Those that have left the send queue, which drops stale ones.
    written: usize,
    received: Vec<u32>,
    wire_bytes: u64,
    uplink: Option<u64>,
}

impl Pair {
    fn new(line: &str, control: CongestionControl, seed: u64) -> Pair {
        let lines: [AccessLine; 2] = [line, ""].map(|it| toml::from_str(it).unwrap());
        let mut hosts =
            lines.map(|it| Host::new(&it, control, Randomness::new(seed, Purpose::Loss)));
        hosts[0].set_streams(6_000_000, true);
        hosts[0].open(Time::ZERO, 1, ONE_WAY * 2);
        hosts[1].open(Time::ZERO, 0, ONE_WAY * 2);
        Pair {
            hosts,
            towards: Default::default(),
            now: Time::ZERO,
            sent: 0,
            written: 0,
            received: Vec::new(),
            wire_bytes: 0,
            uplink: None,
        }
    }

    /// Sends a message of this size every 10 ms, unless that is 0. Returns the Mbit/s that arrive meanwhile.
    fn run(&mut self, seconds: u32, bytes: u32) -> f64 {
        let before = self.received.len();
        for ms in 0..seconds * 1000 {
            if bytes > 0 && ms % 10 == 0 {
                let parcel = Parcel {
                    message: self.sent,
                    to: 1,
                    bytes,
                    class: Class::Live,
                    stream: Some(0),
                    segment: (self.sent / 25).into(),
                };
                self.hosts[0].send(self.now, parcel);
                self.sent += 1;
            }
            (0..2).for_each(|host| self.step(host));
            self.now += Duration::from_millis(1);
        }
        (self.received.len() - before) as f64 * f64::from(bytes) / f64::from(seconds) / 125_000.0
    }

    fn step(&mut self, me: usize) {
        let host = &mut self.hosts[me];
        while let Some((at, packet)) = self.towards[me].pop_front_if(|it| it.0 <= self.now) {
            host.receive(at, 1 - me as u32, packet);
        }
        host.arm();
        host.wake(self.now);
        while let Some(output) = host.poll() {
            match output {
                Output::Packet(_, at, packet) => {
                    self.towards[1 - me].push_back((at + ONE_WAY, packet))
                }
                Output::Message(_, number) => self.received.push(number),
                Output::Sent(_, _, bytes) => {
                    self.written += 1;
                    self.wire_bytes += u64::from(bytes);
                }
                Output::Overhead(bytes) => self.wire_bytes += bytes,
                Output::Uplink(rate) => self.uplink = rate,
                Output::Report(_) => {}
            }
        }
    }
}

#[test]
fn every_message_that_leaves_its_queue_arrives_once_and_in_order_despite_loss() {
    for seed in 0..40 {
        let mut pair = Pair::new(
            "loss = 0.08\njitter_ms = 10",
            CongestionControl::Hamlet,
            seed,
        );
        for bytes in [1, 1417, 3000, 0, 5, 0] {
            pair.run(2, bytes);
        }
        assert_eq!(pair.received.len(), pair.written, "seed {seed}");
        assert!(pair.received.is_sorted_by(|a, b| a < b), "seed {seed}");
        assert_eq!(pair.received.last(), Some(&(pair.sent - 1)), "seed {seed}");
    }
}

#[test]
fn headers_and_retransmissions_are_counted() {
    for (loss, expected) in [(0.0, 1.06..1.07), (0.05, 1.11..1.14)] {
        let mut pair = Pair::new(&format!("loss = {loss}"), CongestionControl::Hamlet, 1);
        pair.run(20, 7500);
        let ratio = pair.wire_bytes as f64 / f64::from(pair.sent * 7500);
        assert!(expected.contains(&ratio), "{loss}: {ratio}");
    }
}

#[test]
fn random_loss_holds_cubic_to_the_square_root_law_but_not_hamlet() {
    // Mathis et al., 1997: 1.22 packets per round trip and square root of the loss. Acknowledgements wait for up to 20 ms.
    let law = |round_trip_s: f64| 1.22 * 1417.0 / 125_000.0 / round_trip_s / 0.1;
    for seed in 0..5 {
        let [cubic, hamlet] = [CongestionControl::Cubic, CongestionControl::Hamlet]
            .map(|it| Pair::new("loss = 0.01", it, seed).run(60, 7500));
        assert!(
            (0.7 * law(0.07)..law(0.05)).contains(&cubic) && hamlet > 5.95,
            "seed {seed}: {cubic}, {hamlet}"
        );
    }
}

#[test]
fn the_pacer_finds_a_dip_of_the_uplink_and_its_end() {
    let line = "upload = '20Mbit'\ndip = { upload = '4Mbit', during = { to_s = 19 } }";
    let mut pair = Pair::new(line, CongestionControl::Hamlet, 1);
    let during = pair.run(20, 7500);
    assert!((3.0..3.8).contains(&during), "{during}");
    assert!(
        matches!(pair.uplink, Some(3_000_000..4_500_000)),
        "{:?}",
        pair.uplink
    );
    pair.run(5, 7500);
    assert!(pair.run(5, 7500) > 5.95);
}

#[test]
fn cross_traffic_takes_a_share_of_the_uplink() {
    let line = "upload = '7Mbit'\ndelay_ms = 25\ncross_traffic = { from_s = 19 }";
    let mut pair = Pair::new(line, CongestionControl::Cubic, 1);
    let (alone, shared) = (pair.run(20, 7500), pair.run(120, 7500));
    assert!(
        alone > 5.9 && (1.0..5.0).contains(&shared),
        "{alone}, {shared}"
    );
}

#[test]
fn messages_pass_again_when_only_one_end_has_begun_anew() {
    for end in 0..2 {
        let mut pair = Pair::new("", CongestionControl::Hamlet, 1);
        pair.run(1, 7500);
        pair.hosts[end].open(pair.now, 1 - end as u32, ONE_WAY * 2);
        pair.run(1, 7500);
        assert!(
            pair.run(2, 7500) > 5.9 && pair.received.is_sorted_by(|a, b| a < b),
            "end {end}"
        );
    }
}

#[test]
fn keyframes_are_larger_and_the_rate_stays() {
    let sizes = (0..9).map(|it| Packets::default().segment(it, Duration::from_millis(250), 900));
    assert!(
        sizes.eq([(1600, true)]
            .into_iter()
            .chain([(800, false); 7])
            .chain([(1600, true)]))
    );
}
