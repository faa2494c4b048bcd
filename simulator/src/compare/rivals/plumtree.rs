//! Plumtree over HyParView: the state machine of the crate `iroh-gossip` itself.
//!
//! The crate gossips a segment's number, and the segment's bytes are added to the size of each message with a payload. A peer that
//! has no neighbours joins again through the tracker, as an application would.
//!
//! A silent peer keeps its neighbours and announces segments, but sends no payload. A polluting one sends payloads that do not match
//! their hash, which the crate drops without consequence for the sender.

use super::Chunks;
use crate::compare::{
    audience::{Conduct, Peer, Segment},
    protocol::{Context, Protocol},
};
use bytes::Bytes;
use hamlet_overlay::base::time::Time;
use iroh_gossip::proto::{
    self, Command, Config, Event, InEvent, OutEvent, PeerData, Scope, State, TopicId,
    state::MessageKind,
};
use rand_chacha::ChaCha8Rng;
use rand_core::SeedableRng;
use std::{
    fmt,
    time::{Duration, Instant},
};

pub const MODEL: &str = "The state machine of iroh-gossip 0.101 itself. It is not made for Byzantine peers: it checks a payload \
    against its hash, not against the source's key, and the polluters here forge no messages of their own.";

const TOPIC: TopicId = TopicId::from_bytes([0; 32]);
/// The source's signature, which an application would add.
const SIGNATURE_BYTES: usize = 64;
/// How often a peer checks that it has neighbours.
const REJOIN_EVERY: Duration = Duration::from_secs(1);

#[derive(Clone, Copy)]
pub struct Parameters {
    /// The size of HyParView's active view.
    pub neighbours: usize,
    /// How long a peer waits for an announced payload before it grafts; it waits half as long for each further graft.
    pub graft_timeout: Duration,
    pub chunks: Chunks,
}

/// The first are the crate's defaults.
pub fn sweep() -> Vec<Parameters> {
    let mut sweep = Vec::new();
    for neighbours in [5, 8, 12] {
        for timeout_ms in [80, 250, 500] {
            sweep.extend(Chunks::SWEEP.map(|chunks| Parameters {
                chunks,
                neighbours,
                graft_timeout: Duration::from_millis(timeout_ms),
            }));
        }
    }
    sweep
}

impl fmt::Display for Parameters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let timeout = self.graft_timeout.as_millis();
        write!(
            f,
            "active view {}, graft timeout {timeout} ms{}",
            self.neighbours, self.chunks
        )
    }
}

pub enum Message {
    Valid(proto::Message<Peer>),
    Corrupt,
}

pub enum Timer {
    Crate(proto::Timer<Peer>),
    Rejoin,
}

pub struct Plumtree {
    state: State<Peer, ChaCha8Rng>,
    /// The crate wants instants, and only compares them: any one serves as time zero.
    origin: Instant,
}

impl Protocol for Plumtree {
    type Parameters = Parameters;
    type Message = Message;
    type Timer = Timer;

    const CONNECTS: bool = true;

    fn chunks(parameters: &Parameters) -> u32 {
        parameters.chunks.0
    }

    fn start(parameters: &Parameters, context: &mut Context<Self>) -> Plumtree {
        let mut config = Config::default();
        config.membership.active_view_capacity = parameters.neighbours;
        config.broadcast.graft_timeout_1 = parameters.graft_timeout;
        config.broadcast.graft_timeout_2 = parameters.graft_timeout / 2;
        let random = ChaCha8Rng::seed_from_u64(context.below(u64::MAX));
        let mut peer = Plumtree {
            state: State::new(context.me(), PeerData::default(), config, random),
            origin: Instant::now(),
        };
        peer.wake(context, Timer::Rejoin);
        peer
    }

    fn publish(&mut self, context: &mut Context<Self>, segment: Segment) {
        let content = Bytes::copy_from_slice(&segment.to_le_bytes());
        self.handle(
            context,
            InEvent::Command(TOPIC, Command::Broadcast(content, Scope::Swarm)),
        );
    }

    fn receive(&mut self, context: &mut Context<Self>, from: Peer, message: Message) {
        if let Message::Valid(message) = message {
            self.handle(context, InEvent::RecvMessage(from, message));
        }
    }

    fn wake(&mut self, context: &mut Context<Self>, timer: Timer) {
        match timer {
            Timer::Crate(timer) => self.handle(context, InEvent::TimerExpired(timer)),
            Timer::Rejoin => {
                context.wake_in(REJOIN_EVERY, Timer::Rejoin);
                if !self.state.has_active_peers(&TOPIC) {
                    let contacts = context.sample(1, |_| true);
                    self.handle(context, InEvent::Command(TOPIC, Command::Join(contacts)));
                }
            }
        }
    }

    fn disconnected(&mut self, context: &mut Context<Self>, peer: Peer) {
        self.handle(context, InEvent::PeerDisconnected(peer));
    }
}

impl Plumtree {
    fn handle(&mut self, context: &mut Context<Self>, event: InEvent<Peer>) {
        let now = self.origin + context.now().since(Time::ZERO);
        for output in self.state.handle(event, now.into(), None) {
            match output {
                OutEvent::SendMessage(to, message) => send(context, to, message),
                OutEvent::ScheduleTimer(delay, timer) => {
                    context.wake_in(delay, Timer::Crate(timer))
                }
                OutEvent::DisconnectPeer(peer) => context.disconnect(peer),
                OutEvent::EmitEvent(_, Event::Received(gossip)) => {
                    if let Some(number) = gossip.content.first_chunk() {
                        context.decoded(Segment::from_le_bytes(*number));
                    }
                }
                OutEvent::EmitEvent(..) | OutEvent::PeerData(..) => {}
            }
        }
    }
}

fn send(context: &mut Context<Plumtree>, to: Peer, message: proto::Message<Peer>) {
    let bytes = message
        .size()
        .expect("the crate can encode its own messages");
    let message = match (message.kind(), context.conduct()) {
        (MessageKind::Control, _) => {
            return context.send_control(to, Message::Valid(message), bytes);
        }
        (MessageKind::Data, Conduct::Honest) => Message::Valid(message),
        (MessageKind::Data, Conduct::Polluting) => Message::Corrupt,
        (MessageKind::Data, Conduct::Silent) => return,
    };
    // The message does not show its segment, so a full uplink drops the payload that has waited longest.
    let newest = context.segments_at(context.now()).saturating_sub(1);
    context.send_data(
        to,
        newest,
        message,
        bytes + context.segment_bytes() + SIGNATURE_BYTES,
    );
}
