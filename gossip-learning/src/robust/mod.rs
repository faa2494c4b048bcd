//! Merging models of which some were sent by Byzantine peers.
//!
//! A [`Rule`] makes one model of the own one and several received ones, of which at most `f` are
//! assumed to be wrong in any way. The classic rules want more than 2f models (Bulyan 4f + 3); where
//! fewer have come, `f` is taken as what their number allows, and Bulyan takes the median. `clip` is the rule for two peers; [`judge`]
//! says of one model whether it may be merged at all, [`Record`] of one link whether anything may that comes over it.
//! Where all peers take rounds together, a panel weighs all models of a round by sketches of them.
//!
//! Check models before they are merged
//! ([`Limits::admit`](crate::protocol::Limits::admit)): what is not finite makes every distance
//! meaningless.

mod acute;
mod centre;
mod coordinate;
mod distance;
mod jury;
mod panel;
mod record;
mod rule;
mod sieve;

pub(crate) use centre::clip;
pub use jury::{Asked, Objection, judge};
pub(crate) use panel::{Memory, Note, Panel, middle};
pub use record::Record;
pub use rule::{Radius, Rule};

/// Memory that a rule works in; kept between calls, so that no call allocates once it has grown.
#[derive(Clone, Debug, Default)]
pub struct Scratch {
    /// The models, one after another.
    models: Vec<f32>,
    /// A second such matrix.
    mixed: Vec<f32>,
    /// Squared distances between models, row by row.
    distances: Vec<f32>,
    /// Places of models with what they are ranked by.
    ranked: Vec<(f32, u32)>,
    /// Places of chosen models.
    chosen: Vec<u32>,
    /// One coordinate of all models, or one distance to each.
    column: Vec<f32>,
}

impl Scratch {
    fn model(&self, place: u32, dimension: usize) -> &[f32] {
        &self.models[place as usize * dimension..][..dimension]
    }
}

/// The f of a rule that gets `count` models, of which this `share` is Byzantine: that share of them, and at least one. A margin
/// adds a standard deviation, since senders that are drawn at random may hold more.
pub(crate) fn byzantine_among(count: usize, share: f64, has_margin: bool) -> usize {
    let mean = share * count as f64;
    match has_margin {
        true => (mean + (mean * (1.0 - share)).sqrt()).ceil() as usize,
        false => (mean.round() as usize).max(usize::from(mean > 0.0)),
    }
}

impl Rule {
    /// Merges `models`, of which number `own` is the peer's own and at most `byzantine` are wrong, into
    /// `out`. No model, or one without parameters, leaves `out` as it is.
    ///
    /// # Panics
    /// When the models or `out` differ in length: admission checks that.
    pub fn aggregate(
        &self,
        models: &[&[f32]],
        own: usize,
        byzantine: usize,
        out: &mut [f32],
        scratch: &mut Scratch,
    ) {
        let count = models.len();
        if count == 0 || out.is_empty() {
            return;
        }
        let byzantine = byzantine.min((count - 1) / 2);
        scratch.models.clear();
        for model in models {
            assert_eq!(model.len(), out.len(), "models of one task have one length");
            scratch.models.extend_from_slice(model);
        }
        self.apply(own.min(count - 1), byzantine, out, scratch);
    }

    /// Whether it treats the receiver's own model unlike the others.
    pub(crate) fn needs_own(&self) -> bool {
        match self {
            Rule::NearestFirst(rule) => rule.needs_own(),
            rule => matches!(rule, Rule::Clip { .. } | Rule::Acute(_)),
        }
    }

    /// Whether it merges each parameter by itself.
    pub(crate) fn is_coordinatewise(&self) -> bool {
        matches!(self, Rule::Mean | Rule::Median | Rule::TrimmedMean)
    }

    /// Whether it goes by f, and has to lower that because `count` models are too few.
    pub(crate) fn lowers(&self, count: usize, byzantine: usize) -> bool {
        match self {
            Rule::Bulyan { .. } => byzantine > count.saturating_sub(3) / 4,
            Rule::Acute(rule) => rule.lowers(count, byzantine),
            Rule::TrimmedMean
            | Rule::Krum { .. }
            | Rule::MultiKrum { .. }
            | Rule::NearestFirst(_) => byzantine > count.saturating_sub(1) / 2,
            _ => false,
        }
    }

