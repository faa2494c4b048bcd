//! The transport over libp2p: QUIC, and TCP with Noise and Yamux.
//!
//! - Peer ids are the peers' own Ed25519 keys, and connections are encrypted and authenticated by them.
//! - Connections are taken only from, and made only to, peers that the driver asked for. Where visitors may come, the driver
//!   is told of others, up to 128 at a time. They are disconnected unless it soon asks for them, and can ask for the genesis
//!   ([`introduction`]).
//! - Of two peers the one with the lower key dials. The other waits a little, and dials too if nothing comes. It dials at once
//!   where nothing can come: behind NAT, as a visitor, and while it has no connection at all. If both get through, the lower one
//!   closes the surplus.
//! - If a dial takes long, a peer that both are connected with helps with hole punching, and relays between them if that fails
//!   (`nat`). Private addresses are dialled only from nearby.
//! - Each host has room for a few handshakes (`handshakes`) and visitors.
//! - A link is a session of four one-way streams, one per [`Lane`] and direction, that begin and end together (`session`);
//!   the side that dials begins it. Their protocol names contain the version and the network's identity, so no other
//!   network or version takes them. A peer of another version is reported (`version`).
//! - What fails is tried again after a pause that doubles from a quarter of a second to half a minute, give or take half; to
//!   two seconds for a visitor's dials, and for those of a peer without any connection. A peer that broke the framing or sent no
//!   valid message is refused meanwhile.

mod address_book;
mod build;
mod closing;
mod controller;
mod handshakes;
pub mod identity;
pub mod introduction;
mod multiaddress;
mod names;
mod nat;
mod neighbour;
pub mod passed;
mod plain_udp;
mod quic;
mod send_buffer;
mod session;
mod staggered;
mod task;
mod tls;
mod twin;
mod version;
mod wire;

pub use build::explain;
pub use build::{dialled, ip_towards, is_loopback, on_own_network, socket_of};
pub use handshakes::host;
pub use multiaddress::with_tcp;
pub use nat::lan::{is_local, outbound_ips};
pub use nat::{
    outside::is_carrier_grade,
    port_mapping::{BriefMapping, PortMappings, external_ip},
};
pub use twin::REMEDY;
pub use version::{Protocols, UPGRADE, protocol_names};

use crate::{
    Lane, LinkShape, Parcel, Transport, TransportError, TransportEvent, TransportKind,
    cap::Bucket,
    counters::{Counters, TransportReport},
    link::{Gates, Inbox, Outbox},
    require_files_for,
};
use hamlet_overlay::base::identity::PeerId;
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};
use task::{Command, Task};
use tokio::{
    sync::{Semaphore, mpsc, oneshot},
    task::AbortHandle,
    time::Instant,
};
use wire::Silence;

/// Events that may wait for the driver.
const EVENTS: usize = 1024;
/// The memory for frames that wait for the driver, in bytes.
const ROOM_BYTES: usize = 16 << 20;
/// How long a farewell may take.
const FAREWELL: Duration = Duration::from_secs(2);

/// The configuration of the transport.
pub struct SwarmConfig {
    /// This peer.
    pub me: PeerId,
    /// Its 32-byte Ed25519 secret.
    pub secret: [u8; 32],
    /// The seed of jitter and of shaping.
    pub seed: [u8; 32],
    /// The protocol names of the network.
    pub protocols: Protocols,
    /// The addresses to listen on, as multiaddresses.
    pub listen: Vec<String>,
    /// The addresses of other peers.
    pub addresses: BTreeMap<PeerId, Vec<String>>,
    /// The most that is uploaded over all links, in bits per second.
    pub upload_bits_per_s: Option<u64>,
    /// The most that is forwarded between peers that cannot reach each other, in bits per second; `None` for nothing.
    pub relay_bits_per_s: Option<u64>,
    /// While this is true, the router is asked to forward the ports.
    pub asks_router: Option<tokio::sync::watch::Receiver<bool>>,
    /// Connections that come by way of another machine.
    pub passed: passed::Passed,
    /// Which protocol is tried first.
    pub prefer: TransportKind,
    /// Makes every link worse.
    pub shape: LinkShape,
    /// The text of the network's genesis, which visitors may ask for; `None` if none may come.
    pub visitors: Option<Arc<str>>,
    /// Counts libp2p's events, if present.
    pub metrics: Option<Arc<libp2p::metrics::Metrics>>,
}

/// The transport over libp2p. The swarm itself runs in a task of its own, which ends with this value.
pub struct Swarm {
    links: BTreeMap<PeerId, Link>,
    /// The links to which something was queued since the last flush.
    filled: Vec<PeerId>,
    /// Unbounded, since only the driver sends, a few per neighbour and change of membership.
    commands: mpsc::UnboundedSender<Command>,
    events: mpsc::Receiver<TransportEvent>,
    counters: Arc<Counters>,
    connected: Arc<AtomicUsize>,
    cap: Arc<Bucket>,
    shape: LinkShape,
    listening: Vec<String>,
    silence: Silence,
    task: AbortHandle,
}

