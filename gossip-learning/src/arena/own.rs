//! An algorithm of the caller's own. It keeps the state of all peers and writes their messages. The arena says who takes a step and
//! when, draws receivers, carries the messages, lets adversaries forge theirs, and judges the models.

use super::{
    Arena, Forge, Forgery, World,
    clock::{Nanos, nanos},
    flight::Letter,
    plane::Plane,
    transfer::AGE_BYTES,
    turn::Desk,
};
use crate::{attack::Knowledge, vector};
use rand_chacha::ChaCha8Rng;
use std::mem::swap;

/// One message. Its content is a row of [`Messages`], which several may share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Envelope {
    /// The sender.
    pub from: u32,
    /// The receiver.
    pub to: u32,
    /// The number of its row.
    pub row: u32,
}

/// The messages of many peers.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Messages {
    /// The numbers in a row: the same in a whole run.
    pub width: usize,
    /// The rows, one after another.
    pub rows: Vec<f32>,
    /// Who sends which row to whom.
    pub envelopes: Vec<Envelope>,
}

impl Messages {
    fn row(&self, row: u32) -> &[f32] {
        &self.rows[row as usize * self.width..][..self.width]
    }

    fn add_row(&mut self, numbers: &[f32]) -> u32 {
        self.rows.extend_from_slice(numbers);
        (self.rows.len() / self.width - 1) as u32
    }
}

/// A whole algorithm, which gets many peers in a call ([`Arena::step_own`]).
pub trait Protocol {
    /// Why it cannot go on.
    type Error;

    /// Lets these `peers` take a step. `links` are the senders and receivers that the sampler has drawn; both lists ascend by peer.
    /// Returns the messages of these peers, and the bytes of each row.
    ///
    /// # Errors
    /// When the algorithm fails.
    fn step(
        &mut self,
        peers: &[u32],
        links: &[(u32, u32)],
    ) -> Result<(Messages, Vec<u32>), Self::Error>;

    /// Hands over at least one message, by ascending receivers. All are finite.
    ///
    /// # Errors
    /// When the algorithm fails.
    fn receive(&mut self, messages: Messages) -> Result<(), Self::Error>;

    /// Writes the model of each peer that is to be judged, and its age.
    ///
    /// # Errors
    /// When the algorithm fails.
    fn show(&mut self, models: &mut [f32], ages: &mut [u32]) -> Result<(), Self::Error>;
}

/// What the arena knows of a protocol. It is not stored, and neither is the protocol's state.
#[derive(Clone, Default)]
pub(super) struct Own {
    width: usize,
    /// The time of each asynchronous peer's last upload, by which its next step is planned.
    pub uploads: Vec<Nanos>,
    /// Since when each asynchronous peer has been free, if its next step waits for an arrival.
    pub waiting: Vec<Option<Nanos>>,
    /// The newest message of each peer and what adversaries know of these, if there are any.
    spoken: Option<(Plane, Knowledge)>,
}

