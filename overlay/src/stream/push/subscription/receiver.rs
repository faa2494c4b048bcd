//! The receiver's side: it subscribes to as many slots as its cluster lacks, and judges its providers.
//!
//! * **shortfall**: a receiver counts on fewer than `k + reserve + k/8` slots, or on none because its cluster has sent
//!   nothing for [`UNSERVED`] segments' time → it subscribes to as many further slots as are missing, `k + k/8` at most.
//!   While a member refuses it, it needs `k/2` slots more.
//! * **failure**: a provider misses two segments in a row, or a quarter of them → the receiver subscribes elsewhere,
//!   and avoids that provider for a time that doubles with each failure, up to 32 s. It keeps a source that is
//!   only late while few others offer anything.

use super::{LEASE, Members, StreamState, timing::Timing};
use crate::{
    base::{
        set::{MAX_SLOTS, ShardSet, SlotSet},
        time::{Duration, Time},
    },
    context::{PeerContext, ablation::Mechanism, links::LinkId},
    io::Class,
    message::{Message, Notice, ShardOffer, Subscription},
    network::view::SegmentNumber,
    stream::{
        duty::{CARRIERS, Rotation},
        link::JOIN_EVERY,
        push::shard_wants::reserve_max,
        segment::Segment,
    },
};
use bytes::Bytes;
use std::collections::BTreeMap;

/// A cluster that has sent nothing for this many segments' time does not serve this peer.
const UNSERVED: u32 = 4;
/// A member that has just begun to watch gives its cluster this much longer.
const FIRST_WAIT: Duration = Duration::from_secs(3);
/// A provider has this long after a segment began to deliver its shards.
const DEADLINE: Duration = Duration::from_millis(500);
/// It has this long to answer a subscription, or to send anything while the stream goes on.
pub(super) const TIMEOUT: Duration = Duration::from_millis(1000);
/// A provider carries the list of leaves until another one is this much earlier, in microseconds.
const CARRIER_US: i64 = 50_000;
/// After a segment had to be repaired, no subscription is left to the cluster for this long.
const HOLD: Duration = Duration::from_secs(2);

/// The peers from which a receiver wants offers, and its subscriptions there.
#[derive(Default)]
pub(in crate::stream) struct Providers {
    pub(super) all: BTreeMap<LinkId, Provider>,
    /// All slots that are subscribed to. Every arriving shard asks for them.
    slots: SlotSet,
    /// How many subscriptions the receiver wants, and since when it has found too few.
    pub(super) wanted: u8,
    pub(super) short_since: Option<Time>,
    /// When the cluster last sent a shard that it owed.
    served_at: Time,
    /// Until when it does not count on its cluster, because it has lost its place there.
    placeless_until: Time,
    /// The newest segment by which providers were judged.
    judged: Option<SegmentNumber>,
    /// When it next replaces a candidate, tries an earlier offer, or leaves slots to the cluster.
    pub(super) replace_at: Time,
    pub(super) improve_at: Time,
    pub(super) release_at: Time,
    /// When a provider may be asked for recent digests again.
    join_at: Time,
}

pub(super) struct Provider {
    pub since: Time,
    /// The slots that this peer wants from it.
    pub slots: SlotSet,
    /// Those that it has granted, and those of which shards have come since.
    granted: SlotSet,
    pub(super) seen: SlotSet,
    /// How long after its segment began the shard of each slot comes, smoothed, in microseconds.
    pub(super) delays: [u32; MAX_SLOTS as usize],
    /// The subscription that it was told last, and when.
    told: Option<(Subscription, Time)>,
    /// Whether it has answered that.
    answered: bool,
    timing: Option<Timing>,
    pub spare: u8,
    /// Until when it is not asked for more, because it denied slots.
    pub(super) full_until: Time,
    /// One bit for each segment, the last one first: whether it missed a shard.
    missed: u16,
    /// When it last delivered, or was first asked to.
    heard: Time,
}

impl Provider {
    pub fn new(now: Time) -> Provider {
        Provider {
            since: now,
            slots: SlotSet::EMPTY,
            granted: SlotSet::EMPTY,
            seen: SlotSet::EMPTY,
            delays: [0; MAX_SLOTS as usize],
            told: None,
            answered: true,
            timing: None,
            spare: 0,
            full_until: Time::ZERO,
            missed: 0,
            heard: now,
        }
    }

    /// The timing of its last offer, if that is fresh.
    pub fn timing(&self, now: Time) -> Option<&Timing> {
        self.timing.as_ref().filter(|timing| timing.is_fresh(now))
    }

    pub(super) fn add(&mut self, slot: u8, now: Time) {
        if self.slots.is_empty() {
            (self.heard, self.missed) = (now, 0);
        }
        self.slots.insert(slot);
        self.spare = self.spare.saturating_sub(1);
    }

