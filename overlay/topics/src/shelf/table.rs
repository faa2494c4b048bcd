//! A topic as a table: an index from each key to its newest record. A batch loses its values once all are replaced.

use super::Shelf;
use crate::{
    batch::{Batch, Record},
    proof::placed,
    store::{Key, Read, Store, StoreError, Stored, value},
};
use hamlet_overlay::topic::Leaf;
use std::collections::BTreeMap;

/// Where a record is: the index of its leaf, and its offset.
type Position = (u64, u64);

impl Shelf {
    /// The newest record of a key, with its offset.
    pub fn get(&self, store: &dyn Read, key: &[u8]) -> Stored<Option<(u64, Record)>> {
        Ok(self
            .range(store, key, Some(&[key, &[0]].concat()), 1)?
            .pop())
    }

    /// The newest records of the first keys in `from..to`, in the order of their keys; those that delete theirs too.
    pub fn range(
        &self,
        store: &dyn Read,
        from: &[u8],
        to: Option<&[u8]>,
        count: usize,
    ) -> Stored<Vec<(u64, Record)>> {
        let to = to.map_or(Key::Newest(self.id + 1, &[]), |to| {
            Key::Newest(self.id, to.max(from))
        });
        let mut by_leaf = BTreeMap::<u64, Vec<u64>>::new();
        for (_, row) in store.scan(&Key::Newest(self.id, from).bytes(), &to.bytes(), count)? {
            let (index, offset): Position = value(&row)?;
            by_leaf.entry(index).or_default().push(offset);
        }
        let mut records = Vec::new();
        for (index, mut offsets) in by_leaf {
            offsets.sort_unstable();
            let leaf = self.leaf(store, index)?;
            records.extend(
                placed(&leaf, &self.batch(store, &leaf)?)
                    .filter(|(offset, _)| offsets.binary_search(offset).is_ok()),
            );
        }
        records.sort_by(|(_, one), (_, other)| one.key.cmp(&other.key));
        Ok(records)
    }

    /// Whether the newest value of every key is here. While a member catches up, some may not be.
    pub fn is_whole(&self) -> bool {
        self.lacking == 0
    }

    /// The first leaves that lack values which are still needed.
    pub(crate) fn lacking(&self, store: &dyn Read, count: usize) -> Stored<Vec<Leaf>> {
        if self.is_whole() {
            return Ok(Vec::new());
        }
        let [from, to] = [0, u64::MAX].map(|index| Key::Lacking(self.id, index).bytes());
        store
            .scan(&from, &to, count)?
            .iter()
            .map(|(_, index)| self.leaf(store, value(index)?))
            .collect()
    }

    pub(super) fn lacks(&self, store: &dyn Read, index: u64) -> Stored<bool> {
        Ok(!self.is_whole() && Key::Lacking(self.id, index).get::<u64>(store)?.is_some())
    }

    /// Notes that a leaf lacks nothing. Returns whether it did.
    fn satisfy(&mut self, store: &mut dyn Store, index: u64) -> Stored<bool> {
        let lacked = self.lacks(store, index)?;
        if lacked {
            self.lacking -= 1;
            Key::Lacking(self.id, index).delete(store)?;
        }
        Ok(lacked)
    }

    /// Enters the keys of a new leaf. Records without a key are never replaced.
    pub(super) fn index(&mut self, store: &mut dyn Store, leaf: &Leaf) -> Stored {
        let batch = self.batch(store, leaf)?;
        if batch.is_hollow() {
            self.lacking += 1;
            Key::Lacking(self.id, leaf.index).put(store, &leaf.index)?;
        }
        Key::Live(self.id, leaf.index).put(store, &leaf.batch.count)?;
        let mut replaced = BTreeMap::<u64, u32>::new();
        for (offset, key) in (leaf.first..).zip(batch.keys().ok_or(StoreError::Damaged)?) {
            let Some(key) = key.as_deref().map(|key| Key::Newest(self.id, key)) else {
                continue;
            };
            if let Some((index, _)) = key.get::<Position>(store)? {
                *replaced.entry(index).or_default() += 1;
            }
            key.put(store, &(leaf.index, offset))?;
        }
        for (index, count) in replaced {
            let live = Key::Live(self.id, index);
            match live.need::<u32>(store)?.saturating_sub(count) {
                0 => {
                    let old = self.leaf(store, index)?;
                    let hollow = self.batch(store, &old)?.hollow();
                    Key::Batch(old.place).put(store, &hollow)?;
                    live.delete(store)?;
                    self.satisfy(store, index)?;
                }
                left => live.put(store, &left)?,
            }
        }
        Ok(())
    }

    /// Takes the values of a leaf, if they are lacking.
    pub(crate) fn fill(&mut self, store: &mut dyn Store, leaf: &Leaf, batch: &Batch) -> Stored {
        if !batch.is_hollow() && self.satisfy(store, leaf.index)? {
            Key::Batch(leaf.place).put(store, batch)?;
            self.save(store)?;
        }
        Ok(())
    }

    pub(super) fn unindex(&self, store: &mut dyn Store, leaf: &Leaf) -> Stored {
        for key in self
            .batch(store, leaf)?
            .keys()
            .into_iter()
            .flatten()
            .flatten()
        {
            Key::Newest(self.id, &key).delete(store)?;
        }
        Key::Lacking(self.id, leaf.index).delete(store)?;
        Key::Live(self.id, leaf.index).delete(store)
    }
}
