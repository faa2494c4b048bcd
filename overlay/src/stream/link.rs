//! The state of each link in one stream.

use super::{Stream, StreamState};
use crate::{
    base::{
        set::SlotSet,
        time::{Duration, Time},
    },
    context::{PeerContext, links::LinkId},
    network::{draw::Partnership, view::SegmentNumber},
};

/// A subscription ends unless it is renewed within this time.
pub(super) const LEASE: Duration = Duration::from_secs(10);
/// Shards of slots that were given up are accepted for at least this long.
const IN_FLIGHT: Duration = Duration::from_secs(1);
/// A link gives that has sent a shard within this time.
const GIVES: Duration = Duration::from_secs(30);
/// A link may ask for recent digests this often.
pub const JOIN_EVERY: Duration = Duration::from_secs(1);
/// A child withholds once it has failed all its probes for this long, which outlasts a short outage of its line. Its last failure
/// counts for the second time, since a child that no longer subscribes has no way to answer.
const WITHHOLDS_AFTER: Duration = Duration::from_secs(20);
const WITHHOLDS_FOR: Duration = Duration::from_secs(90);

/// What a link has earned is a moving average over about this many segments.
const EARNED_OVER: u16 = 16;

/// The state of a link in one stream.
#[derive(Clone, Copy, Default)]
pub(super) struct LinkState {
    /// How many requests it has left unanswered since its last answer.
    pub unanswered: u8,
    /// When it may ask for recent digests again.
    pub join_after: Time,
    /// The last pause that it asked for.
    pub pause: Option<Pause>,
    /// When it last sent any shard.
    pub delivered: Option<Time>,
    /// When it first and last failed its probes since then.
    pub failed_probes: Option<(Time, Time)>,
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
    /// Whether it is that by the source's newest list, and whether outside the draw.
    pub is_listed: bool,
    pub is_substitute: bool,
}

impl LinkState {
    /// Why it is a partner in this stream, given what the draw says.
    pub fn partnership(&self, drawn: Option<Partnership>, now: Time) -> Option<Partnership> {
        let root = (now < self.root_until).then_some(match self.is_substitute {
            true => Partnership::Substitute,
            false => Partnership::Root,
        });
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

    pub fn has_failed_probes(&self) -> bool {
        self.failed_probes.is_some()
    }

    /// It has left its probes unanswered.
    pub fn fail_probes(&mut self, now: Time) {
        let before = self.failed_probes.filter(|it| now < it.1 + WITHHOLDS_FOR);
        self.failed_probes = Some((before.map_or(now, |it| it.0), now));
    }

    /// Whether it has gone on taking shards for long, and has returned none.
    pub fn withholds(&self, now: Time) -> bool {
        let holds = |(first, last)| first + WITHHOLDS_AFTER <= last && now < last + WITHHOLDS_FOR;
        self.failed_probes.is_some_and(holds)
    }

    /// Whether it has lately failed as a child, or as a parent that sends nothing.
    fn is_silent(&self, now: Time) -> bool {
        self.failed_probes.is_some_and(|it| now < it.1 + GIVES)
            || now < self.avoid_until && !self.gives(now)
    }

    /// Whether it has failed its probes, or again and again as a provider.
    pub fn is_suspect(&self, now: Time) -> bool {
        self.has_failed_probes() || self.failures > 4 && now < self.avoid_until
    }

    /// Whether it has sent any shard lately.
    pub fn gives(&self, now: Time) -> bool {
        self.delivered.is_some_and(|at| now < at + GIVES)
    }
}

/// The segments from `from` up to the first keyframe from `resume` on, and for a window's length at most.
#[derive(Clone, Copy)]
pub(super) struct Pause {
    pub from: SegmentNumber,
    pub resume: SegmentNumber,
}

/// A request for a shard.
#[derive(Clone, Copy)]
pub(crate) struct Ask {
    pub of: LinkId,
    pub at: Time,
    pub overdue: Time,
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

    /// Whether a shard of this slot may come over a link by subscription.
    pub fn is_subscribed(&self, link: LinkId, slot: u8, now: Time) -> bool {
        self.links.get(link).is_some_and(|state| {
            let (slots, at) = state.subscribed;
            slots.contains(slot) && now < at + LEASE
        })
    }

    /// The slots of the own cluster whose holders have sent something false, or have failed as parents or children and send nothing.
    pub fn silent_slots(&self, context: &PeerContext) -> Vec<u8> {
        let (own, now) = (&context.view.newest().own, context.now);
        let is_silent =
            |link| self.distrusts(link) || self.links.get(link).is_some_and(|it| it.is_silent(now));
        let holder = |slot| context.links.find(own.holder(slot));
        (0..self.n)
            .filter(|it| holder(*it).is_some_and(is_silent))
            .collect()
    }
}

impl Stream {
    /// This link's number belongs to another peer now.
    pub fn forget_link(&mut self, link: LinkId) {
        self.forest.remove(link);
        *self.state.link(link) = LinkState::default();
        self.state.distrusted.remove(link);
        for (_, segment) in self.state.window.range_mut(..SegmentNumber::MAX) {
            segment.forget_link(link);
        }
    }

    /// A link has come up or is gone, which ends its subscriptions.
    pub fn link_changed(&mut self, context: &PeerContext, link: LinkId) {
        self.forest.remove(link);
        self.forest.roots.link_changed(context.links.peer(link));
        self.state.link(link).unanswered = 0;
        if context.is_admitted(link) {
            self.review_soon(context);
        }
    }

    /// Stops all dealings with a link in this stream, because it sent something that contradicts the source's
    /// signature. Honest peers check everything before they pass it on, and links are authenticated, so this never hits
    /// one of them.
    pub fn distrust(&mut self, context: &mut PeerContext, link: LinkId) {
        if !self.state.distrusted.insert(link) {
            return;
        }
        self.forest.remove(link);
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
    }
}
