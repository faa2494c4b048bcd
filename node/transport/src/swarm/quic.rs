//! QUIC for the libp2p swarm, over quinn.
//!
//! libp2p-quic lacks two things: it opens its sockets itself, so nothing can count what they send, and it does not let us
//! ask the other side for fewer acknowledgements, of which a relay causes many. On the wire this is libp2p's QUIC
//! (`/quic-v1` with the libp2p TLS certificate): either end may be libp2p-quic. Dials leave from the listener's socket, so that a
//! NAT which lets one out lets answers and other peers in. A connection lives on when the address of the side
//! that dialled changes.

use super::{
    controller::Congestion,
    handshakes::{Handshakes, Permit},
    multiaddress,
    send_buffer::Mark,
    tls,
    wire::{CountingRuntime, Silence, Tasks},
};
use crate::{TransportKind, counters::Counters};
use futures::{
    FutureExt,
    future::BoxFuture,
    io::{AsyncRead, AsyncWrite},
};
use hamlet_congestion::{ACK_DELAY, ACK_EVERY_PACKETS, Sample};
use libp2p::{
    Multiaddr, PeerId,
    core::{
        Transport,
        muxing::{StreamMuxer, StreamMuxerEvent},
        transport::{DialOpts, ListenerId, TransportError, TransportEvent},
    },
    identity::Keypair,
    multiaddr::Protocol,
    tls::certificate,
};
use quinn::{
    AckFrequencyConfig, ClientConfig, ConnectionId, ConnectionIdGenerator, Endpoint,
    EndpointConfig, IdleTimeout, RecvStream, SendStream, ServerConfig, TransportConfig, VarInt,
    rustls::pki_types::CertificateDer,
};
use rand_chacha::ChaCha12Rng;
use rand_core::{Rng, SeedableRng};
use socket2::{Domain, Socket, Type};
use std::{
    collections::{BTreeMap, VecDeque},
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    pin::Pin,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    task::{Context, Poll, Waker, ready},
    time::Duration,
};
use tokio::time::timeout;

/// A connection is dead after this time without anything received. Both sides send often enough.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
const KEEP_ALIVE: Duration = Duration::from_secs(2);
/// How long a connection may take to be made. An address that only TCP reaches costs this much.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// What is assumed of a new connection's round trip. The first packet is sent again after three of them, and NATs that let
/// in only whom their hosts write to often drop the first one.
const FIRST_ROUND_TRIP: Duration = Duration::from_millis(100);
/// The length of connections' names, in bytes.
const CONNECTION_ID_BYTES: usize = 8;
/// The size of a socket's buffers, if the system grants it: a segment comes from many sides at once.
const SOCKET_BUFFER_BYTES: usize = 4 << 20;

/// The most that a connection buffers of what was not read yet, over all its streams.
const RECEIVE_WINDOW_BYTES: u32 = 16 << 20;
/// With this many handshakes under way, a further peer has to show first that it is at its address (RFC 9000, 8.1.2).
const RETRY_FROM: usize = 64;

type Opening = BoxFuture<'static, io::Result<(PeerId, Connection)>>;
type Event = TransportEvent<Opening, io::Error>;

/// Names connections at random. Quinn's own generator takes names made by the process before for noise,
/// to which it does not answer; with this one it tells the other side that its connection is dead.
struct ConnectionIds(Arc<Mutex<ChaCha12Rng>>);

impl ConnectionIdGenerator for ConnectionIds {
    fn generate_cid(&mut self) -> ConnectionId {
        let mut name = [0; CONNECTION_ID_BYTES];
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .fill_bytes(&mut name);
        ConnectionId::new(&name)
    }

    fn cid_len(&self) -> usize {
        CONNECTION_ID_BYTES
    }

    fn cid_lifetime(&self) -> Option<Duration> {
        None
    }
}

