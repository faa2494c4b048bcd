//! The rate of the one stream that all viewers of a source get: the encoder's own while that fits, or else the highest of a few
//! fixed rates that does. Rates are in bits per second.
//!
//! * **fit**: the node's budget covers the streams that no relay supplies, and budget and relays together cover all viewers.
//! * **down**: viewers wait, a crowd would have to, or those that never wait overload the uplink → at once to the rate that fits.
//! * **up**: a higher rate has fitted for a while, without a queue or anybody waiting → up by one step, or by two if the second fits too.
//!   Without a known limit it goes up by one, or as far as the uplink has carried before.
//! * **overshoot**: a queue follows a step up → down by one step.
//! * **back-off**: a step up is followed by one down → the next waits twice as long.
//!
//! No viewer counts for more than one stream, whatever it reports, and a slow downlink counts only while all viewers lag.
//!
//! That is the rule for tabs and players. [`StreamRateControl`] has the one for nodes.

mod nodes;
mod steps;

pub use nodes::StreamRateControl;

use hamlet_overlay::base::time::{Duration, Time};
use steps::Steps;

/// The lowest rate, unless another is set.
pub const FLOOR_BITS_PER_S: u64 = 400_000;
/// The share of what relays offer that is counted on.
const USABLE: f64 = 0.7;
/// The node keeps so many streams for roots, and so many for the next newcomer.
const FOR_ROOTS: f64 = 1.0;
const ROOM: f64 = 1.0;
/// The encoder's own stream returns with less room, since it would never have been given up at that supply.
const ROOM_FOR_OWN: f64 = 0.1;
/// A page has about so many bits. Those of a crowd are to leave within this time, and may take this share of the budget.
const PAGE_BITS: f64 = 2.4e6;
const PAGES_WITHIN_S: f64 = 3.0;
const MOST_FOR_PAGES: f64 = 0.6;
/// Newcomers, or those that wait, count once they are this share of the audience. Fewer soon have relays.
pub(crate) const CROWD: f64 = 0.1;
/// The first step down expects so many page requests for each of several newcomers: more come while it takes effect.
const CROWD_GROWS: f64 = 4.0;
/// A change takes about this long to reach the viewers. Until then, those that wait say nothing of the new rate.
const TAKES_EFFECT: Duration = Duration::from_secs(4);
/// An encoder needs about this long to start, and would begin anew for another rate.
const STARTS: Duration = Duration::from_secs(2);
/// How long a higher rate has to fit, at first and at most.
const HOLD: Duration = Duration::from_secs(6);
const LONGEST_HOLD: Duration = Duration::from_secs(240);
/// A queue within this time is put down to a step up. The encoder's own stream returns only at its next keyframe.
pub(crate) const SHOWS_WITHIN: Duration = Duration::from_secs(10);
/// A step up has failed if one down follows within this time.
const TRIAL: Duration = Duration::from_secs(30);

/// What a node and its viewers can give, and what these need. The [hub](crate::hub::Hub::supply) knows that of tabs.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Supply {
    /// What the node has for video and pages; `None` without a known limit. It is negative if players lack upload and are not added yet.
    pub(crate) budget: Option<f64>,
    /// Whether that is only what the paths carry while all viewers lag.
    pub(crate) is_by_lag: bool,
    /// What it has had for these at the least.
    pub(crate) carried: u64,
    /// Whether those that never wait take more than the upload limit allows, or than the uplink carries.
    pub(crate) is_overloaded: bool,
    /// Whether the uplink has a queue, which shows seconds before congestion does.
    pub(crate) queues: bool,
    /// What relays offer.
    pub(crate) relayed: f64,
    /// Those that have connected, and those of them that wait.
    pub(crate) viewers: f64,
    pub(crate) waiting: f64,
    /// The streams that no relay supplies: to viewers that have had the time to find relays, and to the others.
    pub(crate) unsupplied: f64,
    pub(crate) unpaired: f64,
    /// Those that load the page.
    pub(crate) loading: f64,
}

impl Supply {
    /// With players, which each take a whole stream from the node: those that have this upload together, and those that wait.
    pub fn and_players(self, admitted: usize, bits_per_s: u64, waiting: usize) -> Supply {
        let players = (admitted + waiting) as f64;
        Supply {
            budget: self.budget.map(|it| it + bits_per_s as f64),
            viewers: self.viewers + players,
            waiting: self.waiting + waiting as f64,
            unsupplied: self.unsupplied + players,
            ..self
        }
    }

