//! Commands about topics, and who has to sign them.

use super::change::{Action, BatchName, Change};
use crate::base::{
    hash::{Domain, Hash},
    identity::{PeerId, Signature, Signer, Statement, Verifier},
    wire::encode,
};
use hamlet_consensus::FaultModel;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most bytes of changes in a write: with the attestations of a quorum of 64 members it fits a command.
pub const MAX_CHANGES_BYTES: usize = 8 << 10;

/// A member's statement about topics.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TopicCommand {
    /// Changes that came through it.
    Write(Write),
    /// What it holds, when no write has told that.
    Report(Report),
    /// Its operator votes to let this member go, even if records are lost by that.
    Release(PeerId),
}

impl TopicCommand {
    /// Whether programs that know no raised limits cannot decode it.
    pub(crate) fn needs_raised_limits(&self) -> bool {
        let is_commit = |action| matches!(action, &Action::Commit(..));
        matches!(self, TopicCommand::Write(write) if write.changes.iter().flatten().any(is_commit))
    }
}

/// Changes that came through one member. It has one write under way at a time, so records never fill its queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// One more than the member's last.
    pub number: u64,
    /// Each counts or not by itself. A write without any only uses its number up.
    pub changes: Vec<Change>,
    /// Of a quorum.
    pub attestations: BTreeMap<PeerId, Attestation>,
}

impl Write {
    /// Tells it from another write of the same number.
    pub fn digest(&self) -> Hash {
        Domain::TopicWrite.hash_one(&encode(&self.changes))
    }

    /// What has to be stored for it.
    pub fn manifest(&self, writer: PeerId, epoch: u64) -> Manifest {
        let batches = self
            .changes
            .iter()
            .flatten()
            .flat_map(Action::batches)
            .copied()
            .collect();
        Manifest {
            writer,
            epoch,
            number: self.number,
            batches,
        }
    }
}

impl Action {
    /// The batches that it appends.
    pub fn batches(&self) -> &[BatchName] {
        match self {
            Action::Append(append) => &append.items,
            _ => &[],
        }
    }
}

/// What a member says of itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// It has stored all retained leaves before this sequence number, with their batches.
    pub holds: u64,
    /// Its clock, in milliseconds since 1970.
    pub unix_ms: u64,
}

/// A member's word that the batches of a write are on its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attestation {
    /// What it says besides.
    pub report: Report,
    signature: Signature,
}

/// The batches of a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The member that submits it.
    pub writer: PeerId,
    /// The only epoch in which it counts.
    pub epoch: u64,
    /// Its number.
    pub number: u64,
    /// Its batches, in order.
    pub batches: Vec<BatchName>,
}

impl Manifest {
    /// The key under which each batch is stored. Equal batches get different keys, so each can be deleted alone.
    pub fn places(&self) -> impl Iterator<Item = Hash> {
        let write = (self.writer, self.epoch, self.number);
        (0u64..)
            .zip(&self.batches)
            .map(move |batch| Domain::TopicPlace.hash_one(&encode(&(write, batch))))
    }
}

/// The members that keep a cluster's topics in an epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaSet {
    /// The network.
    pub network: Hash,
    /// The cluster's number.
    pub cluster: u64,
    /// The epoch's number.
    pub epoch: u64,
    /// How many may be faulty.
    pub model: FaultModel,
    /// All members.
    pub members: Vec<PeerId>,
    /// Those that are not about to leave. Only their disks count.
    pub staying: Vec<PeerId>,
}

impl ReplicaSet {
    /// How many of those that stay have to store something.
    pub fn quorum(&self) -> usize {
        self.model.quorum(self.staying.len())
    }

    /// Among how many members one is honest.
    pub fn honest(&self) -> usize {
        self.model.faults(self.members.len()) + 1
    }

    /// Signs that a write's batches are stored.
    pub fn attest(&self, signer: &dyn Signer, manifest: &Manifest, report: Report) -> Attestation {
        let text = encode(&(self.cluster, manifest, report));
        Attestation {
            report,
            signature: signer.sign(self.statement(&text)),
        }
    }

    /// Whether a member that stays signed this.
    pub fn is_attested(
        &self,
        verifier: &dyn Verifier,
        manifest: &Manifest,
        by: PeerId,
        attestation: &Attestation,
    ) -> bool {
        let text = encode(&(self.cluster, manifest, attestation.report));
        self.staying.contains(&by)
            && verifier.verify(by, self.statement(&text), &attestation.signature)
    }

    fn statement<'a>(&self, text: &'a [u8]) -> Statement<'a> {
        Statement {
            domain: "hamlet v1 batches stored",
            network: self.network,
            text,
        }
    }
}
