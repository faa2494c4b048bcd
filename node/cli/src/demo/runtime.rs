//! The running peers of a demonstration.

use super::{
    delivery::{self, Delivery},
    founding::failed,
    options::Options,
    peers::{PeerTable, State},
    summary::Account,
};
use hamlet_base::error::{Failure, Kind};
use hamlet_channel::{routes::links, tickets::Wanted};
use hamlet_http::{Server, Token};
use hamlet_overlay::{base::identity::PeerId, io::Segment, network::genesis::Network};
use hamlet_peer::{
    config::uri::StreamUri,
    driver::{Clock, Fault, PeerHandle},
    storage::data::Folder,
};
use hamlet_runtime::{builder::Builder, peer_numbers::PeerNumber, running::Node, testbed::Testbed};
use hamlet_transport::LinkShape;
use rand_chacha::ChaCha12Rng;
use rand_core::Rng;
use std::{
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    sync::{
        broadcast::{self, error::RecvError},
        mpsc, oneshot,
    },
    task::JoinSet,
    time::sleep,
};

pub const STREAM: u16 = 0;
/// How long peers may take to connect before the stream begins.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// Peers tell changed shard wants every 200 ms. Until then relays that have just connected owe them nothing.
const WANTS_TOLD: Duration = Duration::from_millis(400);
/// How long the link to watch lasts.
const LINK_LASTS: Duration = Duration::from_secs(30 * 86_400);
/// How many events of receivers may wait.
const SEEN: usize = 4096;

pub struct Peer {
    /// `None` while it is dead.
    pub node: Option<Node>,
    pub handle: PeerHandle,
    pub role: Role,
    pub plan: Plan,
}

/// How a peer is started, and started again.
pub struct Plan {
    pub folder: Folder,
    /// Its address, unless it is a founder.
    pub listen: Vec<String>,
    testbed: Testbed,
}

impl Plan {
    /// For a founder.
    pub fn new(folder: Folder, clock: Clock, options: &Options, random: &mut ChaCha12Rng) -> Plan {
        let mut seed = [0; 32];
        random.fill_bytes(&mut seed);
        let testbed = Testbed {
            clock,
            seed,
            prefer: options.transport,
            shape: LinkShape {
                delay: options.link_delay.unwrap_or_default(),
                loss: options.link_loss,
                bits_per_s: options.link_rate.map(|rate| rate.bits_per_s),
            },
            fault: None,
            contacts: Vec::new(),
            stun: options.http,
            agrees: options.has_terms(),
        };
        Plan {
            folder,
            listen: Vec::new(),
            testbed,
        }
    }

    /// Lets it join through another peer.
    pub fn add_contact(&mut self, peer: PeerId, addresses: Vec<String>) {
        self.testbed.contacts.push((peer, addresses));
    }

    pub fn builder(&self, fault: Option<Fault>) -> Builder {
        let builder = Node::builder(self.folder.path()).without_port_mapping();
        let mut builder = self.listen.iter().fold(builder, Builder::listen);
        builder.testbed = Some(Testbed {
            fault,
            ..self.testbed.clone()
        });
        builder
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// It publishes.
    Source,
    /// The receiver with this number in [`Delivery`].
    Receiver(usize),
    /// It receives but relays nothing.
    Silent,
    /// It relays again after somebody silenced or killed it; it is no longer measured.
    Returned,
    Dead,
    /// It is being restarted.
    Returning,
}

pub struct Runtime {
    pub network: Arc<Network>,
    pub clock: Clock,
    /// The first is the source.
    pub peers: Vec<Peer>,
    pub delivery: Delivery,
    pub seen: mpsc::Receiver<(usize, delivery::Seen)>,
    /// The tasks that read what peers receive.
    pub watchers: JoinSet<()>,
    /// Segments published, and their bytes.
    pub segments: u64,
    pub stream_bytes: u64,
    /// Honest peers that were killed or silenced, as they were at that moment.
    pub past: Vec<Account>,
    pub table: Arc<PeerTable>,
    /// Peers that are being restarted.
    pub returning: JoinSet<Returned>,
    pub churn: Churn,
    /// Numbers of peers that were started, and killed.
    pub started: usize,
    pub killed: usize,
    seen_sender: mpsc::Sender<(usize, delivery::Seen)>,
}

/// The next changes for `--grow` and `--churn`.
pub struct Churn {
    /// The folder for data folders.
    pub root: PathBuf,
    pub join_at: Option<Instant>,
    pub die_at: Option<Instant>,
}

impl Churn {
    pub fn new(root: PathBuf) -> Churn {
        Churn {
            root,
            join_at: None,
            die_at: None,
        }
    }

