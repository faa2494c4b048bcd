//! The rate of one rendition, in bits per second. `None` is the stream's own.
//!
//! * **down**: it is too high → at once to the step that fits.
//! * **up**: a higher step has fitted for a moment → up, on trial.
//! * **back-off**: a step down ends a trial → a rest, twice as long each time.

use super::backoff::Backoff;
use hamlet_overlay::base::time::{Duration, Time};

/// Each is about a third above the last.
const STEPS_KBITS_PER_S: [u64; 11] = [
    400, 550, 750, 1000, 1300, 1700, 2200, 2900, 3800, 5000, 6500,
];
/// Encoding anew for a smaller gain than to this share of the stream's rate is not worth its loss.
const WORTHWHILE: f64 = 0.85;
/// An encoder needs about this long to start, and would begin anew for another rate.
const STARTS: Duration = Duration::from_secs(2);
/// How long a higher step has to fit. What relays offer is an estimate, so the rate rises by this factor at most.
const HOLD: Duration = Duration::from_secs(2);
const STEEPEST: f64 = 4.0;
/// A step up has stood its trial after this time. For the first part of it the stream has to fill its rate.
const TRIAL: Duration = Duration::from_secs(30);
const FILLED: Duration = Duration::from_secs(10);
const RESTS: Backoff = Backoff::new(4, 240);

/// The few rates at which a stream is encoded anew: from a floor up to its own.
#[derive(Clone, Copy)]
pub(super) struct Steps {
    pub floor: u64,
    pub own: u64,
}

impl Steps {
    /// The lowest comes first.
    pub fn all(self) -> impl Iterator<Item = u64> {
        let steps = STEPS_KBITS_PER_S.into_iter().map(|it| 1000 * it);
        let steps = [self.floor]
            .into_iter()
            .chain(steps.filter(move |it| *it > self.floor));
        steps.filter(move |it| *it as f64 <= WORTHWHILE * self.own as f64)
    }

    /// The highest that fits, or else the lowest; `None` if the stream itself is the choice.
    pub fn highest(self, fits: impl Fn(u64) -> bool) -> Option<u64> {
        let highest = self.all().filter(|it| fits(*it)).last();
        highest.or(self.all().next()).filter(|_| !fits(self.own))
    }
}

#[derive(Clone, Copy, Default, PartialEq)]
enum State {
    #[default]
    Steady,
    Trial,
    Resting,
}

pub(super) struct Ladder {
    pub rate: Option<u64>,
    state: State,
    changed_at: Time,
    has_room_since: Option<Time>,
    backoff: Backoff,
}

impl Default for Ladder {
    fn default() -> Ladder {
        Ladder {
            rate: None,
            state: State::Steady,
            changed_at: Time::ZERO,
            has_room_since: None,
            backoff: RESTS,
        }
    }
}

impl Ladder {
    /// Takes which rates fit with room to spare, and whether the present one is too high.
    pub fn update(
        &mut self,
        now: Time,
        steps: Steps,
        fits: impl Fn(u64) -> bool,
        is_too_high: bool,
    ) {
        self.rate.take_if(|it| *it >= steps.own);
        let (present, lasted) = (self.rate.unwrap_or(steps.own), now.since(self.changed_at));
        match self.state {
            State::Trial if lasted >= TRIAL => (self.state, self.backoff) = (State::Steady, RESTS),
            State::Resting if lasted >= self.backoff.rest => {
                self.state = State::Steady;
                self.backoff.double();
            }
            _ => {}
        }
        let next = steps.highest(|it| fits(it) && it as f64 <= STEEPEST * present as f64);
        let has_room = next.unwrap_or(steps.own) > present && !is_too_high;
        self.has_room_since = self.has_room_since.or(Some(now)).filter(|_| has_room);
        self.state = match self.state {
            _ if lasted < STARTS => return,
            State::Steady if is_too_high && next.is_some_and(|it| it < present) => State::Steady,
            _ if is_too_high && next.is_some_and(|it| it < present) => State::Resting,
            State::Steady | State::Trial
                if self.has_room_since.is_some_and(|at| at + HOLD <= now) =>
            {
                State::Trial
            }
            _ => return,
        };
        (self.rate, self.changed_at, self.has_room_since) = (next, now, None);
    }

    /// Whether a step up is being tried. The stream has to fill its rate then, since still video shows nothing of the supply.
    pub fn is_on_trial(&self, now: Time) -> bool {
        self.state == State::Trial && now < self.changed_at + FILLED
    }
}
