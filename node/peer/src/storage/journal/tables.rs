//! The tables of the journal's database: how they are read and written.

use super::origin::Origin;
use hamlet_consensus::{
    reconfiguration::{Store, Tag, Write},
    wire,
};
use hamlet_overlay::{base::identity::PeerId, cluster::command::Nonce, network::lineage::Lineage};
use redb::{
    Database, Key, ReadTransaction, ReadableDatabase, ReadableTable, TableDefinition, TableError,
    Value, WriteTransaction,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How epochs ended, numbered from 0.
const LINKS: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("links");
/// The beginnings of the epochs' stores, by the names of the epochs.
const OPENINGS: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("openings");
/// The records of epochs, each numbered from 0.
pub(super) const RECORDS: TableDefinition<'_, (u64, u64), &[u8]> = TableDefinition::new("records");
/// The number that was chosen when the journal was found missing; it stays until an epoch has begun after that.
pub(super) const LOST: TableDefinition<'_, (), &[u8]> = TableDefinition::new("lost");
/// The peer's cluster, once it has left its first one, and the clusters that it left.
const HOME: TableDefinition<'_, (), &[u8]> = TableDefinition::new("home");
/// How that cluster came about.
const LINEAGE: TableDefinition<'_, (), &[u8]> = TableDefinition::new("lineage");
/// The number that was chosen at the last loss; it stays.
pub(super) const FORGOT: TableDefinition<'_, (), &[u8]> = TableDefinition::new("forgot");
/// Evidence against other keys, in the order in which it came: when, in milliseconds since 1970, and its bytes.
const EVIDENCE: TableDefinition<'_, u64, (u64, &[u8])> = TableDefinition::new("evidence");
/// Peers that were met, and where they can be reached.
const MET: TableDefinition<'_, (), &[u8]> = TableDefinition::new("met");

/// The file and the start at which the journal was written last.
const ORIGIN: TableDefinition<'_, (), &[u8]> = TableDefinition::new("origin");
/// Has an entry while the records are those of a copy, which may lack later ones. They count as lost meanwhile.
const COPIED: TableDefinition<'_, (), &[u8]> = TableDefinition::new("copied");

/// The roster of the term that the peer is in.
const ROSTER: TableDefinition<'_, (), &[u8]> = TableDefinition::new("roster");

/// Peers that were met, and where they can be reached.
pub type Met = Vec<(PeerId, Vec<String>)>;

/// The cluster where a peer has or looks for its place, once it has left its first one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Home {
    pub cluster: u64,
    /// The clusters that it left, and the newest epoch of each that it may have taken part in.
    pub left: BTreeMap<u64, u64>,
    /// How the cluster came about. It has a table of its own, which journals of older programs lack.
    #[serde(skip)]
    pub lineage: Option<Lineage>,
}

impl Home {
    /// A cluster, how it came about, and the clusters that the peer left.
    pub fn new(cluster: u64, lineage: Lineage, left: BTreeMap<u64, u64>) -> Home {
        Home {
            cluster,
            left,
            lineage: Some(lineage),
        }
    }
}

/// The content of the tables.
pub(super) struct Tables {
    pub links: Vec<Vec<u8>>,
    pub stores: BTreeMap<Tag, Store>,
    /// The number that was chosen if anything may be lost now, and that of the last loss.
    pub lost: Option<Nonce>,
    pub forgot: Option<Nonce>,
    pub is_copy: bool,
    pub home: Option<Home>,
    pub evidence: Vec<(u64, Vec<u8>)>,
    pub met: Met,
    pub roster: Option<Vec<u8>>,
}

