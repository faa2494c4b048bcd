//! A member's statements about itself in the log: a lost store, its location claim, and the protocol
//! versions that it supports.

use super::{
    Agreement,
    command::{ClusterCommand, LogEntry},
    newcomers::SUBMIT_EVERY,
    state::{ClusterState, Context},
    submitted::Submitted,
};
use crate::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
        wire::encode,
    },
    message::Message,
    network::{
        lineage::{ProtocolVersion, RAISED_LIMITS, TERMS},
        location::LocationClaim,
    },
};
use hamlet_consensus::reconfiguration::{self, Tag};

/// How long it waits before it repeats a statement.
const AGAIN: Duration = Duration::from_secs(4);
/// The same for its location claim.
const LOCATION_AGAIN: Duration = Duration::from_secs(3);

/// When this member made each statement.
#[derive(Default)]
pub(super) struct Statements {
    /// When it may report the loss of its store again.
    lost_until: Time,
    /// While it abstains: an epoch, and the highest view that a member has named in it.
    view_of_others: Option<(Tag, u64)>,
    location: Submitted,
    rules: Submitted,
}

impl Agreement {
    /// An epoch begins: a lost store has to be reported again.
    pub(super) fn forget_loss(&mut self) {
        self.statements.lost_until = Time::ZERO;
    }

    /// A peer says in which view of an epoch it is.
    pub(super) fn note_view(&mut self, from: PeerId, epoch: Tag, view: u64) {
        if self.epochs.abstains() && epoch == self.newest() && self.members().contains(&from) {
            let highest = view.max(self.view_of_others().unwrap_or(0));
            self.statements.view_of_others = Some((epoch, highest));
        }
    }

    /// The highest view of the newest epoch that a member has named while this one abstained.
    pub(crate) fn view_of_others(&self) -> Option<u64> {
        let (epoch, view) = self.statements.view_of_others?;
        (epoch == self.newest()).then_some(view)
    }

    /// When it has to report the loss of its store. It does not in a cluster that it only follows.
    pub(super) fn store_loss_at(&self) -> Time {
        match self.epochs.abstains() && self.has_arrived && self.is_member() {
            true => self.statements.lost_until,
            false => Time::NEVER,
        }
    }

    /// Resumes voting once this peer cannot already have voted in the newest epoch: the epoch is newer than the last one
    /// that it left or, if it lost its store, an epoch has named its loss number. Until then it asks the other members to
    /// submit its report of the loss.
    pub(super) fn return_to_votes(&mut self) {
        if !self.epochs.abstains() || !self.has_arrived {
            return;
        }
        let newest = self.epochs.newest().clone();
        let is_back = |context: Context| context.back.contains(&(self.me, self.nonce));
        let is_back = |config| Context::of(config, self.numbers).is_some_and(is_back);
        let is_new = !self.lost_store && self.is_member() && self.left < Some(newest.number());
        if is_new || self.epochs.chain().configs().any(is_back) {
            return self.handle(self.now, reconfiguration::Input::TakePart);
        }
        if self.store_loss_at() > self.now {
            return;
        }
        self.statements.lost_until = self.now + SUBMIT_EVERY;
        let command = self.say(LogEntry::Lost { nonce: self.nonce });
        let mut cluster_members: Vec<PeerId> = newest.members().to_vec();
        cluster_members.retain(|peer| *peer != self.me);
        self.tell(
            cluster_members,
            Message::SubmitForMe,
            encode(&command).into(),
        );
    }

    /// When it has to claim its location: as soon as it takes part.
    pub(super) fn location_at(&self) -> Time {
        let awaits = |state: &ClusterState| state.awaits_location(self.me);
        match self.state().is_some_and(awaits) {
            true => self.statements.location.again_at(self.log_height()),
            false => Time::NEVER,
        }
    }

    /// Claims its location, if that is due, with a number greater than any before. `last` is the greatest that the peer
    /// knows from elsewhere. Returns the greatest of all.
    pub fn claim_location(&mut self, last: u64) -> u64 {
        let Some(state) = self.state() else {
            return last;
        };
        let last = last.max(state.location_number_of(self.me));
        if self.location_at() > self.now {
            return last;
        }
        // After the loss of its store a peer does not know its last number, but the clock has passed it. Use the own
        // clock: a captured cluster's could be so far ahead that no greater number is left.
        let number = self.unix_now().max(last.saturating_add(1));
        let epoch = self.epochs.newest().number();
        let (network, signer) = (self.scope, &*self.signer);
        let claim = LocationClaim::sign(network, signer, self.cluster, epoch, number);
        self.statements.location = Submitted::new(self.log_height(), self.now + LOCATION_AGAIN);
        self.propose(self.now, &ClusterCommand::Location(Box::new(claim)));
        number
    }

    /// Whether the log does not know yet that this program can execute a newer protocol version. Up to 3 only topics gain by it.
    fn has_newer_protocol(&self, state: &ClusterState) -> bool {
        let gains = match self.executes {
            TERMS => false,
            RAISED_LIMITS => state.ledger().is_some(),
            _ => self.numbers.rules > 0,
        };
        gains && state.executable_by(self.me) < self.executes
    }

    /// When it has to state that its program can execute a newer protocol version than the log knows.
    pub(super) fn protocol_offer_at(&self) -> Time {
        let has_newer = |state| self.has_newer_protocol(state);
        match self.state().is_some_and(has_newer) {
            true => self.statements.rules.again_at(self.log_height()),
            false => Time::NEVER,
        }
    }

    /// Says so, if it is time.
    pub(super) fn offer_protocol(&mut self) {
        if self.protocol_offer_at() <= self.now {
            self.statements.rules = Submitted::new(self.log_height(), self.now + AGAIN);
            let command = self.say(LogEntry::Executes(self.executes));
            self.propose(self.now, &command);
        }
    }

    /// The cluster's protocol version, if this program cannot execute it.
    pub fn outdated(&self) -> Option<ProtocolVersion> {
        self.outdated.filter(|_| self.has_arrived)
    }
}
