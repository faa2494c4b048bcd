//! A network of whole peers that agree: real keys, links with delays, a disk for each, and a stream.

#![allow(dead_code)]

use hamlet_consensus::{Epoch, beacon::SecretKey};
use hamlet_overlay::{
    base::{
        identity::{Ed25519Signer, Ed25519Verifier, PeerId, Signer},
        time::{Duration, Time},
        wire::Frame,
    },
    cluster::{
        Agreed, Papers, Part, Start,
        card::Card,
        command::{LogEntry, Motion},
        entry::{Act, Entry, Reason},
    },
    io::{Class, Event, Input, Output},
    network::{
        admission::{Admission, Credential},
        genesis::{Genesis, Parameters},
        lineage::{NEWEST_PROTOCOL, ProtocolVersion},
        view::SegmentNumber,
    },
    peer::Peer,
    test_kit::{self, Course, PeerDisk, World},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::{Deref, DerefMut},
    sync::Arc,
};

pub fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

/// The network.
pub struct Town {
    world: World<Links>,
    secrets: BTreeMap<PeerId, [u8; 32]>,
    /// Peers that want no place, and only watch.
    pub watchers: BTreeSet<PeerId>,
    /// The newest protocol version that the programs of some execute, if it differs from this one's.
    pub executes: BTreeMap<PeerId, ProtocolVersion>,
}

/// What passes between peers, and what came of it.
#[derive(Default)]
pub struct Links {
    /// Frames between these are lost.
    pub cut: BTreeSet<(PeerId, PeerId)>,
    /// Pairs of which the first gives no shards to the second.
    pub withheld: BTreeSet<(PeerId, PeerId)>,
    /// Peers behind symmetric NAT, which reach each other only through a circuit relay.
    pub symmetric: BTreeSet<PeerId>,
    /// How long the shards of these senders wait in their uplinks.
    pub late: BTreeMap<PeerId, Duration>,
    /// The downlinks that limit shards.
    pub downlinks: BTreeMap<PeerId, Downlink>,
    pub agreed: BTreeMap<PeerId, Vec<Agreed>>,
    /// The segments that each peer played.
    pub played: BTreeMap<PeerId, Vec<SegmentNumber>>,
}

/// A downlink behind the transport's queues, which let other frames pass and drop shards that have waited for a second.
pub struct Downlink {
    bits_per_s: u64,
    free_at: Time,
    delay: Duration,
}

impl Downlink {
    pub fn new(bits_per_s: u64) -> Downlink {
        Downlink {
            bits_per_s,
            free_at: Time::ZERO,
            delay: Duration::ZERO,
        }
    }

    /// The same with a standing queue.
    pub fn delayed(self, delay: Duration) -> Downlink {
        Downlink { delay, ..self }
    }

    fn carry(&mut self, now: Time, bytes: usize) -> Option<Duration> {
        (self.free_at < now + seconds(1)).then(|| {
            let takes = Duration::from_micros(bytes as u64 * 8_000_000 / self.bits_per_s);
            self.free_at = self.free_at.max(now) + takes;
            self.free_at.since(now) + self.delay
        })
    }
}

impl Course for Links {
    type Event = !;

    fn happen(_: &mut World<Links>, event: !) {
        match event {}
    }

    fn carry(
        &mut self,
        now: Time,
        way: (PeerId, PeerId),
        class: Option<Class>,
        frame: &Frame,
    ) -> Option<Duration> {
        let control = [Class::Control, Class::Notice, Class::Digest];
        let is_shard = class.is_some_and(|class| !control.contains(&class));
        let is_lost = self.cut.contains(&way) || is_shard && self.withheld.contains(&way);
        let delay = 5 + u64::from(way.0.0[0] ^ way.1.0[0]) % 30;
        let queued = match self.downlinks.get_mut(&way.1).filter(|_| is_shard) {
            Some(downlink) => downlink.carry(now, frame.len())?,
            None => Duration::ZERO,
        };
        let late = self.late.get(&way.0).copied().filter(|_| is_shard);
        (!is_lost).then_some(late.unwrap_or_default() + queued + Duration::from_millis(delay))
    }

    fn is_relayed(&self, (a, b): (PeerId, PeerId)) -> bool {
        self.symmetric.contains(&a) && self.symmetric.contains(&b)
    }

    fn wanted(&mut self, _now: Time, peer: &Peer, output: &Output) {
        match output {
            Output::Event(Event::Agreed(agreed)) => {
                let all = self.agreed.entry(peer.id()).or_default();
                all.push(agreed.clone());
            }
            Output::Deliver(segment) => {
                let all = self.played.entry(peer.id()).or_default();
                all.push(segment.number);
            }
            _ => {}
        }
    }
}

impl Deref for Town {
    type Target = World<Links>;

    fn deref(&self) -> &World<Links> {
        &self.world
    }
}

impl DerefMut for Town {
    fn deref_mut(&mut self) -> &mut World<Links> {
        &mut self.world
    }
}

