//! One run.

use super::{
    oracle::Oracle,
    plan::{OperatorAction, Plan},
};
use crate::{
    control::Control,
    machines::DiskFate,
    torture::{Outcome, Violation},
};
use hamlet_consensus::{beacon::SecretKey, test_kit::Dice};
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::{PeerId, SimulatedAuthority},
        time::{Duration, Time},
        wire::Frame,
    },
    cluster::{
        Agreed, Part, Step,
        card::Card,
        command::{LogEntry, Motion},
    },
    io::{Class, Event, Input, Output},
    network::genesis::{Genesis, Parameters, Publisher},
    peer::Peer,
    test_kit::{self, Course, SEGMENT, World, id},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// How long after stabilisation everybody has to come to the same, in milliseconds.
const TIMEOUT: u64 = 60_000;
/// How many peers wait to be added, at most.
const WAITING: usize = 400;
const SEGMENT_BYTES: usize = 4_000;

/// Events other than messages between peers.
pub(super) enum Happening {
    OperatorAction(usize),
    Crash(usize),
    Restart(PeerId),
    Stable,
}

/// A run under a plan.
pub(super) struct Run {
    plan: Plan,
    authority: SimulatedAuthority,
    /// All peers, founders in the order of their clusters.
    ids: Vec<PeerId>,
    silent: BTreeSet<PeerId>,
    dice: Dice,
    is_stable: bool,
    pub oracle: Oracle,
    messages: u64,
    crashes: u64,
    /// The agreement traffic that peers sent.
    pub control: Control,
    /// When newcomers were wanted by all operators, began an epoch as members, and first relayed a shard.
    pub arrivals: BTreeMap<PeerId, Arrival>,
}

/// How a newcomer arrived, in microseconds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Arrival {
    pub wanted: u64,
    pub began: Option<u64>,
    pub relays: Option<u64>,
}

/// Carries out a plan.
pub fn run(plan: &Plan) -> Outcome {
    let mut world = begin(plan.clone());
    live_until(&mut world, plan.stable_at + TIMEOUT);
    if world.course.oracle.broken.is_none()
        && let Err(stuck) = settle(&world)
    {
        world.course.oracle.blame(Violation::Stuck(stuck));
    }
    let run = world.course;
    Outcome {
        violation: run.oracle.broken,
        commands: run.oracle.commands,
        events: world.events,
        messages: run.messages,
        votes: run.control.votes,
        crashes: run.crashes,
        micros: world.now.as_micros(),
    }
}

/// Lives until a time, in milliseconds, or until a promise is broken.
pub(super) fn live_until(world: &mut World<Run>, ms: u64) {
    let until = Time::from_micros(ms * 1000);
    world.pass_until(until, |world| world.course.oracle.broken.is_some());
}

impl Course for Run {
    type Event = Happening;

    fn happen(world: &mut World<Run>, event: Happening) {
        match event {
            Happening::OperatorAction(number) => wish(world, number),
            Happening::Crash(number) => crash(world, number),
            Happening::Restart(peer) => start(world, peer),
            Happening::Stable => {
                world.course.is_stable = true;
                for peer in world.course.ids.clone() {
                    start(world, peer);
                }
            }
        }
    }

    fn carry(
        &mut self,
        _now: Time,
        _way: (PeerId, PeerId),
        _class: Option<Class>,
        _frame: &Frame,
    ) -> Option<Duration> {
        let loss = if self.is_stable { 0 } else { self.plan.loss };
        let (low, high) = self.plan.latency;
        let arrives = !self.dice.chance(loss);
        arrives.then(|| Duration::from_micros(self.dice.within(low, high)))
    }

    fn wanted(&mut self, now: Time, peer: &Peer, output: &Output) {
        let (by, silent) = (peer.id(), &self.silent);
        let honest = |peer: PeerId| !silent.contains(&peer);
        let arrival = self.arrivals.get_mut(&by);
        match output {
            Output::Agreement(Step::Send { to, frame, .. })
            | Output::Send {
                to,
                frame,
                class: Class::Control,
                ..
            } => {
                let (bytes, receivers) = (frame.len() as u64, to.len() as u64);
                self.control.sent(frame, bytes, receivers);
                self.messages += receivers;
            }
            Output::Send { to, class, .. } => {
                if let (Class::Live, Some(arrival)) = (class, arrival) {
                    arrival.relays.get_or_insert(now.as_micros());
                }
                self.messages += to.len() as u64;
            }
            Output::Event(Event::Agreed(agreed)) => {
                if let (Agreed::Began(_), Some(arrival)) = (agreed, arrival) {
                    arrival.began.get_or_insert(now.as_micros());
                }
                let cluster = peer.view().newest().own.id;
                self.oracle.agreed(cluster, by, agreed, honest);
                if self.plan.is_gentle() {
                    self.oracle.put_out(cluster, agreed, honest);
                }
            }
            Output::Event(Event::Convicted { culprit, .. }) if honest(*culprit) => {
                let text = format!("{by:?} holds evidence against {culprit:?}");
                self.oracle.blame(Violation::Framed(text));
            }
            Output::Deliver(segment) => {
                let whole = self.plan.is_gentle();
                self.oracle.played(by, segment.number, whole);
            }
            _ => {}
        }
    }

