//! Acknowledgements, loss detection and the congestion window of one connection (RFC 9002). Packets are never reordered, so
//! every gap is a loss.

use super::{cubic::Cubic, stream::Chunk};
use hamlet_congestion::{ACK_DELAY, ACK_EVERY_PACKETS, Path};
use hamlet_overlay::base::time::{Duration, Time};
use std::collections::VecDeque;

#[derive(Clone, Copy, Default)]
pub(super) struct Ack {
    largest: u64,
    /// One bit for each packet from the largest down. Older ones count as lost.
    received: u128,
    delay: Duration,
}

/// The receiver's side.
#[derive(Default)]
pub(super) struct Acknowledger {
    ack: Ack,
    last_at: Time,
    unacknowledged: u32,
    /// When an acknowledgement has to leave.
    pub due: Option<Time>,
}

impl Acknowledger {
    pub fn on_packet(&mut self, now: Time, number: u64, is_probe: bool) {
        let step = number.saturating_sub(self.ack.largest);
        self.ack.received = self.ack.received.unbounded_shl(step as u32) | 1;
        (self.ack.largest, self.last_at) = (number, now);
        self.unacknowledged += 1;
        self.due = match is_probe || step > 1 || self.unacknowledged > ACK_EVERY_PACKETS {
            true => Some(now),
            false => self.due.or(Some(now + ACK_DELAY)),
        };
    }

    /// The acknowledgement for a packet that leaves now, if there is anything new.
    pub fn take(&mut self, now: Time) -> Option<Ack> {
        self.due.take()?;
        self.unacknowledged = 0;
        Some(Ack {
            delay: now.since(self.last_at),
            ..self.ack
        })
    }
}

struct Sent<M> {
    number: u64,
    at: Time,
    bytes: u32,
    chunk: Option<Chunk<M>>,
}

/// The sender's side.
pub(super) struct Recovery<M> {
    last_number: u64,
    in_flight: VecDeque<Sent<M>>,
    pub in_flight_bytes: u64,
    pub smoothed: Duration,
    variation: Duration,
    /// The probe timeouts since the last acknowledgement.
    pub timeouts: u32,
    cubic: Cubic,
    pub path: Path,
}

impl<M> Recovery<M> {
    /// After a handshake that has measured this round trip.
    pub fn new(round_trip: Duration) -> Recovery<M> {
        let mut path = Path::default();
        path.on_ack(1, round_trip, 0);
        Recovery {
            last_number: 0,
            in_flight: VecDeque::new(),
            in_flight_bytes: 0,
            smoothed: round_trip,
            variation: round_trip / 2,
            timeouts: 0,
            cubic: Cubic::new(),
            path,
        }
    }

    pub fn window(&self, floor: Option<u64>) -> u64 {
        let cubic = self.cubic.window_bytes();
        floor.map_or(cubic, |floor| self.path.window(cubic, floor))
    }

    /// When the probe timeout expires.
    pub fn probe_at(&self) -> Option<Time> {
        let last = self.in_flight.back()?;
        let timeout = self.smoothed + Duration::from_millis(2).max(self.variation * 4) + ACK_DELAY;
        Some(last.at + timeout * (1 << self.timeouts.min(6)))
    }

    /// Returns the number of a packet that has to be acknowledged.
    pub fn on_sent(&mut self, now: Time, bytes: u32, chunk: Option<Chunk<M>>) -> u64 {
        self.last_number += 1;
        self.in_flight_bytes += u64::from(bytes);
        self.in_flight.push_back(Sent {
            number: self.last_number,
            at: now,
            bytes,
            chunk,
        });
        self.last_number
    }

    pub fn on_ack(
        &mut self,
        now: Time,
        ack: Ack,
        is_app_limited: bool,
        mut lost: impl FnMut(Chunk<M>),
    ) {
        let (mut acknowledged, mut newest) = (0, None);
        let before = self.in_flight_bytes;
        while let Some(sent) = self.in_flight.pop_front_if(|it| it.number <= ack.largest) {
            self.in_flight_bytes -= u64::from(sent.bytes);
            if ack
                .received
                .unbounded_shr((ack.largest - sent.number) as u32)
                & 1
                == 0
            {
                self.cubic.on_loss(now, sent.at);
                self.path.on_loss(sent.bytes.into());
                sent.chunk.into_iter().for_each(&mut lost);
                continue;
            }
            (acknowledged, newest) = (acknowledged + u64::from(sent.bytes), Some(sent.at));
            if !is_app_limited {
                self.cubic.on_ack(now, sent.at, sent.bytes, self.smoothed);
            }
        }
        let Some(sent_at) = newest else { return };
        let round_trip = now.since(sent_at).saturating_sub(ack.delay);
        self.variation = (self.variation * 3 + self.smoothed.abs_diff(round_trip)) / 4;
        self.smoothed = (self.smoothed * 7 + round_trip) / 8;
        self.timeouts = 0;
        self.path
            .on_ack(acknowledged, round_trip, before - acknowledged);
    }
}
