//! Measures what each peer received, and when, against what the source published.
//!
//! A peer should receive a segment if it was alive until the segment's deadline, and had joined ten seconds before its cut. A segment that never
//! arrives counts as infinitely late.

use super::latencies::{Latencies, Latency};
use hamlet_overlay::{
    base::{
        hash::{Domain, Hash},
        time::{Duration, Time},
    },
    cluster::Agreed,
    io::{Event, Segment},
    network::view::SegmentNumber,
};
use serde::Serialize;
use std::{collections::BTreeMap, sync::Arc};
use tokio::sync::{broadcast, mpsc};

/// A segment is on time if it is decoded this soon after the source cut it.
pub const DEADLINE: Duration = Duration::from_millis(1_500);
/// When a segment is counted: nothing more is expected of it then.
const SETTLED: Duration = Duration::from_secs(12);
/// How long after joining a peer may miss segments.
const SETTLING_IN: Duration = Duration::from_secs(10);

/// An event at a receiver.
pub enum Seen {
    /// It decoded a segment.
    Decoded(SegmentNumber, Time),
    /// It was given a segment, in order.
    Delivered(SegmentNumber, Hash),
    /// It became a member of a cluster.
    Placed(Time),
}

/// The hash by which payloads are compared.
pub fn hash<'a>(pieces: impl IntoIterator<Item = &'a [u8]>) -> Hash {
    let mut hasher = Domain::Payload.hasher();
    for piece in pieces {
        hasher.update(piece);
    }
    Hash(*hasher.finalize().as_bytes())
}

/// Sends the events of one receiver until its peer has stopped.
pub async fn watch(
    receiver: usize,
    mut events: broadcast::Receiver<(Time, Event)>,
    mut segments: broadcast::Receiver<Arc<Segment>>,
    seen: mpsc::Sender<(usize, Seen)>,
) {
    loop {
        let next = tokio::select! {
            event = events.recv() => match event {
                Ok((at, Event::Decoded { segment, .. })) => Seen::Decoded(segment, at),
                Ok((at, Event::Agreed(Agreed::Began(_)))) => Seen::Placed(at),
                Ok(_) => continue,
                Err(broadcast::error::RecvError::Lagged(missed)) => {
                    tracing::warn!(receiver, missed, "events were missed: too much to do at once");
                    continue;
                }
                Err(broadcast::error::RecvError::Closed) => return,
            },
            segment = segments.recv() => match segment {
                Ok(segment) => {
                    Seen::Delivered(segment.number, hash(segment.payload.iter().map(AsRef::as_ref)))
                }
                Err(broadcast::error::RecvError::Lagged(missed)) => {
                    tracing::warn!(receiver, missed, "segments were missed: too much to do at once");
                    continue;
                }
                Err(broadcast::error::RecvError::Closed) => return,
            },
        };
        if seen.send((receiver, next)).await.is_err() {
            return;
        }
    }
}

/// Peers that joined during the demonstration.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Newcomers {
    /// Their number.
    pub joined: usize,
    /// How many of them became members of a cluster.
    pub placed: usize,
    /// How long that took, in milliseconds.
    pub place_ms: Latency,
}

struct Published {
    segment: SegmentNumber,
    cut: Time,
    hash: Hash,
}

#[derive(Default)]
struct Arrival {
    decoded: Option<Time>,
    delivered: Option<Hash>,
}

struct Receiver {
    /// `None` if it was there from the beginning.
    joined: Option<Time>,
    placed: Option<Time>,
    died: Option<Time>,
    arrivals: BTreeMap<SegmentNumber, Arrival>,
    last_delivered: Option<SegmentNumber>,
    identical: bool,
}

pub struct Delivery {
    receivers: Vec<Receiver>,
    /// Segments that are not counted yet, oldest first.
    pending: std::collections::VecDeque<Published>,
    expected: u64,
    delivered: u64,
    on_time: u64,
    latencies: Latencies,
}

impl Delivery {
    pub fn new(receivers: usize) -> Delivery {
        Delivery {
            receivers: (0..receivers).map(|_| Receiver::new(None)).collect(),
            pending: Default::default(),
            expected: 0,
            delivered: 0,
            on_time: 0,
            latencies: Latencies::default(),
        }
    }

    /// Adds a receiver, and returns its number.
    pub fn join(&mut self, at: Time) -> usize {
        self.receivers.push(Receiver::new(Some(at)));
        self.receivers.len() - 1
    }

    pub fn published(&mut self, segment: SegmentNumber, cut: Time, hash: Hash) {
        self.pending.push_back(Published { segment, cut, hash });
    }

