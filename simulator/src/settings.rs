//! The values that a world is made from. Everything that happens in it follows from them.

use crate::{
    behaviour::AdversarySpec,
    churn::Churn,
    machines::MachineFault,
    moves::{self, Move},
    publisher::SourceSettings,
    span,
    targets::Targets,
    wrong::{self, Wrong, field},
};
use hamlet_overlay::{
    base::time::Time,
    network::{
        genesis::{GenesisError, Parameters},
        view::{SegmentNumber, StreamNumber},
    },
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

pub use crate::links::LinkSettings;
pub use hamlet_consensus::Model as FaultModel;
pub use hamlet_overlay::network::lineage::{NEWEST_PROTOCOL, ProtocolVersion, TERMS};

/// Everything that a world is made from.
#[derive(Clone, Debug, PartialEq)]
pub struct Settings {
    /// The number from which all randomness is derived.
    pub seed: u64,
    /// How many peers there are, the source and the Byzantine ones included.
    pub peers: usize,
    /// The command whose network this is, if any. [`Settings::parameters`] and [`Settings::rules`] hold as they are.
    pub network: Option<Origin>,
    /// The parameters of their network.
    pub parameters: Parameters,
    /// How peers come to their places in clusters.
    pub membership: Membership,
    /// The protocol version that clusters execute at first.
    pub rules: ProtocolVersion,
    /// How many streams there are, each of a source of its own.
    pub streams: usize,
    /// The rate of each stream, in bits per second.
    pub bits_per_s: u64,
    /// For how long the sources publish.
    pub publishing: Duration,
    /// The behaviour of the first stream's source.
    pub source: SourceSettings,
    /// The Byzantine peers.
    pub adversaries: Vec<Adversaries>,
    /// How statements are signed.
    pub signatures: Signatures,
    /// The properties of links.
    pub links: LinkSettings,
    /// How peers leave and come back.
    pub churn: Churn,
    /// The faults of the peers' machines.
    pub machines: Vec<MachineFault>,
    /// The peers that are moved to other clusters.
    pub moves: Vec<Move>,
    /// Whether every peer computes everything itself. If not, equal computations over the same shards are
    /// done [once for all](crate::memo); nothing else changes.
    pub verify_all: bool,
}

/// A command that creates networks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Origin {
    /// `hamlet network init`: publishers are certified for at least [`Parameters::INIT_BITS_PER_S`], and the first source is the only
    /// contact that a newcomer is given. Membership must be dynamic.
    Init,
    /// The same, but the network's owner, which is the first source, crashes before the first segment. Newcomers are given the
    /// second source, and viewers watch all streams but the first. There must be two streams or more.
    InitOwnerAway,
}

/// How peers come to their places in clusters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Membership {
    /// By the founding, and they keep them.
    #[default]
    Fixed,
    /// As clusters agree: newcomers ask for a walk, and peers that are gone are put out. A peer that comes back without its state
    /// is another peer, with a key of its own.
    #[serde(alias = "living")]
    Dynamic,
}

/// Byzantine peers that do the same.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Adversaries {
    /// Their share of all peers, drawn among all but sources.
    pub share: f64,
    /// The share is of these instead, and they are drawn among these.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub among: Option<Targets>,
    /// Their behaviour.
    pub behavior: AdversarySpec,
    /// From when on, in seconds from the first segment. Before that they follow the protocol.
    #[serde(default)]
    pub from_s: f64,
    /// Until when, in seconds from the first segment; if not given, for the rest of the time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_s: Option<f64>,
}

impl Adversaries {
    /// A share of the peers that does this all the time.
    pub fn new(share: f64, behavior: AdversarySpec) -> Adversaries {
        Adversaries {
            share,
            among: None,
            behavior,
            from_s: 0.0,
            until_s: None,
        }
    }

    fn check(&self, at: &str, peers: usize) -> Result<(), Wrong> {
        wrong::share(field(at, "share"), self.share)?;
        if let Some(among) = &self.among {
            among.check(&field(at, "among"), peers)?;
        }
        wrong::within(field(at, "from_s"), self.from_s, 0.0, DAY_S)?;
        match self.until_s {
            Some(until_s) => wrong::within(field(at, "until_s"), until_s, self.from_s, DAY_S),
            None => Ok(()),
        }
    }
}

/// A day, in seconds.
const DAY_S: f64 = 86_400.0;