    pub fn due(&self) -> Option<Instant> {
        self.join_at.into_iter().chain(self.die_at).min()
    }
}

/// A peer that was restarted, or could not be.
pub struct Returned {
    pub place: usize,
    pub started: Result<Node, Failure>,
    pub answer: oneshot::Sender<Result<(), String>>,
}

impl Runtime {
    /// Starts all peers.
    pub async fn start(
        options: &Options,
        network: Arc<Network>,
        founders: Vec<Folder>,
        base: String,
        root: PathBuf,
        random: &mut ChaCha12Rng,
    ) -> Result<Runtime, Failure> {
        let count = founders.len();
        let silent = (options.silent * count as f64).round() as usize;
        let killed: usize = options.kill.iter().map(|kill| kill.peers).sum();
        if silent + killed > count.saturating_sub(2) {
            let (asked, there) = (silent + killed, count.saturating_sub(2));
            let text = format!(
                "cannot silence or kill {asked} peers, but only {there}: the source and one player must stay. Choose fewer, or more --peers"
            );
            return Err(Failure::new(Kind::Configuration, text));
        }
        let mut others: Vec<usize> = (1..count).collect();
        shuffle(&mut others, random);
        let silent: Vec<usize> = others[..silent].to_vec();
        let clock = Clock::start();
        let table = Arc::new(PeerTable::new(network.clone(), clock, base));
        let (seen_sender, seen) = mpsc::channel(SEEN);
        let mut runtime = Runtime {
            network,
            clock,
            peers: Vec::with_capacity(count),
            delivery: Delivery::new(count - 1 - silent.len()),
            seen,
            watchers: JoinSet::new(),
            segments: 0,
            stream_bytes: 0,
            past: Vec::new(),
            table,
            returning: JoinSet::new(),
            churn: Churn::new(root),
            started: 0,
            killed: 0,
            seen_sender,
        };
        let mut receivers = 0..;
        for (place, folder) in founders.into_iter().enumerate() {
            let role = match place {
                0 => Role::Source,
                _ if silent.contains(&place) => Role::Silent,
                _ => Role::Receiver(receivers.next().unwrap_or_default()),
            };
            let plan = Plan::new(folder, clock, options, random);
            runtime.enter(plan, role).await?;
        }
        Ok(runtime)
    }

    /// Starts a peer.
    pub(super) async fn enter(&mut self, plan: Plan, role: Role) -> Result<(), Failure> {
        let fault = (role == Role::Silent).then_some(Fault::Silent);
        let node = plan.builder(fault).open().await?;
        let handle = node.parts().handle().clone();
        match role {
            Role::Source => {}
            Role::Receiver(number) => {
                self.watchers.spawn(delivery::watch(
                    number,
                    handle.events(),
                    handle.subscribe(STREAM).await?,
                    self.seen_sender.clone(),
                ));
            }
            _ => drop((self.watchers).spawn(take_and_forget(handle.subscribe(STREAM).await?))),
        }
        let state = match role {
            Role::Source => State::Source,
            Role::Silent => State::Silent,
            _ => State::Honest,
        };
        self.table.insert(&node, state);
        self.started += 1;
        self.peers.push(Peer {
            node: Some(node),
            handle,
            role,
            plan,
        });
        Ok(())
    }