    pub(super) fn keep(&mut self, slots: SlotSet) {
        self.slots = self.slots.intersection(slots);
        self.granted = self.granted.intersection(slots);
        self.seen = self.seen.intersection(slots);
    }
}

impl Providers {
    /// Whether the receiver neither has nor wants subscriptions.
    pub fn is_idle(&self) -> bool {
        self.wanted == 0 && self.all.is_empty()
    }

    pub(super) fn is_short(&self) -> bool {
        self.short_since.is_some()
    }

    pub fn links(&self) -> impl Iterator<Item = LinkId> {
        self.all.keys().copied()
    }

    pub fn remove(&mut self, link: LinkId) {
        if self.all.remove(&link).is_some() {
            self.count();
        }
    }

    pub(super) fn count(&mut self) {
        let slots = self.all.values().map(|one| one.slots);
        self.slots = slots.fold(SlotSet::EMPTY, SlotSet::union);
    }

    pub fn slots(&self) -> SlotSet {
        self.slots
    }

    pub fn slots_at(&self, link: LinkId) -> SlotSet {
        self.all.get(&link).map_or(SlotSet::EMPTY, |one| one.slots)
    }

    /// The providers that have granted slots.
    pub(super) fn serving(&self) -> impl Iterator<Item = (LinkId, SlotSet)> {
        let all = self.all.iter().map(|(link, one)| (*link, one.granted));
        all.filter(|(_, granted)| !granted.is_empty())
    }

    pub(super) fn offers(&self, now: Time) -> impl Iterator<Item = (LinkId, &Provider, &Timing)> {
        let all = self.all.iter();
        all.filter_map(move |(link, one)| Some((*link, one, one.timing(now)?)))
    }

    pub(super) fn any_offer(&self, now: Time) -> bool {
        self.offers(now).next().is_some()
    }

    /// The shards of a segment that each provider owes.
    pub fn expected(&self, rotation: Rotation) -> Vec<(LinkId, ShardSet)> {
        let serving = self.serving();
        serving
            .map(|(link, slots)| (link, rotation.shards(slots)))
            .collect()
    }

    /// The cluster has sent a shard that it owed.
    pub fn served(&mut self, now: Time) {
        self.served_at = now;
    }

    /// The receiver begins to watch. A member expects its cluster to serve it.
    pub fn begin(&mut self, now: Time, is_member: bool) {
        if is_member {
            self.served_at = now + FIRST_WAIT;
        }
    }

    /// An epoch without this peer is about to govern the stream.
    pub fn lose_place(&mut self, now: Time) {
        self.placeless_until = now + LEASE;
    }

    /// The receiver is about to have another cluster: it keeps its subscriptions until it knows what that delivers.
    pub fn hold(&mut self, now: Time) {
        self.release_at = now + HOLD * 2;
    }

    /// A shard has come by subscription.
    pub fn heard(&mut self, link: LinkId, now: Time) {
        if let Some(one) = self.all.get_mut(&link) {
            one.heard = now;
        }
    }
}

impl StreamState {
    /// Whether a link may send the shards of a slot by subscription.
    pub fn is_subscribed(&self, link: LinkId, slot: u8, now: Time) -> bool {
        let told = self.links.get(link).map(|state| state.subscribed);
        told.is_some_and(|(slots, at)| slots.contains(slot) && now < at + LEASE)
    }
}

impl Providers {
    /// Whether this peer's cluster sends it shards.
    pub fn is_served(&self, stream: &StreamState, context: &PeerContext) -> bool {
        let served_at = self.served_at;
        let timeout = match stream.downlink.is_short(context.now) {
            true => LEASE,
            false => stream.rate.interval() * UNSERVED,
        };
        served_at > Time::ZERO && context.now < served_at + timeout
    }

    /// The slots whose shards this peer counts on from its cluster.
    pub(super) fn counted_slots(
        &self,
        stream: &StreamState,
        members: &Members,
        context: &PeerContext,
    ) -> SlotSet {
        let table = context.newest();
        let Some(told) = members
            .told_of(table)
            .filter(|_| self.is_served(stream, context))
        else {
            return SlotSet::EMPTY;
        };
        let mut counted = SlotSet::below(stream.n).without(told.silent);
        // The source gives nothing to a relay that most members call silent.
        let reached = table
            .cluster_members
            .iter()
            .filter(|link| context.links.carries_shards(**link));
        if reached.count()
            < table
                .cluster_members
                .len()
                .min(table.cluster_members.len() / 2 + 2)
        {
            counted = counted.without(table.mine);
        }
        // Each member decides for itself whether it serves a guest.
        match table.is_member(context.me) {
            true => counted,
            false if context.now < self.placeless_until => SlotSet::EMPTY,
            false => counted.without(members.relay_health.strangers()),
        }
    }

