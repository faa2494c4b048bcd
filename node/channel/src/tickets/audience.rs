//! A source's estimate of its audience. Connected nodes report their viewers, and stand for the members that are not connected.

use hamlet_overlay::base::identity::PeerId;
use std::collections::BTreeMap;

#[derive(Default)]
pub struct Audience {
    /// The viewers at this node of each source that announces an audience.
    pub own: BTreeMap<PeerId, u16>,
    /// What each connected node has reported of this node's stream; 0 until it does.
    reports: BTreeMap<PeerId, u16>,
}

impl Audience {
    pub fn connected(&mut self, nodes: &[PeerId]) {
        let report = |node: &PeerId| (*node, self.reports.get(node).copied().unwrap_or(0));
        self.reports = nodes.iter().map(report).collect();
    }

    pub fn report(&mut self, node: PeerId, viewers: u16) {
        self.reports.entry(node).and_modify(|it| *it = viewers);
    }

    /// The viewers at other nodes, of which the network has this many.
    pub fn elsewhere(&self, nodes: usize) -> usize {
        let reported: usize = self.reports.values().map(|it| usize::from(*it)).sum();
        let playing = self.reports.values().filter(|it| **it > 0).count();
        let unheard = nodes.saturating_sub(self.reports.len());
        reported + unheard * playing / self.reports.len().max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unconnected_nodes_count_one_viewer_at_most_and_strangers_none() {
        let (mut audience, node) = (Audience::default(), |number| PeerId([number; 32]));
        audience.connected(&[0, 1, 2, 3].map(node));
        for (number, viewers) in [(0, 50), (1, 1), (2, 1), (9, 1000)] {
            audience.report(node(number), viewers);
        }
        assert_eq!([4, 104].map(|nodes| audience.elsewhere(nodes)), [52, 127]);
        audience.connected(&[1, 2].map(node));
        assert_eq!(audience.elsewhere(0), 2);
    }
}
