//! A database file (redb) that a full or failing disk cannot spoil.
//!
//! *The file is there whole or not at all.* A new one is made under another name and moved to its place, and the folder is
//! synced before anything relies on it.
//!
//! *A failed commit leaves the previous one.* After an error of the system redb takes no further work until the file is opened
//! anew. That finds the last successful commit, or all of the failed one, and it is on disk: a commit has two phases. First its
//! pages are written to free places and synced; only then does the file's head name them, and is synced too. If the first sync
//! fails, the head names the old pages, which were synced. If the second one fails, the next head that is read may be newer than
//! the one on disk (a system that failed to write a page may forget that it still has to), but the pages of either were synced,
//! and opening the file writes and syncs the head again.
//!
//! So it is safe to open the file anew and write the same again.

use hamlet_base::{
    error::is_disk,
    os::disk::{self, sync_folder, write_synced},
};
use redb::{Database, DatabaseError, StorageError, WriteTransaction};
use std::{
    fs, io, panic,
    path::{Path, PathBuf},
};

/// The free space, in bytes, that a disk needs before a database on which it failed is used again.
const ROOM: usize = 1 << 20;
/// The most memory for pages of one database, in bytes.
const CACHE: usize = 128 << 20;

/// Why a database cannot be used.
#[derive(Debug)]
pub enum Unusable {
    /// Another process has it open.
    InUse,
    /// It is damaged, or something else.
    Damaged(String),
    /// The disk is full or fails.
    Disk(String),
    /// The system refuses for another reason.
    Refused(String),
}

impl From<io::Error> for Unusable {
    fn from(error: io::Error) -> Unusable {
        match error.kind() {
            // This is how redb reports a file that is no database, or too short for one.
            io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => {
                Unusable::Damaged(error.to_string())
            }
            _ if is_disk(&error) => Unusable::Disk(error.to_string()),
            _ => Unusable::Refused(error.to_string()),
        }
    }
}

impl From<redb::Error> for Unusable {
    fn from(error: redb::Error) -> Unusable {
        match error {
            redb::Error::Io(error) => error.into(),
            redb::Error::DatabaseAlreadyOpen => Unusable::InUse,
            // The first error was told when it happened.
            redb::Error::PreviousIo => Unusable::Disk("it failed before".to_owned()),
            error => Unusable::Damaged(error.to_string()),
        }
    }
}

/// Opens the database in this file; makes one if there is none, or nothing in the file.
pub fn open(path: &Path) -> Result<Database, Unusable> {
    let is_there = match fs::metadata(path) {
        Ok(file) => file.len() > 0,
        Err(error) if error.kind() == io::ErrorKind::NotFound => false,
        Err(error) => return Err(error.into()),
    };
    if !is_there {
        make(path)?;
    }
    // Some damage trips assertions inside the database, so a panic there is a finding too.
    match panic::catch_unwind(|| Database::builder().set_cache_size(CACHE).open(path)) {
        Ok(opened) => opened.map_err(|error| redb::Error::from(error).into()),
        Err(_) => Err(Unusable::Damaged(
            "its pages contradict each other".to_owned(),
        )),
    }
}

fn make(path: &Path) -> Result<(), Unusable> {
    let new = beside(path, ".new");
    let made = || -> Result<(), DatabaseError> {
        match fs::remove_file(&new) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
            _ => {}
        }
        // The database takes an empty file, and would make one that is not private.
        disk::create(&new)?;
        Database::create(&new)?.close()?;
        let placed = fs::rename(&new, path).and_then(|()| sync_folder(path));
        Ok(placed.map_err(StorageError::from)?)
    };
    made().map_err(|error| {
        // The rest would only take room.
        let _ = fs::remove_file(&new);
        redb::Error::from(error).into()
    })
}

/// Carries out a transaction; it is on disk when this returns. After an error the database has to be opened anew.
pub(crate) fn write(
    database: &Database,
    with: impl FnOnce(&WriteTransaction) -> Result<(), redb::Error>,
) -> Result<(), Unusable> {
    let commit = || -> Result<(), redb::Error> {
        let mut write = database.begin_write()?;
        write.set_two_phase_commit(true);
        with(&write)?;
        Ok(write.commit()?)
    };
    Ok(commit()?)
}

/// Whether the disk of this file takes anything more. A database alone does not tell: it may still have room inside.
pub(crate) fn check_room(path: &Path) -> Result<(), Unusable> {
    let trial = beside(path, ".trial");
    // Not zeros, which some file systems store without taking room.
    let synced = write_synced(&trial, &vec![0xa5; ROOM]);
    let removed = fs::remove_file(&trial);
    Ok(synced.and(removed)?)
}

