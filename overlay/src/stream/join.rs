//! Joining a stream: subscribing, asking for recent digests, and answering newcomers.

use super::{Stream, link::JOIN_EVERY, playout::Playout, segment::Segment};
use crate::{
    context::{PeerContext, links::LinkId},
    io::{Class, Refusal},
    message::Message,
    network::view::SegmentNumber,
};
use bytes::Bytes;

impl Stream {
    /// Wants the stream's content from now on.
    pub fn subscribe(&mut self, context: &mut PeerContext) {
        if std::mem::replace(&mut self.state.watching, true) || self.state.is_source(context) {
            return;
        }
        self.state.playout.begin_after(self.ending.last());
        self.review_by(context.now);
        // A relay may already know where to begin.
        self.play(context);
    }

    /// Only relays the stream from now on.
    pub fn unsubscribe(&mut self, context: &mut PeerContext) {
        if !std::mem::replace(&mut self.state.watching, false) || self.state.is_source(context) {
            return;
        }
        self.state.playout = Playout::default();
        self.review_by(context.now);
    }

    /// A link asks for the digests from the newest keyframe on.
    pub fn on_join(&mut self, context: &mut PeerContext, from: LinkId) -> Result<(), Refusal> {
        let now = context.now;
        if now < self.state.link(from).join_after {
            return Err(Refusal::TooManyRequests);
        }
        self.state.link(from).join_after = now + JOIN_EVERY;
        let listed = |segment: &&Segment| segment.listed().is_some() || segment.is_decoded();
        let start = self
            .state
            .window
            .values()
            .rev()
            .filter(listed)
            .find(|it| it.is_keyframe() && !self.state.has_expired(now, it.number));
        let Some(start) = start.map(|segment| segment.number) else {
            return Ok(());
        };
        let (forest, shared) = self.forest(context);
        if forest.provider.allow(&shared, from, shared.share()) == 0 {
            return Err(Refusal::TooManyRequests);
        }
        for number in Vec::from_iter(self.state.window.range(start..).map(|it| *it.0)) {
            self.send_digest(context, number, from);
        }
        Ok(())
    }

    /// Sends the digest of a segment, if its leaves are known.
    pub(super) fn send_digest(
        &mut self,
        context: &mut PeerContext,
        number: SegmentNumber,
        to: LinkId,
    ) {
        if let Some(segment) = self.state.window.get_mut(&number)
            && let Some(&signed) = segment.signed()
            && let Some(tree) = segment.tree(&*context.ops, &context.coder)
        {
            let leaves = tree.leaves().clone();
            let digest = Message::Digest { signed, leaves };
            context.send(&[to], &digest, Bytes::new(), Class::Digest, number);
        }
    }
}
