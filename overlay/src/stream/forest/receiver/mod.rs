//! A child's side: it subscribes to the slots that come first.
//!
//! * **failure**: a parent sends nothing while others do → it is avoided for a time that doubles with each failure.

mod candidates;
mod choice;
mod waiting;

pub(super) use choice::UNPROVEN;
use choice::handicap;

use super::{
    Root, Shared,
    parent::{Feed, Offer, Parent},
};
use crate::{
    base::{
        set::SlotSet,
        time::{Duration, Time},
    },
    context::links::LinkId,
    message::{Notice, ShardOffer},
    network::view::SegmentNumber,
    stream::Reception,
};
use std::collections::BTreeMap;

/// From how many peers it wants offers.
const PARENTS: usize = 20;

/// A shard that has not come this long after its segment began is missing.
const DEADLINE: Duration = Duration::from_millis(1_000);
/// A parent that has no slot is kept for this long.
const UNUSED: Duration = Duration::from_secs(8);
/// With this delay a slot is so late that a repair would hardly be in time.
const LATE: i32 = 600;
/// A parent fails that sends nothing of this many of eight segments.
const MISSES: u32 = 2;
/// A feed is known after this many segments.
const KNOWN: u8 = 2;

#[derive(Default)]
pub(in crate::stream) struct Receiver {
    parents: BTreeMap<LinkId, Parent>,
    /// [`PARENTS`], or fewer if it has fewer partners and these suffice.
    pub(super) wanted_parents: usize,
    /// Since when it has found too few slots.
    short_since: Option<Time>,
    /// The first segment by which parents have not been judged.
    unjudged: SegmentNumber,
    has_large_reserve: bool,
    replace_at: Time,
    improve_at: Time,
    join_at: Time,
    admission: waiting::Admission,
}

impl Receiver {
    pub(super) fn links(&self) -> impl Iterator<Item = LinkId> {
        self.parents.keys().copied()
    }

    pub fn has_parent(&self, link: LinkId) -> bool {
        self.parents.contains_key(&link)
    }

    pub(super) fn remove(&mut self, link: LinkId) {
        self.parents.remove(&link);
    }

    pub(super) fn offers(&self, now: Time) -> impl Iterator<Item = (LinkId, &Offer)> {
        self.parents
            .iter()
            .filter_map(move |(link, it)| Some((*link, it.offer(now)?)))
    }

    /// The parents that have granted slots.
    pub fn grants(&self) -> impl Iterator<Item = (LinkId, SlotSet)> {
        self.parents
            .iter()
            .map(|(link, it)| (*link, it.granted))
            .filter(|it| !it.1.is_empty())
    }

    pub(super) fn granted(&self) -> SlotSet {
        self.grants()
            .fold(SlotSet::EMPTY, |all, it| all.union(it.1))
    }

    fn slots(&self) -> SlotSet {
        self.parents
            .values()
            .fold(SlotSet::EMPTY, |all, it| all.union(it.slots()))
    }

    /// Whether it has lacked slots for a while.
    pub(super) fn is_short(&self, now: Time) -> bool {
        self.short_since
            .is_some_and(|since| since + DEADLINE <= now)
    }

    pub(super) fn is_served_by(&self, link: LinkId) -> bool {
        let delivers = |feed: &Feed| feed.samples > 0 && feed.delay < LATE;
        self.parents
            .get(&link)
            .is_some_and(|it| it.feeds.values().any(delivers))
    }

    pub(super) fn describe(&self, now: Time, reception: &mut Reception) {
        reception.subscribed_shards = self.slots().len();
        reception.providers = self.grants().count();
        reception.offers = self.offers(now).count();
    }

    /// A parent tells what it has, and what it grants. Returns whether this peer lacks slots.
    pub fn on_offer(&mut self, shared: &Shared, link: LinkId, offer: &ShardOffer) -> bool {
        self.parents.get_mut(&link).is_some_and(|parent| {
            parent.on_offer(shared, offer);
            self.short_since.is_some() || shared.now() < parent.full_until
        })
    }

    pub(super) fn review(&mut self, shared: &mut Shared, root: &Root) {
        self.parents.retain(|link, _| shared.is_usable(*link));
        if shared.is_source() {
            return;
        }
        if shared.receives {
            self.choose_feeds(shared, root);
        } else {
            self.parents
                .values_mut()
                .for_each(|it| it.keep(SlotSet::EMPTY));
            (self.short_since, self.admission) = Default::default();
        }
        for (&link, parent) in &mut self.parents {
            parent.tell(shared, link);
        }
        self.choose_parents(shared, root);
        self.ask_for_digests(shared);
    }

    fn choose_feeds(&mut self, shared: &mut Shared, root: &Root) {
        self.measure(shared);
        self.drop_silent(shared);
        let wanted = (shared.k + self.reserve(shared)).min(shared.n);
        let wanted = self
            .admit(shared, wanted, root.slots.len())
            .saturating_sub(root.slots.len());
        let open = SlotSet::below(shared.n).without(root.slots);
        self.trim(shared, open, wanted);
        self.fill(shared, open, wanted);
        self.improve(shared, open, wanted);
    }

    /// Whether it reaches few peers, as behind symmetric NAT.
    fn has_few_offers(&self, now: Time) -> bool {
        self.offers(now).count() < PARENTS / 2
    }

