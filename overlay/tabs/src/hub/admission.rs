//! Which tabs a node serves within its budget. A tab costs the stripes that it gets from the node, and its repairs.
//!
//! * **waiting**: a tab that does not fit gets relays, and from the node only the stripes of which it is a root. So it costs less
//!   and less, until it fits. It *starves* until it has enough relays to play by their repairs.
//! * **admission**: the cheapest first, and of those the one that came first. One tab is always served.
//! * **eviction**: only while the uplink is overloaded, and in the opposite order, so that the fewest have to wait. A
//!   mild overload after a step up of the lowered rate evicts nobody, since that step is undone.
//! * **pages**: while newcomers wait for their pages, nobody is admitted, and in a large audience tabs that others carry yield.
//! * **adaptive rate**: while it is about to fall, nobody is admitted, and newcomers wait unless their paths are free of queues.
//!   While it is lowered, pages hold nobody up.
//! * **backlog**: a newcomer gets earlier segments only from upload that is spare, and so none in a crowd; at a lowered rate, two
//!   segments at most.
//! * **offices**: tabs at an address that many share come last, since what they get from the node crosses their common line.

use super::{FLUENT, Hub, Session};
use crate::{adaptive::CROWD, planner::TabId};
use hamlet_overlay::base::time::{Duration, Time};
use std::collections::BTreeMap;

/// So many tabs at one address are an office.
const OFFICE: usize = 16;
/// A newcomer's backlog may take the spare upload of this time.
const BACKLOG_WITHIN: Duration = Duration::from_secs(2);
/// At a lowered rate the next keyframe is seldom over two seconds away, so only one that has just passed is worth its upload.
const LOWERED_BACKLOG: Duration = Duration::from_millis(500);

/// A tab is a newcomer for this long.
const NEWCOMER: Duration = Duration::from_secs(4);

/// What a tab costs, in bytes per second.
#[derive(Clone, Copy, Default)]
pub(super) struct Cost {
    pub waiting: f64,
    pub served: f64,
}

impl<K: Copy + Ord> Hub<K> {
    /// How much of the stream's past a tab may get that has just joined. Its first segment has to be a keyframe that is no older,
    /// or else the next one that comes.
    pub fn backlog(&self, now: Time) -> Duration {
        if self.adapting.is_falling(now) {
            return Duration::ZERO;
        }
        if self.budget.is_lowered() {
            return LOWERED_BACKLOG;
        }
        let Some(spare) = self.budget.spare() else {
            return match self.is_crowd_arriving(now) {
                true => Duration::ZERO,
                false => Duration::MAX,
            };
        };
        if self.spare_bits_per_s(now).is_some() || self.budget.downloads_wait(now) {
            return Duration::ZERO;
        }
        let seconds = BACKLOG_WITHIN.as_secs_f64() * spare / self.highest_rate();
        Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX)
    }

    /// Whether several newcomers come from public addresses, and are a tenth of the audience.
    fn is_crowd_arriving(&self, now: Time) -> bool {
        let is_new = |it: &&Session<K>| it.address.is_some() && now < it.joined + NEWCOMER;
        let connected = self.sessions.values().filter(is_new).count();
        let count = connected.max(self.adapting.loading(now).count());
        count > 1 && count as f64 >= CROWD * self.sessions.len() as f64
    }

    /// All tabs but the streamer's own.
    pub(super) fn behind_uplink(&self) -> impl Iterator<Item = (TabId, &Session<K>)> {
        let sessions = self.sessions.iter().map(|(id, it)| (*id, it));
        sessions.filter(|(id, _)| self.own_tab != Some(*id))
    }

    pub(super) fn cost(&self, id: TabId, session: &Session<K>) -> Cost {
        let Some(audience) = self.audiences.get(&session.audience) else {
            return Cost::default();
        };
        let (planner, rate) = (&audience.planner, audience.rate.bytes_per_s());
        let share = planner.share_from_node(id) + session.repaired_share;
        Cost {
            waiting: rate * planner.share_of(planner.first_copies(id)),
            served: rate * share.min(1.0),
        }
    }

    /// Decides who waits, and what is left of the budget.
    pub(super) fn admit(&mut self, now: Time) {
        let mut addresses: BTreeMap<u64, usize> = BTreeMap::new();
        for address in self.sessions.values().filter_map(|it| it.address) {
            *addresses.entry(address).or_default() += 1;
        }
        let (mut tabs, mut served, mut load) = (Vec::new(), 0, 0.0);
        if let Some(own) = self.own_tab.and_then(|id| self.sessions.get_mut(&id)) {
            (own.waits, own.starves_since) = (false, None);
        }
        for (id, session) in self.behind_uplink() {
            let cost = self.cost(id, session);
            let (extra, is_in_office) = (
                cost.served - cost.waiting,
                session.address.is_some_and(|it| addresses[&it] >= OFFICE),
            );
            load += if session.waits {
                cost.waiting
            } else {
                cost.served
            };
            served += usize::from(
                !session.waits || session.starves_since.is_none() && session.headers_withheld > 0,
            );
            tabs.push((id, (is_in_office, extra), session.waits));
        }
        tabs.sort_by(|(_, a, _), (_, b, _)| a.0.cmp(&b.0).then(a.1.total_cmp(&b.1)));
        let mut spare = self.budget.for_tabs().unwrap_or(f64::INFINITY) - load;
        let is_overloaded = self.budget.is_overloaded(load);
        let evicts =
            is_overloaded && !(self.adapting.is_on_trial(now) && self.budget.tolerates(load));
        for (_, (_, cost), waits) in tabs.iter_mut().rev() {
            if !*waits && evicts && spare < 0.0 && *cost > 0.0 && served > 1 {
                (*waits, spare, load, served) = (true, spare + *cost, load - *cost, served - 1);
            }
        }
        let (is_short, downloads_wait) =
            (self.budget.is_short(now), self.budget.downloads_wait(now));
        let is_falling = self.adapting.is_falling(now);
        let is_closed = is_overloaded || downloads_wait && !self.budget.is_lowered() || is_falling;
        for (id, (_, cost), mut waits) in tabs {
            let Some((session, audience)) = self.find(id) else {
                continue;
            };
            // While the uplink is short, one that others carry would otherwise take a share unasked whenever a relay leaves.
            let stays_aside = is_short
                && audience.planner.is_carried(id)
                && audience.planner.len() > super::SMALL_AUDIENCE;
            let yields = is_falling
                && now < session.joined + NEWCOMER
                && session.path.read(now).is_none_or(|it| it.queue >= FLUENT);
            if yields {
                session.outbox.give_up();
            }
            if !waits && (yields || stays_aside && (cost == 0.0 || downloads_wait)) {
                (waits, spare, load) = (true, spare + cost, load - cost);
            } else if waits
                && ((cost == 0.0 && !stays_aside)
                    || (cost > 0.0 && cost <= spare && !is_closed)
                    || served == 0 && !is_falling)
            {
                (waits, spare, load, served) = (false, spare - cost, load + cost, served + 1);
            }
            let starves = waits && !audience.planner.is_carried(id);
            (session.waits, session.starves_since) = (
                waits,
                session.starves_since.or(Some(now)).filter(|_| starves),
            );
            if starves {
                self.starved_at = Some(now);
            }
            if waits && cost > 0.0 {
                self.budget.note_shortage(now);
            }
        }
        self.budget.load = load;
    }
}