    fn done(&mut self, peer: &Peer) {
        let own = peer.view().newest().own.clone();
        self.oracle.knows(peer.id(), own);
    }
}

/// A world under this plan, in which all founders have started.
pub(super) fn begin(plan: Plan) -> World<Run> {
    let founders = usize::from(plan.clusters) * usize::from(plan.size);
    let authority = SimulatedAuthority::new([plan.seed as u8; 32]);
    let parameters = Parameters {
        // Free riders are put out, down to this many members.
        g_min: 2,
        g_max: plan.size,
        n: plan.slots.0,
        k: plan.slots.1,
        h: 2,
        epoch_ms: plan.epoch_ms,
        // Reports are made, and nobody is silent for that long.
        silence_ms: Some(600_000),
        fault_model: plan.model,
        ..Parameters::for_peers(founders)
    };
    let genesis = Genesis {
        name: "torture".into(),
        seed: Hash([plan.seed as u8; 32]),
        publishers: vec![Publisher {
            stream: id(0),
            max_bits_per_s: 1_000_000,
        }],
        ..test_kit::genesis((0..founders).map(id), parameters)
    };
    let network = genesis.found();
    let network = network.unwrap_or_else(|error| panic!("a plan without a network: {error}"));
    let clusters = || network.clusters().iter().map(|cluster| cluster.members());
    let silent = clusters().flat_map(|members| {
        let others = members.iter().filter(|member| **member != id(0));
        others.take(plan.silent.into())
    });
    let run = Run {
        silent: silent.copied().collect(),
        ids: clusters().flatten().copied().collect(),
        dice: Dice::new(plan.seed, 1),
        authority: authority.clone(),
        is_stable: false,
        oracle: Oracle::default(),
        messages: 0,
        crashes: 0,
        control: Control::default(),
        arrivals: BTreeMap::new(),
        plan: plan.clone(),
    };
    let mut world = World::new(network, Arc::new(authority), run);
    for founder in world.course.ids.clone() {
        start(&mut world, founder);
    }
    let at = |ms: u64| Time::from_micros(ms * 1000);
    world.publish(at(1000), SEGMENT_BYTES);
    for (number, (ms, ..)) in plan.wishes.iter().enumerate() {
        world.enter(at(*ms), Happening::OperatorAction(number));
    }
    for (number, (ms, ..)) in plan.crashes.iter().enumerate() {
        world.enter(at(*ms), Happening::Crash(number));
    }
    world.enter(at(plan.stable_at), Happening::Stable);
    world
}

fn start(world: &mut World<Run>, peer: PeerId) {
    if world.course.silent.contains(&peer) || world.peers.contains_key(&peer) {
        return;
    }
    let signer = Box::new(world.course.authority.signer(peer));
    // A source that crashed goes on above all that it may have used.
    let publish_from = world.now.as_micros() / 1000;
    let Some(setup) = world.setup(peer, signer, publish_from) else {
        return;
    };
    let beacon = SecretKey::derive(&peer.0, world.network.id());
    let start = world.disks.entry(peer).or_default().start(beacon, None);
    let mut state = Peer::new(world.now, setup);
    if let Err(error) = state.agree(&start) {
        let text = format!("{peer:?}: {error}");
        return world.course.oracle.blame(Violation::Recovery(text));
    }
    world.course.oracle.restarted(peer);
    world.start(peer, state, Input::Subscribe(0));
}

fn crash(world: &mut World<Run>, number: usize) {
    let run = &mut world.course;
    let (_, who, away, fate) = run.plan.crashes[number];
    let peer = run.ids[usize::from(who)];
    if !world.peers.contains_key(&peer) {
        return;
    }
    run.crashes += 1;
    // A source whose disk is lost does not know which segments it signed; that is another story.
    let fate = if peer == id(0) { DiskFate::Torn } else { fate };
    fate.strike(world.disks.entry(peer).or_default(), &mut run.dice);
    world.kill(peer);
    let back = world.now + Duration::from_millis(away);
    world.enter(back, Happening::Restart(peer));
}

