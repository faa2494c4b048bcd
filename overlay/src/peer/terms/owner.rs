//! The owner's part: it calls the roll, and signs a roster when the [schedule](crate::network::roster::schedule) has a
//! reason or its operator an amendment.
//!
//! - **roster members**: all that answered, except keys that a ban or evidence excludes. Of too many, those that have
//!   answered for the longest time.
//! - **cut-off owner**: nobody answers → sign nothing, since the owner may be the one that is cut off. If under half of
//!   the members answer, call once more first.
use super::{LEAD, Peer, roll::OPEN};
use crate::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
    },
    network::roster::{
        Head, MAX_BARRED, MAX_MEMBERS, Member, Mutant, Reason, Roster,
        amendment::{AmendError, Amendment, Policy},
        roll::{Answer, Call, Status},
        schedule::{SHORTEST, Schedule, Tally},
    },
};
use std::collections::BTreeMap;

/// Peers have this long to connect to an owner that has just started.
const FIRST_CALL: Duration = Duration::from_secs(3);
/// A key keeps its seniority until it has not answered for this long.
const REMEMBERED: Duration = Duration::from_secs(60);

/// The state of the owner.
pub(super) struct Owner {
    started: Time,
    /// When it next calls the roll, or closes the open call.
    call_at: Time,
    open: Option<(Call, Time)>,
    answers: Vec<Answer>,
    /// When each key first answered, and when last.
    present: BTreeMap<PeerId, (Time, Time)>,
    /// The greatest time that a call of its key has named.
    unix_ms: u64,
    /// When it last signed a roster.
    signed_at: Option<Time>,
    schedule: Schedule,
    /// The streams that were live at the last look, a bit for each, and whether one has begun in this term.
    live: u64,
    has_show_begun: bool,
    /// Whether the last call found most members gone.
    has_doubted: bool,
    /// The amendments that wait for the next roster.
    amendments: Vec<Amendment>,
}

impl Owner {
    pub fn new(now: Time) -> Owner {
        Owner {
            started: now,
            call_at: now + FIRST_CALL,
            open: None,
            answers: Vec::new(),
            present: BTreeMap::new(),
            unix_ms: 0,
            signed_at: None,
            schedule: Schedule::default(),
            live: 0,
            has_show_begun: false,
            has_doubted: false,
            amendments: Vec::new(),
        }
    }

    pub fn due(&self) -> Time {
        self.open.map_or(self.call_at, |(_, closes)| closes)
    }

    /// Takes a checked answer to the open call.
    pub fn take(&mut self, answer: Answer) {
        self.answers.push(answer);
    }

    /// A call of its key has named this time, before the owner started.
    pub fn outbid(&mut self, unix_ms: u64) {
        self.unix_ms = self.unix_ms.max(unix_ms);
    }

    /// Calls the roll so that it closes at this time, or as soon as possible after that.
    fn close_by(&mut self, at: Time) {
        let call_at = Time::ZERO + at.since(Time::ZERO + OPEN);
        self.call_at = self.call_at.min(call_at.max(self.started + FIRST_CALL));
    }

    /// The time for its next call or term, given its clock and its term.
    fn stamp(&mut self, clock_ms: u64, term_ms: u64) -> u64 {
        let clock_ms = if Mutant::ClocklessTerms.is_on() {
            0
        } else {
            clock_ms
        };
        self.unix_ms = clock_ms.max(self.unix_ms.max(term_ms).saturating_add(1));
        self.unix_ms
    }

    /// How long the term has lasted. One that an earlier process began counts as over its shortest time.
    fn age(&self, now: Time) -> Duration {
        self.signed_at
            .map_or(SHORTEST + now.since(self.started), |at| now.since(at))
    }

    /// The members of the next roster, in the order of their keys.
    fn choose(&self, me: PeerId, answers: Vec<Answer>) -> Vec<Member> {
        let mut members: Vec<Member> = answers.into_iter().map(|answer| answer.member).collect();
        members.sort_by_key(|member| (member.id != me, self.present.get(&member.id).copied()));
        members.truncate(MAX_MEMBERS);
        members.sort_by_key(|member| member.id);
        members
    }
}

impl Peer {
    /// Amends the network with the next term, which begins within seconds. Returns whether that changes anything.
    ///
    /// # Errors
    /// If this peer is not the network's owner, or the amendment is beyond a limit.
    pub fn amend(&mut self, amendment: Amendment) -> Result<bool, AmendError> {
        let network = &self.context.view.founding;
        let key = network.owner().ok_or(AmendError::NoOwner)?;
        if key != self.context.me {
            return Err(AmendError::NotTheOwner(key));
        }
        let (before, cap) = (self.policy(), network.parameters().total_bits_per_s);
        let owner = self
            .terms
            .owner
            .as_mut()
            .filter(|_| self.join.answers_rolls());
        let owner = owner.ok_or(AmendError::Unavailable)?;
        if before.amended(amendment, cap)? != before {
            owner.amendments.push(amendment);
            owner.close_by(self.context.now);
        }
        self.set_wake();
        Ok(self.policy() != self.context.view.founding.policy())
    }

    /// The policy of the next roster. A roster that the owner had forgotten may have made an amendment impossible.
    fn policy(&self) -> Policy {
        let network = &self.context.view.founding;
        let cap = network.parameters().total_bits_per_s;
        let amendments = self.terms.owner.iter().flat_map(|owner| &owner.amendments);
        amendments.fold(network.policy(), |policy, one| {
            policy.amended(*one, cap).unwrap_or(policy)
        })
    }

