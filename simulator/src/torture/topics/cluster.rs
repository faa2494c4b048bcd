//! One cluster of whole peers with their replicas, driven as a node drives them.

use super::adversary;
use crate::torture::oracle::Violation;
use hamlet_consensus::{beacon::SecretKey, test_kit::Dice};
use hamlet_overlay::{
    base::{
        identity::{PeerId, SimulatedAuthority},
        time::{Duration, Time},
        wire::Frame,
    },
    cluster::{card::Card, command::LogEntry},
    io::{Class, Input, Output},
    message::Channel,
    network::genesis::{Genesis, Parameters},
    peer::Peer,
    test_kit::{BORN_UNIX_MS, Course, World, genesis, id},
    topic::{Offsets, Standing},
};
use hamlet_topics::{
    replica::{self, TopicReplica, WriteError},
    store::Memory,
    topic_log::TopicLog,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    fmt::Display,
    sync::Arc,
};

/// The time between two steps of the replicas.
const STEP: Duration = Duration::from_millis(50);

pub type Answer = Result<Vec<Offsets>, WriteError>;

/// What passes between the peers.
pub struct Links {
    dice: Dice,
    pub loss_permille: u64,
    /// Until when nothing reaches or leaves a peer, and until when no records reach it.
    pub cut: BTreeMap<PeerId, Time>,
    pub starved: BTreeMap<PeerId, Time>,
    /// What waits for each replica.
    pub inputs: BTreeMap<PeerId, Vec<replica::Input>>,
    pub frames: u64,
}

impl Course for Links {
    type Event = Infallible;

    fn happen(_: &mut World<Links>, event: Infallible) {
        match event {}
    }

    fn carry(
        &mut self,
        now: Time,
        (from, to): (PeerId, PeerId),
        class: Option<Class>,
        _: &Frame,
    ) -> Option<Duration> {
        self.frames += 1;
        let starved = self
            .starved
            .get(&to)
            .filter(|_| class == Some(Class::Records));
        let is_cut = self.cut.get(&from).max(self.cut.get(&to)).max(starved) > Some(&now);
        (!is_cut && !self.dice.chance(self.loss_permille))
            .then(|| Duration::from_millis(self.dice.within(1, 40)))
    }

    fn wanted(&mut self, _: Time, peer: &Peer, output: &Output) {
        if let Output::Channel(Channel::Topics, from, body) = output {
            self.inputs
                .entry(peer.id())
                .or_default()
                .push(replica::Input::Message(*from, body.clone()));
        }
    }
}

/// A peer's machine.
#[derive(Default)]
pub struct Machine {
    pub store: Memory,
    /// Its replica. While the machine is down, it serves only to inspect the store.
    pub replica: Option<TopicReplica>,
    /// Until when it is down, and until when its replica stands still.
    pub down: Time,
    pub stalled: Time,
}

impl Machine {
    pub fn topic_log(&self, name: &str) -> Option<&TopicLog> {
        self.replica
            .as_ref()?
            .topic_logs()
            .find(|topic_log| topic_log.name == name)
    }

    /// Whether it takes part, and holds all that is agreed.
    pub fn is_level(&self, standing: Option<&Standing>) -> bool {
        let mut topics = standing.iter().flat_map(|standing| &standing.ledger.topics);
        self.replica
            .as_ref()
            .is_some_and(|replica| replica.standing().is_some())
            && topics.all(|(name, topic)| {
                self.topic_log(name).is_some_and(|topic_log| {
                    topic_log.offsets.next == topic.next && topic_log.is_whole()
                })
            })
    }
}

pub struct Cluster {
    pub world: World<Links>,
    pub authority: Arc<SimulatedAuthority>,
    pub machines: BTreeMap<PeerId, Machine>,
    pub adversaries: BTreeSet<PeerId>,
    /// The newest that any peer has known.
    pub standing: Option<Standing>,
    height: u64,
    pub crashes: u64,
    dice: Dice,
}

pub fn broken(error: impl Display) -> Violation {
    Violation::Recovery(error.to_string())
}

impl Cluster {
    pub fn new(seed: u64, members: u8, adversaries: u64, epoch_ms: u32) -> Cluster {
        let parameters = Parameters {
            g_min: members,
            g_max: members,
            n: 16,
            k: 8,
            epoch_ms,
            ..Parameters::for_peers(4)
        };
        let founders = (0..members.into()).map(id);
        let network = Genesis {
            rules: 1,
            ..genesis(founders.clone(), parameters)
        }
        .found();
        let authority = Arc::new(SimulatedAuthority::new([7; 32]));
        let links = Links {
            dice: Dice::new(seed, 1),
            loss_permille: 0,
            cut: BTreeMap::new(),
            starved: BTreeMap::new(),
            inputs: BTreeMap::new(),
            frames: 0,
        };
        let mut dice = Dice::new(seed, 2);
        Cluster {
            world: World::new(
                network.expect("the parameters fit"),
                authority.clone(),
                links,
            ),
            authority,
            machines: founders.map(|peer| (peer, Machine::default())).collect(),
            adversaries: dice
                .some_of(members, adversaries)
                .into_iter()
                .map(|number| id(number.into()))
                .collect(),
            standing: None,
            height: 0,
            crashes: 0,
            dice,
        }
    }

