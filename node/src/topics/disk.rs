//! The store of topics in a database file.

use crate::data::database::{self, Unusable};
use hamlet_topics::store::{Read, Rows, Store, StoreError, Stored};
use redb::{Database, ReadOnlyTable, ReadableDatabase, ReadableTable, Table, TableDefinition};
use std::path::Path;

type Raw = &'static [u8];
const ROWS: TableDefinition<Raw, Raw> = TableDefinition::new("topics");

/// The file.
pub struct Disk(Database);

/// Its content: as of one moment, or while it is changed.
pub struct Content<T = ReadOnlyTable<Raw, Raw>> {
    table: T,
    is_changed: bool,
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
        database::open(path).map(Disk).map_err(unusable)
    }

    /// Its content now.
    pub fn read(&self) -> Stored<Content> {
        let table = self
            .0
            .begin_read()
            .map_err(failed)?
            .open_table(ROWS)
            .map_err(failed)?;
        Ok(Content {
            table,
            is_changed: false,
        })
    }

    /// Lets something change the content, and puts that on the disk. Also returns whether it did change it.
    pub(super) fn change<T>(
        &self,
        with: impl FnOnce(&mut dyn Store) -> Stored<T>,
    ) -> Stored<(T, bool)> {
        let mut write = self.0.begin_write().map_err(failed)?;
        write.set_two_phase_commit(true);
        let (result, is_changed) = {
            let mut content = Content {
                table: write.open_table(ROWS).map_err(failed)?,
                is_changed: false,
            };
            (with(&mut content)?, content.is_changed)
        };
        if is_changed {
            write.commit().map_err(failed)?;
        }
        Ok((result, is_changed))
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
        self.table.insert(key, value).map(drop).map_err(failed)
    }

    fn delete(&mut self, key: &[u8]) -> Stored {
        self.is_changed = true;
        self.table.remove(key).map(drop).map_err(failed)
    }
}
