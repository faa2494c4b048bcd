//! What the [rate control](crate::adaptive) of a source has to know of its tabs, and what these have to know of it.
//!
//! A minority of tabs that reject their relays counts as supplied. They get what the node has to spare, and lower nobody's rate.
//!
//! Congestion takes seconds to show. Until it has, the budget is guessed:
//!
//! * **crowd**: several open the link together → that of a home, or more than the node has ever sent if that is higher.
//! * **common lag**: [all viewers lag](super::lag) → what their paths carry, for a few seconds. The
//!   [streamer's own tab](Hub::join_on_host) does not count.
//!
//! Neither admitted players nor the last tab that is served ever wait. So an uplink that does not carry even these is reported as an overload.

use super::{
    Hub, STANDING, Session,
    lag::{CommonLag, Players, Tabs},
    uplink::{Load, PLANNED},
};
use crate::{
    adaptive::{SHOWS_WITHIN, Supply},
    planner::TabId,
};
use hamlet_overlay::base::time::{Duration, Time};
use std::collections::BTreeMap;

/// Somebody counts as loading the page for this long after the last request. At most so many are remembered.
const LOADS_WITHIN: Duration = Duration::from_secs(6);
const LOADING: usize = 1024;
/// A tab has found its relays after this time, if there are any.
const PAIRS_WITHIN: Duration = Duration::from_secs(6);
/// The tabs at one address count for no more streams than all others, but those of a household always do.
const HOUSEHOLD: f64 = 3.0;
/// So many addresses that have lately requested the page are a crowd.
const CROWD: usize = 3;
/// The budget of a home's uplink in bytes per second, and by how much any uplink is taken to exceed what it has carried.
const HOME: f64 = 2e6;
const UNTRIED: f64 = 1.5;
/// How long a common lag has to last at a lowered rate, since one lost packet halves a reading.
const LAG_LASTS: Duration = Duration::from_secs(1);
/// A queue comes and goes with the keyframes, and so counts for this long.
const QUEUE_LASTS: Duration = Duration::from_secs(1);
/// The uplink is overloaded if it carries less than this share of one stream for this long. A pause of the line is shorter.
const KEEPS_UP: f64 = 0.9;
const OVERLOAD_LASTS: Duration = Duration::from_millis(1500);
/// Newcomers wait this long at most for a rate that is about to fall.
const FALLS_WITHIN: Duration = Duration::from_secs(3);

/// What a hub keeps for the rate control.
#[derive(Default)]
pub(super) struct Adapting {
    /// When each address last requested a file of the page.
    loading: BTreeMap<u64, Time>,
    /// Until when the uplink counts as having a queue.
    queues_until: Time,
    lag: CommonLag,
    /// From when the present overload of the uplink counts.
    overloaded_at: Option<Time>,
    falls_until: Time,
    /// Until when an overload is put down to the last step up.
    trial_until: Time,
}

impl Adapting {
    /// Takes what the paths show.
    pub fn measure(&mut self, now: Time, load: &Load, tabs: Tabs, is_lowered: bool) {
        if load.has_bottleneck(|it| it.queue > STANDING) {
            self.queues_until = now + QUEUE_LASTS;
        }
        self.lag.measure(now, tabs, is_lowered);
    }

    /// Takes the rate of one stream, what all paths carry, and the capacity if that is measured.
    pub fn note_stream(&mut self, now: Time, stream: f64, carried: f64, capacity: Option<f64>) {
        let exceeds = capacity
            .or(self.lag.for_tabs(now, 1.0, Duration::ZERO))
            .is_some_and(|it| it < stream);
        let is_overloaded =
            exceeds && (carried < KEEPS_UP * stream || self.lag.is_any_player_behind());
        // It takes longer than a pause of the line for players to fall behind.
        let at = match stream == 0.0 && self.lag.are_all_players_behind() {
            true => now,
            false => self.overloaded_at.unwrap_or(now + OVERLOAD_LASTS),
        };
        self.overloaded_at = is_overloaded.then_some(at);
        if self.is_overloaded(now) {
            self.lag.note_overload();
        }
    }

    pub fn is_overloaded(&self, now: Time) -> bool {
        self.overloaded_at.is_some_and(|at| at <= now)
    }

    /// Whether newcomers had better wait for the lower rate.
    pub fn is_falling(&self, now: Time) -> bool {
        now < self.falls_until
    }

    /// Whether the lowered rate has lately gone up.
    pub fn is_on_trial(&self, now: Time) -> bool {
        now < self.trial_until
    }

    /// Takes the lowered rates before and after a change; `None` is the stream's own.
    fn note_change(&mut self, now: Time, before: Option<u64>, after: Option<u64>) {
        self.falls_until = Time::ZERO;
        match (before, after) {
            (Some(before), Some(rate)) if rate > before => self.trial_until = now + SHOWS_WITHIN,
            (_, Some(_)) => {}
            (_, None) => self.trial_until = Time::ZERO,
        }
    }

    /// The addresses that have lately requested the page.
    pub fn loading(&self, now: Time) -> impl Iterator<Item = u64> {
        let recent = self
            .loading
            .iter()
            .filter(move |(_, at)| now < **at + LOADS_WITHIN);
        recent.map(|(address, _)| *address)
    }

    /// The budget that a crowd is taken to find at an uplink that has carried this much.
    fn guess_for_crowd(&self, now: Time, carried: f64) -> Option<f64> {
        (self.loading(now).count() >= CROWD).then(|| HOME.max(UNTRIED * carried))
    }
}

/// The tabs at one address.
#[derive(Default)]
struct Group {
    tabs: f64,
    waiting: f64,
    unsupplied: f64,
    unpaired: f64,
}

