//! Runs a [`Peer`] over a transport.
//!
//! One task (`run`) owns the peer: it feeds it frames, wake-ups and requests with the time of a monotonic clock, and does
//! what it asks for. It never waits for the network or for a reader: sending only queues, and readers of segments and events
//! that fall behind miss some.

mod addresses;
#[expect(
    clippy::disallowed_methods,
    reason = "at the start, or off the runtime"
)]
mod amendments;
mod handle;
mod outage;
mod peer_cache;
mod run;
pub mod shard_trace;
mod status;
pub mod tally;
mod terms;
mod uplink;

pub use handle::Terms;
pub use handle::{PeerHandle, PublishError, Stopped};
pub use status::{AgreementStatus, KnownEvidence, LinkStatus, PeerStatus};

use crate::storage::{
    data::genesis,
    journal::{Content, Home, Journal, JournalError, Worker},
};
use futures::future::BoxFuture;
use hamlet_consensus::beacon::SecretKey;
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::{Ed25519Signer, Ed25519Verifier, PeerId, Signer},
        time::{Duration, Time},
    },
    cluster::{self, Papers, card::Card},
    context::segment_ops::Compute,
    io::Input,
    network::{
        admission::{Admission, Credential},
        evidence::Evidence,
        genesis::Network,
        lineage::NEWEST_PROTOCOL,
        roster::Roster,
        view::{SegmentNumber, View},
    },
    peer::{Peer, Setup},
};
use hamlet_transport::{
    LinkShape, Transport, TransportError, TransportKind,
    swarm::{Swarm, SwarmConfig, passed::Passed, protocol_names, with_tcp},
};
use peer_cache::PeerCache;
use run::probation::Probation;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    fmt, io,
    path::PathBuf,
    sync::Arc,
    time::{Instant, SystemTime, UNIX_EPOCH},
};

/// A monotonic clock that counts from an origin which several peers may share.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    origin: Instant,
}

impl Clock {
    /// A clock that starts now.
    pub fn start() -> Clock {
        Clock {
            origin: Instant::now(),
        }
    }

    /// The time since the origin.
    pub fn now(&self) -> Time {
        Time::ZERO + self.origin.elapsed()
    }

    /// The wall-clock time at which this clock showed zero, in milliseconds since 1970.
    fn unix_ms_at_zero(&self) -> u64 {
        let since = SystemTime::now().duration_since(UNIX_EPOCH);
        let since = since.unwrap_or_default();
        since.saturating_sub(self.origin.elapsed()).as_millis() as u64
    }

    /// The instant at which this clock shows `time`; never further away than a day, so that it can
    /// always be slept for.
    fn instant(&self, time: Time) -> Instant {
        const FAR: std::time::Duration = std::time::Duration::from_secs(86_400);
        Instant::now() + time.since(self.now()).min(FAR)
    }
}

/// What a peer forwards at most between others that cannot reach each other, unless it is told otherwise.
pub(crate) const RELAY_BITS_PER_S: u64 = 2_000_000;

/// The configuration of a driver.
#[derive(Clone)]
pub struct DriverConfig {
    /// The network; the addresses of its founders come from its genesis.
    pub network: Arc<Network>,
    /// The 32-byte Ed25519 secret of this peer.
    pub secret: [u8; 32],
    /// The seed of this peer's own random choices, such as jitter.
    pub seed: [u8; 32],
    /// The addresses to listen on, as multiaddresses.
    pub listen: Vec<String>,
    /// The addresses that others are told; where they see this peer, if empty.
    pub addresses: Vec<String>,
    /// The upload cap over all links, in bits per second.
    pub upload_bits_per_s: Option<u64>,
    /// The most that this peer forwards between others that cannot reach each other, in bits per second; `None` for nothing.
    pub relay_bits_per_s: Option<u64>,
    /// While this is true, the router is asked to forward the ports.
    pub asks_router: Option<tokio::sync::watch::Receiver<bool>>,
    /// Connections that come by way of another machine.
    pub passed: Passed,
    /// Which protocol is tried first.
    pub prefer: TransportKind,
    /// Makes this peer's links worse, for demonstrations.
    pub shape: LinkShape,
    /// Makes this peer misbehave, for demonstrations.
    pub fault: Option<Fault>,
    /// Counts libp2p's events, if present.
    pub metrics: Option<Arc<libp2p::metrics::Metrics>>,
    /// The first segment number that this peer has never used as a source. No number may be signed twice with different
    /// content, so this is kept on disk, ahead of use.
    pub publish_from: SegmentNumber,
    /// The cluster that is to add this peer, if it is no founder. Not needed where peers may join by themselves.
    pub cluster: Option<u64>,
    /// The peer's credential for admission, where peers may join.
    pub credential: Credential,
    /// Whether the peer only watches and wants no place in a cluster.
    pub watch_only: bool,
    /// Peers to ask the way into the network, and where they can be reached.
    pub contacts: Vec<(PeerId, Vec<String>)>,
    /// The journal of agreement; with `None` the peer takes no part in its cluster's agreement.
    pub journal: Option<JournalPath>,
    /// The clock; peers in one process share one, so that their times can be compared.
    pub clock: Clock,
}

