//! How roll calls reach everybody, and answers the owner.
//!
//! - **roll call**: a newer call arrives → pass it on over every link, and answer it.
//! - **answers**: they go to the owner if that is linked, else to the first admitted links that brought the call. These
//!   check them and pass each on once in the same way.
//! - **answer limits**: members of the roster always count, and so does a link's own answer. Of other keys a link may
//!   bring [`MAX_NEW`], and none unless it is admitted itself.
//! - **direct answer**: a roster leaves out a peer that answered, or the roster that a call names does not come → the
//!   peer connects to the owner for the next calls, since its links may be Byzantine.
//! - **absent owner**: no call comes for [`AWAY`] → clusters run as in a network without an owner, and peers try to
//!   connect to it now and then.
use super::{Owner, Peer};
use crate::{
    base::{
        identity::PeerId,
        set::Set64,
        time::{Duration, Time},
    },
    io::Refusal,
    message::{MAX_ANSWERS, Message},
    network::draw::accusable,
    network::roster::{
        MAX_MEMBERS, Mutant,
        roll::{Answer, Call, OPEN},
    },
};
use bytes::Bytes;
use hamlet_consensus::wire;
use std::collections::{BTreeMap, BTreeSet};

/// The owner is away if no call has come for this long.
const AWAY: Duration = Duration::from_secs(40);
/// To how many links a peer sends its own answer, and those of others.
const OWN_WAYS: usize = 4;
const WAYS: usize = 2;
/// Answers are gathered for this long, and sent together.
const GATHER: Duration = Duration::from_millis(100);
/// How many answers of keys outside the roster a peer passes on in one call, and the owner takes from one link.
const MAX_NEW: usize = 256;
/// For how many calls a peer that was left out connects to the owner.
const DIRECT_CALLS: u8 = 8;

/// A peer's part in roll calls.
#[derive(Default)]
pub(super) struct Roll {
    /// The newest call, and when it came.
    call: Option<(Call, Time)>,
    /// The first links that brought it.
    ways: Vec<PeerId>,
    /// This peer's answer, and the links that got it.
    own: Option<Answer>,
    answered: Vec<PeerId>,
    /// The keys whose answers were checked.
    seen: BTreeSet<PeerId>,
    /// Those outside the roster: how many each link brought, and how many of them all were admitted.
    brought: BTreeMap<PeerId, usize>,
    new: usize,
    /// Links that brought something false since the call.
    forgers: BTreeSet<PeerId>,
    /// Answers to pass on, and when.
    waiting: Vec<Answer>,
    send_at: Option<Time>,
    /// For how many more calls this peer connects to the owner.
    direct: u8,
    /// When it connects to the owner unless a call comes.
    dial_at: Option<Time>,
}

impl Roll {
    pub fn begin(&mut self, now: Time) {
        self.dial_at = Some(now + AWAY);
    }

    pub fn due(&self) -> Time {
        self.send_at
            .into_iter()
            .chain(self.dial_at)
            .min()
            .unwrap_or(Time::NEVER)
    }

    /// The time that the newest call names.
    pub fn unix_ms(&self) -> u64 {
        self.call.map_or(0, |(call, _)| call.unix_ms)
    }

    /// Until when the owner counts as up.
    fn owner_up_until(&self) -> Time {
        self.call.map_or(Time::ZERO, |(_, at)| at + AWAY)
    }

    /// The call that may be answered now.
    fn open(&self, now: Time) -> Option<Call> {
        self.call
            .filter(|(_, at)| now < *at + OPEN)
            .map(|(call, _)| call)
    }

    fn replace(&mut self, call: Call, now: Time) {
        *self = Roll {
            call: Some((call, now)),
            direct: self.direct.saturating_sub(1),
            dial_at: self.dial_at.map(|_| now + AWAY),
            ..Roll::default()
        };
    }
}

impl Peer {
    /// Until when members of a stalled cluster wait for the next term.
    pub(in crate::peer) fn owner_up_until(&self) -> Time {
        self.terms.roll.owner_up_until()
    }

