//! All streams of a network, as one peer relays and receives them.

use super::{Appetite, Reception, Relation, Sizes, Stream, link::LinkState};
use crate::{
    base::{
        digest::Claim,
        identity::PeerId,
        time::{Duration, Time},
    },
    cluster::command::MAX_HEADS,
    context::{PeerContext, links::LinkId, report::StreamReport},
    io::Refusal,
    network::view::{First, SegmentNumber, StreamNumber},
};

/// The streams of a network, by their numbers.
pub(crate) struct Streams {
    all: Vec<Stream>,
    /// The first segment number that this peer had not used when it started, or when a stream was last replaced.
    publish_from: SegmentNumber,
}

impl Streams {
    /// All streams of the view. If one is this peer's own, it publishes from segment `publish_from` on.
    pub fn new(context: &PeerContext, publish_from: SegmentNumber) -> Streams {
        let numbers = 0..context.view.publishers.len() as StreamNumber;
        Streams {
            all: numbers
                .map(|number| Stream::new(number, &context.view, publish_from))
                .collect(),
            publish_from,
        }
    }

    pub fn get_mut(&mut self, number: StreamNumber) -> Option<&mut Stream> {
        self.all.get_mut(usize::from(number))
    }

    /// The stream of this number, unless it distrusts the sender.
    pub fn trusting(&mut self, number: StreamNumber, from: LinkId) -> Result<&mut Stream, Refusal> {
        let stream = self.get_mut(number).ok_or(Refusal::UnlistedPublisher)?;
        match stream.state.distrusts(from) {
            true => Err(Refusal::Distrusted),
            false => Ok(stream),
        }
    }

    /// Carries out everything that is due.
    pub fn act(&mut self, context: &mut PeerContext) {
        let rates = self
            .all
            .iter()
            .map(|stream| stream.state.rate.bits_per_s(context.now));
        context.upload.streams = rates.sum();
        for stream in &mut self.all {
            stream.act(context);
        }
    }

    /// When something is due next.
    pub fn next_wake(&self) -> Time {
        let wakes = self.all.iter().map(Stream::next_wake);
        wakes.min().unwrap_or(Time::NEVER)
    }

    pub fn link_changed(&mut self, context: &PeerContext, link: LinkId) {
        for stream in &mut self.all {
            stream.link_changed(context, link);
        }
    }

    /// Forgets the links whose numbers were given to other peers since the last call.
    pub fn follow_view(&mut self, context: &mut PeerContext) {
        for link in std::mem::take(&mut context.reused) {
            for stream in &mut self.all {
                stream.forget_link(link);
            }
        }
    }

    /// Follows the publishers of a new term.
    pub fn follow_publishers(&mut self, context: &mut PeerContext) {
        let used = self.all.iter().map(|stream| stream.own.next());
        self.publish_from = used.fold(self.publish_from, SegmentNumber::max);
        for (number, publisher) in (0..).zip(context.view.publishers.clone()) {
            let fresh = Stream::new(number, &context.view, self.publish_from);
            match self.all.get_mut(usize::from(number)) {
                Some(stream) if stream.state.source == publisher.stream => {
                    stream.take_rate_of(fresh)
                }
                // An owner that was restored from a backup has given the number to another key.
                Some(stream) => {
                    if std::mem::replace(stream, fresh).state.watching {
                        stream.subscribe(context);
                    }
                }
                None => self.all.push(fresh),
            }
        }
    }

    /// The streams of which segments come, a bit for each.
    pub fn live(&self, context: &PeerContext) -> u64 {
        let live = self
            .all
            .iter()
            .filter(|stream| stream.state.rate.is_live(context.now));
        live.fold(0, |all, stream| all | 1 << stream.state.number)
    }

    /// The segments that live streams will have come to after this time.
    pub fn segments_after(&self, context: &PeerContext, time: Duration) -> First {
        let live = self
            .all
            .iter()
            .filter(|stream| stream.state.rate.is_live(context.now));
        let after = |stream: &Stream| {
            let more = time
                .as_millis()
                .div_ceil(stream.state.rate.interval().as_millis());
            Some((stream.state.number, stream.state.newest? + more as u64))
        };
        live.filter_map(after).collect()
    }

