//! How a stream gets from its source to everybody.
//!
//! Each module states the rules of `docs/protocol.md` that it carries out. On its way a segment passes
//!
//! 1. `source`: signs and codes it, and gives out as many shards as its `budget` allows;
//! 2. `receive`: checks every shard against bounds and the signed digest, and decodes the segment from `k` of them;
//! 3. `delivery`: passes shards on and requests late ones, by the `forest` where the network has an owner and a larger audience, and
//!    by the coded `push` elsewhere;
//! 4. `playout`: hands segments out in order.
//!
//! `downlink` and `pause` keep a receiver within its download.
//!
//! # Why it is safe
//!
//! * *Only signed bytes are played.* The BLAKE3 hash of every payload is in a header with a valid signature of the
//!   stream's key in this network. The playout's cursor keeps the order. None of this rests on an honest cluster.
//! * *Others cannot make a peer hold or do much.* A stream has at most [`WINDOW`] + 1 segments within the window and
//!   [`AHEAD`] ahead of it, each with at most `n` unverified shards. One message costs at most one check of a
//!   signature, evidence two. Requests and digests are rationed.
//! * *Nobody sends what is not theirs.* A shard is accepted from its relay, from the same slot of a neighbouring
//!   cluster, from the source, by subscription, or as an answer. Everything else is dropped and counted against the
//!   sender.

mod budget;
mod contribution;
mod delivery;
mod downlink;
pub mod duty;
mod estimate;
mod forest;
mod join;
mod link;
mod pause;
mod playout;
mod push;
mod rate;
mod receive;
mod reception;
mod segment;
mod source;
mod streams;
mod window;

pub use crate::{cluster::order::REMEMBERED, network::view::WINDOW};
pub(crate) use push::subscription::Appetite;
pub use reception::Reception;
pub(crate) use streams::Streams;

use crate::{
    base::{
        bucket::Bucket,
        digest::Claim,
        identity::PeerId,
        time::{Duration, Time},
    },
    context::{PeerContext, links::LinkSet, report::StreamReport, slot_table::SlotTable},
    io::StopReason,
    message::ShardWants,
    network::view::{SegmentNumber, StreamNumber, View},
};
use downlink::Downlink;
use duty::Rotation;
use estimate::Estimate;
use forest::Forest;
use link::LinkState;
use playout::Playout;
use push::Push;
use rate::Rate;
use segment::Segment;
use source::Source;
use std::sync::Arc;
use window::Window;

/// The most segments without a digest that may be begun.
pub const AHEAD: usize = 6;

/// A member of a cluster with too few relays requests more this long after the first shard.
const SHORT_OF_RELAYS: Duration = Duration::from_millis(5);

/// How much a peer holds at the moment, to compare with its bounds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sizes {
    /// Segments within the windows of all streams.
    pub segments: usize,
    /// Their limit.
    pub segments_max: usize,
    /// Shards that wait for the list of leaves.
    pub held_shards: usize,
    /// Their limit.
    pub held_shards_max: usize,
}

/// One stream, as one peer relays and receives it.
pub(crate) struct Stream {
    number: StreamNumber,
    source: PeerId,
    n: u8,
    k: u8,
    /// The certified rate, which is 0 once the publisher is removed, and the largest segment at that rate.
    max_bits_per_s: u64,
    max_segment_bytes: usize,
    window: Window,
    /// The newest segment whose digest was verified.
    newest: Option<SegmentNumber>,
    /// The parity of the newest segment: a guess for segments without a digest.
    parity: u8,
    /// The state of each link in this stream.
    links: Vec<LinkState>,
    /// The links that sent something false.
    distrusted: LinkSet,
    push: Push,
    /// It replaces the coded push and its subscriptions.
    forest: Option<Box<Forest>>,
    rate: Rate,
    downlink: Downlink,
    /// When a segment was last decoded.
    decoded_at: Option<Time>,
    /// Whether the content is wanted here.
    watching: bool,
    joins_sent: u8,
    /// When a provider may be asked for recent digests again.
    join_at: Time,
    /// How many segments had been played at the last look, and how many looks in a row found no new one.
    heard: (u64, usize),
    /// How long a segment takes from its first shard until it is restored, and how long a request takes.
    completion: Estimate,
    answer: Estimate,
    /// The certified rate, as a relay enforces it.
    bucket: Bucket,
    playout: Playout,
    own: Source,
    stopped: Option<StopReason>,
    /// When something is due next.
    wake: Time,
    report: StreamReport,
}

