//! Lossy compression of the models that peers send.

use crate::random;
use rand_core::Rng;
use std::{ops::Range, str::FromStr};

/// How a message is made smaller than four bytes a parameter.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Compression {
    /// `subsample:SHARE`: a random share of the parameters, and the seed that chose them.
    Subsample(f64),
    /// `top-k:SHARE`: the share of the parameters that have changed most, and their positions.
    TopK(f64),
    /// `quantise:BITS`: each parameter rounded without bias to one of 2^bits levels, and the lowest and the highest of each tensor.
    Quantise(u8),
}

impl FromStr for Compression {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Compression, Self::Err> {
        let read = match text.split_once(':') {
            Some(("subsample", share)) => share.parse().ok().map(Compression::Subsample),
            Some(("top-k", share)) => share.parse().ok().map(Compression::TopK),
            Some(("quantise" | "quantize", bits)) => bits.parse().ok().map(Compression::Quantise),
            _ => None,
        };
        read.filter(|read| read.is_sound())
            .ok_or(Compression::USAGE)
    }
}

impl Compression {
    pub(crate) const USAGE: &str = "write subsample:SHARE or top-k:SHARE with a share above 0 and at most 1, or quantise:BITS with 1 to 16 bits";

    pub(crate) fn is_sound(self) -> bool {
        match self {
            Compression::Subsample(share) | Compression::TopK(share) => 0.0 < share && share <= 1.0,
            Compression::Quantise(bits) => (1..=16).contains(&bits),
        }
    }

    /// The parts of a model that are compressed, each by itself; see [`Options::tensors`](crate::arena::Options::tensors).
    fn spans(self, width: usize, tensors: &[usize]) -> Vec<Range<usize>> {
        let sizes = match self {
            _ if tensors.is_empty() => &[width],
            Compression::Quantise(_) => tensors,
            _ => &[tensors.iter().sum()],
        };
        let mut end = 0;
        let spans = sizes.iter().filter(|size| **size > 0).map(|size| {
            end += size;
            end - size..end
        });
        spans.collect()
    }

    /// The bytes of a model of `width` parameters that begins with these tensors.
    pub(crate) fn bytes(self, width: usize, tensors: &[usize]) -> usize {
        let spans = self.spans(width, tensors);
        let whole = width - spans.last().map_or(0, |span| span.end);
        let compressed = spans.iter().map(|span| self.span_bytes(span.len()));
        4 * whole + compressed.sum::<usize>()
    }

    /// Positions travel as a list or as a bitmap, whichever is shorter.
    fn span_bytes(self, width: usize) -> usize {
        match self {
            Compression::Subsample(share) => 4 * kept(share, width) + 8,
            Compression::TopK(share) => {
                let count = kept(share, width);
                let list = count * width.next_power_of_two().ilog2() as usize;
                4 * count + list.min(width).div_ceil(8)
            }
            Compression::Quantise(bits) => (width * usize::from(bits)).div_ceil(8) + 8,
        }
    }

    /// Turns a model into what its receiver decodes, with NaN for parameters that were left out. Top-k ranks, and
    /// quantisation rounds, the differences from `base`. A model that is not finite becomes infinite throughout.
    pub(crate) fn apply(
        self,
        model: &mut [f32],
        base: &[f32],
        tensors: &[usize],
        rng: &mut impl Rng,
    ) {
        if !model.iter().all(|entry| entry.is_finite()) {
            return model.fill(f32::INFINITY);
        }
        for span in self.spans(model.len(), tensors) {
            self.apply_to_span(&mut model[span.clone()], &base[span], rng);
        }
    }

