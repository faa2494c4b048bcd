//! The other members: their last status, and how much work they may cause.
//!
//! **Distrust of invalid senders**: honest members check all they pass on, so a message that fails its check convicts its
//! sender. A Byzantine member costs the others the checks of one message and of a few votes, however long it stays.

use crate::{
    allowance::Caused,
    epoch::{Height, View},
    member::{Member, MemberSet},
    message::Status,
    time::Time,
};
use std::time::Duration;

/// How many answers in catch-up a member may cause at once.
const MAX_TOKENS: u32 = 32;
/// The number of failed checks after which a member is ignored.
pub const MAX_LIES: u32 = 8;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Peer {
    status: Status,
    heard: Option<Time>,
    answered: Option<Time>,
    /// The view of the newest commit that it was shown, and when.
    shown: Option<(View, Time)>,
    /// The work that it caused: answers in catch-up and their bytes, answers to proposals, forwarded commands.
    helped: Caused,
    fetched: Caused,
    assured: Caused,
    brought: Caused,
    checking: usize,
    /// How many of its messages failed their check.
    lies: u32,
}

/// The state kept about each member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Peers {
    peers: Vec<Peer>,
}

impl Peers {
    pub fn new(size: usize) -> Peers {
        Peers {
            peers: vec![Peer::default(); size],
        }
    }

    /// Carries over the work charged to a member in the previous epoch, where its index was `was`.
    pub fn go_on(&mut self, member: Member, before: &Peers, was: Member) {
        let before = &before.peers[usize::from(was)];
        let peer = self.get(member);
        (peer.brought, peer.fetched) = (before.brought, before.fetched);
        peer.lies = before.lies;
    }

    fn get(&mut self, member: Member) -> &mut Peer {
        &mut self.peers[usize::from(member)]
    }

    pub fn heard(&mut self, member: Member, now: Time) {
        self.get(member).heard = Some(now);
    }

    pub fn last_heard(&self, member: Member) -> Option<Time> {
        self.peers.get(usize::from(member))?.heard
    }

    /// Members that sent anything yet.
    pub fn here(&self) -> MemberSet {
        (0..)
            .zip(&self.peers)
            .filter(|(_, peer)| peer.heard.is_some())
            .map(|(at, _)| at)
            .collect()
    }

    pub fn set_status(&mut self, member: Member, status: Status) {
        self.get(member).status = status;
    }

    /// Members that say they executed more than `height`.
    pub fn above(&self, height: Height) -> MemberSet {
        (0..)
            .zip(&self.peers)
            .filter(|(_, peer)| peer.status.height > height)
            .map(|(at, _)| at)
            .collect()
    }

    /// Whether to answer a member's status now: once in every `interval`.
    pub fn may_answer(&mut self, member: Member, now: Time, interval: Duration) -> bool {
        let peer = self.get(member);
        let due = peer.answered.is_none_or(|last| now.since(last) >= interval);
        if due {
            peer.answered = Some(now);
        }
        due
    }

    /// Whether to send a member the commit of `view`. The same commit is sent at most once per `interval`.
    pub fn may_show(&mut self, member: Member, view: View, now: Time, interval: Duration) -> bool {
        let peer = self.get(member);
        let due = (peer.shown).is_none_or(|(last, at)| view > last || now.since(at) >= interval);
        if due {
            peer.shown = Some((view, now));
        }
        due
    }

    /// Takes a token for one response to a member, if it has one. It regains a token every `interval`.
    pub fn take_token(&mut self, member: Member, now: Time, interval: Duration) -> bool {
        let helped = &mut self.get(member).helped;
        helped.take(interval, interval * MAX_TOKENS, now)
    }

    /// Whether a lagging member is still within its catch-up budget of `most`.
    pub fn may_fetch(&self, member: Member, most: Duration, now: Time) -> bool {
        let fetched = &self.peers[usize::from(member)].fetched;
        fetched.has_room(Duration::ZERO, most, now)
    }

    /// Counts what a member that is behind was sent.
    pub fn fetch(&mut self, member: Member, time: Duration, now: Time) {
        self.get(member).fetched.add(time, now);
    }

    /// Whether to confirm a member's proposal: `most` times within `bound`.
    pub fn may_assure(&mut self, member: Member, now: Time, most: usize, bound: Duration) -> bool {
        let assured = &mut self.get(member).assured;
        assured.take(bound / most as u32, bound, now)
    }

    /// Whether commands that cost `time` fit into a member's intake budget of `most`.
    pub fn may_bring(&self, member: Member, time: Duration, most: Duration, now: Time) -> bool {
        let brought = &self.peers[usize::from(member)].brought;
        brought.has_room(time, most, now)
    }

    /// Counts commands that a member sent.
    pub fn bring(&mut self, member: Member, time: Duration, now: Time) {
        self.get(member).brought.add(time, now);
    }

    /// Begins a check of a member's message, unless `most` are running or one has ever failed. Returns whether it began.
    pub fn begin_check(&mut self, member: Member, most: usize) -> bool {
        let peer = self.get(member);
        let may = peer.checking < most && peer.lies == 0;
        peer.checking += usize::from(may);
        may
    }

    /// A check of a member's message is done.
    pub fn end_check(&mut self, member: Member) {
        let peer = self.get(member);
        peer.checking = peer.checking.saturating_sub(1);
    }

    /// A message of a member failed its check.
    pub fn catch_lying(&mut self, member: Member) {
        let peer = self.get(member);
        peer.lies = peer.lies.saturating_add(1);
    }

    /// Whether to listen to a member.
    pub fn is_credible(&self, member: Member) -> bool {
        self.peers[usize::from(member)].lies < MAX_LIES
    }
}
