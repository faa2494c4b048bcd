//! One round: every online peer's turn, and what arrives in between.

use super::{
    Algorithm, Arena, Kind, World, bench,
    gather::{Gather, gather},
};
use crate::{
    Task,
    attack::{self, Attack, Scene, stranger},
    graph::Graph,
    model::{Model, part},
    protocol::{Arriving, Tokens, Walk, receive},
    random,
    robust::{Record, Scratch},
    trainer::Native,
    vector,
};
use rand_chacha::ChaCha8Rng;

/// Buffers that every turn uses, so that no turn allocates.
#[derive(Clone, Default)]
pub(super) struct Desk {
    /// Peers that are online, in the order of their turns; in a tick, those that train and send.
    pub(super) order: Vec<u32>,
    /// Peers that merge in a synchronous round or in a tick, ascending.
    pub(super) merging: Vec<u32>,
    /// Peers that owe an answer.
    owing: Vec<u32>,
    /// The message in hand.
    pub(super) message: Vec<f32>,
    /// The buffer in which a Byzantine peer's message is forged.
    forged: Vec<f32>,
    /// A second model, for rules that need one.
    pub(super) spare: Vec<f32>,
    /// Memory of the robust rules.
    pub(super) scratch: Scratch,
}

impl Desk {
    /// Makes room for messages of so many numbers.
    pub(super) fn fit(&mut self, width: usize) {
        for buffer in [&mut self.message, &mut self.forged, &mut self.spare] {
            buffer.resize(width, 0.0);
        }
    }
}

/// Sender, receiver and kind of a message; its parameters lie on the desk.
#[derive(Clone, Copy)]
struct Envelope {
    from: u32,
    to: u32,
    slot: usize,
    part: usize,
    age: u32,
}

impl Arena {
    /// One round.
    pub fn step(&mut self, world: World<'_>) {
        if let Walk::Average { .. } = self.settings.rule.walk {
            let learner = self.settings.learner.clone();
            let is_central = self.options.algorithm == Algorithm::Central;
            let pooled = is_central.then(|| world.partition.pooled());
            let partition = pooled.as_ref().unwrap_or(world.partition);
            let Ok(()) = self.step_with(
                world,
                &mut Native::new(&learner, World { partition, ..world }),
            );
            return;
        }
        self.on_the_clock(|arena| arena.take_turns(world));
    }

    fn take_turns(&mut self, world: World<'_>) {
        let (mut desk, mut rng) = self.begin();
        self.brief_adversaries(&desk);
        let order = std::mem::take(&mut desk.order);
        let start = f64::from(self.round - 1);
        for (turn, &peer) in order.iter().enumerate() {
            let now = start + turn as f64 / order.len() as f64;
            self.arrivals(now, world, &mut desk, &mut rng);
            let account = &mut self.accounts[peer as usize];
            if self.settings.tokens.proactive(account, &mut rng) {
                self.send(peer, now, world, &mut desk, &mut rng);
            }
            while let Some(peer) = desk.owing.pop() {
                self.send(peer, now, world, &mut desk, &mut rng);
            }
        }
        desk.order = order;
        self.arrivals(f64::from(self.round), world, &mut desk, &mut rng);
        self.desk = desk;
    }

    /// Begins a round: who is online, and in which order.
    pub(super) fn begin(&mut self) -> (Desk, ChaCha8Rng) {
        let before = self.beginning();
        self.round += 1;
        self.tally.rounds += 1;
        self.time.began_s = self.seconds();
        self.transfers.clear();
        let mut rng = random::stream(self.settings.seed, u64::from(self.round));
        let mut desk = std::mem::take(&mut self.desk);
        desk.fit(self.settings.learner.parameters());
        if let Some(sessions) = &mut self.sessions {
            let departures = sessions.step(&mut rng);
            self.tally.departures += if self.round > 1 { departures } else { 0 };
        }
        if let Some(trace) = &self.options.availability {
            self.tally.departures += trace.departures(self.peers(), before, self.beginning());
        }
        desk.order.clear();
        desk.order
            .extend((0..self.peers() as u32).filter(|peer| self.is_online(*peer)));
        self.tally.offline += (self.peers() - desk.order.len()) as u64;
        random::shuffle(&mut rng, &mut desk.order);
        self.sampler.begin(&desk.order, &mut rng);
        (desk, rng)
    }

