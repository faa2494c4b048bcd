//! The task that owns the libp2p swarm: what the driver asks for, and what is due.

mod circuits;
mod connections;
mod dialing;
mod sessions;
mod uplink;
mod visitors;

use super::{
    Protocols, SwarmConfig,
    address_book::AddressBook,
    build::{self, Behaviour, BehaviourEvent, kind, listen},
    identity, introduction,
    nat::{
        circuit::{self, Circuits, Gate, Places},
        lan::Lan,
        outside::{Outside, is_hidden_from},
        port_mapping::PortMappings,
    },
    neighbour::{Dials, Neighbour},
    quic::Endpoints,
    session::{self, Opened},
    twin::Twin,
    version::OtherVersions,
    wire::Silence,
};
use crate::{
    Lane, TransportError, TransportEvent, TransportKind,
    cap::Bucket,
    counters::add,
    link::{FramingError, Gates, Inbox, Outbox},
};
use futures::StreamExt;

use hamlet_overlay::base::identity::PeerId;
use libp2p::{Multiaddr, Stream, Swarm, metrics::Metrics, swarm::SwarmEvent};
use libp2p_stream::{Control, IncomingStreams};
use rand_chacha::ChaCha12Rng;
use rand_core::SeedableRng;
use std::{
    collections::BTreeMap,
    io,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::{
    sync::{mpsc, oneshot},
    task::JoinSet,
    time::{Instant, MissedTickBehavior, interval, sleep_until, timeout},
};
use uplink::Pacing;
use visitors::Visit;

/// How long urgent frames may take to leave before a farewell.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(300);
/// Reports and opened streams that may wait for the task.
const REPORTS: usize = 64;

/// How often the host's own address is looked at.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How many streams for hole punching and relaying one peer may have open.
const STREAMS_PER_PEER: usize = 160;
/// How many peers have to be lost before a peer behind NAT asks for its own address, how many it asks, and how often.
const LOST: usize = 2;
const ASKED: usize = 3;
const ASK_EVERY: Duration = Duration::from_secs(60);

/// A report of a session, with its peer and its place among all sessions.
enum Report {
    /// All its streams are there. Frames pass once this is answered.
    Up(PeerId, u64, oneshot::Sender<()>),
    /// It has ended.
    Down(PeerId, u64, FramingError),
}

/// The addresses of a peer with IP addresses for names: those that the operator has named, and the others.
type Found = (PeerId, [Vec<Multiaddr>; 2]);

/// A request of the driver.
pub enum Command {
    Learn(PeerId, Vec<String>),
    Connect {
        peer: PeerId,
        outbox: Arc<Outbox>,
        gates: Gates,
        /// Whether the other side wants the connection too.
        is_expected: bool,
    },
    Release(PeerId),
    Punish(PeerId),
    Pace(Option<u64>),
    Publishing(bool),
    /// What the peer expects its uplink to carry.
    Expect(Option<u64>),
    Close(oneshot::Sender<()>),
}

/// The task.
pub struct Task {
    me: PeerId,
    swarm: Swarm<Behaviour>,
    /// What happened while the listeners opened.
    early: Vec<SwarmEvent<BehaviourEvent>>,
    endpoints: Endpoints,
    control: Control,
    protocols: Protocols,
    addresses: AddressBook,
    neighbours: BTreeMap<PeerId, Neighbour>,
    /// Whether visitors may come.
    open: bool,
    /// Peers that the driver has not asked for yet.
    visitors: BTreeMap<PeerId, Visit>,
    inbox: Inbox,
    commands: mpsc::UnboundedReceiver<Command>,
    connected: Arc<AtomicUsize>,
    report_sender: mpsc::Sender<Report>,
    reports: mpsc::Receiver<Report>,
    opened: mpsc::Receiver<Opened>,
    /// Addresses whose names were looked up.
    found_sender: mpsc::Sender<Found>,
    found: mpsc::Receiver<Found>,
    outside: Outside,
    circuit_sender: mpsc::Sender<circuit::Event>,
    circuit_events: mpsc::Receiver<circuit::Event>,
    circuits: Circuits,
    /// The circuits that it relays.
    places: Places,
    lan: Lan,
    prefer: TransportKind,
    pacing: Pacing,
    /// `None` if this peer forwards nothing.
    gate: Option<Gate>,
    /// The protocols and ports on which it listens.
    listens: Vec<(TransportKind, u16)>,
    /// The addresses that the router forwards.
    forwarded: mpsc::Receiver<Vec<(TransportKind, SocketAddr)>>,
    /// `None` if the gateway is not asked.
    port_mappings: Option<PortMappings>,
    /// When connections were last made anew to learn the own address.
    asked_at: Option<Instant>,
    /// Takes the streams that others open; ends with the task.
    _taker: JoinSet<()>,
    metrics: Option<Arc<Metrics>>,
    random: ChaCha12Rng,
    generation: u64,
    twin: Twin,
    other_versions: OtherVersions,
}

impl Task {
    /// Opens the listeners; where they listen comes with the task.
    pub async fn start(
        config: SwarmConfig,
        inbox: Inbox,
        commands: mpsc::UnboundedReceiver<Command>,
        connected: Arc<AtomicUsize>,
        silence: &Silence,
        cap: &Arc<Bucket>,
    ) -> Result<(Task, Vec<String>), TransportError> {
        let (mut swarm, endpoints, circuits) = build::build(&config, &inbox.counters, silence)?;
        // To find out whether another process has this peer's key.
        let name = *swarm.local_peer_id();
        swarm.behaviour_mut().allow(name);
        let mut addresses = BTreeMap::new();
        for (&peer, texts) in &config.addresses {
            let mut parsed: Vec<Multiaddr> = Vec::with_capacity(texts.len());
            for text in texts {
                parsed.push(build::parse(text)?);
            }
            addresses.insert(peer, parsed);
        }
        let mut lan = Lan::default();
        lan.trust(addresses.values().flatten());
        let control = swarm.behaviour().streams.new_control();
        let mut incoming = Vec::new();
        for (lane, name) in Lane::ALL.into_iter().zip(config.protocols.clone()) {
            let streams = control.clone().accept(name);
            let streams =
                streams.map_err(|_| io::Error::other("two lanes under one protocol name"))?;
            incoming.push((lane, streams));
        }
        let (opened_sender, opened) = mpsc::channel(REPORTS);
        let mut taker = JoinSet::new();
        taker.spawn(session::take_all(incoming, opened_sender));
        if let Some(genesis) = &config.visitors {
            let incoming = control.clone().accept(introduction::PROTOCOL);
            let incoming = incoming.map_err(|_| io::Error::other("it is told already"))?;
            taker.spawn(introduction::tell_all(incoming, genesis.clone()));
        }
        let (circuit_sender, circuit_events) = mpsc::channel(REPORTS);
        let incoming = control.clone().accept(circuit::PROTOCOL);
        let incoming = incoming.map_err(|_| io::Error::other("circuits are taken already"))?;
        let (opener, sender) = (control.clone(), circuit_sender.clone());
        taker.spawn(serve_all(incoming, move |from, stream| {
            circuit::serve(opener.clone(), from, stream, sender.clone())
        }));
        let mut early = Vec::new();
        let listening = listen(&mut swarm, &config.listen, &mut early).await?;
        let gate = config.relay_bits_per_s.map(|rate| Gate {
            rate: Arc::new(Bucket::new(rate)),
            cap: cap.clone(),
            counters: inbox.counters.clone(),
        });
        let sockets = listening.iter().filter_map(|address| {
            let address: Multiaddr = address.parse().ok()?;
            Some((kind(&address), build::ip_socket(&address)?))
        });
        let sockets: Vec<(TransportKind, SocketAddr)> = sockets.collect();
        let (forwarded_sender, forwarded) = mpsc::channel(1);
        let port_mappings = config.asks_router.clone().map(|allowed| {
            let open = sockets
                .iter()
                .filter(|(_, at)| at.is_ipv4() && !at.ip().is_loopback());
            let ports = open.filter_map(|(kind, at)| Some((*kind, at.port().try_into().ok()?)));
            PortMappings::start(ports.collect(), allowed, Some(forwarded_sender))
        });
        let (report_sender, reports) = mpsc::channel(REPORTS);
        let (found_sender, found) = mpsc::channel(REPORTS);
        let task = Task {
            me: config.me,
            swarm,
            early,
            endpoints,
            control,
            protocols: config.protocols,
            addresses: AddressBook::new(addresses),
            neighbours: BTreeMap::new(),
            open: config.visitors.is_some(),
            visitors: BTreeMap::new(),
            inbox,
            commands,
            connected,
            report_sender,
            reports,
            opened,
            found_sender,
            found,
            outside: Outside::default(),
            circuit_sender,
            circuit_events,
            circuits,
            places: Places::default(),
            lan,
            prefer: config.prefer,
            pacing: Pacing::new(cap.clone()),
            gate,
            listens: (sockets.iter())
                .map(|(kind, at)| (*kind, at.port()))
                .collect(),
            forwarded,
            port_mappings,
            asked_at: None,
            _taker: taker,
            metrics: config.metrics,
            random: ChaCha12Rng::from_seed(config.seed),
            generation: 0,
            twin: Twin::new(),
            other_versions: OtherVersions::default(),
        };
        Ok((task, listening))
    }

    /// Runs until it is told to close, or the driver is gone.
    pub async fn run(mut self) {
        for event in std::mem::take(&mut self.early) {
            self.swarm_event(event).await;
        }
        let mut look = interval(LOOK_EVERY);
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let due = self.neighbours.values().filter_map(Neighbour::due);
            let due = due
                .chain(
                    self.visitors
                        .values()
                        .map(|visit| visit.until.min(visit.knock_at)),
                )
                .chain(self.twin.due())
                .min();
            let alarm = async {
                match due {
                    Some(at) => sleep_until(at).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                event = self.swarm.select_next_some() => self.swarm_event(event).await,
                command = self.commands.recv() => match command {
                    Some(Command::Learn(peer, addresses)) => self.learn(peer, &addresses),
                    Some(Command::Connect { peer, outbox, gates, is_expected }) => {
                        self.connect(peer, outbox, gates, is_expected).await;
                    }
                    Some(Command::Release(peer)) => self.release(peer),
                    Some(Command::Punish(peer)) => self.punish(peer).await,
                    Some(Command::Expect(bits_per_s)) => self.pacing.uplink.expected = bits_per_s,
                    Some(Command::Pace(floor)) => self.endpoints.set_floor(floor),
                    Some(Command::Publishing(is_source)) => self.pacing.uplink.is_source = is_source,
                    Some(Command::Close(done)) => {
                        match self.port_mappings.take() {
                            Some(mappings) => _ = tokio::join!(self.close(), mappings.close()),
                            None => self.close().await,
                        }
                        // The driver may have timed out.
                        let _ = done.send(());
                        return;
                    }
                    None => return,
                },
                Some(opened) = self.opened.recv() => self.opened(opened).await,
                Some(found) = self.found.recv() => self.found(found),
                Some(event) = self.circuit_events.recv() => self.circuit_event(event),
                () = sleep_until(self.pacing.due) => self.pace().await,
                _ = look.tick() => {
                    self.report_other_versions();
                    self.follow_address().await;
                }
                Some(forwarded) = self.forwarded.recv() => {
                    let addresses = forwarded.into_iter().map(|(kind, at)| build::address(kind, at));
                    let addresses = addresses.map(|address| address.to_string()).collect();
                    self.tell(TransportEvent::Forwarded(addresses)).await;
                }
                Some(report) = self.reports.recv() => self.session_report(report).await,
                () = alarm => {
                    self.attempt();
                    self.knock().await;
                }
            }
        }
    }

    /// A peer can be reached at these addresses; those that are none are left out.
    fn learn(&mut self, peer: PeerId, addresses: &[String]) {
        let parsed = addresses.iter().filter_map(|text| build::parse(text).ok());
        let addresses = self.addresses.learn(peer, parsed.collect());
        if let Some(neighbour) = self.neighbours.get_mut(&peer) {
            neighbour.move_to(addresses);
        }
    }

    /// Whether no frames pass to any peer.
    fn is_alone(&self) -> bool {
        self.connected.load(Relaxed) == 0
    }

    async fn connect(
        &mut self,
        peer: PeerId,
        outbox: Arc<Outbox>,
        gates: Gates,
        is_expected: bool,
    ) {
        let Some(name) = identity::to_libp2p(peer) else {
            tracing::warn!(%peer, "invalid Ed25519 key; nobody can have it");
            return;
        };
        let addresses = self.addresses.of(peer);
        self.swarm.behaviour_mut().allow(name);
        let dials = match is_expected {
            false => Dials::Never,
            true if is_hidden_from(&addresses) => Dials::InVain,
            true => Dials::Too,
        };
        let (leads, is_alone) = (self.me < peer, self.is_alone());
        let neighbour = Neighbour::new(name, addresses, outbox, gates, leads, dials, is_alone);
        self.neighbours.insert(peer, neighbour);
        if let Some(visit) = self.visitors.remove(&peer) {
            self.take_up(peer, visit.connection, visit.dialed, visit.remote);
            for opened in visit.streams.into_values() {
                self.opened(opened).await;
            }
        }
    }

    fn release(&mut self, peer: PeerId) {
        if let Some(mut neighbour) = self.neighbours.remove(&peer) {
            if neighbour.take_down() {
                self.connected.fetch_sub(1, Relaxed);
            }
            self.refuse(neighbour.name);
        }
    }

    /// Takes no connection with a peer any more.
    fn refuse(&mut self, name: libp2p::PeerId) {
        self.swarm.behaviour_mut().disallow(name);
        // Only this disconnects visitors; it may have gone by itself.
        let _ = self.swarm.disconnect_peer_id(name);
    }

    /// Closes the connection with a peer and refuses it until its next attempt.
    async fn punish(&mut self, peer: PeerId) {
        let Some(neighbour) = self.neighbours.get_mut(&peer) else {
            return;
        };
        if neighbour.punished {
            return;
        }
        add(&self.inbox.counters.punished, 1);
        neighbour.punished = true;
        let name = neighbour.name;
        neighbour.failed(&mut self.random);
        self.refuse(name);
        self.take_down(peer).await;
    }

    /// Lets urgent frames leave, then closes all connections in an orderly way.
    async fn close(&mut self) {
        let until = Instant::now() + DRAIN_TIMEOUT;
        while Instant::now() < until && !self.neighbours.values().all(|n| n.outbox.is_empty()) {
            // The swarm's own housekeeping goes on meanwhile.
            let _ = timeout(Duration::from_millis(10), self.swarm.select_next_some()).await;
        }
        let names: Vec<libp2p::PeerId> = self.swarm.connected_peers().copied().collect();
        for name in names {
            // It may have gone by itself.
            let _ = self.swarm.disconnect_peer_id(name);
        }
        let until = Instant::now() + DRAIN_TIMEOUT;
        while self.swarm.connected_peers().next().is_some() && Instant::now() < until {
            let _ = timeout(Duration::from_millis(10), self.swarm.select_next_some()).await;
        }
        self.endpoints.close(DRAIN_TIMEOUT).await;
    }

    async fn tell(&mut self, event: TransportEvent) {
        // A driver that is gone has dropped the commands too, by which the task ends.
        let _ = self.inbox.events.send(event).await;
    }
}

/// Serves the streams of a protocol, until the future is dropped. The limit is for each peer, so that none can crowd out others.
async fn serve_all<F>(mut incoming: IncomingStreams, serve: impl Fn(PeerId, Stream) -> F)
where
    F: Future<Output = Option<()>> + Send + 'static,
{
    let (mut serving, mut open) = (JoinSet::new(), BTreeMap::<PeerId, Arc<()>>::new());
    while let Some((name, stream)) = incoming.next().await {
        while serving.try_join_next().is_some() {}
        open.retain(|_, count| Arc::strong_count(count) > 1);
        let Some(from) = identity::from_libp2p(&name) else {
            continue;
        };
        let count = open.entry(from).or_default().clone();
        if Arc::strong_count(&count) <= STREAMS_PER_PEER {
            let served = serve(from, stream);
            serving.spawn(async move {
                served.await;
                drop(count);
            });
        }
    }
}
