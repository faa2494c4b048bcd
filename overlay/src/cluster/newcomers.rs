//! Services for peers that cannot use the log themselves: members submit their commands, offer them places, call new
//! members, and serve guests.

use super::{
    Agreement,
    command::{Ask, ClusterCommand, LogEntry},
    neighbour_sync::Recently,
};
use crate::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
        wire::encode,
    },
    io::Refusal,
    message::Message,
};
use bytes::Bytes;
use hamlet_consensus::reconfiguration::Transfer;
use std::collections::{BTreeMap, BTreeSet};

/// A new member that was not heard yet is called after 1, 2, 4 and then every 8 s. This many members call at a time.
const CALL_EVERY: Duration = Duration::from_secs(1);
const CALLERS: usize = 3;
/// How often a peer may have a command submitted for it.
pub(super) const SUBMIT_EVERY: Duration = Duration::from_secs(1);
/// The most peers whose submissions are counted; others are refused.
const MAX_ASKERS: usize = 64;

/// The peers that this member acts for, and when.
pub(super) struct Newcomers {
    /// When each peer last had a command submitted for it.
    submissions: BTreeMap<PeerId, Time>,
    /// Peers that recently asked to be guests here.
    welcomed: Recently,
    /// New members that were not heard yet as members.
    unheard: BTreeSet<PeerId>,
    /// When to call them next, and how often members did in this epoch.
    call_at: Time,
    rounds: usize,
    /// When to repeat the offers of places, and how often members did.
    offer_at: Time,
    offered: usize,
}

impl Default for Newcomers {
    fn default() -> Newcomers {
        Newcomers {
            submissions: BTreeMap::new(),
            welcomed: Recently::default(),
            unheard: BTreeSet::new(),
            call_at: Time::NEVER,
            rounds: 0,
            offer_at: Time::NEVER,
            offered: 0,
        }
    }
}

impl Agreement {
    /// Submits a command for a peer that cannot: a member that lost its store or leaves, or a peer that wants a place.
    pub fn submit_for(
        &mut self,
        now: Time,
        from: PeerId,
        command: ClusterCommand,
    ) -> Result<(), Refusal> {
        let member = self.epochs.newest().position(from).is_some();
        let may = match &command {
            ClusterCommand::Said(said) => {
                let own = matches!(said.entry, LogEntry::Lost { .. } | LogEntry::Leave);
                member && said.by == from && own
            }
            ClusterCommand::Ask(ask) => ask.card.peer == from,
            ClusterCommand::Claim(claim) => claim.peer == from,
            ClusterCommand::Neighbour(_)
            | ClusterCommand::Walks(_)
            | ClusterCommand::Evidence(_)
            | ClusterCommand::Location(_) => false,
        };
        if !may {
            return Err(Refusal::NotOwed);
        }
        self.newcomers
            .submissions
            .retain(|_, last| now < *last + SUBMIT_EVERY);
        if self.newcomers.submissions.contains_key(&from)
            || self.newcomers.submissions.len() >= MAX_ASKERS
        {
            return Err(Refusal::TooManyRequests);
        }
        self.newcomers.submissions.insert(from, now);
        if matches!(command, ClusterCommand::Ask(_)) && now < self.quiet_until() {
            return Ok(());
        }
        // Otherwise anybody could fill the log in the name of members, and each of them would pass it on.
        if !self.state().is_some_and(|state| state.has_effect(&command)) {
            return Ok(());
        }
        // In a stalled cluster members would pass the request to each other again and again. Its sender repeats it.
        if matches!(command, ClusterCommand::Ask(_)) && self.stalls_at() <= now {
            return Ok(());
        }
        self.submit_once(now, &command);
        Ok(())
    }

    /// When it has to call new members or repeat offers.
    pub(super) fn newcomers_at(&self) -> Time {
        self.newcomers.call_at.min(self.newcomers.offer_at)
    }

    /// The state has changed: it may offer somebody a place.
    pub(super) fn look_for_offered(&mut self) {
        let offers = self
            .state()
            .is_some_and(|state| state.offered().next().is_some());
        if offers && self.newcomers.offer_at == Time::NEVER {
            self.newcomers.offer_at = self.now;
        }
    }

