//! Puts an encoder's frames in the place of the stream's.
//!
//! The stream's packets leave in their order. Where one of its frames begins, those of the encoder up to that time go instead, and
//! if the encoder has not got so far, all that follows waits for the next segment. So audio and clock stay beside their video.

use super::{
    encoder::{Encoder, Failure},
    original::{LONGEST_STEP, Original, SECOND, later, packets},
    output::{Counters, Output},
};
use hamlet_media::ts::{
    packet::{NULL_PID, PACKET_BYTES, Packet, Timestamps},
    trailer,
};
use hamlet_overlay::io::Segment;
use std::{collections::VecDeque, sync::Arc, time::Duration};

/// An encoder has caught up once it is no further behind the stream than this, and than the frames that it holds back.
const CAUGHT_UP: i64 = SECOND / 2;
const HELD_FRAMES: f64 = 6.0;
/// One that is further behind by this much is too slow, and so is one that has not taken over in this time.
const TOO_LATE: i64 = 3 * SECOND / 2;
const START_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Splicer {
    /// The stream's packets that have not left.
    queue: VecDeque<Packet>,
    /// Whose frames leave, if not the stream's; and who is to take over.
    current: Option<Encoder>,
    next: Option<Encoder>,
    /// Whether the stream is to take over.
    returns: bool,
    /// Whether its frames are left out, which they are until a keyframe.
    is_replaced: bool,
    /// The latest time at which a frame that has left is shown.
    shown: Option<u64>,
    counters: Counters,
}

/// How much further an encoder is behind the stream than one that has caught up.
fn lateness(encoder: &Encoder, original: &Original) -> Option<i64> {
    let held = HELD_FRAMES * SECOND as f64 / original.rates()?.frames_per_s;
    Some(later(original.newest()?, encoder.newest?) - CAUGHT_UP - held as i64)
}

impl Splicer {
    /// That of the frames that leave, unless they are the stream's.
    pub fn rate(&self) -> Option<u64> {
        Some(self.current.as_ref()?.rate)
    }

    pub fn is_encoding(&self) -> bool {
        self.current.is_some() || self.next.is_some()
    }

    /// Heads for a rate, or for the stream itself. Returns the rate if an encoder has to be [prepared](Splicer::prepare) for it.
    pub fn aim_at(&mut self, rate: Option<u64>) -> Option<u64> {
        self.returns = rate.is_none();
        self.next.take_if(|it| Some(it.rate) != rate);
        rate.filter(|_| self.next.is_none() && self.rate() != rate)
    }

    pub fn prepare(&mut self, encoder: Encoder) {
        self.next = Some(encoder);
    }

    /// Ends the encoders.
    pub fn stop(&mut self) {
        (self.current, self.next) = (None, None);
    }

    /// Ends the encoders, and drops the packets that have not left.
    pub fn forget(&mut self) {
        self.stop();
        (self.queue, self.shown) = (VecDeque::new(), None);
    }

    /// Gives the encoders the stream's next segment.
    pub fn feed(&self, payload: &[u8]) -> Result<(), Failure> {
        let mut encoders = self.current.iter().chain(&self.next);
        encoders.try_for_each(|it| it.feed(payload))
    }

    /// Takes the frames that they have written.
    pub fn collect(&mut self, original: &Original) -> Result<(), Failure> {
        let mut encoders = self.current.iter_mut().chain(&mut self.next);
        encoders.try_for_each(Encoder::collect)?;
        let late = self.current.as_ref().and_then(|it| lateness(it, original));
        let starting = self.next.as_ref().map(|it| it.started.elapsed());
        match late > Some(TOO_LATE) || starting > Some(START_TIMEOUT) {
            true => Err(Failure::Slow),
            false => Ok(()),
        }
    }

