//! A member's part in its cluster's agreement: the engine, [`hamlet_consensus`], decides on the cluster's log, and the
//! [state] follows from that.
//!
//! The engine's members are the cluster's peers, in the order of their keys. Its messages travel in frames that name
//! their epoch (*agreement links* in `docs/protocol.md`).
//!
//! | module | content |
//! | --- | --- |
//! | [`command`], [`card`] | commands of the log |
//! | [`entry`] | entries that the log shows |
//! | [`state`] | the replicated state |
//! | `epoch_end`, `beacon_round` | votes to end an epoch, and the beacon that deals the next slots |
//! | `statements` | members' statements about themselves |
//! | `silence`, `giving` | reports of members that are silent, or deliver too little |
//! | `neighbour_sync` | how neighbouring clusters learn of each other's epochs |
//! | `walks`, `newcomers` | members that ask for a walk, batches of walks, and peers that come |
//! | `stall` | members whose cluster decides nothing any more |
//! | `view_updates` | the view by which streams are dealt |
//! | `status` | what this peer knows of the cluster and of its own part |
//! | `outcome` | the results: steps for this peer's links and disk, and news |

mod beacon_round;
pub mod command;
pub mod entry;
mod epoch_end;
mod giving;
mod io;
mod neighbour_sync;
mod newcomers;
mod outcome;
mod silence;
mod stall;
pub mod state;
mod statements;
mod status;
mod submitted;
mod view_updates;
mod walks;

pub use crate::network::card;
pub use io::{Agreed, AgreementStatus, Papers, Part, Start, Step};
pub(crate) use outcome::Outcome;

use crate::{
    base::{
        digest::Claim,
        identity::{PeerId, Signer, Verifier},
        time::{Duration, Time},
        wire::encode,
    },
    io::Refusal,
    network::{
        genesis::{Network, Parameters, name_of},
        lineage::{Lineage, Numbers, ProtocolVersion},
    },
};
use beacon_round::BeaconPart;
use bytes::Bytes;
use command::{ClusterCommand, LogEntry, Nonce, Said};
use epoch_end::EpochAge;
use hamlet_consensus::{
    self as consensus, Allowance, Settings,
    check::Verdict,
    epoch::EpochConfig,
    epoch::EpochStart,
    reconfiguration::{self, EpochManager, Parcel, Stored, Tag, Transfer},
    replica::StartError,
};
use neighbour_sync::NeighbourSync;
use newcomers::Newcomers;
use silence::Silence;
use stall::{Ahead, Stall};
use state::ClusterState;
use statements::Statements;
use std::{collections::VecDeque, sync::Arc};
use submitted::Submitted;
use walks::Walking;

/// How long leaders wait after a commit before they propose again. Nothing here is urgent, and each block costs two
/// votes of every member to every other.
fn block_interval(parameters: &Parameters) -> Duration {
    parameters.epoch() / 4
}

/// The intake of commands in a cluster with topics. Each member has one write under way, and blocks follow each other
/// after a quarter of a block interval at the earliest: so writes never use up what agreement needs.
fn intake_with_topics(parameters: &Parameters, usual: Allowance) -> Allowance {
    let write = consensus::command::MAX_COMMAND_BYTES as u32;
    let blocks_per_s = 16_000u32.div_ceil(parameters.epoch_ms.max(1));
    let writes = blocks_per_s.saturating_mul(write * u32::from(parameters.n));
    Allowance {
        at_once: usual.at_once.saturating_add(write),
        per_second: usual.per_second.saturating_add(writes),
    }
}

/// The most bytes that a peer that is behind is sent at once: several times a cluster's state.
const MAX_CATCH_UP_BYTES: u32 = 8 << 20;

