//! Requests and responses about epochs, and their rate limit per peer.

use super::{
    EpochManager, Output, Parcel, Transfer, Way, Write,
    joining::Progress,
    message::MAX_TRANSITIONS,
    transition::{EpochTransition, Leap, Tag, tag},
};
use crate::{
    allowance::Caused,
    application::Application,
    certificate::Certificate,
    check::{Check, Item, Verdict},
    epoch::Epoch,
    hash::Hash,
    identity::PeerId,
    log::{self, Snapshot},
    message::{Message, PIECE_BYTES},
    mutant::Mutant,
    time::Time,
    wire,
};
use bytes::Bytes;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// The most checks of such messages that may be under way.
const MAX_PENDING: usize = 16;

/// The message that a check is about.
#[derive(Clone, Debug)]
pub(super) enum Pending {
    /// The first of these transitions. The peer sent them all.
    Transitions(PeerId, Vec<EpochTransition>),
    /// The end of the epoch that this leap leads to.
    Leap(PeerId, Box<Leap>),
    /// Proof that a quorum has begun this epoch.
    Established(PeerId, Tag),
}

impl<A: Application + Clone> EpochManager<A> {
    /// How long to wait for an answer.
    pub(super) fn timeout(&self) -> Duration {
        self.settings.delay * 4
    }

    fn say(&mut self, to: PeerId, transfer: Transfer) {
        (self.outputs).push_back(Output::Send(vec![to], Parcel::Transfer(transfer)));
    }

    /// A message of an epoch that this peer takes no part in.
    pub(super) fn on_stray(&mut self, from: PeerId, name: Tag, message: Arc<Message>) {
        if self.chain.knows(name) {
            if !self.is_on_its_way(name, &message) && self.may_cause(from) {
                // A member must hear of its own epoch's end before it can leap.
                self.tell_what_followed(from, name);
            }
        } else if self.member.is_some() && self.chain.newest().position(from).is_some() {
            let ask_at = self.now + self.timeout();
            self.early.keep(from, name, message, ask_at);
        } else if self.may_cause(from) {
            self.say(from, Transfer::Follow(tag(self.newest())));
        }
    }

    /// Whether the sender will probably reach the end of this past epoch without help: it ended just now, and messages
    /// sent before are still arriving. A member that is stuck says so again. Under synchrony no message is older than
    /// the end (members stay for 2Δ), and one that is behind needs help.
    fn is_on_its_way(&self, name: Tag, message: &Message) -> bool {
        let before = self.chain.last_transition().map(|(before, _)| before);
        let before = before.filter(|epoch| epoch.terms().model.bound().is_none());
        let greets = matches!(message, Message::Greeting);
        before.is_some_and(|epoch| tag(epoch) == name)
            && !greets
            && self.now < self.went_on + self.timeout()
    }

    /// Asks what followed, if others began an epoch long ago and this peer has not come to it.
    pub(super) fn ask_after_early(&mut self) {
        if self.early.due().is_some_and(|due| due <= self.now)
            && let Some(peer) = self.early.give_up()
            && self.may_cause(peer)
        {
            self.say(peer, Transfer::Follow(tag(self.newest())));
        }
    }

    /// Sends the shortest way on from an epoch.
    fn guide(&mut self, to: PeerId, name: Tag) {
        match self.chain.furthest(name) {
            Some(leap) => self.say(to, Transfer::Leap(name, Box::new(leap))),
            None => self.tell_what_followed(to, name),
        }
    }

    fn tell_what_followed(&mut self, to: PeerId, name: Tag) {
        if self.chain.newest().mutants.has(Mutant::NeverGuide) {
            return;
        }
        let transitions = self.chain.after(name, MAX_TRANSITIONS).unwrap_or_default();
        if !transitions.is_empty() {
            self.say(to, Transfer::Transitions(transitions));
        }
    }

