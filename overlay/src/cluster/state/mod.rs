//! The replicated state of a cluster: a pure function of the founding and of the log, so all members hold the same.
//!
//! The log holds signed [entries](LogEntry), each bound to cluster and epoch, and self-certifying commands, such as
//! transitions of neighbouring clusters. Each module states the rules of `docs/protocol.md` that it carries out.
//!
//! | module | content |
//! | --- | --- |
//! | `membership`, `motions` | members, the end of epochs, and the votes of operators |
//! | `beacon` | the beacon that deals the next epoch's slots |
//! | `walks`, `leases` | how peers come to a place, and how long they keep it |
//! | `silence`, `giving`, `bars`, `locations` | why members lose their places |
//! | `uplinks` | members with weak uplinks |
//! | `neighbour` | epochs of neighbouring clusters |
//! | `splitting`, `dissolving`, `settling` | how clusters change the cycles |
//! | `topics` | ordered logs, and their handover |
//! | `versions` | upgrades to newer protocol versions |

mod bars;
mod beacon;
mod dissolving;
mod founding;
mod giving;
mod leases;
mod locations;
mod membership;
mod motions;
mod neighbour;
mod no_op;
mod settling;
mod silence;
mod splitting;
mod statement_numbers;
mod topics;
mod uplinks;
mod versions;
mod walks;

pub use bars::{Bar, MAX_BARS};
pub(super) use founding::founding_config;
pub use founding::founding_epoch;
pub(crate) use founding::number_of;
pub(crate) use giving::gives_too_little;
pub use membership::Context;
pub use neighbour::Neighbour;
pub(crate) use versions::Versions;

use super::{
    command::{ClusterCommand, LogEntry, Nonce, Said},
    entry::{Act, Answer, Entry, Void},
};
use crate::{
    base::{
        hash::Hash,
        identity::{PeerId, Verifier},
        set::Set64,
        wire,
    },
    network::{
        admission::Admitted,
        ends::Ends,
        genesis::{Parameters, Publisher},
        lineage::{Numbers, ProtocolVersion},
        position::Position,
        roster::Roster,
        view::First,
    },
    topic::Ledger,
};
use bars::Bars;
use beacon::BeaconRound;
use giving::Giving;
use hamlet_consensus::{
    Application, Epoch,
    application::BadSnapshot,
    beacon::Key,
    epoch::{EpochConfig, Height, Host},
    wire::decode_vouched,
};
use leases::Leases;
use locations::Locations;
use motions::OpenMotion;
use serde::{Deserialize, Serialize};
use silence::Silence;
use statement_numbers::StatementNumbers;
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};
use uplinks::Uplinks;
use versions::Upgrade;
use walks::Walks;

/// The most entries of the log that the state remembers; all members forget older ones alike.
pub const MAX_ENTRIES: usize = 256;

/// The state that all members of a cluster hold alike.
#[derive(Clone)]
pub struct ClusterState {
    constants: Arc<Constants>,
    shared: Shared,
    /// From protocol version 1 on, another part of it.
    upgrade: Upgrade,
    /// A third part, once members have said something about topics.
    ledger: Arc<Ledger>,
}

/// Values that never change.
pub(super) struct Constants {
    pub network: Hash,
    /// The hash that commands name, and the roster of the term.
    pub scope: Hash,
    pub roster: Option<Arc<Roster>>,
    pub verifier: Arc<dyn Verifier>,
    pub parameters: Parameters,
    pub publishers: Vec<Publisher>,
    pub admitted: Arc<Admitted>,
    pub numbers: Numbers,
}

