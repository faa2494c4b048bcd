//! Starts the peer of a data folder, and the servers around it.

use crate::{
    admission::{credential, may_only_watch},
    event_log::log_events,
    guard::{Guard, lock},
    learning::Learning,
    parts::Parts,
    peer_numbers::PeerNumbers,
    running::Node,
    testbed::Testbed,
};
use futures::future::BoxFuture;
use hamlet_base::{
    diagnosis::{Diagnosis, Reason},
    error::{Failure, Kind},
    os::sockets,
    tasks::blocking,
};
use hamlet_broker::{Topics, kafka};
use hamlet_channel::{
    streaming::Streaming,
    tickets::{self, Room, Tickets},
    unsaved,
};
use hamlet_http::{Access, Server};
use hamlet_overlay::{base::identity::Ed25519Signer, network::admission::Admission};
use hamlet_peer::{
    config::{
        Origin, Settings,
        uri::{self, StreamUri},
    },
    driver::{self, DriverConfig, Stopped},
    storage::data::{Folder, PrivateFileError, Reservation, genesis},
};
use hamlet_transport::swarm::{explain, ip_towards, passed::Passed};
use hamlet_video::ingest;
use prometheus_client::registry::Registry;
use std::{
    fs,
    io::{self, IsTerminal},
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};
use tokio::{net::TcpListener, sync::watch, time::sleep};
use tracing::{info, warn};

/// Whether a node serves HTTP, at the address in its settings.
#[derive(Debug)]
pub enum Http {
    Served,
    /// The same beside a channel, which serves its viewers at another address, and has ports forwarded only with consent.
    ForCommands {
        of_viewers: SocketAddr,
        forwards_ports: watch::Receiver<bool>,
        /// The peers that come through its front.
        passed: Passed,
    },
    Off,
}

impl Node {
    /// Starts the node of a data folder.
    #[doc(hidden)]
    pub async fn start(folder: &Folder, settings: &Settings, http: Http) -> Result<Node, Failure> {
        Node::start_on(None, folder, settings, http).await
    }

