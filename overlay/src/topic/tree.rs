//! A Merkle tree that only grows, shaped as in RFC 6962.

use crate::base::hash::{Domain, Hash};
use serde::{Deserialize, Serialize};

/// The right edge of a tree: the roots of its full subtrees, the largest first. That is enough to go on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edge {
    size: u64,
    peaks: Vec<Hash>,
}

/// A full subtree of `2^level` leaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Subtree {
    /// Its height.
    pub level: u32,
    /// The index of its last leaf.
    pub last: u64,
}

/// The fewest subtrees that cover the leaves `from..to`, from left to right.
pub fn cover(mut from: u64, to: u64) -> impl Iterator<Item = Subtree> {
    std::iter::from_fn(move || {
        let level = to
            .checked_sub(from)?
            .checked_ilog2()?
            .min(from.trailing_zeros());
        from += 1 << level;
        Some(Subtree {
            level,
            last: from - 1,
        })
    })
}

fn join(left: Hash, right: Hash) -> Hash {
    Domain::TopicNode.hash(&[&left.0, &right.0])
}

impl Edge {
    /// The number of leaves.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// The root; zeros without leaves.
    pub fn root(&self) -> Hash {
        let peaks = self.peaks.iter().rev().copied();
        peaks
            .reduce(|right, left| join(left, right))
            .unwrap_or_default()
    }

    /// The root of a subtree, if it lies on the edge.
    pub fn peak(&self, subtree: Subtree) -> Option<Hash> {
        let place = cover(0, self.size).position(|peak| peak == subtree)?;
        self.peaks.get(place).copied()
    }

    /// Adds a leaf. Returns the roots of the subtrees that end with it, by level.
    pub fn push(&mut self, leaf: Hash) -> Vec<Hash> {
        self.push_subtree(0, leaf)
    }

    /// The edge after the subtrees that [`cover`] the leaves up to `size`, given their roots.
    pub fn grown(mut self, size: u64, roots: &[Hash]) -> Option<Edge> {
        let mut roots = roots.iter();
        for subtree in cover(self.size, size) {
            self.push_subtree(subtree.level, *roots.next()?);
        }
        (self.size == size && roots.next().is_none()).then_some(self)
    }

    fn push_subtree(&mut self, level: u32, mut root: Hash) -> Vec<Hash> {
        let mut ended = vec![root];
        for _ in 0..(self.size >> level).trailing_ones() {
            root = join(self.peaks.pop().unwrap_or_default(), root);
            ended.push(root);
        }
        self.peaks.push(root);
        self.size += 1 << level;
        ended
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As section 2.1 of the RFC defines it.
    fn root(leaves: &[Hash]) -> Hash {
        if let [leaf] = leaves {
            return *leaf;
        }
        let (left, right) = leaves.split_at(leaves.len().next_power_of_two() / 2);
        join(root(left), root(right))
    }

    #[test]
    fn every_way_to_a_size_gives_the_root_of_the_definition() {
        let leaves: Vec<Hash> = (0..40).map(|number| Hash([number; 32])).collect();
        let (mut edge, mut ended) = (Edge::default(), Vec::new());
        for size in 1..=40 {
            ended.push(edge.push(leaves[size as usize - 1]));
            assert_eq!(edge.root(), root(&leaves[..size as usize]));
            let roots = |from, to| -> Vec<Hash> {
                cover(from, to)
                    .map(|tree| ended[tree.last as usize][tree.level as usize])
                    .collect()
            };
            for middle in 0..=size {
                let left = Edge::default().grown(middle, &roots(0, middle)).unwrap();
                assert_eq!(left.grown(size, &roots(middle, size)).as_ref(), Some(&edge));
            }
        }
    }
}
