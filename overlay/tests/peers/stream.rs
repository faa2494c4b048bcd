//! A network of peers that push a stream and do not agree: frames arrive after a fixed time, in order.

#![allow(dead_code)]

use bytes::Bytes;
use hamlet_overlay::{
    base::{
        identity::{PeerId, SimulatedAuthority},
        time::{Duration, Time},
        wire::Frame,
    },
    io::{Class, Cut, Event, Input, Output, Refusal, Segment},
    network::{genesis::Parameters, view::View},
    peer::Peer,
    test_kit::{self, Course},
};
use std::{
    collections::BTreeSet,
    ops::{Deref, DerefMut},
    sync::Arc,
};

pub use test_kit::id;

/// What is decided about a frame on its way: whether it arrives.
pub type Filter = Box<dyn FnMut(usize, usize, Class, &Frame) -> bool>;

pub const DELAY: Duration = Duration::from_millis(20);

/// The network. Its first peer is the source.
pub struct World {
    world: test_kit::World<Links>,
    pub authority: SimulatedAuthority,
}

/// What passes between peers, and what came of it, by their numbers.
pub struct Links {
    pub delivered: Vec<Vec<Segment>>,
    pub events: Vec<(Time, usize, Event)>,
    pub sent_bytes: Vec<u64>,
    pub filter: Filter,
}

pub fn number(id: PeerId) -> usize {
    let (number, _) = id.0.split_first_chunk().unwrap();
    u64::from_be_bytes(*number) as usize - 1
}

impl Course for Links {
    type Event = !;

    fn happen(_: &mut test_kit::World<Links>, event: !) {
        match event {}
    }

    fn carry(
        &mut self,
        _now: Time,
        (from, to): (PeerId, PeerId),
        class: Option<Class>,
        frame: &Frame,
    ) -> Option<Duration> {
        (self.filter)(number(from), number(to), class?, frame).then_some(DELAY)
    }

    fn wanted(&mut self, now: Time, peer: &Peer, output: &Output) {
        let number = number(peer.id());
        match output {
            Output::Send { to, frame, .. } => {
                self.sent_bytes[number] += (frame.len() as u64 + 4) * to.len() as u64;
            }
            Output::Deliver(segment) => self.delivered[number].push(segment.clone()),
            Output::Event(event) => self.events.push((now, number, event.clone())),
            _ => {}
        }
    }
}

impl Deref for World {
    type Target = test_kit::World<Links>;

    fn deref(&self) -> &test_kit::World<Links> {
        &self.world
    }
}

impl DerefMut for World {
    fn deref_mut(&mut self) -> &mut test_kit::World<Links> {
        &mut self.world
    }
}

impl World {
    pub fn new(peers: usize) -> World {
        World::with(peers, Parameters::for_peers(peers))
    }

    pub fn with(peers: usize, parameters: Parameters) -> World {
        let authority = SimulatedAuthority::new([1; 32]);
        let genesis = test_kit::genesis((0..peers).map(id), parameters);
        let links = Links {
            delivered: vec![Vec::new(); peers],
            events: Vec::new(),
            sent_bytes: vec![0; peers],
            filter: Box::new(|_, _, _, _| true),
        };
        let verifier = Arc::new(authority.clone());
        let mut world = World {
            world: test_kit::World::new(genesis.found().unwrap(), verifier, links),
            authority,
        };
        for number in 0..peers {
            world.start(number, 0);
        }
        world
    }

    /// A network whose peers have had time to connect.
    pub fn settled(peers: usize) -> World {
        let mut world = World::new(peers);
        world.run_for(Duration::from_millis(500));
        world
    }

    /// Starts, or starts again, a peer that subscribes to the stream.
    pub fn start(&mut self, number: usize, publish_from: u64) {
        self.start_with(number, publish_from, Input::Subscribe(0), |_| {});
    }

    /// Starts a peer that believes something else of the network; this is the first thing that happens to it.
    pub fn start_with(
        &mut self,
        number: usize,
        publish_from: u64,
        first: Input,
        change: impl FnOnce(&mut View),
    ) {
        let signer = Box::new(self.authority.signer(id(number)));
        let mut setup = self.setup(id(number), signer, publish_from).unwrap();
        change(&mut setup.view);
        let peer = Peer::new(self.now, setup);
        self.world.start(id(number), peer, first);
    }

    pub fn run_for(&mut self, duration: Duration) {
        let until = self.now + duration;
        self.pass_until(until, |_| false);
    }

    /// Publishes segments one every 250 ms; returns the payloads.
    pub fn publish(&mut self, count: u64, bytes: usize) -> Vec<Bytes> {
        (0..count)
            .map(|_| {
                let payload = self.publish_one(bytes);
                self.run_for(test_kit::SEGMENT);
                payload
            })
            .collect()
    }

    /// Publishes a segment, which is then on its way; returns the payload.
    pub fn publish_one(&mut self, bytes: usize) -> Bytes {
        let number = self.course.delivered[0].len();
        let seed = self.now.as_micros();
        let payload: Bytes = (0..bytes)
            .map(|byte| (byte as u64 * 31 + seed / 7 + byte as u64 / 251) as u8)
            .collect();
        let cut = Cut {
            payload: payload.clone(),
            random_access: number.is_multiple_of(4),
            cut_unix_ms: seed / 1_000,
        };
        self.input(id(0), Input::Publish(cut));
        payload
    }

    pub fn refused(&self, number: usize) -> BTreeSet<Refusal> {
        let refused = self.peers[&id(number)].report().refused;
        refused.keys().copied().collect()
    }
}

pub fn whole(segment: &Segment) -> Vec<u8> {
    segment.payload.concat()
}
