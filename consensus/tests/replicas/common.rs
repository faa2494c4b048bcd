//! One member to which tests hand messages and time, and a cluster of four in virtual time.

use hamlet_consensus::{
    Epoch, Input, Message, Model, Output, Replica, Settings, Terms,
    block::{BlockId, SoundBlock},
    certificate::{Certificate, Claim},
    command::Command,
    hash::Hash,
    identity::PeerId,
    io::Reply,
    member::{Member, MemberSet},
    message::{Proposal, Welcome},
    test_kit::{CheapKeys, CheapSigner, Course, Effect, Machine, Notes, World},
    time::Time,
    vote::{SignedVote, Vote},
};
use std::{borrow::Borrow, sync::Arc, time::Duration};

pub const KEYS: CheapKeys = CheapKeys::new(1);

pub fn signer(member: Member) -> Arc<CheapSigner> {
    Arc::new(KEYS.signer(member))
}

/// Epoch `number`, of four members. Member 1 leads view 1.
pub fn epoch(number: u64) -> Arc<Epoch> {
    let (network, cluster, terms) = (Hash([1; 32]), Hash([2; 32]), Terms::default());
    let members = (0..4).map(CheapKeys::id).collect();
    Arc::new(Epoch::new(network, cluster, number, terms, members).unwrap())
}

/// A member under test, with its disk.
pub struct One {
    pub epoch: Arc<Epoch>,
    pub replica: Replica<Notes>,
    pub disk: Vec<Vec<u8>>,
    /// Its messages, with their receivers.
    pub sent: Vec<(MemberSet, Message)>,
    pub evidence: usize,
    /// The absent members of each alarm that it raised.
    pub alarms: Vec<MemberSet>,
    pub now: Time,
}

impl One {
    /// Member `me` of the [epoch] of four.
    pub fn start(me: Member) -> One {
        One::wake(epoch(0), me, Vec::new(), Time::ZERO)
    }

    pub fn wake(epoch: Arc<Epoch>, me: Member, disk: Vec<Vec<u8>>, now: Time) -> One {
        let mut settings = Settings::default();
        if epoch.terms().model.bound().is_some() {
            settings.beat = Duration::from_secs(3600);
        }
        let (notes, key) = (Notes::default(), signer(me));
        let replica = Replica::new(epoch.clone(), key, notes, settings, &disk, now).unwrap();
        let mut one = One {
            epoch,
            replica,
            disk,
            sent: Vec::new(),
            evidence: 0,
            alarms: Vec::new(),
            now,
        };
        one.input(Input::Wake);
        one
    }

    /// Crashes and comes back from its disk.
    pub fn restart(self) -> One {
        let mut one = One::wake(self.epoch, self.replica.me(), self.disk, self.now);
        one.welcome();
        one
    }

    /// Under synchrony, all others answer that they have not voted yet.
    pub fn welcome(&mut self) {
        let me = MemberSet::one(self.replica.me());
        if self.epoch.terms().model.bound().is_none() {
            return;
        }
        for other in self.epoch.all().without(me).iter() {
            let welcome = Welcome {
                spoken: 0,
                certificates: Vec::new(),
                proofs: Vec::new(),
            };
            self.hear(other, Message::Welcome(Box::new(welcome)));
        }
    }

    pub fn input(&mut self, input: Input) {
        self.replica.handle(self.now, input);
        while let Some(wish) = self.replica.next(self.now, &KEYS) {
            match wish {
                Effect::Say(to, message) => self.sent.push((to, (*message).clone())),
                Effect::Other(Output::Record(record)) => self.disk.push(record),
                Effect::Other(Output::Rewrite(records)) => self.disk = records,
                Effect::Other(Output::Asynchrony { absent, .. }) => self.alarms.push(absent),
                Effect::Other(Output::Evidence(evidence)) => {
                    assert!(evidence.verify(&self.epoch, &KEYS));
                    self.evidence += 1;
                }
                _ => {}
            }
        }
    }

    pub fn hear(&mut self, from: Member, message: impl Borrow<Message>) {
        let message = Arc::new(message.borrow().clone());
        self.input(Input::Message { from, message });
    }

    pub fn hear_vote(&mut self, from: Member, vote: Vote) {
        let signed = SignedVote::new(vote, &self.epoch, &*signer(from));
        self.hear(from, Message::Vote(signed));
    }

    /// Lets time pass: at once, or under synchrony in small steps, as its wake-ups would.
    pub fn wait(&mut self, time: Duration) {
        let until = self.now + time;
        let step = self.epoch.terms().model.bound().map(|bound| bound / 32);
        while self.now < until {
            self.now = (self.now + step.unwrap_or(time)).min(until);
            self.input(Input::Wake);
        }
    }

    /// Its votes, those in its proposals included.
    pub fn votes(&self) -> Vec<Vote> {
        let mut votes = Vec::new();
        for (_, message) in &self.sent {
            let vote = match message {
                Message::Vote(signed) => signed.vote,
                Message::Proposal(proposal) => {
                    let id = proposal.block.header.id();
                    match self.epoch.leader(id.view) == self.replica.me() {
                        true => Vote::Notarize(id),
                        // It forwards another's.
                        false => continue,
                    }
                }
                _ => continue,
            };
            if !votes.contains(&vote) {
                votes.push(vote);
            }
        }
        votes
    }

    pub fn has_sent(&self, is_it: impl Fn(&Message) -> bool) -> bool {
        self.sent.iter().any(|(_, message)| is_it(message))
    }
}

