//! Shard rotation: in segment `s` slot `t` carries shard `(t + rotation(stream, s)) mod n`, so that no tree always has the same shard.

pub use crate::network::view::rotation;

use crate::base::set::{ShardSet, SlotSet};

/// The deal of one segment's shards to slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rotation {
    /// How far shards are rotated over slots.
    pub by: u8,
    /// Slots, and shards.
    pub n: u8,
}

impl Rotation {
    /// The slot that carries `shard`.
    pub fn slot(self, shard: u8) -> u8 {
        (shard + self.n - self.by) % self.n
    }

    /// The shard that `slot` carries.
    pub fn shard(self, slot: u8) -> u8 {
        (slot + self.by) % self.n
    }

    /// The shards that these slots carry.
    pub fn shards(self, slots: SlotSet) -> ShardSet {
        slots.rotate(self.by, self.n)
    }
}
