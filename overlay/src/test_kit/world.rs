//! Whole peers that talk to each other in virtual time.

use super::PeerDisk;
use crate::{
    base::{
        identity::{PeerId, Signer, Verifier},
        time::{Duration, Time},
        wire::Frame,
    },
    cluster::{Part, Step},
    context::segment_ops::Compute,
    io::{Class, Cut, Input, Output},
    message::Message,
    network::{
        genesis::Network,
        view::{SegmentNumber, View},
    },
    peer::{Peer, Phase, Setup},
};
use bytes::Bytes;
use hamlet_consensus::test_kit::Agenda;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The length of a segment.
pub const SEGMENT: Duration = Duration::from_millis(250);

/// Decides how a world carries out the outputs of its peers.
pub trait Course: Sized {
    /// Events of the world besides the messages of peers.
    type Event;

    /// It happens.
    fn happen(world: &mut World<Self>, event: Self::Event);

    /// How long a frame takes from one peer to another; `None` if it is lost. Frames of agreement have no class.
    fn carry(
        &mut self,
        now: Time,
        way: (PeerId, PeerId),
        class: Option<Class>,
        frame: &Frame,
    ) -> Option<Duration>;

    /// A peer wants this; the world sees to frames, links, wake-ups and the disk.
    fn wanted(&mut self, now: Time, peer: &Peer, output: &Output);

    /// Whether two peers reach each other only through a circuit relay.
    fn is_relayed(&self, _pair: (PeerId, PeerId)) -> bool {
        false
    }

    /// A peer has no more outputs until its next input.
    fn done(&mut self, _peer: &Peer) {}
}

/// Peers in virtual time, their links and their disks.
pub struct World<C: Course> {
    /// Decides how their outputs are carried out.
    pub course: C,
    /// What they know of the network at first.
    pub network: Arc<Network>,
    /// What time it is.
    pub now: Time,
    /// Those that run.
    pub peers: BTreeMap<PeerId, Peer>,
    /// The disks of all peers.
    pub disks: BTreeMap<PeerId, PeerDisk>,
    /// The clusters where peers that are no founders look for a place first.
    pub waits_at: BTreeMap<PeerId, u64>,
    /// Peers that run with the key of another. All others know them by its name.
    pub doubles: BTreeMap<PeerId, PeerId>,
    /// Which peers know where others can be reached; everybody knows that of founders. `None` if everybody knows it of everybody, and
    /// nobody visits others.
    pub addresses: Option<BTreeSet<(PeerId, PeerId)>>,
    /// How many things have happened.
    pub events: u64,
    verifier: Arc<dyn Verifier>,
    wants: BTreeSet<(PeerId, PeerId)>,
    wakes: BTreeMap<PeerId, Wakes>,
    agenda: Agenda<Happening<C::Event>>,
}

/// A peer's wake-ups.
#[derive(Default)]
struct Wakes {
    /// When it wants to be woken next.
    at: Option<Time>,
    /// When it was woken last, and how often again in that instant.
    last: Time,
    again: u32,
}

enum Happening<E> {
    Frame(PeerId, PeerId, Frame),
    Wake(PeerId),
    /// The first publisher publishes a segment of this size.
    Publish(usize),
    Other(E),
}

impl<C: Course> World<C> {
    /// A network without peers.
    pub fn new(network: Network, verifier: Arc<dyn Verifier>, course: C) -> World<C> {
        World {
            course,
            network: Arc::new(network),
            now: Time::ZERO,
            peers: BTreeMap::new(),
            disks: BTreeMap::new(),
            waits_at: BTreeMap::new(),
            doubles: BTreeMap::new(),
            addresses: None,
            events: 0,
            verifier,
            wants: BTreeSet::new(),
            wakes: BTreeMap::new(),
            agenda: Agenda::default(),
        }
    }

    /// What a peer starts with: it knows what is on its disk, or else the cluster where it has its place or looks for one.
    pub fn setup(
        &self,
        id: PeerId,
        signer: Box<dyn Signer>,
        publish_from: SegmentNumber,
    ) -> Option<Setup> {
        let disk = self.disks.get(&id);
        let network = match disk {
            Some(disk) => disk.network(&self.network, &*self.verifier)?,
            None => Network::clone(&self.network),
        };
        let view = match (disk.and_then(PeerDisk::home), self.waits_at.get(&id)) {
            (Some(home), _) => View::on_the_way(&network, home),
            (None, _) if network.roster().is_some() => View::at_start(&network, signer.id()),
            (None, Some(cluster)) => View::outside(&network, *cluster),
            (None, None) => View::founding(&network, id),
        };
        Some(Setup {
            view: view?,
            signer,
            verifier: self.verifier.clone(),
            work: Arc::new(Compute),
            publish_from,
        })
    }

