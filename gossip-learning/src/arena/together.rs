//! Rounds that all peers take together: all send, all average what came, and all learn, by one call for many.
//!
//! A model that is sent is the one of the round's beginning, so no peer waits for another one's step, unless
//! [peers train first](super::Options::trains_first).

use super::{
    Algorithm, Arena, Hooks, Kind, Merge, Way, World, arrival::Arrival, bench::Bench,
    exchange::Post, turn::Desk,
};
use crate::{
    attack::Attack,
    model::Model,
    sampler::Sampling,
    trainer::{LocalStep, Trainer},
};
use rand_chacha::ChaCha8Rng;

/// The most peers whose models one call takes: more do not fit into the processor's caches.
const BATCH: usize = 1024;

/// Memory of such rounds.
#[derive(Clone, Default)]
pub(super) struct Together {
    pub post: Post,
    /// The models of all peers after the round.
    next: Vec<f32>,
    next_ages: Vec<u32>,
    /// Models of one call that do not lie side by side.
    batch: Vec<f32>,
    steps: Vec<LocalStep>,
    pub bench: Bench,
}

impl Arena {
    /// One round that all peers take together, with the steps of `trainer`
    /// ([`Walk::Average`](crate::protocol::Walk::Average)).
    ///
    /// # Errors
    /// When the trainer fails. Then models that it has not returned are those of the round's beginning.
    pub fn step_with<T: Trainer>(
        &mut self,
        world: World<'_>,
        trainer: &mut T,
    ) -> Result<(), T::Error> {
        self.step_hooked(world, trainer, Hooks::default())
    }

    /// The same, with the caller's own attack or defence.
    ///
    /// # Errors
    /// When the trainer or a hook fails.
    pub fn step_hooked<T: Trainer, E: From<T::Error>>(
        &mut self,
        world: World<'_>,
        trainer: &mut T,
        mut hooks: Hooks<'_, E>,
    ) -> Result<(), E> {
        self.together(|arena, (desk, room), rng| {
            let parts = (trainer, &mut hooks);
            arena.pace.has_turns = arena.settings.defence.is_some() || parts.1.defence.is_some();
            match arena.options.algorithm {
                Algorithm::Central => Ok(arena.train_centrally(world, parts.0)?),
                Algorithm::FedAvg(share) => {
                    arena.federate((share, world), parts, (desk, room), rng)
                }
                Algorithm::FedBuff { buffer, rate } => {
                    arena.buffer((buffer, rate), world, parts, (desk, room), rng)
                }
                _ => arena.in_ticks(world, desk, |arena, desk| {
                    arena.step_among_peers(world, (&mut *parts.0, &mut *parts.1), (desk, room), rng)
                }),
            }
        })
    }

    /// Begins a round, lets `take` take it, and times it.
    pub(super) fn together<R>(
        &mut self,
        take: impl FnOnce(&mut Arena, (&mut Desk, &mut Together), &mut ChaCha8Rng) -> R,
    ) -> R {
        let mut room = std::mem::take(&mut self.together);
        let result = self.on_the_clock(|arena| {
            let (mut desk, mut rng) = arena.begin();
            let result = take(arena, (&mut desk, &mut room), &mut rng);
            arena.desk = desk;
            result
        });
        self.together = room;
        result
    }

    /// Trains one model on all rows, and gives it to every peer, so that this is what is judged.
    fn train_centrally<T: Trainer>(
        &mut self,
        world: World<'_>,
        trainer: &mut T,
    ) -> Result<(), T::Error> {
        let (peers, plane) = (self.peers(), &mut self.planes[0]);
        let (mut model, age) = (plane.newest(0).to_vec(), plane.ages(0)[0]);
        let step = LocalStep {
            peer: 0,
            age,
            mirrored: false,
        };
        trainer.learn(&[step], &mut model)?;
        let age = age.saturating_add(world.partition.pooled().rows(0).len() as u32);
        (0..peers).for_each(|peer| plane.replace(peer, &model, age));
        Ok(())
    }

