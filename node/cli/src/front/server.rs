//! The front's side. It serves one source at a time, and passes viewers' bytes on unread.

use super::{
    identity::Identity,
    places::{Place, Places},
    wire::{self, CALL, CONTROL, DEAD_TIMEOUT, TIMEOUT, ToFront, ToSource, Token},
};
use hamlet_base::os::{sockets, usage::raise_file_limit};
use hamlet_transport::swarm::BriefMapping;
use std::{
    collections::HashMap,
    future::pending,
    io,
    net::{IpAddr, SocketAddr},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader, copy, copy_buf, split},
    net::{TcpListener, TcpStream},
    sync::{mpsc, oneshot},
    task::JoinSet,
    time::{Instant, sleep, timeout},
};
use tracing::{debug, info, warn};

/// The most connections of viewers whatever the file limit, which bounds their memory.
const MAX_CONNECTIONS: u64 = 4096;
/// The most that the front itself holds of what goes to a viewer.
const DOWN_BYTES: usize = 16 << 10;
/// The same for the system. More would hide a viewer's queue from the source's rate control, and less would limit the rate on a long way.
const RECEIVE_BYTES: usize = 96 << 10;
/// How long a viewer may acknowledge nothing.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// The longest that a port stays open for a certificate authority.
const CHALLENGE_TIMEOUT: Duration = Duration::from_secs(240);
/// The most messages that wait for the source. Further viewers are turned away.
const QUEUE: usize = 256;
/// How long to wait when the system gives no more connections.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Anybody can cause a refusal, and must not fill the log.
const REFUSALS_LOGGED_EVERY: Duration = Duration::from_secs(60);

/// What stands between a front and the Internet.
#[derive(Clone, Copy)]
pub(crate) struct Gateway {
    /// The front's own address, if that is behind a NAT.
    pub behind_nat: Option<IpAddr>,
    pub may_ask: bool,
}

pub(crate) struct Front {
    identity: Identity,
    gateway: Gateway,
    port: u16,
    places: Places,
    state: Mutex<State>,
    /// That of a challenge's port.
    mapping: tokio::sync::Mutex<Option<BriefMapping>>,
}

#[derive(Default)]
struct State {
    source: Option<(IpAddr, mpsc::Sender<ToSource>)>,
    /// The viewers that wait for the source's call.
    waiting: HashMap<Token, oneshot::Sender<TcpStream>>,
    refusal_logged: Option<Instant>,
}

impl Front {
    /// `port` is that of the listener which it is going to serve.
    pub fn new(identity: Identity, gateway: Gateway, port: u16) -> Arc<Front> {
        // A viewer takes two files.
        let most = (raise_file_limit().unwrap_or(256) / 3).min(MAX_CONNECTIONS);
        Arc::new(Front {
            identity,
            gateway,
            port,
            places: Places::new(most as usize),
            state: Mutex::default(),
            mapping: tokio::sync::Mutex::default(),
        })
    }

    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Dropping the future closes all its connections.
    pub async fn serve(self: &Arc<Front>, listener: &TcpListener) -> ! {
        // Connections inherit it, and agree on their window's scale before they are accepted.
        if let Err(error) = sockets::limit_receive_buffer(listener, RECEIVE_BYTES) {
            warn!("the system does not limit its buffers, so slow viewers will lag: {error}");
        }
        let mut connections = JoinSet::new();
        loop {
            let (socket, from, place) = tokio::select! {
                accepted = self.accept(listener) => accepted,
                Some(_) = connections.join_next() => continue,
            };
            let front = self.clone();
            connections.spawn(async move {
                if let Err(error) = front.take(socket, from, place).await {
                    debug!(%from, %error, "a connection has ended");
                }
            });
        }
    }

    /// Deletes what it has had the router map.
    pub async fn close(&self) {
        if let Some(mapping) = self.mapping.lock().await.take() {
            mapping.delete().await;
        }
    }

    fn note_refusal(&self, from: IpAddr, why: &str) {
        let (now, logged) = (Instant::now(), &mut self.state().refusal_logged);
        if logged.is_none_or(|at| at + REFUSALS_LOGGED_EVERY <= now) {
            *logged = Some(now);
            warn!("refused {from}: {why}");
        }
    }

    async fn accept(&self, listener: &TcpListener) -> (TcpStream, SocketAddr, Place) {
        loop {
            let Ok((socket, from)) = listener.accept().await else {
                sleep(ACCEPT_PAUSE).await;
                continue;
            };
            let from = SocketAddr::new(from.ip().to_canonical(), from.port());
            let is_source = (self.state().source.as_ref()).is_some_and(|it| it.0 == from.ip());
            match self.places.take(from.ip(), is_source) {
                Some(place) => return (socket, from, place),
                None => self.note_refusal(from.ip(), "there are too many connections"),
            }
        }
    }

    async fn take(
        self: Arc<Front>,
        mut socket: TcpStream,
        from: SocketAddr,
        _place: Place,
    ) -> io::Result<()> {
        let mut first = [0];
        if timeout(TIMEOUT, socket.peek(&mut first)).await?? == 0 {
            return Ok(());
        }
        match first {
            [CONTROL] => self.admit_source(socket, from.ip()).await,
            [CALL] => {
                let mut call = [0; 1 + size_of::<Token>()];
                timeout(TIMEOUT, socket.read_exact(&mut call)).await??;
                let viewer = self.state().waiting.remove(&call[1..]);
                let taken = viewer.and_then(|it| it.send(socket).ok());
                taken.ok_or_else(|| io::Error::other("no viewer waits for this call"))
            }
            _ => self.pass(socket, from).await,
        }
    }

