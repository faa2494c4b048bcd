//! Timers: **block pacing**, **view timeout**, **leader suspicion**, **timeout backoff**, **long outage**, **status and
//! retransmission**, **status reply**.
//!
//! A leader that is down costs one time-out, and one delay on each of its later turns. Nullifications cannot be
//! forgotten before the next commit, since blocks stand on them; so a **long outage** must open few views: less than
//! 1,200 in a week.

use super::{OPEN_VIEWS, Replica, VIEWS_AHEAD};
use crate::{
    application::Application,
    certificate::Certificate,
    epoch::View,
    io::Output,
    member::{Member, MemberSet},
    message::{MAX_CERTIFICATES, Message, Status},
    mutant::Mutant,
    time::Time,
    vote::SignedVote,
};
use std::time::Duration;

/// Once more than `f` members have given up a view, only one in this many retransmissions carries commands.
pub(super) const COMMANDS_EVERY: u32 = 8;

/// Timers, and what they depend on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Timing {
    entered: Time,
    /// When to give up the view.
    pub deadline: Option<Time>,
    /// When to repeat votes and commands.
    pub repeat: Option<Time>,
    /// The retransmissions in this view since the last one with commands.
    pub repeats: u32,
    /// When to send the next status.
    beat: Time,
    /// When a leader proposes an empty block, to get earlier ones committed.
    pub late: Option<Time>,
    /// The wake-up that the driver was asked for.
    alarm: Time,
    /// How many times the time-out is doubled.
    level: u32,
    /// When a block was certified or committed last.
    decided: Option<Time>,
    /// When the first waiting command came, and when the last.
    pub waits: Time,
    pub heard: Time,
    /// Views that ran out since the last commit.
    ran_out: usize,
    /// Leaders whose last proposal did not come in time.
    pub suspected: MemberSet,
    /// Whether there may be a new reason to propose.
    pub fresh: bool,
    /// Whether to say at the next beat that this member is stuck, since it starts late.
    pub greets: bool,
}

impl Timing {
    pub fn new(now: Time) -> Timing {
        Timing {
            entered: now,
            beat: now,
            alarm: Time::NEVER,
            fresh: true,
            ..Timing::default()
        }
    }

    pub fn entered(&mut self, now: Time) {
        self.entered = now;
        self.deadline = None;
        self.repeat = None;
        self.repeats = 0;
        self.late = None;
        self.fresh = true;
    }

    pub fn is_late(&self, now: Time) -> bool {
        self.late.is_some_and(|late| now >= late)
    }

    /// Whether time-outs are longer than usual.
    pub fn is_backed_off(&self) -> bool {
        self.level > 0
    }

    pub fn trust(&mut self, leader: Member) {
        self.suspected.remove(leader);
    }

    pub fn suspect(&mut self, leader: Member) {
        self.suspected.insert(leader);
    }

    /// A block is certified: the next one can wait.
    pub fn certified(&mut self, now: Time) {
        self.decided = Some(now);
    }

    pub fn committed(&mut self, now: Time) {
        self.decided = Some(now);
        // Later blocks have their time from now on.
        (self.deadline, self.late, self.repeat) = (None, None, None);
        self.level = self.level.saturating_sub(1);
        self.ran_out = 0;
    }
}

impl<A: Application> Replica<A> {
    fn timeout(&self) -> Duration {
        let level = if self.epoch.mutants.has(Mutant::FixedTimeout) {
            0
        } else {
            self.timing.level.min(20)
        };
        let beyond = self.open_views().saturating_sub(OPEN_VIEWS) / VIEWS_AHEAD;
        let longest = self.settings.timeout_max * (1 << beyond.min(16));
        (self.delay() * 3 * (1 << level)).min(longest.max(self.delay() * 3))
    }

    /// When leaders may propose commands: sooner if more members sent some than may be faulty.
    pub(super) fn proposal_due(&self) -> Time {
        let block_interval = self.settings.block_interval;
        let usual = self.proposal_due_at_most();
        if self.pool.speakers() <= self.epoch.faults() {
            return usual;
        }
        let decided = self.timing.decided;
        let decided = decided.map_or(Time::ZERO, |decided| decided + block_interval / 4);
        decided
            .max(self.timing.heard + block_interval / 8)
            .min(usual)
    }

