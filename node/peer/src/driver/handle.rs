//! The handles through which the rest of a process reaches the task of a peer.

use super::{
    Clock, Fault,
    shard_trace::ShardEvent,
    status::{AgreementStatus, PeerStatus},
};
use bytes::Bytes;
use hamlet_consensus::reconfiguration::Way;
use hamlet_overlay::{
    base::{digest::Claim, identity::PeerId, time::Time},
    cluster::command::{ClusterCommand, LogEntry},
    io::{self, Cut, Event, Segment},
    message::{Channel, Receipt},
    network::{
        genesis::Network,
        roster::amendment::{AmendError, Amendment},
        view::{SegmentNumber, StreamNumber},
    },
    stream::Reception,
    topic,
};
use std::{collections::BTreeMap, sync::Arc};
use tokio::sync::{broadcast, mpsc, oneshot, watch};

/// Messages about learning that may wait.
const LESSONS: usize = 64;
/// Messages of a channel that may wait.
const MAIL: usize = 128;

/// The peer has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the peer has stopped")]
pub struct Stopped;

/// Why a segment was not published.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PublishError {
    /// The peer refused it.
    #[error(transparent)]
    Refused(#[from] io::PublishError),
    /// The peer has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// The network in the term that a peer is in, from now on.
pub type Terms = watch::Receiver<Arc<Network>>;

/// A request to the task that owns the peer.
pub(super) enum Request {
    Publish(
        Cut,
        oneshot::Sender<Result<SegmentNumber, io::PublishError>>,
    ),
    EndStream(oneshot::Sender<BTreeMap<PeerId, Receipt>>),
    Subscribe(
        StreamNumber,
        oneshot::Sender<broadcast::Receiver<Arc<Segment>>>,
    ),
    Claim(StreamNumber, SegmentNumber, oneshot::Sender<Option<Claim>>),
    Status(oneshot::Sender<PeerStatus>),
    Receptions(oneshot::Sender<BTreeMap<StreamNumber, Reception>>),
    Say(LogEntry, oneshot::Sender<Option<ClusterCommand>>),
    Agreement(oneshot::Sender<AgreementStatus>),
    Learn(mpsc::Sender<(PeerId, Bytes)>),
    Teach(PeerId, Bytes),
    Topics(oneshot::Sender<watch::Receiver<Option<topic::Standing>>>),
    Way(oneshot::Sender<Vec<Way>>),
    Listen(Channel, mpsc::Sender<(PeerId, Bytes)>),
    Send(Channel, Vec<PeerId>, Bytes),
    Listeners(oneshot::Sender<Vec<PeerId>>),
    Amend(
        Amendment,
        oneshot::Sender<Result<Option<Terms>, AmendError>>,
    ),
    Leave,
    Misbehave(Option<Fault>),
    Mute,
    Shutdown(oneshot::Sender<()>),
    /// Stop at once without a word to anybody, as after `kill -9`.
    Kill,
}

/// A handle of a running peer. The peer stops when it is told to, or when the last clone is gone.
#[derive(Clone, Debug)]
pub struct PeerHandle {
    pub(super) me: PeerId,
    pub(super) clock: Clock,
    pub(super) started: Time,
    pub(super) terms: Terms,
    pub(super) requests: mpsc::Sender<Request>,
    pub(super) events: broadcast::WeakSender<(Time, Event)>,
    pub(super) shard_events: broadcast::WeakSender<ShardEvent>,
}

impl PeerHandle {
    /// The key of this peer.
    pub fn id(&self) -> PeerId {
        self.me
    }

    /// The time by the peer's clock, to which the times of its events belong.
    pub fn now(&self) -> Time {
        self.clock.now()
    }

    /// Publishes the next segment of this peer's own stream, cut now.
    pub async fn publish(&self, cut: Cut) -> Result<SegmentNumber, PublishError> {
        Ok(self.ask(|answer| Request::Publish(cut, answer)).await??)
    }

    /// Tells the connected peers that this peer's stream has ended, and returns what each has of its end so far. It may publish again.
    pub async fn end_stream(&self) -> Result<BTreeMap<PeerId, Receipt>, Stopped> {
        self.ask(Request::EndStream).await
    }

    /// The segments of a stream from now on, verified and in order. A reader that falls more than a
    /// minute behind misses some and is told how many.
    pub async fn subscribe(
        &self,
        stream: StreamNumber,
    ) -> Result<broadcast::Receiver<Arc<Segment>>, Stopped> {
        self.ask(|answer| Request::Subscribe(stream, answer)).await
    }

    /// The signed header and Merkle root of a recent segment.
    pub async fn claim(
        &self,
        stream: StreamNumber,
        segment: SegmentNumber,
    ) -> Result<Option<Claim>, Stopped> {
        self.ask(|answer| Request::Claim(stream, segment, answer))
            .await
    }

    /// The peer's events from now on. A reader that falls far behind misses some.
    pub fn events(&self) -> broadcast::Receiver<(Time, Event)> {
        match self.events.upgrade() {
            Some(sender) => sender.subscribe(),
            None => broadcast::channel(1).1,
        }
    }

    /// The shards of traced segments that pass the peer from now on. A reader that falls far behind
    /// misses some.
    pub fn shard_events(&self) -> broadcast::Receiver<ShardEvent> {
        match self.shard_events.upgrade() {
            Some(sender) => sender.subscribe(),
            None => broadcast::channel(1).1,
        }
    }

    /// From now on the peer misbehaves, or no longer does: for demonstrations.
    pub async fn misbehave(&self, fault: Option<Fault>) -> Result<(), Stopped> {
        let asked = self.requests.send(Request::Misbehave(fault)).await;
        asked.map_err(|_| Stopped)
    }

    /// From now on the peer neither relays nor votes: for measurements.
    pub async fn mute(&self) -> Result<(), Stopped> {
        self.requests.send(Request::Mute).await.map_err(|_| Stopped)
    }

    /// The status of the peer.
    pub async fn status(&self) -> Result<PeerStatus, Stopped> {
        self.ask(Request::Status).await
    }

    /// How the peer receives each stream: a cheap part of its status.
    pub async fn receptions(&self) -> Result<BTreeMap<StreamNumber, Reception>, Stopped> {
        self.ask(Request::Receptions).await
    }

    /// Submits a log entry to the peer's cluster. Returns the signed command, or `None` if the peer is not a member.
    pub async fn say(&self, log_entry: LogEntry) -> Result<Option<ClusterCommand>, Stopped> {
        self.ask(|answer| Request::Say(log_entry, answer)).await
    }

    /// The status of agreement in the peer's cluster.
    pub async fn agreement(&self) -> Result<AgreementStatus, Stopped> {
        self.ask(Request::Agreement).await
    }

    /// Whatever linked peers say about learning from now on. A reader that falls behind misses some.
    pub async fn learn(&self) -> Result<mpsc::Receiver<(PeerId, Bytes)>, Stopped> {
        let (sender, receiver) = mpsc::channel(LESSONS);
        let asked = self.requests.send(Request::Learn(sender)).await;
        asked.map(|()| receiver).map_err(|_| Stopped)
    }

    /// Sends something about learning to a linked peer, after everything else.
    pub async fn teach(&self, to: PeerId, body: Bytes) -> Result<(), Stopped> {
        let asked = self.requests.send(Request::Teach(to, body)).await;
        asked.map_err(|_| Stopped)
    }

    /// Whatever linked peers send over a channel from now on. A reader that falls behind misses some.
    pub async fn listen(
        &self,
        channel: Channel,
    ) -> Result<mpsc::Receiver<(PeerId, Bytes)>, Stopped> {
        let (sender, receiver) = mpsc::channel(MAIL);
        let asked = self.requests.send(Request::Listen(channel, sender)).await;
        asked.map(|()| receiver).map_err(|_| Stopped)
    }

    /// Sends something over a channel, to those of these peers that are linked.
    pub async fn send(
        &self,
        channel: Channel,
        to: Vec<PeerId>,
        body: Bytes,
    ) -> Result<(), Stopped> {
        let asked = self.requests.send(Request::Send(channel, to, body)).await;
        asked.map_err(|_| Stopped)
    }

    /// The connected peers that services may talk to.
    pub async fn listeners(&self) -> Result<Vec<PeerId>, Stopped> {
        self.ask(Request::Listeners).await
    }

    /// What the peer knows of its cluster's topics, from now on.
    pub async fn topics(&self) -> Result<watch::Receiver<Option<topic::Standing>>, Stopped> {
        self.ask(Request::Topics).await
    }

    /// The steps that lead from the founding of the peer's cluster to its newest epoch.
    pub async fn way(&self) -> Result<Vec<Way>, Stopped> {
        self.ask(Request::Way).await
    }

    /// Has the peer leave the network: it asks its cluster to remove it, and for no other place. An
    /// [event](hamlet_overlay::cluster::Agreed::PutOut) says when that is so.
    pub async fn leave(&self) -> Result<(), Stopped> {
        let asked = self.requests.send(Request::Leave).await;
        asked.map_err(|_| Stopped)
    }

    /// Stops the peer: it says farewell and closes its connections.
    pub async fn shutdown(&self) {
        // A peer that is gone already has nothing left to stop.
        let _ = self.ask(Request::Shutdown).await;
    }

    /// Stops the peer at once, without a word to anybody, as `kill -9` would.
    pub async fn kill(&self) {
        let _ = self.requests.send(Request::Kill).await;
        self.requests.closed().await;
    }

    pub(super) async fn ask<T>(
        &self,
        request: impl FnOnce(oneshot::Sender<T>) -> Request,
    ) -> Result<T, Stopped> {
        let (answer, answered) = oneshot::channel();
        self.requests
            .send(request(answer))
            .await
            .map_err(|_| Stopped)?;
        answered.await.map_err(|_| Stopped)
    }
}
