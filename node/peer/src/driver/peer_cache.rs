//! The peer cache, with which a peer finds its network again.

use crate::storage::journal::Met;
use hamlet_overlay::base::identity::PeerId;

/// How many peers are remembered.
const MAX_MET: usize = 64;

/// The peers that this one met last, and where they can be reached, the newest first. If it comes back after its cluster and
/// its contacts are gone, it asks them the way.
#[derive(Debug, Default)]
pub(super) struct PeerCache(Met);

impl PeerCache {
    /// Begins with the peers of an earlier run.
    pub fn new(mut met: Met) -> PeerCache {
        met.truncate(MAX_MET);
        PeerCache(met)
    }

    /// All of them.
    pub fn met(&self) -> &Met {
        &self.0
    }

    /// Takes note of the peers that are around now. Returns whether anything is new.
    pub fn meet(&mut self, around: Met) -> bool {
        let is_there = |peer: &PeerId| around.iter().any(|(one, _)| one == peer);
        let is_news = around.iter().take(MAX_MET).any(|one| !self.0.contains(one));
        if is_news {
            self.0.retain(|(peer, _)| !is_there(peer));
            self.0.splice(..0, around);
            self.0.truncate(MAX_MET);
        }
        is_news
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(number: u8, port: u8) -> (PeerId, Vec<String>) {
        (
            PeerId([number; 32]),
            vec![format!("/ip4/192.0.2.1/tcp/{port}")],
        )
    }

    #[test]
    fn the_last_ones_are_remembered_where_they_were_last() {
        let mut known = PeerCache::default();
        assert!(known.meet(vec![peer(1, 1), peer(2, 1)]));
        assert!(!known.meet(vec![peer(2, 1)]));
        assert!(known.meet(vec![peer(2, 2)]));
        assert_eq!(*known.met(), [peer(2, 2), peer(1, 1)]);
        assert!(known.meet((10..10 + MAX_MET as u8).map(|one| peer(one, 1)).collect()));
        assert_eq!(known.met().len(), MAX_MET);
        assert!(!known.met().contains(&peer(1, 1)));
    }
}