/// All endpoints that a transport has opened, and their connections.
#[derive(Clone, Default)]
pub struct Endpoints {
    opened: Arc<Mutex<Opened>>,
    /// The floor of the congestion control in bits per second; 0 for none.
    floor: Arc<AtomicU64>,
    tasks: Tasks,
}

#[derive(Default)]
struct Opened {
    endpoints: Vec<Endpoint>,
    connections: BTreeMap<usize, Known>,
}

struct Known {
    peer: PeerId,
    /// Where the peer was at the handshake.
    first: SocketAddr,
    connection: quinn::Connection,
    congestion: Arc<Congestion>,
}

impl Endpoints {
    fn lock(&self) -> MutexGuard<'_, Opened> {
        self.opened.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn floor(&self) -> Option<u64> {
        Some(self.floor.load(Relaxed)).filter(|floor| *floor > 0)
    }

    /// `HAMLET_PLAIN_CUBIC=1` takes the floor away, and with it the pacer, for comparisons.
    pub(super) fn set_floor(&self, floor: Option<u64>) {
        let floor =
            floor.filter(|_| std::env::var_os("HAMLET_PLAIN_CUBIC").is_none_or(|it| it != "1"));
        self.floor.store(floor.unwrap_or(0), Relaxed);
    }

    /// Where a peer is now that was at this address when it connected.
    pub(super) fn migrated(&self, peer: PeerId, first: SocketAddr) -> Option<SocketAddr> {
        let opened = self.lock();
        let mut all = opened.connections.values();
        let known = all.find(|one| (one.peer, one.first) == (peer, first))?;
        Some(known.connection.remote_address())
    }

    pub(super) fn has_connections(&self) -> bool {
        !self.lock().connections.is_empty()
    }

    /// What each connection with another host has had acknowledged since the last call.
    pub(super) fn samples(&self) -> Vec<Sample> {
        let opened = self.lock();
        let all = opened.connections.values();
        let all = all.filter(|one| !one.first.ip().is_loopback());
        all.filter_map(|one| one.congestion.sample(one.connection.rtt()))
            .collect()
    }

    /// Closes their connections, refuses new ones, and waits out the closing period (RFC 9000, 10.2). Quinn sends
    /// `CONNECTION_CLOSE` in the background, so a process that ends sooner leaves its peers to their idle timeout.
    ///
    /// After `within` it frees their ports all the same: the closing period of an unanswered handshake takes seconds.
    pub async fn close(&self, within: Duration) {
        let all = std::mem::take(&mut self.lock().endpoints);
        for endpoint in &all {
            endpoint.close(VarInt::from_u32(0), &[]);
        }
        let idle = futures::future::join_all(all.iter().map(Endpoint::wait_idle));
        let _ = tokio::time::timeout(within, idle).await;
        self.tasks.shutdown().await;
    }
}

/// QUIC as a libp2p transport.
pub struct Quic {
    runtime: Arc<CountingRuntime>,
    client: ClientConfig,
    server: ServerConfig,
    endpoint: EndpointConfig,
    /// How many streams the other side of a connection may open.
    streams: u32,
    listeners: Vec<Listener>,
    /// For dialing where no listener of the address's family is there.
    dialers: Vec<Endpoint>,
    endpoints: Endpoints,
    /// Inbound handshakes from addresses that may be forged, and from those that are validated.
    handshakes: [Handshakes; 2],
    events: VecDeque<Event>,
    waker: Option<Waker>,
}

struct Listener {
    id: ListenerId,
    endpoint: Endpoint,
    address: SocketAddr,
    accept: BoxFuture<'static, Option<quinn::Incoming>>,
}

