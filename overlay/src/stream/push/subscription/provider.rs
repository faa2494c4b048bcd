//! The provider's side: a peer grants subscriptions within its upload, first to those who give.
//!
//! * **capacity**: a viewer offers three times the stream, and the source one and a half to three and a half times, or
//!   all that its upload limit allows. Under a limit or a measured uplink the source keeps within three quarters of it,
//!   and a viewer within two thirds, duties included, so that each segment's shards have left well before the next one.
//! * **need**: subscribers that give and find no offers get more than that while the upload suffices: a [`share`] each
//!   from a viewer, and the whole stream from the source if they reach too few others.
//! * **probes**: a subscriber that has sent no shard lately is asked for one that it got. If it answers, it *gives*.
//! * **grants**: subscribers that give come first, the oldest first: each gets its [`share`] before any gets more.
//!   Newcomers and peers that only watch get what is left, from a viewer at most one stream together, and peers that
//!   do not answer probes one share of that. If these are members of the clusters around, or were evicted for
//!   free-riding, they get nothing. Nor does a member that this peer refuses, or that is accused.
//!
//! So fresh keys displace nobody who gives, and a key that does not give keeps nothing that a giver asks for. A probe
//! shows only that a subscriber gives to this peer.

use super::{
    LEASE, Members, Providers, StreamState,
    grants::{Budget, Claim, Rank, Room, divide},
    share,
    timing::Timing,
};
use crate::{
    base::{
        bucket::Bucket,
        set::{ShardSet, SlotSet},
        time::{Duration, Time},
    },
    context::{PeerContext, links::LinkId},
    io::{Class, Refusal},
    message::{Message, Notice, ShardOffer, Subscription},
    network::view::SegmentNumber,
    stream::{budget::SOURCE_PUSH, push::shard_wants::reserve_max},
};
use bytes::Bytes;
use std::{cmp::Reverse, collections::BTreeMap};

/// How many times the stream a viewer grants at most.
const VIEWER: usize = 3;
/// How many halves of the stream the source grants without an upload limit. With lists and requests the most makes four
/// streams.
const SOURCE_MAX: usize = 7;
const SOURCE_MIN: usize = 3;
/// Between these it keeps its whole upload under this many streams.
const SOURCE_TOTAL: u64 = 7;

/// The most peers that get offers from a viewer, and from the source.
const MAX_SUBSCRIBERS: usize = 32;
const MAX_AT_SOURCE: usize = 96;
/// A new subscriber keeps its place among them for this long.
const TRIAL: Duration = Duration::from_secs(2);
/// How often a link may change its subscription: in a second, and at once.
const CHANGES_PER_S: u64 = 32;

/// A subscriber is probed when it has sent no shard for this long.
const PROBE_AFTER: Duration = Duration::from_secs(20);
/// How long a probe may take. Each one in vain doubles the time until the next, three times at most.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);

/// The peers that want offers from this one.
#[derive(Default)]
pub(in crate::stream) struct Subscribers {
    all: BTreeMap<LinkId, Subscriber>,
    /// At least the slots that are granted to any of them. Every arriving shard asks for these.
    slots: SlotSet,
    /// The segment that offers describe.
    pub(super) timing: Option<Timing>,
    room: Room,
    /// How many slots were granted last.
    dealt: usize,
    /// When one that gives and has too few other providers was last denied slots.
    pub(super) denied_at: Option<Time>,
    /// At the source: whether relays got enough of the last segment to decode it.
    pub feeds_relays: bool,
    /// How many shards of it they got.
    pub copies: usize,
}

struct Subscriber {
    since: Time,
    until: Time,
    /// Its subscription, cut down to the slots that are granted.
    granted: Subscription,
    sends_list: bool,
    /// The first segment that it covers.
    from: SegmentNumber,
    /// Whether it ever asked for slots.
    has_asked: bool,
    /// When it last asked for the whole stream.
    wanted_all: Option<Time>,
    changes: Bucket,
    /// When it may be probed next, and how often it was since it last sent a shard.
    probe_at: Time,
    probed: u8,
}

impl Subscribers {
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub fn links(&self) -> impl Iterator<Item = LinkId> {
        self.all.keys().copied()
    }

