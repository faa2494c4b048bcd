//! The way to a new place, and out of the old one.
//!
//! - **call**: a cluster has a place for this peer, and sends it a transition → the peer does not take that on trust. It
//!   follows that cluster's epochs from the founding on, and goes there when one of them names it.
//! - **move**: it goes there → it takes part in the old cluster until an epoch there does without it.
//!
//! Otherwise several members that leave at once would leave a cluster that can decide nothing. The peer also follows
//! the old cluster's epochs for a while, as a guest does, since they govern the segments before the first of the new
//! place.

use super::Join;
use crate::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
        wire::encode,
    },
    cluster::{Agreed, Agreement, Outcome, Start, Step, command::LogEntry, state},
    context::PeerContext,
    io::{Event, Refusal},
    message::Message,
    network::lineage::Lineage,
    stream::Streams,
};
use hamlet_consensus::{
    check::Verdict,
    reconfiguration::{Tag, Transfer, Write},
};

/// The most calls that a peer follows at once; a newer one replaces the oldest.
const MAX_CALLS: usize = 4;
/// How long a peer follows a call, and how long it takes part in the cluster that it leaves.
const TIMEOUT: Duration = Duration::from_secs(30);
/// How often it tells that cluster that it leaves.
const SAY_EVERY: Duration = Duration::from_secs(4);
/// The most epochs in which it still takes part there. Its votes in them are not stored: it never comes back to one of
/// them, even after a crash, since [`Start::left`](crate::cluster::Start::left) names the last of them.
const MORE_EPOCHS: u64 = 8;

impl Start {
    /// Follows the cluster at the end of this lineage, and takes part there if this peer is a member.
    pub(super) fn follow(
        &self,
        context: &PeerContext,
        lineage: &Lineage,
    ) -> Option<Box<Agreement>> {
        let (signer, verifier) = (context.signer.clone(), context.verifier.clone());
        let founding = &context.view.founding;
        Agreement::start(founding, lineage, signer, verifier, self, context.now).ok()
    }

    /// Notes that this peer has, or looks for, its place elsewhere. It may still take part in some epochs of this
    /// cluster, and never comes back to these. Returns the newest epoch in which it may have taken part before this
    /// stay.
    pub(super) fn leave(&mut self, home: &Agreement) -> u64 {
        let before = self.left.get(&home.cluster()).copied().unwrap_or(0);
        let more = if home.is_member() { MORE_EPOCHS } else { 0 };
        // On the way to a cluster the epochs are those of another.
        if home.has_arrived() {
            let last = (home.epoch() + more).max(before);
            self.left.insert(home.cluster(), last);
        }
        before
    }

    /// Whether this peer may take part in this epoch of a cluster: it left the cluster before that, or was never there.
    pub(super) fn may_come_to(&self, cluster: u64, epoch: u64) -> bool {
        self.left.get(&cluster).is_none_or(|last| *last < epoch)
    }
}

/// A cluster that called this peer, because it has a place for it.
pub(super) struct Call {
    cluster: u64,
    agreement: Box<Agreement>,
    /// The tag of the cluster's founding epoch, which names its checks of signatures.
    name: Tag,
    /// The links to store if the peer goes there.
    links: Vec<Vec<u8>>,
    since: Time,
}

impl Call {
    /// When the call needs attention.
    pub fn due(&self) -> Time {
        self.agreement.follows_at().min(self.since + TIMEOUT)
    }
}

/// A peer's part in the cluster that it leaves.
pub(super) struct Departing {
    pub agreement: Box<Agreement>,
    /// The name of checks that belong to no epoch. No epoch has this tag.
    name: Tag,
    last_epoch: u64,
    /// The newest epoch in which it may have taken part before this stay.
    before: u64,
    /// The cluster. The peer takes no part in one that splits from it, since it has not noted that it would never come
    /// back there.
    cluster: u64,
    /// The newest epoch that the view knows.
    shown: u64,
    say_at: Time,
    until: Time,
}

impl Departing {
    fn new(agreement: Box<Agreement>, before: u64, now: Time) -> Departing {
        Departing {
            name: !agreement.newest(),
            cluster: agreement.cluster(),
            last_epoch: agreement.epoch() + MORE_EPOCHS,
            before,
            shown: agreement.epoch(),
            say_at: now,
            until: now + TIMEOUT,
            agreement,
        }
    }

    /// When it has to act.
    pub fn due(&self) -> Time {
        let say_at = match self.agreement.is_member() {
            true => self.say_at,
            false => Time::NEVER,
        };
        self.agreement.engine_at().min(say_at).min(self.until)
    }
}

