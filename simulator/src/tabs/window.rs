//! The congestion window of a data channel: that of SCTP (RFC 9260, 7.2), without its timeouts.
//!
//! With a round trip of 120 ms, about as many stripes are on time as between two Chromiums. With one of 40 ms it carries 30 % too much.

use hamlet_overlay::base::time::{Duration, Time};
use std::collections::VecDeque;

/// The window at first, and the least after a loss, in packets.
const INITIAL: f64 = 10.0;
const LEAST: f64 = 4.0;

pub(super) struct Window {
    packets: f64,
    /// Slow start ends here.
    threshold: f64,
    /// When the packets in flight are acknowledged.
    in_flight: VecDeque<Time>,
    sent_at: Time,
    /// Losses until then belong to the last one.
    recovers_at: Time,
}

impl Default for Window {
    fn default() -> Window {
        Window {
            packets: INITIAL,
            threshold: f64::INFINITY,
            in_flight: VecDeque::new(),
            sent_at: Time::ZERO,
            recovers_at: Time::ZERO,
        }
    }
}

impl Window {
    /// How long a packet would wait now.
    pub fn queue(&self, now: Time) -> Duration {
        self.sent_at.since(now)
    }

    /// When a packet leaves. One that is lost leaves again a round trip later.
    pub fn send(&mut self, now: Time, round_trip: Duration, is_lost: bool) -> Time {
        self.sent_at = self.sent_at.max(now);
        while self.in_flight.pop_front_if(|at| *at <= now).is_some() {}
        // Only a window that is used up grows.
        if self.in_flight.len() >= self.packets as usize && self.recovers_at <= self.sent_at {
            self.packets += match self.packets < self.threshold {
                true => 0.5,
                false => 1.0 / self.packets,
            };
        }
        while self.in_flight.len() >= self.packets as usize
            && let Some(acknowledged) = self.in_flight.pop_front()
        {
            self.sent_at = self.sent_at.max(acknowledged);
        }
        self.in_flight.push_back(self.sent_at + round_trip);
        if !is_lost {
            return self.sent_at;
        }
        if self.recovers_at <= self.sent_at {
            self.packets = LEAST.max(self.packets / 2.0);
            (self.threshold, self.recovers_at) = (self.packets, self.sent_at + round_trip);
        }
        self.sent_at + round_trip
    }
}

/// The connections of a pair. Each takes an equal part of a message.
pub(super) struct Connections {
    /// Their windows, and from when each is open.
    all: Vec<(Window, Time)>,
    turn: usize,
    /// When the last stripe was handed to them.
    pub stripe_at: Time,
}

impl Default for Connections {
    fn default() -> Connections {
        Connections {
            all: vec![Default::default()],
            turn: 0,
            stripe_at: Time::ZERO,
        }
    }
}

impl Connections {
    /// Doubles them, from this time on.
    pub fn widen(&mut self, at: Time) {
        self.all
            .resize_with(2 * self.all.len(), || (Window::default(), at));
    }

    /// How long the slowest has yet to send.
    pub fn queue(&self, now: Time) -> Duration {
        self.all
            .iter()
            .map(|it| it.0.queue(now))
            .max()
            .unwrap_or_default()
    }

    /// The window of the next packet.
    pub fn next(&mut self, now: Time) -> &mut Window {
        self.turn = (self.turn + 1) % self.all.iter().take_while(|it| it.1 <= now).count();
        &mut self.all[self.turn].0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_channel_carries_what_the_formula_of_mathis_says() {
        let round_trip = Duration::from_millis(100);
        for lost_every in [100, 400] {
            let mut window = Window::default();
            for packet in 1..=100_000 {
                window.send(Time::ZERO, round_trip, packet % lost_every == 0);
            }
            let each_trip = 100_000.0 / window.queue(Time::ZERO).div_duration_f64(round_trip);
            let expected = (1.5 * f64::from(lost_every)).sqrt();
            assert!(
                (each_trip / expected - 1.0).abs() < 0.2,
                "{each_trip} for {expected}"
            );
        }
    }
}
