//! The journal of agreement: a peer's records on disk, and the thread (`worker`) that writes them and checks signatures, so
//! that streams never wait for either.
//!
//! Synced records survive `kill -9` and loss of power: they are in a committed transaction of a redb database (`tables`).
//! Others are held in memory and may be lost, which the protocol allows; no record is ever partly written. A peer that
//! finds its journal gone, or only a copy of it (`origin`), takes part in no epoch that may have begun before ([`Journal::open`]).

mod origin;
mod tables;
mod worker;

pub use tables::{Home, Met};
pub(crate) use worker::{Done, Job, Worker};

use crate::storage::data::database::{self, Unusable};
use hamlet_base::os::disk::sync_folder;
use hamlet_consensus::{
    reconfiguration::{Store, Stored, Tag, Write},
    replica::StartError,
    wire,
};
use hamlet_overlay::cluster::command::Nonce;
use origin::Origin;
use redb::{Database, ReadableDatabase, WriteTransaction};
use std::{
    fmt::Display,
    fs, io,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
};
use tables::{Entry, FORGOT, LOST, Next, RECORDS, Tables, Unreadable, put};

/// How many bytes wait in memory for a sync, at most; then they are written without being asked.
const MAX_WAITING_BYTES: usize = 1 << 20;

/// A journal that cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// It is damaged, or another member's.
    #[error(
        "{}: the journal of agreement cannot be relied on ({why}). Going on could make this peer contradict what it \
         signed, which is held against it. Remove the file: the peer then takes part again as soon as its cluster knows \
         of the loss", path.display()
    )]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The damage.
        why: String,
    },
    /// Another process has it open.
    #[error("{}: another process uses this journal; stop it first", path.display())]
    InUse {
        /// The file.
        path: PathBuf,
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
    /// The replica cannot start, whatever is in the journal.
    #[error(transparent)]
    Start(StartError),
}

/// The content of a journal.
#[derive(Clone, Debug, Default)]
pub struct Content {
    /// The records of the agreement engine.
    pub stored: Stored,
    /// The number that was chosen if anything may be lost.
    pub nonce: Nonce,
    /// The peer's cluster, if it has left its first one.
    pub home: Option<Home>,
    /// Whether the peer ever lost its store, or a part of it.
    pub forgetful: bool,
    /// Whether the records count as lost only because they are those of a copy.
    pub is_copy: bool,
    /// Evidence that was kept, and when, in milliseconds since 1970.
    pub evidence: Vec<(u64, Vec<u8>)>,
    /// Peers that were met.
    pub met: Met,
    /// The roster of the peer's term, unless it is in that of the genesis.
    pub roster: Option<Vec<u8>>,
}

/// A peer's records of its cluster's agreement, in a file of its own.
#[derive(Debug)]
pub struct Journal {
    path: PathBuf,
    database: Database,
    next: Next,
    /// Writes that are not in the database yet.
    waiting: Vec<Entry>,
    waiting_bytes: usize,
    /// It is written with the next of these, so that a peer starts on a full disk too.
    origin: Option<Origin>,
}

impl Journal {
    /// Opens the journal in this file, or begins one if there is none or the file is empty. If `unused` exists, the peer has
    /// never said anything, and the file is removed; otherwise the peer no longer knows what it said. Nor does it if the journal is a
    /// copy, until that is trusted (`trust_copy`).
    pub fn open(path: &Path, unused: &Path) -> Result<Journal, JournalError> {
        let refused = |error: io::Error| failed(path, error.into());
        let mut journal = Journal {
            path: path.to_owned(),
            database: database::open(path).map_err(|why| failed(path, why))?,
            next: Next::default(),
            waiting: Vec::new(),
            waiting_bytes: 0,
            origin: None,
        };
        // The process may have ended before it wrote anything to the file.
        let begins = journal.is_empty();
        let begins = begins.map_err(|error| failed(path, error.into()))?;
        let lost = begins && !unused.try_exists().map_err(refused)?;
        if lost {
            let nonce = journal.random_nonce()?;
            journal.write(|write| {
                write.open_table(LOST)?.insert((), &nonce[..])?;
                write.open_table(FORGOT)?.insert((), &nonce[..])?;
                Ok(())
            })?;
        } else if begins {
            // On disk before the sign that it may be missing is gone.
            journal.write(|write| {
                write
                    .open_table(RECORDS)
                    .map(drop)
                    .map_err(redb::Error::from)
            })?;
        }
        journal.check_origin(begins)?;
        match fs::remove_file(unused) {
            // That it is gone is on disk before anything is said.
            Ok(()) => sync_folder(unused).map_err(refused)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(refused(error)),
        }
        Ok(journal)
    }

