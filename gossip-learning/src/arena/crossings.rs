//! What a defence lets cross each edge. To it the few models of another cluster are outliers, so it can cut a graph in two while
//! it refuses hardly any messages.

use super::{
    Arena, Kind, Way, World,
    bench::{MAX_ACQUAINTED, links},
};
use crate::{
    graph::component_of,
    text::count,
    vector::{mix, squared_distance},
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The fewest models by which an edge counts as cut.
const LEAST_MODELS: u32 = 10;
/// The mean weight of its models below which it does.
const CUT: f32 = 0.5;

/// The models that went from one honest peer to another.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Crossings {
    ends: (u32, u32),
    models: u32,
    /// The sum of the weights that the defence gave them.
    weight: f32,
}

impl Crossings {
    fn mean_weight(&self) -> f32 {
        self.weight / self.models as f32
    }

    fn is_cut(&self) -> bool {
        self.models >= LEAST_MODELS && self.mean_weight() < CUT
    }
}

impl Arena {
    /// Notes the `weight` that a defence has given to a global model that followed a graph or a route. A plain mean gives 1.
    pub(super) fn note_crossing(
        &mut self,
        (slot, world): (usize, World<'_>),
        (from, to): (u32, u32),
        weight: f32,
    ) {
        let is_honest = |peer: u32| self.byzantine.get(peer as usize) == Some(&false);
        if !self.counts_crossings(slot, world) || !is_honest(from) || !is_honest(to) {
            return;
        }
        let peers = self.peers();
        let (place, places) = match links(&self.settings, world).filter(|_| self.route.is_none()) {
            Some(graph) => match graph.neighbours(to).binary_search(&from) {
                Ok(place) => (graph.arcs(to).start + place, 2 * graph.links()),
                Err(_) => return,
            },
            None => (to as usize * peers + from as usize, peers * peers),
        };
        let all = &mut self.crossings;
        all.resize(places, Crossings::default());
        all[place].ends = (from, to);
        all[place].models += 1;
        all[place].weight += weight;
    }

    /// Whether the crossings of this slot are noted. A classic rule states no weights, and those that its result
    /// [implies](implied_weights) tell nothing once adversaries move that.
    pub(super) fn counts_crossings(&self, slot: usize, world: World<'_>) -> bool {
        let has_edges = match self.route {
            Some(_) => self.peers() <= MAX_ACQUAINTED,
            None => links(&self.settings, world).is_some(),
        };
        let has_weights = self.settings.has_jury() || self.settings.byzantine == 0.0;
        has_edges && has_weights && self.kind(slot) == Kind::Global
    }

    /// A warning if edges that the defence has cut are the only way between two groups of honest peers.
    pub(super) fn cut_bridges(&self) -> Option<String> {
        let all = self.crossings.iter();
        let all = all.filter(|edge| edge.models > 0);
        let cut = all.clone().filter(|edge| edge.is_cut());
        let closed: BTreeSet<(u32, u32)> = cut.clone().map(|edge| edge.ends).collect();
        let is_open = |&(a, b): &(u32, u32)| !closed.contains(&(a, b)) && !closed.contains(&(b, a));
        let ends = all.map(|edge| edge.ends);
        let groups = component_of(self.peers(), ends.clone().filter(is_open));
        let apart = split_off(&component_of(self.peers(), ends), &groups);
        let peers: usize = apart.iter().sum();
        let (name, are_few) = match &self.settings.defence.as_ref()?.way {
            // Leaving single peers out is what such a rule does.
            Way::Together { rule, .. } => (rule.to_string(), true),
            // Now and then a single peer has unusual rows. The others lose little by that, and it still gets their models.
            _ => ("the jury".to_owned(), 10 * peers <= self.peers()),
        };
        if are_few && peers == apart.len() {
            return None;
        }
        let bridges =
            cut.filter(|edge| groups[edge.ends.0 as usize] != groups[edge.ends.1 as usize]);
        let weakest = bridges.min_by(|a, b| a.mean_weight().total_cmp(&b.mean_weight()))?;
        let ((from, to), percent) = (weakest.ends, 100.0 * weakest.mean_weight().max(0.0));
        Some(format!(
            "defence: {name} cut {} off from the others, since it takes models of other rows for outliers (those from peer \
             {from} to peer {to} had {percent:.0} % of their weight): add edges between clusters, or compare with a run without defence",
            count(peers, "honest peer")
        ))
    }
}

/// The sizes of the `groups` that `components` have fallen into, without the largest group of each.
fn split_off(components: &[u32], groups: &[u32]) -> Vec<usize> {
    let mut sizes: BTreeMap<u32, BTreeMap<u32, usize>> = BTreeMap::new();
    for (component, group) in components.iter().zip(groups) {
        *sizes
            .entry(*component)
            .or_default()
            .entry(*group)
            .or_default() += 1;
    }
    let smaller = sizes.into_values().flat_map(|sizes| {
        let mut sizes: Vec<usize> = sizes.into_values().collect();
        sizes.sort_unstable();
        sizes.pop();
        sizes
    });
    smaller.collect()
}

/// How much of each of these `models` is in `merged`: 1 if that lies as far towards it as their mean does, and 0 if no further
/// than the mean of the others. `mean` is room for one model.
pub(super) fn implied_weights(models: &[&[f32]], merged: &[f32], mean: &mut [f32]) -> Vec<f32> {
    mean.copy_from_slice(models[0]);
    for (count, model) in (2u32..).zip(&models[1..]) {
        mix(mean, model, 1.0 / count as f32);
    }
    let (others, moved) = ((models.len() - 1) as f32, squared_distance(merged, mean));
    let weight = |model: &&[f32]| {
        let away = squared_distance(model, mean);
        let along = (away + moved - squared_distance(model, merged)) / (2.0 * away);
        1.0 + if along.is_finite() {
            others * along
        } else {
            0.0
        }
    };
    models.iter().map(weight).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_model_that_is_left_out_has_no_weight() {
        let models: [&[f32]; 3] = [&[0.0, 1.0], &[0.0, -1.0], &[6.0, 0.0]];
        let of_last = |merged: [f32; 2]| implied_weights(&models, &merged, &mut [0.0; 2])[2];
        let weights = [[2.0, 0.0], [1.0, 0.5], [0.0, 1.0], [6.0, 0.0]].map(of_last);
        assert_eq!(weights, [1.0, 0.5, 0.0, 3.0]);
        assert_eq!(
            implied_weights(&[&[1.0], &[1.0]], &[1.0], &mut [0.0]),
            [1.0; 2]
        );
    }

    #[test]
    fn a_cluster_is_split_off_also_where_only_single_peers_border_on_it() {
        // Two cliques of three, with the two ends of their bridge between them; and a pair that never had an edge to these.
        let components = [0, 0, 0, 0, 0, 0, 0, 0, 8, 8];
        assert_eq!(
            split_off(&components, &[0, 0, 0, 3, 4, 5, 5, 5, 8, 8]),
            [1, 1, 3]
        );
    }
}
