//! Cubic (RFC 8312). Windows are counted in full datagrams.

use super::DATAGRAM_BYTES;
use hamlet_overlay::base::time::{Duration, Time};

const BETA: f64 = 0.7;
const C: f64 = 0.4;
const INITIAL: f64 = 10.0;
const LEAST: f64 = 2.0;

pub(super) struct Cubic {
    window: f64,
    /// `None` in slow start.
    epoch: Option<Epoch>,
}

/// The time since the last reduction.
#[derive(Clone, Copy)]
struct Epoch {
    began: Time,
    /// The window before it, and the seconds until that is reached again.
    plateau: f64,
    plateau_s: f64,
}

impl Cubic {
    pub fn new() -> Cubic {
        Cubic {
            window: INITIAL,
            epoch: None,
        }
    }

    pub fn window_bytes(&self) -> u64 {
        self.window as u64 * u64::from(DATAGRAM_BYTES)
    }

    /// A packet is acknowledged while the sender has more to send.
    pub fn on_ack(&mut self, now: Time, sent: Time, bytes: u32, round_trip: Duration) {
        self.window += match self.epoch {
            None => f64::from(bytes) / f64::from(DATAGRAM_BYTES),
            Some(epoch) if sent <= epoch.began => 0.0,
            Some(Epoch {
                began,
                plateau,
                plateau_s,
            }) => {
                let (t, round_trip) = (now.since(began).as_secs_f64(), round_trip.as_secs_f64());
                let ahead = t + round_trip - plateau_s;
                let cubic = plateau + C * ahead * ahead * ahead;
                let reno = plateau * BETA + 3.0 * (1.0 - BETA) / (1.0 + BETA) * t / round_trip;
                (reno - self.window)
                    .max(cubic / self.window - 1.0)
                    .clamp(0.0, 1.0)
            }
        };
    }

    pub fn on_loss(&mut self, now: Time, sent: Time) {
        let plateau = match self.epoch {
            Some(epoch) if sent <= epoch.began => return,
            // Fast convergence.
            Some(epoch) if self.window < epoch.plateau => self.window * (1.0 + BETA) / 2.0,
            _ => self.window,
        };
        self.window = LEAST.max(self.window * BETA);
        self.epoch = Some(Epoch {
            began: now,
            plateau,
            plateau_s: libm::cbrt(plateau * (1.0 - BETA) / C),
        });
    }
}