impl Stream {
    pub fn new(number: StreamNumber, view: &View, publish_from: SegmentNumber) -> Stream {
        let parameters = &view.parameters;
        let publisher = view.publishers[usize::from(number)];
        let ms = Duration::from_millis;
        let burst = parameters.segment() * (WINDOW as u32 + 8);
        Stream {
            number,
            source: publisher.stream,
            n: parameters.n,
            k: parameters.k,
            max_bits_per_s: publisher.max_bits_per_s,
            max_segment_bytes: parameters.max_segment_bytes(publisher.max_bits_per_s),
            window: Window::default(),
            newest: None,
            parity: 0,
            links: Vec::new(),
            distrusted: LinkSet::default(),
            push: Push::new(view),
            forest: None,
            rate: Rate::new(parameters.segment()),
            downlink: Downlink::default(),
            decoded_at: None,
            watching: false,
            joins_sent: 0,
            join_at: Time::ZERO,
            heard: (0, 0),
            completion: Stream::first_completion(false),
            answer: Estimate::new(ms(250), ms(60), ms(500)),
            bucket: Bucket::for_stream(publisher.max_bits_per_s, burst),
            playout: Playout::default(),
            own: Source::new(
                publish_from,
                Bucket::for_stream(publisher.max_bits_per_s, burst),
            ),
            stopped: None,
            wake: Time::NEVER,
            report: StreamReport::default(),
        }
    }

    /// Goes on at the certified rate of a new stream of the same source.
    fn take_rate_of(&mut self, fresh: Stream) {
        if self.max_bits_per_s != fresh.max_bits_per_s {
            (self.max_bits_per_s, self.max_segment_bytes) =
                (fresh.max_bits_per_s, fresh.max_segment_bytes);
            (self.bucket, self.own.bucket) = (fresh.bucket, fresh.own.bucket);
        }
    }

    pub fn report(&self) -> StreamReport {
        StreamReport {
            newest: self.newest,
            buffered: self
                .window
                .values()
                .filter(|segment| segment.restored() && !segment.played)
                .count(),
            silent_slots: self.push.relay_health.silent().iter().collect(),
            stopped: self.stopped.as_ref().map(StopReason::to_string),
            ..self.report.clone()
        }
    }

    pub fn sizes(&self, context: &PeerContext) -> Sizes {
        let streams_max = WINDOW as usize + 1 + AHEAD;
        Sizes {
            segments: self.window.len(),
            segments_max: streams_max,
            held_shards: self.window.held(),
            held_shards_max: streams_max * usize::from(context.view.parameters.n),
        }
    }

    /// When something is due next.
    pub fn next_wake(&self) -> Time {
        self.wake
    }

    fn wake_at(&mut self, at: Time) {
        self.wake = self.wake.min(at);
    }

    /// Carries out everything that is due.
    pub fn act(&mut self, context: &mut PeerContext) {
        if self.wake > context.now {
            return;
        }
        self.wake = Time::NEVER;
        self.follow_network(context);
        let (due, next) = self.window.due(context.now);
        self.wake_at(next);
        for number in due {
            self.graft(context, number);
            self.fill_across(context, number);
            if self.judge(context, number) {
                self.count_given(context, number);
            }
            self.chase(context, number);
            self.window.note(number);
        }
        self.drop_unknown(context);
        self.play(context);
        self.tell_wants(context);
        self.review(context);
    }

