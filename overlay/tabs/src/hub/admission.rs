//! Which tabs a node serves within its budget. A tab costs the stripes that it gets from the node, and its repairs.
//!
//! * **waiting**: a tab that does not fit gets headers and relays, and from the node only the stripes that it relays itself.
//!   So it costs less and less, until it fits.
//! * **admission**: the cheapest first, and of those the one that came first. One tab is always served.
//! * **eviction**: only while the uplink is overloaded, and in the opposite order, so that the fewest have to wait.
//! * **repairs**: a tab that waits gets only those of stripes that it relays, and so do all while the uplink is full.
//! * **upload limit**: the driver keeps to it by refusing tabs. Near it, pairs are planned as if the uplink were scarce, so that more fit.

use super::{Hub, Session};
use crate::planner::TabId;
use hamlet_overlay::base::time::{Duration, Time};

/// The share of the budget for stripes that tabs relay. Further relays get theirs over a second hop.
const FOR_ROOTS: f64 = 1.0 / 3.0;
/// The load is near the upload limit for this long after it was above this share of it.
const NEAR_FOR: Duration = Duration::from_secs(900);
const NEAR: f64 = 0.8;

/// What a tab costs, in bytes per second.
#[derive(Clone, Copy, Default)]
pub(super) struct Cost {
    pub waiting: f64,
    pub served: f64,
}

/// What is left of the budget, in bytes per second.
#[derive(Clone, Copy)]
pub(super) struct Spare {
    pub budget: f64,
    pub in_all: f64,
    /// Negative if relays get more than their part from the node.
    pub for_roots: f64,
}

impl<K: Copy + Ord> Hub<K> {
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

    /// Decides who waits, and what is left of the budget. Returns what pairs are to be planned within.
    pub(super) fn admit(&mut self, now: Time) -> Option<Spare> {
        let (mut load, mut first_copies) = (0.0, 0.0);
        let (mut tabs, mut served) = (Vec::new(), 0);
        for (&id, session) in &self.sessions {
            let cost = self.cost(id, session);
            first_copies += cost.waiting;
            load += if session.waits {
                cost.waiting
            } else {
                cost.served
            };
            served += usize::from(!session.waits);
            tabs.push((id, cost.served - cost.waiting, session.waits));
        }
        tabs.sort_by(|a, b| a.1.total_cmp(&b.1));
        let budget = self.uplink.budget();
        let mut spare = budget.unwrap_or(f64::INFINITY) - load;
        let is_overloaded = self.uplink.is_overloaded(load);
        for (_, cost, waits) in tabs.iter_mut().rev() {
            if !*waits && is_overloaded && spare < 0.0 && *cost > 0.0 && served > 1 {
                (*waits, spare, served) = (true, spare + *cost, served - 1);
            }
        }
        for (id, cost, mut waits) in tabs {
            if waits && (cost == 0.0 || (cost <= spare && !is_overloaded) || served == 0) {
                (waits, spare, served) = (false, spare - cost, served + 1);
            }
            if waits {
                self.waited_at = Some(now);
            }
            self.sessions.entry(id).and_modify(|it| it.waits = waits);
        }
        let within = |budget: f64, spare: f64| Spare {
            budget,
            in_all: spare.max(0.0),
            for_roots: budget * FOR_ROOTS - first_copies,
        };
        self.spare = budget.map(|budget| within(budget, spare));
        if self.limit.is_some_and(|limit| load > NEAR * limit) {
            self.near_limit_until = now + NEAR_FOR;
        }
        let limit = self.limit.filter(|_| now < self.near_limit_until);
        let limit = limit.filter(|it| budget.is_none_or(|budget| *it < budget));
        limit.map(|it| within(it, it - load)).or(self.spare)
    }
}