impl Arena {
    /// One round of a protocol with the [trigger of the options](super::Options::protocol). Attacks take its messages for models.
    ///
    /// # Errors
    /// When the protocol or the attack fails.
    ///
    /// # Panics
    /// When it names a peer or a row that does not exist, or changes the width of its rows.
    pub fn step_own<P: Protocol>(
        &mut self,
        world: World<'_>,
        protocol: &mut P,
        mut attack: Option<Forge<'_, P::Error>>,
    ) -> Result<(), P::Error> {
        if self.options.is_asynchronous() && self.timeline.steps.is_empty() {
            self.start_timeline(world);
            self.own.uploads = vec![0; self.peers()];
            self.own.waiting = vec![None; self.peers()];
        }
        self.together(|arena, (desk, _), rng| {
            arena.in_ticks(world, desk, |arena, desk| {
                let attack = (attack.as_mut()).map(|it| &mut **it as Forge<'_, P::Error>);
                arena.tick_own(world, (protocol, attack), desk, rng)
            })?;
            let (models, ages) = arena.planes[0].all();
            protocol.show(models, ages)
        })
    }

    fn tick_own<P: Protocol>(
        &mut self,
        world: World<'_>,
        (protocol, attack): (&mut P, Option<Forge<'_, P::Error>>),
        desk: &mut Desk,
        rng: &mut ChaCha8Rng,
    ) -> Result<(), P::Error> {
        let hand_over = |protocol: &mut P, came: Messages| match came.envelopes.is_empty() {
            true => Ok(()),
            false => protocol.receive(came),
        };
        if self.options.reacts() {
            let came = self.arrived(Messages::default(), &desk.order);
            if !self.options.is_asynchronous() && self.round > 1 {
                let heard = |peer: &u32| {
                    came.envelopes
                        .binary_search_by_key(peer, |it| it.to)
                        .is_ok()
                };
                desk.order.retain(heard);
            }
            hand_over(protocol, came)?;
        }
        let mut sent = Messages::default();
        if !desk.order.is_empty() {
            let (mut links, mut receivers) = (Vec::new(), Vec::new());
            for &from in &desk.order {
                self.address((from, 0), world, &mut receivers, rng);
                links.extend(receivers.iter().map(|to| (from, *to)));
            }
            links.sort_by_key(|(from, _)| *from);
            let mut turns: Vec<(u32, usize)> = desk.order.iter().copied().zip(0..).collect();
            turns.sort_unstable();
            let peers: Vec<u32> = turns.iter().map(|it| it.0).collect();
            let bytes;
            (sent, bytes) = protocol.step(&peers, &links)?;
            // Messages leave in the order of their senders' turns, as models do.
            let turn = |it: &Envelope| peers.binary_search(&it.from).map(|place| turns[place].1);
            sent.envelopes.sort_by_cached_key(turn);
            let bytes: Vec<u32> = sent
                .envelopes
                .iter()
                .map(|it| bytes[it.row as usize])
                .collect();
            self.time_uploads(&desk.order, &sent, &bytes);
            if !sent.envelopes.is_empty() {
                assert!(
                    [0, sent.width].contains(&self.own.width),
                    "messages have one width"
                );
                self.own.width = sent.width;
                self.forge_own(&mut sent, world, attack, desk, rng)?;
                self.carry(&mut sent, &bytes, rng);
            }
        }
        match self.options.reacts() {
            true => Ok(()),
            false => hand_over(protocol, self.arrived(sent, &desk.merging)),
        }
    }

    /// Lets the steps of asynchronous `senders` last as long as their messages need.
    fn time_uploads(&mut self, senders: &[u32], sent: &Messages, bytes: &[u32]) {
        let Some(clock) = self.options.clock.as_ref().filter(|it| it.is_asynchronous) else {
            return;
        };
        senders
            .iter()
            .for_each(|peer| self.own.uploads[*peer as usize] = 0);
        for (Envelope { from, .. }, bytes) in sent.envelopes.iter().zip(bytes) {
            let upload = &mut self.own.uploads[*from as usize];
            *upload = upload.saturating_add(nanos(
                clock.transfer_s(*from, u64::from(*bytes) + AGE_BYTES),
            ));
        }
        for &peer in senders {
            self.retime(peer, self.own.uploads[peer as usize]);
        }
    }

    /// Gives the messages of Byzantine peers the rows that the attack writes.
    fn forge_own<E>(
        &mut self,
        sent: &mut Messages,
        world: World<'_>,
        attack: Option<Forge<'_, E>>,
        desk: &mut Desk,
        rng: &mut ChaCha8Rng,
    ) -> Result<(), E> {
        if self.settings.byzantine == 0.0 {
            return Ok(());
        }
        let (width, peers) = (sent.width, self.peers());
        let blank = || {
            (
                Plane::blank(peers, width),
                Knowledge::new(&vec![0.0; width]),
            )
        };
        let (mut plane, mut knowledge) = self.own.spoken.take().unwrap_or_else(blank);
        let (mut lies, mut forged) = (Vec::new(), Vec::new());
        for (place, &Envelope { from, row, .. }) in sent.envelopes.iter().enumerate() {
            if !self.is_frozen(from) {
                plane.replace(from as usize, sent.row(row), 0);
            }
            if self.byzantine[from as usize] {
                lies.push(place);
                forged.extend_from_slice(plane.newest(from as usize));
            }
        }
        let ways = lies.iter().map(|place| sent.envelopes[*place]);
        let (senders, receivers): (Vec<u32>, Vec<u32>) = ways.map(|it| (it.from, it.to)).unzip();
        match attack {
            _ if lies.is_empty() => {}
            Some(attack) => {
                let (models, honest) = (plane.newest_all(), &self.watched(desk));
                attack(
                    Forgery {
                        models,
                        honest,
                        senders: &senders,
                        receivers: &receivers,
                    },
                    &mut forged,
                )?;
            }
            None => {
                // The built-in attacks find the messages in the place of the models.
                swap(&mut self.planes[0], &mut plane);
                swap(&mut self.knowledge[0], &mut knowledge);
                desk.fit(width);
                self.brief_adversaries(desk);
                for (way, row) in senders
                    .into_iter()
                    .zip(receivers)
                    .zip(forged.chunks_exact_mut(width))
                {
                    self.planes[0].replace(way.0 as usize, row, 0);
                    self.write(way, 0, 0, world, desk, rng);
                    row.copy_from_slice(&desk.message);
                }
                swap(&mut self.planes[0], &mut plane);
                swap(&mut self.knowledge[0], &mut knowledge);
            }
        }
        for (place, row) in lies.into_iter().zip(forged.chunks_exact(width)) {
            sent.envelopes[place].row = sent.add_row(row);
        }
        self.own.spoken = Some((plane, knowledge));
        Ok(())
    }

    /// Puts messages of so many `bytes` on their way, and keeps the envelopes of those that arrive at once.
    fn carry(&mut self, sent: &mut Messages, bytes: &[u32], rng: &mut ChaCha8Rng) {
        let is_asynchronous = self.options.is_asynchronous();
        let is_instant =
            self.settings.delay.is_none() && !is_asynchronous && !self.options.reacts();
        let rows = sent.rows.chunks_exact(sent.width);
        let is_finite: Vec<bool> = rows.map(|row| vector::dot(row, row).is_finite()).collect();
        for (envelope, &bytes) in std::mem::take(&mut sent.envelopes).into_iter().zip(bytes) {
            let Envelope { from, to, row } = envelope;
            if !self.transmit((from, to), bytes as usize, rng) {
                continue;
            }
            if !is_finite[row as usize] {
                self.count_arrival(from, false);
            } else if is_instant {
                sent.envelopes.push(envelope);
            } else {
                let letter = self
                    .flight
                    .store((from, to), (0, 0, 0), sent.row(row), sent.width);
                let start = if is_asynchronous { 0 } else { self.round - 1 };
                let due = self.due(start.into(), (from, to), rng);
                match is_asynchronous {
                    true => self.mail(letter, due, u64::from(bytes) + AGE_BYTES),
                    false => self.flight.send(due, letter),
                }
            }
        }
    }

    /// Adds to the messages that `came` at once those that have arrived by now; among asynchronous peers, at these `receivers`.
    fn arrived(&mut self, mut came: Messages, receivers: &[u32]) -> Messages {
        let mut letters: Vec<Letter> = Vec::new();
        if self.options.is_asynchronous() {
            for &peer in receivers {
                let by = match self.options.reacts() {
                    true => self.wakes_at(peer),
                    false => Some(self.timeline.steps[peer as usize].due),
                };
                let mut arrived = Vec::new();
                by.into_iter()
                    .for_each(|by| self.take_mail(peer, by, &mut arrived));
                arrived.sort_by_key(|(arrival, _)| *arrival);
                letters.extend(arrived.into_iter().map(|(_, letter)| letter));
            }
        } else {
            // What a peer reacts to was sent in an earlier round.
            let now = self.round - u32::from(self.options.reacts());
            while let Some(due) = self.flight.due(now.into()) {
                letters.extend(&due);
                self.flight.done(due);
            }
        }
        if came.envelopes.is_empty() {
            came.rows.clear();
        }
        came.width = self.own.width;
        for letter in letters {
            let row = came.add_row(self.flight.weights(&letter, came.width, came.width));
            came.envelopes.push(Envelope {
                from: letter.from,
                to: letter.to,
                row,
            });
        }
        // A mailbox holds only what came while its peer was online.
        came.envelopes.retain(|it| {
            (self.options.is_asynchronous() || self.is_online(it.to))
                && self.count_arrival(it.from, true)
        });
        came.envelopes.sort_by_key(|it| it.to);
        came
    }

    /// When the step begins that a peer waits for, if a message for it is on its way.
    pub(super) fn wakes_at(&self, peer: u32) -> Option<Nanos> {
        let letters = self.timeline.mailboxes[peer as usize].letters.iter();
        let first = letters.map(|(arrival, _)| *arrival).min()?;
        Some(first.max(self.own.waiting[peer as usize]?))
    }
}