    /// A candidate tells what it has, and what it grants. Returns whether this peer lacks slots.
    pub fn on_offer(
        &mut self,
        context: &mut PeerContext,
        from: LinkId,
        offer: &ShardOffer,
    ) -> bool {
        let now = context.now;
        // It may not know yet that it was replaced.
        let Some(one) = self.all.get_mut(&from) else {
            return false;
        };
        let has_any = offer.decoded_ms.is_some() || !offer.early.is_empty();
        one.timing = has_any.then(|| Timing::of_offer(context, offer));
        if one
            .told
            .is_some_and(|(told, _)| told.serial == offer.serial)
        {
            if !one.slots.without(offer.granted).is_empty() {
                one.full_until = now + TIMEOUT;
                self.short_since.get_or_insert(now);
            }
            one.keep(offer.granted);
            (one.granted, one.answered) = (one.slots, true);
            // Otherwise one that offers much and grants nothing would be chosen again and again.
            one.spare = if now < one.full_until { 0 } else { offer.spare };
            if let Some((told, _)) = &mut one.told {
                told.slots = told.slots.intersection(offer.granted);
            }
            self.count();
        }
        self.is_short()
    }

    /// Judges providers, and subscribes to what is missing.
    pub(super) fn review(
        &mut self,
        stream: &mut StreamState,
        members: &Members,
        context: &mut PeerContext,
    ) {
        let counted = self.counted_slots(stream, members, context);
        let receives = stream.watching && stream.stopped.is_none() && !stream.is_source(context);
        // A closed network serves its members only.
        let is_admitted = context.may_visit || context.newest().is_member(context.me);
        let ablated = context.ablated.lacks(Mechanism::PullFromNeighbours);
        self.wanted = match receives && is_admitted && !ablated {
            true => shortfall(stream, members, context, counted),
            false => 0,
        };
        if self.is_idle() {
            return;
        }
        let all = &mut self.all;
        all.retain(|&link, _| context.links.carries_shards(link));
        if !receives || !is_admitted {
            all.values_mut().for_each(|one| one.keep(SlotSet::EMPTY));
        }
        self.judge_providers(stream, context);
        self.trim(stream, context, counted);
        if self.wanted > 0 {
            self.choose_candidates(stream, context, counted);
            self.fill(stream, context, counted);
            self.improve(stream, context, counted);
        }
        self.tell_providers(stream, context, counted);
        if self.wanted == 0 {
            self.all.retain(|_, one| !one.slots.is_empty());
            self.short_since = None;
        }
    }

    /// Notes when the shards of recent segments came, and gives up providers that fail.
    fn judge_providers(&mut self, stream: &mut StreamState, context: &PeerContext) {
        let now = context.now;
        let source = context.links.find(stream.source);
        let needed = source.filter(|_| self.has_few_offers(stream, context));
        let is_short = stream.downlink.is_short(now);
        let first = self.judged.map_or(0, |judged| judged + 1);
        let segments = stream.window.range(first..).map(|(_, segment)| segment);
        for segment in segments.filter(|one| one.digest.is_some() && !one.backlog) {
            if now < segment.first_seen + DEADLINE {
                break;
            }
            self.judged = Some(segment.number);
            if segment.rounds > 0 && !is_short {
                self.release_at = now + HOLD;
            }
            for &(link, expected) in &segment.arrivals.expected {
                if let Some(one) = self.all.get_mut(&link) {
                    judge(one, link, expected, segment);
                }
            }
        }
        // Without shards no segment begins here, but offers tell that the stream goes on.
        let ahead = |(.., timing): (_, _, &Timing)| timing.segment.checked_sub(1) > stream.newest;
        let goes_on = self.offers(now).any(ahead);
        let mut failed = Vec::new();
        for (&link, one) in self.all.iter_mut().filter(|(_, one)| !one.slots.is_empty()) {
            let is_mute = !one.answered && one.told.is_some_and(|(_, at)| at + TIMEOUT <= now);
            let is_only_late = needed == Some(link) && now < one.heard + DEADLINE;
            if is_short || is_only_late {
                one.missed = 0;
            }
            let timeout = if is_short { LEASE } else { TIMEOUT };
            let misses = one.missed & 0b11 == 0b11 || one.missed.count_ones() >= 4;
            if is_mute || misses || (goes_on && one.heard + timeout <= now) {
                one.keep(SlotSet::EMPTY);
                failed.push(link);
            }
        }
        self.count();
        for link in failed {
            stream.link(link).fail(now);
        }
    }

