//! How a receiver makes one model of those of a synchronous round.

use super::{
    Algorithm, Arena, Meeting, Merge, Way, World, arrival::Arrival, bench::Bench,
    crossings::implied_weights, turn::Desk,
};
use crate::{
    compression::Compression,
    model::Model,
    robust::{Rule, Scratch, byzantine_among, clip, middle},
};

impl Arena {
    /// Lets the caller's defence write a peer's merged model to `out`; returns its age.
    pub(super) fn merge_by<E>(
        &self,
        defence: Merge<'_, E>,
        slot: usize,
        peer: u32,
        accepted: &[&Arrival],
        out: &mut [f32],
    ) -> Result<u32, E> {
        let plane = &self.planes[slot];
        let own = plane.newest(peer as usize);
        out.copy_from_slice(own);
        if !accepted.is_empty() {
            let weights =
                |came: &&Arrival| came.weights(&self.flight, plane.newest_all(), own.len());
            let meeting = Meeting {
                peer,
                kind: self.kind(slot),
                own,
                received: &accepted.iter().map(weights).collect::<Vec<_>>(),
                senders: &accepted.iter().map(|came| came.from).collect::<Vec<_>>(),
            };
            defence(meeting, out)?;
        }
        let mut ages: Vec<u32> = accepted.iter().map(|came| came.age).collect();
        Ok(plane.ages(peer as usize)[0].max(middle(&mut ages)))
    }

