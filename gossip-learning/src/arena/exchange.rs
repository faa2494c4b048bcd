//! The messages of a synchronous round, or of a tick: who sends to whom, what adversaries and compression make of it, and what arrives.

use super::{Algorithm, Arena, Forge, Forgery, World, arrival::Arrival, bench::links, turn::Desk};
use crate::{compression::Compression, model::Model, protocol::Walk, sampler::Sampling};
use rand_chacha::ChaCha8Rng;

/// The messages of one round.
#[derive(Clone, Default)]
pub(super) struct Post {
    /// Those that arrived, by slot and receiver.
    pub came: Vec<Arrival>,
    /// Messages of Byzantine peers that the caller's attack writes, and when each is due.
    unwritten: Vec<(Arrival, f64)>,
    /// Their models.
    forged: Vec<f32>,
}

impl Arena {
    /// Lets the peers of this round send their newest models, and collects what arrives.
    pub(super) fn exchange<E>(
        &mut self,
        world: World<'_>,
        attack: Option<Forge<'_, E>>,
        (desk, post): (&mut Desk, &mut Post),
        rng: &mut ChaCha8Rng,
    ) -> Result<(), E> {
        self.post_all(world, attack, (desk, post), rng)?;
        self.take_in(desk, post);
        Ok(())
    }

    /// The first half of that.
    pub(super) fn post_all<E>(
        &mut self,
        world: World<'_>,
        attack: Option<Forge<'_, E>>,
        (desk, post): (&mut Desk, &mut Post),
        rng: &mut ChaCha8Rng,
    ) -> Result<(), E> {
        self.brief_adversaries(desk);
        self.send_all(world, attack.is_some(), (desk, post), rng);
        if let Some(attack) = attack {
            self.forge_all(attack, (desk, post), rng)?;
        }
        self.remember_sent(desk, rng);
        Ok(())
    }

    fn models_per_round(&self) -> usize {
        match self.settings.rule.walk {
            Walk::Average { models } => usize::from(models),
            _ => 1,
        }
    }

    /// How many receivers a peer will [address](Arena::address), at most.
    pub(super) fn fanout(&self, from: u32, world: World<'_>) -> usize {
        let graph = links(&self.settings, world);
        let known = graph.map_or(self.peers() - 1, |graph| graph.degree(from));
        match (&self.route, self.options.algorithm, self.settings.sampling) {
            (Some(route), ..) => route.receivers[from as usize].len(),
            (_, Algorithm::DPsgd, _) => known,
            (_, Algorithm::Local | Algorithm::Central, _) => 0,
            (_, Algorithm::FedBuff { .. }, _) | (.., Sampling::Matching) => 1,
            (.., Sampling::View { size, .. }) => known.min(size).min(self.models_per_round()),
            _ => known.min(self.models_per_round()),
        }
    }

    /// Writes the peers that a model goes to.
    pub(super) fn address(
        &self,
        (from, slot): (u32, usize),
        world: World<'_>,
        receivers: &mut Vec<u32>,
        rng: &mut ChaCha8Rng,
    ) {
        let models = self.models_per_round();
        receivers.clear();
        if let Some(route) = &self.route {
            return receivers.extend(&route.receivers[from as usize]);
        }
        let (wanted, tries) = match (self.options.algorithm, world.links) {
            (Algorithm::Local | Algorithm::Central, _) => return,
            (Algorithm::FedAvg(_) | Algorithm::FedBuff { .. }, _) => {
                return receivers.push(self.server());
            }
            (Algorithm::DPsgd, Some((graph, _))) => {
                return receivers.extend(graph.neighbours(from));
            }
            (Algorithm::Epidemic, _) => (models.min(self.peers() - 1), usize::MAX),
            // Some samplers name the same peer twice, and some know fewer.
            _ => (models, 2 + 16 * models.saturating_sub(1)),
        };
        for _ in 0..tries {
            if receivers.len() == wanted {
                break;
            }
            let to = self
                .sampler
                .pick(from, self.kind(slot), self.round, &world, rng);
            receivers.extend(to.filter(|to| !receivers.contains(to)));
        }
    }