fn beside(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use redb::{
        BackendError, Builder, ReadableDatabase, ReadableTable, StorageBackend, TableDefinition,
    };
    use std::{
        collections::BTreeSet,
        sync::{Arc, Mutex},
    };

    const TABLE: TableDefinition<'_, u64, u64> = TableDefinition::new("table");
    /// The unit in which the system writes.
    const PAGE: usize = 4096;

    /// A file whose system forgets pending writes when it fails: reads look whole, but half of the pages are not on disk.
    #[derive(Clone, Debug, Default)]
    struct File(Arc<Mutex<State>>);

    #[derive(Clone, Debug, Default)]
    struct State {
        seen: Vec<u8>,
        on_disk: Vec<u8>,
        unwritten: BTreeSet<usize>,
        /// The number of writes and syncs that still succeed.
        fails_after: Option<usize>,
    }

    impl State {
        /// Writes one in `one_of` of the pending pages, and forgets the others.
        fn write_back(&mut self, one_of: usize) {
            self.on_disk.resize(self.seen.len(), 0);
            let unwritten = std::mem::take(&mut self.unwritten);
            for page in unwritten.into_iter().step_by(one_of) {
                let end = self.seen.len().min(page + PAGE);
                if page < end {
                    self.on_disk[page..end].copy_from_slice(&self.seen[page..end]);
                }
            }
        }

        fn step(&mut self) -> io::Result<()> {
            match &mut self.fails_after {
                Some(0) => {
                    self.write_back(2);
                    Err(io::ErrorKind::StorageFull.into())
                }
                Some(left) => {
                    *left -= 1;
                    Ok(())
                }
                None => Ok(()),
            }
        }
    }

    impl StorageBackend for File {
        fn len(&self) -> Result<u64, BackendError> {
            Ok(self.0.lock().unwrap().seen.len() as u64)
        }

        fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
            let from = offset as usize;
            out.copy_from_slice(&self.0.lock().unwrap().seen[from..from + out.len()]);
            Ok(())
        }

        fn set_len(&self, len: u64) -> Result<(), BackendError> {
            self.0.lock().unwrap().seen.resize(len as usize, 0);
            Ok(())
        }

        fn sync_data(&self) -> Result<(), BackendError> {
            let mut state = self.0.lock().unwrap();
            state.step()?;
            state.write_back(1);
            Ok(())
        }

        fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
            let mut state = self.0.lock().unwrap();
            state.step()?;
            let (from, to) = (offset as usize, offset as usize + data.len());
            state.seen[from..to].copy_from_slice(data);
            let pages = (from / PAGE * PAGE..to).step_by(PAGE);
            state.unwritten.extend(pages);
            Ok(())
        }
    }

    impl File {
        fn open(&self) -> Result<Database, Unusable> {
            let opened = Builder::new().create_with_backend(self.clone());
            Ok(opened.map_err(redb::Error::from)?)
        }

        fn fail_after(&self, steps: Option<usize>) {
            self.0.lock().unwrap().fails_after = steps;
        }

        /// The file after a loss of power.
        fn after_power_cut(&self) -> File {
            let on_disk = self.0.lock().unwrap().on_disk.clone();
            File(Arc::new(Mutex::new(State {
                seen: on_disk.clone(),
                on_disk,
                ..State::default()
            })))
        }

        fn value(&self) -> u64 {
            let mut database = self.open().unwrap();
            assert!(database.check_integrity().unwrap());
            let read = database.begin_read().unwrap();
            read.open_table(TABLE)
                .unwrap()
                .get(0)
                .unwrap()
                .unwrap()
                .value()
        }
    }

    fn put(database: &Database, value: u64) -> Result<(), Unusable> {
        write(database, |write| {
            {
                let mut table = write.open_table(TABLE)?;
                table.insert(0, value)?;
                // Enough for pages to come and go.
                for key in 1..200 {
                    table.insert(key * value, value)?;
                }
                table.retain(|key, _| key == 0 || key % value == 0)
            }
            .map_err(redb::Error::from)
        })
    }

    #[test]
    fn a_commit_is_whole_or_missing_after_any_failure_and_can_be_repeated() {
        let whole = File::default();
        put(&whole.open().unwrap(), 1).unwrap();
        let mut failures = 0;
        for step in 0.. {
            let file = whole.after_power_cut();
            let database = file.open().unwrap();
            file.fail_after(Some(step));
            if put(&database, 2).is_ok() {
                break;
            }
            failures += 1;
            drop(database);
            let cut = file.after_power_cut().value();
            assert!(cut == 1 || cut == 2, "{cut} after step {step}");
            file.fail_after(None);
            let database = file.open().unwrap();
            put(&database, 3).unwrap();
            // Nothing of it rests on what the system forgot.
            assert_eq!(file.after_power_cut().value(), 3, "step {step}");
            drop(database);
            assert_eq!(file.value(), 3);
        }
        assert!(failures > 5, "{failures} steps failed");
    }

    #[test]
    fn a_database_that_could_not_be_made_leaves_nothing_behind() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("state.redb");
        // A folder is in the way.
        fs::create_dir(beside(&path, ".new")).unwrap();
        assert!(open(&path).is_err());
        assert!(!path.exists());
        fs::remove_dir(beside(&path, ".new")).unwrap();
        // A file that a crash left there does not matter either.
        fs::write(beside(&path, ".new"), [0; 5000]).unwrap();
        fs::write(&path, "").unwrap();
        open(&path).unwrap();
        check_room(&path).unwrap();
        let names = fs::read_dir(folder.path()).unwrap();
        let names: Vec<_> = names.map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(names, ["state.redb"]);
    }
}