    /// Begins a roll call here, and tells all links but the one that brought it.
    pub(super) fn pass_on_call(&mut self, call: Call, from: Option<PeerId>) {
        self.terms.roll.replace(call, self.context.now);
        // Nobody should send answers to a peer that only watches.
        if !self.context.watches {
            let mut links = self.context.links.connected_peers();
            links.retain(|peer| Some(*peer) != from);
            self.context
                .tell(&links, &Message::RollCall(call), Bytes::new());
        }
    }

    /// Tells a new link the open call. The owner is told even an old one, since its clock may have been set back.
    pub(in crate::peer) fn repeat_call(&mut self, peer: PeerId) {
        let roll = &self.terms.roll;
        let call = match self.context.view.founding.owner() == Some(peer) {
            true => roll.call.map(|(call, _)| call),
            false => roll
                .open(self.context.now)
                .filter(|_| !self.context.watches),
        };
        if let Some(call) = call {
            self.context
                .tell(&[peer], &Message::RollCall(call), Bytes::new());
        }
    }

    /// A linked peer passes on a roll call.
    pub(in crate::peer) fn on_call(&mut self, from: PeerId, call: Call) -> Result<(), Refusal> {
        let (context, term_unix_ms) = (&self.context, self.term().map_or(0, |term| term.unix_ms));
        let owner = context.view.founding.owner().ok_or(Refusal::NotOwed)?;
        let roll = &mut self.terms.roll;
        let signed = self.terms.owner.as_ref().map_or(0, Owner::unix_ms);
        if call.unix_ms > roll.unix_ms().max(term_unix_ms).max(signed) {
            if roll.forgers.contains(&from) {
                return Err(Refusal::Distrusted);
            }
            if !call.is_signed(context.network(), owner, &*context.verifier) {
                self.note_forger(from);
                return Err(Refusal::Mismatch);
            }
            if let Some(state) = &mut self.terms.owner {
                state.outbid(call.unix_ms);
                return Ok(());
            }
            if self.was_left_out() && !Mutant::NoDirectAnswer.is_on() {
                self.terms.roll.direct = DIRECT_CALLS + 1;
            }
            self.pass_on_call(call, Some(from));
            self.terms.roll.own = self.own_answer(&call);
            if self.terms.roll.direct > 0 {
                self.dial(owner);
            }
        }
        let may_relay = self.terms.owner.is_none() && self.may_relay(from);
        let roll = &mut self.terms.roll;
        if roll.open(self.context.now) == Some(call) && may_relay {
            if from == owner {
                roll.ways = vec![owner];
            } else if roll.ways.len() < OWN_WAYS
                && !roll.ways.contains(&from)
                && !roll.ways.contains(&owner)
            {
                roll.ways.push(from);
            }
            roll.send_at.get_or_insert(self.context.now + GATHER);
        }
        Ok(())
    }

    /// Whether a linked peer may pass on answers. Anybody can connect, and must not drop or displace them.
    fn may_relay(&self, peer: PeerId) -> bool {
        self.is_admitted(peer) || Mutant::UnadmittedRelay.is_on()
    }

    /// Takes nothing more from a link until the next call.
    fn note_forger(&mut self, peer: PeerId) {
        let (links, forgers) = (&self.context.links, &mut self.terms.roll.forgers);
        forgers.retain(|peer| links.find(*peer).is_some());
        forgers.insert(peer);
    }

    /// Whether the last call led to a roster without this peer, or named one that never came.
    fn was_left_out(&self) -> bool {
        let Some((call, _)) = self.terms.roll.call else {
            return false;
        };
        let (network, me) = (&self.context.view.founding, self.context.me);
        let unix_ms = self.term().map_or(0, |term| term.unix_ms);
        let has_room = network.roster().is_some_and(|roster| {
            roster.member(me).is_none() && roster.members.len() < MAX_MEMBERS
        });
        let is_unlisted = self.terms.roll.own.is_some() && unix_ms > call.unix_ms && has_room;
        (is_unlisted || unix_ms < call.term_unix_ms) && !network.excludes(me)
    }

    /// This peer's answer, if it wants a place.
    pub(super) fn own_answer(&self, call: &Call) -> Option<Answer> {
        let (status, loss) = self.join.roll_status(self.context.now, self.terms.since)?;
        let (credential, record) = self.mesh.papers()?;
        let papers = (*credential, &self.addresses.newest(record).addresses[..]);
        Some(call.answer(
            self.context.network(),
            &*self.context.signer,
            papers,
            loss,
            (status, self.accused(call)),
        ))
    }

