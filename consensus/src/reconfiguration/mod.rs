//! How a peer goes from one epoch of its cluster to the next.
//!
//! A [`Replica`] is a member of one epoch; an [`EpochManager`] runs the replicas of one peer, one epoch after the other.
//! Members are added, removed and replaced, many in one decision, and a cluster can split. Like a replica, it is a state
//! machine without IO or a clock. The application decides when an epoch ends.
//!
//! **Log split**: both epochs that follow begin with the same state, and a command that did not run goes with the
//! member that submitted it. A Byzantine member can submit it in the other cluster too, so if that matters the application binds
//! commands to a cluster.
//!
//! # Why it is safe
//!
//! *One epoch has one end.* Its last height is the first at which the log names successors, and all members execute the
//! log alike. Two different seals of a height would need an honest signer in common. So there is one transition for an
//! epoch, and one epoch for a cluster and number. An epoch's id covers its members and its first state, and every
//! signature covers the id: no signature of one epoch counts in another.
//!
//! *All epochs share one log.* An epoch begins with the last state of the one before, void commands change nothing, and
//! heights and the ids of executed commands go on. So order and exactly-once execution hold across epochs.
//!
//! *Leaps.* Of `f + 1` members of a trusted epoch one is honest. It signed the end of the later epoch, so it had
//! executed that epoch's log, which it reached by transitions or leaps of its own. So the later epoch belongs to the
//! cluster's one chain. A leap trusts `f + 1` former members, a transition a quorum; both are as old as the epoch that
//! one starts from. Start from a recent one: the keys of members that left long ago may be in anybody's hands.
//!
//! *Crashes.* An epoch's votes come after its first state on disk. A store without a whole first state was never voted
//! from: it is dropped, and the epoch before leads there again, which is forgotten only after a quorum of the next has
//! begun.
//!
//! *A lost disk* is not a crash: such a member could contradict itself in its present epoch. It counts as faulty until
//! an epoch begins in which it cannot have spoken, one that names a number chosen after the loss (**abstention after
//! disk loss**). An empty store looks like a lost one, so the driver says which it is.
//!
//! # Why it is live
//!
//! The honest members of an ended epoch all reach its last height, and repeat the seal until it is there. At least one
//! of them is up, tells the next members at every beat, and has the state. So all honest members of the next epoch
//! begin, `q` of them sign its first state, and the old members stop. A peer that was away finds somebody to guide it
//! as long as a member of an epoch that it remembers is there.
//!
//! *Under synchrony* members leave an epoch at different times, while an honest one may be behind, alone with up to `f`
//! Byzantine members, who form a quorum with it. Whoever leaves first sends the end to all who did not sign it, and stays
//! for 2Δ. A member that heard of the end builds nothing past it; one that makes a view void before that is answered by
//! members that are still there. The fault bound still applies: at any time at most `f` members of an epoch are Byzantine
//! or have crashed, and a member that left the network counts as crashed for those still behind.

mod chain;
mod io;
mod joining;
mod message;
mod retiring;
mod start;
mod transfer;
mod transition;

pub use chain::{Chain, MAX_CHAIN, Way};
pub use io::{Input, Output, Store, Stored, Write};
pub use message::{MAX_TRANSITIONS, Parcel, Transfer};
pub use transition::{EpochTransition, Leap, Tag, tag};

use crate::{
    Epoch, Replica, Settings,
    application::Application,
    check::{CheckId, Verdict},
    command::Command,
    identity::{PeerId, Signer},
    io as member_io,
    message::Message,
    time::Time,
    wire,
};
use bytes::Bytes;
use joining::Joining;
use retiring::Retiring;
use start::Early;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};
use transfer::{Pending, Visitors};

/// The most own commands that wait for an epoch to begin.
const MAX_WAITING: usize = 1024;

/// A replica, and when it wants to be woken.
#[derive(Clone)]
struct Running<A> {
    tag: Tag,
    replica: Replica<A>,
    alarm: Time,
}

