//! The commands that a cluster's log accepts.

use super::card::Card;
use crate::{
    base::{
        digest::Claim as Head,
        hash::{Domain, Hash},
        identity::{PeerId, Signature, Signer, Statement, Verifier},
        wire,
    },
    io::Refusal,
    network::{
        admission::Credential,
        evidence::Evidence,
        lineage::{ProtocolVersion, RAISED_LIMITS},
        location::LocationClaim,
        walk::Batch,
    },
    topic::TopicCommand,
};
use hamlet_consensus::{
    beacon::{Contribution, Registration},
    command::MAX_COMMAND_BYTES,
    epoch::Host,
    reconfiguration::EpochTransition,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

pub use super::card::MAX_ADDRESSES;

/// The longest text of a note, in bytes.
pub const MAX_NOTE_BYTES: usize = 1024;
/// The most streams whose newest segment a member names when it votes to end an epoch.
pub const MAX_HEADS: usize = 16;
/// How many of the last shards owed by each other member a member keeps a record of.
pub const REMEMBERED: u8 = 16;

/// Decodes a command from a peer. The length is checked first: decoding curve points costs more than anything else that a
/// peer can ask for.
pub(crate) fn received<T: DeserializeOwned>(body: &[u8]) -> Result<T, Refusal> {
    let fits = body.len() <= MAX_COMMAND_BYTES;
    let decoded = fits.then(|| hamlet_consensus::wire::decode(body).ok());
    decoded.flatten().ok_or(Refusal::Malformed)
}

const DOMAIN: &str = "hamlet v1 order";
const ASKED: &str = "hamlet v1 ask for a walk";
const CLAIMED: &str = "hamlet v1 claim a place";

/// A command of a cluster's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClusterCommand {
    /// A member's signed statement.
    Said(Box<Said>),
    /// Proof that a neighbouring cluster has begun its next epoch.
    Neighbour(Box<EpochProof>),
    /// A peer asks for a walk.
    Ask(Box<Ask>),
    /// Walks that a neighbouring cluster's transition named.
    Walks(Box<Batch>),
    /// A peer claims the place that its walk has led to.
    Claim(Box<Claim>),
    /// Evidence against a key.
    Evidence(Box<Evidence>),
    /// A member's location claim: it has its place here, or in another cluster.
    Location(Box<LocationClaim>),
}

/// A member's signed statement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Said {
    /// The member.
    pub by: PeerId,
    /// The epoch in which it was signed. The statement is void after the next epoch, so nobody can repeat it later.
    pub epoch: u64,
    /// A nonce, so that others cannot replay the statement.
    pub number: u64,
    /// The log entry that the member signed.
    pub entry: LogEntry,
    signature: Signature,
}

/// The contents of members' statements.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogEntry {
    /// A note of an operator, for all members to read.
    Note {
        /// Its text.
        text: String,
        /// The writer's wall clock, in milliseconds since 1970; for readers only, do not rely on it.
        written_unix_ms: u64,
    },
    /// The member's operator votes for this motion.
    Wants(Motion),
    /// A vote to end the epoch: it has lasted long enough, and there is a reason.
    EndEpoch {
        /// The newest segments that the member has heard of, as their sources signed them; one for each stream.
        heads: Vec<Head>,
        /// The member's wall clock, in milliseconds since 1970.
        unix_ms: u64,
    },
    /// The member's key for beacons.
    Key(Registration),
    /// The member's contribution to the next epoch's beacon.
    Beacon(Box<Contribution>),
    /// The member leaves.
    Leave,
    /// The members from which this member receives nothing. Replaces its earlier list.
    Silent(Vec<PeerId>),
    /// For each member, in the order of their keys: how many of the last [`REMEMBERED`] shards that it owed this one it
    /// delivered.
    Given(Vec<u8>),
    /// The member lost its store. It takes part again in an epoch that begins after this.
    Lost {
        /// Chosen at random after the loss.
        nonce: Nonce,
    },
    /// The member's uplink cannot carry a member's share.
    Weak,
    /// The newest protocol version that the member's program can execute, newer than the epoch's. Void under protocol version 0.
    Executes(ProtocolVersion),
    /// Something about topics. Void under protocol version 0.
    Topics(Box<TopicCommand>),
}

/// A number that is chosen at random once.
pub type Nonce = [u8; 16];

/// A change of the members that operators vote for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Motion {
    /// Add the peer of this card.
    Add(Box<Card>),
    /// Remove this member.
    Remove(PeerId),
}

impl Motion {
    /// The peer to add or remove.
    pub fn peer(&self) -> PeerId {
        match self {
            Motion::Add(card) => card.peer,
            Motion::Remove(peer) => *peer,
        }
    }
}

