//! Where a peer can be reached now, as it says itself. The addresses in the genesis or on its card may be out of date, or
//! those behind its NAT.

use super::card::{MAX_ADDRESS_BYTES, MAX_ADDRESSES};
use crate::base::{
    hash::Hash,
    identity::{PeerId, Signature, Signer, Statement, Verifier},
    wire,
};
use serde::{Deserialize, Serialize};

const DOMAIN: &str = "hamlet v1 addresses";

/// The addresses of a peer, numbered and signed by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressRecord {
    /// The peer.
    pub peer: PeerId,
    /// Greater than that of all its records before: the time when it was written, in milliseconds since 1970.
    pub number: u64,
    /// Its addresses, in the driver's own notation, the best first: 1 to [`MAX_ADDRESSES`].
    pub addresses: Vec<String>,
    signature: Signature,
}

impl AddressRecord {
    /// Writes a record.
    pub fn sign(
        network: Hash,
        signer: &dyn Signer,
        number: u64,
        addresses: Vec<String>,
    ) -> AddressRecord {
        let peer = signer.id();
        let text = wire::encode(&(peer, number, &addresses));
        AddressRecord {
            signature: signer.sign(statement(network, &text)),
            peer,
            number,
            addresses,
        }
    }

    /// Whether it is within its bounds and signed by its peer.
    pub fn is_valid(&self, network: Hash, verifier: &dyn Verifier) -> bool {
        let bounded = (1..=MAX_ADDRESSES).contains(&self.addresses.len())
            && (self.addresses.iter()).all(|address| address.len() <= MAX_ADDRESS_BYTES);
        let text = || wire::encode(&(self.peer, self.number, &self.addresses));
        bounded && verifier.verify(self.peer, statement(network, &text()), &self.signature)
    }
}

fn statement(network: Hash, text: &[u8]) -> Statement<'_> {
    Statement {
        domain: DOMAIN,
        network,
        text,
    }
}