/// A peer going through the epochs of its cluster.
#[derive(Clone)]
pub struct EpochManager<A> {
    me: PeerId,
    signer: Arc<dyn Signer>,
    /// In its first state.
    application: A,
    settings: Settings,
    now: Time,
    chain: Chain,
    /// When it came to the newest epoch.
    went_on: Time,
    /// Its replica in the newest epoch, once it has begun.
    member: Option<Running<A>>,
    /// Its replicas in ended epochs, oldest first.
    retiring: VecDeque<Retiring<A>>,
    joining: Option<Joining>,
    /// Own commands that no epoch has taken yet.
    waiting: VecDeque<Bytes>,
    /// Own commands that the last epoch left over.
    left_over: Vec<Command>,
    /// Whether it only follows the chain.
    abstains: bool,
    visitors: Visitors,
    early: Early,
    pending: BTreeMap<CheckId, Pending>,
    next_check: CheckId,
    /// When to ask next what followed, and how often it has asked.
    seek: (Time, usize),
    /// A peer that may know what followed, and may be no member of the newest epoch.
    guide: Option<PeerId>,
    alarm: Time,
    outputs: VecDeque<Output>,
}

impl<A: Application + Clone> EpochManager<A> {
    /// Takes in an input. The outputs come from [`EpochManager::poll`].
    pub fn handle(&mut self, now: Time, input: Input) {
        self.now = self.now.max(now);
        match input {
            Input::Wake => {}
            Input::Parcel { from, parcel } => match parcel {
                Parcel::Agreement(tag, message) => self.on_message(from, tag, message),
                Parcel::Transfer(transfer) => self.on_transfer(from, transfer),
            },
            Input::Checked(Some(tag), verdict) => self.on_member_verdict(tag, verdict),
            Input::Checked(None, verdict) => self.on_verdict(verdict),
            Input::Submit(payloads) => {
                let room = MAX_WAITING.saturating_sub(self.waiting.len());
                self.waiting.extend(payloads.into_iter().take(room));
            }
            Input::Client { client, command } => {
                self.hand_to_member(member_io::Input::Client { client, command });
            }
            Input::TakePart => self.take_part(),
            Input::Guide(guide) => {
                self.guide = Some(guide);
                self.seek.0 = self.now;
            }
        }
        self.settle();
    }