    /// A round without a server, or one tick of it.
    fn step_among_peers<T: Trainer, E: From<T::Error>>(
        &mut self,
        world: World<'_>,
        (trainer, hooks): (&mut T, &mut Hooks<'_, E>),
        (desk, room): (&mut Desk, &mut Together),
        rng: &mut ChaCha8Rng,
    ) -> Result<(), E> {
        let mut slots = 0..self.planes.len();
        if self.options.trains_first() {
            let trained = self.trained(&desk.order);
            let senders = std::mem::replace(&mut desk.order, trained);
            for slot in slots.clone() {
                let merged = self.take_up_drafts((slot, world), &desk.order);
                self.learn_in_place((slot, world), trainer, (desk, room))?;
                self.add_stale_steps(slot, merged);
            }
            desk.order = senders;
        }
        self.exchange(world, hooks.forge(), (desk, &mut room.post), rng)?;
        self.keep_drafts(&room.post.came);
        slots.try_for_each(|slot| {
            self.meet(slot, world, (trainer, &mut hooks.defence), (desk, room))
        })
    }

    /// Whether `peer` lies by keeping what it had.
    pub(super) fn is_frozen(&self, peer: u32) -> bool {
        let attack = self.settings.attack;
        self.byzantine[peer as usize]
            && attack.is_some_and(|attack| self.round > attack.freezes_after())
    }

    /// Lets peers merge what came for a slot, and learn unless they have.
    fn meet<T: Trainer, E: From<T::Error>>(
        &mut self,
        slot: usize,
        world: World<'_>,
        (trainer, defence): (&mut T, &mut Option<Merge<'_, E>>),
        (desk, room): (&mut Desk, &mut Together),
    ) -> Result<(), E> {
        let width = self.settings.learner.parameters();
        let first = room.post.came.partition_point(|came| came.slot < slot);
        let last = room.post.came.partition_point(|came| came.slot <= slot);
        let mut came = room.post.came[first..last].to_vec();
        let own = self.weigh((slot, &desk.merging), &mut came, trainer, &mut room.batch)?;
        let mut came = &came[..];
        if self.settings.has_jury() {
            self.note_all(slot, desk.merging.iter().copied(), &mut room.bench);
        }
        room.next.resize(self.peers() * width, 0.0);
        room.next_ages.resize(self.peers(), 0);
        for place in 0..desk.merging.len() {
            let peer = desk.merging[place];
            let count = came.partition_point(|arrival| arrival.to == peer);
            let (mine, others) = came.split_at(count);
            came = others;
            let out = &mut room.next[peer as usize * width..][..width];
            let own = own.get(place).copied().unwrap_or(f32::NAN);
            let accepted = self.let_in(slot, world, (peer, own), mine);
            room.next_ages[peer as usize] = match defence {
                Some(defence) => self.merge_by(*defence, slot, peer, &accepted, out)?,
                None => self.merge_all((slot, world), peer, accepted, out, (desk, &mut room.bench)),
            };
        }
        match self.options.algorithm {
            _ if self.options.trains_first() => {}
            Algorithm::DPsgd => {
                let before = self.planes[slot].newest_all();
                let entries = room.next.iter_mut().zip(before);
                let pull = entries.map(|(next, own)| std::mem::replace(next, *own) - own);
                let pull: Vec<f32> = pull.collect();
                // The step is that of the own model, at its own age.
                let ages = room.next_ages.iter_mut().zip(&*self.planes[slot].all().1);
                let gains = ages.map(|(next, own)| std::mem::replace(next, *own) - own);
                let gains: Vec<u32> = gains.collect();
                self.learn_all((slot, world), trainer, (desk, room))?;
                (room.next.iter_mut().zip(pull)).for_each(|(next, pull)| *next += pull);
                let ages = room.next_ages.iter_mut().zip(gains);
                ages.for_each(|(age, gain)| *age = age.saturating_add(gain));
            }
            _ => self.learn_all((slot, world), trainer, (desk, room))?,
        }
        if desk.merging.len() == self.peers() {
            self.swap_models(slot, room);
        } else {
            for peer in desk.merging.iter().map(|peer| *peer as usize) {
                let model = &room.next[peer * width..][..width];
                self.planes[slot].replace(peer, model, room.next_ages[peer]);
            }
        }
        for &peer in &desk.order {
            self.planes[slot].remember(peer as usize);
        }
        Ok(())
    }

    /// Notes how arrivals do on their receivers' rows, where a sampler or a defence asks. Returns the same of the own
    /// models of `peers`, or nothing if nobody compares them.
    fn weigh<T: Trainer>(
        &self,
        (slot, peers): (usize, &[u32]),
        came: &mut [Arrival],
        trainer: &mut T,
        batch: &mut Vec<f32>,
    ) -> Result<Vec<f32>, T::Error> {
        let newest = self.planes[slot].newest_all();
        let width = self.settings.learner.parameters();
        let is_local = self.kind(slot) == Kind::Local;
        let all = match &self.settings.defence {
            Some(defence) => matches!(defence.way, Way::Together { fit: true, .. }),
            None => false,
        };
        let asks =
            |came: &&mut Arrival| all || (is_local && self.sampler.weighs(came.to, came.from));
        let mut asked: Vec<&mut Arrival> = came.iter_mut().filter(asks).collect();
        for asked in asked.chunks_mut(BATCH) {
            batch.clear();
            for came in asked.iter() {
                batch.extend_from_slice(came.weights(&self.flight, newest, width));
            }
            let peers: Vec<u32> = asked.iter().map(|came| came.to).collect();
            let losses = trainer.losses(&peers, batch)?;
            let each = asked.iter_mut().zip(losses);
            each.for_each(|(came, loss)| came.loss = loss);
        }
        if asked.is_empty() || !matches!(self.settings.sampling, Sampling::Triangles { .. }) {
            return Ok(Vec::new());
        }
        let mut own = Vec::with_capacity(peers.len());
        for peers in peers.chunks(BATCH) {
            batch.clear();
            for peer in peers {
                batch.extend_from_slice(self.planes[slot].newest(*peer as usize));
            }
            own.extend(trainer.losses(peers, batch)?);
        }
        Ok(own)
    }

    /// The models that the sampler's gate lets in.
    fn let_in<'a>(
        &mut self,
        slot: usize,
        world: World<'_>,
        (peer, own_loss): (u32, f32),
        came: &'a [Arrival],
    ) -> Vec<&'a Arrival> {
        if self.kind(slot) != Kind::Local {
            return came.iter().collect();
        }
        let mut accepted = Vec::with_capacity(came.len());
        for arrival in came {
            let fits = || arrival.loss <= own_loss;
            if self.sampler.admits(peer, arrival.from, fits) {
                self.sampler
                    .note(peer, arrival.from, &world, || arrival.loss);
                accepted.push(arrival);
            } else {
                self.traffic.refused += 1;
            }
        }
        if let Sampling::Pens { of, best } = self.settings.sampling {
            // The same share of what comes in a round as of `of` models.
            accepted.sort_by(|a, b| a.loss.total_cmp(&b.loss));
            accepted.truncate((accepted.len() * best).div_ceil(of));
        }
        accepted
    }

