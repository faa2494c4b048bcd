//! A hub whose tabs are behind one uplink and a downlink each, and pair only if told to. Rates are multiples of the stream.

mod few_viewers;

use super::{Bottleneck, Hub, delays::Delays};
use crate::{
    coded::Coded,
    control::Encoder,
    message::{Role, ToNode, ToTab},
    stream::{Rendition, Stream},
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
            let bytes = if sent.is_padding {
                sent.message.len()
            } else {
                sent.payload_bytes
            };
            (bytes as f64 / SEGMENT_BYTES as f64 / rate * SEGMENT_MS as f64) as u64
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

    fn limit(&mut self, bits_per_s: Option<u64>) {
        self.hub.node.limit_bits_per_s = bits_per_s;
    }

    /// The capacity that the uplink has shown, in streams.
    fn capacity(&self) -> Option<f64> {
        Some(self.hub.decided().capacity_bits_per_s? as f64 / (32 * SEGMENT_BYTES) as f64)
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
        hub.control.budget.note_shortage(now);
        hub.node.limit_bits_per_s = Some(1_000_000_000);
        hub.count_download(usize::from(pages_wait) * 100_000_000);
        hub.plan(now);
        assert_eq!(
            hub.sessions[&id].place.waits, yields,
            "{tabs} tabs, {pages_wait}"
        );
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
    world.limit(Some((8.0 * streams * stream_bytes_per_s) as u64));
    world.hub.control.budget.note_shortage(at(world.now_ms));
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
        assert_eq!(world.capacity(), None);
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
        assert!(world.capacity().is_some());
    }
}

#[test]
fn the_idle_paths_of_tabs_that_wait_hide_no_congestion() {
    for (seed, waits) in SEEDS.flat_map(|seed| [(seed, false), (seed, true)]) {
        let mut world = World::new(seed, 20.0, 4);
        world.viewers[0].downlink = 0.5;
        world.viewers[1].downlink = 0.5;
        world.run(2);
        for session in world.hub.sessions.values_mut().skip(2) {
            (session.place.waits, session.path) = (waits, Delays::default());
            // It has carried only headers.
            for ms in (1..=8).rev().map(|ago| world.now_ms - ago * SEGMENT_MS) {
                session.path.begin(at(ms), at(ms));
                session.path.acknowledge(at(ms + 50), ms + 25);
            }
        }
        for ms in [0, SEGMENT_MS] {
            world
                .hub
                .sessions
                .values_mut()
                .skip(2)
                .for_each(|it| it.place.waits = waits);
            world.hub.steer(at(world.now_ms + ms));
        }
        assert_eq!(world.capacity().is_some(), waits);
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
        let streams = 0.85 * world.capacity().unwrap();
        assert!(streams > 4.0, "{streams}");
    }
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
        assert_eq!(world.capacity().is_some(), has_pages);
    }
}

#[test]
fn a_newcomer_gets_a_backlog_only_from_spare_upload() {
    let mut world = World::new(0, 1000.0, 2);
    assert_eq!(world.hub.backlog(at(world.now_ms)), Duration::MAX);
    world.limit(Some(5 * 32 * SEGMENT_BYTES as u64));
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
fn one_address_counts_for_no_more_than_all_others_and_its_page_only_until_it_connects() {
    let (mut hub, adaptive) = (
        Hub::default(),
        stream(1).in_quality(Some(Rendition::Top.quality())),
    );
    (0..6).for_each(|address| hub.note_page(at(0), address));
    for id in 0..54 {
        hub.join(at(0), id, (), adaptive);
        hub.set_address(id, id.min(4));
    }
    hub.node.encoder = Some(Encoder::default());
    let audience = [0, 10_000].map(|ms| {
        hub.plan(at(ms));
        hub.decided().viewers
    });
    assert_eq!(audience, [4 + 4 + 1, 4 + 4]);
}
