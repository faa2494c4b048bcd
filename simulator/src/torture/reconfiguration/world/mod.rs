//! One run: peers whose clusters change, under a plan.

mod commands;
mod honest;
mod plots;

use super::{
    adversary::{ByzantineMember, Lie},
    network::arrival,
    oracle::Oracle,
    plan::{Plan, PlannedChange},
    society::Society,
};
use crate::torture::{Outcome, byzantine::Team, oracle::Violation, with_mutants};
use hamlet_consensus::{
    Epoch, Terms,
    hash::Hash,
    identity::PeerId,
    mutant::Mutants,
    reconfiguration::{EpochManager, Input, Parcel, Tag},
    test_kit::{Agenda, CheapKeys, Dice, Stores},
    time::Time,
};
use std::{collections::BTreeMap, sync::Arc};

/// How long after stabilisation everything must be done, in microseconds.
const TIMEOUT: u64 = 120_000_000;
/// The most events of one run: more means that peers talk without end.
const MAX_EVENTS: u64 = 1_500_000;

enum Event {
    Parcel {
        from: u8,
        to: u8,
        parcel: Parcel,
    },
    Wake(u8),
    Note(u64),
    Change(PlannedChange),
    Crash(u8),
    Restart(u8),
    /// The next move of those who plot in this epoch.
    Plot(Tag),
    Stable,
    Look,
}

#[derive(Default)]
struct Node {
    epochs: Option<Box<EpochManager<Society>>>,
    stores: Stores,
    /// When it is to be woken.
    alarm: u64,
    /// After how many outputs it crashes; 0 for never.
    fuse: u64,
}

struct World {
    plan: Plan,
    founding: Arc<Epoch>,
    keys: CheapKeys,
    nodes: Vec<Node>,
    adversaries: BTreeMap<u8, ByzantineMember>,
    /// Byzantine members who plot, by epoch, and when their next move is.
    plots: BTreeMap<Tag, (Team, u64)>,
    dice: Dice,
    roads: Dice,
    oracle: Oracle,
    now: u64,
    agenda: Agenda<Event>,
    /// Notes that must get done, and who knows of each.
    due: BTreeMap<u64, u8>,
    /// How many commands have not been submitted yet.
    open: usize,
    ended: bool,
    count: u64,
    messages: u64,
    crashes: u64,
}

/// Carries out a plan.
pub fn run(plan: &Plan) -> Outcome {
    run_with(plan, Mutants::default())
}

/// Carries out a plan, with a rule broken.
pub fn run_with(plan: &Plan, mutants: Mutants) -> Outcome {
    World::new(plan, mutants).run()
}

impl World {
    fn new(plan: &Plan, mutants: Mutants) -> World {
        let keys = CheapKeys::new(plan.seed);
        let members = plan.founders.iter().copied().map(CheapKeys::id).collect();
        let terms = Terms {
            snapshot_every: plan.snapshot_every,
            model: plan.model,
        };
        let epoch = Epoch::new(Hash([1; 32]), Hash([2; 32]), 0, terms, members);
        let epoch = epoch.map(|epoch| with_mutants(epoch, mutants));
        let founding = Arc::new(
            epoch.unwrap_or_else(|error| panic!("a plan with an impossible epoch: {error}")),
        );
        let mut world = World {
            oracle: Oracle::new(plan, keys, founding.clone()),
            nodes: (0..plan.peers).map(|_| Node::default()).collect(),
            adversaries: (plan.adversaries.iter())
                .map(|adversary| {
                    (
                        *adversary,
                        ByzantineMember::new(plan, *adversary, &founding, keys),
                    )
                })
                .collect(),
            plots: BTreeMap::new(),
            dice: Dice::new(plan.seed, 21),
            roads: Dice::new(plan.seed, 22),
            plan: plan.clone(),
            founding,
            keys,
            now: 0,
            agenda: Agenda::default(),
            due: BTreeMap::new(),
            open: plan.notes.len() + plan.changes.len(),
            ended: false,
            count: 0,
            messages: 0,
            crashes: 0,
        };
        for peer in 0..plan.peers {
            match plan.is_honest(peer) {
                true => world.enter(plan.starts[usize::from(peer)], Event::Restart(peer)),
                false => world.enter(0, Event::Wake(peer)),
            }
        }
        for (note, at) in (0..).zip(&plan.notes) {
            world.enter(*at, Event::Note(note));
        }
        for (at, wish) in &plan.changes {
            world.enter(*at, Event::Change(*wish));
        }
        for (at, peer) in &plan.crashes {
            world.enter(*at, Event::Crash(*peer));
        }
        world.enter(plan.stable_at, Event::Stable);
        world
    }

