//! Decides which connections the server holds.
//!
//! A connection is *busy* from a complete request to the end of its response, and *waiting* otherwise; it is *new* until it is busy for
//! the first time. At a limit, the connection that has waited longest is evicted in favour of the one that arrives. A busy one never
//! is: if all are busy, the one that arrives is refused.

use super::limits::Limits;
use crate::visitor::Visitor;
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};
use tokio::sync::Notify;

/// The connections of one server.
#[derive(Clone)]
pub(super) struct Admission(Arc<Mutex<Table>>);

/// A connection's place, which is free again when this is dropped.
pub(super) struct Permit {
    admission: Admission,
    id: u64,
    evicted: Arc<Notify>,
}

/// Keeps a connection busy until it is dropped.
pub(super) struct Busy(Arc<Permit>);

struct Table {
    limits: Limits,
    /// Counts up, for the identifiers of connections and for turns.
    counter: u64,
    connections: HashMap<u64, Entry>,
    /// The waiting connections by turn: the first has waited longest.
    waiting: BTreeMap<u64, u64>,
    sources: HashMap<IpAddr, Source>,
}

struct Entry {
    source: IpAddr,
    /// Its latest turn among the waiting.
    turn: u64,
    evicted: Arc<Notify>,
}

#[derive(Default)]
struct Source {
    connections: usize,
    new: BTreeSet<u64>,
}

impl Admission {
    pub(super) fn new(limits: Limits) -> Admission {
        Admission(Arc::new(Mutex::new(Table {
            limits,
            counter: 0,
            connections: HashMap::new(),
            waiting: BTreeMap::new(),
            sources: HashMap::new(),
        })))
    }

