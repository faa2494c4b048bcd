//! Drives the hubs and the tabs, and measures them.

use super::{
    Audience, Fault, Figures, WARM_UP,
    network::{Paths, Uplink},
};
use bytes::Bytes;
use hamlet_consensus::test_kit::{Agenda, Dice};
use hamlet_overlay::{
    base::{
        coding::Coder,
        digest::{Digest, Header, SegmentNumber, leaf},
        hash::{Domain, Hash},
        identity::{PeerId, SimulatedAuthority},
        time::{Duration, Time},
    },
    io::Segment,
    network::genesis::Parameters,
};
use hamlet_tabs::{
    balance,
    coded::Coded,
    hub::{Hub, Outgoing},
    message::{PairId, Reason, Role, ToNode, VERSION},
    planner::{LEAST_SHARE, PLAN_EVERY, TabId},
    stream::Stream,
    tab::{Input, Mode, Output, Tab},
};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

const NODE: u64 = 0;
const NETWORK: Hash = Hash([1; 32]);
const SOURCE: PeerId = PeerId([2; 32]);
/// The time from the cut until the node has a segment, and until it is late at a tab.
const TO_NODE: Duration = Duration::from_millis(300);
const DEADLINE: Duration = Duration::from_millis(1500);
/// The first tabs arrive within this time.
const ARRIVALS_MS: u64 = 20_000;
/// A flash crowd arrives within this time.
const CROWD_MS: u64 = 10_000;
/// The node's upload limit, as a share of its uplink; and when a tab that it has refused tries again.
const UPLOAD_LIMIT: f64 = 0.8;
const RETRY_AFTER: Duration = Duration::from_secs(2);
/// A tab's send buffers are full when its uplink's queue is this long.
const BUFFERS: Duration = Duration::from_secs(1);
/// How often queues and the node's upload are sampled: out of step with segments.
const SAMPLE_EVERY: Duration = Duration::from_millis(1010);
const REPORT_EVERY: Duration = Duration::from_secs(1);

enum Event {
    Segment,
    Plan,
    Report,
    Sample,
    Arrive {
        is_first: bool,
    },
    /// A tab asks for admission.
    Connect(TabId),
    Leave(TabId),
    AtNode(usize, TabId, Bytes),
    AtTab(TabId, Input),
}

struct Viewer {
    tab: Tab,
    fault: Option<Fault>,
    joined: Time,
    /// The place of its node, once one has admitted it.
    node: Option<usize>,
    leaves: Time,
    uplink: Uplink,
    /// When the last message to the node and from it arrives: a WebSocket keeps the order.
    ordered: [Time; 2],
    wake_at: Option<Time>,
    played: Option<SegmentNumber>,
}

struct Node {
    hub: Hub<()>,
    uplink: Uplink,
    /// What it has last reported.
    spare_bits_per_s: u64,
}

#[derive(Default)]
struct Tally {
    /// The segments that were cut while tabs watched or waited for admission, and those that they were served.
    owed: u64,
    begun: u64,
    shards_from_node: u64,
    latencies: Vec<Duration>,
    queues: Vec<Duration>,
    /// What the nodes had sent at each sample.
    sent_bytes: Vec<u64>,
}

pub(super) struct World<'a> {
    audience: &'a Audience,
    parameters: Parameters,
    coder: Coder,
    authority: SimulatedAuthority,
    stream: Stream,
    dice: Dice,
    now: Time,
    agenda: Agenda<Event>,
    paths: Paths,
    nodes: Vec<Node>,
    published: SegmentNumber,
    viewers: BTreeMap<TabId, Viewer>,
    arrived: u64,
    /// The relay and the receiver of each node's pairs, once they know of it.
    pairs: BTreeMap<(usize, PairId), [Option<TabId>; 2]>,
    tally: Tally,
}

fn payload(number: SegmentNumber) -> Vec<u8> {
    number.to_le_bytes().repeat(15)
}

