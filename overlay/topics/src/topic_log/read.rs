//! Reading a topic: plain records, and excerpts with proofs for readers that trust no replica.

use super::{Row, TopicLog};
use crate::{
    batch::{Batch, Record},
    proof::{Certified, Checkpoint, Excerpt, placed},
    store::{Key, Read, StoreError, Stored},
};
use hamlet_overlay::{
    base::hash::Hash,
    topic::{
        Leaf, Offsets, ReplicaSet,
        tree::{Edge, cover},
    },
};
use std::ops::Range;

/// An excerpt ends with the batch that brings it to this size; a leaf counts as so many bytes.
pub(crate) const EXCERPT_BYTES: usize = 512 << 10;
const LEAF_BYTES: usize = 256;
/// It ends before a batch that brings it beyond this size, unless that is its first.
const EXCERPT_BYTES_MAX: usize = 768 << 10;

/// Records in a row.
#[derive(Clone, Debug, Default)]
pub struct Page {
    /// The records by offset. Of a table those may be missing that newer ones replaced.
    pub records: Vec<(u64, Record)>,
    /// The offset from which to go on.
    pub next: u64,
}

/// What an entry adds to the size of an excerpt.
pub(crate) fn weight(batch: Option<&Batch>) -> usize {
    LEAF_BYTES + batch.map_or(0, Batch::size)
}

impl TopicLog {
    /// The records from an offset on, or from the first that is retained: at most `count`, and little more than `bytes`.
    pub fn read(
        &self,
        store: &dyn Read,
        from: u64,
        count: usize,
        mut bytes: usize,
    ) -> Stored<Page> {
        let mut page = Page {
            records: Vec::new(),
            next: from.max(self.offsets.first),
        };
        for index in self.search(store, |leaf| leaf.next() > from)?..self.size() {
            if self.lacks(store, index)? {
                break;
            }
            let leaf = self.leaf(store, index)?;
            for (offset, record) in
                placed(&leaf, &self.batch(store, &leaf)?).filter(|(offset, _)| *offset >= from)
            {
                if bytes == 0 || page.records.len() >= count {
                    return Ok(Page {
                        next: offset,
                        ..page
                    });
                }
                bytes = bytes.saturating_sub(record.size());
                page.records.push((offset, record));
            }
            page.next = leaf.next();
        }
        Ok(page)
    }

    /// The leaf that holds an offset.
    pub fn leaf_at(&self, store: &dyn Read, offset: u64) -> Stored<Option<Leaf>> {
        let is_here = (self.offsets.first..self.offsets.next).contains(&offset);
        is_here
            .then(|| self.leaf(store, self.search(store, |leaf| leaf.next() > offset)?))
            .transpose()
    }

    /// The offset of the first record that was appended at this time or later, by the cluster's clock.
    pub fn offset_at(&self, store: &dyn Read, unix_ms: u64) -> Stored<u64> {
        match self.search(store, |leaf| leaf.unix_ms >= unix_ms)? {
            index if index < self.size() => Ok(self.leaf(store, index)?.first),
            _ => Ok(self.offsets.next),
        }
    }

    /// The first part of a receipt for these offsets, if the first of them is retained and certified.
    pub fn prove(
        &self,
        store: &dyn Read,
        offsets: Offsets,
    ) -> Stored<Option<(Certified, Excerpt)>> {
        let (Some(certified), Some(first)) = (&self.certified, self.leaf_at(store, offsets.first)?)
        else {
            return Ok(None);
        };
        let end = self.search(store, |leaf| leaf.first >= offsets.next)?;
        let excerpt = self.excerpt(store, first.index..end, certified.checkpoint.size)?;
        Ok(excerpt.map(|excerpt| (certified.clone(), excerpt)))
    }

    /// The first of these leaves that are here, in the tree of this size.
    pub(crate) fn excerpt(
        &self,
        store: &dyn Read,
        leaves: Range<u64>,
        size: u64,
    ) -> Stored<Option<Excerpt>> {
        let leaves = leaves.start.max(self.base.size())..leaves.end.min(size);
        if leaves.is_empty() || size > self.size() {
            return Ok(None);
        }
        let (mut entries, mut bytes, mut index) = (Vec::new(), 0, leaves.start);
        while index < leaves.end && bytes < EXCERPT_BYTES {
            let leaf = self.leaf(store, index)?;
            let batch = (index >= self.retained)
                .then(|| self.batch(store, &leaf))
                .transpose()?;
            bytes += weight(batch.as_ref());
            if bytes > EXCERPT_BYTES_MAX && !entries.is_empty() {
                break;
            }
            entries.push((leaf, batch));
            index += 1;
        }
        Ok(Some(Excerpt {
            before: self.roots(store, 0, leaves.start)?,
            entries,
            after: self.roots(store, index, size)?,
        }))
    }

    /// The tree at a size, if its last leaf is here.
    pub(crate) fn checkpoint(
        &self,
        store: &dyn Read,
        replicas: &ReplicaSet,
        size: u64,
    ) -> Stored<Option<Checkpoint>> {
        if size <= self.base.size() || size > self.size() {
            return Ok(None);
        }
        let edge = Edge::default().grown(size, &self.roots(store, 0, size)?);
        Ok(Some(Checkpoint {
            cluster: replicas.cluster,
            epoch: replicas.epoch,
            topic: self.id,
            name: self.name.clone(),
            table: self.policy.table,
            size,
            next: self.leaf(store, size - 1)?.next(),
            root: edge.ok_or(StoreError::Damaged)?.root(),
        }))
    }

    /// The batch of a leaf. Disks rot, so it is checked.
    pub fn batch(&self, store: &dyn Read, leaf: &Leaf) -> Stored<Batch> {
        let batch = Key::Batch(leaf.place).get::<Batch>(store)?;
        batch
            .filter(|batch| batch.is(&leaf.batch, self.policy.table))
            .ok_or(StoreError::Damaged)
    }

    /// The roots of the subtrees that cover these leaves.
    fn roots(&self, store: &dyn Read, from: u64, to: u64) -> Stored<Vec<Hash>> {
        let roots = cover(from, to).map(|subtree| {
            let root = match Key::Leaf(self.id, subtree.last).get::<Row>(store)? {
                Some((_, ended)) => ended.get(subtree.level as usize).copied(),
                None => self.base.peak(subtree),
            };
            root.ok_or(StoreError::Damaged)
        });
        roots.collect()
    }

    /// The index of the first retained leaf from which on something is so.
    fn search(&self, store: &dyn Read, is_so: impl Fn(&Leaf) -> bool) -> Stored<u64> {
        let (mut low, mut high) = (self.retained, self.size());
        while low < high {
            let middle = low.midpoint(high);
            match is_so(&self.leaf(store, middle)?) {
                true => high = middle,
                false => low = middle + 1,
            }
        }
        Ok(low)
    }
}
