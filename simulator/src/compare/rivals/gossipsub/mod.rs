//! gossipsub 1.2, after the specifications of libp2p.
//!
//! A peer forwards each new segment to its *mesh*, and tells the mesh with IDONTWANT that it has it. At every heartbeat it keeps the
//! mesh between two sizes by GRAFT and PRUNE, drops peers with a negative [`score`], and sends IHAVE to some peers outside the mesh,
//! who fetch with IWANT what they lack.
//!
//! A silent peer grafts and announces, but forwards nothing and answers no IWANT. A polluting one sends messages whose signature
//! fails.

mod score;

use super::Chunks;
use crate::compare::{
    audience::{Conduct, Peer, Segment},
    network::FOUNDING,
    protocol::{Context, Protocol},
};
use fixedbitset::FixedBitSet;
use hamlet_overlay::base::time::{Duration, Time};
use score::{GOSSIP_THRESHOLD, GRAYLIST_THRESHOLD, OPPORTUNISTIC_THRESHOLD, Score};
use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
};

pub const MODEL: &str = "After the specification: mesh, scores, backoff, opportunistic grafting, IHAVE, IWANT and IDONTWANT. The \
    tracker replaces discovery and peer exchange. Outbound quotas, IP colocation and flood publishing are left out. The weights \
    of the score are this model's own.";

/// A signature, the source's key, the topic and a sequence number.
const HEADER_BYTES: usize = 64 + 38 + 24;
/// A control message without message ids, and one id.
const CONTROL_BYTES: (usize, usize) = (20, 22);
/// How many peers a peer dials; it is dialled about as often.
const DIALLED: usize = 10;
/// IHAVE goes to a quarter of the peers outside the mesh, but to this many at least.
const D_LAZY: usize = 6;
/// For how many heartbeats a message is announced.
const GOSSIP_WINDOWS: u32 = 3;
const BACKOFF: Duration = Duration::from_secs(60);
const OPPORTUNISTIC_EVERY: Duration = Duration::from_secs(60);
/// After how long an IWANT without the message is a broken promise.
const PROMISE: Duration = Duration::from_secs(3);
/// After how long a message is asked of another peer.
const ASK_AGAIN: Duration = Duration::from_millis(200);
/// For how long a message waits for the uplink.
const QUEUED_FOR: Duration = Duration::from_secs(2);

#[derive(Clone, Copy)]
pub struct Parameters {
    /// D_low, D and D_high.
    pub degree: [usize; 3],
    pub heartbeat: Duration,
    /// Whether mesh peers that deliver too little are penalised (P3). This also hits honest peers that are always downstream.
    pub expects_deliveries: bool,
    pub chunks: Chunks,
}

/// The first are the defaults of the specification.
pub fn sweep() -> Vec<Parameters> {
    let mut sweep = Vec::new();
    for degree in [[4, 6, 12], [6, 8, 12], [3, 4, 6], [2, 3, 4]] {
        for (heartbeat_ms, expects_deliveries) in
            [(1000, false), (1000, true), (250, false), (250, true)]
        {
            sweep.extend(Chunks::SWEEP.map(|chunks| Parameters {
                chunks,
                degree,
                heartbeat: Duration::from_millis(heartbeat_ms),
                expects_deliveries,
            }));
        }
    }
    sweep
}

impl fmt::Display for Parameters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let with = if self.expects_deliveries {
            "with"
        } else {
            "without"
        };
        let heartbeat = self.heartbeat.as_secs_f64();
        write!(
            f,
            "D {}, heartbeat {heartbeat} s, {with} P3{}",
            self.degree[1], self.chunks
        )
    }
}

pub enum Message {
    Subscribe,
    Graft,
    Prune,
    Publish(Segment),
    Invalid,
    IHave(Vec<Segment>),
    IWant(Vec<Segment>),
    IDontWant(Segment),
}

pub enum Timer {
    Heartbeat,
    /// The uplink has room for the next message.
    Sent,
}

