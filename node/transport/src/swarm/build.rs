//! Builds the libp2p swarm and opens its listeners.

#![expect(
    unreachable_code,
    reason = "`derive(NetworkBehaviour)` wraps the events of behaviours that have none"
)]

pub use super::multiaddress::{address, ip_socket, ip_towards, kind};

use super::{
    SwarmConfig,
    closing::closing_soon,
    handshakes::Limited,
    identity,
    nat::{
        circuit::Circuits,
        lan::{is_local, outbound_ips},
    },
    quic::{Endpoints, IDLE_TIMEOUT, Quic},
    staggered::Staggered,
    wire::{CountingTcp, Silence},
};
use crate::{TransportError, counters::Counters};
use futures::StreamExt;
use hamlet_base::os::sockets;
use libp2p::{
    Multiaddr, Swarm, Transport as _,
    allow_block_list::{self, AllowedPeers},
    connection_limits::{self, ConnectionLimits},
    core::{muxing::StreamMuxerBox, transport::upgrade::Version},
    identify,
    multiaddr::Protocol,
    noise,
    swarm::{self, NetworkBehaviour, SwarmEvent, behaviour::toggle::Toggle},
    tcp, yamux,
};
use socket2::Type;
use std::{
    error::Error,
    io,
    net::{IpAddr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket},
    sync::Arc,
    time::Duration,
};
use tokio::{net::TcpStream, time::timeout};

/// How long a TCP connection may take to be made.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Both sides may dial at once, and a broken connection may linger until its time-out.
const CONNECTIONS_PER_PEER: u32 = 4;
/// The streams of a link, those that are being replaced, identify's, and circuits in both directions.
const STREAMS_PER_CONNECTION: u32 = 160;

/// The protocols that run on every connection.
#[derive(NetworkBehaviour)]
pub struct Behaviour {
    /// Refuses peers that the driver did not ask for, unless visitors may come.
    wanted: Toggle<allow_block_list::Behaviour<AllowedPeers>>,
    limits: connection_limits::Behaviour,
    /// Our streams.
    pub streams: libp2p_stream::Behaviour,
    identify: identify::Behaviour,
}

impl Behaviour {
    /// Takes connections with a peer from now on.
    pub fn allow(&mut self, peer: libp2p::PeerId) {
        if let Some(wanted) = self.wanted.as_mut() {
            wanted.allow_peer(peer);
        }
    }

    /// Refuses them, and closes those that there are. Where visitors may come the task has to.
    pub fn disallow(&mut self, peer: libp2p::PeerId) {
        if let Some(wanted) = self.wanted.as_mut() {
            wanted.disallow_peer(peer);
        }
    }
}

/// The swarm of a peer, not yet listening, the QUIC endpoints that it will open, and the way to give it circuits.
pub fn build(
    config: &SwarmConfig,
    counters: &Arc<Counters>,
    silence: &Silence,
) -> Result<(Swarm<Behaviour>, Endpoints, Circuits), TransportError> {
    let keypair = identity::keypair(config.secret);
    let noise = noise::Config::new(&keypair).map_err(std::io::Error::other)?;
    let mut muxer = yamux::Config::default();
    muxer.set_max_num_streams(STREAMS_PER_CONNECTION as usize);
    let counting = counters.clone();
    let tcp = tcp::tokio::Transport::new(tcp::Config::default().nodelay(true))
        .or_transport(config.passed.clone())
        .map(move |either, _| {
            let socket = either.into_inner();
            notice_silence(&socket.0);
            sockets::tune_for_live(&socket.0);
            CountingTcp {
                socket,
                counters: counting.clone(),
            }
        })
        .upgrade(Version::V1Lazy)
        .authenticate(noise.clone())
        .multiplex(muxer.clone())
        .timeout(HANDSHAKE_TIMEOUT)
        .map(|(peer, muxer), _| (peer, closing_soon(muxer)))
        .boxed();
    let circuits = Circuits::default();
    let relayed = (circuits.clone().upgrade(Version::V1Lazy))
        .authenticate(noise)
        .multiplex(muxer)
        .timeout(HANDSHAKE_TIMEOUT)
        .map(|(peer, muxer), _| (peer, closing_soon(muxer)))
        .boxed();
    let quic = Quic::new(
        &keypair,
        STREAMS_PER_CONNECTION,
        counters.clone(),
        silence.clone(),
    )?;
    let endpoints = quic.endpoints();
    let quic = quic.map(|(peer, muxer), _| (peer, StreamMuxerBox::new(muxer)));
    let transport = quic
        .or_transport(Limited::new(tcp))
        .map(|either, _| either.into_inner())
        .boxed();
    let transport = relayed
        .or_transport(Staggered::new(transport, config.prefer))
        .map(|either, _| either.into_inner())
        .boxed();
    let public = keypair.public();
    let behaviour = Behaviour {
        wanted: Toggle::from(
            config
                .visitors
                .is_none()
                .then(allow_block_list::Behaviour::default),
        ),
        limits: connection_limits::Behaviour::new(
            ConnectionLimits::default().with_max_established_per_peer(Some(CONNECTIONS_PER_PEER)),
        ),
        streams: libp2p_stream::Behaviour::new(),
        identify: identify::Behaviour::new(
            identify::Config::new("hamlet/1".to_owned(), public.clone())
                .with_agent_version(concat!("hamlet/", env!("CARGO_PKG_VERSION")).to_owned()),
        ),
    };
    let swarm = Swarm::new(
        transport,
        behaviour,
        public.to_peer_id(),
        // A link that carries nothing for a while is still wanted; who is not, is disconnected.
        swarm::Config::with_tokio_executor().with_idle_connection_timeout(Duration::MAX),
    );
    Ok((swarm, endpoints, circuits))
}

