//! A peer's way to a place when a term begins: it gives up all that it had to do with the clusters before.
use super::{Join, Lineages, Waiting};
use crate::{
    base::{
        hash::Domain,
        time::{Duration, Time},
    },
    cluster::{Agreed, Agreement, Part, Start, Step, entry::Act},
    context::PeerContext,
    io::Event,
    network::roster::{Mutant, Roster, roll::Status},
};
use hamlet_consensus::reconfiguration::Stored;

/// A guest that has waited for this long does not count on a walk any more.
const LONG_WAIT: Duration = Duration::from_secs(45);

/// A walk takes up to this long, and cannot begin during the quiet start.
const WALK: Duration = Duration::from_secs(15);

/// Whether this news is that a walk begins or ends in the cluster.
pub(super) fn is_walk(news: &Agreed) -> bool {
    matches!(news, Agreed::Entry(entry) if matches!(entry.act, Act::Asked { .. } | Act::Arrived { .. }))
}

impl Start {
    /// The number that this peer drew when it last lost its store; 0 if it never did.
    fn loss(&self) -> u64 {
        let [a, b, c, d, e, f, g, h, ..] = self.nonce;
        u64::from(self.forgetful) * (u64::from_le_bytes([a, b, c, d, e, f, g, h]) | 1)
    }
}

impl Join {
    /// Begins the term of the view, whose roster this is, in the cluster where the view has this peer.
    pub fn begin_term(&mut self, context: &mut PeerContext, roster: &Roster) {
        let Some(start) = &mut self.start else { return };
        // A roster that names the loss was signed after it, and since then this peer has stored every term that it began.
        let is_named = roster
            .member(context.me)
            .is_some_and(|member| member.loss == start.loss() || Mutant::VoteAfterLoss.is_on());
        let lost = start.forgetful && !is_named;
        if !Mutant::UnstoredTerm.is_on() {
            let roster = context.ops.intern(roster.encode().into());
            context.agreement(Step::Term { roster, lost });
        }
        start.left.clear();
        let start = Start {
            stored: Stored {
                lost,
                ..Stored::default()
            },
            ..start.clone()
        };
        let was_member = self.home.as_deref().is_some_and(Agreement::is_member);
        self.replace_home(start.follow(context, &context.view.lineage));
        (self.departing, self.lineages, self.waiting) =
            (None, Lineages::default(), Waiting::default());
        self.calls.clear();
        self.has_seen_walk = false;
        self.contacts.forget_clusters();
        self.waiting.begin(context.now);
        match self.home.as_deref().map(Agreement::part) {
            Some(Part::Member) => context.event(Event::Agreed(Agreed::Began(0))),
            Some(Part::Outside) if was_member => context.event(Event::Agreed(Agreed::PutOut(0))),
            _ => {}
        }
    }

    /// Counts the store with which this peer started as lost, since it may be a backup that lacks later votes.
    ///
    /// The driver's word counts for an empty store in the term of the genesis: else no network could begin.
    pub fn distrust_store(&mut self, context: &mut PeerContext, stored: &Stored) {
        let unix_ms = self.unix_ms(context.now).unwrap_or_default();
        let Some(start) = &mut self.start else { return };
        let drawn = Domain::Roster.hash(&[b"loss", &start.nonce, &unix_ms.to_le_bytes()]);
        start.nonce = std::array::from_fn(|place| drawn.0[place]);
        start.forgetful = true;
        if context.view.founding.roster().is_none() && stored.stores.is_empty() {
            return;
        }
        let lineage = context.view.lineage.clone();
        if let Some(home) = start.follow(context, &lineage) {
            self.settle(context, home.cluster(), lineage, Vec::new());
            self.replace_home(Some(home));
        }
    }

    /// The streams have switched to the present term: the view may follow its cluster again.
    pub fn look_again(&mut self) {
        if let Some(home) = &mut self.home {
            home.look_again();
        }
    }

    /// Whether this peer wants a place in the next term.
    pub fn answers_rolls(&self) -> bool {
        self.home.is_some() && !self.is_leaving()
    }

    /// How this peer fares in a term that it began at this time, and the number of its last loss, if it wants a place.
    pub fn roll_status(&self, now: Time, since: Time) -> Option<(Status, u64)> {
        let home = self.home.as_deref().filter(|_| self.answers_rolls())?;
        let has_choice = home.state().is_some_and(|state| state.clusters() > 1);
        let status = match home.part() {
            Part::Member
                if self.has_seen_walk && has_choice && !Mutant::UnreportedWalks.is_on() =>
            {
                Status::Walk
            }
            Part::Member if home.stalls_at() <= now => Status::Stalled,
            Part::Member => Status::Member,
            _ if (since + LONG_WAIT).max(home.quiet_until() + WALK) <= now => Status::Stalled,
            _ => Status::Guest,
        };
        Some((status, self.start.as_ref()?.loss()))
    }

    /// The wall clock, in milliseconds since 1970, if this peer takes part in agreement.
    pub fn unix_ms(&self, now: Time) -> Option<u64> {
        let since = now.since(Time::ZERO).as_millis() as u64;
        Some(self.start.as_ref()?.unix_ms.saturating_add(since))
    }
}
