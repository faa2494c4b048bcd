//! The WebSockets of one tab.
//!
//! With loss-based congestion control, one TCP connection over a lossy line carries only a part of a stream. So a tab may get
//! *extra* sockets, which take turns with its shards. In place of each such shard, `{"via": …}` on the first socket names the
//! one that has it, and the tab reads all messages in their order.
//!
//! Each message costs a browser a task. So shards that follow each other on the first socket go as one *bundle*:
//! the byte [`BUNDLE`], and then each shard after its length, a big-endian `u32`.

use axum::extract::ws::{Message, WebSocket};
use bytes::{BufMut, Bytes};
use futures::{FutureExt, SinkExt, StreamExt};
use serde_json::json;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, ready},
};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    time::Instant,
};

/// A socket is planned to carry this rate: under half of what Cubic does at 1 % loss and a round trip of 100 ms.
const BITS_PER_SOCKET: u64 = 500_000;
/// The most extra sockets of one tab, and of all.
const EXTRAS: usize = 12;
const ALL_EXTRAS: usize = 384;
/// The first socket is flushed after this many bytes, before it takes more.
const BATCH_BYTES: usize = 32 << 10;
/// No other binary message begins with this byte.
const BUNDLE: u8 = 0xff;

/// A socket has ended or failed.
pub(crate) struct Closed;

impl From<axum::Error> for Closed {
    fn from(_: axum::Error) -> Closed {
        Closed
    }
}

/// An extra socket, with the tab's number for it.
type Extra = (u8, WebSocket);

/// Takes extra sockets to their sessions.
pub struct Switchboard {
    sessions: Mutex<BTreeMap<u64, mpsc::Sender<Extra>>>,
    room: Arc<Semaphore>,
}

impl Switchboard {
    pub fn new() -> Switchboard {
        Switchboard {
            sessions: Mutex::default(),
            room: Arc::new(Semaphore::new(ALL_EXTRAS)),
        }
    }

    /// Gives a socket to the session with this secret, or closes it.
    pub fn connect(&self, secret: u64, extra: Extra) {
        if let Some(session) = self.sessions().get(&secret) {
            let _ = session.try_send(extra);
        }
    }

    fn sessions(&self) -> MutexGuard<'_, BTreeMap<u64, mpsc::Sender<Extra>>> {
        self.sessions.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The extra sockets that a tab may open.
struct Grant {
    secret: u64,
    room: OwnedSemaphorePermit,
    arrivals: mpsc::Receiver<Extra>,
}

pub(crate) struct Sockets<'a> {
    first: &'a mut WebSocket,
    /// What the first has not taken yet; and since when, and for how many bytes, it has not been flushed.
    queue: VecDeque<Message>,
    unflushed: Option<(Instant, usize)>,
    /// The bundle that follows the queue.
    bundle: Vec<u8>,
    /// The one whose turn it is comes first.
    extras: VecDeque<Extra>,
    grant: Option<Grant>,
}

impl<'a> Sockets<'a> {
    pub fn new(first: &'a mut WebSocket) -> Self {
        Sockets {
            first,
            queue: VecDeque::new(),
            unflushed: None,
            bundle: Vec::new(),
            extras: VecDeque::new(),
            grant: None,
        }
    }

    /// Lets the tab open enough extra sockets for this rate, if the node has room for them.
    pub fn widen(&mut self, switchboard: &Switchboard, bits_per_s: u64) -> Option<()> {
        let wanted = (bits_per_s / BITS_PER_SOCKET).min(EXTRAS as u64) as usize;
        let more = wanted
            .checked_sub(self.granted().map_or(0, |(_, count)| count))
            .filter(|_| wanted > 1)?;
        let room = switchboard
            .room
            .clone()
            .try_acquire_many_owned(more as u32)
            .ok()?;
        if let Some(grant) = &mut self.grant {
            grant.room.merge(room);
        } else {
            let (secret, (session, arrivals)) = (getrandom::u64().ok()?, mpsc::channel(EXTRAS));
            let mut sessions = switchboard.sessions();
            sessions.retain(|_, it| !it.is_closed());
            sessions.insert(secret, session);
            self.grant = Some(Grant {
                secret,
                room,
                arrivals,
            });
        }
        Some(())
    }

