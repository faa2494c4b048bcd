//! The multiaddresses of QUIC and TCP.

use crate::TransportKind;
use libp2p::{Multiaddr, multiaddr::Protocol};
use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
};

/// The protocol that an address is for.
pub fn kind(address: &Multiaddr) -> TransportKind {
    match address.iter().any(|part| matches!(part, Protocol::Tcp(_))) {
        true => TransportKind::Tcp,
        false => TransportKind::Quic,
    }
}

/// The address of a socket.
pub fn address(kind: TransportKind, at: SocketAddr) -> Multiaddr {
    let host = Multiaddr::from(at.ip());
    match kind {
        TransportKind::Quic => host.with(Protocol::Udp(at.port())).with(Protocol::QuicV1),
        TransportKind::Tcp => host.with(Protocol::Tcp(at.port())),
    }
}

/// This address and, if it is for QUIC, the same port for TCP: peers listen on both, and some networks let no UDP out.
pub fn with_tcp(address: &str) -> Vec<String> {
    let Ok(parsed) = address.parse::<Multiaddr>() else {
        return Vec::new();
    };
    let mut parts = parsed.iter();
    let tcp = match (parts.next(), parts.next()) {
        (Some(host), Some(Protocol::Udp(port))) => {
            Some(Multiaddr::from(host).with(Protocol::Tcp(port)).to_string())
        }
        _ => None,
    };
    [address.to_owned()].into_iter().chain(tcp).collect()
}

/// The address with which this host would write to another one. Sends nothing: the system only chooses the interface.
pub fn ip_towards(there: SocketAddr) -> io::Result<IpAddr> {
    let any: IpAddr = match there {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let way = UdpSocket::bind((any, 0))?;
    way.connect(there)?;
    Ok(way.local_addr()?.ip())
}

/// Host and port of an address without a name.
pub fn ip_socket(address: &Multiaddr) -> Option<SocketAddr> {
    let mut parts = address.iter();
    let ip: IpAddr = match parts.next()? {
        Protocol::Ip4(ip) => ip.into(),
        Protocol::Ip6(ip) => ip.into(),
        _ => return None,
    };
    match parts.next()? {
        Protocol::Udp(port) | Protocol::Tcp(port) => Some((ip, port).into()),
        _ => None,
    }
}
