//! Joining a stream: subscribing, asking for recent digests, and answering newcomers.

use super::{Stream, playout::Playout, segment::Segment};
use crate::{
    base::time::Duration,
    context::{PeerContext, links::LinkId},
    io::{Class, Refusal},
    message::{Message, Notice},
};
use bytes::Bytes;

/// A link may ask for recent digests this often.
const JOIN_EVERY: Duration = Duration::from_secs(1);

impl Stream {
    /// Wants the stream's content from now on.
    pub fn subscribe(&mut self, context: &mut PeerContext) {
        if std::mem::replace(&mut self.watching, true) || self.is_source(context) {
            return;
        }
        self.joins_sent = 0;
        // The epoch that made it a member may not govern the stream yet.
        let is_member = (context.view.epochs()).all(|epoch| epoch.own.place(context.me).is_some());
        self.push.providers.begin(context.now, is_member);
        self.review_now(context);
        self.tell_wants(context);
        for link in context.newest_table().fellows.clone() {
            self.join(context, link);
        }
        // A relay may already know where to begin.
        self.play(context);
    }

    /// Only relays the stream from now on.
    pub fn unsubscribe(&mut self, context: &mut PeerContext) {
        if !std::mem::replace(&mut self.watching, false) || self.is_source(context) {
            return;
        }
        self.playout = Playout::default();
        self.review_now(context);
        self.tell_wants(context);
    }

    /// Asks the first two connected fellows for recent digests, unless the stream is already playing.
    pub(super) fn join(&mut self, context: &mut PeerContext, link: LinkId) {
        let wanted = self.watching
            && !self.is_source(context)
            && !self.playout.begun()
            && self.joins_sent < 2
            && self.forest.is_none();
        if wanted && context.links.connected(link) {
            self.joins_sent += 1;
            context.notify(
                link,
                Notice::Join {
                    stream: self.number,
                },
            );
        }
    }

    /// Asks a provider for recent digests, unless the stream is already playing: the cluster may have had none.
    pub(super) fn join_at_provider(&mut self, context: &mut PeerContext, link: LinkId) {
        if !self.playout.begun() && self.join_at <= context.now {
            self.join_at = context.now + JOIN_EVERY;
            let stream = self.number;
            context.notify(link, Notice::Join { stream });
        }
    }

    /// Asks two peers of neighbouring clusters whether the stream goes on, if nothing was played since the last call.
    /// This peer's cluster may keep back even the digests, and then this peer would not know that it misses anything.
    pub fn listen_around(&mut self, context: &mut PeerContext) {
        let (before, turn) = self.heard;
        let goes_on = before != self.report.delivered;
        self.heard = (self.report.delivered, if goes_on { 0 } else { turn + 1 });
        if goes_on || !self.watching || !self.playout.begun() || self.is_source(context) {
            return;
        }
        let table = context.newest_table();
        let around = table.outward.iter().copied();
        let around: Vec<LinkId> = around
            .filter(|link| context.links.connected(*link))
            .collect();
        let asked = (2 * turn..2 * turn + around.len().min(2)).map(|at| around[at % around.len()]);
        for link in asked {
            let stream = self.number;
            context.notify(link, Notice::Join { stream });
        }
    }

    pub fn on_join(&mut self, context: &mut PeerContext, from: LinkId) -> Result<(), Refusal> {
        let now = context.now;
        if now < self.link(from).join_after {
            return Err(Refusal::TooManyRequests);
        }
        self.link(from).join_after = now + JOIN_EVERY;
        let listed = |segment: &&Segment| segment.leaves().is_some();
        let start = self
            .window
            .values()
            .rev()
            .filter(listed)
            .find(|it| it.is_keyframe());
        let Some(start) = start.map(|segment| segment.number) else {
            return Ok(());
        };
        // Lists are small beside shards. With a part of them a newcomer could not begin.
        let cost = self.window.range(start..).count().div_ceil(2) as u8;
        let is_allowed = match self.forest(context) {
            Some((forest, shared)) => forest.provider.allow(&shared, from, shared.share()) > 0,
            None => self.spend(context, from, cost) == cost,
        };
        if !is_allowed {
            return Err(Refusal::TooManyRequests);
        }
        for segment in self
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
