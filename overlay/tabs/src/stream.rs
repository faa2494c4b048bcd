//! What identifies a stream, and its stripes.

use hamlet_overlay::base::{
    hash::Hash,
    identity::PeerId,
    set::{MAX_SLOTS, Set64, ShardSet},
};
use serde::{Deserialize, Serialize};

/// The most stripes. On a lossy path one data channel carries an eighth of a stream in time, but not all of it.
pub const MAX_STRIPES: u8 = 8;

/// The most stripes with that of parity.
pub(crate) const MAX_TREES: usize = MAX_STRIPES as usize + 1;

/// The part of a link that names network and source.
pub type Fingerprint = [u8; 16];

/// The number of one of the encodings in a stream.
pub type Quality = u16;

/// The quality without video.
pub const AUDIO: Quality = 1;

/// What a source gives its own tabs. The [rate](crate::control) of each moves within one domain, so pairs outlast a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Rendition {
    /// The stream, or that encoded anew at a rate that the supply fits.
    Top,
    /// The same for slow lines.
    Low,
}

impl Rendition {
    /// Its number among the qualities. No video has such a height.
    pub const fn quality(self) -> Quality {
        2 + self as Quality
    }

    /// The one with this number.
    pub fn of(quality: Option<Quality>) -> Option<Rendition> {
        [Rendition::Top, Rendition::Low]
            .into_iter()
            .find(|it| Some(it.quality()) == quality)
    }
}

/// A stream, as a node describes it to a tab.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stream {
    pub(crate) network: Hash,
    pub(crate) source: PeerId,
    /// A segment has `n` shards, of which the first `k` are its payload.
    pub(crate) k: u8,
    pub(crate) n: u8,
    quality: Option<Quality>,
}

impl Stream {
    /// The stream of this source, in a network with this erasure code.
    pub fn new(network: Hash, source: PeerId, k: u8, n: u8) -> Stream {
        Stream {
            network,
            source,
            k,
            n,
            quality: None,
        }
    }

    /// One quality of it, or the whole stream.
    pub fn in_quality(self, quality: Option<Quality>) -> Stream {
        Stream { quality, ..self }
    }

    pub(crate) fn rendition(&self) -> Option<Rendition> {
        Rendition::of(self.quality)
    }

    /// What stands for the network in its signatures. Each quality has a domain of its own, since two digests for one number
    /// in one domain are evidence against their source.
    pub fn domain(&self) -> Hash {
        self.quality.map_or(self.network, |quality| {
            let both = [&self.network.0[..], &quality.to_be_bytes()].concat();
            Hash(blake3::derive_key("hamlet v1 quality", &both))
        })
    }

    /// The hash of its network and its source.
    pub fn fingerprint(&self) -> Fingerprint {
        let both = [self.network.0, self.source.0].concat();
        let hash = blake3::derive_key("hamlet v1 stream fingerprint", &both);
        std::array::from_fn(|place| hash[place])
    }

    pub(crate) fn has_valid_code(&self) -> bool {
        0 < self.k && self.k < self.n && self.n <= MAX_SLOTS
    }

    /// The stripes of data. So many of any kind decode a segment.
    pub(crate) fn stripes(&self) -> u8 {
        self.k.min(MAX_STRIPES)
    }

    /// The stripes with that of parity, which is the last, if the code has the shards for it.
    pub(crate) fn trees(&self) -> u8 {
        self.stripes() + u8::from(used_shards(self.k, self.n) > self.k)
    }

    pub(crate) fn stripe_of(&self, shard: u8) -> u8 {
        match shard < self.k {
            true => shard % self.stripes(),
            false => self.stripes(),
        }
    }

    pub(crate) fn data_shards(&self) -> ShardSet {
        ShardSet::below(self.k)
    }

    pub(crate) fn shards_of(&self, stripe: u8) -> ShardSet {
        match stripe < self.stripes() {
            true => (stripe..self.k).step_by(self.stripes().into()).collect(),
            false => self.shards().without(self.data_shards()),
        }
    }

    pub(crate) fn shards_of_all(&self, stripes: Set64) -> ShardSet {
        let each = stripes.iter().map(|stripe| self.shards_of(stripe));
        each.fold(ShardSet::EMPTY, ShardSet::union)
    }

    /// The shards of all stripes.
    pub(crate) fn shards(&self) -> ShardSet {
        ShardSet::below(used_shards(self.k, self.n))
    }
}

/// How many of a code's shards are in stripes. That of parity is as large as the largest other one.
pub(crate) fn used_shards(k: u8, n: u8) -> u8 {
    let with_parity = k.saturating_add(k.div_ceil(MAX_STRIPES));
    if with_parity <= n { with_parity } else { k }
}
