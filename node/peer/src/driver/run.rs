//! The task that owns a peer.

mod journal;
mod outputs;
pub(super) mod probation;
mod requests;

use super::{
    Clock, Fault, Made, Opened, Origin,
    addresses::Reach,
    amendments,
    handle::{PeerHandle, Request},
    outage::Outage,
    shard_trace::ShardTrace,
    uplink::{SAMPLE_EVERY, Uplink},
};
use crate::storage::journal::{Done, Job, Worker};
use bytes::Bytes;
use hamlet_overlay::{
    base::{identity::PeerId, time::Time},
    io::{self, Event, Input, Segment},
    message::Channel,
    network::{
        genesis::Network,
        view::{SegmentNumber, StreamNumber},
    },
    topic::{self, Ledger},
};
use hamlet_transport::{Route, Transport, TransportEvent, Way};
use std::{
    collections::{BTreeMap, BTreeSet},
    pin::Pin,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use tokio::{
    sync::{broadcast, mpsc, oneshot, watch},
    time::{MissedTickBehavior, Sleep, interval, sleep_until},
};

/// Requests that may wait for the peer's task.
const REQUESTS: usize = 64;
/// Events that a slow reader may be behind.
const EVENTS: usize = 4096;
/// How often topics are told who is heard, while their ledger stays the same.
const TELL_TOPICS: Duration = Duration::from_millis(200);
/// How often the peers around are remembered.
const LOOK_AROUND: Duration = Duration::from_secs(5);
/// Frames handled before what they caused is sent and requests get their turn.
const FRAMES_AT_ONCE: usize = 64;
/// A journal that fails within this time after it came back has hardly recovered.
const SOON: Duration = Duration::from_secs(60);

/// Starts the task of a peer.
pub(super) fn spawn<T: Transport>(origin: Origin, made: Made, transport: T) -> PeerHandle {
    let (request_sender, requests) = mpsc::channel(REQUESTS);
    let (events, _) = broadcast::channel(EVENTS);
    let tap = ShardTrace::new();
    let clock = origin.config.clock;
    let terms = watch::Sender::new(Arc::new(made.peer.view().founding.clone()));
    let handle = PeerHandle {
        me: origin.me,
        clock,
        started: clock.now(),
        terms: terms.subscribe(),
        requests: request_sender,
        events: events.downgrade(),
        shard_events: tap.weak(),
    };
    let driver = Driver {
        addresses: origin.config.contacts.iter().cloned().collect(),
        uplink: Uplink::default(),
        reach: Reach::new(&origin),
        made,
        transport,
        clock,
        fault: origin.config.fault,
        votes: true,
        terms,
        publish_from: origin.config.publish_from,
        origin,
        events,
        tap,
        wanted: BTreeSet::new(),
        connected: BTreeSet::new(),
        routes: BTreeMap::new(),
        readers: BTreeMap::new(),
        learning: None,
        topics: watch::Sender::new(None),
        told_topics: (None, Time::ZERO),
        channels: BTreeMap::new(),
        alarm: Box::pin(sleep_until(clock.instant(Time::NEVER).into())),
        armed: false,
        published: None,
        outage: None,
        returned: None,
        started: clock.now(),
    };
    hamlet_base::tasks::spawn_vital("the peer", driver.run(requests));
    handle
}

/// How the task ends.
enum End {
    Farewell(Option<oneshot::Sender<()>>),
    Silence,
}

struct Driver<T> {
    origin: Origin,
    made: Made,
    transport: T,
    clock: Clock,
    fault: Option<Fault>,
    /// Whether what the peer says in its cluster's agreement is sent.
    votes: bool,
    terms: watch::Sender<Arc<Network>>,
    events: broadcast::Sender<(Time, Event)>,
    tap: ShardTrace,
    /// The peers with which links are kept up.
    wanted: BTreeSet<PeerId>,
    /// Those of them that are connected.
    connected: BTreeSet<PeerId>,
    /// Where peers can be reached, as the peer last said.
    addresses: BTreeMap<PeerId, Vec<String>>,
    uplink: Uplink,
    /// How the links were made.
    routes: BTreeMap<PeerId, Route>,
    readers: BTreeMap<StreamNumber, broadcast::Sender<Arc<Segment>>>,
    /// Takes what others say about learning.
    learning: Option<mpsc::Sender<(PeerId, Bytes)>>,
    topics: watch::Sender<Option<topic::Standing>>,
    /// The ledger that was told there last, and when.
    told_topics: (Option<Arc<Ledger>>, Time),
    channels: BTreeMap<Channel, mpsc::Sender<(PeerId, Bytes)>>,
    alarm: Pin<Box<Sleep>>,
    armed: bool,
    /// The result for the segment that is being published.
    published: Option<Result<SegmentNumber, io::PublishError>>,
    /// The first segment number that the peer has not used.
    publish_from: SegmentNumber,
    /// Set while the peer takes no part in agreement because its journal failed.
    outage: Option<Outage>,
    /// When the last such time ended.
    returned: Option<Time>,
    started: Time,
    reach: Reach,
}

impl<T: Transport> Driver<T> {
    async fn run(mut self, mut requests: mpsc::Receiver<Request>) {
        // A peer has outputs as soon as it is made.
        self.drain(self.clock.now());
        self.transport.flush();
        let mut look_around = interval(LOOK_AROUND);
        let mut sample = interval(SAMPLE_EVERY);
        sample.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut pace = interval(hamlet_congestion::SAMPLE_EVERY);
        pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let end = loop {
            tokio::select! {
                event = self.transport.next() => match event {
                    Some(event) => self.receive(event),
                    None => break End::Silence,
                },
                () = &mut self.alarm, if self.armed => {
                    self.armed = false;
                    self.input(Input::Wake);
                }
                Some(done) = next_done(&mut self.made.worker) => self.carried_out(done),
                opened = end_of(&mut self.outage) => self.begin_anew(opened),
                _ = look_around.tick() => self.look_around(),
                _ = sample.tick() => {
                    self.sample_uplink();
                    self.review_probation();
                }
                _ = pace.tick() => self.pace(),
                request = requests.recv() => match request {
                    Some(Request::Shutdown(done)) => break End::Farewell(Some(done)),
                    Some(Request::Kill) => break End::Silence,
                    Some(request) => self.serve(request),
                    None => break End::Farewell(None),
                },
            }
            self.tell_topics();
            self.transport.flush();
        };
        match end {
            End::Silence => self.transport.vanish(),
            End::Farewell(done) => {
                self.transport.close().await;
                if let Some(worker) = self.made.worker.take() {
                    worker.close().await;
                }
                if let Some(done) = done {
                    // The asker may have gone.
                    let _ = done.send(());
                }
            }
        }
    }

    /// Handles a transport's event and those that wait behind it.
    fn receive(&mut self, first: TransportEvent) {
        self.handle(first);
        for _ in 1..FRAMES_AT_ONCE {
            match self.transport.try_next() {
                Some(event) => self.handle(event),
                None => return,
            }
        }
    }

    fn handle(&mut self, event: TransportEvent) {
        match event {
            TransportEvent::Frame { from, frame, room } => {
                self.tap.received(self.clock.now(), from, &frame);
                self.input(Input::Frame { from, frame });
                drop(room);
            }
            TransportEvent::Connected(peer) => {
                self.connected.insert(peer);
                self.input(
                    match self
                        .routes
                        .get(&peer)
                        .is_some_and(|it| it.way == Way::Relayed)
                    {
                        true => Input::Relayed(peer),
                        false => Input::Connected(peer),
                    },
                );
            }
            TransportEvent::Visitor(peer) => self.input(Input::Visitor(peer)),
            TransportEvent::Seen(addresses) => self.reach.seen_at = addresses,
            TransportEvent::Forwarded(addresses) => {
                self.reach.forwarded = addresses;
                self.tell_addresses();
            }
            TransportEvent::Made(peer, route) => {
                self.reach.note(&route);
                self.routes.insert(peer, route);
            }
            TransportEvent::Uplink(bits_per_s) => {
                self.uplink.measured = bits_per_s;
                self.made.peer.measure_uplink(bits_per_s);
            }
            TransportEvent::Disconnected(peer) => {
                self.connected.remove(&peer);
                self.routes.remove(&peer);
                self.input(Input::Disconnected(peer));
            }
        }
    }

    /// Tells the handles the term that the peer is in.
    fn tell_term(&self) {
        let network = self.made.peer.view().founding.clone();
        if network.owner() == Some(self.origin.me) {
            amendments::keep(&self.origin.config, &self.terms.borrow(), &network);
        }
        self.terms.send_replace(Arc::new(network));
    }

    /// Tells others where this peer can be reached, if they cannot know it.
    fn tell_addresses(&mut self) {
        let Some(addresses) = self.reach.news(&self.origin) else {
            return;
        };
        tracing::info!(
            "telling others to reach this peer at {}",
            addresses.join(", ")
        );
        let since = SystemTime::now().duration_since(UNIX_EPOCH);
        let unix_ms = since.map_or(0, |since| since.as_millis() as u64);
        self.input(Input::Addresses { unix_ms, addresses });
    }

    /// Passes the peer's current state to the topic replica, if there is one.
    fn tell_topics(&mut self) {
        let ledger = self.made.peer.state().and_then(|state| state.ledger());
        let ((told, at), now) = (&self.told_topics, self.clock.now());
        let is_same = ledger.map(Arc::as_ptr) == told.as_ref().map(Arc::as_ptr);
        if self.topics.is_closed() || is_same && now.since(*at) < TELL_TOPICS {
            return;
        }
        self.told_topics = (ledger.cloned(), now);
        match self.made.worker {
            Some(_) => self.hand_over(Job::Tell(self.topics.clone(), self.made.peer.topics())),
            None => drop(self.topics.send_replace(None)),
        }
    }

    /// The rates of all streams together, and of its own.
    fn stream_rates(&self) -> (u64, u64) {
        let (peer, mut all, mut own) = (&self.made.peer, 0, 0);
        for (number, publisher) in (0..).zip(&peer.view().publishers[..]) {
            let rate = peer.reception(number).map_or(0, |it| it.bits_per_s);
            all += rate;
            own += rate * u64::from(publisher.stream == self.origin.me);
        }
        (all, own)
    }

    fn sample_uplink(&mut self) {
        let (limit, (_, own)) = (self.origin.config.upload_bits_per_s, self.stream_rates());
        self.uplink.sample(&self.transport.report(), limit, own);
    }

    /// Tells the transport of the streams, and the peer of the line.
    fn pace(&mut self) {
        let (all, own) = self.stream_rates();
        self.transport.set_publishing(own > 0);
        self.transport
            .expect_uplink(self.made.peer.uplink_estimate());
        self.transport.pace(hamlet_congestion::floor(all));
        let is_congested = self.transport.is_line_congested();
        self.made.peer.set_line_congested(is_congested);
    }

    /// Remembers the peers around, and asks them for the ends of silent streams.
    fn look_around(&mut self) {
        self.made.peer.ask_for_heads(self.clock.now());
        self.drain(self.clock.now());
        self.tell_addresses();
        let (state, own) = (self.made.peer.state(), self.around());
        let cards = state.into_iter().flat_map(|state| state.cards());
        let cards = cards.map(|card| (card.peer, &card.addresses));
        // Members that a roster has placed have no card in their cluster's log.
        let has_roster = self.terms.borrow().roster().is_some();
        let placed = own.own.members().iter().filter(|_| has_roster);
        let placed = placed.filter_map(|peer| Some((*peer, self.addresses.get(peer)?)));
        let mut around: BTreeMap<PeerId, &Vec<String>> = cards.chain(placed).collect();
        around.retain(|peer, _| self.connected.contains(peer));
        let around = around.into_iter().map(|(peer, at)| (peer, at.clone()));
        if self.made.peer_cache.meet(around.collect()) {
            self.hand_over(Job::Meet(self.made.peer_cache.met().clone()));
        }
    }

    fn input(&mut self, input: Input) {
        let now = self.clock.now();
        self.made.peer.handle(now, input);
        self.drain(now);
    }
}

/// Waits until the journal can be used again after an outage; for ever if there is none.
async fn end_of(outage: &mut Option<Outage>) -> Opened {
    match outage {
        Some(outage) => outage.end().await,
        None => std::future::pending().await,
    }
}

/// The next result of the agreement thread; `None` if there is none.
async fn next_done(worker: &mut Option<Worker>) -> Option<Done> {
    match worker {
        Some(worker) => worker.done.recv().await,
        None => None,
    }
}