#[derive(Default)]
struct Neighbour {
    score: Score,
    is_dialled: bool,
    /// Whether it has answered; until then it is neither grafted nor told of messages.
    is_subscribed: bool,
    backoff_until: Time,
    /// The segments that it is known to have.
    has: FixedBitSet,
}

impl Neighbour {
    fn is_in_mesh(&self) -> bool {
        self.score.in_mesh_since.is_some()
    }
}

pub struct Gossipsub {
    parameters: Parameters,
    neighbours: BTreeMap<Peer, Neighbour>,
    seen: FixedBitSet,
    /// The segments that are still announced, and when they came.
    recent: VecDeque<(Time, Segment)>,
    /// The IWANTs whose promise is not due yet.
    asked: VecDeque<(Time, Peer, Segment)>,
    /// Messages wait here and not on the uplink, so that an IDONTWANT can still cancel them.
    queue: VecDeque<(Time, Peer, Segment)>,
    is_sending: bool,
    next_opportunity: Time,
}

impl Protocol for Gossipsub {
    type Parameters = Parameters;
    type Message = Message;
    type Timer = Timer;

    const CONNECTS: bool = true;

    fn chunks(parameters: &Parameters) -> u32 {
        parameters.chunks.0
    }

    fn start(&parameters: &Parameters, context: &mut Context<Self>) -> Gossipsub {
        let mut peer = Gossipsub {
            parameters,
            neighbours: BTreeMap::new(),
            seen: FixedBitSet::new(),
            recent: VecDeque::new(),
            asked: VecDeque::new(),
            queue: VecDeque::new(),
            is_sending: false,
            next_opportunity: context.now() + OPPORTUNISTIC_EVERY,
        };
        peer.dial(context);
        // Founders wait until all have connected. Meshes that grow with each arrival end up near D_high, which costs upload.
        let founded = (Time::ZERO + FOUNDING).since(context.now());
        let phase = Duration::from_micros(context.below(parameters.heartbeat.as_micros() as u64));
        context.wake_in(founded + parameters.heartbeat + phase, Timer::Heartbeat);
        peer
    }

    fn publish(&mut self, context: &mut Context<Self>, segment: Segment) {
        self.forward(context, segment);
    }

    fn receive(&mut self, context: &mut Context<Self>, from: Peer, message: Message) {
        let (now, [low, _, high]) = (context.now(), self.parameters.degree);
        if matches!(message, Message::Subscribe) {
            return self.subscribed(context, from, low);
        }
        let Some(neighbour) = self.neighbours.get_mut(&from) else {
            return;
        };
        let score = neighbour
            .score
            .value(now, self.parameters.expects_deliveries);
        match message {
            _ if score < GRAYLIST_THRESHOLD => {}
            Message::Graft if !neighbour.is_in_mesh() => {
                let is_welcome = score >= 0.0 && neighbour.backoff_until <= now;
                neighbour.score.in_mesh_since = Some(now);
                let is_dialled = neighbour.is_dialled;
                if !is_welcome || (self.mesh().len() > high && !is_dialled) {
                    self.prune(context, from);
                }
            }
            Message::Prune => {
                neighbour.score.pruned(now);
                neighbour.backoff_until = now + BACKOFF;
            }
            Message::Publish(segment) => {
                let is_first = !self.seen.contains(segment as usize);
                neighbour.score.delivered(is_first);
                neighbour.has.grow_and_insert(segment as usize);
                if is_first {
                    context.decoded(segment);
                    self.forward(context, segment);
                }
            }
            Message::Invalid if context.conduct() == Conduct::Honest => {
                neighbour.score.invalid_messages += 1.0
            }
            Message::IDontWant(segment) => neighbour.has.grow_and_insert(segment as usize),
            Message::IHave(segments) if score >= GOSSIP_THRESHOLD => {
                self.ask(context, from, segments)
            }
            Message::IWant(segments) if score >= GOSSIP_THRESHOLD => {
                self.queue
                    .extend(segments.into_iter().map(|segment| (now, from, segment)));
                self.send_queued(context);
            }
            _ => {}
        }
    }

