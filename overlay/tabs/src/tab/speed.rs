//! The rate of a tab's uplink, from the dispersion of its bursts, as with a packet train.
//!
//! For each segment the tab announces a burst to the receiver that it serves last, and that one reports how much later its stripe came. Receivers
//! take turns, so a minority cannot move the result.
//!
//! Loss, jitter and a busy receiver delay small bursts far more than the uplink does, and a lower limit closes pairs. So the limit
//! rises to the median, but falls only to a rate that over two thirds of the bursts do not exceed.
//!
//! On a lossy path a stripe may also wait a round trip for its congestion window, which says nothing of the uplink. So a burst that
//! takes about a round trip or longer gives only a lower bound. It lowers the limit only if it takes longer than the tab's share of
//! the time, and the uplink has a queue.

use crate::{message::MAX_STREAMS, rate::Rate, stream::Stream};
use hamlet_overlay::base::{digest::Header, time::Time};
use std::collections::VecDeque;

/// The share of its uplink that a tab gives.
const SHARE: f64 = 0.7;
/// It keeps this many samples, and takes the median of the recent ones. Until it has the least number, the tab gives one stream.
const SAMPLES: usize = 31;
const RECENT_SAMPLES: usize = 15;
const LEAST_SAMPLES: usize = 3;
/// A burst that takes less than this share of a round trip has not waited for an acknowledgement.
const WITHIN_ROUND_TRIP: f64 = 0.75;
/// A result counts once it differs by this share, so that noise closes no pairs.
const HYSTERESIS: f64 = 0.1;
/// With each segment the peak of the stream's rate fades by this share. It is at most so many times the present rate, which the source may have lowered.
const FADING: f64 = 1.0 / 64.0;
const PEAK: f64 = 2.0;

/// One stripe of a segment, for all of its receivers.
#[derive(Clone, Copy)]
pub(super) struct Burst {
    pub at: Time,
    pub bytes: usize,
    /// How many streams such bursts add up to.
    pub streams: f64,
}

#[derive(Clone, Copy)]
struct Sample {
    rate: f64,
    streams: f64,
    is_lower_bound: bool,
}

/// Rates are in bytes of payload per second.
#[derive(Default)]
pub(super) struct Speed {
    /// Those of the last bursts.
    samples: VecDeque<Sample>,
    stream: Rate,
    stream_peak: f64,
    /// How many streams the tab gives.
    streams: Option<f64>,
}

impl Speed {
    /// How many stripes it gives.
    pub fn limit(&self, stream: &Stream) -> u8 {
        (self.streams.unwrap_or(1.0) * f64::from(stream.stripes())) as u8
    }

    pub fn is_known(&self) -> bool {
        self.streams.is_some()
    }

    /// Another stream or quality begins.
    pub fn forget_stream(&mut self) {
        (self.stream, self.stream_peak, self.streams) = Default::default();
    }

    /// A receiver reports that a burst took this long.
    pub fn take_sample(&mut self, now: Time, burst: Burst, micros: u32) {
        let seconds = f64::from(micros.max(1)) / 1e6;
        let round_trip = now.since(burst.at).as_secs_f64() - seconds;
        self.samples.truncate(SAMPLES - 1);
        self.samples.push_front(Sample {
            rate: burst.bytes as f64 / seconds,
            streams: burst.streams,
            is_lower_bound: seconds >= WITHIN_ROUND_TRIP * round_trip,
        });
    }

    /// So many of the newest samples, the slowest first.
    fn by_rate(&self, count: usize) -> Vec<Sample> {
        let mut samples: Vec<Sample> = self.samples.iter().take(count).copied().collect();
        samples.sort_by(|a, b| a.rate.total_cmp(&b.rate));
        samples
    }

    pub fn take_header(&mut self, header: &Header, has_queue: bool) {
        self.stream
            .measure(header.segment, header.cut_unix_ms, header.length as usize);
        if !self.stream.is_settled() {
            return;
        }
        let rate = self.stream.bytes_per_s();
        // `clamp` would add the formatting of floats to the page, for its panic.
        self.stream_peak = (self.stream_peak * (1.0 - FADING))
            .max(rate)
            .min(PEAK * rate);
        if self.samples.len() < LEAST_SAMPLES {
            return;
        }
        let (recent, all) = (self.by_rate(RECENT_SAMPLES), self.by_rate(SAMPLES));
        let (median, fast) = (recent[(recent.len() - 1) / 2], all[2 * all.len() / 3]);
        let streams_by = |it: Sample| SHARE * it.rate / self.stream_peak.max(1.0);
        let given = self.streams.unwrap_or(1.0);
        let streams = given.min(streams_by(fast)).max(streams_by(median));
        if median.is_lower_bound && streams < given && (median.streams <= streams || !has_queue) {
            return;
        }
        // With one receiver it goes on measuring.
        let streams = streams.clamp(0.25, MAX_STREAMS.into());
        if self
            .streams
            .is_none_or(|it| (streams - it).abs() > HYSTERESIS * it)
        {
            self.streams = Some(streams);
        }
    }
}
