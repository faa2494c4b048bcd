//! The state that the routes and tasks of streaming share.

use crate::{
    archive::{Archive, Retention},
    channel::Channel,
    chat::Chats,
    recordings::Recordings,
    tabs::Tabs,
    tickets::Tickets,
};
use hamlet_base::{
    diagnosis::Diagnoses,
    error::{Failure, Kind},
    tasks::blocking,
};
use hamlet_overlay::network::{genesis::Network, view::StreamNumber};
use hamlet_peer::{
    config::{
        Origin,
        uri::{self, StreamUri, WrongStream},
    },
    driver::{PeerHandle, PeerStatus, Stopped, tally::Tally},
    storage::data::Folder,
};
use hamlet_tabs::stream::Stream;
use hamlet_video::{
    ingest::Publisher,
    playback::{
        Playback, UNWATCHED,
        adaptive::{self, Adaptive},
    },
};
use std::{
    net::SocketAddr,
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::{sync::watch, time::timeout};
use tracing::warn;

/// How long a stop waits for recordings and the channel to be on disk.
const STORE_TIMEOUT: Duration = Duration::from_secs(40);

/// The part of a node that publishes video and serves it to viewers. Every node has it; only `hamlet live` opens a channel in it.
#[derive(Debug)]
pub struct Streaming {
    handle: PeerHandle,
    playback: Playback,
    tally: Tally,
    publisher: Arc<Publisher>,
    /// Why the numbers of its segments cannot be stored, if they cannot.
    store_trouble: watch::Receiver<Option<String>>,
    tickets: Arc<Tickets>,
    tabs: Arc<Tabs>,
    chats: Chats,
    // A command opens these once the node runs, since they depend on its stream.
    channel: OnceLock<Arc<Channel>>,
    adaptive: OnceLock<Arc<Adaptive>>,
    recordings: OnceLock<Recordings>,
}

impl Streaming {
    /// Tabs get STUN at the address `stun`. It does its work once it is [started](crate::start).
    pub fn new(
        handle: PeerHandle,
        publisher: Arc<Publisher>,
        store_trouble: watch::Receiver<Option<String>>,
        tickets: Tickets,
        stun: Option<SocketAddr>,
    ) -> Streaming {
        Streaming {
            tickets: Arc::new(tickets.following(handle.terms())),
            playback: Playback::new(handle.clone(), UNWATCHED),
            tally: Tally::follow(&handle),
            handle,
            publisher,
            store_trouble,
            tabs: Arc::new(Tabs::new(stun)),
            chats: Chats::default(),
            channel: OnceLock::new(),
            adaptive: OnceLock::new(),
            recordings: OnceLock::new(),
        }
    }

    /// The browser tabs that verify streams here.
    pub fn tabs(&self) -> &Arc<Tabs> {
        &self.tabs
    }

    pub fn chats(&self) -> &Chats {
        &self.chats
    }

    /// Makes the peer's stream a channel, unless it is one.
    pub fn open_channel(&self, channel: Channel) -> &Arc<Channel> {
        self.channel.get_or_init(|| Arc::new(channel))
    }

    /// The channel of `hamlet live`.
    pub fn channel(&self) -> Option<&Arc<Channel>> {
        self.channel.get()
    }

    /// The same for a request that needs it.
    pub fn own_channel(&self) -> Result<&Arc<Channel>, Failure> {
        let text = "this node has no channel; run it with `hamlet live`";
        self.channel()
            .ok_or_else(|| Failure::new(Kind::Refused, text))
    }

    /// Makes this the site that the channel's links, tickets and chat name.
    pub fn set_site(&self, site: &Origin) -> Result<(), Failure> {
        let is_new = self.tickets().site().is_ok_and(|before| before != *site);
        self.own_channel()?.note_site(site, is_new);
        self.tickets().set_site(site.clone());
        Ok(())
    }

    /// Lets the rate of the channel's stream follow what its viewers can get.
    pub async fn adapt(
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
        let adapts = self.tickets.adapts();
        let has_peers = peer.links.iter().any(|it| it.connected);
        peer.uplink
            .fitting_bits_per_s
            .filter(|_| has_peers || !adapts)
    }

    /// The channel's stream for its viewers.
    pub fn adaptive(&self) -> Option<&Adaptive> {
        self.adaptive.get().map(|it| &**it)
    }

    /// Lets the node store shows, unless it does.
    pub fn open_recordings(&self, folder: Folder, retention: Retention) -> &Recordings {
        let open = || {
            Recordings::new(
                folder,
                retention,
                self.handle.clone(),
                self.diagnoses().clone(),
            )
        };
        self.recordings.get_or_init(open)
    }

    pub(crate) fn recordings(&self) -> Option<&Recordings> {
        self.recordings.get()
    }

    /// The stored shows of a stream.
    pub fn archive(&self, stream: StreamNumber) -> Option<Arc<Archive>> {
        self.recordings()?.archive(stream)
    }

    pub fn diagnoses(&self) -> &Diagnoses {
        self.publisher.diagnoses()
    }

    /// A stream as tabs know it.
    pub fn stream_for_tabs(&self, stream: StreamNumber) -> Option<Stream> {
        let network = self.handle.network();
        let (source, code) = (
            network.publishers().get(usize::from(stream))?,
            network.parameters(),
        );
        Some(Stream::new(network.id(), source.stream, code.k, code.n))
    }

    /// The tickets with which others watch.
    pub fn tickets(&self) -> &Arc<Tickets> {
        &self.tickets
    }

    /// Why segments cannot be numbered, if they cannot.
    pub fn store_trouble(&self) -> Option<String> {
        self.store_trouble.borrow().clone()
    }

    /// The stream of this URI in the present term, or the one that needs no name. Waits a moment for a roster that may add it.
    ///
    /// # Errors
    /// If the network does not have it, or has several and none is named.
    pub async fn choose(&self, uri: Option<StreamUri>) -> Result<StreamNumber, WrongStream> {
        let is_known =
            |network: &Network| !matches!(uri::choose(uri, network), Err(WrongStream::Key { .. }));
        uri::choose(uri, &*self.handle.network_once(is_known).await)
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

    /// The publisher of this peer's stream.
    pub fn publisher(&self) -> &Publisher {
        &self.publisher
    }

    /// Waits until links, the channel and recordings are on disk. Call it after the peer has stopped.
    pub async fn store(&self) {
        let stored = async {
            let (tickets, channel) = (self.tickets.clone(), self.channel().cloned());
            let archives = self.recordings().map_or_else(Vec::new, |it| it.all());
            #[expect(clippy::disallowed_methods, reason = "off the runtime")]
            let failures = blocking(move || {
                let decisions = archives.iter().map(|it| it.save_decisions());
                let others = [Some(tickets.save()), channel.map(|it| it.save())];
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