    /// Starts a peer; this is the first thing that happens to it.
    pub fn start(&mut self, id: PeerId, peer: Peer, first: Input) {
        self.peers.insert(id, peer);
        self.input(id, first);
        for other in self.running() {
            self.connect(id, other);
        }
    }

    /// Kills a peer; its disk stays.
    pub fn kill(&mut self, id: PeerId) {
        self.peers.remove(&id);
        self.wants.retain(|(from, _)| *from != id);
        if let Some(addresses) = &mut self.addresses {
            addresses.retain(|(from, _)| *from != id);
        }
        for other in self.running() {
            self.input(other, Input::Disconnected(id));
        }
    }

    fn running(&self) -> Vec<PeerId> {
        self.peers.keys().copied().collect()
    }

    /// Enters something that is to happen.
    pub fn enter(&mut self, at: Time, event: C::Event) {
        self.agenda.enter(at.as_micros(), Happening::Other(event));
    }

    /// Has the first publisher publish segments of this size, one after the other.
    pub fn publish(&mut self, from: Time, bytes: usize) {
        self.agenda
            .enter(from.as_micros(), Happening::Publish(bytes));
    }

    /// Lets time pass until then, or until something is so.
    pub fn pass_until(&mut self, until: Time, enough: impl Fn(&Self) -> bool) {
        while !enough(self) {
            let next = self.agenda.next_at().filter(|at| *at <= until.as_micros());
            let Some((at, happening)) = next.and_then(|_| self.agenda.take()) else {
                self.now = until;
                return;
            };
            self.now = Time::from_micros(at);
            self.events += 1;
            match happening {
                Happening::Frame(from, to, frame) => self.input(to, Input::Frame { from, frame }),
                Happening::Wake(id) => {
                    let wakes = self.wakes.entry(id).or_default();
                    // It may have asked for another time since.
                    if wakes.at == Some(self.now) {
                        wakes.at = None;
                        wakes.again = if wakes.last == self.now {
                            wakes.again + 1
                        } else {
                            0
                        };
                        wakes.last = self.now;
                        assert!(
                            wakes.again < 100,
                            "{id:?} is woken for nothing again and again"
                        );
                        self.input(id, Input::Wake);
                    }
                }
                Happening::Publish(bytes) => {
                    let source = self.network.genesis().publishers[0].stream;
                    let cut = Cut {
                        payload: vec![(at >> 18) as u8; bytes].into(),
                        random_access: true,
                        cut_unix_ms: 0,
                    };
                    self.input(source, Input::Publish(cut));
                    self.publish(self.now + SEGMENT, bytes);
                }
                Happening::Other(event) => C::happen(self, event),
            }
        }
    }

    /// The machine that all run on stands still for a while.
    pub fn pause(&mut self, duration: Duration) {
        self.now += duration;
        for wakes in self.wakes.values_mut() {
            wakes.at = wakes.at.map(|at| at + duration);
        }
        let mut agenda = std::mem::take(&mut self.agenda);
        while let Some((at, happening)) = agenda.take() {
            let later = Time::from_micros(at) + duration;
            self.agenda.enter(later.as_micros(), happening);
        }
    }

    /// Something happens to a peer, if it runs; what it wants then is carried out.
    pub fn input(&mut self, id: PeerId, input: Input) {
        if let (Input::Contact(contact), Some(addresses)) = (&input, &mut self.addresses) {
            addresses.insert((id, *contact));
        }
        let Some(peer) = self.peers.get_mut(&id) else {
            return;
        };
        let (before, term) = (peer.phase(), peer.view().founding.term_tag());
        peer.handle(self.now, input);
        let phase = peer.phase();
        let begins_anew = term != peer.view().founding.term_tag();
        assert!(
            phase == before
                || begins_anew
                || phase == Phase::Idle
                || before.next().contains(&phase),
            "a peer went from {before:?} to {phase:?}"
        );
        let (mut checks, mut connect, mut released) = (Vec::new(), Vec::new(), Vec::new());
        while let Some(output) = self.peers.get_mut(&id).and_then(Peer::poll) {
            self.course.wanted(self.now, &self.peers[&id], &output);
            match output {
                Output::Agreement(Step::Check(name, check)) => checks.push((name, check)),
                Output::Agreement(Step::Send { to, frame, .. }) => self.post(id, &to, None, &frame),
                Output::Agreement(step) => self.disks.entry(id).or_default().carry_out(step),
                Output::Send {
                    to, frame, class, ..
                } => self.post(id, &to, Some(class), &frame),
                Output::Connect(other) => {
                    self.wants.insert((id, other));
                    connect.push(other);
                }
                Output::Release(other) => {
                    self.wants.remove(&(id, other));
                    released.push(other);
                }
                Output::WakeAt(at) if at < Time::NEVER => {
                    let at = at.max(self.now);
                    self.wakes.entry(id).or_default().at = Some(at);
                    self.agenda.enter(at.as_micros(), Happening::Wake(id));
                }
                Output::Card(card) => connect.extend(self.learn(id, card.peer)),
                Output::Addresses(other, _) => connect.extend(self.learn(id, other)),
                Output::WakeAt(_)
                | Output::Deliver(_)
                | Output::Learning(..)
                | Output::Channel(..)
                | Output::Event(_) => {}
            }
        }
        self.course.done(&self.peers[&id]);
        for other in connect {
            self.connect(id, other);
        }
        for other in released {
            let name = self.name(id);
            self.input(other, Input::Disconnected(name));
        }
        for (name, check) in checks {
            let verdict = check.run(&*self.verifier);
            self.input(id, Input::Checked(name, verdict));
        }
    }

