//! Reed–Solomon coding of segments: `n` shards, any `k` of which decode to the payload.
//!
//! The code is systematic: the first `k` shards are the payload itself, cut in equal pieces (the last
//! padded with zeros), so that without losses nothing is computed to decode it. Shard `i` holds the values
//! at the point `i` of the polynomials that the first `k` shards define.

use bytes::{Bytes, BytesMut};
use hamlet_gf256::interpolate;
use std::fmt;

/// A coder for one choice of `k` and `n`.
#[derive(Clone)]
pub struct Coder {
    k: u8,
    n: u8,
}

impl fmt::Debug for Coder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Coder({} of {})", self.k(), self.n())
    }
}

/// `k` and `n` for which there is no code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("there is no code for these parameters: 1 <= k < n <= 255 is needed")]
pub struct NoSuchCode;

impl Coder {
    /// The coder that decodes a segment from any `k` of `n` shards.
    pub fn new(k: u8, n: u8) -> Result<Coder, NoSuchCode> {
        (1..n)
            .contains(&k)
            .then_some(Coder { k, n })
            .ok_or(NoSuchCode)
    }

    /// Shards needed to decode a segment.
    pub fn k(&self) -> usize {
        self.k.into()
    }

    /// Shards made of a segment.
    pub fn n(&self) -> usize {
        self.n.into()
    }

    /// The length of each shard of a payload of `length` bytes, in bytes.
    pub fn shard_len(&self, length: usize) -> usize {
        length.div_ceil(self.k()).max(1)
    }

    /// All shards of a payload, the data shards first. They share one buffer.
    pub fn encode(&self, payload: &[u8]) -> Vec<Bytes> {
        let len = self.shard_len(payload.len());
        let mut buffer = BytesMut::zeroed(len * self.n());
        buffer[..payload.len()].copy_from_slice(payload);
        let (data, parity) = buffer.split_at_mut(len * self.k());
        let data: Vec<_> = (0..self.k).zip(data.chunks_exact(len)).collect();
        interpolate(&data, (self.k..self.n).zip(parity.chunks_exact_mut(len)));
        let buffer = buffer.freeze();
        (0..self.n())
            .map(|shard| buffer.slice(shard * len..(shard + 1) * len))
            .collect()
    }

    /// The data shards, decoded from any `k` shards of equal length; `None` with fewer. Present shards are shared, and
    /// decoded ones lie in one buffer of their own.
    pub fn decode(&self, shards: &[Option<Bytes>]) -> Option<Vec<Bytes>> {
        let k = self.k();
        if shards.len() != self.n() {
            return None;
        }
        if let Some(data) = shards[..k].iter().cloned().collect::<Option<Vec<Bytes>>>() {
            return Some(data);
        }
        let numbered = || (0..self.n).zip(shards);
        let there = numbered().filter_map(|(number, shard)| Some((number, &shard.as_ref()?[..])));
        let there: Vec<_> = there.take(k).collect();
        let len = self.common_len(&there)?;
        let missing = || numbered().take(k).filter(|(_, shard)| shard.is_none());
        let mut buffer = BytesMut::zeroed(missing().count() * len);
        let numbers = missing().map(|(number, _)| number);
        interpolate(&there, numbers.zip(buffer.chunks_exact_mut(len)));
        let mut decoded = buffer.freeze();
        let data = shards[..k].iter().map(|shard| match shard {
            Some(shard) => shard.clone(),
            None => decoded.split_to(len),
        });
        Some(data.collect())
    }

    /// The parity shards of these data shards. They share one buffer.
    pub fn parity(&self, data: &[Bytes]) -> Vec<Bytes> {
        let data: Vec<_> = (0..=u8::MAX).zip(data.iter().map(Bytes::as_ref)).collect();
        let Some(len) = self.common_len(&data) else {
            return Vec::new();
        };
        let mut buffer = BytesMut::zeroed(len * (self.n() - self.k()));
        interpolate(&data, (self.k..self.n).zip(buffer.chunks_exact_mut(len)));
        let buffer = buffer.freeze();
        (0..self.n() - self.k())
            .map(|shard| buffer.slice(shard * len..(shard + 1) * len))
            .collect()
    }

    /// The length of these shards, if they are `k`, of equal length, and not empty.
    fn common_len(&self, shards: &[(u8, &[u8])]) -> Option<usize> {
        let len = shards.first()?.1.len();
        let are_equal = shards.iter().all(|(_, shard)| shard.len() == len);
        (shards.len() == self.k() && len > 0 && are_equal).then_some(len)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn any_k_shards_decode_to_the_payload(
            payload in proptest::collection::vec(any::<u8>(), 1..5000),
            order in Just((0..12usize).collect::<Vec<_>>()).prop_shuffle(),
        ) {
            let coder = Coder::new(5, 12).unwrap();
            let all = coder.encode(&payload);
            let mut some = vec![None; 12];
            for &shard in &order[..5] {
                some[shard] = Some(all[shard].clone());
            }
            let data = coder.decode(&some).unwrap();
            prop_assert_eq!(&data, &all[..5]);
            prop_assert_eq!(coder.parity(&data), &all[5..]);
            some[order[0]] = None;
            prop_assert!(coder.decode(&some).is_none());
        }
    }

    /// Parity travels between peers of all releases and processors, so it must stay the same.
    #[test]
    fn parity_never_changes() {
        let golden = [
            (4, 8, 31_250, "015ec0aac88a3310"),
            (4, 9, 1, "25c93a1a8e07c1b2"),
            (5, 10, 4_711, "86cd6472b4c4cbe7"),
            (7, 14, 31_250, "e86a8e04ebd411c9"),
            (16, 32, 31_250, "2bd54a870d86eb86"),
            (21, 64, 65_536, "c8174e669ba6d00e"),
        ];
        for (k, n, length, parity) in golden {
            let mut payload = vec![0; length];
            blake3::Hasher::new().finalize_xof().fill(&mut payload);
            let coder = Coder::new(k, n).unwrap();
            let shards = coder.encode(&payload);
            let (data, made) = shards.split_at(k.into());
            let hash = blake3::hash(&made.concat()).to_hex();
            assert_eq!(&hash[..16], parity, "{k} of {n}");

            let mut last: Vec<_> = shards.iter().cloned().map(Some).collect();
            last[..made.len()].fill(None);
            assert_eq!(coder.decode(&last).unwrap(), data);
        }
    }

    #[test]
    fn shards_of_unequal_length_decode_to_nothing() {
        let coder = Coder::new(2, 4).unwrap();
        let shards = [
            None,
            Some(Bytes::from_static(b"ab")),
            Some(Bytes::from_static(b"abc")),
            None,
        ];
        assert_eq!(coder.decode(&shards), None);
        let empty = [None, Some(Bytes::new()), Some(Bytes::new()), None];
        assert_eq!(coder.decode(&empty), None);
        assert!(coder.parity(&[Bytes::new(), Bytes::new()]).is_empty());
        for (k, n) in [(0, 1), (2, 2), (3, 2)] {
            assert_eq!(Coder::new(k, n).err(), Some(NoSuchCode));
        }
    }
}
