//! A planner whose tabs confirm their pairs after a while, or never.

use super::{Output, PLAN_EVERY, Planner, Scarcity, Standing, TabId, member::Place};
use crate::{
    message::{PairId, Role, ToNode, ToTab},
    stream::Stream,
    tests::{at, stream},
};
use hamlet_consensus::test_kit::Dice;
use std::collections::BTreeMap;

const NEVER_MS: u64 = 1 << 40;
/// An uplink that feeds two roots of each stripe, and little else.
const HOME: Scarcity = Scarcity {
    copies: 24.0,
    roots: 18.0,
    pairs: 40,
    is_short: true,
    is_congested: false,
};

#[derive(Clone, Copy)]
struct Viewer {
    capacity: u8,
    /// How long it takes as a relay until it delivers.
    setup_ms: u64,
    /// Its subnet, if it is in the office.
    subnet: Option<u64>,
}

const LAPTOP: Viewer = Viewer {
    capacity: 24,
    setup_ms: 750,
    subnet: None,
};
const PHONE: Viewer = Viewer {
    capacity: 0,
    ..LAPTOP
};

struct World {
    planner: Planner,
    now_ms: u64,
    scarcity: Option<Scarcity>,
    viewers: Vec<Viewer>,
    /// The receiver of each pending pair, and when it confirms.
    pending: BTreeMap<PairId, (TabId, u64)>,
}

impl World {
    fn new(scarcity: Option<Scarcity>, viewers: impl IntoIterator<Item = Viewer>) -> World {
        let mut world = World {
            planner: Planner::new(Stream::new(stream(1).network, stream(1).source, 16, 40)),
            now_ms: 0,
            scarcity,
            viewers: Vec::new(),
            pending: BTreeMap::new(),
        };
        viewers.into_iter().for_each(|it| world.join(it));
        world
    }

    fn join(&mut self, viewer: Viewer) {
        let id = self.viewers.len() as TabId;
        self.viewers.push(viewer);
        self.planner.join(id);
        let standing = Standing {
            waits: self.scarcity.is_some(),
            is_busy: false,
            is_own: false,
            address: Some(viewer.subnet.map_or(id + 1, |_| 0)),
        };
        self.planner.set_standing(id, standing);
        self.tell(id, ToNode::Capacity(Some(viewer.capacity)));
    }

    fn tell(&mut self, from: TabId, message: ToNode) {
        let now = at(self.now_ms);
        self.planner.receive(now, from, &message.encode()).unwrap();
    }

    fn run(&mut self, seconds: u64) {
        (0..1000 * seconds / PLAN_EVERY.as_millis() as u64).for_each(|_| self.step());
    }

    fn step(&mut self) {
        self.now_ms += PLAN_EVERY.as_millis() as u64;
        let due = self.pending.extract_if(.., |_, (_, ms)| *ms <= self.now_ms);
        for (pair, (receiver, _)) in due.collect::<Vec<_>>() {
            self.tell(receiver, ToNode::Confirm(pair));
        }
        self.planner.next_segment(at(self.now_ms), 0, self.now_ms);
        self.planner.plan_within(at(self.now_ms), self.scarcity);
        while let Some(Output::Send(id, bytes)) = self.planner.poll() {
            if let Ok(ToTab::Pair(pair, Role::Receiver, _)) = ToTab::decode(&bytes)
                && let Some(relay) = self
                    .planner
                    .pairs
                    .get(&pair)
                    .map(|it| self.viewers[it.relay as usize])
            {
                let are_apart = relay
                    .subnet
                    .zip(self.viewers[id as usize].subnet)
                    .is_some_and(|(a, b)| a != b);
                self.pending.insert(
                    pair,
                    (
                        id,
                        self.now_ms + if are_apart { NEVER_MS } else { relay.setup_ms },
                    ),
                );
            }
        }
    }

    /// How many stripes each tab gets along an unbroken path from the node.
    fn stripes(&self) -> Vec<u8> {
        let tabs = self.planner.tabs.values();
        tabs.map(|it| it.stripes(|it| it.depth.is_some()).len())
            .collect()
    }

    fn count(&self, is_so: impl Fn(TabId, &Place) -> bool) -> usize {
        let places = self
            .planner
            .tabs
            .iter()
            .flat_map(|(id, tab)| tab.places.iter().map(|it| (*id, it)));
        places.filter(|(id, it)| is_so(*id, it)).count()
    }