    pub(super) fn on_transfer(&mut self, from: PeerId, transfer: Transfer) {
        match transfer {
            Transfer::Transitions(transitions) => self.on_transitions(from, transitions),
            Transfer::Leap(name, leap) => self.on_leap(from, name, leap),
            Transfer::Follow(name) => {
                if self.may_cause(from) {
                    self.guide(from, name);
                }
            }
            Transfer::FetchStart(_) if !self.may_cause(from) => {}
            Transfer::FetchPiece(..) if !self.may_fetch(from) => {}
            Transfer::FetchStart(name) => {
                // Hashed anew for each question, so it counts against the asker first.
                let pieces = (self.first_state_of(name)).map(|(height, bytes)| {
                    Transfer::Pieces(name, Snapshot::new(height, bytes).pieces)
                });
                self.say_or_guide(from, name, pieces);
            }
            Transfer::FetchPiece(name, index) => {
                let piece = (self.first_state_of(name))
                    .and_then(|(_, bytes)| log::piece(&bytes, index))
                    .map(|piece| Transfer::Piece(name, index, piece));
                self.say_or_guide(from, name, piece);
            }
            Transfer::Pieces(name, pieces) => self.on_pieces(from, name, pieces),
            Transfer::Piece(name, index, bytes) => self.on_piece(from, name, index, &bytes),
            Transfer::Established(name, certificate) => {
                self.on_established(from, name, *certificate);
            }
        }
    }

    /// Sends the answer, or else the way on, if the epoch is past.
    fn say_or_guide(&mut self, to: PeerId, name: Tag, answer: Option<Transfer>) {
        match answer {
            Some(answer) => self.say(to, answer),
            None => self.guide(to, name),
        }
    }

    fn answer(&mut self, to: PeerId, answer: Option<Transfer>) {
        if let Some(answer) = answer.filter(|_| self.may_cause(to)) {
            self.say(to, answer);
        }
    }

    /// The state that an epoch begins with, if it is here.
    fn first_state_of(&self, name: Tag) -> Option<(u64, Bytes)> {
        let member = self.member.as_ref().filter(|member| member.tag == name);
        if let Some(replica) = member.map(|member| &member.replica) {
            return Some((
                replica.epoch().start().height,
                replica.first_state()?.clone(),
            ));
        }
        let mut retiring = self.retiring.iter();
        retiring.find_map(|retiring| retiring.first_state_of(name))
    }

    fn on_transitions(&mut self, from: PeerId, mut transitions: Vec<EpochTransition>) {
        let newest = tag(self.newest());
        let Some(first) = transitions
            .iter()
            .position(|transition| transition.ended == newest)
        else {
            let known = (self.chain).latest(transitions.iter().map(|transition| transition.ended));
            if let Some(ended) = known {
                self.reassure(from, ended);
            } else if !transitions.is_empty() && self.may_cause(from) {
                self.say(from, Transfer::Follow(newest));
            }
            return;
        };
        transitions.drain(..first);
        self.check_transitions(from, transitions);
    }

    /// A peer still tells of this epoch's end. Sends proof that a quorum has begun the next. Nobody answers that, so
    /// two peers whose clusters have split do not go on telling each other of their own.
    fn reassure(&mut self, to: PeerId, ended: Tag) {
        let Some((next, end)) = self.chain.next(ended) else {
            return;
        };
        let here = self.member.as_ref().filter(|member| member.tag == next);
        let seal = match end {
            Some(end) => Some(&end.seal),
            None => here.and_then(|member| member.replica.established()),
        };
        let answer = seal.map(|seal| Transfer::Established(next, Box::new(seal.clone())));
        self.answer(to, answer);
    }

    /// Checks the first of these transitions. It is about the newest epoch.
    fn check_transitions(&mut self, from: PeerId, transitions: Vec<EpochTransition>) {
        let newest = self.newest().clone();
        let Some(first) = transitions.first() else {
            return;
        };
        if newest.mutants.has(Mutant::TrustTransition) {
            return self.follow(from, transitions);
        }
        let items = (first.epochs(&newest)).and_then(|_| first.items(&newest));
        self.check(from, newest, items, Pending::Transitions(from, transitions));
    }

