//! The segment numbers of a source, reserved on disk before they are used.
//!
//! Two digests for one number are proof of misbehaviour and end a stream for good. So a source reserves numbers ahead in a
//! small database (redb), [`BLOCK`] at a time. It begins above all of them, in case its clock was set back. And it begins no lower than
//! the number of milliseconds since 1970, in case its store is lost or a backup: it uses far fewer numbers than that clock counts.
//!
//! [`Reservation::take`] waits for the disk. A node reserves in the background instead, and much further ahead.

use super::database::{self, Unusable};
use hamlet_base::os::clock::now_unix_ms;
use hamlet_overlay::{base::hash::Hash, network::view::SegmentNumber};
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition, TableError};
use std::{
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
};
use tokio::sync::watch;

/// Per network, the first segment number that the peer of this folder has never used as a source.
const PUBLISH_FROM: TableDefinition<'_, [u8; 32], u64> = TableDefinition::new("publish_from");

/// A store that cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// It is damaged.
    #[error(
        "{}: the store is damaged ({why}). It keeps this peer from ever signing two segments under one number. \
         Set this machine's clock, then delete the file: a source goes on above all numbers that it can have used", path.display()
    )]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The damage.
        why: String,
    },
    /// The disk is full or fails.
    #[error("{}: the disk is full or fails ({why}); make room on it, or replace it", path.display())]
    Disk {
        /// The file.
        path: PathBuf,
        /// The system's error.
        why: String,
    },
    /// The system refuses.
    #[error("{}: {why}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The system's error.
        why: String,
    },
}

/// The numbers that a source may have used, on disk.
///
/// After the disk has failed, the database is opened anew when it is next written, so it works again as soon as there is
/// room. A number that could not be written must not be used.
#[derive(Debug)]
pub struct Store {
    path: PathBuf,
    /// `None` after the disk failed.
    database: Mutex<Option<Database>>,
    trouble: watch::Sender<Option<String>>,
}

impl Store {
    /// Opens the store, or makes a new one if there is none.
    pub fn open(path: &Path) -> Result<Store, StoreError> {
        let database = database::open(path).map_err(|why| failed(path, why))?;
        Ok(Store {
            path: path.to_owned(),
            database: Mutex::new(Some(database)),
            trouble: watch::Sender::new(None),
        })
    }

    /// Why it could not be written last, if it could not.
    pub fn trouble(&self) -> watch::Receiver<Option<String>> {
        self.trouble.subscribe()
    }

    /// The first segment number that this peer has never used in this network, if that was ever noted.
    pub fn publish_from(&self, network: Hash) -> Result<Option<SegmentNumber>, StoreError> {
        let read = |database: &Database| -> Result<_, redb::Error> {
            match database.begin_read()?.open_table(PUBLISH_FROM) {
                Ok(table) => Ok(table.get(network.0)?.map(|number| number.value())),
                Err(TableError::TableDoesNotExist(_)) => Ok(None),
                Err(error) => Err(error.into()),
            }
        };
        self.with(|database| Ok(read(database)?))
    }

    /// Notes that numbers below this one may have been used; it is on disk when this returns.
    ///
    /// # Errors
    /// If the store cannot be written. It may be tried again at any time.
    pub fn set_publish_from(&self, network: Hash, number: SegmentNumber) -> Result<(), StoreError> {
        let written = self.with(|database| {
            database::write(database, |write| {
                write.open_table(PUBLISH_FROM)?.insert(network.0, number)?;
                Ok(())
            })
        });
        let trouble = written.as_ref().err().map(StoreError::to_string);
        self.trouble.send_if_modified(|before| {
            match (&before, &trouble) {
                (None, Some(why)) => tracing::error!(
                    "no more segment numbers can be reserved, and the stream will stop when none is left: {why}"
                ),
                (Some(_), None) => tracing::info!("segment numbers can be reserved again"),
                _ => {}
            }
            let is_news = *before != trouble;
            *before = trouble;
            is_news
        });
        written
    }

    /// Does something with the database, which is opened anew if the disk failed before.
    fn with<T>(&self, act: impl FnOnce(&Database) -> Result<T, Unusable>) -> Result<T, StoreError> {
        let mut open = self.lock();
        let done = match open.take() {
            Some(database) => Ok(database),
            None => database::open(&self.path),
        };
        let done = done.and_then(|database| act(open.insert(database)));
        done.map_err(|why| {
            *open = None;
            failed(&self.path, why)
        })
    }

    fn lock(&self) -> MutexGuard<'_, Option<Database>> {
        // If a panic left anything behind, it is opened anew.
        self.database.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn failed(path: &Path, why: Unusable) -> StoreError {
    let path = path.to_owned();
    match why {
        Unusable::Damaged(why) => StoreError::Damaged { path, why },
        Unusable::Disk(why) => StoreError::Disk { path, why },
        Unusable::Refused(why) => StoreError::Io { path, why },
        Unusable::InUse => StoreError::Io {
            path,
            why: "another process uses it; stop that first".to_owned(),
        },
    }
}

/// How many numbers are reserved at once: about a minute of a stream.
const BLOCK: u64 = 256;
/// Once half of them are used, reserving more is tried after each this many.
const AGAIN: u64 = 16;

/// The numbers that a source may use.
#[derive(Debug)]
pub struct Reservation {
    store: Store,
    network: Hash,
    next: SegmentNumber,
    /// The end of what is reserved.
    end: SegmentNumber,
}

impl Reservation {
    /// The numbers of the source whose store this is.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn begin(store: Store, network: Hash) -> Result<Reservation, StoreError> {
        let next = store.publish_from(network)?.unwrap_or(0).max(now_unix_ms());
        Ok(Reservation {
            store,
            network,
            next,
            end: next,
        })
    }