    /// Lets every online peer send its models. Those of Byzantine peers stay unwritten if the caller `forges` them.
    fn send_all(
        &mut self,
        world: World<'_>,
        forges: bool,
        (desk, post): (&mut Desk, &mut Post),
        rng: &mut ChaCha8Rng,
    ) {
        let (width, compression) = (self.settings.learner.parameters(), self.options.compression);
        let bytes = self.options.bytes(width);
        let is_asynchronous = self.options.is_asynchronous();
        // In a tick each sender has a time of its own, to which the delay is added.
        let start = if is_asynchronous {
            0.0
        } else {
            f64::from(self.round - 1)
        };
        let is_instant = self.settings.delay.is_none() && !is_asynchronous;
        let slots = self.planes.len();
        let order = std::mem::take(&mut desk.order);
        let mut receivers = Vec::new();
        post.came.clear();
        post.unwritten.clear();
        for (from, slot) in order
            .iter()
            .flat_map(|peer| (0..slots).map(|slot| (*peer, slot)))
        {
            self.address((from, slot), world, &mut receivers, rng);
            for &to in &receivers {
                if !self.transmit((from, to), bytes, rng) {
                    continue;
                }
                let is_byzantine = self.byzantine[from as usize];
                let arrival = Arrival {
                    to,
                    from,
                    slot,
                    age: self.planes[slot].ages(from as usize)[0],
                    letter: None,
                    loss: f32::NAN,
                };
                if is_instant && compression.is_none() && !is_byzantine {
                    post.came.push(arrival);
                } else if is_byzantine && forges {
                    post.unwritten
                        .push((arrival, self.due(start, (from, to), rng)));
                } else {
                    let (age, _) = self.write((from, to), slot, 0, world, desk, rng);
                    let due = self.due(start, (from, to), rng);
                    self.dispatch(Arrival { age, ..arrival }, due, &mut desk.message, rng);
                }
            }
        }
        desk.order = order;
    }

    /// Compresses a model, and puts it on its way.
    fn dispatch(&mut self, message: Arrival, due: f64, model: &mut [f32], rng: &mut ChaCha8Rng) {
        let Arrival {
            from,
            to,
            slot,
            age,
            ..
        } = message;
        if let Some(compression) = self.options.compression {
            compression.apply(model, self.base(from, slot), &self.options.tensors, rng);
        }
        let letter = (self.flight).store((from, to), (slot as u8, 0, age), model, model.len());
        match self.options.is_asynchronous() {
            true => self.mail(letter, due, self.message_bytes()),
            false => self.flight.send(due, letter),
        }
    }

    /// What a model is compressed against: that of the server, under top-k the values sent last, or else the first one.
    fn base(&self, from: u32, slot: usize) -> &[f32] {
        let plane = &self.planes[slot];
        if self.options.has_server() {
            let downloaded = self.timeline.drafts.get(&(from, slot));
            return downloaded.map_or(plane.newest(self.server() as usize), |it| &it.model);
        }
        self.sent
            .get(&(from, slot))
            .map_or(plane.start(), Vec::as_slice)
    }

    /// Under top-k, notes the values that peers have sent. Other changes add up until they are among the largest.
    fn remember_sent(&mut self, desk: &mut Desk, rng: &mut ChaCha8Rng) {
        let (Some(top @ Compression::TopK(_)), false) =
            (self.options.compression, self.options.has_server())
        else {
            return;
        };
        for (slot, plane) in self.planes.iter().enumerate() {
            for &from in &desk.order {
                let sent = self.sent.entry((from, slot));
                let sent = sent.or_insert_with(|| plane.start().to_vec());
                desk.message.copy_from_slice(plane.newest(from as usize));
                top.apply(&mut desk.message, sent, &self.options.tensors, rng);
                let entries = sent.iter_mut().zip(&desk.message);
                entries
                    .filter(|(_, new)| new.is_finite())
                    .for_each(|(old, new)| *old = *new);
            }
        }
    }