    /// Only a peer that takes no part leaps. A member has to reach the end of its epoch, and serves others there.
    fn on_leap(&mut self, from: PeerId, name: Tag, leap: Box<Leap>) {
        let trusted = self.newest();
        if self.member.is_some() || tag(trusted) != name || !self.chain.leads_to(&leap) {
            return;
        }
        if let Some(epoch) = leap.epoch(trusted) {
            let items = leap.end.items(&epoch);
            self.check(from, epoch, items, Pending::Leap(from, leap));
        }
    }

    /// Leaps to an epoch, and past it by its end. Both were checked.
    fn leap(&mut self, from: PeerId, leap: Leap) {
        if self.member.is_none() && self.chain.leap(&leap) {
            self.write(Write::Link(wire::encode(&Way::Leap(leap.clone()))));
            self.follow(from, vec![leap.end]);
        }
    }

    fn check(&mut self, by: PeerId, epoch: Arc<Epoch>, items: Option<Vec<Item>>, what: Pending) {
        let busy = (self.pending.values()).any(|pending| pending.by() == by);
        let Some(items) = items.filter(|_| !busy && self.pending.len() < MAX_PENDING) else {
            return;
        };
        if !self.may_cause(by) {
            return;
        }
        let id = self.next_check;
        self.next_check += 1;
        let check = Check {
            id,
            epoch,
            items,
            by: Some(by),
            all_or_nothing: true,
        };
        self.outputs.push_back(Output::Check(None, check));
        self.pending.insert(id, what);
    }

    pub(super) fn on_verdict(&mut self, verdict: Verdict) {
        let Some(pending) = self.pending.remove(&verdict.id) else {
            return;
        };
        if !verdict.is_good() {
            self.turn_away(pending.by());
            return;
        }
        match pending {
            Pending::Transitions(from, transitions) => self.follow(from, transitions),
            Pending::Leap(from, leap) => self.leap(from, *leap),
            Pending::Established(_, name) => {
                self.settle_successor(name);
            }
        }
    }

    /// A quorum has begun this epoch.
    fn settle_successor(&mut self, name: Tag) {
        for retiring in &mut self.retiring {
            retiring.unsettled.retain(|unsettled| *unsettled != name);
        }
    }

    /// Goes on by the first of these transitions, which was checked, and has the next one checked.
    fn follow(&mut self, from: PeerId, mut transitions: Vec<EpochTransition>) {
        let newest = tag(self.newest());
        if transitions
            .first()
            .is_none_or(|first| first.ended != newest)
        {
            return;
        }
        self.go_on(transitions.remove(0), Some(from));
        // This peer may know more.
        self.guide = Some(from);
        self.seek = (self.now, 0);
        self.check_transitions(from, transitions);
    }

    fn on_established(&mut self, from: PeerId, name: Tag, certificate: Certificate) {
        let mut retiring = self.retiring.iter();
        let unsettled = retiring.find(|retiring| retiring.unsettled.contains(&name));
        let Some(epoch) = unsettled
            .and_then(|retiring| retiring.successor(name))
            .cloned()
        else {
            return;
        };
        if epoch.mutants.has(Mutant::TrustEstablished) {
            return self.settle_successor(name);
        }
        let items = certificate.items(&epoch);
        self.check(from, epoch, items, Pending::Established(from, name));
    }

    fn on_pieces(&mut self, from: PeerId, name: Tag, pieces: Vec<Hash>) {
        let now = self.now;
        let joining = self
            .joining
            .as_mut()
            .filter(|joining| tag(&joining.epoch) == name);
        let question = joining.and_then(|joining| joining.on_pieces(now, from, pieces));
        if let Some((to, question)) = question {
            self.say(to, question);
        }
    }

    fn on_piece(&mut self, from: PeerId, name: Tag, index: u32, bytes: &Bytes) {
        let now = self.now;
        let Some(joining) = self
            .joining
            .as_mut()
            .filter(|joining| tag(&joining.epoch) == name)
        else {
            return;
        };
        match joining.on_piece(now, from, index, bytes) {
            Progress::None => {}
            Progress::Ask((to, question)) => self.say(to, question),
            Progress::Done(snapshot) => {
                self.joining = None;
                self.begin(snapshot);
            }
        }
    }