    /// The next number, which was never used.
    pub fn next(&self) -> SegmentNumber {
        self.next
    }

    /// Its store, its network, and the end of what is reserved.
    pub fn into_parts(self) -> (Store, Hash, SegmentNumber) {
        (self.store, self.network, self.end)
    }

    /// Takes the next number; that it may have been used is on disk when this returns.
    ///
    /// # Errors
    /// If none is left and the store cannot be written, because the disk is full for example. It may be tried again at any time.
    pub fn take(&mut self) -> Result<SegmentNumber, StoreError> {
        let left = self.end - self.next;
        if left <= BLOCK / 2 && left.is_multiple_of(AGAIN) {
            let end = self.next.saturating_add(BLOCK);
            match self.store.set_publish_from(self.network, end) {
                Ok(()) => self.end = end,
                Err(error) if left == 0 => return Err(error),
                // The store has told it.
                Err(_) => {}
            }
        }
        self.next += 1;
        Ok(self.next - 1)
    }

    /// Gives back what was reserved and not used, at a clean end.
    ///
    /// # Errors
    /// If the store cannot be written; the numbers then stay unused, which does no harm.
    pub fn release(&mut self) -> Result<(), StoreError> {
        if self.next < self.end {
            self.store.set_publish_from(self.network, self.next)?;
            self.end = self.next;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    fn open(path: &Path) -> Reservation {
        Reservation::begin(Store::open(path).unwrap(), Hash([3; 32])).unwrap()
    }

    /// A store whose numbers are far ahead of the clock, as after that was set back.
    fn ahead(path: &Path) -> SegmentNumber {
        let (store, number) = (Store::open(path).unwrap(), 2 * now_unix_ms());
        store.set_publish_from(Hash([3; 32]), number).unwrap();
        number
    }

    #[test]
    fn a_source_whose_store_is_lost_or_a_backup_goes_on_above_all_that_it_has_used() {
        let folder = tempfile::tempdir().unwrap();
        let [path, backup, lost] = ["state", "backup", "lost"].map(|it| folder.path().join(it));
        let show = |path: &Path| {
            let mut numbers = open(path);
            let (first, end) = (numbers.next(), publish(&mut numbers, 3));
            numbers.release().unwrap();
            std::thread::sleep(std::time::Duration::from_millis(10));
            first..end
        };
        show(&path);
        fs::copy(&path, &backup).unwrap();
        let [second, restored, anew] = [&path, &backup, &lost].map(|it| show(it));
        assert!(second.end <= restored.start && restored.end <= anew.start);
    }

    fn publish(numbers: &mut Reservation, count: u64) -> SegmentNumber {
        for _ in 0..count {
            numbers.take().unwrap();
        }
        numbers.next()
    }

    #[test]
    fn no_number_is_used_twice_across_crashes() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("state.redb");
        let mut after = ahead(&path);
        for count in [1, 300, 256, 0, 511] {
            let mut numbers = open(&path);
            assert!(numbers.next() >= after, "{} < {after}", numbers.next());
            assert!(numbers.next() <= after + BLOCK);
            after = publish(&mut numbers, count);
            // Dropped without a release, as by a crash.
        }
    }

    #[test]
    fn a_clean_end_gives_back_what_was_not_used() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("state.redb");
        let first = ahead(&path);
        let mut numbers = open(&path);
        publish(&mut numbers, 10);
        numbers.release().unwrap();
        drop(numbers);
        assert_eq!(open(&path).next(), first + 10);
    }

    const NETWORK: Hash = Hash([1; 32]);

    #[test]
    fn numbers_survive_and_belong_to_one_network() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("state.redb");
        let store = Store::open(&path).unwrap();
        assert_eq!(store.publish_from(NETWORK).unwrap(), None);
        store.set_publish_from(NETWORK, 256).unwrap();
        drop(store);
        let store = Store::open(&path).unwrap();
        assert_eq!(store.publish_from(NETWORK).unwrap(), Some(256));
        assert_eq!(store.publish_from(Hash([2; 32])).unwrap(), None);
    }

    #[test]
    fn damage_is_an_error_that_says_what_to_do() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("state.redb");
        Store::open(&path)
            .unwrap()
            .set_publish_from(NETWORK, 7)
            .unwrap();
        let whole = fs::read(&path).unwrap();
        let damages: [(&str, Vec<u8>); 4] = [
            ("another file", b"this is not a database".repeat(100)),
            ("cut short", whole[..whole.len() / 3].to_vec()),
            (
                "begins with zeros",
                [vec![0; 512], whole[512..].to_vec()].concat(),
            ),
            (
                "noise after the header",
                [&whole[..64], &vec![0xa5; whole.len() - 64]].concat(),
            ),
        ];
        for (name, bytes) in damages {
            fs::write(&path, bytes).unwrap();
            match Store::open(&path) {
                Err(StoreError::Damaged { .. }) => {}
                other => panic!("{name}: {other:?}"),
            }
        }
    }
}
