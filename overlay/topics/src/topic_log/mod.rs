//! One topic in a store: its sequence of leaves, and their batches.

mod lacking;
mod read;
mod table;
mod usage;

pub use read::Page;
pub(crate) use read::{EXCERPT_BYTES, weight};

use crate::{
    proof::Certified,
    store::{Key, Read, Store, Stored, check_format},
};
use hamlet_overlay::{
    base::hash::Hash,
    topic::{Leaf, Offsets, Policy, Topic, tree::Edge},
};
use serde::{Deserialize, Serialize};

/// How many leaves expire in one step at most, so that others get their turn.
const EXPIRE_AT_ONCE: usize = 512;

/// A member's copy of a topic. Readers need nothing else, so reads continue while the cluster is stalled.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicLog {
    /// The topic's id.
    pub id: u64,
    /// Its name.
    pub name: String,
    /// Its policy.
    pub policy: Policy,
    /// The records that are here.
    pub offsets: Offsets,
    /// Their size before compression.
    pub bytes: u64,
    /// Whether nothing follows them.
    pub closed: bool,
    /// The newest root that a quorum signed.
    pub certified: Option<Certified>,
    /// The tree before the first leaf that is here. The last one that expired stays, without its batch: it shows
    /// newcomers that they need nothing before it.
    base: Edge,
    /// The index of the first leaf that has not expired.
    retained: u64,
    edge: Edge,
    /// How many leaves lack a batch that is still needed.
    lacking: u64,
}

/// A leaf, and the roots of the subtrees that end with it.
type Row = (Leaf, Vec<Hash>);

impl TopicLog {
    /// All in a store.
    pub fn all(store: &dyn Read) -> Stored<Vec<TopicLog>> {
        check_format(store)?;
        Key::TopicLog(0).all(store)
    }

    pub(crate) fn new(name: &str, topic: &Topic) -> TopicLog {
        let first = topic
            .policy
            .continues
            .map_or(0, |earlier| earlier.copied.first);
        TopicLog {
            id: topic.id,
            name: name.to_owned(),
            policy: topic.policy.clone(),
            offsets: Offsets { first, next: first },
            ..TopicLog::default()
        }
    }

    /// The number of leaves, expired ones included.
    pub(crate) fn size(&self) -> u64 {
        self.edge.size()
    }

    /// The index of the first leaf that has not expired.
    pub(crate) fn retained(&self) -> u64 {
        self.retained
    }

    pub(crate) fn save(&self, store: &mut dyn Store) -> Stored {
        Key::TopicLog(self.id).put(store, self)
    }

    pub(crate) fn leaf(&self, store: &dyn Read, index: u64) -> Stored<Leaf> {
        Ok(Key::Leaf(self.id, index).need::<Row>(store)?.0)
    }

    /// The leaf that expires next.
    pub(crate) fn oldest(&self, store: &dyn Read) -> Stored<Option<Leaf>> {
        let forgets = self.policy.keep_ms.or(self.policy.keep_bytes).is_some();
        (forgets && self.retained < self.size())
            .then(|| self.leaf(store, self.retained))
            .transpose()
    }

    /// Adds the next leaf, whose batch is in the store.
    pub(crate) fn push(&mut self, store: &mut dyn Store, leaf: &Leaf) -> Stored {
        Key::Leaf(self.id, self.size()).put(store, &(leaf, self.edge.push(leaf.hash())))?;
        self.offsets.next = leaf.next();
        self.bytes += u64::from(leaf.batch.bytes);
        if self.policy.table {
            self.index(store, leaf)?;
        }
        self.save(store)
    }

    /// Drops batches that need not be kept any more.
    pub(crate) fn expire(&mut self, store: &mut dyn Store, topic: &Topic, unix_ms: u64) -> Stored {
        for _ in 0..EXPIRE_AT_ONCE {
            let Some(leaf) = self
                .oldest(store)?
                .filter(|leaf| topic.has_expired(leaf, unix_ms))
            else {
                break;
            };
            for index in self.base.size()..leaf.index {
                self.base.push(self.leaf(store, index)?.hash());
                Key::Leaf(self.id, index).delete(store)?;
            }
            Key::Batch(leaf.place).delete(store)?;
            self.satisfy(store, leaf.index)?;
            self.retained += 1;
            self.offsets.first = leaf.next();
            self.bytes -= u64::from(leaf.batch.bytes);
            self.save(store)?;
        }
        Ok(())
    }

    /// Goes on after a leaf that has expired, given the tree before it.
    pub(crate) fn leap(&mut self, store: &mut dyn Store, before: Edge, expired: &Leaf) -> Stored {
        self.remove(store)?;
        (self.base, self.edge, self.lacking) = (before.clone(), before, 0);
        self.push(store, expired)?;
        (self.retained, self.offsets.first, self.bytes) = (self.size(), expired.next(), 0);
        self.save(store)
    }

    /// Takes everything of it out of the store.
    pub(crate) fn remove(&self, store: &mut dyn Store) -> Stored {
        for index in self.base.size()..self.size() {
            let leaf = self.leaf(store, index)?;
            Key::Lacking(self.id, index).delete(store)?;
            Key::Live(self.id, index).delete(store)?;
            Key::Usage(self.id, index).delete(store)?;
            Key::Batch(leaf.place).delete(store)?;
            Key::Leaf(self.id, index).delete(store)?;
        }
        self.unindex(store)?;
        Key::TopicLog(self.id).delete(store)
    }
}
