//! Requests of peers that no slot links with this one. An allowance limits each link; a budget limits any number of
//! keys together.
//!
//! * **request budget**: peers that give may request what subscriptions leave of the capacity, all others a quarter of
//!   the stream. Each group may take [`BURST`] segments at once, which is what a newcomer needs to begin.

use super::{Push, StreamState, grants::Rank, share};
use crate::{
    context::{PeerContext, links::LinkId},
    network::{admission::Admission, view::SegmentNumber},
};

const BURST: usize = 10;

/// How many shards and lists were requested beyond what the upload has made up for.
#[derive(Default)]
pub(in crate::stream) struct Requested {
    by_givers: usize,
    by_others: usize,
}

impl Push {
    /// Raises budgets, and the allowances of the links that subscriptions use, as a segment begins.
    pub fn refill_mesh(
        &mut self,
        stream: &StreamState,
        context: &PeerContext,
        newest: SegmentNumber,
    ) {
        let (share, cap) = (share(stream.k), 2 * u16::from(stream.k));
        let outside = |link: &LinkId| !context.shares_slots(*link);
        let links = self.subscribers.links().chain(self.providers.links());
        for link in links.filter(outside).collect::<Vec<_>>() {
            let more = match self.members.rank(stream, context, link) {
                Rank::Gives => share.into(),
                Rank::Untested | Rank::Watches => 1,
                Rank::Takes => u16::from(newest.is_multiple_of(8)),
                Rank::Refused => 0,
            };
            self.refill(link, more, cap);
        }
        let free = self
            .subscribers
            .capacity(stream, context)
            .saturating_sub(self.subscribers.granted());
        let Requested {
            by_givers,
            by_others,
        } = &mut self.requested;
        *by_givers = by_givers.saturating_sub(free.max(share.into()));
        *by_others = by_others.saturating_sub(share.into());
    }

    /// Takes up to `count` shards or lists for a link from its budget. Returns how many it may get.
    pub fn spend(
        &mut self,
        stream: &StreamState,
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
        let requested = match self.members.rank(stream, context, link) {
            Rank::Gives => &mut self.requested.by_givers,
            Rank::Untested | Rank::Watches => &mut self.requested.by_others,
            // They get nothing that a newcomer may be waiting for.
            Rank::Takes if self.requested.by_others == 0 => {
                self.requested.by_others = share(stream.k).into();
                return 1;
            }
            Rank::Takes | Rank::Refused => return 0,
        };
        let left = (BURST * usize::from(stream.k)).saturating_sub(*requested);
        // A provider's probe must not fail for an empty budget.
        let probe = usize::from(!self.providers.slots_at(link).is_empty());
        let count = usize::from(count).min(left.max(probe));
        *requested += count;
        count as u8
    }
}
