//! Peers that learn together while they stream: each has its [tasks](Tasks), as on a node.

use super::{
    World,
    region::{Forger, Region},
};
use crate::{event::Event, ground_truth::Truth};
use bytes::Bytes;
use hamlet_consensus::wire;
use hamlet_live_learning::{
    message::{Item, Model},
    participant::Participant,
    tasks::{TICK, Tasks},
};
use hamlet_overlay::{
    base::{identity::PeerId, time::Time},
    io::Input,
};
use std::sync::Arc;

impl World {
    /// Lets peers learn from the beginning: `part` gives the part of each, by its index, also of those that come later.
    pub fn learn(&mut self, mut part: impl FnMut(usize, PeerId) -> Participant) {
        let all = self.truth.directory.len() as u64;
        for region in &mut self.regions {
            for peer in region.peers() {
                let mut tasks = Tasks::default();
                tasks.join(part(peer, self.truth.directory.id(peer)));
                region.actor(peer).learning = Some(Box::new(tasks));
                // Not all look at one moment.
                let first = Time::ZERO + TICK.mul_f64(peer as f64 / all as f64);
                region.enter(first, peer, peer as u32, Event::Learns);
            }
        }
        self.hand_over();
    }

    /// From now on lets `forge` change each model that a Byzantine peer sends. It gets the places of sender and receiver.
    pub fn forge_models(
        &mut self,
        forge: impl Fn((usize, usize), &mut Model) + Send + Sync + 'static,
    ) {
        let places = self.places.clone();
        let forger: Arc<Forger> =
            Arc::new(move |(from, to), model| forge((places[from], places[to]), model));
        for region in &mut self.regions {
            region.forger = Some(forger.clone());
        }
    }

    /// Per peer, its place among the peers of the settings. Where membership is dynamic, a peer that comes back without its state
    /// is another peer in the same place.
    pub fn places(&self) -> &[usize] {
        &self.places
    }

    /// Per place, the part of the peer that came to it last, and whether that peer is there. Empty unless peers learn.
    pub fn learners_by_place(&self) -> Vec<(&Participant, bool)> {
        let mut actors: Vec<_> = self.actors().collect();
        actors.sort_unstable_by_key(|actor| actor.me);
        let mut holders = actors[..self.settings.peers].to_vec();
        for actor in &actors[self.settings.peers..] {
            if actor.absences[0].during.to <= self.now {
                holders[self.places[actor.me as usize]] = actor;
            }
        }
        let parts = holders
            .into_iter()
            .filter_map(|actor| Some((actor.learning.as_ref()?.iter().next()?, !actor.is_away())));
        parts.collect()
    }

    /// The honest peers that are there and learn, with their parts.
    pub fn learners(&self) -> impl Iterator<Item = (usize, &Participant)> {
        let honest = self.actors().filter(|actor| {
            let peer = actor.me as usize;
            !self.truth.byzantine[peer] && !actor.is_away()
        });
        honest.flat_map(|actor| {
            let tasks = actor.learning.iter().flat_map(|tasks| tasks.iter());
            tasks.map(|part| (actor.me as usize, part))
        })
    }
}

impl Region {
    /// Lets a peer do for its tasks what is due, and enters the next look.
    pub fn look_after_learning(&mut self, truth: &Truth, peer: usize) {
        self.enter(self.now + TICK, peer, peer as u32, Event::Learns);
        let now = self.now;
        let actor = self.actor(peer);
        let unix_ms = actor.shows(now).as_micros() / 1000;
        let is_due = |tasks: &Tasks| !actor.is_away() && tasks.is_due(unix_ms);
        if !actor.learning.as_deref().is_some_and(is_due) {
            return;
        }
        let linked = actor.peer().connected_peers().into_iter().collect();
        let around = actor.view().newest().clone();
        let messages = (actor.learning.as_mut())
            .map(|tasks| tasks.act(unix_ms, &linked, &around))
            .unwrap_or_default();
        for (to, mut body) in messages {
            if let Some(forge) = self.forger.as_ref().filter(|_| truth.byzantine[peer])
                && let Some(receiver) = truth.directory.index(to)
                && let Ok(Item::Model(mut model)) = wire::decode(&body)
            {
                forge((peer, receiver), &mut model);
                body = wire::encode(&Item::Model(model)).into();
            }
            self.give(truth, peer, Input::Learning(to, body));
        }
    }

    /// Hands what another peer said about learning to a peer's tasks.
    pub fn hear_of_learning(&mut self, peer: usize, from: PeerId, body: &Bytes) {
        let now = self.now;
        let actor = self.actor(peer);
        let unix_ms = actor.shows(now).as_micros() / 1000;
        if let Some(tasks) = &mut actor.learning {
            tasks.hear(from, body, unix_ms);
        }
    }
}
