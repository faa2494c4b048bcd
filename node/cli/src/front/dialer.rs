//! The source's side. It stays connected to its front, and fetches each viewer that waits there.

use super::{
    address::FrontAddress,
    identity::connector,
    wire::{self, CALL, CONTROL, DEAD_TIMEOUT, TIMEOUT, ToFront, ToSource, Token},
};
use hamlet_transport::swarm::{is_local, passed};
use std::{
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncWriteExt, split},
    net::TcpStream,
    sync::{Mutex, mpsc, watch},
    task::JoinSet,
    time::{sleep, timeout},
};
use tokio_rustls::{client::TlsStream, rustls};

const REDIAL: Duration = Duration::from_secs(3);
/// How long a front may take to open a port, for which it may ask a router in three protocols.
const OPEN_TIMEOUT: Duration = Duration::from_secs(30);
/// The most viewers that are being fetched at once.
const MAX_CALLS: usize = 256;

/// How things stand with the front.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Link {
    /// Where it was last reached, which is where viewers reach it.
    pub at: Option<SocketAddr>,
    /// Its own port, and its address if that is behind a NAT.
    pub port: u16,
    pub behind_nat: Option<IpAddr>,
    /// Why it is not connected; after the last semicolon, what to do.
    pub failure: Option<String>,
}

/// Who takes the connections of browsers and players, and those of nodes; each with its viewer's address.
#[derive(Clone)]
pub(crate) struct Takers {
    pub pages: mpsc::Sender<(TcpStream, SocketAddr)>,
    pub peers: mpsc::Sender<(TcpStream, SocketAddr)>,
}

pub(crate) struct Dialer {
    pub address: FrontAddress,
    link: watch::Sender<Link>,
    requests: mpsc::Sender<ToFront>,
    unsent: Mutex<mpsc::Receiver<ToFront>>,
    /// The answer to the last request to open a port.
    opened: watch::Sender<bool>,
}

impl Dialer {
    pub fn new(address: FrontAddress) -> Dialer {
        let (requests, unsent) = mpsc::channel(4);
        Dialer {
            address,
            link: watch::Sender::default(),
            requests,
            unsent: unsent.into(),
            opened: watch::Sender::default(),
        }
    }

    pub fn link(&self) -> watch::Receiver<Link> {
        self.link.subscribe()
    }

    /// Has the front pass on this port too. Returns whether that is known to work, or `None` if the front is away.
    pub async fn open(&self, port: u16) -> Option<bool> {
        let mut opened = self.opened.subscribe();
        self.link.borrow().failure.is_none().then_some(())?;
        self.requests.try_send(ToFront::Open(port)).ok()?;
        timeout(OPEN_TIMEOUT, opened.changed()).await.ok()?.ok()?;
        Some(*opened.borrow())
    }

    pub fn close(&self) {
        // A front closes the port by itself too.
        let _ = self.requests.try_send(ToFront::Close);
    }

    /// Dials again whenever the front is away.
    pub async fn run(&self, takers: &Takers) -> ! {
        let mut unsent = self.unsent.lock().await;
        loop {
            let greeted = timeout(TIMEOUT, self.greet()).await;
            let failure = match greeted.unwrap_or_else(|late| Err(self.explain(&late.into()))) {
                Ok((stream, at)) => {
                    let (mut reader, mut writer) = split(stream);
                    let write = async {
                        while let Some(request) = unsent.recv().await {
                            wire::send(&mut writer, &request).await?;
                        }
                        Ok(())
                    };
                    let ended = tokio::select! {
                        ended = write => ended,
                        ended = self.listen(&mut reader, at, takers) => ended,
                    };
                    self.explain(&ended.err().unwrap_or(io::ErrorKind::BrokenPipe.into()))
                }
                Err(failure) => failure,
            };
            let failure = Some(failure);
            self.link.send_if_modified(|it| {
                std::mem::replace(&mut it.failure, failure.clone()) != failure
            });
            sleep(REDIAL).await;
        }
    }

    /// The secret is sent only to a front that has shown its key.
    async fn greet(&self) -> Result<(TlsStream<TcpStream>, SocketAddr), String> {
        let FrontAddress {
            at: name,
            fingerprint,
            secret,
        } = &self.address;
        let greeting = async {
            let mut socket = TcpStream::connect(name).await?;
            wire::configure(&socket, DEAD_TIMEOUT)?;
            socket.write_u8(CONTROL).await?;
            let (at, connector) = (socket.peer_addr()?, connector(*fingerprint));
            let connector = connector.map_err(io::Error::other)?;
            let mut stream = connector.connect(at.ip().into(), socket).await?;
            wire::send(&mut stream, &ToFront::Hello(*secret)).await?;
            let answer = wire::receive(&mut stream).await?;
            Ok::<_, io::Error>((stream, at, answer))
        };
        match greeting.await.map_err(|error| self.explain(&error))? {
            (_, at, ToSource::Welcome(..)) if is_local(at.ip()) => Err(format!(
                "{name} is a private address, which the Internet does not reach; start the front with its public one as --host"
            )),
            (stream, at, ToSource::Welcome(port, behind_nat)) => {
                self.link.send_replace(Link {
                    at: Some(at),
                    port,
                    behind_nat,
                    failure: None,
                });
                Ok((stream, at))
            }
            (.., ToSource::Busy) => Err(format!(
                "{name} serves another channel; stop that one, or wait for it"
            )),
            _ => Err(format!(
                "{name} refuses the secret; ask for the address that `hamlet front` prints now"
            )),
        }
    }

    fn explain(&self, error: &io::Error) -> String {
        let (name, cause) = (&self.address.at, error.get_ref());
        match cause.and_then(|it| it.downcast_ref::<rustls::Error>()) {
            Some(_) => format!(
                "{name} does not show the key in the front's address; ask for the address that `hamlet front` prints now"
            ),
            None => format!(
                "{name} is away; have `hamlet front` started there, with that port open. Hamlet keeps trying"
            ),
        }
    }

    async fn listen(
        &self,
        front: &mut (impl AsyncRead + Unpin),
        at: SocketAddr,
        takers: &Takers,
    ) -> io::Result<()> {
        let mut calls = JoinSet::new();
        loop {
            let message = wire::receive(front).await?;
            while calls.try_join_next().is_some() {}
            match message {
                ToSource::Opened(is_open) => drop(self.opened.send_replace(is_open)),
                ToSource::Viewer(token, mut from) if calls.len() < MAX_CALLS => {
                    // Those in the front's own network come from its public address.
                    if is_local(from.ip()) {
                        from.set_ip(at.ip());
                    }
                    calls.spawn(timeout(TIMEOUT, call(at, token, from, takers.clone())));
                }
                ToSource::Viewer(..) => {}
                _ => return Err(io::ErrorKind::InvalidData.into()),
            }
        }
    }
}

async fn call(
    front: SocketAddr,
    token: Token,
    viewer: SocketAddr,
    takers: Takers,
) -> io::Result<()> {
    let mut socket = TcpStream::connect(front).await?;
    socket.write_all(&[&[CALL], &token[..]].concat()).await?;
    let mut first = [0];
    socket.peek(&mut first).await?;
    let taker = match first {
        [passed::FIRST_BYTE] => takers.peers,
        _ => takers.pages,
    };
    taker.send((socket, viewer)).await.map_err(io::Error::other)
}
