//! Keeps the readers of chats, and so their upload, in proportion to a node's viewers.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

/// So many may read without watching live. One public address has a claim to a quarter of all places, and may use more while
/// nobody else wants them.
const SPARE: usize = 100;
/// So many more from the node's own network, where OBS is.
const LOCAL: usize = 4;

#[derive(Debug, Default)]
pub struct Readers(Mutex<Table>);

#[derive(Debug, Default)]
struct Table {
    /// The numbers of those who read from each public address, and from others.
    by_address: BTreeMap<Option<IpAddr>, BTreeSet<u64>>,
    admitted: u64,
}

/// Counts as a reader until it is dropped, or has to yield its place.
pub struct Reader(Arc<Readers>, Option<IpAddr>, u64);

impl Readers {
    /// Admits one more at a node with this many viewers, if there is room or another address has more than its share.
    pub fn admit(self: &Arc<Self>, from: Option<IpAddr>, viewers: usize) -> Option<Reader> {
        let (mut table, most) = (self.table(), viewers + SPARE + from.map_or(LOCAL, |_| 0));
        if table.count() >= most {
            let has_share = from.is_some()
                && table
                    .by_address
                    .get(&from)
                    .is_some_and(|it| it.len() >= most / 4);
            let public = table
                .by_address
                .iter_mut()
                .filter(|(address, _)| address.is_some());
            let (_, largest) = public.max_by_key(|(_, it)| it.len())?;
            (!has_share && largest.len() > most / 4).then(|| largest.pop_last())?;
        }
        table.admitted += 1;
        let number = table.admitted;
        table.by_address.entry(from).or_default().insert(number);
        Some(Reader(self.clone(), from, number))
    }

    pub fn count(&self) -> usize {
        self.table().count()
    }

    /// How many read from a public address.
    pub fn at(&self, address: IpAddr) -> usize {
        self.table()
            .by_address
            .get(&Some(address))
            .map_or(0, BTreeSet::len)
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Table {
    fn count(&self) -> usize {
        self.by_address.values().map(BTreeSet::len).sum()
    }
}

impl Reader {
    pub fn has_place(&self) -> bool {
        self.0
            .table()
            .by_address
            .get(&self.1)
            .is_some_and(|it| it.contains(&self.2))
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let table = &mut self.0.table().by_address;
        if table
            .get_mut(&self.1)
            .is_some_and(|it| it.remove(&self.2) && it.is_empty())
        {
            table.remove(&self.1);
        }
    }
}
