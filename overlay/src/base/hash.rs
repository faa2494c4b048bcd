//! BLAKE3 with a domain string for every use, so that no hash made for one purpose fits another.

use std::sync::LazyLock;

pub use hamlet_consensus::hash::{Hash, hex, unhex};

/// For each domain the key derived from its string. Deriving it every time would double the cost of small hashes.
static KEYS: LazyLock<[[u8; 32]; 25]> =
    LazyLock::new(|| Domain::ALL.map(|domain| blake3::derive_key(domain.context(), &[])));

/// The purpose of a hash. The strings are part of the protocol: changing one changes the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Domain {
    /// The identity of a network: the hash of its genesis.
    Network,
    /// The deal of founders to clusters, and the order of clusters on each cycle.
    Founding,
    /// The identity of a cluster within its network.
    Cluster,
    /// A cluster's beacon in its first epoch.
    Beacon,
    /// The deal of slots to members.
    Slots,
    /// The rotation of shards over slots, segment by segment.
    Rotation,
    /// The payload of a segment.
    Payload,
    /// A leaf of a segment's Merkle tree: one shard.
    Leaf,
    /// An inner node of a segment's Merkle tree.
    Node,
    /// The link of the digest chain: a whole signed header.
    Chain,
    /// The tag of the simulated signer.
    SimulatedSignature,
    /// The name of a command of a cluster's log.
    Command,
    /// The name of a walk, and its steps.
    Walk,
    /// The walks that leave a cluster.
    Walks,
    /// Work spent to be admitted.
    Work,
    /// The name of evidence.
    Evidence,
    /// The slots whose holders keep a peer's location claim.
    Replicas,
    /// The name of a learning task.
    Task,
    /// The partners of a learning peer.
    Partner,
    /// A batch of records, and its parts.
    TopicBatch,
    /// The key under which a batch is stored.
    TopicPlace,
    /// A leaf of a topic's Merkle tree.
    TopicLeaf,
    /// An inner node of a topic's Merkle tree.
    TopicNode,
    /// What a member or a producer wrote last, and the id of a producer.
    TopicWrite,
    /// The roster of a term, and its seed.
    Roster,
}

impl Domain {
    const ALL: [Domain; 25] = [
        Domain::Network,
        Domain::Founding,
        Domain::Cluster,
        Domain::Beacon,
        Domain::Slots,
        Domain::Rotation,
        Domain::Payload,
        Domain::Leaf,
        Domain::Node,
        Domain::Chain,
        Domain::SimulatedSignature,
        Domain::Command,
        Domain::Walk,
        Domain::Walks,
        Domain::Work,
        Domain::Evidence,
        Domain::Replicas,
        Domain::Task,
        Domain::Partner,
        Domain::TopicBatch,
        Domain::TopicPlace,
        Domain::TopicLeaf,
        Domain::TopicNode,
        Domain::TopicWrite,
        Domain::Roster,
    ];

    /// The context string that keys the hash.
    pub const fn context(self) -> &'static str {
        match self {
            Domain::Network => "hamlet v1 network",
            Domain::Founding => "hamlet v1 founding",
            Domain::Cluster => "hamlet v1 cluster",
            Domain::Beacon => "hamlet v1 beacon",
            Domain::Slots => "hamlet v1 slots",
            Domain::Rotation => "hamlet v1 rotation",
            Domain::Payload => "hamlet v1 payload",
            Domain::Leaf => "hamlet v1 leaf",
            Domain::Node => "hamlet v1 node",
            Domain::Chain => "hamlet v1 chain",
            Domain::SimulatedSignature => "hamlet v1 simulated signature",
            Domain::Command => "hamlet v1 order name",
            Domain::Walk => "hamlet v1 walk",
            Domain::Walks => "hamlet v1 walks",
            Domain::Work => "hamlet v1 work",
            Domain::Evidence => "hamlet v1 evidence",
            Domain::Replicas => "hamlet v1 keepers",
            Domain::Task => "hamlet v1 task",
            Domain::Partner => "hamlet v1 partner",
            Domain::TopicBatch => "hamlet v1 topic batch",
            Domain::TopicPlace => "hamlet v1 topic place",
            Domain::TopicLeaf => "hamlet v1 topic leaf",
            Domain::TopicNode => "hamlet v1 topic node",
            Domain::TopicWrite => "hamlet v1 topic write",
            Domain::Roster => "hamlet v1 roster",
        }
    }

    /// A hasher keyed by this domain.
    pub fn hasher(self) -> blake3::Hasher {
        blake3::Hasher::new_keyed(&KEYS[self as usize])
    }

    /// The hash of one text; the fastest way for a shard.
    pub fn hash_one(self, text: &[u8]) -> Hash {
        Hash(*blake3::keyed_hash(&KEYS[self as usize], text).as_bytes())
    }

    /// The hash of the concatenated parts. Callers make sure that parts of variable length cannot run
    /// into each other.
    pub fn hash(self, parts: &[&[u8]]) -> Hash {
        let mut hasher = self.hasher();
        for part in parts {
            hasher.update(part);
        }
        Hash(*hasher.finalize().as_bytes())
    }
}
