//! Playout: verified segments are handed out in order, each once.

use super::{Stream, WINDOW, segment::Segment};
use crate::{
    base::time::{Duration, Time},
    context::PeerContext,
    io::{Event, Output, Segment as Played},
    network::view::SegmentNumber,
};

/// How long to wait for a segment before skipping it: from when it was first heard of or, if that is later, from when
/// playing began.
pub(super) const TIMEOUT: Duration = Duration::from_millis(2_000);
/// After an outage a segment that is this many behind the newest is waited for half as long.
const OUTAGE: u64 = 16;
/// How long missing segments may hold up a later keyframe that is decoded.
const HOLD_UP: Duration = Duration::from_millis(1_200);
/// How long a newcomer gathers digests before it decides where to begin.
const GATHER: Duration = Duration::from_millis(300);

/// A newcomer starts with the source if that began at most this many segments ago.
const RECENT: u64 = 8;

/// The position of the playout.
#[derive(Default)]
pub(super) struct Playout {
    /// The next segment to hand out, once it is known where to begin.
    cursor: Option<SegmentNumber>,
    /// When playing began.
    since: Time,
    first_digest: Option<Time>,
    /// The last segment of a stream that was over before anybody watched.
    over: Option<SegmentNumber>,
    /// Whether any segment was handed out or skipped.
    has_played: bool,
    /// Whether a segment was skipped since the last one that was handed out.
    discontinuity: bool,
}

impl Playout {
    /// Watching begins after the source has named this segment as its last, if any.
    pub fn begin_after(&mut self, end: Option<SegmentNumber>) {
        self.over = end;
    }

    /// Whether the stream of a segment was over by then.
    pub fn came_after(&self, number: SegmentNumber) -> bool {
        Some(number) <= self.over
    }

    pub fn begun(&self) -> bool {
        self.cursor.is_some()
    }

    /// The next segment to hand out.
    pub fn cursor(&self) -> Option<SegmentNumber> {
        self.cursor
    }

    /// Whether a segment was skipped since the last one that was handed out.
    pub fn has_just_skipped(&self) -> bool {
        self.discontinuity
    }

    /// Goes on at a segment before which no number was used.
    pub fn pass_over(&mut self, to: SegmentNumber) {
        self.cursor = Some(to);
    }

    pub fn on_digest(&mut self, now: Time) {
        self.first_digest.get_or_insert(now);
    }
}

impl Stream {
    /// How many segments were skipped so far.
    pub fn skipped(&self) -> u64 {
        self.report.skipped
    }

    /// Hands out the segments that are due, in order, and skips those that are too late.
    pub(super) fn play(&mut self, context: &mut PeerContext) {
        if !self.state.watching || self.state.stopped.is_some() {
            return;
        }
        if self.state.playout.cursor.is_none() {
            self.choose_beginning(context);
        }
        while let Some(cursor) = self.state.playout.cursor {
            if self.is_cut_off(context, cursor) {
                self.leave_out(context, cursor);
                self.state.playout.cursor = Some(cursor + 1);
            } else if !self.awaits_past(context, cursor) && self.play_one(context, cursor) {
                self.state.playout.cursor = Some(cursor + 1);
            } else if let Some(start) = self.beginning_after(cursor) {
                // The source began again here; the numbers before were never used.
                self.state.playout.cursor = Some(start);
                self.state.playout.discontinuity = true;
            } else if let Some(start) = self.later_beginning(cursor) {
                for (_, past) in self.state.window.range_mut(..start) {
                    past.played = true;
                }
                self.state.playout.cursor = Some(start);
            } else if self.given_up(context, cursor) {
                self.leave_out(context, cursor);
                self.state.playout.cursor = Some(cursor + 1);
            } else {
                return;
            }
        }
    }

