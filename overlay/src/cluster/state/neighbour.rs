//! Neighbouring clusters, as far as the log knows them.
//!
//! - **neighbour epochs**: a transition continues the epoch that is known of a neighbouring cluster → the log adopts it.

use super::{ClusterState, Context, walks::Owed};
use crate::{
    base::{hash::Hash, identity::PeerId, wire},
    cluster::{
        card::Card,
        command::EpochProof,
        entry::{Act, Answer, Void},
    },
    network::{cycle::Change, lineage::Numbers, position::Position},
};
use hamlet_consensus::{
    Epoch,
    command::MAX_COMMAND_BYTES,
    epoch::{EpochConfig, EpochStart, Height, Host},
    reconfiguration::EpochTransition,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The bytes of a command beyond the parts of an epoch proof.
const SPARE_BYTES: usize = 16;

/// A neighbouring cluster, in its newest epoch that is known.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Neighbour {
    cluster: u64,
    config: EpochConfig,
    start: EpochStart,
    cards: BTreeMap<PeerId, Card>,
    /// Batches of walks that its configs named.
    pub(super) owed: Owed,
    /// Since when walks are on their way to it without any news of its next epoch, in milliseconds since 1970.
    pub(super) awaited_unix_ms: Option<u64>,
    /// The own epoch with which it is forgotten, if it is no neighbour any more.
    pub(super) forget_at: Option<u64>,
}

impl Neighbour {
    /// The cluster in this epoch.
    pub(super) fn of(cluster: u64, epoch: &Epoch) -> Neighbour {
        Neighbour::new(cluster, epoch.config().clone(), epoch.start())
    }

    pub(super) fn new(cluster: u64, config: EpochConfig, start: EpochStart) -> Neighbour {
        Neighbour {
            cluster,
            config,
            start,
            cards: BTreeMap::new(),
            owed: Owed::default(),
            awaited_unix_ms: None,
            forget_at: None,
        }
    }

    pub(super) fn with_cards(self, cards: Vec<Card>) -> Neighbour {
        let cards = cards.into_iter().map(|card| (card.peer, card));
        Neighbour {
            cards: cards.collect(),
            ..self
        }
    }

    /// Forgets walks between it and this cluster, which has just begun.
    pub(super) fn forget_walks(&mut self) {
        self.owed = Owed::default();
        self.awaited_unix_ms = None;
    }

    /// Moves it to its next epoch. Returns it as it was.
    pub(super) fn advance(&mut self, next: Neighbour) -> Neighbour {
        let config = std::mem::replace(&mut self.config, next.config);
        let start = std::mem::replace(&mut self.start, next.start);
        Neighbour::new(self.cluster, config, start)
    }

    /// The cluster's number.
    pub fn cluster(&self) -> u64 {
        self.cluster
    }

    /// The numbers of the cluster and its epoch.
    pub(super) fn name(&self) -> (u64, u64) {
        (self.cluster, self.config.number)
    }

    /// Its config.
    pub fn config(&self) -> &EpochConfig {
        &self.config
    }

    /// Its epoch in the engine.
    pub fn epoch(&self, network: Hash) -> Option<Epoch> {
        self.config.clone().found(network, self.start).ok()
    }

    /// The cards of its members that are no founders.
    pub fn cards(&self) -> impl Iterator<Item = &Card> {
        self.cards.values()
    }

    pub(super) fn owed(&self) -> &Owed {
        &self.owed
    }

    /// The epoch that follows by this transition. Does not check signatures.
    pub fn next(&self, numbers: Numbers, transition: &EpochTransition) -> Option<Epoch> {
        let epochs = transition.epochs(&self.epoch(numbers.network)?)?;
        let next = epochs.into_iter().next()?;
        Context::of(next.config(), numbers)?;
        Some((*next).clone())
    }
}

/// The effects of a neighbouring cluster's next epoch.
struct CheckedProof {
    context: Context,
    next: Epoch,
    position: Position,
    around: Vec<Neighbour>,
}

