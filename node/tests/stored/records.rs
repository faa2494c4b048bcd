//! One stored record of every kind, as earlier versions wrote it: read and written again it is the same.

use hamlet_base::text::from_hex;
use hamlet_consensus::{
    epoch::{EpochConfig, EpochStart},
    reconfiguration::{EpochTransition, Way},
    wire::{decode, encode},
};
use hamlet_overlay::{cluster::command::Nonce, network::evidence::Evidence};
use hamlet_peer::storage::journal::{Home, Met};
use std::collections::BTreeSet;

fn again<T: serde::Serialize + serde::de::DeserializeOwned>(bytes: &[u8]) -> Vec<u8> {
    encode(&decode::<T>(bytes).unwrap())
}

#[test]
fn every_record_is_written_as_it_was_read() {
    let mut kinds = BTreeSet::new();
    for line in include_str!("92780c1/records.txt").lines() {
        let (kind, rest) = line.split_once(' ').unwrap();
        let written = from_hex(rest.rsplit(' ').next().unwrap()).unwrap();
        let same = match kind {
            "publish_from" => u64::from_le_bytes(written[..].try_into().unwrap())
                .to_le_bytes()
                .to_vec(),
            "links" => again::<Way>(&written),
            "openings" => again::<(EpochConfig, EpochStart, Vec<EpochTransition>)>(&written),
            "home" => again::<Home>(&written),
            "met" => again::<Met>(&written),
            "lost" | "forgot" => Nonce::try_from(&written[..]).unwrap().to_vec(),
            "evidence" => Evidence::decode(&written).unwrap().encode(),
            // The tests of `consensus` check what a replica writes.
            "records" | "network" => continue,
            _ => panic!("{kind} is unknown"),
        };
        assert_eq!(same, written, "{kind}");
        kinds.insert(kind);
    }
    assert_eq!(kinds.len(), 8);
}
