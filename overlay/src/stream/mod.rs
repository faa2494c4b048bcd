//! The coded push: how a stream gets from its source to everybody.
//!
//! Each module states the rules of `docs/protocol.md` that it carries out. On its way a segment passes
//!
//! 1. `source`: signs and codes it, and gives each shard to its relay and to a neighbouring cluster;
//! 2. `receive`: checks every shard against bounds, duties and the signed digest;
//! 3. `relay`: passes a verified shard on at once, as [`duty`] and [`column`] say, and answers requests;
//! 4. `receive` again: restores the segment from `k` shards and sends what was owed but never came;
//! 5. `playout`: hands segments out in order.
//!
//! `pull` requests late shards of one segment. `subscription` requests those of every segment that the cluster does
//! not deliver, before anybody misses them. `relay_health`, `contribution` and `accusations` decide which relays
//! to rely on and whom to serve; `budget` keeps the source within its upload, `shedding` a relay, and `downlink` a
//! receiver within its download.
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
//!
//! # Why it is live
//!
//! A segment reaches a cluster through `k` of its columns, or through a neighbouring cluster that has it. A column
//! reaches a slot if honest holders connect it to one that got the shard from the source. A member completes a segment
//! when `k` of the slots that get their shards are held by fellows that deliver; the others are known after three
//! segments. Where these are too few, or the peer has no cluster, it subscribes at any admitted peers that have the
//! stream, the source among them. None of this needs a cluster that decides.

mod accusations;
mod budget;
mod column;
mod contribution;
mod downlink;
pub mod duty;
mod estimate;
mod join;
mod link;
mod pause;
mod playout;
mod pull;
mod rate;
mod receive;
mod relay;
mod relay_health;
mod segment;
mod shard_wants;
mod shedding;
mod source;
mod streams;
mod subscription;
mod window;

pub use crate::{cluster::order::REMEMBERED, network::view::WINDOW};
pub(crate) use streams::Streams;
pub(crate) use subscription::Appetite;
pub use subscription::Reception;

use crate::{
    base::{
        bucket::Bucket,
        digest::Claim,
        identity::PeerId,
        set::SlotSet,
        time::{Duration, Time},
    },
    context::{PeerContext, links::LinkSet, report::StreamReport, slot_table::SlotTable},
    io::StopReason,
    message::ShardWants,
    network::view::{EpochName, SegmentNumber, StreamNumber, View},
};
use downlink::Downlink;
use duty::Rotation;
use estimate::Estimate;
use link::{LastWants, LinkState};
use playout::Playout;
use rate::Rate;
use relay_health::RelayHealth;
use segment::Segment;
use source::Source;
use std::sync::Arc;
use subscription::{Providers, Requested, Subscribers};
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