    /// Whether a stream has come to within `ahead` segments of the one that is named for it.
    pub fn is_near(&self, first: &First, ahead: u64) -> bool {
        first.iter().any(|(&number, &first)| {
            let newest = self
                .all
                .get(usize::from(number))
                .and_then(|stream| stream.state.newest);
            newest.is_some_and(|newest| newest + ahead >= first)
        })
    }

    /// Asks for the digests that this peer may have missed of silent streams.
    pub fn ask_for_heads(&mut self, context: &mut PeerContext) {
        for stream in &mut self.all {
            stream.ask_for_head(context);
        }
    }

    /// How much this peer needs further peers, and the sources of the streams of which it decodes nothing.
    pub fn appetite(&self, context: &PeerContext) -> (Appetite, Vec<PeerId>) {
        let all = self.all.iter();
        let all = all.map(|stream| (stream.appetite(context), stream.state.source));
        let most = all.clone().map(|(appetite, _)| appetite).max();
        let starving = all.filter(|(appetite, _)| *appetite >= Appetite::Dark);
        let sources = starving.map(|(_, source)| source).collect();
        (most.unwrap_or(Appetite::None), sources)
    }

    /// There is a further peer to subscribe at.
    pub fn review_soon(&mut self, context: &PeerContext) {
        self.all.iter_mut().for_each(|it| it.review_soon(context));
    }

    /// The links that subscriptions or offers use, some more than once.
    pub fn mesh_links(&self) -> impl Iterator<Item = LinkId> {
        self.all.iter().flat_map(|it| it.forest.links())
    }

    /// The peers that sources and roots have to be connected with, some more than once.
    pub fn contacts(&self) -> impl Iterator<Item = PeerId> {
        self.all.iter().flat_map(|it| it.forest.contacts())
    }

    pub fn relation(&self, context: &PeerContext, link: LinkId) -> Relation {
        Relation::of(&self.all, context, link)
    }

    /// The states of a peer's link in all streams.
    fn states(&self, context: &PeerContext, peer: PeerId) -> impl Iterator<Item = &LinkState> {
        let link = context.links.find(peer);
        self.all
            .iter()
            .filter_map(move |it| it.state.links.get(link?))
    }

    /// Whether a peer takes shards and returns none.
    pub fn only_takes(&self, context: &PeerContext, peer: PeerId) -> bool {
        self.states(context, peer).any(LinkState::has_failed_probes)
    }

    /// Whether a peer has sent a shard of any stream lately.
    pub fn gives(&self, context: &PeerContext, peer: PeerId) -> bool {
        self.states(context, peer).any(|it| it.gives(context.now))
    }

    /// Whether a peer [withholds](super#who-withholds) a stream and gives no other, or has forged a shard.
    pub fn withholds(&self, context: &PeerContext, peer: PeerId) -> bool {
        let link = context.links.find(peer);
        let Some(link) = link.filter(|it| context.links.carries_shards(*it)) else {
            return false;
        };
        let (now, states) = (context.now, || self.states(context, peer));
        self.all.iter().any(|it| it.state.distrusts(link))
            || states().any(|it| it.withholds(now))
                && states().all(|it| it.has_failed_probes() || !it.gives(now))
    }

    pub fn reception(&self, context: &PeerContext, number: StreamNumber) -> Option<Reception> {
        Some(self.all.get(usize::from(number))?.reception(context))
    }

    pub fn claim(&self, stream: StreamNumber, segment: SegmentNumber) -> Option<Claim> {
        self.all.get(usize::from(stream))?.claim(segment)
    }

    /// How many segments were skipped so far.
    pub fn skipped(&self) -> u64 {
        self.all.iter().map(Stream::skipped).sum()
    }

    /// The newest segments that this peer has heard of.
    pub fn heads(&self) -> Vec<Claim> {
        let heads = self.all.iter().filter_map(Stream::head);
        heads.take(MAX_HEADS).collect()
    }

    pub fn reports(
        &self,
        context: &PeerContext,
    ) -> impl Iterator<Item = (StreamNumber, StreamReport)> {
        (0..).zip(self.all.iter().map(|it| it.report(context)))
    }

    /// How much all streams hold together.
    pub fn sizes(&self) -> Sizes {
        let sizes = self.all.iter().map(Stream::sizes);
        sizes.fold(Sizes::default(), |sum, one| Sizes {
            segments: sum.segments + one.segments,
            segments_max: sum.segments_max + one.segments_max,
        })
    }
}
