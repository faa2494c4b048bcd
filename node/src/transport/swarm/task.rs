//! The task that owns the libp2p swarm: what the driver asks for, what is due, and the connections and sessions with
//! neighbours.

mod meetings;
mod uplink;
mod visitors;

use super::{
    Protocols, SwarmConfig,
    address_book::AddressBook,
    build::{self, Behaviour, BehaviourEvent, kind, listen},
    identity, introduction, names,
    nat::{
        circuit::{self, Circuits, Places},
        lan::Lan,
        meeting::{self, Heard},
        outside::{Outside, is_hidden_from},
        port_mapping::PortMappings,
        relay::Relays,
    },
    neighbour::{Dial, Dialer, Dials, LinkTasks, Neighbour},
    quic::Endpoints,
    session::{self, Opened, Session},
    twin::Twin,
    wire::Silence,
};
use crate::transport::{
    Lane, TransportError, TransportEvent, TransportKind,
    cap::Bucket,
    counters::add,
    link::{FramingError, Gates, Inbox, Outbox, Writer},
};
use futures::StreamExt;
use hamlet_congestion::SAMPLE_EVERY;
use hamlet_overlay::{base::identity::PeerId, message::Version};
use libp2p::{
    Multiaddr, Stream, Swarm,
    core::{ConnectedPoint, Endpoint},
    identify,
    metrics::{Metrics, Recorder},
    swarm::{
        ConnectionId, DialError, ListenError, SwarmEvent,
        dial_opts::{DialOpts, PeerCondition},
    },
};
use libp2p_stream::{Control, IncomingStreams};
use rand_chacha::ChaCha12Rng;
use rand_core::{Rng, SeedableRng};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::SocketAddr,
    num::NonZeroU8,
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
/// How many peers have to be lost before a peer behind a router asks for its own address, how many it asks, and how often.
const LOST: usize = 2;
const ASKED: usize = 3;
const ASK_EVERY: Duration = Duration::from_secs(60);

/// A report of a session, with its peer and its place among all sessions.
enum Report {
    /// All its streams are there, and the other side understands this version. Frames pass once this is answered.
    Up(PeerId, u64, Version, oneshot::Sender<()>),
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
    Close(oneshot::Sender<()>),
}