    /// Follows every path upwards.
    fn assert_sound(&self) {
        for (tab, stripe) in self
            .planner
            .tabs
            .values()
            .flat_map(|it| (0..9).map(move |stripe| (it, stripe)))
        {
            let above = |place: &&Place| Some(self.planner.tabs[&place.parent?.1].place(stripe));
            let path: Vec<&Place> = std::iter::successors(Some(tab.place(stripe)), above)
                .take(200)
                .collect();
            assert!(path.len() < 200, "a cycle");
            let depth = path[path.len() - 1].is_root.then_some(path.len() as u8);
            assert_eq!(tab.place(stripe).depth, depth);
            assert!(tab.relays.len() <= usize::from(tab.capacity.unwrap()) + 2);
        }
    }
}

#[test]
fn two_tabs_relay_half_each_whichever_connects_faster() {
    for seed in 0..32 {
        let mut dice = Dice::new(seed, 0);
        let setups_ms = [(); 2].map(|()| dice.within(100, 4500));
        let mut world = World::new(
            None,
            setups_ms.map(|setup_ms| Viewer { setup_ms, ..LAPTOP }),
        );
        world.run(30);
        assert_eq!(
            [0, 1].map(|it| world.planner.share_from_node(it)),
            [0.5; 2],
            "seed {seed}: {setups_ms:?}"
        );
    }
}

#[test]
fn a_tab_that_never_delivers_is_offered_a_share_ever_more_rarely() {
    let mut world = World::new(
        None,
        [
            LAPTOP,
            Viewer {
                setup_ms: NEVER_MS,
                ..LAPTOP
            },
        ],
    );
    let from_node = (0..600).map(|_| {
        world.run(1);
        world.planner.share_from_node(1)
    });
    let from_peers = 1.0 - from_node.sum::<f64>() / 600.0;
    assert!(from_peers >= 0.85, "{from_peers}");
}

#[test]
fn trees_have_no_cycle_under_churn_and_come_to_feed_everybody_from_few_roots() {
    for seed in 0..4 {
        println!("seed {seed}");
        let (mut dice, mut world) = (Dice::new(seed, 0), World::new(Some(HOME), []));
        for step in 0..240 {
            let capacity = if dice.below(5) < 2 {
                0
            } else {
                dice.within(8, 40) as u8
            };
            let setup_ms = if dice.below(10) == 0 {
                NEVER_MS
            } else {
                dice.within(250, 2000)
            };
            world.join(Viewer {
                capacity,
                setup_ms,
                subnet: None,
            });
            if step > 40 {
                world.planner.leave(dice.below(step));
            }
            world.step();
            world.assert_sound();
        }
        world.run(40);
        world.assert_sound();
        assert!(
            world.stripes().iter().all(|it| *it >= 8),
            "{:?}",
            world.stripes()
        );
        assert!(world.count(|_, it| it.is_root) <= 18);
        assert!(world.count(|_, it| it.depth > Some(2)) > 0);
    }
}

#[test]
fn the_strongest_relay_climbs_to_the_top() {
    let mut world = World::new(
        Some(HOME),
        [Viewer {
            capacity: 12,
            ..LAPTOP
        }; 100],
    );
    world.run(40);
    world.join(Viewer {
        capacity: 60,
        ..LAPTOP
    });
    world.run(30);
    let strongest = &world.planner.tabs[&100];
    assert!(strongest.place(strongest.home.unwrap()).is_root);
    assert!(world.count(|_, it| it.is_root) <= 18);
}

#[test]
fn in_a_shortage_the_newest_phones_get_nothing_and_the_others_everything() {
    let mut world = World::new(
        Some(Scarcity {
            copies: 18.0,
            ..HOME
        }),
        [[LAPTOP; 18], [PHONE; 18], [PHONE; 18], [PHONE; 18]].concat(),
    );
    world.run(60);
    let stripes = world.stripes();
    assert!(
        stripes[..50].iter().all(|it| *it >= 8) && stripes[58..].iter().all(|it| *it == 0),
        "{stripes:?}"
    );
}

#[test]
fn each_subnet_of_an_office_draws_the_stream_about_once() {
    for subnets in [1, 3] {
        let mut world = World::new(Some(HOME), [LAPTOP; 20]);
        for number in 0..30 * subnets {
            world.run(1);
            world.join(Viewer {
                subnet: Some(number % subnets),
                ..LAPTOP
            });
        }
        world.run(60);
        world.assert_sound();
        assert!(
            world.stripes().iter().all(|it| *it >= 8),
            "{:?}",
            world.stripes()
        );
        let entries = world.count(|id, it| {
            id >= 20 && (it.is_root || it.parent.is_some_and(|(_, relay)| relay < 20))
        });
        assert!(entries as u64 <= 10 * subnets, "{entries} for {subnets}");
    }
}