/// How statements are signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signatures {
    /// By Ed25519, as on the network.
    Ed25519,
    /// By a keyed hash, which costs next to nothing and which no simulated adversary can forge.
    Simulated,
}

impl Signatures {
    /// The most peers for which Ed25519 is worth its time.
    pub const MAX_ED25519_PEERS: usize = 200;

    /// The signatures that suit a world of this many peers.
    pub fn for_peers(peers: usize) -> Signatures {
        match peers <= Signatures::MAX_ED25519_PEERS {
            true => Signatures::Ed25519,
            false => Signatures::Simulated,
        }
    }
}

impl Settings {
    /// How long the world is left alone before the first segment: time to connect.
    pub const WARM_UP: Duration = span::WARM_UP;
    /// How long a segment is waited for. The world goes on for this long after the last one was cut.
    pub const DRAIN: Duration = Duration::from_secs(5);
    /// A segment decoded within this time of its cut is on time.
    pub const DEADLINE: Duration = Duration::from_millis(1500);
    /// After how long in the network a peer that came (back) must get every segment on time.
    pub const SETTLING: Duration = Duration::from_secs(10);
    /// The same for [`Figures::on_time_ratio_from_3s`](crate::Figures::on_time_ratio_from_3s): how long a viewer waits for video.
    pub(crate) const START_UP: Duration = Duration::from_secs(3);
    /// After how long a peer that came should have a place in a cluster, where membership is dynamic.
    pub const PLACING: Duration = Duration::from_secs(60);
    /// How much room the publisher's certificate leaves over the stream's rate, in percent.
    pub const CERTIFIED_PERCENT: u64 = 125;
    /// A decoder can start with one segment in this many.
    pub const RANDOM_ACCESS_EVERY: u64 = 4;

    /// A world of honest peers in clusters of at most 32 on two cycles, through which 1 Mbit/s is
    /// streamed over usual links.
    pub fn usual(peers: usize, publishing: Duration) -> Settings {
        Settings {
            seed: 1,
            peers,
            network: None,
            parameters: Parameters {
                h: 2,
                ..Parameters::for_peers(peers)
            },
            membership: Membership::Fixed,
            rules: 0,
            streams: 1,
            bits_per_s: 1_000_000,
            publishing,
            source: SourceSettings::default(),
            adversaries: Vec::new(),
            signatures: Signatures::for_peers(peers),
            links: LinkSettings::default(),
            churn: Churn::default(),
            machines: Vec::new(),
            moves: Vec::new(),
            verify_all: false,
        }
    }

    /// When a stream's first segment is cut: streams take turns within the time of a segment.
    pub(crate) fn first_cut(&self, stream: usize) -> Time {
        let turn = self.parameters.segment() * stream as u32 / self.streams.max(1) as u32;
        Time::ZERO + Settings::WARM_UP + turn
    }

    /// The first segment of each stream that is cut after this time.
    pub(crate) fn first_after(&self, at: Time) -> BTreeMap<StreamNumber, SegmentNumber> {
        let first = |stream| {
            let since = at.since(self.first_cut(stream)).as_micros();
            let first = since.div_ceil(self.parameters.segment().as_micros());
            (stream as StreamNumber, first as SegmentNumber)
        };
        (0..self.streams).map(first).collect()
    }

    /// Whether membership is dynamic.
    pub(crate) fn is_dynamic(&self) -> bool {
        self.membership == Membership::Dynamic
    }

    /// The rate for which each publisher is certified, in bits per second.
    pub(crate) fn certified_bits_per_s(&self) -> u64 {
        let needed = self.bits_per_s.saturating_mul(Settings::CERTIFIED_PERCENT) / 100;
        match self.network {
            Some(_) => needed.max(Parameters::INIT_BITS_PER_S),
            None => needed,
        }
    }

    /// The first stream whose source publishes.
    pub(crate) fn first_live_stream(&self) -> usize {
        usize::from(self.network == Some(Origin::InitOwnerAway))
    }

    /// How many segments a source cuts.
    pub fn segments(&self) -> u64 {
        (self.publishing.as_micros() / self.parameters.segment().as_micros()) as u64
    }

    /// The length of a segment's payload, in bytes.
    pub fn segment_bytes(&self) -> usize {
        let bits = u128::from(self.bits_per_s) * u128::from(self.parameters.segment_ms) / 1000;
        (bits / 8) as usize
    }