    /// Calls the roll or closes it, if this peer is the owner and it is time.
    pub(super) fn act_as_owner(&mut self) {
        let Some(owner) = &mut self.terms.owner else {
            return;
        };
        let (now, live) = (self.context.now, self.streams.live(&self.context));
        if live & !std::mem::replace(&mut owner.live, live) != 0 {
            owner.has_show_begun = true;
            owner.close_by(owner.signed_at.map_or(now, |at| at + SHORTEST));
        }
        if now < owner.due() {
            return;
        }
        owner.call_at = now + SHORTEST - OPEN;
        match owner.open.take() {
            Some((call, _)) => self.close_roll(&call),
            None => self.call_roll(),
        };
    }

    fn call_roll(&mut self) -> Option<()> {
        let clock_ms = self
            .join
            .unix_ms(self.context.now)
            .filter(|_| self.join.answers_rolls())?;
        let term_ms = self.term().map_or(0, |term| term.unix_ms);
        let (owner, context) = (self.terms.owner.as_mut()?, &self.context);
        let unix_ms = owner.stamp(clock_ms, term_ms);
        let call = Call::sign(context.network(), &*context.signer, unix_ms, term_ms);
        owner.open = Some((call, context.now + OPEN));
        owner.answers.clear();
        self.pass_on_call(call, None);
        Some(())
    }

    fn close_roll(&mut self, call: &Call) -> Option<()> {
        let (now, own) = (self.context.now, self.own_answer(call)?);
        let network = &self.context.view.founding;
        let owner = self.terms.owner.as_mut()?;
        let mut answers = std::mem::take(&mut owner.answers);
        answers.push(own);
        owner
            .present
            .retain(|_, (_, last)| now < *last + REMEMBERED);
        for answer in &answers {
            owner.present.entry(answer.peer()).or_insert((now, now)).1 = now;
        }
        let count = |status| answers.iter().filter(|one| one.status == status).count();
        let members = network
            .clusters()
            .iter()
            .map(|one| one.members().len())
            .sum();
        let tally = Tally {
            present: answers.len(),
            // A new roster would have no room for them either.
            guests: count(Status::Guest).min(
                answers
                    .len()
                    .min(MAX_MEMBERS)
                    .saturating_sub(count(Status::Member)),
            ),
            stalled: count(Status::Stalled),
            members,
            has_show_begun: owner.has_show_begun,
        };
        let age = owner.age(now);
        let doubts = tally.has_halved() && !owner.has_doubted && tally.present > 1;
        let reason = match owner.schedule.reason(age, &tally) {
            _ if !owner.amendments.is_empty() => Some(Reason::Amendment),
            _ if tally.present == 1 && members > 1 => None,
            Some(_) if doubts => {
                owner.close_by(now);
                None
            }
            reason => reason,
        };
        owner.has_doubted = tally.has_halved() && reason.is_none() && tally.present > 1;
        if let Some(reason) = reason {
            let clusters = network.parameters().clusters_for(tally.present);
            owner.schedule = owner.schedule.next(reason, age, clusters);
            self.sign_roster(reason, answers);
        }
        let owner = self.terms.owner.as_mut()?;
        // A term that would expire soon after the next call is not worth one of its own.
        let left = owner.schedule.longest().saturating_sub(owner.age(now));
        if !left.is_zero() && left < SHORTEST * 3 / 2 && owner.call_at > now {
            owner.call_at = now + left.saturating_sub(OPEN);
        }
        Some(())
    }

    fn sign_roster(&mut self, reason: Reason, mut answers: Vec<Answer>) -> Option<()> {
        let (now, me) = (self.context.now, self.context.me);
        let (policy, term) = (self.policy(), self.term());
        let known = self
            .pool
            .known()
            .filter(|(_, culprit, until)| now < *until && *culprit != me);
        let mut barred: Vec<PeerId> = known.map(|(_, culprit, _)| culprit).collect();
        barred.sort_unstable();
        barred.dedup();
        barred.truncate(MAX_BARRED);
        let is_out = |peer| barred.contains(&peer) || policy.banned.contains(&peer);
        answers.retain(|answer| !is_out(answer.peer()) || Mutant::IgnoreBans.is_on());
        let (context, owner) = (&self.context, self.terms.owner.as_mut()?);
        let network = &context.view.founding;
        let head = Head {
            number: network
                .roster()
                .map_or(0, |roster| roster.number())
                .saturating_add(1),
            reason,
            first: self.streams.segments_after(context, LEAD),
            policy,
            barred,
        };
        let unix_ms = owner.stamp(self.join.unix_ms(now)?, term.map_or(0, |term| term.unix_ms));
        let roster = Roster::sign(
            network.id(),
            &*context.signer,
            unix_ms,
            head,
            owner.choose(me, answers),
        );
        (owner.signed_at, owner.has_show_begun) = (Some(now), false);
        owner.amendments.clear();
        let is_greater = Some(roster.term().rank()) > term.map(|term| term.rank());
        let network = network
            .in_term(roster, &*context.verifier)
            .filter(|_| is_greater)?;
        self.enter_term(network);
        Some(())
    }
}
