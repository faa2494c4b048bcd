//! A topic as a table: an index from each key to its newest record. A batch's values are dropped once all of them are
//! superseded; before that, fully superseded chunks are dropped.

use super::{TopicLog, usage::Usage};
use crate::{
    batch::{Batch, Record},
    proof::placed,
    store::{Key, Read, Store, StoreError, Stored, value},
};
use hamlet_overlay::topic::Leaf;
use std::collections::{BTreeMap, BTreeSet};

const UNINDEX_AT_ONCE: usize = 4_096;

/// Where a record is: the index of its leaf, and its offset.
type Position = (u64, u64);
/// Records with their offsets, and the key that follows them.
type KeyPage = (Vec<(u64, Record)>, Option<Vec<u8>>);

impl TopicLog {
    /// The newest record of a key, with its offset.
    pub fn get(&self, store: &dyn Read, key: &[u8]) -> Stored<Option<(u64, Record)>> {
        Ok(self
            .range(store, key, Some(&[key, &[0]].concat()), 1)?
            .pop())
    }

    /// The newest records of the first keys in `from..to`, in key order, including tombstones.
    pub fn range(
        &self,
        store: &dyn Read,
        from: &[u8],
        to: Option<&[u8]>,
        count: usize,
    ) -> Stored<Vec<(u64, Record)>> {
        Ok(self.range_within(store, from, to, count, usize::MAX)?.0)
    }

    /// The same, but no more than fit into `bytes`, and at least one. Also returns the next key, if there is one.
    pub fn range_within(
        &self,
        store: &dyn Read,
        from: &[u8],
        to: Option<&[u8]>,
        count: usize,
        bytes: usize,
    ) -> Stored<KeyPage> {
        let to = to.map_or(Key::Newest(self.id + 1, &[]), |to| {
            Key::Newest(self.id, to.max(from))
        });
        let from = Key::Newest(self.id, from).bytes();
        let rows = store.scan(&from, &to.bytes(), count.saturating_add(1))?;
        // Records go by the rank of their keys. Those from rank `end` on are left out.
        let mut end = rows.len().min(count);
        let (mut leaves, mut ranks) = (Vec::new(), BTreeMap::new());
        for (rank, (_, row)) in rows[..end].iter().enumerate() {
            let (index, offset): Position = value(row)?;
            leaves.push(index);
            ranks.insert(offset, rank);
        }
        let (mut read, mut records, mut size) = (BTreeSet::new(), BTreeMap::new(), 0);
        for (rank, index) in leaves.into_iter().enumerate() {
            if rank >= end || !read.insert(index) {
                continue;
            }
            let leaf = self.leaf(store, index)?;
            for (offset, record) in placed(&leaf, &self.batch(store, &leaf)?) {
                if let Some(&rank) = ranks.get(&offset).filter(|rank| **rank < end) {
                    size += record.size();
                    records.insert(rank, (offset, record));
                }
            }
            while size > bytes
                && let Some(last) = records.last_entry().filter(|last| *last.key() > 0)
            {
                end = *last.key();
                size -= last.remove().1.size();
            }
        }
        let prefix = Key::Newest(self.id, &[]).bytes().len();
        let next = rows.get(end).map(|(key, _)| key[prefix..].to_vec());
        Ok((records.into_values().collect(), next))
    }

    /// Enters the keys of a new leaf. Records without a key are never replaced.
    pub(super) fn index(&mut self, store: &mut dyn Store, leaf: &Leaf) -> Stored {
        let batch = self.batch(store, leaf)?;
        if !batch.is_whole() {
            self.lack(store, leaf.index)?;
        }
        Key::Live(self.id, leaf.index).put(store, &leaf.batch.count)?;
        if let Some(usage) = Usage::of(leaf.first, &batch) {
            Key::Usage(self.id, leaf.index).put(store, &usage)?;
        }
        let mut replaced = BTreeMap::<u64, Vec<u64>>::new();
        for (offset, key) in (leaf.first..).zip(batch.keys().ok_or(StoreError::Damaged)?) {
            let Some(key) = key.as_deref().map(|key| Key::Newest(self.id, key)) else {
                continue;
            };
            if let Some((index, offset)) = key.get::<Position>(store)? {
                replaced.entry(index).or_default().push(offset);
            }
            key.put(store, &(leaf.index, offset))?;
        }
        replaced
            .into_iter()
            .try_for_each(|(index, offsets)| self.replace(store, index, &offsets))
    }

    /// Notes that records of a leaf are replaced, and drops their values if that is worth it.
    fn replace(&mut self, store: &mut dyn Store, index: u64, offsets: &[u64]) -> Stored {
        let (live, used) = (Key::Live(self.id, index), Key::Usage(self.id, index));
        let left = live
            .need::<u32>(store)?
            .saturating_sub(offsets.len() as u32);
        if left == 0 {
            live.delete(store)?;
            used.delete(store)?;
            self.satisfy(store, index)?;
            return self.rewrite(store, index, Batch::hollow);
        }
        live.put(store, &left)?;
        let Some(mut usage) = used.get::<Usage>(store)? else {
            return Ok(());
        };
        let lacked = usage.lacks();
        offsets.iter().for_each(|offset| usage.replace(*offset));
        if lacked && !usage.lacks() {
            self.satisfy(store, index)?;
        }
        if usage.is_wasteful() {
            self.rewrite(store, index, |batch| usage.thin(batch))?;
        }
        used.put(store, &usage)
    }

    fn rewrite(
        &mut self,
        store: &mut dyn Store,
        index: u64,
        change: impl FnOnce(&Batch) -> Batch,
    ) -> Stored {
        let leaf = self.leaf(store, index)?;
        match self.batch(store, &leaf) {
            Ok(batch) => Key::Batch(leaf.place).put(store, &change(&batch)),
            Err(StoreError::Damaged) => self.lack(store, index),
            Err(error) => Err(error),
        }
    }

    /// What has to be kept of a leaf's batch that was fetched again; `None` if it lacks values that are needed.
    pub(super) fn needed(
        &self,
        store: &mut dyn Store,
        leaf: &Leaf,
        batch: &Batch,
    ) -> Stored<Option<Batch>> {
        if Key::Live(self.id, leaf.index).get::<u32>(store)?.is_none() {
            return Ok(Some(batch.hollow()));
        }
        let Some(mut usage) = Usage::of(leaf.first, batch) else {
            return Ok(batch.is_whole().then(|| batch.clone()));
        };
        for (offset, key) in (leaf.first..).zip(batch.keys().ok_or(StoreError::Damaged)?) {
            if let Some(key) = key
                && Key::Newest(self.id, &key).get(store)? != Some((leaf.index, offset))
            {
                usage.replace(offset);
            }
        }
        if usage.lacks() {
            return Ok(None);
        }
        let kept = usage.thin(batch);
        Key::Usage(self.id, leaf.index).put(store, &usage)?;
        Ok(Some(kept))
    }

    /// Removes the index of all keys.
    pub(super) fn unindex(&self, store: &mut dyn Store) -> Stored {
        let [from, to] = [self.id, self.id + 1].map(|id| Key::Newest(id, &[]).bytes());
        loop {
            let rows = store.scan(&from, &to, UNINDEX_AT_ONCE)?;
            if rows.is_empty() {
                return Ok(());
            }
            rows.iter().try_for_each(|(key, _)| store.delete(key))?;
        }
    }
}