    /// The segment that stands for the stream's next one, whose payload is `whole`.
    pub fn cut(
        &mut self,
        segment: Arc<Segment>,
        whole: &[u8],
        original: &Original,
    ) -> Arc<Segment> {
        let is_untouched = !self.is_encoding() && !self.is_replaced && self.queue.is_empty();
        if is_untouched && self.counters.are_the_streams() {
            packets(whole).for_each(|it| self.counters.note(&it));
            self.shown = None;
            return segment;
        }
        let (trailer, body): (Vec<_>, Vec<_>) =
            packets(whole).partition(|it| trailer::entry(it.bytes()).is_some());
        if (trailer.len() + body.len()) * PACKET_BYTES != whole.len() {
            return segment;
        }
        self.queue.extend(body);
        let mut output = Output::default();
        match original.video.filter(|_| !is_untouched) {
            Some(video) => self.splice(video, original, &mut output),
            None => {
                self.queue.drain(..).for_each(|it| output.keep(it, false));
                (output.random_access, self.is_replaced, self.shown) =
                    (segment.random_access, false, None);
            }
        }
        let random_access = output.random_access;
        let mut payload = output.finish(&original.tables, &mut self.counters);
        if payload.is_empty() {
            payload.extend_from_slice(Packet::null().bytes());
        }
        payload.extend(trailer.iter().flat_map(Packet::bytes));
        Arc::new(Segment {
            payload: vec![payload.into()],
            random_access,
            ..*segment
        })
    }

    fn splice(&mut self, video: u16, original: &Original, output: &mut Output) {
        while let Some(packet) = self.queue.pop_front() {
            let is_video = packet.pid() == video;
            if let Some(at) = packet.timestamps().filter(|_| is_video) {
                let is_keyframe = original.tables.random_access(&packet);
                if !self.begin_frame(at, is_keyframe, video, original, output) {
                    return self.queue.push_front(packet);
                }
            }
            match self.is_replaced {
                true if is_video => output.leave_out(&packet),
                true if packet.pid() == NULL_PID => {}
                _ => output.keep(packet, is_video),
            }
        }
    }

    /// Decides on one of the stream's frames, and adds the encoders' up to its time. Returns false if it has to wait.
    fn begin_frame(
        &mut self,
        at: Timestamps,
        is_keyframe: bool,
        video: u16,
        original: &Original,
        output: &mut Output,
    ) -> bool {
        // The stream's frames may be reordered, and none may be shown after the first of an encoder.
        let time = if self.current.is_some() {
            at.dts
        } else {
            at.pts
        };
        if let Some(next) = &mut self.next {
            let is_past = |at| self.shown.is_none_or(|shown| later(at, shown) <= 0);
            while next
                .frames
                .pop_front_if(|it| !it.is_keyframe || is_past(it.at))
                .is_some()
            {}
            let is_behind = next.newest.is_some_and(|it| later(time, it) > 0);
            if is_behind && lateness(next, original).is_some_and(|it| it <= 0) {
                return false;
            }
            if let Some(first) = next
                .frames
                .front()
                .map(|it| it.at)
                .filter(|it| later(time, *it) >= 0)
            {
                if !self.add_frames_before(first, video, output) {
                    return false;
                }
                (self.current, self.is_replaced) = (self.next.take(), true);
            }
        }
        if let Some(current) = &self.current {
            if current.newest.is_none_or(|it| later(at.dts, it) > 0)
                || !self.add_frames_before(at.dts, video, output)
            {
                return false;
            }
            if !(self.returns && is_keyframe) {
                return true;
            }
        }
        if !output.begin_frame(is_keyframe) {
            return false;
        }
        self.current = None;
        self.is_replaced &= !is_keyframe;
        self.note_shown(at.pts);
        true
    }

    /// Returns false if one of them has to wait.
    fn add_frames_before(&mut self, time: u64, video: u16, output: &mut Output) -> bool {
        while let Some(current) = &mut self.current
            && current
                .frames
                .front()
                .is_some_and(|it| later(time, it.at) > 0)
        {
            let Some(frame) = current
                .frames
                .pop_front_if(|it| output.begin_frame(it.is_keyframe))
            else {
                return false;
            };
            frame.packets.iter().for_each(|it| output.add(it, video));
            self.note_shown(frame.at);
        }
        true
    }

    fn note_shown(&mut self, at: u64) {
        if !self
            .shown
            .is_some_and(|it| (0..LONGEST_STEP).contains(&later(it, at)))
        {
            self.shown = Some(at);
        }
    }
}