    fn wake(&mut self, context: &mut Context<Self>, timer: Timer) {
        match timer {
            Timer::Heartbeat => {
                context.wake_in(self.parameters.heartbeat, Timer::Heartbeat);
                self.update_scores(context);
                self.maintain_mesh(context);
                self.dial(context);
                self.gossip(context);
            }
            Timer::Sent => {
                self.is_sending = false;
                self.send_queued(context);
            }
        }
    }

    fn disconnected(&mut self, _context: &mut Context<Self>, peer: Peer) {
        self.neighbours.remove(&peer);
    }
}

impl Gossipsub {
    fn score(&self, context: &Context<Self>, peer: Peer) -> f64 {
        let score = &self.neighbours[&peer].score;
        score.value(context.now(), self.parameters.expects_deliveries)
    }

    fn those(&self, wanted: impl Fn(Peer, &Neighbour) -> bool) -> Vec<Peer> {
        let all = self.neighbours.iter();
        let those =
            all.filter(|(peer, neighbour)| neighbour.is_subscribed && wanted(**peer, neighbour));
        those.map(|(&peer, _)| peer).collect()
    }

    fn mesh(&self) -> Vec<Peer> {
        self.those(|_, neighbour| neighbour.is_in_mesh())
    }

    /// Keeps up the number of dialled peers that are in the mesh or could be.
    fn dial(&mut self, context: &mut Context<Self>) {
        let usable = self.neighbours.iter().filter(|&(&peer, neighbour)| {
            neighbour.is_dialled
                && neighbour.backoff_until <= context.now()
                && self.score(context, peer) >= 0.0
        });
        let missing = DIALLED.saturating_sub(usable.count());
        if missing == 0 {
            return;
        }
        for peer in context.sample(missing, |peer| !self.neighbours.contains_key(&peer)) {
            self.neighbours.entry(peer).or_default().is_dialled = true;
            context.send_control(peer, Message::Subscribe, CONTROL_BYTES.0);
        }
    }

    /// A peer has connected or answered. During the stream, a mesh that is too small does not wait for the heartbeat.
    fn subscribed(&mut self, context: &mut Context<Self>, peer: Peer, low: usize) {
        let neighbour = self.neighbours.entry(peer).or_default();
        neighbour.is_subscribed = true;
        if !neighbour.is_dialled {
            context.send_control(peer, Message::Subscribe, CONTROL_BYTES.0);
        } else if context.segments_at(context.now()) > 0 && self.mesh().len() < low {
            self.graft(context, 1, 0.0);
        }
    }

    /// Grafts up to `count` random peers with at least this score.
    fn graft(&mut self, context: &mut Context<Self>, count: usize, least: f64) {
        let now = context.now();
        let eligible = self.those(|peer, neighbour| {
            !neighbour.is_in_mesh()
                && neighbour.backoff_until <= now
                && self.score(context, peer) >= least
        });
        for peer in context.choose(eligible, count) {
            self.neighbours.entry(peer).or_default().score.in_mesh_since = Some(now);
            context.send_control(peer, Message::Graft, CONTROL_BYTES.0);
        }
    }

    fn prune(&mut self, context: &mut Context<Self>, peer: Peer) {
        let neighbour = self.neighbours.entry(peer).or_default();
        neighbour.score.pruned(context.now());
        neighbour.backoff_until = context.now() + BACKOFF;
        context.send_control(peer, Message::Prune, CONTROL_BYTES.0);
    }

    fn update_scores(&mut self, context: &Context<Self>) {
        while let Some((_, peer, segment)) = self
            .asked
            .pop_front_if(|(at, ..)| *at + PROMISE <= context.now())
        {
            if !self.seen.contains(segment as usize)
                && let Some(neighbour) = self.neighbours.get_mut(&peer)
            {
                neighbour.score.misbehaviour += 1.0;
            }
        }
        // Nobody has anything to deliver to the source, or before the stream begins.
        let is_idle = context.me() == context.source() || context.segments_at(context.now()) == 0;
        for neighbour in self.neighbours.values_mut() {
            neighbour.score.decay(self.parameters.heartbeat);
            if is_idle {
                neighbour.score.excuse();
            }
        }
    }