impl Town {
    /// `clusters` clusters of `size` founders; the first founder publishes.
    pub fn new(clusters: u8, size: u8, change: impl FnOnce(&mut Parameters)) -> Town {
        Town::found(clusters, size, Admission::Closed, change)
    }

    /// The same, and who is admitted may join.
    pub fn found(
        clusters: u8,
        size: u8,
        admission: Admission,
        change: impl FnOnce(&mut Parameters),
    ) -> Town {
        Town::under(0, clusters, size, admission, change)
    }

    /// A town that everybody may join, with short epochs.
    pub fn open(clusters: u8, size: u8, change: impl FnOnce(&mut Parameters)) -> Town {
        Town::found(clusters, size, Admission::Open, |parameters| {
            (parameters.epoch_ms, parameters.g_min) = (1_000, 3);
            (parameters.n, parameters.k) = (16, 6);
            change(parameters);
        })
    }

    /// All founders watch, and the source publishes a second later.
    pub fn stream(&mut self) {
        self.watch();
        self.run_for(seconds(1));
        self.publish();
    }

    /// The same under this protocol version.
    pub fn under(
        rules: ProtocolVersion,
        clusters: u8,
        size: u8,
        admission: Admission,
        change: impl FnOnce(&mut Parameters),
    ) -> Town {
        let numbers = 1..=clusters * size;
        let secrets: BTreeMap<PeerId, [u8; 32]> = numbers
            .map(|number| (Ed25519Signer::from_secret(&[number; 32]).id(), [number; 32]))
            .collect();
        let mut parameters = Parameters {
            g_min: size,
            g_max: size,
            ..Parameters::for_peers(usize::from(size) * 4)
        };
        change(&mut parameters);
        let genesis = Genesis {
            rules,
            admission,
            ..test_kit::genesis(secrets.keys().copied(), parameters)
        };
        let network = genesis.found().unwrap();
        let mut town = Town {
            world: World::new(network, Arc::new(Ed25519Verifier), Links::default()),
            secrets,
            watchers: BTreeSet::new(),
            executes: BTreeMap::new(),
        };
        town.addresses = Some(BTreeSet::new());
        for id in town.founders() {
            town.start(id);
        }
        town
    }

    pub fn founders(&self) -> Vec<PeerId> {
        let founders = self.network.genesis().founders.iter();
        founders.map(|founder| founder.id).collect()
    }

    /// The founders of a cluster.
    pub fn cluster(&self, number: usize) -> Vec<PeerId> {
        self.network.clusters()[number].members().to_vec()
    }

    /// A peer that is no founder and waits to be taken into this cluster.
    pub fn newcomer(&mut self, number: u8, cluster: u64) -> PeerId {
        let id = Ed25519Signer::from_secret(&[number; 32]).id();
        self.secrets.insert(id, [number; 32]);
        self.waits_at.insert(id, cluster);
        self.start(id);
        id
    }

    /// One of any number of peers that are no founders, and know nobody.
    pub fn stranger(&mut self, number: u64) -> PeerId {
        let mut secret = [255; 32];
        secret[..8].copy_from_slice(&number.to_le_bytes());
        let id = Ed25519Signer::from_secret(&secret).id();
        self.secrets.insert(id, secret);
        self.waits_at.insert(id, 0);
        self.start(id);
        id
    }

    /// A peer that wants no place, and begins to look around in this cluster.
    pub fn watcher(&mut self, number: u8, cluster: u64) -> PeerId {
        let id = Ed25519Signer::from_secret(&[number; 32]).id();
        self.watchers.insert(id);
        self.newcomer(number, cluster)
    }

    /// Another peer with the key of this one, that waits to be taken into this cluster.
    pub fn double(&mut self, id: PeerId, cluster: u64) -> PeerId {
        let double = PeerId([self.doubles.len() as u8; 32]);
        self.doubles.insert(double, id);
        self.secrets.insert(double, self.secrets[&id]);
        self.waits_at.insert(double, cluster);
        self.start(double);
        double
    }

    pub fn card(&self, id: PeerId) -> Card {
        let signer = Ed25519Signer::from_secret(&self.secrets[&id]);
        let addresses = vec!["somewhere".into()];
        Card::sign(self.network.id(), &signer, &self.beacon(id), addresses, 7)
    }

    /// The town's only source.
    pub fn source(&self) -> PeerId {
        self.network.genesis().publishers[0].stream
    }

    pub fn signer(&self, id: PeerId) -> Ed25519Signer {
        Ed25519Signer::from_secret(&self.secrets[&id])
    }

    pub fn disk_of(&mut self, id: PeerId) -> &mut PeerDisk {
        self.disks.entry(id).or_default()
    }

    /// A peer in another cluster with whom this one has a link.
    pub fn neighbour_of(&self, id: PeerId) -> PeerId {
        self.linked(id, false)
    }

    /// Another member of this peer's cluster.
    pub fn cluster_member_of(&self, id: PeerId) -> PeerId {
        self.linked(id, true)
    }