    /// Whether it comes down to the plain mean of `count` models, of which it takes `byzantine` for wrong.
    pub(crate) fn is_mean_of(&self, count: usize, byzantine: usize) -> bool {
        let byzantine = byzantine.min(count.saturating_sub(1) / 2);
        match self {
            Rule::Mean => true,
            Rule::Median | Rule::GeometricMedian { .. } | Rule::Sieve { .. } => count <= 2,
            Rule::TrimmedMean | Rule::NearestFirst(_) => byzantine == 0,
            Rule::MultiKrum { best, .. } => best.unwrap_or(count - byzantine) >= count,
            Rule::Bulyan { .. } => byzantine == 0,
            Rule::Clip {
                radius: Radius::Median,
            } => count <= 2,
            Rule::Clip { .. } | Rule::Krum { .. } | Rule::Acute(_) => false,
        }
    }

    fn apply(&self, own: usize, byzantine: usize, out: &mut [f32], scratch: &mut Scratch) {
        match self {
            Rule::Mean => mean(scratch.models.chunks_exact(out.len()), out),
            Rule::Clip { radius } => centre::clipped_mean(own, (*radius, byzantine), out, scratch),
            Rule::GeometricMedian { smoothing, steps } => {
                centre::geometric_median(*smoothing, *steps, out, scratch);
            }
            Rule::Median => coordinate::trimmed_mean(usize::MAX, out, scratch),
            Rule::TrimmedMean => coordinate::trimmed_mean(byzantine, out, scratch),
            Rule::Krum { short } => distance::krum(byzantine, *short, 1, out, scratch),
            Rule::MultiKrum { short, best } => {
                let count = scratch.models.len() / out.len();
                let best = best.unwrap_or(count - byzantine).clamp(1, count);
                distance::krum(byzantine, *short, best, out, scratch);
            }
            // With a smaller f it would come down to the plain mean.
            Rule::Bulyan { .. } if self.lowers(scratch.models.len() / out.len(), byzantine) => {
                Rule::Median.apply(own, byzantine, out, scratch);
            }
            Rule::Bulyan { short } => distance::bulyan(byzantine, *short, out, scratch),
            Rule::Sieve { reach } => {
                sieve::sieve(*reach, out.len(), scratch);
                let (chosen, dimension) = (scratch.chosen.iter(), out.len());
                mean(chosen.map(|place| scratch.model(*place, dimension)), out);
            }
            Rule::Acute(rule) => {
                let before = scratch.models.len();
                let own = acute::keep_acute(own, out.len(), scratch);
                let out_of_it = (before - scratch.models.len()) / out.len();
                let count = scratch.models.len() / out.len();
                let byzantine = byzantine.saturating_sub(out_of_it).min((count - 1) / 2);
                rule.apply(own, byzantine, out, scratch);
            }
            Rule::NearestFirst(rule) => {
                distance::mix_nearest(byzantine, out.len(), scratch);
                rule.apply(own, byzantine, out, scratch);
            }
        }
    }
}

