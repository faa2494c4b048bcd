//! The controller with paths that show what they are told to. Rates are in kbit/s.

use super::{
    ladder::{Ladder, Steps},
    path::held_back,
    *,
};
use crate::tests::at;

const OWN: u64 = 6000;

fn bytes(rate: u64) -> f64 {
    125.0 * rate as f64
}

/// Tabs that get the whole stream from the node, and an encoder that follows at once.
struct Show {
    control: Control,
    node: Node,
    tabs: Vec<Path>,
    plan: Plan,
    now_ms: u64,
}

impl Show {
    fn new(tabs: u64, limit: Option<u64>) -> Show {
        let tab = |id| Path {
            tab: Some(id),
            address: Some(id),
            rendition: Some(Rendition::Top),
            best: Some(bytes(OWN)),
            served_share: 1.0,
            needs_node: true,
            ..Path::default()
        };
        let encoder = Encoder {
            own_bits_per_s: 1000 * OWN,
            floor_bits_per_s: FLOOR_BITS_PER_S,
            ..Encoder::default()
        };
        Show {
            control: Control::default(),
            node: Node {
                limit_bits_per_s: limit.map(|it| 1000 * it),
                encoder: Some(encoder),
                ..Node::default()
            },
            tabs: (0..tabs).map(tab).collect(),
            plan: Plan::default(),
            now_ms: 60_000,
        }
    }

    /// Returns the rates of the two renditions at the end.
    fn run(&mut self, seconds: u64) -> (u64, Option<u64>) {
        for _ in 0..4 * seconds {
            self.now_ms += 250;
            let Plan {
                top_bits_per_s,
                low_bits_per_s,
                ..
            } = self.plan;
            self.node.encoder = self.node.encoder.map(|it| Encoder {
                top_bits_per_s,
                low_bits_per_s,
                ..it
            });
            for tab in &mut self.tabs {
                tab.rendition = tab.place.rendition.or(tab.rendition);
                let rate = if tab.rendition == Some(Rendition::Low) {
                    low_bits_per_s
                } else {
                    top_bits_per_s
                };
                tab.stream = bytes(rate.map_or(OWN, |it| it / 1000));
            }
            let count = self.tabs.len();
            self.plan = (self.control).tick(
                at(self.now_ms),
                &mut self.tabs,
                &BTreeSet::new(),
                &self.node,
            );
            self.tabs.truncate(count);
            self.tabs.iter_mut().for_each(|it| it.report = None);
        }
        let kbits = |it: u64| it / 1000;
        (
            self.plan.top_bits_per_s.map_or(OWN, kbits),
            self.plan.low_bits_per_s.map(kbits),
        )
    }

    fn count(&self, is_so: impl Fn(&Place) -> bool) -> usize {
        self.tabs.iter().filter(|it| is_so(&it.place)).count()
    }

    fn low(&self) -> usize {
        self.count(|it| it.rendition == Some(Rendition::Low))
    }
}

#[test]
fn the_top_rate_fits_with_room_for_one_more_and_stays_above_the_floor() {
    for (tabs, limit, rate) in [
        (2, 13_000, OWN),
        (10, 16_000, 1300),
        (1, 2000, 1700),
        (100, 8000, 400),
    ] {
        assert_eq!(
            Show::new(tabs, Some(limit)).run(5),
            (rate, None),
            "{tabs} tabs"
        );
    }
}

#[test]
fn a_step_that_keeps_failing_is_tried_ever_more_rarely() {
    let (mut ladder, steps) = (
        Ladder::default(),
        Steps {
            floor: 400_000,
            own: 6_000_000,
        },
    );
    let trials = (0..4000).filter(|tick| {
        // The supply looks larger than it is until it is used.
        let (before, most) = (
            ladder.rate,
            if ladder.rate == Some(1_000_000) {
                1_300_000
            } else {
                1_000_000
            },
        );
        ladder.update(
            at(250 * tick),
            steps,
            |it| it <= most,
            before != Some(1_000_000),
        );
        before == Some(1_000_000) && ladder.rate != before
    });
    let seconds = Vec::from_iter(trials.map(|tick| tick / 4));
    let rests = Vec::from_iter(seconds.windows(2).map(|two| two[1] - two[0]));
    assert_eq!(rests, [6, 10, 18, 34, 66, 130, 242, 242, 242]);
}