    pub fn remove(&mut self, link: LinkId) {
        self.all.remove(&link);
    }

    /// The subscribers that have lately asked for the whole stream, whether they get it or not.
    pub fn wanting_all(&self, now: Time) -> impl Iterator<Item = LinkId> {
        let is_recent = move |at: Time| now < at + LEASE / 2;
        let all = self.all.iter();
        all.filter_map(move |(link, one)| one.wanted_all.is_some_and(is_recent).then_some(*link))
    }

    /// The subscribers that get shards.
    pub(super) fn served(&self) -> impl Iterator<Item = LinkId> {
        let served = self.all.iter();
        let served = served.filter(|(_, one)| !one.granted.slots.is_empty());
        served.map(|(link, _)| *link)
    }

    /// How many shards of each segment are granted.
    pub fn granted(&self) -> usize {
        let slots = self.all.values().map(|one| one.granted.slots.len());
        slots.map(usize::from).sum()
    }

    /// The subscribers that are owed something of a segment.
    fn of(&self, number: SegmentNumber) -> impl Iterator<Item = (LinkId, &Subscriber)> {
        let all = self.all.iter();
        let all = all.filter(move |(_, one)| one.from <= number && !one.granted.slots.is_empty());
        all.map(|(link, one)| (*link, one))
    }

    /// A peer subscribes to some slots, or only wants offers. Returns whether its subscription has changed.
    pub fn on_subscribe(
        &mut self,
        stream: &mut StreamState,
        members: &Members,
        providers: &Providers,
        context: &mut PeerContext,
        from: LinkId,
        mut wanted: Subscription,
    ) -> Result<bool, Refusal> {
        let now = context.now;
        if context.watches
            || stream.stopped.is_some()
            || !self.make_room(stream, members, context, from)
        {
            return Ok(false);
        }
        let most = stream.k + reserve_max(stream.k);
        wanted.slots = (wanted.slots.intersection(SlotSet::below(stream.n))).lowest(most);
        // It requests what it lacks of the segments that are over here.
        let over = stream.window.values().rfind(|segment| segment.is_decoded());
        let next = over.map_or(0, |segment| segment.number + 1);
        let known = self.all.get(&from);
        let fresh = Bucket::new(CHANGES_PER_S, CHANGES_PER_S);
        let mut changes = known.map_or(fresh, |known| known.changes);
        if !changes.take(1, now) {
            return Err(Refusal::TooManyRequests);
        }
        let before = known.map(|known| known.granted);
        let had = before.map_or(SlotSet::EMPTY, |before| before.slots);
        let subscriber = Subscriber {
            since: known.map_or(now, |known| known.since),
            until: now + LEASE,
            granted: wanted,
            sends_list: known.is_some_and(|known| known.sends_list),
            from: known.filter(|_| !had.is_empty()).map_or(next, |k| k.from),
            has_asked: known.is_some_and(|known| known.has_asked) || !wanted.slots.is_empty(),
            wanted_all: (wanted.slots.len() >= stream.k)
                .then_some(now)
                .or(known.and_then(|known| known.wanted_all)),
            changes,
            probed: known.map_or(0, |known| known.probed),
            probe_at: known.map_or(now, |known| known.probe_at),
        };
        self.all.insert(from, subscriber);
        if before == Some(wanted) {
            return Ok(false);
        }
        let mut changed = self.grant(stream, members, context, Some((from, had)));
        if !changed.contains(&from) {
            changed.push(from);
        }
        self.send_offers(stream, members, providers, context, &changed);
        let begun = stream.window.range(next..).map(|(&number, _)| number);
        for number in begun.collect::<Vec<_>>() {
            self.provide(stream, context, number);
        }
        Ok(true)
    }

