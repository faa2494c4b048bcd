//! A jury's notes in rounds that all peers take together.

use super::{Arena, Settings, World, arrival::Arrival};
use crate::{
    graph::Graph,
    robust::{Memory, Note, Panel},
};

/// The most peers that keep a record of everybody where there is no graph. Among more, two meet too rarely for one.
pub(super) const MAX_ACQUAINTED: usize = 512;

/// What peers judge models by, if they do.
#[derive(Clone, Default)]
pub(super) struct Bench {
    panel: Panel,
    /// A note of each peer's newest model.
    newest: Vec<Note>,
    /// Of the models that one peer has received in this round, and before it.
    came: Vec<Note>,
    before: Vec<Note>,
    /// How much the first count.
    pub(super) weights: Vec<f32>,
}

/// The graph that senders are neighbours in, if they are.
pub(super) fn links<'a>(settings: &Settings, world: World<'a>) -> Option<&'a Graph> {
    let links = world.links.filter(|_| settings.sampling.needs_links());
    links.map(|(graph, _)| graph)
}

/// The number of records of senders that all peers keep for one kind of model.
pub(super) fn records(settings: &Settings, world: World<'_>) -> usize {
    let peers = world.partition.peers();
    match links(settings, world) {
        Some(graph) => 2 * graph.links(),
        None if peers <= MAX_ACQUAINTED => peers * peers,
        None => 0,
    }
}

impl Arena {
    /// Notes the newest models of these peers.
    pub(super) fn note_all(
        &self,
        slot: usize,
        peers: impl Iterator<Item = u32>,
        bench: &mut Bench,
    ) {
        let plane = &self.planes[slot];
        if bench.panel.is_empty() {
            bench.panel = Panel::new(plane.start().len(), self.settings.seed);
        }
        for peer in peers {
            let (model, age) = (plane.newest(peer as usize), plane.ages(peer as usize)[0]);
            let note = bench.panel.note(model, plane.start(), peer, age);
            bench.newest.resize(self.peers() + 1, note);
            bench.newest[peer as usize] = note;
        }
    }

    /// Lets a peer's panel weigh what came. Returns the age that it believes.
    pub(super) fn judge_all(
        &mut self,
        (slot, world): (usize, World<'_>),
        peer: u32,
        came: &[&Arrival],
        bench: &mut Bench,
    ) -> u32 {
        let Bench {
            panel,
            newest,
            came: notes,
            before,
            weights,
        } = bench;
        let plane = &self.planes[slot];
        let norm = crate::vector::norm(plane.newest(peer as usize));
        notes.clear();
        notes.extend(came.iter().map(|arrival| match arrival.letter {
            None => newest[arrival.from as usize],
            Some(_) => {
                let model = arrival.weights(&self.flight, &[], plane.start().len());
                panel.note(model, plane.start(), arrival.from, arrival.age)
            }
        }));
        let (peers, graph) = (self.peers(), links(&self.settings, world));
        // Clients judge nothing, so a server keeps its records and notes in the place of the first.
        let is_server = peer == self.server();
        let holder = if is_server { 0 } else { peer as usize };
        let first = slot * records(&self.settings, world);
        let own = graph.map_or(holder * peers..(holder + 1) * peers, |graph| {
            graph.arcs(peer)
        });
        let records = self
            .records
            .get_mut(first + own.start..first + own.end)
            .unwrap_or_default();
        let count = records.len();
        let place = |from: u32| {
            let place = graph.map_or(Ok(from as usize), |graph| {
                graph.neighbours(peer).binary_search(&from)
            });
            place.ok().filter(|place| *place < count)
        };
        let Some(inbox) = self.planes[slot].inbox() else {
            return 0;
        };
        // The note of the own merged model lies behind those of others.
        let is_own = |note: &Note| note.from == peer;
        let merged = inbox.take_back(holder, |numbers, age| {
            Note::read(numbers, age).filter(is_own)
        });
        let held = inbox
            .held(holder)
            .filter_map(|(numbers, age)| Note::read(numbers, age));
        before.clear();
        before.extend(held.filter(|note| !is_own(note)));
        let memory = Memory {
            merged: merged.filter(|_| !is_server),
            before,
            records,
            norm,
            place: &place,
        };
        let merged = panel.weigh(newest[peer as usize], notes, memory, weights);
        let mut numbers = [0.0; Note::WIDTH];
        for note in notes.iter().chain([&merged]) {
            note.write(&mut numbers);
            inbox.push(holder, &numbers, note.age);
        }
        merged.age
    }
}