    /// The peer that serves players: the first receiver, so that its stream came over the network.
    pub fn front(&self) -> PeerNumber {
        let front = self
            .peers
            .iter()
            .find(|peer| peer.role == Role::Receiver(0));
        front.map_or(0, |peer| self.table.number(peer.handle.id()))
    }

    /// Waits until every peer has all its links, and has said on them which shards it wants.
    pub async fn connect(&self, options: &Options) -> Result<(), Failure> {
        let start = Instant::now();
        let mut told = start;
        for peer in &self.peers {
            loop {
                let report = peer.handle.status().await?.report;
                if report.links_connected >= report.links_wanted {
                    break;
                }
                if start.elapsed() > CONNECT_TIMEOUT {
                    tracing::warn!(
                        peer = %peer.handle.id(),
                        connected = report.links_connected,
                        wanted = report.links_wanted,
                        "some peers are not connected yet; the stream begins without them"
                    );
                    return Ok(());
                }
                if told.elapsed() > Duration::from_secs(2) {
                    told = Instant::now();
                    tracing::info!("waiting for all peers to connect");
                }
                sleep(Duration::from_millis(50)).await;
            }
        }
        sleep(WANTS_TOLD + options.link_delay.unwrap_or_default()).await;
        Ok(())
    }

    /// The lines that say what runs and where to watch.
    pub fn lines(
        &self,
        options: &Options,
        server: &Server,
        token: &Token,
    ) -> Result<String, Failure> {
        let parameters = self.network.parameters();
        let stream = StreamUri {
            network: self.network.id(),
            stream: self.peers[0].handle.id(),
        };
        // The show begins a term, whose clusters leave room for newcomers.
        let clusters = match self.network.owner() {
            Some(_) => parameters.clusters_for(self.peers.len()),
            None => self.network.clusters().len(),
        };
        let stop = match options.seconds {
            Some(seconds) => format!("after {seconds} s, or press Ctrl-C"),
            None => "press Ctrl-C".to_owned(),
        };
        let front = self.table.running(self.front());
        let front = front.ok_or_else(|| failed("no peer serves players"))?;
        let wanted = Wanted {
            stream: STREAM,
            viewers: None,
            lasts: LINK_LASTS,
            site: server.url().parse().ok(),
            with: None,
        };
        let (_, link) = links::issue(&front.parts.streaming, wanted, true)?;
        Ok(format!(
            "page     http://{}/#{}   <- open this in a browser\n\n\
             network  {} with {} peers in {} clusters, h = {}, k = {} of n = {}\n\
             stream   {stream}\n\
             player   {}\n\
             watch    {link}   <- two tabs on this link feed each other\n\
             stop     {stop}",
            server.address(),
            token.fragment(),
            self.network.id(),
            self.peers.len(),
            clusters,
            parameters.h,
            parameters.k,
            parameters.n,
            server.player(&stream),
        ))
    }

    /// Stops all peers, and releases their data folders.
    pub async fn stop(mut self) {
        self.table.clear();
        let nodes = self.peers.drain(..).filter_map(|peer| peer.node);
        JoinSet::from_iter(nodes.map(Node::shutdown))
            .join_all()
            .await;
        self.watchers.abort_all();
    }
}

/// Receives a stream and drops it.
pub async fn take_and_forget(mut segments: broadcast::Receiver<Arc<Segment>>) {
    while !matches!(segments.recv().await, Err(RecvError::Closed)) {}
}

/// Fisher–Yates.
pub fn shuffle(items: &mut [usize], random: &mut impl Rng) {
    for last in (1..items.len()).rev() {
        // The bias of a remainder is below one in 2^50 for so few items.
        items.swap(last, (random.next_u64() % (last as u64 + 1)) as usize);
    }
}