/// The part of the state that travels in snapshots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Shared {
    /// The number of the cluster, and of its epoch.
    cluster: u64,
    epoch: u64,
    /// How often this cluster has split, including the splits that led to it.
    generation: u32,
    /// Its place on the cycles.
    position: Position,
    /// Neighbours in older epochs, from which links of that position follow them.
    older_epochs: Vec<Neighbour>,
    /// The clusters that split from it, each in its first epoch. Links that come back from clusters that were behind
    /// lead there.
    children: Vec<Neighbour>,
    /// The epochs of other clusters that it named when it changed the cycles, by the number of its own epoch.
    shown: VecDeque<(u64, Vec<Host>)>,
    /// Whether a peer found no room.
    crowded: bool,
    members: Vec<PeerId>,
    beacon: Hash,
    /// Per slot, the place of its holder among the members.
    slots: Vec<u8>,
    /// The places of members that hold fewer slots.
    relieved: Set64,
    /// The cards of members that are no founders.
    cards: BTreeMap<PeerId, super::card::Card>,
    /// Motions with too few votes.
    motions: Vec<OpenMotion>,
    /// Changes of the next epoch: peers to add, and members to remove.
    joining: BTreeMap<PeerId, super::card::Card>,
    leaving: BTreeSet<PeerId>,
    /// Members that lost their stores, and their loss numbers.
    lost: BTreeMap<PeerId, Nonce>,
    /// Members' keys for beacons.
    keys: BTreeMap<PeerId, Key>,
    /// The round of the next epoch's beacon.
    beacon_round: Option<BeaconRound>,
    /// Members that voted to end the epoch.
    epoch_end_votes: BTreeSet<PeerId>,
    /// The newest segments that these members named.
    heads: First,
    neighbours: Vec<Neighbour>,
    walks: Walks,
    ends: Ends,
    leases: Leases,
    silence: Silence,
    giving: Giving,
    bars: Bars,
    locations: Locations,
    uplinks: Uplinks,
    statement_numbers: StatementNumbers,
    /// The number of the next entry.
    next: u64,
    /// The newest entries.
    entries: VecDeque<Entry>,
}

impl ClusterState {
    /// The protocol version of the epoch that this state belongs to.
    pub fn rules(&self) -> ProtocolVersion {
        self.upgrade.rules()
    }

    /// The number of the epoch that this state belongs to.
    pub fn epoch(&self) -> u64 {
        self.shared.epoch
    }

    /// The number of clusters, estimated from this one's share of the network. It is at least the number of clusters that
    /// this one sees, since the cluster from which it inherited a share may have been Byzantine.
    pub fn clusters(&self) -> u64 {
        let around = self.shared.position.follows();
        let around: BTreeSet<u64> = around.map(|(cluster, _)| cluster).collect();
        let known = self
            .shared
            .position
            .clusters(self.constants.numbers.founding);
        known.max(around.len() as u64 + 1)
    }

    /// The highest number of a member's statements.
    pub(super) fn last_said_by(&self, member: PeerId) -> u64 {
        self.shared.statement_numbers.last(member)
    }

    /// The members, in the order of their keys.
    pub fn members(&self) -> &[PeerId] {
        &self.shared.members
    }

    /// The newest entries of the log, the oldest of them first: at most [`MAX_ENTRIES`].
    pub fn entries(&self) -> impl DoubleEndedIterator<Item = &Entry> + ExactSizeIterator {
        self.shared.entries.iter()
    }

    /// The neighbouring clusters, in the order of their numbers.
    pub fn neighbours(&self) -> &[Neighbour] {
        &self.shared.neighbours
    }

    /// The cards of everybody whom members may have to reach: current and incoming members, guests and the neighbours'
    /// members. Founders have none.
    pub fn cards(&self) -> impl Iterator<Item = &super::card::Card> {
        let Shared {
            cards,
            joining,
            neighbours,
            ..
        } = &self.shared;
        let around = neighbours.iter().flat_map(Neighbour::cards);
        let visiting = self.cards_of_guests();
        cards
            .values()
            .chain(joining.values())
            .chain(visiting)
            .chain(around)
    }

    /// The entry of a number, if it is remembered.
    pub(super) fn entry(&self, number: u64) -> Option<&Entry> {
        let first = self.shared.entries.front()?.number;
        self.shared.entries.get(number.checked_sub(first)? as usize)
    }

    fn enter(&mut self, height: Height, act: Act) -> Answer {
        let number = self.shared.next;
        self.shared.next += 1;
        if self.shared.entries.len() == MAX_ENTRIES {
            self.shared.entries.pop_front();
        }
        self.shared.entries.push_back(Entry {
            number,
            height,
            act,
        });
        Answer::Entered(number)
    }

    fn carry_out(&mut self, height: Height, command: ClusterCommand) -> Result<Answer, Void> {
        match command {
            ClusterCommand::Said(said) => self.take_statement(height, *said),
            ClusterCommand::Neighbour(proof) => self.follow(height, &proof),
            ClusterCommand::Ask(ask) => self.ask(height, *ask),
            ClusterCommand::Walks(batch) => self.take_walks(height, *batch),
            ClusterCommand::Claim(claim) => self.claim(height, &claim),
            ClusterCommand::Evidence(evidence) => self.convict(height, &evidence),
            ClusterCommand::Location(claim) => self.take_location(height, *claim),
        }
    }

    /// Whether a command has an effect, as far as this member has executed the log.
    pub(super) fn has_effect(&self, command: &ClusterCommand) -> bool {
        let mut tried = self.clone();
        // A request for a walk that fails can still be a reason to end the epoch.
        tried.carry_out(0, command.clone()).is_ok() || tried.shared.walks != self.shared.walks
    }