impl Quic {
    /// QUIC under this key. On each connection the other side may open this many streams.
    pub fn new(
        keypair: &Keypair,
        streams: u32,
        counters: Arc<Counters>,
        silence: Silence,
    ) -> io::Result<Quic> {
        let client = ClientConfig::new(Arc::new(tls::client(keypair)?));
        let mut server = ServerConfig::with_crypto(Arc::new(tls::server(keypair)?));
        // A NAT that gives a peer another address ends no link that the peer has dialled.
        server.migration(true);
        // Derived from the key, so that a peer that was restarted can tell others that their connections
        // with the one before are dead.
        let reset_key = keypair
            .derive_secret(b"hamlet v1 quic stateless reset")
            .map(|secret| ring::hmac::Key::new(ring::hmac::HMAC_SHA256, &secret))
            .ok_or_else(|| io::Error::other("this kind of key derives no secrets"))?;
        let mut endpoint = EndpointConfig::new(Arc::new(reset_key));
        let mut seed = [0; 32];
        getrandom::fill(&mut seed).map_err(io::Error::other)?;
        let random = Arc::new(Mutex::new(ChaCha12Rng::from_seed(seed)));
        endpoint
            .supported_versions(vec![1])
            .cid_generator(move || Box::new(ConnectionIds(random.clone())));
        let endpoints = Endpoints::default();
        let tasks = endpoints.tasks.clone();
        Ok(Quic {
            runtime: Arc::new(CountingRuntime {
                counters,
                silence,
                tasks,
            }),
            client,
            server,
            endpoint,
            streams,
            listeners: Vec::new(),
            dialers: Vec::new(),
            endpoints,
            handshakes: Default::default(),
            events: VecDeque::new(),
            waker: None,
        })
    }

    /// Its endpoints, also those that it opens later.
    pub fn endpoints(&self) -> Endpoints {
        self.endpoints.clone()
    }

    fn open(&self, address: SocketAddr, server: Option<ServerConfig>) -> io::Result<Endpoint> {
        let socket = Socket::new(Domain::for_address(address), Type::DGRAM, None)?;
        if address.is_ipv6() {
            // To listen on both families, name both.
            socket.set_only_v6(true)?;
        }
        // The system may grant less.
        let _ = socket.set_recv_buffer_size(SOCKET_BUFFER_BYTES);
        let _ = socket.set_send_buffer_size(SOCKET_BUFFER_BYTES);
        socket.bind(&address.into())?;
        let endpoint = Endpoint::new(
            self.endpoint.clone(),
            server,
            socket.into(),
            self.runtime.clone(),
        )?;
        self.endpoints.lock().endpoints.push(endpoint.clone());
        Ok(endpoint)
    }

    /// The endpoint from which an address is dialed: a listener if there is one, so that both directions
    /// use one port.
    fn dialer(&mut self, remote: SocketAddr) -> io::Result<Endpoint> {
        let fits = |local: SocketAddr| {
            local.is_ipv4() == remote.is_ipv4()
                && (local.ip().is_unspecified()
                    || local.ip().is_loopback() == remote.ip().is_loopback())
        };
        if let Some(listener) = self.listeners.iter().find(|l| fits(l.address)) {
            return Ok(listener.endpoint.clone());
        }
        for dialer in &self.dialers {
            if fits(dialer.local_addr()?) {
                return Ok(dialer.clone());
            }
        }
        let any: IpAddr = match remote {
            SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
            SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
        };
        let endpoint = self.open(SocketAddr::new(any, 0), None)?;
        self.dialers.push(endpoint.clone());
        Ok(endpoint)
    }

