//! Signature checks, as work for a driver's threads.

use crate::{
    epoch::Epoch,
    identity::{PeerId, Signature, Verifier},
    member::Member,
    vote::Vote,
};
use std::{collections::VecDeque, sync::Arc};

/// How many peers with invalid signatures a [`Checker`] remembers.
const MAX_BYZANTINE: usize = 256;

/// One signature to check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Item {
    /// The member that is said to have signed.
    pub member: Member,
    /// The signed vote.
    pub vote: Vote,
    /// The signature.
    pub signature: Signature,
}

/// The number of a [`Check`], unique within a replica's life.
pub type CheckId = u64;

/// Signatures to check, on any thread; the replica goes on meanwhile.
#[derive(Clone, Debug)]
pub struct Check {
    pub(crate) id: CheckId,
    pub(crate) epoch: Arc<Epoch>,
    pub(crate) items: Vec<Item>,
    /// The peer that sent all of them. An honest one checks before it sends.
    pub(crate) by: Option<PeerId>,
    /// Whether one bad signature spoils all, as in a certificate.
    pub(crate) all_or_nothing: bool,
}

/// The result of a [`Check`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    pub(crate) id: CheckId,
    /// For each signature, whether it is valid.
    pub(crate) valid: Vec<bool>,
}

/// Runs checks in order. Once a check of a peer has failed, it skips that peer's other checks, including queued ones.
#[derive(Clone, Debug, Default)]
pub struct Checker {
    adversaries: VecDeque<PeerId>,
}

impl Checker {
    /// Carries out a check, unless its sender has failed one before.
    pub fn run(&mut self, check: &Check, verifier: &dyn Verifier) -> Verdict {
        if check.by.is_some_and(|by| self.adversaries.contains(&by)) {
            let valid = vec![false; check.items.len()];
            return Verdict {
                id: check.id,
                valid,
            };
        }
        let verdict = check.run(verifier);
        if let Some(adversary) = check.by.filter(|_| !verdict.is_good()) {
            self.adversaries.push_back(adversary);
            if self.adversaries.len() > MAX_BYZANTINE {
                self.adversaries.pop_front();
            }
        }
        verdict
    }
}

impl Verdict {
    /// Whether all signatures are valid.
    pub(crate) fn is_good(&self) -> bool {
        self.valid.iter().all(|valid| *valid)
    }
}

impl Check {
    /// How many signatures there are.
    pub fn len(&self) -> usize {
        self.items.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// Checks them all at once, and one by one only if that fails and it matters which are bad.
    pub fn run(&self, verifier: &dyn Verifier) -> Verdict {
        let valid = if Check::valid(&self.items, &self.epoch, verifier) {
            vec![true; self.items.len()]
        } else if self.all_or_nothing || self.items.len() == 1 {
            vec![false; self.items.len()]
        } else {
            let alone =
                |item: &Item| Check::valid(std::slice::from_ref(item), &self.epoch, verifier);
            self.items.iter().map(alone).collect()
        };
        Verdict { id: self.id, valid }
    }

    /// Whether all signatures are valid.
    pub fn valid(items: &[Item], epoch: &Epoch, verifier: &dyn Verifier) -> bool {
        let peers: Option<Vec<_>> = items.iter().map(|item| epoch.peer(item.member)).collect();
        let Some(peers) = peers else {
            return false;
        };
        let texts: Vec<_> = items.iter().map(|item| item.vote.text(epoch)).collect();
        let claims: Vec<_> = (peers.iter().zip(&texts).zip(items))
            .map(|((peer, text), item)| (*peer, text.statement(), item.signature))
            .collect();
        verifier.verify_all(&claims)
    }
}
