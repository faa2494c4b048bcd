//! A hub whose tabs are behind one uplink and a downlink each, and pair only if told to. Rates are multiples of the stream.

mod few_viewers;

use super::{
    Bottleneck, Hub,
    path::{Path, Reading},
    supply::Adapting,
    uplink::{Load, Uplink},
};
use crate::{
    coded::Coded,
    message::{Role, ToNode, ToTab},
    stream::{ADAPTIVE, Stream},
    tests::{K, PAYLOAD, at, coded, stream},
};
use hamlet_consensus::test_kit::Dice;
use hamlet_overlay::base::time::Duration;
use std::{
    collections::{BTreeMap, VecDeque},
    ops::Range,
};

const SEEDS: Range<u64> = 0..8;
const SEGMENT_MS: u64 = 250;
const SEGMENT_BYTES: usize = 80_000;
const KEYFRAME_EVERY: u64 = 8;

#[derive(Default)]
struct Viewer {
    downlink: f64,
    latency_ms: u64,
    busy_until_ms: u64,
    /// Whether it claims that each header has come later than the one before.
    lies: bool,
    /// Whether it is in the node's LAN.
    is_local: bool,
    /// When the headers in flight arrive.
    headers: VecDeque<u64>,
    /// Of each segment, how many shards have come, and how long after its cut the last one.
    got: BTreeMap<u64, (u8, u64)>,
    resumes: usize,
}

struct World {
    hub: Hub<()>,
    dice: Dice,
    stream: Stream,
    segment: Coded,
    segment_bytes: usize,
    now_ms: u64,
    uplink: f64,
    busy_until_ms: u64,
    /// The queue that other traffic keeps in the uplink.
    foreign_queue_ms: u64,
    viewers: Vec<Viewer>,
}

impl World {
    fn new(seed: u64, uplink: f64, tabs: usize) -> World {
        println!("seed {seed}");
        let mut world = World {
            hub: Hub::default(),
            dice: Dice::new(seed, 0),
            stream: stream(1),
            segment: coded(1, 0, PAYLOAD),
            segment_bytes: SEGMENT_BYTES,
            now_ms: 0,
            uplink,
            busy_until_ms: 0,
            foreign_queue_ms: 0,
            viewers: Vec::new(),
        };
        (0..tabs).for_each(|_| world.join());
        world.run(4);
        world
    }

    fn join(&mut self) {
        self.hub
            .join(at(self.now_ms), self.viewers.len() as u64, (), self.stream);
        self.viewers.push(Viewer {
            downlink: 20.0,
            latency_ms: self.dice.within(10, 100),
            ..Viewer::default()
        });
    }

    /// Returns the share of this time's segments that each tab gets within 1.5 s.
    fn run(&mut self, seconds: u64) -> Vec<f64> {
        let first = self.now_ms / SEGMENT_MS;
        (0..seconds * 100).for_each(|_| self.step());
        let count = (self.now_ms / SEGMENT_MS - first) as f64;
        let on_time = |it: &Viewer| {
            it.got
                .range(first..)
                .filter(|(_, (shards, ms))| *shards == K && *ms <= 1500)
                .count()
        };
        self.viewers
            .iter()
            .map(|it| on_time(it) as f64 / count)
            .collect()
    }

    fn step(&mut self) {
        let now = at(self.now_ms);
        self.hub.plan(now);
        self.segment.number = self.now_ms / SEGMENT_MS;
        self.segment.cut_unix_ms = self.now_ms;
        self.segment.random_access = self.segment.number.is_multiple_of(KEYFRAME_EVERY);
        for (id, viewer) in (0..).zip(&mut self.viewers) {
            if self.now_ms.is_multiple_of(SEGMENT_MS) {
                self.hub.offer(now, id, &self.segment, self.segment_bytes);
            }
            while let Some(ms) = viewer
                .headers
                .pop_front_if(|ms| *ms + viewer.latency_ms <= self.now_ms)
            {
                let probe = ToNode::Probe(if viewer.lies { ms * 9 } else { ms });
                self.hub.receive(now, id, &probe.encode()).unwrap();
            }
        }
        while (0..self.viewers.len())
            .filter_map(|id| self.send(id))
            .count()
            > 0
        {}
        self.now_ms += 10;
    }

