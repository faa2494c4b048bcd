//! QUIC over a UDP socket without ECN, segmentation offload or path MTU discovery, for systems that refuse their socket options.

use hamlet_base::os::sockets::concerns_one_datagram;
use quinn::{
    AsyncUdpSocket, UdpPoller,
    udp::{RecvMeta, Transmit},
};
use std::{
    io::{self, IoSliceMut},
    net::SocketAddr,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};
use tokio::{io::ReadBuf, net::UdpSocket};

#[derive(Debug)]
pub(super) struct PlainUdp(UdpSocket);

impl PlainUdp {
    pub fn new(socket: std::net::UdpSocket) -> io::Result<PlainUdp> {
        socket.set_nonblocking(true)?;
        UdpSocket::from_std(socket).map(PlainUdp)
    }
}

impl AsyncUdpSocket for PlainUdp {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(AlwaysWritable)
    }

    /// A datagram that the system does not take is lost, as on the way; an error would end its connection.
    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        let socket = socket2::SockRef::from(&self.0);
        if let Err(error) = socket.send_to(transmit.contents, &transmit.destination.into()) {
            tracing::trace!(%error, "a datagram is dropped");
        }
        Ok(())
    }

    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        bufs: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let mut buffer = ReadBuf::new(&mut bufs[0]);
        let addr = loop {
            match ready!(self.0.poll_recv_from(cx, &mut buffer)) {
                Err(error) if concerns_one_datagram(&error) => {}
                received => break received?,
            }
        };
        let len = buffer.filled().len();
        meta[0] = RecvMeta {
            addr,
            len,
            stride: len,
            ..RecvMeta::default()
        };
        Poll::Ready(Ok(1))
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

#[derive(Debug)]
struct AlwaysWritable;

impl UdpPoller for AlwaysWritable {
    fn poll_writable(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
