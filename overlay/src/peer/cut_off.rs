//! Which peers NAT cuts off. Such a peer needs much from the few parents that it reaches, and a greedy one would claim the same.
//! So others have to confirm it.
//!
//! - **report**: a peer tells its partners which peers it reaches only through a relay.
//! - **verdict**: most of the other connected members of a peer's cluster name it → it counts as cut off for [`HOLDS`], which outlasts a
//!   change of clusters. For a guest the own cluster counts; while that has no other member, its guests do.

use super::Peer;
use crate::{
    base::{identity::PeerId, time::Duration},
    context::links::LinkId,
    io::Refusal,
    message::Message,
};
use std::collections::{BTreeMap, BTreeSet};

const HOLDS: Duration = Duration::from_secs(30);
/// The most peers in a report.
const MAX_NAMED: usize = 64;

/// The reports of linked peers.
#[derive(Default)]
pub(super) struct Reports {
    heard: BTreeMap<PeerId, BTreeSet<PeerId>>,
    /// What each partner was told last.
    told: BTreeMap<PeerId, Vec<PeerId>>,
}

impl Reports {
    /// A link is gone.
    pub fn disconnected(&mut self, peer: PeerId) {
        self.heard.remove(&peer);
        self.told.remove(&peer);
    }

    /// The peers that most of these members name.
    fn confirmed(&self, members: &[PeerId]) -> impl Iterator<Item = PeerId> {
        let mut votes = BTreeMap::<PeerId, usize>::new();
        for &named in members.iter().filter_map(|it| self.heard.get(it)).flatten() {
            *votes.entry(named).or_default() += 1;
        }
        let others = |peer| members.len() - usize::from(members.contains(&peer));
        let confirmed = votes.into_iter().filter(move |it| 2 * it.1 > others(it.0));
        confirmed.map(|it| it.0)
    }
}

impl Peer {
    /// A linked peer names those that it reaches only through a relay.
    pub(super) fn on_relayed(&mut self, link: LinkId, peers: Vec<PeerId>) -> Result<(), Refusal> {
        if peers.len() > MAX_NAMED {
            return Err(Refusal::Malformed);
        }
        let from = self.context.links.peer(link);
        self.reports.heard.insert(from, peers.into_iter().collect());
        Ok(())
    }

    /// Sends the reports that have changed, and judges by those of the others.
    pub(super) fn review_cut_off(&mut self) {
        let (context, reports) = (&mut self.context, &mut self.reports);
        let (epoch, links) = (context.view.newest().clone(), &context.links);
        let relayed =
            (0..links.len()).filter(|it| links.connected(*it) && !links.carries_shards(*it));
        let relayed: Vec<PeerId> = relayed.map(|it| links.peer(it)).take(MAX_NAMED).collect();
        let mut to = Vec::new();
        let direct = (0..links.len()).filter(|it| links.carries_shards(*it));
        for link in direct.filter(|it| context.partners.of(*it).is_some()) {
            let told = reports.told.entry(links.peer(link)).or_default();
            if *told != relayed {
                told.clone_from(&relayed);
                to.push(link);
            }
        }
        for cluster in epoch.clusters() {
            let mut members = context.connected(cluster.members(), usize::MAX);
            if cluster.members() == [context.me] {
                members.extend(context.admitted().map(|it| links.peer(it)));
            }
            let confirmed = reports.confirmed(&members);
            let confirmed =
                confirmed.filter(|it| epoch.cluster_of(*it).unwrap_or(&epoch.own).id == cluster.id);
            for link in confirmed.filter_map(|it| links.find(it)) {
                context.partners.cut_off.insert(link, context.now + HOLDS);
            }
        }
        let now = context.now;
        context
            .partners
            .cut_off
            .retain(|link, until| now < *until && links.connected(*link));
        context.signal(to, &Message::Relayed(relayed));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_most_members_together_can_confirm_that_a_peer_is_cut_off() {
        let peer = |number: u8| PeerId([number; 32]);
        let members: Vec<PeerId> = (0..10).map(peer).collect();
        let mut reports = Reports::default();
        for number in (0..4).chain(10..30) {
            reports.heard.insert(peer(number), [peer(9)].into());
        }
        assert_eq!(reports.confirmed(&members).count(), 0);
        reports.heard.insert(peer(4), [peer(8), peer(9)].into());
        assert_eq!(reports.confirmed(&members).collect::<Vec<_>>(), [peer(9)]);
        reports.disconnected(peer(0));
        assert_eq!(reports.confirmed(&members).count(), 0);
    }
}