    fn send(&mut self, id: usize) -> Option<()> {
        let (sent, viewer) = (
            self.hub.poll(at(self.now_ms), id as u64)?,
            &mut self.viewers[id],
        );
        let takes_ms = |rate: f64| {
            (sent.payload_bytes as f64 / SEGMENT_BYTES as f64 / rate * SEGMENT_MS as f64) as u64
        };
        let reaches_ms = if viewer.is_local {
            self.now_ms
        } else {
            self.busy_until_ms = self.busy_until_ms.max(self.now_ms) + takes_ms(self.uplink);
            self.busy_until_ms + self.foreign_queue_ms + viewer.latency_ms + self.dice.below(20)
        };
        viewer.busy_until_ms = viewer.busy_until_ms.max(reaches_ms) + takes_ms(viewer.downlink);
        if let Ok(ToTab::Pair(pair, Role::Receiver, _)) = ToTab::decode(&sent.message) {
            let confirm = ToNode::Confirm(pair).encode();
            self.hub
                .receive(at(self.now_ms), id as u64, &confirm)
                .unwrap();
        }
        match (sent.segment, sent.offered) {
            (_, Some(_)) => viewer.headers.push_back(viewer.busy_until_ms),
            (Some(number), _) => {
                let got = viewer.got.entry(number).or_default();
                *got = (got.0 + 1, viewer.busy_until_ms - number * SEGMENT_MS);
            }
            _ => viewer.resumes += usize::from(sent.message == ToTab::Resume.encode()),
        }
        Some(())
    }

    fn bottleneck(&self, id: u64) -> Option<Bottleneck> {
        self.hub.condition(at(self.now_ms), id)?.bottleneck
    }
}

#[test]
fn on_a_short_uplink_the_first_play_on_and_the_others_wait_while_it_lasts() {
    for seed in SEEDS {
        let mut world = World::new(seed, 5.0, 3);
        for _ in 0..5 {
            world.join();
            assert_eq!(world.run(2)[..3], [1.0; 3]);
        }
        assert_eq!(world.run(120)[..3], [1.0; 3]);
        assert_eq!(world.bottleneck(7), Some(Bottleneck::Uplink));
        assert_eq!(world.hub.spare_bits_per_s(at(world.now_ms)), Some(0));
        let summary = world.hub.summary(at(world.now_ms));
        // An eighth of the uplink is 1.6 Mbit/s.
        assert!(
            matches!(summary.fitting_bits_per_s, Some(1_200_000..1_600_000)),
            "{summary:?}"
        );

        world.uplink = 20.0;
        world.run(30);
        assert_eq!(world.run(130), [1.0; 8]);
        assert_eq!(world.hub.spare_bits_per_s(at(world.now_ms)), None);
        assert!(world.viewers[6].resumes > 0 && world.viewers[7].resumes > 0);
    }
}

#[test]
fn in_a_large_audience_tabs_that_others_carry_yield_to_the_pages_of_newcomers() {
    for (tabs, pages_wait, yields) in [(40, true, true), (40, false, false), (20, true, false)] {
        let mut world = World::new(0, 1000.0, 0);
        let capacity = ToNode::Capacity(Some(24)).encode();
        for id in 0..tabs as u64 {
            world.join();
            world.hub.receive(at(world.now_ms), id, &capacity).unwrap();
        }
        world.run(30);
        let (hub, now) = (&mut world.hub, at(world.now_ms));
        let planner = &hub.audiences[&()].planner;
        let id = (0..tabs as u64).find(|id| planner.is_carried(*id)).unwrap();
        hub.sessions.get_mut(&id).unwrap().repaired_share = 0.1;
        hub.budget.note_shortage(now);
        hub.set_limit(Some(1_000_000_000));
        hub.count_download(usize::from(pages_wait) * 100_000_000);
        hub.plan(now);
        assert_eq!(hub.sessions[&id].waits, yields, "{tabs} tabs, {pages_wait}");
    }
}

