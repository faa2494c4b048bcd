//! Evidence: two statements signed by one key that no honest peer would both make. Anybody who has the genesis can check
//! it, whoever brings it, and nothing else bars a key everywhere.
//!
//! | kind | statements | needed beside them |
//! | --- | --- | --- |
//! | [`Kind::TwoDigests`] | two digests of one segment | the genesis, which lists the source |
//! | [`Kind::BrokenChain`] | two digests in a row; the later one does not link to the earlier one | the same |
//! | [`Kind::TwoVotes`] | two votes of a member in one view of its cluster's agreement | the epoch's id and the member's credential |
//!
//! # Why no honest peer is barred
//!
//! An honest source signs one digest for each number and links it to the one before, whatever it forgot
//! ([`digest`](crate::base::digest)). An honest member has every vote on disk before it sends it, and after a loss it skips
//! all epochs in which it may have voted. This rests on nobody else, so it holds in captured clusters too. Two nodes
//! with one key are not honest in this sense, and nobody could tell them from a Byzantine peer.
//!
//! Seals bar nobody: a member derives them from what it has executed. With more faulty members than the fault model
//! tolerates, and a disk that lost unsynced data, an honest member can execute and seal two different blocks of one height.
//!
//! # What a Byzantine peer gains
//!
//! It loses a key by its own signature, for a term. Evidence against it costs each cluster one epoch and each peer
//! three checks of signatures, once. Where Sybil attacks are free, barring a key is worth nothing. A
//! captured cluster can keep a barred member; no other cluster takes it in.

pub mod pool;

use crate::{
    base::{
        digest::Equivocation,
        hash::{Domain, Hash},
        identity::{PeerId, Verifier},
        wire,
    },
    network::{
        admission::{Admitted, Credential},
        genesis::{Network, Publisher},
    },
};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The largest size of evidence, in bytes.
pub const MAX_EVIDENCE_BYTES: usize = 1024;

/// A proof that a key is guilty.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Evidence {
    /// A source contradicted itself.
    Digests(Box<Equivocation>),
    /// A member of a cluster contradicted itself in agreement.
    Votes(Box<Votes>),
}

/// Contradictory votes of a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Votes {
    /// The id of the epoch of these votes. The signatures cover it, and checking them takes nothing more.
    pub epoch: Hash,
    /// The votes.
    pub votes: hamlet_consensus::evidence::Evidence,
    /// The member's credential. Without it anybody could make unknown keys, and evidence against them.
    pub credential: Credential,
}

/// An offence that evidence proves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// As a source it signed two digests of one segment.
    TwoDigests,
    /// As a source it signed a digest that does not lead to the one before.
    BrokenChain,
    /// As a member it signed two votes of one view of which no honest member signs both.
    TwoVotes,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Kind::TwoDigests => "it signed two different digests of one segment of its stream",
            Kind::BrokenChain => {
                "it signed a digest of its stream that contradicts the one before it"
            }
            Kind::TwoVotes => "it signed two votes that contradict each other in its cluster",
        })
    }
}

/// The facts that evidence is checked against: all of them follow from the genesis and the roster.
#[derive(Clone, Copy)]
pub struct Laws<'a> {
    /// The network.
    pub network: Hash,
    /// Its publishers; a stream's number is its place among them.
    pub publishers: &'a [Publisher],
    /// The rule that says who is admitted.
    pub admitted: &'a Admitted,
    /// Checks signatures.
    pub verifier: &'a dyn Verifier,
}

impl<'a> Laws<'a> {
    /// Those of a network.
    pub fn of(network: &'a Network, verifier: &'a dyn Verifier) -> Laws<'a> {
        Laws {
            network: network.id(),
            publishers: network.publishers(),
            admitted: network.admitted(),
            verifier,
        }
    }
}

impl Evidence {
    /// Its id, which is the same whoever found the statements, in whichever order and with whichever signatures.
    pub fn id(&self) -> Hash {
        let (who, mut said) = match self {
            Evidence::Digests(proof) => {
                let said = |claim: &crate::base::digest::Claim| {
                    wire::encode(&(claim.signed.header, claim.root.to_vec()))
                };
                let stream = wire::encode(&(0u8, proof.stream()));
                (stream, [said(&proof.first), said(&proof.second)])
            }
            Evidence::Votes(proof) => {
                let votes = &proof.votes;
                let who = wire::encode(&(1u8, votes.culprit, proof.epoch));
                let said = [&votes.first, &votes.second];
                (who, said.map(|signed| wire::encode(&signed.vote)))
            }
        };
        said.sort_unstable();
        Domain::Evidence.hash(&[&wire::encode(&(who, said))])
    }

