//! A server, and a round of FedAvg. Between rounds every peer holds the server's model, so that this is what is judged.

use super::{Arena, Hooks, World, arrival::Arrival, bench::Bench, together::Together, turn::Desk};
use crate::{model::Model, trainer::Trainer};
use rand_chacha::ChaCha8Rng;

impl Arena {
    /// The number that a server has as a receiver. During a round its model lies behind those of the peers.
    pub(super) fn server(&self) -> u32 {
        self.peers() as u32
    }

    /// Lets `serve` find the server's model behind those of the peers, and then gives that to all of them.
    pub(super) fn with_server<R>(&mut self, serve: impl FnOnce(&mut Arena) -> R) -> R {
        let (peers, width) = (self.peers(), self.settings.learner.parameters());
        let holder = self.honest_peers().next().unwrap_or(0);
        let (models, ages) = self.planes[0].all();
        models.extend_from_within(holder * width..(holder + 1) * width);
        ages.push(ages[holder]);
        let served = serve(self);
        let (models, ages) = self.planes[0].all();
        let (model, age) = (models.split_off(peers * width), ages.remove(peers));
        for peer in 0..peers {
            if !self.is_frozen(peer as u32) {
                self.planes[0].replace(peer, &model, age);
            }
        }
        served
    }

    /// One round in which a `share` of the online peers are clients.
    pub(super) fn federate<T: Trainer, E: From<T::Error>>(
        &mut self,
        (share, world): (f64, World<'_>),
        (trainer, hooks): (&mut T, &mut Hooks<'_, E>),
        (desk, room): (&mut Desk, &mut Together),
        rng: &mut ChaCha8Rng,
    ) -> Result<(), E> {
        let (clients, width) = (&mut desk.order, self.settings.learner.parameters());
        clients.retain(|peer| !world.partition.rows(*peer as usize).is_empty());
        clients.truncate(((share * clients.len() as f64).round_ties_even() as usize).max(1));
        clients.retain(|client| self.transmit((self.server(), *client), 4 * width, rng));
        self.drop_stragglers(clients, self.message_bytes());
        self.with_server(|arena| {
            arena.learn_in_place((0, world), trainer, (desk, room))?;
            arena.exchange(world, hooks.forge(), (desk, &mut room.post), rng)?;
            if arena.settings.has_jury() {
                arena.note_all(0, 0..arena.server(), &mut room.bench);
            }
            arena.aggregate(world, &room.post.came, hooks, (desk, &mut room.bench))
        })
    }

    /// Lets the server merge what `came`.
    pub(super) fn aggregate<E>(
        &mut self,
        world: World<'_>,
        came: &[Arrival],
        hooks: &mut Hooks<'_, E>,
        (desk, bench): (&mut Desk, &mut Bench),
    ) -> Result<(), E> {
        let (server, came) = (self.server(), came.iter().collect::<Vec<_>>());
        if self.settings.has_jury() {
            self.note_all(0, server..=server, bench);
        }
        let mut merged = vec![0.0; self.settings.learner.parameters()];
        let age = match &mut hooks.defence {
            Some(defence) => self.merge_by(*defence, 0, server, &came, &mut merged)?,
            None => self.merge_all((0, world), server, came, &mut merged, (desk, bench)),
        };
        self.planes[0].replace(server as usize, &merged, age);
        Ok(())
    }
}
