//! Polynomials over GF(2⁸), with slices multiplied by vector instructions.

mod field;
mod slices;
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
mod vectors;

use field::{quotient, times};
use slices::multiply_add;

/// Evaluates the polynomials that have the `known` values at the known points, one for each place in the slices, at the
/// `wanted` points. That is both the encoding and the decoding of a systematic Reed–Solomon code whose shard `i` holds the
/// values at the point `i`.
///
/// # Panics
/// If the slices differ in length, or a wanted or known point is known already.
pub fn interpolate<'a>(
    known: &[(u8, &[u8])],
    wanted: impl IntoIterator<Item = (u8, &'a mut [u8])>,
) {
    // The barycentric form of Lagrange's formula. Subtraction is XOR.
    let distances = |x: u8, except: usize| {
        let others = known.iter().enumerate().filter(|(at, _)| *at != except);
        field::product(others.map(|(_, (point, _))| x ^ point))
    };
    let denominator = |(at, (point, _)): (usize, &(u8, _))| distances(*point, at);
    let denominators: Vec<u8> = known.iter().enumerate().map(denominator).collect();
    for (x, out) in wanted {
        let numerator = distances(x, known.len());
        out.fill(0);
        for ((point, values), denominator) in known.iter().zip(&denominators) {
            let factor = quotient(numerator, times(x ^ point, *denominator));
            multiply_add(factor, values, out);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use reed_solomon_erasure::galois_8::ReedSolomon;

    /// Recordings are signed over parity shards, so the code must stay that of this library.
    #[test]
    fn any_shards_give_the_others_as_reed_solomon_erasure_has_them() {
        for (k, n) in [(1, 2), (2, 3), (5, 12), (16, 40), (100, 255), (254, 255)] {
            let shard = |i: usize| (0..37).map(|at| (at * at * i + 7 * i + at) as u8).collect();
            let mut shards: Vec<Vec<u8>> = (0..n).map(shard).collect();
            let code = ReedSolomon::new(k, n - k).unwrap();
            code.encode(&mut shards).unwrap();
            // These steps share no factor with any `n`, so each gives an order of all shards.
            for (first, step) in [(0, 1), (n - 1, 7), (n / 2, 11)] {
                let order: Vec<usize> = (0..n).map(|i| (first + i * step) % n).collect();
                let known = order[..k].iter().map(|&i| (i as u8, &shards[i][..]));
                let known: Vec<_> = known.collect();
                for &i in &order[k..] {
                    let mut got = [9; 37];
                    interpolate(&known, [(i as u8, &mut got[..])]);
                    assert_eq!(got[..], shards[i], "{k} of {n}, step {step}: shard {i}");
                }
            }
        }
    }
}
