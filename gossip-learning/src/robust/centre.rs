//! Rules that look for a centre: clipping around the own model, the geometric median.

use super::{Radius, Scratch, coordinate};
use crate::vector::squared_distance;

/// Moves the first of these `models` by the clipped differences to the others, each with the `weight` of its place. So many of
/// them may be `byzantine`. They are those of this `share` of the neighbours; the adaptive radius takes the missing ones to be as
/// far away, since it would otherwise shrink with every neighbour that is offline.
pub(crate) fn clip(
    models: &[&[f32]],
    (weight, share): (impl Fn(usize) -> f32, f32),
    rule: (Radius, usize),
    out: &mut [f32],
    scratch: &mut Scratch,
) {
    let models = (|place: usize| models[place], models.len());
    move_by_clipped(0, models, (weight, share), rule, out, &mut scratch.ranked);
}

/// The same of the models in `scratch`, with equal weights.
pub(super) fn clipped_mean(
    own: usize,
    rule: (Radius, usize),
    out: &mut [f32],
    scratch: &mut Scratch,
) {
    let (width, count) = (out.len(), scratch.models.len() / out.len());
    let models = (
        |place: usize| &scratch.models[place * width..][..width],
        count,
    );
    let weights = (|_| (count as f32).recip(), 1.0);
    move_by_clipped(own, models, weights, rule, out, &mut scratch.ranked);
}

fn move_by_clipped<'a>(
    own: usize,
    (model, count): (impl Fn(usize) -> &'a [f32], usize),
    (weight, came): (impl Fn(usize) -> f32, f32),
    (radius, byzantine): (Radius, usize),
    out: &mut [f32],
    others: &mut Vec<(f32, u32)>,
) {
    let (centre, places) = (model(own), (0..count).filter(|place| *place != own));
    others.clear();
    others.extend(places.map(|place| (squared_distance(model(place), centre), place as u32)));
    others.sort_unstable_by(|a, b| a.0.total_cmp(&b.0).then(a.1.cmp(&b.1)));
    let radius = match radius {
        Radius::Fixed(radius) => radius,
        Radius::Median => {
            let middle = others.get(others.len().saturating_sub(1) / 2);
            middle.map_or(0.0, |(squared, _)| squared.sqrt())
        }
        Radius::Adaptive => {
            let nearest = &others[..others.len().saturating_sub(byzantine)];
            let weighted = nearest
                .iter()
                .map(|(squared, place)| weight(*place as usize) * squared);
            (weighted.sum::<f32>() / came).sqrt()
        }
    };
    out.copy_from_slice(centre);
    for &(squared, place) in others.iter() {
        // Longer differences are shortened to the radius.
        let share = (radius / squared.sqrt()).min(1.0) * weight(place as usize);
        for ((entry, other), centre) in out.iter_mut().zip(model(place as usize)).zip(centre) {
            *entry += share * (other - centre);
        }
    }
}

/// Weiszfeld's steps towards the geometric median, each distance at least `smoothing`.
pub(super) fn geometric_median(smoothing: f32, steps: u32, out: &mut [f32], scratch: &mut Scratch) {
    coordinate::trimmed_mean(usize::MAX, out, scratch);
    for _ in 0..steps {
        scratch.mixed.clear();
        scratch.mixed.resize(out.len(), 0.0);
        let mut total = 0.0;
        for model in scratch.models.chunks_exact(out.len()) {
            let weight = squared_distance(model, out).sqrt().max(smoothing).recip();
            total += weight;
            for (sum, entry) in scratch.mixed.iter_mut().zip(model) {
                *sum += weight * entry;
            }
        }
        for (entry, sum) in out.iter_mut().zip(&scratch.mixed) {
            *entry = sum / total;
        }
    }
}
