//! What the parts of a stream share: its segments, its links and its timers.

use super::{
    AHEAD, StreamState, WINDOW, downlink::Downlink, duty::Rotation, estimate::Estimate,
    playout::Playout, rate::Rate, rotation_of, window::Window,
};
use crate::{
    base::time::{Duration, Time},
    context::{
        PeerContext,
        links::{LinkId, LinkSet},
        slot_table::SlotTable,
    },
    io::{Class, Refusal},
    message::Message,
    network::view::{SegmentNumber, StreamNumber, View},
};
use bytes::Bytes;
use std::sync::Arc;

/// The largest number of a segment: far beyond any stream, so that arithmetic on numbers cannot overflow.
pub(super) const NUMBER_MAX: SegmentNumber = 1 << 48;
/// A receiver starves that has decoded nothing for this long.
const STARVING: Duration = Duration::from_millis(1500);
/// A segment is given to nobody after this long. The last ones of a show stay in the window until the next show, whose audience may be another.
const EXPIRY: Duration = Duration::from_secs(30);

impl StreamState {
    pub fn new(number: StreamNumber, view: &View) -> StreamState {
        let (parameters, publisher) = (&view.parameters, view.publishers[usize::from(number)]);
        let ms = Duration::from_millis;
        StreamState {
            number,
            source: publisher.stream,
            n: parameters.n,
            k: parameters.k,
            window: Window::default(),
            newest: None,
            parity: 0,
            links: Vec::new(),
            distrusted: LinkSet::default(),
            rate: Rate::new(parameters.segment()),
            downlink: Downlink::default(),
            decoded_at: None,
            watching: false,
            answer: Estimate::new(ms(250), ms(60), ms(500)),
            playout: Playout::default(),
            stopped: None,
            wake: Time::NEVER,
            has_forest: false,
        }
    }

    pub fn starves(&self, now: Time) -> bool {
        self.decoded_at.is_none_or(|at| at + STARVING <= now)
    }

    /// Whether a segment is too old to be listed, sent or begun with.
    pub fn has_expired(&self, now: Time, number: SegmentNumber) -> bool {
        let known = self.window.get(&number).filter(|it| it.digest.is_some());
        known.is_some_and(|it| it.first_seen + EXPIRY <= now)
    }

    pub fn wake_at(&mut self, at: Time) {
        self.wake = self.wake.min(at);
    }

    pub fn is_source(&self, context: &PeerContext) -> bool {
        context.me == self.source
    }

    /// How the shards of a segment are dealt to slots, and the slots to links.
    pub fn plan<'a>(
        &'a self,
        context: &'a PeerContext,
        number: SegmentNumber,
    ) -> (Rotation, &'a Arc<SlotTable>) {
        match self.window.get(&number) {
            Some(segment) => (segment.rotation, &segment.table),
            None => {
                let rotation = rotation_of(context, self.number, number);
                (rotation, context.table(self.number, number))
            }
        }
    }

    pub fn check_not_past(&self, number: SegmentNumber) -> Result<(), Refusal> {
        if self.stopped.is_some() {
            return Err(Refusal::Stopped);
        }
        let past = self
            .newest
            .is_some_and(|newest| number < newest.saturating_sub(WINDOW));
        if past || number > NUMBER_MAX {
            return Err(Refusal::OutOfWindow);
        }
        Ok(())
    }

    /// Whether shards of a segment are accepted, even if its digest is not known yet.
    pub fn check_window(&self, number: SegmentNumber) -> Result<(), Refusal> {
        self.check_not_past(number)?;
        if self.window.contains_key(&number) {
            return Ok(());
        }
        let far = self
            .newest
            .is_some_and(|newest| number > newest.saturating_add(AHEAD as u64));
        let ahead = self.newest.map_or(0, |newest| newest + 1);
        let begun = self.window.range(ahead..);
        let begun = begun
            .filter(|(_, segment)| segment.digest.is_none())
            .count();
        if far || begun >= AHEAD {
            Err(Refusal::OutOfWindow)
        } else {
            Ok(())
        }
    }

    /// Looks at a segment again at this time, if it is not decoded by then.
    pub fn chase_at(&mut self, number: SegmentNumber, at: Time) {
        if let Some(segment) = self.window.get_mut(&number) {
            segment.chase_at = Some(at);
            self.wake_at(at);
        }
    }

    pub fn give_list(&mut self, context: &mut PeerContext, number: SegmentNumber, to: &[LinkId]) {
        let Some(segment) = self.window.get_mut(&number) else {
            return;
        };
        let Some(digest) = &segment.digest else {
            return;
        };
        let Some(leaves) = digest.leaves.clone() else {
            return;
        };
        let message = Message::Digest {
            signed: digest.signed,
            leaves,
        };
        for &link in to {
            let exchange = segment.exchange(link);
            exchange.lists_sent = exchange.lists_sent.saturating_add(1);
            exchange.waits_for_list = false;
        }
        context.send(to, &message, Bytes::new(), Class::Digest, number);
    }
}