/// The wants that this peer sent to its fellows.
#[derive(Clone, Copy)]
struct Told {
    /// The epoch whose slots these wants name.
    epoch: EpochName,
    wants: ShardWants,
    at: Time,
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
    /// How many shards a link may request before it has delivered anything: all links together suffice for a newcomer
    /// to catch up, so each may request more where there are few.
    first_allowance: u16,
    window: Window,
    /// The newest segment whose digest was verified.
    newest: Option<SegmentNumber>,
    /// The parity of the newest segment: a guess for segments without a digest.
    parity: u8,
    /// The state of each link in this stream.
    links: Vec<LinkState>,
    /// How many shards each link may still request. They change with every segment, so they lie apart.
    allowances: Vec<u16>,
    /// The wants of each link, and the links that sent something false.
    wants: Vec<LastWants>,
    distrusted: LinkSet,
    relay_health: RelayHealth,
    /// The subscriptions of this peer and at this peer, and when they are reviewed next.
    providers: Providers,
    subscribers: Subscribers,
    review_at: Time,
    requested: Requested,
    rate: Rate,
    downlink: Downlink,
    /// When a segment was last decoded.
    decoded_at: Option<Time>,
    /// The slots of members that this peer refuses to serve, and those of members that refuse this peer.
    refused: SlotSet,
    refusers: SlotSet,
    /// The slots of members for which its upload does not suffice.
    shed: SlotSet,
    /// The slots that most fellows call silent.
    decried: SlotSet,
    /// The slots of accused members.
    accused: SlotSet,
    /// The first segment of which this peer got a shard without a request: a guest cannot complain of earlier ones.
    served_from: Option<SegmentNumber>,
    /// Whether a link requested something of a segment that was not here yet.
    asked_early: bool,
    /// The wants that fellows were told last.
    told: Option<Told>,
    /// The wants that they were told in the epoch before.
    told_before: Option<(EpochName, ShardWants)>,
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
            first_allowance: link::first_allowance(view),
            window: Window::default(),
            newest: None,
            parity: 0,
            links: Vec::new(),
            allowances: Vec::new(),
            wants: Vec::new(),
            distrusted: LinkSet::default(),
            relay_health: RelayHealth::new(parameters.k, parameters.n),
            providers: Providers::default(),
            subscribers: Subscribers::default(),
            review_at: Time::ZERO,
            requested: Requested::default(),
            rate: Rate::new(parameters.segment()),
            downlink: Downlink::default(),
            decoded_at: None,
            refused: SlotSet::EMPTY,
            refusers: SlotSet::EMPTY,
            shed: SlotSet::EMPTY,
            decried: SlotSet::EMPTY,
            accused: SlotSet::EMPTY,
            served_from: None,
            asked_early: false,
            told: None,
            told_before: None,
            watching: false,
            joins_sent: 0,
            join_at: Time::ZERO,
            heard: (0, 0),
            completion: Estimate::new(ms(250), ms(40), ms(400)),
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
            silent_slots: self.relay_health.silent().iter().collect(),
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
        let judges = member || self.served_from.is_some_and(|first| first <= number);
        let mut segment = Segment::new(
            number,
            table,
            rotation,
            wants,
            context.links.len(),
            context.now,
        );
        segment.late_at = context.now + self.completion.timeout();
        segment.arrivals.expected = self.providers.expected(rotation);
        if self.watching && (member || context.may_visit) && context.me != self.source {
            let grace = match self.relay_health.knows() {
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
        if std::mem::take(&mut self.asked_early) {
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
                self.asked_early |= state.early.is_some();
            }
        }
        segment
    }

    /// Moves on from the epoch of this table to the newest.
    pub fn follow_epoch(&mut self, context: &mut PeerContext, old: &SlotTable) {
        let new = context.newest_table();
        if new.epoch.own != old.epoch.own {
            let is_new_term = new.epoch.own.term() != old.epoch.own.term();
            if is_new_term {
                self.note_free_riders(context, old);
            }
            self.follow_members(context, old, &new);
            if old.is_member(context.me) && !new.is_member(context.me) {
                self.providers.lose_place(context.now);
            }
            self.relay_health = self
                .relay_health
                .dealt_anew(|slot| old.slot_held_by(new.holder(slot)?));
            if is_new_term {
                self.own.learn_anew();
                self.allow_anew(context, &new);
                self.relay_health
                    .learn_anew(self.slots_of_free_riders(&new));
                self.providers.hold(context.now);
            }
            let distrusted = (0..context.links.len()).filter(|&link| self.distrusts(link));
            let slots = distrusted.map(|link| new.slots_of(link));
            let slots = slots.fold(SlotSet::EMPTY, SlotSet::union);
            self.relay_health.distrust(slots);
            let told = self.told.take();
            self.told_before = told
                .map(|told| (told.epoch, told.wants))
                .or(self.told_before);
        }
        let kept = (0..self.n).filter(|&slot| new.reaches_across_as(old, slot));
        let kept: SlotSet = kept.collect();
        for state in &mut self.links {
            state.lazy = state.lazy.intersection(kept);
            state.told_lazy = state.told_lazy.intersection(kept);
        }
        self.refuse(&new);
        self.count_refusals(context);
        self.shed_load(context);
        self.tell_wants(context);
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