    pub(super) fn is_online(&self, peer: u32) -> bool {
        match (&self.sessions, &self.options.availability) {
            (Some(sessions), _) => sessions.is_online(peer as usize),
            (None, Some(trace)) => trace.is_online_at(peer, self.beginning()),
            (None, None) => true,
        }
    }

    /// The peers that take part in this round, and not only in one of its ticks.
    fn taking_part(&self, desk: &Desk) -> Vec<u32> {
        match self.options.is_asynchronous() {
            true => (0..self.peers() as u32)
                .filter(|peer| self.is_online(*peer))
                .collect(),
            false => desk.order.clone(),
        }
    }

    /// The honest peers whose models an attack goes by: those that take part in this round, or all if none does.
    pub(super) fn watched(&self, desk: &Desk) -> Vec<u32> {
        let mut honest = self.taking_part(desk);
        honest.retain(|peer| !self.byzantine[*peer as usize]);
        honest.sort_unstable();
        if honest.is_empty() {
            honest.extend(self.honest_peers().map(|peer| peer as u32));
        }
        honest
    }

    /// Lets Byzantine peers look at the honest models, if their attack uses them.
    pub(super) fn brief_adversaries(&mut self, desk: &Desk) {
        let watches = self.settings.attack.is_some_and(Attack::needs_knowledge);
        let is_byzantine = |peer: &u32| self.byzantine[*peer as usize];
        let is_idle = self.options.is_asynchronous() && !desk.order.iter().any(is_byzantine);
        if !watches || self.settings.byzantine == 0.0 || is_idle {
            return;
        }
        let honest = self.watched(desk);
        let byzantine = self
            .taking_part(desk)
            .into_iter()
            .filter(is_byzantine)
            .count();
        let server = self.options.has_server().then(|| self.server() as usize);
        for (plane, knowledge) in self.planes.iter().zip(&mut self.knowledge) {
            let models = honest.iter().map(|peer| plane.newest(*peer as usize));
            knowledge.watch(models, byzantine, server.map(|server| plane.newest(server)));
        }
    }

    /// Writes the weighted mean of a receiver's honest neighbours that are online. Returns their weight over that of its
    /// Byzantine ones, or `None` if models follow neither a graph nor a route.
    fn neighbours(
        &self,
        (slot, to): (usize, u32),
        world: World<'_>,
        mean: &mut [f32],
    ) -> Option<f32> {
        let senders = match &self.route {
            Some(route) => &route.senders[to as usize],
            None => bench::links(&self.settings, world)?.neighbours(to),
        };
        let (mut honest, mut byzantine) = (0.0, 0.0);
        mean.copy_from_slice(self.planes[slot].newest(to as usize));
        for &from in senders.iter().filter(|from| self.is_online(**from)) {
            let weight = self.weight((from, to), world) as f32;
            if self.byzantine[from as usize] {
                byzantine += weight;
            } else {
                honest += weight;
                vector::mix(
                    mean,
                    self.planes[slot].newest(from as usize),
                    weight / honest,
                );
            }
        }
        Some(honest / byzantine)
    }

    /// Sends one message per slot.
    fn send(
        &mut self,
        from: u32,
        now: f64,
        world: World<'_>,
        desk: &mut Desk,
        rng: &mut ChaCha8Rng,
    ) {
        for slot in 0..self.planes.len() {
            let kind = self.kind(slot);
            let Some(to) = self.sampler.pick(from, kind, self.round, &world, rng) else {
                continue;
            };
            let parts = self.settings.parts;
            let part = if parts == 1 {
                0
            } else {
                random::below(rng, parts)
            };
            let (age, count) = self.write((from, to), slot, part, world, desk, rng);
            if !self.transmit((from, to), 4 * count, rng) {
                continue;
            }
            let envelope = Envelope {
                from,
                to,
                slot,
                part,
                age,
            };
            match self.settings.delay {
                None => self.deliver(envelope, count, world, desk, rng),
                Some(_) => {
                    let due = self.due(now, (from, to), rng);
                    let what = (slot as u8, part as u16, age);
                    let width = self.settings.learner.parameters();
                    let letter =
                        (self.flight).store((from, to), what, &desk.message[..count], width);
                    self.flight.send(due, letter);
                }
            }
        }
    }

    /// When a message arrives that is sent `now`.
    pub(super) fn due(&self, now: f64, (from, to): (u32, u32), rng: &mut ChaCha8Rng) -> f64 {
        match (&self.options.latencies, self.settings.delay) {
            (Some(latencies), _) => now + latencies.between(from, to),
            (None, Some(delay)) => {
                now + delay.least + random::unit(rng) * (delay.most - delay.least)
            }
            (None, None) => now,
        }
    }

