//! The rate of the stream itself, which nodes get. Nobody knows their uplinks, so it follows what they report.
//!
//! * **down**: the audience carries only a share of the stream for some seconds → to somewhat less than that share.
//! * **probing**: it has carried all for a while → up by one step, and by the next once that has stood its trial.
//! * **back-off**: a step up fails → back at once, and the next waits twice as long.
//! * **return**: nobody reports any more → the encoder's own stream.

use super::{backoff::Backoff, ladder::Steps};
use hamlet_overlay::base::time::{Duration, Time};

/// A shorter shortage ends by itself, as when a crowd arrives or relays fail. A shorter break does not end one.
const LASTS: Duration = Duration::from_secs(2);
/// After a step down, peers have measured the new rate, and waiting viewers have returned, within this time.
const RECOVERS: Duration = Duration::from_secs(8);
/// The share of what was carried that is planned: an overloaded audience keeps no reserve of parity, and spends all on video.
const PLANNED: f64 = 0.7;
/// One step goes no lower than to this share, since an outage shows nothing of the upload.
const STEEPEST: f64 = 0.2;
/// The rest before a step up, at first and at most. One that fails costs the viewers about three seconds.
const RESTS: Backoff = Backoff::new(60, 480);
/// A step up has stood its trial after this time. So long reports may also be missing, as while an encoder reconnects.
const TRIAL: Duration = Duration::from_secs(15);

/// Chooses the rate of the stream itself.
#[derive(Clone, Debug)]
pub struct StreamRateControl {
    floor: u64,
    rate: Option<u64>,
    /// The rate that was last sent, and since when.
    sent: (Option<u64>, Time),
    is_on_trial: bool,
    backoff: Backoff,
    /// When the audience last reported, last carried all after such a break, and last did not.
    reported_at: Time,
    carried_at: Time,
    short_at: Time,
}

impl StreamRateControl {
    /// One that goes no lower than this.
    pub fn new(floor_bits_per_s: u64) -> StreamRateControl {
        StreamRateControl {
            floor: floor_bits_per_s,
            rate: None,
            sent: (None, Time::ZERO),
            is_on_trial: false,
            backoff: RESTS,
            reported_at: Time::ZERO,
            carried_at: Time::ZERO,
            short_at: Time::ZERO,
        }
    }

    /// Takes the [share](hamlet_overlay::stream::Reception::carried_percent) that the audience carries, the rate of the encoder's own
    /// stream, and the lower one that is being sent. Returns the rate to encode at; `None` for that stream. It is to be called
    /// twice a second or more often.
    pub fn update(
        &mut self,
        now: Time,
        carried_percent: Option<u8>,
        own_bits_per_s: u64,
        sent_bits_per_s: Option<u64>,
    ) -> Option<u64> {
        if self.sent.0 != sent_bits_per_s {
            self.sent = (sent_bits_per_s, now);
        }
        self.reported_at = carried_percent.map_or(self.reported_at, |_| now);
        let is_needless = self.rate.is_some_and(|it| it >= own_bits_per_s);
        if is_needless || self.reported_at + TRIAL <= now {
            (self.rate, self.is_on_trial, self.backoff) = (None, false, RESTS);
        }
        let steps = Steps {
            floor: self.floor,
            own: own_bits_per_s,
        };
        match carried_percent.filter(|it| *it < 100) {
            Some(percent) => self.fall(now, steps, f64::from(percent) / 100.0),
            None => self.rise(now, steps),
        }
        self.rate
    }

    /// Whether a step up is being tried. The stream has to fill its rate then.
    pub fn is_on_trial(&self) -> bool {
        self.is_on_trial
    }

    fn fall(&mut self, now: Time, steps: Steps, carried: f64) {
        self.short_at = now;
        let present = self.rate.unwrap_or(steps.own);
        let is_in_effect = self.sent.0 == self.rate && self.sent.1 + RECOVERS <= now;
        if std::mem::take(&mut self.is_on_trial) {
            self.backoff.double();
            self.rate = steps.highest(|it| it < present);
        } else if is_in_effect && self.carried_at + LASTS <= now {
            self.rate =
                steps.highest(|it| it as f64 <= present as f64 * STEEPEST.max(PLANNED * carried));
        }
    }

    fn rise(&mut self, now: Time, steps: Steps) {
        if self.short_at + LASTS <= now {
            self.carried_at = now;
        }
        let has_stood = self.is_on_trial && self.sent.0 == self.rate && self.sent.1 + TRIAL <= now;
        if has_stood {
            (self.is_on_trial, self.backoff) = (false, RESTS);
        }
        if let Some(rate) = self.rate
            && (has_stood || !self.is_on_trial && self.short_at + self.backoff.rest <= now)
        {
            (self.rate, self.is_on_trial) = (steps.all().find(|it| *it > rate), true);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{control::FLOOR_BITS_PER_S, tests::at};

    const OWN: u64 = 6_000_000;

    /// The changes, each with its second and its rate in kbit/s, for an audience that carries so many kbit/s in each second.
    fn changes(seconds: u64, carries: impl Fn(u64) -> Option<u64>) -> Vec<(u64, u64)> {
        let (mut control, mut rate) = (StreamRateControl::new(FLOOR_BITS_PER_S), None);
        let changes = (0..2 * seconds).filter_map(|tick| {
            let percent =
                carries(tick / 2).map(|it| (100_000 * it / rate.unwrap_or(OWN)).min(100) as u8);
            let next = control.update(at(500 * tick), percent, OWN, rate);
            (std::mem::replace(&mut rate, next) != next)
                .then(|| (tick / 2, next.unwrap_or(OWN) / 1000))
        });
        changes.collect()
    }

    #[test]
    fn a_lasting_shortage_lowers_the_rate_and_room_restores_it() {
        let short = |from, to| move |it| Some(if (from..to).contains(&it) { 3500 } else { 9000 });
        assert_eq!(changes(200, short(10, 11)), []);
        let every_other_second = |it| Some(if it >= 10 && it % 2 == 0 { 5900 } else { 9000 });
        assert_eq!(changes(15, every_other_second), [(12, 3800)]);
        assert_eq!(
            changes(200, short(10, 30)),
            [(11, 2200), (71, 2900), (87, 3800), (102, 5000), (118, 6000)]
        );
    }

    #[test]
    fn a_step_that_keeps_failing_is_undone_at_once_and_tried_ever_more_rarely() {
        let changes = changes(1500, |_| Some(3500));
        let failures = changes.windows(2).filter(|two| two[0].1 == 3800);
        let failures: Vec<_> = failures.map(|two| (two[0].0, two[1])).collect();
        assert!(
            failures
                .iter()
                .all(|(up, down)| down.0 <= up + 1 && down.1 == 2900)
        );
        let rests: Vec<_> = failures
            .windows(2)
            .map(|two| two[1].0 - two[0].1.0)
            .collect();
        assert_eq!(rests, [120, 240, 480, 480]);
    }

    #[test]
    fn the_floor_holds_and_the_stream_returns_when_the_nodes_have_left() {
        let changes = changes(100, |second| (second < 40).then_some(10));
        assert_eq!(changes, [(8, 1000), (16, 400), (54, 6000)]);
    }
}