    /// The key that it convicts; `None` if the genesis does not know that publisher.
    pub fn culprit(&self, publishers: &[Publisher]) -> Option<PeerId> {
        match self {
            Evidence::Digests(proof) => {
                let publisher = publishers.get(usize::from(proof.stream()));
                publisher.map(|publisher| publisher.stream)
            }
            Evidence::Votes(proof) => Some(proof.votes.culprit),
        }
    }

    /// The offence.
    pub fn kind(&self) -> Kind {
        match self {
            Evidence::Votes(_) => Kind::TwoVotes,
            Evidence::Digests(proof) if proof.is_of_one_segment() => Kind::TwoDigests,
            Evidence::Digests(_) => Kind::BrokenChain,
        }
    }

    /// Whether it shows that the culprit is admitted to the network. Checks at most one signature.
    pub fn shows_admission(&self, laws: Laws<'_>) -> bool {
        match self {
            // Publishers are founders.
            Evidence::Digests(proof) => usize::from(proof.stream()) < laws.publishers.len(),
            Evidence::Votes(proof) => {
                let culprit = proof.votes.culprit;
                (laws.admitted).admits(culprit, &proof.credential, laws.verifier)
            }
        }
    }

    /// Whether the statements contradict each other and are the culprit's. Checks two signatures, or none if statements
    /// of these kinds cannot contradict each other.
    pub fn proves(&self, laws: Laws<'_>) -> bool {
        let culprit = self.culprit(laws.publishers);
        culprit.is_some_and(|culprit| match self {
            Evidence::Digests(proof) => proof.verify(culprit, laws.network, laws.verifier),
            Evidence::Votes(proof) => {
                (proof.votes).proves(laws.network, proof.epoch, laws.verifier)
            }
        })
    }

    /// Whether it convinces anybody who has the genesis. Checks at most three signatures.
    pub fn convicts(&self, laws: Laws<'_>) -> bool {
        self.shows_admission(laws) && self.proves(laws)
    }

    /// Its bytes, for storage and for display.
    pub fn encode(&self) -> Vec<u8> {
        wire::encode(self)
    }

    /// Decodes evidence without checking it.
    ///
    /// # Errors
    /// If these are not the bytes of evidence.
    pub fn decode(bytes: &[u8]) -> Result<Evidence, wire::Malformed> {
        if bytes.len() > MAX_EVIDENCE_BYTES {
            return Err(wire::Malformed);
        }
        hamlet_consensus::wire::decode(bytes).map_err(|_| wire::Malformed)
    }
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Evidence::Digests(proof) => {
                let (first, second) = (&proof.first.signed.header, &proof.second.signed.header);
                match self.kind() {
                    Kind::TwoDigests => write!(
                        f,
                        "two different digests of segment {} of stream {}, both signed by its source",
                        first.segment, first.stream
                    ),
                    _ => write!(
                        f,
                        "the digest of segment {} of stream {} does not lead to that of segment {}; both signed by its source",
                        second.segment, first.stream, first.segment
                    ),
                }
            }
            Evidence::Votes(proof) => {
                let votes = &proof.votes;
                write!(
                    f,
                    "in view {} of epoch {:.8} of a cluster it signed both {} and {}",
                    votes.first.vote.view(),
                    proof.epoch.to_string(),
                    in_words(&votes.first.vote),
                    in_words(&votes.second.vote)
                )
            }
        }
    }
}

fn in_words(vote: &hamlet_consensus::vote::Vote) -> String {
    use hamlet_consensus::vote::Vote;
    let what = match vote {
        Vote::Notarize(_) => "a vote for block",
        Vote::Support(_) => "a second vote for block",
        Vote::Finalize(_) => "a vote to commit block",
        Vote::Nullify(_) => return "a vote for no block".into(),
        Vote::Abandon(_) => return "a second vote for no block".into(),
        Vote::Seal(_) => "a seal of block",
    };
    let block = vote.block().map(|block| block.hash.to_string());
    format!("{what} {:.8}", block.unwrap_or_default())
}

#[cfg(test)]
mod tests;