/// One peer's part in its cluster's agreement.
pub(crate) struct Agreement {
    me: PeerId,
    network: crate::base::hash::Hash,
    /// The hash that commands name, and the short name of the term.
    scope: crate::base::hash::Hash,
    term: u64,
    signer: Arc<dyn Signer>,
    epochs: EpochManager<ClusterState>,
    numbers: Numbers,
    /// The cluster, and its lineage. While this peer still follows the way there, the cluster to which it leads.
    cluster: u64,
    lineage: Lineage,
    has_arrived: bool,
    /// The newest epoch for which [`Agreement::find_cluster`] has run.
    looked_at: Option<crate::base::hash::Hash>,
    /// The cluster from which this one split while the peer was its member, and the last epoch there.
    parted: Option<(u64, u64)>,
    wake_at: Time,
    now: Time,
    asynchrony: Option<Time>,
    lease_ms: Option<u32>,
    /// The shortest duration of an epoch.
    epoch_min: Duration,
    age: EpochAge,
    /// When it last voted to end the epoch.
    epoch_end_voted: Submitted,
    nonce: Nonce,
    /// Whether it lost its store, and may have forgotten where it took part. If not, the last epoch of this cluster in
    /// which it may have taken part without a record.
    lost_store: bool,
    left: Option<u64>,
    neighbour_sync: NeighbourSync,
    ahead: Option<Box<Ahead>>,
    beacon: BeaconPart,
    walking: Walking,
    newcomers: Newcomers,
    silence: Silence,
    /// When it next checks the other members' deliveries, and when it last reported them.
    report_at: Time,
    reported: Submitted,
    /// The last entry of the log in which it looked for evictions, while it was a member.
    seen_entries: Option<u64>,
    stall: Stall,
    statements: Statements,
    /// The newest protocol version that this program executes.
    executes: ProtocolVersion,
    /// The protocol version of the newest epoch, if it is newer than that.
    outdated: Option<ProtocolVersion>,
    /// The wall clock at [`Time::ZERO`].
    unix_ms: u64,
    /// The number of this peer's last statement.
    said: u64,
    /// Whether the own cluster or those around may have changed.
    changed: bool,
    /// Messages outside of the engine's. They go out before anything else.
    outbox: VecDeque<Outcome>,
    /// Messages that rest on decisions of the log: they follow what has to be on the disk before.
    decided: VecDeque<Step>,
}

/// The reasons to wake a member.
#[derive(Clone, Copy)]
enum Timer {
    Engine,
    EpochEnd,
    Beacon,
    StoreLoss,
    Location,
    ProtocolVersion,
    Silence,
    Neighbours,
    Walks,
    Newcomers,
    Stall,
}

impl Timer {
    const ALL: [Timer; 11] = [
        Timer::Engine,
        Timer::EpochEnd,
        Timer::Beacon,
        Timer::StoreLoss,
        Timer::Location,
        Timer::ProtocolVersion,
        Timer::Silence,
        Timer::Neighbours,
        Timer::Walks,
        Timer::Newcomers,
        Timer::Stall,
    ];
}

impl Agreement {
    /// Takes part from now on in the cluster at the end of this lineage, if this peer is a member there.
    pub fn start(
        network: &Network,
        lineage: &Lineage,
        signer: Arc<dyn Signer>,
        verifier: Arc<dyn Verifier>,
        start: &Start,
        now: Time,
    ) -> Result<Box<Agreement>, StartError> {
        let (root, way) = network.way(lineage).ok_or(StartError::NotAMember)?;
        let cluster = way.last().copied().unwrap_or(root.id);
        let numbers = network.numbers();
        let config = state::founding_config(numbers, network.parameters(), root);
        // A cluster has between 1 and 64 members, each once.
        let founding = config.found(network.id(), EpochStart::default());
        let founding = Arc::new(founding.map_err(|_| StartError::NotAMember)?);
        let state = ClusterState::founding(network, root, verifier);
        let left = start.left.iter();
        let stored = Stored {
            lineage: (way.iter())
                .map(|cluster| name_of(network.id(), *cluster))
                .collect(),
            left: left
                .map(|(left, last)| (name_of(network.id(), *left), *last))
                .collect(),
            ..start.stored.clone()
        };
        let signs = signer.clone();
        let settings = Settings {
            block_interval: block_interval(network.parameters()),
            intake: match state.ledger() {
                Some(_) => intake_with_topics(network.parameters(), start.settings.intake),
                None => start.settings.intake,
            },
            aid: Allowance {
                at_once: MAX_CATCH_UP_BYTES,
                ..start.settings.aid
            },
            ..start.settings
        };
        let epochs = EpochManager::start(founding, signs, state, settings, &stored, now)?;
        let mut silence = Silence::new(network.parameters().silence_ms);
        silence.begin(epochs.newest().members(), signer.id(), now);
        let mut agreement = Box::new(Agreement {
            me: signer.id(),
            network: network.id(),
            scope: network.scope(),
            term: network.term_tag(),
            numbers,
            lineage: lineage.clone(),
            signer,
            epochs,
            cluster,
            has_arrived: false,
            looked_at: None,
            parted: None,
            wake_at: Time::ZERO,
            now,
            asynchrony: None,
            lease_ms: network.parameters().lease_ms,
            epoch_min: network.parameters().epoch(),
            age: EpochAge::default(),
            epoch_end_voted: Submitted::default(),
            nonce: start.nonce,
            lost_store: start.forgetful,
            left: start.left.get(&cluster).copied(),
            neighbour_sync: NeighbourSync::default(),
            ahead: None,
            beacon: BeaconPart::new(start.beacon.clone()),
            walking: Walking::new(start.papers.clone()),
            newcomers: Newcomers::default(),
            silence,
            report_at: giving::first_report(network.parameters()),
            reported: Submitted::default(),
            seen_entries: None,
            stall: Stall::default(),
            statements: Statements::default(),
            executes: start.executes,
            outdated: None,
            unix_ms: start.unix_ms,
            said: 0,
            changed: true,
            outbox: VecDeque::new(),
            decided: VecDeque::new(),
        });
        agreement.find_cluster();
        agreement.restart_epoch_age();
        Ok(agreement)
    }