#[test]
fn a_slow_line_gets_the_low_rendition_until_its_limit_is_forgotten() {
    let mut show = Show::new(3, None);
    show.tabs[0].report = Some(bytes(2500));
    assert_eq!((show.run(2), show.low()), ((OWN, Some(1700)), 1));
    show.tabs[1].report = Some(bytes(900));
    assert_eq!((show.run(3), show.low()), ((OWN, Some(550)), 2));
    assert_eq!((show.run(95), show.low()), ((OWN, Some(550)), 0));
    assert_eq!(show.run(30), (OWN, None));
}

#[test]
fn reports_from_nearly_all_move_nobody() {
    let mut show = Show::new(10, None);
    (0..7).for_each(|it| show.tabs[it].report = Some(bytes(2500)));
    assert_eq!((show.run(5), show.low()), ((OWN, None), 0));
}

#[test]
fn a_viewers_choice_overrides_its_line_unless_the_rate_is_fixed() {
    let mut show = Show::new(2, None);
    (show.tabs[0].pinned, show.tabs[1].pinned) = (Some(Rendition::Top), Some(Rendition::Low));
    show.tabs[0].report = Some(bytes(500));
    assert_eq!((show.run(3), show.low()), ((OWN, Some(1000)), 1));
    show.node.encoder = None;
    assert_eq!(show.run(1), (OWN, None));
}

#[test]
fn tabs_that_report_the_floor_take_a_quarter_of_the_budget_at_most() {
    let mut show = Show::new(100, Some(16_000));
    for (number, tab) in show.tabs.iter_mut().enumerate() {
        match number < 30 {
            true => (tab.pinned, tab.report) = (Some(Rendition::Low), Some(1.0)),
            false => (tab.is_carried, tab.served_share, tab.offered) = (true, 0.0, bytes(10_000)),
        }
    }
    assert_eq!(show.run(40), (OWN, Some(400)));
}

#[test]
fn strong_relays_help_the_low_rendition_of_a_large_audience() {
    for (tabs, helpers) in [(100, 0), (101, 3)] {
        let mut show = Show::new(tabs, None);
        (0..10).for_each(|it| show.tabs[it].pinned = Some(Rendition::Low));
        for (number, tab) in show.tabs.iter_mut().enumerate() {
            (tab.is_carried, tab.offered) =
                (true, bytes(OWN) * if number < 50 { 2.5 } else { 4.0 });
        }
        show.run(5);
        assert_eq!(show.count(|it| it.helps), helpers);
        assert!(show.tabs[..50].iter().all(|it| !it.place.helps));
        show.tabs.iter_mut().for_each(|it| it.pinned = None);
        show.run(1);
        assert_eq!(show.count(|it| it.helps), 0);
    }
}

#[test]
fn a_player_that_lags_gets_the_low_rendition_until_it_has_long_fetched_fast() {
    let mut show = Show::new(0, None);
    let mut run = |line: u64, seconds: u64| {
        for _ in 0..seconds {
            let low = show
                .plan
                .low_bits_per_s
                .filter(|_| show.control.low_players.contains(&0));
            let player = |number, line: u64, low: Option<u64>| {
                let rate = low.map_or(OWN, |it| it / 1000);
                let reading = Reading {
                    lags: line < rate,
                    is_saturated: line < rate,
                    is_fluent: line >= rate,
                    bytes_per_s: bytes(line.min(rate)),
                    fetches: Some(bytes(line)),
                    ..Reading::default()
                };
                Player {
                    number: Some(number),
                    is_low: low.is_some(),
                    address: Some(number),
                    bits_per_s: 1000 * rate,
                    reading: Some(reading),
                    waits: false,
                }
            };
            show.node.players = vec![player(0, line, low), player(1, 30_000, None)];
            assert_eq!(show.run(1).0, OWN);
        }
        let low = show.control.low_players.iter().eq(&[0]);
        show.plan.low_bits_per_s.filter(|_| low).map(|it| it / 1000)
    };
    assert_eq!(run(30_000, 5), None);
    assert_eq!(run(2500, 3), Some(1700));
    assert!((0..600).all(|_| run(2500, 1) == Some(1700)));
    assert_eq!(run(800, 5), Some(550));
    assert_eq!([85, 10].map(|it| run(30_000, it)), [Some(550), None]);
}