    /// Whether a link may be among the subscribers. If these are too many, one that gets nothing or does not give has
    /// to go.
    fn make_room(
        &mut self,
        stream: &StreamState,
        members: &Members,
        context: &PeerContext,
        link: LinkId,
    ) -> bool {
        let all = &self.all;
        let most = match stream.is_source(context) {
            true => MAX_AT_SOURCE,
            false => MAX_SUBSCRIBERS,
        };
        if all.len() < most || all.contains_key(&link) {
            return true;
        }
        let rank = members.rank(stream, context, link);
        let others = all
            .iter()
            .filter(|(_, one)| one.since + TRIAL <= context.now);
        let others = others.map(|(&other, one)| {
            let is_idle = one.granted.slots.is_empty();
            (members.rank(stream, context, other), is_idle, other)
        });
        let yields = |&(other, is_idle, _): &_| other > rank || is_idle && other == rank;
        let goes = others.clone().filter(yields).max();
        // A newcomer has had no chance to give yet, and a watch-only peer never has.
        let idle = || others.filter(|&(_, is_idle, _)| is_idle).max();
        let goes = goes.or_else(|| idle().filter(|_| rank <= Rank::Watches));
        goes.is_some_and(|(.., other)| self.all.remove(&other).is_some())
    }

    /// How many shards of each segment this peer offers.
    pub(super) fn capacity(&self, stream: &StreamState, context: &PeerContext) -> usize {
        let (k, upload) = (usize::from(stream.k), &context.upload);
        let usual = match (upload.limit, stream.is_source(context)) {
            (Some(_), true) => usize::MAX,
            (None, true) => {
                let load = upload.urgent.rate + upload.deferred.rate;
                let left = upload.streams.saturating_mul(SOURCE_TOTAL);
                let left = upload.shards_in(left.saturating_sub(load), stream.k);
                left.clamp(SOURCE_MIN * k / 2, SOURCE_MAX * k / 2)
            }
            (_, false) => VIEWER * k,
        };
        usual.min(self.most_granted(stream, context))
    }

    /// How many shards of each segment its upload suffices for.
    fn most_granted(&self, stream: &StreamState, context: &PeerContext) -> usize {
        let (k, upload) = (usize::from(stream.k), &context.upload);
        match (upload.ceiling(), stream.is_source(context)) {
            (Some(ceiling), true) => {
                // Whatever others make it send, some peers have to get the stream.
                let least = upload.shards_in(ceiling / 4, stream.k).min(2 * k);
                let least = match self.feeds_relays {
                    // These shards queue before the first copies of a relay that nobody can do without.
                    true if context.newest().is_small() => least / 2,
                    true => least,
                    false => least.max(k),
                };
                let left = (ceiling / 4 * 3).saturating_sub(upload.urgent.rate);
                // The measured load takes seconds to show that relays have come.
                let beside_relays = upload
                    .shards_in(ceiling / 4 * 3, stream.k)
                    .saturating_sub(self.copies);
                upload
                    .shards_in(left, stream.k)
                    .min(beside_relays)
                    .clamp(least, MAX_AT_SOURCE * k)
            }
            (None, true) => MAX_AT_SOURCE * k,
            (_, false) if stream.downlink.is_short(context.now) => 0,
            (_, false) => upload
                .planned_shards(upload.urgent.rate, stream.k)
                .unwrap_or(usize::MAX),
        }
    }