    pub fn saw(&mut self, receiver: usize, seen: Seen) {
        let Some(receiver) = self.receivers.get_mut(receiver) else {
            return;
        };
        match seen {
            Seen::Decoded(segment, at) => {
                let arrival = receiver.arrivals.entry(segment).or_default();
                arrival.decoded.get_or_insert(at);
            }
            Seen::Delivered(segment, hash) => {
                // In order, and only once.
                receiver.identical &= receiver.last_delivered < Some(segment);
                receiver.last_delivered = Some(segment);
                receiver.arrivals.entry(segment).or_default().delivered = Some(hash);
            }
            Seen::Placed(at) => {
                receiver.placed.get_or_insert(at);
            }
        }
    }

    pub fn died(&mut self, receiver: usize, at: Time) {
        if let Some(receiver) = self.receivers.get_mut(receiver) {
            receiver.died = Some(at);
        }
    }

    /// Whether every living receiver has decoded and was given everything. The two reports come in any order.
    pub fn is_complete(&self) -> bool {
        self.pending.iter().all(|published| {
            self.receivers
                .iter()
                .filter(|receiver| receiver.died.is_none() && receiver.is_in(published.cut))
                .all(|receiver| {
                    receiver
                        .arrivals
                        .get(&published.segment)
                        .is_some_and(|arrival| arrival.delivered.and(arrival.decoded).is_some())
                })
        })
    }

    /// Counts segments of which nothing more is expected.
    pub fn settle(&mut self, now: Time) {
        while let Some(first) = self.pending.front() {
            if now < first.cut + SETTLED {
                return;
            }
            self.settle_first();
        }
    }

    pub fn settle_all(&mut self) {
        while !self.pending.is_empty() {
            self.settle_first();
        }
    }

    fn settle_first(&mut self) {
        let Some(Published { segment, cut, hash }) = self.pending.pop_front() else {
            return;
        };
        for (number, receiver) in self.receivers.iter_mut().enumerate() {
            let arrival = receiver.arrivals.remove(&segment).unwrap_or_default();
            let died = receiver.died.is_some_and(|died| died < cut + DEADLINE);
            if died || !receiver.is_in(cut) {
                continue;
            }
            self.expected += 1;
            if arrival.delivered.is_none() {
                tracing::debug!(number, segment, ?cut, ?receiver.died, "a receiver has missed a segment");
            }
            let latency = arrival.decoded.map(|at| at.since(cut));
            self.latencies.add(latency);
            self.on_time += u64::from(latency.is_some_and(|latency| latency <= DEADLINE));
            self.delivered += u64::from(arrival.delivered.is_some());
            receiver.identical &= arrival.delivered == Some(hash);
        }
    }

    /// The share of the expected segments that were delivered in order.
    pub fn delivered_ratio(&self) -> f64 {
        ratio(self.delivered, self.expected)
    }

    /// The share of the expected segments that were decoded on time.
    pub fn on_time_ratio(&self) -> f64 {
        ratio(self.on_time, self.expected)
    }

    /// The same, if anything was counted yet.
    pub fn on_time_so_far(&self) -> Option<f64> {
        (self.expected > 0).then(|| self.on_time_ratio())
    }

    /// Whether every receiver was given exactly what the source published.
    pub fn bytes_identical(&self) -> bool {
        self.expected > 0 && self.receivers.iter().all(|receiver| receiver.identical)
    }

    pub fn newcomers(&self) -> Newcomers {
        let joined = self.receivers.iter().filter_map(|receiver| {
            let joined = receiver.joined?;
            Some(receiver.placed.map(|placed| placed.since(joined)))
        });
        let joined: Vec<Option<Duration>> = joined.collect();
        let mut places = Latencies::default();
        for place in joined.iter().flatten() {
            places.add(Some(*place));
        }
        Newcomers {
            joined: joined.len(),
            placed: joined.iter().flatten().count(),
            place_ms: places.latency(),
        }
    }

    /// The time from the cut of a segment until it was decoded.
    pub fn latency(&self) -> Latency {
        self.latencies.latency()
    }
}

impl Receiver {
    fn new(joined: Option<Time>) -> Receiver {
        Receiver {
            joined,
            placed: None,
            died: None,
            arrivals: BTreeMap::new(),
            last_delivered: None,
            identical: true,
        }
    }

    /// Whether it had joined long enough before this cut.
    fn is_in(&self, cut: Time) -> bool {
        self.joined.is_none_or(|joined| joined + SETTLING_IN <= cut)
    }
}