impl Join {
    /// A message of an epoch's agreement arrives.
    pub fn on_agreement(
        &mut self,
        now: Time,
        from: PeerId,
        epoch: Tag,
        body: &[u8],
    ) -> Result<(), Refusal> {
        let Some(home) = &mut self.home else {
            return Ok(());
        };
        let left = self.departing.as_mut().map(|left| &mut left.agreement);
        let left = left.filter(|left| !home.knows(epoch) && left.concerns(epoch, from));
        left.unwrap_or(home).receive(now, from, epoch, body)
    }

    /// A place is offered to this peer: it claims the place if it wants it.
    pub fn on_offer(&self, context: &mut PeerContext, from: PeerId, cluster: u64, epoch: u64) {
        // If the peer may not take part yet in the next epoch, others would count on it in vain.
        let may_come = |start: &Start| start.may_come_to(cluster, epoch.saturating_add(1));
        let home = (self.home.as_ref()).filter(|_| self.start.as_ref().is_some_and(may_come));
        if let Some(claim) = home.and_then(|home| home.claim(cluster, epoch)) {
            context.tell(&[from], &Message::SubmitForMe, encode(&claim).into());
        }
    }

    /// Handles an epoch transfer message from this peer's cluster, or from one that calls it.
    pub fn on_transfer(
        &mut self,
        context: &PeerContext,
        from: PeerId,
        body: &[u8],
    ) -> Result<(), Refusal> {
        let now = context.now;
        let transfer = Transfer::decode(body).map_err(|_| Refusal::Malformed)?;
        if self.home.is_none() {
            return Ok(());
        }
        let called = self.begin_call(context, &transfer);
        // Clusters that split from one another share epochs. So pass news to all that it concerns, but a question only
        // to the first, so that it is answered once.
        let (tag, is_question) = (transfer.epoch(), transfer.is_question());
        let home = self.home.as_mut().map(|home| (None, home));
        let departing = self.departing.as_mut();
        let departing = departing.map(|left| (None, &mut left.agreement));
        let calls = self.calls.iter_mut();
        let calls = calls.map(|call| (Some(call.cluster), &mut call.agreement));
        let mut told = false;
        for (cluster, one) in home.into_iter().chain(departing).chain(calls) {
            let is_called = cluster.is_some() && cluster == called;
            if (is_called || one.concerns(tag, from)) && !(told && is_question) {
                one.transfer(now, from, transfer.clone());
                told = true;
            }
        }
        if let Some(home) = self.home.as_mut().filter(|_| !told) {
            // If this peer is behind, it learns what the message is about.
            home.transfer(now, from, transfer);
        }
        Ok(())
    }

    /// Follows another cluster from now on, if these transitions name the peer as a member there. Anybody may send them.
    fn begin_call(&mut self, context: &PeerContext, transfer: &Transfer) -> Option<u64> {
        let Transfer::Transitions(transitions) = transfer else {
            return None;
        };
        let home = self.home.as_ref()?;
        // If several walks of a peer are under way, the first place counts.
        if self.is_leaving() || !home.wants_walk() {
            return None;
        }
        // The peer follows the own cluster's successors anyway.
        let elsewhere = transitions.iter().filter(|one| !home.knows(one.ended));
        let mut successors = elsewhere.flat_map(|one| &one.successors);
        let config = successors.find(|config| config.members.contains(&context.me))?;
        let cluster = state::number_of(context.view.founding.numbers(), config)?;
        let start = self.start.as_ref()?;
        if cluster == home.cluster() || !start.may_come_to(cluster, config.number) {
            return None;
        }
        if self.calls.iter().any(|call| call.cluster == cluster) {
            return Some(cluster);
        }
        // If that cluster split from the own one, or the other way round, the call must not lead back home.
        let mut start = start.clone();
        start.leave(home);
        let agreement = start.follow(context, &self.lineages.of(context, cluster)?)?;
        if self.calls.len() == MAX_CALLS {
            self.calls.remove(0);
        }
        self.calls.push(Call {
            cluster,
            name: agreement.newest(),
            agreement,
            links: Vec::new(),
            since: context.now,
        });
        Some(cluster)
    }

