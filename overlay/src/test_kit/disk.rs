//! A peer's disk, which can tear.

use super::BORN_UNIX_MS;
use crate::{
    base::identity::Verifier,
    cluster::{Papers, Start, Step, command::Nonce},
    network::{
        evidence::Evidence,
        genesis::Network,
        lineage::{Lineage, NEWEST_PROTOCOL},
        roster::Roster,
    },
};
use bytes::Bytes;
use hamlet_consensus::{
    Settings,
    beacon::SecretKey,
    reconfiguration::{Stored, Write},
    test_kit::{Dice, Stores},
};
use std::collections::BTreeMap;

/// A peer's disk. The ends of epochs and the openings of stores are there at once; records only when synced.
#[derive(Default)]
pub struct PeerDisk {
    /// Evidence that was kept.
    pub evidence: Vec<Evidence>,
    /// The roster of the term that it is in.
    roster: Option<Bytes>,
    stores: Stores,
    /// Whether everything was lost, and no epoch has begun since.
    is_lost: bool,
    /// The number that was chosen after the last loss.
    nonce: Option<Nonce>,
    /// How the cluster came about where the peer has or looks for its place, if that is not where it began.
    home: Option<Lineage>,
    /// The clusters that it left, and the last epoch of each that it may have taken part in.
    left: BTreeMap<u64, u64>,
}

impl PeerDisk {
    /// Carries out a step that concerns the disk.
    pub fn carry_out(&mut self, step: Step) {
        match step {
            Step::Settle { lineage, left, .. } => {
                *self = PeerDisk {
                    home: Some(lineage),
                    left,
                    nonce: self.nonce,
                    roster: self.roster.take(),
                    evidence: std::mem::take(&mut self.evidence),
                    ..PeerDisk::default()
                };
            }
            Step::Term { roster, lost } => {
                *self = PeerDisk {
                    roster: Some(roster),
                    is_lost: lost,
                    nonce: self.nonce,
                    evidence: std::mem::take(&mut self.evidence),
                    ..PeerDisk::default()
                };
            }
            Step::Part { lineage, left, .. } => {
                self.home = Some(lineage);
                self.left = left;
            }
            Step::Write(write) => {
                self.is_lost &= !matches!(write, Write::Open(..));
                self.stores.write(write);
            }
            Step::Keep(evidence) => self.evidence.push((*evidence).clone()),
            Step::Send { .. } | Step::Check(..) => {}
        }
    }

    /// The machine crashes: what was not synced may be lost or damaged.
    pub fn tear(&mut self, dice: &mut Dice) {
        self.stores.crash(dice);
    }

    /// Another disk takes its place; this number is chosen then.
    pub fn lose(&mut self, nonce: Nonce) {
        *self = PeerDisk {
            is_lost: true,
            nonce: Some(nonce),
            ..PeerDisk::default()
        };
    }

    /// How the cluster came about where the peer has or looks for its place, if that is not where it began.
    pub fn home(&self) -> Option<&Lineage> {
        self.home.as_ref()
    }

    /// The network of a genesis in the term that is stored.
    pub fn network(&self, genesis: &Network, verifier: &dyn Verifier) -> Option<Network> {
        match &self.roster {
            Some(bytes) => genesis.in_term(Roster::decode(bytes).ok()?, verifier),
            None => Some(genesis.clone()),
        }
    }

    /// How a peer with this disk takes part in agreement.
    pub fn start(&self, beacon: SecretKey, papers: Option<Papers>) -> Start {
        // A peer that has moved did not found the cluster where it is.
        let has_moved = self.home.is_some() && self.stores.is_empty();
        Start {
            beacon,
            settings: Settings::default(),
            stored: Stored {
                lost: self.is_lost || has_moved,
                ..self.stores.load()
            },
            left: self.left.clone(),
            unix_ms: BORN_UNIX_MS,
            papers,
            nonce: self.nonce.unwrap_or_default(),
            forgetful: self.nonce.is_some(),
            executes: NEWEST_PROTOCOL,
        }
    }
}