    /// All feeds with their parents and slots, the earliest first. The source's upload is left to those who have no choice.
    fn feeds(&self, shared: &Shared) -> Vec<(Feed, LinkId, u8)> {
        let all = self.parents.iter().flat_map(|(&link, parent)| {
            let more = if shared.leads_to_source(link) {
                2 * LATE
            } else {
                handicap(shared, link)
            };
            parent.feeds.iter().map(move |(&slot, it)| {
                (
                    Feed {
                        delay: it.delay + more,
                        ..*it
                    },
                    link,
                    slot,
                )
            })
        });
        let mut all: Vec<_> = all.collect();
        all.sort_unstable_by_key(|&(feed, link, slot)| (feed.delay, link, slot));
        all
    }

    /// How many slots it wants beyond `k`: fewer while there is time for repairs, and most while several parents fail at once.
    fn reserve(&mut self, shared: &Shared) -> u8 {
        let feeds = self.feeds(shared);
        let median = feeds.get(feeds.len() / 2);
        let median = median.map_or(LATE, |it| it.0.delay - handicap(shared, it.1));
        self.has_large_reserve = median > LATE / if self.has_large_reserve { 6 } else { 4 };
        let now = shared.now();
        let failed = self
            .parents
            .keys()
            .filter(|it| now < shared.links[**it].avoid_until && shared.gives(**it))
            .count();
        match shared.is_downlink_short {
            true => 0,
            false if failed >= 2 && self.spare(now) > 2 * usize::from(shared.k) => shared.share(),
            false => shared
                .k
                .div_ceil(if self.has_large_reserve { 8 } else { 16 }),
        }
    }

    /// Notes when the shards of recent segments came.
    fn measure(&mut self, shared: &Shared) {
        for (_, segment) in shared
            .window
            .range(self.unjudged..)
            .filter(|(_, it)| it.digest.is_some())
        {
            let came = |link, shard| {
                segment
                    .arrivals
                    .came
                    .iter()
                    .find(|it| (it.0, it.1) == (link, shard))
                    .map(|it| it.2)
            };
            let expected = || {
                segment
                    .arrivals
                    .expected
                    .iter()
                    .flat_map(|&(link, shards)| shards.iter().map(move |it| (link, it)))
            };
            if shared.now() < segment.first_seen + DEADLINE
                && expected().any(|(link, shard)| came(link, shard).is_none())
            {
                break;
            }
            self.unjudged = segment.number + 1;
            if segment.backlog || shared.is_downlink_short {
                continue;
            }
            for (link, shard) in expected() {
                // A parent that lacks one slot for a moment still sends the others.
                let is_missing = segment.arrivals.came.len() * 2 > shared.k.into()
                    && segment.arrivals.came.iter().all(|it| it.0 != link);
                let feed = self
                    .parents
                    .get_mut(&link)
                    .and_then(|it| it.feeds.get_mut(&segment.rotation.slot(shard)));
                let delay =
                    came(link, shard).map_or(DEADLINE * 3 / 2, |at| at.since(segment.first_seen));
                if let Some(feed) = feed {
                    feed.sample(delay.as_millis() as i32);
                    feed.missed = feed.missed << 1 | u8::from(is_missing);
                }
            }
        }
    }

    /// Gives up parents that send nothing, and feeds that are always too late.
    fn drop_silent(&mut self, shared: &mut Shared) {
        let (now, interval) = (shared.now(), shared.rate.interval());
        let is_cut_off = shared.rate.last().is_none_or(|at| at + DEADLINE <= now)
            && self.offers(now).any(|it| it.1.is_ahead);
        let has_few_offers = self.has_few_offers(now);
        for (&link, parent) in &mut self.parents {
            let Some(since) = parent.feeds.values().map(|it| it.since).min() else {
                continue;
            };
            parent.used = now;
            let state = &mut shared.links[link];
            let heard = state
                .delivered
                .unwrap_or_default()
                .max(since + DEADLINE / 4);
            // It is silent only once others have brought a segment: the source may have paused.
            let next = shared
                .window
                .values()
                .find(|it| it.first_seen > heard && !it.have.is_empty());
            let due = match next.map(|it| it.first_seen) {
                _ if shared.is_downlink_short => heard + UNUSED,
                Some(at) if at <= heard + interval => heard + interval + DEADLINE / 2,
                Some(at) => at + DEADLINE,
                None if is_cut_off => heard + DEADLINE,
                None => Time::NEVER,
            };
            if due <= now
                || parent
                    .feeds
                    .values()
                    .any(|it| it.missed.count_ones() >= MISSES)
            {
                parent.keep(SlotSet::EMPTY);
                let weight = match state.gives(now) {
                    true if has_few_offers || is_cut_off => 1,
                    true => 2,
                    false => 3,
                };
                (0..weight).for_each(|_| state.fail(now));
            }
            let is_of_use =
                |feed: &Feed| feed.samples < 2 * KNOWN || feed.delay < DEADLINE.as_millis() as i32;
            parent.keep(
                parent
                    .feeds
                    .iter()
                    .filter(|it| is_of_use(it.1))
                    .map(|it| *it.0)
                    .collect(),
            );
        }
    }

    /// A newcomer needs recent digests to find a keyframe.
    fn ask_for_digests(&mut self, shared: &mut Shared) {
        let giver = self.grants().find(|it| shared.gives(it.0));
        if let Some((link, _)) =
            giver.filter(|_| shared.lacks_keyframe && self.join_at <= shared.now())
        {
            shared.context.notify(
                link,
                Notice::Join {
                    stream: shared.stream,
                },
            );
            self.join_at = shared.now() + DEADLINE;
        }
    }
}