    /// Follows the clusters that call, and goes to the first where this peer is a member.
    pub fn follow_calls(&mut self, context: &mut PeerContext) {
        if self.calls.is_empty() {
            return;
        }
        let now = context.now;
        let home = self.home.as_deref().map(Agreement::cluster);
        self.calls
            .retain(|call| now < call.since + TIMEOUT && Some(call.cluster) != home);
        for place in 0..self.calls.len() {
            let call = &mut self.calls[place];
            call.agreement.wake(now);
            while let Some(outcome) = call.agreement.poll() {
                match outcome {
                    Outcome::Step(Step::Write(Write::Link(link))) => call.links.push(link),
                    Outcome::Step(Step::Write(Write::Relink(links))) => call.links = links,
                    Outcome::Step(Step::Check(_, check)) => {
                        context.agreement(Step::Check(Some(call.name), check));
                    }
                    Outcome::Step(step @ Step::Send { .. }) => context.agreement(step),
                    // It takes no part there yet.
                    _ => {}
                }
            }
            let epoch = call.agreement.epoch();
            let start = self.start.as_ref().filter(|_| call.agreement.names_me());
            if start.is_some_and(|start| start.may_come_to(call.cluster, epoch)) {
                let call = self.calls.remove(place);
                return self.go_to(context, call);
            }
        }
    }

    /// Moves to another cluster, and begins to leave the old one.
    fn go_to(&mut self, context: &mut PeerContext, call: Call) {
        if let Some((home, start)) = self.home.take().zip(self.start.as_mut()) {
            let before = start.leave(&home);
            // The old cluster serves it as a guest until it has begun here.
            self.departing = Some(Departing::new(home, before, context.now));
        }
        self.calls.clear();
        context.event(Event::Agreed(Agreed::Moved(call.cluster)));
        let lineage = call.agreement.lineage().clone();
        self.settle(context, call.cluster, lineage, call.links);
        // It takes part from the first epoch in which it cannot have voted.
        self.replace_home(Some(call.agreement));
    }

    /// Makes the driver begin a journal for another cluster.
    pub(super) fn settle(
        &self,
        context: &mut PeerContext,
        cluster: u64,
        lineage: Lineage,
        links: Vec<Vec<u8>>,
    ) {
        let left = self.start.as_ref().map(|start| start.left.clone());
        context.agreement(Step::Settle {
            cluster,
            lineage,
            left: left.unwrap_or_default(),
        });
        for link in links {
            context.agreement(Step::Write(Write::Link(link)));
        }
    }

    /// Does its remaining part in the cluster that this peer leaves.
    pub fn go_on_departing(&mut self, context: &mut PeerContext, streams: &Streams) {
        let now = context.now;
        let Some(departing) = &mut self.departing else {
            return;
        };
        let agreement = &mut departing.agreement;
        agreement.wake(now);
        if agreement.cluster() != departing.cluster {
            self.departing = None;
            return self.follow_contacts(context);
        }
        if departing.say_at <= now && agreement.is_member() {
            departing.say_at = now + SAY_EVERY;
            let command = agreement.say(LogEntry::Leave);
            agreement.propose(now, &command);
        }
        agreement.help_on(|| streams.heads());
        while let Some(outcome) = agreement.poll() {
            match outcome {
                Outcome::Step(Step::Check(name, check)) => {
                    let name = name.unwrap_or(departing.name);
                    context.agreement(Step::Check(Some(name), check));
                }
                Outcome::Step(step @ Step::Send { .. }) => context.agreement(step),
                Outcome::Evidence(proof) => context.prove(proof),
                _ => {}
            }
        }
        let epoch = agreement.epoch();
        if std::mem::replace(&mut departing.shown, epoch) < epoch
            && let Some(change) = agreement.own_change(context.view.parameters.n)
        {
            context.change_view(vec![change]);
        }
        if epoch > departing.last_epoch || departing.until <= now {
            // It took part in no epoch that it has not reached.
            if let Some(start) = self.start.as_mut().filter(|_| agreement.has_arrived()) {
                let last = epoch.max(departing.before);
                start.left.insert(departing.cluster, last);
            }
            self.departing = None;
            self.follow_contacts(context);
        }
    }

    /// The driver has checked signatures for a cluster that this peer takes part in, follows or leaves.
    pub fn checked(&mut self, now: Time, name: Option<Tag>, verdict: Verdict) {
        let mut calls = self.calls.iter_mut();
        if let Some(call) = calls.find(|call| Some(call.name) == name) {
            return call.agreement.checked(now, None, verdict);
        }
        if let Some((departing, name)) = self.departing.as_mut().zip(name) {
            let name = Some(name).filter(|name| *name != departing.name);
            if name.is_none_or(|name| departing.agreement.knows(name)) {
                return departing.agreement.checked(now, name, verdict);
            }
        }
        let name = match name {
            name if name == self.name_of_checks() => None,
            Some(epoch) => Some(epoch),
            None => return,
        };
        if let Some(home) = &mut self.home {
            home.checked(now, name, verdict);
        }
    }
}
