//! Which links lead to [partners](crate::network::draw).

use crate::{
    base::{identity::PeerId, time::Time},
    context::links::{LinkId, LinkSet, Links},
    network::{
        draw::{Draw, Partnership},
        roster::Mutant,
        view::{Epoch, View},
    },
};
use std::{collections::BTreeMap, sync::Arc};

/// A peer's partners.
#[derive(Default)]
pub(crate) struct Partners {
    draw: Option<Draw>,
    /// The epochs from which it was made.
    epochs: Vec<Arc<Epoch>>,
    last_term: Option<Draw>,
    /// When the term of `draw` began here.
    pub since: Time,
    /// Whether this peer has no place in a cluster.
    pub is_guest: bool,
    by_link: Vec<Option<Partnership>>,
    /// The partners that have no place in a cluster.
    guests: LinkSet,
    /// Without an owner: the peers that wait in its cluster for a place, in ascending order.
    visitors: Vec<PeerId>,
    /// The links whose peers NAT cuts off, and until when that holds.
    pub cut_off: BTreeMap<LinkId, Time>,
}

impl Partners {
    /// Verifies the links that are `new`, and all others if the view has changed.
    pub fn follow(&mut self, view: &View, me: PeerId, now: Time, links: &Links, new: &[LinkId]) {
        self.by_link.resize(links.len(), None);
        let is_new_term = self.draw.as_ref().map(Draw::term) != Some(view.founding.term_tag());
        let known = self.epochs.iter().map(Arc::as_ptr);
        if !is_new_term && known.eq(view.epochs().map(Arc::as_ptr)) {
            return new.iter().for_each(|it| self.verify(view, links, *it));
        }
        let before = self.draw.replace(Draw::new(view, me));
        if is_new_term {
            (self.last_term, self.since) = (before, now);
        }
        self.is_guest = view.newest().own.place(me).is_none();
        self.epochs = view.epochs().cloned().collect();
        (0..links.len()).for_each(|it| self.verify(view, links, it));
    }

    /// These peers wait in its cluster. Without an owner no roster could draw their partners, so its members are those.
    pub fn host(&mut self, view: &View, links: &Links, visitors: Vec<PeerId>) {
        if view.founding.owner().is_none() && self.visitors != visitors {
            self.visitors = visitors;
            (0..links.len()).for_each(|it| self.verify(view, links, it));
        }
    }

    fn verify(&mut self, view: &View, links: &Links, link: LinkId) {
        let verify = |draw: &Option<Draw>| draw.as_ref()?.verify(links.peer(link));
        let visits = self.visitors.binary_search(&links.peer(link)).is_ok();
        self.by_link[link] = verify(&self.draw)
            .or(visits.then_some(Partnership::Guest))
            .or_else(|| verify(&self.last_term).map(|_| Partnership::LastTerm))
            .or(Mutant::UnverifiedDraw.is_on().then_some(Partnership::Cycle));
        let is_guest = matches!(
            self.by_link[link],
            Some(Partnership::Guest | Partnership::LastTerm)
        ) && (visits || view.founding.cluster_of(links.peer(link)).is_none());
        self.guests
            .set(link, is_guest && !Mutant::UnboundedGuests.is_on());
    }

    /// Whether a partner is a guest. Anybody can try keys until one is drawn for a chosen peer.
    pub fn is_drawn_guest(&self, link: LinkId) -> bool {
        self.guests.contains(link)
    }

    pub fn of(&self, link: LinkId) -> Option<Partnership> {
        *self.by_link.get(link)?
    }

    /// The partners of this term that are members.
    pub fn members(&self) -> impl Iterator<Item = PeerId> {
        self.draw.iter().flat_map(Draw::members)
    }
}