    /// Writes a peer's model, merged with those that it accepts, to `out`; returns its age.
    pub(super) fn merge_all(
        &mut self,
        (slot, world): (usize, World<'_>),
        peer: u32,
        mut accepted: Vec<&Arrival>,
        out: &mut [f32],
        (desk, bench): (&mut Desk, &mut Bench),
    ) -> u32 {
        let own_age = self.planes[slot].ages(peer as usize)[0];
        let own_weight = f64::from(peer != self.server());
        match self.settings.defence.as_ref().map(|defence| &defence.way) {
            Some(Way::Jury) => {
                let age = self.judge_all((slot, world), peer, &accepted, bench);
                let mut counted = Vec::with_capacity(accepted.len());
                for (came, trust) in accepted.drain(..).zip(&bench.weights) {
                    self.note_crossing((slot, world), (came.from, peer), *trust);
                    if *trust > 0.0 {
                        counted.push((
                            came,
                            f64::from(*trust) * self.weight((came.from, came.to), world),
                        ));
                    } else {
                        self.traffic.refused += 1;
                        self.tally.honest_refused += u64::from(!self.byzantine[came.from as usize]);
                    }
                }
                self.mean((slot, peer), own_weight, &counted, (out, &mut desk.spare));
                return own_age.max(age);
            }
            Some(Way::Together { rule, fit, .. }) if !accepted.is_empty() => {
                let (share, has_margin) = (self.assumed_share(), self.has_margin || *fit);
                let f = |count| byzantine_among(count, share, has_margin);
                let adversaries = f(accepted.len());
                if *fit {
                    accepted.sort_by(|a, b| a.loss.total_cmp(&b.loss));
                    accepted.truncate(accepted.len() - adversaries.min(accepted.len() / 2));
                }
                let plane = &self.planes[slot];
                let own =
                    (own_weight > 0.0 || rule.needs_own()).then(|| plane.newest(peer as usize));
                let others = accepted.iter();
                let others =
                    others.map(|came| came.weights(&self.flight, plane.newest_all(), out.len()));
                let all: Vec<&[f32]> = own.into_iter().chain(others).collect();
                let (count, adversaries) = if self.options.leaves_gaps() && rule.is_coordinatewise()
                {
                    out.copy_from_slice(plane.newest(peer as usize));
                    let letters = accepted.iter().filter_map(|came| came.letter);
                    let gaps = letters.map(|letter| self.flight.gaps(&letter, out.len()));
                    let gaps: Vec<&[bool]> = gaps.collect();
                    let carriers = among_carriers(rule, (&all, &gaps), f, out, &mut desk.scratch);
                    (carriers + usize::from(own.is_some()), f(carriers))
                } else if let (Rule::Clip { radius }, Algorithm::DPsgd) =
                    (rule, self.options.algorithm)
                {
                    let weight =
                        |place: usize| self.weight((accepted[place - 1].from, peer), world) as f32;
                    let came = accepted.len() as f32
                        / self.fanout(peer, world).max(accepted.len()).max(1) as f32;
                    clip(
                        &all,
                        (weight, came),
                        (*radius, adversaries),
                        out,
                        &mut desk.scratch,
                    );
                    (all.len(), adversaries)
                } else {
                    rule.aggregate(&all, 0, adversaries, out, &mut desk.scratch);
                    (all.len(), adversaries)
                };
                self.tally.merges += 1;
                self.tally.plain_merges += u64::from(rule.is_mean_of(count, adversaries));
                self.short_merges += u64::from(rule.lowers(count, adversaries));
                if self.counts_crossings(slot, world) {
                    let weights = implied_weights(&all, out, &mut desk.spare);
                    for (came, weight) in accepted.iter().rev().zip(weights.into_iter().rev()) {
                        self.note_crossing((slot, world), (came.from, peer), weight);
                    }
                }
            }
            _ => {
                let oldest = accepted.iter().map(|came| came.age).fold(own_age, u32::max);
                let by_age = |age| self.settings.rule.merging.weighting.among(age, oldest);
                let counted = accepted.iter().map(|came| {
                    (
                        *came,
                        by_age(came.age) * self.weight((came.from, came.to), world),
                    )
                });
                let own_weight = own_weight * by_age(own_age);
                self.mean(
                    (slot, peer),
                    own_weight,
                    &counted.collect::<Vec<_>>(),
                    (out, &mut desk.spare),
                );
                return oldest;
            }
        }
        let mut ages: Vec<u32> = accepted.iter().map(|came| came.age).collect();
        own_age.max(middle(&mut ages))
    }

    /// The weight that the algorithm gives to a model.
    pub(super) fn weight(&self, (from, to): (u32, u32), world: World<'_>) -> f64 {
        match (self.options.algorithm, world.links) {
            (Algorithm::FedAvg(_), _) => world.partition.rows(from as usize).len() as f64,
            (Algorithm::DPsgd, Some((graph, _))) => {
                1.0 / (1 + graph.degree(from).max(graph.degree(to))) as f64
            }
            _ => 1.0,
        }
    }

    /// Whether a parameter is averaged over the models that carry it. Otherwise one that was left out counts as the
    /// receiver's own: D-PSGD keeps its weights so, and a server takes the small changes that top-k drops for none.
    fn skips_gaps(&self) -> bool {
        match (self.options.algorithm, self.options.compression) {
            (Algorithm::DPsgd, _) | (Algorithm::FedAvg(_), Some(Compression::TopK(_))) => false,
            _ => self.options.leaves_gaps(),
        }
    }

    /// Writes the weighted mean of a receiver's model and these to `out`; `sums` is room for as many numbers.
    fn mean(
        &self,
        (slot, peer): (usize, u32),
        own_weight: f64,
        counted: &[(&Arrival, f64)],
        (out, sums): (&mut [f32], &mut [f32]),
    ) {
        let (plane, width, skips_gaps) = (&self.planes[slot], out.len(), self.skips_gaps());
        let mut sum = match self.options.algorithm {
            Algorithm::DPsgd => {
                (1.0 - counted.iter().map(|(_, weight)| weight).sum::<f64>()).max(0.0)
            }
            _ => own_weight,
        };
        out.copy_from_slice(plane.newest(peer as usize));
        if skips_gaps {
            sums.fill(sum as f32);
        }
        for &(came, weight) in counted.iter().filter(|(_, weight)| *weight > 0.0) {
            let model = came.weights(&self.flight, plane.newest_all(), width);
            sum += weight;
            match came.letter.filter(|_| skips_gaps) {
                Some(letter) => {
                    let gaps = self.flight.gaps(&letter, width);
                    for place in (0..width).filter(|place| !gaps[*place]) {
                        sums[place] += weight as f32;
                        out[place] += weight as f32 / sums[place] * (model[place] - out[place]);
                    }
                }
                None if sum == weight => out.copy_from_slice(model),
                None => self
                    .settings
                    .learner
                    .merge(out, model, (weight / sum) as f32),
            }
        }
    }
}

/// Merges each parameter over the `models` that carry it, and leaves it in `out` as it is if none does. The received models come
/// last, each with its `gaps`; `f` says how many of so many are Byzantine. Returns how many of them carry a parameter on average.
fn among_carriers(
    rule: &Rule,
    (models, gaps): (&[&[f32]], &[&[bool]]),
    f: impl Fn(usize) -> usize,
    out: &mut [f32],
    scratch: &mut Scratch,
) -> usize {
    let (own, received) = models.split_at(models.len() - gaps.len());
    let (mut column, mut carried) = (Vec::with_capacity(models.len()), 0);
    for (place, entry) in out.chunks_mut(1).enumerate() {
        let carriers = received.iter().zip(gaps).filter(|(_, gaps)| !gaps[place]);
        let carriers = own.iter().chain(carriers.map(|(model, _)| model));
        column.clear();
        column.extend(carriers.map(|model| &model[place..=place]));
        let count = column.len() - own.len();
        carried += count;
        rule.aggregate(&column, 0, f(count), entry, scratch);
    }
    (carried + out.len() / 2) / out.len()
}
