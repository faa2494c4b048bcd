//! Gossip learning in a world of whole peers: models travel over the overlay's own links, inside clusters
//! and along the cycles, while clusters change.
//!
//! Each member is the overlay's [`Peer`], which asks for links, and a [`GossipPeer`] that learns over the
//! links that are up, and judges models as on a running node. Clusters are random samples of the peers, so a local model belongs to a changing
//! sample here; the world shows that both models go on learning through every change of clusters.

mod progress;
#[cfg(test)]
mod tests;

use hamlet_gossip_learning::{
    Dataset, Partition,
    adversary::Adversary,
    arena::{Availability, World},
    attack::{Attack, Tactic},
    evaluation::Population,
    peer::{GossipPeer, Message, Terms},
    random,
};
use hamlet_live_learning::task::PARTNERS;
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::{PeerId, SimulatedAuthority},
        time::Time,
        wire::{self, Frame},
    },
    context::segment_ops::Compute,
    io::{Input, Output},
    network::{
        genesis::{Founder, Genesis, Parameters},
        view::View,
    },
    peer::{Peer, Setup},
};
use hamlet_simulator::{
    directory::Directory,
    links::{Ends, Fate, Lines, LinkSettings},
    membership::Membership,
    random::{Purpose, Randomness},
    settings::SettingsError,
    targets::Cast,
    wrong::Wrong,
};
pub use progress::Progress;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// The settings of a world of learning peers.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The number from which all randomness is derived.
    pub seed: u64,
    /// The parameters of the peers' network.
    pub parameters: Parameters,
    /// Latency, jitter and loss of the links.
    pub links: LinkSettings,
    /// How often a peer sends its models.
    pub round: Duration,
    /// How long an epoch lasts.
    pub epoch: Duration,
    /// The share of the peers that change clusters with each epoch.
    pub moving: f64,
    /// When peers take part in learning, if not always.
    pub availability: Option<Availability>,
    /// The share of Byzantine peers, and what they do.
    pub attack: Option<(f64, Tactic)>,
    /// The terms of learning that the peers agree on.
    pub terms: Terms,
}

/// Nobody stops and starts again here.
const LIFE: u32 = 1;

/// One peer: its part of the overlay, its links, and the learner that uses them.
struct Member {
    overlay: Peer,
    ends: Ends,
    learner: GossipPeer,
}

enum Event {
    Wake {
        peer: usize,
    },
    Connect {
        a: usize,
        b: usize,
    },
    Frame {
        from: usize,
        to: usize,
        frame: Frame,
    },
    Model {
        from: usize,
        to: usize,
        frame: Frame,
    },
    Round {
        peer: usize,
    },
    /// The adversaries look at all models.
    Watch,
    Epoch,
}

/// A deterministic world of peers that learn.
pub struct Learning {
    settings: Settings,
    directory: Directory,
    membership: Membership,
    members: Vec<Member>,
    lines: Lines,
    /// By time, and by the order of entry.
    calendar: BTreeMap<(Time, u64), Event>,
    entered: u64,
    now: Time,
    data: Dataset,
    partition: Partition,
    byzantine: Vec<bool>,
    adversary: Adversary,
    /// Counts of the current epoch: models from the own cluster, from others, and messages refused.
    counts: [u64; 3],
    moved: usize,
    ended: Vec<Progress>,
}

