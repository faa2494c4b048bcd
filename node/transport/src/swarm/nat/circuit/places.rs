//! The circuits that a relay has room for. They count for the peer that asked, so nobody can use up another's.

use hamlet_overlay::base::identity::PeerId;
use std::collections::BTreeMap;
use tokio::sync::oneshot;

/// The most circuits that one peer asks for, and the most to one peer: enough for a cluster and its neighbours.
const PER_PEER: usize = 64;
/// The most in all.
const MOST: usize = 1024;

/// Who asked for whom, and whether for more than hole punching.
type Key = (PeerId, PeerId, bool);

#[derive(Default)]
pub(crate) struct Places(BTreeMap<Key, oneshot::Sender<()>>);

/// The room for one circuit, until it is dropped.
pub(crate) struct Place(oneshot::Receiver<()>);

impl Place {
    /// Waits until another circuit needs it.
    pub(super) async fn lost(self) {
        // Nothing is ever sent.
        let _ = self.0.await;
    }
}

impl Places {
    /// A place for this circuit, which replaces an earlier one of the same two. If all are taken, the peer that has the most
    /// gives one up.
    pub fn take(&mut self, key: Key) -> Option<Place> {
        self.0
            .retain(|other, holder| *other != key && !holder.is_closed());
        let mut asked = BTreeMap::<PeerId, usize>::new();
        for (asker, ..) in self.0.keys() {
            *asked.entry(*asker).or_default() += 1;
        }
        let own = asked.get(&key.0).copied().unwrap_or(0);
        let inbound = self.0.keys().filter(|other| other.1 == key.1).count();
        if own >= PER_PEER || inbound >= PER_PEER {
            return None;
        }
        if self.0.len() >= MOST {
            let most = asked.into_iter().max_by_key(|(_, count)| *count);
            let (most, _) = most.filter(|(_, count)| *count > own + 1)?;
            self.0.extract_if(.., |other, _| other.0 == most).next();
        }
        let (holder, place) = oneshot::channel();
        self.0.insert(key, holder);
        Some(Place(place))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    fn key(asker: u8, other: u8) -> Key {
        (PeerId([asker; 32]), PeerId([other; 32]), true)
    }

    #[test]
    fn a_peer_holds_one_place_with_another_however_often_it_asks() {
        let mut places = Places::default();
        let mut held: Vec<Place> = (0..200).filter_map(|_| places.take(key(1, 2))).collect();
        assert!(held.pop().unwrap().lost().now_or_never().is_none());
        assert!(
            held.into_iter()
                .all(|place| place.lost().now_or_never().is_some())
        );
    }

    #[test]
    fn greedy_peers_keep_nobody_out() {
        let mut places = Places::default();
        let pairs = (0..40).flat_map(|asker| (0..100).map(move |other| key(asker, 100 + other)));
        let _held: Vec<Place> = pairs.filter_map(|key| places.take(key)).collect();
        assert_eq!(places.0.len(), MOST);
        let own: Vec<Place> = (0..20)
            .filter_map(|other| places.take(key(100, 101 + other)))
            .collect();
        assert_eq!((own.len(), places.0.len()), (20, MOST));
    }
}