    /// A peer learns where another one can be reached. Returns that one if this makes a link possible.
    fn learn(&mut self, id: PeerId, other: PeerId) -> Option<PeerId> {
        let reached = self.dials(id, other) || self.dials(other, id);
        if let Some(addresses) = &mut self.addresses {
            addresses.insert((id, other));
        }
        (!reached && self.dials(id, other)).then_some(other)
    }

    /// By what name others know a peer.
    fn name(&self, id: PeerId) -> PeerId {
        self.doubles.get(&id).copied().unwrap_or(id)
    }

    /// All that answer to a name.
    fn named(&self, name: PeerId) -> Vec<PeerId> {
        let doubles = self.doubles.iter().filter(|(_, of)| **of == name);
        doubles.map(|(double, _)| *double).chain([name]).collect()
    }

    /// Which peers take what one sends to a name: of several, only the one that has its place in the sender's cluster, if there is one.
    fn receivers(&self, from: PeerId, name: PeerId) -> Vec<PeerId> {
        let named = self.named(name);
        let home = |id: &PeerId| {
            let standing = self.peers.get(id)?.standing()?;
            (standing.part != Part::Outside).then_some(standing.cluster)
        };
        let theirs = home(&from).filter(|_| named.len() > 1);
        let cluster_member =
            theirs.and_then(|theirs| named.iter().find(|id| home(id) == Some(theirs)));
        cluster_member.map_or_else(|| named.clone(), |cluster_member| vec![*cluster_member])
    }

    /// Whether a peer wants a link with another.
    pub fn is_wanted(&self, from: PeerId, to: PeerId) -> bool {
        self.wants.contains(&(from, self.name(to)))
    }

    /// Whether a peer wants a link with another and knows where to reach it.
    fn dials(&self, from: PeerId, to: PeerId) -> bool {
        let name = self.name(to);
        let is_known = |addresses: &BTreeSet<_>| {
            self.network.cluster_of(name).is_some() || addresses.contains(&(from, name))
        };
        self.is_wanted(from, to) && self.addresses.as_ref().is_none_or(is_known)
    }

    /// Connects a peer with all that answer to a name: if both are there, and one that wants it can reach the other.
    fn connect(&mut self, a: PeerId, name: PeerId) {
        for b in self.named(name) {
            let (named_a, named_b) = (self.name(a), self.name(b));
            let both = self.peers.contains_key(&a) && self.peers.contains_key(&b);
            if named_a == named_b || !both || !(self.dials(a, b) || self.dials(b, a)) {
                continue;
            }
            match (self.is_wanted(a, b), self.is_wanted(b, a)) {
                (true, true) => {
                    let connected = match self.course.is_relayed((a, b)) {
                        true => Input::Relayed,
                        false => Input::Connected,
                    };
                    self.input(a, connected(named_b));
                    self.input(b, connected(named_a));
                }
                _ if self.addresses.is_none() => {}
                (true, _) => self.input(b, Input::Visitor(named_a)),
                (false, _) => self.input(a, Input::Visitor(named_b)),
            }
        }
    }

    fn post(&mut self, from: PeerId, to: &[PeerId], class: Option<Class>, frame: &Frame) {
        let joined: Bytes = [&frame.head[..], &frame.body[..]].concat().into();
        if class == Some(Class::Control) {
            let message = Message::decode(&Frame::received(joined.clone()));
            let rests_on_votes = matches!(
                message,
                Ok((Message::Transfer | Message::EpochProof | Message::Batch, _))
            );
            assert!(!rests_on_votes, "{message:?} does not wait for the disk");
        }
        let name = self.name(from);
        let to = to.iter().flat_map(|to| self.receivers(from, *to));
        for to in to.collect::<Vec<PeerId>>() {
            let linked = self.is_wanted(from, to) && self.is_wanted(to, from);
            if linked && let Some(delay) = self.course.carry(self.now, (from, to), class, frame) {
                let arrival = (self.now + delay).as_micros();
                let frame = Frame::received(joined.clone());
                self.agenda
                    .enter(arrival, Happening::Frame(name, to, frame));
            }
        }
    }
}