    /// The same, if other members sent none.
    fn proposal_due_at_most(&self) -> Time {
        let block_interval = self.settings.block_interval;
        let decided = self.timing.decided;
        let decided = decided.map_or(Time::ZERO, |decided| decided + block_interval);
        decided.max(self.timing.waits + block_interval / 4)
    }

    /// How many views have passed since the last commit.
    fn open_views(&self) -> View {
        self.view.saturating_sub(self.floor())
    }

    /// Whether there is anything to decide, as far as this member knows.
    fn is_busy(&mut self) -> bool {
        !self.pool.is_empty() || self.target.is_some() || self.is_unsettled()
    }

    /// Does what is due by the timers.
    pub(super) fn keep_time(&mut self) {
        let busy = self.is_busy();
        let timeout = self.timeout();
        if !busy {
            self.timing.deadline = None;
            self.timing.late = None;
        } else if self.timing.deadline.is_none() {
            let from = self.now.max(self.ripe()).max(self.proposal_due_at_most());
            self.timing.deadline = Some(from + timeout);
            self.timing.late = Some(from + timeout / 3);
        }
        if busy || self.seals.are_wanted() {
            // The delays let a member hear that all have given up the view at its time-out.
            let from = self.now.max(self.proposal_due_at_most()) + self.delay() * 2;
            self.timing.repeat.get_or_insert(from + timeout);
        } else {
            self.timing.repeat = None;
        }
        self.watch_view(busy);
        if self.now >= self.timing.beat {
            self.timing.beat = self.now + self.settings.beat;
            let new = std::mem::take(&mut self.timing.greets);
            // While all is well, blocks get decided without help.
            let late = self.proposal_due_at_most() + self.settings.delay * 2;
            // In an epoch that is over, members that are behind ask by themselves.
            if self.ending().is_none() {
                self.send_status(self.epoch.all(), busy && self.now >= late || new);
            }
        }
        if self.timing.repeat.is_some_and(|repeat| self.now >= repeat) {
            self.timing.repeat = Some(self.now + timeout);
            if !self.epoch.mutants.has(Mutant::NeverRepeat) {
                self.repeat(busy);
            }
        }
    }

    /// Gives up the view if its time is over, its leader is suspected, or `f + 1` members gave it up.
    fn watch_view(&mut self, busy: bool) {
        let open = self.views.get(&self.view);
        if open.is_some_and(|open| open.given_up) {
            return;
        }
        let leader = self.epoch.leader(self.view);
        let proposed = open.is_some_and(|open| open.proposal.is_some());
        let enough = self.epoch.honest();
        let others = open.is_some_and(|open| open.gave_up().len() >= enough);
        let over = self
            .view_ends_at()
            .is_some_and(|deadline| self.now >= deadline);
        if (over || others) && !proposed && leader != self.me {
            // At least one of those others is honest, and waited long enough.
            self.timing.suspected.insert(leader);
        }
        if over {
            self.timing.ran_out += 1;
            if self.timing.ran_out > self.epoch.faults() {
                self.timing.ran_out = 0;
                self.timing.level = (self.timing.level + 1).min(20);
            }
        }
        let hopeless = busy
            && !proposed
            && self.open_views() <= OPEN_VIEWS
            && self.timing.suspected.contains(leader);
        if over || others || hopeless {
            self.give_up();
        }
    }

    /// Repeats messages that may have been lost.
    fn repeat(&mut self, busy: bool) {
        self.send_status(self.epoch.all(), busy);
        for signed in self.open_votes() {
            self.send_vote(signed);
        }
        if self.synchrony.is_some()
            && let Some(block) = (self.views.get(&self.view)).and_then(|open| open.own.voted_for())
            && let Some((proposal, _)) = self.proposal_of(block)
        {
            self.send_all(Message::Proposal(proposal));
        }
        // Commands give others a reason to leave the view. So do `f + 1` votes, which cost a slow uplink far less.
        let open = self.views.get(&self.view);
        let is_given_up = open.is_some_and(|open| open.gave_up().len() >= self.epoch.honest());
        self.timing.repeats += 1;
        if !is_given_up || self.timing.repeats >= COMMANDS_EVERY {
            self.timing.repeats = 0;
            self.repeat_commands();
        }
        self.request_seals();
    }