    fn linked(&self, id: PeerId, cluster_member: bool) -> PeerId {
        let members = self.peers[&id].state().unwrap().members().to_vec();
        let is_linked = |to: &&PeerId| self.is_wanted(id, **to) && self.is_wanted(**to, id);
        let mut others = self.peers.keys().filter(is_linked);
        *(others.find(|to| members.contains(to) == cluster_member)).unwrap()
    }

    /// The epoch in which a member takes part.
    pub fn epoch_of(&self, id: PeerId) -> Epoch {
        let state = self.peers[&id].state().unwrap();
        assert_eq!(state.epoch(), 0, "of the founding");
        let cluster = self.peers[&id].standing().unwrap().cluster;
        let neighbours = self.peers.values().filter_map(|peer| peer.state());
        let around = neighbours.flat_map(|state| state.neighbours());
        let mut known = around.filter(|neighbour| neighbour.cluster() == cluster);
        known
            .find_map(|known| known.epoch(self.network.id()))
            .unwrap()
    }

    fn beacon(&self, id: PeerId) -> SecretKey {
        SecretKey::derive(&self.secrets[&id], self.network.id())
    }

    /// Starts a peer with what is on its disk.
    pub fn start(&mut self, id: PeerId) {
        let papers = Papers {
            card: self.card(id),
            credential: Credential::Key,
            watches: self.watchers.contains(&id),
        };
        let open = self.network.genesis().admission != Admission::Closed;
        let beacon = self.beacon(id);
        let disk = self.disks.entry(id).or_default();
        let evidence = disk.evidence.clone();
        let start = Start {
            executes: self.executes.get(&id).copied().unwrap_or(NEWEST_PROTOCOL),
            ..self.disk_of(id).start(beacon, open.then_some(papers))
        };
        let setup = self.setup(id, Box::new(self.signer(id)), 0).unwrap();
        let mut peer = Peer::new(self.now, setup);
        peer.agree(&start).unwrap();
        for evidence in evidence {
            let evidence = Box::new(evidence);
            let age = Duration::ZERO;
            peer.handle(self.now, Input::Evidence { evidence, age });
        }
        self.world.start(id, peer, Input::Wake);
    }

    /// Takes a killed peer's disk away.
    pub fn lose_disk(&mut self, id: PeerId) {
        let mut nonce = [3; 16];
        nonce[..8].copy_from_slice(&self.events.to_le_bytes());
        self.disk_of(id).lose(nonce);
    }

    pub fn run_for(&mut self, duration: Duration) {
        let until = self.now + duration;
        self.pass_until(until, |_| false);
    }

    /// All founders watch the stream.
    pub fn watch(&mut self) {
        for id in self.founders() {
            self.input(id, Input::Subscribe(0));
        }
    }

    /// Publishes a segment four times a second from now on.
    pub fn publish(&mut self) {
        let now = self.now;
        self.world.publish(now, 20_000);
    }

    /// A peer says something to its cluster.
    pub fn say(&mut self, id: PeerId, log_entry: LogEntry) {
        let command = self.peers.get_mut(&id).unwrap().say(log_entry).unwrap();
        self.input(id, Input::Propose(command));
    }

    pub fn note(&mut self, id: PeerId, text: &str) {
        let log_entry = LogEntry::Note {
            text: text.into(),
            written_unix_ms: 7,
        };
        self.say(id, log_entry);
    }

    /// These members' operators want a motion.
    pub fn want(&mut self, members: &[PeerId], motion: &Motion) {
        for &member in members {
            self.say(member, LogEntry::Wants(motion.clone()));
        }
    }

    /// The cluster where a peer has or looks for its place, and its part there.
    pub fn place_of(&self, id: PeerId) -> (u64, Part) {
        let standing = self.peers[&id].standing().unwrap();
        (standing.cluster, standing.part)
    }

    /// The peers that a cluster removed, and why, according to a member's log.
    pub fn put_out(&self, asked: PeerId) -> Vec<(PeerId, Reason)> {
        let left = self
            .log(asked)
            .into_iter()
            .filter_map(|entry| match entry.act {
                Act::Leaves { peer, why } => Some((peer, why)),
                _ => None,
            });
        left.collect()
    }

    /// The newest segment that anybody played.
    pub fn newest(&self) -> SegmentNumber {
        let last = self
            .course
            .played
            .values()
            .filter_map(|played| played.last());
        *last.max().unwrap()
    }

    /// How many segments a peer missed between the first and the last that it played.
    pub fn missed(&self, id: PeerId) -> u64 {
        let played = &self.course.played[&id];
        played[played.len() - 1] - played[0] + 1 - played.len() as u64
    }

    /// The log as a member knows it.
    pub fn log(&self, id: PeerId) -> Vec<Entry> {
        let state = self.peers[&id].state();
        state.map_or(Vec::new(), |state| state.entries().cloned().collect())
    }

    /// The notes in the log as a member knows it.
    pub fn notes(&self, id: PeerId) -> Vec<String> {
        let notes = self
            .log(id)
            .into_iter()
            .filter_map(|entry| match entry.act {
                Act::Note { text, .. } => Some(text),
                _ => None,
            });
        notes.collect()
    }
}
