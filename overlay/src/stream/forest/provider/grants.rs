//! Grants: children get the slots that they subscribe to, within four bounds.
//!
//! * **entitlement**: a partner is entitled to a quarter of a stream, or to as many slots as it has earned by its own shards. A peer
//!   that only watches is never probed, and is entitled to none.
//! * **guests**: a few keys suffice to become the partner of a chosen peer. So all guests together get at most [`GUEST_STREAMS`].
//!   Roots that the source has chosen outside the draw count among them.
//! * **allowance**: all other slots together, those of peers that are no partners included, are at most three quarters of a stream. A
//!   partner that NAT cuts off may have up to a whole stream besides.
//! * **capacity**: beyond it, slots are taken first from those that do not give, then from whoever has most beyond its entitlement,
//!   then from guests, and then from whoever takes most beyond what it has earned. Last go the entitlements of partners that NAT cuts off,
//!   and a root's own slots.

use super::{Child, LEASE, Provider, Shared};
use crate::context::links::LinkId;

/// The allowance, as a percentage of a stream. It is less than a whole one, so no peer lives on a single parent's.
const ALLOWANCE_PERCENT: usize = 75;
/// Half of the most that a viewer gives. A crowd that arrives has only guests, so it cannot be much less.
const GUEST_STREAMS: usize = 4;

impl Child {
    /// The most slots that it may have.
    pub(super) fn most(&self, shared: &Shared, link: LinkId) -> u8 {
        let (now, state) = (shared.now(), &shared.links[link]);
        if self.credit.is_refused(now) {
            0
        } else if state.is_suspect(now) {
            1
        } else if state.delivered.is_none() && !shared.context.links.only_watches(link) {
            shared.loan()
        } else {
            shared.k
        }
    }

    /// How many slots it has beyond its entitlement.
    fn excess(&self, shared: &Shared, link: LinkId) -> u8 {
        self.granted
            .slots
            .len()
            .saturating_sub(entitlement(shared, link))
    }

    /// The same, if they come from the allowance.
    fn allowed(&self, shared: &Shared, link: LinkId) -> u8 {
        if is_cut_off(shared, link) {
            0
        } else {
            self.excess(shared, link)
        }
    }

    /// Whether it has slots although it has not shown that it gives. A newcomer needs one shard to show that.
    fn only_takes(&self, shared: &Shared, link: LinkId) -> bool {
        let state = &shared.links[link];
        (state.delivered.is_none() || shared.avoids(link)) && self.granted.slots.len() > 1
            || state.is_suspect(shared.now())
    }
}

pub(super) fn allowance(shared: &Shared) -> usize {
    usize::from(shared.k) * ALLOWANCE_PERCENT / 100
}

/// The most slots that all guests together get.
pub(super) fn guest_share(shared: &Shared) -> usize {
    usize::from(shared.k) * GUEST_STREAMS
}

/// Whether its cluster has confirmed that a partner reaches few peers.
pub(super) fn is_cut_off(shared: &Shared, link: LinkId) -> bool {
    shared.context.partners.cut_off.contains_key(&link) && shared.partnership(link).is_some()
}

/// The source is everybody's last resort, and its small capacity is its allowance.
pub(super) fn entitlement(shared: &Shared, link: LinkId) -> u8 {
    match shared.partnership(link) {
        _ if shared.is_source() => shared.k,
        _ if shared.context.links.only_watches(link) => 0,
        Some(_) => shared.share().max(shared.links[link].earned()),
        None => 0,
    }
}

impl Provider {
    /// How many slots come from the allowance.
    pub(super) fn allowed(&self, shared: &Shared) -> usize {
        let each = self
            .children
            .iter()
            .map(|(link, it)| it.allowed(shared, *link));
        each.map(usize::from).sum()
    }

    /// How many slots guests have.
    pub(super) fn of_guests(&self, shared: &Shared) -> usize {
        let guests = self
            .children
            .iter()
            .filter(|it| shared.leads_to_guest(*it.0));
        guests.map(|it| usize::from(it.1.granted.slots.len())).sum()
    }

    /// Takes slots away until the others fit. Returns the children that lost any.
    pub(super) fn shed(&mut self, shared: &Shared, asker: Option<LinkId>) -> Vec<LinkId> {
        let mut cut = Vec::new();
        for _ in allowance(shared)..self.allowed(shared) {
            cut.extend(self.cut(shared, asker, |link, it| it.allowed(shared, link) > 0));
        }
        for _ in guest_share(shared)..self.of_guests(shared) {
            cut.extend(self.cut(shared, asker, |link, _| shared.leads_to_guest(link)));
        }
        for _ in self.capacity.shards..self.granted() {
            cut.extend(self.cut(shared, asker, |_, _| true));
        }
        cut
    }

    /// Takes a slot from the child with the weakest claim, of those that are `concerned`.
    fn cut(
        &mut self,
        shared: &Shared,
        asker: Option<LinkId>,
        concerned: impl Fn(LinkId, &Child) -> bool,
    ) -> Option<LinkId> {
        let (own, now) = (self.own, shared.now());
        let served = self
            .children
            .iter_mut()
            .filter(|(link, it)| !it.granted.slots.is_empty() && concerned(**link, it));
        let (&link, child) = served.max_by_key(|&(&link, ref it)| {
            let others = it.granted.slots.without(own).len();
            (
                it.only_takes(shared, link),
                it.excess(shared, link),
                shared.leads_to_guest(link),
                !is_cut_off(shared, link),
                others > 0,
                i16::from(others) - i16::from(shared.links[link].earned()),
                Some(link) == asker,
                it.added.1,
            )
        })?;
        let slots = &mut child.granted.slots;
        let slot = slots
            .iter()
            .max_by_key(|it| (!own.contains(*it), child.added.0.contains(*it)))?;
        slots.remove(slot);
        let is_limited = shared.context.upload.ceiling().is_some();
        if shared.gives(link) && is_limited && child.since + LEASE < now {
            self.denied_at = Some(now);
        }
        Some(link)
    }
}
