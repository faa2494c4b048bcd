//! The second hop. While the node's uplink is scarce, a relay may get its stripe from a *root*: a relay that the node feeds.
//!
//! No tab is more than two relays from the node, so pairs form no cycle. A relay whose root leaves is a root itself.

use super::{Pair, Planner, TabId};

impl Planner {
    pub(super) fn spare_copies(&self) -> isize {
        self.scarcity.map_or(isize::MAX, |it| it.spare_copies)
    }

    /// The pair in which a tab receives a stripe.
    pub(super) fn upstream(&self, id: TabId, stripe: u8) -> Option<&Pair> {
        self.pairs
            .get(&self.tabs.get(&id)?.receives[usize::from(stripe)]?)
    }

    /// Whether a tab can relay a stripe as it gets it from another tab now.
    pub(super) fn can_pass_on(&self, id: TabId, stripe: u8) -> bool {
        let is_from_root =
            |pair: &Pair| pair.is_confirmed && self.upstream(pair.relay, stripe).is_none();
        self.spare_copies() <= 0
            && self
                .tabs
                .get(&id)
                .is_some_and(|it| it.standing.forwards_relayed)
            && self.upstream(id, stripe).is_some_and(is_from_root)
    }

    /// Closes the pairs of a stripe's smallest root that helps no tab to play, unless that is the only root.
    pub(super) fn prune(&mut self, stripe: u8) {
        let fed = self.tabs.iter().filter(|(id, _)| {
            self.upstream(**id, stripe)
                .is_none_or(|it| !it.is_confirmed)
        });
        let fed = fed.map(|(id, tab)| (*id, self.receivers(tab, stripe).collect::<Vec<_>>()));
        let roots: Vec<_> = fed.filter(|(_, pairs)| !pairs.is_empty()).collect();
        let idle = roots
            .iter()
            .filter(|(id, _)| roots.len() > 1 && !self.feeds_served(*id, stripe));
        for (id, _) in idle
            .map(|(_, pairs)| pairs)
            .min_by_key(|it| it.len())
            .into_iter()
            .flatten()
        {
            self.close(*id);
        }
    }

    /// Whether a tab is served, or any that gets a stripe through it.
    fn feeds_served(&self, id: TabId, stripe: u8) -> bool {
        self.tabs.get(&id).is_some_and(|tab| {
            !tab.standing.waits
                || self
                    .receivers(tab, stripe)
                    .any(|(_, it)| self.feeds_served(it, stripe))
        })
    }

    /// Whether a root could get its stripe from another root.
    pub(super) fn can_descend(&self, id: TabId, stripe: u8) -> bool {
        let relays = |id| {
            self.tabs
                .get(&id)
                .is_some_and(|it| self.receivers(it, stripe).next().is_some())
        };
        self.tabs.get(&id).is_some_and(|tab| {
            tab.standing.forwards_relayed
                && !self
                    .receivers(tab, stripe)
                    .any(|(_, receiver)| relays(receiver))
        })
    }
}
