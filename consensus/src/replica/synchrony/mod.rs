//! The second fault model: delays are bounded by Δ, and fewer than half of the members may be Byzantine.
//!
//! Nothing here concerns an epoch under partial synchrony, the default: its `Replica::synchrony` is `None`.
//!
//! Δ is the time after which every honest member that is up has *acted on* what an honest member sent, by any honest
//! member's clock. It covers the link, the queues, the check of signatures and the disk.
//!
//! Messages, votes and certificates are those of the default. The commit rule is like that of Sync HotStuff (Abraham,
//! Malkhi, Nayak, Ren, Yin, IEEE S&P 2020, eprint 2019/270): a block is safe if nobody objected for 2Δ after everybody
//! had it. That more than three quarters of the votes are as good as waiting is from Shrestha, Abraham, Ren, Nayak (CCS
//! 2020, eprint 2020/458). Two things differ. Views follow each other as in Simplex, so a failed leader costs one
//! certificate and no view change. And a block is committed by a certificate of `q = ⌊n/2⌋ + 1` members, so that
//! outsiders need to trust no clock.
//!
//! **Restart counts as fault**: a member that crashed may lack messages sent meanwhile, so others cannot rely on it
//! until it executes a block of a view that began after its restart. It still knows what it signed.
//!
//! # Why it is safe
//!
//! Let an honest member `h` finalize block `B` of view `v`.
//!
//! *No honest member settles or finalizes another block `C` of `v`.* If both blocks were preferred, some honest member
//! would have cast two first votes. So one of them, say `B`, was settled by a clock: an honest `s` had forwarded it 2Δ
//! before. Suppose an honest `x` voted for `C`. It has `B` after Δ. If it votes later, it knows two blocks of the view
//! and does not vote. If it voted earlier, then either `v` is open for it when `B` comes, and its proof of two blocks
//! reaches `s` in time; or it has executed `v`, and its answer, a commit certificate, reaches `s` in time. Both end the
//! clock of `s` before it settles `B`. So no honest member voted for `C`, and as `q > f` it has no certificate.
//!
//! *No honest member votes for a block that passes over `B`.* Let `v` become void for an honest `k` at time `t`. It
//! tells all. `h` hears of it by `t + Δ`, and finalized `B` before that, since nobody finalizes in a void view. It
//! answers with its certificate of `B`, or with a commit certificate if it has executed `v`. By `t + 2Δ`, before `k`
//! votes again, `k` knows that certificate and builds past neither. Later votes follow by induction over the views, as
//! in the default.
//!
//! Both steps rest on members that answer all who speak of a view, also one that they have left or executed. Sync
//! HotStuff's replicas do so by forwarding proposals and proofs for ever. Members here forget executed views, hence the
//! explicit answers of **void-view disclosure**.
//!
//! *Members that begin late are not faulty.* Let `x` begin at time `T`, having missed all messages before. Every honest
//! member that was there gets its greeting by `T + Δ`, and `x` has the answers by `T + 2Δ`: it votes in no view of
//! which anybody spoke before `T`. So if `s` forwarded `B` before `x` was there, `x` does not vote for `C`. If `v`
//! becomes void for `x`, it tells all, and `h` shows its certificate again, since `x` was not there the first time. If
//! `h` begins after `x` spoke of `v`, `h` learns that `v` is past and finalizes nothing there. Votes against blocks
//! play no part in the proof, so a member that still listens casts them.
//!
//! # Why it is live
//!
//! 2Δ after the last honest member began, all vote in every view after the last that any of them has spoken in; earlier
//! views end because those who missed them give them up. A Byzantine member that claims to have spoken can make others miss
//! one view, as a silent leader does.
//!
//! Every view ends. If it becomes void for one honest member, it does for all within Δ. If not, and a block is
//! certified, the clocks of all settle it, also for members that later views moved past it: otherwise they could build
//! neither on it nor past it. If nothing is certified, all time out and nullify or abandon.
//!
//! Honest members may differ in which certificates came late; but what one of them knows, all know 2Δ after the last
//! could vote again. A leader that waits for that proposes a block that all may vote for.
//!
//! With an honest leader and enough answers for a preference, a block is committed after three delays of the network;
//! with fewer, after 2Δ + Δ/4 and two delays. The next leader proposes after two delays.
//!
//! # When Δ does not hold
//!
//! | promise | holds |
//! | --- | --- |
//! | executed blocks stay, members never contradict what they signed, certificates say who signed | always |
//! | agreement with `b` Byzantine members and any delays | if `b < 2q − n`, which is 1 for odd `n` and 2 for even |
//! | agreement with `b ≥ 2q − n` | unless honest members on two sides do not hear each other for 2Δ + Δ/4 |
//! | progress | once Δ holds again, if the log did not split |
//!
//! So agreement itself breaks, and it takes little: in a cluster of odd size *one* Byzantine leader and a partition
//! into two parts, each of which makes a quorum with it, get two blocks committed at one height (`tests/replicas/synchrony.rs`).
//! Outsiders cannot tell which came first. Under partial synchrony the same costs progress while the partition lasts,
//! and nothing else.
//!
//! A side that commits has heard `q = n − f` members. To it the others look like `f` crashed members, and no protocol
//! can tell these apart. A side that hears fewer raises the **asynchrony alarm** within 2Δ of forwarding a block. When
//! the sides meet, the proof against a member that voted on both of them counts together with those that were absent,
//! and the alarm is raised then. Contradictory certificates show up as [`Output::Forked`](crate::Output::Forked). While
//! Δ holds and at most `f` members are faulty, there is no alarm.
//!
//! An attacker that floods a few uplinks for a little more than 2Δ, and has one member in a cluster, can make that
//! cluster commit two logs at a moment of its choice. Under partial synchrony it buys a pause. A Δ long enough to
//! prevent that also makes commits take more than 2Δ whenever a quarter of the members is silent.
//!
//! So open networks use partial synchrony: anybody can saturate a home uplink for seconds, and waiting does not repair a
//! split log. Synchrony is for networks whose links no outsider can hold up (one data centre, reserved lines) and that must
//! tolerate faults in more than a third of a cluster. Choose Δ several times the worst delay ever seen, disk included.