    /// Cuts subscriptions down to the capacity. `asker` has just changed its own, and had these slots before. Returns
    /// the subscribers that lost slots.
    fn grant(
        &mut self,
        stream: &StreamState,
        members: &Members,
        context: &PeerContext,
        asker: Option<(LinkId, SlotSet)>,
    ) -> Vec<LinkId> {
        let mut order: Vec<(Time, LinkId)> = (self.all.iter())
            .filter(|(_, one)| !one.granted.slots.is_empty())
            .map(|(&link, one)| (one.since, link))
            .collect();
        // A viewer that plays from the source alone keeps its stream, even if one that waits has come earlier.
        let played = |link: LinkId| {
            let is_sole = self.all[&link].granted.sole && stream.is_source(context);
            let whole = stream
                .window
                .values()
                .filter(|it| it.has(link).len() >= stream.k);
            if is_sole { whole.count() } else { 0 }
        };
        order.sort_by_cached_key(|&(since, link)| (Reverse(played(link)), since, link));
        let claim = |&(_, link): &(Time, LinkId)| {
            let Subscription { slots, sole, .. } = self.all[&link].granted;
            let rank = members.rank(stream, context, link);
            let slots = usize::from(slots.len()).min(most_for(stream, context, link, rank));
            // Whoever has a viewer as its provider may have the source as well.
            let sole = sole && stream.is_source(context);
            Claim { rank, slots, sole }
        };
        let claims: Vec<Claim> = order.iter().map(claim).collect();
        // The load varies a little all the time, and is no reason to take slots away then.
        let offered = self.capacity(stream, context);
        let offered = offered.max(self.dealt.min(offered + offered / 8));
        let (needed, for_sole) = needed(stream, context, offered, &order, &claims);
        let capacity = offered.max(needed.min(self.most_granted(stream, context)));
        let share = usize::from(share(stream.k));
        let (leftover, for_takers) = match stream.is_source(context) {
            true => (capacity, capacity / 2),
            false => ((stream.k + reserve_max(stream.k)).into(), share),
        };
        // Where terms give everybody a place, few honest peers depend on that.
        let for_takers = match context.view.founding.roster() {
            Some(_) => for_takers.min(reserve_max(stream.k).into()),
            None => for_takers,
        };
        let budget = Budget {
            capacity,
            share,
            // Within a tight limit those who pass the stream on keep their half.
            for_sole: if needed <= capacity { for_sole } else { 0 },
            leftover,
            for_takers,
        };
        let (parts, room) = divide(&claims, budget);
        let room = if capacity > offered {
            Room::default()
        } else {
            room
        };
        (self.room, self.dealt) = (room, parts.iter().sum::<usize>().min(offered));
        let mut cut = Vec::new();
        for (((since, link), part), claim) in order.into_iter().zip(parts).zip(claims) {
            let Some(one) = self.all.get_mut(&link) else {
                continue;
            };
            let (slots, part) = (one.granted.slots, part as u8);
            // Otherwise many keys with a shard each would get more lists than shards.
            one.sends_list =
                one.granted.list && (claim.rank == Rank::Gives || usize::from(part) >= share);
            if part < slots.len() {
                let had = asker.filter(|(asker, _)| *asker == link);
                let kept = had.map_or(slots, |(_, had)| had.intersection(slots));
                let kept = kept.lowest(part);
                one.granted.slots = kept.union(slots.without(kept).lowest(part - kept.len()));
                cut.push(link);
                if claim.sole && claim.rank == Rank::Gives && since + TRIAL * 2 <= context.now {
                    self.denied_at = Some(context.now);
                }
            }
        }
        let granted = self.all.values().map(|one| one.granted.slots);
        self.slots = granted.fold(SlotSet::EMPTY, SlotSet::union);
        cut
    }

    /// Tells subscribers what they get, and what else they could.
    pub(super) fn send_offers(
        &self,
        stream: &StreamState,
        members: &Members,
        providers: &Providers,
        context: &mut PeerContext,
        to: &[LinkId],
    ) {
        let Subscribers { all, room, .. } = &self;
        let timing = self.timing.as_ref();
        let timing = timing.filter(|timing| timing.is_fresh(context.now));
        for (link, one) in to.iter().filter_map(|link| Some((*link, all.get(link)?))) {
            let granted = one.granted.slots;
            let of_share = usize::from(share(stream.k).saturating_sub(granted.len()));
            let rank = members.rank(stream, context, link);
            let most = most_for(stream, context, link, rank);
            let spare = match rank {
                Rank::Gives => room.free.max(room.shares.min(of_share)),
                Rank::Untested | Rank::Watches => room.leftover,
                Rank::Takes => room.for_takers,
                Rank::Refused => 0,
            };
            let spare = spare.min(most.saturating_sub(granted.len().into()));
            let mut offer = ShardOffer {
                stream: stream.number,
                serial: one.granted.serial,
                granted,
                spare: u8::try_from(spare).unwrap_or(u8::MAX),
                ..ShardOffer::default()
            };
            match timing {
                Some(timing) => timing.tell(&mut offer, providers.slots_at(link), context.now),
                // Nothing was offered, so nothing waits for an answer.
                None if !one.has_asked => continue,
                None => {}
            }
            let message = Message::ShardOffer(offer);
            context.send(
                &[link],
                &message,
                Bytes::new(),
                Class::Notice,
                SegmentNumber::MAX,
            );
        }
    }