    /// Tells candidates the subscriptions that have changed or have to be renewed.
    fn tell_providers(
        &mut self,
        stream: &mut StreamState,
        context: &mut PeerContext,
        counted: SlotSet,
    ) {
        let now = context.now;
        let sole = self.has_few_offers(stream, context);
        // The providers whose shards come first also send the list of leaves, unless the cluster does.
        let lists = match counted.len() * 2 > stream.k {
            true => 1,
            false => usize::from(CARRIERS),
        };
        let all = self.all.iter();
        let mut carriers: Vec<(i64, LinkId)> = (all.filter(|(_, one)| !one.slots.is_empty()))
            .map(|(&link, one)| {
                let first = one
                    .seen
                    .iter()
                    .map(|slot| one.delays[usize::from(slot)])
                    .min();
                let carries = one.told.is_some_and(|(told, _)| told.list);
                let first = i64::from(first.unwrap_or(u32::MAX));
                (first - if carries { CARRIER_US } else { 0 }, link)
            })
            .collect();
        carriers.sort_unstable();
        carriers.truncate(lists);
        let mut changes = Vec::new();
        for (&link, one) in &mut self.all {
            let before = one.told.map(|(told, _)| told).unwrap_or_default();
            let mut wanted = Subscription {
                stream: stream.number,
                serial: before.serial,
                slots: one.slots,
                list: carriers.iter().any(|(_, carrier)| *carrier == link),
                sole: sole && !one.slots.is_empty(),
            };
            match one.told {
                Some(_) if wanted != before => {
                    wanted.serial = before.serial.wrapping_add(1);
                    one.answered = false;
                }
                Some((_, at)) if now < at + LEASE / 3 => continue,
                _ => {}
            }
            one.told = Some((wanted, now));
            changes.push((link, wanted, before.slots));
        }
        for (link, wanted, before) in changes {
            stream.link(link).subscribe(now, before.union(wanted.slots));
            let message = Message::Subscribe(wanted);
            context.send(
                &[link],
                &message,
                Bytes::new(),
                Class::Notice,
                SegmentNumber::MAX,
            );
            if !wanted.slots.is_empty() {
                self.join_at_provider(stream, context, link);
            }
        }
    }

    /// Asks a provider for recent digests, unless the stream is already playing: the cluster may have had none.
    fn join_at_provider(&mut self, stream: &StreamState, context: &mut PeerContext, link: LinkId) {
        if !stream.playout.begun() && self.join_at <= context.now {
            self.join_at = context.now + JOIN_EVERY;

            context.notify(
                link,
                Notice::Join {
                    stream: stream.number,
                },
            );
        }
    }
}

/// How many slots this peer needs beyond those that it counts on.
fn shortfall(
    stream: &StreamState,
    members: &Members,
    context: &PeerContext,
    counted: SlotSet,
) -> u8 {
    let wanted = stream.k + members.reserve(stream, context);
    // Only the shards that the source gave out are relayed, and their slots change with every segment.
    let given_out = u16::from(stream.k + stream.parity);
    let relayed = (u16::from(counted.len()) * given_out).div_ceil(stream.n.into()) as u8;
    // Where some relays shed load, others are near their limit and often late.
    let margin = match members.refusers.is_empty() {
        _ if stream.downlink.is_short(context.now) => 0,
        true => stream.k / 8,
        false => stream.k / 8 + stream.k / 2,
    };
    let few_slots = (wanted + margin).saturating_sub(counted.len());
    let few_shards = match stream.newest {
        Some(_) => wanted.saturating_sub(relayed),
        None => 0,
    };
    let most = (stream.k + reserve_max(stream.k)).min(stream.n - counted.len());
    few_slots.max(few_shards).min(most)
}

/// Notes whether and when the shards came that a provider owed of a segment.
fn judge(provider: &mut Provider, link: LinkId, expected: ShardSet, segment: &Segment) {
    let rotation = segment.rotation;
    let owed = expected.intersection(rotation.shards(provider.granted));
    let mut came = 0;
    for shard in owed.iter() {
        let mut arrivals = segment.arrivals.came.iter();
        let at = arrivals.find(|&&(from, one, _)| (from, one) == (link, shard));
        came += u8::from(at.is_some());
        let delay = at.map_or(DEADLINE * 2, |(.., at)| at.since(segment.first_seen));
        let (slot, delay) = (rotation.slot(shard), delay.as_micros() as u32);
        let smoothed = &mut provider.delays[usize::from(slot)];
        *smoothed = match provider.seen.insert(slot) {
            true => delay,
            false => *smoothed / 2 + delay / 2,
        };
    }
    if !owed.is_empty() {
        provider.missed = provider.missed << 1 | u16::from(came < owed.len());
    }
}
