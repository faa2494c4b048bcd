//! TCP connections of peers that another machine has passed on. The swarm takes connections only from a transport.

use super::nat::lan::is_local;
use futures::future::{Ready, ready};
use libp2p::{
    Multiaddr,
    core::{
        Transport,
        transport::{DialOpts, ListenerId, TransportError, TransportEvent},
    },
    multiaddr::Protocol,
    tcp,
};
use std::{
    io,
    net::SocketAddr,
    pin::Pin,
    sync::{Arc, Mutex, PoisonError},
    task::{Context, Poll, ready},
};
use tokio::{net::TcpStream, sync::mpsc};

/// The first byte of a peer's TCP connection: the length of multistream-select's greeting.
pub const FIRST_BYTE: u8 = 19;

/// A transport that neither listens nor dials. Its clones are the same one.
#[derive(Clone, Debug)]
pub struct Passed {
    sender: mpsc::Sender<(TcpStream, SocketAddr)>,
    arriving: Arc<Mutex<mpsc::Receiver<(TcpStream, SocketAddr)>>>,
}

impl Default for Passed {
    fn default() -> Passed {
        let (sender, arriving) = mpsc::channel(1);
        let arriving = Arc::new(arriving.into());
        Passed { sender, arriving }
    }
}

impl Passed {
    /// Takes connections, each with its peer's public address. None of them counts as local.
    pub fn sender(&self) -> mpsc::Sender<(TcpStream, SocketAddr)> {
        self.sender.clone()
    }
}

fn multiaddress(at: SocketAddr) -> Multiaddr {
    Multiaddr::from(at.ip()).with(Protocol::Tcp(at.port()))
}

impl Transport for Passed {
    type Output = tcp::tokio::TcpStream;
    type Error = io::Error;
    type ListenerUpgrade = Ready<io::Result<Self::Output>>;
    type Dial = Ready<io::Result<Self::Output>>;

    fn listen_on(
        &mut self,
        _: ListenerId,
        address: Multiaddr,
    ) -> Result<(), TransportError<io::Error>> {
        Err(TransportError::MultiaddrNotSupported(address))
    }

    fn remove_listener(&mut self, _: ListenerId) -> bool {
        false
    }

    fn dial(
        &mut self,
        address: Multiaddr,
        _: DialOpts,
    ) -> Result<Self::Dial, TransportError<io::Error>> {
        Err(TransportError::MultiaddrNotSupported(address))
    }

    fn poll(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<TransportEvent<Self::ListenerUpgrade, io::Error>> {
        let mut arriving = self.arriving.lock().unwrap_or_else(PoisonError::into_inner);
        while let Some((socket, from)) = ready!(arriving.poll_recv(cx)) {
            if let (Ok(own), false) = (socket.local_addr(), is_local(from.ip()))
                && socket.set_nodelay(true).is_ok()
            {
                return Poll::Ready(TransportEvent::Incoming {
                    listener_id: ListenerId::next(),
                    upgrade: ready(Ok(tcp::tokio::TcpStream(socket))),
                    local_addr: multiaddress(own),
                    send_back_addr: multiaddress(from),
                });
            }
        }
        Poll::Pending
    }
}