    fn enter(&mut self, at: u64, event: Event) {
        self.agenda.enter(at.max(self.now), event);
    }

    fn run(mut self) -> Outcome {
        let timeout = self.plan.stable_at + TIMEOUT;
        while let Some((at, event)) = self.agenda.take() {
            self.now = at;
            self.count += 1;
            if at > timeout || self.count > MAX_EVENTS {
                let text = self.missing().unwrap_or_else(|| "talk without end".into());
                self.oracle.blame(Violation::Stuck(text));
            }
            self.happen(event);
            if self.ended || self.oracle.violation().is_some() {
                break;
            }
        }
        Outcome {
            violation: self.oracle.violation().cloned(),
            commands: self.oracle.total(),
            events: self.count,
            messages: self.messages,
            votes: self.oracle.votes(),
            crashes: self.crashes,
            micros: self.now,
        }
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Parcel { from, to, parcel } => {
                let adversary = !self.plan.is_honest(from);
                let from = CheapKeys::id(from);
                if self.plan.is_honest(to) {
                    if adversary {
                        self.oracle.learn(&parcel);
                    }
                    self.handle(to, Input::Parcel { from, parcel });
                } else {
                    self.overhear(to, from, &parcel);
                    self.lie(to, Some((from, parcel)));
                }
            }
            Event::Plot(epoch) => self.plot(epoch),
            Event::Wake(peer) if self.plan.is_honest(peer) => {
                let node = &mut self.nodes[usize::from(peer)];
                if node.alarm <= self.now {
                    node.alarm = u64::MAX;
                    self.handle(peer, Input::Wake);
                }
            }
            Event::Wake(peer) => self.lie(peer, None),
            Event::Note(note) => self.note(note),
            Event::Change(wish) => self.change(wish),
            Event::Crash(peer) if self.plan.is_honest(peer) => self.crash(peer),
            Event::Crash(_) => {}
            Event::Restart(peer) => self.restart(peer),
            Event::Stable => {
                for peer in 0..self.plan.peers {
                    self.nodes[usize::from(peer)].fuse = 0;
                    if self.plan.is_honest(peer) {
                        self.restart(peer);
                    }
                }
                self.enter(self.now, Event::Look);
            }
            Event::Look => match self.missing() {
                None => self.ended = true,
                Some(_) => self.enter(self.now + 100_000, Event::Look),
            },
        }
    }

    fn lie(&mut self, adversary: u8, heard: Option<(PeerId, Parcel)>) {
        let now = Time::from_micros(self.now);
        let Some(mind) = self.adversaries.get_mut(&adversary) else {
            return;
        };
        let lies: Vec<Lie> = mind.handle(now, heard);
        let alarm = mind.alarm().as_micros().max(self.now + 10_000);
        let node = &mut self.nodes[usize::from(adversary)];
        if node.alarm <= self.now || alarm < node.alarm {
            node.alarm = alarm;
            if alarm < u64::MAX {
                self.enter(alarm, Event::Wake(adversary));
            }
        }
        for (to, parcel) in lies {
            // Byzantine members that plot say nothing else in an epoch.
            if !self.plan.plot || matches!(parcel, Parcel::Transfer(_)) {
                self.carry(adversary, to, parcel);
            }
        }
    }

    fn carry(&mut self, from: u8, to: PeerId, parcel: Parcel) {
        let to = to.0[0];
        if to >= self.plan.peers {
            return;
        }
        if let Some(at) = arrival(&self.plan, &mut self.roads, self.now, from, to) {
            self.enter(at, Event::Parcel { from, to, parcel });
        }
    }
}
