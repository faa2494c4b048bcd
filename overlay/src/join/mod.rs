//! Where a peer has its place, and how it comes to one: the cluster that it is in or follows, the one that it leaves, and those
//! that call it.
//!
//! Nobody chooses its cluster. A newcomer asks any member for the way ([`newcomer`]), waits beside that cluster as a guest
//! ([`hosting`]), and asks for a walk. The cluster where the walk ends calls it, and it goes there ([`moving`]). [`Phase`] says how
//! far it is. `docs/hacking/tour.md` follows one newcomer from file to file.

mod delivery_monitor;
mod hosting;
mod lineages;
mod moving;
mod newcomer;
mod term;

use crate::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
    },
    cluster::{Agreed, Agreement, Outcome, Papers, Part, Start, Step, command::LogEntry},
    context::PeerContext,
    io::{Event, Output},
    network::view::Change,
    stream::Streams,
};
use bytes::Bytes;
use delivery_monitor::DeliveryMonitor;
use hamlet_consensus::{
    reconfiguration::{Stored, Tag},
    replica::StartError,
};
use hosting::Visitors;
use lineages::Lineages;
use moving::{Call, Departing};
use newcomer::{Contacts, Waiting};
use std::collections::BTreeMap;

/// How often a peer that leaves says so: an epoch that is about to end may be closed to it.
const SAY_EVERY: Duration = Duration::from_secs(2);

/// How far a peer is on its way to a place in a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// It takes no part in any cluster.
    Idle,
    /// It knows the founding of a network, and asks its contacts for a cluster that goes on.
    Searching,
    /// It follows the epochs of a cluster that a member told it of.
    Following,
    /// It waits beside that cluster, is served there, and asks for a walk unless it only watches.
    Guest,
    /// An epoch names it: it fetches the state, or waits until it may take part.
    Joining,
    /// It takes part.
    Member,
    /// It takes part, and looks for a place elsewhere: its cluster stands still, has dissolved or does not serve it.
    Moving,
    /// It gives up its place.
    Leaving,
}

impl Phase {
    /// The phases that may follow this one, and what leads to each.
    ///
    /// | from | to | when |
    /// | --- | --- | --- |
    /// | `Idle` | `Searching` | it begins to take part, and may ask for a place |
    /// | | `Joining` | operators add it to a closed cluster |
    /// | `Searching` | `Following` | a member tells it of its cluster |
    /// | | `Guest` | the same, and it knows that cluster's newest epoch |
    /// | | `Joining` | an epoch names it before it hears of a cluster again |
    /// | `Following` | `Guest` | it has come to the newest epoch |
    /// | `Guest` | `Following` | a member tells of a newer epoch |
    /// | `Following`, `Guest` | `Searching` | it hears nothing any more, or is not served |
    /// | | `Joining` | an epoch of a cluster where its walk ended names it |
    /// | `Joining` | `Member` | it has the epoch's state |
    /// | `Member` | `Joining` | the next epoch is known, and has not begun here |
    /// | `Member`, `Joining` | `Moving` | its cluster stands still, has dissolved or does not serve it |
    /// | `Moving` | `Member` | the cluster goes on |
    /// | | `Joining` | an epoch of another cluster names it |
    /// | `Member`, `Joining`, `Moving` | `Guest`, `Following` | the cluster does without it |
    /// | | `Leaving` | its operator wants it to leave, or only to watch |
    /// | | `Idle` | it loses its place and may not ask for another |
    /// | `Leaving` | `Idle`, `Guest` | the cluster does without it |
    ///
    /// A peer that must not say anything more becomes `Idle`, whatever its phase. With a new term it begins anew, as a
    /// `Member` or `Searching`.
    pub fn next(self) -> &'static [Phase] {
        match self {
            Phase::Idle => &[Phase::Searching, Phase::Joining],
            Phase::Searching => &[Phase::Following, Phase::Guest, Phase::Joining],
            Phase::Following => &[Phase::Guest, Phase::Searching, Phase::Joining],
            Phase::Guest => &[Phase::Following, Phase::Searching, Phase::Joining],
            Phase::Joining | Phase::Member | Phase::Moving => &[
                Phase::Joining,
                Phase::Member,
                Phase::Moving,
                Phase::Guest,
                Phase::Following,
                Phase::Leaving,
            ],
            Phase::Leaving => &[Phase::Guest],
        }
    }
}

/// A peer's way to its place, and its part in the clusters on it.
#[derive(Default)]
pub(crate) struct Join {
    /// The cluster where it has its place or waits for one. Without it the peer takes no part in anything.
    pub home: Option<Box<Agreement>>,
    /// How often it has had another one.
    homes: u64,
    /// The settings and records with which it takes part in any other cluster.
    start: Option<Start>,
    contacts: Contacts,
    waiting: Waiting,
    visitors: Visitors,
    lineages: Lineages,
    /// The clusters that say that it has a place there, the oldest first.
    calls: Vec<Call>,
    departing: Option<Departing>,
    /// When it says next that it leaves, if it gives up its place.
    farewell_at: Option<Time>,
    delivery: DeliveryMonitor,
    /// When the cards were written that the driver was told.
    cards: BTreeMap<PeerId, u64>,
    /// Whether the log of its cluster has begun or ended a walk in this term.
    has_seen_walk: bool,
}

