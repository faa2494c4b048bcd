//! Input from other peers.

use bytes::Bytes;
use hamlet_consensus::{
    beacon::SecretKey,
    reconfiguration::Transfer,
    vote::{SignedVote, Vote},
    wire::encode,
};
use hamlet_overlay::{
    base::{
        digest::{Digest, Equivocation, Header, Tree, leaf, root_of_path},
        hash::Hash,
        identity::{PeerId, Signature, Signer, Statement, Verifier},
        set::Set64,
        wire::Frame,
    },
    cluster::{
        card::Card,
        command::{Ask, ClusterCommand, EpochProof, LogEntry, Said},
    },
    message::{Message, Notice, RootReport, ShardOffer, Subscription},
    network::{
        address_record::AddressRecord,
        admission::{Admission, Credential},
        evidence::{Evidence, Laws, Votes},
        genesis::{Founder, Genesis, Network, Parameters, Publisher},
        location::LocationClaim,
        walk::{Batch, Walk},
    },
};
use hamlet_transport::link::{self, FrameReader};

/// Signs nothing and believes everything, so that a search gets past signatures, which it cannot forge.
pub struct Gullible(pub PeerId);

impl Signer for Gullible {
    fn id(&self) -> PeerId {
        self.0
    }

    fn sign(&self, _: Statement<'_>) -> Signature {
        Signature([0; 64])
    }
}

impl Verifier for Gullible {
    fn verify(&self, _: PeerId, _: Statement<'_>, _: &Signature) -> bool {
        true
    }
}

fn digest(segment: u64, length: u32) -> Digest {
    let header = Header {
        stream: 0,
        segment,
        length,
        parity: 2,
        random_access: true,
        cut_unix_ms: 0,
        payload: Hash([7; 32]),
        previous: None,
    };
    let leaves = (0..8).map(|shard| leaf(&[shard])).collect();
    Digest::sign(header, leaves, Hash([1; 32]), &Gullible(id(0)))
}

pub fn joined(frame: &Frame) -> Vec<u8> {
    [&frame.head[..], &frame.body[..]].concat()
}

/// A frame of every kind of message.
pub fn messages() -> Vec<Vec<u8>> {
    let (stream, segment, shard) = (0, 3, 1);
    let digest = digest(segment, 1000);
    let leaves = digest.leaves.clone().unwrap_or_default();
    let (signed, body) = (digest.signed, Bytes::from_static(&[1]));
    let path = Tree::new(&leaves).path(shard);
    let slots = Set64(0b101);
    let notices = vec![
        Notice::Want {
            stream,
            segment,
            shards: slots,
            is_probe: false,
        },
        Notice::Join { stream },
    ];
    let frames = [
        Message::Shard {
            signed,
            shard,
            path,
        }
        .frame_with(body),
        Message::Digest { signed, leaves }.frame(),
        Message::Notices(notices).frame(),
        Message::Evidence(Box::new(two_digests())).frame(),
        Message::Evidence(Box::new(two_votes())).frame(),
        claim().frame(),
        Message::Proofs(vec![7, 8]).frame(),
        Message::Prove(vec![7]).frame(),
        Message::Agreement { epoch: 7 }.frame_with(encode(&1u8).into()),
        Message::Transfer.frame_with(Transfer::Follow(7).encode().into()),
        Message::SubmitForMe.frame_with(petition().into()),
        Message::EpochAnnounce {
            cluster: 1,
            epoch: 3,
        }
        .frame(),
        Message::EpochRequest { epoch: 7 }.frame(),
        Message::EpochProof.frame_with(encode(&Vec::<EpochProof>::new()).into()),
        Message::SubmitForMe.frame_with(ask().into()),
        Message::Visit { watches: false }.frame_with(ask().into()),
        Message::Walks { to: 1, epoch: 3 }.frame(),
        Message::Batch.frame_with(encode(&batch()).into()),
        Message::Offer {
            cluster: 1,
            epoch: 3,
        }
        .frame(),
    ];
    frames.iter().map(joined).chain(of_mesh()).collect()
}

/// The messages with which a source makes its peers roots, and all that they may then be told.
pub fn of_forest() -> Vec<Vec<u8>> {
    let stream = 0;
    let messages = [
        Message::Roots {
            stream,
            serial: 1,
            roots: (1..4).map(id).collect(),
        },
        Message::RootReport {
            stream,
            report: RootReport::default(),
        },
        Message::Pause {
            stream,
            from: 3,
            resume: 7,
        },
    ];
    messages
        .iter()
        .map(|it| joined(&it.frame()))
        .chain(of_mesh())
        .collect()
}

/// The messages with which a peer joins the mesh, subscribes and offers shards.
pub fn of_mesh() -> Vec<Vec<u8>> {
    let record =
        |peer| AddressRecord::sign(network().id(), &Gullible(id(peer)), 7, card().addresses);
    let hello = Message::Hello {
        credential: Credential::Key,
        watches: false,
    };
    let wanted = Subscription {
        slots: Set64(0b1011),
        ..Subscription::default()
    };
    let offer = ShardOffer {
        segment: 3,
        spare: 8,
        early: vec![(1, 40), (5, 20)],
        decoded_ms: Some(10),
        ..ShardOffer::default()
    };
    let frames = [
        hello.frame_with(encode(&record(0)).into()),
        Message::FindPeers { count: 4 }.frame(),
        Message::Referral.frame_with(encode(&vec![record(9)]).into()),
        Message::Subscribe(wanted).frame(),
        Message::ShardOffer(offer).frame(),
    ];
    frames.iter().map(joined).collect()
}