mod alarm;
mod beginning;
mod clock;
mod void;

use super::Replica;
use crate::{
    application::Application, block::BlockId, certificate::Claim, epoch::View, mutant::Mutant,
    time::Time, vote::Vote,
};
pub use alarm::MAX_PAST;
use alarm::Past;
use beginning::Beginning;
use clock::Clock;
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

/// How many blocks a member votes for within Δ at most. A member that gets everything in time is therefore never so
/// many views behind that it stops listening.
pub const VIEWS_PER_BOUND: u32 = 16;
/// How many checks of one member's certificates may be under way. Messages must be acted on within Δ, so more than one.
/// An honest member sends no more than this within Δ.
const MAX_CHECKS: usize = 64;

/// The state that only synchrony needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Synchrony {
    /// Δ.
    bound: Duration,
    /// Until when this member waits for others' certificates of void views.
    ripe: Time,
    /// When this member last voted for a block.
    voted: Option<Time>,
    /// The clocks of blocks that are neither settled nor passed over yet.
    clocks: BTreeMap<View, Clock>,
    /// The views whose clocks ended last.
    past: VecDeque<Past>,
    /// Whether the epoch is proved to be over, so that members may leave.
    pub is_over: bool,
    /// The views that this member missed before it began.
    beginning: Beginning,
}

impl Synchrony {
    pub fn new(bound: Duration) -> Synchrony {
        Synchrony {
            bound,
            ..Synchrony::default()
        }
    }
}

impl<A: Application> Replica<A> {
    /// The delay that time-outs are made of: Δ, or under partial synchrony the driver's guess.
    pub(super) fn delay(&self) -> Duration {
        (self.synchrony.as_ref()).map_or(self.settings.delay, |synchrony| synchrony.bound)
    }

    /// How many checks of one member's certificates may be under way at a time.
    pub(super) fn most_checks(&self) -> usize {
        if self.synchrony.is_some() {
            MAX_CHECKS
        } else {
            1
        }
    }

    /// From when on this member may vote and propose in its view.
    pub(super) fn ripe(&self) -> Time {
        (self.synchrony.as_ref()).map_or(Time::ZERO, |synchrony| {
            synchrony.ripe.max(synchrony.listens_until())
        })
    }

    /// **Leader wait after timeouts**: from when on this member proposes in its view. Once views ran out, it waits
    /// until the others can vote too and it knows what they know.
    pub(super) fn may_propose_at(&self) -> Time {
        match &self.synchrony {
            Some(synchrony) if synchrony.ripe > Time::ZERO && self.timing.is_backed_off() => {
                self.ripe().max(synchrony.ripe + synchrony.bound * 2)
            }
            _ => self.ripe(),
        }
    }