    /// The newest verified digest of the stream, to show to others.
    pub fn head(&self) -> Option<Claim> {
        self.claim(self.newest?)
    }

    pub fn claim(&self, number: SegmentNumber) -> Option<Claim> {
        Some(self.window.get(&number)?.digest.as_ref()?.claim())
    }

    pub(super) fn is_source(&self, context: &PeerContext) -> bool {
        context.me == self.source
    }

    /// How the shards of a segment are dealt to slots, and the slots to links.
    fn plan<'a>(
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

    /// The state of a segment; begins it if there is none.
    fn segment(&mut self, context: &PeerContext, number: SegmentNumber) -> &mut Segment {
        let place = match self.window.place(number) {
            Ok(place) => place,
            Err(place) => {
                let segment = self.begin_segment(context, number);
                self.window.insert(place, segment);
                place
            }
        };
        self.window.at_mut(place)
    }

    fn begin_segment(&mut self, context: &PeerContext, number: SegmentNumber) -> Segment {
        self.listen(context);
        let (rotation, table) = self.plan(context, number);
        let wants = self.told_of(table).unwrap_or_else(|| ShardWants {
            silent: table.slots_of_source(self.number),
            ..ShardWants::default()
        });
        let table = table.clone();
        // Nobody owes anything to a peer that is not a member yet, or any more.
        let member = table.is_member(context.me);
        let judges = member || self.push.served_from.is_some_and(|first| first <= number);
        let mut segment = Segment::new(
            number,
            table,
            rotation,
            wants,
            context.links.len(),
            context.now,
        );
        segment.late_at = context.now + self.completion.timeout();
        segment.arrivals.expected = self.push.providers.expected(rotation);
        if let Some(forest) = &self.forest {
            let grants = forest.receiver.grants();
            segment.arrivals.expected = grants
                .map(|(link, slots)| (link, rotation.shards(slots)))
                .collect();
            let at = match forest.supply().len() < self.k {
                true => context.now + SHORT_OF_RELAYS,
                false => segment.late_at,
            };
            segment.chase_at = self.watching.then_some(at);
            self.wake_at(at);
        } else if self.watching && (member || context.may_visit) && context.me != self.source {
            let grace = match self.push.relay_health.knows() {
                true => receive::GRACE,
                false => receive::FIRST_GRACE,
            };
            segment.judge_at = judges.then_some(segment.late_at + grace);
            // With fewer relays than needed shards, waiting is of no use.
            let enough = self.expected(context, &segment, self.parity).len() >= self.k;
            let at = if enough {
                segment.late_at
            } else {
                context.now + SHORT_OF_RELAYS
            };
            segment.chase_at = Some(at);
            self.wake = self.wake.min(at);
        }
        self.wake = self.wake.min(context.now + playout::PATIENCE);
        if std::mem::take(&mut self.push.asked_early) {
            for (link, state) in self.links.iter_mut().enumerate() {
                // Segments may begin out of order; a request for one that never began serves no other.
                let of_no_use = |early: SegmentNumber| early + (AHEAD as u64) < number;
                let begun = |&mut (early, _): &mut _| early == number || of_no_use(early);
                if let Some((early, shards)) = state.early.take_if(begun)
                    && early == number
                {
                    segment.exchange(link).waits_for = shards;
                    segment.awaited = true;
                }
                self.push.asked_early |= state.early.is_some();
            }
        }
        segment
    }
}

/// How the shards of a segment are dealt to slots.
fn rotation_of(context: &PeerContext, stream: StreamNumber, segment: SegmentNumber) -> Rotation {
    let (n, k) = (context.view.parameters.n, context.view.parameters.k);
    Rotation {
        by: context
            .ops
            .rotation(context.view.rotation_beacon, stream, segment, n),
        n,
        k,
    }
}