/// The task.
pub struct Task {
    me: PeerId,
    swarm: Swarm<Behaviour>,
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
    /// What others say about meetings.
    heard: mpsc::Receiver<Heard>,
    circuit_sender: mpsc::Sender<circuit::Event>,
    circuit_events: mpsc::Receiver<circuit::Event>,
    circuits: Circuits,
    /// The circuits that it relays.
    places: Places,
    lan: Lan,
    prefer: TransportKind,
    pacing: Pacing,
    /// `None` if this peer forwards nothing.
    relays: Option<Relays>,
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
        let listening = listen(&mut swarm, &config.listen).await?;
        let control = swarm.behaviour().streams.new_control();
        let mut incoming = Vec::new();
        for (version, names) in &config.protocols {
            for lane in Lane::ALL {
                let streams = control.clone().accept(names[lane as usize].clone());
                let streams =
                    streams.map_err(|_| io::Error::other("two lanes under one protocol name"))?;
                incoming.push((lane, *version, streams));
            }
        }
        let (opened_sender, opened) = mpsc::channel(REPORTS);
        let mut taker = JoinSet::new();
        taker.spawn(session::take_all(incoming, opened_sender));
        if let Some(genesis) = &config.visitors {
            let incoming = control.clone().accept(introduction::PROTOCOL);
            let incoming = incoming.map_err(|_| io::Error::other("it is told already"))?;
            taker.spawn(introduction::tell_all(incoming, genesis.clone()));
        }
        let (heard_sender, heard) = mpsc::channel(REPORTS);
        let incoming = control.clone().accept(meeting::PROTOCOL);
        let incoming = incoming.map_err(|_| io::Error::other("meetings are taken already"))?;
        taker.spawn(serve_all(incoming, move |from, stream| {
            meeting::serve(from, stream, heard_sender.clone())
        }));
        let (circuit_sender, circuit_events) = mpsc::channel(REPORTS);
        let incoming = control.clone().accept(circuit::PROTOCOL);
        let incoming = incoming.map_err(|_| io::Error::other("circuits are taken already"))?;
        let (opener, sender) = (control.clone(), circuit_sender.clone());
        taker.spawn(serve_all(incoming, move |from, stream| {
            circuit::serve(opener.clone(), from, stream, sender.clone())
        }));
        let relays = (config.relay_bits_per_s)
            .map(|rate| Relays::new(rate, cap.clone(), inbox.counters.clone()));
        let sockets = listening.iter().filter_map(|address| {
            let address: Multiaddr = address.parse().ok()?;
            Some((kind(&address), build::ip_socket(&address)?))
        });
        let sockets: Vec<(TransportKind, SocketAddr)> = sockets.collect();
        let (forwarded_sender, forwarded) = mpsc::channel(1);
        let port_mappings = config.asks_router.then(|| {
            let open = sockets
                .iter()
                .filter(|(_, at)| at.is_ipv4() && !at.ip().is_loopback());
            let ports = open.filter_map(|(kind, at)| Some((*kind, at.port().try_into().ok()?)));
            PortMappings::start(ports.collect(), Some(forwarded_sender))
        });
        let (report_sender, reports) = mpsc::channel(REPORTS);
        let (found_sender, found) = mpsc::channel(REPORTS);
        let task = Task {
            me: config.me,
            swarm,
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
            heard,
            circuit_sender,
            circuit_events,
            circuits,
            places: Places::default(),
            lan,
            prefer: config.prefer,
            pacing: Pacing::new(cap.clone()),
            relays,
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
        };
        Ok((task, listening))
    }

    /// Runs until it is told to close, or the driver is gone.
    pub async fn run(mut self) {
        let [mut sample, mut look] = [SAMPLE_EVERY, LOOK_EVERY].map(interval);
        sample.set_missed_tick_behavior(MissedTickBehavior::Delay);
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
                Some(heard) = self.heard.recv() => self.hear(heard),
                Some(event) = self.circuit_events.recv() => self.circuit_event(event),
                _ = sample.tick() => self.pace().await,
                _ = look.tick() => self.follow_address().await,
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
            tracing::warn!(%peer, "this key is no Ed25519 key; nobody can have it");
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

    /// Does what is due.
    fn attempt(&mut self) {
        let now = Instant::now();
        if self.twin.looks(now) {
            let options = DialOpts::peer_id(*self.swarm.local_peer_id())
                .addresses(self.addresses.of(self.me))
                .override_dial_concurrency_factor(NonZeroU8::MIN)
                .build();
            if let Err(error) = self.swarm.dial(options) {
                tracing::debug!(%error, "cannot dial the own addresses");
            }
        }
        self.twin.count(now, &self.inbox.counters);
        let over = self.visitors.extract_if(.., |_, visit| visit.until <= now);
        for (_, visit) in over {
            self.swarm.close_connection(visit.connection);
        }
        let due: Vec<PeerId> = self
            .neighbours
            .iter()
            .filter(|(_, neighbour)| neighbour.due().is_some_and(|due| due <= now))
            .map(|(&peer, _)| peer)
            .collect();
        for peer in due {
            let Some(neighbour) = self.neighbours.get_mut(&peer) else {
                continue;
            };
            if neighbour.seeks_way(now) {
                match neighbour.is_dialled_by_tcp() {
                    true => self.try_quic(peer),
                    false => self.ask_for_relay(peer),
                }
            } else if neighbour.next_attempt().is_none_or(|at| at > now) {
                continue;
            } else if neighbour.punished {
                neighbour.punished = false;
                self.swarm.behaviour_mut().allow(neighbour.name);
            } else if neighbour.is_connected() {
                self.lead(peer);
            } else {
                self.dial(peer);
            }
        }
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
        let _ = timeout(DRAIN_TIMEOUT, self.endpoints.close()).await;
    }

    fn dial(&mut self, peer: PeerId) {
        let Some(neighbour) = self.neighbours.get_mut(&peer) else {
            return;
        };
        let addresses = neighbour.addresses.clone();
        if !names::are_there(&addresses) {
            return self.dial_at(peer, addresses);
        }
        neighbour.dials(Dial::Resolving);
        let (named, others) =
            (addresses.into_iter()).partition(|one| self.addresses.is_named(peer, one));
        let found = self.found_sender.clone();
        tokio::spawn(async move {
            let (named, others) = tokio::join!(names::look_up(named), names::look_up(others));
            // The swarm's task may have ended meanwhile.
            let _ = found.send((peer, [named, others])).await;
        });
    }

    /// The names in a peer's addresses are looked up.
    fn found(&mut self, (peer, [named, others]): Found) {
        self.lan.trust(&named);
        let neighbour = self.neighbours.get_mut(&peer);
        if neighbour.is_some_and(|one| one.dial_ended(Dial::Resolving)) {
            self.dial_at(peer, [others, named].concat());
        }
    }

    fn dial_at(&mut self, peer: PeerId, addresses: Vec<Multiaddr>) {
        let Some(name) = self.neighbours.get(&peer).map(|one| one.name) else {
            return;
        };
        let (addresses, is_alone) = (self.dialable(addresses), self.is_alone());
        let has_none = addresses.is_empty();
        let dial = self.dial_all(name, addresses, PeerCondition::Disconnected);
        match (self.neighbours.get_mut(&peer), dial) {
            (Some(neighbour), Some(id)) => neighbour.dials(Dial::UnderWay(id)),
            (Some(neighbour), None) if has_none => {
                neighbour.needs_relay(is_alone, &mut self.random)
            }
            (Some(neighbour), None) => neighbour.unreached(is_alone, &mut self.random),
            (None, _) => {}
        }
    }

    /// Dials a peer by QUIC beside its connection by TCP.
    fn try_quic(&mut self, peer: PeerId) {
        let Some(neighbour) = self
            .neighbours
            .get(&peer)
            .filter(|_| self.prefer == TransportKind::Quic)
        else {
            return;
        };
        // The address that TCP reached stands for names, which would have to be looked up.
        let host = neighbour
            .seen_at()
            .and_then(build::ip_socket)
            .map(|at| at.ip());
        let quic = neighbour
            .addresses
            .iter()
            .filter(|one| kind(one) == TransportKind::Quic);
        let quic = quic.filter_map(|one| one.replace(0, |_| host.map(Into::into)));
        let (name, quic) = (neighbour.name, quic.collect::<BTreeSet<_>>());
        if !quic.is_empty() {
            self.dial_all(name, quic.into_iter().collect(), PeerCondition::Always);
        }
    }

    /// Those of a peer's addresses that may lead to it from here.
    fn dialable(&mut self, addresses: Vec<Multiaddr>) -> Vec<Multiaddr> {
        let mut addresses = (self.lan).dialable(addresses, |ip| self.outside.is_seen_at(ip));
        addresses.retain(|address| !leads_back(address, &self.listens));
        addresses
    }

    fn dial_all(
        &mut self,
        name: libp2p::PeerId,
        addresses: Vec<Multiaddr>,
        condition: PeerCondition,
    ) -> Option<ConnectionId> {
        let options = DialOpts::peer_id(name)
            .condition(condition)
            .addresses(addresses)
            // At once, and each in its time: some may be out of date.
            .override_dial_concurrency_factor(NonZeroU8::MAX);
        let neighbour = identity::from_libp2p(&name).and_then(|peer| self.neighbours.get(&peer));
        let options = match neighbour.is_some_and(Neighbour::tries_new_port) {
            true => options.allocate_new_port().build(),
            false => options.build(),
        };
        let id = options.connection_id();
        let dialled = self.swarm.dial(options);
        dialled
            .inspect_err(|error| tracing::debug!(%name, %error, "cannot dial"))
            .ok()
            .map(|()| id)
    }

    async fn swarm_event(&mut self, event: SwarmEvent<BehaviourEvent>) {
        if let Some(metrics) = &self.metrics {
            metrics.record(&event);
        }
        match event {
            SwarmEvent::ConnectionEstablished {
                peer_id,
                connection_id,
                endpoint,
                ..
            } => self.established(peer_id, connection_id, &endpoint).await,
            SwarmEvent::ConnectionClosed {
                peer_id,
                connection_id,
                cause,
                num_established,
                ..
            } => {
                add(&self.inbox.counters.connections_closed, 1);
                let Some(peer) = identity::from_libp2p(&peer_id) else {
                    return;
                };
                tracing::debug!(%peer, cause = cause.map(tracing::field::display), "a connection is closed");
                self.twin.suspect();
                if num_established == 0 {
                    self.outside.forget(peer);
                }
                self.closed(peer, connection_id).await;
            }
            SwarmEvent::OutgoingConnectionError {
                error: DialError::LocalPeerId { address },
                ..
            } => self.twin.meet(true, &address),
            SwarmEvent::IncomingConnectionError {
                error: ListenError::LocalPeerId { address },
                ..
            } => self.twin.meet(false, &address),
            SwarmEvent::OutgoingConnectionError {
                peer_id: Some(name),
                error,
                connection_id,
            } => self.dial_failed(&name, connection_id, &error),
            SwarmEvent::IncomingConnectionError { error, .. } => {
                if let ListenError::Denied { cause } = &error {
                    tracing::debug!(%cause, "refused a connection");
                    add(&self.inbox.counters.strangers_refused, 1);
                } else {
                    tracing::debug!(%error, "an incoming connection failed");
                }
            }
            SwarmEvent::Behaviour(BehaviourEvent::Identify(identify::Event::Received {
                peer_id,
                info,
                connection_id,
            })) => {
                self.identified(connection_id, &info.protocols);
                // Nobody answers at the port of a protocol with which this peer only dials.
                let seen = kind(&info.observed_addr);
                let listens = self.listens.iter().any(|(kind, _)| *kind == seen);
                let seen = identity::from_libp2p(&peer_id)
                    .filter(|_| listens)
                    .and_then(|peer| self.outside.hear(peer, info.observed_addr));
                if let Some(seen) = seen {
                    self.tell(TransportEvent::Seen(seen)).await;
                }
            }
            SwarmEvent::ListenerClosed {
                addresses, reason, ..
            } => tracing::error!(?addresses, ?reason, "a listener has closed"),
            SwarmEvent::ListenerError { error, .. } => {
                tracing::warn!(%error, "a listener reports an error");
            }
            _ => {}
        }
    }

    async fn established(
        &mut self,
        name: libp2p::PeerId,
        id: ConnectionId,
        endpoint: &ConnectedPoint,
    ) {
        let peer = identity::from_libp2p(&name);
        let known = peer.and_then(|peer| self.neighbours.get(&peer));
        match (peer, known) {
            (Some(peer), Some(neighbour)) if !neighbour.punished => {
                tracing::debug!(%peer, address = %endpoint.get_remote_address(), "connected");
                let remote = endpoint.get_remote_address().clone();
                self.take_up(peer, id, has_dialled(endpoint), remote);
            }
            (Some(peer), None) if self.open => self.visit(peer, id, endpoint),
            // It has another kind of key, or was released while the connection was being made.
            _ => drop(self.swarm.close_connection(id)),
        }
    }

    /// Takes note of a connection with a wanted peer.
    fn take_up(&mut self, peer: PeerId, id: ConnectionId, dialed: bool, remote: Multiaddr) {
        let Some(neighbour) = self.neighbours.get_mut(&peer) else {
            return;
        };
        add(&self.inbox.counters.connections_made, 1);
        let dialer = match dialed == neighbour.leads {
            true => Dialer::Lower,
            false => Dialer::Higher,
        };
        let surplus = neighbour.connected(id, dialer, remote);
        // Streams open on any connection; where one is being closed, the session begins once it is gone.
        let ready = neighbour.link.is_none() && surplus.is_empty();
        for id in surplus {
            self.swarm.close_connection(id);
        }
        if ready {
            self.lead(peer);
        }
    }

    async fn closed(&mut self, peer: PeerId, id: ConnectionId) {
        self.visitors.retain(|_, visit| visit.connection != id);
        let Some(neighbour) = self.neighbours.get_mut(&peer) else {
            return;
        };
        let was_known = neighbour.disconnected(id);
        let left = neighbour.is_connected();
        if was_known && !left && !neighbour.punished {
            neighbour.failed(&mut self.random);
        }
        // The session's streams may have been on the connection that is gone: the side that leads begins
        // anew, and the other side hears of it.
        if !left || neighbour.leads {
            self.take_down(peer).await;
        }
        if left {
            self.lead(peer);
        }
    }

    fn dial_failed(&mut self, name: &libp2p::PeerId, id: ConnectionId, error: &DialError) {
        let Some(peer) = identity::from_libp2p(name) else {
            return;
        };
        let is_alone = self.is_alone();
        let Some(neighbour) = self.neighbours.get_mut(&peer) else {
            return;
        };
        let is_own = neighbour.dial_ended(Dial::UnderWay(id));
        tracing::debug!(%peer, %error, "a dial failed");
        add(&self.inbox.counters.dials_failed, 1);
        if is_own && !neighbour.is_connected() {
            neighbour.unreached(is_alone, &mut self.random);
            self.ask_for_address();
        }
    }

    /// Several peers can neither be reached nor reach this one any more: the router in between may have another address, at
    /// which connections live on that this side has dialled. Only a new connection tells which one, so some are made anew.
    fn ask_for_address(&mut self) {
        let lost = self.neighbours.values().filter(|one| one.is_lost()).count();
        let is_soon = (self.asked_at).is_some_and(|at| at.elapsed() < ASK_EVERY);
        if lost < LOST || is_soon || !self.outside.is_behind_router() {
            return;
        }
        self.asked_at = Some(Instant::now());
        let dialled = self.neighbours.values().filter_map(Neighbour::dialled);
        let some: Vec<ConnectionId> = dialled.take(ASKED).collect();
        for connection in some {
            self.swarm.close_connection(connection);
        }
    }

    /// Begins a session with a connected peer under a new number, if we lead.
    fn lead(&mut self, peer: PeerId) {
        if self.neighbours.get(&peer).is_some_and(|n| n.leads) {
            let number = self.random.next_u64();
            self.start_session(peer, number);
        }
    }

    fn start_session(&mut self, peer: PeerId, number: u64) {
        let Some(neighbour) = self.neighbours.get_mut(&peer) else {
            return;
        };
        self.generation += 1;
        let generation = self.generation;
        neighbour.outbox.clear();
        let writers = Lane::ALL.map(|lane| {
            let mut seed = [0; 32];
            self.random.fill_bytes(&mut seed);
            Writer {
                outbox: neighbour.outbox.clone(),
                lane,
                gates: neighbour.gates.clone(),
                counters: self.inbox.counters.clone(),
                seed,
            }
        });
        let (streams, opened) = mpsc::channel(Lane::ALL.len());
        let session = Session {
            peer,
            name: neighbour.name,
            number,
            control: self.control.clone(),
            protocols: self.protocols.clone(),
            opened,
            writers,
            inbox: self.inbox.clone(),
        };
        let reports = self.report_sender.clone();
        let task = tokio::spawn(async move {
            let up = async |version| {
                let (go, gone) = oneshot::channel();
                // The swarm's task ends after its sessions do.
                let _ = reports
                    .send(Report::Up(peer, generation, version, go))
                    .await;
                let _ = gone.await;
            };
            let why = session.run(up).await;
            let _ = reports.send(Report::Down(peer, generation, why)).await;
        });
        neighbour.link = Some(LinkTasks {
            generation,
            session: number,
            streams,
            up_since: None,
            abort: task.abort_handle(),
        });
    }

    /// Gives a stream to the session that it belongs to, which it may begin.
    async fn opened(&mut self, opened: Opened) {
        if let Some(visit) = self.visitors.get_mut(&opened.peer) {
            if visit.streams.is_empty() {
                visit.knock_at = Instant::now();
            }
            visit.streams.insert(opened.lane, opened);
            return;
        }
        let Opened {
            peer,
            lane,
            session,
            stream,
        } = opened;
        let current = |neighbour: &Neighbour| neighbour.link.as_ref().map(|link| link.session);
        let Some(neighbour) = self.neighbours.get(&peer).filter(|n| !n.punished) else {
            return;
        };
        if current(neighbour) != Some(session) {
            // Only the side that leads begins a session, and with this lane.
            if neighbour.leads || lane != Lane::Live {
                return;
            }
            self.take_down(peer).await;
            self.start_session(peer, session);
        }
        let link = self.neighbours.get(&peer).and_then(|n| n.link.as_ref());
        if let Some(link) = link {
            // There is room for one per lane, which is enough.
            let _ = link.streams.try_send((lane, stream));
        }
    }

    async fn session_report(&mut self, report: Report) {
        let (Report::Up(peer, generation, ..) | Report::Down(peer, generation, _)) = report;
        let Some(neighbour) = self.neighbours.get_mut(&peer) else {
            return;
        };
        let Some(link) = neighbour
            .link
            .as_mut()
            .filter(|link| link.generation == generation)
        else {
            // This session was replaced meanwhile.
            return;
        };
        match report {
            Report::Up(_, _, version, go) => {
                link.up_since = Some(Instant::now());
                let route = neighbour.route();
                self.connected.fetch_add(1, Relaxed);
                if let Some(route) = route {
                    self.tell(TransportEvent::Made(peer, route)).await;
                }
                self.tell(TransportEvent::Connected(peer, version)).await;
                // Afterwards, so that no frame comes before.
                let _ = go.send(());
            }
            Report::Down(_, _, FramingError::Length(length)) => {
                tracing::debug!(%peer, length, "a stream is not framed as agreed; closing the connection");
                add(&self.inbox.counters.broken_streams, 1);
                self.punish(peer).await;
            }
            Report::Down(_, _, FramingError::Io(error)) => {
                tracing::debug!(%peer, %error, "a session ended");
                neighbour.failed(&mut self.random);
                self.take_down(peer).await;
            }
        }
    }

    async fn take_down(&mut self, peer: PeerId) {
        let was_up = self
            .neighbours
            .get_mut(&peer)
            .is_some_and(Neighbour::take_down);
        if was_up {
            self.connected.fetch_sub(1, Relaxed);
            self.tell(TransportEvent::Disconnected(peer)).await;
        }
    }

    async fn tell(&mut self, event: TransportEvent) {
        // A driver that is gone has dropped the commands too, by which the task ends.
        let _ = self.inbox.events.send(event).await;
    }
}

/// Whether this side began the handshake. Both ends of a circuit dial it, one in the role of the listener.
fn has_dialled(endpoint: &ConnectedPoint) -> bool {
    matches!(
        endpoint,
        ConnectedPoint::Dialer {
            role_override: Endpoint::Dialer,
            ..
        }
    )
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

/// Whether an address leads to one of these listeners of this host. Hosts on other networks often have the same
/// private address as this one.
fn leads_back(address: &Multiaddr, listens: &[(TransportKind, u16)]) -> bool {
    build::ip_socket(address).is_some_and(|there| {
        listens.contains(&(kind(address), there.port()))
            && build::ip_towards(there).is_ok_and(|here| here == there.ip())
    })
}