impl Learning {
    /// The world at time zero. Each peer of `partition` has its rows of `data`.
    ///
    /// # Errors
    /// When no network can be founded with this number of peers.
    pub fn new(
        settings: Settings,
        data: Dataset,
        partition: Partition,
    ) -> Result<Learning, SettingsError> {
        let seed = settings.seed;
        let peers = partition.peers();
        if peers < 2 {
            return Err(SettingsError::TooFewPeers);
        }
        check(&settings.links, peers)?;
        // Nothing is published here, and no fault aims at anybody.
        let cast = Cast {
            seed,
            sources: vec![0],
            clusters: vec![0; peers],
        };
        let authority = Randomness::new(seed, Purpose::Authority).bytes(0);
        let authority = SimulatedAuthority::new(authority);
        let names = Randomness::new(seed, Purpose::Key);
        let mut ids: Vec<PeerId> = (0..peers as u64)
            .map(|peer| PeerId(names.bytes(peer)))
            .collect();
        ids.sort_unstable();
        let founder = |&id| Founder {
            id,
            addresses: Vec::new(),
        };
        let genesis = Genesis {
            follows: Vec::new(),
            rules: 0,
            admission: Default::default(),
            name: "learning".to_owned(),
            parameters: settings.parameters,
            seed: Hash(Randomness::new(seed, Purpose::Network).bytes(0)),
            founders: ids.iter().map(founder).collect(),
            publishers: Vec::new(),
        };
        let network = genesis.found()?;
        let own_seeds = Randomness::new(seed, Purpose::Peer);
        let (share, tactic) = settings.attack.unwrap_or((0.0, Attack::LabelFlip.into()));
        let mut byzantine = vec![false; peers];
        byzantine[..(share * peers as f64).round() as usize].fill(true);
        random::shuffle(&mut random::stream(seed, 0), &mut byzantine);
        let (terms, stage) = (&settings.terms, stage(&data, &partition));
        let terms = (&terms.learner, terms.limits, terms.rows_most);
        let adversary = Adversary::new(tactic, byzantine.clone(), terms, stage, seed);
        let labels = data.train.labels().iter().copied();
        let lowest = labels.clone().fold(f32::INFINITY, f32::min);
        let highest = labels.fold(lowest, f32::max);
        let mut members = Vec::with_capacity(peers);
        for (place, (&id, rows)) in ids.iter().zip(adversary.rows(stage)).enumerate() {
            let view = View::founding(&network, id).ok_or(SettingsError::Founder)?;
            let setup = Setup {
                view,
                signer: Box::new(authority.signer(id)),
                verifier: Arc::new(authority.clone()),
                work: Arc::new(Compute),
                publish_from: 0,
            };
            let own_seed = own_seeds.at([place as u64]);
            members.push(Member {
                overlay: Peer::new(Time::ZERO, setup),
                ends: Ends::new(place as u32),
                learner: GossipPeer::new(settings.terms.clone(), rows, [lowest, highest], own_seed),
            });
        }
        let mut world = Learning {
            lines: Lines::new(&cast, &settings.links),
            membership: Membership::new(&network, seed),
            directory: Directory::new(ids),
            members,
            calendar: BTreeMap::new(),
            entered: 0,
            now: Time::ZERO,
            data,
            partition,
            byzantine,
            adversary,
            counts: [0; 3],
            moved: 0,
            ended: Vec::new(),
            settings,
        };
        let round = world.settings.round.as_micros() as u64;
        if share > 0.0 {
            world.enter(Time::ZERO + world.settings.round, Event::Watch);
        }
        for peer in 0..peers {
            world.follow(peer);
            // Peers are not in step.
            let phase = Duration::from_micros(round * peer as u64 / peers as u64);
            let first = Time::ZERO + world.settings.round + phase;
            world.enter(first, Event::Round { peer });
        }
        let first = Time::ZERO + world.settings.epoch;
        world.enter(first, Event::Epoch);
        Ok(world)
    }

    /// Runs to the end of the current epoch, and returns its result.
    pub fn run_epoch(&mut self) -> Progress {
        let wanted = self.ended.len() + 1;
        loop {
            if let Some(((now, _), event)) = self.calendar.pop_first() {
                self.now = self.now.max(now);
                self.happen(event);
            }
            // The next epoch is always in the calendar, so this ends.
            if let Some(progress) = self.ended.get(wanted - 1) {
                return *progress;
            }
        }
    }

    fn enter(&mut self, at: Time, event: Event) {
        self.calendar.insert((at, self.entered), event);
        self.entered += 1;
    }

    /// The whole rounds that have passed.
    fn rounds(&self) -> u32 {
        (self.now.as_micros() / self.settings.round.as_micros() as u64) as u32
    }