#[test]
fn repairs_for_tabs_that_wait_stay_within_their_share_of_the_budget() {
    let mut world = World::new(0, 1000.0, 0);
    let capacity = ToNode::Capacity(Some(24)).encode();
    for id in 0..20 {
        world.join();
        world.hub.receive(at(world.now_ms), id, &capacity).unwrap();
    }
    world.run(30);
    let streams = 4.0;
    let stream_bytes_per_s = SEGMENT_BYTES as f64 * 1000.0 / SEGMENT_MS as f64;
    world
        .hub
        .set_limit(Some((8.0 * streams * stream_bytes_per_s) as u64));
    world.hub.budget.note_shortage(at(world.now_ms));
    // Every tab asks for all of every segment.
    let ask = |world: &mut World| {
        let want = ToNode::Want(world.segment.number, stream(1).data_shards()).encode();
        for id in 0..20 {
            world.hub.receive(at(world.now_ms), id, &want).unwrap();
            world.step();
        }
        (0..5).for_each(|_| world.step());
    };
    (0..40).for_each(|_| ask(&mut world));
    let before = world.hub.sent_bytes;
    (0..40).for_each(|_| ask(&mut world));
    let sent = (world.hub.sent_bytes - before) as f64 / 10.0 / stream_bytes_per_s;
    assert!(sent <= 1.1 * streams, "{sent} streams");
}

#[test]
fn tabs_are_pairable_if_one_offers_to_relay_and_another_has_not_opted_out() {
    for (capacities, pairable) in [
        ([Some(8), Some(0), None], 2),
        ([Some(0), Some(0), None], 0),
        ([Some(8), None, None], 0),
    ] {
        let mut world = World::new(0, 1000.0, 0);
        for (id, capacity) in (0..).zip(capacities) {
            world.join();
            let message = ToNode::Capacity(capacity).encode();
            world.hub.receive(at(0), id, &message).unwrap();
        }
        assert_eq!(world.hub.summary(at(0)).pairable, pairable);
    }
}

#[test]
fn a_slow_line_gets_whole_fresh_segments_from_a_keyframe_on_and_harms_nobody() {
    for seed in SEEDS {
        let mut world = World::new(seed, 20.0, 2);
        world.viewers[0].downlink = 0.66;
        assert_eq!(world.run(60)[1], 1.0);
        let got = &world.viewers[0].got;
        assert!(got.len() >= 150, "{got:?}");
        for (number, (shards, ms)) in got {
            let decodes = number.is_multiple_of(KEYFRAME_EVERY) || got.contains_key(&(number - 1));
            assert!(
                decodes && *shards == K && *ms <= 3000,
                "{number} of {got:?}"
            );
        }
        assert_eq!(
            [0, 1].map(|id| world.bottleneck(id)),
            [Some(Bottleneck::Viewer), None]
        );
    }
}

#[test]
fn two_slow_lines_of_three_are_not_taken_for_a_short_uplink() {
    for seed in SEEDS {
        let mut world = World::new(seed, 20.0, 3);
        world.viewers[0].downlink = 0.5;
        world.viewers[1].downlink = 0.75;
        assert_eq!(world.run(60)[2], 1.0);
        assert_eq!(world.hub.budget.uplink.budget(), None);
    }
}

#[test]
fn a_tab_in_the_lan_does_not_hide_a_short_uplink() {
    for seed in SEEDS {
        let mut world = World::new(seed, 20.0, 3);
        (world.viewers[0].is_local, world.viewers[0].latency_ms) = (true, 0);
        world.uplink = 1.5;
        world.run(4);
        assert_eq!(world.bottleneck(2), Some(Bottleneck::Uplink));
    }
}

#[test]
fn the_last_reading_of_a_dead_line_does_not_hide_a_short_uplink() {
    for seed in SEEDS {
        let mut world = World::new(seed, 20.0, 3);
        world.viewers[0].downlink = 0.001;
        world.uplink = 1.2;
        world.run(2);
        assert!(world.hub.budget.uplink.budget().is_some());
    }
}

#[test]
fn the_idle_paths_of_tabs_that_wait_hide_no_congestion() {
    for (seed, waits) in SEEDS.flat_map(|seed| [(seed, false), (seed, true)]) {
        let mut world = World::new(seed, 20.0, 4);
        world.viewers[0].downlink = 0.5;
        world.viewers[1].downlink = 0.5;
        world.run(2);
        let now = at(world.now_ms);
        for session in world.hub.sessions.values_mut().skip(2) {
            (session.waits, session.path) = (waits, Path::default());
            // It has carried only headers.
            for ms in (1..=8).rev().map(|ago| world.now_ms - ago * SEGMENT_MS) {
                session.path.begin(at(ms), at(ms));
                session.path.acknowledge(at(ms + 50), ms + 25);
            }
        }
        (0..2).for_each(|_| world.hub.measure(now));
        assert_eq!(world.hub.budget.uplink.is_congested(now), waits);
    }
}