impl Join {
    /// Takes part in the cluster of the view from now on, as far as this peer is a member.
    pub fn begin(&mut self, context: &PeerContext, start: &Start) -> Result<(), StartError> {
        let start = Start {
            forgetful: start.forgetful || start.stored.lost,
            ..start.clone()
        };
        self.home = Some(Agreement::start(
            &context.view.founding,
            &context.view.lineage,
            context.signer.clone(),
            context.verifier.clone(),
            &start,
            context.now,
        )?);
        let watches = |papers: &Papers| papers.watches;
        if start.papers.as_ref().is_some_and(watches) {
            self.farewell_at.get_or_insert(context.now);
        }
        self.waiting.begin(context.now);
        // Wherever it comes to from here, it has stored nothing.
        self.start = Some(Start {
            stored: Stored {
                lost: true,
                ..Stored::default()
            },
            ..start
        });
        Ok(())
    }

    /// Follows another cluster from now on.
    fn replace_home(&mut self, home: Option<Box<Agreement>>) {
        self.home = home;
        self.homes += 1;
    }

    /// The name of the home's checks that belong to no epoch. Each home numbers its checks anew, so a verdict that is
    /// still under way for the one before must not count for it.
    fn name_of_checks(&self) -> Option<Tag> {
        self.homes.checked_sub(1).map(|before| !before)
    }

    /// Takes no part in agreement any more.
    pub fn end(&mut self) {
        (self.home, self.start, self.departing) = (None, None, None);
        self.calls.clear();
    }

    /// Leaves the network from now on.
    pub fn leave(&mut self, now: Time) {
        self.farewell_at.get_or_insert(now);
        self.calls.clear();
        if let Some(start) = &mut self.start {
            start.papers = None;
        }
        if let Some(home) = &mut self.home {
            home.want_no_place();
        }
    }

    fn is_leaving(&self) -> bool {
        self.farewell_at.is_some()
    }

    /// How far the peer is.
    pub fn phase(&self, now: Time) -> Phase {
        let Some(home) = &self.home else {
            return Phase::Idle;
        };
        match home.part() {
            Part::Member | Part::Joining | Part::Waiting if self.is_leaving() => Phase::Leaving,
            Part::Joining | Part::Waiting => Phase::Joining,
            Part::Member if home.needs_others() => Phase::Moving,
            Part::Member => Phase::Member,
            Part::Outside if !home.may_visit() => Phase::Idle,
            Part::Outside if self.waiting.is_lost(now) => Phase::Searching,
            Part::Outside if home.epoch() == 0 && self.waiting.has_heard_nothing() => {
                Phase::Searching
            }
            Part::Outside if self.is_behind(now) => Phase::Following,
            Part::Outside => Phase::Guest,
        }
    }

    /// When something is to be done.
    pub fn due(&self) -> Time {
        let visits = self.visitors.due().min(self.contacts.due());
        let Some(home) = &self.home else {
            return visits;
        };
        let calls = self.calls.iter().map(Call::due);
        let departing = self.departing.iter().map(Departing::due);
        calls
            .chain(departing)
            .chain([visits, self.asks_at(), self.farewell_at()])
            .chain([home.wake_at(), self.delivery.due()])
            .fold(Time::NEVER, Time::min)
    }

    /// Ends visits that lasted long enough, and looks for contacts to ask.
    pub fn wake(&mut self, context: &mut PeerContext) {
        self.look_for_contacts(context);
        let now = context.now;
        if self.visitors.due().min(self.contacts.due()) <= now {
            let members = self.home.as_deref().map_or(0, Agreement::size);
            self.visitors.end_visits(members, now);
            self.contacts.end_rest(now);
            self.follow_contacts(context);
        }
    }

    /// A link has come up.
    pub fn connected(&mut self, context: &mut PeerContext, peer: PeerId) {
        self.greet(context, peer);
        self.waiting.connected(context.now);
    }

    /// A link is gone.
    pub fn disconnected(&mut self, peer: PeerId, now: Time) {
        self.visitors.disconnected(peer, now);
        self.contacts.disconnected(peer, now);
        self.waiting.disconnected(peer);
    }

    /// Forgets what a link with a peer was allowed and told.
    pub fn forget(&mut self, peer: PeerId) {
        self.lineages.disconnected(peer);
        if let Some(home) = &mut self.home {
            home.disconnected(peer);
        }
    }

    /// Asks for a walk, if there is a reason and it is time. Nothing else does.
    pub fn ask_for_walk(&mut self, context: &mut PeerContext, streams: &Streams) {
        match &mut self.home {
            Some(home) if home.is_member() => home.ask_as_member(),
            Some(_) => self.ask_as_guest(context, streams.skipped()),
            None => {}
        }
    }