pub fn sign(member: Member, vote: Vote) -> SignedVote {
    SignedVote::new(vote, &epoch(0), &*signer(member))
}

/// A block with one command.
pub fn block(view: u64, parent: BlockId, text: &'static [u8]) -> SoundBlock {
    in_time::block(&epoch(0), view, parent, text)
}

pub fn proposal(block: &SoundBlock, justification: Vec<Certificate>) -> Message {
    proposal_in(&epoch(0), block, justification)
}

fn proposal_in(epoch: &Epoch, block: &SoundBlock, justification: Vec<Certificate>) -> Message {
    let leader = signer(epoch.leader(block.id().view));
    Message::Proposal(Proposal {
        block: block.block().clone(),
        signature: SignedVote::new(Vote::Notarize(block.id()), epoch, &*leader).signature,
        justification,
    })
}

/// A certificate with the first votes of these members, signed in an epoch.
pub fn certificate(claim: Claim, members: &[Member], epoch: &Epoch) -> Certificate {
    let (vote, _) = claim.votes();
    // A peer that is no member signs in the place of its number.
    let place = |member: &Member| epoch.position(CheapKeys::id(*member)).unwrap_or(*member);
    Certificate {
        claim,
        first: members.iter().map(place).collect(),
        second: MemberSet::EMPTY,
        signatures: (members.iter())
            .map(|member| SignedVote::new(vote, epoch, &*signer(*member)).signature)
            .collect(),
    }
}

/// Four members whose messages arrive at once.
pub type Cluster = World<Replica<Notes>, Talk>;

/// The network of the cluster, and what it observed.
pub struct Talk {
    /// Answers to clients.
    pub replies: Vec<(PeerId, Reply)>,
    /// The messages that get lost.
    pub lose: fn(&Message) -> bool,
    /// Members that nobody hears.
    pub silent: MemberSet,
    /// Bytes of commands and of log that members sent to each other.
    pub handed: usize,
    pub told: usize,
}

pub fn cluster(settings: Settings) -> Cluster {
    let start = |me| {
        let (epoch, signer, notes) = (epoch(0), signer(me), Notes::default());
        let replica = Replica::new(epoch, signer, notes, settings, &[], Time::ZERO);
        (me, replica.unwrap())
    };
    let talk = Talk {
        replies: Vec::new(),
        lose: |_| false,
        silent: MemberSet::EMPTY,
        handed: 0,
        told: 0,
    };
    World::new((0..4).map(start), Arc::new(KEYS), talk)
}

impl Course<Replica<Notes>> for Talk {
    fn carry(
        &mut self,
        _: Time,
        from: usize,
        _: usize,
        message: &Arc<Message>,
    ) -> Option<Duration> {
        let heard = !self.silent.contains(from as Member) && !(self.lose)(message);
        heard.then_some(Duration::ZERO)
    }

    fn said(&mut self, from: usize, to: MemberSet, message: &Arc<Message>) {
        match &**message {
            _ if self.silent.contains(from as Member) || (self.lose)(message) => {}
            Message::Commands(commands) => {
                let bytes: usize = commands.iter().map(Command::size).sum();
                self.handed += bytes * to.len();
            }
            Message::Tail(_) => self.told += message.encode().len(),
            _ => {}
        }
    }

    fn wanted(&mut self, _by: usize, output: Output) {
        if let Output::Reply { client, reply } = output {
            self.replies.push((client, reply));
        }
    }
}

/// The same for clusters under synchrony.
pub mod in_time {
    use super::*;

    pub const BOUND: Duration = Duration::from_secs(1);

    pub fn epoch(size: Member) -> Arc<Epoch> {
        let members = (0..size).map(CheapKeys::id).collect();
        let terms = Terms {
            model: Model::Synchrony { bound: BOUND },
            ..Terms::default()
        };
        Arc::new(Epoch::new(Hash([1; 32]), Hash([2; 32]), 0, terms, members).unwrap())
    }

    /// A member of a cluster of this size. All others have answered its greeting.
    pub fn welcomed(me: Member, size: Member) -> One {
        let mut one = One::wake(epoch(size), me, Vec::new(), Time::ZERO);
        one.welcome();
        one
    }

    impl One {
        pub fn voted(&self, vote: Vote) -> bool {
            self.votes().contains(&vote)
        }

        pub fn handed_on(&self, block: BlockId) -> Option<(MemberSet, Message)> {
            let mut sent = self.sent.iter();
            let is_it = |message: &Message| matches!(message, Message::Proposal(proposal) if proposal.block.header.id() == block);
            sent.find(|(_, message)| is_it(message)).cloned()
        }

        pub fn proved(&self) -> bool {
            self.has_sent(|message| matches!(message, Message::Evidence(_)))
        }
    }

    pub fn block(epoch: &Epoch, view: u64, parent: BlockId, text: &'static [u8]) -> SoundBlock {
        let command = Command {
            expires: 200,
            payload: text.into(),
        };
        SoundBlock::build(epoch, view, parent, vec![command])
    }

    pub fn proposal(epoch: &Epoch, block: &SoundBlock) -> Message {
        proposal_in(epoch, block, Vec::new())
    }

    pub fn certificate(epoch: &Epoch, claim: Claim, members: &[Member]) -> Message {
        Message::Certificates(vec![super::certificate(claim, members, epoch)])
    }

    /// Two blocks of view 1, which member 1 leads.
    pub fn two(epoch: &Epoch) -> (SoundBlock, SoundBlock) {
        let start = BlockId::start(epoch);
        (block(epoch, 1, start, b"a"), block(epoch, 1, start, b"b"))
    }
}