/// Writes the mean of these models to `out`.
fn mean<'a>(models: impl ExactSizeIterator<Item = &'a [f32]>, out: &mut [f32]) {
    let count = models.len().max(1) as f32;
    out.fill(0.0);
    for model in models {
        for (sum, entry) in out.iter_mut().zip(model) {
            *sum += entry;
        }
    }
    out.iter_mut().for_each(|entry| *entry /= count);
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const RULES: [&str; 14] = [
        "mean",
        "clip",
        "clip:radius=1",
        "median",
        "trimmed-mean",
        "krum",
        "multi-krum",
        "bulyan",
        "geometric-median",
        "nnm+trimmed-mean",
        "sieve",
        "sieve:reach=5",
        "acute+sieve",
        "acute+nnm+krum",
    ];

    fn merged(rule: &str, models: &[&[f32]], byzantine: usize) -> Vec<f32> {
        let rule: Rule = rule.parse().unwrap();
        let mut out = vec![0.0; models[0].len()];
        rule.aggregate(models, 0, byzantine, &mut out, &mut Scratch::default());
        out
    }

    #[test]
    fn two_adversaries_of_eleven_move_every_rule_but_the_mean_little() {
        let honest: Vec<Vec<f32>> = (0..9)
            .map(|i| vec![1.0 + 0.1 * i as f32, -2.0, 0.5])
            .collect();
        let lies = [vec![1e6, 1e6, 1e6], vec![-1e6, 1e6, -1e6]];
        let models: Vec<&[f32]> = honest.iter().chain(&lies).map(Vec::as_slice).collect();
        for rule in RULES {
            let out = merged(rule, &models, 2);
            let off = (out[0] - 1.4).abs() + (out[1] + 2.0).abs() + (out[2] - 0.5).abs();
            assert_eq!(off < 1.0, rule != "mean", "{rule}: {out:?}");
        }
    }

    #[test]
    fn a_rule_knows_when_it_is_the_plain_mean() {
        let models: Vec<[f32; 1]> = (0..9).map(|place| [5f32.powi(place)]).collect();
        let models: Vec<&[f32]> = models.iter().map(|model| &model[..]).collect();
        for text in [
            "median",
            "trimmed-mean",
            "krum",
            "multi-krum",
            "bulyan",
            "nnm+median",
        ] {
            let rule: Rule = text.parse().unwrap();
            for (count, f) in (2..=9).flat_map(|count| (0..3).map(move |f| (count, f))) {
                let [found, mean] = [text, "mean"].map(|rule| merged(rule, &models[..count], f)[0]);
                let is_mean = (found / mean - 1.0).abs() < 1e-5;
                assert_eq!(rule.is_mean_of(count, f), is_mean, "{text}, {f} of {count}");
            }
        }
    }

    #[test]
    fn bulyan_takes_the_median_of_too_few_models() {
        let models: [&[f32]; 5] = [&[1.0], &[2.0], &[3.0], &[4.0], &[1e6]];
        assert_eq!(merged("bulyan", &models, 1), [3.0]);
    }

    #[test]
    fn the_radius_of_clip_is_the_weighted_distance_of_the_models_that_must_be_honest() {
        // Its square is (0 + 36 + 64 + 25) / 5 without the furthest model.
        let models: [&[f32]; 5] = [&[0.0], &[6.0], &[-8.0], &[5.0], &[1e6]];
        assert!((merged("clip", &models, 1)[0] - (5.0 - 5.0 + 5.0 + 5.0) / 5.0).abs() < 1e-5);
        let (mut out, weight) = ([0.0], |place| [0.0, 0.25, 0.1][place]);
        let models = [models[0], models[1], models[4]];
        for (came, radius) in [(1.0, 3.0), (0.25, 6.0)] {
            let rule = (Radius::Adaptive, 1);
            clip(
                &models,
                (weight, came),
                rule,
                &mut out,
                &mut Scratch::default(),
            );
            assert!((out[0] - 0.35 * radius).abs() < 1e-5, "{came}: {out:?}");
        }
    }

    #[test]
    fn equal_models_stay_as_they_are() {
        let model = [1.0f32, -2.0, 0.0, 4.0];
        for rule in RULES {
            for count in 1..9 {
                let out = merged(rule, &vec![&model[..]; count], count);
                let same = out.iter().zip(model).all(|(a, b)| (a - b).abs() < 1e-6);
                assert!(same, "{rule} of {count}: {out:?}");
            }
        }
    }

    #[test]
    fn scratch_keeps_nothing_between_calls() {
        let (a, b, c) = ([1.0, 2.0], [3.0, 1.0], [2.0, 9.0]);
        let mut scratch = Scratch::default();
        for rule in RULES {
            let rule: Rule = rule.parse().unwrap();
            let (mut warm, mut cold) = ([0.0; 2], [0.0; 2]);
            rule.aggregate(&[&a, &b, &c], 0, 1, &mut warm, &mut scratch);
            rule.aggregate(&[&a, &b, &c], 0, 1, &mut cold, &mut Scratch::default());
            assert_eq!(warm, cold);
        }
    }

    proptest! {
        #[test]
        fn no_input_panics(
            models in prop::collection::vec(prop::array::uniform3(any::<f32>()), 0..9),
            own in 0usize..12,
            byzantine in 0usize..12,
        ) {
            let models: Vec<&[f32]> = models.iter().map(|model| &model[..]).collect();
            for rule in RULES {
                let rule: Rule = rule.parse().unwrap();
                rule.aggregate(&models, own, byzantine, &mut [0.0; 3], &mut Scratch::default());
            }
        }

        #[test]
        fn order_does_not_matter_to_coordinate_rules(
            models in prop::collection::vec(prop::array::uniform3(-9i8..9), 1..9),
        ) {
            let models: Vec<[f32; 3]> = models.iter().map(|model| model.map(f32::from)).collect();
            let forward: Vec<&[f32]> = models.iter().map(|model| &model[..]).collect();
            let backward: Vec<&[f32]> = forward.iter().rev().copied().collect();
            for rule in ["median", "trimmed-mean"] {
                prop_assert_eq!(merged(rule, &forward, 1), merged(rule, &backward, 1));
            }
        }
    }
}