    fn handle(&mut self, now: Time, input: reconfiguration::Input) {
        self.now = now;
        self.epochs.handle(now, input);
        self.find_cluster();
    }

    /// Finds the cluster of the newest epoch: a new one may have split off, with this peer in it.
    fn find_cluster(&mut self) {
        let newest = self.epochs.newest();
        if self.looked_at.replace(newest.id()) == Some(newest.id()) {
            return;
        }
        let versions = state::Versions::of(newest.config(), self.numbers);
        let versions = versions.unwrap_or_default();
        self.outdated = Some(versions.rules).filter(|rules| *rules > self.executes);
        let Some(cluster) = state::number_of(self.numbers, newest.config()) else {
            return;
        };
        self.has_arrived |= cluster == self.cluster;
        if !self.has_arrived || cluster == self.cluster {
            return;
        }
        let left = std::mem::replace(&mut self.cluster, cluster);
        // Under protocol version 0 the number tells the lineage.
        self.lineage = (self.numbers.lineage(cluster))
            .unwrap_or_else(|| std::mem::take(&mut self.lineage).then(versions.generation));
        let configs = self.epochs.chain().configs();
        let is_left = |config: &&EpochConfig| state::number_of(self.numbers, config) == Some(left);
        let last = configs.filter(is_left).last().map(|config| config.number);
        self.parted = last.map(|last| (left, last));
        self.left = None;
        self.changed = true;
    }

    /// The cluster from which this peer's cluster has split since the last call, and the last epoch there in which this
    /// peer may have taken part.
    pub fn take_parted(&mut self) -> Option<(u64, u64)> {
        self.parted.take()
    }

    /// The driver has checked signatures.
    pub fn checked(&mut self, now: Time, name: Option<Tag>, verdict: Verdict) {
        self.handle(now, reconfiguration::Input::Checked(name, verdict));
    }

    /// Signs a statement of this member, for the newest epoch that it knows.
    pub fn say(&mut self, log_entry: LogEntry) -> ClusterCommand {
        let epoch = self.epochs.newest().number();
        // Greater than all earlier numbers, even if statements from before a crash are not executed yet.
        let heard = self.state().map_or(0, |state| state.last_said_by(self.me));
        self.said = self.unix_now().max(heard + 1).max(self.said + 1);
        let (network, signer) = (self.scope, &*self.signer);
        ClusterCommand::Said(Box::new(Said::sign(
            network,
            signer,
            self.cluster,
            epoch,
            self.said,
            log_entry,
        )))
    }

