//! The ordered key-value store that a driver provides. Everything that a replica writes before its outputs are taken must
//! reach the disk atomically before any of them is carried out.

use hamlet_consensus::wire::{decode, encode};
use hamlet_overlay::base::hash::Hash;
use serde::{Serialize, de::DeserializeOwned};
use std::collections::BTreeMap;

/// The number of the layout in [`Key`], and the number once the store may hold batches that need protocol version 3. A program that
/// cannot read those refuses the store.
const FORMAT: u32 = 1;
pub(crate) const FORMAT_OF_PROTOCOL_3: u32 = 3;

/// Why a store cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// The disk fails.
    #[error("{0}")]
    Disk(String),
    /// It does not hold what was written.
    #[error(
        "the store of topics is damaged; stop the node and move the file away, and the records are fetched again"
    )]
    Damaged,
    /// A newer program wrote it.
    #[error(
        "the store of topics has format {0}, which this program does not know; install a newer Hamlet"
    )]
    Format(u32),
}

/// The result of anything that uses a store.
pub type Stored<T = ()> = Result<T, StoreError>;
/// Keys with their values.
pub type Rows = Vec<(Vec<u8>, Vec<u8>)>;

/// A store that can be read.
pub trait Read {
    /// The value of a key.
    fn get(&self, key: &[u8]) -> Stored<Option<Vec<u8>>>;
    /// The first rows with keys in `from..to`, where `from <= to`.
    fn scan(&self, from: &[u8], to: &[u8], limit: usize) -> Stored<Rows>;
}

/// A store.
pub trait Store: Read {
    /// Sets the value of a key.
    fn put(&mut self, key: &[u8], value: &[u8]) -> Stored;
    /// Forgets a key.
    fn delete(&mut self, key: &[u8]) -> Stored;
}

/// A store in memory, for simulations.
pub type Memory = BTreeMap<Vec<u8>, Vec<u8>>;

impl Read for Memory {
    fn get(&self, key: &[u8]) -> Stored<Option<Vec<u8>>> {
        Ok(BTreeMap::get(self, key).cloned())
    }

    fn scan(&self, from: &[u8], to: &[u8], limit: usize) -> Stored<Rows> {
        let rows = self.range(from.to_vec()..to.to_vec()).take(limit);
        Ok(rows
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect())
    }
}

impl Store for Memory {
    fn put(&mut self, key: &[u8], value: &[u8]) -> Stored {
        self.insert(key.to_vec(), value.to_vec());
        Ok(())
    }

    fn delete(&mut self, key: &[u8]) -> Stored {
        self.remove(key);
        Ok(())
    }
}

/// What is stored. Topics go by their ids.
#[derive(Clone, Copy)]
pub(crate) enum Key<'a> {
    Format,
    /// The newest sequence number of the ledger that was followed.
    Sequence,
    TopicLog(u64),
    /// A leaf by its index, with the subtrees that end there.
    Leaf(u64, u64),
    /// How many records of a table's leaf are the newest of their keys.
    Live(u64, u64),
    /// Where the newest record of a table's key is.
    Newest(u64, &'a [u8]),
    /// Marks a batch that no leaf has claimed yet.
    Staged(Hash),
    Batch(Hash),
    /// Marks a leaf whose batch has to be fetched.
    Lacking(u64, u64),
    /// Which chunks of a table's leaf are needed, and which are here.
    Usage(u64, u64),
}

impl Key<'_> {
    pub fn bytes(self) -> Vec<u8> {
        let of =
            |kind: u8, topic: u64, rest: &[u8]| [&[kind][..], &topic.to_be_bytes(), rest].concat();
        match self {
            Key::Format => vec![0],
            Key::Sequence => vec![1],
            Key::TopicLog(topic) => of(2, topic, &[]),
            Key::Leaf(topic, index) => of(3, topic, &index.to_be_bytes()),
            Key::Live(topic, index) => of(4, topic, &index.to_be_bytes()),
            Key::Newest(topic, key) => of(5, topic, key),
            Key::Lacking(topic, index) => of(8, topic, &index.to_be_bytes()),
            Key::Usage(topic, index) => of(9, topic, &index.to_be_bytes()),
            Key::Staged(place) => [&[6][..], &place.0].concat(),
            Key::Batch(place) => [&[7][..], &place.0].concat(),
        }
    }

    pub fn get<T: DeserializeOwned>(self, store: &dyn Read) -> Stored<Option<T>> {
        store
            .get(&self.bytes())?
            .map(|bytes| value(&bytes))
            .transpose()
    }

    /// The value of a key that has to be there.
    pub fn need<T: DeserializeOwned>(self, store: &dyn Read) -> Stored<T> {
        self.get(store)?.ok_or(StoreError::Damaged)
    }

    /// The values of all keys of this kind.
    pub fn all<T: DeserializeOwned>(self, store: &dyn Read) -> Stored<Vec<T>> {
        let kind = self.bytes()[0];
        let rows = store.scan(&[kind], &[kind + 1], usize::MAX)?;
        rows.iter().map(|(_, bytes)| value(bytes)).collect()
    }

    pub fn put(self, store: &mut dyn Store, value: &impl Serialize) -> Stored {
        store.put(&self.bytes(), &encode(value))
    }

    pub fn delete(self, store: &mut dyn Store) -> Stored {
        store.delete(&self.bytes())
    }
}

pub(crate) fn value<T: DeserializeOwned>(bytes: &[u8]) -> Stored<T> {
    decode(bytes).map_err(|_| StoreError::Damaged)
}

/// Refuses a store of another format. Returns its format.
pub(crate) fn check_format(store: &dyn Read) -> Stored<u32> {
    match Key::Format.get(store)? {
        None => Ok(FORMAT),
        Some(known @ (FORMAT | FORMAT_OF_PROTOCOL_3)) => Ok(known),
        Some(other) => Err(StoreError::Format(other)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topic_log::TopicLog;

    #[test]
    fn an_unknown_format_is_refused() {
        let store = Memory::from([(vec![0], vec![2])]);
        assert_eq!(TopicLog::all(&store), Err(StoreError::Format(2)));
    }
}
