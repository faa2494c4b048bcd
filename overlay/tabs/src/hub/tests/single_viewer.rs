//! The hub and the rate control together, for one viewer on the Internet. Rates are in kbit/s.

use super::{SEEDS, SEGMENT_BYTES, SEGMENT_MS, Viewer, World};
use crate::{
    adaptive::{FLOOR_BITS_PER_S, RateControl},
    hub::Bottleneck,
    message::{ToNode, VERSION},
    stream::ADAPTIVE,
    tests::at,
};
use std::collections::VecDeque;

const OWN: u64 = 6000;
/// A new rate is sent so many segments after it was chosen.
const ENCODER_SEGMENTS: usize = 4;

struct Show {
    world: World,
    control: RateControl,
    chosen: VecDeque<u64>,
    sent: u64,
}

fn in_streams(rate: u64) -> f64 {
    (rate * SEGMENT_MS) as f64 / (8 * SEGMENT_BYTES) as f64
}

impl Show {
    fn new(seed: u64) -> Show {
        let mut show = Show::empty(seed);
        show.join_visitor();
        show
    }

    fn empty(seed: u64) -> Show {
        let mut world = World::new(seed, in_streams(40_000), 0);
        world.stream = world.stream.in_quality(Some(ADAPTIVE));
        Show {
            world,
            control: RateControl::new(FLOOR_BITS_PER_S),
            chosen: VecDeque::from([OWN; ENCODER_SEGMENTS]),
            sent: OWN,
        }
    }

    /// It loads the page for a second first.
    fn join_visitor(&mut self) {
        let id = self.world.viewers.len() as u64;
        self.world.hub.note_page(at(self.world.now_ms), id);
        self.run(1);
        self.world.join(VERSION);
        self.world.hub.set_address(id, id);
    }

    /// Adds a tab whose video does not cross the uplink, and which has no public address.
    fn join_nearby(&mut self, is_on_host: bool, latency_ms: u64) {
        let world = &mut self.world;
        let (now, id) = (at(world.now_ms), world.viewers.len() as u64);
        match is_on_host {
            true => world.hub.join_on_host(now, id, (), world.stream, VERSION),
            false => world.hub.join(now, id, (), world.stream, VERSION),
        }
        world.viewers.push(Viewer {
            downlink: 1000.0,
            latency_ms,
            is_local: true,
            ..Viewer::default()
        });
    }

    /// Returns the rate of each segment.
    fn run(&mut self, seconds: u64) -> Vec<u64> {
        let segments = 0..seconds * 1000 / SEGMENT_MS;
        segments.map(|_| self.send_segment()).collect()
    }

    fn send_segment(&mut self) -> u64 {
        let (now, world) = (at(self.world.now_ms), &mut self.world);
        let chosen = (self.control).update(now, &world.hub.supply(now), 1000 * OWN);
        self.chosen.push_back(chosen.map_or(OWN, |it| it / 1000));
        let rate = self.chosen.pop_front().unwrap();
        if std::mem::replace(&mut self.sent, rate) != rate {
            world.hub.note_rate(now, 1000 * rate, rate < OWN);
        }
        world.segment_bytes = (rate * SEGMENT_MS / 8) as usize;
        (0..SEGMENT_MS / 10).for_each(|_| world.step());
        rate
    }
}

#[test]
fn the_rate_keeps_close_to_an_uplink_that_has_fallen_and_returns_with_it() {
    for seed in SEEDS {
        for (line, has_own_tab, limit) in [
            (1500, false, None),
            (2500, true, None),
            (4000, false, None),
            (4000, true, Some(20_000_000)),
        ] {
            let mut show = Show::new(seed);
            show.world.hub.set_limit(limit);
            if has_own_tab {
                show.join_nearby(true, 0);
            }
            assert!(show.run(10).iter().all(|it| *it == OWN));
            show.world.uplink = in_streams(line);
            assert!(show.run(6).last() < Some(&line));
            assert_ne!(show.world.bottleneck(0), Some(Bottleneck::Viewer));
            show.run(15);
            // Trials of the next step are among these.
            let mut rates = show.run(60);
            rates.dedup();
            let is_close = |it: &u64| (line * 6 / 10..=line * 13 / 10).contains(it);
            assert!(rates.iter().all(is_close), "{rates:?} on {line}");
            show.world.uplink = in_streams(40_000);
            assert_eq!(show.run(200).last(), Some(&OWN));
        }
    }
}

#[test]
fn a_brief_lag_lowers_a_lowered_rate_no_further() {
    for seed in SEEDS {
        let mut show = Show::new(seed);
        show.world.uplink = in_streams(4000);
        show.run(8);
        show.world.uplink = in_streams(40_000);
        let before = show.run(16).pop();
        assert!(before < Some(OWN));
        show.world.uplink = in_streams(1100);
        show.run(1);
        show.world.uplink = in_streams(40_000);
        assert!(show.run(10).into_iter().min() >= before);
    }
}

#[test]
fn a_slow_downlink_lowers_the_rate_of_nobody_but_the_streamer() {
    let (own, in_lan, in_tunnel) = ((true, 0), (false, 0), (true, 30));
    for seed in SEEDS {
        for (others, is_lowered) in [
            (&[own][..], true),
            (&[in_lan], false),
            (&[in_tunnel], false),
            (&[own, in_lan], false),
        ] {
            let mut show = Show::new(seed);
            for &(is_on_host, latency_ms) in others {
                show.join_nearby(is_on_host, latency_ms);
            }
            show.run(5);
            show.world.viewers[0].downlink = in_streams(3000);
            let lowest = show.run(30).into_iter().min();
            assert_eq!(lowest < Some(OWN), is_lowered, "beside {others:?}");
        }
    }
}

#[test]
fn one_tab_on_the_host_is_outside_the_upload_limit_once_a_visitor_has_come() {
    let (host, visitor) = (true, false);
    for (arrivals, is_lowered) in [
        (&[visitor, host][..], false),
        (&[host, visitor], false),
        (&[visitor, host, host], true),
        (&[host, host], true),
    ] {
        let (mut show, mut rates) = (Show::empty(0), Vec::new());
        show.world.hub.set_limit(Some(7_000_000));
        for &is_on_host in arrivals {
            match is_on_host {
                true => show.join_nearby(true, 200),
                false => show.join_visitor(),
            }
            rates.extend(show.run(1));
            // The page has started.
            show.world.viewers.last_mut().unwrap().latency_ms = 0;
            rates.extend(show.run(10));
        }
        assert_eq!(rates.iter().any(|it| *it < OWN), is_lowered, "{arrivals:?}");
        assert!(is_lowered || show.world.hub.starved_at.is_none());
        assert!(show.world.viewers.iter().all(|it| it.got.len() > 20));
    }
}

#[test]
fn the_streamers_tab_neither_relays_nor_takes_from_a_relay() {
    for (is_on_host, relay) in [(false, 0), (false, 1), (true, 0), (true, 1)] {
        let mut show = Show::new(0);
        show.join_nearby(is_on_host, 0);
        for id in 0..2 {
            let offer = ToNode::Capacity(Some(if id == relay { 24 } else { 0 })).encode();
            (show.world.hub.receive(at(show.world.now_ms), id, &offer)).unwrap();
        }
        show.run(20);
        let relaying = show.world.hub.summary(at(show.world.now_ms)).relaying;
        assert_eq!(relaying, usize::from(!is_on_host), "tab {relay} offers");
    }
}
