//! How a receiver makes one model of those of a synchronous round.

use super::{
    Algorithm, Arena, Meeting, Merge, Way, World, arrival::Arrival, bench::Bench, turn::Desk,
};
use crate::{compression::Compression, model::Model, robust::middle};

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
                self.judge_all((slot, world), peer, &accepted, bench);
                let mut counted = Vec::with_capacity(accepted.len());
                for (came, trust) in accepted.drain(..).zip(&bench.weights) {
                    if *trust > 0.0 {
                        counted.push((came, f64::from(*trust) * self.weight(came, world)));
                    } else {
                        self.traffic.refused += 1;
                        self.supplement.tally.honest_refused +=
                            u64::from(!self.byzantine[came.from as usize]);
                    }
                }
                self.mean((slot, peer), own_weight, &counted, (out, &mut desk.spare));
                accepted.extend(counted.iter().map(|(came, _)| came));
            }
            Some(Way::Together { rule, fit, .. }) if !accepted.is_empty() => {
                // A standard deviation more Byzantine peers than there are on average.
                let share = self.assumed_share();
                let mean = share * accepted.len() as f64;
                let liars = (mean + (mean * (1.0 - share)).sqrt()).ceil() as usize;
                if *fit {
                    accepted.sort_by(|a, b| a.loss.total_cmp(&b.loss));
                    accepted.truncate(accepted.len() - liars.min(accepted.len() / 2));
                }
                let plane = &self.planes[slot];
                let own =
                    (own_weight > 0.0 || rule.needs_own()).then(|| plane.newest(peer as usize));
                let others = accepted.iter();
                let others =
                    others.map(|came| came.weights(&self.flight, plane.newest_all(), out.len()));
                let all: Vec<&[f32]> = own.into_iter().chain(others).collect();
                self.supplement.tally.merges += 1;
                self.supplement.tally.plain_merges += u64::from(rule.is_mean_of(all.len(), liars));
                rule.aggregate(&all, 0, liars, out, &mut desk.scratch);
            }
            _ => {
                let oldest = accepted.iter().map(|came| came.age).fold(own_age, u32::max);
                let by_age = |age| self.settings.rule.merging.weighting.among(age, oldest);
                let counted = accepted
                    .iter()
                    .map(|came| (*came, by_age(came.age) * self.weight(came, world)));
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
    fn weight(&self, came: &Arrival, world: World<'_>) -> f64 {
        match (self.options.algorithm, world.links) {
            (Algorithm::FedAvg(_), _) => world.partition.rows(came.from as usize).len() as f64,
            (Algorithm::DPsgd, Some((graph, _))) => {
                1.0 / (1 + graph.degree(came.from).max(graph.degree(came.to))) as f64
            }
            _ => 1.0,
        }
    }

    /// Whether a parameter is averaged over the models that carry it. Otherwise one that was left out counts as the
    /// receiver's own: D-PSGD keeps its weights so, and a server takes the small changes that top-k drops for none.
    fn skips_gaps(&self) -> bool {
        match (self.options.algorithm, self.options.compression) {
            (Algorithm::DPsgd, _) | (Algorithm::FedAvg(_), Some(Compression::TopK(_))) => false,
            (_, compression) => matches!(
                compression,
                Some(Compression::Subsample(_) | Compression::TopK(_))
            ),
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