    /// Asks for the first state of the newest epoch, when that is due.
    pub(super) fn join(&mut self) {
        let (now, timeout) = (self.now, self.timeout());
        let question = (self.joining.as_mut()).and_then(|joining| joining.ask(now, timeout));
        if let Some((to, question)) = question {
            self.say(to, question);
        }
    }

    /// Whether this peer takes no part in the newest epoch, and waits for its end.
    pub(super) fn wants_to_seek(&self) -> bool {
        self.abstains || self.newest().position(self.me).is_none()
    }

    /// Asks the members of the newest epoch what followed, one after the other, and in between the peer that told of
    /// it.
    pub(super) fn seek(&mut self) {
        let (at, turn) = self.seek;
        if !self.wants_to_seek() || self.now < at {
            return;
        }
        self.seek = (self.now + self.settings.beat, turn.wrapping_add(1));
        let newest = self.newest();
        let members = newest.members();
        let member = members[turn / 2 % members.len()];
        let to = self.guide.filter(|_| turn % 2 == 0).unwrap_or(member);
        let question = Transfer::Follow(tag(newest));
        if to != self.me {
            self.say(to, question);
        }
    }
}

impl Pending {
    /// The sender of the message.
    fn by(&self) -> PeerId {
        match self {
            Pending::Transitions(by, _) | Pending::Leap(by, _) | Pending::Established(by, _) => *by,
        }
    }
}

/// How many answers a peer may cause at once.
const MAX_ANSWERS: u32 = 32;
/// How many peers are counted. Others get no answer.
const MAX_VISITORS: usize = 256;
/// How long a peer gets no answers after a message of it failed its check.
const TURNED_AWAY: Duration = Duration::from_secs(60);

/// The work that each peer has caused.
#[derive(Clone, Debug, Default)]
pub(super) struct Visitors(BTreeMap<PeerId, Visitor>);

#[derive(Clone, Debug, Default)]
struct Visitor {
    /// Answers, and the bytes of states.
    asked: Caused,
    fetched: Caused,
}

impl Visitors {
    /// The entry of a peer, if there is room for it.
    fn of(&mut self, peer: PeerId, now: Time) -> Option<&mut Visitor> {
        if !self.0.contains_key(&peer) && self.0.len() >= MAX_VISITORS {
            // Peers that have been quiet long enough are as good as new.
            let is_new = |visitor: &Visitor| {
                visitor.asked.is_forgotten(now) && visitor.fetched.is_forgotten(now)
            };
            self.0.retain(|_, visitor| !is_new(visitor));
        }
        let room = self.0.contains_key(&peer) || self.0.len() < MAX_VISITORS;
        room.then(|| self.0.entry(peer).or_default())
    }
}

impl<A: Application + Clone> EpochManager<A> {
    /// Whether a peer may cause another answer or check; if so, that counts.
    pub(super) fn may_cause(&mut self, peer: PeerId) -> bool {
        let (now, interval) = (self.now, self.settings.delay / 8);
        let visitor = self.visitors.of(peer, now);
        visitor.is_some_and(|visitor| visitor.asked.take(interval, interval * MAX_ANSWERS, now))
    }

    /// The same for a piece of a state. The question is short and the answer long, so its bytes count too.
    pub(super) fn may_fetch(&mut self, peer: PeerId) -> bool {
        let (now, members) = (self.now, self.chain.newest().size());
        let aid = self.settings.aid;
        let (piece, most) = (aid.time_for(PIECE_BYTES, members), aid.most(members));
        self.may_cause(peer)
            && (self.visitors.of(peer, now))
                .is_some_and(|visitor| visitor.fetched.take(piece, most, now))
    }

    /// A message of this peer failed its check, as no honest one's does.
    pub(super) fn turn_away(&mut self, adversary: PeerId) {
        let until = self.now + TURNED_AWAY;
        if let Some(adversary) = self.visitors.of(adversary, self.now) {
            adversary.asked.shut_until(until);
        }
    }
}
