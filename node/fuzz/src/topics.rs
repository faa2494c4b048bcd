//! Topics: what members send each other, receipts, and the requests of Kafka's clients.

use super::peers::network_of;
use hamlet_consensus::{
    FaultModel,
    wire::{decode, encode},
};
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::{Ed25519Signer, Ed25519Verifier, Signer, Statement},
        time::Time,
    },
    network::genesis::Network,
    topic::{Leaf, Ledger, Manifest, ReplicaSet, Standing, Topic, tree::Edge},
};
use hamlet_topics::{
    batch::{Batch, Record},
    message::{Message, Tree},
    proof::{Certified, Checkpoint, Excerpt, Receipt},
    replica::{Input, TopicReplica},
    store::Memory,
};
use std::sync::{Arc, LazyLock};

const TREE: Tree = Tree { topic: 0, size: 1 };

/// Its only founder has key 1.
static NETWORK: LazyLock<Network> = LazyLock::new(|| {
    let mut genesis = network_of(1, Default::default()).genesis().clone();
    genesis.founders[0].id = signer(1).id();
    genesis.publishers[0].stream = signer(1).id();
    genesis.found().expect("the genesis is in order")
});

fn signer(number: u8) -> Ed25519Signer {
    Ed25519Signer::from_secret(&[number; 32])
}

fn records() -> Vec<Record> {
    ["one", "two"]
        .map(|value| Record {
            unix_ms: Some(7),
            ..Record::of(value)
        })
        .into()
}

/// All of a topic with one batch, and its tree.
fn excerpt() -> (Excerpt, Edge) {
    let (name, batch) = Batch::pack(&records()).remove(0);
    let leaf = Leaf {
        index: 0,
        sequence: 1,
        first: 0,
        end_bytes: name.bytes.into(),
        unix_ms: 7,
        batch: name,
        place: Hash([3; 32]),
        source: None,
    };
    let mut tree = Edge::default();
    tree.push(leaf.hash());
    (
        Excerpt {
            before: Vec::new(),
            entries: vec![(leaf, Some(batch))],
            after: Vec::new(),
        },
        tree,
    )
}

/// Messages to a member that lacks that topic.
pub fn messages() -> Vec<Vec<u8>> {
    let (name, batch) = Batch::pack(&records()).remove(0);
    let manifest = Manifest {
        writer: signer(2).id(),
        epoch: 0,
        number: 1,
        batches: vec![name],
    };
    let places: Vec<Hash> = manifest.places().collect();
    let all = [
        Message::Offer(manifest, vec![batch.clone()]),
        Message::Batch(places[0], batch),
        Message::Want(places),
        Message::Fetch(TREE, 0),
        Message::Excerpt(TREE, excerpt().0),
        Message::Sign(TREE),
    ];
    all.iter().map(encode).collect()
}

/// No message makes a member's store fail, or hold other records than the agreed ones.
pub fn message(bytes: &[u8]) {
    static KEYS: LazyLock<[Arc<Ed25519Signer>; 2]> =
        LazyLock::new(|| [1, 2].map(|number| Arc::new(signer(number))));
    let (me, other) = (KEYS[0].clone(), KEYS[1].id());
    let mut topic = Topic::default();
    (topic.next, topic.settled) = (2, excerpt().1);
    let members = vec![me.id(), other];
    let standing = Standing {
        ledger: Arc::new(Ledger {
            topics: [("t".to_owned(), Arc::new(topic))].into(),
            sequence: 2,
            has_raised_limits: true,
            ..Ledger::default()
        }),
        replicas: ReplicaSet {
            network: Hash::default(),
            cluster: 0,
            epoch: 0,
            model: FaultModel::PartialSynchrony,
            staying: members.clone(),
            members,
        },
        heard: vec![other],
    };
    let mut store = Memory::new();
    let mut replica =
        TopicReplica::open(Time::ZERO, &mut store, me, Arc::new(Ed25519Verifier)).unwrap();
    for input in [
        Input::Standing(Some(standing)),
        Input::Message(other, bytes.to_vec().into()),
    ] {
        replica
            .step(Time::ZERO, 0, &mut store, vec![input])
            .unwrap();
    }
    let page = replica
        .topic_logs()
        .next()
        .unwrap()
        .read(&store, 0, usize::MAX, usize::MAX)
        .unwrap();
    assert!(
        page.records.is_empty()
            || page
                .records
                .into_iter()
                .map(|(_, record)| record)
                .eq(records())
    );
}