    fn swap_models(&mut self, slot: usize, room: &mut Together) {
        let (newest, ages) = self.planes[slot].all();
        std::mem::swap(newest, &mut room.next);
        std::mem::swap(ages, &mut room.next_ages);
    }

    /// Lets the peers of this round train their newest models.
    pub(super) fn learn_in_place<T: Trainer>(
        &mut self,
        (slot, world): (usize, World<'_>),
        trainer: &mut T,
        (desk, room): (&Desk, &mut Together),
    ) -> Result<(), T::Error> {
        self.swap_models(slot, room);
        let learned = self.learn_all((slot, world), trainer, (desk, room));
        self.swap_models(slot, room);
        learned
    }

    /// Lets the peers of this round train their next models, if they have rows and are honest enough to.
    fn learn_all<T: Trainer>(
        &self,
        (slot, world): (usize, World<'_>),
        trainer: &mut T,
        (desk, room): (&Desk, &mut Together),
    ) -> Result<(), T::Error> {
        trainer.turn_to(self.kind(slot));
        let Together {
            next,
            next_ages,
            batch,
            steps,
            ..
        } = room;
        let width = self.settings.learner.parameters();
        let flips = self.settings.attack == Some(Attack::LabelFlip);
        let rows = |peer: u32| world.partition.rows(peer as usize).len() as u32;
        let learns = |peer: &u32| rows(*peer) > 0 && !self.is_frozen(*peer);
        steps.clear();
        steps.extend(
            desk.order
                .iter()
                .copied()
                .filter(learns)
                .map(|peer| LocalStep {
                    peer,
                    age: next_ages[peer as usize],
                    mirrored: flips && self.byzantine[peer as usize],
                }),
        );
        steps.sort_unstable_by_key(|step| step.peer);
        for steps in steps.chunks(BATCH) {
            let model =
                |step: &LocalStep| step.peer as usize * width..(step.peer as usize + 1) * width;
            let (first, last) = (model(&steps[0]), model(&steps[steps.len() - 1]));
            if last.end - first.start == steps.len() * width {
                trainer.learn(steps, &mut next[first.start..last.end])?;
            } else {
                batch.clear();
                for step in steps {
                    batch.extend_from_slice(&next[model(step)]);
                }
                trainer.learn(steps, batch)?;
                for (step, learned) in steps.iter().zip(batch.chunks_exact(width)) {
                    next[model(step)].copy_from_slice(learned);
                }
            }
            for step in steps {
                let age = &mut next_ages[step.peer as usize];
                *age = age.saturating_add(rows(step.peer));
            }
        }
        Ok(())
    }
}