    /// This member's votes in its view, and in that of the last block that is not committed.
    fn open_votes(&self) -> Vec<SignedVote> {
        let last = (self.views.iter().rev()).find(|(_, open)| open.notarized_block().is_some());
        let views = last.map(|(view, _)| *view).into_iter().chain([self.view]);
        views
            .filter_map(|view| self.views.get(&view))
            .flat_map(|open| open.own.votes.iter().copied())
            .collect()
    }

    pub(super) fn send_status(&mut self, to: MemberSet, stuck: bool) {
        // Names the first view whose certificate is missing: without it this member can neither propose nor vote.
        let gap = if stuck { self.first_gap() } else { None };
        let view = gap.unwrap_or(self.view);
        let status = Status {
            view,
            height: self.log.height(),
            stuck,
        };
        self.send(to, Message::Status(status));
    }

    /// Helps a member that is behind, and asks for help if this one is.
    pub(super) fn on_status(&mut self, from: Member, status: Status) {
        self.peers.set_status(from, status);
        let height = self.log.height();
        if status.height > height {
            self.catch_up.heard_of(status.height, self.now);
        }
        let level = (status.height, status.view) == (height, self.view);
        if (level && !status.stuck)
            || !self
                .peers
                .may_answer(from, self.now, self.settings.delay / 2)
        {
            return;
        }
        if level {
            let votes = self.open_votes();
            for signed in votes {
                let message = self.vote_message(signed);
                self.send(MemberSet::one(from), message);
            }
        } else if status.height == height && status.view < self.view {
            // It is probably on its way to this view: its status and its certificates take their time.
            if !status.stuck && self.now < self.timing.entered + self.settings.delay * 2 {
                return;
            }
            if self.epoch.mutants.has(Mutant::NeverHelp) {
                return;
            }
            let certificates = self.certificates_from(status.view);
            self.send(MemberSet::one(from), Message::Certificates(certificates));
            self.help_in_time(from, status.view);
        } else {
            self.send_status(MemberSet::one(from), false);
        }
    }

    /// Certificates that lead on from this view, the latest last.
    fn certificates_from(&self, view: View) -> Vec<Certificate> {
        (self.views.range(view..))
            .flat_map(|(_, open)| {
                let all = open.certificates();
                // Under partial synchrony one for each view is enough.
                let enough = if self.synchrony.is_some() { 2 } else { 1 };
                all.into_iter().take(enough)
            })
            .take(MAX_CERTIFICATES)
            .collect()
    }

    /// Asks to be woken when the next timer is due.
    pub(super) fn set_alarm(&mut self) {
        let next = [
            self.view_ends_at().filter(|_| !self.has_given_up()),
            self.due_in_time(),
            self.timing
                .late
                .filter(|late| self.epoch.leader(self.view) == self.me && *late > self.now),
            self.timing.repeat,
            Some(self.proposal_due()).filter(|due| *due > self.now && self.timing.fresh),
            self.catch_up.due(&self.settings, self.epoch.size()),
            Some(self.timing.beat),
        ];
        let next = next.into_iter().flatten().min().unwrap_or(Time::NEVER);
        // A timer that is due already is looked at again soon. A wake-up that came does not count as asked for.
        let next = next.max(self.now + Duration::from_millis(1));
        if next != self.timing.alarm || self.timing.alarm <= self.now {
            self.timing.alarm = next;
            self.outputs.push_back(Output::WakeAt(next));
        }
    }

    /// When to give up the view: not before the clock of its block has had its time.
    fn view_ends_at(&self) -> Option<Time> {
        (self.timing.deadline)
            .map(|deadline| deadline.max(self.clock_holds_until().unwrap_or(deadline)))
    }

    fn has_given_up(&self) -> bool {
        self.views.get(&self.view).is_some_and(|open| open.given_up)
    }
}