    /// The share of Byzantine peers that are drawn among all.
    pub fn byzantine(&self) -> f64 {
        self.byzantine_share(self.adversaries.len())
    }

    fn byzantine_share(&self, kinds: usize) -> f64 {
        let first = self.adversaries.iter().take(kinds);
        let among_all = first.filter(|some| some.among.is_none());
        among_all.map(|some| some.share).sum()
    }

    /// How many peers the first `kinds` of [`Settings::adversaries`] have together, of those that are drawn
    /// among all.
    pub(crate) fn byzantine_peers(&self, kinds: usize) -> usize {
        let others = self.peers.saturating_sub(self.streams);
        let share = self.byzantine_share(kinds);
        ((self.peers as f64 * share).round() as usize).min(others)
    }
}

/// Why there can be no world of such settings.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SettingsError {
    /// No network can be founded.
    #[error("no network can be founded: {0}")]
    Genesis(#[from] GenesisError),
    /// A founder is in no cluster.
    #[error("a founder is in no cluster of the network")]
    Founder,
    /// There is nobody to stream to.
    #[error("a stream needs a source and at least one peer to watch it: ask for 2 peers or more")]
    TooFewPeers,
    /// A share is not one.
    #[error("{what} must be between 0 and 1")]
    Share {
        /// Which share.
        what: &'static str,
    },
    /// A peer cannot take part in agreement.
    #[error("a peer cannot take part in agreement: {0}")]
    Agreement(String),
    /// A value of a scenario makes no sense.
    #[error(transparent)]
    Wrong(#[from] Wrong),
    /// Nothing would be published.
    #[error("nothing would be published: the stream must hold at least one byte and one segment")]
    Nothing,
}

impl Settings {
    /// Checks that there can be a world of these settings, but for its network.
    ///
    /// # Errors
    /// The fault, with its field.
    pub fn check(&self) -> Result<(), SettingsError> {
        if self.peers < 2 {
            return Err(SettingsError::TooFewPeers);
        }
        if !(1..=self.peers).contains(&self.streams) {
            return Err(Wrong::new(
                "streams",
                format!(
                    "there may be 1 to {}, each of a peer of its own",
                    self.peers
                ),
            )
            .into());
        }
        if self.network.is_some() && !self.is_dynamic() {
            let remedy =
                "network = \"init\" has dynamic membership, not fixed: leave one of the two out";
            return Err(Wrong::new("membership", remedy).into());
        }
        if self.first_live_stream() >= self.streams {
            let remedy = "while the owner is away another peer has to publish: set streams = 2";
            return Err(Wrong::new("network", remedy).into());
        }
        self.source.check("source")?;
        moves::check(&self.moves, self.publishing, self.peers)?;
        if self.is_dynamic() && !self.moves.is_empty() {
            let remedy =
                "where membership is dynamic clusters move their members themselves: leave it out";
            return Err(Wrong::new("moves", remedy).into());
        }
        if self.is_dynamic() && self.source.lies() {
            let remedy = "sources that lie are tried where membership is fixed";
            return Err(Wrong::new(field("source", "behavior"), remedy).into());
        }
        for (number, some) in self.adversaries.iter().enumerate() {
            let at = format!("adversaries[{number}]");
            some.check(&at, self.peers)?;
            let by_cluster = matches!(
                some.among,
                Some(Targets::SourceCluster | Targets::Clusters(_))
            );
            if by_cluster && self.is_dynamic() && self.churn.founders_depend_on_adversaries() {
                let remedy = "with a flash crowd and phases for honest or Byzantine peers, adversaries are drawn before \
                    there are clusters: choose them by share, count or peers";
                return Err(Wrong::new(field(&at, "among"), remedy).into());
            }
        }
        if !(0.0..=1.0).contains(&self.byzantine()) {
            let what = "the share of Byzantine peers, of all kinds together,";
            return Err(SettingsError::Share { what });
        }
        self.links.check("links", self.peers)?;
        self.churn.check("churn", self.peers)?;
        for (number, fault) in self.machines.iter().enumerate() {
            fault.check(&format!("machines[{number}]"), self.peers)?;
        }
        if self.parameters.segment_ms == 0 || self.segments() == 0 || self.segment_bytes() == 0 {
            return Err(SettingsError::Nothing);
        }
        Ok(())
    }
}
