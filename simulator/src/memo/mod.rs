//! A memory of what peers computed, so that a world hashes and codes each segment once and not once a peer.
//!
//! It changes no result: it gives back what was computed from the same bytes. Shards are recognised by the
//! buffer that they lie in, which the memory keeps alive; heads of frames, lists of leaves and signatures by their
//! content; segments by what their source signed of them. Everything is kept in tables of fixed size in which the new
//! replaces the old.

mod signatures;
mod table;

pub use signatures::Checked;

use bytes::Bytes;
use hamlet_overlay::{
    base::{
        coding::Coder,
        digest::{Digest, Hashes, Leaf, Tree},
        hash::Hash,
        wire::{Frame, MAX_FRAME_BYTES, Malformed},
    },
    context::segment_ops::{Compute, SegmentOps, payload},
    message::Message,
    network::{
        genesis::Network,
        view::{SegmentNumber, StreamNumber},
    },
};
use std::sync::{Arc, Mutex};
use table::{Table, open};

/// Shards remembered: about a hundred segments of 32.
const SHARDS: usize = 1 << 12;
/// Segments remembered.
const SEGMENTS: usize = 1 << 7;
/// Heads of frames remembered: each shard of a segment has one, which all its receivers are sent.
const HEADS: usize = 1 << 9;
/// Rosters remembered. Each takes megabytes in a large world.
const ROSTERS: usize = 1 << 6;

/// Computes what is new, and remembers it. Each region of a world has its own, so that no thread waits for another.
pub struct Memo {
    leaves: Mutex<Table<Bytes, Leaf>>,
    /// By its leaf, the buffer of each shard that was met first.
    buffers: Mutex<Table<Leaf, Bytes>>,
    trees: Mutex<Table<Hashes, Arc<Tree>>>,
    /// All shards of each segment.
    segments: Mutex<Table<Signed, Vec<Bytes>>>,
    rotations: Mutex<Table<(Hash, StreamNumber, SegmentNumber, u8), u8>>,
    /// The messages of short heads.
    messages: Mutex<Table<Head, Message>>,
    interned: Mutex<Table<Hash, Bytes>>,
    networks: Mutex<Table<Hash, Network>>,
}

/// A head of up to 14 bytes, how many they are, and whether a body follows.
type Head = [u8; 16];

fn short(frame: &Frame) -> Option<Head> {
    let mut short = Head::default();
    let length = frame.head.len();
    short[..14].get_mut(..length)?.copy_from_slice(&frame.head);
    (short[14], short[15]) = (length as u8, u8::from(frame.body.is_empty()));
    Some(short)
}

/// The facts about a segment's bytes that a source signed.
#[derive(PartialEq, Eq)]
struct Signed {
    root: Leaf,
    payload: Hash,
    length: u32,
}

impl Signed {
    fn of(digest: &Digest) -> Signed {
        let header = digest.header();
        Signed {
            root: digest.root,
            payload: header.payload,
            length: header.length,
        }
    }

    fn place(&self) -> u64 {
        prefix(&self.root)
    }
}

impl Memo {
    /// The same shard in a buffer that no other memory has.
    pub fn own(&self, shard: &Bytes) -> Bytes {
        let (leaf, _) = self.find_leaf(shard);
        let mut buffers = open(&self.buffers);
        if let Some(own) = buffers.get(prefix(&leaf), |known| *known == leaf) {
            return own.clone();
        }
        let own = Bytes::copy_from_slice(shard);
        buffers.put(prefix(&leaf), leaf, own.clone());
        own
    }

    /// The leaf of a shard, and whether it had to be computed.
    fn find_leaf(&self, shard: &Bytes) -> (Leaf, bool) {
        let place = shard.as_ptr().addr() as u64;
        let same = |known: &Bytes| (known.as_ptr(), known.len()) == (shard.as_ptr(), shard.len());
        let mut leaves = open(&self.leaves);
        if let Some(&leaf) = leaves.get(place, same) {
            return (leaf, false);
        }
        let leaf = Compute.leaf(shard);
        leaves.put(place, shard.clone(), leaf);
        (leaf, true)
    }

