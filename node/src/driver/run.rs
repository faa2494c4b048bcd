//! The task that owns a peer.

use super::{
    Clock, Fault, Made, Opened, Origin,
    addresses::Reach,
    amendments,
    handle::{PeerHandle, Request, Terms},
    outage::Outage,
    shard_trace::ShardTrace,
    status::{AgreementStatus, KnownEvidence, LinkStatus, PeerStatus},
    uplink::{SAMPLE_EVERY, Uplink},
};
use crate::{
    storage::journal::{Done, Job, Worker},
    transport::{Parcel, Route, Transport, TransportEvent},
};
use bytes::Bytes;
use hamlet_overlay::{
    base::{identity::PeerId, time::Time},
    cluster::order::{Order, Saying},
    io::{self, Class, Cut, Event, Input, Output, Refusal, Segment},
    message::{CHANNELS, Channel, LEARNING},
    network::{
        genesis::Network,
        roster::amendment::{AmendError, Amendment},
        view::{self, SegmentNumber, StreamNumber, View},
    },
    stream::Reception,
    topic::{self, Ledger},
};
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
/// Segments that a slow reader may be behind: a minute at the default length of a segment.
const SEGMENTS: usize = 256;
/// Events that a slow reader may be behind.
const EVENTS: usize = 4096;
/// How often topics are told who is heard, while their ledger stays the same.
const TELL_TOPICS: Duration = Duration::from_millis(200);
/// How often the peers around are remembered.
const LOOK_AROUND: Duration = Duration::from_secs(5);
/// With more addresses than this, those of peers that are not wanted are forgotten.
const MAX_ADDRESSED: usize = 2048;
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
    tokio::spawn(driver.run(requests));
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
                _ = sample.tick() => self.sample_uplink(),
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
            TransportEvent::Connected(peer, version) => {
                self.connected.insert(peer);
                self.input(
                    match self.routes.get(&peer).is_some_and(Route::is_circuit) {
                        true => Input::Relayed(peer, version),
                        false => Input::Connected(peer, version),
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

    fn serve(&mut self, request: Request) {
        // If the asker has gone meanwhile, nobody misses the answer.
        match request {
            Request::Publish(cut, answer) => {
                let _ = answer.send(self.publish(cut));
            }
            Request::Subscribe(stream, answer) => {
                let _ = answer.send(self.subscribe(stream));
            }
            Request::Claim(stream, segment, answer) => {
                let _ = answer.send(self.made.peer.claim(stream, segment));
            }
            Request::Status(answer) => {
                let _ = answer.send(self.status());
            }
            Request::Receptions(answer) => drop(answer.send(self.receptions())),
            Request::Say(saying, answer) => {
                let _ = answer.send(self.say(saying));
            }
            Request::Agreement(answer) => {
                let _ = answer.send(self.agreement());
            }
            Request::Learn(sender) => self.learning = Some(sender),
            Request::Teach(to, body) => self.input(Input::Learning(to, body)),
            Request::Listen(channel, sender) => drop(self.channels.insert(channel, sender)),
            Request::Send(channel, to, body) => self.input(Input::Channel(channel, to, body)),
            Request::Listeners(answer) => {
                let _ = answer.send(self.made.peer.understanding(CHANNELS));
            }
            Request::Topics(answer) => drop(answer.send(self.topics.subscribe())),
            Request::Way(answer) => drop(answer.send(self.made.peer.way())),
            Request::Amend(amendment, answer) => drop(answer.send(self.amend(amendment))),
            Request::Leave => self.input(Input::Leave),
            Request::Mute => (self.fault, self.votes) = (Some(Fault::Silent), false),
            Request::Misbehave(fault) => self.fault = fault,
            Request::Shutdown(_) | Request::Kill => {}
        }
    }

    fn publish(&mut self, cut: Cut) -> Result<SegmentNumber, io::PublishError> {
        self.published = None;
        self.input(Input::Publish(cut));
        self.published
            .take()
            .unwrap_or(Err(io::PublishError::NotAPublisher))
    }

    fn amend(&mut self, amendment: Amendment) -> Result<Option<Terms>, AmendError> {
        // The peer plans its roll call by the time of its last input.
        self.input(Input::Wake);
        let terms = self
            .made
            .peer
            .amend(amendment)?
            .then(|| self.terms.subscribe());
        self.drain(self.clock.now());
        Ok(terms)
    }

    /// Tells the handles the term that the peer is in.
    fn tell_term(&self) {
        let network = self.made.peer.view().founding.clone();
        if network.owner() == Some(self.origin.me) {
            amendments::keep(&self.origin.config, &self.terms.borrow(), &network);
        }
        self.terms.send_replace(Arc::new(network));
    }

    /// The peer's cluster and those around in its term, even while the term before still governs the streams.
    fn around(&self) -> Arc<view::Epoch> {
        let view = self.made.peer.view();
        let is_past = view.newest().own.term() != view.founding.term_tag();
        let coming = is_past.then(|| View::at_start(&view.founding, self.origin.me));
        coming.flatten().as_ref().unwrap_or(view).newest().clone()
    }

    fn subscribe(&mut self, stream: StreamNumber) -> broadcast::Receiver<Arc<Segment>> {
        if let Some(sender) = self.readers.get(&stream) {
            return sender.subscribe();
        }
        let (sender, receiver) = broadcast::channel(SEGMENTS);
        self.readers.insert(stream, sender);
        self.input(Input::Subscribe(stream));
        receiver
    }

    fn receptions(&self) -> BTreeMap<StreamNumber, Reception> {
        let streams = (0..=StreamNumber::MAX).take(self.terms.borrow().publishers().len());
        let reception = |stream| Some((stream, self.made.peer.reception(stream)?));
        streams.filter_map(reception).collect()
    }

    fn status(&self) -> PeerStatus {
        let Made {
            peer, peer_cache, ..
        } = &self.made;
        let mut wanted = self.wanted.clone();
        wanted.extend(peer.view().links(self.origin.me));
        let addresses = wanted
            .iter()
            .filter_map(|peer| Some((*peer, self.addresses.get(peer)?.clone())));
        let links = wanted.iter().map(|&peer| LinkStatus {
            peer,
            connected: self.connected.contains(&peer),
        });
        PeerStatus {
            peer: self.origin.me.to_string(),
            links: links.collect(),
            addresses: addresses.collect(),
            receptions: self.receptions(),
            fitting_bits_per_s: self.uplink.fitting_rate(),
            routes: self.routes.clone(),
            network: self.terms.borrow().clone(),
            around: self.around(),
            places: peer.state().map(|state| state.places()),
            clusters: peer.state().map(|state| state.clusters()),
            listening: self.origin.listening.clone(),
            met: peer_cache.met().clone(),
            seen_at: self.reach.seen_at.clone(),
            forwarded: self.reach.forwarded.clone(),
            inbound_hosts: self.reach.inbound_hosts(),
            external_addresses: self.origin.config.addresses.clone(),
            uplink_bits_per_s: self.uplink.measured,
            learners: peer.understanding(LEARNING),
            running_ms: self.clock.now().since(self.started).as_millis() as u64,
            report: peer.report().clone(),
            transport: self.transport.report(),
        }
    }

    /// Submits a statement to the cluster. Returns the order, if the peer is a member.
    fn say(&mut self, saying: Saying) -> Option<Order> {
        self.made.peer.state()?;
        let order = self.made.peer.say(saying)?;
        self.input(Input::Propose(order.clone()));
        Some(order)
    }

    fn agreement(&self) -> AgreementStatus {
        let peer = &self.made.peer;
        let entries = peer.state().map(|state| state.entries().cloned().collect());
        let bars = peer
            .state()
            .map(|state| state.bars().map(|(_, bar)| *bar).collect());
        AgreementStatus {
            standing: peer.standing(),
            entries: entries.unwrap_or_default(),
            evidence: self.evidence(),
            bars: bars.unwrap_or_default(),
            failed: self.outage.as_ref().map(|outage| outage.why.clone()),
            now: self.clock.now(),
        }
    }

    fn evidence(&self) -> Vec<KnownEvidence> {
        let born = self.clock.unix_ms_at_zero();
        let known = self.made.peer.known_evidence();
        let known = known.map(|(evidence, culprit, heard_ms)| KnownEvidence {
            evidence: evidence.clone(),
            culprit,
            heard_unix_ms: born.saturating_add_signed(heard_ms),
        });
        known.collect()
    }

    /// Handles a result of the agreement thread.
    fn carried_out(&mut self, done: Done) {
        match done {
            Done::Send { .. } if !self.votes => {}
            Done::Send { to, frame, class } => {
                let parcel = Parcel {
                    frame,
                    class,
                    stream: None,
                    segment: SegmentNumber::MAX,
                };
                self.transport.send(&to, parcel);
            }
            Done::Checked(name, verdict) => self.input(Input::Checked(name, verdict)),
            Done::Failed(error) => self.leave_agreement(&error),
        }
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

    /// Tells the keeper of topics, if there is one, what the peer knows now.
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
        self.transport.pace(hamlet_congestion::floor(all));
        let is_congested = self.transport.is_line_congested();
        self.made.peer.set_line_congested(is_congested);
    }

    /// Remembers the peers around.
    fn look_around(&mut self) {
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

    /// Hands a job to the agreement thread, if there is one.
    fn hand_over(&mut self, job: Job) {
        let Some(worker) = &mut self.made.worker else {
            return;
        };
        if let Err(stuck) = worker.carry_out(job) {
            match worker.failure() {
                Some(error) => self.leave_agreement(&error),
                None => self.leave_agreement(&stuck),
            }
        }
    }

    /// Takes the peer out of agreement: it may say nothing there that is not on disk first.
    fn leave_agreement(&mut self, why: &dyn std::error::Error) {
        tracing::error!(
            "this peer takes no part in its cluster's agreement until its journal can be written again: {why}"
        );
        self.made.peer.leave_agreement();
        self.made.worker = None;
        let now = self.clock.now();
        let soon = self.returned.is_some_and(|at| now.since(at) < SOON);
        let path = self.origin.config.journal.clone();
        self.outage = path.map(|path| Outage::begin(why.to_string(), path, soon));
    }

    /// Begins the peer anew, as in a new process, now that the journal can be used again.
    fn begin_anew(&mut self, opened: Opened) {
        self.outage = None;
        self.returned = Some(self.clock.now());
        self.made = match self.origin.make_anew(opened, self.publish_from) {
            Ok(made) => made,
            Err(error) => return self.leave_agreement(&error),
        };
        tracing::info!("this peer takes part in its cluster's agreement again");
        self.tell_term();
        self.connected.clear();
        self.reach.forget_told();
        self.made.peer.measure_uplink(self.uplink.measured);
        for peer in std::mem::take(&mut self.wanted) {
            self.transport.release(peer);
        }
        let readers: Vec<StreamNumber> = self.readers.keys().copied().collect();
        for stream in readers {
            self.input(Input::Subscribe(stream));
        }
        self.drain(self.clock.now());
    }

    fn input(&mut self, input: Input) {
        let now = self.clock.now();
        self.made.peer.handle(now, input);
        self.drain(now);
    }

    /// Does what the peer asks for.
    fn drain(&mut self, now: Time) {
        let mut unread = None;
        while let Some(output) = self.made.peer.poll() {
            match output {
                Output::Card(card) => self.learn(card.peer, card.addresses.clone()),
                Output::Addresses(peer, addresses) => self.learn(peer, addresses),
                Output::Connect(peer) => {
                    self.wanted.insert(peer);
                    match self.is_expected_by(peer) {
                        true => self.transport.connect(peer),
                        false => self.transport.visit(peer),
                    }
                }
                Output::Release(peer) => {
                    self.wanted.remove(&peer);
                    self.connected.remove(&peer);
                    self.routes.remove(&peer);
                    self.transport.release(peer);
                }
                Output::Send {
                    to,
                    frame,
                    class,
                    stream,
                    segment,
                } => {
                    if !self.withholds(class) {
                        let parcel = Parcel {
                            frame,
                            class,
                            stream,
                            segment,
                        };
                        self.tap.sent(now, &to, &parcel);
                        self.transport.send(&to, parcel);
                    }
                }
                Output::WakeAt(time) => {
                    let at = self.clock.instant(time);
                    self.alarm.as_mut().reset(at.into());
                    self.armed = true;
                }
                Output::Deliver(segment) => unread = self.deliver(segment).or(unread),
                Output::Agreement(step) => {
                    self.hand_over(Job::Step(step));
                }
                Output::Learning(from, body) => {
                    if let Some(learning) = &self.learning {
                        // A model that is lost is followed by the next one.
                        let _ = learning.try_send((from, body));
                    }
                }
                Output::Channel(channel, from, body) => {
                    if let Some(listener) = self.channels.get(&channel) {
                        // Services repeat what is lost.
                        let _ = listener.try_send((from, body));
                    }
                }
                Output::Event(event) => self.report(now, event),
            }
        }
        if let Some(stream) = unread {
            self.readers.remove(&stream);
            self.input(Input::Unsubscribe(stream));
        }
    }

    fn learn(&mut self, peer: PeerId, addresses: Vec<String>) {
        self.transport.learn(peer, &addresses);
        if self.addresses.len() >= MAX_ADDRESSED {
            self.addresses.retain(|peer, _| self.wanted.contains(peer));
        }
        self.addresses.insert(peer, addresses);
    }

    /// Whether another peer knows from the clusters' members that it needs a connection with this one.
    fn is_expected_by(&self, peer: PeerId) -> bool {
        let (view, me) = (self.made.peer.view(), self.origin.me);
        view.newest().own.place(me).is_some() && view.links(me).contains(&peer)
    }

    /// Whether this peer, as an adversary in a demonstration, does not send this.
    fn withholds(&self, class: Class) -> bool {
        match self.fault {
            Some(Fault::Silent) => !matches!(class, Class::Control | Class::Notice),
            None => false,
        }
    }

    /// Hands a segment to the stream's readers. Returns the stream if it has none any more.
    fn deliver(&mut self, segment: Segment) -> Option<StreamNumber> {
        let stream = segment.stream;
        let sender = self.readers.get(&stream)?;
        sender.send(Arc::new(segment)).is_err().then_some(stream)
    }

    fn report(&mut self, now: Time, event: Event) {
        match &event {
            Event::Published { segment, .. } => {
                self.published = Some(Ok(*segment));
                self.publish_from = segment + 1;
            }
            Event::NotPublished(why) => self.published = Some(Err(*why)),
            Event::Term(_) => self.tell_term(),
            // No honest peer sends what cannot be decoded, and its transport does not change a bit.
            Event::Refused {
                from,
                why: Refusal::Malformed,
            } => self.transport.punish(*from),
            _ => {}
        }
        // Nobody may be listening.
        let _ = self.events.send((now, event));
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
