//! Requests of peers that no slot links with this one. An allowance limits each link; a budget limits any number of
//! keys together.
//!
//! * **request budget**: peers that give may request what subscriptions leave of the capacity, all others a quarter of
//!   the stream. Each group may take [`BURST`] segments at once, which is what a newcomer needs to begin.

use super::{grants::Rank, share};
use crate::{
    context::{PeerContext, links::LinkId},
    network::{admission::Admission, view::SegmentNumber},
    stream::Stream,
};

const BURST: usize = 10;

/// How many shards and lists were requested beyond what the upload has made up for.
#[derive(Default)]
pub(in crate::stream) struct Requested {
    by_givers: usize,
    by_others: usize,
}

impl Stream {
    /// Raises budgets, and the allowances of the links that subscriptions use, as a segment begins.
    pub(in crate::stream) fn refill_mesh(&mut self, context: &PeerContext, newest: SegmentNumber) {
        let (share, cap) = (share(self.k), 2 * u16::from(self.k));
        let outside = |link: &LinkId| !context.shares_slots(*link);
        for link in self.mesh_links().filter(outside).collect::<Vec<_>>() {
            let more = match self.rank(context, link) {
                Rank::Gives => share.into(),
                Rank::Untested | Rank::Watches => 1,
                Rank::Takes => u16::from(newest.is_multiple_of(8)),
                Rank::Refused => 0,
            };
            self.refill(link, more, cap);
        }
        let free = self
            .capacity(context)
            .saturating_sub(self.push.subscribers.granted());
        let Requested {
            by_givers,
            by_others,
        } = &mut self.push.requested;
        *by_givers = by_givers.saturating_sub(free.max(share.into()));
        *by_others = by_others.saturating_sub(share.into());
    }

    /// Takes up to `count` shards or lists for a link from its budget. Returns how many it may get.
    pub(in crate::stream) fn spend(
        &mut self,
        context: &PeerContext,
        link: LinkId,
        count: u8,
    ) -> u8 {
        if count == 0 || context.shares_slots(link) {
            return count;
        }
        let is_open = context.view.founding.admitted().policy == Admission::Open;
        if !is_open && !context.is_admitted(link) && !context.newest().guests.contains(&link) {
            return 0;
        }
        let requested = match self.rank(context, link) {
            Rank::Gives => &mut self.push.requested.by_givers,
            Rank::Untested | Rank::Watches => &mut self.push.requested.by_others,
            // They get nothing that a newcomer may be waiting for.
            Rank::Takes if self.push.requested.by_others == 0 => {
                self.push.requested.by_others = share(self.k).into();
                return 1;
            }
            Rank::Takes | Rank::Refused => return 0,
        };
        let left = (BURST * usize::from(self.k)).saturating_sub(*requested);
        // A provider's probe must not fail for an empty budget.
        let probe = usize::from(!self.push.providers.slots_at(link).is_empty());
        let count = usize::from(count).min(left.max(probe));
        *requested += count;
        count as u8
    }
}
