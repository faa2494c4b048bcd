//! Bounds the connections that a front holds.

use hamlet_http::visitor::Visitor;
use std::{
    collections::{HashMap, hash_map::Entry},
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

/// One address has at most this part of them.
const SHARES: usize = 8;

#[derive(Default)]
struct Taken {
    all: usize,
    by_address: HashMap<IpAddr, usize>,
}

pub(super) struct Places {
    most: usize,
    taken: Arc<Mutex<Taken>>,
}

/// It is free again when this is dropped.
pub(super) struct Place(Arc<Mutex<Taken>>, IpAddr);

fn lock(taken: &Mutex<Taken>) -> MutexGuard<'_, Taken> {
    taken.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Places {
    pub fn new(most: usize) -> Places {
        Places {
            most,
            taken: Arc::default(),
        }
    }

    /// The source's address has a share beyond the limit, so that its calls get through to a full front.
    pub fn take(&self, from: IpAddr, is_source: bool) -> Option<Place> {
        let (address, share) = (Visitor::at(from).0, self.most / SHARES);
        let mut taken = lock(&self.taken);
        let own = taken.by_address.get(&address).copied().unwrap_or(0);
        let has_room = match is_source {
            true => taken.all < self.most + share,
            false => taken.all < self.most && own < share,
        };
        has_room.then(|| {
            taken.all += 1;
            taken.by_address.insert(address, own + 1);
            Place(self.taken.clone(), address)
        })
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut taken = lock(&self.0);
        taken.all -= 1;
        if let Entry::Occupied(mut own) = taken.by_address.entry(self.1) {
            *own.get_mut() -= 1;
            if *own.get() == 0 {
                own.remove();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_gets_its_share_and_the_source_reaches_a_full_front() {
        let places = Places::new(16);
        let take = |host: u8, is_source| {
            Vec::from_iter((0..99).map_while(|_| places.take([192, 0, 2, host].into(), is_source)))
        };
        let held = Vec::from_iter((0..9).map(|host| take(host, false)));
        assert_eq!(
            Vec::from_iter(held.iter().map(Vec::len)),
            [2, 2, 2, 2, 2, 2, 2, 2, 0]
        );
        assert_eq!(take(9, true).len(), 2);
        drop(held);
        assert_eq!(take(0, false).len(), 2);
        assert!(lock(&places.taken).by_address.is_empty());
    }
}