    /// Without a gate the one slot is everybody's, and counts as global.
    pub(super) fn kind(&self, slot: usize) -> Kind {
        if slot + 1 < self.planes.len() {
            Kind::Local
        } else {
            Kind::Global
        }
    }

    /// Writes the sender's model, or a forged one, on the desk. Returns its age and length.
    pub(super) fn write(
        &self,
        (from, to): (u32, u32),
        slot: usize,
        index: usize,
        world: World<'_>,
        desk: &mut Desk,
        rng: &mut ChaCha8Rng,
    ) -> (u32, usize) {
        let plane = &self.planes[slot];
        let newest = plane.newest(from as usize);
        let mut age = plane.ages(from as usize)[index];
        let range = part(newest.len(), index, self.settings.parts);
        let count = range.len();
        match self.tactic() {
            Some(tactic) if self.byzantine[from as usize] => {
                desk.forged.copy_from_slice(newest);
                let odds = match tactic.needs_neighbours() {
                    true => self.neighbours((slot, to), world, &mut desk.spare),
                    false => None,
                };
                let scene = Scene {
                    knowledge: &self.knowledge[slot],
                    receiver: plane.newest(to as usize),
                    foreign: plane.newest(stranger(from, world)),
                    norm_max: self.limits.norm_max,
                    age_max: self.age_max(),
                    neighbours: odds.map(|odds| (&desk.spare[..], odds)),
                };
                attack::forge(tactic, &scene, &mut desk.forged, &mut age, rng);
                desk.message[..count].copy_from_slice(&desk.forged[range]);
            }
            _ => desk.message[..count].copy_from_slice(&newest[range]),
        }
        (age, count)
    }

    /// The greatest age that is admitted by now: no honest chain of hops is longer, see the tests.
    pub(super) fn age_max(&self) -> u32 {
        let rounds = self.round.max(self.timeline.ticks);
        let hops = rounds.saturating_mul(self.hops_per_round());
        hops.saturating_mul(self.rows_most)
            .saturating_add(self.limits.age_slack)
    }

    /// With token accounts a hop waits for no turn. It takes the least delay, and one of the tokens that all peers get in a round.
    fn hops_per_round(&self) -> u32 {
        if self.settings.tokens == Tokens::Always {
            return HOPS_PER_ROUND;
        }
        let least = self.settings.delay.map_or(0.0, |delay| delay.least);
        let hops = least.recip().ceil().min(self.peers() as f64);
        (hops as u32).max(HOPS_PER_ROUND)
    }

    /// Delivers what is due by `now`.
    fn arrivals(&mut self, now: f64, world: World<'_>, desk: &mut Desk, rng: &mut ChaCha8Rng) {
        if self.settings.delay.is_none() {
            return;
        }
        let (width, parts) = (self.settings.learner.parameters(), self.settings.parts);
        while let Some(letters) = self.flight.due(now) {
            for letter in &letters {
                let count = part(width, usize::from(letter.part), parts).len();
                desk.message[..count].copy_from_slice(self.flight.weights(letter, width, count));
                let envelope = Envelope {
                    from: letter.from,
                    to: letter.to,
                    slot: usize::from(letter.slot),
                    part: usize::from(letter.part),
                    age: letter.age,
                };
                self.deliver(envelope, count, world, desk, rng);
            }
            self.flight.done(letters);
        }
    }