impl<K: Copy + Ord> Hub<K> {
    /// A file of the page is requested from an [address](Hub::set_address).
    pub fn note_page(&mut self, now: Time, address: u64) {
        self.note_visitor();
        let loading = &mut self.adapting.loading;
        loading.retain(|_, at| now < *at + LOADS_WITHIN);
        if loading.len() < LOADING {
            loading.insert(address, now);
        }
    }

    /// A player at a public address asks to be admitted. Returns the upload that this frees, since the streamer's tab no longer counts.
    pub fn expect_player(&mut self, now: Time) -> u64 {
        let before = self.budget.load;
        if !self.has_had_visitors {
            self.note_visitor();
            self.admit(now);
        }
        (8.0 * (before - self.budget.load)) as u64
    }

    /// Tells it how the players behind the node's uplink fare, and the upload that is planned for them.
    pub fn note_players(&mut self, players: Players, planned_bits_per_s: u64) {
        let lag = &mut self.adapting.lag;
        (lag.players, lag.for_players) = (players, planned_bits_per_s as f64 / 8.0);
    }

    /// The adaptive quality is about to leave the stream's own rate.
    pub fn expect_lower_rate(&mut self, now: Time) {
        self.adapting.falls_until = now + FALLS_WITHIN;
    }

    /// From now on the adaptive quality has about this rate, which may be lower than the stream's own.
    pub fn note_rate(&mut self, now: Time, bits_per_s: u64, is_lowered: bool) {
        let lowered = is_lowered.then_some(bits_per_s);
        let before = std::mem::replace(&mut self.budget.lowered_bits_per_s, lowered);
        self.adapting.note_change(now, before, lowered);
        // A few segments of the former rate would fill the uplink for seconds.
        let sessions = self.sessions.values_mut().filter(|_| is_lowered);
        for session in sessions.filter(|it| it.is_interrupted || it.path.is_full()) {
            session.outbox.give_up();
        }
        for audience in self
            .audiences
            .values_mut()
            .filter(|it| it.stream.is_adaptive())
        {
            audience.rate.assume(bits_per_s as f64 / 8.0);
        }
    }

    /// What a common lag leaves for tabs, if no capacity is measured and no limit is lower.
    fn budget_by_lag(&self, now: Time) -> Option<f64> {
        let lasted = match self.budget.is_lowered() {
            true => LAG_LASTS,
            false => Duration::ZERO,
        };
        let budget = self.adapting.lag.for_tabs(now, PLANNED, lasted)?;
        let is_least = self.budget.proven_for_tabs().is_none_or(|it| budget < it);
        (is_least && self.budget.measured().is_none()).then_some(budget)
    }

    /// What the tabs of the adaptive quality need, and what there is for them.
    pub fn supply(&self, now: Time) -> Supply {
        let mut groups: BTreeMap<Result<u64, u64>, Group> = BTreeMap::new();
        let mut for_others = 0.0;
        let rejects = |id: TabId, session: &Session<K>| {
            let audience = self.audiences.get(&session.audience);
            audience.is_some_and(|it| it.planner.rejects_relays(now, id))
        };
        let rejecting = self.sessions.iter().filter(|(id, it)| rejects(**id, it));
        let rejecting = rejecting.count();
        let are_few = 2 * rejecting < self.sessions.len();
        for (id, session) in self.behind_uplink() {
            let audience = self.audiences.get(&session.audience);
            let Some(audience) = audience.filter(|it| it.stream.is_adaptive()) else {
                for_others += self.cost(id, session).served;
                continue;
            };
            let group = groups.entry(session.address.ok_or(id)).or_default();
            group.tabs += 1.0;
            if are_few && rejects(id, session) {
                continue;
            }
            group.waiting += f64::from(session.starves_since.is_some());
            let planner = &audience.planner;
            if !(session.waits && planner.is_carried(id)) {
                let share =
                    planner.share_from_node(id) - planner.share_of(planner.first_copies(id));
                match now < session.joined + PAIRS_WITHIN {
                    true => group.unpaired += share,
                    false => group.unsupplied += (share + session.repaired_share).min(1.0),
                }
            }
        }
        let loading = self.adapting.loading(now);
        let (proven, by_lag) = (self.budget.proven_for_tabs(), self.budget_by_lag(now));
        let budget =
            (by_lag.or(proven)).or_else(|| self.adapting.guess_for_crowd(now, self.budget.carried));
        let adaptive = self.audiences.values().filter(|it| it.stream.is_adaptive());
        let relayed = adaptive.map(|it| it.planner.supply_streams(now) * it.rate.bytes_per_s());
        let mut supply = Supply {
            budget: budget.map(|it| 8.0 * (it - for_others)),
            is_by_lag: by_lag.is_some(),
            carried: (8.0 * (PLANNED * self.budget.carried - for_others)) as u64,
            // Tabs that reject their relays fill the uplink until congestion shows its capacity.
            queues: now < self.adapting.queues_until && !(are_few && rejecting > 0),
            is_overloaded: self.budget.exceeds_limit() || self.adapting.is_overloaded(now),
            relayed: 8.0 * relayed.sum::<f64>(),
            loading: loading.filter(|it| !groups.contains_key(&Ok(*it))).count() as f64,
            ..Supply::default()
        };
        let all: f64 = groups.values().map(|it| it.tabs).sum();
        for group in groups.values() {
            // Behind a proxy that names no viewers all have one address, and nobody else could be harmed.
            let most = match all - group.tabs {
                0.0 => all,
                others => others.max(HOUSEHOLD),
            };
            let weight = (most / group.tabs).min(1.0);
            supply.viewers += weight * group.tabs;
            supply.waiting += weight * group.waiting;
            supply.unsupplied += weight * group.unsupplied;
            supply.unpaired += weight * group.unpaired;
        }
        supply
    }
}
