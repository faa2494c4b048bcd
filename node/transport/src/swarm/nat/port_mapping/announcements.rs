//! What a gateway multicasts after a restart or a change of its external address (RFC 6886, section 3.2.1; RFC 6887, section 14.1.3).

use socket2::{Domain, Socket, Type};
use std::{
    future::pending,
    io,
    net::{Ipv4Addr, SocketAddrV4},
};
use tokio::net::UdpSocket;

/// The all-hosts group, of which every interface is a member.
pub(super) const GROUP: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(224, 0, 0, 1), 5350);

/// The announcements of one gateway.
pub(super) struct Announcements {
    gateway: Ipv4Addr,
    /// `None` if the port cannot be shared. Then a restart shows at the next renewal.
    socket: Option<UdpSocket>,
}

impl Announcements {
    pub(super) fn of(gateway: Ipv4Addr) -> Announcements {
        let socket = listen()
            .inspect_err(|error| tracing::debug!(%error, "cannot hear the gateway's announcements"))
            .ok();
        Announcements { gateway, socket }
    }

    /// Waits for the next one. It is a reason to ask the gateway, and nothing in it is believed.
    pub(super) async fn next(&self) {
        let mut packet = [0; 64];
        while let Some(socket) = &self.socket
            && let Ok((length, from)) = socket.recv_from(&mut packet).await
        {
            // The version of NAT-PMP or PCP, and a response with opcode 0.
            if from.ip() == self.gateway && matches!(packet[..length], [0 | 2, 0x80, ..]) {
                return;
            }
        }
        pending().await
    }
}

fn listen() -> io::Result<UdpSocket> {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
    // Every client on this host listens at the same port.
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&GROUP.into())?;
    UdpSocket::from_std(socket.into())
}