#[test]
fn fluent_paths_hide_no_congestion_if_they_are_few_or_carry_little() {
    for (fluent, is_congested) in [
        (vec![2.0; 4], false),
        (vec![2.0; 3], true),
        (vec![0.5; 4], true),
    ] {
        let path = |bytes_per_s: f64, lags: bool| Reading {
            bytes_per_s,
            lags,
            ..Reading::default()
        };
        let mut paths: Vec<Reading> = fluent.iter().map(|it| path(*it, false)).collect();
        paths.resize(10, path(1.0, true));
        let load = Load {
            carried: paths.iter().map(|it| it.bytes_per_s).sum(),
            paths,
            fluent,
        };
        let mut uplink = Uplink::default();
        (0..2).for_each(|_| uplink.update(at(0), &load, false));
        assert_eq!(
            uplink.is_congested(at(0)),
            is_congested,
            "{:?}",
            load.fluent
        );
    }
}

#[test]
fn a_lone_viewer_is_not_blamed_for_the_uplink() {
    let mut world = World::new(0, 0.66, 1);
    world.run(20);
    assert_eq!(world.bottleneck(0), Some(Bottleneck::Unknown));
}

#[test]
fn a_lone_viewer_is_never_blamed_while_the_uplink_collapses() {
    for seed in SEEDS {
        let mut world = World::new(seed, 20.0, 1);
        world.uplink = 0.05;
        for _ in 0..1000 {
            world.step();
            assert_ne!(world.bottleneck(0), Some(Bottleneck::Viewer));
        }
    }
}

#[test]
fn false_reports_of_half_of_the_tabs_make_nobody_wait() {
    for seed in SEEDS {
        let mut world = World::new(seed, 20.0, 6);
        world.viewers[..3].iter_mut().for_each(|it| it.lies = true);
        assert_eq!(world.run(60), [1.0; 6]);
    }
}

#[test]
fn busy_processors_are_not_taken_for_a_short_uplink() {
    for seed in SEEDS {
        let mut world = World::new(seed, 20.0, 4);
        world.viewers[..3]
            .iter_mut()
            .for_each(|it| it.downlink = 0.5);
        for _ in 0..20 {
            (0..3).for_each(|id| world.hub.note_busy(at(world.now_ms), id));
            assert_eq!(world.run(1)[3], 1.0);
        }
    }
}

#[test]
fn the_queue_of_a_backup_starves_nobody() {
    for seed in SEEDS {
        let mut world = World::new(seed, 8.0, 4);
        for second in 0..60 {
            world.foreign_queue_ms = 250 + second % 10 * 15;
            assert_eq!(world.run(1), [1.0; 4], "second {second}");
        }
    }
}

#[test]
fn signalling_overtakes_video() {
    let World {
        mut hub,
        segment,
        now_ms,
        ..
    } = World::new(0, 20.0, 1);
    let now = at(now_ms);
    hub.offer(now, 0, &segment, SEGMENT_BYTES);
    assert_eq!(hub.poll(now, 0).unwrap().message, segment.header);
    hub.receive(now, 0, &ToNode::Probe(7).encode()).unwrap();
    assert_eq!(
        hub.poll(now, 0).unwrap().message,
        ToTab::Echo(7, now_ms).encode()
    );
}

#[test]
fn a_newcomer_that_fills_its_buffer_does_not_make_the_uplink_look_short() {
    for seed in SEEDS {
        let mut world = World::new(seed, 5.6, 3);
        world.join();
        let mut segment = world.segment.clone();
        for number in 4..16 {
            (segment.number, segment.random_access) = (number, number == 4);
            world
                .hub
                .offer(at(world.now_ms), 3, &segment, SEGMENT_BYTES);
            if number % 2 == 0 {
                (0..10).for_each(|_| world.step());
            }
        }
        world.run(3);
        let streams = world.hub.budget.uplink.budget().unwrap() / (4 * SEGMENT_BYTES) as f64;
        assert!(streams > 4.0, "{streams}");
    }
}

