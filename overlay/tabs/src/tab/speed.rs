//! The rate of a tab's uplink, from the dispersion of its bursts, as with a packet train.
//!
//! The tab announces a burst to the receiver that it serves last, and that one reports how much later its stripe came. Receivers
//! take turns and the median counts, so a minority cannot move the result.
//!
//! On a lossy path a stripe also waits for its congestion window, which says nothing of the uplink and dominates a short burst. So
//! the result is a lower bound: the tab gives less than before only if its bursts themselves take longer than its share of the time.

use crate::{message::MAX_STREAMS, rate::Rate, stream::Stream};
use hamlet_overlay::base::digest::Header;
use std::collections::VecDeque;

/// The share of its uplink that a tab gives.
const SHARE: f64 = 0.7;
/// The median is that of this many samples, and of so many at least. Until then the tab gives one stream.
const SAMPLES: usize = 15;
const LEAST_SAMPLES: usize = 3;
/// A result counts once it differs by this share, so that noise closes no pairs.
const HYSTERESIS: f64 = 0.1;
/// With each segment the peak of the stream's rate fades by this share.
const FADING: f64 = 1.0 / 64.0;

/// One stripe of a segment, for all of its receivers.
#[derive(Clone, Copy)]
pub(super) struct Burst {
    pub bytes: usize,
    /// How many streams such bursts add up to.
    pub streams: f64,
}

/// Rates are in bytes of payload per second.
#[derive(Default)]
pub(super) struct Speed {
    /// The rates of the last bursts.
    samples: VecDeque<(f64, Burst)>,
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

    pub fn take_sample(&mut self, burst: Burst, micros: u32) {
        let rate = 1e6 * burst.bytes as f64 / f64::from(micros.max(1));
        self.samples.truncate(SAMPLES - 1);
        self.samples.push_front((rate, burst));
    }

    pub fn take_header(&mut self, header: &Header) {
        self.stream
            .measure(header.segment, header.cut_unix_ms, header.length as usize);
        if !self.stream.is_settled() {
            return;
        }
        self.stream_peak = self
            .stream
            .bytes_per_s()
            .max(self.stream_peak * (1.0 - FADING));
        if self.samples.len() < LEAST_SAMPLES {
            return;
        }
        let mut samples = Vec::from(self.samples.clone());
        samples.sort_by(|a, b| a.0.total_cmp(&b.0));
        let (rate, burst) = samples[(samples.len() - 1) / 2];
        let streams = SHARE * rate / self.stream_peak.max(1.0);
        if (burst.streams..self.streams.unwrap_or(1.0)).contains(&streams) {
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
