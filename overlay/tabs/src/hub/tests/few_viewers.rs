//! The hub and the rate control together, for a few viewers. Rates are in kbit/s.

use super::{SEEDS, SEGMENT_BYTES, SEGMENT_MS, Viewer, World};
use crate::{
    control::{self, Encoder, FLOOR_BITS_PER_S, Node, Reading},
    hub::Bottleneck,
    message::ToNode,
    stream::Rendition,
    tests::at,
};
use std::collections::VecDeque;

const OWN: u64 = 6000;
/// A new rate is sent so many segments after it was chosen.
const ENCODER_SEGMENTS: usize = 4;

struct Show {
    world: World,
    chosen: VecDeque<u64>,
    sent: u64,
    players: Vec<Player>,
}

/// One of HLS. Its path is its downlink, or its share of the uplink.
struct Player {
    path: u64,
    behind_s: f64,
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
        world.stream = world.stream.in_quality(Some(Rendition::Top.quality()));
        Show {
            world,
            chosen: VecDeque::from([OWN; ENCODER_SEGMENTS]),
            sent: OWN,
            players: Vec::new(),
        }
    }

    /// It loads the page for a second first.
    fn join_visitor(&mut self) {
        let id = self.world.viewers.len() as u64;
        self.world.hub.note_page(at(self.world.now_ms), id);
        self.run(1);
        self.world.join();
        self.world.hub.set_address(id, id);
    }

    /// Adds a tab whose video does not cross the uplink, and which has no public address.
    fn join_nearby(&mut self, is_on_host: bool, latency_ms: u64) {
        let world = &mut self.world;
        let (now, id) = (at(world.now_ms), world.viewers.len() as u64);
        match is_on_host {
            true => world.hub.join_on_host(now, id, (), world.stream),
            false => world.hub.join(now, id, (), world.stream),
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

    fn admit(&mut self, paths: &[u64]) {
        let player = |&path| Player {
            path,
            behind_s: 0.0,
        };
        self.players = paths.iter().map(player).collect();
        self.world.hub.expect_player();
    }

    fn measure_players(&mut self) -> Vec<control::Player> {
        let sent = self.sent;
        let measure = |(address, player): (u64, &mut Player)| {
            let lost = 1.0 - player.path as f64 / sent as f64;
            player.behind_s = (player.behind_s + lost * SEGMENT_MS as f64 / 1000.0).clamp(0.0, 3.0);
            let is_saturated = 10 * player.path < 11 * sent;
            let reading = Reading {
                lags: is_saturated && player.behind_s >= 2.5,
                is_saturated,
                is_fluent: !is_saturated,
                bytes_per_s: 125.0 * if is_saturated { player.path } else { sent } as f64,
                ..Reading::default()
            };
            control::Player {
                number: Some(address),
                address: Some(address),
                bits_per_s: 1000 * sent,
                reading: Some(reading),
                ..control::Player::default()
            }
        };
        (100..).zip(&mut self.players).map(measure).collect()
    }

    fn send_segment(&mut self) -> u64 {
        self.chosen.push_back(
            self.world
                .hub
                .decided()
                .top_bits_per_s
                .map_or(OWN, |it| it / 1000),
        );
        let rate = self.chosen.pop_front().unwrap();
        self.sent = rate;
        let (players, world) = (self.measure_players(), &mut self.world);
        let encoder = Encoder {
            own_bits_per_s: 1000 * OWN,
            floor_bits_per_s: FLOOR_BITS_PER_S,
            top_bits_per_s: (rate < OWN).then_some(1000 * rate),
            ..Encoder::default()
        };
        world.hub.set_node(Node {
            players,
            encoder: Some(encoder),
            ..world.hub.node.clone()
        });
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
            show.world.limit(limit);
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
        show.world.uplink = in_streams(2200);
        let before = show.run(40).pop();
        assert!(matches!(before, Some(1300..=2200)), "{before:?}");
        show.world.uplink = in_streams(1100);
        show.run(1);
        show.world.uplink = in_streams(40_000);
        let rates = show.run(10);
        assert!(
            rates.iter().min() >= before.as_ref(),
            "{before:?} {rates:?}"
        );
    }
}

#[test]
fn a_brief_lag_of_the_only_tab_lowers_nothing() {
    for seed in SEEDS {
        let mut show = Show::new(seed);
        show.run(8);
        show.world.uplink = in_streams(3000);
        show.run(1);
        show.world.uplink = in_streams(40_000);
        assert_eq!(show.run(10).into_iter().min(), Some(OWN));
        assert!(show.world.hub.sessions[&0].lagged_at.is_some());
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
fn one_slow_downlink_among_a_tab_and_players_lowers_nothing() {
    let (slow, fast) = (3000, 30_000);
    for seed in SEEDS {
        for (tab, players, limit) in [
            (Some(slow), &[fast, fast][..], None),
            (Some(slow), &[fast], Some(30_000_000)),
            (Some(fast), &[slow], None),
            (None, &[slow, fast], None),
        ] {
            let mut show = Show::empty(seed);
            show.world.limit(limit);
            if let Some(downlink) = tab {
                show.join_visitor();
                show.run(5);
                show.world.viewers[0].downlink = in_streams(downlink);
            }
            show.admit(players);
            let lowest = show.run(30).into_iter().min();
            assert_eq!(lowest, Some(OWN), "{tab:?} beside {players:?}");
        }
    }
}

#[test]
fn the_rate_of_a_slow_single_viewer_returns_when_a_player_comes() {
    let mut show = Show::new(0);
    show.world.viewers[0].downlink = in_streams(3000);
    let before = show.run(30).pop();
    assert!(before < Some(OWN));
    show.admit(&[30_000]);
    let rates = show.run(35);
    assert!(rates.is_sorted() && rates.last() == Some(&OWN), "{rates:?}");
}

#[test]
fn a_brief_lag_of_a_tab_beside_a_slow_player_lowers_nothing() {
    for seed in SEEDS {
        let mut show = Show::new(seed);
        show.run(5);
        show.admit(&[3000]);
        show.run(10);
        show.world.viewers[0].downlink = in_streams(3500);
        let mut rates: Vec<u64> = (0..3).map(|_| show.send_segment()).collect();
        show.world.viewers[0].downlink = in_streams(30_000);
        rates.extend(show.run(15));
        assert!(show.world.hub.sessions[&0].lagged_at.is_some());
        assert_eq!(rates.into_iter().min(), Some(OWN));
    }
}

#[test]
fn the_rate_fits_an_uplink_that_players_saturate_and_returns_with_it() {
    // The shares of the uplink: a tab that gets nearly all that it plays is no overload by itself.
    for seed in SEEDS {
        for (tab, players) in [
            (None, &[3000][..]),
            (None, &[4000, 4000, 4000]),
            (Some(5700), &[4000]),
            (Some(3000), &[6200]),
        ] {
            let mut show = Show::empty(seed);
            if let Some(share) = tab {
                show.join_visitor();
                show.run(5);
                show.world.uplink = in_streams(share);
            }
            show.admit(players);
            let shares = players.iter().copied().chain(tab);
            let fitting = shares.clone().sum::<u64>() / shares.count() as u64;
            let first = show.run(15).into_iter().find(|it| *it < OWN).unwrap_or(OWN);
            assert!(
                (fitting / 3..fitting).contains(&first),
                "{first} for {tab:?} beside {players:?}"
            );
            // Players show a failed step too late, so a capacity that several have shown holds for a while.
            let highest = show.run(25).into_iter().max();
            assert!(
                highest < Some(fitting) || players.len() == 1 && tab.is_none(),
                "{highest:?}"
            );
            show.world.uplink = in_streams(40_000);
            show.players.iter_mut().for_each(|it| it.path = 30_000);
            assert_eq!(show.run(120).last(), Some(&OWN));
        }
    }
}

#[test]
fn players_that_are_all_behind_lower_the_rate_at_once_and_one_that_falters_does_not() {
    let mut show = Show::empty(0);
    show.admit(&[1500, 30_000]);
    show.run(10);
    show.players[1].path = 1500;
    let mut rates = show.run(1);
    show.players[1].path = 30_000;
    rates.extend(show.run(10));
    assert_eq!(rates.into_iter().min(), Some(OWN));
    // They are behind after 3.3 s, and the encoder takes a second.
    show.admit(&[1500, 1500]);
    assert!(show.run(5).last() < Some(&1500));
}

#[test]
fn the_streamers_tab_does_not_hide_that_players_saturate_the_uplink() {
    let mut show = Show::empty(0);
    show.join_nearby(true, 0);
    show.run(5);
    show.admit(&[4000, 4000, 4000]);
    assert!(show.run(15).last() < Some(&4000));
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
        show.world.limit(Some(7_000_000));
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
