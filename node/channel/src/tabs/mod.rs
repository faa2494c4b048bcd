//! The browser tabs that watch at this node: their [hub](hamlet_tabs::hub), their sockets, and a STUN server.
//!
//! Tabs are paired only with those of the same link, or of links for which the streamer allows it, so nobody else learns their addresses.

mod sockets;
mod stun;

pub(crate) use sockets::{Closed, Sockets};
pub use stun::{Stun, StunAddress};

use crate::{channel::health::Delivery, pacer::Pacer};
use hamlet_overlay::{base::time::Time, network::view::StreamNumber};
use hamlet_peer::driver::Clock;
use hamlet_tabs::{
    coded::Coded,
    control::{Node, Plan, Qualities},
    hub::{Condition, Hub, Outgoing, Summary},
    message::VERSION,
    planner::{TabId, Violation},
    stream::{Quality, Stream},
};
use serde::{Deserialize, Serialize};
use sockets::Switchboard;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    hash::{BuildHasher, RandomState},
    net::{IpAddr, SocketAddr},
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    task::{Context, Poll, Waker},
    time::Duration,
};
use tokio::sync::OnceCell;

/// The stream and audience of a link's ticket, and the quality that its tabs play.
pub type LinkName = ((StreamNumber, u64), Option<Quality>);

/// The tabs of all links.
pub struct Tabs {
    clock: Clock,
    shared: Mutex<Shared>,
    pub switchboard: Switchboard,
    pub pacer: Pacer,
    joined: AtomicU64,
    addresses: RandomState,
    /// Where the STUN server is to listen, from the first tab on.
    stun_address: Option<SocketAddr>,
    stun: OnceCell<Option<Stun>>,
    announced_stun: OnceLock<StunAddress>,
    /// Whether the page's host is another machine, which passes no UDP on.
    is_tunnelled: AtomicBool,
}

#[derive(Default)]
struct Shared {
    hub: Hub<LinkName>,
    /// The sessions that wait for a message to send.
    idle: BTreeMap<TabId, Waker>,
    refused_versions: BTreeSet<u8>,
}

/// The tabs at a node.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct TabsStatus {
    /// The tabs that verify a stream now.
    pub watching: usize,
    /// Those of them that relay to others.
    pub relaying: usize,
    /// The share of the stream that they get from each other now, without repairs; `None` without tabs.
    pub from_peers_ratio: Option<f64>,
    /// The bytes of streams that the node has sent to tabs.
    pub sent_bytes: u64,
    /// The bytes that it did not have to send.
    pub saved_bytes: u64,
    /// Whether the node's uplink does not carry the stream to all of them.
    pub uplink_is_short: bool,
    /// Those of them that wait, because nothing of the uplink is left.
    pub waiting: usize,
    /// The rate of the top rendition, if that is lowered because the upload is short.
    pub lowered_bits_per_s: Option<u64>,
    /// Those that get the low rendition, since they have chosen it or the top one does not reach them in time; the HLS players that
    /// get it; and its rate.
    pub low: usize,
    pub low_players: usize,
    pub low_bits_per_s: Option<u64>,
    /// While the uplink is short, the rate of a stream that it would carry to all.
    pub fitting_bits_per_s: Option<u64>,
    /// The UDP port of the node's STUN server, if tabs that could relay to each other are sent there, and no request has arrived.
    pub unreached_stun_port: Option<u16>,
}

impl Tabs {
    pub fn new(stun_address: Option<SocketAddr>) -> Tabs {
        Tabs {
            clock: Clock::start(),
            shared: Mutex::default(),
            switchboard: Switchboard::new(),
            pacer: Pacer::new(),
            joined: AtomicU64::new(0),
            addresses: RandomState::new(),
            stun_address,
            stun: OnceCell::new(),
            announced_stun: OnceLock::new(),
            is_tunnelled: AtomicBool::new(false),
        }
    }

    /// Sends tabs to this address for STUN, which may be another server's.
    pub fn announce_stun(&self, address: &StunAddress) {
        self.announced_stun.get_or_init(|| address.clone());
    }