/// The operators of all members of a cluster want something.
fn wish(world: &mut World<Run>, number: usize) {
    let (_, cluster, wish) = world.course.plan.wishes[number];
    let members = members(world, cluster.into());
    let run = &mut world.course;
    let honest = members.iter().filter(|peer| !run.silent.contains(peer));
    let honest: Vec<PeerId> = honest.copied().collect();
    let mut motions = Vec::new();
    // Enough must be left that are not silent.
    let spare = honest.len() > 3 * usize::from(run.plan.silent) + 3;
    if wish != OperatorAction::Add && spare {
        let others = honest.iter().copied().filter(|peer| *peer != id(0));
        let others: Vec<PeerId> = others.collect();
        motions.extend(run.dice.pick(&others).map(Motion::Remove));
    }
    if wish != OperatorAction::Remove
        && world.waits_at.len() < WAITING
        && members.len() < run.plan.members_max.into()
    {
        let newcomer = id(1_000 + world.waits_at.len());
        world.waits_at.insert(newcomer, cluster.into());
        run.ids.push(newcomer);
        start(world, newcomer);
        let arrival = Arrival {
            wanted: world.now.as_micros(),
            ..Arrival::default()
        };
        world.course.arrivals.insert(newcomer, arrival);
        let (signer, network) = (world.course.authority.signer(newcomer), world.network.id());
        let beacon = SecretKey::derive(&newcomer.0, network);
        let card = Card::sign(network, &signer, &beacon, vec!["somewhere".into()], 1);
        motions.push(Motion::Add(Box::new(card)));
    }
    // Enough that one of them is honest.
    let needed = world.course.plan.model.kind().faults(members.len()) + 1;
    for peer in honest.into_iter().take(needed) {
        for motion in &motions {
            let log_entry = LogEntry::Wants(motion.clone());
            let said = world.peers.get_mut(&peer);
            if let Some(command) = said.and_then(|peer| peer.say(log_entry)) {
                world.input(peer, Input::Propose(command));
            }
        }
    }
}

/// The members of a cluster, by the newest epoch that anybody knows.
fn members(world: &World<Run>, cluster: u64) -> Vec<PeerId> {
    let known = world.peers.values().map(|peer| &peer.view().newest().own);
    let own = known.filter(|own| own.id == cluster);
    let newest = own.max_by_key(|own| own.epoch);
    newest.map_or(Vec::new(), |own| own.members().to_vec())
}

/// Whether everybody has come to the same; if not, what is missing.
fn settle(world: &World<Run>) -> Result<(), String> {
    let newest = world.now.as_micros() / SEGMENT.as_micros() as u64;
    let mut newest_of = BTreeMap::new();
    // The clusters of the founding, and those that split from them.
    let founding = world.network.clusters().iter().map(|cluster| cluster.id);
    let own = world.peers.values().map(|peer| peer.view().newest().own.id);
    for cluster in founding.chain(own).collect::<BTreeSet<u64>>() {
        let members = members(world, cluster);
        let silent = &world.course.silent;
        let honest = members.iter().filter(|peer| !silent.contains(peer));
        let honest: Vec<&Peer> = honest.map(|peer| &world.peers[peer]).collect();
        let Some(first) = honest.first() else {
            return Err(format!("cluster {cluster} has no members"));
        };
        newest_of.insert(cluster, first.view().newest().own.clone());
        for other in &honest {
            let (peer, part) = (other.id(), other.standing().map(|standing| standing.part));
            let log = |peer: &Peer| {
                let state = peer.state();
                state.map(|state| state.entries().cloned().collect::<Vec<_>>())
            };
            let differ = log(first) != log(other) || first.view().newest() != other.view().newest();
            let waits = other.state().is_none_or(|state| state.has_reason_to_end());
            if part != Some(Part::Member) || differ || waits {
                return Err(format!(
                    "cluster {cluster}: {peer:?} is {part:?}; its log or view is that of {:?}: {}; an epoch waits to end: {waits}",
                    first.id(),
                    !differ
                ));
            }
            let last = world
                .course
                .oracle
                .played
                .get(&peer)
                .map_or(0, |last| *last);
            // Numbers count milliseconds after the source was restarted.
            if peer != id(0) && last + 24 < newest {
                return Err(format!(
                    "{peer:?} played segment {last} last; it is {newest} by now"
                ));
            }
        }
    }
    // A peer that was removed while it was away cannot know: nobody has a link with it any more.
    for (&peer, state) in &world.peers {
        let epoch = state.view().newest();
        let own = newest_of.get(&epoch.own.id);
        let member = own.is_some_and(|own| own.place(peer).is_some());
        let mut clusters = epoch.clusters();
        // Clusters that are no neighbours any more are not followed for long.
        let places = state.state().map_or(Vec::new(), |state| state.places());
        let beside = |cluster: u64| {
            let mut places = places.iter();
            cluster == epoch.own.id
                || places.any(|place| place.before == cluster || place.after == cluster)
        };
        let behind = clusters
            .find(|cluster| beside(cluster.id) && newest_of.get(&cluster.id) != Some(*cluster));
        if let Some(behind) = behind.filter(|_| member) {
            let (cluster, epoch) = (behind.id, behind.epoch);
            return Err(format!("{peer} knows epoch {epoch} of cluster {cluster}"));
        }
    }
    Ok(())
}