    /// If the node may send its viewers no more than this, and plans to send them that much.
    pub fn within(self, bits_per_s: u64, planned_bits_per_s: u64) -> Supply {
        let most = bits_per_s as f64;
        Supply {
            budget: Some(self.budget.map_or(most, |it| it.min(most))),
            is_overloaded: self.is_overloaded || planned_bits_per_s > bits_per_s,
            ..self
        }
    }

    /// How many watch, or are about to.
    pub fn audience(&self) -> usize {
        (self.viewers + self.loading).round() as usize
    }

    fn is_crowd(&self, count: f64) -> bool {
        count > 0.0 && count >= CROWD * (self.viewers + self.loading)
    }

    /// The highest rate that all get, if so many more streams are kept free.
    fn fitting(&self, room: f64) -> f64 {
        let all = self.viewers + self.loading;
        let Some(budget) = self.budget.filter(|_| all > 0.0).map(|it| it.max(0.0)) else {
            return f64::INFINITY;
        };
        let (loading, unpaired) = match self.is_crowd(self.loading + self.unpaired) {
            true => (self.loading, self.unpaired),
            false => (0.0, 0.0),
        };
        let pages = (room * loading * PAGE_BITS / PAGES_WITHIN_S).min(MOST_FOR_PAGES * budget);
        let from_node = (self.unsupplied + unpaired + loading + FOR_ROOTS).min(all);
        let by_node = (budget - pages) / (from_node + room);
        by_node.min((budget + USABLE * self.relayed) / (all + room))
    }
}

/// Chooses the rate.
#[derive(Clone, Debug)]
pub struct RateControl {
    floor: u64,
    rate: Option<u64>,
    changed_at: Time,
    /// When the last change went up, until that has proved right.
    raised_at: Option<Time>,
    hold: Duration,
    has_room_since: Option<Time>,
}

impl RateControl {
    /// One that goes no lower than this.
    pub fn new(floor_bits_per_s: u64) -> RateControl {
        RateControl {
            floor: floor_bits_per_s,
            rate: None,
            changed_at: Time::ZERO,
            raised_at: None,
            hold: HOLD,
            has_room_since: None,
        }
    }

    /// Takes the supply, and the rate of the encoder's own stream. Returns the rate to encode at; `None` for that stream. It is to
    /// be called several times a second.
    pub fn update(&mut self, now: Time, supply: &Supply, own_bits_per_s: u64) -> Option<u64> {
        let own = own_bits_per_s as f64;
        let steps = Steps {
            floor: self.floor,
            own,
        };
        self.rate
            .take_if(|it| *it as f64 >= own || supply.audience() == 0);
        let present = self.rate.map_or(own, |it| it as f64);
        let waits = supply.is_crowd(supply.waiting);
        let has_started = self.changed_at + STARTS <= now;
        let is_settled = self.changed_at + TAKES_EFFECT <= now;
        if self.raised_at.take_if(|at| *at + TRIAL <= now).is_some() {
            self.hold = HOLD;
        }
        // The stream itself is given up only for those who wait, or are about to, and in an overload.
        let is_pressing = self.rate.is_some()
            || supply.is_overloaded
            || supply.is_crowd(supply.loading + supply.unpaired);
        let is_short = is_pressing && supply.fitting(0.0) < present;
        let newcomers = supply.loading + supply.unpaired;
        let expected = match self.rate {
            None if newcomers > 1.0 => Supply {
                loading: newcomers * CROWD_GROWS,
                ..*supply
            },
            _ => *supply,
        };
        // The limit of one path may be its downlink, where no newcomer needs room. The first step down keeps it to drain the queue.
        let is_alone = supply.is_by_lag && supply.audience() == 1;
        let room = match self.rate {
            Some(_) if is_alone => 0.0,
            _ => ROOM,
        };
        let lower = steps
            .within(expected.fitting(room))
            .filter(|it| (*it as f64) < present)
            .filter(|_| is_short && has_started || waits && is_settled);
        let is_too_high = supply.queues && has_started && self.is_on_trial(now);
        let lower = lower.or(steps.within(present - 1.0).filter(|_| is_too_high));
        if lower.is_some() {
            if self.raised_at.take().is_some() {
                self.hold = LONGEST_HOLD.min(2 * self.hold);
            }
            self.change(now, lower);
        } else if self.rate.is_some() {
            let fits = match supply.fitting(ROOM_FOR_OWN) >= own {
                true => own,
                false => supply.fitting(room),
            };
            let mut above = steps.all().map(|it| it as f64).filter(|it| *it > present);
            let most = match supply.budget {
                Some(_) => above.nth(1),
                None => above
                    .next()
                    .map(|it| it.max(supply.within(supply.carried, 0).fitting(ROOM))),
            };
            let higher = steps.within(most.map_or(fits, |it| fits.min(it)));
            let has_room = !waits && !supply.queues && higher.is_none_or(|it| it as f64 > present);
            self.has_room_since = self.has_room_since.or(Some(now)).filter(|_| has_room);
            if self.has_room_since.is_some_and(|at| at + self.hold <= now) {
                self.change(now, higher);
                self.raised_at = Some(now);
            }
        }
        self.rate
    }