    /// Ends subscriptions that were not renewed, probes subscribers, and grants anew.
    pub(super) fn review(
        &mut self,
        stream: &mut StreamState,
        members: &Members,
        providers: &Providers,
        context: &mut PeerContext,
    ) {
        let now = context.now;
        let stays = |&link: &LinkId, one: &mut Subscriber| {
            now < one.until && context.links.carries_shards(link) && context.is_admitted(link)
        };
        self.all.retain(stays);
        if self.is_empty() {
            return;
        }
        let due = self.all.iter();
        let due = due.filter(|(_, one)| one.probe_at <= now && one.has_asked);
        for link in due.map(|(link, _)| *link).collect::<Vec<_>>() {
            self.probe(stream, context, link);
        }
        let cut = self.grant(stream, members, context, None);
        self.send_offers(stream, members, providers, context, &cut);
    }

    /// Asks a subscriber for a shard that it got lately, unless it has sent one.
    fn probe(&mut self, stream: &mut StreamState, context: &mut PeerContext, link: LinkId) {
        let now = context.now;
        let delivered = stream.link(link).delivered;
        let is_excused = context.links.only_watches(link) && !must_prove(stream, context, link);
        if delivered.is_some_and(|at| now < at + PROBE_AFTER) || is_excused {
            return;
        }
        let subscriber = self.all.get(&link);
        let recent = stream.window.values().rev().take(4);
        let got = recent
            .filter(|it| !stream.has_paused(link, it.number))
            .find_map(|segment| {
                // Its subscription may be newer than the segment.
                let covers = subscriber.filter(|one| one.from <= segment.number);
                let owed = covers.map(|one| segment.rotation.shards(one.granted.slots));
                let first = |shards: ShardSet| shards.intersection(segment.have).iter().next();
                let shard = first(segment.has(link)).or_else(|| first(owed?))?;
                Some((segment.number, shard))
            });
        let Some((number, shard)) = got else {
            // It is tried again, since without a shard it could never answer.
            if must_prove(stream, context, link) {
                let probes = &mut stream.link(link).probes;
                *probes = (*probes).min(1);
            }
            return;
        };
        if let Some(segment) = stream.window.get_mut(&number) {
            segment.exchange(link).asked.insert(shard);
        }
        context.notify(
            link,
            Notice::Want {
                stream: stream.number,
                segment: number,
                shards: ShardSet::one(shard),
                digest: false,
            },
        );
        let state = stream.link(link);
        let is_first = state.probes == 0;
        state.probes = state.probes.saturating_add(1);
        state.has_failed_probes |= !is_first;
        if let Some(one) = self.all.get_mut(&link) {
            one.probed *= u8::from(!is_first);
            // The shard may wait behind a whole stream, and a mistake would cost the subscriber all of that.
            let least = u8::from(one.granted.slots.len() >= stream.k);
            one.probe_at = now + PROBE_TIMEOUT * (1 << one.probed.clamp(least, 3));
            one.probed = one.probed.saturating_add(1);
        }
    }

    /// Whether a subscriber may be owed one of these shards of a segment.
    pub fn is_granted(
        &self,
        stream: &StreamState,
        number: SegmentNumber,
        shards: ShardSet,
    ) -> bool {
        stream.window.get(&number).is_some_and(|segment| {
            let granted = segment.rotation.shards(self.slots);
            !granted.intersection(shards).is_empty()
        })
    }

