//! The owner's part: it calls the roll, and signs a roster when the [schedule](crate::network::roster::schedule) has a
//! reason or its operator an amendment.
//!
//! - **roster members**: all that answered, except keys that a ban or evidence excludes, and withholders. Of too many, those that have
//!   answered for the longest time; ties are broken at random.
//! - **cut-off owner**: nobody answers → sign nothing, since the owner may be the one that is cut off. If under half of
//!   the members answer, call once more first.
//! - **restored owner**: a link is in a greater term → fetch its roster first, which has the amendments that the owner
//!   has forgotten.
use super::{LEAD, Peer, withholders::Withholders};
use crate::{
    base::{
        hash::Domain,
        identity::PeerId,
        random::{generator, shuffle},
        time::{Duration, Time},
        wire::encode,
    },
    io::Event,
    network::{
        genesis::Network,
        roster::{
            Head, MAX_BARRED, MAX_MEMBERS, Member, Mutant, Reason, Roster,
            amendment::{AmendError, Amendment, Policy},
            roll::{Answer, Call, OPEN, Status},
            schedule::{SHORTEST, Schedule, Tally},
        },
    },
};
use std::collections::{BTreeMap, BTreeSet};

/// Peers have this long to connect to an owner that has just started.
const FIRST_CALL: Duration = Duration::from_secs(3);
/// A key keeps its seniority until it has not answered for this long.
const REMEMBERED: Duration = Duration::from_secs(60);
/// How long the owner waits for a roster that a link has announced. Only Byzantine peers may have it.
const FETCH: Duration = Duration::from_secs(15);

/// The state of the owner.
pub(super) struct Owner {
    started: Time,
    /// Whether it has ever lost its store.
    has_lost_store: bool,
    /// When it next calls the roll, or closes the open call.
    call_at: Time,
    open: Option<(Call, Time)>,
    answers: Vec<Answer>,
    /// When each key first answered, and when last.
    present: BTreeMap<PeerId, (Time, Time)>,
    /// The greatest time that a call or term of its key has named.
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
    withholders: Withholders,
}

impl Owner {
    pub fn new(now: Time, has_lost_store: bool) -> Owner {
        Owner {
            started: now,
            has_lost_store,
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
            withholders: Withholders::default(),
        }
    }

    pub fn due(&self) -> Time {
        self.open.map_or(self.call_at, |(_, closes)| closes)
    }

    /// Takes a checked answer to the open call.
    pub fn take(&mut self, answer: Answer) {
        self.answers.push(answer);
    }

    /// The greatest time that it knows its key to have signed.
    pub fn unix_ms(&self) -> u64 {
        self.unix_ms
    }

    /// A call or term of its key has named this time, before the owner started.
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

    /// Notes who has answered.
    fn note_present(&mut self, answers: &[Answer], now: Time) {
        self.present.retain(|_, (_, last)| now < *last + REMEMBERED);
        for answer in answers {
            self.present.entry(answer.peer()).or_insert((now, now)).1 = now;
        }
    }

    /// The result of a roll call in the term of this network.
    fn tally(&self, answers: &[Answer], network: &Network, withholders: usize) -> Tally {
        let count = |status| answers.iter().filter(|one| one.status == status).count();
        // A new roster would have no room for further guests either.
        let room = MAX_MEMBERS.saturating_sub(count(Status::Member) + count(Status::Walk));
        Tally {
            present: answers.len(),
            guests: count(Status::Guest).min(room),
            stalled: count(Status::Stalled),
            walks: count(Status::Walk),
            members: network
                .clusters()
                .iter()
                .map(|one| one.members().len())
                .sum(),
            has_show_begun: self.has_show_begun,
            guests_can_wait: self.live != 0 && network.clusters().len() > 1,
            withholders,
        }
    }

