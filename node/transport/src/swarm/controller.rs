//! Puts the [congestion control](hamlet_congestion) into quinn.

use super::send_buffer::SendBuffer;
use hamlet_congestion::{Path, Sample};
use quinn::congestion::{Controller, ControllerFactory, CubicConfig};
use quinn_proto::RttEstimator;
use std::{
    any::Any,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

/// What the controller of one connection shares with its streams and with the pacer.
pub(super) struct Congestion {
    /// The floor of all connections in bits per second; 0 for none.
    floor: Arc<AtomicU64>,
    meter: Mutex<Meter>,
    pub buffer: SendBuffer,
}

#[derive(Default)]
struct Meter {
    path: Path,
    /// The last acknowledgement, until its round trip is known.
    pending: Option<Ack>,
}

#[derive(Clone, Copy)]
struct Ack {
    bytes: u64,
    in_flight: u64,
    /// The round trip of its newest packet, acknowledgement delay included.
    raw: Duration,
    /// The smoothed round trip before it.
    smoothed: Duration,
}

impl Ack {
    /// Its round trip without the acknowledgement delay. Quinn does not tell a controller that delay, but subtracts it from
    /// the sample that it then adds to the smoothed round trip with a weight of 1/8 (RFC 9002, 5.3). The first sample replaces
    /// a guess instead, and has no delay.
    fn round_trip(&self, smoothed: Duration) -> Duration {
        let sample = (smoothed * 8).saturating_sub(self.smoothed * 7);
        match smoothed == self.raw || smoothed == self.smoothed || sample.is_zero() {
            true => self.raw,
            false => sample.min(self.raw),
        }
    }
}

impl Meter {
    /// Counts the last acknowledgement, which has led to this smoothed round trip.
    fn settle(&mut self, smoothed: Duration) {
        if let Some(ack) = self.pending.take() {
            let round_trip = ack.round_trip(smoothed);
            self.path.on_ack(ack.bytes, round_trip, ack.in_flight);
        }
    }
}

impl Congestion {
    pub fn new(floor: Arc<AtomicU64>) -> Arc<Congestion> {
        Arc::new(Congestion {
            floor,
            meter: Mutex::default(),
            buffer: SendBuffer::default(),
        })
    }

    /// What was acknowledged since the last call, if anything was. `smoothed` is the connection's round trip.
    pub fn sample(&self, smoothed: Duration) -> Option<Sample> {
        let mut meter = self.meter();
        meter.settle(smoothed);
        meter.path.sample()
    }

    fn meter(&self) -> MutexGuard<'_, Meter> {
        self.meter.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ControllerFactory for Congestion {
    /// It is called again when the connection migrates to another path.
    fn build(self: Arc<Self>, now: Instant, mtu: u16) -> Box<dyn Controller> {
        *self.meter() = Meter::default();
        Box::new(Bounded {
            cubic: Arc::new(CubicConfig::default()).build(now, mtu),
            shared: self,
            mtu,
            ack: None,
        })
    }
}

/// Cubic, within the bounds of a [`Path`].
struct Bounded {
    cubic: Box<dyn Controller>,
    shared: Arc<Congestion>,
    mtu: u16,
    /// The acknowledgement that is being processed.
    ack: Option<Ack>,
}

impl Controller for Bounded {
    fn on_sent(&mut self, now: Instant, bytes: u64, last: u64) {
        self.cubic.on_sent(now, bytes, last);
        self.shared.buffer.on_sent(bytes, self.mtu, self.window());
    }

    fn on_ack(
        &mut self,
        now: Instant,
        sent: Instant,
        bytes: u64,
        app_limited: bool,
        rtt: &RttEstimator,
    ) {
        let raw = now.saturating_duration_since(sent);
        self.ack = Some(Ack {
            bytes: bytes + self.ack.map_or(0, |ack| ack.bytes),
            in_flight: 0,
            raw: self.ack.map_or(raw, |ack| ack.raw.min(raw)),
            smoothed: rtt.get(),
        });
        self.cubic.on_ack(now, sent, bytes, app_limited, rtt);
    }

    fn on_end_acks(
        &mut self,
        now: Instant,
        in_flight: u64,
        app_limited: bool,
        largest: Option<u64>,
    ) {
        self.cubic.on_end_acks(now, in_flight, app_limited, largest);
        if let Some(ack) = self.ack.take() {
            let mut meter = self.shared.meter();
            meter.settle(ack.smoothed);
            meter.pending = Some(Ack { in_flight, ..ack });
        }
        if app_limited {
            self.shared.buffer.on_empty();
        }
    }

    fn on_congestion_event(&mut self, now: Instant, sent: Instant, is_persistent: bool, lost: u64) {
        self.cubic
            .on_congestion_event(now, sent, is_persistent, lost);
        self.shared.meter().path.on_loss(lost);
        self.shared.buffer.on_loss(lost);
    }

    fn on_mtu_update(&mut self, mtu: u16) {
        self.mtu = mtu;
        self.cubic.on_mtu_update(mtu);
    }

    fn window(&self) -> u64 {
        match self.shared.floor.load(Relaxed) {
            0 => self.cubic.window(),
            floor => self.shared.meter().path.window(self.cubic.window(), floor),
        }
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(Bounded {
            cubic: self.cubic.clone_box(),
            shared: self.shared.clone(),
            ..*self
        })
    }

    fn initial_window(&self) -> u64 {
        self.cubic.initial_window()
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delayed_acknowledgement_is_no_queue() {
        let ms = Duration::from_millis;
        let ack = Ack {
            bytes: 1_200,
            in_flight: 0,
            raw: ms(68),
            smoothed: ms(40),
        };
        assert_eq!(ack.round_trip(ms(41)), ms(48));
        assert_eq!(ack.round_trip(ms(68)), ms(68), "the first sample");
    }
}
