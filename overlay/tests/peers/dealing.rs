//! How a genesis is dealt. Every peer derives clusters, slots and cycles by itself, so what comes of a written genesis must never
//! change: neither with a new version of the generator (`rand_chacha`) nor with our own code.

use hamlet_overlay::{
    base::{hash::Hash, identity::PeerId},
    network::{
        admission::Admission,
        genesis::{Founder, Genesis, Model, Parameters, Publisher},
    },
};

fn genesis() -> Genesis {
    Genesis {
        name: "golden".to_owned(),
        parameters: Parameters {
            g_min: 2,
            g_max: 4,
            h: 2,
            n: 8,
            k: 4,
            segment_ms: 250,
            epoch_ms: 4_000,
            lease_ms: None,
            silence_ms: None,
            bar_ms: 3_600_000,
            fault_model: Model::PartialSynchrony,
            total_bits_per_s: 100_000_000,
        },
        seed: Hash([7; 32]),
        founders: (0..18)
            .map(|key| Founder {
                id: PeerId([key; 32]),
                addresses: vec![format!("/ip4/192.0.2.{key}/udp/4711/quic-v1")],
            })
            .collect(),
        publishers: vec![Publisher {
            stream: PeerId([3; 32]),
            max_bits_per_s: 4_000_000,
        }],
        admission: Admission::Closed,
        follows: Vec::new(),
        rules: 0,
    }
}

#[test]
fn a_written_genesis_is_dealt_as_it_always_was() {
    let network = genesis().found().unwrap();
    assert_eq!(
        network.id().to_string(),
        "880e7c658c22e4d5ef2ce5e5c5289fe2a97a0007c34f13d1dee60c5e060476ac"
    );
    let key = |peer: &PeerId| peer.0[0];
    // Per cluster its members, and who holds the first slots; the others go round.
    let clusters = network.clusters().iter().map(|cluster| {
        let members: Vec<u8> = cluster.members().iter().map(key).collect();
        let slots: Vec<u8> = (0..8).map(|slot| key(&cluster.holder(slot))).collect();
        let (first, others) = slots.split_at(members.len());
        let mut round = first.iter().cycle();
        assert!(others.iter().all(|holder| Some(holder) == round.next()));
        (members, first.to_vec())
    });
    let expected: [[&[u8]; 2]; 5] = [
        [&[4, 9, 13, 14], &[13, 9, 4, 14]],
        [&[2, 3, 6, 8], &[6, 8, 3, 2]],
        [&[1, 7, 15, 17], &[15, 1, 7, 17]],
        [&[5, 11, 16], &[16, 11, 5]],
        [&[0, 10, 12], &[0, 10, 12]],
    ];
    let expected = expected.map(|[members, slots]| (members.to_vec(), slots.to_vec()));
    assert_eq!(clusters.collect::<Vec<_>>(), expected);
    assert_eq!(network.cycles(), [[3, 0, 4, 1, 2], [1, 4, 0, 3, 2]]);
}