    /// All shards of a segment of which `data` was decoded, if they lead to the root that was signed. Then
    /// whatever shards of it were verified, they decode to the same.
    fn all_shards(&self, coder: &Coder, digest: &Digest, data: &[Bytes]) -> Option<Vec<Bytes>> {
        let length = digest.header().length as usize;
        let shards = coder.encode(&payload(data, length).concat());
        let leaves: Hashes = shards.iter().map(|shard| Compute.leaf(shard)).collect();
        if Tree::new(&leaves).root() != digest.root {
            return None;
        }
        // In the buffers that go round: then whoever compares two of them need not look into them.
        let buffers = open(&self.buffers);
        let first = |(shard, leaf): (Bytes, &Leaf)| {
            let met = buffers.get(prefix(leaf), |known| known == leaf);
            met.cloned().unwrap_or(shard)
        };
        Some(shards.into_iter().zip(leaves.iter()).map(first).collect())
    }
}

impl Default for Memo {
    fn default() -> Memo {
        Memo {
            leaves: Mutex::new(Table::new(SHARDS)),
            buffers: Mutex::new(Table::new(SHARDS)),
            trees: Mutex::new(Table::new(SEGMENTS)),
            segments: Mutex::new(Table::new(SEGMENTS)),
            rotations: Mutex::new(Table::new(SEGMENTS)),
            messages: Mutex::new(Table::new(HEADS)),
            interned: Mutex::new(Table::new(ROSTERS)),
            networks: Mutex::new(Table::new(ROSTERS)),
        }
    }
}

/// The value that was first met under this hash.
fn first_met<T: Clone>(table: &Mutex<Table<Hash, T>>, hash: Hash, value: T) -> T {
    let (mut table, place) = (open(table), hash.0[0].into());
    if let Some(first) = table.get(place, |known| *known == hash) {
        return first.clone();
    }
    table.put(place, hash, value.clone());
    value
}

impl SegmentOps for Memo {
    fn intern(&self, bytes: Bytes) -> Bytes {
        first_met(&self.interned, Hash(blake3::hash(&bytes).into()), bytes)
    }

    fn intern_network(&self, network: Network) -> Network {
        match network.roster().map(|it| it.term().roster) {
            Some(hash) => first_met(&self.networks, hash, network),
            None => network,
        }
    }

    fn message(&self, frame: &Frame) -> Result<(Message, Bytes), Malformed> {
        let Some(head) = short(frame).filter(|_| frame.len() <= MAX_FRAME_BYTES) else {
            return Compute.message(frame);
        };
        let mut messages = open(&self.messages);
        if let Some(message) = messages.get(prefix(&head), |known| *known == head) {
            return Ok((message.clone(), frame.body.clone()));
        }
        let (message, body) = Compute.message(frame)?;
        // A frame in one piece has its body at the end of its head.
        if body.len() == frame.body.len() {
            messages.put(prefix(&head), head, message.clone());
        }
        Ok((message, body))
    }

    fn rotation(&self, beacon: Hash, stream: StreamNumber, segment: SegmentNumber, n: u8) -> u8 {
        let key = (beacon, stream, segment, n);
        let mut rotations = open(&self.rotations);
        if let Some(&by) = rotations.get(segment, |known| *known == key) {
            return by;
        }
        let by = Compute.rotation(beacon, stream, segment, n);
        rotations.put(segment, key, by);
        by
    }

    fn leaf(&self, shard: &Bytes) -> Leaf {
        let (leaf, is_new) = self.find_leaf(shard);
        if !is_new {
            return leaf;
        }
        let mut buffers = open(&self.buffers);
        if buffers.get(prefix(&leaf), |known| *known == leaf).is_none() {
            buffers.put(prefix(&leaf), leaf, shard.clone());
        }
        leaf
    }

    fn tree(&self, leaves: &Hashes) -> Arc<Tree> {
        let place = leaves.first().map_or(0, prefix);
        let mut trees = open(&self.trees);
        if let Some(tree) = trees.get(place, |known| known == leaves) {
            return tree.clone();
        }
        let tree = Compute.tree(leaves);
        trees.put(place, leaves.clone(), tree.clone());
        tree
    }

    fn decode(
        &self,
        coder: &Coder,
        digest: &Digest,
        shards: &[Option<Bytes>],
    ) -> Option<Vec<Bytes>> {
        let signed = Signed::of(digest);
        let mut segments = open(&self.segments);
        let enough = shards.iter().flatten().count() >= coder.k();
        if let Some(all) = segments.get(signed.place(), |known| *known == signed) {
            return enough.then(|| all[..coder.k()].to_vec());
        }
        let mut data = Compute.decode(coder, digest, shards)?;
        if let Some(all) = self.all_shards(coder, digest, &data) {
            data.clone_from_slice(&all[..coder.k()]);
            segments.put(signed.place(), signed, all);
        }
        Some(data)
    }

