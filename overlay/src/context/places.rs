//! Where the view places the peer of each link. A provider asks this for every subscriber and every request.

use crate::{
    context::links::{LinkId, LinkSet, Links},
    network::view::{Epoch, View},
};
use std::sync::Arc;

/// The links whose peers have a place.
#[derive(Default)]
pub(super) struct Places {
    /// The newest epoch and the term for which the sets hold.
    of: Option<(Arc<Epoch>, u64)>,
    /// Members of the own and of neighbouring clusters.
    pub around: LinkSet,
    /// Members of any cluster, by the roster of the term.
    pub listed: LinkSet,
}

impl Places {
    /// Looks up the links that are `new`, and all others if the view has changed.
    pub fn follow(&mut self, view: &View, links: &Links, new: impl Iterator<Item = LinkId>) {
        let (epoch, term) = (view.newest(), view.founding.term_tag());
        let is_same = |(known, its): &(Arc<Epoch>, u64)| Arc::ptr_eq(known, epoch) && *its == term;
        if self.of.as_ref().is_some_and(is_same) {
            new.for_each(|link| self.look_up(view, links, link));
        } else {
            self.of = Some((epoch.clone(), term));
            (0..links.len()).for_each(|link| self.look_up(view, links, link));
        }
    }

    fn look_up(&mut self, view: &View, links: &Links, link: LinkId) {
        let (peer, roster) = (links.peer(link), view.founding.roster());
        let is_around = view.newest().cluster_of(peer).is_some();
        self.around.set(link, is_around);
        let is_listed = roster.is_some_and(|roster| roster.member(peer).is_some());
        self.listed.set(link, is_listed);
    }
}