    pub fn set_tunnelled(&self, is_tunnelled: bool) {
        self.is_tunnelled.store(is_tunnelled, Relaxed);
    }

    /// Where tabs find STUN. The node's own server is started now if it is not running.
    pub async fn stun(&self) -> Option<StunAddress> {
        if self.is_tunnelled.load(Relaxed) {
            return self.announced_stun.get().cloned();
        }
        let start = async || Stun::start(self.stun_address?);
        let own = self.stun.get_or_init(start).await.as_ref();
        let own = own.map(|it| StunAddress {
            host: None,
            port: it.port(),
        });
        self.announced_stun.get().cloned().or(own)
    }

    /// Logs that a tab of another version was refused, once for each version.
    pub fn note_other_version(&self, version: u8) {
        if self.with(|it, _| it.refused_versions.insert(version)) {
            tracing::warn!(
                "a viewer's page is from another version of Hamlet, and is told to reload \
                 (its tab protocol is {version}, this node's is {VERSION}); \
                 if another node serves that page, upgrade all nodes together"
            );
        }
    }

    /// Adds a tab, perhaps at this public address or on this host, to the audience of a link.
    pub fn join(
        self: &Arc<Self>,
        link: LinkName,
        stream: Stream,
        from: Option<IpAddr>,
        is_on_host: bool,
    ) -> Member {
        let id = self.joined.fetch_add(1, Relaxed);
        self.with(|it, now| {
            match is_on_host {
                true => it.hub.join_on_host(now, id, link, stream),
                false => it.hub.join(now, id, link, stream),
            }
            if let Some(address) = from {
                it.hub.set_address(id, self.number_of(address));
            }
        });
        Member {
            tabs: self.clone(),
            id,
        }
    }

    /// The time by the hub's clock.
    pub fn now(&self) -> Time {
        self.clock.now()
    }

    /// What live tabs leave of the uplink; `None` unless it was short lately.
    pub fn spare_bits_per_s(&self) -> Option<u64> {
        self.with(|it, now| it.hub.spare_bits_per_s(now))
    }

    /// How much of the stream's past a tab may get that has just joined.
    pub fn backlog(&self) -> Duration {
        self.with(|it, now| it.hub.backlog(now))
    }

    /// Tells the controller what the node does beside its tabs, and returns its plan.
    pub fn steer(&self, node: Node) -> Plan {
        self.shared().hub.set_node(node);
        self.plan()
    }

    pub fn plan(&self) -> Plan {
        self.with(|it, _| it.hub.decided())
    }

    /// The numbers of the players that belong in the low rendition.
    pub fn low_players(&self) -> BTreeSet<u64> {
        self.shared().hub.low_players().clone()
    }

    /// The number that stands for a public address.
    pub fn number_of(&self, address: IpAddr) -> u64 {
        self.addresses.hash_one(address)
    }

    /// Waits until the budget allows these bytes, which are not live video, for an address.
    pub async fn pace(&self, to: IpAddr, bytes: usize) {
        let rate = || self.with(|it, _| it.hub.download_bits_per_s());
        self.pacer.wait(to, bytes, rate).await;
        self.with(|it, _| it.hub.count_download(bytes));
    }

    /// A file of the page is requested from a public address.
    pub fn note_page(&self, from: IpAddr) {
        self.with(|it, now| it.hub.note_page(now, self.number_of(from)));
    }

    /// A player at a public address asks to be admitted. Returns the upload that the streamer's tab no longer takes.
    pub fn expect_player(&self) -> u64 {
        self.with(|it, _| it.hub.expect_player())
    }

    pub fn count_chat(&self, bytes: usize) {
        self.with(|it, _| it.hub.count_chat(bytes));
    }

    /// What all readers of chats may get together, if the uplink has a known limit.
    pub fn chat_bits_per_s(&self) -> Option<u64> {
        self.with(|it, _| it.hub.chat_bits_per_s())
    }

    pub fn summary(&self) -> Summary {
        self.with(|it, now| it.hub.summary(now))
    }

