//! Where the view places the peer of each link. A provider asks this for every subscriber and every request.

use crate::{
    context::links::{LinkId, LinkSet, Links},
    network::view::{Epoch, View},
};
use std::sync::Arc;

/// The links whose peers have a place nearby.
#[derive(Default)]
pub(super) struct Places {
    /// The newest epoch for which the set holds.
    of: Option<Arc<Epoch>>,
    /// Members of the own and of neighbouring clusters.
    pub around: LinkSet,
}

impl Places {
    /// Looks up the links that are `new`, and all others if the view has changed.
    pub fn follow(&mut self, view: &View, links: &Links, new: impl Iterator<Item = LinkId>) {
        let epoch = view.newest();
        let before = self.of.replace(epoch.clone());
        let look_up = |link| (self.around).set(link, epoch.cluster_of(links.peer(link)).is_some());
        match before.is_some_and(|it| Arc::ptr_eq(&it, epoch)) {
            true => new.for_each(look_up),
            false => (0..links.len()).for_each(look_up),
        }
    }
}
