//! Digests: a source signs one for each segment.
//!
//! It covers a header and the root of a Merkle tree over the shards. A shard travels with the *path* from its
//! leaf to the root. A digest that travels alone has the *list* of all leaves.
//!
//! **Digest chain.** Each header holds the hash of the digest before, and an honest source signs one digest for each
//! number, even if it crashes: it stores a bound on its numbers before it uses them, and begins a new chain above that
//! bound. If its disk is lost, it continues from the milliseconds since 1970, which exceed all numbers that it can have
//! used, as a segment lasts 50 ms at least. So key and wall clock belong together: a source that lost its disk *and*
//! has a clock that is years behind contradicts itself. Evidence of that travels over every link. Until a peer gets it,
//! it may have played one of two stories; each is whole and signed.
//!
//! Leaves, nodes and root are 16 bytes: another shard for a given leaf costs 2^128 hashes. A source that spends 2^64 to
//! make two shards for one leaf still cannot make anybody play the wrong bytes, because the header holds the full hash
//! of the payload, which is checked before anything is played.

use crate::base::{
    hash::{Domain, Hash},
    identity::{PeerId, Signature, Signer, Statement, Verifier},
    wire,
};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::ops::Deref;

/// The number of a segment within its stream.
pub type SegmentNumber = u64;

/// A stream's number: the place of its publisher's certificate among those of the network.
pub type StreamNumber = u16;

/// The hash of a shard, or of an inner node of the tree.
pub type Leaf = [u8; 16];

/// Hashes of a tree, side by side in shared bytes: the list of all leaves, or a path to the root.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hashes(Bytes);

impl Hashes {
    /// Whether the received bytes are whole hashes.
    pub(crate) fn are_whole(&self) -> bool {
        self.0.len().is_multiple_of(size_of::<Leaf>())
    }
}

impl Deref for Hashes {
    type Target = [Leaf];

    fn deref(&self) -> &[Leaf] {
        self.0.as_chunks().0
    }
}

impl FromIterator<Leaf> for Hashes {
    fn from_iter<I: IntoIterator<Item = Leaf>>(hashes: I) -> Hashes {
        Hashes(hashes.into_iter().flatten().collect())
    }
}

const DOMAIN: &str = "hamlet v1 digest";

/// A source's description of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    /// The stream.
    pub stream: StreamNumber,
    /// The segment's number. Numbers of a stream only grow.
    pub segment: SegmentNumber,
    /// The length of the payload in bytes.
    pub length: u32,
    /// Sources sign 0. Recordings and evidence hold other values, which mean nothing to a receiver.
    pub parity: u8,
    /// Whether a decoder can start here.
    pub random_access: bool,
    /// The source's wall clock at the cut, in milliseconds since 1970.
    pub cut_unix_ms: u64,
    /// The hash of the payload.
    pub payload: Hash,
    /// The hash of the digest before; `None` where the source began or began again. Numbers between the
    /// last digest before a beginning and the beginning are not used.
    pub previous: Option<Hash>,
}

/// A header with its source's signature, which also covers the root of the shards' Merkle tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedHeader {
    /// The header.
    pub header: Header,
    signature: Signature,
}

/// A header with a verified signature, and what is known of its shards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Digest {
    /// The header as it was signed.
    pub signed: SignedHeader,
    /// The root of the Merkle tree.
    pub root: Leaf,
    /// The leaves, once they are known.
    pub leaves: Option<Hashes>,
}

impl Digest {
    /// Signs the digest of a segment.
    pub fn sign(header: Header, leaves: Hashes, network: Hash, signer: &dyn Signer) -> Digest {
        let root = Tree::new(&leaves).root();
        let signature = signer.sign(statement(network, &text(&header, &root)));
        Digest {
            signed: SignedHeader { header, signature },
            root,
            leaves: Some(leaves),
        }
    }

    /// The header.
    pub fn header(&self) -> &Header {
        &self.signed.header
    }

    /// The value that the next header needs as `previous`.
    pub fn link(&self) -> Hash {
        Domain::Chain.hash(&[&text(self.header(), &self.root)])
    }

    /// This digest with the root that a list or path leads to, for comparisons and proofs.
    pub fn claim(&self) -> Claim {
        Claim {
            signed: self.signed,
            root: self.root,
        }
    }
}

