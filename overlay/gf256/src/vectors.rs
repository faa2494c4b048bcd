//! Multiplies by table lookup. A factor's 256 products fit no register, but every byte is the sum of its two halves:
//! with two tables of 16 products, one instruction looks up all bytes of a vector.

use crate::field::{HALF_PRODUCTS, plain};
#[cfg(target_arch = "aarch64")]
use std::arch::{aarch64::*, is_aarch64_feature_detected as detected};
#[cfg(target_arch = "x86_64")]
use std::arch::{is_x86_feature_detected as detected, x86_64::*};
use zerocopy::transmute;

/// Defines a way to multiply from the names of its instructions.
macro_rules! way {
    ($name:ident, $feature:tt, $vector:ty, $and:ident, $xor:ident, $shift:ident, $look_up:ident) => {
        pub fn $name(c: u8, input: &[u8], out: &mut [u8]) -> bool {
            #[target_feature(enable = $feature)]
            fn multiply(c: u8, input: &[u8], out: &mut [u8]) {
                const BYTES: usize = size_of::<$vector>();
                let [low, high] =
                    HALF_PRODUCTS[usize::from(c)].map(|table| transmute!([table; BYTES / 16]));
                let lower: $vector = transmute!([0x0Fu8; BYTES]);
                let (vectors, rest) = input.as_chunks::<BYTES>();
                let (places, rest_of_out) = out.as_chunks_mut::<BYTES>();
                for (vector, place) in vectors.iter().zip(places) {
                    let vector: $vector = transmute!(*vector);
                    let product = $xor(
                        $look_up(low, $and(vector, lower)),
                        $look_up(high, $and($shift::<4>(vector), lower)),
                    );
                    *place = transmute!($xor(product, transmute!(*place)));
                }
                plain(c, rest, rest_of_out);
            }

            assert_eq!(input.len(), out.len());
            let here = detected!($feature);
            if here {
                // SAFETY: the processor has these instructions.
                #[allow(unsafe_code)]
                unsafe {
                    multiply(c, input, out);
                }
            }
            here
        }
    };
}

#[cfg(target_arch = "x86_64")]
way!(
    avx2,
    "avx2",
    __m256i,
    _mm256_and_si256,
    _mm256_xor_si256,
    _mm256_srli_epi64,
    _mm256_shuffle_epi8
);

#[cfg(target_arch = "x86_64")]
way!(
    ssse3,
    "ssse3",
    __m128i,
    _mm_and_si128,
    _mm_xor_si128,
    _mm_srli_epi64,
    _mm_shuffle_epi8
);

#[cfg(target_arch = "aarch64")]
way!(
    neon, "neon", uint8x16_t, vandq_u8, veorq_u8, vshrq_n_u8, vqtbl1q_u8
);