impl World<'_> {
    pub fn new(audience: &Audience) -> World<'_> {
        let parameters = Parameters::for_init();
        let stream = Stream::new(NETWORK, SOURCE, parameters.k, parameters.n);
        World {
            audience,
            parameters,
            coder: Coder::new(parameters.k, parameters.n).expect("the default code exists"),
            authority: SimulatedAuthority::new([3; 32]),
            stream,
            dice: Dice::new(audience.seed, 0),
            now: Time::ZERO,
            agenda: Agenda::default(),
            paths: Paths::new(audience),
            nodes: (0..audience.nodes.max(1))
                .map(|_| Node {
                    hub: Hub::default(),
                    uplink: Uplink::new(audience.node_bits_per_s),
                    spare_bits_per_s: 0,
                })
                .collect(),
            published: 0,
            viewers: BTreeMap::new(),
            arrived: 0,
            pairs: BTreeMap::new(),
            tally: Tally::default(),
        }
    }

    pub fn run(mut self, goes_on: &mut dyn FnMut(f64) -> bool) -> Figures {
        let limit = self.within_limit(0);
        self.nodes.iter_mut().for_each(|it| it.hub.set_limit(limit));
        self.enter(Time::ZERO + TO_NODE, Event::Segment);
        self.enter(Time::ZERO, Event::Plan);
        self.enter(Time::ZERO, Event::Report);
        self.enter(Time::ZERO + WARM_UP, Event::Sample);
        let crowd = (self.audience.tabs as f64 * self.audience.crowd) as usize;
        for _ in 0..crowd {
            let at = Time::ZERO + WARM_UP + Duration::from_millis(self.dice.below(CROWD_MS));
            self.enter(at, Event::Arrive { is_first: false });
        }
        for _ in crowd..self.audience.tabs {
            let at = Time::ZERO + Duration::from_millis(self.dice.below(ARRIVALS_MS));
            self.enter(at, Event::Arrive { is_first: true });
        }
        while let Some((at, event)) = self.agenda.take() {
            self.now = Time::from_micros(at);
            let end = self.end() + DEADLINE;
            if self.now > end || !goes_on(at as f64 / end.as_micros() as f64) {
                break;
            }
            self.happen(event);
            (0..self.nodes.len()).for_each(|node| self.drain(node));
        }
        self.figures()
    }

    fn end(&self) -> Time {
        Time::ZERO + WARM_UP + self.audience.duration
    }

    fn enter(&mut self, at: Time, event: Event) {
        self.agenda.enter(at.as_micros(), event);
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Segment => {
                self.publish();
                self.enter(self.now + self.parameters.segment(), Event::Segment);
            }
            Event::Plan => {
                self.nodes.iter_mut().for_each(|it| it.hub.plan(self.now));
                self.enter(self.now + PLAN_EVERY, Event::Plan);
            }
            Event::Report => {
                for node in 0..self.nodes.len() {
                    let measured = self.nodes[node].hub.summary(self.now).spare_bits_per_s;
                    self.nodes[node].spare_bits_per_s = self
                        .within_limit(node)
                        .into_iter()
                        .chain(measured)
                        .fold(self.audience.node_bits_per_s, u64::min);
                }
                self.enter(self.now + REPORT_EVERY, Event::Report);
            }
            Event::Sample => {
                let honest = self.viewers.values().filter(|it| it.fault.is_none());
                let relays = honest.filter(|it| it.tab.counts().receivers > 0);
                let queues = relays.map(|it| it.uplink.queue(self.now));
                self.tally.queues.extend(queues);
                self.tally
                    .sent_bytes
                    .push(self.nodes.iter().map(|it| it.uplink.sent_bytes).sum());
                self.enter(self.now + SAMPLE_EVERY, Event::Sample);
            }
            Event::Arrive { is_first } => self.arrive(is_first),
            Event::Connect(id) => self.connect(id),
            Event::Leave(id) => {
                self.viewers.remove(&id);
                self.nodes
                    .iter_mut()
                    .for_each(|it| it.hub.leave(self.now, id));
                self.arrive(false);
            }
            Event::AtNode(node, from, bytes) => {
                let taken = self.nodes[node].hub.receive(self.now, from, &bytes);
                assert_eq!(taken, Ok(()), "seed {}", self.audience.seed);
            }
            Event::AtTab(id, input) => self.input(id, input),
        }
    }

    fn arrive(&mut self, is_first: bool) {
        let (audience, dice) = (self.audience, &mut self.dice);
        let mut unit = || dice.below(1 << 20) as f64 / f64::from(1 << 20);
        let (one, other) = (unit(), unit());
        let is_byzantine = match audience.honest_phones {
            true => 1.0 - one <= audience.byzantine,
            false => other < audience.byzantine,
        };
        let fault = dice.below(audience.faults.len() as u64) as usize;
        let mode = if one < audience.phones {
            Mode::Receive
        } else {
            Mode::Relay
        };
        let visit_ms = dice.within(120_000, 1_200_000);
        // The first ones are in the middle of their visits.
        let visit_ms = if is_first {
            dice.below(visit_ms)
        } else {
            visit_ms
        };
        let viewer = Viewer {
            tab: Tab::new(
                self.stream.fingerprint(),
                Arc::new(self.authority.clone()),
                mode,
            ),
            fault: audience.faults.get(fault).copied().filter(|_| is_byzantine),
            joined: self.now,
            node: None,
            leaves: self.now + Duration::from_millis(visit_ms),
            uplink: Uplink::new(dice.within(2_000_000, 20_000_000)),
            ordered: [Time::ZERO; 2],
            wake_at: None,
            played: None,
        };
        self.arrived += 1;
        let id = self.arrived;
        self.enter(viewer.leaves, Event::Leave(id));
        self.viewers.insert(id, viewer);
        self.connect(id);
    }

    /// What a node's tabs leave of its upload limit, if it has one.
    fn within_limit(&self, node: usize) -> Option<u64> {
        let own = self.viewers.iter().filter(|(_, it)| it.node == Some(node));
        let shares = own
            .filter_map(|(id, _)| self.nodes[node].hub.condition(self.now, *id))
            .map(|it| it.share_from_node.max(LEAST_SHARE));
        let limit = UPLOAD_LIMIT * self.audience.node_bits_per_s as f64;
        self.audience
            .has_upload_limit
            .then(|| (limit - shares.sum::<f64>() * self.audience.bits_per_s as f64) as u64)
    }

    /// A tab asks the node that the channel names, and then the others. A node admits it if its limit has room for a whole stream.
    fn connect(&mut self, id: TabId) {
        let spares: Vec<u64> = self.nodes.iter().map(|it| it.spare_bits_per_s).collect();
        let first = balance::choose(&spares, Dice::new(self.audience.seed, id).below(1 << 60));
        let has_room = |node: &usize| {
            self.within_limit(*node)
                .is_none_or(|it| it >= self.audience.bits_per_s)
        };
        let node = (first..spares.len()).chain(0..first).find(has_room);
        let Some(viewer) = self.viewers.get_mut(&id) else {
            return;
        };
        viewer.node = node;
        let Some(node) = node else {
            return self.enter(self.now + RETRY_AFTER, Event::Connect(id));
        };
        self.input(id, Input::Connected);
        self.nodes[node]
            .hub
            .join(self.now, id, (), self.stream, VERSION);
    }

    fn cut_at(&self, number: SegmentNumber) -> Time {
        Time::ZERO + self.parameters.segment() * number as u32
    }

    /// Whether it counts what a tab gets of a segment.
    fn is_measured(&self, id: TabId, number: SegmentNumber) -> bool {
        let cut = self.cut_at(number);
        let watches =
            |it: &Viewer| it.fault.is_none() && it.joined <= cut && cut + DEADLINE <= it.leaves;
        (Time::ZERO + WARM_UP..self.end()).contains(&cut)
            && self.viewers.get(&id).is_some_and(watches)
    }

    fn publish(&mut self) {
        let number = self.published;
        self.published += 1;
        let payload = payload(number);
        let header = Header {
            stream: 0,
            segment: number,
            length: payload.len() as u32,
            parity: 0,
            random_access: true,
            cut_unix_ms: self.cut_at(number).as_micros() / 1000,
            payload: Domain::Payload.hash_one(&payload),
            previous: None,
        };
        let leaves = self
            .coder
            .encode(&payload)
            .iter()
            .map(|it| leaf(it))
            .collect();
        let digest = Digest::sign(header, leaves, NETWORK, &self.authority.signer(SOURCE));
        let coded = Coded::new(digest.claim(), &payload, &self.coder);
        let bytes = self.shard_bytes() as usize * usize::from(self.parameters.k);
        let owed = self
            .viewers
            .keys()
            .filter(|id| self.is_measured(**id, number));
        self.tally.owed += owed.count() as u64;
        for (id, node) in self
            .viewers
            .iter()
            .filter_map(|(id, it)| Some((*id, it.node?)))
        {
            self.nodes[node].hub.offer(self.now, id, &coded, bytes);
        }
    }

    /// The size of a real shard.
    fn shard_bytes(&self) -> u64 {
        let segment = self.audience.bits_per_s / 8 * u64::from(self.parameters.segment_ms) / 1000;
        segment / u64::from(self.parameters.k)
    }

    fn send_to_tab(&mut self, node: usize, to: TabId, outgoing: Outgoing) {
        let Outgoing {
            message,
            payload_bytes,
            segment,
            offered,
            ..
        } = outgoing;
        let is_served = || {
            self.nodes[node]
                .hub
                .condition(self.now, to)
                .is_some_and(|it| !it.waits)
        };
        if segment.is_some_and(|number| self.is_measured(to, number)) && is_served() {
            match offered {
                Some(_) => self.tally.begun += 1,
                None => self.tally.shards_from_node += 1,
            }
        }
        let Some(viewer) = self.viewers.get_mut(&to) else {
            return;
        };
        let bytes = (message.len() + payload_bytes) as u64;
        let at = self
            .paths
            .carry(self.now, &mut self.nodes[node].uplink, [NODE, to], bytes);
        let at = viewer.ordered[1].max(at);
        viewer.ordered[1] = at;
        self.enter(at, Event::AtTab(to, Input::FromNode(message)));
    }

    fn send_to_node(&mut self, node: usize, from: TabId, message: Bytes) {
        let Some(viewer) = self.viewers.get_mut(&from) else {
            return;
        };
        let bytes = message.len() as u64;
        let at = self
            .paths
            .carry(self.now, &mut viewer.uplink, [NODE, from], bytes);
        let at = viewer.ordered[0].max(at);
        viewer.ordered[0] = at;
        self.enter(at, Event::AtNode(node, from, message));
    }

    /// Connections take turns, as they do in a real uplink.
    fn drain(&mut self, node: usize) {
        let mut ready: VecDeque<TabId> =
            std::iter::from_fn(|| self.nodes[node].hub.next_ready()).collect();
        while let Some(id) = ready.pop_front() {
            if let Some(outgoing) = self.nodes[node].hub.poll(self.now, id) {
                self.send_to_tab(node, id, outgoing);
                ready.push_back(id);
            }
        }
    }

    fn input(&mut self, id: TabId, input: Input) {
        let Some((node, viewer)) = self
            .viewers
            .get_mut(&id)
            .and_then(|it| Some((it.node?, it)))
        else {
            return;
        };
        let complaint = match (viewer.fault, &input) {
            (Some(Fault::Complain), Input::FromPeer(pair, _)) => {
                Some(ToNode::Close(*pair, Reason::Late))
            }
            _ => None,
        };
        viewer.tab.handle(self.now, input);
        let outputs: Vec<Output> = std::iter::from_fn(|| viewer.tab.poll()).collect();
        let wake_at = viewer.tab.wake_at();
        if std::mem::replace(&mut viewer.wake_at, wake_at) != wake_at
            && let Some(at) = wake_at
        {
            self.enter(at, Event::AtTab(id, Input::Wake));
        }
        for output in outputs {
            self.carry_out(node, id, output);
        }
        if let Some(complaint) = complaint {
            self.send_to_node(node, id, complaint.encode());
        }
    }

    fn carry_out(&mut self, node: usize, id: TabId, output: Output) {
        let signal = |pair| Event::AtTab(id, Input::Signal(pair, "x".repeat(600)));
        match output {
            Output::ToNode(message) => self.send_to_node(node, id, message),
            Output::ToPeer(pair, message) => self.forward(node, id, pair, message),
            Output::Open(pair, role) => {
                self.pairs.entry((node, pair)).or_default()[usize::from(role != Role::Relay)] =
                    Some(id);
                if role == Role::Relay {
                    self.enter(self.now, signal(pair));
                }
            }
            Output::Signal(pair, _) => match self.pairs.get(&(node, pair)) {
                Some(&[Some(relay), Some(receiver)]) if id == relay => {
                    if self.paths.connects(relay, receiver) {
                        // ICE, DTLS and SCTP take five round trips.
                        let at = self.now + self.paths.latency(relay, receiver) * 10;
                        for tab in [receiver, relay] {
                            self.enter(at, Event::AtTab(tab, Input::Opened(pair)));
                        }
                    }
                }
                _ => self.enter(self.now, signal(pair)),
            },
            Output::Close(pair) => drop(self.pairs.remove(&(node, pair))),
            Output::Play(segment) => self.play(id, &segment),
            other => panic!("seed {}: tab {id} says {other:?}", self.audience.seed),
        }
    }

    fn forward(&mut self, node: usize, from: TabId, pair: PairId, mut message: Bytes) {
        let (bytes, middle) = (
            message.len() as u64 + self.shard_bytes(),
            Time::ZERO + WARM_UP + self.audience.duration / 2,
        );
        let to = self
            .pairs
            .get(&(node, pair))
            .and_then(|[_, receiver]| *receiver);
        let Some((to, viewer)) = to.zip(self.viewers.get_mut(&from)) else {
            return;
        };
        match viewer.fault {
            Some(Fault::Silent) => return,
            Some(Fault::StopTogether) if self.now >= middle => return,
            Some(Fault::Pollute) => {
                let mut damaged = message.to_vec();
                damaged[message.len() - 1] ^= 1;
                message = damaged.into();
            }
            _ => {}
        }
        if viewer.uplink.queue(self.now) > BUFFERS {
            return self.enter(self.now, Event::AtTab(from, Input::Congested(pair)));
        }
        let at = self
            .paths
            .carry(self.now, &mut viewer.uplink, [from, to], bytes);
        self.enter(at, Event::AtTab(to, Input::FromPeer(pair, message)));
    }

    fn play(&mut self, id: TabId, segment: &Segment) {
        let (seed, number) = (self.audience.seed, segment.number);
        assert_eq!(segment.payload.concat(), payload(number), "seed {seed}");
        let before = self
            .viewers
            .get_mut(&id)
            .and_then(|it| it.played.replace(number));
        assert!(
            before < Some(number),
            "seed {seed}: {number} follows {before:?}"
        );
        if self.is_measured(id, number) {
            self.tally
                .latencies
                .push(self.now.since(self.cut_at(number)));
        }
    }

    fn figures(mut self) -> Figures {
        let tally = &mut self.tally;
        tally.latencies.sort_unstable();
        tally.queues.sort_unstable();
        let percentile_ms = |all: &[Duration], percent: usize| {
            all.get(all.len() * percent / 100)
                .map_or(0, |it| it.as_millis() as u64)
        };
        let owed = tally.owed.max(1) as f64;
        let sample_bytes = self.audience.bits_per_s as f64 / 8.0
            * SAMPLE_EVERY.as_secs_f64()
            * self.nodes.len() as f64;
        let uploads = tally
            .sent_bytes
            .windows(2)
            .map(|two| (two[1] - two[0]) as f64 / sample_bytes);
        Figures {
            seed: self.audience.seed,
            from_peers_ratio: 1.0
                - tally.shards_from_node as f64
                    / (u64::from(self.parameters.k) * tally.begun).max(1) as f64,
            on_time_ratio: tally.latencies.partition_point(|it| *it <= DEADLINE) as f64 / owed,
            latency_p50_ms: percentile_ms(&tally.latencies, 50),
            latency_p99_ms: percentile_ms(&tally.latencies, 99),
            node_upload_streams: uploads.clone().sum::<f64>() / uploads.len().max(1) as f64,
            node_peak_streams: uploads.fold(0.0, f64::max),
            uplink_queue_p99_ms: percentile_ms(&tally.queues, 99),
        }
    }
}