    /// Sends subscribers what is at hand of a segment and they lack: the list of leaves, and the shards of their slots.
    pub fn provide(
        &mut self,
        stream: &mut StreamState,
        context: &mut PeerContext,
        number: SegmentNumber,
    ) {
        if self.slots.is_empty() {
            return;
        }
        let Some(segment) = stream.window.get(&number) else {
            return;
        };
        let at_hand = match segment.is_decoded() {
            true => ShardSet::below(stream.n),
            false => segment.have,
        };
        let length = segment.digest.as_ref().map_or(0, |it| it.header().length);
        let bytes = context.coder.shard_len(length as usize);
        let (mut lists, mut shards) = (Vec::new(), BTreeMap::<(u8, bool), Vec<LinkId>>::new());
        for (link, one) in self.of(number) {
            let sent = segment.exchange_with(link).map_or(0, |one| one.lists_sent);
            if one.sends_list && sent == 0 && segment.leaves().is_some() {
                lists.push(link);
            }
            // Without a list it could not verify its shards, nor answer a probe with one.
            let proven = one.granted.list && !one.sends_list;
            let owed = segment
                .rotation
                .shards(one.granted.slots)
                .intersection(at_hand);
            for shard in owed.without(segment.has(link)).iter() {
                shards.entry((shard, proven)).or_default().push(link);
            }
        }
        if !lists.is_empty() {
            stream.give_list(context, number, &lists);
        }
        for ((shard, proven), mut to) in shards {
            // Other peers leave out every late shard; the source only these.
            if self.feeds_relays {
                to.truncate(
                    context
                        .upload
                        .frames_within(context.now, SOURCE_PUSH, bytes),
                );
            }
            let sent = stream.give(context, number, shard, &to, Class::Live, proven);
            context.upload.provided(sent as u64);
        }
    }
}

impl Members {
    pub(super) fn rank(&self, stream: &StreamState, context: &PeerContext, link: LinkId) -> Rank {
        let (now, peer, table) = (context.now, context.links.peer(link), context.newest());
        let state = stream.links.get(link);
        let unwelcome = self.refused.union(self.accused);
        if !table.slots_of(link).intersection(unwelcome).is_empty() {
            return Rank::Refused;
        }
        // It may have been evicted for an uplink that has recovered since.
        let was_evicted = context.free_riders.contains(peer, now);
        match state.map_or((false, 0), |state| (state.gives(now), state.probes)) {
            (true, _) if was_evicted => Rank::Watches,
            (true, _) => Rank::Gives,
            _ if context.links.only_watches(link) && !was_evicted => Rank::Watches,
            (false, 0..=1) => Rank::Untested,
            _ if must_prove(stream, context, link) => Rank::Refused,
            _ => Rank::Takes,
        }
    }
}

/// Whether a link gets no more than one slot until it has given: a member with duties, an evicted free rider, or a
/// member of the roster that has failed its probes: it has a cluster of its own.
fn must_prove(stream: &StreamState, context: &PeerContext, link: LinkId) -> bool {
    let peer = context.links.peer(link);
    let has_failed = stream
        .links
        .get(link)
        .is_some_and(|state| state.has_failed_probes);
    context.has_duties(link)
        || context.free_riders.contains(peer, context.now)
        || has_failed && context.is_listed(link)
}

/// The most slots for one subscriber. A key that is untested gets few, except from the source: it may know nobody else.
fn most_for(stream: &StreamState, context: &PeerContext, link: LinkId, rank: Rank) -> usize {
    match rank {
        Rank::Untested if must_prove(stream, context, link) => 1,
        Rank::Untested if stream.is_source(context) => usize::MAX,
        Rank::Untested if context.is_listed(link) => reserve_max(stream.k).into(),
        Rank::Untested => share(stream.k).into(),
        _ => usize::MAX,
    }
}

/// The capacity that subscribers who give need because nobody offers them enough, and the part of it that is for
/// those with too few other providers. A viewer has a share for each. The source has all that these ask for, at first
/// within what it offers, and half of that for everybody else.
fn needed(
    stream: &StreamState,
    context: &PeerContext,
    offered: usize,
    order: &[(Time, LinkId)],
    claims: &[Claim],
) -> (usize, usize) {
    let givers = order.iter().zip(claims);
    let givers = givers.filter(|(_, claim)| claim.rank == Rank::Gives);
    if !stream.is_source(context) {
        let shares = givers.map(|(_, claim)| claim.slots.min(share(stream.k).into()));
        return (shares.sum(), 0);
    }
    let (mut new, mut old) = (0, 0);
    for (&(since, _), claim) in givers.filter(|(_, claim)| claim.sole) {
        match since + TRIAL <= context.now {
            true => old += claim.slots,
            false => new += claim.slots,
        }
    }
    let sole = old + new.min(offered);
    (sole + offered / 2, sole)
}
