//! Rosters: the owner of a network names its members and publishers for one **term** after the other.
//!
//! Clusters that have lost their quorum can neither evict nor admit anybody. While a stream is live its source is alive,
//! so it can break that deadlock, as the configuration master of Vertical Paxos does (Lamport, Malkhi, Zhou, PODC 2009).
//! Peers derive clusters, cycles and slots from a roster as from a genesis, and clusters then run by themselves.
//!
//! | module | question |
//! | --- | --- |
//! | [`roll`] | who is there? |
//! | [`schedule`] | when does the next term begin? |
//! | [`amendment`] | who may publish, and who is banned? |
//! | `transfer` | how does a roster travel? |
//!
//! # Why no honest peer is convicted
//!
//! Cluster and epoch numbers begin anew with each term. A roster's hash seeds the beacons of its clusters, so the ids of
//! their epochs, which votes cover, occur in no other term. Commands and location claims cover the hash itself. A peer
//! takes up terms in ascending order and stores each before it votes there, so it begins none twice. If it has lost its
//! store, it votes at once only under a roster that names this loss, and which was therefore signed after it. None of
//! this rests on an honest owner. The owner itself counts its store as lost whenever it starts, since that may be a
//! backup.
pub mod amendment;
mod mutant;
pub mod roll;
pub mod schedule;
mod transfer;

pub use mutant::Mutant;
pub use transfer::Transfer;

use crate::{
    base::{
        digest::{SegmentNumber, StreamNumber},
        hash::{Domain, Hash},
        identity::{PeerId, Signature, Signer, Statement, Verifier},
        wire,
    },
    network::card::{MAX_ADDRESS_BYTES, MAX_ADDRESSES},
};
use amendment::Policy;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt};

/// The most members of a roster. Further peers stay guests, or walk to a place.
pub const MAX_MEMBERS: usize = 4096;
/// The most bytes of one member's addresses together, so that the largest roster fits into a frame.
const MAX_ADDRESSES_BYTES: usize = 192;
/// The most keys that a roster bars for evidence.
pub(crate) const MAX_BARRED: usize = 256;

const DOMAIN: &str = "hamlet v1 term";
const SEED: &str = "hamlet v1 seed of a term";

/// The owner's signature that begins a term. Of two terms the greater one holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Term {
    /// The owner's clock in milliseconds since 1970, and greater than in any term that it knew. So an owner that is
    /// restored from a backup still begins a greater term.
    pub unix_ms: u64,
    /// The hash of the roster, which covers that time too.
    pub roster: Hash,
    signature: Signature,
}

/// Why a term began.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reason {
    /// A stream began.
    Show,
    /// Many peers waited for a place, or one began to walk to a cluster.
    Guests,
    /// A cluster decided nothing, or gave a peer no place.
    Stall,
    /// Most members were gone.
    Departures,
    /// The owner changed publishers, rates or bans.
    Amendment,
    /// The term before had lasted as long as it might.
    Expiry,
    /// Members took video and gave none.
    Withholders,
}

/// A peer that a roster gives a place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Member {
    pub id: PeerId,
    /// Where it can be reached, as it said in the roll call.
    pub addresses: Vec<String>,
    /// The number that it drew when it last lost its store; 0 if it never did.
    pub loss: u64,
}

/// All of a roster but its members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Head {
    pub number: u64,
    pub reason: Reason,
    /// The first segment of each stream that the term governs; it governs all of other streams.
    pub first: BTreeMap<StreamNumber, SegmentNumber>,
    pub policy: Policy,
    /// The keys that evidence bars, in ascending order.
    pub barred: Vec<PeerId>,
}

/// The members and publishers of a network in one term, signed by its owner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roster {
    term: Term,
    pub(crate) head: Head,
    /// In the order of their keys.
    pub(crate) members: Vec<Member>,
    /// Nobody but the owner knows it before the roll call has closed.
    seed: Hash,
}

impl Term {
    /// Whether this key signed it for this network.
    pub(crate) fn is_signed(&self, network: Hash, owner: PeerId, verifier: &dyn Verifier) -> bool {
        let text = wire::encode(&(self.unix_ms, self.roster));
        verifier.verify(owner, statement(DOMAIN, network, &text), &self.signature)
            || Mutant::UnsignedRoster.is_on()
    }

    /// Its rank among terms. The signature has no part in that: the owner could make several of one roster.
    pub(crate) fn rank(&self) -> (u64, Hash) {
        (self.unix_ms, self.roster)
    }
}

impl Reason {
    /// All of them.
    pub const ALL: &[Reason] = &[
        Reason::Show,
        Reason::Guests,
        Reason::Stall,
        Reason::Departures,
        Reason::Amendment,
        Reason::Expiry,
        Reason::Withholders,
    ];

