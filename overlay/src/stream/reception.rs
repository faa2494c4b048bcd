//! What a peer tells its operator about a stream.

use super::Stream;
use crate::{base::time::Duration, context::PeerContext};

/// A source is never advised less than this percentage of the present bit rate.
const LEAST_PERCENT: u8 = 10;

/// How a peer receives a stream and passes it on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reception {
    /// The stream's measured rate; 0 while no segments come.
    pub bits_per_s: u64,
    /// How long ago the newest digest came.
    pub last_digest: Option<Duration>,
    /// How long ago a segment was last decoded.
    pub last_decoded: Option<Duration>,
    /// The shards of each segment that it gets from the source as a root.
    pub root_shards: u8,
    /// The shards of each segment that it has subscribed to.
    pub subscribed_shards: u8,
    /// The peers at which it has subscribed to these.
    pub providers: usize,
    /// The peers that offer it shards now.
    pub offers: usize,
    /// The peers that it serves by subscription.
    pub subscribers: usize,
    /// The shards of each segment that it sends to them together.
    pub granted_shards: usize,
    /// At the source: how long ago its upload did not suffice for a viewer that has too few other providers.
    pub last_denied: Option<Duration>,
    /// At the source: the rate that its audience could carry, while some of it has to wait.
    pub fitting_bits_per_s: Option<u64>,
    /// At a source that [wants reports](crate::peer::Peer::want_receiver_reports) and has some: the share of the stream that its audience carries.
    pub carried_percent: Option<u8>,
    /// Whether it leaves out parts of the stream because shards queue up on their way here.
    pub is_downlink_short: bool,
    /// Whether it is the source, or connected with it.
    pub source_connected: bool,
    /// Whether it has missed segments after the last one that it handed out.
    pub lacks_end: bool,
}

impl Stream {
    pub(super) fn reception(&self, context: &PeerContext) -> Reception {
        let now = context.now;
        let source = context.links.find(self.state.source);
        let mut reception = Reception {
            bits_per_s: self.state.rate.bits_per_s(context.now),
            last_digest: self.state.rate.last().map(|at| now.since(at)),
            last_decoded: self.state.decoded_at.map(|at| now.since(at)),
            is_downlink_short: self.state.downlink.is_short(now),
            source_connected: self.state.is_source(context)
                || source.is_some_and(|link| context.links.connected(link)),
            lacks_end: self.lacks_end(now),
            ..Reception::default()
        };
        self.forest
            .describe(now, self.is_silent(now), &mut reception);
        let playing = self.forest.roots.playing_percent(now);
        let reported = self.carried_percent(context);
        // What roots say of waiting counts for seconds after it has ended.
        reception.carried_percent = reported.or(playing);
        let short = reception.carried_percent.filter(|it| *it < 100);
        reception.fitting_bits_per_s =
            short.map(|it| reception.bits_per_s / 100 * u64::from(it.max(LEAST_PERCENT)) / 10 * 9);
        reception
    }
}