/// All that is there.
pub(super) fn read(database: &Database) -> Result<Tables, Unreadable> {
    let read = database.begin_read().map_err(redb::Error::from)?;
    let mut links = Vec::new();
    for (number, link) in all(&read, LINKS, |number, link| (number, link.to_vec()))? {
        numbered(number, &links)?;
        links.push(link);
    }
    let mut stores: BTreeMap<Tag, Store> = BTreeMap::new();
    for (name, opening) in all(&read, OPENINGS, |name, opening| (name, opening.to_vec()))? {
        stores.entry(name).or_default().opening = opening;
    }
    for ((name, number), record) in all(&read, RECORDS, |key, record| (key, record.to_vec()))? {
        let store = stores.entry(name).or_default();
        numbered(number, &store.records)?;
        store.records.push(record);
    }
    // These tables have at most one entry.
    let only = |table: TableDefinition<'_, (), &'static [u8]>| -> Result<_, Unreadable> {
        Ok(all(&read, table, |(), value| value.to_vec())?.pop())
    };
    let nonce = |table| -> Result<Option<Nonce>, Unreadable> {
        let nonce = only(table)?;
        let nonce = nonce.map(|nonce| Nonce::try_from(nonce).map_err(|_| Unreadable::Gap(0)));
        nonce.transpose()
    };
    let home = only(HOME)?.map(|home| wire::decode::<Home>(&home).map_err(|_| Unreadable::Home));
    let lineage = only(LINEAGE)?.map(|way| wire::decode(&way).map_err(|_| Unreadable::Home));
    let (home, lineage) = (home.transpose()?, lineage.transpose()?);
    // If another version wrote it, it may be lost.
    let met = only(MET)?.and_then(|met| wire::decode(&met).ok());
    Ok(Tables {
        links,
        stores,
        lost: nonce(LOST)?,
        forgot: nonce(FORGOT)?,
        is_copy: only(COPIED)?.is_some(),
        home: home.map(|home| Home { lineage, ..home }),
        evidence: all(&read, EVIDENCE, |_, (unix_ms, bytes)| {
            (unix_ms, bytes.to_vec())
        })?,
        met: met.unwrap_or_default(),
        roster: only(ROSTER)?,
    })
}

/// The recorded origin, which the journals of older programs lack.
pub(super) fn origin(database: &Database) -> Result<Option<Origin>, Unreadable> {
    let read = database.begin_read().map_err(redb::Error::from)?;
    let origin = all(&read, ORIGIN, |(), bytes| wire::decode(bytes))?.pop();
    origin.transpose().map_err(|_| Unreadable::Gap(0))
}

/// All entries of a table.
fn all<K: Key + 'static, V: Value + 'static, T>(
    read: &ReadTransaction,
    table: TableDefinition<'_, K, V>,
    entry: impl Fn(<K as Value>::SelfType<'_>, <V as Value>::SelfType<'_>) -> T,
) -> Result<Vec<T>, Unreadable> {
    let table = match read.open_table(table) {
        Ok(table) => table,
        Err(TableError::TableDoesNotExist(_)) => return Ok(Vec::new()),
        Err(error) => return Err(Unreadable::Database(error.into())),
    };
    let mut entries = Vec::new();
    for found in table.iter().map_err(redb::Error::from)? {
        let (key, value) = found.map_err(redb::Error::from)?;
        entries.push(entry(key.value(), value.value()));
    }
    Ok(entries)
}

/// Entries are numbered without a gap.
fn numbered(number: u64, before: &[Vec<u8>]) -> Result<(), Unreadable> {
    match number == before.len() as u64 {
        true => Ok(()),
        false => Err(Unreadable::Gap(before.len())),
    }
}

/// Records that cannot be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unreadable {
    #[error(transparent)]
    Database(#[from] redb::Error),
    #[error("record {0} is missing")]
    Gap(usize),
    #[error("the peer's cluster is not recorded")]
    Home,
}

/// How many pieces of evidence are kept, the newest.
const MAX_EVIDENCE: u64 = 256;

/// Something to be written.
#[derive(Debug)]
pub(super) enum Entry {
    Settle(Home, Nonce),
    Part(Home),
    Term(Vec<u8>, Option<Nonce>),
    Store(Write),
    Keep(u64, Vec<u8>),
    Meet(Vec<u8>),
    Origin(Origin),
    /// The journal is a copy, and this is the number of that loss.
    Copied(Nonce),
    /// The copy lacks nothing.
    Trust,
}

/// The numbers of the next entries.
#[derive(Clone, Debug, Default)]
pub(super) struct Next {
    pub link: u64,
    /// The next record of each epoch.
    pub records: BTreeMap<Tag, u64>,
}

fn put_home(to: &WriteTransaction, home: &Home) -> Result<(), redb::Error> {
    to.open_table(HOME)?.insert((), &wire::encode(home)[..])?;
    let mut table = to.open_table(LINEAGE)?;
    match &home.lineage {
        Some(lineage) => table.insert((), &wire::encode(lineage)[..])?,
        None => table.remove(())?,
    };
    Ok(())
}

fn forget_cluster(to: &WriteTransaction, next: &mut Next) -> Result<(), redb::Error> {
    to.open_table(LINKS)?.retain(|_, _| false)?;
    next.link = 0;
    forget_epochs(to, next)
}