    /// Joins a viewer's connection with the source's call for it.
    async fn pass(&self, mut viewer: TcpStream, from: SocketAddr) -> io::Result<()> {
        let (mut token, (sender, call)) = (Token::default(), oneshot::channel());
        getrandom::fill(&mut token).map_err(io::Error::other)?;
        {
            let mut state = self.state();
            let source = state.source.as_ref().ok_or(io::ErrorKind::NotConnected)?;
            let told = source.1.try_send(ToSource::Viewer(token, from));
            told.map_err(|_| io::ErrorKind::ResourceBusy)?;
            state.waiting.insert(token, sender);
        }
        let called = timeout(TIMEOUT, call).await;
        self.state().waiting.remove(&token);
        let mut source = called?.map_err(io::Error::other)?;
        for socket in [&viewer, &source] {
            wire::configure(socket, STALL_TIMEOUT)?;
        }
        let mut viewer = sockets::with_write_timeout(&mut viewer, STALL_TIMEOUT);
        let (mut from_viewer, mut to_viewer) = split(&mut viewer);
        let (from_source, mut to_source) = source.split();
        let mut from_source = BufReader::with_capacity(DOWN_BYTES, from_source);
        let up = async {
            copy(&mut from_viewer, &mut to_source).await?;
            to_source.shutdown().await?;
            pending().await
        };
        // It ends with the source's side, or a viewer who never closes would keep its place.
        tokio::select! {
            failed = up => failed,
            copied = copy_buf(&mut from_source, &mut to_viewer) => copied.map(drop),
        }
    }

    async fn admit_source(self: Arc<Front>, mut socket: TcpStream, from: IpAddr) -> io::Result<()> {
        wire::configure(&socket, DEAD_TIMEOUT)?;
        let greeting = async {
            socket.read_u8().await?;
            let mut stream = self.identity.acceptor.accept(socket).await?;
            let hello = wire::receive(&mut stream).await?;
            Ok::<_, io::Error>((stream, hello))
        };
        let (stream, hello) = timeout(TIMEOUT, greeting).await??;
        let (mut reader, mut writer) = split(stream);
        if !matches!(hello, ToFront::Hello(secret) if self.identity.admits(&secret)) {
            self.note_refusal(
                from,
                "its secret is wrong; send the streamer the present address",
            );
            return wire::send(&mut writer, &ToSource::WrongSecret).await;
        }
        let (sender, mut messages) = mpsc::channel(QUEUE);
        let is_first = {
            let mut state = self.state();
            let source = state.source.get_or_insert((from, sender.clone()));
            source.1.same_channel(&sender)
        };
        if !is_first {
            self.note_refusal(from, "another source is connected");
            return wire::send(&mut writer, &ToSource::Busy).await;
        }
        info!("the source has connected from {from}");
        let write = async {
            let welcome = ToSource::Welcome(self.port, self.gateway.behind_nat);
            wire::send(&mut writer, &welcome).await?;
            while let Some(message) = messages.recv().await {
                wire::send(&mut writer, &message).await?;
            }
            Ok(())
        };
        let ended = tokio::select! {
            ended = write => ended,
            ended = self.obey(&mut reader, &sender) => ended,
        };
        self.close().await;
        *self.state() = State::default();
        info!("the source has left");
        ended
    }

    /// Opens and closes the ports of challenges, and no other, as the source asks.
    async fn obey(
        self: &Arc<Front>,
        source: &mut (impl AsyncRead + Unpin),
        answers: &mpsc::Sender<ToSource>,
    ) -> io::Result<()> {
        let mut challenge = JoinSet::new();
        loop {
            let request = wire::receive(source).await?;
            challenge.shutdown().await;
            self.close().await;
            let port = match request {
                ToFront::Open(port @ (443 | 80)) => port,
                ToFront::Close => continue,
                _ => return Err(io::ErrorKind::InvalidData.into()),
            };
            let bound = sockets::listen_everywhere(port);
            let is_bound = bound.is_ok() || port == self.port;
            let listener = bound.or_else(|_| sockets::listen_everywhere(0))?;
            let is_open = match self.gateway.behind_nat {
                None => is_bound,
                Some(_) => self.gateway.may_ask && self.map(port, &listener).await,
            };
            challenge.spawn(self.clone().pass_challenge(listener));
            let answered = answers.send(ToSource::Opened(is_open)).await;
            answered.map_err(io::Error::other)?;
        }
    }

    async fn map(&self, port: u16, to: &TcpListener) -> bool {
        let to = to.local_addr().map_or(0, |it| it.port());
        let mut mapping = self.mapping.lock().await;
        *mapping = BriefMapping::request(port, to).await;
        mapping.is_some()
    }

    async fn pass_challenge(self: Arc<Front>, listener: TcpListener) {
        let accept = async {
            let mut connections = JoinSet::new();
            loop {
                let (socket, from, place) = self.accept(&listener).await;
                while connections.try_join_next().is_some() {}
                let front = self.clone();
                connections.spawn(async move {
                    let _place = place;
                    front.pass(socket, from).await
                });
            }
        };
        let _: Result<(), _> = timeout(CHALLENGE_TIMEOUT, accept).await;
        self.close().await;
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
