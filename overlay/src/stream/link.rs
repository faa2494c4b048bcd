//! The state of each link in one stream.

use super::{Stream, StreamState};
use crate::{
    base::{
        set::{ShardSet, SlotSet},
        time::{Duration, Time},
    },
    context::{PeerContext, links::LinkId},
    network::{draw::Partnership, view::SegmentNumber},
};

/// Shards of slots that were given up are accepted for at least this long.
const IN_FLIGHT: Duration = Duration::from_secs(1);
/// A link gives that has sent a shard within this time.
const GIVES: Duration = Duration::from_secs(30);
/// A link may ask for recent digests this often.
pub const JOIN_EVERY: Duration = Duration::from_secs(1);
/// A delivery counts in a relay's favour for this long.
pub const MEMORY: Duration = Duration::from_secs(90);

/// What a link has earned is a moving average over about this many segments.
const EARNED_OVER: u16 = 16;

/// The state of a link in one stream.
#[derive(Clone, Copy, Default)]
pub(super) struct LinkState {
    /// The shards that it requested of a segment that was not here yet.
    pub early: Option<(SegmentNumber, ShardSet)>,
    /// When it last sent a shard from a neighbouring cluster.
    pub gave: Option<Time>,
    /// How much of its loan of requests it has used.
    pub borrowed: u8,
    /// How many requests it has left unanswered since its last answer.
    pub unanswered: u8,
    /// When it may ask for recent digests again.
    pub join_after: Time,
    /// The last pause that it asked for.
    pub pause: Option<Pause>,
    /// One bit for each segment, the last one first: whether it went without it as a member.
    pub paused: u16,
    /// When it last sent any shard, and how often it was probed since.
    pub delivered: Option<Time>,
    pub probes: u8,
    pub has_failed_probes: bool,
    /// When its next probe is answered.
    pub probe_after: Time,
    /// When it was last asked for offers.
    pub tried: Option<Time>,
    /// The slots that this peer subscribed to there lately, and when it last did.
    pub subscribed: (SlotSet, Time),
    /// How often it failed as a provider, and until when it is avoided for that.
    pub failures: u8,
    pub avoid_until: Time,
    /// Its shards that came first and before their segment was decoded, each of which counts [`EARNED_OVER`] and fades.
    useful: u16,
    /// Until when it counts as another root of the stream, or as the source of this root.
    pub root_until: Time,
}

impl LinkState {
    /// Why it is a partner in this stream, given what the draw says.
    pub fn partnership(&self, drawn: Option<Partnership>, now: Time) -> Option<Partnership> {
        let root = (now < self.root_until).then_some(Partnership::Root);
        drawn.into_iter().chain(root).min()
    }

    /// It has sent a shard that was lacking.
    pub fn earn(&mut self) {
        self.useful = self.useful.saturating_add(EARNED_OVER);
    }

    /// A new segment begins.
    pub fn fade(&mut self) {
        self.useful -= self.useful.div_ceil(EARNED_OVER);
    }

    /// How many lacking shards of each segment it has sent lately.
    pub fn earned(&self) -> u8 {
        (self.useful / EARNED_OVER).div_ceil(EARNED_OVER) as u8
    }

    /// Accepts the shards of these slots, beside those that may still be on their way.
    pub fn subscribe(&mut self, now: Time, slots: SlotSet) {
        if self.subscribed.1 + IN_FLIGHT <= now {
            self.subscribed.0 = SlotSet::EMPTY;
        }
        self.subscribed = (self.subscribed.0.union(slots), now);
    }

    /// It has failed as a provider, and is avoided for twice as long as the last time, unless that was long ago.
    pub fn fail(&mut self, now: Time) {
        self.failures = self.recent_failures(now);
        self.avoid_until = now + Duration::from_secs(1 << self.failures.min(5));
        self.failures = self.failures.saturating_add(1);
    }

    /// Its failures as a provider no longer count.
    pub fn forget_failures(&mut self) {
        (self.failures, self.avoid_until) = (0, Time::ZERO);
    }

    pub fn recent_failures(&self, now: Time) -> u8 {
        if now < self.avoid_until + GIVES {
            self.failures
        } else {
            0
        }
    }

    /// Whether it has failed its probes, or again and again as a provider.
    pub fn is_suspect(&self, now: Time) -> bool {
        self.has_failed_probes || self.failures > 4 && now < self.avoid_until
    }

    /// Whether it has sent any shard lately.
    pub fn gives(&self, now: Time) -> bool {
        self.delivered.is_some_and(|at| now < at + GIVES)
    }