    /// The commands that wait to be ordered, as far as this member knows.
    fn pending(&self) -> impl Iterator<Item = &Bytes> {
        let replica = self.epochs.replica().into_iter();
        replica.flat_map(|replica| replica.pending())
    }

    /// Submits a command for others, unless somebody has done so.
    fn submit_once(&mut self, now: Time, command: &ClusterCommand) {
        let payload = Bytes::from(encode(command));
        if self.pending().all(|pending| *pending != payload) {
            self.handle(now, reconfiguration::Input::Submit(vec![payload]));
        }
    }

    /// Submits a command.
    pub fn propose(&mut self, now: Time, command: &ClusterCommand) {
        let payload = Bytes::from(encode(command));
        self.handle(now, reconfiguration::Input::Submit(vec![payload]));
    }

    /// A message of agreement came from a member of this epoch.
    pub fn receive(
        &mut self,
        now: Time,
        from: PeerId,
        name: Tag,
        body: &[u8],
    ) -> Result<(), Refusal> {
        let message = consensus::Message::decode(body).map_err(|_| Refusal::Malformed)?;
        self.silence.heard_from(from, now);
        if let consensus::Message::Status(status) = &message {
            self.note_view(from, name, status.view);
        }
        let parcel = Parcel::Agreement(name, Arc::new(message));
        self.handle(now, reconfiguration::Input::Parcel { from, parcel });
        Ok(())
    }

    /// A message across epochs came.
    pub fn transfer(&mut self, now: Time, from: PeerId, transfer: Transfer) {
        // A member that has lost its store may follow another cluster, and answers each call with an epoch of that.
        if self.epochs.chain().knows(transfer.epoch()) {
            self.silence.heard_from(from, now);
        }
        let parcel = Parcel::Transfer(transfer);
        self.handle(now, reconfiguration::Input::Parcel { from, parcel });
    }

    /// When this timer is due.
    fn due(&self, timer: Timer) -> Time {
        match timer {
            Timer::Engine => self.wake_at,
            Timer::EpochEnd => self.epoch_end_at(),
            Timer::Beacon => self.beacon.due(),
            Timer::StoreLoss => self.store_loss_at(),
            Timer::Location => self.location_at(),
            Timer::ProtocolVersion => self.protocol_offer_at(),
            Timer::Silence => self.silence_at(),
            Timer::Neighbours => self.neighbour_sync.due(),
            Timer::Walks => self.walks_at(),
            Timer::Newcomers => self.newcomers_at(),
            Timer::Stall => self.stall_at(),
        }
    }

    /// When it wants to be woken.
    pub fn wake_at(&self) -> Time {
        let due = Timer::ALL.iter().map(|timer| self.due(*timer));
        due.fold(Time::NEVER, Time::min)
    }

    /// The same for a peer that is leaving, and only keeps the log going.
    pub fn engine_at(&self) -> Time {
        let due = [Timer::Engine, Timer::EpochEnd, Timer::Beacon];
        due.map(|timer| self.due(timer))
            .into_iter()
            .fold(Time::NEVER, Time::min)
    }

    /// Wakes the engine, if it is time. A peer that is no member needs nothing else.
    pub fn wake(&mut self, now: Time) {
        self.now = now;
        if self.wake_at <= now {
            self.wake_at = Time::NEVER;
            self.handle(now, reconfiguration::Input::Wake);
        }
    }

    /// Keeps the log going: votes to end the epoch once it has lasted long enough, and contributes to the next beacon.
    /// `heads` are the newest segments that this peer has heard of.
    pub fn help_on(&mut self, heads: impl Fn() -> Vec<Claim>) {
        if self.wants_epoch_end() {
            self.vote_epoch_end(heads());
        }
        self.serve_beacon();
    }

    /// Does everything that is due for a member. `withholds` tells whether another member does.
    pub fn act(&mut self, heads: impl Fn() -> Vec<Claim>, withholds: impl Fn(PeerId) -> bool) {
        self.help_on(heads);
        self.return_to_votes();
        self.offer_protocol();
        self.announce();
        self.tell_silence();
        self.report(withholds);
        self.ask_for_epoch_proofs();
        self.submit_epoch_proofs();
        self.call();
        self.offer();
        self.ask_for_batches();
    }
}