#[test]
fn one_reading_never_sets_the_capacity() {
    let mut uplink = Uplink::default();
    let mut read = |lags, carried| {
        let path = Reading {
            lags,
            ..Reading::default()
        };
        let load = Load {
            paths: vec![path; 2],
            fluent: Vec::new(),
            carried,
        };
        uplink.update(at(0), &load, false);
        uplink.measured()
    };
    assert_eq!([read(true, 5.0), read(false, 9.0)], [None; 2]);
    assert_eq!([read(true, 20.0), read(true, 12.0)], [None, Some(20.0)]);
}

#[test]
fn a_queue_that_stands_is_congestion_while_pages_go_out_unpaced() {
    for (seed, has_pages) in SEEDS.flat_map(|seed| [(seed, false), (seed, true)]) {
        let mut world = World::new(seed, 20.0, 3);
        world.foreign_queue_ms = 250;
        for _ in 0..300 {
            world.hub.count_download(usize::from(has_pages) * 10_000);
            world.step();
        }
        assert_eq!(world.hub.budget.measured().is_some(), has_pages);
    }
}

#[test]
fn a_newcomer_gets_a_backlog_only_from_spare_upload() {
    let mut world = World::new(0, 1000.0, 2);
    assert_eq!(world.hub.backlog(at(world.now_ms)), Duration::MAX);
    world.hub.set_limit(Some(5 * 32 * SEGMENT_BYTES as u64));
    world.run(4);
    assert_eq!(world.hub.backlog(at(world.now_ms)).as_secs(), 5);
    world.hub.count_download(10 * SEGMENT_BYTES);
    world.run(1);
    assert_eq!(world.hub.backlog(at(world.now_ms)), Duration::ZERO);
}

#[test]
fn a_crowd_gets_no_backlog_even_while_the_uplink_is_unknown() {
    for (watching, newcomers, backlog) in [
        (0, 1, Duration::MAX),
        (0, 2, Duration::ZERO),
        (30, 2, Duration::MAX),
    ] {
        let mut hub = Hub::default();
        for id in 0..watching + newcomers {
            let joined = at(if id < watching { 0 } else { 60_000 });
            hub.join(joined, id, (), stream(1));
            hub.set_address(id, id);
        }
        assert_eq!(hub.backlog(at(60_000)), backlog, "{watching}, {newcomers}");
    }
}

#[test]
fn a_mild_overload_after_a_step_up_evicts_nobody_until_the_trial_is_over() {
    for seed in SEEDS {
        for (before, uplink, evicts) in [(24, 2.6, false), (24, 1.8, true), (40, 2.6, true)] {
            let mut world = World::new(seed, 20.0, 3);
            for rate in [before, 32] {
                (world.hub).note_rate(at(world.now_ms), rate * SEGMENT_BYTES as u64, true);
            }
            world.uplink = uplink;
            let any_waits = |world: &World| world.hub.sessions.values().any(|it| it.waits);
            world.run(5);
            assert_eq!(any_waits(&world), evicts, "from {before}, at {uplink}");
            world.run(10);
            assert!(any_waits(&world));
        }
    }
}

#[test]
fn the_upload_limit_and_other_traffic_count_during_that_trial() {
    let stream = 32 * SEGMENT_BYTES as u64;
    for (limit, others) in [(Some(2 * stream), 0), (None, 2 * stream)] {
        let mut world = World::new(0, 20.0, 3);
        for rate in [stream / 2, stream] {
            world.hub.note_rate(at(world.now_ms), rate, true);
        }
        world.uplink = 2.6;
        world.run(5);
        assert!(world.hub.sessions.values().all(|it| !it.waits));
        world.hub.set_limit(limit);
        world.hub.set_other_traffic(others);
        world.run(1);
        let any_waits = world.hub.sessions.values().any(|it| it.waits);
        assert!(any_waits, "{limit:?}, {others}");
    }
}

#[test]
fn a_queue_that_drains_does_not_lower_a_known_capacity() {
    for seed in SEEDS {
        let mut world = World::new(seed, 20.0, 3);
        world
            .hub
            .note_rate(at(world.now_ms), 32 * SEGMENT_BYTES as u64, true);
        let lagging = Reading {
            lags: true,
            ..Reading::default()
        };
        let capacity = (20 * 4 * SEGMENT_BYTES) as f64;
        let overload = Load {
            paths: vec![lagging; 2],
            fluent: Vec::new(),
            carried: capacity,
        };
        // The queue outlasts the time for which a capacity is not measured again.
        for queue_ms in (0..600).rev().step_by(2) {
            if queue_ms > 580 {
                (world.hub.budget.uplink).update(at(world.now_ms), &overload, false);
            }
            world.foreign_queue_ms = queue_ms;
            world.step();
        }
        assert!(world.hub.budget.measured() >= Some(capacity));
    }
}

