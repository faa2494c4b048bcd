//! The socket of one RTMP client.

use super::Encryption;
use hamlet_media::{
    flv::Tag,
    rtmp::{Error, Received, Session},
};
use hamlet_peer::tls::{Stream, begins_handshake};
use hamlet_transport::swarm::is_local;
use std::{io, net::IpAddr, time::Duration};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    sync::{mpsc, watch},
    time::{Instant, timeout},
};

/// How long a client may take to name its key, and how long it may then be silent.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How long to read on after a refusal. With unread data the connection would be reset, and the refusal lost.
const LINGER: Duration = Duration::from_secs(1);
const READ_BYTES: usize = 16 << 10;
/// The first byte of a client without TLS.
const VERSION: u8 = 3;

pub(super) struct Connection {
    pub from: IpAddr,
    socket: Box<dyn Stream>,
    session: Session,
    /// What is still to be answered and passed on.
    received: Received,
}

impl Connection {
    /// Performs the TLS handshake, if the client begins one. One that has to and does not is refused before it sends its key.
    pub async fn accept(
        socket: TcpStream,
        from: IpAddr,
        key: Option<&str>,
        encryption: &Encryption,
    ) -> io::Result<Connection> {
        let handshake = async {
            if begins_handshake(&socket).await? {
                let certificate = encryption.certificate().ok_or_else(|| {
                    io::Error::new(io::ErrorKind::InvalidData, "this node has no certificate")
                })?;
                let socket = certificate.acceptor().accept(socket).await?;
                return Ok(Box::new(socket) as Box<dyn Stream>);
            }
            if encryption.is_required && !is_local(from) {
                let mut first = [0];
                socket.peek(&mut first).await?;
                return Err(io::Error::from(match first {
                    [VERSION] => io::ErrorKind::PermissionDenied,
                    _ => io::ErrorKind::Unsupported,
                }));
            }
            Ok(Box::new(socket))
        };
        Ok(Connection {
            from,
            socket: timeout(TIMEOUT, handshake).await??,
            session: Session::new(key),
            received: Received::default(),
        })
    }

    /// Talks until the client has asked to publish, which is not answered yet. Returns `None` if it goes away.
    pub async fn greet(&mut self) -> Option<Result<(), Error>> {
        let greeting = async {
            while !self.session.is_admitted() {
                self.exchange().await?;
            }
            Ok::<_, io::Error>(())
        };
        match timeout(TIMEOUT, greeting).await.ok()? {
            Ok(()) => Some(Ok(())),
            Err(error) => error.downcast().ok().map(Err),
        }
    }

    pub async fn refuse(mut self, why: &str) {
        let farewell = async {
            self.socket.write_all(&self.session.refusal(why)).await?;
            self.socket.flush().await?;
            tokio::io::copy(&mut self.socket, &mut tokio::io::sink()).await
        };
        // It is closed in any case.
        let _ = timeout(LINGER, farewell).await;
    }

    /// Lets the client publish until it leaves, or nobody takes its tags. `heard` is the time of its last one.
    pub async fn publish(
        mut self,
        tags: mpsc::Sender<Tag>,
        heard: watch::Sender<Instant>,
    ) -> io::Result<()> {
        loop {
            for tag in std::mem::take(&mut self.received.tags) {
                if tags.send(tag).await.is_err() {
                    return Ok(());
                }
                heard.send_replace(Instant::now());
            }
            if self.received.has_ended {
                return Ok(());
            }
            timeout(TIMEOUT, self.exchange()).await??;
        }
    }

    async fn exchange(&mut self) -> io::Result<()> {
        self.socket.write_all(&self.received.reply).await?;
        self.socket.flush().await?;
        let mut bytes = Vec::with_capacity(READ_BYTES);
        if self.socket.read_buf(&mut bytes).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.received = self.session.receive(&bytes).map_err(io::Error::other)?;
        Ok(())
    }
}