/// The place of a peer's journal of agreement.
#[derive(Clone, Debug)]
pub struct JournalPath {
    /// The journal.
    pub file: PathBuf,
    /// A file that exists while the peer's key has never been used. Then a missing journal is no loss.
    pub unused: PathBuf,
}

/// How a peer misbehaves in a demonstration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Fault {
    /// Takes and never gives: it sends notices and requests, but neither digests nor shards.
    Silent,
}

/// Why a peer could not be started.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The key is not in the genesis.
    #[error(
        "peer {peer} is not a founder of network {network}, which no peer may join by itself. Use the key of a founder, or \
         set the cluster that will add this peer in the configuration: cluster = 0"
    )]
    NotAFounder {
        /// The peer of the key that was given.
        peer: PeerId,
        network: Hash,
    },
    /// There is no such cluster.
    #[error(
        "no cluster has the number {cluster}: founding clusters have 0 to {last}, and those that split from them have \
         greater ones"
    )]
    NoCluster {
        /// The number that was given.
        cluster: u64,
        /// The last that there is.
        last: usize,
    },
    /// The journal of agreement cannot be used.
    #[error(transparent)]
    Journal(#[from] JournalError),
    /// The system refuses a thread for agreement.
    #[error("cannot start the agreement thread: {0}")]
    Thread(io::Error),
    /// The transport did not start.
    #[error(transparent)]
    Transport(#[from] TransportError),
}

impl DriverConfig {
    /// The configuration of the founder with this secret: listens where the genesis says that it is,
    /// with no cap, no shaping and no fault.
    pub fn new(network: Arc<Network>, secret: [u8; 32], seed: [u8; 32]) -> DriverConfig {
        use hamlet_overlay::base::identity::{Ed25519Signer, Signer};
        let me = Ed25519Signer::from_secret(&secret).id();
        let founder = network.founder(me);
        let listen = founder.map_or_else(Vec::new, |founder| founder.addresses.clone());
        DriverConfig {
            network,
            secret,
            seed,
            listen,
            addresses: Vec::new(),
            upload_bits_per_s: None,
            relay_bits_per_s: Some(RELAY_BITS_PER_S),
            asks_router: None,
            passed: Passed::default(),
            prefer: TransportKind::default(),
            shape: LinkShape::default(),
            fault: None,
            metrics: None,
            publish_from: 0,
            cluster: None,
            credential: Credential::Key,
            watch_only: false,
            contacts: Vec::new(),
            journal: None,
            clock: Clock::start(),
        }
    }

    fn swarm(&self, me: PeerId) -> SwarmConfig {
        let founders = self.network.genesis().founders.iter();
        let mut addresses: BTreeMap<_, _> = founders
            .map(|one| (one.id, one.addresses.clone()))
            .collect();
        for (contact, named) in &self.contacts {
            let known: &mut Vec<String> = addresses.entry(*contact).or_default();
            for address in named.iter().flat_map(|address| with_tcp(address)) {
                if !known.contains(&address) {
                    known.push(address);
                }
            }
        }
        SwarmConfig {
            me,
            secret: self.secret,
            seed: self.seed,
            protocols: protocol_names(self.network.id()),
            listen: self.listen.clone(),
            addresses,
            upload_bits_per_s: self.upload_bits_per_s,
            relay_bits_per_s: self.relay_bits_per_s.filter(|_| !self.watch_only),
            asks_router: self.asks_router.clone(),
            passed: self.passed.clone(),
            prefer: self.prefer,
            shape: self.shape,
            visitors: (self.network.genesis().admission != Admission::Closed)
                .then(|| genesis::to_text(&self.network).into()),
            metrics: self.metrics.clone(),
        }
    }
}

impl fmt::Debug for DriverConfig {
    /// Leaves the secret out.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DriverConfig")
            .field("network", &self.network.id())
            .field("listen", &self.listen)
            .field("upload_bits_per_s", &self.upload_bits_per_s)
            .field("prefer", &self.prefer)
            .field("shape", &self.shape)
            .field("fault", &self.fault)
            .field("publish_from", &self.publish_from)
            .field("journal", &self.journal)
            .finish_non_exhaustive()
    }
}

/// Starts a peer of a network: opens its sockets and begins to connect with its neighbours.
///
/// # Errors
/// If the key is not a founder's, an address cannot be listened on, or the system allows too few open files.
pub async fn start(config: DriverConfig) -> Result<PeerHandle, StartError> {
    start_boxed(config).await
}