    /// Checks a member's statement, and carries it out.
    fn take_statement(&mut self, height: Height, said: Said) -> Result<Answer, Void> {
        let Shared { cluster, epoch, .. } = self.shared;
        if self.shared.members.binary_search(&said.by).is_err() {
            return Err(Void::Stranger);
        }
        // A peer that lost its store repeats its report until an epoch names it. A report that came later would cost
        // another epoch.
        let one_epoch = matches!(
            said.entry,
            LogEntry::EndEpoch { .. }
                | LogEntry::Beacon(_)
                | LogEntry::Given(_)
                | LogEntry::Lost { .. }
        );
        if said.epoch != epoch && (one_epoch || said.epoch.checked_add(1) != Some(epoch)) {
            return Err(Void::Stale);
        }
        if !said.is_signed(self.constants.scope, cluster, &*self.constants.verifier) {
            return Err(Void::Stranger);
        }
        if !self.shared.statement_numbers.take(said.by, said.number) {
            return Err(Void::Already);
        }
        let by = said.by;
        match said.entry {
            LogEntry::Note {
                text,
                written_unix_ms,
            } => match text.len() {
                1..=super::command::MAX_NOTE_BYTES => Ok(self.enter(
                    height,
                    Act::Note {
                        by,
                        text,
                        written_unix_ms,
                    },
                )),
                _ => Err(Void::TooLong),
            },
            LogEntry::Wants(motion) => self.vote_for_motion(height, by, motion),
            LogEntry::EndEpoch { heads, unix_ms } => self.vote_epoch_end(by, &heads, unix_ms),
            LogEntry::Leave => self.leave(height, by),
            LogEntry::Silent(silent) => self.take_silence_report(height, by, silent),
            LogEntry::Given(given) => self.take_giving_report(height, by, &given),
            LogEntry::Key(shown) => self.register(by, &shown),
            LogEntry::Beacon(contribution) => self.contribute(by, &contribution),
            LogEntry::Lost { nonce } => {
                // One report in an epoch is enough: another waits for the next.
                if self.shared.lost.contains_key(&by) {
                    return Err(Void::Already);
                }
                self.shared.lost.insert(by, nonce);
                self.forget_holdings(by);
                Ok(self.enter(height, Act::Lost { by }))
            }
            LogEntry::Topics(command) => self.take_topic_command(by, &command),
            LogEntry::Weak => self.relieve(by),
            LogEntry::Executes(rules) => self.take_executable(by, rules),
        }
    }
}

impl Application for ClusterState {
    fn execute(&mut self, height: Height, command: &[u8]) -> Vec<u8> {
        let Some(command) = ClusterCommand::decode(command, self.rules()) else {
            return Answer::Void(Hash::default(), Void::Nonsense).encode();
        };
        let name = command.id();
        let answer = self.carry_out(height, command);
        answer
            .unwrap_or_else(|why| Answer::Void(name, why))
            .encode()
    }

    fn snapshot(&self) -> Vec<u8> {
        match self.constants.numbers.rules {
            0 => wire::encode(&self.shared),
            _ if self.ledger.has_raised_limits => wire::encode(&(
                &self.shared,
                &self.upgrade,
                &self.ledger,
                self.ledger.annex(),
            )),
            _ if *self.ledger == Ledger::default() => wire::encode(&(&self.shared, &self.upgrade)),
            _ => wire::encode(&(&self.shared, &self.upgrade, &self.ledger)),
        }
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), BadSnapshot> {
        if self.constants.numbers.rules == 0 {
            self.shared = decode_vouched(snapshot).map_err(|_| BadSnapshot)?;
        } else if let Ok((shared, upgrade, ledger, annex)) = decode_vouched(snapshot) {
            (self.shared, self.upgrade) = (shared, upgrade);
            self.ledger = Arc::new(Ledger::with(ledger, annex));
        } else if let Ok(all) = decode_vouched(snapshot) {
            (self.shared, self.upgrade, self.ledger) = all;
        } else {
            (self.shared, self.upgrade) = decode_vouched(snapshot).map_err(|_| BadSnapshot)?;
            self.ledger = Arc::default();
        }
        Ok(())
    }

    fn is_moot(&self, command: &[u8]) -> bool {
        self.is_no_op(command)
    }

    fn successors(&self) -> Vec<EpochConfig> {
        match self.is_over() {
            true => self.next_configs(),
            false => Vec::new(),
        }
    }

    fn begin(&mut self, epoch: &Epoch) {
        self.begin_epoch(epoch);
    }
}

#[cfg(test)]
mod tests;
