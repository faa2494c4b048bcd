//! Keeps the readers of chats, and so their upload, in proportion to a node's viewers.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

/// So many may read without watching live. One public address gets a quarter of all places.
const SPARE: usize = 100;
/// So many more from the node's own network, where OBS is.
const LOCAL: usize = 4;

/// How many read from each public address, and from others.
#[derive(Debug, Default)]
pub(crate) struct Readers(Mutex<BTreeMap<Option<IpAddr>, usize>>);

/// Counts as a reader until it is dropped.
pub(crate) struct Reader(Arc<Readers>, Option<IpAddr>);

impl Readers {
    /// Admits one more at a node with this many viewers, if there is room.
    pub fn admit(self: &Arc<Self>, from: Option<IpAddr>, viewers: usize) -> Option<Reader> {
        let (mut counts, most) = (self.counts(), viewers + SPARE + from.map_or(LOCAL, |_| 0));
        let has_share = from.is_some() && counts.get(&from).is_some_and(|it| *it >= most / 4);
        (counts.values().sum::<usize>() < most && !has_share).then(|| {
            *counts.entry(from).or_default() += 1;
            Reader(self.clone(), from)
        })
    }

    fn counts(&self) -> MutexGuard<'_, BTreeMap<Option<IpAddr>, usize>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let mut counts = self.0.counts();
        if let Some(count @ 2..) = counts.remove(&self.1) {
            counts.insert(self.1, count - 1);
        }
    }
}
