//! A planner whose two tabs connect at their own speeds.

use super::{Output, PLAN_EVERY, Planner, Scarcity, TabId};
use crate::{
    message::{MAX_RECEIVERS, PairId, Role, ToNode, ToTab},
    stream::Stream,
    tests::{at, stream},
};
use hamlet_consensus::test_kit::Dice;
use std::collections::BTreeMap;

const NEVER_MS: u64 = 1 << 40;

struct World {
    planner: Planner,
    now_ms: u64,
    scarcity: Option<Scarcity>,
    /// How long each tab takes as a relay until it delivers.
    setup_ms: [u64; 2],
    /// The receiver of each pending pair, and when it confirms.
    pending: BTreeMap<PairId, (TabId, u64)>,
}

impl World {
    fn new(capacities: [u8; 2], setup_ms: [u64; 2]) -> World {
        let mut world = World {
            planner: Planner::new(Stream::new(stream(1).network, stream(1).source, 16, 32)),
            now_ms: 0,
            scarcity: None,
            setup_ms,
            pending: BTreeMap::new(),
        };
        for (id, capacity) in (0..).zip(capacities) {
            world.planner.join(id);
            world.tell(id, ToNode::Capacity(Some(capacity)));
        }
        world
    }

    /// The first tab relays the whole stream, and the second nothing.
    fn one_sided() -> World {
        let mut world = World::new([MAX_RECEIVERS, 0], [250; 2]);
        world.run(10);
        assert_eq!(world.run(10), [0.0, 1.0]);
        world
    }

    fn tell(&mut self, from: TabId, message: ToNode) {
        let now = at(self.now_ms);
        self.planner.receive(now, from, &message.encode()).unwrap();
    }

    /// Returns the mean share of the stream that each tab gets from the other in this time.
    fn run(&mut self, seconds: u64) -> [f64; 2] {
        let steps = 1000 * seconds / PLAN_EVERY.as_millis() as u64;
        let mut sums = [0.0; 2];
        for _ in 0..steps {
            self.step();
            for (id, sum) in (0..).zip(&mut sums) {
                *sum += 1.0 - self.planner.share_from_node(id);
            }
        }
        sums.map(|sum| sum / steps as f64)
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
            if let Ok(ToTab::Pair(pair, Role::Receiver, _)) = ToTab::decode(&bytes) {
                let ms = self.now_ms + self.setup_ms[1 - id as usize];
                self.pending.insert(pair, (id, ms));
            }
        }
    }
}

#[test]
fn two_tabs_come_to_relay_equal_shares_whichever_connects_faster() {
    for seed in 0..32 {
        let mut dice = Dice::new(seed, 0);
        let setup_ms = [(); 2].map(|()| dice.within(100, 4500));
        let mut world = World::new([MAX_RECEIVERS; 2], setup_ms);
        world.run(30);
        assert_eq!(world.run(60), [0.5; 2], "seed {seed}: {setup_ms:?}");
    }
}

#[test]
fn a_tab_that_begins_to_relay_takes_over_as_much_of_its_share_as_it_can() {
    for (capacity, shares) in [(MAX_RECEIVERS, [0.5; 2]), (2, [0.25, 0.75])] {
        let mut world = World::one_sided();
        world.tell(1, ToNode::Capacity(Some(capacity)));
        world.run(10);
        assert_eq!(world.run(60), shares);
    }
}

#[test]
fn a_tab_that_never_delivers_is_offered_a_share_ever_more_rarely() {
    let mut world = World::new([MAX_RECEIVERS; 2], [250, NEVER_MS]);
    let [_, from_peers] = world.run(600);
    assert!(from_peers >= 0.85, "{from_peers}");
}

#[test]
fn tabs_keep_their_roles_while_the_uplink_is_scarce() {
    let mut world = World::one_sided();
    world.scarcity = Some(Scarcity {
        streams: 2,
        spare_copies: 4,
        is_congested: false,
    });
    world.tell(1, ToNode::Capacity(Some(MAX_RECEIVERS)));
    assert_eq!(world.run(60), [0.0, 1.0]);
    world.scarcity = None;
    world.run(10);
    assert_eq!(world.run(60), [0.5; 2]);
}

#[test]
fn a_relay_without_pairing_budget_keeps_its_role_until_it_has_some_again() {
    let mut world = World::one_sided();
    let now = at(world.now_ms);
    let record = &mut world.planner.tabs.get_mut(&0).unwrap().record;
    while record.may_pair(now) {
        record.count_pairing(now);
    }
    world.tell(1, ToNode::Capacity(Some(MAX_RECEIVERS)));
    assert_eq!(world.run(3), [0.0, 1.0]);
    world.run(20);
    assert_eq!(world.run(60), [0.5; 2]);
}

#[test]
fn a_relay_on_the_second_hop_keeps_its_role() {
    let mut world = World::one_sided();
    world.planner.join(2);
    for id in [1, 2] {
        world.tell(id, ToNode::Capacity(Some(MAX_RECEIVERS)));
    }
    for stripe in 0..world.planner.stream.stripes() {
        let pair = world.planner.next_pair;
        world.planner.open(at(world.now_ms), 1, 2, stripe);
        world.tell(2, ToNode::Confirm(pair));
    }
    world.planner.outputs.clear();
    world.planner.plan(at(world.now_ms));
    assert_eq!(world.planner.poll(), None);
}