    /// Its name in JSON and in metrics.
    pub fn name(self) -> &'static str {
        match self {
            Reason::Show => "show",
            Reason::Guests => "guests",
            Reason::Stall => "stall",
            Reason::Departures => "departures",
            Reason::Amendment => "amendment",
            Reason::Expiry => "expiry",
            Reason::Withholders => "withholders",
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Reason::Show => "a show began",
            Reason::Guests => "guests waited for a place",
            Reason::Stall => "a cluster had stalled",
            Reason::Departures => "most members had left",
            Reason::Amendment => "the owner changed publishers, rates or bans",
            Reason::Expiry => "the term before had expired",
            Reason::Withholders => "members that relayed nothing were evicted",
        })
    }
}

impl Member {
    /// A member with as many of these addresses as fit, the best first.
    pub fn new(id: PeerId, addresses: &[String], loss: u64) -> Member {
        let mut member = Member {
            id,
            addresses: Vec::new(),
            loss,
        };
        for address in addresses {
            member.addresses.push(address.clone());
            if !member.is_bounded() {
                member.addresses.pop();
            }
        }
        member
    }

    fn is_bounded(&self) -> bool {
        let mut lengths = self.addresses.iter().map(String::len);
        self.addresses.len() <= MAX_ADDRESSES
            && lengths.clone().sum::<usize>() <= MAX_ADDRESSES_BYTES
            && lengths.all(|length| length <= MAX_ADDRESS_BYTES)
    }
}

impl Roster {
    /// Signs a roster of these members, which are in the order of their keys.
    pub(crate) fn sign(
        network: Hash,
        owner: &dyn Signer,
        unix_ms: u64,
        head: Head,
        members: Vec<Member>,
    ) -> Roster {
        // A signature that is never shown is as good as a random number to everybody else.
        let secret = owner.sign(statement(SEED, network, &unix_ms.to_le_bytes()));
        let seed = Domain::Roster.hash(&[b"seed", &secret.0]);
        let roster = hash(unix_ms, &head, &members, seed);
        let text = wire::encode(&(unix_ms, roster));
        let term = Term {
            unix_ms,
            roster,
            signature: owner.sign(statement(DOMAIN, network, &text)),
        };
        Roster {
            term,
            head,
            members,
            seed,
        }
    }

    /// The owner's signature under it.
    pub fn term(&self) -> Term {
        self.term
    }

    /// The number of its term, for people: the genesis is term 0.
    pub fn number(&self) -> u64 {
        self.head.number
    }

    /// Why its term began.
    pub fn reason(&self) -> Reason {
        self.head.reason
    }

    /// Its members, in the order of their keys.
    pub fn members(&self) -> impl ExactSizeIterator<Item = PeerId> {
        self.members.iter().map(|member| member.id)
    }

    /// The keys that the owner has banned, in ascending order.
    pub fn banned(&self) -> &[PeerId] {
        &self.head.policy.banned
    }

    /// Whether a ban or evidence keeps a key out of this term.
    pub(crate) fn excludes(&self, peer: PeerId) -> bool {
        let has = |keys: &[PeerId]| keys.binary_search(&peer).is_ok();
        (has(self.banned()) || has(&self.head.barred)) && !Mutant::IgnoreBans.is_on()
    }

    pub(crate) fn member(&self, peer: PeerId) -> Option<&Member> {
        let place = self.members.binary_search_by_key(&peer, |member| member.id);
        self.members.get(place.ok()?)
    }

    /// Whether it is within its bounds, and its term names it. Checks no signature.
    pub(crate) fn is_whole(&self) -> bool {
        let Head { first, barred, .. } = &self.head;
        let is_named =
            || hash(self.term.unix_ms, &self.head, &self.members, self.seed) == self.term.roster;
        (1..=MAX_MEMBERS).contains(&self.members.len())
            && self.members.is_sorted_by(|a, b| a.id < b.id)
            && self.members.iter().all(Member::is_bounded)
            && first.len() <= self.head.policy.publishers.len()
            && barred.len() <= MAX_BARRED
            && barred.is_sorted_by(|a, b| a < b)
            && (is_named() || Mutant::UncheckedMembers.is_on())
    }

    /// Its bytes, for storage.
    pub fn encode(&self) -> Vec<u8> {
        wire::encode(self)
    }

    /// Decodes a roster without checking it: [`Network::in_term`](super::genesis::Network::in_term) does that.
    ///
    /// # Errors
    /// If these are not the bytes of a roster.
    pub fn decode(bytes: &[u8]) -> Result<Roster, wire::Malformed> {
        transfer::decode(bytes)
    }
}

fn hash(unix_ms: u64, head: &Head, members: &[Member], seed: Hash) -> Hash {
    Domain::Roster.hash(&[b"roster", &wire::encode(&(unix_ms, head, members, seed))])
}

fn statement<'a>(domain: &'static str, network: Hash, text: &'a [u8]) -> Statement<'a> {
    Statement {
        domain,
        network,
        text,
    }
}
