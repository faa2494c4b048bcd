//! What a running peer reports of itself.

use crate::storage::journal::Met;
use hamlet_overlay::{
    base::{identity::PeerId, time::Time},
    cluster::{self, entry::Entry, state::Bar},
    context::report::Report,
    network::{
        cycle::Place,
        evidence::Evidence,
        genesis::Network,
        view::{self, StreamNumber},
    },
    stream::{Reception, Relation},
};
use hamlet_transport::{Route, counters::TransportReport};
use serde::Serialize;
use std::{collections::BTreeMap, sync::Arc};

/// The status of a running peer.
#[derive(Clone, Debug, Serialize)]
pub struct PeerStatus {
    /// Its key, in hexadecimal.
    pub peer: String,
    /// Where others see it, if enough of them say the same.
    pub seen_at: Vec<String>,
    /// The addresses that its router forwards to it, because it asked for that.
    pub forwarded: Vec<String>,
    /// The addresses that it listens on.
    pub listening: Vec<String>,
    /// The links that it wants.
    pub links: Vec<LinkStatus>,
    /// The addresses that it was told for these peers.
    #[serde(skip)]
    pub addresses: BTreeMap<PeerId, Vec<String>>,
    /// How those that are connected were made.
    #[serde(skip)]
    pub routes: BTreeMap<PeerId, Route>,
    /// The network in its term.
    #[serde(skip)]
    pub network: Arc<Network>,
    /// Its cluster and those around, in the newest epochs that it knows.
    #[serde(skip)]
    pub around: Arc<view::Epoch>,
    /// The places of its cluster on the cycles, if the peer holds its cluster's state.
    #[serde(skip)]
    pub places: Option<Vec<Place>>,
    /// How many clusters there are, as far as its own cluster knows.
    #[serde(skip)]
    pub clusters: Option<u64>,
    /// The peers that it met last, and where they can be reached, the newest first.
    #[serde(skip)]
    pub met: Met,
    /// The connected peers that understand learning.
    #[serde(skip)]
    pub learners: Vec<PeerId>,
    /// How it receives each stream.
    #[serde(skip)]
    pub receptions: BTreeMap<StreamNumber, Reception>,
    /// What it has to do with each connected peer in the forests.
    #[serde(skip)]
    pub relations: Vec<Relation>,
    /// The addresses at which its settings say that others reach it.
    #[serde(skip)]
    pub external_addresses: Vec<String>,
    /// What it knows of its uplink.
    #[serde(skip)]
    pub uplink: UplinkStatus,
    /// How many hosts on the Internet have connected to it by QUIC, and by TCP.
    #[serde(skip)]
    pub inbound_hosts: [usize; 2],
    /// How long it has been running, in milliseconds.
    pub running_ms: u64,
    /// Counters of the protocol.
    pub report: Report,
    /// Counters of the transport.
    pub transport: TransportReport,
}

/// What a peer knows of its uplink.
#[derive(Clone, Copy, Debug)]
pub struct UplinkStatus {
    /// The measured rate, if that limits the peer.
    pub measured_bits_per_s: Option<u64>,
    /// The rate that the peer expects, once it has run a speed test.
    pub estimated_bits_per_s: Option<u64>,
    /// If it is too slow for the peer's own stream: the rate of a stream that would fit.
    pub fitting_bits_per_s: Option<u64>,
}

/// A link that a peer wants.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct LinkStatus {
    /// The neighbour.
    pub peer: PeerId,
    /// Whether frames pass.
    pub connected: bool,
}

/// The status of agreement in a running peer's cluster.
#[derive(Clone, Debug)]
pub struct AgreementStatus {
    /// Its progress, if the peer takes part.
    pub standing: Option<cluster::AgreementStatus>,
    /// The newest entries of the cluster's log, the oldest of them first.
    pub entries: Vec<Entry>,
    /// The evidence that the peer keeps.
    pub evidence: Vec<KnownEvidence>,
    /// The peers that its cluster bars at present.
    pub bars: Vec<Bar>,
    /// Why it takes no part any more, if it did.
    pub failed: Option<String>,
    /// The time by the peer's clock.
    pub now: Time,
}

/// Evidence that a peer keeps.
#[derive(Clone, Debug)]
pub struct KnownEvidence {
    pub evidence: Arc<Evidence>,
    /// The peer that it is against.
    pub culprit: PeerId,
    /// When the peer heard of it, in milliseconds since 1970.
    pub heard_unix_ms: u64,
}
