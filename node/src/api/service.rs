//! A running peer with its publisher, its players and its figures.

use crate::{
    api::{channel::Channel, peer_numbers::PeerNumbers, recordings::Recordings, tabs::Tabs},
    chat::Chats,
    config::uri::{self, StreamUri, WrongStream},
    diagnosis::Diagnoses,
    driver::{PeerHandle, PeerStatus, Stopped, tally::Tally},
    error::{Failure, Kind},
    learning::Learning,
    media::{
        archive::{Archive, Retention},
        ingest::Publisher,
        playback::{
            Playback, UNWATCHED,
            adaptive::{self, Adaptive},
        },
    },
    storage::data::Folder,
    tasks::blocking,
    tickets::Tickets,
    topics::Topics,
};
use hamlet_overlay::network::{
    genesis::Network,
    view::{Epoch, StreamNumber},
};
use hamlet_tabs::stream::Stream;
use prometheus_client::registry::Registry;
use std::{
    net::SocketAddr,
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::{
    sync::{Notify, watch},
    time::timeout,
};
use tracing::warn;

/// How long a stop waits for recordings and the channel to be on disk.
const STORE_TIMEOUT: Duration = Duration::from_secs(40);

/// A running peer with its publisher, its players and its figures.
#[derive(Debug)]
pub struct Service {
    numbers: Arc<PeerNumbers>,
    handle: PeerHandle,
    playback: Playback,
    tally: Tally,
    registry: Registry,
    publisher: Option<Arc<Publisher>>,
    learning: Option<Arc<Learning>>,
    tickets: Option<Arc<Tickets>>,
    tabs: Arc<Tabs>,
    chats: Chats,
    channel: OnceLock<Arc<Channel>>,
    adaptive: OnceLock<Arc<Adaptive>>,
    recordings: OnceLock<Recordings>,
    diagnoses: Diagnoses,
    topics: Topics,
    /// Why the numbers of its segments cannot be stored, if they cannot.
    store: Option<watch::Receiver<Option<String>>>,
    ended: Notify,
}

impl Service {
    /// A service around a running peer. `registry` holds the metrics of its transport; nobody can publish without a publisher.
    pub fn new(
        network: Arc<Network>,
        handle: PeerHandle,
        registry: Registry,
        publisher: Option<Arc<Publisher>>,
    ) -> Service {
        Service {
            numbers: Arc::new(PeerNumbers::new(network)),
            playback: Playback::new(handle.clone(), UNWATCHED),
            tally: Tally::follow(&handle),
            registry,
            handle,
            diagnoses: publisher
                .as_ref()
                .map(|it| it.diagnoses().clone())
                .unwrap_or_default(),
            publisher,
            learning: None,
            tickets: None,
            tabs: Arc::new(Tabs::new(None)),
            chats: Chats::default(),
            channel: OnceLock::new(),
            adaptive: OnceLock::new(),
            recordings: OnceLock::new(),
            topics: Topics::without("a demonstration has no topics"),
            store: None,
            ended: Notify::new(),
        }
    }

    /// Adds a report of trouble with the store that keeps the numbers of segments.
    pub fn with_store(self, trouble: watch::Receiver<Option<String>>) -> Service {
        Service {
            store: Some(trouble),
            ..self
        }
    }

    /// Adds the peer's learning tasks.
    pub fn with_learning(self, learning: Arc<Learning>) -> Service {
        Service {
            learning: Some(learning),
            ..self
        }
    }

    /// Adds the tickets with which others watch.
    pub fn with_tickets(self, tickets: Arc<Tickets>) -> Service {
        Service {
            tickets: Some(tickets),
            ..self
        }
    }

    /// Serves STUN to tabs at this address.
    pub(crate) fn with_stun(self, address: Option<SocketAddr>) -> Service {
        let tabs = Arc::new(Tabs::new(address));
        Service { tabs, ..self }
    }

    /// The browser tabs that verify streams here.
    pub(crate) fn tabs(&self) -> &Arc<Tabs> {
        &self.tabs
    }

    pub(crate) fn chats(&self) -> &Chats {
        &self.chats
    }

    /// Makes the peer's stream a channel, unless it is one.
    pub(crate) fn open_channel(&self, channel: Channel) -> &Arc<Channel> {
        self.channel.get_or_init(|| Arc::new(channel))
    }

    /// The channel of `hamlet live`.
    pub(crate) fn channel(&self) -> Option<&Arc<Channel>> {
        self.channel.get()
    }

    /// The same for a request that needs it.
    pub(crate) fn own_channel(&self) -> Result<&Arc<Channel>, Failure> {
        let text = "this node has no channel; run it with `hamlet live`";
        self.channel()
            .ok_or_else(|| Failure::new(Kind::Refused, text))
    }

    /// Lets the rate of the channel's stream follow what its viewers can get.
    pub(crate) async fn adapt(
        &self,
        stream: StreamNumber,
        settings: adaptive::Settings,
    ) -> Result<(), Stopped> {
        let adaptive = self.playback.adapt(stream, settings).await?;
        self.adaptive.get_or_init(|| adaptive);
        Ok(())
    }

    /// The rate of a stream that would fit the peer's uplink. It concerns nobody while the rate adapts for all viewers.
    pub(crate) fn fitting_for_peers(&self, peer: &PeerStatus) -> Option<u64> {
        let adapts = self.tickets().is_some_and(|it| it.adapts());
        let has_peers = peer.links.iter().any(|it| it.connected);
        peer.uplink
            .fitting_bits_per_s
            .filter(|_| has_peers || !adapts)
    }

    /// The channel's stream for its viewers.
    pub(crate) fn adaptive(&self) -> Option<&Adaptive> {
        self.adaptive.get().map(|it| &**it)
    }

    /// Lets the node store shows, unless it does.
    pub(crate) fn open_recordings(&self, folder: Folder, retention: Retention) -> &Recordings {
        let open = || {
            Recordings::new(
                folder,
                retention,
                self.handle.clone(),
                self.diagnoses.clone(),
            )
        };
        self.recordings.get_or_init(open)
    }

    pub(crate) fn recordings(&self) -> Option<&Recordings> {
        self.recordings.get()
    }

    /// The stored shows of a stream.
    pub(crate) fn archive(&self, stream: StreamNumber) -> Option<Arc<Archive>> {
        self.recordings()?.archive(stream)
    }

    pub(crate) fn diagnoses(&self) -> &Diagnoses {
        &self.diagnoses
    }

    /// A stream as tabs know it.
    pub(crate) fn stream_for_tabs(&self, stream: StreamNumber) -> Option<Stream> {
        let network = self.handle.network();
        let (source, code) = (
            network.publishers().get(usize::from(stream))?,
            network.parameters(),
        );
        Some(Stream::new(network.id(), source.stream, code.k, code.n))
    }

    /// Adds the topics of the peer's cluster.
    pub fn with_topics(self, topics: Topics) -> Service {
        Service { topics, ..self }
    }

    /// The topics of the peer's cluster.
    pub fn topics(&self) -> &Topics {
        &self.topics
    }

    /// The tickets with which others watch.
    pub fn tickets(&self) -> Option<&Arc<Tickets>> {
        self.tickets.as_ref()
    }

    /// The peer's learning tasks; a demonstration's peers have none.
    pub fn learning(&self) -> Option<&Arc<Learning>> {
        self.learning.as_ref()
    }

    /// Why segments cannot be numbered, if they cannot.
    pub fn store_trouble(&self) -> Option<String> {
        self.store.as_ref()?.borrow().clone()
    }

    /// The network as its genesis defines it; [`PeerHandle::network`] has the present publishers and clusters.
    pub fn network(&self) -> &Network {
        self.numbers.network()
    }

    /// The stream of this URI in the present term, or the one that needs no name. Waits a moment for a roster that may add it.
    ///
    /// # Errors
    /// If the network does not have it, or has several and none is named.
    pub(crate) async fn choose(&self, uri: Option<StreamUri>) -> Result<StreamNumber, WrongStream> {
        let is_known =
            |network: &Network| !matches!(uri::choose(uri, network), Err(WrongStream::Key { .. }));
        uri::choose(uri, &*self.handle.network_once(is_known).await)
    }

    /// The numbers of peers.
    pub fn numbers(&self) -> &Arc<PeerNumbers> {
        &self.numbers
    }

    /// Gives numbers to this peer and to those in its own and neighbouring clusters.
    pub fn meet(&self, around: &Epoch) {
        let clusters = around.clusters();
        let members = clusters.flat_map(|cluster| cluster.members().iter().copied());
        self.numbers.meet(members.chain([self.handle.id()]));
    }

    /// The peer.
    pub fn handle(&self) -> &PeerHandle {
        &self.handle
    }

    /// The streams that are received.
    pub fn playback(&self) -> &Playback {
        &self.playback
    }

    /// How long segments take.
    pub fn tally(&self) -> &Tally {
        &self.tally
    }

    /// The metrics of its transport, for Prometheus.
    pub fn registry(&self) -> &Registry {
        &self.registry
    }

    /// The publisher of this peer's stream, if it may publish.
    pub fn publisher(&self) -> Option<&Publisher> {
        self.publisher.as_deref()
    }

    /// Tells whoever runs the peer that it has left the network.
    pub fn end(&self) {
        self.ended.notify_one();
    }

    /// Waits for [`end`](Service::end).
    pub async fn ended(&self) {
        self.ended.notified().await;
    }

    /// Stops the peer, and ends its players' streams.
    pub async fn stop(&self) {
        if let Some(publisher) = &self.publisher {
            publisher.close().await;
        }
        if let Some(learning) = &self.learning {
            learning.keep().await;
        }
        self.handle.shutdown().await;
        self.topics.stopped().await;
        let stored = async {
            let (tickets, channel) = (self.tickets.clone(), self.channel().cloned());
            let archives = self.recordings().map_or_else(Vec::new, |it| it.all());
            #[expect(clippy::disallowed_methods, reason = "off the runtime")]
            let failures = blocking(move || {
                let decisions = archives.iter().map(|it| it.save_decisions());
                let others = [tickets.map(|it| it.save()), channel.map(|it| it.save())];
                Vec::from_iter(
                    decisions
                        .chain(others.into_iter().flatten())
                        .filter_map(Result::err),
                )
            });
            for failure in failures.await {
                warn!("a change is lost, so repeat it after the next start: {failure}");
            }
            if let Some(recordings) = self.recordings() {
                recordings.finished().await;
            }
        };
        if timeout(STORE_TIMEOUT, stored).await.is_err() {
            warn!("the disk does not respond, so the end of the show is not stored");
        }
    }
}