    /// Delivers the message on the desk to its receiver.
    fn deliver(
        &mut self,
        Envelope {
            from,
            to,
            slot,
            part: index,
            age,
        }: Envelope,
        count: usize,
        world: World<'_>,
        desk: &mut Desk,
        rng: &mut ChaCha8Rng,
    ) {
        let peer = to as usize;
        if !self.is_online(to) {
            return;
        }
        let weights = &desk.message[..count];
        let learner = &self.settings.learner;
        let parts = self.settings.parts;
        let expected = part(learner.parameters(), index, parts).len();
        let age_honest = self.age_max() - self.limits.age_slack;
        let kind = self.kind(slot);
        let honest = u64::from(!self.byzantine[from as usize]);
        self.tally.honest += honest;
        if (self.limits.admit(weights, age, expected, age_honest)).is_err() {
            self.tally.honest_out_of_bounds += honest;
            self.traffic.refused += 1;
            return;
        }
        let lies = self.byzantine[peer];
        let attack = self.settings.attack.filter(|_| lies);
        if attack.is_some_and(|attack| self.round > attack.freezes_after()) {
            return;
        }
        let train = &world.data.train;
        let rows = world.partition.rows(peer);
        let own_loss = |weights: &[f32]| {
            let loss = |row: &u32| {
                let row = *row as usize;
                learner.loss(weights, train.row(row), train.label(row))
            };
            rows.iter().map(loss).sum::<f32>() / rows.len().max(1) as f32
        };
        if kind == Kind::Local {
            let own = self.planes[slot].newest(peer);
            let fits = || own_loss(weights) <= own_loss(own);
            if !self.sampler.admits(to, from, fits) {
                self.traffic.refused += 1;
                return;
            }
            self.sampler.note(to, from, &world, || own_loss(weights));
        }
        let links = world.links.filter(|_| kind == Kind::Local);
        let stands_out = links.is_some_and(|(graph, _)| {
            let own = self.planes[slot].newest(peer);
            let records = &mut self.records;
            let came = (weights, own);
            stands_out(records, graph, (from, to), came, &mut desk.scratch)
        });
        let is_absurd = self.settings.has_jury() && world.data.task == Task::Regression && {
            let predicts = |row: &u32| learner.predict(weights, train.row(*row as usize));
            !rows.iter().all(|row| self.labels.is_near(predicts(row)))
        };
        let plane = &mut self.planes[slot];
        let useful = age >= plane.ages(peer)[index];
        let flips = attack == Some(Attack::LabelFlip);
        let labels = self.labels;
        let learn = |weights: &mut [f32], ages: &mut [u32]| {
            for &row in rows {
                let label = train.label(row as usize);
                let label = if flips { labels.mirrored(label) } else { label };
                learner.update(weights, ages, train.row(row as usize), label);
            }
        };
        let arriving = Arriving {
            weights,
            age,
            part: (index, parts),
        };
        let passes = self.settings.pass_through
            && world.links.is_some_and(|(graph, _)| {
                let share = graph.degree(from) as f64 / graph.degree(to).max(1) as f64;
                share < 1.0 && !random::chance(rng, share)
            });
        let refused = self.traffic.refused;
        if passes {
            let slot = plane.slot(peer);
            slot.newest[part(learner.parameters(), index, parts)].copy_from_slice(weights);
            slot.ages[index] = age;
        } else if stands_out {
            // Refused for good rather than now and then, so this one learns alone meanwhile.
            let slot = plane.slot(peer);
            learn(slot.newest, slot.ages);
            self.traffic.refused += 1;
        } else if is_absurd {
            // It does not sit on the jury either: where half of them are such, they are as good as any.
            self.traffic.refused += 1;
        } else if let Some(how) = Gather::of(&self.settings, kind, rows.len()) {
            let room = (&mut desk.spare[..], &mut desk.scratch);
            if gather(how, plane, peer, (weights, age), room, own_loss) {
                let slot = plane.slot(peer);
                learn(slot.newest, slot.ages);
            } else {
                self.traffic.refused += 1;
            }
        } else {
            receive(
                self.settings.rule,
                learner,
                plane.slot(peer),
                arriving,
                &mut desk.spare,
                learn,
            );
        }
        self.tally.honest_refused += honest * (self.traffic.refused - refused);
        plane.remember(peer);
        if self.settings.has_jury() {
            let weight = f32::from(self.traffic.refused == refused);
            self.note_crossing((slot, world), (from, to), weight);
        }
        let account = &mut self.accounts[peer];
        let answers = self.settings.tokens.reactive(account, useful, rng);
        desk.owing.extend((0..answers).map(|_| to));
    }
}

/// Takes a model into the record of the link that it came over, where records are kept. Whether the link stands
/// out among the receiver's.
fn stands_out(
    records: &mut [Record],
    graph: &Graph,
    (from, to): (u32, u32),
    (weights, own): (&[f32], &[f32]),
    scratch: &mut Scratch,
) -> bool {
    let Some(links) = records.get_mut(graph.arcs(to)) else {
        return false;
    };
    let Ok(place) = graph.neighbours(to).binary_search(&from) else {
        return false;
    };
    links[place].note(weights, own);
    links[place].stands_out(links, scratch)
}

/// More hops in a row than a model makes in a round on average, by far: each hop waits for a turn.
pub(crate) const HOPS_PER_ROUND: u32 = 6;