    /// A newcomer begins at the newest segment that a decoder can start with, or where the source began.
    fn choose_beginning(&mut self, context: &mut PeerContext) {
        let (Some(first), Some(newest)) = (self.state.playout.first_digest, self.state.newest)
        else {
            return;
        };
        let now = context.now;
        let header = |stream: &Stream, number: SegmentNumber| {
            let digest = stream.state.window.get(&number)?.digest.as_ref()?;
            let is_past =
                stream.state.has_expired(now, number) || stream.state.playout.came_after(number);
            (!is_past).then(|| *digest.header())
        };
        let begins_now = header(self, newest).is_some_and(|header| header.previous.is_none());
        if !begins_now && context.now < first + GATHER && !self.state.is_source(context) {
            return self.state.wake_at(first + GATHER);
        }
        let recent = newest.saturating_sub(RECENT);
        // Whoever was there when the source began plays from there.
        let begun = |number: &SegmentNumber| {
            *number >= recent
                && header(self, *number).is_some_and(|header| header.previous.is_none())
        };
        let can_start = |number: &SegmentNumber| {
            header(self, *number).is_some_and(|header| header.random_access)
        };
        let mut known = self.state.window.keys();
        let start = known
            .clone()
            .find(|&number| begun(number))
            .or_else(|| known.rfind(|&number| can_start(number)));
        let Some(start) = start.copied() else { return };
        drop(known);
        self.state.playout.cursor = Some(start);
        self.state.playout.since = context.now;
        for past in self.state.window.range_mut(..start) {
            past.1.played = true;
        }
        for number in start..=newest {
            self.segment(context, number);
        }
        // This includes segments that began before anybody watched here, and have no digest yet.
        let begun: Vec<SegmentNumber> = self
            .state
            .window
            .range(start..)
            .map(|(&at, _)| at)
            .collect();
        for number in begun {
            let segment = self.segment(context, number);
            segment.backlog |= number < newest;
            let (backlog, late_at) = (segment.backlog, segment.late_at.max(context.now));
            let begun_unwatched = segment.chase_at.is_none();
            // A relay may hold enough shards already; then no other arrives that would make it decode the segment.
            self.decode(context, number);
            if self
                .state
                .window
                .get(&number)
                .is_none_or(Segment::is_decoded)
            {
                continue;
            }
            if backlog {
                self.state.chase_at(number, context.now);
            } else if begun_unwatched {
                // Nobody watched when it began, so no time was set for requesting it.
                self.state.chase_at(number, late_at);
            }
        }
    }

    /// Whether a short downlink has ended the group of pictures at or before this segment.
    fn is_cut_off(&self, context: &PeerContext, number: SegmentNumber) -> bool {
        self.state.downlink.is_short(context.now)
            && match self.state.window.get(&number).filter(|it| it.is_decoded()) {
                Some(segment) => self.state.playout.discontinuity && !segment.is_keyframe(),
                None => self.keyframe_after(number).is_some(),
            }
    }

    /// The next decoded segment that a decoder can start with.
    fn keyframe_after(&self, cursor: SegmentNumber) -> Option<&Segment> {
        let mut later = self
            .state
            .window
            .range(cursor..)
            .map(|(_, segment)| segment);
        later.find(|segment| segment.is_decoded() && segment.is_keyframe())
    }

    fn play_one(&mut self, context: &mut PeerContext, number: SegmentNumber) -> bool {
        let Some(segment) = self.state.window.get_mut(&number) else {
            return false;
        };
        let (Some(payload), Some(digest)) = (segment.payload(), &segment.digest) else {
            return false;
        };
        segment.played = true;
        self.state.playout.has_played = true;
        let header = digest.header();
        let played = Played {
            stream: self.state.number,
            number,
            payload,
            random_access: header.random_access,
            discontinuity: std::mem::take(&mut self.state.playout.discontinuity),
            cut_unix_ms: header.cut_unix_ms,
        };
        self.report.delivered += 1;
        self.report.delivered_bytes += u64::from(header.length);
        context.output(Output::Deliver(played));
        true
    }

