//! Links that a test plays itself, message by message.

use crate::show::{OWNER, Show, TICK, key, seconds, signer};
use bytes::Bytes;
use hamlet_overlay::{
    base::{identity::PeerId, set::Set64, wire::encode},
    io::Input,
    message::Message,
    network::{
        address_record::AddressRecord,
        admission::{Admission, Credential},
        lineage::TERMS,
        roster::{
            Roster, Transfer,
            roll::{Answer, Call, Status},
        },
    },
    test_kit::{self, BORN_UNIX_MS},
};
use std::sync::Arc;

/// The viewer of a test in which no owner runs, and a link.
pub const VIEWER: PeerId = key(1);
pub const PUPPET: PeerId = key(100);

impl Show {
    /// A network in which only this peer runs.
    pub fn alone(id: PeerId, admission: Admission) -> Show {
        let mut show = Show::found(TERMS, admission, 1);
        show.start(id);
        show
    }

    /// A puppet connects to a peer, unless it is connected, and shows a credential.
    pub fn connect_with(&mut self, puppet: PeerId, to: PeerId, credential: Credential) {
        self.course.oracle.byzantine.insert(puppet);
        if self.peers[&to].connected_peers().contains(&puppet) {
            return;
        }
        self.input(to, Input::Visitor(puppet));
        self.input(to, Input::Connected(puppet));
        let record =
            AddressRecord::sign(self.network.id(), &signer(puppet), 7, vec!["here".into()]);
        let hello = Message::Hello {
            credential,
            watches: false,
        };
        self.inject(puppet, to, hello.frame_with(encode(&record).into()));
    }

    /// The same with an invitation.
    pub fn connect(&mut self, puppet: PeerId, to: PeerId) {
        self.connect_with(puppet, to, self.credential(puppet));
    }

    fn unix_ms(&self) -> u64 {
        BORN_UNIX_MS + self.now.as_micros() / 1000
    }

    /// A roster of these members, which are in the order of their keys, that a key signs now.
    pub fn roster_by(&mut self, by: PeerId, members: &[PeerId]) -> Roster {
        let members = members.iter().map(|id| (*id, vec!["there".to_owned()]));
        let roster = test_kit::roster(&self.network, &signer(by), self.unix_ms(), members);
        let (now, oracle) = (self.now, &mut self.course.oracle);
        match by {
            OWNER => oracle.signed.push((now, Arc::new(roster.clone()))),
            _ => oracle.forged.extend([roster.term().roster]),
        }
        roster
    }

    /// A call that a key signs now.
    pub fn call_by(&self, by: PeerId) -> Call {
        Call::sign(self.network.id(), &signer(by), self.unix_ms(), 0)
    }

    /// A puppet announces a roster to the viewer, and sends these bytes for it once it may have been asked.
    pub fn offer_as(&mut self, puppet: PeerId, roster: &Roster, body: Vec<u8>) {
        self.connect(puppet, VIEWER);
        self.inject(puppet, VIEWER, Message::Term(roster.term()).frame());
        self.inject(puppet, VIEWER, Message::Roster.frame_with(body.into()));
        self.run_for(seconds(5));
    }

    /// A puppet brings the viewer a roster.
    pub fn offer(&mut self, puppet: PeerId, roster: &Roster) {
        self.offer_as(puppet, roster, encode(&Transfer::of(roster, None)));
    }

    /// Whether the viewer is in the term of this roster.
    pub fn is_in(&self, roster: &Roster) -> bool {
        self.term_of(VIEWER)
            .roster()
            .is_some_and(|own| **own == *roster)
    }

    /// Runs until the owner calls the roll.
    pub fn next_call(&mut self) -> Call {
        self.course.call = None;
        for _ in 0..60 {
            self.connect(PUPPET, OWNER);
            self.run_for(TICK);
            if let Some(call) = self.course.call {
                return call;
            }
        }
        panic!("the owner calls no roll");
    }

    /// The answer of an invited key.
    pub fn answer(&self, call: Call, id: PeerId, status: Status) -> Answer {
        let papers = (self.credential(id), &["there".to_owned()][..]);
        call.answer(
            self.network.id(),
            &signer(id),
            papers,
            0,
            (status, Set64::EMPTY),
        )
    }

    /// A link brings answers to a peer.
    pub fn bring(&mut self, from: PeerId, to: PeerId, call: Call, answers: &[Answer]) {
        for answers in answers.chunks(64) {
            let message = Message::Answers { call: call.unix_ms };
            self.inject(from, to, message.frame_with(encode(&answers).into()));
        }
    }

    /// The bodies of such messages that were sent to a key.
    pub fn sent_to(&self, id: PeerId, is_it: impl Fn(&Message) -> bool) -> Vec<Bytes> {
        let sent = self.course.sent.iter();
        let sent = sent.filter(|sent| sent.to.contains(&id) && is_it(&sent.message));
        sent.map(|sent| sent.body.clone()).collect()
    }
}

pub fn is_answers(message: &Message) -> bool {
    matches!(message, Message::Answers { .. })
}
