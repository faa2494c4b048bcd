//! Arithmetic by tables, on polynomials over GF(2) modulo x⁸ + x⁴ + x³ + x² + 1.

/// The number of elements other than zero. All are powers of x.
const ORDER: usize = 255;

static POWERS: [u8; ORDER] = {
    let (mut powers, mut exponent) = ([1u8; ORDER], 1);
    while exponent < ORDER {
        let before = powers[exponent - 1];
        powers[exponent] = (before << 1) ^ ((before >> 7) * 0x1D);
        exponent += 1;
    }
    powers
};

static LOGARITHMS: [u8; 256] = {
    let (mut logarithms, mut exponent) = ([0; 256], 0);
    while exponent < ORDER {
        logarithms[POWERS[exponent] as usize] = exponent as u8;
        exponent += 1;
    }
    logarithms
};

const fn logarithm(a: u8) -> usize {
    assert!(a != 0, "zero has no logarithm");
    LOGARITHMS[a as usize] as usize
}

pub(crate) const fn times(a: u8, b: u8) -> u8 {
    match (a, b) {
        (0, _) | (_, 0) => 0,
        _ => POWERS[(logarithm(a) + logarithm(b)) % ORDER],
    }
}

/// Neither may be zero.
pub(crate) fn quotient(a: u8, b: u8) -> u8 {
    POWERS[(logarithm(a) + ORDER - logarithm(b)) % ORDER]
}

/// No factor may be zero.
pub(crate) fn product(factors: impl Iterator<Item = u8>) -> u8 {
    POWERS[factors.map(logarithm).sum::<usize>() % ORDER]
}

/// For each factor its products with all lower halves of a byte, then with all upper halves. A byte is the sum of its halves.
pub(crate) static HALF_PRODUCTS: [[[u8; 16]; 2]; 256] = {
    let mut products = [[[0; 16]; 2]; 256];
    let mut place = 0;
    while place < 256 * 16 {
        let (c, half) = (place / 16, place % 16);
        products[c][0][half] = times(c as u8, half as u8);
        products[c][1][half] = times(c as u8, (half << 4) as u8);
        place += 1;
    }
    products
};

/// Adds `c` times `input` to `out`. It works on every processor, and so returns true.
pub(crate) fn plain(c: u8, input: &[u8], out: &mut [u8]) -> bool {
    assert_eq!(input.len(), out.len());
    let [low, high] = &HALF_PRODUCTS[usize::from(c)];
    for (byte, place) in input.iter().zip(out) {
        *place ^= low[usize::from(byte & 0x0F)] ^ high[usize::from(byte >> 4)];
    }
    true
}
