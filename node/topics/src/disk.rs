//! The store of topics in a database file.

use hamlet_peer::storage::data::database::{self, Unusable};
use hamlet_topics::store::{Read, Rows, Store, StoreError, Stored};
use redb::{
    CompactionError, CompactionMode, Database, ReadOnlyTable, ReadableDatabase, ReadableTable,
    Table, TableDefinition,
};
use std::{
    path::Path,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

type Raw = &'static [u8];
const ROWS: TableDefinition<Raw, Raw> = TableDefinition::new("topics");

/// The file.
pub struct Disk {
    database: Database,
    /// About how many bytes were freed in it and not used again.
    garbage: AtomicU64,
}

/// Its content: as of one moment, or while it is changed.
pub struct Content<T = ReadOnlyTable<Raw, Raw>> {
    table: T,
    is_changed: bool,
    /// The bytes of values that were deleted, less those that were added.
    freed: i64,
}

fn unusable(error: Unusable) -> StoreError {
    match error {
        Unusable::Damaged(_) => StoreError::Damaged,
        Unusable::InUse => StoreError::Disk("the file is in use".to_owned()),
        Unusable::Disk(why) => StoreError::Disk(format!(
            "the disk is full or failing ({why}); topics go on once there is room"
        )),
        Unusable::Refused(why) => StoreError::Disk(why),
    }
}

fn failed(error: impl Into<redb::Error>) -> StoreError {
    unusable(error.into().into())
}

impl Disk {
    /// Opens the file, or makes it.
    pub fn open(path: &Path) -> Stored<Disk> {
        let database = database::open(path).map_err(unusable)?;
        Ok(Disk {
            database,
            garbage: AtomicU64::new(0),
        })
    }

    /// Its content now.
    pub fn read(&self) -> Stored<Content> {
        let table = self
            .database
            .begin_read()
            .map_err(failed)?
            .open_table(ROWS)
            .map_err(failed)?;
        Ok(Content {
            table,
            is_changed: false,
            freed: 0,
        })
    }

    /// Lets something change the content, and puts that on the disk. Also returns whether it did change it.
    pub(super) fn change<T>(
        &self,
        with: impl FnOnce(&mut dyn Store) -> Stored<T>,
    ) -> Stored<(T, bool)> {
        let mut write = self.database.begin_write().map_err(failed)?;
        write.set_two_phase_commit(true);
        let (result, is_changed) = {
            let mut content = Content {
                table: write.open_table(ROWS).map_err(failed)?,
                is_changed: false,
                freed: 0,
            };
            let result = with(&mut content)?;
            self.garbage
                .store(self.garbage().saturating_add_signed(content.freed), Relaxed);
            (result, content.is_changed)
        };
        if is_changed {
            write.commit().map_err(failed)?;
        }
        Ok((result, is_changed))
    }

    /// About how many bytes [`Disk::compact`] would give back, by the changes since it was opened.
    pub(super) fn garbage(&self) -> u64 {
        self.garbage.load(Relaxed)
    }

    /// Gives unused space back to the file system. Returns `false` if somebody still reads.
    pub(super) fn compact(&mut self) -> Stored<bool> {
        match self.database.compact(CompactionMode::Balanced) {
            Err(CompactionError::TransactionInProgress) => return Ok(false),
            compacted => compacted.map_err(failed)?,
        };
        self.garbage.store(0, Relaxed);
        Ok(true)
    }
}

impl<T: ReadableTable<Raw, Raw>> Read for Content<T> {
    fn get(&self, key: &[u8]) -> Stored<Option<Vec<u8>>> {
        Ok(self
            .table
            .get(key)
            .map_err(failed)?
            .map(|value| value.value().to_vec()))
    }

    fn scan(&self, from: &[u8], to: &[u8], limit: usize) -> Stored<Rows> {
        let rows = self.table.range(from..to).map_err(failed)?.take(limit);
        rows.map(|row| {
            row.map(|(key, value)| (key.value().to_vec(), value.value().to_vec()))
                .map_err(failed)
        })
        .collect()
    }
}

impl Store for Content<Table<'_, Raw, Raw>> {
    fn put(&mut self, key: &[u8], value: &[u8]) -> Stored {
        self.is_changed = true;
        let old = self.table.insert(key, value).map_err(failed)?;
        self.freed += old.map_or(0, |old| old.value().len() as i64) - value.len() as i64;
        Ok(())
    }

    fn delete(&mut self, key: &[u8]) -> Stored {
        self.is_changed = true;
        let old = self.table.remove(key).map_err(failed)?;
        self.freed += old.map_or(0, |old| old.value().len() as i64);
        Ok(())
    }
}