    fn apply_to_span(self, model: &mut [f32], base: &[f32], rng: &mut impl Rng) {
        let width = model.len();
        match self {
            Compression::Subsample(share) => {
                let mut wanted = kept(share, width);
                for (place, entry) in model.iter_mut().enumerate() {
                    match random::below(rng, width - place) < wanted {
                        true => wanted -= 1,
                        false => *entry = f32::NAN,
                    }
                }
            }
            Compression::TopK(share) => {
                let changes = model.iter().zip(base).map(|(new, old)| (new - old).abs());
                let mut ranked: Vec<(f32, usize)> = changes.zip(0..).collect();
                let (.., rest) = ranked.select_nth_unstable_by(kept(share, width) - 1, |a, b| {
                    b.0.total_cmp(&a.0).then(a.1.cmp(&b.1))
                });
                rest.iter().for_each(|(_, place)| model[*place] = f32::NAN);
            }
            Compression::Quantise(bits) => {
                let change = |(new, old): (&f32, &f32)| f64::from(*new) - f64::from(*old);
                let changes = model.iter().zip(base).map(change);
                let lowest = changes.clone().fold(f64::INFINITY, f64::min);
                let step =
                    (changes.fold(lowest, f64::max) - lowest) / f64::from((1u32 << bits) - 1);
                for (entry, old) in model.iter_mut().zip(base).filter(|_| step > 0.0) {
                    let level =
                        ((change((entry, old)) - lowest) / step + random::unit(rng)).floor();
                    *entry = (f64::from(*old) + lowest + level * step) as f32;
                }
            }
        }
    }
}

fn kept(share: f64, width: usize) -> usize {
    ((share * width as f64).round() as usize).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MODEL: [f32; 5] = [1.0, 1.3, 4.0, 2.5, 3.9];

    fn decoded(text: &str, base: [f32; 5]) -> Vec<[f32; 5]> {
        let (compression, mut rng) = (text.parse::<Compression>().unwrap(), random::stream(1, 1));
        let mut models = vec![MODEL; 4000];
        (models.iter_mut()).for_each(|model| compression.apply(model, &base, &[], &mut rng));
        models
    }

    #[test]
    fn subsampling_sends_its_share_and_favours_no_parameter() {
        let models = decoded("subsample:0.4", [0.0; 5]);
        assert!(
            models
                .iter()
                .all(|model| model.iter().filter(|x| x.is_nan()).count() == 3)
        );
        for (place, entry) in MODEL.iter().enumerate() {
            let sent = models.iter().filter(|model| model[place] == *entry).count();
            assert!((1500..1700).contains(&sent), "{place}: {sent}");
        }
    }

    #[test]
    fn top_k_sends_the_largest_changes() {
        let sent = decoded("top-k:0.4", [3.0, 1.0, 4.0, 1.0, 3.0])[0].map(f32::is_finite);
        assert_eq!(sent, [true, false, false, true, false]);
    }

    #[test]
    fn quantisation_has_its_levels_and_no_bias() {
        let models = decoded("quantise:2", [0.5; 5]);
        assert!(
            models
                .iter()
                .flatten()
                .all(|x| [1.0, 2.0, 3.0, 4.0].contains(x))
        );
        for (place, entry) in MODEL.iter().enumerate() {
            let mean = models.iter().map(|model| model[place]).sum::<f32>() / 4000.0;
            assert!((mean - entry).abs() < 0.03, "{place}: {mean}");
        }
    }

    #[test]
    fn each_tensor_has_its_own_range_and_what_follows_them_travels_whole() {
        let model = [0.0, 0.1, 0.3, 0.0, 1000.0, 3000.0, 7e5, 0.123];
        let sent = |compression: Compression| {
            let mut sent = model;
            compression.apply(&mut sent, &[0.0; 8], &[3, 3], &mut random::stream(1, 1));
            sent
        };
        let mut pairs = sent(Compression::Quantise(2)).into_iter().zip(model);
        assert!(pairs.all(|(sent, entry)| (sent - entry).abs() < 1e-6));
        assert_eq!(
            Compression::Quantise(2).bytes(8, &[3, 3]),
            2 * (1 + 8) + 2 * 4
        );
        let carried = sent(Compression::TopK(0.1)).map(|entry| u8::from(entry.is_finite()));
        assert_eq!(carried, [0, 0, 0, 0, 0, 1, 1, 1]);
    }

    #[test]
    fn bytes_count_seeds_positions_and_ranges() {
        let texts = ["subsample:0.1", "top-k:0.01", "top-k:0.5", "quantise:4"];
        let bytes = texts.map(|text| text.parse::<Compression>().unwrap().bytes(1000, &[]));
        assert_eq!(bytes, [400 + 8, 40 + 13, 2000 + 125, 500 + 8]);
    }
}
