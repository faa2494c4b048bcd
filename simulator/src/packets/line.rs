//! An access line, and other traffic on it.

use super::{DATAGRAM_BYTES, OUTER_BYTES, cubic::Cubic, settings::AccessLine};
use crate::{
    random::{Chance, Randomness},
    span::{self, Stretch},
    units::Rate,
};
use hamlet_overlay::base::time::{Duration, Time};
use std::collections::VecDeque;

/// One direction of a line: a drop-tail queue, a bottleneck, loss and jitter. Its delay is a part of the links' latency.
pub(super) struct Channel {
    rate: Option<Rate>,
    dip: Option<(Stretch, Rate)>,
    queue: Duration,
    jitter_micros: u64,
    loss: Chance,
    dice: Randomness,
    /// The place of its last draw.
    draw: u64,
    free_at: Time,
    last_exit: Time,
}

impl Channel {
    /// The uplink and the downlink.
    pub fn both(line: &AccessLine, dice: Randomness) -> [Channel; 2] {
        let dip = line.dip.unwrap_or_default();
        [
            (line.upload, dip.upload, 0),
            (line.download, dip.download, 1 << 63),
        ]
        .map(|(rate, in_dip, draw)| Channel {
            rate,
            dip: in_dip.map(|rate| (dip.during.resolve(), rate)),
            queue: span::duration(line.queue_ms / 1000.0),
            jitter_micros: (line.jitter_ms * 1000.0) as u64,
            loss: Chance::new(line.loss),
            dice,
            draw,
            free_at: Time::ZERO,
            last_exit: Time::ZERO,
        })
    }

    /// When a datagram has passed, unless it is dropped or lost.
    pub fn carry(&mut self, now: Time, bytes: u32) -> Option<Time> {
        if self.free_at > now + self.queue {
            return None;
        }
        self.free_at = self.sent_by(self.free_at.max(now), bytes);
        self.draw += 2;
        if self.loss.strikes(self.dice.at([self.draw])) {
            return None;
        }
        let jitter = self.dice.within([self.draw + 1], &(0..=self.jitter_micros));
        self.last_exit = self
            .last_exit
            .max(self.free_at + Duration::from_micros(jitter));
        Some(self.last_exit)
    }

    /// When a datagram has passed the bottleneck that it enters at `start`. A dip holds up none beyond its end.
    fn sent_by(&self, start: Time, bytes: u32) -> Time {
        let takes = |rate: Rate| {
            Duration::from_micros(
                (u64::from(bytes + OUTER_BYTES) * 8_000_000).div_ceil(rate.bits_per_s.max(1)),
            )
        };
        let usual = self.rate.map_or(Duration::ZERO, takes);
        match self.dip.filter(|(during, _)| during.contains(start)) {
            Some((during, rate)) if start + takes(rate) <= during.to => start + takes(rate),
            Some((during, _)) => during.to + usual,
            None => start + usual,
        }
    }
}

/// A bulk upload over TCP to a server just beyond the line.
pub(super) struct CrossTraffic {
    during: Stretch,
    round_trip: Duration,
    cubic: Cubic,
    in_flight: VecDeque<Sent>,
}

struct Sent {
    at: Time,
    /// When the sender learns whether it has arrived.
    known_at: Time,
    is_lost: bool,
}

impl CrossTraffic {
    pub fn on(line: &AccessLine) -> Option<CrossTraffic> {
        Some(CrossTraffic {
            during: line.upload.and(line.cross_traffic)?.resolve(),
            round_trip: span::duration(2.0 * line.delay_ms.max(1.0) / 1000.0),
            cubic: Cubic::new(),
            in_flight: VecDeque::new(),
        })
    }

    /// Fills its window. Returns when it has to be called again.
    pub fn send(&mut self, now: Time, uplink: &mut Channel) -> Time {
        if now < self.during.from {
            return self.during.from;
        }
        while let Some(sent) = self.in_flight.pop_front_if(|it| it.known_at <= now) {
            match sent.is_lost {
                true => self.cubic.on_loss(now, sent.at),
                false => self
                    .cubic
                    .on_ack(now, sent.at, DATAGRAM_BYTES, now.since(sent.at)),
            }
        }
        while now < self.during.to
            && self.in_flight.len() as u64 * u64::from(DATAGRAM_BYTES) < self.cubic.window_bytes()
        {
            let is_lost = uplink.carry(now, DATAGRAM_BYTES).is_none();
            let known_at = uplink.last_exit.max(now) + self.round_trip;
            self.in_flight.push_back(Sent {
                at: now,
                known_at,
                is_lost,
            });
        }
        self.in_flight.front().map_or(Time::NEVER, |it| it.known_at)
    }
}
