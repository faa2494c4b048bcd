//! Sockets and their options.

use socket2::{Domain, SockRef, Socket, TcpKeepalive, Type};
use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpListener, TcpStream, UdpSocket},
};

const BACKLOG: i32 = 1024;

/// Listens for TCP. `[::]` takes IPv4 too, which Windows and the BSDs do not by default.
pub fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = bind(address, Type::STREAM, false)?;
    socket.listen(BACKLOG)?;
    TcpListener::from_std(socket.into())
}

/// Listens on all addresses, with IPv6 where the machine has it.
pub fn listen_everywhere(port: u16) -> io::Result<TcpListener> {
    match listen((Ipv6Addr::UNSPECIFIED, port).into()) {
        Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
            listen((Ipv4Addr::UNSPECIFIED, port).into())
        }
        bound => bound,
    }
}

/// Like [`listen`], for UDP.
pub fn bind_udp(address: SocketAddr) -> io::Result<UdpSocket> {
    UdpSocket::from_std(bind(address, Type::DGRAM, false)?.into())
}

/// A non-blocking socket that shares its port with no other.
pub fn bind(address: SocketAddr, kind: Type, only_v6: bool) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), kind, None)?;
    if address.is_ipv6() {
        socket.set_only_v6(only_v6)?;
    }
    // Connections of a process that has ended must not hold the port. On Windows they do not, and the option would share it.
    if cfg!(unix) && kind == Type::STREAM {
        socket.set_reuse_address(true)?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    Ok(socket)
}

/// Whether a UDP socket can go on receiving after this error. Windows reports an ICMP error, and a datagram that is too long.
pub fn concerns_one_datagram(error: &io::Error) -> bool {
    const WSAEMSGSIZE: i32 = 10040;
    const WSAENETRESET: i32 = 10052;
    error.kind() == io::ErrorKind::ConnectionReset
        || matches!(error.raw_os_error(), Some(WSAEMSGSIZE | WSAENETRESET))
}

/// Limits what the system holds of each connection of this listener, and so its window.
pub fn limit_receive_buffer(listener: &TcpListener, bytes: usize) -> io::Result<()> {
    SockRef::from(listener).set_recv_buffer_size(bytes)
}

/// Has the system end a connection that acknowledges nothing. Only Linux keeps to the timeout; others count their probes and retransmissions.
pub fn set_dead_peer_timeout(socket: &TcpStream, timeout: Duration) -> io::Result<()> {
    let socket = SockRef::from(socket);
    // Keepalive counts in whole seconds.
    let probe = (timeout / 4).max(Duration::from_secs(1));
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(probe).with_interval(probe))?;
    #[cfg(target_os = "linux")]
    socket.set_tcp_user_timeout(Some(timeout))?;
    Ok(())
}

/// Makes writes fail if the receive window stays closed. On Linux [`set_dead_peer_timeout`] covers that.
#[cfg_attr(target_os = "linux", expect(unused_variables))]
pub fn with_write_timeout(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    timeout: Duration,
) -> impl AsyncRead + AsyncWrite + Unpin {
    #[cfg(not(target_os = "linux"))]
    let stream = {
        let mut writer = tokio_io_timeout::TimeoutWriter::new(stream);
        writer.set_timeout(Some(timeout));
        Box::pin(writer)
    };
    stream
}

#[cfg_attr(not(target_os = "linux"), expect(unused_variables))]
pub fn has_bbr(socket: &TcpStream) -> bool {
    cfg_select! {
        target_os = "linux" => SockRef::from(socket).tcp_congestion().is_ok_and(|it| it.starts_with(b"bbr")),
        _ => false,
    }
}

/// Asks for BBR, which tolerates random loss, and keeps unsent data with the application, which can still drop or reorder it.
/// Where the system has or allows neither, its defaults hold.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables))]
pub fn tune_for_live(socket: &TcpStream) {
    #[cfg(target_os = "linux")]
    {
        const UNSENT_BYTES: u32 = 16 << 10;
        let socket = SockRef::from(socket);
        let results = [
            socket.set_tcp_congestion(b"bbr"),
            socket.set_tcp_notsent_lowat(UNSENT_BYTES),
        ];
        for error in results.into_iter().filter_map(Result::err) {
            tracing::debug!(%error, "the system refuses BBR or TCP_NOTSENT_LOWAT");
        }
    }
}
