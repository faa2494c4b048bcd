//! FedBuff (Nguyen et al. 2022). In a step a client downloads the server's model as its draft, trains that, and uploads it.
//!
//! The server keeps the change, divided for its [staleness](super::Staleness), in its mailbox. When that is full, it merges its own
//! model plus each change, so a defence sees models as under FedAvg. Its line takes one download after another. A client whose
//! download is lost trains its old draft again.

use super::{
    Arena, Hooks, World, arrival::Arrival, bench::Bench, clock::nanos, draft::Draft,
    together::Together, turn::Desk,
};
use crate::{model::Model, trainer::Trainer};
use rand_chacha::ChaCha8Rng;

impl Arena {
    /// One round with a buffer of this `size`.
    pub(super) fn buffer<T: Trainer, E: From<T::Error>>(
        &mut self,
        (size, rate): (usize, Option<f32>),
        world: World<'_>,
        (trainer, hooks): (&mut T, &mut Hooks<'_, E>),
        (desk, room): (&mut Desk, &mut Together),
        rng: &mut ChaCha8Rng,
    ) -> Result<(), E> {
        let has_rows = |peer: &u32| !world.partition.rows(*peer as usize).is_empty();
        let clients: Vec<u32> = (0..self.peers() as u32).filter(has_rows).collect();
        let size = size.clamp(1, clients.len().max(1));
        let rate = rate.unwrap_or_else(|| self.usual_rate(clients.len(), size));
        self.with_server(|arena| {
            if arena.timeline.steps.is_empty() {
                arena.start_timeline(world);
                (clients.iter()).for_each(|client| arena.download(*client, rng));
            }
            arena.in_ticks(world, desk, |arena, desk| {
                desk.order.retain(has_rows);
                for &client in &desk.order {
                    if !arena.is_frozen(client) {
                        let Draft { model, age, .. } = &arena.timeline.drafts[&(client, 0)];
                        arena.planes[0].replace(client as usize, model, *age);
                    }
                }
                arena.learn_in_place((0, world), trainer, (desk, room))?;
                arena.post_all(world, hooks.forge(), (desk, &mut room.post), rng)?;
                for client in desk.order.clone() {
                    if arena.take_change(client, rate, world) == size {
                        arena.empty_buffer(world, hooks, (desk, &mut room.bench))?;
                    }
                    arena.download(client, rng);
                }
                Ok(())
            })
        })
    }

    /// The rate at which one change of each client, as stale as usual, adds up to their mean. A higher one overshoots, since all
    /// clients correct the same error before any of them has heard of the others.
    fn usual_rate(&self, clients: usize, size: usize) -> f32 {
        let buffers = clients as f32 / size as f32;
        let missed = (buffers.round() as u32).saturating_sub(1);
        let clock = self.options.clock.as_ref();
        let divisor = clock.map_or(1.0, |it| it.staleness.divisor(missed, 1, (1, 1)));
        (divisor / buffers).min(1.0)
    }

    /// Sends the server's model to a client, whose next step waits for the server's line.
    fn download(&mut self, client: u32, rng: &mut ChaCha8Rng) {
        let (server, width) = (self.server(), self.settings.learner.parameters());
        let arrives = self.transmit((server, client), 4 * width, rng);
        if arrives || !self.timeline.drafts.contains_key(&(client, 0)) {
            let draft = Draft {
                model: self.planes[0].newest(server as usize).to_vec(),
                age: self.planes[0].ages(server as usize)[0],
                staleness: 1,
            };
            self.timeline.drafts.insert((client, 0), draft);
        }
        let (clock, bytes) = (self.options.clock.as_ref(), self.download_bytes());
        let [shared, own] =
            [server, client].map(|end| clock.map_or(0, |it| nanos(it.transfer_s(end, bytes))));
        let due = &mut self.timeline.steps[client as usize].due;
        let busy_until = &mut self.timeline.mailboxes[server as usize].busy_until;
        *busy_until = (*busy_until).max(*due).saturating_add(shared);
        *due = (*due).max(busy_until.saturating_sub(own));
    }

    /// Puts the change of a client into the buffer, if its model has come. Returns how many are there.
    fn take_change(&mut self, client: u32, rate: f32, world: World<'_>) -> usize {
        let server = self.server() as usize;
        if let Some((arrival, letter)) = self.timeline.mailboxes[client as usize].letters.pop() {
            if self.admits(&letter.into()) {
                let draft = &self.timeline.drafts[&(client, 0)];
                let factor = rate / self.divisor(client, draft.staleness - 1, world);
                let model = self.flight.weights_mut(&letter, draft.model.len());
                for (entry, began) in model.iter_mut().zip(&draft.model) {
                    *entry = factor * (*entry - began);
                }
                self.timeline.mailboxes[server]
                    .letters
                    .push((arrival, letter));
            } else {
                self.flight.release(&letter);
            }
        }
        self.timeline.mailboxes[server].letters.len()
    }

    fn empty_buffer<E>(
        &mut self,
        world: World<'_>,
        hooks: &mut Hooks<'_, E>,
        buffers: (&mut Desk, &mut Bench),
    ) -> Result<(), E> {
        let server = self.server() as usize;
        let own = self.planes[0].newest(server);
        let mut came = Vec::new();
        for (_, letter) in self.timeline.mailboxes[server].letters.drain(..) {
            let change = self.flight.weights_mut(&letter, own.len());
            (change.iter_mut().zip(own)).for_each(|(entry, own)| *entry += own);
            // Its place stays as it is until the next model is sent.
            self.flight.release(&letter);
            came.push(Arrival::from(letter));
        }
        (self.timeline.drafts.values_mut()).for_each(|draft| draft.staleness += 1);
        self.aggregate(world, &came, hooks, buffers)
    }
}
