//! Where walks end: chance decides, and captured clusters on the way.

use super::{Crossing, Peer, Placement};

impl Placement {
    /// Whether a walk may end in a cluster that another one brought.
    fn may_end(&self, cluster: usize, from: usize) -> bool {
        let has_share = || self.ends[cluster].has_share(from as u64, &self.around[cluster]);
        !self.settings.evenly || has_share()
    }

    fn has_room(&self, cluster: usize) -> bool {
        self.members[cluster].len() < self.settings.slots
    }

    /// The cluster beside a captured one that is nearest to being captured too and takes a walk that it brings.
    fn victim(&self, captured: usize) -> Option<usize> {
        let around = self.around[captured].iter().map(|next| *next as usize);
        let takes = |next: &usize| {
            self.has_room(*next) && !self.is_captured(*next) && self.may_end(*next, captured)
        };
        let margin = |next: &usize| {
            let size = self.members[*next].len();
            self.settings.model.faults(size + 1) - self.byzantine[*next]
        };
        around
            .filter(takes)
            .min_by_key(|next| (margin(next), *next))
    }

    /// Where a walk of this peer ends.
    pub(super) fn walk(&mut self, peer: Peer) -> usize {
        let (mut from, end) = self.follow(peer);
        if self.is_captured(end) {
            // It takes whom it likes.
            from = None;
        }
        if let Some(from) = from {
            let now = (self.now * 60_000.0) as u64;
            self.ends[end].note(from as u64, now);
        }
        end
    }

    /// Which cluster brings a walk of this peer to its end, if it does not end where it began, and where that is.
    fn follow(&mut self, peer: Peer) -> (Option<usize>, usize) {
        let mut at = self.below(self.settings.clusters);
        let mut from = None;
        let mut left = self.steps;
        // A walk that finds no room goes on; after this many steps there is none anywhere.
        for _ in 0..10_000 {
            let (is_captured, crossing) = (self.is_captured(at), self.settings.crossing);
            let refuses = is_captured && crossing == Crossing::Refuse && !self.is_byzantine(peer);
            let has_room = self.has_room(at) && !refuses;
            let steers = matches!(crossing, Crossing::Keep | Crossing::Shove);
            if is_captured && steers && self.is_byzantine(peer) {
                let shoves = crossing == Crossing::Shove;
                if let Some(victim) = shoves.then(|| self.victim(at)).flatten() {
                    return (Some(at), victim);
                }
                if has_room {
                    return (from, at);
                }
            }
            let may_end = is_captured || from.is_none_or(|from| self.may_end(at, from));
            if left == 0 && has_room && may_end {
                return (from, at);
            }
            left = left.saturating_sub(1);
            // Every third stays.
            let way = self.below(self.around[at].len() * 3 / 2);
            if let Some(next) = self.around[at].get(way) {
                from = Some(std::mem::replace(&mut at, *next as usize));
            }
        }
        (from, at)
    }
}
