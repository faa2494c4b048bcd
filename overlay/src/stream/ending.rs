//! The end of a stream. No later segment shows a receiver what it lacks of it.
//!
//! * **end**: a source's input has ended → it names its last segment to the connected peers, until each has returned a final receipt.
//! * **latecomer**: a peer begins to watch after that → it gets nothing of the stream that is over.
//! * **head**: a receiver's stream has been silent for 2 s → it asks the source, or another peer in turn, for a newer digest. It then requests
//!   or skips the segments up to that one, like any others.
//! * **restart**: a source begins again under higher numbers → a receiver that has played the end which it named has missed nothing.

use super::{Stream, link::JOIN_EVERY, playout::TIMEOUT, state::NUMBER_MAX};
use crate::{
    base::{digest::Header, identity::PeerId, time::Time},
    context::{PeerContext, links::LinkId},
    io::Refusal,
    message::{Message, Notice, Receipt},
    network::view::SegmentNumber,
};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Ending {
    /// The last segment that the source has named, and when it first did.
    last: Option<(SegmentNumber, Time)>,
    /// The one that it named before. The end of a short stream can overtake its beginning.
    before: Option<SegmentNumber>,
    /// At the source: those who were told, each with its newest receipt.
    receipts: BTreeMap<PeerId, Receipt>,
    /// When it may next ask for a newer digest, and how often it has.
    ask_at: Time,
    asked: usize,
}

impl Ending {
    pub fn last(&self) -> Option<SegmentNumber> {
        self.last.map(|(number, _)| number)
    }

    /// Returns whether this end is a new one.
    fn note(&mut self, last: SegmentNumber, now: Time) -> bool {
        let is_new = self.last() != Some(last);
        if is_new {
            (self.before, self.last) = (self.last(), Some((last, now)));
        }
        is_new
    }
}

impl Stream {
    /// Names the newest own segment as the last one, and returns the receipts of the connected peers so far.
    pub fn end(&mut self, context: &mut PeerContext) -> BTreeMap<PeerId, Receipt> {
        if self.report.published == 0 {
            return BTreeMap::new();
        }
        let (stream, last) = (self.state.number, self.own.next() - 1);
        let mut known = std::mem::take(&mut self.ending.receipts);
        if self.ending.note(last, context.now) {
            known.clear();
        }
        let mut open = Vec::new();
        for link in Vec::from_iter(context.admitted()) {
            let peer = context.links.peer(link);
            let receipt = known.get(&peer).copied().unwrap_or(Receipt::Pending);
            self.ending.receipts.insert(peer, receipt);
            if matches!(receipt, Receipt::Pending | Receipt::Unwanted) {
                open.push(link);
            }
        }
        context.signal(open, &Message::End { stream, last });
        self.ending.receipts.clone()
    }

    /// A source whose stream has ended tells a subscriber so. One that has connected only afterwards is then a latecomer too.
    pub(super) fn repeat_end(&self, context: &mut PeerContext, to: LinkId) {
        if self.state.is_source(context)
            && let Some(last) = self.ending.last()
            && Some(last) >= self.state.newest
            && !self.state.has_expired(context.now, last)
        {
            let stream = self.state.number;
            context.signal([to], &Message::End { stream, last });
        }
    }

    /// A link names the last segment.
    pub fn on_end(
        &mut self,
        context: &mut PeerContext,
        from: LinkId,
        last: SegmentNumber,
    ) -> Result<(), Refusal> {
        if context.links.peer(from) != self.state.source {
            return Err(Refusal::NotOwed);
        }
        if last > NUMBER_MAX {
            return Err(Refusal::OutOfWindow);
        }
        self.ending.note(last, context.now);
        self.ask_for_head(context);
        let receipt = Message::Receipt {
            stream: self.state.number,
            last,
            receipt: self.receipt(context.now, last),
        };
        context.signal([from], &receipt);
        Ok(())
    }