impl ClusterState {
    /// The parts of this proof that the log needs to follow a neighbour into its next epoch, as far as they fit a
    /// command. `None` if it proves nothing.
    pub fn needed_of(&self, proof: &EpochProof) -> Option<EpochProof> {
        let around = self.check_proof(proof).ok()?.around;
        let is_needed = |host: &&Host| {
            let is_it = |one: &Neighbour| (&one.config, one.start) == (&host.config, host.start);
            around.iter().any(is_it)
        };
        let mut needed = EpochProof {
            beside: proof.beside.iter().filter(is_needed).cloned().collect(),
            cards: Vec::new(),
            ..proof.clone()
        };
        let mut room = MAX_COMMAND_BYTES.saturating_sub(wire::encode(&needed).len() + SPARE_BYTES);
        for card in &proof.cards {
            let is_member = |one: &Neighbour| one.config.members.binary_search(&card.peer).is_ok();
            let bytes = wire::encode(card).len();
            if bytes <= room && around.iter().any(is_member) {
                room -= bytes;
                needed.cards.push(card.clone());
            }
        }
        Some(needed)
    }

    fn check_proof(&self, proof: &EpochProof) -> Result<CheckedProof, Void> {
        let (network, verifier) = (self.constants.network, &*self.constants.verifier);
        let known = self.followed(proof.cluster).ok_or(Void::Unproved)?;
        let ended = known.epoch(network).ok_or(Void::Unproved)?;
        let next = known
            .next(self.constants.numbers, &proof.transition)
            .ok_or(Void::Already)?;
        let begun = proof.transition.verify(&ended, verifier);
        let begun = begun.ok_or(Void::Unproved)?;
        let context = Context::of(next.config(), self.constants.numbers).ok_or(Void::Unproved)?;
        let heard = self.after_change(proof.cluster, &context, &begun, &proof.beside)?;
        Ok(CheckedProof {
            context,
            next,
            position: heard.0,
            around: heard.1,
        })
    }

    /// The state after this proof, as if it had been ordered.
    pub fn after(&self, proof: &EpochProof) -> Option<ClusterState> {
        let mut next = self.clone();
        next.follow(0, proof).ok()?;
        Some(next)
    }

    /// A neighbouring cluster has begun its next epoch.
    pub(super) fn follow(&mut self, height: Height, proof: &EpochProof) -> Result<Answer, Void> {
        let checked = self.check_proof(proof)?;
        let (cluster, epoch) = (proof.cluster, checked.next.number());
        let (own, timeout) = (self.shared.cluster, self.ask_again());
        let mut neighbours = self.shared.neighbours.iter_mut();
        // If an epoch is followed a second time, its walks are known.
        let newest = neighbours.find(|one| one.cluster == cluster && one.config.number < epoch);
        if let Some(neighbour) = newest {
            let walks = checked.context.walks.into_iter();
            for (_, hash) in walks.filter(|(to, _)| *to == own) {
                neighbour.owed.note(epoch, hash);
            }
            neighbour.awaited_unix_ms = None;
            let mut changes = checked.context.changes.iter();
            if changes.any(|change| matches!(change, Change::Leaves { .. })) {
                // Its members walk to other places, and receive streams here until then.
                neighbour.forget_at = Some(self.shared.epoch.saturating_add(timeout));
            }
            let old = neighbour.advance(Neighbour::of(cluster, &checked.next));
            self.shared.older_epochs.push(old);
        }
        self.shared.position = checked.position;
        self.keep_around(self.shared.epoch, checked.around);
        self.learn_cards(&proof.cards);
        Ok(self.enter(height, Act::Neighbour { cluster, epoch }))
    }

    /// Keeps the cards of neighbours' members.
    fn learn_cards(&mut self, cards: &[Card]) {
        let (network, verifier) = (self.constants.network, &*self.constants.verifier);
        for neighbour in &mut self.shared.neighbours {
            let members = &neighbour.config.members;
            let is_member = |peer: &PeerId| members.binary_search(peer).is_ok();
            for card in cards.iter().filter(|card| is_member(&card.peer)) {
                if !neighbour.cards.contains_key(&card.peer) && card.is_valid(network, verifier) {
                    neighbour.cards.insert(card.peer, card.clone());
                }
            }
            neighbour.cards.retain(|peer, _| is_member(peer));
        }
    }
}
