//! Multiplies slices in the fastest way that the processor has.

use crate::field::plain;
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
use crate::vectors;

/// Adds `c` times `input` to `out`. Returns false, and does nothing, if the processor lacks the instructions.
type Way = fn(c: u8, input: &[u8], out: &mut [u8]) -> bool;

/// All ways to multiply, the fastest first. The last one always works.
const WAYS: &[Way] = &[
    #[cfg(target_arch = "x86_64")]
    vectors::avx2,
    #[cfg(target_arch = "x86_64")]
    vectors::ssse3,
    #[cfg(target_arch = "aarch64")]
    vectors::neon,
    plain,
];

pub(crate) fn multiply_add(c: u8, input: &[u8], out: &mut [u8]) {
    WAYS.iter().any(|way| way(c, input, out));
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The product by its definition: that of polynomials over GF(2), modulo x⁸ + x⁴ + x³ + x² + 1.
    fn product(a: u8, b: u8) -> u8 {
        (0..8).rev().fold(0u8, |sum, bit| {
            let (carry, part) = ((sum >> 7) * 0x1D, ((b >> bit) & 1) * a);
            (sum << 1) ^ carry ^ part
        })
    }

    /// For all factors and bytes, and for lengths and offsets that are no multiples of a vector's.
    fn holds(way: Way) {
        let bytes: Vec<u8> = (0..512).map(|place| (place * 167) as u8).collect();
        for c in 0..=255 {
            let products: Vec<u8> = (0..=255).map(|byte| product(c, byte)).collect();
            for length in (0..=100).chain([300]) {
                let input = &bytes[(usize::from(c) + length) % 32..][..length];
                let before = &bytes[100..][..length];
                let mut out = before.to_vec();
                if !way(c, input, &mut out) {
                    assert_eq!(out, before);
                    return;
                }
                let sums = input
                    .iter()
                    .zip(before)
                    .map(|(byte, before)| products[usize::from(*byte)] ^ before);
                assert!(out.iter().copied().eq(sums), "{c} times {length} bytes");
            }
        }
    }

    #[test]
    fn all_ways_lead_to_the_same_products() {
        WAYS.iter().copied().for_each(holds);
    }
}