fn ratio(part: u64, whole: u64) -> f64 {
    match whole {
        0 => 0.0,
        whole => part as f64 / whole as f64,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Time {
        Time::from_micros(ms * 1_000)
    }

    fn payload(segment: u64) -> Hash {
        hash([&segment.to_le_bytes()[..]])
    }

    fn delivery(receivers: usize, segments: u64) -> Delivery {
        let mut delivery = Delivery::new(receivers);
        for segment in 0..segments {
            delivery.published(segment, ms(250 * segment), payload(segment));
        }
        delivery
    }

    fn arrive(delivery: &mut Delivery, receiver: usize, segment: u64, after: u64) {
        delivery.saw(receiver, Seen::Decoded(segment, ms(250 * segment + after)));
        delivery.saw(receiver, Seen::Delivered(segment, payload(segment)));
    }

    #[test]
    fn all_on_time_and_identical() {
        let mut delivery = delivery(2, 4);
        for segment in 0..4 {
            arrive(&mut delivery, 0, segment, 1_500);
            arrive(&mut delivery, 1, segment, 20);
        }
        assert!(delivery.is_complete());
        delivery.settle_all();
        assert_eq!(
            (delivery.delivered_ratio(), delivery.on_time_ratio()),
            (1.0, 1.0)
        );
        assert!(delivery.bytes_identical());
        assert_eq!(delivery.latency().max, Some(1_500.0));
    }

    #[test]
    fn what_is_late_lost_or_changed_shows() {
        let mut delivery = delivery(1, 4);
        arrive(&mut delivery, 0, 0, 20);
        arrive(&mut delivery, 0, 1, 1_501);
        delivery.saw(0, Seen::Decoded(2, ms(510)));
        delivery.saw(0, Seen::Delivered(2, payload(9)));
        assert!(!delivery.is_complete());
        delivery.settle_all();
        assert_eq!(
            (delivery.delivered_ratio(), delivery.on_time_ratio()),
            (0.75, 0.5)
        );
        assert!(!delivery.bytes_identical());
        assert_eq!(delivery.latency().max, None);
    }

    #[test]
    fn a_segment_is_awaited_until_the_time_of_its_decoding_is_known() {
        let mut delivery = delivery(1, 1);
        delivery.saw(0, Seen::Delivered(0, payload(0)));
        assert!(!delivery.is_complete());
        delivery.saw(0, Seen::Decoded(0, ms(20)));
        assert!(delivery.is_complete());
    }

    #[test]
    fn order_matters() {
        let mut delivery = delivery(1, 2);
        arrive(&mut delivery, 0, 1, 20);
        arrive(&mut delivery, 0, 0, 20);
        delivery.settle_all();
        assert_eq!(delivery.delivered_ratio(), 1.0);
        assert!(!delivery.bytes_identical());
    }

    #[test]
    fn the_dead_are_expected_to_have_what_was_due_before() {
        let mut delivery = delivery(2, 8);
        for segment in 0..8 {
            arrive(&mut delivery, 0, segment, 20);
        }
        arrive(&mut delivery, 1, 0, 20);
        // Segment 0 was due by 1500 ms, segment 1 by 1750.
        delivery.died(1, ms(1_600));
        assert!(delivery.is_complete());
        delivery.settle_all();
        assert_eq!(delivery.delivered_ratio(), 1.0);
        assert!(delivery.bytes_identical());
    }

    #[test]
    fn newcomers_are_expected_to_have_what_is_cut_ten_seconds_after_they_came() {
        let mut delivery = delivery(0, 8);
        let early = delivery.join(Time::ZERO);
        delivery.published(60, ms(15_000), payload(60));
        assert!(!delivery.is_complete());
        delivery.saw(early, Seen::Placed(ms(4_000)));
        delivery.saw(early, Seen::Decoded(60, ms(15_100)));
        delivery.saw(early, Seen::Delivered(60, payload(60)));
        assert!(delivery.is_complete());
        delivery.settle_all();
        assert_eq!((delivery.expected, delivery.on_time_ratio()), (1, 1.0));
        assert!(delivery.bytes_identical());
        let newcomers = delivery.newcomers();
        assert_eq!((newcomers.joined, newcomers.placed), (1, 1));
        assert_eq!(newcomers.place_ms.max, Some(4_000.0));
    }

    #[test]
    fn segments_are_counted_once_nothing_more_is_expected() {
        let mut delivery = delivery(1, 2);
        arrive(&mut delivery, 0, 0, 20);
        delivery.settle(Time::ZERO + SETTLED);
        assert_eq!((delivery.pending.len(), delivery.expected), (1, 1));
    }
}