    /// The same, as one of a demonstration's nodes if there is a testbed. The future is boxed, so that programs which await
    /// it do not compile the node again.
    #[inline(never)]
    pub(super) fn start_on<'a>(
        testbed: Option<&'a Testbed>,
        folder: &'a Folder,
        settings: &'a Settings,
        http: Http,
    ) -> BoxFuture<'a, Result<Node, Failure>> {
        Box::pin(Node::start_parts(testbed, folder, settings, http))
    }

    async fn start_parts(
        testbed: Option<&Testbed>,
        folder: &Folder,
        settings: &Settings,
        http: Http,
    ) -> Result<Node, Failure> {
        let certificate = settings.certificate()?;
        let lock = lock(folder).await?;
        // A node that was killed leaves this file behind, which would mislead commands.
        let _ = fs::remove_file(folder.control());
        let network = Arc::new(folder.network()?);
        let is_private = genesis::is_private(&folder.genesis())?;
        let key = lock.key()?;
        for uri in &settings.play {
            uri.check(&network)?;
        }
        let store = lock.store()?;
        let trouble = store.trouble();
        let numbers = Reservation::begin(store, network.id())?;
        let listener = match http {
            Http::Served | Http::ForCommands { .. } => Some(listen(settings.http)?),
            Http::Off => None,
        };

        let mut seed = [0; 32];
        getrandom::fill(&mut seed).map_err(|error| Failure::new(Kind::Failed, error))?;
        let mut config = DriverConfig::new(network.clone(), key.secret(), seed);
        if let Some(listen) = &settings.listen {
            config.listen.clone_from(listen);
        }
        config.addresses.clone_from(&settings.addresses);
        config.prefer = settings.prefer;
        config.upload_bits_per_s = settings.upload_limit.map(|rate| rate.bits_per_s);
        config.relay_bits_per_s = settings.relay.rate.map(|rate| rate.bits_per_s);
        config.asks_router = settings.upnp.then(|| match &http {
            Http::ForCommands { forwards_ports, .. } => forwards_ports.clone(),
            _ => watch::channel(true).1,
        });
        if let Http::ForCommands { passed, .. } = &http {
            config.passed = passed.clone();
        }
        config.publish_from = numbers.next();
        config.cluster = settings.cluster;
        config.watch_only = settings.watch_only;
        if settings.watch_only {
            may_only_watch(&network, key.id())?;
        }
        config.credential = credential(&network, key.id(), settings.invitation).await?;
        let contacts = settings.join.iter().cloned();
        config.contacts = contacts
            .map(|contact| (contact.peer, vec![contact.address]))
            .collect();
        config.journal = Some(driver::JournalPath {
            file: folder.agreement(network.id()),
            unused: folder.unused_in(&network),
        });
        let mut registry = Registry::default();
        config.metrics = Some(Arc::new(libp2p::metrics::Metrics::new(&mut registry)));
        if let Some(testbed) = testbed {
            testbed.apply(&mut config);
        }
        let tickets = Tickets::open(tickets::Setup {
            path: folder.revoked_links(),
            network: network.id(),
            publishers: network.genesis().publishers.clone(),
            signer: Ed25519Signer::from_secret(&key.secret()),
            site: listener.as_ref().and_then(|it| site(settings, it)),
            room: Room {
                viewers: settings.viewers,
                bits_per_s: config.upload_bits_per_s,
            },
        })?;
        let handle = driver::start(config).await?;
        let mut guard = Guard::new(lock, handle.clone());
        let signer = || Ed25519Signer::from_secret(&key.secret());
        let publisher = Arc::new(ingest::Publisher::new(
            &network,
            handle.clone(),
            numbers,
            signer(),
        ));
        let tickets = tickets.in_folder(folder, is_private, publisher.diagnoses());
        guard.started().publisher = Arc::downgrade(&publisher);
        let stun = match http {
            Http::ForCommands { of_viewers, .. } => Some(of_viewers),
            _ => listener.as_ref().and_then(|it| stun_address(settings, it)),
        };
        let stun = testbed.map(|it| it.stun).or(stun);
        let streaming = Streaming::new(handle.clone(), publisher, trouble, tickets, stun);
        let streaming = hamlet_channel::start(streaming);
        let (mut learning, mut topics) = (None, Topics::without("a demonstration has no topics"));
        if testbed.is_none() {
            guard.started().logs = true;
            log_events(&handle, network.genesis().admission == Admission::Closed);
            learning = Some(Learning::start(handle.clone(), network.clone(), folder.path()).await?);
            topics =
                Topics::start(&handle, &network, folder.topics(network.id()), signer()).await?;
        }
        let parts = Arc::new(Parts {
            streaming: streaming.clone(),
            topics,
            learning,
            numbers: Arc::new(PeerNumbers::new(network.clone())),
            registry,
            left: Arc::default(),
        });
        guard.started().parts = Some(parts.clone());
        for uri in &settings.play {
            match uri.find(&handle.network()) {
                Ok(stream) => streaming.playback().receive(stream).await?,
                Err(_) => drop(tokio::spawn(receive_once_added(streaming.clone(), *uri))),
            }
        }
        if let Some(address) = settings.kafka {
            let gateway = kafka::serve(address, settings, folder, &handle, parts.topics.clone());
            guard.started().kafka = gateway.await?;
        }
        let mut http_address = None;
        if let Some(listener) = listener {
            if settings.visitors.plain_http {
                warn!("--plain-http: secrets and private shows may cross the Internet unencrypted");
            }
            let admission = &network.genesis().admission;
            let token = hamlet_http::Token::of(folder, settings, admission, is_private)?;
            let failed = |error| Failure::new(Kind::Failed, error);
            // Before the server opens: a command that reaches it needs the token.
            let access = Access::new(listener.local_addr().map_err(failed)?, token.clone());
            if let Err(error) = access.write(folder) {
                let written = write_later(access.clone(), folder.clone(), &streaming, &error);
                guard.started().control.spawn(written);
            }
            let routes = |base, token| crate::routes::routes(parts.clone(), base, token);
            let server = match certificate {
                Some(files) => Server::open_secured(listener, files, Some(token), routes)?,
                None => Server::open(listener, Some(token), routes).map_err(failed)?,
            };
            http_address = Some(server.address());
            guard.started().http = Some((server, access));
        }
        Ok(Node {
            parts,
            publisher: guard.started().publisher.clone(),
            http_address,
            signer: signer(),
            guard,
        })
    }

    /// Logs the network, the peer, and where to play streams.
    #[doc(hidden)]
    pub fn log_start(&self) {
        let network = &*self.parts.handle().network();
        let server = self.guard.server();
        let parameters = network.parameters();
        // A log that is kept gets no token.
        let token = self.guard.token().filter(|_| io::stderr().is_terminal());
        info!(
            name = network.genesis().name,
            network = %network.id(),
            peers = network.roster().map_or(network.genesis().founders.len(), |roster| roster.members().len()),
            clusters = network.clusters().len(),
            term = network.roster().map(|roster| roster.number()),
            "network"
        );
        info!(peer = %self.parts.handle().id(), segment_ms = parameters.segment_ms, "the node is running");
        for stream in uri::certified(network) {
            if let Some(uri) = StreamUri::of(network, stream) {
                let address = uri.address(network);
                let player = server.map(|server| server.player(&uri));
                let player =
                    player.map(|it| token.map_or(it.clone(), |token| token.open_stream(&it)));
                info!(%uri, address, player, "stream");
            }
        }
        let page = server.map(|server| format!("{}/", server.url()));
        let opened = page
            .as_ref()
            .zip(self.guard.token())
            .map(|(page, token)| token.open_page(page));
        if token.is_none() && opened != page {
            info!("`hamlet status` prints these links with the token that they need");
        }
        info!(
            page = token.map_or(page, |_| opened),
            "press Ctrl-C to stop"
        );
    }
}