    /// Whether a newcomer still lacks a segment from before its time in its first group of pictures. The video would begin and freeze.
    fn awaits_past(&mut self, context: &PeerContext, cursor: SegmentNumber) -> bool {
        let playout = &self.state.playout;
        let until = playout.since + context.view.parameters.stretched(TIMEOUT);
        let later = self.state.window.range(cursor + 1..).map(|it| it.1);
        let mut past = later.take_while(|it| it.first_seen <= playout.since && !it.is_keyframe());
        let awaits = !playout.has_played && context.now < until && past.any(|it| !it.is_decoded());
        drop(past);
        if awaits {
            self.state.wake_at(until);
        }
        awaits
    }

    /// A decoded segment to begin with instead, while a newcomer still waits for segments from before its time.
    fn later_beginning(&self, cursor: SegmentNumber) -> Option<SegmentNumber> {
        let waits = !self.state.playout.has_played && self.state.window.get(&cursor)?.backlog;
        waits.then(|| Some(self.keyframe_after(cursor + 1)?.number))?
    }

    /// The segment at which the source began again, if no digest of this one was ever seen.
    fn beginning_after(&self, cursor: SegmentNumber) -> Option<SegmentNumber> {
        if self
            .state
            .window
            .get(&cursor)
            .is_some_and(|segment| segment.digest.is_some())
        {
            return None;
        }
        let (&next, segment) = self
            .state
            .window
            .range(cursor..)
            .find(|(_, segment)| segment.digest.is_some())?;
        let header = segment.digest.as_ref()?.header();
        header.previous.is_none().then_some(next)
    }

    /// Whether a segment has been waited for long enough.
    fn given_up(&mut self, context: &PeerContext, cursor: SegmentNumber) -> bool {
        let known = self.state.newest.is_some_and(|newest| cursor <= newest);
        let Some((_, segment)) = self.state.window.range(cursor..).next().filter(|_| known) else {
            return false;
        };
        let is_old = self
            .state
            .newest
            .is_some_and(|newest| newest - cursor >= OUTAGE);
        let parameters = &context.view.parameters;
        let wait = parameters.stretched(match is_old && self.state.playout.has_played {
            true => TIMEOUT / 2,
            false => TIMEOUT,
        });
        let until = segment.first_seen.max(self.state.playout.since) + wait;
        let keyframe = self
            .keyframe_after(cursor)
            .filter(|_| self.state.playout.has_played);
        let until = keyframe.map_or(until, |next| {
            until.min(next.first_seen + parameters.stretched(self.hold_up(cursor, segment)))
        });
        if context.now < until {
            self.state.wake_at(until);
        }
        context.now >= until
    }

    /// Live video counts for more than a newcomer's first segments, those after a gap, or any while most are skipped.
    fn hold_up(&self, cursor: SegmentNumber, missing: &Segment) -> Duration {
        let recent = self.state.window.range(cursor.saturating_sub(OUTAGE)..);
        let skipped = recent.filter(|(_, it)| it.played && !it.is_decoded());
        match missing.backlog
            || self.state.playout.discontinuity
            || skipped.count() as u64 > OUTAGE / 2
        {
            true => HOLD_UP / 4,
            false => HOLD_UP,
        }
    }

    fn leave_out(&mut self, context: &mut PeerContext, number: SegmentNumber) {
        if let Some(segment) = self.state.window.get_mut(&number) {
            segment.played = true;
        }
        self.report.skipped += 1;
        self.state.playout.has_played = true;
        if std::mem::replace(&mut self.state.playout.discontinuity, true) {
            self.note_outage(context);
        }
        context.event(Event::Skipped {
            stream: self.state.number,
            segment: number,
        });
    }

    /// Skips segments that have left the window.
    pub(super) fn play_from(&mut self, context: &mut PeerContext, first: SegmentNumber) {
        let Some(cursor) = self.state.playout.cursor.filter(|&cursor| cursor < first) else {
            return;
        };
        // After a long absence most missing segments are not reported one by one.
        for number in cursor.max(first.saturating_sub(WINDOW))..first {
            self.leave_out(context, number);
        }
        self.state.playout.cursor = Some(first);
    }
}