    /// When it says that it leaves.
    fn farewell_at(&self) -> Time {
        let home = self.home.as_ref().filter(|home| home.is_member());
        home.and(self.farewell_at).unwrap_or(Time::NEVER)
    }

    /// Says that it leaves, until the cluster does without it.
    pub fn say_farewell(&mut self, now: Time) {
        if self.farewell_at() > now {
            return;
        }
        self.farewell_at = Some(now + SAY_EVERY);
        if let Some(home) = &mut self.home {
            let command = home.say(LogEntry::Leave);
            home.propose(now, &command);
        }
    }

    /// Looks how this member is served, if it is time.
    pub fn check_delivery(&mut self, context: &mut PeerContext, streams: &mut Streams) {
        if self.delivery.due() > context.now {
            return;
        }
        // A peer that gets no shard would not know that it misses any.
        streams.ask_for_heads(context);
        if let Some(home) = &mut self.home {
            let missed = streams.skipped();
            let starves = self.delivery.look(home.cluster(), missed, context.now);
            home.starve(starves);
        }
    }

    /// Does what came of the own cluster's agreement.
    pub fn carry_out(&mut self, context: &mut PeerContext) {
        let name = self.name_of_checks();
        let Some(home) = &mut self.home else { return };
        if let Some(rules) = home.outdated() {
            context.event(Event::Agreed(Agreed::Outdated(rules)));
            return self.end();
        }
        while let Some(outcome) = home.poll() {
            match outcome {
                Outcome::Step(Step::Check(None, check)) => {
                    context.agreement(Step::Check(name, check));
                }
                Outcome::Step(step) => context.agreement(step),
                Outcome::Event(event) => {
                    if matches!(event, Agreed::PutOut(_)) && home.was_member() {
                        // The members of its former cluster keep serving it.
                        self.waiting.begin(context.now);
                    }
                    self.has_seen_walk |= term::is_walk(&event);
                    context.event(Event::Agreed(event));
                }
                Outcome::Evidence(proof) => context.prove(proof),
                Outcome::Tell(to, message, body) => context.tell(&to, &message, body),
                Outcome::Announce(message) => {
                    let visitors = self.visitors.all().chain(context.outsiders());
                    let mut visitors: Vec<PeerId> =
                        visitors.filter(|_| !home.needs_others()).collect();
                    visitors.sort_unstable();
                    visitors.dedup();
                    self.lineages.tell(context, home, &visitors);
                    let mut to = context.neighbours();
                    to.extend(visitors);
                    context.tell(&to, &message, Bytes::new());
                }
            }
        }
    }

    /// Lets view, links and driver follow what the own cluster agreed on.
    pub fn follow_home(&mut self, context: &mut PeerContext) -> bool {
        let Some(home) = &mut self.home else {
            return false;
        };
        if let Some((parent, last)) = home.take_parted()
            && let Some(start) = &mut self.start
        {
            start.left.insert(parent, last);
            context.agreement(Step::Part {
                cluster: home.cluster(),
                lineage: home.lineage().clone(),
                left: start.left.clone(),
            });
        }
        if !home.take_changed() {
            return false;
        }
        for peer in home.take_withholders() {
            context.note_withholder(peer);
        }
        let told = std::mem::take(&mut self.cards);
        for card in home.cards() {
            let known = told.get(&card.peer).copied();
            if known.is_none_or(|known| known < card.written_unix_ms) {
                context.output(Output::Card(Box::new(card.clone())));
            }
            self.cards.insert(card.peer, card.written_unix_ms);
        }
        // A peer that turns to another cluster is served where it was until it knows who is there now.
        let is_behind = self.waiting.is_behind(home.epoch(), context.now);
        let changes = match is_behind {
            _ if context.view.coming().is_some() => Vec::new(),
            true => {
                home.look_again();
                Vec::new()
            }
            false => home.changes(&context.view),
        };
        self.follow(context, changes);
        true
    }

    /// Lets these changes of the view govern, and wants links with all peers that agreement and visits need.
    fn follow(&self, context: &mut PeerContext, changes: Vec<Change>) {
        let contacts = self.links();
        if !changes.is_empty() || contacts != context.contacts {
            context.contacts = contacts;
            context.change_view(changes);
        }
        (context.partners).host(&context.view, &context.links, self.visitors.guests());
    }

    fn follow_contacts(&self, context: &mut PeerContext) {
        self.follow(context, Vec::new());
    }

    /// The peers that it may have to speak with, whatever the view says.
    fn links(&self) -> Vec<PeerId> {
        let home = self.home.as_deref().into_iter();
        let departing = self.departing.iter().map(|departing| &*departing.agreement);
        let clusters = home.chain(departing);
        let mut peers: Vec<PeerId> = clusters.flat_map(Agreement::contacts).collect();
        peers.extend(self.visitors.all());
        peers.extend(self.contacts.asked());
        peers.sort_unstable();
        peers.dedup();
        peers
    }
}
