//! Joining a stream: subscribing, asking for recent digests, and answering newcomers.

use super::{Stream, link::JOIN_EVERY, playout::Playout, segment::Segment};
use crate::{
    context::{PeerContext, links::LinkId},
    io::{Class, Refusal},
    message::{Message, Notice},
};
use bytes::Bytes;

impl Stream {
    /// Wants the stream's content from now on.
    pub fn subscribe(&mut self, context: &mut PeerContext) {
        if std::mem::replace(&mut self.state.watching, true) || self.state.is_source(context) {
            return;
        }
        self.joins_sent = 0;
        // The epoch that made it a member may not govern the stream yet.
        let is_member = (context.view.epochs()).all(|epoch| epoch.own.place(context.me).is_some());
        self.push.providers.begin(context.now, is_member);
        self.review_now(context);
        self.push.members.tell_wants(&mut self.state, context);
        for link in context.newest_table().cluster_members.clone() {
            self.join(context, link);
        }
        // A relay may already know where to begin.
        self.play(context);
    }

    /// Only relays the stream from now on.
    pub fn unsubscribe(&mut self, context: &mut PeerContext) {
        if !std::mem::replace(&mut self.state.watching, false) || self.state.is_source(context) {
            return;
        }
        self.state.playout = Playout::default();
        self.review_now(context);
        self.push.members.tell_wants(&mut self.state, context);
    }

    /// Asks the first two connected cluster members for recent digests, unless the stream is already playing.
    pub(super) fn join(&mut self, context: &mut PeerContext, link: LinkId) {
        let wanted = self.state.watching
            && !self.state.is_source(context)
            && !self.state.playout.begun()
            && self.joins_sent < 2
            && self.forest.is_none();
        if wanted && context.links.connected(link) {
            self.joins_sent += 1;
            context.notify(
                link,
                Notice::Join {
                    stream: self.state.number,
                },
            );
        }
    }

    /// Asks two peers of neighbouring clusters whether the stream goes on, if nothing was played since the last call.
    /// This peer's cluster may keep back even the digests, and then this peer would not know that it misses anything.
    pub fn listen_around(&mut self, context: &mut PeerContext) {
        let (before, turn) = self.heard;
        let goes_on = before != self.report.delivered;
        self.heard = (self.report.delivered, if goes_on { 0 } else { turn + 1 });
        if goes_on
            || !self.state.watching
            || !self.state.playout.begun()
            || self.state.is_source(context)
        {
            return;
        }
        let table = context.newest_table();
        let around = table.outward.iter().copied();
        let around: Vec<LinkId> = around
            .filter(|link| context.links.connected(*link))
            .collect();
        let asked = (2 * turn..2 * turn + around.len().min(2)).map(|at| around[at % around.len()]);
        for link in asked {
            let stream = self.state.number;
            context.notify(link, Notice::Join { stream });
        }
    }

    pub fn on_join(&mut self, context: &mut PeerContext, from: LinkId) -> Result<(), Refusal> {
        let now = context.now;
        if now < self.state.link(from).join_after {
            return Err(Refusal::TooManyRequests);
        }
        self.state.link(from).join_after = now + JOIN_EVERY;
        let listed = |segment: &&Segment| segment.leaves().is_some();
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
        // Lists are small beside shards. With a part of them a newcomer could not begin.
        let cost = self.state.window.range(start..).count().div_ceil(2) as u8;
        let is_allowed = match self.forest(context) {
            Some((forest, shared)) => forest.provider.allow(&shared, from, shared.share()) > 0,
            None => self.push.spend(&self.state, context, from, cost) == cost,
        };
        if !is_allowed {
            return Err(Refusal::TooManyRequests);
        }
        for segment in self
            .state
            .window
            .range(start..)
            .map(|(_, segment)| segment)
            .filter(listed)
        {
            let Some(digest) = &segment.digest else {
                continue;
            };
            let leaves = digest.leaves.clone().unwrap_or_default();
            let message = Message::Digest {
                signed: digest.signed,
                leaves,
            };
            context.send(
                &[from],
                &message,
                Bytes::new(),
                Class::Digest,
                segment.number,
            );
        }
        Ok(())
    }
}