    /// Whether this member has not voted too often lately.
    pub(super) fn is_voting_time(&self) -> bool {
        (self.synchrony.as_ref())
            .and_then(|synchrony| Some((synchrony, synchrony.voted?)))
            .is_none_or(|(synchrony, last)| self.now >= last + synchrony.bound / VIEWS_PER_BOUND)
    }

    /// A block was voted for.
    pub(super) fn note_vote(&mut self, block: BlockId) {
        if let Some(synchrony) = &mut self.synchrony {
            synchrony.voted = Some(self.now);
        }
        self.begin_clock(block);
    }

    /// **Second vote under synchrony**.
    pub(super) fn second_votes_in_time(&mut self) {
        let view = self.view;
        let Some(open) = self.views.get(&view).filter(|open| open.given_up) else {
            return;
        };
        let silent = open.own.voted_for().is_none();
        match (open.own.first(), open.proposal.clone()) {
            (Some(Vote::Notarize(_)), _)
                if open.own.finalized().is_none()
                    && !open.own.gave(Vote::Abandon(view))
                    && !self.epoch.mutants.has(Mutant::NeverAbandon) =>
            {
                self.cast(Vote::Abandon(view));
            }
            (Some(Vote::Nullify(_)), Some(block))
                if silent
                    && self.is_voting_time()
                    && self.may_vote_in(view)
                    && self.judge(block.parent(), view) == Judgement::Good =>
            {
                self.support(block);
            }
            _ => {}
        }
    }

    /// Whether this member may still finalize a block after leaving its view: nothing later is known to be committed.
    pub(super) fn may_finalize_late(&self, block: BlockId) -> bool {
        let target = self.target.as_ref().map_or(0, |target| target.claim.view());
        self.synchrony.is_some() && block.view > self.floor().max(target)
    }

    /// When a rule of synchrony is due next.
    pub(super) fn due_in_time(&self) -> Option<Time> {
        let synchrony = self.synchrony.as_ref()?;
        let paced = (synchrony.voted).map(|last| last + synchrony.bound / VIEWS_PER_BOUND);
        [
            self.clock_due(),
            paced,
            Some(self.ripe()),
            Some(self.may_propose_at()),
        ]
        .into_iter()
        .flatten()
        .filter(|due| *due > self.now)
        .min()
    }

    /// Whether this is a notarization under synchrony, which leads to no later view by itself.
    pub(super) fn is_mere_notarization(&self, claim: &Claim) -> bool {
        self.synchrony.is_some() && matches!(claim, Claim::Notarized(_))
    }
}

/// **Synchronous vote**: whether a block may stand on its parent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Judgement {
    /// Yes.
    Good,
    /// A certificate is missing.
    Open,
    /// No: it passes over one that this member knows.
    Bad,
}

impl<A: Application> Replica<A> {
    /// Judges the parent of a block of `view`.
    pub(super) fn judge_in_time(&self, parent: BlockId, view: View) -> Judgement {
        if parent.view < self.floor() || parent.view >= view {
            return Judgement::Bad;
        }
        if self.now < self.ripe() {
            return Judgement::Open;
        }
        let locks = !self.epoch.mutants.has(Mutant::NoLock);
        for between in parent.view + 1..view {
            let Some(open) = self.views.get(&between) else {
                return Judgement::Open;
            };
            if locks && open.locked().is_some() {
                return Judgement::Bad;
            }
            if !open.is_void() {
                return Judgement::Open;
            }
        }
        if parent == self.log.tip() {
            return Judgement::Good;
        }
        let Some(open) = self.views.get(&parent.view) else {
            return Judgement::Open;
        };
        let strength = open.strength_of(parent);
        let preferred = (open.notarized.iter())
            .find(|certificate| certificate.claim.strength() > 1)
            .and_then(|certificate| certificate.claim.votes().0.block());
        let any = self.epoch.mutants.has(Mutant::BuildOnAny);
        if preferred.is_some_and(|preferred| preferred != parent) && !any {
            return Judgement::Bad;
        }
        let settled = open.settled == Some(parent);
        let passed = strength > 0 && open.is_void();
        if strength > 1 || settled || passed || (any && strength > 0) {
            Judgement::Good
        } else {
            Judgement::Open
        }
    }
}