    /// The secret with which the tab opens extra sockets, and how many it may have.
    pub fn granted(&self) -> Option<(u64, usize)> {
        self.grant
            .as_ref()
            .map(|it| (it.secret, it.room.num_permits()))
    }

    /// Since when the first socket has not taken all.
    pub fn unflushed(&self) -> Option<Instant> {
        self.unflushed.map(|it| it.0)
    }

    /// Queues a message for the first socket.
    pub fn send(&mut self, message: Message) {
        self.count_unflushed(message.clone().into_data().len());
        self.end_bundle();
        self.queue.push_back(message);
    }

    fn count_unflushed(&mut self, bytes: usize) {
        self.unflushed.get_or_insert_with(|| (Instant::now(), 0)).1 += bytes;
    }

    fn end_bundle(&mut self) {
        if !self.bundle.is_empty() {
            self.queue
                .push_back(Message::binary(std::mem::take(&mut self.bundle)));
        }
    }

    pub fn send_json(&mut self, value: serde_json::Value) {
        self.send(Message::text(value.to_string()));
    }

    /// Pings the first socket, and keeps reverse proxies from closing idle extra ones.
    pub fn ping(&mut self) {
        self.send(Message::Ping(Bytes::new()));
        for (_, socket) in &mut self.extras {
            // One that is busy needs none, and one that has failed fails again.
            let _ = socket.feed(Message::Pong(Bytes::new())).now_or_never();
        }
    }

    /// Sends a shard, after [`Sockets::poll_ready`].
    pub fn send_shard(&mut self, shard: Bytes) -> Result<(), Closed> {
        if let Some((number, socket)) = self.extras.front_mut() {
            socket.start_send_unpin(Message::Binary(shard))?;
            let via = json!({ "via": number });
            self.extras.rotate_left(1);
            self.send_json(via);
        } else {
            if self.bundle.is_empty() {
                self.bundle.put_u8(BUNDLE);
            }
            self.bundle.put_u32(shard.len() as u32);
            self.bundle.put_slice(&shard);
            self.count_unflushed(shard.len());
        }
        Ok(())
    }

    /// Waits until the system would take another shard. Until then video stays in the hub, which can drop it.
    pub fn poll_ready(&mut self, cx: &mut Context) -> Poll<Result<(), Closed>> {
        if self
            .unflushed
            .is_some_and(|(_, bytes)| bytes >= BATCH_BYTES)
        {
            ready!(self.poll_flush_first(cx))?;
        }
        for _ in 0..self.extras.len() {
            let (_, socket) = &mut self.extras[0];
            if socket.poll_flush_unpin(cx)?.is_ready() && socket.poll_ready_unpin(cx)?.is_ready() {
                return Poll::Ready(Ok(()));
            }
            self.extras.rotate_left(1);
        }
        if self.extras.is_empty() {
            Poll::Ready(Ok(()))
        } else {
            Poll::Pending
        }
    }

    /// Writes what was sent, and waits for the tab's next message.
    pub fn poll_receive(&mut self, cx: &mut Context) -> Poll<Result<Message, Closed>> {
        while let Some(grant) = &mut self.grant
            && let Poll::Ready(Some(extra)) = grant.arrivals.poll_recv(cx)
        {
            if self.extras.len() < grant.room.num_permits() {
                self.extras.push_front(extra);
                cx.waker().wake_by_ref();
            }
        }
        let _ = self.poll_flush_first(cx)?;
        for (_, socket) in &mut self.extras {
            let _ = socket.poll_flush_unpin(cx)?;
            // A tab says nothing there.
            if socket.poll_next_unpin(cx).is_ready() {
                return Poll::Ready(Err(Closed));
            }
        }
        self.first
            .poll_next_unpin(cx)
            .map(|it| Ok(it.ok_or(Closed)??))
    }

    fn poll_flush_first(&mut self, cx: &mut Context) -> Poll<Result<(), Closed>> {
        self.end_bundle();
        loop {
            ready!(self.first.poll_ready_unpin(cx))?;
            let Some(message) = self.queue.pop_front() else {
                break;
            };
            self.first.start_send_unpin(message)?;
        }
        ready!(self.first.poll_flush_unpin(cx))?;
        self.unflushed = None;
        Poll::Ready(Ok(()))
    }
}