    fn parity(&self, coder: &Coder, digest: &Digest, data: &[Bytes]) -> Vec<Bytes> {
        let signed = Signed::of(digest);
        match open(&self.segments).get(signed.place(), |known| *known == signed) {
            Some(all) => all[coder.k()..].to_vec(),
            None => Compute.parity(coder, digest, data),
        }
    }
}

/// The first bytes of a hash: even enough to tell places by.
fn prefix(hash: &Leaf) -> u64 {
    let [a, b, c, d, e, f, g, h, ..] = *hash;
    u64::from_le_bytes([a, b, c, d, e, f, g, h])
}

#[cfg(test)]
mod tests {
    use super::*;
    use hamlet_overlay::{
        base::{
            digest::Header,
            identity::{PeerId, SimulatedAuthority},
        },
        context::segment_ops::payload_hash,
    };
    use proptest::prelude::*;

    const N: u8 = 8;
    const K: u8 = 4;

    /// Signs for a source that takes these for the shards of its payload.
    fn sign(shards: &[Bytes], length: usize) -> Digest {
        let signer = SimulatedAuthority::new([1; 32]).signer(PeerId([2; 32]));
        let header = Header {
            stream: 0,
            segment: 0,
            length: length as u32,
            parity: 1,
            random_access: true,
            cut_unix_ms: 0,
            payload: payload_hash(&shards[..K.into()], length),
            previous: None,
        };
        let leaves = shards.iter().map(|shard| Compute.leaf(shard)).collect();
        Digest::sign(header, leaves, Hash([3; 32]), &signer)
    }

    proptest! {
        /// Also where a source signs shards that are no code, so that it matters which of them came.
        #[test]
        fn what_is_remembered_is_what_would_be_computed(
            bytes in prop::collection::vec(any::<u8>(), 1..400),
            spoilt in prop::option::of(0..usize::from(N)),
            came in prop::collection::vec(any::<u8>(), 1..12),
        ) {
            let coder = Coder::new(K, N).unwrap();
            let mut shards = coder.encode(&bytes);
            if let Some(spoilt) = spoilt {
                shards[spoilt] = vec![0xa5; shards[spoilt].len()].into();
            }
            let digest = sign(&shards, bytes.len());
            let memo = Memo::default();
            for came in came {
                let some: Vec<Option<Bytes>> = shards
                    .iter()
                    .enumerate()
                    .map(|(shard, bytes)| (came >> shard & 1 == 1).then(|| bytes.clone()))
                    .collect();
                let decoded = memo.decode(&coder, &digest, &some);
                prop_assert_eq!(&decoded, &Compute.decode(&coder, &digest, &some));
                if let Some(data) = decoded {
                    let parity = Compute.parity(&coder, &digest, &data);
                    prop_assert_eq!(memo.parity(&coder, &digest, &data), parity);
                }
            }
            for shard in shards.iter().chain(&shards) {
                prop_assert_eq!(memo.leaf(shard), Compute.leaf(shard));
                prop_assert_eq!(memo.leaf(&shard.slice(..1)), Compute.leaf(&shard.slice(..1)));
            }
        }
    }

    #[test]
    fn frames_are_told_apart_by_head_and_body() {
        let memo = Memo::default();
        let shard = |shard| hamlet_overlay::test_kit::shard(300, shard);
        let with_body = |number| shard(number).frame_with("a shard".into());
        let in_one_piece = [&with_body(1).head[..], b"a shard"].concat();
        let frames = [
            with_body(1),
            with_body(2),
            Frame::received(in_one_piece.into()),
            shard(1).frame(),
            Message::Transfer.frame_with("a body".into()),
            Message::Notices(Vec::new()).frame(),
        ];
        for frame in frames.iter().chain(&frames) {
            assert_eq!(memo.message(frame), Compute.message(frame));
        }
    }

    #[test]
    fn two_memories_share_no_buffer() {
        let (here, there) = (Memo::default(), Memo::default());
        let shard = Bytes::from(vec![7; 100]);
        here.leaf(&shard);
        let own = there.own(&shard);
        assert_eq!(own, shard);
        assert_ne!(own.as_ptr(), shard.as_ptr());
        assert_eq!(there.own(&shard).as_ptr(), own.as_ptr());
    }

    #[test]
    fn trees_are_told_apart_by_all_their_leaves() {
        let memo = Memo::default();
        let list = |last: u8| [[1; 16], [last; 16]].into_iter().collect::<Hashes>();
        for last in [2, 3, 2] {
            let tree = memo.tree(&list(last));
            assert_eq!(tree.root(), Tree::new(&list(last)).root());
        }
    }
}