struct Link {
    outbox: Arc<Outbox>,
    filled: [bool; Lane::ALL.len()],
}

impl Swarm {
    /// Opens the listeners and starts.
    ///
    /// # Errors
    /// If an address cannot be listened on, or the process may not open enough files.
    pub async fn start(config: SwarmConfig) -> Result<Swarm, TransportError> {
        require_files_for(config.addresses.len().min(256))?;
        let counters = Arc::new(Counters::default());
        let connected = Arc::new(AtomicUsize::new(0));
        let (commands, command_receiver) = mpsc::unbounded_channel();
        let (event_sender, events) = mpsc::channel(EVENTS);
        let inbox = Inbox {
            events: event_sender,
            room: Arc::new(Semaphore::new(ROOM_BYTES)),
            counters: counters.clone(),
        };
        let (shape, cap) = (
            config.shape,
            Arc::new(Bucket::up_to(config.upload_bits_per_s)),
        );
        let silence = Silence::default();
        let (task, listening) = Task::start(
            config,
            inbox,
            command_receiver,
            connected.clone(),
            &silence,
            &cap,
        )
        .await?;
        Ok(Swarm {
            links: BTreeMap::new(),
            filled: Vec::new(),
            commands,
            events,
            counters,
            connected,
            cap,
            shape,
            listening,
            silence,
            task: hamlet_base::tasks::spawn_vital("the transport", task.run()).abort_handle(),
        })
    }

    /// The addresses that it listens on, as multiaddresses.
    pub fn listening(&self) -> &[String] {
        &self.listening
    }

    fn want(&mut self, peer: PeerId, is_expected: bool) {
        if self.links.contains_key(&peer) {
            return;
        }
        let outbox = Arc::new(Outbox::default());
        self.links.insert(
            peer,
            Link {
                outbox: outbox.clone(),
                filled: [false; Lane::ALL.len()],
            },
        );
        self.command(Command::Connect {
            peer,
            outbox,
            gates: Gates::new(Some(self.cap.clone()), &self.shape),
            is_expected,
        });
    }

    fn command(&self, command: Command) {
        // A task that is gone has closed the events too, by which the driver hears of it.
        let _ = self.commands.send(command);
    }
}

impl Drop for Swarm {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Transport for Swarm {
    fn learn(&mut self, peer: PeerId, addresses: &[String]) {
        self.command(Command::Learn(peer, addresses.to_vec()));
    }

    fn connect(&mut self, peer: PeerId) {
        self.want(peer, true);
    }

    fn visit(&mut self, peer: PeerId) {
        self.want(peer, false);
    }

    fn release(&mut self, peer: PeerId) {
        self.links.remove(&peer);
        self.command(Command::Release(peer));
    }

    fn punish(&mut self, peer: PeerId) {
        self.command(Command::Punish(peer));
    }

    fn send(&mut self, to: &[PeerId], parcel: Parcel) {
        let due = Instant::now() + self.shape.delay;
        let lane = Lane::of(parcel.class) as usize;
        for peer in to {
            let Some(link) = self.links.get_mut(peer) else {
                continue;
            };
            if link.filled.iter().all(|filled| !filled) {
                self.filled.push(*peer);
            }
            link.filled[lane] = true;
            link.outbox.push(parcel.clone(), due, &self.counters);
        }
    }

    fn set_publishing(&mut self, is_source: bool) {
        self.command(Command::Publishing(is_source));
    }

    fn expect_uplink(&mut self, bits_per_s: Option<u64>) {
        self.command(Command::Expect(bits_per_s));
    }

    fn pace(&mut self, floor: Option<u64>) {
        self.command(Command::Pace(floor));
    }

    fn is_line_congested(&self) -> bool {
        self.counters.is_line_congested.load(Relaxed)
    }

    fn flush(&mut self) {
        for peer in self.filled.drain(..) {
            let Some(link) = self.links.get_mut(&peer) else {
                continue;
            };
            for lane in Lane::ALL {
                if std::mem::take(&mut link.filled[lane as usize]) {
                    link.outbox.notify(lane);
                }
            }
        }
    }

    async fn next(&mut self) -> Option<TransportEvent> {
        self.events.recv().await
    }

    fn try_next(&mut self) -> Option<TransportEvent> {
        self.events.try_recv().ok()
    }

    fn report(&self) -> TransportReport {
        self.counters.report(self.connected.load(Relaxed))
    }

    fn vanish(self) {
        self.silence.fall();
    }

    async fn close(mut self) {
        let (done, closed) = oneshot::channel();
        self.command(Command::Close(done));
        // Events that still come must not hold up the farewell.
        let farewell = async { while self.events.recv().await.is_some() {} };
        let _ = tokio::time::timeout(FAREWELL, async {
            tokio::select! {
                _ = closed => {}
                () = farewell => {}
            }
        })
        .await;
    }
}
