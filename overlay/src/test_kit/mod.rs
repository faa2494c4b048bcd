//! What tests, benchmarks and simulations of whole peers are built on: networks in virtual time, in which machines crash
//! and disks tear. Never for a real network.

mod disk;
mod rosters;
mod world;

pub use disk::PeerDisk;
pub use rosters::{largest_roster, roster};
pub use world::{Course, SEGMENT, World};

use crate::{
    base::{
        digest::{Digest, Hashes, Header, SegmentNumber},
        hash::Hash,
        identity::{PeerId, SimulatedAuthority},
    },
    message::Message,
    network::genesis::{Founder, Genesis, Parameters, Publisher},
};

/// What wall clocks show when worlds begin, in milliseconds since 1970.
pub const BORN_UNIX_MS: u64 = 1_700_000_000_000;

/// The identity of the peer with this number, for keys that any identity suits.
pub fn id(number: usize) -> PeerId {
    let mut id = [0; 32];
    id[..8].copy_from_slice(&(number as u64 + 1).to_be_bytes());
    PeerId(id)
}

/// The head of a shard of stream 0, whose proof holds in no network.
pub fn shard(segment: SegmentNumber, shard: u8) -> Message {
    let header = Header {
        stream: 0,
        segment,
        length: 7,
        parity: 0,
        random_access: true,
        cut_unix_ms: 0,
        payload: Hash::default(),
        previous: None,
    };
    let path: Hashes = [[1; 16]; 3].into_iter().collect();
    let signer = SimulatedAuthority::new([0; 32]).signer(id(0));
    let signed = Digest::sign(header, path.clone(), Hash::default(), &signer).signed;
    Message::Shard {
        signed,
        shard,
        path,
    }
}

/// A closed network of these founders, whose first publishes up to 2 Mbit/s.
pub fn genesis(founders: impl IntoIterator<Item = PeerId>, parameters: Parameters) -> Genesis {
    let founder = |id| Founder {
        id,
        addresses: Vec::new(),
    };
    let founders: Vec<Founder> = founders.into_iter().map(founder).collect();
    let publisher = |first: &Founder| Publisher {
        stream: first.id,
        max_bits_per_s: 2_000_000,
    };
    Genesis {
        follows: Vec::new(),
        rules: 0,
        admission: Default::default(),
        name: "test".into(),
        parameters,
        seed: Hash([5; 32]),
        publishers: founders.first().map(publisher).into_iter().collect(),
        founders,
    }
}