    fn maintain_mesh(&mut self, context: &mut Context<Self>) {
        let [low, degree, high] = self.parameters.degree;
        for peer in self.mesh() {
            if self.score(context, peer) < 0.0 {
                self.prune(context, peer);
            }
        }
        let mut mesh = context.choose(self.mesh(), usize::MAX);
        mesh.sort_by(|&one, &other| {
            self.score(context, other)
                .total_cmp(&self.score(context, one))
        });
        if mesh.len() < low {
            self.graft(context, degree - mesh.len(), 0.0);
        } else if mesh.len() > high {
            // The best two thirds of D stay, and random others.
            let others = mesh.split_off(degree * 2 / 3);
            let surplus = mesh.len() + others.len() - degree;
            for peer in context.choose(others, surplus) {
                self.prune(context, peer);
            }
        } else if self.next_opportunity <= context.now() {
            self.next_opportunity = context.now() + OPPORTUNISTIC_EVERY;
            let median = self.score(context, mesh[mesh.len() / 2]);
            if median < OPPORTUNISTIC_THRESHOLD {
                self.graft(context, 2, median.next_up());
            }
        }
    }

    fn gossip(&mut self, context: &mut Context<Self>) {
        let oldest = context.now() - self.parameters.heartbeat * GOSSIP_WINDOWS;
        self.recent.retain(|(at, _)| *at > oldest);
        if self.recent.is_empty() {
            return;
        }
        let segments: Vec<Segment> = self.recent.iter().map(|&(_, segment)| segment).collect();
        let outside = self.those(|peer, neighbour| {
            !neighbour.is_in_mesh() && self.score(context, peer) >= GOSSIP_THRESHOLD
        });
        let count = D_LAZY.max(outside.len() / 4);
        for peer in context.choose(outside, count) {
            context.send_control(
                peer,
                Message::IHave(segments.clone()),
                control_bytes(segments.len()),
            );
        }
    }

    fn ask(&mut self, context: &mut Context<Self>, peer: Peer, mut segments: Vec<Segment>) {
        let now = context.now();
        segments.retain(|&segment| {
            let mut lately = self
                .asked
                .iter()
                .rev()
                .take_while(|(at, ..)| *at + ASK_AGAIN > now);
            !self.seen.contains(segment as usize) && lately.all(|&(.., asked)| asked != segment)
        });
        if !segments.is_empty() {
            self.asked
                .extend(segments.iter().map(|&segment| (now, peer, segment)));
            let bytes = control_bytes(segments.len());
            context.send_control(peer, Message::IWant(segments), bytes);
        }
    }

    fn forward(&mut self, context: &mut Context<Self>, segment: Segment) {
        self.seen.grow_and_insert(segment as usize);
        self.recent.push_back((context.now(), segment));
        for peer in context.choose(self.mesh(), usize::MAX) {
            context.send_control(peer, Message::IDontWant(segment), control_bytes(1));
            self.queue.push_back((context.now(), peer, segment));
        }
        self.send_queued(context);
    }

    fn send_queued(&mut self, context: &mut Context<Self>) {
        while !self.is_sending
            && let Some((since, peer, segment)) = self.queue.pop_front()
        {
            let lacks = |neighbour: &Neighbour| !neighbour.has.contains(segment as usize);
            if since + QUEUED_FOR < context.now() || !self.neighbours.get(&peer).is_some_and(lacks)
            {
                continue;
            }
            let message = match context.conduct() {
                Conduct::Honest => Message::Publish(segment),
                Conduct::Polluting => Message::Invalid,
                Conduct::Silent => continue,
            };
            let bytes = context.segment_bytes() + HEADER_BYTES;
            context.send_data(peer, segment, message, bytes);
            if let Some(bits_per_s) = context.uplink(context.me()) {
                self.is_sending = true;
                // Two percent of the line are left to control messages.
                let micros = bytes as u64 * 8_160_000 / bits_per_s;
                context.wake_in(Duration::from_micros(micros), Timer::Sent);
            }
        }
    }
}

fn control_bytes(ids: usize) -> usize {
    CONTROL_BYTES.0 + ids * CONTROL_BYTES.1
}
