//! Counts what the sockets send and receive, at the last place before the system: UDP payloads under
//! QUIC, and what is written to and read from TCP sockets under Noise. Here a peer can also be silenced.

use super::plain_udp::PlainUdp;
use crate::counters::{Counters, add};
use futures::io::{AsyncRead, AsyncWrite};
use quinn::{
    AsyncTimer, AsyncUdpSocket, Runtime, TokioRuntime, UdpPoller,
    udp::{RecvMeta, Transmit, UdpSocketState},
};
use std::{
    future::Future,
    io::{self, IoSlice, IoSliceMut},
    net::SocketAddr,
    pin::Pin,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Poll, ready},
    time::Instant,
};
use tokio::task::JoinSet;

/// Whether a peer's UDP sockets keep silent, like those of a process that was killed: QUIC's farewells
/// are not sent. TCP's are sent by the system even then.
#[derive(Clone, Debug, Default)]
pub struct Silence(Arc<AtomicBool>);

impl Silence {
    /// Nothing is sent from now on.
    pub fn fall(&self) {
        self.0.store(true, Relaxed);
    }
}

/// Quinn's runtime on tokio, with sockets that count.
#[derive(Debug)]
pub struct CountingRuntime {
    /// Their counters.
    pub counters: Arc<Counters>,
    /// Silences them.
    pub silence: Silence,
    pub tasks: Tasks,
}

/// The tasks of QUIC's endpoints and connections. Each holds its UDP socket open.
#[derive(Clone, Debug, Default)]
pub struct Tasks(Arc<Mutex<JoinSet<()>>>);

impl Tasks {
    fn lock(&self) -> MutexGuard<'_, JoinSet<()>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Ends them all.
    pub async fn shutdown(&self) {
        let mut all = std::mem::take(&mut *self.lock());
        all.shutdown().await;
    }
}

impl Runtime for CountingRuntime {
    fn new_timer(&self, at: Instant) -> Pin<Box<dyn AsyncTimer>> {
        TokioRuntime.new_timer(at)
    }

    fn spawn(&self, future: Pin<Box<dyn Future<Output = ()> + Send>>) {
        let mut tasks = self.tasks.lock();
        while tasks.try_join_next().is_some() {}
        tasks.spawn(future);
    }

    fn wrap_udp_socket(&self, socket: std::net::UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        let socket = match UdpSocketState::new((&socket).into()) {
            Ok(_) => TokioRuntime.wrap_udp_socket(socket)?,
            Err(error) => {
                tracing::debug!(%error, "the system refuses QUIC's socket options");
                Arc::new(PlainUdp::new(socket)?)
            }
        };
        Ok(Arc::new(CountingUdp {
            socket,
            counters: self.counters.clone(),
            silence: self.silence.clone(),
        }))
    }
}

#[derive(Debug)]
struct CountingUdp {
    socket: Arc<dyn AsyncUdpSocket>,
    counters: Arc<Counters>,
    silence: Silence,
}

impl AsyncUdpSocket for CountingUdp {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        self.socket.clone().create_io_poller()
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        if self.silence.0.load(Relaxed) {
            return Ok(());
        }
        self.socket.try_send(transmit)?;
        add(
            &self.counters.wire_sent_bytes,
            transmit.contents.len() as u64,
        );
        Ok(())
    }

    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        bufs: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let received = ready!(self.socket.poll_recv(cx, bufs, meta))?;
        let bytes: usize = meta.iter().take(received).map(|meta| meta.len).sum();
        add(&self.counters.wire_received_bytes, bytes as u64);
        Poll::Ready(Ok(received))
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    fn max_transmit_segments(&self) -> usize {
        self.socket.max_transmit_segments()
    }

    fn max_receive_segments(&self) -> usize {
        self.socket.max_receive_segments()
    }

    fn may_fragment(&self) -> bool {
        self.socket.may_fragment()
    }
}

/// A TCP socket that counts.
pub struct CountingTcp<S> {
    pub socket: S,
    pub counters: Arc<Counters>,
}

impl<S: AsyncRead + Unpin> AsyncRead for CountingTcp<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        let read = ready!(Pin::new(&mut self.socket).poll_read(cx, buf))?;
        add(&self.counters.wire_received_bytes, read as u64);
        Poll::Ready(Ok(read))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for CountingTcp<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.socket).poll_write(cx, buf))?;
        add(&self.counters.wire_sent_bytes, written as u64);
        Poll::Ready(Ok(written))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.socket).poll_write_vectored(cx, bufs))?;
        add(&self.counters.wire_sent_bytes, written as u64);
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_close(cx)
    }
}
