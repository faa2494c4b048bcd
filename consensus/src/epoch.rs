//! Epochs: fixed members of a cluster.

use crate::{
    fault_model::Model,
    hash::{Domain, Hash},
    identity::PeerId,
    member::{MAX_MEMBERS, Member, MemberSet},
    mutant::{Mutant, Mutants},
    wire,
};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The number of an attempt to agree on a block; 0 is the epoch's start.
pub type View = u64;
/// A block's place in the cluster's log.
pub type Height = u64;

/// Settings that all members of an epoch must share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Terms {
    /// The fault model.
    pub model: Model,
    /// The state is sealed at every multiple of this height (at least 1), and the log before it can be forgotten.
    pub snapshot_every: Height,
}

impl Default for Terms {
    fn default() -> Terms {
        Terms {
            model: Model::PartialSynchrony,
            snapshot_every: 128,
        }
    }
}

/// The most bytes that an application binds to an epoch.
pub const MAX_CONTEXT_BYTES: usize = 2048;
/// The most epochs that follow one: the cluster's next, and the first of a cluster that splits off.
pub const MAX_SUCCESSORS: usize = 2;

/// The definition of an epoch, apart from its network and its first state.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EpochConfig {
    /// The cluster.
    pub cluster: Hash,
    /// The epoch's number; that of a cluster's first is 0.
    pub number: u64,
    /// Settings that all members share.
    pub terms: Terms,
    /// The members, in the order of their positions.
    pub members: Vec<PeerId>,
    /// Bytes that the application binds to the epoch: at most [`MAX_CONTEXT_BYTES`].
    pub context: Bytes,
}

/// The state that an epoch begins with: the last of the epoch before. A cluster's first epoch has none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EpochStart {
    /// The last height of the epoch before; heights go on from it.
    pub height: Height,
    /// The root of the state at that height.
    pub state: Hash,
}

/// Fixed members of a cluster. Each of their signatures is bound to its id.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Epoch {
    network: Hash,
    id: Hash,
    config: EpochConfig,
    start: EpochStart,
    pub(crate) mutants: Mutants,
}

/// Why there can be no such epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EpochError {
    /// Too few members, or too many.
    #[error("an epoch has 1 to {MAX_MEMBERS} members, not {0}")]
    Size(usize),
    /// A peer that is listed twice.
    #[error("a peer is listed twice among the members")]
    Double,
    /// Too many bytes bound to it.
    #[error("an application binds at most {MAX_CONTEXT_BYTES} bytes to an epoch, not {0}")]
    Context(usize),
}

impl EpochConfig {
    /// The epoch with this config that begins with `start`.
    ///
    /// # Errors
    /// If there are no members or too many, one is listed twice, or the context is too long.
    pub fn found(self, network: Hash, start: EpochStart) -> Result<Epoch, EpochError> {
        let EpochConfig {
            members, context, ..
        } = &self;
        if members.is_empty() || members.len() > MAX_MEMBERS {
            return Err(EpochError::Size(members.len()));
        }
        if context.len() > MAX_CONTEXT_BYTES {
            return Err(EpochError::Context(context.len()));
        }
        let mut sorted = members.clone();
        sorted.sort();
        if sorted.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err(EpochError::Double);
        }
        Ok(Epoch {
            network,
            id: Domain::Epoch.hash(&wire::encode(&(network, &self, start))),
            config: self,
            start,
            mutants: Mutants::default(),
        })
    }

    /// The hash that a seal names the next epochs by.
    pub fn hash(successors: &[EpochConfig]) -> Hash {
        Domain::Successors.hash(&wire::encode(&(successors, 0u8)))
    }
}

/// An epoch, in a form that can be sent and stored.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Host {
    /// Its membership.
    pub config: EpochConfig,
    /// The state that it began with.
    pub start: EpochStart,
}

impl Host {
    /// The same epoch in this form.
    pub fn of(epoch: &Epoch) -> Host {
        Host {
            config: epoch.config.clone(),
            start: epoch.start,
        }
    }
}

impl Epoch {
    /// Epoch `number` of `cluster` in `network`, with these members in this order. It begins without a state.
    ///
    /// # Errors
    /// If there are no members or too many, or one is listed twice.
    pub fn new(
        network: Hash,
        cluster: Hash,
        number: u64,
        terms: Terms,
        members: Vec<PeerId>,
    ) -> Result<Epoch, EpochError> {
        let config = EpochConfig {
            cluster,
            number,
            terms,
            members,
            context: Bytes::new(),
        };
        config.found(network, EpochStart::default())
    }

    /// The network it belongs to.
    pub fn network(&self) -> Hash {
        self.network
    }

    /// The hash of everything that defines it. Every signature of its members covers it.
    pub fn id(&self) -> Hash {
        self.id
    }

    /// Its definition.
    pub fn config(&self) -> &EpochConfig {
        &self.config
    }

    /// The state that it begins with.
    pub fn start(&self) -> EpochStart {
        self.start
    }

    /// The epoch's number.
    pub fn number(&self) -> u64 {
        self.config.number
    }

    /// Settings that its members share.
    pub fn terms(&self) -> Terms {
        self.config.terms
    }

    /// Whether the state is sealed after this height.
    pub fn has_snapshot(&self, height: Height) -> bool {
        height.is_multiple_of(self.config.terms.snapshot_every.max(1))
    }

    /// Its members, by position.
    pub fn members(&self) -> &[PeerId] {
        &self.config.members
    }

    /// How many members there are.
    pub fn size(&self) -> usize {
        self.config.members.len()
    }

    /// All members.
    pub fn all(&self) -> MemberSet {
        MemberSet::below(self.size())
    }

    /// The position of a peer, if it is a member.
    pub fn position(&self, peer: PeerId) -> Option<Member> {
        (self
            .config
            .members
            .iter()
            .position(|member| *member == peer))
        .map(|at| at as Member)
    }

    /// The peer at a position.
    pub fn peer(&self, member: Member) -> Option<PeerId> {
        self.config.members.get(usize::from(member)).copied()
    }

    /// How many members may be Byzantine: `f`.
    pub fn faults(&self) -> usize {
        self.config.terms.model.kind().faults(self.size())
    }

    /// How many members make a quorum: `q`.
    pub fn quorum(&self) -> usize {
        let quorum = self.config.terms.model.kind().quorum(self.size());
        if self.mutants.has(Mutant::SmallQuorum) {
            return quorum - 1;
        }
        quorum
    }

    /// How many first votes make the strong certificate: see [`Model::strong`].
    pub fn strong(&self) -> usize {
        if self.mutants.has(Mutant::FastQuorum) {
            return self.quorum();
        }
        self.config.terms.model.strong(self.size())
    }

    /// The fewest members of whom one must be honest: `f + 1`.
    pub fn honest(&self) -> usize {
        self.faults() + 1
    }

    /// The member that leads a view.
    pub fn leader(&self, view: View) -> Member {
        (view % self.size() as u64) as Member
    }

    /// The same epoch with a rule broken on purpose, to test tests.
    #[cfg(any(test, feature = "mutants"))]
    pub fn with_mutants(mut self, mutants: Mutants) -> Epoch {
        self.mutants = mutants;
        self
    }
}