    /// An epoch begins: tell guests at once, and call new members that were not heard yet a little later.
    pub(super) fn begin_calling(&mut self) {
        let before = self.epochs.chain().last_transition();
        let was_there = |peer: &PeerId| {
            before.is_none_or(|(before, _)| before.position(*peer).is_some())
                && !self.newcomers.unheard.contains(peer)
        };
        let members = self.epochs.newest().members().iter();
        let unheard = members.filter(|peer| **peer != self.me && !was_there(peer));
        self.newcomers.unheard = unheard.copied().collect();
        self.newcomers.call_at = self.now;
        self.newcomers.rounds = 0;
    }

    /// Sends the last transition to guests and unheard members, if it is time. Members take turns.
    pub(super) fn call(&mut self) -> Option<()> {
        if self.newcomers.call_at > self.now {
            return None;
        }
        self.newcomers.call_at = Time::NEVER;
        let replica = self.epochs.replica()?;
        let epoch = replica.epoch();
        let (size, me) = (epoch.size(), epoch.position(self.me)?);
        let (_, transition) = self.epochs.chain().last_transition()?;
        let round = self.newcomers.rounds;
        let called = match round {
            0 => self.guests(),
            _ => {
                let was_heard = |place| replica.last_heard(place).is_some();
                let unheard = &mut self.newcomers.unheard;
                unheard.retain(|peer| !epoch.position(*peer).is_some_and(was_heard));
                unheard.iter().copied().collect()
            }
        };
        let body = Transfer::Transitions(vec![transition.clone()]).encode();
        if round == 0 || !called.is_empty() {
            self.newcomers.rounds += 1;
            self.newcomers.call_at = self.now + CALL_EVERY * (1 << round.saturating_sub(1).min(3));
        }
        let turn = (usize::from(me) + round * CALLERS) % size;
        if turn < CALLERS && !called.is_empty() {
            self.tell_lineage(called.clone());
            self.tell_decided(called, &Message::Transfer, body.into());
        }
        Some(())
    }

    /// Tells peers about their offers, if it is time. Members take turns.
    pub(super) fn offer(&mut self) -> Option<()> {
        if self.newcomers.offer_at > self.now {
            return None;
        }
        self.newcomers.offer_at = Time::NEVER;
        let offered: Vec<PeerId> = self.state()?.offered().collect();
        let newest = self.epochs.newest();
        let (size, epoch) = (newest.size(), newest.number());
        let me = usize::from(newest.position(self.me)?);
        if offered.is_empty() {
            return None;
        }
        let turn = (me + self.newcomers.offered * CALLERS) % size;
        self.newcomers.offered += 1;
        self.newcomers.offer_at = self.now + CALL_EVERY;
        let cluster = self.cluster;
        if turn < CALLERS {
            self.tell_lineage(offered.clone());
            self.tell(offered, Message::Offer { cluster, epoch }, Bytes::new());
        }
        Some(())
    }

    /// Tells peers that are led to the own cluster its lineage, if the cluster's number does not tell it.
    fn tell_lineage(&mut self, to: Vec<PeerId>) {
        if self.numbers.lineage(self.cluster).is_none() {
            let lineage = encode(&self.lineage).into();
            self.tell(to, Message::Lineage, lineage);
        }
    }

    /// Whether this member may serve a peer that waits for a place here. The log does not decide this: that could take
    /// long, or never happen.
    pub fn welcome(&mut self, now: Time, from: PeerId, ask: &Ask) -> Result<(), Refusal> {
        if !self.newcomers.welcomed.take(from, now) {
            return Err(Refusal::TooManyRequests);
        }
        let state = self.state().filter(|_| self.is_member());
        let is_welcome = state.is_some_and(|state| state.welcomes(ask));
        match is_welcome && ask.card.peer == from {
            true => Ok(()),
            false => Err(Refusal::NotOwed),
        }
    }

    /// The peers that recently asked this cluster for a walk and have no place in it, and new members.
    pub fn guests(&self) -> Vec<PeerId> {
        let Some(state) = self.state().filter(|_| self.is_member()) else {
            return Vec::new();
        };
        state.guests().chain(self.new_members()).collect()
    }

    /// The members that the last transition brought. For segments that earlier epochs govern they are guests.
    fn new_members(&self) -> impl Iterator<Item = PeerId> {
        let before = self.epochs.chain().last_transition();
        let new = before.into_iter().flat_map(|(before, transition)| {
            // New members of a cluster that has split off count too.
            let next = transition.successors.iter();
            let next = next.flat_map(|config| config.members.iter());
            next.filter(|peer| before.position(**peer).is_none())
        });
        new.copied()
    }
}