/// A signed header and a root that may or may not belong to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    /// The header as it was signed.
    pub signed: SignedHeader,
    /// The root of the shards' Merkle tree.
    #[serde(with = "wire::run")]
    pub root: Leaf,
}

impl Claim {
    /// Whether `source` signed it in `network`.
    pub fn verify(&self, source: PeerId, network: Hash, verifier: &dyn Verifier) -> bool {
        let text = text(&self.signed.header, &self.root);
        verifier.verify(source, statement(network, &text), &self.signed.signature)
    }

    /// The same claim in a network that follows its own.
    pub fn signed_anew(mut self, network: Hash, signer: &dyn Signer) -> Claim {
        let text = text(&self.signed.header, &self.root);
        self.signed.signature = signer.sign(statement(network, &text));
        self
    }

    fn says_the_same(&self, other: &Claim) -> bool {
        self.signed.header == other.signed.header && self.root == other.root
    }
}

/// A proof that a source is faulty: two claims about one stream of which no honest source signs both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Equivocation {
    /// The claim seen first.
    pub first: Claim,
    /// A different claim about the same segment, or one about the next segment whose chain does not lead to the first.
    pub second: Claim,
}

impl Equivocation {
    /// The proof that these claims make, if they contradict each other.
    pub fn between(first: Claim, second: Claim) -> Option<Equivocation> {
        let (a, b) = (&first.signed.header, &second.signed.header);
        let same = a.segment == b.segment && !first.says_the_same(&second);
        let broken = a.segment.checked_add(1) == Some(b.segment)
            && b.previous
                .is_some_and(|link| link != Domain::Chain.hash(&[&text(a, &first.root)]));
        (a.stream == b.stream && (same || broken)).then_some(Equivocation { first, second })
    }

    /// Whether both are about one segment, rather than about two in a row.
    pub fn is_of_one_segment(&self) -> bool {
        self.first.signed.header.segment == self.second.signed.header.segment
    }

    /// The stream that it is about.
    pub fn stream(&self) -> StreamNumber {
        self.first.signed.header.stream
    }

    /// Whether it proves that `source` is faulty. Checks two signatures.
    pub fn verify(&self, source: PeerId, network: Hash, verifier: &dyn Verifier) -> bool {
        Equivocation::between(self.first, self.second).is_some()
            && self.first.verify(source, network, verifier)
            && self.second.verify(source, network, verifier)
    }
}

/// The leaf of a shard. Its place in the tree binds its number.
pub fn leaf(shard: &[u8]) -> Leaf {
    truncate(Domain::Leaf.hash_one(shard))
}

/// The binary Merkle tree over the shards of a segment, padded with zero leaves to a power of two.
pub struct Tree {
    leaves: Hashes,
    /// From the padded leaves up to the root.
    levels: Vec<Vec<Leaf>>,
}

impl Tree {
    /// The tree over these leaves.
    pub fn new(leaves: &Hashes) -> Tree {
        let mut level = leaves.to_vec();
        level.resize(leaves.len().next_power_of_two(), [0; 16]);
        let mut levels = vec![level];
        while let Some(last) = levels.last().filter(|last| last.len() > 1) {
            levels.push(
                last.as_chunks()
                    .0
                    .iter()
                    .map(|[left, right]| parent(left, right))
                    .collect(),
            );
        }
        Tree {
            leaves: leaves.clone(),
            levels,
        }
    }

    /// The leaves.
    pub fn leaves(&self) -> &Hashes {
        &self.leaves
    }

    /// The root.
    pub fn root(&self) -> Leaf {
        self.levels
            .last()
            .and_then(|top| top.first())
            .copied()
            .unwrap_or_default()
    }

    /// The siblings on the way from a leaf to the root.
    pub fn path(&self, leaf: u8) -> Hashes {
        let mut place = usize::from(leaf);
        let below_root = self.levels.split_last().map_or(&[][..], |(_, below)| below);
        below_root
            .iter()
            .map(|level| {
                let sibling = level[place ^ 1];
                place /= 2;
                sibling
            })
            .collect()
    }
}

/// The root that the path of a leaf leads to, in a tree over `n` leaves; `None` if the path has the wrong length for
/// such a tree.
pub fn root_of_path(leaf: Leaf, number: u8, path: &[Leaf], n: u8) -> Option<Leaf> {
    let depth = usize::from(n).next_power_of_two().trailing_zeros() as usize;
    if path.len() != depth || number >= n {
        return None;
    }
    let mut place = number;
    Some(path.iter().fold(leaf, |below, sibling| {
        let parent = if place & 1 == 0 {
            parent(&below, sibling)
        } else {
            parent(sibling, &below)
        };
        place /= 2;
        parent
    }))
}