    /// Counts the records as lost if the journal is a copy.
    fn check_origin(&mut self, begins: bool) -> Result<(), JournalError> {
        let recorded = self.read(tables::origin)?;
        let origin = Origin::next(&self.path, recorded);
        let origin = origin.map_err(|error| failed(&self.path, error.into()))?;
        self.origin = Some(origin);
        if begins {
            self.waiting.push(Entry::Origin(origin));
            return self.sync();
        }
        if origin.follows(recorded) {
            return Ok(());
        }
        tracing::warn!(
            "{} was copied, moved or restored, so this peer votes only once it cannot contradict itself. If the folder is a backup, repeat what \
             you have done since it was made: revoke links, change keys, hide and remove shows, ban viewers",
            self.path.display()
        );
        self.waiting.push(Entry::Copied(self.random_nonce()?));
        self.sync()
    }

    /// Goes on from the records of a copy, which are known to be the newest. On disk when this returns.
    pub(crate) fn trust_copy(&mut self) -> Result<(), JournalError> {
        self.waiting.push(Entry::Trust);
        self.sync()
    }

    fn read<T>(
        &self,
        read: impl FnOnce(&Database) -> Result<T, Unreadable>,
    ) -> Result<T, JournalError> {
        let read = catch_unwind(AssertUnwindSafe(|| read(&self.database)))
            .map_err(|_| damaged(&self.path, &"its pages contradict each other"))?;
        read.map_err(|error| match error {
            Unreadable::Database(error) => failed(&self.path, error.into()),
            error => damaged(&self.path, &error),
        })
    }

    /// Whether there is room beside a journal that failed, so that it would not fail again at once.
    pub(crate) fn check_room(path: &Path) -> Result<(), JournalError> {
        database::check_room(path).map_err(|why| failed(path, why))
    }

    fn is_empty(&self) -> Result<bool, redb::Error> {
        Ok(self.database.begin_read()?.list_tables()?.next().is_none())
    }

    /// Why a peer does not start with what is in this journal.
    pub fn explain(&self, error: StartError) -> JournalError {
        match error {
            StartError::Storage(error) => damaged(&self.path, &error),
            error => JournalError::Start(error),
        }
    }

    /// The error for damage that its reader has found.
    pub fn damaged(&self, why: &str) -> JournalError {
        damaged(&self.path, &why)
    }

    /// Reads everything that is stored.
    pub fn load(&mut self) -> Result<Content, JournalError> {
        let checked = catch_unwind(AssertUnwindSafe(|| self.database.check_integrity()));
        match checked {
            Ok(Ok(true)) => {}
            Ok(Ok(false)) => return Err(damaged(&self.path, &"its checksums do not match")),
            Ok(Err(error)) => return Err(failed(&self.path, redb::Error::from(error).into())),
            Err(_) => return Err(damaged(&self.path, &"its pages contradict each other")),
        }
        let Tables {
            links,
            stores,
            lost,
            forgot,
            is_copy,
            home,
            evidence,
            met,
            roster,
        } = self.read(tables::read)?;
        let count = |(name, store): (&Tag, &Store)| (*name, store.records.len() as u64);
        self.next = Next {
            link: links.len() as u64,
            records: stores.iter().map(count).collect(),
        };
        let stored = Stored {
            links,
            stores: stores.into_values().collect(),
            lost: lost.is_some(),
            ..Stored::default()
        };
        Ok(Content {
            stored,
            nonce: lost.or(forgot).unwrap_or_default(),
            home,
            forgetful: forgot.is_some(),
            is_copy,
            evidence,
            met,
            roster,
        })
    }