    fn poll_listeners(&mut self, cx: &mut Context<'_>) -> Option<Event> {
        for place in 0..self.listeners.len() {
            let listener = &mut self.listeners[place];
            match listener.accept.poll_unpin(cx) {
                Poll::Ready(Some(incoming)) => {
                    listener.accept = accept(listener.endpoint.clone());
                    let Some((incoming, permit)) = admit(&self.handshakes, incoming) else {
                        // The swarm does its other work before the next one.
                        cx.waker().wake_by_ref();
                        continue;
                    };
                    let (endpoints, streams) = (self.endpoints.clone(), self.streams);
                    let mut server = self.server.clone();
                    return Some(TransportEvent::Incoming {
                        listener_id: listener.id,
                        local_addr: multiaddress::address(TransportKind::Quic, listener.address),
                        send_back_addr: multiaddress::address(
                            TransportKind::Quic,
                            incoming.remote_address(),
                        ),
                        upgrade: async move {
                            let _permit = permit;
                            opened(endpoints, streams, |transport| {
                                server.transport_config(transport);
                                incoming
                                    .accept_with(Arc::new(server))
                                    .map_err(io::Error::other)
                            })
                            .await
                        }
                        .boxed(),
                    });
                }
                Poll::Ready(None) => {
                    let listener = self.listeners.swap_remove(place);
                    return Some(TransportEvent::ListenerClosed {
                        listener_id: listener.id,
                        reason: Err(io::Error::other("the socket is lost")),
                    });
                }
                Poll::Pending => {}
            }
        }
        None
    }
}

fn transport_config(streams: u32, congestion: Arc<Congestion>) -> io::Result<TransportConfig> {
    let mut acknowledge = AckFrequencyConfig::default();
    acknowledge
        .ack_eliciting_threshold(VarInt::from_u32(ACK_EVERY_PACKETS))
        .max_ack_delay(Some(ACK_DELAY));
    let mut config = TransportConfig::default();
    config
        .max_concurrent_uni_streams(VarInt::from_u32(0))
        .max_concurrent_bidi_streams(VarInt::from_u32(streams))
        .receive_window(VarInt::from_u32(RECEIVE_WINDOW_BYTES))
        .congestion_controller_factory(congestion)
        .datagram_receive_buffer_size(None)
        .initial_rtt(FIRST_ROUND_TRIP)
        .keep_alive_interval(Some(KEEP_ALIVE))
        .max_idle_timeout(Some(
            IdleTimeout::try_from(IDLE_TIMEOUT).map_err(io::Error::other)?,
        ))
        .ack_frequency_config(Some(acknowledge));
    Ok(config)
}

fn accept(endpoint: Endpoint) -> BoxFuture<'static, Option<quinn::Incoming>> {
    async move { endpoint.accept().await }.boxed()
}

/// Lets a handshake begin, if there is room. Otherwise the other side is asked to prove its address, or is ignored if it has,
/// and sends its first packet again.
fn admit(
    [forgeable, validated]: &[Handshakes; 2],
    incoming: quinn::Incoming,
) -> Option<(quinn::Incoming, Permit)> {
    let (from, is_validated) = (
        incoming.remote_address().ip(),
        incoming.remote_address_validated(),
    );
    let permit = match is_validated {
        true => validated.admit(from),
        false => forgeable
            .admit(from)
            .filter(|_| forgeable.count() <= RETRY_FROM),
    };
    match permit {
        Some(permit) => return Some((incoming, permit)),
        None if is_validated => incoming.ignore(),
        // It fails only for an address that is validated.
        None => drop(incoming.retry()),
    }
    None
}

