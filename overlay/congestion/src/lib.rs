//! Congestion control for live video. It knows no sockets and no clock: nodes and the simulator run the same code.
//!
//! Video needs a known rate, and gains nothing from more. So a peer defends a **floor**, a small multiple of the stream's rate,
//! against random loss and against other people's queues, and yields everything above it. Only a line that does not carry what
//! is sent takes it below the floor.
//!
//! | type | acts on | signal |
//! | --- | --- | --- |
//! | [`Path`] | the window of one connection | heavy loss there: the other peer's line is full |
//! | [`Uplink`] | the rate of all connections together | the delay and loss that they share: the own uplink is full |
//!
//! Without live video there is no floor, nothing is paced, and each connection runs plain Cubic.

mod bucket;
mod pacer;
mod path;
pub mod queue;
#[cfg(test)]
mod tests;
mod uplink;

pub use bucket::TokenBucket;
pub use path::Path;
pub use uplink::Uplink;

use std::time::Duration;

/// How often connections are sampled.
pub const SAMPLE_EVERY: Duration = Duration::from_millis(250);
/// Rates and loss are measured over this many samples.
const SAMPLES: usize = 4;
/// A connection is busy if this much was acknowledged in a sample. Others are mostly measured between the bursts of video.
const BUSY_BYTES: u64 = 4_000;
/// The packets that may arrive before a receiver has to acknowledge them.
pub const ACK_EVERY_PACKETS: u32 = 16;
/// The longest that a receiver delays an acknowledgement.
pub const ACK_DELAY: Duration = Duration::from_millis(20);
/// The floor is this many times the live streams.
pub const COPIES: u64 = 2;
const LEAST_FLOOR: u64 = 500_000;

/// The floor in bits per second, from the rate of all streams together. Without live video there is none.
pub fn floor(streams: u64) -> Option<u64> {
    (streams > 0).then(|| LEAST_FLOOR.max(COPIES * streams))
}

/// What one connection saw since the last sample, or what several have in common.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sample {
    /// The mean queuing delay of the acknowledged bytes.
    pub delay: Duration,
    /// The least queuing delay: a queue that does not drain between bursts.
    pub standing: Duration,
    /// The share of bytes that were lost in the last few samples.
    pub loss: f64,
    /// The bytes that were acknowledged.
    pub bytes: u64,
}

impl Sample {
    /// What more than two thirds of these connections have in common. The own line affects them all; a bad line or a
    /// Byzantine peer affects one.
    fn common(all: &[Sample]) -> Sample {
        let is_busy = |one: &&Sample| one.bytes >= BUSY_BYTES;
        let has_busy = all.iter().filter(is_busy).count() >= 3;
        let common = |figure: fn(&Sample) -> f64| {
            let counted = all.iter().filter(|one| !has_busy || is_busy(one));
            let mut figures: Vec<f64> = counted.map(figure).collect();
            figures.sort_by(f64::total_cmp);
            let place = figures.len().saturating_sub(1) / 3;
            figures.get(place).copied().unwrap_or(0.0)
        };
        Sample {
            delay: Duration::from_secs_f64(common(|one| one.delay.as_secs_f64())),
            standing: Duration::from_secs_f64(common(|one| one.standing.as_secs_f64())),
            loss: common(|one| one.loss),
            bytes: all.iter().map(|one| one.bytes).sum(),
        }
    }
}