    /// Lets the caller's attack write the messages of Byzantine peers, and sends them.
    fn forge_all<E>(
        &mut self,
        attack: Forge<'_, E>,
        (desk, post): (&Desk, &mut Post),
        rng: &mut ChaCha8Rng,
    ) -> Result<(), E> {
        let width = self.settings.learner.parameters();
        let honest = self.watched(desk);
        for slot in 0..self.planes.len() {
            let plane = &self.planes[slot];
            let unwritten = post.unwritten.iter().filter(|(one, _)| one.slot == slot);
            let ways = unwritten.clone().map(|(one, _)| (one.from, one.to));
            let (senders, receivers): (Vec<u32>, Vec<u32>) = ways.unzip();
            if senders.is_empty() {
                continue;
            }
            post.forged.clear();
            for sender in &senders {
                post.forged
                    .extend_from_slice(plane.newest(*sender as usize));
            }
            let forgery = Forgery {
                models: plane.newest_all(),
                honest: &honest,
                senders: &senders,
                receivers: &receivers,
            };
            attack(forgery, &mut post.forged)?;
            for ((one, due), model) in unwritten.zip(post.forged.chunks_exact_mut(width)) {
                self.dispatch(*one, *due, model, rng);
            }
        }
        Ok(())
    }

    /// Takes what is due in this round, leaves out what nobody can take, and sorts the rest by receivers.
    fn take_in(&mut self, desk: &Desk, post: &mut Post) {
        // No model sets out before the next round, so the places of these keep what lies there.
        let is_asynchronous = self.options.is_asynchronous();
        if is_asynchronous {
            self.collect_mail(&desk.merging, &mut post.came);
        } else {
            while let Some(letters) = self.flight.due(f64::from(self.round)) {
                post.came.extend(letters.iter().copied().map(Arrival::from));
                self.flight.done(letters);
            }
        }
        post.came.retain(|came| {
            // A mailbox holds only what came while its peer was online.
            let is_offline = || !is_asynchronous && !self.is_online(came.to);
            if came.to != self.server() && (is_offline() || self.is_frozen(came.to)) {
                return false;
            }
            if let (Some(letter), Some(_)) = (&came.letter, self.options.compression) {
                self.flight
                    .fill_gaps(letter, self.planes[came.slot].newest(came.to as usize));
            }
            self.admits(came)
        });
        // By the senders' turns too: otherwise a jury would always remember those of Byzantine peers as the newest.
        let mut turns = vec![0; self.peers()];
        (0u32..)
            .zip(&desk.order)
            .for_each(|(turn, peer)| turns[*peer as usize] = turn);
        post.came
            .sort_by_key(|came| (came.slot, came.to, turns[came.from as usize]));
    }

    /// Whether a model that has come is within the bounds of norm and age.
    pub(super) fn admits(&mut self, came: &Arrival) -> bool {
        let width = self.settings.learner.parameters();
        let oldest = self.age_max() - self.limits.age_slack;
        let weights = came.weights(&self.flight, self.planes[came.slot].newest_all(), width);
        let admitted = self.limits.admit(weights, came.age, width, oldest).is_ok();
        self.count_arrival(came.from, admitted)
    }

    pub(super) fn count_arrival(&mut self, from: u32, is_admitted: bool) -> bool {
        let is_honest = !self.byzantine[from as usize];
        self.traffic.refused += u64::from(!is_admitted);
        self.tally.honest += u64::from(is_honest);
        self.tally.honest_out_of_bounds += u64::from(is_honest && !is_admitted);
        is_admitted
    }
}