    /// The next output. Carry them out in this order.
    pub fn poll(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Applies the rules.
    fn settle(&mut self) {
        let now = self.now;
        for running in running(&mut self.member, &mut self.retiring) {
            if running.alarm <= now {
                running.alarm = Time::NEVER;
                running.replica.handle(now, member_io::Input::Wake);
            }
        }
        self.submit_waiting();
        self.carry_out();
        while self.look_for_end() {
            self.submit_waiting();
            self.carry_out();
        }
        self.retire();
        self.deliver_transitions();
        self.join();
        self.ask_after_early();
        self.seek();
        if let Some(ways) = self.chain.take_shortened() {
            let links = ways.iter().map(wire::encode).collect();
            self.write(Write::Relink(links));
        }
        self.set_alarm();
    }

    fn write(&mut self, write: Write) {
        self.outputs.push_back(Output::Write(write));
    }

    fn hand_to_member(&mut self, input: member_io::Input) {
        if let Some(member) = &mut self.member {
            member.replica.handle(self.now, input);
        }
    }

    fn submit_waiting(&mut self) {
        if (self.member.as_ref()).is_none_or(|member| member.replica.is_over()) {
            return;
        }
        let left_over = std::mem::take(&mut self.left_over);
        if !left_over.is_empty() {
            self.hand_to_member(member_io::Input::Carry(left_over));
        }
        let payloads: Vec<Bytes> = self.waiting.drain(..).collect();
        if !payloads.is_empty() {
            self.hand_to_member(member_io::Input::Submit(payloads));
        }
    }

    fn on_message(&mut self, from: PeerId, name: Tag, message: Arc<Message>) {
        for running in running(&mut self.member, &mut self.retiring) {
            if running.tag == name {
                if let Some(from) = running.replica.epoch().position(from) {
                    let input = member_io::Input::Message { from, message };
                    running.replica.handle(self.now, input);
                }
                return;
            }
        }
        self.on_stray(from, name, message);
    }

    fn on_member_verdict(&mut self, name: Tag, verdict: Verdict) {
        let mut running = running(&mut self.member, &mut self.retiring);
        if let Some(running) = running.find(|running| running.tag == name) {
            (running.replica).handle(self.now, member_io::Input::Checked(verdict));
        }
    }

    /// Hands out the replicas' outputs.
    fn carry_out(&mut self) {
        for running in running(&mut self.member, &mut self.retiring) {
            while let Some(output) = running.replica.poll() {
                let tag = running.tag;
                let epoch = running.replica.epoch();
                self.outputs.push_back(match output {
                    member_io::Output::Record(record) => Output::Write(Write::Record(tag, record)),
                    member_io::Output::Sync => Output::Write(Write::Sync(tag)),
                    member_io::Output::Rewrite(records) => {
                        Output::Write(Write::Rewrite(tag, records))
                    }
                    member_io::Output::Check(check) => Output::Check(Some(tag), check),
                    member_io::Output::Send { to, message } => Output::Send(
                        to.iter().filter_map(|to| epoch.peer(to)).collect(),
                        Parcel::Agreement(tag, message),
                    ),
                    member_io::Output::WakeAt(time) => {
                        running.alarm = time;
                        continue;
                    }
                    member_io::Output::Executed(outcome) => Output::Executed(tag, outcome),
                    member_io::Output::Restored(height) => Output::Restored(tag, height),
                    member_io::Output::Rejected { command, why } => {
                        Output::Rejected { command, why }
                    }
                    member_io::Output::Reply { client, reply } => Output::Reply { client, reply },
                    member_io::Output::Evidence(evidence) => {
                        Output::Evidence(epoch.clone(), evidence)
                    }
                    member_io::Output::Asynchrony { view, absent } => Output::Asynchrony {
                        epoch: epoch.clone(),
                        view,
                        absent,
                    },
                    member_io::Output::Forked(certificate) => {
                        Output::Forked(epoch.clone(), certificate)
                    }
                });
            }
        }
    }

    fn set_alarm(&mut self) {
        let alarms = [
            self.member.as_ref().map(|member| member.alarm),
            (self.retiring.iter())
                .map(|retiring| retiring.running.alarm.min(retiring.due()))
                .min(),
            (self.joining.as_ref()).map(|joining| joining.due(self.timeout())),
            self.wants_to_seek().then_some(self.seek.0),
            self.early.due(),
        ];
        let alarm = alarms.into_iter().flatten().min().unwrap_or(Time::NEVER);
        if alarm != self.alarm {
            self.alarm = alarm;
            self.outputs.push_back(Output::WakeAt(alarm));
        }
    }

    /// The newest epoch known.
    pub fn newest(&self) -> &Arc<Epoch> {
        self.chain.newest()
    }

    /// The epochs known.
    pub fn chain(&self) -> &Chain {
        &self.chain
    }

    /// Its replica in the newest epoch, once it has begun.
    pub fn replica(&self) -> Option<&Replica<A>> {
        self.member.as_ref().map(|member| &member.replica)
    }

    /// Whether it follows the chain and takes part in no epoch.
    pub fn abstains(&self) -> bool {
        self.abstains
    }

    /// Whether it still serves ended epochs.
    pub fn is_retiring(&self) -> bool {
        !self.retiring.is_empty()
    }
}

/// The replicas of all epochs that a peer takes part in.
fn running<'a, A>(
    member: &'a mut Option<Running<A>>,
    retiring: &'a mut VecDeque<Retiring<A>>,
) -> impl Iterator<Item = &'a mut Running<A>> {
    let retiring = retiring.iter_mut().map(|retiring| &mut retiring.running);
    member.iter_mut().chain(retiring)
}