    /// The members of the next roster, in the order of their keys. The present roster tells who is senior to an owner
    /// that has just started.
    fn choose(&self, network: &Network, answers: Vec<Answer>) -> Vec<Member> {
        // Byzantine relays control the order of arrival. Nobody else knows this seed, since it covers the owner's answer.
        let mut random = generator(Domain::Roster, &[&encode(&answers)]);
        let mut members: Vec<Member> = answers.into_iter().map(|answer| answer.member).collect();
        shuffle(&mut members, &mut random);
        members.sort_by_cached_key(|Member { id, .. }| {
            let since = self.present.get(id).map(|(first, _)| *first);
            let seniority = (!Mutant::NoSeniority.is_on()).then(|| (since, !network.lists(*id)));
            (Some(*id) != network.owner(), seniority)
        });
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

    /// How long the term has lasted. The clock tells that of one that an earlier process began, and the term of the genesis
    /// may end at once.
    fn age_of_term(&self) -> Option<Duration> {
        let (now, owner) = (self.context.now, self.terms.owner.as_ref()?);
        let uptime = now.since(owner.started);
        Some(match (owner.signed_at, self.term()) {
            (Some(at), _) => now.since(at),
            (None, Some(term)) => {
                let ms = self.join.unix_ms(now)?.saturating_sub(term.unix_ms);
                Duration::from_millis(ms).max(uptime)
            }
            (None, None) => SHORTEST + uptime,
        })
    }

    fn close_roll(&mut self, call: &Call) -> Option<()> {
        let (now, own, age) = (
            self.context.now,
            self.own_answer(call)?,
            self.age_of_term()?,
        );
        let (network, owner) = (&self.context.view.founding, self.terms.owner.as_mut()?);
        let mut answers = std::mem::take(&mut owner.answers);
        answers.push(own);
        owner.note_present(&answers, now);
        let withholders = owner.withholders.judge(network, &mut answers, now);
        let tally = owner.tally(&answers, network, withholders.len());
        let may_have_forgotten = owner.has_lost_store && network.roster().is_none();
        let is_cut_off = tally.present == 1 && (tally.members > 1 || may_have_forgotten);
        let is_behind = self
            .terms
            .spread
            .behind_since()
            .is_some_and(|since| now < since + FETCH);
        let had_doubted = std::mem::take(&mut owner.has_doubted);
        let reason = match owner.schedule.reason(age, &tally) {
            _ if is_behind && !Mutant::HastyOwner.is_on() => {
                owner.close_by(now);
                return None;
            }
            _ if !owner.amendments.is_empty() => Reason::Amendment,
            Some(_) if tally.has_halved() && !is_cut_off && !had_doubted => {
                owner.has_doubted = true;
                owner.close_by(now);
                return None;
            }
            Some(reason) if !is_cut_off => reason,
            _ => {
                owner.call_at = now + (owner.schedule.until_next_roll(age) - OPEN);
                return None;
            }
        };
        let clusters = network.parameters().clusters_for(tally.present);
        owner.schedule = owner.schedule.next(reason, age, clusters);
        owner.call_at = now + (owner.schedule.until_next_roll(Duration::ZERO) - OPEN);
        for peer in withholders {
            self.context.event(Event::Withholder(peer));
        }
        self.sign_roster(reason, answers)
    }

    fn sign_roster(&mut self, reason: Reason, mut answers: Vec<Answer>) -> Option<()> {
        let (now, me) = (self.context.now, self.context.me);
        let (policy, term) = (self.policy(), self.term());
        let known = self
            .pool
            .known()
            .filter(|(_, culprit, until)| now < *until && *culprit != me);
        let barred: BTreeSet<PeerId> = known.map(|(_, culprit, _)| culprit).collect();
        let is_out = |peer| barred.contains(&peer) || policy.banned.binary_search(&peer).is_ok();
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
            barred: barred.into_iter().take(MAX_BARRED).collect(),
        };
        let unix_ms = owner.stamp(self.join.unix_ms(now)?, term.map_or(0, |term| term.unix_ms));
        let roster = Roster::sign(
            network.id(),
            &*context.signer,
            unix_ms,
            head,
            owner.choose(network, answers),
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
