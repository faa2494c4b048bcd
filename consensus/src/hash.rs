//! BLAKE3 with a domain string for every use, so that no hash made for one purpose fits another.

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use serde::{Deserialize, Serialize};
use std::{fmt, sync::LazyLock};

/// The key of each domain: deriving it every time would double the cost of small hashes.
static KEYS: LazyLock<[[u8; 32]; 12]> =
    LazyLock::new(|| CONTEXTS.map(|context| blake3::derive_key(context, &[])));

/// The strings of the domains, in the order of [`Domain`]. Changing one changes the network.
const CONTEXTS: [&str; 12] = [
    "hamlet v1 epoch",
    "hamlet v1 block",
    "hamlet v1 block body",
    "hamlet v1 command",
    "hamlet v1 outcome",
    "hamlet v1 outcome node",
    "hamlet v1 snapshot piece",
    "hamlet v1 snapshot",
    "hamlet v1 consensus record",
    "hamlet v1 signature batch",
    "hamlet v1 successors",
    "hamlet v1 cluster beacon",
];

/// The purpose of a hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Domain {
    /// The id of an epoch.
    Epoch,
    /// A block: its header.
    Block,
    /// The commands of a block.
    Body,
    /// The id of a command.
    Command,
    /// A leaf of the tree of outcomes.
    Outcome,
    /// An inner node of the tree of outcomes.
    Node,
    /// A piece of a snapshot.
    Piece,
    /// The list of the hashes of a snapshot's pieces.
    State,
    /// A record on disk.
    Record,
    /// The coefficients of a batch of signatures.
    Batch,
    /// The epochs that follow one.
    Successors,
    /// Challenges, points and values of beacons.
    Beacon,
}

impl Domain {
    /// A hasher keyed by this domain.
    pub fn hasher(self) -> blake3::Hasher {
        blake3::Hasher::new_keyed(&KEYS[self as usize])
    }

    /// The hash of one text.
    pub fn hash(self, text: &[u8]) -> Hash {
        Hash(*blake3::keyed_hash(&KEYS[self as usize], text).as_bytes())
    }
}

/// A 32-byte BLAKE3 hash.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Hash(#[serde(with = "crate::wire::run")] pub [u8; 32]);

impl fmt::Display for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex(&self.0))
    }
}

impl fmt::Debug for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex(&self.0[..6]))
    }
}

/// Lower-case hexadecimal.
pub fn hex(bytes: &[u8]) -> String {
    HEXLOWER.encode(bytes)
}

/// The bytes that `text` spells in hexadecimal, if it spells exactly `N`.
pub fn unhex<const N: usize>(text: &str) -> Option<[u8; N]> {
    HEXLOWER_PERMISSIVE
        .decode(text.as_bytes())
        .ok()?
        .try_into()
        .ok()
}