/// An async body is compiled in every crate that awaits it; behind this function it is compiled once.
#[inline(never)]
fn start_boxed(config: DriverConfig) -> BoxFuture<'static, Result<PeerHandle, StartError>> {
    Box::pin(start_parts(config))
}

async fn start_parts(config: DriverConfig) -> Result<PeerHandle, StartError> {
    let me = Ed25519Signer::from_secret(&config.secret).id();
    let mut opened = config.journal.as_ref().map(open).transpose()?;
    if config.network.owner() == Some(me) {
        opened = opened
            .map(|opened| amendments::restore(&config, opened))
            .transpose()?;
    }
    let view = view_of(&config, me, opened.as_ref())?;
    let mut transport = Swarm::start(config.swarm(me)).await?;
    let origin = Origin {
        me,
        listening: transport.listening().to_vec(),
        config,
    };
    let made = origin.make(view, opened, origin.config.publish_from)?;
    let contacts = origin.config.contacts.iter();
    for (contact, addresses) in contacts.chain(made.peer_cache.met()) {
        transport.learn(*contact, addresses);
    }
    Ok(run::spawn(origin, made, transport))
}

/// A journal, and what is in it.
type Opened = (Journal, Content);

/// Everything to make a peer from, both when it starts and when it begins anew.
struct Origin {
    me: PeerId,
    /// The addresses that it listens on.
    listening: Vec<String>,
    config: DriverConfig,
}

/// A peer that was made, with its parts.
struct Made {
    peer: Peer,
    /// The agreement thread, if the peer takes part.
    worker: Option<Worker>,
    peer_cache: PeerCache,
    /// Set while it may still go on from a copied journal.
    probation: Option<Probation>,
}

impl Origin {
    /// The peer with this view and what it stored. It publishes from this segment on.
    fn make(
        &self,
        view: View,
        mut opened: Option<Opened>,
        publish_from: SegmentNumber,
    ) -> Result<Made, StartError> {
        let config = &self.config;
        let now = config.clock.now();
        let met = opened
            .as_mut()
            .map(|(_, content)| std::mem::take(&mut content.met));
        let peer_cache = PeerCache::new(met.unwrap_or_default());
        let new = |view| {
            let setup = Setup {
                view,
                signer: Box::new(Ed25519Signer::from_secret(&config.secret)),
                verifier: Arc::new(Ed25519Verifier),
                work: Arc::new(Compute),
                publish_from,
            };
            Peer::new(now, setup)
        };
        // An owner trusts no journal: it begins a new term.
        let is_owner = view.founding.owner() == Some(self.me);
        let copy = opened.as_ref().filter(|it| it.1.is_copy && !is_owner);
        let probation = copy.and_then(|it| probation_of(new(view.clone()), &it.1, config));
        let mut peer = new(view);
        peer.limit_upload(config.upload_bits_per_s);
        peer.want_receiver_reports();
        let agree =
            |(journal, content)| agree(&mut peer, journal, content, config, self.local_addresses());
        let worker = opened.map(agree).transpose()?;
        let contacts = config.contacts.iter().chain(peer_cache.met());
        let contacts = contacts.map(|(contact, _)| *contact);
        for contact in contacts.chain(founders_to_ask(&config.network, self.me)) {
            peer.handle(now, Input::Contact(contact));
        }
        Ok(Made {
            peer,
            worker,
            peer_cache,
            probation,
        })
    }

    /// Makes the peer again from a journal that has been opened anew.
    fn make_anew(&self, opened: Opened, publish_from: SegmentNumber) -> Result<Made, StartError> {
        let view = view_of(&self.config, self.me, Some(&opened))?;
        self.make(view, Some(opened), publish_from)
    }
}

/// Founders who may know the way, where peers may join. Each peer begins with another one.
fn founders_to_ask(network: &Network, me: PeerId) -> impl Iterator<Item = PeerId> {
    let founders = &network.genesis().founders;
    let begin = founders.partition_point(|founder| founder.id < me);
    let open = network.genesis().admission != Admission::Closed;
    let turned = founders[begin..].iter().chain(&founders[..begin]);
    turned.filter(move |_| open).map(|founder| founder.id)
}

/// The network in the term that the journal holds.
fn network_of(config: &DriverConfig, opened: Option<&Opened>) -> Result<Network, JournalError> {
    let stored = opened.and_then(|(journal, content)| Some((journal, content.roster.as_ref()?)));
    let Some((journal, bytes)) = stored else {
        return Ok(Network::clone(&config.network));
    };
    let roster = Roster::decode(bytes).ok();
    let network = roster.and_then(|roster| config.network.in_term(roster, &Ed25519Verifier));
    network.ok_or_else(|| journal.damaged("its roster is not signed by the network's owner"))
}