    /// Queues an entry, which is on disk after the next [`Journal::sync`].
    fn note(&mut self, entry: Entry, bytes: usize) -> Result<(), JournalError> {
        self.waiting.push(entry);
        self.waiting_bytes += bytes;
        match self.waiting_bytes > MAX_WAITING_BYTES {
            true => self.sync(),
            false => Ok(()),
        }
    }

    /// Forgets the last cluster's records: those that follow are another cluster's. If the peer starts again before an epoch has
    /// begun there, it does not know what it said. On disk when this returns, since the peer may still vote in the cluster that
    /// it leaves, and those votes are not stored.
    pub fn settle(&mut self, home: Home) -> Result<(), JournalError> {
        let nonce = self.random_nonce()?;
        self.waiting.push(Entry::Settle(home, nonce));
        self.sync()
    }

    /// Stores the roster of a term, and forgets all clusters of the term before. On disk when this returns. If `lost`, the peer
    /// does not know what it may have said in this term.
    pub(crate) fn begin_term(&mut self, roster: Vec<u8>, lost: bool) -> Result<(), JournalError> {
        let nonce = lost.then(|| self.random_nonce()).transpose()?;
        self.waiting.push(Entry::Term(roster, nonce));
        self.sync()
    }

    /// Notes that the cluster has split and this is the peer's part. All records stay.
    pub fn part(&mut self, home: Home) -> Result<(), JournalError> {
        self.note(Entry::Part(home), 0)
    }

    /// Carries out a write of agreement. An epoch begins with its first record, and from then on nothing counts as lost.
    pub fn store(&mut self, write: Write) -> Result<(), JournalError> {
        let bytes = match &write {
            Write::Sync(_) => return self.sync(),
            Write::Rewrite(..) => {
                self.waiting.push(Entry::Store(write));
                return self.sync();
            }
            Write::Link(bytes) | Write::Open(_, bytes) | Write::Record(_, bytes) => bytes.len(),
            Write::Relink(links) => links.iter().map(Vec::len).sum(),
            Write::Drop(_) => 0,
        };
        self.note(Entry::Store(write), bytes)
    }

    /// Keeps evidence that came at this time, in milliseconds since 1970, and syncs.
    pub fn keep(&mut self, unix_ms: u64, evidence: Vec<u8>) -> Result<(), JournalError> {
        self.waiting.push(Entry::Keep(unix_ms, evidence));
        self.sync()
    }

    /// Replaces the peers that were met, and syncs.
    pub fn meet(&mut self, met: &Met) -> Result<(), JournalError> {
        self.waiting.push(Entry::Meet(wire::encode(met)));
        self.sync()
    }

    /// Writes everything that is queued in one transaction, which is on disk when this returns.
    pub fn sync(&mut self) -> Result<(), JournalError> {
        if self.waiting.is_empty() {
            return Ok(());
        }
        let origin = self.origin.take();
        let mut waiting = std::mem::take(&mut self.waiting);
        waiting.extend(origin.map(Entry::Origin));
        self.waiting_bytes = 0;
        let mut next = std::mem::take(&mut self.next);
        self.write(|write| {
            for one in waiting {
                put(write, one, &mut next)?;
            }
            Ok(())
        })?;
        self.next = next;
        let marked = origin.map_or(Ok(()), |it| it.mark(&self.path));
        marked.map_err(|error| failed(&self.path, error.into()))
    }