/// Begins a connection with a congestion controller of its own, waits for the handshake, and reads from the certificate who
/// is at the other end.
async fn opened(
    endpoints: Endpoints,
    streams: u32,
    begin: impl FnOnce(Arc<TransportConfig>) -> io::Result<quinn::Connecting>,
) -> io::Result<(PeerId, Connection)> {
    let congestion = Congestion::new(endpoints.floor.clone());
    let connecting = begin(Arc::new(transport_config(streams, congestion.clone())?))?;
    let connection = timeout(HANDSHAKE_TIMEOUT, connecting).await??;
    let peer = connection
        .peer_identity()
        .and_then(|identity| identity.downcast::<Vec<CertificateDer<'static>>>().ok())
        .and_then(|chain| Some(certificate::parse(chain.first()?).ok()?.peer_id()))
        .ok_or_else(|| io::Error::other("the other side's certificate names no peer"))?;
    let known = Known {
        peer,
        first: connection.remote_address(),
        connection: connection.clone(),
        congestion: congestion.clone(),
    };
    (endpoints.lock().connections).insert(connection.stable_id(), known);
    let connection = Connection {
        connection,
        endpoints,
        congestion,
        incoming: None,
        outgoing: None,
        closed: None,
    };
    Ok((peer, connection))
}

impl Transport for Quic {
    type Output = (PeerId, Connection);
    type Error = io::Error;
    type ListenerUpgrade = Opening;
    type Dial = Opening;

    fn listen_on(
        &mut self,
        id: ListenerId,
        address: Multiaddr,
    ) -> Result<(), TransportError<io::Error>> {
        let wanted =
            to_socket_address(&address).ok_or(TransportError::MultiaddrNotSupported(address))?;
        let endpoint = self
            .open(wanted, Some(self.server.clone()))
            .map_err(TransportError::Other)?;
        let address = endpoint.local_addr().map_err(TransportError::Other)?;
        self.events.push_back(TransportEvent::NewAddress {
            listener_id: id,
            listen_addr: multiaddress::address(TransportKind::Quic, address),
        });
        self.listeners.push(Listener {
            id,
            address,
            accept: accept(endpoint.clone()),
            endpoint,
        });
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
        Ok(())
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        let Some(place) = self.listeners.iter().position(|l| l.id == id) else {
            return false;
        };
        let listener = self.listeners.swap_remove(place);
        listener.endpoint.close(VarInt::from_u32(0), &[]);
        self.events.push_back(TransportEvent::ListenerClosed {
            listener_id: id,
            reason: Ok(()),
        });
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
        true
    }

    fn dial(
        &mut self,
        address: Multiaddr,
        _: DialOpts,
    ) -> Result<Opening, TransportError<io::Error>> {
        let remote = to_socket_address(&address)
            .filter(|remote| remote.port() != 0 && !remote.ip().is_unspecified())
            .ok_or(TransportError::MultiaddrNotSupported(address))?;
        let endpoint = self.dialer(remote).map_err(TransportError::Other)?;
        let mut client = self.client.clone();
        let connect = move |transport| {
            client.transport_config(transport);
            // A name is obligatory and means nothing: the certificate names the key.
            endpoint
                .connect_with(client, remote, "hamlet")
                .map_err(io::Error::other)
        };
        Ok(opened(self.endpoints.clone(), self.streams, connect).boxed())
    }

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Event> {
        let this = &mut *self;
        if let Some(event) = this.events.pop_front().or_else(|| this.poll_listeners(cx)) {
            return Poll::Ready(event);
        }
        this.waker = Some(cx.waker().clone());
        Poll::Pending
    }
}

/// The socket address in `/ip4/…/udp/…/quic-v1`, with or without a peer's name behind it.
fn to_socket_address(address: &Multiaddr) -> Option<SocketAddr> {
    let mut parts = address.iter();
    let ip = match parts.next()? {
        Protocol::Ip4(ip) => ip.into(),
        Protocol::Ip6(ip) => ip.into(),
        _ => return None,
    };
    let Protocol::Udp(port) = parts.next()? else {
        return None;
    };
    let is_quic = parts.next()? == Protocol::QuicV1;
    let names_peers = parts.all(|part| matches!(part, Protocol::P2p(_)));
    (is_quic && names_peers).then_some(SocketAddr::new(ip, port))
}

/// A stream that is being opened or accepted.
type Next = BoxFuture<'static, Result<(SendStream, RecvStream), quinn::ConnectionError>>;

fn poll_stream(
    next: &mut Option<Next>,
    begin: impl FnOnce() -> Next,
    congestion: &Arc<Congestion>,
    cx: &mut Context<'_>,
) -> Poll<io::Result<Substream>> {
    let (send, receive) = ready!(next.get_or_insert_with(begin).poll_unpin(cx))?;
    *next = None;
    Poll::Ready(Ok(Substream {
        send,
        receive,
        congestion: congestion.clone(),
        mark: Mark::default(),
    }))
}

/// A QUIC connection.
pub struct Connection {
    connection: quinn::Connection,
    endpoints: Endpoints,
    congestion: Arc<Congestion>,
    incoming: Option<Next>,
    outgoing: Option<Next>,
    closed: Option<BoxFuture<'static, quinn::ConnectionError>>,
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.congestion.buffer.close();
        (self.endpoints.lock().connections).remove(&self.connection.stable_id());
    }
}

