//! The multiaddresses of QUIC and TCP.

use crate::transport::TransportKind;
use libp2p::{Multiaddr, multiaddr::Protocol};
use std::net::SocketAddr;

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