fn forget_epochs(to: &WriteTransaction, next: &mut Next) -> Result<(), redb::Error> {
    to.open_table(OPENINGS)?.retain(|_, _| false)?;
    to.open_table(RECORDS)?.retain(|_, _| false)?;
    to.open_table(COPIED)?.remove(())?;
    next.records.clear();
    Ok(())
}

/// Puts one thing into a transaction.
pub(super) fn put(to: &WriteTransaction, entry: Entry, next: &mut Next) -> Result<(), redb::Error> {
    let drop_records = |epoch: Tag| -> Result<(), redb::Error> {
        let mut table = to.open_table(RECORDS)?;
        table.retain_in((epoch, 0)..=(epoch, u64::MAX), |_, _| false)?;
        Ok(())
    };
    match entry {
        Entry::Settle(home, nonce) => {
            forget_cluster(to, next)?;
            put_home(to, &home)?;
            to.open_table(LOST)?.insert((), &nonce[..])?;
        }
        Entry::Term(roster, nonce) => {
            forget_cluster(to, next)?;
            for table in [HOME, LINEAGE, LOST] {
                to.open_table(table)?.remove(())?;
            }
            if let Some(nonce) = nonce {
                to.open_table(LOST)?.insert((), &nonce[..])?;
            }
            to.open_table(ROSTER)?.insert((), &roster[..])?;
        }
        Entry::Part(home) => put_home(to, &home)?,
        Entry::Store(Write::Link(link)) => {
            to.open_table(LINKS)?.insert(next.link, &link[..])?;
            next.link += 1;
        }
        Entry::Store(Write::Relink(links)) => {
            let mut table = to.open_table(LINKS)?;
            table.retain(|_, _| false)?;
            for (number, link) in (0..).zip(&links) {
                table.insert(number, &link[..])?;
            }
            next.link = links.len() as u64;
        }
        Entry::Store(Write::Open(epoch, opening)) => {
            // The cluster has taken the peer back without the copy's records.
            let is_copy = to.open_table(COPIED)?.get(())?.is_some();
            if is_copy {
                forget_epochs(to, next)?;
            }
            drop_records(epoch)?;
            to.open_table(OPENINGS)?.insert(epoch, &opening[..])?;
            next.records.insert(epoch, 0);
        }
        Entry::Store(Write::Record(epoch, record)) => {
            let number = next.records.entry(epoch).or_default();
            to.open_table(RECORDS)?
                .insert((epoch, *number), &record[..])?;
            if *number == 0 {
                to.open_table(LOST)?.remove(())?;
            }
            *number += 1;
        }
        Entry::Store(Write::Rewrite(epoch, records)) => {
            drop_records(epoch)?;
            let mut table = to.open_table(RECORDS)?;
            for (number, record) in (0..).zip(&records) {
                table.insert((epoch, number), &record[..])?;
            }
            next.records.insert(epoch, records.len() as u64);
        }
        Entry::Store(Write::Drop(epoch)) => {
            drop_records(epoch)?;
            to.open_table(OPENINGS)?.remove(epoch)?;
            next.records.remove(&epoch);
        }
        // The transaction is one.
        Entry::Store(Write::Sync(_)) => {}
        Entry::Keep(unix_ms, evidence) => {
            let mut table = to.open_table(EVIDENCE)?;
            let next = table.last()?.map_or(0, |(last, _)| last.value() + 1);
            table.insert(next, (unix_ms, &evidence[..]))?;
            let gone = next.saturating_sub(MAX_EVIDENCE - 1);
            table.retain_in(..gone, |_, _| false)?;
        }
        Entry::Meet(met) => {
            to.open_table(MET)?.insert((), &met[..])?;
        }
        Entry::Origin(origin) => {
            let bytes = wire::encode(&origin);
            to.open_table(ORIGIN)?.insert((), &bytes[..])?;
        }
        Entry::Copied(nonce) => {
            to.open_table(FORGOT)?.insert((), &nonce[..])?;
            let was_whole = to.open_table(LOST)?.insert((), &nonce[..])?.is_none();
            if was_whole {
                to.open_table(COPIED)?.insert((), &[][..])?;
            }
        }
        Entry::Trust => {
            let is_copy = to.open_table(COPIED)?.remove(())?.is_some();
            if is_copy {
                to.open_table(LOST)?.remove(())?;
            }
        }
    }
    Ok(())
}