/// The parts of a receipt for that topic, as they stand in base64 in its file.
pub fn receipts() -> Vec<Vec<u8>> {
    let (excerpt, tree) = excerpt();
    let checkpoint = Checkpoint {
        cluster: 0,
        epoch: 0,
        topic: 0,
        name: "t".to_owned(),
        table: false,
        size: 1,
        next: 2,
        root: tree.root(),
    };
    let founder = signer(1);
    let text = encode(&checkpoint);
    let signature = founder.sign(Statement {
        domain: "hamlet v1 topic checkpoint",
        network: NETWORK.id(),
        text: &text,
    });
    let parts = vec![(
        Certified {
            checkpoint,
            signatures: [(founder.id(), signature)].into(),
        },
        excerpt,
    )];
    let receipt = Receipt {
        way: Vec::new(),
        parts,
    };
    assert!(receipt.verify(&NETWORK, &Ed25519Verifier).is_ok());
    vec![encode(&(receipt.way, receipt.parts))]
}

/// A receipt that holds proves the records that were signed.
pub fn receipt(bytes: &[u8]) {
    if let Ok((way, parts)) = decode(bytes)
        && let Ok(proven) = (Receipt { way, parts }).verify(&NETWORK, &Ed25519Verifier)
    {
        assert!(proven.records.into_iter().eq((0..).zip(records())));
    }
}

/// Where the checksum of the batch stands in the sample of Produce.
const CHECKSUM_AT: usize = 52;

/// Requests without their length: Produce with a record, and every API with fields of zeros and of ones.
pub fn kafka_requests() -> Vec<Vec<u8>> {
    let header = |key: u8, version: u8| vec![0, key, 0, version, 0, 0, 0, 7, 0xff, 0xff];
    let record: &[u8] = &[14, 0, 0, 0, 1, 2, b'x', 0];
    let batch = [
        &[0; 16][..],
        &[2],
        &[0; 26],
        &[0xff; 14],
        &[0, 0, 0, 1],
        record,
    ]
    .concat();
    let topic = [
        0,
        0,
        0,
        1,
        0,
        1,
        b't',
        0,
        0,
        0,
        1,
        0,
        0,
        0,
        0,
        0,
        0,
        0,
        batch.len() as u8,
    ];
    let produce = with_checksum(&[&header(0, 2)[..], &[0, 1, 0, 0, 0, 9], &topic, &batch].concat());
    assert_eq!(hamlet_broker::kafka::count_records(&produce), Some(1));
    let keys = [1, 2, 3, 8, 9, 10, 11, 12, 13, 14, 18, 22, 32];
    let others = keys.into_iter().flat_map(|key| {
        [[0; 4], [0, 0, 0, 1]].map(|field| [header(key, 1), field.repeat(16)].concat())
    });
    others.chain(vec![produce; keys.len()]).collect()
}

/// A search cannot guess checksums.
fn with_checksum(request: &[u8]) -> Vec<u8> {
    match request
        .split_at_checked(CHECKSUM_AT + 4)
        .filter(|_| request.starts_with(&[0, 0]))
    {
        Some((front, rest)) => [
            &front[..CHECKSUM_AT],
            &crc32c::crc32c(rest).to_be_bytes(),
            rest,
        ]
        .concat(),
        None => request.to_vec(),
    }
}

/// A request holds no more records than a change can.
pub fn kafka(bytes: &[u8]) {
    let count = hamlet_broker::kafka::count_records(&with_checksum(bytes));
    assert!(count <= Some(hamlet_topics::replica::MAX_WRITE_BYTES));
}
