//! What waits to be sent to one tab: signalling first, then the shards of segments that have begun, then padding, then further segments.
//!
//! A segment that has begun is finished. Stale ones are dropped whole, up to the next keyframe.

use crate::{coded::Coded, message::ToTab, planner::REPAIRABLE, tab::SKIP_AFTER};
use bytes::Bytes;
use hamlet_overlay::base::{
    digest::SegmentNumber,
    set::ShardSet,
    time::{Duration, Time},
};
use std::{collections::VecDeque, sync::LazyLock};

/// A segment that has waited this long gives way to a newer keyframe.
const STALE: Duration = Duration::from_millis(750);
/// The most segments, and the most other messages, that wait.
const SEGMENTS: usize = 128;
const SIGNALLING: usize = 2048;

/// Padding comes in messages of this size, and stands for this time at most.
const PADDING_BYTES: usize = 2800;
const PADDED: Duration = Duration::from_secs(1);
static PADDING: LazyLock<Bytes> =
    LazyLock::new(|| ToTab::Padding(vec![0; PADDING_BYTES].into()).encode());

/// A message for a tab.
#[derive(Clone, Debug)]
pub struct Outgoing {
    /// Its bytes.
    pub message: Bytes,
    /// How many bytes of the stream it holds.
    pub payload_bytes: usize,
    /// The segment of a header or a shard.
    pub segment: Option<SegmentNumber>,
    /// For a header, when its segment was offered.
    pub offered: Option<Time>,
    /// Whether it is [padding](ToTab::Padding).
    pub is_padding: bool,
    /// Whether it is a shard that the tab has requested.
    pub(super) is_repair: bool,
}

impl Outgoing {
    fn of(message: Bytes) -> Outgoing {
        Outgoing {
            message,
            payload_bytes: 0,
            segment: None,
            offered: None,
            is_padding: false,
            is_repair: false,
        }
    }
}

pub(super) struct Offer {
    pub coded: Coded,
    pub shard_bytes: usize,
    pub at: Time,
}

struct Begun {
    offer: Offer,
    repairable_until: Time,
    has_sent_header: bool,
    unsent: ShardSet,
    repairs: ShardSet,
}

#[derive(Default)]
pub(super) struct Outbox {
    signalling: VecDeque<Bytes>,
    has_overflowed: bool,
    begun: VecDeque<Begun>,
    /// So many of the newest of these may have something to send.
    unfinished: usize,
    offers: VecDeque<Offer>,
    needs_keyframe: bool,
    /// The bytes of padding that follow the begun segments, and when the last of these was offered.
    padding: (usize, Time),
}

impl Outbox {
    pub fn signal(&mut self, message: Bytes) {
        self.has_overflowed |= self.signalling.len() == SIGNALLING;
        if !self.has_overflowed {
            self.signalling.push_back(message);
        }
    }

    /// Whether signalling was lost.
    pub fn has_overflowed(&self) -> bool {
        self.has_overflowed
    }

    pub fn offer(&mut self, offer: Offer) {
        self.needs_keyframe &= !offer.coded.random_access;
        if !self.needs_keyframe {
            self.offers.push_back(offer);
        }
    }

    /// Drops stale segments. Returns whether there were any.
    pub fn drop_stale(&mut self, now: Time) -> bool {
        let Some(age) = self.offers.front().map(|it| now.since(it.at)) else {
            return false;
        };
        let is_hopeless = age >= SKIP_AFTER || self.offers.len() > SEGMENTS;
        let stale = match self.offers.iter().rposition(|it| it.coded.random_access) {
            Some(keyframe @ 1..) if age >= STALE || is_hopeless => keyframe,
            _ if is_hopeless => self.offers.len(),
            _ => return false,
        };
        self.offers.drain(..stale);
        self.needs_keyframe = self.offers.is_empty();
        true
    }

    /// The segment that is to [begin](Outbox::begin) next.
    pub fn take_offer(&mut self) -> Option<Offer> {
        self.offers.pop_front()
    }

    pub fn begin(&mut self, now: Time, offer: Offer, unsent: ShardSet, has_header: bool) {
        if self.begun.len() == REPAIRABLE {
            self.begun.pop_front();
        }
        self.unfinished = REPAIRABLE.min(self.unfinished + 1);
        self.begun.push_back(Begun {
            offer,
            repairable_until: now + SKIP_AFTER,
            has_sent_header: !has_header,
            unsent,
            repairs: ShardSet::EMPTY,
        });
    }

    /// Adds padding at this rate for the time since the last segment, to the one that was offered at this time.
    pub fn pad(&mut self, offered: Time, bytes_per_s: f64) {
        let (left, before) = self.padding;
        let bytes = bytes_per_s * offered.since(before).min(PADDED).as_secs_f64();
        self.padding = (left % PADDING_BYTES + bytes as usize, offered);
    }

    /// Drops the segments before the newest keyframe that waits, or else all, and repairs none of those that have begun.
    pub fn give_up(&mut self) {
        let keyframe = self.offers.iter().rposition(|it| it.coded.random_access);
        self.needs_keyframe |= keyframe.is_none() && !self.offers.is_empty();
        self.offers.drain(..keyframe.unwrap_or(self.offers.len()));
        for begun in &mut self.begun {
            begun.repairable_until = Time::ZERO;
        }
    }

    /// Adds shards to a segment, unless the tab has given that up.
    pub fn repair(&mut self, now: Time, number: SegmentNumber, shards: ShardSet) {
        let mut awaited = self.begun.iter_mut().filter(|it| now < it.repairable_until);
        if let Some(begun) = awaited.find(|it| it.offer.coded.number == number) {
            begun.unsent = begun.unsent.union(shards);
            begun.repairs = begun.repairs.union(shards);
            self.unfinished = self.begun.len();
        }
    }

    /// The next message, short of beginning another segment.
    pub fn pop(&mut self) -> Option<Outgoing> {
        let mut next = self.signalling.pop_front().map(Outgoing::of);
        while next.is_none() && self.unfinished > 0 {
            let oldest = self.begun.len() - self.unfinished;
            next = self.begun[oldest].pop();
            self.unfinished -= usize::from(next.is_none());
        }
        next.or_else(|| {
            self.padding.0 = self.padding.0.checked_sub(PADDING_BYTES)?;
            Some(Outgoing {
                is_padding: true,
                ..Outgoing::of(PADDING.clone())
            })
        })
    }
}

impl Begun {
    fn pop(&mut self) -> Option<Outgoing> {
        let Offer {
            coded,
            shard_bytes,
            at,
        } = &self.offer;
        let segment = Some(coded.number);
        if !std::mem::replace(&mut self.has_sent_header, true) {
            return Some(Outgoing {
                segment,
                offered: Some(*at),
                ..Outgoing::of(coded.header.clone())
            });
        }
        let shard = self.unsent.lowest(1);
        self.unsent = self.unsent.without(shard);
        let message = coded.shards(shard).next()?;
        Some(Outgoing {
            segment,
            payload_bytes: *shard_bytes,
            is_repair: shard.without(self.repairs).is_empty(),
            ..Outgoing::of(message)
        })
    }
}