/// Ends a connection to which nothing answers any more as soon as QUIC would. Members send something every second, so data is
/// always on its way.
fn notice_silence(socket: &TcpStream) {
    if let Err(error) = sockets::set_dead_peer_timeout(socket, IDLE_TIMEOUT) {
        tracing::debug!(%error, "the system takes its time with dead connections");
    }
}

/// Reads a multiaddress.
pub fn parse(address: &str) -> Result<Multiaddr, TransportError> {
    address.parse().map_err(|_| TransportError::Address {
        address: address.to_owned(),
    })
}

/// How long a listener may take to report its address.
const LISTEN_TIMEOUT: Duration = Duration::from_secs(5);

/// Listens on all addresses; on all of IPv6 beside others only if the host has IPv6. Returns them with what was left open to the system, such as a port.
/// Peers can connect to the first listeners while the others open, so all other events are kept in `meanwhile`.
pub async fn listen(
    swarm: &mut Swarm<Behaviour>,
    addresses: &[String],
    meanwhile: &mut Vec<SwarmEvent<BehaviourEvent>>,
) -> Result<Vec<String>, TransportError> {
    let mut listening = Vec::new();
    let is_optional = |address: &String| address.starts_with("/ip6/::/");
    let may_skip =
        !addresses.iter().all(is_optional) && UdpSocket::bind((Ipv6Addr::LOCALHOST, 0)).is_err();
    for address in addresses
        .iter()
        .filter(|one| !(may_skip && is_optional(one)))
    {
        let failed = |why: String| TransportError::Listen {
            address: address.clone(),
            why,
        };
        let parsed = parse(address)?;
        check_free(&parsed).map_err(|error| failed(explain(&error)))?;
        let id = swarm
            .listen_on(parsed.clone())
            .map_err(|error| failed(reason(&error)))?;
        let opened = async {
            loop {
                match swarm.select_next_some().await {
                    SwarmEvent::NewListenAddr {
                        listener_id,
                        address,
                    } if listener_id == id => return Ok(address),
                    SwarmEvent::ListenerClosed {
                        listener_id,
                        reason,
                        ..
                    } if listener_id == id => {
                        return Err(reason.map_or_else(|e| e.to_string(), |()| "closed".to_owned()));
                    }
                    event => meanwhile.push(event),
                }
            }
        };
        let opened = timeout(LISTEN_TIMEOUT, opened)
            .await
            .map_err(|_| failed("the system did not say that it listens".to_owned()))?
            .map_err(failed)?;
        listening.push(as_wanted(&parsed, opened).to_string());
    }
    Ok(listening)
}

/// The address that was wanted, with the port that the system chose. The system names one address of the host even if all
/// were wanted.
fn as_wanted(wanted: &Multiaddr, opened: Multiaddr) -> Multiaddr {
    let parts = wanted.iter().zip(opened.iter());
    let all = parts.map(|(wanted, opened)| match &wanted {
        Protocol::Ip4(ip) if ip.is_unspecified() => wanted,
        Protocol::Ip6(ip) if ip.is_unspecified() => wanted,
        _ => opened,
    });
    all.collect()
}

/// The address at which others on this host reach a listener: the loopback one, if it listens on all of the host.
pub fn dialled(listening: &str) -> String {
    let address = listening.replacen("/ip4/0.0.0.0/", "/ip4/127.0.0.1/", 1);
    address.replacen("/ip6/::/", "/ip6/::1/", 1)
}

/// The address of a listener on this host's own network: that with which the host would write to another one, if it listens
/// on all.
pub fn on_own_network(listening: &str, there: &str) -> Option<String> {
    let mut listening = listening.parse::<Multiaddr>().ok()?;
    let is_open = match listening.iter().next()? {
        Protocol::Ip4(ip) => ip.is_unspecified(),
        Protocol::Ip6(ip) => ip.is_unspecified(),
        _ => false,
    };
    if is_open {
        let (family, there) = (ip_socket(&listening)?.is_ipv4(), socket_of(there)?);
        let here = match there.is_ipv4() == family {
            true => ip_towards(there).ok()?,
            false => outbound_ips()[usize::from(!family)].filter(|ip| family || !is_local(*ip))?,
        };
        listening = listening.replace(0, |_| Some(here.into()))?;
    }
    Some(listening.to_string())
}