fn two_digests() -> Evidence {
    Evidence::Digests(Box::new(Equivocation {
        first: digest(3, 1000).claim(),
        second: digest(3, 999).claim(),
    }))
}

fn two_votes() -> Evidence {
    let signed = |vote| SignedVote {
        vote,
        signature: Signature([0; 64]),
    };
    Evidence::Votes(Box::new(Votes {
        epoch: Hash([4; 32]),
        votes: hamlet_consensus::evidence::Evidence {
            culprit: id(3),
            first: signed(Vote::Nullify(7)),
            second: signed(Vote::Abandon(7)),
        },
        credential: Credential::Work(3),
    }))
}

/// A peer has its place somewhere.
fn claim() -> Message {
    Message::Location {
        claim: Box::new(LocationClaim::sign(
            network().id(),
            &Gullible(id(2)),
            1,
            3,
            7,
        )),
        credential: Credential::Work(3),
    }
}

/// Evidence as it is stored, and in files.
pub fn proofs() -> Vec<Vec<u8>> {
    vec![two_digests().encode(), two_votes().encode()]
}

/// Evidence is refused, or means the same when it is stored again; whatever it says can be checked, named and told.
pub fn evidence(bytes: &[u8]) {
    let Ok(evidence) = Evidence::decode(bytes) else {
        return;
    };
    assert_eq!(evidence.encode(), bytes);
    let network = network();
    let convicts = evidence.convicts(Laws::of(&network, &Gullible(id(0))));
    assert!(!convicts || evidence.culprit(&network.genesis().publishers).is_some());
    assert_eq!(evidence.id(), evidence.clone().id());
    assert!(!evidence.to_string().is_empty());
}

/// A command that a peer asks the other members of its cluster to submit.
fn petition() -> Vec<u8> {
    let log_entry = LogEntry::Lost { nonce: [3; 16] };
    let said = Said::sign(network().id(), &Gullible(id(2)), 0, 0, 1, log_entry);
    encode(&ClusterCommand::Said(Box::new(said)))
}

/// A peer's card.
pub fn card() -> Card {
    let secret = SecretKey::derive(&[2; 32], network().id());
    let addresses = vec!["/ip4/10.0.0.2/tcp/4711".to_owned()];
    Card::sign(network().id(), &Gullible(id(2)), &secret, addresses, 7)
}

/// A peer asks for a walk.
fn ask() -> Vec<u8> {
    let (network, signer) = (network().id(), Gullible(id(2)));
    let ask = Ask::sign(network, &signer, card(), Credential::Work(3), 0, 0);
    encode(&ClusterCommand::Ask(Box::new(ask)))
}

/// Walks that come from a neighbour.
fn batch() -> Batch {
    let walk = Walk {
        id: Hash([3; 32]),
        card: card(),
        credential: Credential::Key,
        left: 3,
    };
    Batch {
        from: 1,
        epoch: 3,
        walks: vec![walk],
    }
}

/// A message is refused, or means the same when it is sent on; its proofs can be followed.
pub fn message(bytes: &[u8]) {
    let Ok((message, body)) = Message::decode(&Frame::received(Bytes::copy_from_slice(bytes)))
    else {
        return;
    };
    let again = Message::decode(&message.frame_with(body.clone()));
    assert_eq!(again, Ok((message.clone(), body.clone())));
    match message {
        Message::Shard { shard, path, .. } => {
            for n in 0..=64 {
                root_of_path(leaf(&body), shard, &path, n);
            }
        }
        Message::Digest { leaves, .. } => {
            let tree = Tree::new(&leaves);
            for (shard, &leaf) in (0..).zip(leaves.iter()) {
                let root = root_of_path(leaf, shard, &tree.path(shard), leaves.len() as u8);
                assert_eq!(root, Some(tree.root()));
            }
        }
        Message::Evidence(proof) => evidence(&proof.encode()),
        // The bodies for agreement have targets of their own.
        _ => {}
    }
}

/// Frames on a stream, whole and in pieces.
pub fn streams() -> Vec<Vec<u8>> {
    let mut stream = Vec::new();
    for frame in messages() {
        link::append(&mut stream, &Frame::received(frame.into()));
    }
    let large = vec![5; 5000];
    link::append(&mut stream, &Frame::received(large.into()));
    vec![stream[..stream.len() / 2].to_vec(), stream]
}

/// Frames come out as they lie there, up to the first thing that is none.
pub fn frames(bytes: &[u8]) {
    let mut read = Vec::new();
    futures::executor::block_on(async {
        let mut reader = FrameReader::new(bytes);
        while let Ok(Some(frame)) = reader.next().await {
            assert!(!frame.is_empty());
            link::append(&mut read, &Frame::received(frame));
        }
    });
    assert!(bytes.starts_with(&read));
}

/// How many peers there are; peer 0 is the source.
pub const PEERS: u8 = 6;

pub fn id(number: u8) -> PeerId {
    PeerId([number; 32])
}

pub fn network() -> Network {
    network_of(PEERS, Admission::Work { bits: 1 })
}

/// A network with this number of founders.
pub fn network_of(peers: u8, admission: Admission) -> Network {
    let genesis = Genesis {
        follows: Vec::new(),
        rules: 0,
        admission,
        name: "a \"network\"".into(),
        parameters: Parameters::for_peers(peers.into()),
        seed: Hash([9; 32]),
        founders: (0..peers)
            .map(|peer| Founder {
                id: id(peer),
                addresses: vec![format!("/ip4/10.0.0.{peer}/udp/4711/quic-v1")],
            })
            .collect(),
        publishers: vec![Publisher {
            stream: id(0),
            max_bits_per_s: 8_000_000,
        }],
    };
    genesis.found().expect("the genesis is in order")
}
