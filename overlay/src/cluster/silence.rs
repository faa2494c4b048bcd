//! When this member reports other members as silent.

use super::{Agreement, command::LogEntry, submitted::Submitted};
use crate::base::{
    identity::PeerId,
    time::{Duration, Time},
};

/// How long it waits before it reports again.
const AGAIN: Duration = Duration::from_secs(4);
/// A member that did nothing for this long was asleep, and cannot tell who is silent.
const ASLEEP: Duration = Duration::from_secs(3);

/// When this member last heard from each other member.
pub(super) struct Silence {
    /// How long a member may be silent; `None` if there is no limit.
    limit: Option<Duration>,
    /// The other members in ascending order, and when each was last heard. The times are stored separately, since every
    /// input scans them all.
    cluster_members: Vec<PeerId>,
    heard: Vec<Time>,
    /// When this member was last active.
    awake: Time,
    said: Submitted,
}

impl Silence {
    pub fn new(limit_ms: Option<u32>) -> Silence {
        Silence {
            limit: limit_ms.map(|ms| Duration::from_millis(ms.into())),
            cluster_members: Vec::new(),
            heard: Vec::new(),
            awake: Time::ZERO,
            said: Submitted::default(),
        }
    }

    /// A peer was heard.
    pub fn heard_from(&mut self, peer: PeerId, now: Time) {
        if let Ok(place) = self.cluster_members.binary_search(&peer) {
            self.heard[place] = now;
        }
    }

    /// An epoch of these members begins. The silence of new ones counts from now on.
    pub fn begin(&mut self, members: &[PeerId], me: PeerId, now: Time) {
        let mut cluster_members: Vec<PeerId> =
            members.iter().copied().filter(|peer| *peer != me).collect();
        cluster_members.sort_unstable();
        let since = |peer| {
            (self.cluster_members.binary_search(peer)).map_or(now, |place| self.heard[place])
        };
        self.heard = cluster_members.iter().map(since).collect();
        self.cluster_members = cluster_members;
    }

    /// Notes that this member is active. Returns whether it was asleep before.
    fn pass(&mut self, now: Time) -> bool {
        let asleep = self.awake + ASLEEP < now;
        if asleep {
            self.heard.fill(now);
        }
        self.awake = now;
        asleep
    }

    /// The members that will have been silent for too long at this time, and since when.
    fn silent(&self, at: Time) -> impl Iterator<Item = (&PeerId, Time)> {
        let heard = self.cluster_members.iter().zip(&self.heard);
        let heard = heard.filter_map(|(peer, heard)| Some((peer, *heard + self.limit?)));
        heard.filter(move |(_, since)| *since <= at)
    }
}

impl Agreement {
    /// When this member has to report that another one became silent, or is heard again.
    pub(super) fn silence_at(&self) -> Time {
        let Some(state) = self.state().filter(|_| self.is_member()) else {
            return Time::NEVER;
        };
        let stated: Vec<PeerId> = state.unheard_by(self.me).collect();
        let is_new = |peer: &PeerId| stated.binary_search(peer).is_err();
        let silent = self.silence.silent(Time::NEVER);
        let new = silent.filter(|(peer, _)| is_new(peer));
        let heard = stated.iter().any(|peer| !self.is_silent(*peer));
        let at = match heard {
            true => Some(Time::ZERO),
            false => new.map(|(_, since)| since).min(),
        };
        at.map_or(Time::NEVER, |at| {
            at.max(self.silence.said.again_at(self.log_height()))
        })
    }

    /// Whether another member is silent and this one has not reported that in the log.
    pub(super) fn has_news_of_silence(&self) -> bool {
        let Some(state) = self.state() else {
            return false;
        };
        let stated: Vec<PeerId> = state.unheard_by(self.me).collect();
        let mut silent = self.silence.silent(self.now);
        silent.any(|(peer, _)| !stated.contains(peer))
    }

    fn is_silent(&self, cluster_member: PeerId) -> bool {
        (self.silence.silent(self.now)).any(|(peer, _)| *peer == cluster_member)
    }

    /// Reports the set of silent members, if it has changed.
    pub(super) fn tell_silence(&mut self) {
        if self.silence.pass(self.now) {
            self.stall.wake_up();
        }
        if self.silence_at() > self.now {
            return;
        }
        self.silence.said = Submitted::new(self.log_height(), self.now + AGAIN);
        let silent = self.silence.silent(self.now).map(|(peer, _)| *peer);
        let command = self.say(LogEntry::Silent(silent.collect()));
        self.propose(self.now, &command);
    }
}
