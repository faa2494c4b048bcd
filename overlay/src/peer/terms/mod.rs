//! Terms: how a peer takes up a [roster](crate::network::roster), in a network that has an owner.
//!
//! - **term start**: a roster of a greater term arrives → store it, stop voting in the old cluster, and begin in the new
//!   one. Connect to the new cluster members and neighbours at once, but relay as before until the segments that the
//!   roster names. Old links stay for as long as those of any replaced epoch.
//! - **quiet start**: a term of several clusters is under 30 s old, and the owner is up → members prepare no beacon, and nobody asks for a
//!   walk (for 75 s during a show). Under heavy churn the next term comes first, and that work would be lost.
//! - **term fencing**: a linked peer is in another term → ignore what it says about clusters.
//!
//! | module | question |
//! | --- | --- |
//! | [`roll`] | how do roll calls reach everybody, and answers the owner? |
//! | [`owner`] | when does the owner call the roll, and whom does it list? |
//! | [`withholders`] | whom does it leave out for giving nothing? |
//! | [`spread`] | how does a roster reach everybody? |
mod owner;
mod roll;
mod spread;
mod withholders;

use super::{Locations, Peer};
use crate::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
    },
    cluster::Start,
    io::{Event, Output},
    network::{
        admission::Admission,
        genesis::Network,
        roster::{Mutant, Term},
    },
};
use owner::Owner;
use roll::Roll;
use spread::Spread;
use std::collections::BTreeSet;

/// A term governs a stream this long after the owner signed its roster: enough to spread that, and for hole punching.
const LEAD: Duration = Duration::from_secs(5);
/// Receivers tell their new cluster what they want this many segments before it has to deliver.
const TELL_AHEAD: u64 = 4;
/// The quiet start of a term.
const QUIET: Duration = Duration::from_secs(30);
/// The same for walks during a show: guests relay as members do, and a walk ends the term.
const QUIET_IN_SHOW: Duration = Duration::from_secs(75);
/// A peer's own address record counts as newer than the roster if it came after this long before that.
const ROLL_AND_SPREAD: Duration = Duration::from_secs(10);

/// A peer's part in the terms of its network.
#[derive(Default)]
pub(super) struct Terms {
    roll: Roll,
    spread: Spread,
    owner: Option<Owner>,
    /// When this peer took up its term.
    since: Time,
    /// The members of the roster whose addresses the driver was told.
    told: BTreeSet<PeerId>,
}

impl Terms {
    /// When something is to be done.
    pub fn due(&self) -> Time {
        let owner = self.owner.as_ref().map_or(Time::NEVER, Owner::due);
        self.roll.due().min(self.spread.due()).min(owner)
    }

    /// A link is gone.
    pub fn disconnected(&mut self, peer: PeerId) {
        self.spread.disconnected(peer);
    }
}

impl Peer {
    /// The term that this peer is in; `None` for that of the genesis.
    fn term(&self) -> Option<Term> {
        self.context
            .view
            .founding
            .roster()
            .map(|roster| roster.term())
    }

    /// Whether a linked peer is known to belong to the network.
    fn is_admitted(&self, peer: PeerId) -> bool {
        let (context, network) = (&self.context, &self.context.view.founding);
        let has_shown = |link| context.is_admitted(link);
        (network.lists(peer) || context.links.find(peer).is_some_and(has_shown))
            && !network.excludes(peer)
    }

    /// Whether a linked peer has yet to show its invitation. Until then it learns no addresses, and applications do not hear of it.
    pub(super) fn is_uninvited(&self, peer: PeerId) -> bool {
        let network = &self.context.view.founding;
        matches!(network.admitted().policy, Admission::Invitation { .. }) && !self.is_admitted(peer)
    }

    /// Takes part in roll calls from now on, if the network has an owner.
    pub(super) fn begin_terms(&mut self, start: &Start) {
        let (owner, now) = (self.context.view.founding.owner(), self.context.now);
        self.terms.since = now;
        match owner {
            Some(owner) if owner == self.context.me => {
                self.terms.owner = Some(Owner::new(now, start.forgetful || start.stored.lost));
                if !Mutant::TrustedBackup.is_on() {
                    self.join.distrust_store(&mut self.context, &start.stored);
                }
            }
            Some(_) => self.terms.roll.begin(now),
            None => {}
        }
    }

    /// Does what is due about terms.
    pub(super) fn attend_to_terms(&mut self) {
        if self.terms.due() <= self.context.now {
            self.attend_to_roll();
            self.ask_for_roster();
        }
        self.act_as_owner();
        let context = &mut self.context;
        if let Some(first) = context.view.coming() {
            // A peer that gets no stream from its old cluster has nothing to wait for.
            let is_near = first.is_empty()
                || self.streams.live(context) == 0
                || self.streams.is_near(first, TELL_AHEAD);
            if is_near || self.terms.since + LEAD <= context.now {
                self.switch_streams();
            }
        }
    }

    /// When the quiet start of the term ends: for the beacon, and for all else.
    pub(super) fn quiet_until(&self) -> (Time, Time) {
        let network = &self.context.view.founding;
        let end = |quiet| match network.roster() {
            _ if network.clusters().len() == 1 || network.owner().is_none() => Time::ZERO,
            Some(_) => self.owner_up_until().min(self.terms.since + quiet),
            None => self.terms.since + ROLL_AND_SPREAD,
        };
        let is_live = self.streams.live(&self.context) != 0;
        (end(QUIET), end(if is_live { QUIET_IN_SHOW } else { QUIET }))
    }

    /// When the streams switch to the present term at the latest, if they have not yet.
    pub(super) fn switches_at(&self) -> Time {
        let coming = self.context.view.coming();
        coming.map_or(Time::NEVER, |_| self.terms.since + LEAD)
    }

    /// Lets the present term govern the streams from the segments that its roster names.
    fn switch_streams(&mut self) {
        if let Some(change) = self.context.view.take_coming() {
            self.context.change_view(vec![change]);
            self.streams.follow_view(&mut self.context);
            self.join.look_again();
        }
    }

    /// Takes up the term of this network.
    fn enter_term(&mut self, network: Network) {
        let Some(roster) = network.roster().cloned() else {
            return;
        };
        self.switch_streams();
        self.terms
            .spread
            .replace(self.context.view.founding.roster().cloned());
        self.terms.since = self.context.now;
        self.terms.told.clear();
        self.context
            .view
            .enter(network, self.context.me, roster.head.first.clone());
        self.streams.follow_publishers(&mut self.context);
        self.locations = Locations::after(&self.locations);
        self.announce_term();
        self.context.event(Event::Term(roster.clone()));
        self.join.begin_term(&mut self.context, &roster);
        self.context.follow_view();
        self.streams.follow_view(&mut self.context);
    }

    /// The addresses that the driver needs before it connects to a member of the roster.
    pub(super) fn addresses_for(&mut self, peer: PeerId) -> Option<Output> {
        let member = self.context.view.founding.roster()?.member(peer)?;
        let has_moved = (self.addresses.came_at(peer))
            .is_some_and(|at| at + ROLL_AND_SPREAD > self.terms.since);
        let is_news = !has_moved && !member.addresses.is_empty() && self.terms.told.insert(peer);
        is_news.then(|| Output::Addresses(peer, member.addresses.clone()))
    }
}
