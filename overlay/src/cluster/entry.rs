//! The entries of a cluster's log: one for each thing that its members decided.

use crate::{
    base::{hash::Hash, identity::PeerId, wire},
    network::evidence::Kind,
};
use hamlet_consensus::epoch::Height;
use serde::{Deserialize, Serialize};

/// An entry of the cluster's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Its place among all entries since the founding, from 0.
    pub number: u64,
    /// The height at which it was decided.
    pub height: Height,
    /// The decision.
    pub act: Act,
}

/// A decision of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Act {
    /// A member's operator wrote a note.
    Note {
        /// The member.
        by: PeerId,
        /// The note's text.
        text: String,
        /// The writer's wall clock, in milliseconds since 1970.
        written_unix_ms: u64,
    },
    /// A member's operator voted to add or remove a peer. That happens with the next epoch once there are enough votes.
    Wanted {
        /// The member.
        by: PeerId,
        /// The change that it voted for.
        wish: MembershipChange,
        /// How many members have voted for it.
        supporters: u8,
        /// How many votes it takes.
        needed: u8,
    },
    /// An epoch began.
    Began {
        /// Its number.
        epoch: u64,
        /// The new members.
        joined: Vec<PeerId>,
        /// The former members that are gone.
        left: Vec<PeerId>,
    },
    /// The cluster was too large and has split.
    Split {
        /// The number of the cluster that goes on.
        old: u64,
        /// The number of the new cluster.
        new: u64,
        /// The members that are in the other cluster than the members of this log.
        parted: Vec<PeerId>,
    },
    /// The cluster was too small: it has left the cycles, and its members walk to other clusters.
    Dissolved,
    /// The cluster has new neighbours on a cycle.
    Moved {
        /// The cycle's number.
        cycle: u8,
    },
    /// A neighbouring cluster has begun another epoch.
    Neighbour {
        /// The cluster's number.
        cluster: u64,
        /// The epoch's number.
        epoch: u64,
    },
    /// A peer asked for a walk.
    Asked {
        /// The peer.
        peer: PeerId,
    },
    /// A peer's walk ended here: it has a place from the next epoch on, or keeps the one that it has.
    Arrived {
        /// The peer.
        peer: PeerId,
    },
    /// A member leaves with this epoch.
    Leaves {
        /// The member.
        peer: PeerId,
        /// Why.
        why: Reason,
    },
    /// Evidence convicts a key: it can have no place for the genesis's term.
    Barred {
        /// The key.
        peer: PeerId,
        /// The kind of evidence.
        why: Kind,
        /// The id of the evidence.
        evidence: Hash,
    },
    /// The key is no longer barred.
    Served {
        /// The key.
        peer: PeerId,
    },
    /// A member lost its store; it takes part again from the next epoch on.
    Lost {
        /// The member.
        by: PeerId,
    },
}

/// Why a member leaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// It left the network.
    Said,
    /// Its lease has run out.
    Lease,
    /// It was silent for too long.
    Silent,
    /// It delivered too little of what it owed.
    Withheld,
    /// Evidence convicts it.
    Barred,
    /// Its newest location claim is for another cluster.
    Elsewhere,
}

/// A change of the members that operators vote for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MembershipChange {
    /// Add this peer.
    Add(PeerId),
    /// Remove this one.
    Remove(PeerId),
}

/// Why a command had no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Void {
    /// The bytes are not a valid command.
    #[error("invalid command")]
    Nonsense,
    /// It is not signed by a member.
    #[error("no member of this cluster signed this")]
    Stranger,
    /// It was signed for another epoch.
    #[error("this was signed for another epoch; try again")]
    Stale,
    /// It is longer or shorter than it may be.
    #[error("this has an invalid length")]
    TooLong,
    /// It would change nothing.
    #[error("nothing to do: this is so already, or was requested before")]
    Already,
    /// The card is not signed by the peer that it is of, or has no address or too many.
    #[error("the card is not signed by its peer, or has no address or too many")]
    Card,
    /// The cluster has no room for another member.
    #[error(
        "the cluster has no room for another member: every member needs a slot; remove one first"
    )]
    Full,
    /// The last member cannot be removed.
    #[error("the last member cannot be removed")]
    Last,
    /// A limit is reached, or this epoch accepts no more changes.
    #[error("too many changes are pending; wait for the next epoch")]
    Busy,
    /// There is no reason to end the epoch.
    #[error("there is no reason to end the epoch")]
    NoReason,
    /// No walk of the peer has ended here lately.
    #[error("no place is offered to this peer")]
    NoPlace,
    /// The peer is not admitted.
    #[error("this network does not admit the peer with this credential")]
    NotAdmitted,
    /// Evidence bars the peer.
    #[error("evidence bars this peer until its term ends")]
    Barred,
    /// Its proof does not hold.
    #[error("the proof does not hold")]
    Unproved,
}

/// The state's answer to a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Answer {
    /// It made the entry of this number.
    Entered(u64),
    /// It had an effect, but made no entry.
    Noted,
    /// It had no effect.
    Void(Hash, Void),
}

impl Answer {
    pub fn decode(bytes: &[u8]) -> Option<Answer> {
        hamlet_consensus::wire::decode(bytes).ok()
    }

    pub fn encode(self) -> Vec<u8> {
        wire::encode(&self)
    }
}
