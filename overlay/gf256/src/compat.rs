//! What earlier releases offer.

use crate::slices::multiply;
use reed_solomon_erasure::galois_8;

/// The same field as [`galois_8::Field`]: all products and sums are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Field;

impl reed_solomon_erasure::Field for Field {
    const ORDER: usize = galois_8::Field::ORDER;
    type Elem = u8;

    fn add(a: u8, b: u8) -> u8 {
        galois_8::Field::add(a, b)
    }

    fn mul(a: u8, b: u8) -> u8 {
        galois_8::Field::mul(a, b)
    }

    fn div(a: u8, b: u8) -> u8 {
        galois_8::Field::div(a, b)
    }

    fn exp(a: u8, n: usize) -> u8 {
        galois_8::Field::exp(a, n)
    }

    fn zero() -> u8 {
        galois_8::Field::zero()
    }

    fn one() -> u8 {
        galois_8::Field::one()
    }

    fn nth_internal(n: usize) -> u8 {
        galois_8::Field::nth_internal(n)
    }

    fn mul_slice(c: u8, input: &[u8], out: &mut [u8]) {
        multiply::<false>(c, input, out);
    }

    fn mul_slice_add(c: u8, input: &[u8], out: &mut [u8]) {
        multiply::<true>(c, input, out);
    }
}
