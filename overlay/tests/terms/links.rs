//! What passes between peers, and what is lost.

use crate::oracle::Oracle;
use bytes::Bytes;
use hamlet_overlay::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
        wire::Frame,
    },
    cluster::Step,
    io::{Class, Event, Output, Refusal},
    message::Message,
    network::roster::roll::Call,
    peer::Peer,
    test_kit::{Course, World},
};
use std::collections::{BTreeMap, BTreeSet};

/// How many frames of each class eavesdroppers keep.
const KEPT: usize = 512;

/// A message about terms that a peer sent.
pub struct Sent {
    pub to: Vec<PeerId>,
    pub message: Message,
    pub body: Bytes,
}

/// The links between all peers.
#[derive(Default)]
pub struct Links {
    pub oracle: Oracle,
    /// Peers that are cut off from all others.
    pub apart: BTreeSet<PeerId>,
    /// Peers that get no frames of agreement, and no rosters.
    pub without_votes: BTreeSet<PeerId>,
    pub without_rosters: BTreeSet<PeerId>,
    /// Peers that send neither votes nor shards.
    pub mute: BTreeSet<PeerId>,
    /// Peers that pass on calls at once, and no answers.
    pub dropping: BTreeSet<PeerId>,
    pub sent: Vec<Sent>,
    /// The last call that the owner made.
    pub call: Option<Call>,
    pub refused: Vec<(PeerId, Refusal)>,
    /// Frames from all times, by class, and how many there were.
    pub overheard: BTreeMap<Option<Class>, (Vec<Frame>, usize)>,
    /// All that the owner has written to its disk.
    pub journal: Vec<Step>,
}

impl Course for Links {
    type Event = !;

    fn happen(_: &mut World<Links>, event: !) {
        match event {}
    }

    fn carry(
        &mut self,
        _now: Time,
        (from, to): (PeerId, PeerId),
        class: Option<Class>,
        frame: &Frame,
    ) -> Option<Duration> {
        let is = |wanted: fn(&Message) -> bool| {
            Message::decode(frame).is_ok_and(|(one, _)| wanted(&one))
        };
        let drops = self.dropping.contains(&from);
        let is_lost = self.apart.contains(&from) != self.apart.contains(&to)
            || class.is_none() && self.without_votes.contains(&to)
            || self.without_rosters.contains(&to) && is(|one| *one == Message::Roster)
            || self.mute.contains(&from) && class != Some(Class::Control)
            || drops && is(|one| matches!(one, Message::Answers { .. }));
        let (kept, count) = self.overheard.entry(class).or_default();
        *count += 1;
        match kept.len() < KEPT {
            true => kept.push(frame.clone()),
            false if *count % 64 == 0 => kept[*count / 64 % KEPT] = frame.clone(),
            false => {}
        }
        let delay = match drops && is(|one| matches!(one, Message::RollCall(_))) {
            true => 0,
            false => 5 + u64::from(from.0[0] ^ to.0[0]) * 7 % 60,
        };
        (!is_lost).then_some(Duration::from_millis(delay))
    }

    fn wanted(&mut self, now: Time, peer: &Peer, output: &Output) {
        self.oracle.output(now, peer, output);
        let is_owner = peer.view().publishers[0].stream == peer.id();
        match output {
            Output::Send {
                to,
                frame,
                class: Class::Control | Class::Backlog,
                ..
            } => {
                let (message, body) = Message::decode(frame).unwrap();
                if let (Message::RollCall(call), true) = (&message, is_owner) {
                    self.call = Some(*call);
                }
                if matches!(
                    message,
                    Message::RollCall(_)
                        | Message::Answers { .. }
                        | Message::Term(_)
                        | Message::RosterRequest { .. }
                        | Message::Roster
                ) {
                    self.sent.push(Sent {
                        to: to.clone(),
                        message,
                        body,
                    });
                }
            }
            Output::Agreement(Step::Send { .. } | Step::Check(..)) => {}
            Output::Agreement(step) if is_owner => self.journal.push(step.clone()),
            Output::Event(Event::Refused { from, why }) => self.refused.push((*from, *why)),
            _ => {}
        }
    }
}