    fn is_up(&self, one: usize, other: usize) -> bool {
        self.members[one].ends.is_up(other as u32)
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Wake { peer } => self.give(peer, Input::Wake),
            Event::Connect { a, b } => {
                let came_up = self.members[a].ends.come_up(b as u32, LIFE, self.now);
                if self.members[b].ends.come_up(a as u32, LIFE, self.now) && came_up {
                    let [id_a, id_b] = [a, b].map(|peer| self.directory.id(peer));
                    self.give(a, Input::Connected(id_b));
                    self.give(b, Input::Connected(id_a));
                    self.relink(a);
                    self.relink(b);
                }
            }
            Event::Frame { from, to, frame } if self.is_up(to, from) => {
                let from = self.directory.id(from);
                self.give(to, Input::Frame { from, frame });
            }
            Event::Model { from, to, frame }
                if self.is_up(to, from) && self.is_online(to as u32) =>
            {
                self.arrive(from, to, &frame);
            }
            // The link went down while the message was under way, or the receiver is offline.
            Event::Frame { .. } | Event::Model { .. } => {}
            Event::Round { peer } => {
                let (round, partners) = (self.rounds(), self.partners(peer));
                self.members[peer].learner.round_with(round, &partners);
                self.post(peer);
                let next = self.now + self.settings.round;
                self.enter(next, Event::Round { peer });
            }
            Event::Watch => {
                let mut adversary = self.adversary.clone();
                adversary.watch(self.rounds(), self);
                self.adversary = adversary;
                self.enter(self.now + self.settings.round, Event::Watch);
            }
            Event::Epoch => self.change(),
        }
    }

    /// The linked peers that get this one's models in this round.
    fn partners(&self, peer: usize) -> Vec<u64> {
        let mut linked: Vec<u64> = self.members[peer].ends.connected().map(u64::from).collect();
        let turn = u64::from(self.rounds()) << 32 | peer as u64;
        random::shuffle(&mut random::stream(self.settings.seed, turn), &mut linked);
        linked.truncate(PARTNERS);
        linked
    }

    fn arrive(&mut self, from: usize, to: usize, frame: &Frame) {
        let Ok((message, _)) = wire::decode::<Message>(frame) else {
            self.counts[2] += 1;
            return;
        };
        let received = self.members[to].learner.receive(from as u64, message);
        if received.is_err() {
            self.counts[2] += 1;
        } else {
            let along = !self.membership.share_cluster(from, to);
            self.counts[usize::from(along)] += 1;
        }
    }

    /// Ends an epoch: some peers change clusters.
    fn change(&mut self) {
        let progress = self.progress();
        self.ended.push(progress);
        self.counts = [0; 3];
        self.moved = self.membership.rotate(&self.movers(), &self.directory);
        for peer in 0..self.members.len() {
            let epoch = self.membership.epoch_of(peer, BTreeMap::new());
            self.members[peer].overlay.begin_epoch(self.now, epoch);
            self.follow(peer);
        }
        let next = self.now + self.settings.epoch;
        self.enter(next, Event::Epoch);
    }

    /// The peers that change clusters with the next epoch, drawn at random.
    fn movers(&self) -> Vec<usize> {
        let mut rng = random::stream(self.settings.seed, self.ended.len() as u64);
        let mut movers: Vec<usize> = (0..self.members.len()).collect();
        random::shuffle(&mut rng, &mut movers);
        movers.truncate((self.settings.moving * self.members.len() as f64).round() as usize);
        movers
    }

    /// Gives the overlay's peer an input and carries out its outputs.
    fn give(&mut self, peer: usize, input: Input) {
        self.members[peer].overlay.handle(self.now, input);
        self.follow(peer);
    }

    /// Carries out the outputs of the overlay's peer.
    fn follow(&mut self, peer: usize) {
        while let Some(output) = self.members[peer].overlay.poll() {
            match output {
                Output::Connect(other) => {
                    if let Some(other) = self.directory.index(other) {
                        let (mine, theirs) = (peer as u32, other as u32);
                        self.members[peer].ends.want(&self.lines, theirs, self.now);
                        let ends = &mut self.members[other].ends;
                        if ends.offered(&self.lines, mine, LIFE, self.now).taken {
                            let at = self.now + self.lines.latency(mine, theirs);
                            self.enter(at, Event::Connect { a: peer, b: other });
                        }
                    }
                }
                Output::Release(other) => {
                    if let Some(other) = self.directory.index(other)
                        && self.members[peer].ends.release(other as u32)
                        && self.members[other].ends.gone(peer as u32, LIFE)
                    {
                        let id = self.directory.id(peer);
                        self.give(other, Input::Disconnected(id));
                        self.relink(other);
                        self.relink(peer);
                    }
                }
                Output::Send { to, frame, .. } => {
                    for id in to {
                        if let Some(to) = self.directory.index(id) {
                            let frame = frame.clone();
                            self.launch(peer, to, |from| Event::Frame { from, to, frame });
                        }
                    }
                }
                Output::WakeAt(time) if time != Time::NEVER => {
                    self.enter(time.max(self.now), Event::Wake { peer });
                }
                Output::WakeAt(_)
                | Output::Deliver(_)
                | Output::Agreement(_)
                | Output::Card(_)
                | Output::Learning(..)
                | Output::Channel(..)
                | Output::Addresses(..)
                | Output::Event(_) => {}
            }
        }
    }

    /// Tells a peer's learner which links are up now.
    fn relink(&mut self, peer: usize) {
        let up: Vec<u64> = self.members[peer].ends.connected().map(u64::from).collect();
        self.members[peer].learner.link(up);
    }

    /// Sends the messages of a peer's learner.
    fn post(&mut self, peer: usize) {
        while let Some((to, mut message)) = self.members[peer].learner.poll() {
            let to = to as usize;
            if !self.is_online(peer as u32) {
                continue;
            }
            let Message { kind, age, weights } = &mut message;
            self.adversary.forge((peer, to), *kind, weights, age);
            let frame = Frame::received(wire::encode(&message).into());
            self.launch(peer, to, |from| Event::Model { from, to, frame });
        }
    }

    fn launch(&mut self, from: usize, to: usize, event: impl FnOnce(usize) -> Event) {
        if let Fate::Arrives(after) = self.members[from]
            .ends
            .send(&self.lines, to as u32, self.now)
        {
            self.enter(self.now + after, event(from));
        }
    }
}

fn stage<'a>(data: &'a Dataset, partition: &'a Partition) -> World<'a> {
    World {
        data,
        partition,
        links: None,
    }
}

/// Refuses settings of links that are wrong, or that this world does not simulate.
fn check(links: &LinkSettings, peers: usize) -> Result<(), Wrong> {
    links.check("links", peers)?;
    let usual = LinkSettings {
        latency: links.latency.clone(),
        jitter_ms: links.jitter_ms,
        loss: links.loss,
        silence_s: links.silence_s,
        ..LinkSettings::default()
    };
    match *links == usual {
        true => Ok(()),
        false => Err(Wrong::new(
            "links",
            "this world simulates latency, jitter and loss only: leave out rates and faults",
        )),
    }
}