    pub fn delivery(&self) -> Delivery {
        let summary = self.summary();
        Delivery {
            tabs: summary.tabs as u64,
            rebuffering: summary.rebuffering as u64,
            sent_bytes: summary.sent_bytes,
            saved_bytes: summary.saved_bytes,
        }
    }

    pub fn status(&self) -> TabsStatus {
        let (summary, plan) = (self.summary(), self.plan());
        let low_players = self.low_players().len();
        let stun = self.stun.get().and_then(Option::as_ref);
        let unreached = stun.filter(|it| {
            let is_used = self.announced_stun.get().is_none() && !self.is_tunnelled.load(Relaxed);
            summary.pairable > 0 && !it.was_reached() && is_used
        });
        TabsStatus {
            watching: summary.tabs,
            relaying: summary.relaying,
            from_peers_ratio: (summary.tabs > 0)
                .then(|| 1.0 - summary.streams_from_node / summary.tabs as f64),
            sent_bytes: summary.sent_bytes,
            saved_bytes: summary.saved_bytes,
            uplink_is_short: summary.fitting_bits_per_s.is_some(),
            waiting: summary.waiting,
            lowered_bits_per_s: plan.top_bits_per_s,
            low: summary.low,
            low_players,
            low_bits_per_s: plan
                .low_bits_per_s
                .filter(|_| summary.low + low_players > 0),
            fitting_bits_per_s: summary.fitting_bits_per_s,
            unreached_stun_port: unreached.map(Stun::port),
        }
    }

    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Works with the hub, and wakes the sessions for which it has messages. Tabs come by often enough to keep its time.
    fn with<T>(&self, work: impl FnOnce(&mut Shared, Time) -> T) -> T {
        let mut shared = self.shared();
        let now = self.now();
        shared.hub.plan(now);
        let result = work(&mut shared, now);
        while let Some(id) = shared.hub.next_ready() {
            if let Some(session) = shared.idle.remove(&id) {
                session.wake();
            }
        }
        result
    }
}

impl fmt::Debug for Tabs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tabs").finish_non_exhaustive()
    }
}

/// A tab in its audience, until this is dropped.
pub struct Member {
    tabs: Arc<Tabs>,
    id: TabId,
}

impl Member {
    /// Takes a message from the tab.
    pub fn receive(&self, bytes: &[u8]) -> Result<(), Violation> {
        self.tabs
            .with(|it, now| it.hub.receive(now, self.id, bytes))
    }

    /// Queues its next segment, which has this many bytes.
    pub fn offer(&self, coded: &Coded, bytes: usize) {
        self.tabs
            .with(|it, now| it.hub.offer(now, self.id, coded, bytes));
    }

    /// See [`Hub::change`].
    pub fn change(&self, link: LinkName, stream: Stream) {
        self.tabs
            .with(|it, now| it.hub.change(now, self.id, link, stream));
    }

    pub fn pin(&self, quality: Option<Quality>) {
        self.tabs.with(|it, _| it.hub.pin(self.id, quality));
    }

    pub fn set_qualities(&self, qualities: Qualities) {
        self.tabs
            .with(|it, _| it.hub.set_qualities(self.id, qualities));
    }

    pub fn note_helper(&self) {
        self.tabs.with(|it, _| it.hub.note_helper(self.id));
    }

    pub fn note_busy(&self) {
        self.tabs.with(|it, now| it.hub.note_busy(now, self.id));
    }

    pub fn note_stall(&self) {
        self.tabs.with(|it, now| it.hub.note_stall(now, self.id));
    }

    /// Waits for the next message to send to it.
    pub fn poll_next(&self, cx: &mut Context) -> Poll<Outgoing> {
        self.tabs.with(|it, now| {
            let Some(outgoing) = it.hub.poll(now, self.id) else {
                it.idle.insert(self.id, cx.waker().clone());
                return Poll::Pending;
            };
            Poll::Ready(outgoing)
        })
    }

    pub fn condition(&self) -> Condition {
        self.tabs
            .with(|it, now| it.hub.condition(now, self.id))
            .unwrap_or_default()
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        self.tabs.with(|it, now| {
            it.idle.remove(&self.id);
            it.hub.leave(now, self.id);
        });
    }
}
