//! What the parts of a stream share: its segments, its links and its timers.

use super::{
    StreamState, WINDOW, downlink::Downlink, estimate::Estimate, playout::Playout, rate::Rate,
    rotation::Rotation, window::Window,
};
use crate::{
    base::time::{Duration, Time},
    context::{PeerContext, links::LinkSet},
    io::Refusal,
    network::view::{SegmentNumber, StreamNumber, View},
};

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
            links: Vec::new(),
            distrusted: LinkSet::default(),
            rate: Rate::new(parameters.segment()),
            downlink: Downlink::default(),
            decoded_at: None,
            watching: false,
            answer: Estimate::new(ms(250), ms(60), ms(500)),
            playout: Playout::default(),
            stopped: None,
            wake: Time::ZERO,
        }
    }

    pub fn starves(&self, now: Time) -> bool {
        self.decoded_at
            .is_none_or(|at| at + STARVING.max(self.rate.interval() * 2) <= now)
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

    /// How the shards of a segment are dealt to slots.
    pub fn rotation(&self, context: &PeerContext, number: SegmentNumber) -> Rotation {
        let (beacon, n) = (context.view.rotation_beacon, self.n);
        let known = self.window.get(&number).map(|it| it.rotation);
        known.unwrap_or_else(|| Rotation {
            by: context.ops.rotation(beacon, self.number, number, n),
            n,
        })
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

    /// Looks at a segment again at this time, if it is not decoded by then.
    pub fn chase_at(&mut self, number: SegmentNumber, at: Time) {
        if let Some(segment) = self.window.get_mut(&number) {
            segment.chase_at = Some(at);
            self.wake_at(at);
        }
    }
}