    /// The members that are not Byzantine.
    pub fn honest(&self) -> Vec<PeerId> {
        let members = self
            .standing
            .iter()
            .flat_map(|standing| &standing.replicas.members);
        members
            .copied()
            .filter(|member| !self.adversaries.contains(member))
            .collect()
    }

    /// Sets up the machine of a peer that is no founder.
    pub fn newcomer(&mut self) -> Card {
        let (peer, network) = (id(self.machines.len()), self.world.network.id());
        self.machines.insert(peer, Machine::default());
        self.world.waits_at.insert(peer, 0);
        Card::sign(
            network,
            &self.authority.signer(peer),
            &SecretKey::derive(&peer.0, network),
            vec!["somewhere".into()],
            1,
        )
    }

    pub fn start(&mut self, id: PeerId) -> Result<(), Violation> {
        let (now, signer) = (self.world.now, || self.authority.signer(id));
        let beacon = SecretKey::derive(&id.0, self.world.network.id());
        let setup = self
            .world
            .setup(id, Box::new(signer()), 0)
            .ok_or_else(|| broken("no cluster"))?;
        let mut peer = Peer::new(now, setup);
        peer.agree(&self.world.disks.entry(id).or_default().start(beacon, None))
            .map_err(broken)?;
        let machine = self.machines.entry(id).or_default();
        machine.replica = Some(
            TopicReplica::open(
                now,
                &mut machine.store,
                Arc::new(signer()),
                self.authority.clone(),
            )
            .map_err(broken)?,
        );
        self.world.course.inputs.remove(&id);
        self.world.start(id, peer, Input::Wake);
        Ok(())
    }

    pub fn kill(&mut self, id: PeerId, until: Time) {
        self.crashes += 1;
        self.world.kill(id);
        self.world.disks.entry(id).or_default().tear(&mut self.dice);
        self.machines.entry(id).or_default().down = until;
    }

    pub fn say(&mut self, id: PeerId, log_entry: LogEntry) {
        let peer = self
            .world
            .peers
            .get_mut(&id)
            .filter(|peer| peer.state().is_some());
        if let Some(command) = peer.and_then(|peer| peer.say(log_entry)) {
            self.world.input(id, Input::Propose(command));
        }
    }

    /// Lets a moment pass, and every replica take a step. Returns their answers.
    pub fn step(&mut self) -> Result<Vec<(u64, Answer)>, Violation> {
        let (now, mut answers) = (self.world.now + STEP, Vec::new());
        self.world.pass_until(now, |_| false);
        for id in self.world.peers.keys().copied().collect::<Vec<_>>() {
            let peer = &self.world.peers[&id];
            let (standing, height) = (
                peer.topics(),
                peer.standing().map_or(0, |status| status.height),
            );
            let rank = |standing: &Option<Standing>, height| {
                standing
                    .as_ref()
                    .map(|it| (it.replicas.epoch, height, it.ledger.sequence))
            };
            if rank(&standing, height) > rank(&self.standing, self.height) {
                (self.standing, self.height) = (standing.clone(), height);
            }
            let Some(Machine {
                store,
                replica: Some(replica),
                ..
            }) = self.machines.get_mut(&id).filter(|it| it.stalled <= now)
            else {
                continue;
            };
            let mut inputs = self.world.course.inputs.remove(&id).unwrap_or_default();
            inputs.push(replica::Input::Standing(standing));
            let mut outputs = replica
                .step(now, BORN_UNIX_MS + now.as_micros() / 1000, store, inputs)
                .map_err(broken)?;
            if let Some(standing) = replica
                .standing()
                .filter(|_| self.adversaries.contains(&id))
            {
                outputs = adversary::twist(
                    &mut self.dice,
                    &self.authority.signer(id),
                    standing,
                    outputs,
                );
            }
            for output in outputs {
                match output {
                    replica::Output::Send(to, body) => self
                        .world
                        .input(id, Input::Channel(Channel::Topics, to, body)),
                    replica::Output::Say(command) => {
                        self.say(id, LogEntry::Topics(Box::new(command)))
                    }
                    replica::Output::Done(number, answer) => answers.push((number, answer)),
                    // Only readers begin a check for damage, and there are none here.
                    replica::Output::Damaged(..) => {}
                }
            }
        }
        Ok(answers)
    }
}
