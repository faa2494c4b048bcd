//! A receiver whose downlink is too slow for the stream takes only the beginning of each group of pictures, in whole
//! segments.
//!
//! Each sender sees only a part of its traffic. Left to themselves they would drop different shards, and no segment would
//! have `k`. So the receiver decides, and tells them all.
//!
//! * **lag**: a pushed shard lags by the time since its segment would have been seen first without a queue. That counts only
//!   while the driver sees a queue in this peer's line: late relays look the same, and have to be replaced instead.
//! * **repair budget**: most shards lag by more than [`STALE`] → requests wait while pushed shards still arrive.
//! * **shortage**: segments are skipped meanwhile → the downlink is short. The receiver wants no reserve, repairs
//!   only recent segments while the line is idle, and blames no
//!   parent, until it has played for [`RECOVERED`] without a pause.
//! * **pause**: a shard lags by more than [`STALE`] on a short downlink → ask all senders to push nothing up to the next keyframe.
//!   [`pause`](super::pause) has the senders' side.

use super::{Stream, StreamState, WINDOW, link::Pause, segment::Segment};
use crate::{
    base::{
        digest::Header,
        time::{Duration, Time},
    },
    context::{PeerContext, links::LinkId},
    message::Message,
    network::view::SegmentNumber,
};
use std::collections::BTreeSet;

const STALE: Duration = Duration::from_millis(600);
const RECOVERED: Duration = Duration::from_secs(3);
/// The downlink is idle if no pushed shard has come for this long.
const IDLE: Duration = Duration::from_millis(200);
/// A segment is expected this much later than the one before suggests: clocks drift, and routes become longer.
const DRIFT: Duration = Duration::from_millis(5);
/// No queue is this long; the source's clock has jumped.
const JUMP: Duration = Duration::from_secs(5);

/// What a receiver knows of its downlink.
#[derive(Default)]
pub(super) struct Downlink {
    /// One bit for each pushed shard that was needed, the last one first: whether it was stale.
    stale: u16,
    /// When the last one came.
    arrived: Time,
    short_until: Time,
    /// The last pause that it asked for, and when that ends at the latest, unless it is known to have ended.
    pause: Option<Pause>,
    paused_until: Time,
}

impl Downlink {
    pub fn is_short(&self, now: Time) -> bool {
        now < self.short_until.max(self.paused_until)
    }

    /// Whether most of the shards that came within this time were stale.
    fn lags(&self, now: Time, within: Duration) -> bool {
        self.stale.count_ones() >= u16::BITS * 3 / 4 && now < self.arrived + within
    }
}

impl StreamState {
    /// When a segment would have been seen first without a queue, by the time between the source's cuts.
    pub(super) fn expected_at(&self, context: &PeerContext, header: &Header) -> Time {
        let mut earlier = self
            .window
            .values()
            .rev()
            .filter(|it| it.number < header.segment);
        let earlier = earlier.find_map(|one| Some((one, one.digest.as_ref()?.header())));
        // Otherwise a queue that stands would soon pass for the route.
        let drift = match self.downlink.is_short(context.now) {
            true => DRIFT / 25,
            false => DRIFT,
        };
        let expected = earlier.and_then(|(segment, before)| {
            let between = header.cut_unix_ms.checked_sub(before.cut_unix_ms)?;
            let between = u32::try_from(between).ok().filter(|ms| *ms > 0)?;
            Some(segment.expected_at + Duration::from_millis(between.into()) + drift)
        });
        expected
            .filter(|at| context.now < *at + JUMP)
            .unwrap_or(context.now)
    }

    /// Until when requests for a segment have to wait, if they have to.
    pub(super) fn defers_requests(
        &self,
        context: &PeerContext,
        number: SegmentNumber,
    ) -> Option<Time> {
        let (now, downlink) = (context.now, &self.downlink);
        let is_paused = |pause: Pause| pause.covers(&self.window, number);
        let is_busy =
            downlink.is_short(now) && context.is_line_congested && now < downlink.arrived + IDLE;
        let is_old = |segment: &Segment| segment.expected_at + STALE * 2 < now;
        let is_lost = downlink.is_short(now) && self.window.get(&number).is_some_and(is_old);
        let defers =
            is_busy || is_lost || downlink.lags(now, IDLE) || downlink.pause.is_some_and(is_paused);
        defers.then_some(now + IDLE)
    }
}

impl Stream {
    /// A pushed shard has come for the first time. Asks for a pause if it shows the need.
    pub(super) fn note_lag(&mut self, context: &mut PeerContext, number: SegmentNumber) {
        let now = context.now;
        let segment = self
            .state
            .window
            .get(&number)
            .filter(|_| self.state.watching);
        let Some(segment) = segment.filter(|it| !it.is_decoded() && !it.backlog) else {
            return;
        };
        let lag = now.since(segment.expected_at);
        // Shards of long segments take longer anyway.
        let is_stale = context.is_line_congested
            && self.forest.provider.granted() <= 2
            && lag > STALE.max(context.view.parameters.segment() * 2);
        self.state.downlink.stale = self.state.downlink.stale << 1 | u16::from(is_stale);
        self.state.downlink.arrived = now;
        let is_drained =
            |pause: Pause| number >= pause.resume && !pause.covers(&self.state.window, number);
        if !self.state.downlink.is_short(now) || !self.state.downlink.pause.is_none_or(is_drained) {
            return;
        }
        if now < std::mem::take(&mut self.state.downlink.paused_until) {
            self.state.downlink.short_until = now + RECOVERED;
        }
        // One late sender is no full downlink.
        if self.state.downlink.stale.trailing_ones() >= 2 {
            self.pause(context, number, lag);
        }
    }

    /// Pauses after a segment that lags by this time.
    fn pause(&mut self, context: &mut PeerContext, number: SegmentNumber, lag: Duration) {
        let interval = self.state.rate.interval();
        // As many segments as the lag holds are on their way, and take about as long again.
        let ahead = (2 * lag.as_millis() / interval.as_millis().max(1)) as u64;
        let (stream, from) = (self.state.number, number + 1);
        // A whole group of pictures may be left out only if not even a keyframe is in time, or the next one is on its way.
        let is_keyframe = self
            .state
            .window
            .get(&number)
            .is_some_and(Segment::is_keyframe);
        let resume = match is_keyframe || lag > STALE * 2 {
            true => number + ahead.clamp(2, WINDOW / 2) - 1,
            false => from,
        };
        self.state.downlink.pause = Some(Pause { from, resume });
        self.state.downlink.paused_until = context.now + interval * WINDOW as u32;
        let parents = self.forest.receiver.grants().map(|it| it.0);
        let senders = parents.chain(context.links.find(self.state.source));
        let senders: BTreeSet<LinkId> = senders.collect();
        context.signal(
            senders,
            &Message::Pause {
                stream,
                from,
                resume,
            },
        );
    }

    /// Segments are being skipped. If shards lag meanwhile, the downlink is short.
    pub(super) fn note_outage(&mut self, context: &PeerContext) {
        let now = context.now;
        if self.state.downlink.lags(now, STALE) && !self.state.downlink.is_short(now) {
            self.state.downlink.short_until = now + RECOVERED;
        }
    }
}