impl StreamMuxer for Connection {
    type Substream = Substream;
    type Error = io::Error;

    fn poll_inbound(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<Substream>> {
        let connection = self.connection.clone();
        let accept = || async move { connection.accept_bi().await }.boxed();
        let this = &mut *self;
        poll_stream(&mut this.incoming, accept, &this.congestion, cx)
    }

    fn poll_outbound(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<Substream>> {
        let connection = self.connection.clone();
        let open = || async move { connection.open_bi().await }.boxed();
        let this = &mut *self;
        poll_stream(&mut this.outgoing, open, &this.congestion, cx)
    }

    fn poll(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<StreamMuxerEvent>> {
        // Whoever needs to know where the other side is now asks the endpoints. That the connection is gone shows above.
        Poll::Pending
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let connection = self.connection.clone();
        let closed = self.closed.get_or_insert_with(|| {
            connection.close(VarInt::from_u32(0), &[]);
            async move { connection.closed().await }.boxed()
        });
        match ready!(closed.poll_unpin(cx)) {
            quinn::ConnectionError::LocallyClosed => Poll::Ready(Ok(())),
            error => Poll::Ready(Err(error.into())),
        }
    }
}

/// A stream of a QUIC connection. When it is dropped, what was written still arrives, and the other side
/// is told that nothing more is read.
pub struct Substream {
    send: SendStream,
    receive: RecvStream,
    congestion: Arc<Congestion>,
    mark: Mark,
}

impl AsyncRead for Substream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        AsyncRead::poll_read(Pin::new(&mut self.receive), cx, buf)
    }
}

impl AsyncWrite for Substream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        if buf.is_empty() {
            return Poll::Ready(Ok(0));
        }
        let this = &mut *self;
        let buffer = &this.congestion.buffer;
        let chunk = &buf[..buf.len().min(ready!(buffer.poll_room(this.mark, cx)))];
        this.mark = buffer.on_write(chunk.len());
        let written = AsyncWrite::poll_write(Pin::new(&mut this.send), cx, chunk);
        match written {
            Poll::Ready(Ok(bytes)) if bytes == chunk.len() => {}
            Poll::Ready(Ok(bytes)) => buffer.on_refused(chunk.len() - bytes),
            _ => buffer.on_refused(chunk.len()),
        }
        written
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.congestion
            .buffer
            .poll_room(self.mark, cx)
            .map(|_| Ok(()))
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        AsyncWrite::poll_close(Pin::new(&mut self.send), cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_and_written() {
        for text in ["/ip4/127.0.0.1/udp/4711/quic-v1", "/ip6/::1/udp/1/quic-v1"] {
            let address: Multiaddr = text.parse().unwrap();
            assert_eq!(
                multiaddress::address(TransportKind::Quic, to_socket_address(&address).unwrap()),
                address
            );
        }
        for text in [
            "/ip4/127.0.0.1/tcp/4711",
            "/ip4/127.0.0.1/udp/4711",
            "/ip4/127.0.0.1/udp/4711/quic-v1/webtransport",
            "/dns4/example.org/udp/4711/quic-v1",
        ] {
            assert_eq!(to_socket_address(&text.parse().unwrap()), None, "{text}");
        }
    }
}
