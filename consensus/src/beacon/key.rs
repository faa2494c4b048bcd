//! The keys that shares are encrypted to.

use super::{
    group::{OTHER, Point, Transcript},
    proof::Proof,
};
use crate::{hash::Hash, identity::PeerId};
use curve25519_dalek::{ristretto::RistrettoPoint, scalar::Scalar, traits::Identity};
use serde::{Deserialize, Serialize};

/// A member's secret key for beacons.
///
/// It follows from the peer's secret by a one-way function and is used for nothing else. The signing key would not do:
/// decrypting a share multiplies a point that another peer chose by the key, and nobody has shown that signatures stay
/// safe beside that.
#[derive(Clone)]
pub struct SecretKey {
    pub(super) secret: Scalar,
    key: Key,
}

impl SecretKey {
    /// The key that follows from a peer's 32 secret bytes: the same after every start.
    pub fn derive(peer_secret: &[u8; 32], network: Hash) -> SecretKey {
        let secret = Transcript::new(b"secret key")
            .with(peer_secret)
            .with(&network.0)
            .scalar();
        SecretKey {
            secret,
            key: Key(Point(*OTHER * secret)),
        }
    }

    /// Its public half.
    pub fn key(&self) -> Key {
        self.key
    }

    /// The public key with a proof, for the log.
    pub fn register(&self, network: Hash, peer: PeerId) -> Registration {
        let pair = (Point(*OTHER), self.key.0);
        Registration {
            key: self.key,
            proof: Proof::new(context(network, peer), self.secret, &[pair]),
        }
    }
}

/// A member's public key for beacons.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Key(pub(super) Point);

/// A key with the proof that its peer knows the secret, so that nobody registers one made from others' keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registration {
    key: Key,
    proof: Proof,
}

impl Registration {
    /// The key, proved or not.
    pub fn shown(&self) -> Key {
        self.key
    }

    /// The key, if the proof holds for this peer.
    pub fn verify(&self, network: Hash, peer: PeerId) -> Option<Key> {
        let pair = (Point(*OTHER), self.key.0);
        let known = self.key.0.0 != RistrettoPoint::identity();
        (known && self.proof.verify(context(network, peer), &[pair])).then_some(self.key)
    }
}

fn context(network: Hash, peer: PeerId) -> Transcript {
    Transcript::new(b"registration")
        .with(&network.0)
        .with(&peer.0)
}
