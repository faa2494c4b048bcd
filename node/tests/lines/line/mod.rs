//! The model of an access line: a drop-tail queue, a bottleneck, loss, then delay. It has no clock and does no IO.

mod tests;

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};

/// Delay, jitter, loss and queue apply to each direction. A path between two hosts crosses both their lines.
#[derive(Clone, Copy)]
pub struct Line {
    pub delay_ms: f64,
    /// Further delay, uniform up to this. Packets keep their order.
    pub jitter_ms: f64,
    pub loss: Loss,
    pub up_mbit: f64,
    pub down_mbit: f64,
    /// A packet that would wait longer for the bottleneck is dropped.
    pub queue_ms: f64,
}

#[derive(Clone, Copy)]
pub enum Loss {
    /// Each packet is lost with this probability.
    Independent(f64),
    /// Gilbert-Elliott in continuous time, so that a burst lasts equally long at any packet rate.
    Bursts { good: State, bad: State },
}

/// A state of the Gilbert-Elliott model. Its duration is exponentially distributed.
#[derive(Clone, Copy)]
pub struct State {
    pub mean_ms: f64,
    pub loss: f64,
}

pub const SERVER: Line = Line {
    delay_ms: 5.0,
    jitter_ms: 0.0,
    loss: Loss::Independent(0.0),
    up_mbit: 500.0,
    down_mbit: 500.0,
    queue_ms: 30.0,
};
pub const CABLE: Line = Line {
    delay_ms: 15.0,
    jitter_ms: 2.0,
    loss: Loss::Independent(0.0),
    up_mbit: 20.0,
    down_mbit: 100.0,
    queue_ms: 100.0,
};
pub const WIFI: Line = Line {
    jitter_ms: 8.0,
    loss: Loss::Independent(0.005),
    down_mbit: 50.0,
    ..CABLE
};
/// Loses as much as [`WIFI`] on average.
pub const BURSTY_WIFI: Line = Line {
    loss: Loss::Bursts {
        good: State {
            mean_ms: 1980.0,
            loss: 0.0,
        },
        bad: State {
            mean_ms: 20.0,
            loss: 0.5,
        },
    },
    ..WIFI
};
pub const OVERSEAS: Line = Line {
    delay_ms: 75.0,
    jitter_ms: 3.0,
    loss: Loss::Independent(0.001),
    ..CABLE
};
pub const MOBILE: Line = Line {
    delay_ms: 35.0,
    jitter_ms: 15.0,
    loss: Loss::Independent(0.01),
    up_mbit: 5.0,
    down_mbit: 30.0,
    queue_ms: 300.0,
};

#[derive(Clone, Copy)]
pub enum Direction {
    Up,
    Down,
}

/// The state of one direction of a line.
pub struct Channel {
    direction: Direction,
    random: ChaCha8Rng,
    busy_until_ms: f64,
    last_arrival_ms: f64,
    is_good: bool,
    state_until_ms: f64,
}

impl Channel {
    pub fn new(direction: Direction, seed: u64) -> Channel {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        random.set_stream(direction as u64);
        Channel {
            direction,
            random,
            busy_until_ms: 0.0,
            last_arrival_ms: 0.0,
            is_good: false,
            state_until_ms: 0.0,
        }
    }

    /// When a packet arrives, unless it is dropped or lost. `line` may change between calls; `now_ms` must not decrease.
    pub fn send(&mut self, line: &Line, now_ms: f64, bytes: usize) -> Option<f64> {
        if self.busy_until_ms - now_ms > line.queue_ms {
            return None;
        }
        let mbit = match self.direction {
            Direction::Up => line.up_mbit,
            Direction::Down => line.down_mbit,
        };
        self.busy_until_ms = self.busy_until_ms.max(now_ms) + bytes as f64 * 8.0 / (mbit * 1e3);
        if self.uniform() < self.loss_probability(line.loss, self.busy_until_ms) {
            return None;
        }
        let arrival_ms = self.busy_until_ms + line.delay_ms + line.jitter_ms * self.uniform();
        self.last_arrival_ms = self.last_arrival_ms.max(arrival_ms);
        Some(self.last_arrival_ms)
    }

    fn loss_probability(&mut self, loss: Loss, at_ms: f64) -> f64 {
        match loss {
            Loss::Independent(probability) => probability,
            Loss::Bursts { good, bad } => {
                let state = |is_good| if is_good { good } else { bad };
                while self.state_until_ms <= at_ms {
                    self.is_good = !self.is_good;
                    self.state_until_ms -=
                        state(self.is_good).mean_ms * (1.0 - self.uniform()).ln();
                }
                state(self.is_good).loss
            }
        }
    }

    /// In `0.0..1.0`.
    fn uniform(&mut self) -> f64 {
        f64::from(self.random.next_u32()) / 2f64.powi(32)
    }
}