/// Proof that a neighbouring cluster has begun its next epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EpochProof {
    /// The cluster's number.
    pub cluster: u64,
    /// The end of the epoch that was known of it.
    pub transition: EpochTransition,
    /// The cards of new members that are no founders.
    pub cards: Vec<Card>,
    /// Epochs of other clusters that the next epoch names.
    pub beside: Vec<Host>,
}

impl ClusterCommand {
    /// Decodes a command in an epoch with this protocol version.
    pub fn decode(bytes: &[u8], rules: ProtocolVersion) -> Option<ClusterCommand> {
        let command = hamlet_consensus::wire::decode(bytes).ok()?;
        let since = match &command {
            ClusterCommand::Said(said) => match &said.entry {
                LogEntry::Topics(command) if command.needs_raised_limits() => RAISED_LIMITS,
                LogEntry::Executes(_) | LogEntry::Topics(_) => 1,
                _ => 0,
            },
            _ => 0,
        };
        (rules >= since).then_some(command)
    }

    /// The command's hash, which identifies it.
    pub fn id(&self) -> Hash {
        Domain::Command.hash(&[&wire::encode(self)])
    }
}

impl Said {
    /// Signs a statement for one cluster.
    pub fn sign(
        network: Hash,
        signer: &dyn Signer,
        cluster: u64,
        epoch: u64,
        number: u64,
        log_entry: LogEntry,
    ) -> Said {
        let by = signer.id();
        let text = text(cluster, by, epoch, number, &log_entry);
        Said {
            signature: signer.sign(statement(network, &text)),
            by,
            epoch,
            number,
            entry: log_entry,
        }
    }

    /// Whether its member signed it for this cluster.
    pub fn is_signed(&self, network: Hash, cluster: u64, verifier: &dyn Verifier) -> bool {
        let text = text(cluster, self.by, self.epoch, self.number, &self.entry);
        verifier.verify(self.by, statement(network, &text), &self.signature)
    }
}

/// A peer's signed request for a walk from this cluster to its next place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ask {
    /// Where it can be reached.
    pub card: Card,
    /// Its proof that the network admits it.
    pub credential: Credential,
    /// The epoch of the cluster in which it asks.
    pub epoch: u64,
    signature: Signature,
}

impl Ask {
    /// Signs the request, for one cluster.
    pub fn sign(
        network: Hash,
        signer: &dyn Signer,
        card: Card,
        credential: Credential,
        cluster: u64,
        epoch: u64,
    ) -> Ask {
        let text = wire::encode(&(&card, credential, cluster, epoch));
        Ask {
            signature: signer.sign(asked(network, &text)),
            card,
            credential,
            epoch,
        }
    }

    /// Whether the card's peer signed it for this cluster.
    pub fn is_signed(&self, network: Hash, cluster: u64, verifier: &dyn Verifier) -> bool {
        let text = wire::encode(&(&self.card, self.credential, cluster, self.epoch));
        verifier.verify(self.card.peer, asked(network, &text), &self.signature)
    }
}

/// A peer's signed claim to the place that it was offered: it is up, and still wants it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    /// The peer.
    pub peer: PeerId,
    /// The epoch of the cluster in which it claims the place.
    pub epoch: u64,
    signature: Signature,
}

impl Claim {
    /// Signs the claim, for one cluster.
    pub fn sign(network: Hash, signer: &dyn Signer, cluster: u64, epoch: u64) -> Claim {
        let peer = signer.id();
        let text = wire::encode(&(cluster, epoch, peer));
        Claim {
            signature: signer.sign(claimed(network, &text)),
            peer,
            epoch,
        }
    }

    /// Whether its peer signed it for this cluster.
    pub fn is_signed(&self, network: Hash, cluster: u64, verifier: &dyn Verifier) -> bool {
        let text = wire::encode(&(cluster, self.epoch, self.peer));
        verifier.verify(self.peer, claimed(network, &text), &self.signature)
    }
}

fn claimed(network: Hash, text: &[u8]) -> Statement<'_> {
    Statement {
        domain: CLAIMED,
        network,
        text,
    }
}

fn asked(network: Hash, text: &[u8]) -> Statement<'_> {
    Statement {
        domain: ASKED,
        network,
        text,
    }
}

fn text(cluster: u64, by: PeerId, epoch: u64, number: u64, log_entry: &LogEntry) -> Vec<u8> {
    wire::encode(&(cluster, by, epoch, number, log_entry))
}

fn statement(network: Hash, text: &[u8]) -> Statement<'_> {
    Statement {
        domain: DOMAIN,
        network,
        text,
    }
}