    /// A place for a connection from this address, for which another may be evicted.
    pub(super) fn admit(&self, from: IpAddr) -> Option<Arc<Permit>> {
        let from = from.to_canonical();
        let mut table = self.table();
        if !table.make_room(from) {
            return None;
        }
        let evicted = Arc::new(Notify::new());
        Some(Arc::new(Permit {
            admission: self.clone(),
            id: table.insert(Visitor::at(from).0, evicted.clone()),
            evicted,
        }))
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Permit {
    /// Returns once the connection has to close.
    pub(super) async fn evicted(&self) {
        self.evicted.notified().await;
    }

    pub(super) fn busy(self: Arc<Self>) -> Busy {
        self.admission.table().set_busy(self.id);
        Busy(self)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.admission.table().remove(self.id);
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        self.0.admission.table().set_waiting(self.0.id);
    }
}

impl Table {
    /// Evicts a connection if that is needed for one more from this address; returns whether there is room.
    fn make_room(&mut self, from: IpAddr) -> bool {
        let limits = self.limits;
        let is_local = (limits.is_local)(from);
        let key = Visitor::at(from).0;
        let source = self.sources.get(&key).filter(|_| !is_local);
        let mut waiting = self.waiting.values();
        let victim = match source {
            Some(source) if source.new.len() >= limits.new_per_source => source.new.first(),
            Some(source) if source.connections >= limits.per_source => {
                waiting.find(|id| self.connections[id].source == key)
            }
            _ if self.connections.len() >= limits.connections => waiting.next(),
            _ => return true,
        };
        let Some(&victim) = victim else {
            return is_local && self.connections.len() < limits.connections + limits.local_reserve;
        };
        if let Some(entry) = self.remove(victim) {
            entry.evicted.notify_one();
        }
        true
    }

    fn insert(&mut self, source: IpAddr, evicted: Arc<Notify>) -> u64 {
        self.counter += 1;
        let id = self.counter;
        let entry = Entry {
            source,
            turn: id,
            evicted,
        };
        self.connections.insert(id, entry);
        self.waiting.insert(id, id);
        let source = self.sources.entry(source).or_default();
        source.connections += 1;
        source.new.insert(id);
        id
    }

    fn set_busy(&mut self, id: u64) {
        if let Some(entry) = self.connections.get(&id)
            && let Some(source) = self.sources.get_mut(&entry.source)
        {
            self.waiting.remove(&entry.turn);
            source.new.remove(&id);
        }
    }

    fn set_waiting(&mut self, id: u64) {
        if let Some(entry) = self.connections.get_mut(&id) {
            self.waiting.remove(&entry.turn);
            self.counter += 1;
            entry.turn = self.counter;
            self.waiting.insert(entry.turn, id);
        }
    }

    fn remove(&mut self, id: u64) -> Option<Entry> {
        let entry = self.connections.remove(&id)?;
        self.waiting.remove(&entry.turn);
        let source = self.sources.get_mut(&entry.source)?;
        source.new.remove(&id);
        source.connections -= 1;
        if source.connections == 0 {
            self.sources.remove(&entry.source);
        }
        Some(entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    fn small() -> Admission {
        Admission::new(Limits {
            connections: 6,
            per_source: 4,
            new_per_source: 2,
            local_reserve: 1,
            ..Limits::for_files(1024)
        })
    }

    fn admit(admission: &Admission, from: &str) -> Option<Arc<Permit>> {
        admission.admit(from.parse().unwrap())
    }

    fn is_evicted(permit: &Permit) -> bool {
        permit.evicted().now_or_never().is_some()
    }

    #[test]
    fn a_source_is_an_ipv4_address_or_an_ipv6_prefix_and_loopback_has_no_limit() {
        for (addresses, is_limited) in [
            (["192.0.2.1", "::ffff:192.0.2.1", "192.0.2.1"], true),
            (["2001:db8::1", "2001:db8::2", "2001:db8::8000:0:0:1"], true),
            (["2001:db8::1", "2001:db8::2", "2001:db8:0:ff::1"], true),
            (["2001:db8::1", "2001:db8::2", "2001:db8:0:100::1"], false),
            (
                ["::ffff:192.0.2.1", "::ffff:192.0.2.2", "::ffff:192.0.2.3"],
                false,
            ),
            (["::ffff:127.0.0.1"; 3], false),
            (["::1"; 3], false),
        ] {
            let admission = small();
            let permits = addresses.map(|from| admit(&admission, from).unwrap());
            let evicted = permits.each_ref().map(|permit| is_evicted(permit));
            assert_eq!(evicted, [is_limited, false, false], "{addresses:?}");
        }
    }

    #[test]
    fn a_source_at_its_limit_gives_up_its_own_idle_connections_and_no_busy_one() {
        let admission = small();
        let other = admit(&admission, "192.0.2.2").unwrap();
        let permits = [(); 4].map(|()| admit(&admission, "192.0.2.1").unwrap().busy());
        assert!(admit(&admission, "192.0.2.1").is_none());
        let [_first, second, _third, _fourth] = permits;
        let idle = second.0.clone();
        drop(second);
        assert!(admit(&admission, "192.0.2.1").is_some());
        assert!(is_evicted(&idle) && !is_evicted(&other));
    }

    #[test]
    fn a_full_server_evicts_what_has_waited_longest_and_keeps_a_reserve_for_commands() {
        let admission = small();
        let from = |host: u8| admission.admit([192, 0, 2, host].into());
        let mut busy = Vec::from([1, 2, 3, 4].map(|host| from(host).unwrap().busy()));
        let (used, silent) = (from(5).unwrap(), from(6).unwrap());
        drop(used.clone().busy());
        busy.push(from(7).unwrap().busy());
        assert!(is_evicted(&silent) && !is_evicted(&used));
        busy.push(from(8).unwrap().busy());
        assert!(is_evicted(&used));
        assert!(from(9).is_none());
        busy.push(admit(&admission, "127.0.0.1").unwrap().busy());
        assert!(admit(&admission, "127.0.0.1").is_none());
        assert!(!busy.iter().any(|busy| is_evicted(&busy.0)));
        drop((busy, used, silent));
        let table = admission.table();
        assert!(table.connections.is_empty() && table.waiting.is_empty());
        assert!(table.sources.is_empty());
    }
}