/// A peer's first view of the network: of its founding cluster, or of the one where it has or looks for a place.
fn view_of(config: &DriverConfig, me: PeerId, opened: Option<&Opened>) -> Result<View, StartError> {
    let network = &network_of(config, opened)?;
    let home = opened.and_then(|(_, content)| content.home.as_ref());
    let cluster = match (home, View::founding(network, me), config.cluster) {
        (
            Some(Home {
                cluster, lineage, ..
            }),
            ..,
        ) => {
            if let Some(view) = lineage
                .as_ref()
                .and_then(|way| View::on_the_way(network, way))
            {
                return Ok(view);
            }
            *cluster
        }
        (None, Some(view), _) => return Ok(view),
        (None, None, Some(cluster)) if network.roster().is_none() => cluster,
        // Any cluster will do; this spreads newcomers over the founders.
        (None, None, _) if network.genesis().admission != Admission::Closed => {
            u64::from(me.0[0]) % network.clusters().len() as u64
        }
        (None, None, _) => {
            return Err(StartError::NotAFounder {
                peer: me,
                network: network.id(),
            });
        }
    };
    View::outside(network, cluster).ok_or(StartError::NoCluster {
        cluster,
        last: network.clusters().len().saturating_sub(1),
    })
}

/// Opens the journal, with what is in it.
fn open(path: &JournalPath) -> Result<Opened, JournalError> {
    let mut journal = Journal::open(&path.file, &path.unused)?;
    let content = journal.load()?;
    if content.stored.lost && content.home.is_none() && !content.is_copy {
        tracing::warn!(
            journal = %path.file.display(),
            "the journal of agreement is missing, so this peer does not know what it signed; it takes part in its \
             cluster's agreement again from the next epoch on. If its key has never been used, stop the node, remove the \
             journal, make an empty file {} and start it again", path.unused.display()
        );
    }
    Ok((journal, content))
}

/// The papers with which the peer asks for a place; `None` where nobody may join by itself.
fn papers(config: &DriverConfig, local: Vec<String>) -> Option<Papers> {
    let network = &config.network;
    if network.genesis().admission == Admission::Closed {
        return None;
    }
    let signer = Ed25519Signer::from_secret(&config.secret);
    let secret = SecretKey::derive(&config.secret, network.id());
    let addresses = addresses::fitting([config.addresses.clone(), local].concat());
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    let now = since.map_or(0, |since| since.as_millis() as u64);
    Some(Papers {
        card: Card::sign(network.id(), &signer, &secret, addresses, now),
        credential: config.credential,
        watches: config.watch_only,
    })
}

/// How a peer takes part in agreement with this content of its journal. Takes the records out.
fn start_of(content: &mut Content, config: &DriverConfig) -> cluster::Start {
    cluster::Start {
        beacon: SecretKey::derive(&config.secret, config.network.id()),
        settings: hamlet_consensus::Settings::default(),
        stored: std::mem::take(&mut content.stored),
        left: content
            .home
            .take()
            .map(|home| home.left)
            .unwrap_or_default(),
        unix_ms: config.clock.unix_ms_at_zero(),
        // The peer finds that out by the streams' measured rates.
        papers: None,
        nonce: content.nonce,
        forgetful: content.forgetful,
        executes: NEWEST_PROTOCOL,
    }
}

/// Finds out where a copied journal ends, with a peer whose outputs nobody carries out.
fn probation_of(mut peer: Peer, copy: &Content, config: &DriverConfig) -> Option<Probation> {
    let mut start = start_of(&mut copy.clone(), config);
    start.stored.lost = false;
    peer.agree(&start).ok()?;
    let term = peer.view().founding.term_tag();
    Some(Probation::new(term, &peer.standing()?))
}

/// Has a peer take part in its cluster's agreement, with what it stored before.
fn agree(
    peer: &mut Peer,
    journal: Journal,
    mut content: Content,
    config: &DriverConfig,
    local: Vec<String>,
) -> Result<Worker, StartError> {
    let start = cluster::Start {
        papers: papers(config, local),
        ..start_of(&mut content, config)
    };
    peer.agree(&start).map_err(|error| journal.explain(error))?;
    let clock = config.clock;
    let at = clock.now();
    let now = clock.unix_ms_at_zero() + at.since(Time::ZERO).as_millis() as u64;
    for (unix_ms, bytes) in content.evidence {
        let age = Duration::from_millis(now.saturating_sub(unix_ms));
        // The peer checks it.
        if let Ok(evidence) = Evidence::decode(&bytes) {
            let evidence = Box::new(evidence);
            peer.handle(at, Input::Evidence { evidence, age });
        }
    }
    Worker::start(journal).map_err(StartError::Thread)
}