fn parent(left: &Leaf, right: &Leaf) -> Leaf {
    let mut both = [0; 32];
    both[..16].copy_from_slice(left);
    both[16..].copy_from_slice(right);
    truncate(Domain::Node.hash_one(&both))
}

fn truncate(hash: Hash) -> Leaf {
    let mut leaf = [0; 16];
    leaf.copy_from_slice(&hash.0[..16]);
    leaf
}

fn text(header: &Header, root: &Leaf) -> Vec<u8> {
    let mut text = wire::encode(header);
    text.extend_from_slice(root);
    text
}

fn statement(network: Hash, text: &[u8]) -> Statement<'_> {
    Statement {
        domain: DOMAIN,
        network,
        text,
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::base::identity::{Ed25519Signer, Ed25519Verifier};

    fn header(segment: SegmentNumber, previous: Option<Hash>) -> Header {
        Header {
            stream: 0,
            segment,
            length: 100,
            parity: 2,
            random_access: true,
            cut_unix_ms: 0,
            payload: Hash([7; 32]),
            previous,
        }
    }

    /// Some segment's signed header.
    pub fn signed(segment: SegmentNumber) -> SignedHeader {
        let signer = Ed25519Signer::from_secret(&[1; 32]);
        Digest::sign(header(segment, None), leaves(8), Hash([9; 32]), &signer).signed
    }

    fn leaves(n: u8) -> Hashes {
        (0..n).map(|shard| leaf(&[shard])).collect()
    }

    #[test]
    fn every_path_leads_to_the_root_and_no_other_leaf_does() {
        for n in 1..=64 {
            let leaves = leaves(n);
            let tree = Tree::new(&leaves);
            for shard in 0..n {
                let path = tree.path(shard);
                let here = leaves[usize::from(shard)];
                assert_eq!(root_of_path(here, shard, &path, n), Some(tree.root()));
                assert_ne!(
                    root_of_path(leaf(b"forged"), shard, &path, n),
                    Some(tree.root())
                );
                if n > 1 {
                    assert_ne!(
                        root_of_path(here, shard ^ 1, &path, 64.max(n)),
                        Some(tree.root())
                    );
                    assert_eq!(root_of_path(here, shard, &path[1..], n), None);
                }
            }
        }
    }

    #[test]
    fn a_claim_holds_only_for_its_source_network_and_root() {
        let signer = Ed25519Signer::from_secret(&[1; 32]);
        let network = Hash([9; 32]);
        let digest = Digest::sign(header(3, None), leaves(8), network, &signer);
        let claim = digest.claim();
        assert!(claim.verify(signer.id(), network, &Ed25519Verifier));
        assert!(!claim.verify(signer.id(), Hash([8; 32]), &Ed25519Verifier));
        assert!(!claim.verify(PeerId([2; 32]), network, &Ed25519Verifier));
        let forged = Claim {
            root: [0; 16],
            ..claim
        };
        assert!(!forged.verify(signer.id(), network, &Ed25519Verifier));
    }

    #[test]
    fn only_contradictions_are_evidence() {
        let signer = Ed25519Signer::from_secret(&[1; 32]);
        let network = Hash([9; 32]);
        let sign = |header, n| Digest::sign(header, leaves(n), network, &signer);
        let first = sign(header(3, None), 8);
        let next = sign(header(4, Some(first.link())), 8);
        let fork = sign(header(4, Some(Hash([0; 32]))), 8);
        let restart = sign(header(4, None), 8);
        let other = sign(header(3, None), 7);
        let between = |a: &Digest, b: &Digest| Equivocation::between(a.claim(), b.claim());
        assert_eq!(between(&first, &first), None);
        assert_eq!(between(&first, &next), None);
        assert_eq!(between(&first, &restart), None);
        for proof in [
            between(&first, &fork),
            between(&first, &other),
            between(&next, &fork),
        ] {
            let proof = proof.expect("a contradiction");
            assert!(proof.verify(signer.id(), network, &Ed25519Verifier));
            assert!(!proof.verify(PeerId([3; 32]), network, &Ed25519Verifier));
        }
    }
}
