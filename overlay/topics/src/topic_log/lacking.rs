//! Leaves whose batches have to be fetched: those of a table that came without values that are still needed, and those that
//! are damaged.

use super::TopicLog;
use crate::{
    batch::Batch,
    store::{Key, Read, Store, StoreError, Stored, value},
};
use hamlet_overlay::topic::Leaf;

impl TopicLog {
    /// Whether all records that are needed are here. Some may be missing while a member catches up with a table or repairs
    /// damage.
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

    /// Notes that a leaf lacks nothing.
    pub(super) fn satisfy(&mut self, store: &mut dyn Store, index: u64) -> Stored {
        if self.lacks(store, index)? {
            self.lacking -= 1;
            Key::Lacking(self.id, index).delete(store)?;
        }
        Ok(())
    }

    pub(super) fn lack(&mut self, store: &mut dyn Store, index: u64) -> Stored {
        if !self.lacks(store, index)? {
            self.lacking += 1;
            Key::Lacking(self.id, index).put(store, &index)?;
        }
        Ok(())
    }

    /// Checks the batch of a retained leaf. Returns the leaf if its batch is found to be damaged now.
    pub(crate) fn check(&mut self, store: &mut dyn Store, index: u64) -> Stored<Option<Leaf>> {
        let leaf = self.leaf(store, index)?;
        match self.batch(store, &leaf) {
            Err(StoreError::Damaged) if !self.lacks(store, index)? => {
                self.lack(store, index)?;
                self.save(store).map(|()| Some(leaf))
            }
            Ok(_) | Err(StoreError::Damaged) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Takes the batch of a leaf, if it is lacking. In a table it need not have the values that are replaced.
    pub(crate) fn fill(&mut self, store: &mut dyn Store, leaf: &Leaf, batch: &Batch) -> Stored {
        let kept = match self.lacks(store, leaf.index)? {
            true if self.policy.table => self.needed(store, leaf, batch)?,
            true => Some(batch.clone()),
            false => None,
        };
        if let Some(kept) = kept {
            self.satisfy(store, leaf.index)?;
            Key::Batch(leaf.place).put(store, &kept)?;
            self.save(store)?;
        }
        Ok(())
    }
}
