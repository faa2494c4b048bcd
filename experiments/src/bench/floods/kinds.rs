//! The floods: what a peer can be sent that looks as if it were of use.

use super::{STRANGER, secret, signer};
use hamlet_consensus::{
    beacon::SecretKey,
    command::Command,
    reconfiguration::Tag,
    vote::{SignedVote, Vote},
};
use hamlet_overlay::{
    base::{
        digest::{Digest, Hashes, Header},
        hash::Hash,
        identity::{Ed25519Signer, Signature, Signer},
        wire::Frame,
    },
    cluster::{
        card::Card,
        command::{Ask, ClusterCommand, LogEntry, Said},
    },
    message::{MAX_NOTICES, Message, Notice, Subscription},
    network::{
        admission::Credential,
        evidence::{Evidence, Votes},
        genesis::Network,
    },
    test_kit,
};

/// The stream that the victim publishes, and the one that it receives.
const OWN: u16 = 0;
const OTHER: u16 = 1;
/// The size of shards in a 1 Mbit/s stream, about.
const SHARD_BYTES: usize = 2_000;

/// The sender of a flood.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum From {
    /// A member of the victim's cluster.
    ClusterMember,
    /// A member of a cluster next to it.
    Neighbour,
    /// A peer that waits for a place.
    Stranger,
}

/// The facts known of the victim.
pub struct Scene {
    pub network: Network,
    /// The victim's cluster, and its epoch.
    pub cluster: u64,
    pub epoch: Tag,
    /// The sender of the flood, and its cluster.
    pub sender: Ed25519Signer,
    pub home: u64,
}

/// A flood.
pub struct Flood {
    pub name: &'static str,
    pub from: From,
    /// The message with this number.
    pub message: fn(&Scene, u64) -> Frame,
}

const fn of(name: &'static str, from: From, message: fn(&Scene, u64) -> Frame) -> Flood {
    Flood {
        name,
        from,
        message,
    }
}

pub const FLOODS: [Flood; 12] = [
    of(
        "shards that nobody signed",
        From::ClusterMember,
        |_, number| {
            let mut message = test_kit::shard(number / 32, (number % 32) as u8);
            if let Message::Shard { signed, .. } = &mut message {
                signed.header.stream = OTHER;
            }
            message.frame_with(vec![number as u8; SHARD_BYTES].into())
        },
    ),
    of("requests", From::ClusterMember, |_, _| {
        let want = Notice::Want {
            stream: OWN,
            segment: 0,
            shards: (0..32).collect(),
            is_probe: false,
        };
        Message::Notices(vec![want; MAX_NOTICES]).frame()
    }),
    of(
        "subscriptions that change",
        From::ClusterMember,
        |_, number| {
            let wanted = Subscription {
                stream: OTHER,
                serial: number as u8,
                slots: [number as u8 % 8].into_iter().collect(),
            };
            Message::Subscribe(wanted).frame()
        },
    ),
    of(
        "votes, falsely signed",
        From::ClusterMember,
        |scene, number| {
            let vote = SignedVote {
                vote: Vote::Nullify(1 + number % 8),
                signature: Signature([1; 64]),
            };
            let message = Message::Agreement { epoch: scene.epoch };
            message.frame_with(hamlet_consensus::Message::Vote(vote).encode().into())
        },
    ),
    of(
        "commands, falsely signed",
        From::ClusterMember,
        |scene, number| {
            let (network, elsewhere) = (scene.network.id(), scene.cluster + 1);
            let said = Said::sign(
                network,
                &scene.sender,
                elsewhere,
                0,
                number,
                LogEntry::Leave,
            );
            let command = ClusterCommand::Said(Box::new(said));
            let command = Command {
                expires: 8,
                payload: hamlet_consensus::wire::encode(&command).into(),
            };
            let commands = hamlet_consensus::Message::Commands(vec![command]);
            let message = Message::Agreement { epoch: scene.epoch };
            message.frame_with(commands.encode().into())
        },
    ),
    of(
        "digests, falsely signed",
        From::Neighbour,
        |scene, number| {
            let leaves: Hashes = (0..32).map(|leaf| [leaf; 16]).collect();
            let header = Header {
                stream: OTHER,
                segment: number,
                length: 31_250,
                parity: 16,
                random_access: true,
                cut_unix_ms: 0,
                payload: Hash([2; 32]),
                previous: None,
            };
            let digest = Digest::sign(header, leaves.clone(), scene.network.id(), &signer(2));
            let signed = digest.signed;
            Message::Digest { signed, leaves }.frame()
        },
    ),
    of("heralds of epochs", From::Neighbour, |scene, number| {
        let (cluster, epoch) = (scene.home, 1 + number);
        Message::EpochAnnounce { cluster, epoch }.frame()
    }),
    of("evidence, false", From::Neighbour, |scene, number| {
        let mut votes = votes(scene, &signer(1), number);
        votes.votes.second.signature = Signature([1; 64]);
        evidence(votes)
    }),
    of("evidence, one piece", From::Neighbour, |scene, _| {
        evidence(votes(scene, &signer(1), 1))
    }),
    of(
        "evidence against one key",
        From::Neighbour,
        |scene, number| evidence(votes(scene, &signer(1), number)),
    ),
    of(
        "evidence against ever other keys",
        From::Neighbour,
        |scene, number| evidence(votes(scene, &signer(1_000 + number), 1)),
    ),
    of(
        "questions, falsely signed",
        From::Stranger,
        |scene, number| {
            let (network, stranger) = (scene.network.id(), signer(STRANGER));
            let secret = SecretKey::derive(&secret(STRANGER), network);
            let card = Card::sign(network, &stranger, &secret, Vec::new(), 0);
            let elsewhere = scene.cluster + 1 + number;
            let ask = Ask::sign(network, &stranger, card, Credential::Key, elsewhere, 0);
            let command = ClusterCommand::Ask(Box::new(ask));
            let message = Message::Visit { watches: true };
            message.frame_with(hamlet_consensus::wire::encode(&command).into())
        },
    ),
];

/// Two votes of a view by one key.
fn votes(scene: &Scene, by: &dyn Signer, view: u64) -> Votes {
    let epoch = Hash([3; 32]);
    let signed = |vote: Vote| SignedVote {
        vote,
        signature: by.sign(vote.text_in(scene.network.id(), epoch).statement()),
    };
    Votes {
        epoch,
        votes: hamlet_consensus::evidence::Evidence {
            culprit: by.id(),
            first: signed(Vote::Nullify(view)),
            second: signed(Vote::Abandon(view)),
        },
        credential: Credential::Key,
    }
}

fn evidence(votes: Votes) -> Frame {
    Message::Evidence(Box::new(Evidence::Votes(Box::new(votes)))).frame()
}