/// Host and port of an address; a name is looked up, for which the caller waits.
pub fn socket_of(address: &str) -> Option<SocketAddr> {
    let address: Multiaddr = address.parse().ok()?;
    if let Some(socket) = ip_socket(&address) {
        return Some(socket);
    }
    let mut parts = address.iter();
    let (host, port) = (parts.next()?, parts.next()?);
    let (Protocol::Udp(port) | Protocol::Tcp(port)) = port else {
        return None;
    };
    match host {
        Protocol::Dns(name) => (&*name, port).to_socket_addrs().ok()?.next(),
        Protocol::Dns4(name) => (&*name, port)
            .to_socket_addrs()
            .ok()?
            .find(SocketAddr::is_ipv4),
        Protocol::Dns6(name) => (&*name, port)
            .to_socket_addrs()
            .ok()?
            .find(SocketAddr::is_ipv6),
        _ => None,
    }
}

/// Whether only this host can reach an address.
pub fn is_loopback(address: &str) -> bool {
    let parsed = address.parse::<Multiaddr>().ok();
    parsed.is_some_and(|address| match address.iter().next() {
        Some(Protocol::Ip4(ip)) => ip.is_loopback(),
        Some(Protocol::Ip6(ip)) => ip.is_loopback(),
        _ => false,
    })
}

/// The first cause of an error, which libp2p's own errors do not name.
fn reason(error: &dyn Error) -> String {
    match error.source() {
        Some(deeper) => reason(deeper),
        None => error.to_string(),
    }
}

/// Why a port cannot be had, and what to do.
pub fn explain(error: &io::Error) -> String {
    let remedy = match error.kind() {
        io::ErrorKind::AddrInUse => "stop the program that uses the port, or choose another one",
        io::ErrorKind::AddrNotAvailable => {
            "this host has no such address; choose one that it has (`ip address` lists them), or 0.0.0.0 or :: for all"
        }
        io::ErrorKind::PermissionDenied => "choose a port above 1023",
        _ => return error.to_string(),
    };
    format!("{error}; {remedy}")
}

/// Fails if a port is not free. Here the system says why; and libp2p would share a TCP port with another program, and get
/// half of the connections.
fn check_free(address: &Multiaddr) -> io::Result<()> {
    let mut parts = address.iter();
    let ip: IpAddr = match parts.next() {
        Some(Protocol::Ip4(ip)) => ip.into(),
        Some(Protocol::Ip6(ip)) => ip.into(),
        _ => return Ok(()),
    };
    let (port, kind) = match parts.next() {
        Some(Protocol::Tcp(port)) => (port, Type::STREAM),
        Some(Protocol::Udp(port)) => (port, Type::DGRAM),
        _ => return Ok(()),
    };
    // As for the listeners: a port of the other family is another port.
    sockets::bind((ip, port).into(), kind, true).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_that_cannot_be_had_is_explained() {
        let (tcp, udp) = (
            std::net::TcpListener::bind("127.0.0.1:0").unwrap(),
            std::net::UdpSocket::bind("127.0.0.1:0").unwrap(),
        );
        let (tcp_port, udp_port) = (
            tcp.local_addr().unwrap().port(),
            udp.local_addr().unwrap().port(),
        );
        for (address, why) in [
            (format!("/ip4/127.0.0.1/tcp/{tcp_port}"), "in use"),
            (format!("/ip4/127.0.0.1/udp/{udp_port}/quic-v1"), "in use"),
            // Kept for documentation: no host has it.
            ("/ip4/192.0.2.1/tcp/0".to_owned(), "no such address"),
            ("/ip4/192.0.2.1/udp/0/quic-v1".to_owned(), "no such address"),
        ] {
            let error = check_free(&address.parse().unwrap()).unwrap_err();
            let text = explain(&error);
            assert!(text.contains(why), "{address}: {text}");
        }
        drop((tcp, udp));
        for free in [
            format!("/ip4/127.0.0.1/tcp/{tcp_port}"),
            format!("/ip4/127.0.0.1/udp/{udp_port}/quic-v1"),
        ] {
            check_free(&free.parse().unwrap()).unwrap();
        }
    }

    #[test]
    fn a_listener_on_all_addresses_says_so() {
        for (wanted, opened, listens) in [
            (
                "/ip4/0.0.0.0/tcp/0",
                "/ip4/127.0.0.1/tcp/7",
                "/ip4/0.0.0.0/tcp/7",
            ),
            (
                "/ip4/127.0.0.1/udp/0/quic-v1",
                "/ip4/127.0.0.1/udp/7/quic-v1",
                "/ip4/127.0.0.1/udp/7/quic-v1",
            ),
        ] {
            let listening = as_wanted(&wanted.parse().unwrap(), opened.parse().unwrap());
            assert_eq!(listening.to_string(), listens);
            assert!(dialled(listens).starts_with("/ip4/127.0.0.1/"));
            let near = on_own_network(listens, "/ip4/127.0.0.1/udp/9/quic-v1");
            assert!(near.is_some_and(|near| near.starts_with("/ip4/127.0.0.1/")));
        }
    }
}