    /// Carries out a transaction.
    fn write(
        &mut self,
        with: impl FnOnce(&WriteTransaction) -> Result<(), redb::Error>,
    ) -> Result<(), JournalError> {
        database::write(&self.database, with).map_err(|why| failed(&self.path, why))
    }

    fn random_nonce(&self) -> Result<Nonce, JournalError> {
        let mut nonce = Nonce::default();
        getrandom::fill(&mut nonce).map_err(|error| JournalError::Io {
            path: self.path.clone(),
            why: error.to_string(),
        })?;
        Ok(nonce)
    }
}

fn failed(path: &Path, why: Unusable) -> JournalError {
    let path = path.to_owned();
    match why {
        Unusable::InUse => JournalError::InUse { path },
        Unusable::Damaged(why) => JournalError::Damaged { path, why },
        Unusable::Disk(why) => JournalError::Disk { path, why },
        Unusable::Refused(why) => JournalError::Io { path, why },
    }
}

fn damaged(path: &Path, why: &dyn Display) -> JournalError {
    JournalError::Damaged {
        path: path.to_owned(),
        why: why.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hamlet_consensus::{
        Application, Epoch, Input, Output, Replica, Settings, Terms, application::BadSnapshot,
        ed25519::Ed25519Signer, hash::Hash, identity::Signer, time::Time,
    };
    use hamlet_overlay::network::lineage::Lineage;
    use std::{
        env,
        io::{BufRead, BufReader},
        process::{Command, Stdio},
        sync::Arc,
    };

    #[derive(Clone, Debug, Default, PartialEq)]
    struct Words(Vec<u8>);

    impl Application for Words {
        fn execute(&mut self, _height: u64, command: &[u8]) -> Vec<u8> {
            self.0.extend_from_slice(command);
            Vec::new()
        }

        fn snapshot(&self) -> Vec<u8> {
            self.0.clone()
        }

        fn restore(&mut self, snapshot: &[u8]) -> Result<(), BadSnapshot> {
            self.0 = snapshot.to_vec();
            Ok(())
        }
    }

    fn signer() -> Arc<Ed25519Signer> {
        Arc::new(Ed25519Signer::from_secret(&[1; 32]))
    }

    /// A cluster of one, which agrees with itself.
    fn epoch(number: u64) -> Arc<Epoch> {
        let (terms, members) = (
            Terms {
                snapshot_every: 4,
                ..Terms::default()
            },
            vec![signer().id()],
        );
        Arc::new(Epoch::new(Hash([1; 32]), Hash([2; 32]), number, terms, members).unwrap())
    }

    /// The name of the epoch whose store is used.
    const EPOCH: Tag = 7;

    /// A temporary folder, and the path of a journal in it.
    fn place() -> (tempfile::TempDir, PathBuf) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("agreement.redb");
        (folder, path)
    }

    /// The journal of a peer whose key was just made, or has its journal.
    fn open(path: &Path) -> Result<Journal, JournalError> {
        let unused = path.with_extension("unused");
        if !path.exists() {
            fs::write(&unused, "").unwrap();
        }
        Journal::open(path, &unused)
    }

    fn store(journal: &mut Journal, write: Write) {
        journal.store(write).unwrap();
    }

    /// The records of the only store.
    fn load(journal: &mut Journal) -> Result<Vec<Vec<u8>>, JournalError> {
        let stored = journal.load()?.stored;
        assert!(!stored.lost);
        Ok(stored
            .stores
            .into_iter()
            .next()
            .map_or(Vec::new(), |store| store.records))
    }

    fn start(path: &Path, number: u64) -> Result<(Journal, Replica<Words>), JournalError> {
        let mut journal = open(path)?;
        let records = load(&mut journal)?;
        let (words, settings) = (Words::default(), Settings::default());
        let replica = Replica::new(
            epoch(number),
            signer(),
            words,
            settings,
            &records,
            Time::ZERO,
        );
        match replica {
            Ok(replica) => Ok((journal, replica)),
            Err(error) => Err(journal.explain(error)),
        }
    }

    /// Gives the replica an input and carries out what it wants on disk.
    fn drive(journal: &mut Journal, replica: &mut Replica<Words>, input: Input) {
        replica.handle(Time::ZERO, input);
        while let Some(output) = replica.poll() {
            match output {
                Output::Record(record) => journal.store(Write::Record(EPOCH, record)).unwrap(),
                Output::Sync => journal.sync().unwrap(),
                Output::Rewrite(records) => journal.store(Write::Rewrite(EPOCH, records)).unwrap(),
                _ => {}
            }
        }
    }

    fn submit(journal: &mut Journal, replica: &mut Replica<Words>, text: String) {
        drive(journal, replica, Input::Submit(vec![text.into()]));
    }

    #[test]
    fn a_replica_comes_back_with_all_that_it_executed() {
        let (_folder, path) = place();
        let mut words = Words::default();
        for round in 0..4 {
            let (mut journal, mut replica) = start(&path, 0).unwrap();
            assert_eq!(*replica.application(), words, "round {round}");
            drive(&mut journal, &mut replica, Input::Wake);
            for number in 0..5 {
                submit(&mut journal, &mut replica, format!("{round}.{number} "));
            }
            assert_eq!(replica.height(), 5 * (round + 1));
            words = replica.application().clone();
            journal.sync().unwrap();
        }
    }

    #[test]
    fn only_what_was_not_synced_is_lost() {
        let (_folder, path) = place();
        let mut journal = open(&path).unwrap();
        assert_eq!(load(&mut journal).unwrap(), Vec::<Vec<u8>>::new());
        store(&mut journal, Write::Record(EPOCH, "one".into()));
        store(&mut journal, Write::Record(EPOCH, "two".into()));
        journal.sync().unwrap();
        store(&mut journal, Write::Record(EPOCH, "three".into()));
        drop(journal);
        let mut journal = open(&path).unwrap();
        assert_eq!(load(&mut journal).unwrap(), [b"one", b"two"]);
        store(&mut journal, Write::Rewrite(EPOCH, vec!["four".into()]));
        store(&mut journal, Write::Record(EPOCH, "five".into()));
        journal.sync().unwrap();
        drop(journal);
        let mut journal = open(&path).unwrap();
        assert_eq!(load(&mut journal).unwrap(), [b"four", b"five"]);
    }

    #[test]
    fn stores_of_epochs_come_and_go_with_what_led_to_them() {
        let (_folder, path) = place();
        let mut journal = open(&path).unwrap();
        store(&mut journal, Write::Record(1, "old".into()));
        store(&mut journal, Write::Link("end of 1".into()));
        store(&mut journal, Write::Open(2, "opening".into()));
        store(&mut journal, Write::Record(2, "new".into()));
        journal.sync().unwrap();
        store(&mut journal, Write::Record(2, "newer".into()));
        store(&mut journal, Write::Drop(1));
        journal.sync().unwrap();
        drop(journal);
        let mut journal = open(&path).unwrap();
        let stored = journal.load().unwrap().stored;
        assert_eq!(stored.links, [b"end of 1"]);
        let stores: Vec<_> = stored
            .stores
            .into_iter()
            .map(|store| (store.opening, store.records))
            .collect();
        assert_eq!(
            stores,
            [(
                b"opening".to_vec(),
                vec![b"new".to_vec(), b"newer".to_vec()]
            )]
        );
        store(&mut journal, Write::Link("end of 2".into()));
        store(&mut journal, Write::Record(2, "newest".into()));
        journal.sync().unwrap();
        drop(journal);
        let stored = open(&path).unwrap().load().unwrap().stored;
        assert_eq!((stored.links.len(), stored.stores[0].records.len()), (2, 3));
    }

    #[test]
    fn a_shorter_way_takes_the_place_of_all_links_at_once_or_not_at_all() {
        let (_folder, path) = place();
        let links = |path: &Path| open(path).unwrap().load().unwrap().stored.links;
        let mut journal = open(&path).unwrap();
        for number in 0..9u8 {
            store(&mut journal, Write::Link(vec![number]));
        }
        journal.sync().unwrap();
        store(&mut journal, Write::Relink(vec![vec![10], vec![11]]));
        drop(journal);
        assert_eq!(links(&path).len(), 9, "it was not synced");
        let mut journal = open(&path).unwrap();
        journal.load().unwrap();
        store(&mut journal, Write::Link(vec![9]));
        store(&mut journal, Write::Relink(vec![vec![10], vec![11]]));
        store(&mut journal, Write::Link(vec![12]));
        journal.sync().unwrap();
        store(&mut journal, Write::Link(vec![13]));
        journal.sync().unwrap();
        drop(journal);
        assert_eq!(links(&path), [[10], [11], [12], [13]]);
    }

    #[test]
    fn a_copy_counts_as_lost_until_it_is_trusted_or_another_epoch_is_begun() {
        let (folder, path) = place();
        let vote = |path: &Path| {
            let mut journal = open(path).unwrap();
            assert!(!journal.load().unwrap().stored.lost);
            store(&mut journal, Write::Record(EPOCH, "vote".into()));
            journal.sync().unwrap();
        };
        let state = |path: &Path| {
            let content = open(path).unwrap().load().unwrap();
            let records = content.stored.stores.iter().map(|it| it.records.len());
            (content.stored.lost, content.is_copy, records.sum::<usize>())
        };
        vote(&path);
        let backup = fs::read(&path).unwrap();
        vote(&path);
        // Renaming a folder makes no copy.
        let (renamed, elsewhere) = (folder.path().join("renamed.redb"), place());
        fs::rename(&path, &renamed).unwrap();
        assert_eq!(state(&renamed), (false, false, 2));

        fs::copy(&renamed, &elsewhere.1).unwrap();
        assert_eq!(state(&elsewhere.1), (true, true, 2));
        assert_eq!(state(&elsewhere.1), (true, true, 2));
        open(&elsewhere.1).unwrap().trust_copy().unwrap();
        assert_eq!(state(&elsewhere.1), (false, false, 2));

        // This keeps the identity of the file.
        fs::write(&renamed, backup).unwrap();
        assert_eq!(state(&renamed), (true, true, 1));
        let mut journal = open(&renamed).unwrap();
        journal.load().unwrap();
        store(&mut journal, Write::Open(EPOCH + 1, "opening".into()));
        journal.trust_copy().unwrap();
        drop(journal);
        assert_eq!(state(&renamed), (true, false, 0));
    }

    #[test]
    fn a_journal_that_is_gone_is_missed_until_an_epoch_is_begun() {
        let (folder, path) = place();
        let unused = folder.path().join("key.unused");
        fs::write(&unused, "").unwrap();
        let lost = || {
            let content = Journal::open(&path, &unused).unwrap().load().unwrap();
            content.stored.lost.then_some(content.nonce)
        };
        assert_eq!(lost(), None);
        assert!(!unused.exists());
        assert_eq!(lost(), None);
        fs::remove_file(&path).unwrap();
        let nonce = lost();
        assert!(nonce.is_some_and(|nonce| nonce != [0; 16]));
        assert_eq!(lost(), nonce);
        let mut journal = Journal::open(&path, &unused).unwrap();
        store(&mut journal, Write::Open(3, "opening".into()));
        journal.sync().unwrap();
        drop(journal);
        assert_eq!(lost(), nonce, "the epoch has no state yet");
        let mut journal = Journal::open(&path, &unused).unwrap();
        journal.load().unwrap();
        store(&mut journal, Write::Record(3, "origin".into()));
        journal.sync().unwrap();
        drop(journal);
        assert_eq!(lost(), None);
        // That something was lost once stays known.
        let content = open(&path).unwrap().load().unwrap();
        assert!(content.forgetful && Some(content.nonce) == nonce);
    }

    #[test]
    fn a_journal_in_which_nothing_is_yet_is_as_good_as_none() {
        let (folder, path) = place();
        let unused = folder.path().join("key.unused");
        drop(Database::create(&path).unwrap());
        let mut journal = Journal::open(&path, &unused).unwrap();
        assert!(journal.load().unwrap().stored.lost);
    }

    #[test]
    fn a_journal_has_one_user() {
        let (_folder, path) = place();
        let _first = open(&path).unwrap();
        assert!(matches!(open(&path), Err(JournalError::InUse { .. })));
    }

    #[test]
    fn another_epochs_journal_is_refused_and_the_error_names_the_file() {
        let (_folder, path) = place();
        let (mut journal, mut replica) = start(&path, 0).unwrap();
        submit(&mut journal, &mut replica, "word".into());
        drop(journal);
        let error = start(&path, 1).map(|_| ()).unwrap_err();
        assert!(matches!(error, JournalError::Damaged { .. }), "{error}");
        assert!(error.to_string().contains("agreement.redb"), "{error}");
        assert!(error.to_string().contains("Remove the file"), "{error}");
    }

    /// A changed file is refused, or all records are there unchanged.
    #[test]
    fn damage_is_found_and_never_forgotten_votes() {
        let (_folder, path) = place();
        let mut journal = open(&path).unwrap();
        let records: Vec<Vec<u8>> = (0..40).map(|number| vec![number; 300]).collect();
        for record in &records {
            store(&mut journal, Write::Record(EPOCH, record.clone()));
            journal.sync().unwrap();
        }
        drop(journal);
        let whole = fs::read(&path).unwrap();
        let mut refused = 0;
        let head = (0..512).step_by(3);
        let rest = (512..whole.len()).step_by(whole.len() / 200);
        let flipped = head.chain(rest).map(|at| {
            let mut bytes = whole.clone();
            bytes[at] ^= 0x41;
            (format!("byte {at}"), bytes)
        });
        let cut = (0..20).map(|part| {
            let length = whole.len() / 20 * part;
            (format!("cut to {length} bytes"), whole[..length].to_vec())
        });
        for (what, bytes) in flipped.chain(cut).filter(|(_, bytes)| !bytes.is_empty()) {
            fs::write(&path, bytes).unwrap();
            match open(&path).and_then(|mut journal| load(&mut journal)) {
                Ok(read) => assert_eq!(read, records, "{what}"),
                Err(JournalError::Damaged { .. }) => refused += 1,
                Err(error) => panic!("{what}: {error}"),
            }
        }
        assert!(refused > 20, "{refused} damaged journals were refused");
    }

    /// The process that [`killed_at_any_moment_it_comes_back_with_what_it_said`] runs and kills.
    #[test]
    #[ignore = "is run by another test"]
    fn child() {
        let path = env::var_os("HAMLET_TEST_JOURNAL").unwrap();
        let (mut journal, mut replica) = start(Path::new(&path), 0).unwrap();
        for number in replica.height() + 1..u64::MAX {
            submit(&mut journal, &mut replica, format!("{number} "));
            println!("executed {}", replica.height());
        }
    }

    #[test]
    fn killed_at_any_moment_it_comes_back_with_what_it_said() {
        let (_folder, path) = place();
        let mut said = 0;
        for round in 0..5 {
            let name = module_path!().split_once("::").unwrap().1;
            let mut child = Command::new(env::current_exe().unwrap())
                .args([
                    &format!("{name}::child"),
                    "--exact",
                    "--ignored",
                    "--nocapture",
                ])
                .env("HAMLET_TEST_JOURNAL", &path)
                .stdout(Stdio::piped())
                .spawn()
                .unwrap();
            let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
            let mut left = 3 + 4 * round;
            while left > 0 {
                let line = lines.next().expect("the child goes on").unwrap();
                if let Some((_, height)) = line.split_once("executed ") {
                    said = height.parse().unwrap();
                    left -= 1;
                }
            }
            child.kill().unwrap();
            child.wait().unwrap();
        }
        let (_, replica) = start(&path, 0).unwrap();
        // A vote is synced before anything is said of it; the certificate of one member's own votes follows from it.
        assert!(replica.height() >= said, "{} of {said}", replica.height());
        let words: String = (1..=replica.height())
            .map(|number| format!("{number} "))
            .collect();
        assert_eq!(String::from_utf8_lossy(&replica.application().0), words);
    }

    #[test]
    fn a_term_replaces_the_roster_and_all_that_was_said_in_the_one_before() {
        let (_folder, path) = place();
        let mut journal = open(&path).unwrap();
        assert_eq!(journal.load().unwrap().roster, None);
        for (roster, lost) in [("first", false), ("second", true), ("third", false)] {
            let home = Home {
                cluster: 7,
                left: [(0, 12)].into(),
                lineage: None,
            };
            journal.settle(home).unwrap();
            store(&mut journal, Write::Link("end".into()));
            store(&mut journal, Write::Open(1, "opening".into()));
            store(&mut journal, Write::Record(1, "vote".into()));
            journal.begin_term(roster.into(), lost).unwrap();
            // It is on disk without a sync.
            drop(journal);
            journal = open(&path).unwrap();
            let content = journal.load().unwrap();
            assert_eq!(content.roster, Some(roster.into()));
            assert_eq!((content.home, content.stored.lost), (None, lost));
            assert!(content.stored.links.is_empty() && content.stored.stores.is_empty());
        }
    }

    #[test]
    fn a_peer_that_moves_forgets_its_records_and_knows_nothing_until_an_epoch_is_begun() {
        let (_folder, path) = place();
        let mut journal = open(&path).unwrap();
        store(&mut journal, Write::Link("end".into()));
        store(&mut journal, Write::Open(1, "opening".into()));
        store(&mut journal, Write::Record(1, "vote".into()));
        journal.sync().unwrap();
        let home = Home {
            cluster: 7,
            left: [(0, 12)].into(),
            lineage: Some(Lineage::default().then(3)),
        };
        journal.settle(home.clone()).unwrap();
        // It is on disk already: what is said in the cluster that was left is not stored any more.
        drop(journal);
        let mut journal = open(&path).unwrap();
        assert_eq!(journal.load().unwrap().home, Some(home.clone()));
        store(&mut journal, Write::Link("another end".into()));
        journal.sync().unwrap();
        drop(journal);
        let mut journal = open(&path).unwrap();
        let content = journal.load().unwrap();
        assert_eq!(content.home, Some(home.clone()));
        assert_eq!(content.stored.links, [b"another end"]);
        assert!(content.stored.stores.is_empty() && content.stored.lost);
        assert_ne!(content.nonce, [0; 16]);
        store(&mut journal, Write::Open(2, "opening".into()));
        store(&mut journal, Write::Record(2, "origin".into()));
        journal.sync().unwrap();
        drop(journal);
        let content = open(&path).unwrap().load().unwrap();
        assert_eq!(content.home, Some(home));
        assert!(!content.stored.lost);
        assert!(!content.forgetful);
    }

    #[test]
    fn evidence_is_kept_whatever_becomes_of_the_rest_and_the_oldest_goes_first() {
        let (_folder, path) = place();
        let mut journal = open(&path).unwrap();
        for number in 0..300u64 {
            journal.keep(number, number.to_le_bytes().to_vec()).unwrap();
        }
        let home = Home {
            cluster: 7,
            left: Default::default(),
            lineage: None,
        };
        journal.settle(home).unwrap();
        journal.sync().unwrap();
        drop(journal);
        let content = open(&path).unwrap().load().unwrap();
        let newest: Vec<(u64, Vec<u8>)> = (44..300u64)
            .map(|number| (number, number.to_le_bytes().to_vec()))
            .collect();
        assert_eq!(content.evidence, newest);
        assert!(!content.forgetful);
    }
}
