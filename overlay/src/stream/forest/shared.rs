//! What the parts of a forest share with each other and with their stream.

use crate::{
    base::{
        identity::PeerId,
        set::ShardSet,
        time::{Duration, Time},
    },
    context::{
        PeerContext,
        links::{LinkId, LinkSet},
    },
    io::Class,
    message::{Message, Notice},
    network::{
        draw::Partnership,
        view::{SegmentNumber, StreamNumber},
    },
    stream::{link::LinkState, rate::Rate, source::PROOF_BYTES, window::Window},
};
use bytes::Bytes;

/// The rate that a stream is expected to have before its first show: the most that encoders' presets suggest for 1080p.
const USUAL_BITS_PER_S: u64 = 6_000_000;
/// A receiver spreads its slots over this many parents at least, so that repairs can make up for one.
const LEAST_PARENTS: u8 = 4;
/// The loans of all its peers give a newcomer this percentage of a stream, since a third of them may be Byzantine.
const LOANS_PERCENT: usize = 150;

pub(in crate::stream) struct Shared<'a> {
    pub context: &'a mut PeerContext,
    pub stream: StreamNumber,
    pub source: PeerId,
    pub k: u8,
    pub n: u8,
    /// Whether this peer wants the stream from others.
    pub receives: bool,
    pub is_downlink_short: bool,
    pub lacks_keyframe: bool,
    pub rate: &'a Rate,
    /// The certified rate.
    pub max_bits_per_s: u64,
    pub window: &'a mut Window,
    pub links: &'a mut [LinkState],
    pub distrusted: &'a LinkSet,
    pub wake: &'a mut Time,
}

impl Shared<'_> {
    pub fn now(&self) -> Time {
        self.context.now
    }

    /// A time that grows with long segments.
    pub fn stretched(&self, time: Duration) -> Duration {
        self.context.view.parameters.stretched(time)
    }

    pub fn is_live(&self) -> bool {
        self.rate.is_live(self.now())
    }

    /// Whether this is the source, and its stream has paused or ended.
    pub fn is_idle_source(&self) -> bool {
        self.is_source() && self.rate.has_stopped(self.now())
    }

    /// The rate of one slot with its proofs. All streams get the same number of slots, so it includes that of the other live ones.
    pub fn slot_bits_per_s(&self) -> u64 {
        let others = (self.context.upload.streams).saturating_sub(self.rate.bits_per_s(self.now()));
        let own = self
            .rate
            .expected(self.max_bits_per_s.min(USUAL_BITS_PER_S));
        let proofs = 8_000 * PROOF_BYTES as u64 / self.rate.interval().as_millis().max(1) as u64;
        ((own + others) / u64::from(self.k) + proofs).max(1)
    }

    /// Whether a link leads to a partner that somebody can have chosen: a guest by its key, or a substitute root.
    pub fn leads_to_guest(&self, link: LinkId) -> bool {
        match self.partnership(link) {
            Some(Partnership::Root) => false,
            Some(Partnership::Substitute) => true,
            _ => self.context.partners.is_drawn_guest(link),
        }
    }

    pub fn is_source(&self) -> bool {
        self.context.me == self.source
    }

    pub fn leads_to_source(&self, link: LinkId) -> bool {
        self.context.links.peer(link) == self.source
    }

    /// Why a link leads to a partner, if it does.
    pub fn partnership(&self, link: LinkId) -> Option<Partnership> {
        self.links[link].partnership(self.context.partners.of(link), self.now())
    }

    /// Whether a link has sent a shard lately.
    pub fn gives(&self, link: LinkId) -> bool {
        self.links[link].gives(self.now())
    }

    /// Whether a link has failed lately as a parent or as a child.
    pub fn avoids(&self, link: LinkId) -> bool {
        let state = &self.links[link];
        state.has_failed_probes() || self.now() < state.avoid_until
    }

    /// Whether both ends of a link belong to the network. In a closed one that takes a place, and only the source can tell that of a root
    /// in a distant cluster.
    pub fn is_admitted(&self, link: LinkId) -> bool {
        let context = &self.context;
        if !context.view.founding.is_closed() {
            return context.is_admitted(link);
        }
        let is_vouched_for = !self.is_source() && self.links[link].is_listed;
        !context.partners.is_guest && (context.is_admitted(link) || is_vouched_for)
    }

    /// Whether shards may travel over a link.
    pub fn is_usable(&self, link: LinkId) -> bool {
        self.context.links.carries_shards(link)
            && self.is_admitted(link)
            && !self.distrusted.contains(link)
    }

    /// Whether a link wants nothing pushed of a segment.
    pub fn has_paused(&self, link: LinkId, number: SegmentNumber) -> bool {
        (self.links[link].pause).is_some_and(|it| it.covers(self.window, number))
    }

    /// The most slots that a receiver takes from one parent while it has a choice.
    pub fn share(&self) -> u8 {
        self.k.div_ceil(LEAST_PARENTS)
    }

    /// What it takes from each parent at first, so that it has twice as many.
    pub fn half_share(&self) -> u8 {
        self.share().div_ceil(2)
    }

    /// The most slots that a child gets before it has returned a shard. Among few peers that is more, so that they suffice.
    pub fn loan(&self) -> u8 {
        let viewers = self.context.admitted().count().saturating_sub(1);
        let loans = usize::from(self.k) * LOANS_PERCENT / 100;
        (loans.div_ceil(viewers.max(1)).min(self.k.into()) as u8).max(self.half_share())
    }

    /// Goes on measuring the uplink. Returns when to call it again.
    pub fn test_speed(&mut self) -> Time {
        let context = &mut *self.context;
        loop {
            let direct = context
                .admitted()
                .filter(|it| context.links.carries_shards(*it));
            let candidates = Vec::from_iter(direct.take(context.speed_test.wanted()));
            match context.speed_test.step(context.now, candidates.into_iter()) {
                Ok((message, body, to)) => {
                    context.send(&to, &message, body, Class::Notice, SegmentNumber::MAX)
                }
                Err(due) => return due,
            }
        }
    }

    pub fn tell(&mut self, link: LinkId, message: &Message) {
        self.context.send(
            &[link],
            message,
            Bytes::new(),
            Class::Notice,
            SegmentNumber::MAX,
        );
    }

    /// Sends a shard with its proof, if both are at hand.
    pub fn send(
        &mut self,
        number: SegmentNumber,
        shard: u8,
        to: &[LinkId],
        class: Class,
    ) -> Option<()> {
        let (context, segment) = (&mut *self.context, self.window.get_mut(&number)?);
        let bytes = segment.shard(&*context.ops, &context.coder, shard)?;
        let path = segment.path(&*context.ops, &context.coder, shard)?;
        let signed = *segment.signed()?;
        for &link in to {
            segment.has_mut(link).insert(shard);
        }
        context.send(
            to,
            &Message::Shard {
                signed,
                shard,
                path,
            },
            bytes,
            class,
            number,
        );
        Some(())
    }

    /// Requests shards, or probes a child.
    pub fn request(
        &mut self,
        link: LinkId,
        number: SegmentNumber,
        shards: ShardSet,
        is_probe: bool,
    ) {
        if let Some(segment) = self.window.get_mut(&number) {
            let exchange = segment.exchange(link);
            exchange.asked = exchange.asked.union(shards);
            self.context.notify(
                link,
                Notice::Want {
                    stream: self.stream,
                    segment: number,
                    shards,
                    is_probe,
                },
            );
        }
    }
}