#[test]
fn a_tab_that_lags_alone_sets_the_budget_while_a_newcomer_cannot_be_measured() {
    for seed in SEEDS {
        let mut world = World::new(seed, 100.0, 0);
        world.uplink = 0.7;
        world.join();
        world.join();
        world.viewers[1].latency_ms = 10_000;
        world.viewers[1].is_local = true;
        (0..2).for_each(|id| world.hub.set_address(id, id));
        world.run(4);
        assert!(world.hub.supply(at(world.now_ms)).budget.is_some());
    }
}

/// Tabs at public addresses that play on a fast uplink.
fn public_tabs(seed: u64, tabs: u64) -> World {
    let mut world = World::new(seed, 20.0, tabs as usize);
    (0..tabs).for_each(|id| world.hub.set_address(id, id));
    world
}

/// Whether the rate control is told of an overload at any step of this time.
fn shows_overload(world: &mut World, seconds: u64) -> bool {
    (0..100 * seconds).any(|_| {
        world.step();
        world.hub.supply(at(world.now_ms)).is_overloaded
    })
}

#[test]
fn an_uplink_that_falls_below_one_stream_is_an_overload() {
    for (seed, tabs) in SEEDS.flat_map(|seed| (1..=3).map(move |tabs| (seed, tabs))) {
        let mut world = public_tabs(seed, tabs);
        let stream = (4 * SEGMENT_BYTES) as f64;
        (world.uplink, world.hub.budget.carried) = (0.6, 5.0 * stream);
        assert!(shows_overload(&mut world, 6), "{tabs} tabs");
        world.run(1);
        assert!(world.hub.budget.carried < 1.5 * stream, "{tabs} tabs");
    }
}

#[test]
fn a_low_capacity_is_an_overload_only_once_the_paths_have_fallen_behind_for_a_while() {
    for (carried, plans, is_overloaded) in [(5e5, 7, true), (5e5, 6, false), (1e6, 40, false)] {
        let mut adapting = Adapting::default();
        (1..=plans).for_each(|plan| adapting.note_stream(at(250 * plan), 1e6, carried, Some(5e5)));
        let shown = adapting.is_overloaded(at(250 * plans));
        assert_eq!(shown, is_overloaded, "{carried} for {plans} plans");
    }
}

#[test]
fn a_slow_downlink_is_no_overload_of_an_uplink_that_is_known() {
    for seed in SEEDS {
        let mut world = public_tabs(seed, 3);
        world.uplink = 2.6;
        world.run(10);
        assert!(world.hub.budget.measured().is_some());
        let served = world.hub.sessions.iter().find(|(_, it)| !it.waits);
        world.viewers[*served.unwrap().0 as usize].downlink = 0.3;
        assert!(!shows_overload(&mut world, 20));
    }
}

#[test]
fn a_capacity_that_keeps_the_rate_low_ages() {
    for (is_lowered, seconds, grows) in [(false, 90, false), (true, 25, false), (true, 90, true)] {
        let mut uplink = Uplink::default();
        let lagging = Reading {
            lags: true,
            ..Reading::default()
        };
        let load = Load {
            paths: vec![lagging; 2],
            fluent: Vec::new(),
            carried: 100.0,
        };
        (0..2).for_each(|_| uplink.update(at(0), &load, false));
        (0..seconds).for_each(|second| uplink.age(at(1000 * second), is_lowered));
        assert_eq!(uplink.measured() > Some(150.0), grows);
    }
}

#[test]
fn one_address_counts_for_no_more_than_all_others_and_its_page_only_until_it_connects() {
    let (mut hub, adaptive) = (Hub::default(), stream(1).in_quality(Some(ADAPTIVE)));
    (0..6).for_each(|address| hub.note_page(at(0), address));
    for id in 0..54 {
        hub.join(at(0), id, (), adaptive);
        hub.set_address(id, id.min(4));
    }
    let audience = [0, 10_000].map(|ms| hub.supply(at(ms)).audience());
    assert_eq!(audience, [4 + 4 + 1, 4 + 4]);
}
