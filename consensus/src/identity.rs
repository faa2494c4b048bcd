//! Identities of peers and their signatures.
//!
//! Signing stands behind two small traits, so that simulations can sign cheaply. Every signature covers a domain string
//! with a version, the network and the text.

use crate::hash::{self, Hash};
use serde::{Deserialize, Serialize};
use std::{cmp::Ordering, fmt, str::FromStr};

/// A peer's identity: its Ed25519 public key. A source's identity is also the key of its stream.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PeerId(pub [u8; 32]);

/// The order of the bytes. The first eight nearly always decide it, which spares a call of `memcmp`.
impl Ord for PeerId {
    #[inline]
    fn cmp(&self, other: &PeerId) -> Ordering {
        let word = |id: &PeerId| id.0.first_chunk().copied().map(u64::from_be_bytes);
        match word(self).cmp(&word(other)) {
            Ordering::Equal if self != other => self.0.cmp(&other.0),
            order => order,
        }
    }
}

impl PartialOrd for PeerId {
    #[inline]
    fn partial_cmp(&self, other: &PeerId) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for PeerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hash::hex(&self.0))
    }
}

impl fmt::Debug for PeerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hash::hex(&self.0[..4]))
    }
}

/// The text is not the 64 hexadecimal digits of a public key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a peer's key is 64 hexadecimal digits")]
pub struct ParsePeerIdError;

impl FromStr for PeerId {
    type Err = ParsePeerIdError;

    fn from_str(text: &str) -> Result<PeerId, ParsePeerIdError> {
        hash::unhex(text).map(PeerId).ok_or(ParsePeerIdError)
    }
}

/// A signature over a [`Statement`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Signature(#[serde(with = "crate::wire::run")] pub [u8; 64]);

impl fmt::Debug for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hash::hex(&self.0[..6]))
    }
}

/// A text to sign, under a domain and within one network.
#[derive(Clone, Copy, Debug)]
pub struct Statement<'a> {
    /// The purpose and version, for example `hamlet v1 vote`.
    pub domain: &'static str,
    /// The network that it belongs to.
    pub network: Hash,
    /// The text.
    pub text: &'a [u8],
}

impl Statement<'_> {
    /// The bytes that are signed.
    pub fn bytes(&self) -> Vec<u8> {
        // The domain's length keeps domain and network from running into each other.
        let mut bytes = Vec::with_capacity(1 + self.domain.len() + 32 + self.text.len());
        bytes.push(self.domain.len() as u8);
        bytes.extend_from_slice(self.domain.as_bytes());
        bytes.extend_from_slice(&self.network.0);
        bytes.extend_from_slice(self.text);
        bytes
    }
}

/// Signs as one peer.
pub trait Signer: Send + Sync {
    /// The peer that it signs as.
    fn id(&self) -> PeerId;
    /// Signs a statement.
    fn sign(&self, statement: Statement<'_>) -> Signature;
}

/// Checks signatures of any peer.
pub trait Verifier: Send + Sync {
    /// Whether `by` signed this statement.
    fn verify(&self, by: PeerId, statement: Statement<'_>, signature: &Signature) -> bool;

    /// Whether all of these are valid: the same answer as checking each alone, possibly sooner.
    fn verify_all(&self, claims: &[(PeerId, Statement<'_>, Signature)]) -> bool {
        claims
            .iter()
            .all(|(by, statement, signature)| self.verify(*by, *statement, signature))
    }
}

#[cfg(test)]
mod tests {
    use super::PeerId;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn keys_are_ordered_as_their_bytes(one: [u8; 32], mut other: [u8; 32], shared in 0usize..=32) {
            other[..shared].copy_from_slice(&one[..shared]);
            prop_assert_eq!(PeerId(one).cmp(&PeerId(other)), one.cmp(&other));
        }
    }
}