/// Keeps trying to write the file by which commands find the node, which runs without it meanwhile.
fn write_later(
    access: Access,
    folder: Folder,
    streaming: &Streaming,
    error: &PrivateFileError,
) -> impl Future<Output = ()> + use<> {
    let trouble = streaming.diagnoses().raise(Diagnosis::new(
        Reason::NotStored,
        format!("commands cannot reach this node: {error}"),
        "make room on that disk, or check it. Commands then work again",
    ));
    async move {
        let _trouble = trouble;
        loop {
            sleep(unsaved::RETRY).await;
            let (access, folder) = (access.clone(), folder.clone());
            if blocking(move || access.write(&folder)).await.is_ok() {
                return;
            }
        }
    }
}

/// Receives a stream from the term on in which the owner adds its publisher.
async fn receive_once_added(streaming: Arc<Streaming>, uri: StreamUri) -> Result<(), Stopped> {
    if let Err(unknown) = streaming.choose(Some(uri)).await {
        warn!("{unknown}. It is received once the owner adds that key");
    }
    let mut terms = streaming.handle().terms();
    let stream = loop {
        if let Ok(stream) = uri.find(&terms.borrow_and_update()) {
            break stream;
        }
        terms.changed().await.map_err(|_| Stopped)?;
    };
    streaming.playback().receive(stream).await
}

/// The address at which browsers reach the node, as far as it can be known.
fn site(settings: &Settings, listener: &TcpListener) -> Option<Origin> {
    let mut at = listener.local_addr().ok()?;
    let name = settings.visitors.hosts.first().map(ToString::to_string);
    let site = match (&settings.site, name, &settings.tls_cert) {
        (Some(site), ..) => return Some(site.clone()),
        (_, Some(name), Some(_)) if !name.contains(':') => format!("https://{name}:{}", at.port()),
        (_, Some(name), _) => format!("https://{name}"),
        // Browsers need the name in the certificate.
        (_, None, Some(_)) => return None,
        (_, None, None) => {
            if at.ip().is_unspecified() {
                // That with which this machine would write to others; nothing is sent.
                at.set_ip(ip_towards(([192, 0, 2, 1], 9).into()).ok()?);
            }
            format!("http://{at}")
        }
    };
    site.parse().ok()
}

/// Where tabs reach the STUN server: at the HTTP server's port, also past a reverse proxy.
fn stun_address(settings: &Settings, listener: &TcpListener) -> Option<SocketAddr> {
    let mut at = listener.local_addr().ok()?;
    if at.ip().is_loopback() && (settings.site.is_some() || !settings.visitors.hosts.is_empty()) {
        at.set_ip(Ipv4Addr::UNSPECIFIED.into());
    }
    Some(at)
}

fn listen(address: SocketAddr) -> Result<TcpListener, Failure> {
    sockets::listen(address).map_err(|error| {
        let kind = match error.kind() {
            // An address may still come up, as that of a VPN does.
            io::ErrorKind::AddrInUse | io::ErrorKind::AddrNotAvailable => Kind::InUse,
            _ => Kind::Configuration,
        };
        let why = explain(&error);
        Failure::new(
            kind,
            format!("cannot serve the page, players and commands on {address}: {why} (--http; port 0 picks a free port)"),
        )
    })
}