#[test]
fn players_are_evicted_only_when_the_rate_cannot_fall() {
    let mut show = Show::new(0, Some(1000));
    show.node.players = vec![
        Player {
            bits_per_s: 1000 * OWN,
            ..Player::default()
        };
        3
    ];
    show.now_ms += 250;
    let plan = (show.control).tick(
        at(show.now_ms),
        &mut Vec::new(),
        &BTreeSet::new(),
        &show.node,
    );
    assert_eq!(
        (plan.top_bits_per_s, plan.evicts_beyond_bits_per_s),
        (Some(400_000), None)
    );
    show.node
        .players
        .iter_mut()
        .for_each(|it| it.bits_per_s = 400_000);
    show.run(3);
    assert_eq!(show.plan.evicts_beyond_bits_per_s, Some(1_000_000));
}

#[test]
fn a_speed_test_gives_way_to_a_player_that_waits_and_expires() {
    for (peers, seconds) in [(0, 4), (1, 60)] {
        let mut show = Show::new(0, None);
        show.node = Node {
            speed_test_bits_per_s: Some(8_000_000),
            owed_to_peers_bits_per_s: peers,
            ..Node::default()
        };
        show.run(60);
        assert_eq!(show.plan.capacity_bits_per_s, Some(8_000_000));
        show.node.players = vec![Player {
            address: Some(0),
            waits: true,
            ..Player::default()
        }];
        show.run(seconds);
        assert!(
            matches!(show.plan.capacity_bits_per_s, Some(31_000_000..33_000_000)),
            "{:?}",
            show.plan
        );
        show.node.players.clear();
        show.run(901);
        assert_eq!(show.plan.capacity_bits_per_s, None);
    }
}

#[test]
fn most_addresses_have_to_lag_unless_a_third_carry_more() {
    let (lagging, slower, faster) = ((true, 1.0), (false, 0.5), (false, 2.0));
    for (groups, is_congested) in [
        ([(6, lagging), (4, faster)], false),
        ([(7, lagging), (3, faster)], true),
        ([(6, lagging), (4, slower)], true),
        ([(5, lagging), (5, slower)], false),
    ] {
        let path = |(lags, bytes_per_s): (bool, f64)| Path {
            reading: Some(Reading {
                lags,
                is_fluent: !lags,
                bytes_per_s,
                ..Reading::default()
            }),
            ..Path::default()
        };
        let mut paths = Vec::from_iter(
            groups
                .iter()
                .flat_map(|(count, it)| vec![path(*it); *count]),
        );
        assert_eq!(
            held_back(paths.iter(), |it| it.lags).is_some(),
            is_congested,
            "{groups:?}"
        );
        paths[..groups[0].0]
            .iter_mut()
            .for_each(|it| it.address = Some(1));
        assert_eq!(held_back(paths.iter(), |it| it.lags), None, "{groups:?}");
    }
}

#[test]
fn one_reading_never_sets_the_capacity() {
    let mut show = Show::new(2, None);
    let capacities =
        [(true, 5000), (false, 9000), (true, 20_000), (true, 12_000)].map(|(lags, carried)| {
            let reading = Reading {
                lags,
                bytes_per_s: bytes(carried / 2),
                ..Reading::default()
            };
            show.tabs
                .iter_mut()
                .for_each(|it| it.reading = Some(reading));
            show.now_ms += 250;
            let plan = (show.control).tick(
                at(show.now_ms),
                &mut show.tabs,
                &BTreeSet::new(),
                &show.node,
            );
            plan.capacity_bits_per_s
        });
    assert_eq!(capacities, [None, None, None, Some(20_000_000)]);
}

#[test]
fn repairs_take_a_bounded_share_and_urgent_ones_twice_as_much() {
    for (is_urgent, load, share) in [
        (false, 0.0, 0.15),
        (true, 0.0, 0.3),
        (true, 8e5, 0.2),
        (true, 1e6, 0.05),
    ] {
        let (mut budget, mut taken) = (Budget::default(), 0);
        let node = Node {
            limit_bits_per_s: Some(8_000_000),
            ..Node::default()
        };
        for tick in 1..=120 {
            budget.measure(at(250 * tick), PLAN_EVERY, &[], &node);
            (budget.load, taken) = (load, 0);
            while budget.grants_repair(is_urgent) && taken < 250_000 {
                budget.count(Traffic::Aside, 500);
                taken += 500;
            }
        }
        assert!(
            (taken as f64 / 25e4 - share).abs() < 0.01,
            "{taken} for {share}"
        );
    }
}