    /// Whether a step up is being tried. The stream has to fill its rate then.
    pub fn is_on_trial(&self, now: Time) -> bool {
        self.raised_at.is_some_and(|at| now < at + SHOWS_WITHIN)
    }

    fn change(&mut self, now: Time, rate: Option<u64>) {
        (self.rate, self.changed_at, self.has_room_since) = (rate, now, None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::at;

    const OWN: u64 = 6_000_000;

    /// Phones behind an uplink. Those that do not fit wait.
    struct Show {
        control: RateControl,
        now_ms: u64,
        rate: Option<u64>,
    }

    impl Show {
        fn new(floor: u64) -> Show {
            Show {
                control: RateControl::new(floor),
                now_ms: 10_000,
                rate: None,
            }
        }

        /// Returns the changes, each with its second and its rate in kbit/s.
        fn run(&mut self, seconds: u64, supply: impl Fn(u64) -> Supply) -> Vec<(u64, u64)> {
            let changes = (0..4 * seconds).filter_map(|tick| {
                self.now_ms += 250;
                let supply = supply(self.rate.unwrap_or(OWN));
                let rate = self.control.update(at(self.now_ms), &supply, OWN);
                (std::mem::replace(&mut self.rate, rate) != rate)
                    .then(|| (tick / 4, rate.unwrap_or(OWN) / 1000))
            });
            changes.collect()
        }
    }

    fn phones(count: u64, budget: u64, rate: u64) -> Supply {
        Supply {
            budget: Some(budget as f64),
            viewers: count as f64,
            waiting: count.saturating_sub(budget / rate) as f64,
            unsupplied: count as f64,
            ..Supply::default()
        }
    }

    #[test]
    fn the_stream_stays_while_it_fits_falls_at_once_and_returns_slowly() {
        let mut show = Show::new(FLOOR_BITS_PER_S);
        assert_eq!(show.run(60, |rate| phones(2, 13_000_000, rate)), []);
        assert_eq!(
            show.run(60, |rate| phones(10, 16_000_000, rate)),
            [(0, 1300)]
        );
        let back = show.run(60, |rate| phones(1, 16_000_000, rate));
        assert_eq!(back, [(6, 2200), (12, 3800), (18, 6000)]);
    }

    #[test]
    fn the_stream_returns_to_an_audience_that_it_just_fits() {
        let mut show = Show::new(FLOOR_BITS_PER_S);
        assert_eq!(show.run(9, |rate| phones(3, 7_000_000, rate)), [(0, 1700)]);
        let back = show.run(60, |rate| phones(1, 7_000_000, rate));
        assert_eq!(back, [(6, 2900), (12, 5000), (18, 6000)]);
    }

    #[test]
    fn a_crowd_that_requests_the_page_lowers_the_rate_before_anybody_waits() {
        let loading = |budget| Supply {
            budget,
            loading: 5.0,
            ..Supply::default()
        };
        let mut show = Show::new(FLOOR_BITS_PER_S);
        assert_eq!(show.run(5, |_| loading(None)), []);
        assert_eq!(show.run(5, |_| loading(Some(16e6))), [(0, 400)]);
    }

    #[test]
    fn no_crowd_is_expected_after_a_single_newcomer() {
        let supply = Supply {
            budget: Some(1e6),
            viewers: 1.0,
            unpaired: 1.0,
            ..Supply::default()
        };
        let beside_a_player = |_| supply.and_players(1, OWN, 0);
        let changes = Show::new(FLOOR_BITS_PER_S).run(5, beside_a_player);
        assert_eq!(changes, [(0, 2200)]);
    }

    #[test]
    fn the_newcomers_of_a_large_audience_lower_nothing() {
        let supply = Supply {
            budget: Some(16e6),
            relayed: 1e10,
            viewers: 1000.0,
            waiting: 20.0,
            unpaired: 20.0,
            loading: 10.0,
            ..Supply::default()
        };
        assert_eq!(Show::new(FLOOR_BITS_PER_S).run(60, |_| supply), []);
    }

    #[test]
    fn without_a_known_limit_it_returns_to_what_was_carried_and_then_step_by_step() {
        let mut show = Show::new(FLOOR_BITS_PER_S);
        assert_eq!(show.run(5, |rate| phones(3, 2_000_000, rate)), [(0, 400)]);
        let unlimited = Supply {
            budget: None,
            carried: 12_000_000,
            ..phones(3, 2_000_000, 400_000)
        };
        assert_eq!(
            show.run(30, |_| unlimited),
            [(6, 2900), (12, 3800), (18, 5000), (24, 6000)]
        );
    }

    #[test]
    fn a_lone_tab_that_plays_gives_the_stream_up_only_in_an_overload() {
        for (is_overloaded, changes) in [(false, &[][..]), (true, &[(0, 1000)])] {
            let supply = Supply {
                is_overloaded,
                ..phones(1, 2_000_000, 1)
            };
            assert_eq!(Show::new(FLOOR_BITS_PER_S).run(9, |_| supply), changes);
        }
    }

    #[test]
    fn only_the_first_step_down_keeps_room_on_the_path_of_a_single_viewer() {
        for (viewers, first, second) in [(1, 2200, 1700), (2, 2900, 1300)] {
            let paths = |each| Supply {
                is_by_lag: true,
                is_overloaded: true,
                ..phones(viewers, viewers * each, 1)
            };
            let mut show = Show::new(FLOOR_BITS_PER_S);
            assert_eq!(show.run(3, |_| paths(4_400_000)), [(0, first)]);
            assert_eq!(show.run(3, |_| paths(2_000_000)), [(0, second)]);
        }
    }

    #[test]
    fn the_floor_holds() {
        for (floor, changes) in [
            (400_000, &[(0, 400)][..]),
            (900_000, &[(0, 900)]),
            (OWN, &[]),
        ] {
            assert_eq!(
                Show::new(floor).run(60, |rate| phones(100, 8_000_000, rate)),
                changes
            );
        }
    }

    #[test]
    fn a_step_that_keeps_failing_is_tried_ever_more_rarely() {
        // The budget looks larger than it is until it is used.
        let supply = |rate| {
            phones(
                10,
                if rate > 1_000_000 {
                    12_000_000
                } else {
                    15_000_000
                },
                rate,
            )
        };
        let changes = Show::new(FLOOR_BITS_PER_S).run(900, supply);
        let late = changes.iter().filter(|(second, _)| *second >= 420);
        assert!(changes.len() > 8 && late.count() <= 4, "{changes:?}");
    }

    #[test]
    fn a_queue_undoes_a_step_up_and_holds_the_next_back() {
        let mut show = Show::new(FLOOR_BITS_PER_S);
        assert_eq!(show.run(5, |rate| phones(3, 2_000_000, rate)), [(0, 400)]);
        let queues_above = |most| {
            move |rate| Supply {
                budget: None,
                queues: rate > most,
                ..phones(3, u64::MAX, rate)
            }
        };
        assert_eq!(show.run(60, queues_above(0)), []);
        assert_eq!(
            show.run(30, queues_above(550_000)),
            [(6, 550), (12, 750), (14, 550), (26, 750), (28, 550)]
        );
    }

    #[test]
    fn players_count_as_whole_streams() {
        let left = Supply {
            budget: Some(4e6),
            ..Supply::default()
        };
        let changes = Show::new(FLOOR_BITS_PER_S).run(1, |_| left.and_players(2, 2 * OWN, 1));
        assert_eq!(changes, [(0, 3800)]);
        let limited = left.and_players(2, 2 * OWN, 1).within(8_000_000, 0);
        assert_eq!(Show::new(FLOOR_BITS_PER_S).run(1, |_| limited), [(0, 1700)]);
    }

    #[test]
    fn a_viewer_that_never_waits_gets_a_rate_within_the_limit() {
        for (limit, changes) in [(OWN, &[][..]), (OWN - 1, &[(0, 2900)])] {
            let supply = Supply::default().and_players(1, OWN, 0).within(limit, OWN);
            assert_eq!(Show::new(FLOOR_BITS_PER_S).run(1, |_| supply), changes);
        }
    }
}