    /// The partners that withhold, if the network evicts such members and the call is of this peer's term.
    fn accused(&self, call: &Call) -> Set64 {
        let (context, term_unix_ms) = (&self.context, self.term().map_or(0, |it| it.unix_ms));
        if context.view.parameters.silence_ms.is_none() || call.term_unix_ms != term_unix_ms {
            return Set64::EMPTY;
        }
        let partners = (0..).zip(accusable(&context.view.founding, context.me));
        partners
            .filter(|it| self.accuses(it.1))
            .map(|it| it.0)
            .collect()
    }

    /// A linked peer brings answers to the call with this time.
    pub(in crate::peer) fn on_answers(
        &mut self,
        from: PeerId,
        unix_ms: u64,
        body: &[u8],
    ) -> Result<(), Refusal> {
        let open = self.terms.roll.open(self.context.now);
        // They were under way when the call closed.
        let Some(call) = open.filter(|call| call.unix_ms == unix_ms) else {
            return Ok(());
        };
        if self.terms.roll.forgers.contains(&from) {
            return Err(Refusal::Distrusted);
        }
        let answers = wire::decode::<Vec<Answer>>(body).ok();
        let answers = answers.filter(|answers| answers.len() <= MAX_ANSWERS);
        for answer in answers.ok_or(Refusal::Malformed)? {
            self.take_answer(from, &call, answer)?;
        }
        Ok(())
    }

    fn take_answer(&mut self, from: PeerId, call: &Call, answer: Answer) -> Result<(), Refusal> {
        let (peer, context, may_relay) = (answer.peer(), &self.context, self.may_relay(from));
        let (network, verifier) = (&context.view.founding, &*context.verifier);
        let roll = &mut self.terms.roll;
        if peer == context.me || roll.seen.contains(&peer) || network.excludes(peer) {
            return Ok(());
        }
        let is_new = !network.lists(peer);
        let most = match self.terms.owner {
            Some(_) => MAX_MEMBERS,
            None => MAX_NEW,
        };
        if is_new {
            let brought = roll.brought.entry(from).or_default();
            let has_room = match peer == from {
                true => *brought <= MAX_NEW,
                false => *brought < MAX_NEW && roll.new < most && may_relay,
            };
            if !has_room {
                return Ok(());
            }
            *brought += 1;
        }
        if !answer.is_signed(call, network.id(), verifier) {
            self.note_forger(from);
            return Err(Refusal::Mismatch);
        }
        // The link may know a roster that admits the key.
        if !answer.is_admitted(network.admitted(), verifier) {
            return Ok(());
        }
        roll.new += usize::from(is_new);
        roll.seen.insert(peer);
        match &mut self.terms.owner {
            Some(owner) => owner.take(answer),
            None => {
                roll.waiting.push(answer);
                roll.send_at.get_or_insert(context.now + GATHER);
            }
        }
        Ok(())
    }

    /// Sends answers on their way, and connects to an owner that is away, if it is time.
    pub(super) fn attend_to_roll(&mut self) {
        let now = self.context.now;
        if let Some(owner) = self.context.view.founding.owner()
            && self.terms.roll.dial_at.is_some_and(|at| at <= now)
        {
            self.terms.roll.dial_at = Some(now + AWAY / 2);
            self.dial(owner);
        }
        let roll = &mut self.terms.roll;
        if roll.send_at.take_if(|at| *at <= now).is_none() {
            return;
        }
        let message = Message::Answers {
            call: roll.unix_ms(),
        };
        let others = std::mem::take(&mut roll.waiting);
        for (place, way) in roll.ways.iter().enumerate() {
            let own = roll.own.iter().filter(|_| !roll.answered.contains(way));
            let answers: Vec<&Answer> = own.chain(others.iter().filter(|_| place < WAYS)).collect();
            for answers in answers.chunks(MAX_ANSWERS) {
                self.context
                    .tell(&[*way], &message, wire::encode(&answers).into());
            }
        }
        roll.answered.clone_from(&roll.ways);
    }
}