    /// Whether it sent a shard from a neighbouring cluster within memory.
    pub fn gave_lately(&self, now: Time) -> bool {
        self.gave.is_some_and(|at| now < at + MEMORY)
    }
}

/// The segments from `from` up to the first keyframe from `resume` on, and for a window's length at most.
#[derive(Clone, Copy)]
pub(super) struct Pause {
    pub from: SegmentNumber,
    pub resume: SegmentNumber,
}

/// A request for a shard or for the list of leaves.
#[derive(Clone, Copy)]
pub(crate) struct Ask {
    pub of: LinkId,
    pub at: Time,
    pub overdue: Time,
}

/// A value for each link, which is the default until it is changed.
#[derive(Default)]
pub(super) struct PerLink<T>(Vec<T>);

impl<T: Clone + Default> PerLink<T> {
    pub fn get(&self, link: LinkId) -> Option<&T> {
        self.0.get(link)
    }

    pub fn at(&mut self, link: LinkId) -> &mut T {
        if self.0.len() <= link {
            self.0.resize(link + 1, T::default());
        }
        &mut self.0[link]
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.iter_mut()
    }
}

impl StreamState {
    pub(super) fn link(&mut self, link: LinkId) -> &mut LinkState {
        if self.links.len() <= link {
            self.links.resize(link + 1, LinkState::default());
        }
        &mut self.links[link]
    }

    /// Whether a link sent something false of this stream.
    pub fn distrusts(&self, link: LinkId) -> bool {
        self.distrusted.contains(link)
    }

    /// Whether a request to a link makes sense.
    pub(super) fn may_ask(&self, context: &PeerContext, link: LinkId) -> bool {
        context.links.carries_shards(link) && !self.distrusts(link)
    }

    /// Whether a link has sent a shard lately.
    pub fn gives(&self, link: LinkId, now: Time) -> bool {
        self.links.get(link).is_some_and(|state| state.gives(now))
    }

    pub fn unanswered(&self, link: LinkId) -> u8 {
        self.links.get(link).map_or(0, |state| state.unanswered)
    }

    pub fn avoids(&self, link: LinkId, now: Time) -> bool {
        self.links
            .get(link)
            .is_some_and(|state| now < state.avoid_until)
    }
}

impl Stream {
    /// This link's number belongs to another peer now.
    pub fn forget_link(&mut self, link: LinkId) {
        self.forest.iter_mut().for_each(|it| it.remove(link));
        *self.state.link(link) = LinkState::default();
        self.state.distrusted.remove(link);
        self.push.forget_link(link);
        for (_, segment) in self.state.window.range_mut(..SegmentNumber::MAX) {
            segment.forget_link(link);
        }
    }

    pub fn link_changed(&mut self, context: &mut PeerContext, link: LinkId, connected: bool) {
        if std::mem::take(self.push.members.wants.at(link)) != [None; 2] {
            self.push.members.count_refusals(&mut self.state, context);
        }
        self.end_subscriptions(context, link);
        // A member of the roster has a cluster to catch up from.
        if context.is_listed(link) && !context.shares_slots(link) {
            let allowance = self.push.allowance(link);
            *allowance = (*allowance).min(1);
        }
        self.state.link(link).unanswered = 0;
        self.push.columns.forget_link(link);
        let table = context.newest_table();
        if !table.cluster_members.contains(&link) {
            return;
        }
        if connected && !self.state.distrusts(link) {
            self.push.members.relay_health.forget(table.slots_of(link));
            if let Some(told) = self.push.members.told {
                context.notify(link, self.state.wants_notice(context, told.wants));
            }
            self.join(context, link);
        }
        self.push.members.tell_wants(&mut self.state, context);
    }

    /// Stops all dealings with a link in this stream, because it sent something that contradicts the source's
    /// signature. Honest peers check everything before they pass it on, and links are authenticated, so this never hits
    /// one of them.
    pub fn distrust(&mut self, context: &mut PeerContext, link: LinkId) {
        if !self.state.distrusted.insert(link) {
            return;
        }
        self.push
            .members
            .relay_health
            .distrust(context.newest_table().slots_of(link));
        self.push.members.count_refusals(&mut self.state, context);
        self.end_subscriptions(context, link);
        let mut waiting = Vec::new();
        for (&number, segment) in self.state.window.range_mut(..SegmentNumber::MAX) {
            if segment.disown(link) && segment.chase_at.is_some() {
                // A round spoiled by a Byzantine peer does not count; each such peer can spoil only one.
                segment.rounds = segment.rounds.saturating_sub(1);
                waiting.push(number);
            }
        }
        for number in waiting {
            self.state.chase_at(number, context.now);
        }
        self.push.members.tell_wants(&mut self.state, context);
    }
}