    fn receipt(&self, now: Time, last: SegmentNumber) -> Receipt {
        let playout = &self.state.playout;
        match self.state.watching && !playout.came_after(last) {
            true if playout.cursor() <= Some(last) => Receipt::Pending,
            true if playout.has_just_skipped() => Receipt::Missed,
            true => Receipt::Played,
            false if self.state.newest >= Some(last) => Receipt::Relayed,
            false if self.is_silent(now) => Receipt::Unwanted,
            false => Receipt::Pending,
        }
    }

    /// A link says what it has of the end.
    pub fn on_receipt(
        &mut self,
        context: &PeerContext,
        from: LinkId,
        last: SegmentNumber,
        receipt: Receipt,
    ) {
        let is_current = self.ending.last() == Some(last);
        let known = self.ending.receipts.get_mut(&context.links.peer(from));
        if let Some(known) = known.filter(|_| is_current) {
            *known = receipt;
        }
    }

    /// Whether nothing is on its way here any more. Until then a digest would overtake shards, and their segments would be skipped too soon.
    pub(super) fn is_silent(&self, now: Time) -> bool {
        let last = self.state.rate.last().max(self.state.decoded_at);
        last.is_none_or(|at| at + TIMEOUT <= now)
    }

    /// Whether the source named its end a while ago, and nothing has come that leads there.
    fn has_lost_end(&self, now: Time) -> bool {
        let is_lost = |(last, at)| self.state.playout.cursor() <= Some(last) && at + TIMEOUT <= now;
        self.ending.last.is_some_and(is_lost) && self.is_silent(now)
    }

    /// Whether this peer knows of segments after the last one that it has handed out, and has not got them in time.
    pub(super) fn lacks_end(&self, now: Time) -> bool {
        let playout = &self.state.playout;
        playout.has_just_skipped() || playout.begun() && self.has_lost_end(now)
    }

    /// Asks for the digests that this peer may have missed, if its stream is silent.
    pub fn ask_for_head(&mut self, context: &mut PeerContext) {
        let (now, stream) = (context.now, self.state.number);
        let receives =
            self.state.watching && self.state.stopped.is_none() && !self.state.is_source(context);
        if !receives || !self.is_silent(now) || now < self.ending.ask_at {
            return;
        }
        let around = Vec::from_iter(context.admitted());
        let source = context.links.find(self.state.source);
        let source = source.filter(|it| around.contains(it));
        match self.state.newest.filter(|_| self.state.playout.begun()) {
            Some(above) => {
                let in_turn = around.get(self.ending.asked % around.len().max(1));
                let request = Message::WantHead { stream, above };
                context.signal(source.or(in_turn.copied()), &request);
            }
            // Only while the source waits: a later viewer is to get nothing of a show that is over.
            None => {
                let is_awaited = |(_, at)| now < at + 4 * TIMEOUT;
                let is_awaited = self.ending.last.is_some_and(is_awaited) && self.has_lost_end(now);
                let Some(source) = source.filter(|_| is_awaited) else {
                    return;
                };
                context.notify(source, Notice::Join { stream });
            }
        }
        self.ending.ask_at = now + TIMEOUT;
        self.ending.asked = self.ending.asked.wrapping_add(1);
    }

    /// A link asks for the newest digest, if that is above a segment.
    pub fn on_want_head(
        &mut self,
        context: &mut PeerContext,
        from: LinkId,
        above: SegmentNumber,
    ) -> Result<(), Refusal> {
        let Some(newest) = self.state.newest.filter(|it| *it > above) else {
            return Ok(());
        };
        if !context.is_admitted(from) {
            return Err(Refusal::NotOwed);
        }
        if context.now < self.state.link(from).join_after {
            return Err(Refusal::TooManyRequests);
        }
        self.state.link(from).join_after = context.now + JOIN_EVERY;
        self.send_digest(context, newest, from);
        Ok(())
    }

    /// Passes over the unused numbers before a segment with which the source begins again, if all up to its end was handed out.
    pub(super) fn follow_restart(&mut self, header: &Header) {
        let cursor = self.state.playout.cursor();
        let mut ends = self.ending.last().into_iter().chain(self.ending.before);
        if header.previous.is_none()
            && cursor < Some(header.segment)
            && ends.any(|last| cursor == Some(last + 1))
        {
            self.state.playout.pass_over(header.segment);
        }
    }
}
