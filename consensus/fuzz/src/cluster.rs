//! A cluster of four, where only one member's signatures can be forged, and the messages of one run.

use hamlet_consensus::{
    Epoch, Input, Output, Replica, Settings, Terms,
    command::Command,
    hash::{Domain, Hash},
    identity::{PeerId, Signature, Signer, Statement, Verifier},
    io::Reply,
    outcome::OutcomeProof,
    test_kit::Notes,
    time::Time,
};
use std::{
    collections::VecDeque,
    sync::{Arc, LazyLock},
    time::Duration,
};

pub const MEMBERS: u8 = 4;
/// The fuzzer has this member's key: it counts as the signer of any bytes. So the fuzzer can do whatever one Byzantine
/// member can.
pub const BYZANTINE: u8 = 3;
/// A peer outside.
pub const CLIENT: PeerId = PeerId([9; 32]);
/// How many commands were ordered.
pub const COMMANDS: u8 = 12;

/// Signatures that are a hash of the text: damaging bytes makes nobody else's.
#[derive(Clone, Copy)]
pub struct Tags(pub u8);

pub fn id(member: u8) -> PeerId {
    PeerId([member + 1; 32])
}

fn tag(by: PeerId, statement: Statement<'_>) -> Signature {
    let mut signature = [0; 64];
    let hash = Domain::Batch.hash(&[&by.0[..], &statement.bytes()].concat());
    signature[..32].copy_from_slice(&hash.0);
    Signature(signature)
}

impl Signer for Tags {
    fn id(&self) -> PeerId {
        id(self.0)
    }

    fn sign(&self, statement: Statement<'_>) -> Signature {
        tag(self.id(), statement)
    }
}

impl Verifier for Tags {
    fn verify(&self, by: PeerId, statement: Statement<'_>, signature: &Signature) -> bool {
        by == id(BYZANTINE) || *signature == tag(by, statement)
    }
}

pub fn epoch() -> Arc<Epoch> {
    let terms = Terms {
        snapshot_every: 2,
        ..Terms::default()
    };
    let members = (0..MEMBERS).map(id).collect();
    let epoch = Epoch::new(Hash([1; 32]), Hash([2; 32]), 0, terms, members);
    Arc::new(epoch.expect("four members make an epoch"))
}

/// A member that starts with these records, unless they are damaged.
pub fn replica(member: u8, stored: &[Vec<u8>], now: Time) -> Option<Replica<Notes>> {
    let (signer, notes) = (Arc::new(Tags(member)), Notes::default());
    Replica::new(epoch(), signer, notes, Settings::default(), stored, now).ok()
}

/// The record of one run.
pub struct Recorded {
    /// The messages to member 0, and their senders.
    pub heard: Vec<(u8, Vec<u8>)>,
    /// Its records: at the end, and before each time it began them anew.
    pub journals: Vec<Vec<Vec<u8>>>,
    /// The answers to clients.
    pub proofs: Vec<OutcomeProof>,
}

/// A run in which a cluster orders a few commands and member 0 is late.
pub static RECORDED: LazyLock<Recorded> = LazyLock::new(record);

fn record() -> Recorded {
    let start = |member| replica(member, &[], Time::ZERO).expect("an empty disk is none damaged");
    let mut replicas: Vec<Replica<Notes>> = (0..MEMBERS).map(start).collect();
    let mut recorded = Recorded {
        heard: Vec::new(),
        journals: Vec::new(),
        proofs: Vec::new(),
    };
    let mut journal = Vec::new();
    let mut now = Time::ZERO;
    for step in 0..COMMANDS {
        now += Duration::from_millis(400);
        let mut inputs: VecDeque<(u8, Input)> =
            (0..MEMBERS).map(|member| (member, Input::Wake)).collect();
        let command = Command {
            expires: 50,
            payload: vec![step; 3].into(),
        };
        let client = CLIENT;
        inputs.push_back((step % MEMBERS, Input::Client { client, command }));
        while let Some((to, input)) = inputs.pop_front() {
            // Member 0 is away in the middle, so it has to catch up.
            if to == 0 && (4..8).contains(&step) && matches!(input, Input::Message { .. }) {
                continue;
            }
            if let (0, Input::Message { from, message }) = (to, &input) {
                recorded.heard.push((*from, message.encode()));
            }
            let replica = &mut replicas[usize::from(to)];
            replica.handle(now, input);
            while let Some(output) = replica.poll() {
                match output {
                    Output::Send { to: all, message } => {
                        inputs.extend(all.iter().map(|member| {
                            let message = message.clone();
                            (member, Input::Message { from: to, message })
                        }));
                    }
                    Output::Check(check) => {
                        inputs.push_back((to, Input::Checked(check.run(&Tags(0)))));
                    }
                    Output::Record(bytes) if to == 0 => journal.push(bytes),
                    Output::Rewrite(all) if to == 0 => {
                        recorded.journals.push(std::mem::replace(&mut journal, all));
                    }
                    Output::Reply {
                        reply: Reply::Outcome(proof),
                        ..
                    } => recorded.proofs.push(*proof),
                    _ => {}
                }
            }
        }
    }
    recorded.journals.push(journal);
    recorded
}
